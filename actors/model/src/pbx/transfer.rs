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
    /// The REFER's sequence number within the leg, which its NOTIFYs carry. It is 0 if the transfer was not requested
    /// by REFER; the phone then gets no NOTIFYs, and is released as soon as the transfer succeeds.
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
    #[serde(rename = "talk")]
    pub period: Option<HandlingPeriod>,
    /// The separate consultation call, if any.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub consult: Option<CallId>,
    /// The target is consulted within this call before the transfer completes.
    #[serde(rename = "asks_first", default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_attended: bool,
    /// The switch rerouted the caller, because the party was lost or held them too long.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_automatic: bool,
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
            progress: TransferProgress::Ringing,
            since: at,
            period: None,
            consult: None,
            is_attended: false,
            is_automatic: false,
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
    #[serde(rename = "Rings")]
    Ringing,
    /// The target failed with this cause, and the transferor is being recalled.
    #[serde(rename = "Returns")]
    Recalling(Cause),
    /// Succeeded ([`Cause::NORMAL`]), or failed with this cause.
    #[serde(rename = "Over")]
    Finished(Cause),
}

/// The part of a call between transfers, with the queue wait that preceded it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Talk")]
pub struct HandlingPeriod {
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
        let has_failed = matches!(self.progress, TransferProgress::Finished(cause) if cause != Cause::NORMAL);
        has_failed && self.period.is_none()
    }

    /// When the transferor's leg is released.
    pub fn release_at(&self) -> TimeMs {
        let grace_ms = if self.request == 0 { 0 } else { limits::TRANSFER_GRACE_MS };
        self.since.plus(grace_ms)
    }

    pub fn report(&self) -> TransferReport {
        let status = match self.progress {
            TransferProgress::Ringing => 100,
            TransferProgress::Recalling(cause) | TransferProgress::Finished(cause) => cause.status,
        };
        TransferReport { request: self.request, status }
    }
}

impl HandlingPeriod {
    /// A snapshot of the call's latest conversation.
    pub fn for_call(call: &CallRow, now: TimeMs) -> Self {
        let until = call.talk_ended_at.unwrap_or(now);
        let talk_ms = |answered_at| until.since(answered_at).saturating_sub(call.alone_ms);
        let entry = call.queue_entry.as_ref();
        Self {
            queue: entry.map(|entry| entry.queue.clone()),
            queued_at: entry.map(|entry| entry.entered_at),
            agent: call.agent.clone(),
            answered_at: call.answered_at,
            talk_ms: call.answered_at.map_or(0, talk_ms),
        }
    }
}

impl CallRow {
    /// Moves a leg to the front, making it the caller for subsequent ringing.
    pub fn move_leg_first(&mut self, leg: LegId) {
        if let Some(index) = self.legs.iter().position(|row| row.id == leg) {
            let leg = self.legs.remove(index);
            self.legs.insert(0, leg);
        }
    }

    /// True while a transfer is ringing or recalling.
    pub fn is_transferring(&self) -> bool {
        let last = self.transfers.last();
        last.is_some_and(|last| !matches!(last.progress, TransferProgress::Finished(_)))
    }

    /// True while the transferor is being recalled after a failed transfer.
    pub fn is_recalling(&self) -> bool {
        let last = self.transfers.last();
        last.is_some_and(|last| matches!(last.progress, TransferProgress::Recalling(_)))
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
            last.since = TimeMs(last.since.0.saturating_sub(limits::TRANSFER_GRACE_MS));
        }
    }

    /// Start of the current ring attempt. Earlier legs do not belong to it.
    pub fn ringing_since(&self) -> TimeMs {
        let last = self.transfers.last();
        let transferred_at = last.map_or(TimeMs::default(), |last| last.since);
        let party_added_at = self.conference().map(|conference| conference.rings_since);
        transferred_at.max(party_added_at.unwrap_or_default()).max(self.returned_at)
    }

    pub(crate) fn transferred_periods(&self) -> impl DoubleEndedIterator<Item = &HandlingPeriod> {
        self.transfers.iter().filter_map(|transfer| transfer.period.as_ref())
    }

    /// The latest handling period of an agent who is in this call or has transferred it.
    pub fn period_of(&self, agent: &AgentId, now: TimeMs) -> HandlingPeriod {
        let ended = self.transferred_periods().rev();
        let mut agent_periods = ended.filter(|period| period.agent.as_ref() == Some(agent));
        match agent_periods.next() {
            Some(period) if self.agent.as_ref() != Some(agent) => period.clone(),
            _ => HandlingPeriod::for_call(self, now),
        }
    }

    /// True if this agent handled the call and transferred it.
    pub fn was_transferred_by(&self, agent: &AgentId) -> bool {
        self.transferred_periods().any(|period| period.agent.as_ref() == Some(agent))
    }

    /// The queue to requeue the caller in if this leg ends with `cause`, which applies when the agent's phone has
    /// stopped responding. `None` if the call ends with the leg.
    pub fn requeue_target(&self, leg: LegId, cause: Cause) -> Option<&QueueName> {
        let queue = self.origin_queue(leg);
        queue.filter(|_| cause == Cause::NO_RESPONSE)
    }

    /// The queue that the caller can return to from the agent on this leg.
    pub fn origin_queue(&self, leg: LegId) -> Option<&QueueName> {
        let is_agent_leg = |leg: &LegRow| matches!(leg.role, LegRole::Agent(_));
        let has_agent = self.leg(leg).is_some_and(is_agent_leg);
        let first = self.caller();
        let is_caller_live = first.is_some_and(|first| first.is_live() && !is_agent_leg(first));
        let can_transfer = self.transfers.len() < limits::TRANSFERS_PER_CALL;
        let entry = self.queue_entry.as_ref();
        let entry = entry.filter(|_| has_agent && is_caller_live && can_transfer);
        entry.map(|entry| &entry.queue)
    }

    /// The progress of the last transfer that this leg requested.
    pub fn transfer_report_for(&self, leg: LegId) -> Option<TransferReport> {
        let is_from_leg = |transfer: &&Transfer| transfer.leg == leg && transfer.request != 0;
        let mut transfers = self.transfers.iter().rev().filter(is_from_leg);
        let mut report = transfers.next()?.report();
        // Withhold the final status while the parking slot is being announced, because a phone hangs up on receiving
        // it.
        if self.is_announcing_slot_to(leg) {
            report.status = 100;
        }
        Some(report)
    }
}
