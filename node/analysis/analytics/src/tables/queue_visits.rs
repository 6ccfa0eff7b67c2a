//! One row per queue entry. Rows are rebuilt from the same events as the queue statistics, so that the two agree.

use strowger_model::acd::wait_reason::WaitReason;
use strowger_model::call::cdr::CdrRow;
use strowger_model::call::{Disposition, QueueExit};
use strowger_model::ids::AgentId;
use strowger_model::statistics::counted_event::CountedEvent;
use strowger_model::statistics::counters::{StatsCounters, StatsEvent};

use super::contacts::Contact;
use super::value::seconds;
use super::{Projector, Row};

contact_table! {
    /// One row each time a finished call entered a queue, so overflows and transfers add rows. Use it for service level,
    /// ASA, AHT and abandonment.
    QUEUE_VISITS "queue_visits" from [Cdr], QueuePart, [on ["call_id"], on ["started_at"]];
    fn queue_entry_row(contact: &Contact<'_>, projector: &Projector, cdr: &CdrRow, queue_entry: &QueueEntry<'_>) {
        /// The call.
        call_id: Text = contact.id,
        /// The order within the call, from 1.
        sequence: Integer = queue_entry.sequence,
        /// The queue.
        queue: Text = queue_entry.entry.queue,
        /// When the caller entered it.
        started_at: Time = queue_entry.entry.at,
        /// When the caller left it, by which the statistics count the result.
        ended_at: Time = queue_entry.departure.map(|(counted, _)| counted.at),
        /// The local day of `started_at`.
        local_date: Date = projector.local(queue_entry.entry.at).date(),
        /// Its local hour.
        local_hour: Integer = projector.local(queue_entry.entry.at).hour(),
        /// `answered`, `abandoned`, `overflowed`, `callback_taken` or `node_lost`.
        result: Text = queue_entry.departure.map(|(_, result)| result.as_str()),
        /// The agent who answered.
        agent: Text = queue_entry.agent(),
        /// The wait, including ring time.
        wait_s: Real = queue_entry.wait_ms().map(seconds),
        /// Answered or abandoned within the queue's service level threshold of that time.
        is_in_target: Boolean = queue_entry.counters.answered_in_target + queue_entry.counters.abandoned_in_target > 0,
        /// A short abandon, which the default service level formula ignores.
        is_short_abandon: Boolean = queue_entry.counters.short_abandoned > 0,
        /// The caller had been answered in this queue within seven days.
        is_repeat: Boolean = queue_entry.counters.repeat_calls > 0,
        /// Why no agent was rung immediately: `all_busy`, `no_agents`, `skills` or `preferred_agent`. Known only for a
        /// call's last queue entry.
        wait_reason: Text = cdr.wait_reason.as_ref().filter(|_| queue_entry.is_last).map(wait_reason),
        /// Why it overflowed: `max_wait`, `full`, `no_agents`, `redirect`, or `key` for the exit key.
        overflow_reason: Text = queue_entry.exit(cdr).map(|exit| exit.cause.as_str()),
        /// For an abandon, `calls.hangup_prompt`.
        hangup_prompt: Text = cdr.hangup_prompt.as_ref().filter(|_| queue_entry.counters.abandoned > 0).map(ToString::to_string),
        /// Offers that agents did not answer (RONA).
        missed_offers: Integer = queue_entry.counters.missed,
        /// Talk time without hold.
        talk_s: Real = seconds(queue_entry.counters.talk_ms),
        /// Hold time.
        hold_s: Real = seconds(queue_entry.counters.hold_ms),
        /// Wrap-up time (ACW).
        wrap_up_s: Real = seconds(queue_entry.counters.wrap_ms),
        /// The agent transferred the caller.
        is_transferred: Boolean = queue_entry.counters.transfers > 0,
        /// True for the call's last queue entry.
        is_last: Boolean = queue_entry.is_last,
    }
}

pub(super) struct QueueEntry<'r> {
    sequence: usize,
    is_last: bool,
    entry: &'r CountedEvent,
    departure: Option<(&'r CountedEvent, Disposition)>,
    counters: StatsCounters,
}

pub(super) fn project(projector: &Projector, contact: &Contact<'_>, cdr: &CdrRow) -> Vec<Row> {
    let mut queue_entries: Vec<QueueEntry<'_>> = Vec::new();
    for counted in cdr.counted.iter().filter(|counted| counted.queue.is_some()) {
        if counted.event == StatsEvent::Entered {
            queue_entries.push(QueueEntry {
                sequence: queue_entries.len() + 1,
                is_last: false,
                entry: counted,
                departure: None,
                counters: StatsCounters::default(),
            });
        }
        // The caller may re-enter the same queue while an agent is still wrapping up, so attribute post-answer events
        // to the entry that this agent answered.
        let follows_answer =
            matches!(counted.event, StatsEvent::TalkTime { .. } | StatsEvent::WrapUpTime(_) | StatsEvent::Transferred);
        let candidates = queue_entries.iter_mut().filter(|queue_entry| queue_entry.entry.queue == counted.queue);
        if let Some(queue_entry) = candidates.max_by_key(|queue_entry| {
            (follows_answer && queue_entry.agent() == counted.agent.as_ref(), queue_entry.sequence)
        }) {
            queue_entry.counters.record(counted.event);
            queue_entry.departure =
                queue_entry.departure.or(disposition(counted.event).map(|result| (counted, result)));
        }
    }
    if let Some(last) = queue_entries.last_mut() {
        last.is_last = true;
    }
    queue_entries.iter().map(|queue_entry| queue_entry_row(contact, projector, cdr, queue_entry)).collect()
}

impl QueueEntry<'_> {
    fn agent(&self) -> Option<&AgentId> {
        self.departure?.0.agent.as_ref()
    }

    fn wait_ms(&self) -> Option<u64> {
        let (counted, _) = self.departure?;
        Some(match counted.event {
            // The recorded wait excludes the agent's whisper announcement.
            StatsEvent::Answered { wait_ms, .. } => wait_ms,
            _ => counted.at.since(self.entry.at),
        })
    }

    fn exit<'c>(&self, cdr: &'c CdrRow) -> Option<&'c QueueExit> {
        let (counted, _) = self.departure.filter(|_| self.counters.overflowed > 0)?;
        cdr.exits.iter().find(|exit| exit.at == counted.at && Some(&exit.queue) == counted.queue.as_ref())
    }
}

fn disposition(event: StatsEvent) -> Option<Disposition> {
    Some(match event {
        StatsEvent::Answered { .. } => Disposition::Answered,
        StatsEvent::Abandoned { .. } => Disposition::Abandoned,
        StatsEvent::Overflowed => Disposition::Overflowed,
        StatsEvent::CallbackTaken => Disposition::CallbackTaken,
        StatsEvent::NodeLost => Disposition::NodeLost,
        _ => return None,
    })
}

fn wait_reason(reason: &WaitReason) -> &'static str {
    match reason {
        WaitReason::Unstaffed => "no_agents",
        WaitReason::AllBusy => "all_busy",
        WaitReason::Skills(_) => "skills",
        WaitReason::Reserved(_) => "preferred_agent",
    }
}
