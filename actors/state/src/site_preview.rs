//! How the API asks for a replay of recorded calls, which needs the engine.

use std::sync::Arc;

use strowger_model::ids::AgentId;
use strowger_model::ports::RowsRead;
use strowger_model::site::Site;
use strowger_model::site::preview::SitePreview;
use strowger_model::time::TimeMs;

pub struct PreviewInput<'a> {
    pub rows: &'a dyn RowsRead,
    /// The active site and the new one.
    pub sites: [Arc<Site>; 2],
    pub now: TimeMs,
    /// The agents who take calls now, and since when. Their current states are not stored yet.
    pub working: Vec<(AgentId, TimeMs)>,
    /// Receives the steps done and their total. The replay stops early if it returns false.
    pub progress: &'a (dyn Fn(u64, u64) -> bool + Sync),
}

/// Blocks, and occupies two cores.
pub type PreviewSite = fn(&PreviewInput<'_>) -> Result<SitePreview, String>;
