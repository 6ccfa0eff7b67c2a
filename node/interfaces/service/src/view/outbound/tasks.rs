//! API views of campaigns, their tasks and opt-outs.

use strowger_api as api;
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::formula::ExplanationLine;
use strowger_model::ids::{AgentId, CampaignName, TaskId, TenantId};
use strowger_model::limits::TASKS_OF_ONE;
use strowger_model::outbound::campaign::ListScan;
use strowger_model::outbound::dial_result::MACHINE_OUTCOME;
use strowger_model::outbound::recipient::is_address_key;
use strowger_model::outbound::task::{Attempt, CallTask, OptOut, Task, TaskState, keys, read_task};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::site::{CampaignSpec, OutcomeRule, Site};
use strowger_model::time::TimeMs;
use strowger_state::State;

use super::lead_lists::{self, HeldTasks};
use super::stalled_campaign::stall_reason;
use crate::outbound::campaign_rule::Candidate;
use crate::view::count;
use crate::view::desktop::agent_scripts::script;

pub fn campaign(state: &State, site: &Site, (name, spec): (&CampaignName, &CampaignSpec)) -> api::Campaign {
    let row = state.campaigns.get(&(site.tenant.clone(), name.clone()));
    let counts = row.map(|row| row.counts).unwrap_or_default();
    let today = site.tariff.periods(state.meta.now).day;
    let is_over = spec.until.is_some_and(|until| until <= state.meta.now);
    let word = match row {
        _ if is_over => "over",
        Some(row) if row.responses.is_quota_met(&spec.content) => "over",
        _ if !spec.is_valid_at(state.meta.now) => "later",
        Some(row) if row.is_paused => "paused",
        _ if state.is_campaign_active(site, name, spec) => "calling",
        _ => "closed",
    };
    api::Campaign {
        name: name.to_string(),
        title: spec.title.clone(),
        state: word.to_owned(),
        client: site.client_of_campaign(spec).map(ToString::to_string),
        queue: spec.queue.as_ref().map(ToString::to_string),
        pace: spec.pace.as_str().to_owned(),
        dialer: super::dialer::live_stats(state, &(site.tenant.clone(), name.clone()), today),
        blended: spec.dialer.blend_below_percent.is_some() && row.is_some_and(|row| row.is_blended),
        hours: spec.hours.to_string(),
        hours_change_at: hours_change(state, site, spec),
        held_up: (word == "calling" && counts.remaining() > 0)
            .then(|| stall_reason(state, site, (name, spec)))
            .flatten()
            .map(|why| why.as_str().to_owned()),
        blocked_by: state
            .campaign_blocked_by(site, name)
            .or_else(|| {
                state
                    .awaits_calling_hours(&site.tenant, name)
                    .then(|| "all due leads are outside their calling hours".to_owned())
            })
            .filter(|_| word == "calling" && counts.remaining() > 0)
            .map(|why| api::reword(&why)),
        lines: spec.content.creative.flow.as_ref().map(|_| spec.content.lines.into()),
        fields: spec.content.list_columns().into_iter().map(str::to_owned).collect(),
        results: super::campaign_results::results(&spec.content, row),
        when: spec.when.as_ref().map(|rule| rule.text().to_owned()),
        due: counts.due,
        later: 0,
        dialling: counts.dialling,
        again: counts.again,
        left: counts.remaining(),
        done: counts.done,
        never: counts.never,
        all: counts.total(),
        reached: counts.reached,
        calls_today: row.map_or(0, |row| row.calls_on(today)).into(),
        calls_per_day: spec.calls_per_day.map(u64::from),
        round: row.and_then(|row| row.round.as_ref()).map(round),
    }
}

/// Moves future tasks from the `due` count to `scheduled`.
pub fn exclude_future_tasks(rows: &dyn RowsRead, (tenant, now): (&TenantId, TimeMs), campaign: &mut api::Campaign) {
    if campaign.due == 0 {
        return;
    }
    let held = HeldTasks::read(rows, tenant, &campaign.name, now);
    let waiting = held.later.iter().filter_map(|id| read_task(rows, tenant, *id));
    let paused: u64 = held.lists.iter().map(|list| list.counts.tasks.due).sum();
    // A callback that an agent has promised opens to all agents an hour later.
    let is_later = |task: &Task| task.state == TaskState::Due && task.due > now;
    // The counters may be older than the rows.
    campaign.later = (paused + count(waiting.filter(is_later).count())).min(campaign.due);
    campaign.due -= campaign.later;
}

/// When a campaign's calling hours next open or close.
fn hours_change(state: &State, site: &Site, spec: &CampaignSpec) -> Option<api::Timestamp> {
    let hours = (site.tenant.clone(), spec.hours.clone());
    let change = state.hours.get(&hours)?.next_change(state.meta.now);
    change.map(Into::into)
}

fn round(round: &ListScan) -> api::CampaignRound {
    api::CampaignRound {
        begun_at: round.begun_at.into(),
        ended_at: round.ended_at.map(Into::into),
        customers: round.looked_at,
        made: round.made,
    }
}

pub fn candidate(found: &Candidate) -> api::CampaignPerson {
    let profile = &found.customer.profile;
    api::CampaignPerson {
        customer: profile.id.as_str().into(),
        name: profile.name.clone(),
        number: profile.numbers.first().map(ToString::to_string),
        why: found.reasons.iter().map(ExplanationLine::to_string).collect(),
        hindrance: found.hindrance.map(str::to_owned),
    }
}

/// A task with its customer's name, but without the recordings of its calls.
pub fn named_task(rows: &dyn RowsRead, tenant: &TenantId, row: &Task) -> api::Task {
    let customer = row.customer.as_ref();
    let customer = customer.and_then(|id| read_customer(rows, tenant, id));
    api::Task {
        name: customer.map(|customer| customer.profile.name),
        attempts: resolved_attempts(rows, row),
        ..task(row)
    }
}

/// A task without its customer's name.
pub fn task(row: &Task) -> api::Task {
    api::Task {
        id: row.id.into(),
        campaign: row.campaign.to_string(),
        state: row.state.as_str().to_owned(),
        customer: row.customer.as_ref().map(Into::into),
        name: None,
        number: if is_address_key(row.number) { String::new() } else { row.number.to_string() },
        data: row.data.values.clone(),
        response: super::campaign_results::response(row),
        due_at: row.due.into(),
        agent: row.agent.as_ref().map(ToString::to_string),
        case: row.case.map(Into::into),
        why: row.why.clone(),
        note: strowger_api::reword(&row.note),
        consent: row.consent.clone(),
        made_at: row.made_at.into(),
        made_by: row.made_by.label(),
        changed_at: row.changed_at.into(),
        reached: row.is_reached,
        result: row.lead_result().to_owned(),
        lead: lead_lists::lead(&row.lead),
        attempts: row.attempts.iter().map(attempt).collect(),
    }
}

/// A task's attempts, with the results from their CDRs where none is stored.
fn resolved_attempts(rows: &dyn RowsRead, task: &Task) -> Vec<api::TaskAttempt> {
    let resolve = |row: &Attempt| api::TaskAttempt {
        result: row.resolve_result(rows).map(|result| result.as_str().to_owned()),
        ..attempt(row)
    };
    task.attempts.iter().map(resolve).collect()
}

fn attempt(row: &Attempt) -> api::TaskAttempt {
    api::TaskAttempt {
        call: row.call.into(),
        at: row.at.into(),
        number: row.number.to_string(),
        agent: row.agent.to_string(),
        disposition: row.disposition.map(|how| how.as_str().to_owned()),
        result: row.dial_result().map(|result| result.as_str().to_owned()),
        outcome: row.outcome.clone(),
        recording: None,
    }
}

/// A DNC list entry.
pub fn opt_out(row: &OptOut) -> api::OptOut {
    api::OptOut {
        client: row.client.as_ref().map(ToString::to_string),
        number: row.number.to_string(),
        at: row.at.into(),
        by: row.by.label(),
        why: row.why.clone(),
        call: row.call.map(Into::into),
    }
}

/// Adds the agent's campaigns and current task to the desk. The task's campaign then determines the script and the
/// outcome rule.
pub(crate) fn add_to_desk(
    desk: &mut api::Desk,
    (state, site): (&State, &Site),
    key: &(TenantId, AgentId),
    task: Option<&CallTask>,
) {
    let own = site.campaigns_of(&key.1).into_iter();
    let campaigns = own.map(|(name, spec)| {
        let row = state.campaigns.get(&(site.tenant.clone(), name.clone()));
        api::DeskCampaign {
            name: name.to_string(),
            title: spec.title.clone(),
            calling: state.is_campaign_active(site, name, spec) && !state.is_blended_out(key, name, spec),
            left: row.map_or(0, |row| row.counts.remaining()),
        }
    });
    desk.tasks.campaigns = campaigns.collect();
    if !desk.tasks.campaigns.is_empty() {
        desk.tasks.callers_first = state.waiting_callers_for(key);
    }
    let Some(task) = task else {
        return;
    };
    let spec = site.campaign(&task.campaign);
    desk.tasks.task = Some(api::DeskTask {
        id: task.id.into(),
        campaign: task.campaign.to_string(),
        title: spec.map_or_else(String::new, |spec| spec.title.clone()),
        ..api::DeskTask::default()
    });
    if let Some(spec) = spec {
        desk.script = spec.guide.as_ref().and_then(|name| script(site, name));
        desk.outcomes.forced = spec.outcome == OutcomeRule::Forced;
    }
    if state.has_level(3) {
        add_machine_outcome(&mut desk.outcomes);
    }
}

/// Appends the built-in outcome of campaign calls, unless the site has one of that name.
fn add_machine_outcome(outcomes: &mut api::DeskOutcomes) {
    fn last_number(tree: &[api::DeskOutcome]) -> Option<u64> {
        tree.iter().filter_map(|one| one.number.max(last_number(&one.children))).max()
    }
    // Only the site's own outcomes make a choice mandatory.
    outcomes.forced &= !outcomes.tree.is_empty();
    if outcomes.tree.iter().all(|one| one.name != MACHINE_OUTCOME) {
        let number = last_number(&outcomes.tree).unwrap_or(0) + 1;
        outcomes.tree.push(api::DeskOutcome {
            name: MACHINE_OUTCOME.to_owned(),
            number: Some(number),
            children: Vec::new(),
        });
    }
}

/// Completes the desk's task from its stored row.
pub(crate) fn complete_desk(rows: &dyn RowsRead, desk: &mut api::Desk, site: &Site, id: TaskId) {
    let (Some(shown), Some(row)) = (&mut desk.tasks.task, read_task(rows, &site.tenant, id)) else {
        return;
    };
    if let Some(variant) = site.campaign(&row.campaign).and_then(|spec| spec.content.variant_of(&row)) {
        shown.offer.clone_from(&variant.offer);
        desk.script = variant.script.as_ref().and_then(|name| script(site, name)).or(desk.script.take());
    }
    shown.again_at = row.agreed.map(Into::into);
    shown.attempts = resolved_attempts(rows, &row);
    shown.case = row.case.map(Into::into);
    (shown.why, shown.consent) = (row.why, row.consent);
}

/// Subtracts the tasks that the agent cannot take yet from the desk's campaigns: future ones, and callbacks promised by
/// another agent.
pub(crate) fn exclude_unavailable_tasks(rows: &dyn RowsRead, desk: &mut api::Desk, (tenant, now): (&TenantId, TimeMs)) {
    if desk.tasks.campaigns.is_empty() {
        return;
    }
    let own = keys::promised(tenant, &AgentId::from(desk.agent.as_str()));
    let own = rows.scan(Table::TaskIndex, &own, None, TASKS_OF_ONE);
    let own = own.iter().map(|(key, _)| key);
    let own = own.filter(|key| keys::time_of(key).is_some_and(|due| due <= now));
    let own: Vec<TaskId> = own.filter_map(|key| keys::id_of(key)).collect();
    for campaign in &mut desk.tasks.campaigns {
        let held = HeldTasks::read(rows, tenant, &campaign.name, now);
        let later = held.later.iter().filter(|id| !own.contains(id)).count();
        let paused: u64 = held.lists.iter().map(|list| list.counts.tasks.remaining()).sum();
        campaign.left = campaign.left.saturating_sub(paused + count(later));
    }
    let mut campaigns = desk.tasks.campaigns.iter();
    if !campaigns.any(|one| one.calling && one.left > 0) {
        desk.can.retain(|word| word != "task_next");
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use strowger_model::encoding::encode;
    use strowger_model::ports::Row;

    use super::*;

    /// Two tasks of a campaign, both due at time 5. The second is a callback promised by amy.
    struct TwoTasks;

    impl RowsRead for TwoTasks {
        fn get(&self, _: Table, key: &[u8]) -> Option<Vec<u8>> {
            let id = keys::id_of(key)?.0;
            let agent = (id == 2).then_some("amy");
            Some(encode(&json!({
                "id": id, "tenant": "t", "campaign": "check", "number": 12_125_550_123_u64,
                "due": 5, "agent": agent, "made_at": 0, "changed_at": 0,
            })))
        }

        fn scan(&self, _: Table, list: &[u8], after: Option<&[u8]>, _: usize) -> Vec<Row> {
            let tenant = TenantId::from("t");
            let tasks = [1, 2].map(TaskId).into_iter();
            let tasks = tasks.filter_map(|id| read_task(self, &tenant, id));
            let mut found: Vec<Vec<u8>> = tasks.flat_map(|task| keys::index_rows(&task)).collect();
            found.retain(|key| key.starts_with(list) && after.is_none_or(|after| &key[..] > after));
            found.sort();
            found.into_iter().map(|key| (key, Vec::new())).collect()
        }
    }

    #[test]
    fn tasks_are_due_once_their_time_has_come() {
        let tenant = TenantId::from("t");
        for (now, due, later) in [(4, 0, 2), (5, 2, 0)] {
            let mut campaign = api::Campaign { name: "check".to_owned(), due: 2, ..api::Campaign::default() };
            exclude_future_tasks(&TwoTasks, (&tenant, TimeMs(now)), &mut campaign);
            assert_eq!((campaign.due, campaign.later), (due, later), "at {now}");
        }
    }

    #[test]
    fn promised_calls_are_left_for_their_agent_only() {
        let tenant = TenantId::from("t");
        for (agent, now, left) in [("amy", 4, 0), ("amy", 5, 2), ("bob", 5, 1)] {
            let mut desk =
                api::Desk { agent: agent.to_owned(), can: vec!["task_next".to_owned()], ..api::Desk::default() };
            desk.tasks.campaigns = vec![api::DeskCampaign {
                name: "check".to_owned(),
                calling: true,
                left: 2,
                ..api::DeskCampaign::default()
            }];
            exclude_unavailable_tasks(&TwoTasks, &mut desk, (&tenant, TimeMs(now)));
            assert_eq!(desk.tasks.campaigns[0].left, left, "{agent} at {now}");
            assert_eq!(desk.can.is_empty(), left == 0);
        }
    }
}
