//! The figures that count a call.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// A fact of a call that figures count.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Counted {
    /// When it happened.
    pub at: String,
    /// The figures in which it is counted, such as `answered` and `answered_late`. Lists of records can be
    /// asked for each of them.
    pub figures: Vec<String>,
    /// The queue whose figures these are.
    pub queue: Option<String>,
    /// The agent whose figures these are.
    pub agent: Option<String>,
}
