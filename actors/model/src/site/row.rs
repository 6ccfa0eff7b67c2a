//! The stored form of a site version.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::security::extension_route::ExtensionRoute;
use crate::security::ownership::OwnershipHistory;
use crate::site::Site;
use crate::site::preview::SitePreview;
use crate::time::TimeMs;

/// A tenant's active site.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SiteRow {
    /// Incremented by each change.
    pub version: u64,
    pub applied_at: TimeMs,
    pub site: Arc<Site>,
    pub text: String,
    /// Who has owned each agent, queue and client name over time.
    #[serde(rename = "tenures", default, skip_serializing_if = "crate::encoding::is_default")]
    pub ownership_history: Arc<OwnershipHistory>,
    /// The routes to extensions that supervisors have configured.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub delegated_routes: BTreeSet<ExtensionRoute>,
    /// The preview that its author saw.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub preview: Option<Arc<SitePreview>>,
}
