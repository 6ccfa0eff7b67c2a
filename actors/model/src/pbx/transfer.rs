//! Blind and attended transfers, as stored in call rows and CDRs.

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use crate::call::{CallRow, Cause, LegRole, LegRow};
use crate::ids::{AgentId, CallId, LegId, QueueName};
use crate::limits;
use crate::time::TimeMs;

/// A transfer requested by one party of a call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Transfer {
    /// The transferor's leg.
    pub leg: LegId,
    /// The REFER's sequence number within the leg, which its NOTIFYs carry. 0 if the phone sent no request: it then
    /// gets no NOTIFYs, and is released as soon as the transfer succeeds.
    pub request: u32,
    /// The transferor's extension, or the agent's name on a device without one.
    pub by: String,
    pub to: String,
    /// Time of the request.
    pub at: TimeMs,
    pub progress: TransferProgress,
    /// When `progress` last changed.
    pub since: TimeMs,
    /// The handling period that the transfer ended.
    pub talk: Option<Talk>,
    /// The separate consultation call, if any.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub consult: Option<CallId>,
    /// The target is consulted within this call before the transfer completes.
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
    /// The target is ringing.
    Rings,
    /// The target failed with this cause, and the transferor is being recalled.
    Returns(Cause),
    /// Succeeded ([`Cause::NORMAL`]), or failed with this cause.
    Over(Cause),
}

/// The part of a call between transfers, with the queue wait that preceded it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Talk {
    pub queue: Option<QueueName>,
    pub queued_at: Option<TimeMs>,
    pub agent: Option<AgentId>,
    pub answered_at: Option<TimeMs>,
    pub talk_ms: u64,
}

/// An agent connected to the customer without being the call's agent: in a conference, or on a second line.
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

/// Transfer progress, sent to the transferor in a NOTIFY.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TransferReport {
    pub request: u32,
    /// SIP status: 100 while the target rings, then the final status.
    pub status: u16,
}

impl Transfer {
    pub fn had_no_effect(&self) -> bool {
        let has_failed = matches!(self.progress, TransferProgress::Over(cause) if cause != Cause::NORMAL);
        has_failed && self.talk.is_none()
    }

    /// When the transferor's leg is released.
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
    /// A snapshot of the call's latest conversation.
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
    /// Moves a leg to the front, making it the caller for subsequent ringing.
    pub fn move_leg_first(&mut self, leg: LegId) {
        if let Some(place) = self.legs.iter().position(|one| one.id == leg) {
            let leg = self.legs.remove(place);
            self.legs.insert(0, leg);
        }
    }

    /// True while a transfer is ringing or recalling.
    pub fn is_transferring(&self) -> bool {
        let last = self.transfers.last();
        last.is_some_and(|last| !matches!(last.progress, TransferProgress::Over(_)))
    }

    /// True while the transferor is being recalled after a failed transfer.
    pub fn is_recalling(&self) -> bool {
        let last = self.transfers.last();
        last.is_some_and(|last| matches!(last.progress, TransferProgress::Returns(_)))
    }

    /// True for the party that is being routed or queued: the caller, or the latest transferee.
    pub fn is_served_leg(&self, leg: &LegRow) -> bool {
        match self.caller() {
            Some(first) if !self.transfers.is_empty() || self.callee().is_some() => first.id == leg.id,
            _ => leg.role == LegRole::Caller,
        }
    }

    /// Called when a leg resumes the call after a failed transfer. This ends the grace period, so a later hang-up ends
    /// the call.
    pub fn acknowledge_failed_transfer(&mut self, leg: LegId) {
        let last = self.transfers.last_mut().filter(|last| last.leg == leg);
        if let Some(last) = last.filter(|last| last.had_no_effect()) {
            last.since = TimeMs(last.since.0.saturating_sub(limits::TRANSFER_LEFT_MS));
        }
    }

    /// Start of the current ring attempt. Earlier legs do not belong to it.
    pub fn ringing_since(&self) -> TimeMs {
        let last = self.transfers.last();
        let passed_on = last.map_or(TimeMs::default(), |last| last.since);
        let added = self.conference().map(|one| one.rings_since);
        passed_on.max(added.unwrap_or_default()).max(self.returned_at)
    }

    pub(crate) fn transferred_talks(&self) -> impl DoubleEndedIterator<Item = &Talk> {
        self.transfers.iter().filter_map(|one| one.talk.as_ref())
    }

    /// The latest handling period of an agent who is in this call or has transferred it.
    pub fn talk_of(&self, agent: &AgentId, now: TimeMs) -> Talk {
        let ended = self.transferred_talks().rev();
        let mut own = ended.filter(|talk| talk.agent.as_ref() == Some(agent));
        match own.next() {
            Some(talk) if self.agent.as_ref() != Some(agent) => talk.clone(),
            _ => Talk::for_call(self, now),
        }
    }

    /// True if this agent handled the call and transferred it.
    pub fn was_transferred_by(&self, agent: &AgentId) -> bool {
        self.transferred_talks().any(|talk| talk.agent.as_ref() == Some(agent))
    }

    /// The queue to requeue the caller in if this leg ends with `cause`, which applies when the agent's phone has
    /// stopped responding. `None` if the call ends with the leg.
    pub fn requeue_target(&self, leg: LegId, cause: Cause) -> Option<&QueueName> {
        let queue = self.origin_queue(leg);
        queue.filter(|_| cause == Cause::SILENCE)
    }

    /// The queue that the caller can return to from the agent on this leg.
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

    /// The progress of the last transfer that this leg requested.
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
