//! The state of third-party call control: the options of an originated call, and DTMF that is sent by command.

use serde::{Deserialize, Serialize};

use crate::call::{CallRow, LegRow};
use crate::ids::LegId;
use crate::limits;
use crate::number::E164;
use crate::time::TimeMs;

pub const DTMF_PAUSE: char = 'w';

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DialOptions {
    /// The number that trunks present. The proposer has checked that the author may use it.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub caller_id: Option<E164>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub customer_first: bool,
    /// The ring timeout of the first party.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub timeout_ms: Option<u64>,
}

impl DialOptions {
    pub fn ring_ms(&self) -> u64 {
        self.timeout_ms.unwrap_or(limits::EXTENSION_RING_MS)
    }
}

/// A call whose external party is called first, and then connected to the number in `from`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CustomerFirst {
    /// The customer's number.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub number: Option<E164>,
    /// The extension's phones are asked to auto-answer.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub auto_answer: bool,
    /// The leg on which the customer answered.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub answered: Option<LegId>,
}

#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DtmfSequence {
    /// Digits and [`DTMF_PAUSE`]. If `sealed` is set, each digit is a placeholder, from which `apply` takes the timing.
    pub digits: String,
    pub duration_ms: u32,
    /// The digits are handled as if the leg's party had pressed them.
    pub is_received: bool,
    /// The real digits, encrypted with the cluster's key.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default", with = "crate::encoding::bytes")]
    pub sealed: Vec<u8>,
}

/// Omits the digits, which may be a PIN.
impl std::fmt::Debug for DtmfSequence {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(out, "DtmfSequence({} digits)", self.digits.len())
    }
}

impl DtmfSequence {
    /// Replaces the digits with their ciphertext, so that they reach neither the log nor a backup in clear text.
    #[must_use]
    pub fn seal(self, encrypt: impl FnOnce(&str) -> Vec<u8>) -> Self {
        let digits = self.digits.replace(|digit| digit != DTMF_PAUSE, "?");
        Self { sealed: encrypt(&self.digits), digits, ..self }
    }

    /// Each character, with the time until the next one in ms.
    pub fn steps(&self) -> impl Iterator<Item = (char, u64)> {
        self.digits.chars().map(|digit| match digit {
            DTMF_PAUSE => (digit, limits::DTMF_PAUSE_MS),
            _ => (digit, u64::from(self.duration_ms) + limits::DTMF_GAP_MS),
        })
    }
}

/// A sequence that the call's owner is to play.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueuedDtmf {
    /// Increases with the log.
    pub serial: u64,
    /// The call's epoch. A later owner skips the sequence, since repeated digits are worse than missing ones.
    pub epoch: u32,
    pub leg: LegId,
    pub sequence: DtmfSequence,
    /// When it should be over.
    pub until: TimeMs,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum ControlError {
    /// The first party of a customer-first call is not external.
    #[error("a customer-first call needs an external number that an outbound route matches")]
    NotExternal,
    /// The customer has opted out.
    #[error("the number is on the DNC list, so it cannot be called customer-first")]
    DoNotCall,
    #[error("the number is barred")]
    Barred,
    /// A toll limit applies.
    #[error("a limit on outbound calls applies (`strowger limit list`)")]
    Limited,
    #[error("no trunk can take the call now: they are full, disabled or at their call rate")]
    NoTrunk,
    /// The destination is unknown or external.
    #[error("{0} is not an extension, nor the number of a queue, ring group or IVR")]
    NotInternal(String),
    /// The destination would reject the call.
    #[error("{0} cannot take the call: it is busy, closed, barred or has no registered phone")]
    Unavailable(String),
    /// The destination is the call's queue, or one of its parties.
    #[error("the call is already at {0}")]
    AlreadyThere(String),
    #[error("only a queued, ringing, IVR or two-party call can be redirected")]
    NotRedirectable,
    #[error("DTMF needs a connected party, and is blocked during secure capture and emergency calls")]
    NoDtmfLeg,
    /// See [`limits::DTMF_BACKLOG_MS`].
    #[error("the call would have more than a minute of DTMF queued")]
    DtmfBacklog,
}

impl CallRow {
    pub fn is_customer_first(&self) -> bool {
        self.customer_first.is_some()
    }

    /// True for a leg that dials the customer of a customer-first call.
    pub fn is_customer_leg(&self, leg: &LegRow) -> bool {
        self.customer_first.as_ref().is_some_and(|first| {
            leg.is_external_party() && leg.epoch_offset == 0 && first.answered.is_none_or(|answered| leg.id <= answered)
        })
    }

    /// True until the customer of a customer-first call answers.
    pub fn is_ringing_customer(&self) -> bool {
        !self.is_over() && self.customer_first.as_ref().is_some_and(|first| first.answered.is_none())
    }

    /// True while the first party of an originated call rings.
    pub fn is_ringing_first_party(&self) -> bool {
        self.is_originating() || self.is_ringing_customer()
    }
}
