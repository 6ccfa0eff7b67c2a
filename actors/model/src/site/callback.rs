//! How queues call back, as a site orders it.

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use crate::ids::HoursName;
use crate::ivr::speech::DtmfDigit;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Callback {
    /// The key that takes a callback.
    pub key: DtmfDigit,
    /// How long a caller waits before a callback is offered and the key works, ms.
    pub after_ms: u64,
    /// Attempts to reach the customer.
    pub attempts: u32,
    pub pause_ms: u64,
    /// Put before the number of an external customer; a route must match the result. If it is empty, the
    /// number is dialled in the form that a route takes.
    pub prefix: String,
    /// Hours outside which nobody is called back; `None` = at any time.
    pub hours: Option<HoursName>,
    pub first: CallbackOrder,
    /// Callers cannot ask for a callback: agents only call back for messages in the mailbox of the queue.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub messages_only: bool,
}

impl Callback {
    /// The rule of a queue that has a mailbox and offers no callbacks.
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
        /// The customer, while an agent is kept free.
        #[default]
        Customer = "customer",
        /// The agent; the customer is dialled when the agent has answered.
        Agent = "agent",
    }
}
