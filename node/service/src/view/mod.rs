//! Turns the state into the objects of the interface. Each figure is computed here and nowhere
//! else, so that the console, the commands and the metrics agree.
//!
//! Pure functions: no clock, no IO. `now` is the time of the response; waiting times end there.

use std::collections::{BTreeMap, HashMap};

use strowger_api as api;
use strowger_core::acd::agent::{AgentRow, AgentState};
use strowger_core::acd::callback::CallbackState;
use strowger_core::acd::explanation::Explanation;
use strowger_core::call::cdr::CdrRow;
use strowger_core::call::quality::LiveQuality;
use strowger_core::call::{CallRow, Desired, Exit, LegRole, LegRow, Observed, Visit};
use strowger_core::ids::{AgentId, LegId, SkillName};
use strowger_core::operations::event::{EventRow, Value, event_position};
use strowger_core::operations::restore_hold::HeldWork;
use strowger_core::pbx::forwarding::ForwardWhen;
use strowger_core::pbx::transfer::Transfer;
use strowger_core::site::Site;
use strowger_core::srtp::MediaKind;
use strowger_core::state::State;
use strowger_core::statistics::counted::{Countable, Counted};
use strowger_core::statistics::tally::Fact;
use strowger_core::time::TimeMs;
use strowger_core::trunk::TrunkRow;
use strowger_dialplan::party::party;
use strowger_statistics::Of;

pub use self::cases::{call_possible, case, case_counts, case_kinds, listed_case, product_title};
pub use self::current_customer::{draft_of, hide as hide_records, records_of_customer};
pub use self::customers::{customer, history, import, interaction, merged_history, record};
pub use self::erasures::erasure;
pub use self::hours::{hours, hours_day};
pub use self::leads::products;
pub use self::nodes::{Reach, cluster, nodes, nodes_by_state};
pub use self::quality::{live_sound, recorded_sound};
pub use self::recordings::recording;
pub use self::segmentation::{customer_segments, customer_steps, standing};
pub use self::segments::hide_listeners;
pub use self::working::calls_outside;
use crate::access_scope::{AccessScope, Thing};

mod agent_names;
mod agent_scripts;
pub mod alarms;
mod arrival;
mod backups;
pub mod blocklist;
pub mod board;
mod call_data;
pub mod call_summary;
mod campaign_results;
mod card;
mod cases;
pub mod clock;
pub mod conversations;
mod current_customer;
mod customers;
pub mod dead_letters;
pub mod desk_interaction;
pub mod desktop;
pub mod dialer;
mod emergencies;
mod erasures;
mod hours;
mod leads;
pub mod limits;
pub mod machines;
mod nodes;
pub mod outages;
mod quality;
mod quarantine;
pub mod quotas;
mod recordings;
pub mod restore_hold;
pub mod reviews;
pub mod route;
mod secure_dtmf;
mod segmentation;
mod segments;
pub mod stalled_campaign;
pub mod targets;
pub mod tasks;
mod trunk_failure;
mod working;

fn count(n: usize) -> u64 {
    u64::try_from(n).unwrap_or(u64::MAX)
}

/// The overview of what a token sees. `alarms` are worked out elsewhere.
pub fn overview(
    state: &State,
    now: TimeMs,
    alarms: Vec<api::Alarm>,
    scope: &AccessScope,
) -> api::Overview {
    let mut queues = queues(state, now);
    queues.retain(|queue| scope.sees(state, Thing::Queue(&queue.name)));
    let mut figures = strowger_statistics::live(state, Of::Queue, now);
    figures.retain(|one| scope.sees_figures(state, Of::Queue, &one.name));
    let calls = state.calls.keys();
    let calls =
        calls.filter(|id| scope.is_everything() || scope.sees(state, Thing::Call(&id.to_string())));
    let mut agents: BTreeMap<String, u64> = AgentState::ALL
        .iter()
        .map(|state| (state.as_str().to_owned(), 0))
        .collect();
    let seen = state.agents.values();
    for agent in seen.filter(|row| scope.sees(state, Thing::Agent(row.id.as_str()))) {
        *agents
            .entry(working::shown(state, agent).as_str().to_owned())
            .or_default() += 1;
    }
    api::Overview {
        at: now.rfc3339(),
        calls: count(calls.count()),
        registrations: if scope.is_everything() {
            registrations_count(state)
        } else {
            0
        },
        waiting: queues.iter().map(|queue| queue.waiting).sum(),
        longest_wait_ms: queues
            .iter()
            .map(|queue| queue.longest_wait_ms)
            .max()
            .unwrap_or(0),
        agents,
        figures,
        total: Box::new(strowger_statistics::total(state, now, |one| {
            scope.sees_subject(state, one)
        })),
        alarms,
        pause_reasons: pause_reasons(state, scope),
    }
}

/// All pause reasons, each once. They are not told to a client company.
fn pause_reasons(state: &State, scope: &AccessScope) -> Vec<String> {
    let sites = state.sites.values().filter(|_| !scope.is_clients());
    let pauses = sites.flat_map(|row| &row.site.pauses);
    let mut reasons: Vec<String> = Vec::new();
    for pause in pauses {
        if !reasons.contains(&pause.reason) {
            reasons.push(pause.reason.clone());
        }
    }
    reasons
}

/// Registered contacts.
pub fn registrations_count(state: &State) -> u64 {
    count(
        state
            .registrations
            .values()
            .map(|row| row.bindings.len())
            .sum(),
    )
}

/// Extensions of all sites.
pub fn extensions(state: &State) -> Vec<api::ExtensionInfo> {
    let mut agents: BTreeMap<(&str, &str), Vec<String>> = BTreeMap::new();
    for agent in state.agents.values() {
        if let Some(extension) = &agent.extension {
            let station = (agent.tenant.as_str(), extension.as_str());
            agents
                .entry(station)
                .or_default()
                .push(agent.id.to_string());
        }
    }
    let sites = state.sites.iter();
    sites
        .flat_map(|(tenant, row)| {
            let all = row.site.extensions.iter();
            all.map(move |one| (tenant, row, one))
        })
        .map(|(tenant, row, (extension, spec))| {
            let key = (tenant.clone(), extension.clone());
            let forwarding = state.forwarding.get(&key);
            let forwards = ForwardWhen::ALL.into_iter().filter_map(|when| {
                let to = forwarding?.to(when)?;
                Some((when.as_str().to_owned(), to.to_owned()))
            });
            let unanswered = forwarding.filter(|row| row.no_answer.is_some());
            api::ExtensionInfo {
                forwards: forwards.collect(),
                no_answer_ms: unanswered.map(|row| row.no_answer_ms),
                do_not_disturb: forwarding.is_some_and(|row| row.do_not_disturb),
                // Events tell that, not the state.
                refused: None,
                extension: extension.to_string(),
                name: spec.name.clone(),
                imported: row.site.imported.contains(extension),
                contact: spec.contact.clone(),
                registrations: state
                    .registrations
                    .get(&key)
                    .map_or(0, |row| count(row.bindings.len())),
                agents: agents
                    .remove(&(tenant.as_str(), extension.as_str()))
                    .unwrap_or_default(),
            }
        })
        .collect()
}

/// Registered contacts.
pub fn registrations(state: &State) -> Vec<api::Registration> {
    let rows = state.registrations.values();
    rows.flat_map(|row| row.bindings.iter().map(move |binding| (row, binding)))
        .map(|(row, binding)| api::Registration {
            extension: row.extension.to_string(),
            contact: binding.contact.clone(),
            transport: binding.flow.transport.as_str().to_owned(),
            node: state
                .holder(binding.flow.local.ip())
                .map(|node| node.to_string()),
            expires_at: binding.expires_at.rfc3339(),
        })
        .collect()
}

fn times(row: &AgentRow, now: TimeMs) -> BTreeMap<String, u64> {
    let times = row.times_at(now);
    let states = AgentState::ALL.into_iter();
    states
        .filter(|state| *state != AgentState::SignedOut)
        .map(|state| {
            (
                format!("{}_ms", state.as_str()),
                times.get(state.slot()).copied(),
            )
        })
        .filter_map(|(word, time)| Some((word, time?)))
        .collect()
}

fn levels(skills: &BTreeMap<SkillName, u8>) -> BTreeMap<String, u8> {
    let skills = skills.iter();
    skills
        .map(|(skill, level)| (skill.to_string(), *level))
        .collect()
}

/// Agents.
pub fn agents(state: &State) -> Vec<api::Agent> {
    // Times are counted up to the time of the log, so that every node shows the same.
    let now = state.meta.now;
    state
        .agents
        .values()
        .map(|row| {
            let shown = working::shown(state, row);
            let spec = state
                .site(&row.tenant)
                .and_then(|site| site.agents.get(&row.id));
            let call = state.call_at(row);
            let reason = match shown {
                AgentState::Paused => state.not_ready_reason(row),
                AgentState::NoPhone => Some(strowger_api::reword(&state.no_phone_reason(row))),
                _ => row.next_pause().map(|next| format!("then pause: {next}")),
            };
            api::Agent {
                id: row.id.to_string(),
                extension: row.extension.as_ref().map(ToString::to_string),
                state: shown.as_str().to_owned(),
                reason,
                next_pause: row.next_pause().map(str::to_owned),
                next_sign_out: !row.signed_in && shown != AgentState::SignedOut,
                name: state
                    .site(&row.tenant)
                    .and_then(|site| agent_name(site, &row.id)),
                since_at: row.since.rfc3339(),
                calls: row.calls,
                talk_ms: row.talk_ms,
                times: times(row, now),
                at_work_ms: row.at_work_at(now),
                team: spec.and_then(|spec| Some(spec.team.as_ref()?.to_string())),
                skills: spec.map(|spec| levels(&spec.skills)).unwrap_or_default(),
                call: call.map(|call| call.id.to_string()),
                with: call.and_then(|call| working::party_of(state, call, row)),
                queues: row.queues(spec).map(ToString::to_string).collect(),
                loans: row
                    .loans
                    .iter()
                    .map(|(queue, until)| (queue.to_string(), until.rfc3339()))
                    .collect(),
            }
        })
        .collect()
}

/// An agent's display name, or else that of their extension.
pub fn agent_name(site: &Site, agent: &AgentId) -> Option<String> {
    let spec = site.agents.get(agent)?;
    spec.name
        .clone()
        .or_else(|| site.extensions.get(spec.extension.as_ref()?)?.name.clone())
}

/// Queues with their live figures.
pub fn queues(state: &State, now: TimeMs) -> Vec<api::Queue> {
    let sites = state.sites.iter();
    sites
        .flat_map(|(tenant, row)| {
            row.site
                .queues
                .iter()
                .map(move |queue| (tenant, row, queue))
        })
        .map(|(tenant, row, (name, spec))| {
            let key = (tenant.clone(), name.clone());
            let entered = |call: &CallRow| call.visit.as_ref().map(|visit| visit.entered_at);
            let oldest = state.waiting(&key).filter_map(entered).min();
            let serving = || {
                state.agents.values().filter(|agent| {
                    agent.tenant == *tenant
                        && row.site.agents.get(&agent.id).is_some_and(|a| {
                            a.queues.contains(name) || agent.loans.contains_key(name)
                        })
                })
            };
            api::Queue {
                name: name.to_string(),
                strategy: spec.strategy.as_str().to_owned(),
                waiting: count(state.waiting(&key).count()),
                longest_wait_ms: oldest.map_or(0, |entered| now.since(entered)),
                agents_ready: count(state.free_agents(&key)),
                agents_signed_in: count(serving().filter(|agent| agent.signed_in).count()),
            }
        })
        .collect()
}

/// Live calls, oldest first. `sounds` is how their legs sound, as far as that is known.
pub fn calls(state: &State, now: TimeMs, sounds: &HashMap<LegId, LiveQuality>) -> Vec<api::Call> {
    // The answer for a site takes a look at all of its extensions, so it is found once.
    let mut encrypts = BTreeMap::new();
    let calls = state.calls.values().map(|row| {
        let known = encrypts.entry(&row.tenant);
        let encrypts = *known.or_insert_with(|| uses_encryption(state, row));
        api::Call {
            encrypted: is_encrypted(row).filter(|_| encrypts),
            ..plain_call(state, row, now, sounds)
        }
    });
    calls.collect()
}

/// One live call.
pub fn call(
    state: &State,
    row: &CallRow,
    now: TimeMs,
    sounds: &HashMap<LegId, LiveQuality>,
) -> api::Call {
    api::Call {
        encrypted: is_encrypted(row).filter(|_| uses_encryption(state, row)),
        ..plain_call(state, row, now, sounds)
    }
}

fn uses_encryption(state: &State, row: &CallRow) -> bool {
    let site = state.site(&row.tenant);
    site.is_some_and(|site| site.uses_encryption())
}

/// Whether the sound of all parties of a call is encrypted; `None` while no leg is up.
fn is_encrypted(row: &CallRow) -> Option<bool> {
    let up = row.legs.iter().filter(|leg| leg.seen == Observed::Answered);
    let each = up.map(|leg| leg.media == MediaKind::Srtp);
    each.reduce(|all, one| all && one)
}

/// A live call, without a word on encryption.
fn plain_call(
    state: &State,
    row: &CallRow,
    now: TimeMs,
    sounds: &HashMap<LegId, LiveQuality>,
) -> api::Call {
    let visit = row.visit.as_ref();
    let offered = visit
        .and_then(|visit| visit.offers.first())
        .map(|offer| &offer.agent);
    let origin = row.callback.and_then(|origin| state.callbacks.get(&origin));
    let own = origin.filter(|origin| origin.state.call() == Some(row.id));
    let kept = own.and_then(|origin| origin.state.agent());
    let left = row
        .answered_at
        .or_else(|| row.ending.is_some().then_some(now));
    let (from, to) = row.ends();
    let is_called_back = row.callback.is_some();
    let caller_name = working::caller_name(state, row);
    let to_name = match is_called_back {
        true => caller_name.clone(),
        false => working::extension_name(state, row, &row.to),
    };
    let changed = state.changed_ends(row);
    api::Call {
        id: row.id.to_string(),
        state: row.state().word().to_owned(),
        from: from.to_owned(),
        call_data: call_data::call_data(&row.data.variables, &row.menus, &row.segments),
        from_name: caller_name.filter(|_| !is_called_back),
        to: to.to_owned(),
        to_name,
        now_from: changed.from.map(|end| working::party_at(row, end)),
        now_to: changed.to.map(|end| working::party_at(row, end)),
        calls_out: is_called_back || working::calls_outside(row),
        started_at: row.started_at.rfc3339(),
        queue: visit.map(|visit| visit.queue.to_string()),
        agent: row
            .agent
            .as_ref()
            .or(offered)
            .or(kept)
            .map(ToString::to_string),
        customer: row.customer.as_ref().map(ToString::to_string),
        tier: None,
        position: state.position(row),
        priority: visit.map(Visit::own_priority),
        relax_step: visit.map(|visit| count(visit.step)),
        wait_ms: visit.map(|visit| left.unwrap_or(now).since(visit.entered_at)),
        node: Some(row.owner.to_string()),
        address: row.address.to_string(),
        epoch: row.epoch,
        parked_at: row.parked_at().map(str::to_owned),
        menu: row.guided().map(|guided| guided.run.script.to_string()),
        parties: segments::parties(row),
        listeners: segments::listeners(row),
        recording: row.recording.state().map(str::to_owned),
        encrypted: None,
        client: row.client.as_ref().map(ToString::to_string),
        sound: live_sound(row, sounds),
        legs: row
            .legs
            .iter()
            .map(|one| leg(row.from.number.as_str(), one))
            .collect(),
    }
}

fn leg(caller: &str, row: &LegRow) -> api::Leg {
    // Somebody who took up a call has called us as well.
    let is_incoming = row.role == LegRole::Caller || row.target.is_none();
    let direction = if is_incoming { "in" } else { "out" };
    api::Leg {
        id: row.id.to_string(),
        sip_call_id: row.sip_call_id.clone(),
        direction: direction.to_owned(),
        party: party(caller, &row.role),
        remote: row.remote.clone(),
        codec: row.codec.map(|codec| codec.as_str().to_owned()),
        media: row.codec.map(|_| row.media.as_str().to_owned()),
        secure_signalling: row.is_secure_signalling(),
        state: leg_state(row).to_owned(),
        started_at: row.started_at.rfc3339(),
        answered_at: row.answered_at.map(TimeMs::rfc3339),
        ended_at: row.ended_at.map(TimeMs::rfc3339),
    }
}

fn leg_state(row: &LegRow) -> &'static str {
    match (row.seen, row.want) {
        (Observed::Ended, _) => "ended",
        (Observed::Answered, _) if row.held => "held",
        (Observed::Answered, _) => "answered",
        (Observed::Fresh, Desired::Alert) if row.role != LegRole::Caller => "ringing",
        (Observed::Fresh, _) => "proceeding",
    }
}

/// Why a call was offered to which agent, one entry for each assignment.
pub fn explanation(row: &Explanation) -> api::Explanation {
    let names = |agents: &[AgentId]| agents.iter().map(ToString::to_string).collect();
    api::Explanation {
        missed: Vec::new(),
        call: row.call.to_string(),
        index: row.index,
        at: row.at.rfc3339(),
        queue: row.queue.to_string(),
        strategy: row.strategy.as_str().to_owned(),
        relax_step: u64::from(row.step),
        winners: names(&row.winners),
        waited_ms: row.waited_ms,
        score_milli: row.score,
        weight: row.weight,
        priority: row.priority,
        aged: row.aged,
        meant: row.meant,
        candidates: row
            .candidates
            .iter()
            .map(|one| api::Considered {
                agent: one.agent.to_string(),
                idle_ms: one.idle_ms,
                calls: one.calls,
                talk_ms: one.talk_ms,
                last_offer: one.last_offer,
            })
            .collect(),
        excluded: row
            .excluded
            .iter()
            .map(|(agent, why)| api::Excluded {
                agent: agent.to_string(),
                reason: why.as_str().to_owned(),
            })
            .collect(),
        candidates_in_all: u64::from(row.counts.candidates),
        members: u64::from(row.counts.members),
        working: u64::from(row.counts.working),
        unfit: u64::from(row.counts.unfit),
    }
}

/// Open callbacks, in the order in which they were requested.
pub fn callbacks(state: &State) -> Vec<api::Callback> {
    let rows = state.callbacks.values();
    rows.map(|row| {
        let queue = (row.tenant.clone(), row.queue.clone());
        let closed = row.state == CallbackState::Waiting && !state.calls_back_now(&queue);
        let is_held = state
            .meta
            .restore_hold
            .covers(&HeldWork::Callbacks, row.id.index());
        let next_at = match &row.state {
            _ if is_held => None,
            CallbackState::Resting { until } => Some(*until),
            _ if closed => state.calls_back_at(&queue),
            _ => None,
        };
        api::Callback {
            id: row.id.to_string(),
            queue: row.queue.to_string(),
            number: row.from.number.clone(),
            name: Some(row.from.display.clone()).filter(|name| !name.is_empty()),
            to: row.to.clone(),
            state: if closed { "closed" } else { row.state.as_str() }.to_owned(),
            taken_at: row.taken_at.rfc3339(),
            since: row.since.rfc3339(),
            attempts: u64::from(row.attempts),
            next_at: next_at.map(TimeMs::rfc3339),
            call: row.state.call().map(|call| call.to_string()),
            agent: row.state.agent().map(ToString::to_string),
            customer: row.customer.as_ref().map(ToString::to_string),
        }
    })
    .collect()
}

/// Trunks, with the channels occupied by live calls and by orphaned legs.
pub fn trunks(state: &State) -> Vec<api::Trunk> {
    let sites = state.sites.iter();
    sites
        .flat_map(|(tenant, row)| row.site.trunks.iter().map(move |trunk| (tenant, trunk)))
        .map(|(tenant, (name, spec))| {
            let key = (tenant.clone(), name.clone());
            let row = state.trunks.get(&key);
            let total = |count: fn(&TrunkRow) -> u64| row.map_or(0, count);
            let registration = row.and_then(|row| row.registration.as_ref());
            let address = state.carrier_address(&key);
            let address = address.filter(|_| registration.is_some_and(|known| known.is_up));
            api::Trunk {
                name: name.to_string(),
                channels: u64::from(spec.channels),
                in_use: count(state.channels_in_use(&key)),
                peak: total(|row| u64::from(row.peak)),
                state: state.trunk_state(&key).as_str().to_owned(),
                answer: registration.map(|known| known.answer.clone()),
                registered: address.map(|address| address.to_string()),
                off: row.is_some_and(|row| row.is_off),
                destinations: spec
                    .destinations
                    .iter()
                    .map(|to| api::Destination {
                        uri: to.what.clone(),
                        state: state.destination_reach(&key, &to.what).as_str().to_owned(),
                        // Known to the node, not to the state.
                        addresses: Vec::new(),
                    })
                    .collect(),
                peak_at: row.and_then(|row| row.peak_at).map(TimeMs::rfc3339),
                releasing: count(state.channels_releasing(&key)),
                cps: u64::from(spec.cps),
                seized: total(|row| row.seized),
                refused: total(|row| row.refused),
                doubtful: total(|row| row.doubtful),
            }
        })
        .collect()
}

fn exit(exit: &Exit) -> api::Exit {
    api::Exit {
        queue: exit.queue.to_string(),
        cause: exit.cause.as_str().to_owned(),
        at: exit.at.rfc3339(),
        waited_ms: exit.waited_ms,
    }
}

fn transfer(transfer: &Transfer) -> api::Transfer {
    let talk = transfer.talk.as_ref();
    api::Transfer {
        by: transfer.by.clone(),
        to: transfer.to.clone(),
        at: transfer.at.rfc3339(),
        status: transfer.report().status,
        talk_ms: talk.map_or(0, |talk| talk.talk_ms),
        queue: talk.and_then(|talk| Some(talk.queue.as_ref()?.to_string())),
        agent: talk.and_then(|talk| Some(talk.agent.as_ref()?.to_string())),
        consult: transfer.consult.map(|call| call.to_string()),
    }
}

/// The record stored under `key`.
pub fn cdr(key: &[u8], row: &CdrRow) -> api::Cdr {
    let (from, to) = row.ends();
    api::Cdr {
        id: row.id.to_string(),
        cursor: hex::encode(key),
        call: row.call.to_string(),
        from: from.to_owned(),
        to: to.to_owned(),
        direction: row.course().as_str().to_owned(),
        answered_by: row.answered_by().map(|by| by.as_str().to_owned()),
        started_at: row.started_at.rfc3339(),
        queued_at: row.first_wait().map(|wait| wait.since.rfc3339()),
        answered_at: row.first_answered_at().map(TimeMs::rfc3339),
        ended_at: row.ended_at.rfc3339(),
        wait_ms: row.first_wait().map(|wait| wait.ms),
        total_wait_ms: row.total_wait_ms(),
        talk_ms: row.talk_ms,
        wrap_ms: row.counted.iter().map(wrapped_ms).sum(),
        queue: row.queue.as_ref().map(ToString::to_string),
        agent: row.agent.as_ref().map(ToString::to_string),
        trunk: row
            .way_out()
            .or(row.trunk.as_ref())
            .map(ToString::to_string),
        customer: row.customer.as_ref().map(ToString::to_string),
        name: None,
        callback: row.callback.map(|call| call.to_string()),
        node: Some(row.node.to_string()),
        disposition: row.disposition.as_str().to_owned(),
        sip_status: Some(row.cause.status),
        trunk_failure: trunk_failure::of(row),
        q850: Some(row.cause.q850),
        exits: row.exits.iter().map(exit).collect(),
        transfers: row.transfers.iter().map(transfer).collect(),
        not_forwarded: segments::not_forwarded(row),
        segments: segments::segments(row),
        joined: row.joined.map(|call| call.to_string()),
        recordings: row.recording.iter().map(ToString::to_string).collect(),
        recording_refused: row.recording_refused,
        call_data: call_data::call_data(&row.data, &row.menus, &row.segments),
        survey: row
            .survey
            .iter()
            .flat_map(|survey| survey.answers.clone())
            .collect(),
        summary: desktop::summary(&row.summary),
        client: row.client.as_ref().map(ToString::to_string),
        counted: {
            let facts = row.counted.iter().filter_map(counted);
            facts.chain(counted_outcomes(row)).collect()
        },
        sound: recorded_sound(row),
        legs: row.legs.iter().map(|one| leg(&row.from, one)).collect(),
    }
}

fn wrapped_ms(one: &Counted) -> u64 {
    match one.fact {
        Fact::Wrapped(ms) | Fact::OutboundWrapped(ms) => ms,
        _ => 0,
    }
}

/// A fact of a call, unless no figure of calls has it, such as the length of a talk.
fn counted(one: &Counted) -> Option<api::Counted> {
    let figures = Countable::ALL.into_iter();
    let figures = figures.filter(|figure| figure.counts(one.fact));
    let figures: Vec<String> = figures.map(|figure| figure.as_str().to_owned()).collect();
    (!figures.is_empty()).then(|| api::Counted {
        at: one.at.rfc3339(),
        figures,
        queue: one.queue.as_ref().map(ToString::to_string),
        agent: one.agent.as_ref().map(ToString::to_string),
    })
}

/// The outcomes of a call, as figures count them.
fn counted_outcomes(row: &CdrRow) -> impl Iterator<Item = api::Counted> {
    row.counted_outcomes()
        .into_iter()
        .map(|outcome| api::Counted {
            at: row.ended_at.rfc3339(),
            figures: vec![Countable::Outcomes.as_str().to_owned()],
            queue: outcome.queue.map(|queue| queue.to_string()),
            agent: Some(outcome.agent.to_string()),
        })
}

/// The event stored under `key`; `None` if this is not the key of an event.
pub fn event(key: &[u8], row: EventRow) -> Option<api::Event> {
    let (index, n) = event_position(key)?;
    let fields = row.fields.into_iter().map(|(name, value)| {
        let value = match value {
            Value::Text(text) => serde_json::Value::from(text),
            Value::Number(number) => serde_json::Value::from(number),
            Value::Absent => serde_json::Value::Null,
        };
        (name, value)
    });
    Some(api::Event {
        cursor: format!("{index}.{n}"),
        at: row.at.rfc3339(),
        kind: row.kind,
        entity: row.entity,
        fields: fields.collect(),
    })
}
