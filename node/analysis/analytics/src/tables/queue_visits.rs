//! One row per queue entry, rebuilt from the events that the queue statistics counted, so that the two agree.

use strowger_model::acd::wait_reason::WaitReason;
use strowger_model::call::cdr::CdrRow;
use strowger_model::call::{Disposition, QueueExit};
use strowger_model::ids::AgentId;
use strowger_model::statistics::counted::CountedFact;
use strowger_model::statistics::tally::{Fact, StatsCounters};

use super::contacts::Contact;
use super::value::seconds;
use super::{Projector, Row};

contact_table! {
    /// One row each time a finished call entered a queue, so overflows and transfers add rows. Use it for service level,
    /// ASA, AHT and abandonment.
    QUEUE_VISITS "queue_visits" from [Cdr], QueuePart, [on ["call_id"], on ["started_at"]];
    fn visit_row(contact: &Contact<'_>, projector: &Projector, cdr: &CdrRow, visit: &Visit<'_>) {
        /// The call.
        call_id: Text = contact.id,
        /// The order within the call, from 1.
        sequence: Integer = visit.sequence,
        /// The queue.
        queue: Text = visit.entry.queue,
        /// When the caller entered it.
        started_at: Time = visit.entry.at,
        /// When the caller left it, by which the statistics count the result.
        ended_at: Time = visit.departure.map(|(counted, _)| counted.at),
        /// The local day of `started_at`.
        local_date: Date = projector.local(visit.entry.at).date(),
        /// Its local hour.
        local_hour: Integer = projector.local(visit.entry.at).hour(),
        /// `answered`, `abandoned`, `overflowed`, `callback_taken` or `node_lost`.
        result: Text = visit.departure.map(|(_, result)| result.as_str()),
        /// The agent who answered.
        agent: Text = visit.agent(),
        /// The wait, including ring time.
        wait_s: Real = visit.wait_ms().map(seconds),
        /// Answered or abandoned within the queue's service level threshold of that time.
        is_in_target: Boolean = visit.tally.answered_in_target + visit.tally.abandoned_in_target > 0,
        /// A short abandon, which the default service level formula ignores.
        is_short_abandon: Boolean = visit.tally.short_abandoned > 0,
        /// The caller had been answered in this queue within seven days.
        is_repeat: Boolean = visit.tally.called_again > 0,
        /// Why no agent was rung immediately: `all_busy`, `no_agents`, `skills` or `preferred_agent`. Known only for a
        /// call's last queue entry.
        wait_reason: Text = cdr.hindrance.as_ref().filter(|_| visit.is_last).map(wait_reason),
        /// Why it overflowed: `max_wait`, `full`, `no_agents`, `redirect`, or `key` for the exit key.
        overflow_reason: Text = visit.exit(cdr).map(|exit| exit.cause.as_str()),
        /// For an abandon, `calls.hangup_prompt`.
        hangup_prompt: Text = cdr.hangup_prompt.as_ref().filter(|_| visit.tally.abandoned > 0).map(ToString::to_string),
        /// Offers that agents did not answer (RONA).
        missed_offers: Integer = visit.tally.missed,
        /// Talk time without hold.
        talk_s: Real = seconds(visit.tally.talk_ms),
        /// Hold time.
        hold_s: Real = seconds(visit.tally.hold_ms),
        /// Wrap-up time (ACW).
        wrap_up_s: Real = seconds(visit.tally.wrap_ms),
        /// The agent transferred the caller.
        is_transferred: Boolean = visit.tally.transfers > 0,
        /// True for the call's last queue entry.
        is_last: Boolean = visit.is_last,
    }
}

pub(super) struct Visit<'r> {
    sequence: usize,
    is_last: bool,
    entry: &'r CountedFact,
    departure: Option<(&'r CountedFact, Disposition)>,
    tally: StatsCounters,
}

pub(super) fn project(projector: &Projector, contact: &Contact<'_>, cdr: &CdrRow) -> Vec<Row> {
    let mut visits: Vec<Visit<'_>> = Vec::new();
    for counted in cdr.counted.iter().filter(|counted| counted.queue.is_some()) {
        if counted.fact == Fact::Entered {
            visits.push(Visit {
                sequence: visits.len() + 1,
                is_last: false,
                entry: counted,
                departure: None,
                tally: StatsCounters::default(),
            });
        }
        // An agent may still be wrapping up when the caller is back in the same queue.
        let follows_answer = matches!(counted.fact, Fact::Talked { .. } | Fact::Wrapped(_) | Fact::Transferred);
        let candidates = visits.iter_mut().filter(|visit| visit.entry.queue == counted.queue);
        if let Some(visit) =
            candidates.max_by_key(|visit| (follows_answer && visit.agent() == counted.agent.as_ref(), visit.sequence))
        {
            visit.tally.record(counted.fact);
            visit.departure = visit.departure.or(result(counted.fact).map(|result| (counted, result)));
        }
    }
    if let Some(last) = visits.last_mut() {
        last.is_last = true;
    }
    visits.iter().map(|visit| visit_row(contact, projector, cdr, visit)).collect()
}

impl Visit<'_> {
    fn agent(&self) -> Option<&AgentId> {
        self.departure?.0.agent.as_ref()
    }

    fn wait_ms(&self) -> Option<u64> {
        let (counted, _) = self.departure?;
        Some(match counted.fact {
            // The recorded wait excludes the agent's whisper announcement.
            Fact::Answered { wait_ms, .. } => wait_ms,
            _ => counted.at.since(self.entry.at),
        })
    }

    fn exit<'c>(&self, cdr: &'c CdrRow) -> Option<&'c QueueExit> {
        let (counted, _) = self.departure.filter(|_| self.tally.overflowed > 0)?;
        cdr.exits.iter().find(|exit| exit.at == counted.at && Some(&exit.queue) == counted.queue.as_ref())
    }
}

fn result(fact: Fact) -> Option<Disposition> {
    Some(match fact {
        Fact::Answered { .. } => Disposition::Answered,
        Fact::Abandoned { .. } => Disposition::Abandoned,
        Fact::Overflowed => Disposition::Overflowed,
        Fact::CallbackTaken => Disposition::CallbackTaken,
        Fact::NodeLost => Disposition::NodeLost,
        _ => return None,
    })
}

fn wait_reason(reason: &WaitReason) -> &'static str {
    match reason {
        WaitReason::NobodyAtWork => "no_agents",
        WaitReason::AllBusy => "all_busy",
        WaitReason::Skills(_) => "skills",
        WaitReason::Kept(_) => "preferred_agent",
    }
}
