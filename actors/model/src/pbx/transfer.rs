//! Blind and attended transfers, in the rows of calls and CDRs.

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use crate::call::{CallRow, Cause, LegRole, LegRow};
use crate::ids::{AgentId, CallId, LegId, QueueName};
use crate::limits;
use crate::time::TimeMs;

/// A transfer that one party of a call asked for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Transfer {
    /// The leg of that party.
    pub leg: LegId,
    /// Number of the request within the leg; reports about the transfer name it. 0 if the phone has
    /// not asked: it gets no reports, and is let go as soon as the transfer has succeeded.
    pub request: u32,
    /// Extension of that party, or the agent's name at a device without one.
    pub by: String,
    pub to: String,
    /// When it was asked for.
    pub at: TimeMs,
    pub progress: TransferProgress,
    /// When it had come so far.
    pub since: TimeMs,
    /// The talk that it ended.
    pub talk: Option<Talk>,
    /// The call in which the third party was asked first.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub consult: Option<CallId>,
    /// The third party is asked in this call, before the other one is passed on.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub asks_first: bool,
}

impl Transfer {
    /// A blind transfer whose target is ringing.
    pub fn new(leg: LegId, by: String, to: String, at: TimeMs) -> Self {
        Self {
            leg,
            request: 0,
            by,
            to,
            at,
            progress: TransferProgress::Rings,
            since: at,
            talk: None,
            consult: None,
            asks_first: false,
        }
    }
}

named_enum! {
    /// Where a blind transfer goes if its target is busy, unreachable or does not answer.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
    pub enum FailedTransfer {
        /// Back to the transferor.
        #[default]
        Recall = "recall",
        /// To the target's voicemail, if it has a mailbox.
        Voicemail = "voicemail",
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Progress")]
pub enum TransferProgress {
    /// Phones ring for the party passed on.
    Rings,
    /// Nobody answered, for this reason; the phones of the party that asked ring again.
    Returns(Cause),
    /// It succeeded ([`Cause::NORMAL`]), or failed for this reason.
    Over(Cause),
}

/// The latest talk of a call, or the wait for one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Talk {
    pub queue: Option<QueueName>,
    pub queued_at: Option<TimeMs>,
    pub agent: Option<AgentId>,
    pub answered_at: Option<TimeMs>,
    pub talk_ms: u64,
}

/// An agent who talks with the customer without being the call's agent: in a conference, or on a second line.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReceivingAgent {
    pub agent: AgentId,
    /// The leg to the agent's extension.
    pub leg: LegId,
    /// The queue from which the customer came; `None` in a campaign call.
    pub queue: Option<QueueName>,
    /// When the agent was connected to the customer.
    pub since: TimeMs,
}

/// A report to the phone that asked for a transfer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TransferReport {
    pub request: u32,
    /// SIP status: 100 while phones ring, then the outcome.
    pub status: u16,
}

impl Transfer {
    pub fn had_no_effect(&self) -> bool {
        let has_failed = matches!(self.progress, TransferProgress::Over(cause) if cause != Cause::NORMAL);
        has_failed && self.talk.is_none()
    }

    /// When the phone of the party that passed the other one on is let go.
    pub fn left_by(&self) -> TimeMs {
        let patience = if self.request == 0 { 0 } else { limits::TRANSFER_LEFT_MS };
        self.since.plus(patience)
    }

    pub fn report(&self) -> TransferReport {
        let status = match self.progress {
            TransferProgress::Rings => 100,
            TransferProgress::Returns(cause) | TransferProgress::Over(cause) => cause.status,
        };
        TransferReport { request: self.request, status }
    }
}

impl Talk {
    /// The latest talk of a call as it is now.
    pub fn for_call(call: &CallRow, now: TimeMs) -> Self {
        let until = call.talk_ended_at.unwrap_or(now);
        let lasts = |answered_at| until.since(answered_at).saturating_sub(call.alone_ms);
        let visit = call.visit.as_ref();
        Self {
            queue: visit.map(|visit| visit.queue.clone()),
            queued_at: visit.map(|visit| visit.entered_at),
            agent: call.agent.clone(),
            answered_at: call.answered_at,
            talk_ms: call.answered_at.map_or(0, lasts),
        }
    }
}

impl CallRow {
    /// Puts a leg before all others: phones ring for the first one.
    pub fn move_leg_first(&mut self, leg: LegId) {
        if let Some(place) = self.legs.iter().position(|one| one.id == leg) {
            let leg = self.legs.remove(place);
            self.legs.insert(0, leg);
        }
    }

    /// True while phones ring for a party that was passed on.
    pub fn is_transferring(&self) -> bool {
        let last = self.transfers.last();
        last.is_some_and(|last| !matches!(last.progress, TransferProgress::Over(_)))
    }

    /// True while the phones of the party that passed the other one on ring again, because nobody took
    /// it.
    pub fn is_recalling(&self) -> bool {
        let last = self.transfers.last();
        last.is_some_and(|last| matches!(last.progress, TransferProgress::Returns(_)))
    }

    /// True for the party that phones ring for and queues serve: the caller, or the one that was
    /// passed on last.
    pub fn is_served_leg(&self, leg: &LegRow) -> bool {
        match self.caller() {
            Some(first) if !self.transfers.is_empty() || self.callee().is_some() => first.id == leg.id,
            _ => leg.role == LegRole::Caller,
        }
    }

    /// The far end of a leg has resumed the talk. If its last transfer failed, it knows: when it
    /// hangs up, that is the end of the talk.
    pub fn acknowledge_failed_transfer(&mut self, leg: LegId) {
        let last = self.transfers.last_mut().filter(|last| last.leg == leg);
        if let Some(last) = last.filter(|last| last.had_no_effect()) {
            last.since = TimeMs(last.since.0.saturating_sub(limits::TRANSFER_LEFT_MS));
        }
    }

    /// When the phones began to ring that ring now; legs from before say nothing about them.
    pub fn ringing_since(&self) -> TimeMs {
        let last = self.transfers.last();
        let passed_on = last.map_or(TimeMs::default(), |last| last.since);
        let added = self.conference().map(|one| one.rings_since);
        passed_on.max(added.unwrap_or_default()).max(self.returned_at)
    }

    pub(crate) fn transferred_talks(&self) -> impl DoubleEndedIterator<Item = &Talk> {
        self.transfers.iter().filter_map(|one| one.talk.as_ref())
    }

    /// The last talk of an agent who is in this call, or has passed its caller on.
    pub fn talk_of(&self, agent: &AgentId, now: TimeMs) -> Talk {
        let ended = self.transferred_talks().rev();
        let mut own = ended.filter(|talk| talk.agent.as_ref() == Some(agent));
        match own.next() {
            Some(talk) if self.agent.as_ref() != Some(agent) => talk.clone(),
            _ => Talk::for_call(self, now),
        }
    }

    /// True when an agent who talked here has passed the caller on.
    pub fn was_transferred_by(&self, agent: &AgentId) -> bool {
        self.transferred_talks().any(|talk| talk.agent.as_ref() == Some(agent))
    }

    /// The queue to which the caller goes back when this leg ends with `cause`: the phone of the
    /// agent who served the caller has died. `None` if the talk is over with the leg.
    pub fn requeue_target(&self, leg: LegId, cause: Cause) -> Option<&QueueName> {
        let queue = self.origin_queue(leg);
        queue.filter(|_| cause == Cause::SILENCE)
    }

    /// The queue to which the caller can go back from the agent at this leg.
    pub fn origin_queue(&self, leg: LegId) -> Option<&QueueName> {
        let is_agents = |leg: &LegRow| matches!(leg.role, LegRole::Agent(_));
        let is_served = self.leg(leg).is_some_and(is_agents);
        let first = self.caller();
        let waits = first.is_some_and(|first| first.is_live() && !is_agents(first));
        let has_room = self.transfers.len() < limits::TRANSFERS_PER_CALL;
        let visit = self.visit.as_ref();
        let visit = visit.filter(|_| is_served && waits && has_room);
        visit.map(|visit| &visit.queue)
    }

    /// The report to the far end of a leg on the last transfer it asked for.
    pub fn transfer_report_for(&self, leg: LegId) -> Option<TransferReport> {
        let asked = |one: &&Transfer| one.leg == leg && one.request != 0;
        let mut own = self.transfers.iter().rev().filter(asked);
        let mut report = own.next()?.report();
        // A phone hangs up when it gets the final status.
        if self.is_announcing_slot_to(leg) {
            report.status = 100;
        }
        Some(report)
    }
}
