//! Deadlines of the replicated state, in an ordered table. The leader proposes a tick when the earliest is due, and
//! `apply` expires it. Firing late or twice is harmless, because each handler rechecks its row.

use strowger_model::deadline::Deadline;
use strowger_model::limits;
use strowger_model::time::TimeMs;

use crate::State;

impl State {
    /// When the leader should propose the next tick: at the earliest deadline, or slightly later if only stale ones are
    /// due.
    pub fn next_tick(&self) -> Option<TimeMs> {
        let mut stale_tick: Option<TimeMs> = None;
        for (due, deadline) in &self.deadlines {
            if stale_tick.is_some_and(|stale_tick| stale_tick <= *due) {
                break;
            }
            if !self.is_stale_deadline(deadline) {
                return Some(*due);
            }
            stale_tick.get_or_insert(due.plus(limits::TICK_SLACK_MS));
        }
        stale_tick
    }

    /// True for a deadline of a call that has ended.
    pub fn is_stale_deadline(&self, deadline: &Deadline) -> bool {
        match deadline {
            Deadline::Call(call) | Deadline::Clearing(call) | Deadline::Wait(call) => !self.calls.contains_key(call),
            Deadline::Agent(..)
            | Deadline::Registration(..)
            | Deadline::Events
            | Deadline::TemporaryAssignments
            | Deadline::Failback
            | Deadline::Handover
            | Deadline::RedateSweep
            | Deadline::Conversation(_)
            | Deadline::ConversationRouting
            | Deadline::ConversationRetention
            | Deadline::EmailIndex(_)
            | Deadline::SmsParts(_)
            | Deadline::OrphanedLeg(_)
            | Deadline::SavedPosition(..)
            | Deadline::Callback(_)
            | Deadline::Usage(..)
            | Deadline::Hours(..)
            | Deadline::Outage(_)
            | Deadline::Fax
            | Deadline::Token(_)
            | Deadline::Subscription(..)
            | Deadline::Case(..)
            | Deadline::OrphanedCases(..)
            | Deadline::Merge(..)
            | Deadline::ImportUndo(..)
            | Deadline::LeadLists
            | Deadline::Voicemail(_)
            | Deadline::Ban(..) => false,
            Deadline::BilledMinute(leg) => !self.bills.contains_key(leg),
            Deadline::DurationWarning(call, leg) | Deadline::Duration(call, leg) => {
                !self.calls.contains_key(call) && !self.joined.contains_key(leg)
            }
        }
    }

    /// Sets a deadline. The same deadline may be set for several due times.
    pub fn set_deadline(&mut self, due: TimeMs, deadline: Deadline) {
        if self.deadlines.insert((due, deadline.clone())) {
            self.batch.deadlines.push((due, deadline, true));
        }
    }

    pub fn set_deadline_in(&mut self, after_ms: u64, deadline: Deadline) {
        self.set_deadline(self.meta.now.plus(after_ms), deadline);
    }

    pub fn cancel_deadline(&mut self, due: TimeMs, deadline: Deadline) {
        let entry = (due, deadline);
        if self.deadlines.remove(&entry) {
            self.batch.deadlines.push((entry.0, entry.1, false));
        }
    }
}
