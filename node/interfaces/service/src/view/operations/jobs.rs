//! API views of jobs and dead letters, and their alarms.

use std::collections::BTreeMap;

use strowger_api as api;
use strowger_model::operations::job::{JobKind, QueueId, TARGET_REMOVED};
use strowger_model::time::TimeMs;
use strowger_platform::operator_error::code;
use strowger_state::State;

use super::alarms::Finding;
use crate::operations::job_inventory::{JobEntry, queue_for};

/// The prefix of an alarm's remedy text while the job queue's circuit breaker is open. Other nodes detect the open
/// breaker by this prefix.
pub const PAUSED: &str = "delivery is paused; ";

pub fn alarm_code(kind: JobKind) -> &'static str {
    match kind {
        JobKind::Webhook => code::WEBHOOK_DOWN,
        JobKind::Case => code::CASE_ACTIONS_WAITING,
        JobKind::Crm => code::WRITE_BACK_DELAYED,
        JobKind::Voicemail => code::MAIL_REFUSED,
        JobKind::Fax => code::FAX_MAIL,
        JobKind::Report => code::REPORT_FAILED,
        JobKind::Summary => code::SUMMARY,
        JobKind::Transcription => code::TRANSCRIPTION,
        JobKind::Archive => code::ARCHIVE,
        JobKind::Message => code::CONNECTOR_DOWN,
    }
}

/// A job without its payload.
pub fn job(entry: JobEntry) -> api::Job {
    api::Job {
        id: entry.id(),
        kind: entry.queue.kind.as_str().to_owned(),
        target: entry.queue.target,
        state: entry.status.state.as_str().to_owned(),
        entity: entry.entity,
        event: entry.event,
        campaign: entry.campaign,
        attempts: entry.status.job.attempts,
        error: Some(entry.status.error).filter(|error| !error.is_empty()),
        at: entry.at.into(),
    }
}

pub fn dead_letter(entry: JobEntry) -> api::DeadLetter {
    api::DeadLetter {
        id: entry.dead_letter_id().unwrap_or_default(),
        kind: entry.queue.kind.as_str().to_owned(),
        receiver: entry.queue.target,
        event: entry.event,
        entity: entry.entity,
        reason: entry.status.error,
        rejected_at: entry.at.into(),
        resending: entry.status.state.is_open(),
    }
}

/// A queue and its breaker, without counts.
pub fn queue(state: &State, id: &QueueId) -> api::JobQueue {
    let alarms = state.nodes.values().filter(|node| node.up).flat_map(|node| &node.alarms);
    let is_own = |key: &str| key.strip_prefix(&id.target).is_some_and(|rest| rest.is_empty() || rest.starts_with(' '));
    let alarm = alarms
        .filter(|alarm| alarm.code == alarm_code(id.kind) && is_own(&alarm.key))
        .max_by_key(|alarm| alarm.next.starts_with(PAUSED));
    let is_orphaned = state.job_queues.get(id).is_some_and(|row| row.is_orphaned);
    api::JobQueue {
        kind: id.kind.as_str().to_owned(),
        target: id.target.clone(),
        paused: is_orphaned || alarm.is_some_and(|alarm| alarm.next.starts_with(PAUSED)),
        error: alarm.map(|alarm| alarm.what.clone()).or_else(|| is_orphaned.then(|| TARGET_REMOVED.to_owned())),
        ..api::JobQueue::default()
    }
}

/// Each queue's dead letters: the time of the first, and the count.
pub fn dead_letter_counts(state: &State) -> BTreeMap<QueueId, (TimeMs, u64)> {
    let summaries = state.job_queues.values().filter(|row| row.dead_letters > 0);
    let mut counts: BTreeMap<_, _> = summaries.map(|row| (row.id.clone(), (row.since, row.dead_letters))).collect();
    for row in state.dead_letters.values() {
        counts.entry(queue_for(&row.delivery)).or_insert((row.at, 0)).1 += 1;
    }
    counts
}

/// One finding per queue. It omits the errors, which may quote customer data.
pub(crate) fn findings(state: &State) -> impl Iterator<Item = Finding> {
    let failed = dead_letter_counts(state).into_iter().map(|(id, (since, count))| {
        let (kind, name) = (id.kind.as_str(), id.target.as_str());
        let (what, key) = if matches!(id.kind, JobKind::Webhook | JobKind::Crm) {
            (format!("messages rejected by {kind} {name}: {count}"), name.to_owned())
        } else {
            (format!("failed {kind} jobs for {name}: {count}"), id.to_string())
        };
        let next = format!("see `strowger job list --kind {kind}`, fix the cause, and retry or discard the jobs");
        Finding::new(code::DEAD_LETTERS, key.as_str(), what, &next).warning().since(since)
    });
    let orphaned = state.job_queues.values().filter(|row| row.is_orphaned).map(|row| {
        let what = format!("jobs are waiting for {} {}, which was removed", row.id.kind.as_str(), row.id.target);
        let next = "restore it in the site file, or drop them with `strowger job discard`";
        Finding::new(code::JOBS_ORPHANED, row.id.target.as_str(), what, next).warning()
    });
    failed.chain(orphaned)
}
