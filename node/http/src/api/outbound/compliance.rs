//! The compliance report of a predictive campaign.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, Query, State};
use strowger_api as api;
use strowger_api::ops::ComplianceQuery;
use strowger_core::ids::CampaignName;
use strowger_core::outbound::compliance::read_compliance;
use strowger_service::crm::customers::{desk, reading};
use strowger_service::error::Refused;
use strowger_service::security::access_scope::AccessScope;
use strowger_service::security::principal::scope;
use strowger_service::{NodeContext, view};

use super::campaigns::seen;

pub async fn compliance_report(
    State(context): State<Arc<NodeContext>>,
    Path(name): Path<String>,
    Query(grouping): Query<ComplianceQuery>,
) -> Result<Json<Vec<api::Compliance>>, Refused> {
    let (tenant, site) = desk(&context)?;
    let campaign = (tenant, CampaignName::from(name.as_str()));
    // The report outlives its campaign, but then no queue or client says who else may see it.
    let has_records = context.state.read().campaigns.contains_key(&campaign);
    if !has_records || !matches!(scope(), AccessScope::Everything) {
        seen(&site, &name)?;
    }
    let days = reading(&context, move |rows| read_compliance(rows, &campaign)).await?;
    Ok(Json(view::outbound::dialer::compliance(
        &days,
        grouping.daily == Some(true),
    )))
}
