//! The active site and feature level, as requests need them.

use std::sync::Arc;

use jiff::tz::TimeZone;
use strowger_model::ids::TenantId;
use strowger_model::site::Site;
use strowger_model::site::row::SiteRow;
use strowger_platform::operator_error::{OperatorError, code};

use crate::error::ApiError;
use crate::{NodeContext, tenant};

impl NodeContext {
    /// The active site version.
    pub fn site_row(&self) -> Result<Arc<SiteRow>, ApiError> {
        let row = self.state.read().first_site().cloned();
        row.ok_or_else(|| ApiError::not_found("site configuration; apply a site file first"))
    }

    pub fn site(&self) -> Result<Arc<Site>, ApiError> {
        Ok(Arc::clone(&self.site_row()?.site))
    }

    /// The active site, for a feature that needs feature level 2.
    pub fn level_2_site(&self, feature: &str) -> Result<Arc<Site>, ApiError> {
        self.require_level(2, feature)?;
        self.site()
    }

    /// The tenant; empty without a site.
    pub fn tenant(&self) -> TenantId {
        tenant(&self.state.read()).unwrap_or_else(|| TenantId::from(""))
    }

    /// The site's time zone; UTC without a site.
    pub fn zone(&self) -> TimeZone {
        let tenant = self.tenant();
        strowger_analytics::statistics::tenant_zone(&self.state.read(), &tenant)
    }

    pub fn has_level(&self, level: u32) -> bool {
        self.state.read().has_level(level)
    }

    pub fn require_level(&self, level: u32, feature: &str) -> Result<(), ApiError> {
        let is_active = self.has_level(level).then_some(());
        is_active.ok_or_else(|| inactive_level_error(feature, level).into())
    }
}

pub fn inactive_level_error(key: &str, level: u32) -> OperatorError {
    let what = format!("{key} requires feature level {level}, which is not active yet");
    OperatorError::new(code::REFUSED, what, "upgrade all nodes first")
}
