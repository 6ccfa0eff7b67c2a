//! Exports Asterisk's `queue_log` format from CDRs and agent events. Call lines are built from the same events as the
//! statistics, so the two agree.
//!
//! Each line is timestamped with the commit that produced it, so consecutive exports can be concatenated into one
//! ordered log.

mod snapshot;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::ops::Range;
use std::sync::Arc;

use parking_lot::Mutex;
use strowger_model::call::cdr::CdrRow;
use strowger_model::call::{DesiredLegState, ExitCause, LegRole, LegRow};
use strowger_model::encoding::decode_row;
use strowger_model::ids::{AgentId, LegId, QueueName};
use strowger_model::operations::event::EventRow;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::security::ownership::NameKind;
use strowger_model::site::Site;
use strowger_model::statistics::counted_event::CountedEvent;
use strowger_model::statistics::counters::StatsEvent;
use strowger_model::time::TimeMs;
use strowger_platform::masking::Mask;

pub use self::snapshot::Snapshot;
use crate::call::cdr_search::{ended_before, ended_since, scan_from};
use crate::error::ApiError;
use crate::limits::PAGE_MAX;
use crate::security::access_scope::event_id;
use crate::security::principal::Principal;
use crate::view::acd::agent_name;

/// Queue calls per export, which is sorted in memory at about 1 KB each.
const CALLS_MAX: usize = 100_000;
/// CDRs are ordered by end time, so the scan extends this far past the period to find calls that outlasted it.
const OVERRUN_MS: u64 = 86_400_000;
/// The checkpoint trails an export by this much, so that several polling consumers can share it.
const CHECKPOINT_LAG_MS: u64 = 30_000;

/// The `Uniqueid` of a leg, here and in AMI.
pub fn unique_id(started_at: TimeMs, leg: LegId) -> String {
    format!("{}.{}", started_at.0 / 1_000, leg.0)
}

pub struct Export {
    /// The time range of the exported lines.
    pub period: Range<TimeMs>,
    /// Provisional CDRs of the calls in progress.
    pub live: Vec<CdrRow>,
    /// Identify members by name instead of by interface.
    pub use_names: bool,
    /// If true, exports all lines of the calls that ended in the period, instead of the lines that fall within it.
    pub whole_calls: bool,
    pub principal: Principal,
    pub site: Arc<Site>,
    /// The agents in the principal's scope.
    pub agents: BTreeSet<AgentId>,
}

/// A line without its leading timestamp.
type Line = (TimeMs, String);

/// Placeholders for the queue positions at entry and exit, replaced once all calls are read. [`sanitise_field`] strips
/// them from values.
const ENTRY_POSITION: &str = "\x01";
const EXIT_POSITION: &str = "\x02";

/// One entry of a caller into a queue.
struct QueueEntry {
    queue: QueueName,
    wait: Range<TimeMs>,
    lines: Vec<Line>,
}

impl Export {
    /// The log, ordered by time.
    ///
    /// # Errors
    /// The period has too many calls.
    pub fn write(&self, rows: &dyn RowsRead, checkpoint: &Mutex<MemberCheckpoint>) -> Result<String, ApiError> {
        let mut lines = self.agent_lines(rows, checkpoint);
        lines.extend(self.call_lines(rows)?);
        lines.sort_by_key(|(at, _)| *at);
        Ok(lines.into_iter().fold(String::new(), |log, (at, line)| log + &format!("{}|{line}\n", at.0 / 1_000)))
    }

    fn call_lines(&self, rows: &dyn RowsRead) -> Result<Vec<Line>, ApiError> {
        let Range { start, end } = self.period;
        if self.whole_calls {
            return self.entries(rows, start..end).map(with_positions);
        }
        let is_exported = |(at, _): &Line| self.period.contains(at);
        let mut entries = self.entries(rows, start..end.plus(OVERRUN_MS))?;
        entries.extend(self.live.iter().flat_map(|cdr| self.cdr_entries(cdr)));
        // Callers who were ahead count for the positions, even if their calls ended before the period.
        let exported = entries.iter().filter(|entry| entry.lines.iter().any(is_exported));
        if let Some(first) = exported.map(|entry| entry.wait.start).min() {
            entries.extend(self.entries(rows, first.min(start)..start)?);
        }
        Ok(with_positions(entries).into_iter().filter(is_exported).collect())
    }

    /// The queue entries of the calls that ended within a range.
    fn entries(&self, rows: &dyn RowsRead, ended: Range<TimeMs>) -> Result<Vec<QueueEntry>, ApiError> {
        let mut next = ended_since(rows, ended.start, 0..u64::MAX);
        let end = ended_before(rows, ended.end, next..u64::MAX);
        // Skip the CDRs of calls that were live in the snapshot and have ended since, so that they are not exported
        // twice.
        let live: BTreeSet<_> = self.live.iter().map(|cdr| cdr.call).collect();
        let mut entries = Vec::new();
        while entries.len() <= CALLS_MAX {
            let page = scan_from(rows, next, PAGE_MAX);
            let page: Vec<CdrRow> =
                page.iter().filter_map(|(_, row)| decode_row::<CdrRow>(row)).filter(|cdr| cdr.id.0 < end).collect();
            let Some(last) = page.last() else {
                return Ok(entries);
            };
            next = last.id.0 + 1;
            for cdr in page.iter().filter(|cdr| ended.contains(&cdr.ended_at) && !live.contains(&cdr.call)) {
                entries.extend(self.cdr_entries(cdr));
            }
        }
        Err(ApiError::bad_request(
            format!("the period has more than {CALLS_MAX} queue calls"),
            "export shorter periods",
        ))
    }

    fn cdr_entries(&self, cdr: &CdrRow) -> Vec<QueueEntry> {
        if cdr.started_at >= self.period.end || !self.principal.scope.can_view_cdr(cdr) {
            return Vec::new();
        }
        let groups = cdr.counted.chunk_by(|_, next| next.event != StatsEvent::Entered);
        groups.filter_map(|events| self.entry(cdr, events)).collect()
    }

    /// The queue entry that starts with the first of these events.
    fn entry(&self, cdr: &CdrRow, events: &[CountedEvent]) -> Option<QueueEntry> {
        let entered = events.first().filter(|first| first.event == StatsEvent::Entered)?;
        let queue = entered.queue.as_ref().filter(|queue| self.principal.scope.had_queue(queue, cdr.call.0))?;
        let (id, number) = caller(cdr);
        let number = sanitise_field(&self.principal.mask.redact_text(number));
        let mut lines =
            vec![self.line(entered.at, &id, queue, None, format_args!("ENTERQUEUE||{number}|{ENTRY_POSITION}"))];
        for counted in events {
            let (at, agent) = (counted.at, counted.agent.as_ref());
            let exit = format!("{EXIT_POSITION}|{ENTRY_POSITION}|{}", at.since(entered.at) / 1_000);
            let event = match counted.event {
                StatsEvent::Answered { wait_ms, .. } => {
                    let call_events = connect_and_end_events(
                        cdr,
                        counted,
                        entered.at..entered.at.plus(wait_ms).min(at),
                        &self.principal.mask,
                    );
                    lines.extend(call_events.map(|(at, event)| self.line(at, &id, queue, agent, event)));
                    None
                }
                StatsEvent::Abandoned { .. } | StatsEvent::NodeLost => Some(format!("ABANDON|{exit}")),
                StatsEvent::CallbackTaken => Some(format!("EXITWITHKEY||{exit}")),
                StatsEvent::Overflowed => Some(format!("{}|{exit}", overflow_event(cdr, queue, at))),
                StatsEvent::Missed => {
                    let rang_ms = offer_leg(cdr, agent, at).map_or(0, |leg| at.since(leg.started_at));
                    lines.push(self.line(at, &id, queue, agent, format_args!("RINGNOANSWER|{rang_ms}")));
                    continue;
                }
                _ => continue,
            };
            lines.extend(event.map(|event| self.line(at, &id, queue, None, event)));
            return Some(QueueEntry { queue: queue.clone(), wait: entered.at..at, lines });
        }
        Some(QueueEntry { queue: queue.clone(), wait: entered.at..cdr.ended_at, lines })
    }

    /// The lines for sign-ins, temporary assignments and pauses. An event carries only the new state, so events before
    /// the period are read too, to find the previous state.
    fn agent_lines(&self, rows: &dyn RowsRead, checkpoint: &Mutex<MemberCheckpoint>) -> Vec<Line> {
        let saved = Some(checkpoint.lock().clone()).filter(|saved| saved.latest < self.period.start);
        let MemberCheckpoint { mut after, mut latest, mut members } = saved.unwrap_or_default();
        let mut lines = Vec::new();
        loop {
            if latest.plus(CHECKPOINT_LAG_MS) < self.period.start && after > checkpoint.lock().after {
                *checkpoint.lock() = MemberCheckpoint { after: after.clone(), latest, members: members.clone() };
            }
            let page = rows.scan(Table::Event, &[], after.as_deref(), PAGE_MAX);
            let Some((last, _)) = page.last() else {
                return lines;
            };
            after = Some(last.clone());
            for (position, event) in
                page.iter().filter_map(|(key, row)| Some((event_id(key), decode_row::<EventRow>(row)?)))
            {
                if event.at >= self.period.end {
                    return lines;
                }
                latest = latest.max(event.at);
                let agent = AgentId::from(event.entity.as_str());
                let spec = self.site.agents.get(&agent).filter(|_| event.kind.starts_with("agent."));
                let Some(spec) = spec else { continue };
                for (queue, id, text) in members.entry(agent.clone()).or_default().apply(&event, &spec.queues) {
                    if event.at >= self.period.start
                        && self.agents.contains(&agent)
                        && self.principal.scope.had_queue(&queue, position)
                        && self.principal.scope.can_view_name_at_id(NameKind::Agent, agent.as_str(), position)
                    {
                        lines.push(self.line(event.at, id, &queue, Some(&agent), text));
                    }
                }
            }
        }
    }

    fn line(&self, at: TimeMs, id: &str, queue: &QueueName, agent: Option<&AgentId>, event: impl Display) -> Line {
        let member = agent.map_or_else(
            || "NONE".to_owned(),
            |agent| {
                if self.use_names
                    && let Some(name) =
                        agent_name(&self.site, agent).filter(|name| !name.is_empty() && self.agents.contains(agent))
                {
                    return sanitise_field(&name);
                }
                let extension = self.site.agents.get(agent).and_then(|spec| spec.extension.as_ref());
                format!("PJSIP/{}", sanitise_field(extension.map_or(agent.as_str(), |extension| extension.as_str())))
            },
        );
        (at, format!("{id}|{}|{member}|{event}", sanitise_field(queue.as_str())))
    }
}

/// All agents' states after an event, so that a polling consumer need not reread a day of events each time.
#[derive(Clone, Default)]
pub struct MemberCheckpoint {
    after: Option<Vec<u8>>,
    /// The latest time among the events up to there.
    latest: TimeMs,
    members: BTreeMap<AgentId, Member>,
}

#[derive(Clone, Default)]
struct Member {
    is_signed_in: bool,
    pause: Option<String>,
    temporary_assignments: BTreeSet<QueueName>,
    left: BTreeSet<QueueName>,
    queue_pauses: BTreeMap<QueueName, String>,
}

impl Member {
    /// Returns the queue, the call id column and the event of each line.
    fn apply(&mut self, event: &EventRow, permanent: &BTreeSet<QueueName>) -> Vec<(QueueName, &'static str, String)> {
        let text = |name: &str| event.text(name).unwrap_or_default();
        let (before, old_pause) = (self.queues(permanent), self.pause.clone());
        let old_queue_pauses = self.queue_pauses.clone();
        if matches!(event.kind.as_str(), "agent.membership" | "agent.lent") {
            self.set_membership(text("queue").into(), text("state"), text("reason"));
        }
        match event.kind.as_str() {
            "agent.state" => {
                self.is_signed_in = text("state") != "signed_out";
                self.pause = (text("state") == "paused").then(|| sanitise_field(text("reason")));
                if !self.is_signed_in {
                    self.left.clear();
                    self.queue_pauses.clear();
                }
            }
            "agent.lent" => self.temporary_assignments.extend([QueueName::from(text("queue"))]),
            "agent.loan_ended" => self.temporary_assignments.retain(|queue| queue.as_str() != text("queue")),
            _ => {}
        }
        let after = self.queues(permanent);
        // A not-ready state that results from per-queue pauses does not extend to a newly joined queue.
        if !before.is_empty()
            && after.len() > before.len()
            && before.iter().all(|queue| self.queue_pauses.contains_key(queue))
        {
            self.pause = None;
        }
        let mut lines = Vec::new();
        for queue in before.union(&after) {
            let (was_member, is_member) = (before.contains(queue), after.contains(queue));
            let (old, new) = (
                old_queue_pauses.get(queue).or(old_pause.as_ref()).filter(|_| was_member),
                self.queue_pauses.get(queue).or(self.pause.as_ref()).filter(|_| is_member),
            );
            if old.is_some() && old != new {
                lines.push((queue.clone(), "NONE", "UNPAUSE|".to_owned()));
            }
            if was_member != is_member {
                lines.push((
                    queue.clone(),
                    "MANAGER",
                    if is_member { "ADDMEMBER|" } else { "REMOVEMEMBER|" }.to_owned(),
                ));
            }
            if let Some(reason) = new.filter(|_| old != new) {
                lines.push((queue.clone(), "NONE", format!("PAUSE|{reason}")));
            }
        }
        lines
    }

    fn set_membership(&mut self, queue: QueueName, state: &str, reason: &str) {
        self.left.remove(&queue);
        self.queue_pauses.remove(&queue);
        match state {
            "left" => self.left.extend([queue]),
            "paused" => self.queue_pauses.extend([(queue, sanitise_field(reason))]),
            _ => {}
        }
    }

    fn queues(&self, permanent: &BTreeSet<QueueName>) -> BTreeSet<QueueName> {
        permanent
            .union(&self.temporary_assignments)
            .filter(|queue| self.is_signed_in && !self.left.contains(*queue))
            .cloned()
            .collect()
    }
}

/// The caller's `Uniqueid` and number.
fn caller(cdr: &CdrRow) -> (String, &str) {
    // The demo's history has no legs.
    let caller = cdr.legs.first();
    let id =
        caller.map_or_else(|| unique_id(cdr.started_at, LegId(cdr.call.0)), |leg| unique_id(leg.started_at, leg.id));
    let number = match caller.map_or(&LegRole::Caller, |leg| &leg.role) {
        LegRole::Trunk(_, number) => number.as_str(),
        LegRole::Extension(extension) => extension.as_str(),
        LegRole::Caller | LegRole::Agent(_) | LegRole::Supervisor(_) => cdr.from.as_str(),
    };
    (id, number)
}

/// The `queue_log` event for an overflow. The key field of EXITWITHKEY is left empty, because the DTMF digit is not
/// stored.
fn overflow_event(cdr: &CdrRow, queue: &QueueName, at: TimeMs) -> &'static str {
    let exit = cdr.exits.iter().find(|exit| exit.at == at && exit.queue == *queue);
    match exit.map(|exit| exit.cause) {
        Some(ExitCause::ExitDigit | ExitCause::Redirect) => "EXITWITHKEY|",
        Some(ExitCause::Unstaffed) => "EXITEMPTY",
        Some(ExitCause::MaxWait | ExitCause::Full) | None => "EXITWITHTIMEOUT",
    }
}

/// The leg of an agent's last offer up to a time; of several phones, the one that answered.
fn offer_leg<'c>(cdr: &'c CdrRow, agent: Option<&AgentId>, until: TimeMs) -> Option<&'c LegRow> {
    let legs = cdr
        .legs
        .iter()
        .filter(|leg| matches!(&leg.role, LegRole::Agent(id) if Some(id) == agent) && leg.started_at <= until);
    legs.max_by_key(|leg| (leg.started_at, leg.answered_at.is_some()))
}

/// CONNECT, and the event that ends the conversation.
fn connect_and_end_events(
    cdr: &CdrRow,
    answer: &CountedEvent,
    wait: Range<TimeMs>,
    mask: &Mask,
) -> [(TimeMs, String); 2] {
    let (answered_at, wait_s) = (wait.end, wait.end.since(wait.start) / 1_000);
    let leg = offer_leg(cdr, answer.agent.as_ref(), answered_at);
    let id = leg.map(|leg| unique_id(leg.started_at, leg.id)).unwrap_or_default();
    let ring_s = leg.map_or(0, |leg| answered_at.since(leg.started_at) / 1_000);
    let transfer = cdr.transfers.iter().filter(|transfer| !transfer.is_automatic).find_map(|transfer| {
        let period = transfer.period.as_ref().filter(|period| period.queued_at == Some(wait.start))?;
        Some((transfer, answered_at.plus(period.talk_ms)))
    });
    let left_at = leg.and_then(|leg| leg.ended_at).unwrap_or(cdr.ended_at);
    let hung_up = cdr.legs.first().filter(|caller| !matches!(caller.desired, DesiredLegState::End(_)));
    let hung_up_at = hung_up.and_then(|caller| caller.ended_at).filter(|at| *at <= left_at);
    let (at, event) = match (transfer, hung_up_at) {
        (Some((transfer, at)), _) if transfer.is_attended || transfer.consult.is_some() => {
            (at, format!("ATTENDEDTRANSFER|BRIDGE|{}", cdr.call))
        }
        (Some((transfer, at)), _) => {
            (at, format!("BLINDTRANSFER|{}|from-internal", sanitise_field(&mask.redact_text(&transfer.to))))
        }
        (None, Some(at)) => (at, "COMPLETECALLER".to_owned()),
        (None, None) => (left_at, "COMPLETEAGENT".to_owned()),
    };
    [
        (answer.at, format!("CONNECT|{wait_s}|{id}|{ring_s}")),
        (
            completion_committed_at(cdr, answer, left_at),
            format!("{event}|{wait_s}|{}|{ENTRY_POSITION}", at.since(answered_at) / 1_000),
        ),
    ]
}

/// When the end of a conversation was committed. The leg's end time cannot be used, because it is backdated to the BYE.
/// This is the time at which talk time was counted (at a transfer or the end of the call), or the start of a survey if
/// that came first.
fn completion_committed_at(cdr: &CdrRow, answer: &CountedEvent, left_at: TimeMs) -> TimeMs {
    let counted = cdr
        .counted
        .iter()
        .filter(|event| matches!(event.event, StatsEvent::TalkTime { .. }) && event.agent == answer.agent);
    let menus = cdr.menus.iter().map(|menu| menu.from);
    counted
        .map(|event| event.at)
        .chain(menus.filter(|from| *from >= left_at))
        .filter(|at| *at >= answer.at)
        .min()
        .unwrap_or(cdr.ended_at)
}

/// Fills in the queue positions. CDRs do not store them, so they are derived from the order of arrival.
fn with_positions(mut entries: Vec<QueueEntry>) -> Vec<Line> {
    entries.sort_by_key(|entry| entry.wait.start);
    let (mut lines, mut waiting) = (Vec::new(), BTreeMap::<QueueName, Vec<TimeMs>>::new());
    for queue_entry in entries {
        let ahead = waiting.entry(queue_entry.queue).or_default();
        ahead.retain(|left_at| *left_at > queue_entry.wait.start);
        let entry = (ahead.len() + 1).to_string();
        let exit = (ahead.iter().filter(|left_at| **left_at > queue_entry.wait.end).count() + 1).to_string();
        ahead.push(queue_entry.wait.end);
        lines.extend(
            queue_entry
                .lines
                .into_iter()
                .map(|(at, line)| (at, line.replace(ENTRY_POSITION, &entry).replace(EXIT_POSITION, &exit))),
        );
    }
    lines
}

/// Replaces separators and control characters, since the format has no escaping.
fn sanitise_field(text: &str) -> String {
    text.replace(|c: char| c == '|' || c.is_control(), " ")
}
