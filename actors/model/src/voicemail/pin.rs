//! Voicemail PINs that are set by phone. The digits never leave the node that handles the call: only a hash or the
//! result of the comparison is committed.

use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};

use crate::command::Observation;
use crate::ids::{Extension, LegId, TenantId};
use crate::ivr::flow::IvrInput;
use crate::ivr::flow::secure_dtmf::SecretDigits;
use crate::security::user::PinHash;

/// The allowed PIN length. Shorter PINs are too easy to guess.
pub const PIN_LENGTH: RangeInclusive<usize> = 4..=12;

/// A PIN that overrides the site file's.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VoicemailPinRow {
    pub tenant: TenantId,
    pub extension: Extension,
    pub hash: PinHash,
}

/// How to process an entered PIN.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PinEntry {
    /// Hash it with this salt.
    New([u8; 32]),
    /// Compare it with this hash.
    Verify(PinHash),
}

impl PinEntry {
    /// The observation that is committed in place of the digits.
    pub fn observation(&self, leg: LegId, prompt: u32, digits: &SecretDigits) -> Observation {
        let digits = digits.reveal();
        let is_correct = match self {
            Self::New(salt) if PIN_LENGTH.contains(&digits.len()) => {
                let hash = PinHash::new(digits, *salt);
                return Observation::NewPin { leg, prompt, hash };
            }
            Self::New(_) => false,
            Self::Verify(hash) => hash.matches(digits),
        };
        let answer = IvrInput::Code { is_valid: is_correct };
        Observation::MenuAnswered { leg, prompt, answer }
    }
}
