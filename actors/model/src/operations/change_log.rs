//! The change log, from which a CRM syncs incrementally. It names what has changed; readers load the current state.

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use crate::ids::{CaseId, CustomerId, InteractionId};
use crate::ports::Table;
use crate::time::TimeMs;

/// The changes of one log entry, stored under its index. A position in `changed` is part of a cursor.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangeLogRow {
    pub at: TimeMs,
    pub changed: Vec<Changed>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Changed {
    Customer(CustomerId),
    /// The SHA-256 of an erased customer's ID, with which a CRM can find and erase its copy.
    ErasedCustomer([u8; 32]),
    Case(CaseId),
    Conversation(InteractionId),
}

impl Changed {
    /// What a write of this row changes, if the log covers its table.
    pub fn of_row(table: Table, key: &[u8]) -> Option<Self> {
        let number = || key.last_chunk().copied().map(u64::from_be_bytes);
        Some(match table {
            Table::Customer => Self::Customer(str::from_utf8(key).ok()?.split_once('\0')?.1.into()),
            Table::Case => Self::Case(CaseId(number()?)),
            Table::Conversation => Self::Conversation(InteractionId(number()?)),
            Table::ClosedConversation => Self::Conversation(InteractionId(!number()?)),
            _ => return None,
        })
    }

    pub fn erased(id: &CustomerId) -> Self {
        Self::ErasedCustomer(Sha256::digest(id.as_str()).into())
    }
}
