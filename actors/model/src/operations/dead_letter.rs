//! The dead-letter list: webhook events and CRM writes that their receiver has rejected.

use serde::{Deserialize, Serialize};

use crate::ids::{CallId, ClientName, CrmName, TenantId, WebhookName};
use crate::operations::event::EventRow;
use crate::time::TimeMs;

/// Dead letters per receiver. At the limit, its sender retries the rejected message instead of moving on.
pub const DEAD_LETTERS_MAX: usize = 10_000;

/// A message and its receiver.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Delivery {
    Event {
        webhook: WebhookName,
        /// The client to which the webhook was limited.
        client: Option<ClientName>,
        /// Log index and position of the event.
        position: (u64, u32),
        /// A copy, because the event log is retained for only a day.
        event: EventRow,
    },
    /// A call record for a CRM.
    Call {
        crm: CrmName,
        /// The call, whose CDR has the content.
        call: CallId,
    },
}

impl Delivery {
    /// The type and name of the receiver.
    pub fn receiver(&self) -> (&'static str, &str) {
        match self {
            Self::Event { webhook, .. } => ("webhook", webhook.as_str()),
            Self::Call { crm, .. } => ("crm", crm.as_str()),
        }
    }
}

/// A rejected message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeadLetterRow {
    /// Increases with the log index.
    pub id: u64,
    pub tenant: TenantId,
    pub delivery: Delivery,
    /// The receiver's last response.
    pub reason: String,
    /// Time of the first rejection.
    pub at: TimeMs,
    /// Queued for redelivery by the webhook sender.
    pub is_resending: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DeadLetterChange {
    /// A receiver has rejected a message with this reason.
    Rejected(TenantId, Box<Delivery>, String),
    /// Queues these dead letters for delivery.
    Resend(Vec<u64>),
    /// These were delivered or discarded.
    Remove(Vec<u64>),
}
