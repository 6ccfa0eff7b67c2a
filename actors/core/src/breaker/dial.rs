//! What automatic calls and their items remember for the breakers.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::CallProvider;
use crate::call::{CallRow, Disposition};
use crate::ids::{CallId, LegId, TrunkName};
use crate::limits;
use crate::time::TimeMs;

/// The state of a campaign call, callback or outbound fax.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AutoDial {
    /// The id of its task, callback or fax.
    pub item: u64,
    /// The item's earlier refunds.
    pub refunds: Refunds,
    /// The open trunk that it may probe.
    pub probe: Option<TrunkName>,
    /// Its current trunk leg.
    pub progress: DialProgress,
    /// Set if the call is to cost no attempt.
    pub refund: Option<Refund>,
    /// Whether a bot has responded; `None` until a session has either responded or ended.
    pub bot_responded: Option<bool>,
}

/// What the carrier has said on one leg.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DialProgress {
    /// The leg.
    pub leg: LegId,
    /// It got an 18x.
    pub has_progress: bool,
    /// The first 180.
    pub ringing_at: Option<TimeMs>,
    /// The final response, and its `Retry-After` in seconds.
    pub response: Option<(String, Option<u32>)>,
    /// It failed, possibly by the carrier's fault.
    pub has_failed: bool,
    /// The callee answered. Later legs are transfers, which no breaker holds back.
    pub is_answered: bool,
}

/// A response on the trunk leg of an automatic call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CarrierResponse {
    /// 180.
    Ringing,
    /// Another 18x, which may be the carrier's own announcement.
    Progress,
    /// The status line without personal data, and `Retry-After` in seconds. The leg's end follows.
    Final(String, Option<u32>),
}

/// An item's refunds since it last spent an attempt.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Refunds {
    /// The first call that a carrier failed.
    pub first: Option<CallId>,
    /// Calls that a carrier failed.
    pub count: u32,
    /// Those of them that point to the number.
    pub strikes: u32,
    /// Calls that disturbed the callee.
    pub rung: u32,
}

/// The decision that a call costs no attempt.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Refund {
    /// The item's refunds, including this one.
    pub refunds: Refunds,
    /// The delay before the item is due again, ms.
    pub delay_ms: u64,
    /// For the item's note.
    pub reason: String,
    /// The callee may have noticed the call, so it stays in the history and counts for daily limits.
    pub has_rung: bool,
}

/// Why an automatic call cannot start.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DialHold {
    /// The provider that is available first.
    pub provider: CallProvider,
    /// Its state.
    pub cause: HoldCause,
    /// When to ask again.
    pub until: TimeMs,
}

/// The state of an unavailable provider.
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
}

impl fmt::Display for DialHold {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let provider = &self.provider;
        match &self.cause {
            HoldCause::Open(reason) => write!(out, "waiting for {provider} to recover: {reason}"),
            HoldCause::Paced => write!(
                out,
                "{provider} is at its outbound call rate (`cps_out` or slow start)"
            ),
            HoldCause::Full => write!(out, "{provider} is full"),
            HoldCause::Disabled => write!(out, "{provider} is disabled"),
        }
    }
}

impl AutoDial {
    /// The refund if the call ends like this.
    pub(crate) fn refund_for(&self, how: Disposition) -> Option<Refund> {
        if how == Disposition::NodeLost && !self.progress.is_answered {
            return self.rung_refund(
                "the call was lost with its node".to_owned(),
                limits::LOST_REDIAL_MS,
            );
        }
        self.refund.clone()
    }

    /// A refund for a call that may have disturbed the callee, unless the item has had too many.
    pub(crate) fn rung_refund(&self, reason: String, delay_ms: u64) -> Option<Refund> {
        let rung = self.refunds.rung + 1;
        (rung <= limits::RUNG_REFUNDS).then_some(Refund {
            refunds: Refunds {
                rung,
                ..self.refunds
            },
            delay_ms,
            reason,
            has_rung: true,
        })
    }
}

impl CallRow {
    /// True for a campaign call whose callee has heard neither its bot nor an agent.
    pub(crate) fn is_silent_bot_call(&self) -> bool {
        self.answered_at.is_none()
            && self
                .auto_dial
                .as_ref()
                .is_some_and(|dial| dial.bot_responded == Some(false))
    }

    /// Set while this is an automatic call that its callee has not answered.
    pub fn auto_dialling(&self) -> Option<&AutoDial> {
        self.auto_dial
            .as_deref()
            .filter(|dial| !dial.progress.is_answered)
    }
}
