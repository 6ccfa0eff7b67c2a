//! Recordings of calls, as a site orders them.

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;

use crate::ids::BlobId;
use crate::ivr::speech::DtmfDigit;
use crate::limits;

/// Whether calls of a queue, agent or number are recorded. If several of them say something about a
/// call, the last of these counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum RecordRule {
    /// When somebody of the house wants it.
    OnDemand,
    Always,
    /// No talk, even if somebody wants it.
    Never,
}

impl RecordRule {
    /// All, in the order documents list them.
    pub const ALL: [Self; 3] = [Self::Always, Self::OnDemand, Self::Never];

    /// The word in the site file.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Always => "always",
            Self::OnDemand => "on-demand",
            Self::Never => "never",
        }
    }
}

/// Rules for all recordings of a site.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
#[serde(default)]
pub struct Recordings {
    #[default(limits::RECORDINGS_DAYS)]
    pub days: u32,
    /// Sound that says that a call is recorded; the parties hear it before.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub notice: Option<BlobId>,
    /// The key with which a caller from outside refuses.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub refuse_key: Option<DtmfDigit>,
}
