//! The change log of customers, cases and conversations.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{Case, Conversation, Customer, Timestamp};

/// An object that has changed, in its current state.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ChangedObject {
    /// `customer`, `case` or `interaction`.
    pub kind: String,
    /// Its id; `null` for an erased customer.
    pub id: Option<String>,
    /// For an erased customer, the SHA-256 of the id, in hexadecimal.
    pub id_sha256: Option<String>,
    /// The time of this change.
    pub at: Timestamp,
    /// It has been deleted, erased or merged into another, or has expired.
    pub deleted: bool,
    /// The customer, if this is one.
    pub customer: Option<Customer>,
    /// The case, if this is one.
    pub case: Option<Case>,
    /// The conversation, if this is one.
    pub interaction: Option<Conversation>,
}

/// A page of the change log.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ChangePage {
    /// Oldest first.
    pub changes: Vec<ChangedObject>,
    /// The cursor of the next page; `null` at the end.
    pub next: Option<String>,
    /// The cursor to store once this page is processed, from which the next sync continues.
    pub resume: String,
}
