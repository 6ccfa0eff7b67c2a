//! The compliance report of a predictive campaign.

use axum::Json;
use axum::extract::{Path, Query};
use strowger_api as api;
use strowger_api::ops::ComplianceQuery;
use strowger_core::outbound::campaign::CampaignRow;
use strowger_service::error::Refused;
use strowger_service::reader::Reader;

use super::campaigns::seen;

pub async fn compliance_report(
    reader: Reader,
    Path(name): Path<String>,
    Query(grouping): Query<ComplianceQuery>,
) -> Result<Json<Vec<api::Compliance>>, Refused> {
    let row = reader.get::<CampaignRow>(&(reader.tenant(), name.as_str().into()));
    // The report outlives its campaign, but only for principals without a scope.
    if row.is_none() {
        seen(&*reader.site()?, &name)?;
    }
    let report =
        reader.blocking(move |reader| reader.compliance(row, grouping.daily == Some(true)));
    report.await.map(Json)
}
