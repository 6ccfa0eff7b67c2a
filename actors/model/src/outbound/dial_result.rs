//! The result of a campaign call. A CDR's disposition records how any call ended; the dial result is what that means
//! for the lead.

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use crate::call::cdr::{CdrRow, read_cdr};
use crate::call::{Cause, DesiredLegState, Disposition, LegRole};
use crate::outbound::compliance::PredictiveCallStatus;
use crate::outbound::personalisation::is_machine;
use crate::outbound::task::{Attempt, Task};
use crate::ports::RowsRead;

/// The built-in outcome with which an agent marks an answering machine.
pub const MACHINE_OUTCOME: &str = "answering machine";

named_enum! {
    /// The result of dialling a lead.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    pub enum DialResult {
        /// A person reached an agent or the campaign's flow.
        Answered = "answered",
        /// The line was busy.
        Busy = "busy",
        /// It rang out, or the phone was unreachable.
        NoAnswer = "no_answer",
        /// An answering machine, by AMD or an agent's mark.
        Machine = "machine",
        /// The number is unallocated, changed or incomplete.
        InvalidNumber = "invalid_number",
        /// An agent, a supervisor or a DNC entry ended the call before an answer.
        Cancelled = "cancelled",
        /// A person answered an overdial call, and got no agent in time.
        Abandoned = "abandoned",
        /// The callee or the callee's network declined the call.
        Rejected = "rejected",
        /// A carrier, bot or node failed.
        Failed = "failed",
    }
}

impl DialResult {
    /// Classifies a carrier's final response. The Q.850 cause takes precedence, unless it is a generic one.
    fn from_response(cause: Cause) -> Self {
        match (cause.status, cause.q850) {
            _ if cause == Cause::NO_RESPONSE => Self::Failed,
            // These reject our carrier account, and say nothing about the callee.
            (401 | 402 | 407, _) => Self::Failed,
            (_, 1 | 22 | 28) | (404 | 410 | 484 | 604, 16 | 31 | 127) => Self::InvalidNumber,
            (_, 17) | (486 | 600, 16 | 31 | 127) => Self::Busy,
            (_, 18..=20) | (408 | 480 | 487, 16 | 31 | 102 | 127) => Self::NoAnswer,
            (_, 21) | (403 | 433 | 603 | 607 | 608, 16 | 31 | 127) => Self::Rejected,
            _ => Self::Failed,
        }
    }
}

impl CdrRow {
    /// The result of a campaign call; `None` for other calls, and if the callee was not dialled.
    pub fn dial_result(&self) -> Option<DialResult> {
        let task = self.task.as_ref()?;
        let callees = self.legs.iter().filter(|leg| matches!(leg.role, LegRole::Trunk(..)));
        // After a trunk failover, the last trunk's response is the result.
        let last = callees.clone().max_by_key(|leg| leg.id)?;
        let has_answered = callees.clone().any(|leg| leg.answered_at.is_some());
        let is_abandoned = match task.predictive_status {
            Some(PredictiveCallStatus::Waiting | PredictiveCallStatus::Abandoned) => true,
            Some(PredictiveCallStatus::Ringing) => has_answered,
            _ => false,
        };
        Some(match self.disposition {
            // The agent's mark comes first, because such a call was also answered.
            _ if self.is_marked_machine() => DialResult::Machine,
            _ if self.first_answered_at().is_some() => DialResult::Answered,
            _ if is_machine(&self.data) => DialResult::Machine,
            _ if is_abandoned => DialResult::Abandoned,
            _ if has_answered && !self.menus.is_empty() => DialResult::Answered,
            // A flow without prompts records no menu entry.
            Disposition::Answered if has_answered => DialResult::Answered,
            Disposition::Abandoned if self.queue.is_some() => DialResult::Abandoned,
            Disposition::NodeLost => DialResult::Failed,
            _ if last.desired == DesiredLegState::Alert => DialResult::from_response(last.cause.unwrap_or(self.cause)),
            Disposition::NoAnswer => DialResult::NoAnswer,
            Disposition::Failed => DialResult::Failed,
            _ => DialResult::Cancelled,
        })
    }

    /// True if an agent was connected, and the call's outcome marks it as an answering machine.
    pub fn is_marked_machine(&self) -> bool {
        self.summary.outcome() == Some(MACHINE_OUTCOME) && self.first_answered_at().is_some()
    }
}

impl Attempt {
    /// The result, approximated from the disposition if none is stored; `None` while the call is in progress.
    pub fn dial_result(&self) -> Option<DialResult> {
        let approximated = match self.disposition? {
            Disposition::Failed | Disposition::NodeLost => DialResult::Failed,
            _ if self.is_abandoned => DialResult::Abandoned,
            Disposition::Answered | Disposition::SelfService | Disposition::Overflowed | Disposition::CallbackTaken => {
                DialResult::Answered
            }
            Disposition::Busy => DialResult::Busy,
            Disposition::NoAnswer => DialResult::NoAnswer,
            Disposition::Abandoned => DialResult::Cancelled,
            Disposition::Rejected => DialResult::Rejected,
        };
        Some(self.result.unwrap_or(approximated))
    }

    /// Like [`Self::dial_result`], but falls back to the CDR, while it is retained, before approximating.
    pub fn resolve_result(&self, rows: &(impl RowsRead + ?Sized)) -> Option<DialResult> {
        let approximated = self.dial_result()?;
        let exact = self.result.or_else(|| read_cdr(rows, self.call)?.dial_result());
        Some(exact.unwrap_or(approximated))
    }
}

impl Task {
    /// The result of its last ended call.
    pub fn dial_result(&self) -> Option<DialResult> {
        self.attempts.iter().rev().find_map(Attempt::dial_result)
    }
}
