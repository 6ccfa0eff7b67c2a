//! Queue callback settings.

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use crate::ids::HoursName;
use crate::ivr::announcement::DtmfDigit;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Callback {
    /// The DTMF digit that requests a callback.
    pub key: DtmfDigit,
    /// The wait before a callback is offered and the digit is accepted, ms.
    pub after_ms: u64,
    /// Attempts to reach the customer.
    pub attempts: u32,
    pub pause_ms: u64,
    /// Prepended to an external customer's number; the result must match a route. If empty, the number is converted to
    /// a form that matches one.
    pub prefix: String,
    /// The hours during which callbacks are dialled; `None` = any time.
    pub hours: Option<HoursName>,
    pub first: CallbackOrder,
    /// Callers cannot request a callback; agents only return voicemail left in the queue's mailbox.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub messages_only: bool,
}

impl Callback {
    /// The settings of a queue that has a mailbox and offers no callbacks.
    pub fn for_voicemail() -> Self {
        Self { messages_only: true, ..Self::with_defaults(DtmfDigit::default()) }
    }

    pub fn with_defaults(key: DtmfDigit) -> Self {
        Self {
            key,
            after_ms: 0,
            attempts: 3,
            pause_ms: 600_000,
            prefix: String::new(),
            hours: None,
            first: CallbackOrder::default(),
            messages_only: false,
        }
    }
}

named_enum! {
    /// The party that is rung first for a callback.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
    #[serde(rename = "RungFirst")]
    pub enum CallbackOrder {
        /// The customer, while an agent is reserved.
        #[default]
        Customer = "customer",
        /// The agent; the customer is dialled when the agent has answered.
        Agent = "agent",
    }
}
