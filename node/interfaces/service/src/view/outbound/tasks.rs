//! API views of campaigns, their tasks and opt-outs.

use strowger_api as api;
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::formula::ExplanationLine;
use strowger_model::ids::{AgentId, CampaignName, TaskId, TenantId};
use strowger_model::limits::TASKS_SCANNED_PER_CONTACT;
use strowger_model::number::E164;
use strowger_model::outbound::campaign::ListScan;
use strowger_model::outbound::dial_result::MACHINE_OUTCOME;
use strowger_model::outbound::lead::LeadClosure;
use strowger_model::outbound::personalisation::is_address_key;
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
    let has_ended = spec.until.is_some_and(|until| until <= state.meta.now);
    let status = match row {
        _ if has_ended => "over",
        Some(row) if row.responses.is_quota_met(&spec.content) => "over",
        _ if !spec.is_valid_at(state.meta.now) => "later",
        Some(row) if row.is_paused => "paused",
        _ if state.is_campaign_active(site, name, spec) => "calling",
        _ => "closed",
    };
    let caller_id = |number: &E164| {
        let usage = row.and_then(|row| row.caller_ids.get(number)).copied().unwrap_or_default();
        api::CampaignCallerId {
            caller_id: number.to_string(),
            calls_today: state.calls_with_caller_id(&site.tenant, *number, today).into(),
            dialled: usage.dialled,
            answered: usage.answered,
            answer_percent: super::dialer::percent(usage.answered, usage.dialled),
        }
    };
    let undo = row.and_then(|row| row.undo.as_deref());
    api::Campaign {
        name: name.to_string(),
        title: spec.title.clone(),
        state: status.to_owned(),
        client: site.client_of_campaign(spec).map(ToString::to_string),
        queue: spec.queue.as_ref().map(ToString::to_string),
        dialling_mode: spec.dialling_mode.as_str().to_owned(),
        dialer: super::dialer::live_stats(state, &(site.tenant.clone(), name.clone()), today),
        blended: spec.dialer.blend_below_percent.is_some() && row.is_some_and(|row| row.is_blended),
        hours: spec.hours.to_string(),
        hours_change_at: hours_change(state, site, spec),
        wait_reason: (status == "calling" && counts.remaining() > 0)
            .then(|| stall_reason(state, site, (name, spec)))
            .flatten()
            .map(|reason| reason.as_str().to_owned()),
        blocked_by: state
            .campaign_blocked_by(site, name)
            .or_else(|| {
                state
                    .awaits_calling_hours(&site.tenant, name)
                    .then(|| "all due leads are outside their calling hours".to_owned())
            })
            .filter(|_| status == "calling" && counts.remaining() > 0)
            .map(|reason| api::reword(&reason)),
        lines: spec.content.creative.flow.as_ref().map(|_| spec.content.lines.into()),
        fields: spec.content.list_columns().into_iter().map(str::to_owned).collect(),
        results: super::campaign_results::results(&spec.content, row),
        when: spec.when.as_ref().map(|rule| rule.text().to_owned()),
        due: counts.due,
        scheduled: 0,
        dialling: counts.dialling,
        retrying: counts.retry,
        open: counts.remaining(),
        done: counts.done,
        dnc: counts.do_not_call,
        all: counts.total(),
        reached: counts.reached,
        calls_today: row.map_or(0, |row| row.calls_on(today)).into(),
        calls_per_day: spec.calls_per_day.map(u64::from),
        last_run: row.and_then(|row| row.scan.as_ref()).map(campaign_run),
        caller_ids: spec.caller_ids.numbers.iter().map(caller_id).collect(),
        undo: undo.filter(|undo| state.is_current_generation(&site.tenant, name, undo.import.id)).map(lead_lists::undo),
    }
}

/// Moves future tasks from the `due` count to `scheduled`.
pub fn exclude_future_tasks(rows: &dyn RowsRead, (tenant, now): (&TenantId, TimeMs), campaign: &mut api::Campaign) {
    if campaign.due == 0 {
        return;
    }
    let held = HeldTasks::read(rows, tenant, &campaign.name, now);
    let waiting = held.scheduled.iter().filter_map(|id| read_task(rows, tenant, *id));
    let paused: u64 = held.inactive_lists.iter().map(|list| list.counts.tasks.due).sum();
    // Check each task's own due time, because a callback that an agent has promised becomes available to other agents
    // only an hour later.
    let is_later = |task: &Task| task.state == TaskState::Due && task.due > now;
    // The counters may be older than the rows.
    campaign.scheduled = (paused + count(waiting.filter(is_later).count())).min(campaign.due);
    campaign.due -= campaign.scheduled;
}

/// When a campaign's calling hours next open or close.
fn hours_change(state: &State, site: &Site, spec: &CampaignSpec) -> Option<api::Timestamp> {
    let hours = (site.tenant.clone(), spec.hours.clone());
    let change = state.hours.get(&hours)?.next_change(state.meta.now);
    change.map(Into::into)
}

fn campaign_run(scan: &ListScan) -> api::CampaignRun {
    api::CampaignRun {
        started_at: scan.started_at.into(),
        ended_at: scan.ended_at.map(Into::into),
        customers: scan.scanned,
        created: scan.created,
    }
}

pub fn candidate(candidate: &Candidate) -> api::CampaignMatch {
    let profile = &candidate.customer.profile;
    api::CampaignMatch {
        customer: profile.id.as_str().into(),
        name: profile.name.clone(),
        number: profile.numbers.first().map(ToString::to_string),
        explanation: candidate.reasons.iter().map(ExplanationLine::to_string).collect(),
        skip_reason: candidate.skip_reason.map(str::to_owned),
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
        reason: row.reason.clone(),
        note: strowger_api::reword(&row.note),
        consent: row.consent.clone(),
        created_at: row.created_at.into(),
        created_by: row.created_by.label(),
        changed_at: row.changed_at.into(),
        reached: row.is_reached,
        result: row.lead_result().to_owned(),
        contact_outcome: row
            .final_outcome()
            .filter(|_| row.lead.closed == Some(LeadClosure::OtherContact))
            .map(str::to_owned),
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
        disposition: row.disposition.map(|disposition| disposition.as_str().to_owned()),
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
        reason: row.reason.clone(),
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
    let assigned = site.campaigns_of(&key.1).into_iter();
    let campaigns = assigned.map(|(name, spec)| {
        let row = state.campaigns.get(&(site.tenant.clone(), name.clone()));
        api::DeskCampaign {
            name: name.to_string(),
            title: spec.title.clone(),
            calling: state.is_campaign_active(site, name, spec) && !state.is_blended_out(key, name, spec),
            open: row.map_or(0, |row| row.counts.remaining()),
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
        desk.script = spec.agent_script.as_ref().and_then(|name| script(site, name));
        desk.outcomes.required = spec.outcome == OutcomeRule::Required;
    }
    if state.has_level(3) {
        add_machine_outcome(&mut desk.outcomes);
    }
}

/// Appends the built-in answering machine outcome for campaign calls, unless the site defines an outcome of that name.
fn add_machine_outcome(outcomes: &mut api::DeskOutcomes) {
    fn last_number(tree: &[api::DeskOutcome]) -> Option<u64> {
        tree.iter().filter_map(|outcome| outcome.number.max(last_number(&outcome.children))).max()
    }
    // Only the site's own outcomes make a choice mandatory.
    outcomes.required &= !outcomes.tree.is_empty();
    if outcomes.tree.iter().all(|outcome| outcome.name != MACHINE_OUTCOME) {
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
    let (Some(task), Some(row)) = (&mut desk.tasks.task, read_task(rows, &site.tenant, id)) else {
        return;
    };
    if let Some(variant) = site.campaign(&row.campaign).and_then(|spec| spec.content.variant_of(&row)) {
        task.offer.clone_from(&variant.offer);
        desk.script = variant.script.as_ref().and_then(|name| script(site, name)).or(desk.script.take());
    }
    task.follow_up_at = row.agreed_callback.map(Into::into);
    task.attempts = resolved_attempts(rows, &row);
    task.case = row.case.map(Into::into);
    (task.reason, task.consent) = (row.reason, row.consent);
}

/// Subtracts the tasks that the agent cannot take yet from the desk's campaigns: future ones, and callbacks promised by
/// another agent.
pub(crate) fn exclude_unavailable_tasks(rows: &dyn RowsRead, desk: &mut api::Desk, (tenant, now): (&TenantId, TimeMs)) {
    if desk.tasks.campaigns.is_empty() {
        return;
    }
    let promised = keys::reserved_for(tenant, &AgentId::from(desk.agent.as_str()));
    let promised = rows.scan(Table::TaskIndex, &promised, None, TASKS_SCANNED_PER_CONTACT);
    let promised = promised.iter().map(|(key, _)| key);
    let promised = promised.filter(|key| keys::time_of(key).is_some_and(|due| due <= now));
    let promised: Vec<TaskId> = promised.filter_map(|key| keys::id_of(key)).collect();
    for campaign in &mut desk.tasks.campaigns {
        let held = HeldTasks::read(rows, tenant, &campaign.name, now);
        let later = held.scheduled.iter().filter(|id| !promised.contains(id)).count();
        let paused: u64 = held.inactive_lists.iter().map(|list| list.counts.tasks.remaining()).sum();
        campaign.open = campaign.open.saturating_sub(paused + count(later));
    }
    let mut campaigns = desk.tasks.campaigns.iter();
    if !campaigns.any(|campaign| campaign.calling && campaign.open > 0) {
        desk.available_commands.retain(|command| command != "task_next");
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
    fn future_tasks_count_as_scheduled_until_due() {
        let tenant = TenantId::from("t");
        for (now, due, later) in [(4, 0, 2), (5, 2, 0)] {
            let mut campaign = api::Campaign { name: "check".to_owned(), due: 2, ..api::Campaign::default() };
            exclude_future_tasks(&TwoTasks, (&tenant, TimeMs(now)), &mut campaign);
            assert_eq!((campaign.due, campaign.scheduled), (due, later), "at {now}");
        }
    }

    #[test]
    fn promised_callbacks_are_reserved_for_their_agent() {
        let tenant = TenantId::from("t");
        for (agent, now, open) in [("amy", 4, 0), ("amy", 5, 2), ("bob", 5, 1)] {
            let mut desk = api::Desk {
                agent: agent.to_owned(),
                available_commands: vec!["task_next".to_owned()],
                ..api::Desk::default()
            };
            desk.tasks.campaigns = vec![api::DeskCampaign {
                name: "check".to_owned(),
                calling: true,
                open: 2,
                ..api::DeskCampaign::default()
            }];
            exclude_unavailable_tasks(&TwoTasks, &mut desk, (&tenant, TimeMs(now)));
            assert_eq!(desk.tasks.campaigns[0].open, open, "{agent} at {now}");
            assert_eq!(desk.available_commands.is_empty(), open == 0);
        }
    }
}
