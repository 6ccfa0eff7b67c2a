//! DTMF digits for CTI clients. Nodes exchange them outside the Raft log, so none is ever stored.

use serde::{Deserialize, Serialize};

use crate::ids::LegId;

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct DtmfReport {
    pub leg: LegId,
    pub digit: char,
    pub duration_ms: u32,
    /// An API command sent it to the leg's party. Otherwise, that party has pressed it.
    pub is_sent: bool,
}

impl std::fmt::Debug for DtmfReport {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("DtmfReport").field("leg", &self.leg).finish_non_exhaustive()
    }
}
