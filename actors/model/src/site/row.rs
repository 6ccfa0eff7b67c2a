//! A version of the site, as it is stored.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::security::extension_route::ExtensionRoute;
use crate::security::tenure::Tenures;
use crate::site::Site;
use crate::time::TimeMs;

/// A tenant's site in force.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SiteRow {
    /// Rises by one with each change.
    pub version: u64,
    pub applied_at: TimeMs,
    pub site: Arc<Site>,
    pub text: String,
    /// Who has held its names.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub tenures: Arc<Tenures>,
    /// The routes to extensions that supervisors have configured.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub delegated_routes: BTreeSet<ExtensionRoute>,
}
