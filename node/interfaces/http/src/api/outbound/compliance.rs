//! The compliance report of a predictive campaign.

use axum::Json;
use axum::extract::{Path, Query};
use strowger_api as api;
use strowger_api::ops::ComplianceQuery;
use strowger_model::outbound::campaign::CampaignRow;
use strowger_service::error::ApiError;
use strowger_service::reader::Reader;

use super::campaigns::visible_campaign;

pub async fn compliance_report(
    reader: Reader,
    Path(name): Path<String>,
    Query(grouping): Query<ComplianceQuery>,
) -> Result<Json<Vec<api::Compliance>>, ApiError> {
    let row = reader.get::<CampaignRow>(&(reader.tenant(), name.as_str().into()));
    // A removed campaign's report remains available, but only to unscoped principals.
    if row.is_none() {
        visible_campaign(&*reader.site()?, &name)?;
    }
    let report = reader.blocking(move |reader| reader.compliance(row, grouping.daily == Some(true)));
    report.await.map(Json)
}
