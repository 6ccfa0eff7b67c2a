//! Secret digits for which agents ask in a talk. The digits themselves are nowhere.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Secret digits for which an agent can ask.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DeskSecret {
    /// Their name, for the command `call_secret`.
    pub name: String,
    /// Their name as people read it.
    pub title: String,
}

/// The result of a question for secret digits.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct GivenSecret {
    /// Which ones, by the name that people read.
    pub secret: String,
    /// `asked` (they are typed now), `valid`, `invalid`, `unchecked` (typed, and nobody could say whether they are
    /// right), `missing` (nothing was typed), or `unfinished` (the question was taken back, or somebody hung up).
    pub outcome: String,
    /// The agent who has asked.
    pub agent: Option<String>,
    /// When that was known, or when an `unfinished` question was put; `null` while they are typed.
    pub at: Option<String>,
}
