//! The state that circuit breakers track for each automatic call, and for its task, callback or fax (its item).

use std::fmt;

use serde::{Deserialize, Serialize};

use super::CallProvider;
use crate::call::{CallRow, Disposition};
use crate::ids::{CallId, LegId, ListId, TrunkName};
use crate::limits;
use crate::time::TimeMs;

/// The state of a campaign call, callback or outbound fax.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AutoDial {
    /// The id of its task, callback or fax.
    pub item: u64,
    pub refunds: Refunds,
    /// The trunk with an open breaker on which this call may be sent as a probe.
    pub probe: Option<TrunkName>,
    /// Its current trunk leg.
    pub progress: DialProgress,
    /// Set if the call should not count against the item's attempt limit.
    pub refund: Option<Refund>,
    /// The callee may have noticed one of its legs.
    pub may_have_rung: bool,
    /// Whether a bot has served the callee; `None` until a session has either responded or ended.
    pub bot_served: Option<bool>,
    /// The first response of a bot session that has yet to succeed.
    pub bot_active_at: Option<TimeMs>,
    /// The list of its lead.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub list: Option<ListId>,
}

/// The carrier's responses on one leg.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DialProgress {
    pub leg: LegId,
    /// It got an 18x.
    pub has_progress: bool,
    /// The first 180.
    pub ringing_at: Option<TimeMs>,
    /// The final response, and its `Retry-After` in seconds.
    pub response: Option<(String, Option<u32>)>,
    /// The status of its failure; 0 for any ring timeout.
    pub status: Option<u16>,
    /// It failed, possibly by the carrier's fault.
    pub has_failed: bool,
    /// The callee answered. Later legs are transfers, which no breaker holds back.
    pub is_answered: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CarrierResponse {
    /// 180.
    Ringing,
    /// Another 18x, which may be the carrier's own announcement.
    Progress,
    /// The status line without personal data, and `Retry-After` in seconds. The leg's end follows.
    Final(String, Option<u32>),
}

/// The attempts refunded to an item since the last one that counted against its limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Refunds {
    /// The first call that a carrier failed.
    pub first: Option<CallId>,
    /// Calls that a carrier failed.
    pub count: u32,
    /// How many of those failures were attributed to the dialled number.
    pub strikes: u32,
    /// Refunded calls that had already rung the callee.
    #[serde(rename = "rung")]
    pub after_ringing: u32,
    /// The status of the last failure that was attributed to the number. A repeat of it does not count against the
    /// trunk.
    pub known_status: Option<u16>,
}

/// A failed attempt that has been counted, but is refunded if the failure contributes to opening a breaker.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Dispute {
    pub call: CallId,
    /// The callee may have noticed it.
    pub has_rung: bool,
    /// The failure looked like the callee's, so it is refunded only as part of a run of identical results.
    pub is_callee_result: bool,
}

/// The decision not to count a call against its item's attempt limit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Refund {
    /// The item's refunds, including this one.
    pub refunds: Refunds,
    /// The delay before the item is due again, ms; `None` = the full pause between its attempts.
    pub delay_ms: Option<u64>,
    /// For the item's note.
    pub reason: String,
    /// The callee may have noticed the call, so it stays in the history and counts for daily limits.
    pub has_rung: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DialHold {
    /// The provider that is available first.
    pub provider: CallProvider,
    pub cause: HoldCause,
    /// When to retry.
    pub until: TimeMs,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum HoldCause {
    /// Its breaker is open because of this failure.
    Open(String),
    /// `cps_out` or slow start.
    Paced,
    /// `channels` or `cps`.
    Full,
    /// `trunk off`.
    Disabled,
    /// The lead's list is held after a run of this response.
    InvalidNumbers(String),
}

impl fmt::Display for DialHold {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let provider = &self.provider;
        match &self.cause {
            HoldCause::Open(reason) => write!(out, "waiting for {provider} to recover: {reason}"),
            HoldCause::Paced => write!(out, "{provider} is at its outbound call rate (`cps_out` or slow start)"),
            HoldCause::Full => write!(out, "{provider} is full"),
            HoldCause::Disabled => write!(out, "{provider} is disabled"),
            HoldCause::InvalidNumbers(reason) => write!(out, "a list is held for its invalid numbers: {reason}"),
        }
    }
}

impl Refunds {
    /// A refund for a call that may have rung the callee, unless the item has had too many.
    pub fn refund_after_ringing(self, reason: String) -> Option<Refund> {
        let after_ringing = self.after_ringing + 1;
        (after_ringing <= limits::REFUNDS_AFTER_RINGING_MAX).then_some(Refund {
            refunds: Self { after_ringing, ..self },
            delay_ms: None,
            reason,
            has_rung: true,
        })
    }
}

impl AutoDial {
    pub fn refund_for(&self, disposition: Disposition) -> Option<Refund> {
        if disposition == Disposition::NodeLost && !self.progress.is_answered {
            let refund = self.refunds.refund_after_ringing("the call was lost with its node".to_owned())?;
            return Some(Refund { delay_ms: Some(limits::LOST_REDIAL_MS), ..refund });
        }
        let refund = self.refund.clone()?;
        if self.may_have_rung && !refund.has_rung {
            return refund.refunds.refund_after_ringing(refund.reason);
        }
        Some(refund)
    }

    /// Returns a dispute if the call's failure may later turn out to be the provider's fault.
    pub fn dispute(&self, call: CallId) -> Option<Dispute> {
        let is_rejected = self.progress.status.is_some();
        (is_rejected || self.bot_served == Some(false)).then_some(Dispute {
            call,
            has_rung: self.may_have_rung,
            is_callee_result: is_rejected && !self.progress.has_failed,
        })
    }
}

impl CallRow {
    /// True for a campaign call whose callee was served by neither its bot nor an agent.
    pub(crate) fn is_failed_bot_call(&self) -> bool {
        self.answered_at.is_none() && self.auto_dial.as_ref().is_some_and(|dial| dial.bot_served == Some(false))
    }

    /// Set while this is an automatic call that its callee has not answered.
    pub fn auto_dialling(&self) -> Option<&AutoDial> {
        self.auto_dial.as_deref().filter(|dial| !dial.progress.is_answered)
    }
}
