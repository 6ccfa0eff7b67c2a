//! Replays the last week's calls against the active site and a new one. Both get the same callers and agents, so the
//! model's errors largely cancel out of the difference.

mod history;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use jiff::tz::TimeZone;
use strowger_model::ids::{Extension, QueueName};
use strowger_model::site::preview::{QueueResult, Reroute, SitePreview};
use strowger_model::site::{DigitRule, FlowStep, LookupSpec, Site, TrunkSpec};
use strowger_site::ParsedSite;
use strowger_state::site_preview::PreviewInput;

use self::history::History;
use crate::engine::{Engine, Run};
use crate::input::list;
use crate::routes::Routes;
use crate::scenario::{Centre, Rehearsal, Scenario};
use crate::site::{ModelSite, UNLIMITED_TRUNK};
use crate::time::{Clock, DAY};
use crate::traffic::Traffic;
use crate::{RehearseOptions, limits};

/// A [`PreviewSite`](strowger_state::site_preview::PreviewSite).
pub fn preview_site(input: &PreviewInput<'_>) -> Result<SitePreview, String> {
    let mut preview = SitePreview { from: input.now.before(7 * DAY), to: input.now, ..SitePreview::default() };
    let history = History::read(input, preview.from)?;
    preview.from = history.from;
    if history.calls.is_empty() {
        preview.notes.push("there are no calls of the last seven days to replay".to_owned());
        return Ok(preview);
    }
    let options = RehearseOptions { ring: history.ring_ms, callback_percent: 100, ..RehearseOptions::defaults() };
    let scenarios = Vec::from_iter(input.sites.iter().map(|site| scenario(site, &history, options.nodes)));
    preview.notes = notes(input, &history);
    let traffic = Traffic::from_list(history.list, &options);
    let mut callers = traffic.draw(options.seed, 0, true);
    for (caller, recorded) in callers.iter_mut().zip(&history.calls) {
        caller.callback_draw = if recorded.took_callback { 0.0 } else { 1.0 };
    }
    let (done, total) = (AtomicU64::new(0), 2 * callers.len() as u64);
    let rehearsal = Rehearsal {
        options: &options,
        clock: Clock(TimeZone::UTC),
        intervals: vec![traffic.start],
        traffic,
        scenarios,
        runs: 1,
        shrinkage: 0.0,
        warnings: Vec::new(),
        recorded: history.calls,
        on_arrival: &|| (input.progress)(done.fetch_add(1, Ordering::Relaxed), total),
    };
    let simulate = |index: usize| {
        Engine::simulate(&rehearsal, &rehearsal.scenarios[index], &callers, 0).map_err(|error| error.what.clone())
    };
    let (before, after) = std::thread::scope(|scope| {
        let (before, after) = (scope.spawn(|| simulate(0)), simulate(1));
        (before.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)), after)
    });
    let (before, after) = (before?, after?);
    preview.calls = callers.len() as u64;
    for name in input.sites.iter().flat_map(|site| site.queues.keys()) {
        let results = (queue_result(&input.sites[0], &before, name), queue_result(&input.sites[1], &after, name));
        preview.queues.extend((results != Default::default()).then(|| (name.clone(), results)));
    }
    preview.reroutes = reroutes(input, &rehearsal, [&before, &after]);
    preview.rerouted = preview.reroutes.iter().map(|reroute| reroute.count).sum();
    preview.reroutes.truncate(limits::REROUTES);
    preview.notes.extend(after.rolled_back.iter().map(|name| format!("canary {name} would have been rolled back")));
    preview.variants = after.variants.into_values().collect();
    Ok(preview)
}

fn scenario(site: &Site, history: &History, nodes: u8) -> Scenario {
    let mut model = ModelSite::new(ParsedSite { site: site.clone(), ..ParsedSite::default() }, nodes);
    model.site.trunks.insert(UNLIMITED_TRUNK.into(), TrunkSpec { channels: u32::MAX, ..TrunkSpec::default() });
    let routes = Routes::as_dialled(&model.site, &history.list.profiles);
    let work = match history.work.is_empty() {
        true => site.agents.keys().map(|agent| (agent.clone(), 0, u64::MAX)).collect(),
        false => history.work.iter().filter(|(agent, ..)| site.agents.contains_key(agent)).cloned().collect(),
    };
    let centre = Centre { name: String::new(), model, routes, work, is_recorded: true };
    Scenario { centre: Arc::new(centre), failures: Vec::new() }
}

fn notes(input: &PreviewInput<'_>, history: &History) -> Vec<String> {
    let [active, new] = &input.sites;
    let mut notes = Vec::from_iter(
        history.is_truncated.then(|| format!("only the last {} calls are replayed", limits::PREVIEW_CALLS)),
    );
    let worked: BTreeSet<_> = history.work.iter().map(|(agent, ..)| agent).collect();
    let added = new.agents.keys().filter(|agent| !active.agents.contains_key(*agent) && !worked.contains(agent));
    if worked.is_empty() && !new.agents.is_empty() {
        notes.push("no agent states were recorded, so all agents work throughout".to_owned());
    } else if added.clone().next().is_some() {
        notes.push(format!(
            "new agents have no recorded hours, and take no calls: {}",
            list(added.map(|agent| agent.as_str()))
        ));
    }
    let is_new = |(name, spec): &(&_, &LookupSpec)| {
        active.lookups.get(*name).is_none_or(|old| old.fields != spec.fields || old.from != spec.from)
    };
    let lookups = new.lookups.iter().filter(is_new).map(|(name, _)| name.as_str());
    let flows = new.flows.iter().filter(|(name, flow)| {
        active.flows.get(*name).is_some_and(|old| !checks(&flow.steps).is_subset(&checks(&old.steps)))
    });
    let trunks = active.trunks.iter().filter(|(name, old)| {
        new.trunks.get(*name).is_some_and(|new| TrunkSpec { channels: old.channels, ..new.clone() } != **old)
    });
    for (note, names) in [
        ("new or changed lookups are not queried", Vec::from_iter(lookups)),
        (
            "new or changed lookup keys and secure inputs are not checked, in flow",
            flows.map(|(name, _)| name.as_str()).collect(),
        ),
        (
            "SIP settings are not checked, so run `strowger trunk test` after the change",
            trunks.map(|(name, _)| name.as_str()).collect(),
        ),
    ] {
        notes.extend((!names.is_empty()).then(|| format!("{note}: {}", list(names))));
    }
    notes
}

/// What a flow asks of other systems or of a caller's secrets. A recorded result holds only while these stay.
fn checks(steps: &[FlowStep]) -> BTreeSet<String> {
    let check = |step: &FlowStep| match (step, step.secret_rule()) {
        (FlowStep::Lookup(step), _) => Some(format!("{} {}", step.lookup, step.key)),
        (_, Some(DigitRule::Checked(check))) => Some(format!("{check:?}")),
        _ => None,
    };
    steps.iter().filter_map(check).collect()
}

fn queue_result(site: &Site, run: &Run, name: &QueueName) -> QueueResult {
    let result =
        |(counters, spec): (&strowger_model::statistics::counters::StatsCounters, &strowger_model::site::QueueSpec)| {
            QueueResult {
                offered: counters.entered,
                abandoned: counters.abandoned,
                service_level: counters.service_level(spec.sl_formula, counters.departures()),
            }
        };
    run.queues.get(name).zip(site.queues.get(name)).map(result).unwrap_or_default()
}

/// Groups the calls whose destination differs, largest group first.
fn reroutes(input: &PreviewInput<'_>, rehearsal: &Rehearsal<'_>, [before, after]: [&Run; 2]) -> Vec<Reroute> {
    let (list, mut groups) = (&rehearsal.traffic.list, BTreeMap::<_, Vec<_>>::new());
    for (index, before) in &before.destinations {
        let Some(after) = after.destinations.get(index).filter(|after| *after != before) else {
            continue;
        };
        let (call, number) = (&rehearsal.recorded[*index], &list.profiles[list.records[*index].profile].number);
        let is_ours = |site: &Arc<Site>| {
            site.numbers.contains_key(number) || site.extensions.contains_key(&Extension::from(number.as_str()))
        };
        let dialled = if input.sites.iter().any(is_ours) { number.as_str() } else { "" };
        groups.entry((dialled, call.options(), before, after)).or_default().push(call.id);
    }
    let mut reroutes = Vec::from_iter(groups.into_iter().map(|((dialled, options, before, after), calls)| Reroute {
        dialled: dialled.to_owned(),
        options,
        before: before.clone(),
        after: after.clone(),
        count: calls.len() as u64,
        calls: calls.into_iter().rev().take(limits::NAMES_LISTED).collect(),
    }));
    reroutes.sort_by_key(|reroute| std::cmp::Reverse(reroute.count));
    reroutes
}
