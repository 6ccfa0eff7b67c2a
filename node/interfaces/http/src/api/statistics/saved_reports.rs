//! Saved reports, run within the principal's scope and mask.

use axum::Json;
use axum::extract::{Path, Query};
use strowger_analytics::query::Viewer;
use strowger_analytics::statistics::StatsGrouping;
use strowger_api as api;
use strowger_background::reporting::{overview, saved};
use strowger_formats::document::Section;
use strowger_model::ids::ClientName;
use strowger_model::ivr::announcement::Language;
use strowger_service::error::ApiError;
use strowger_service::reader::{Bypass, Reader};
use strowger_service::security::access_scope::AccessScope;
use strowger_service::statistics::sql::{self, QueryKind};

use super::report_page::{parse_period, resolve};

pub async fn list(reader: Reader) -> Json<Vec<api::SavedReport>> {
    let site = reader.site().unwrap_or_default();
    let reports = saved::list(&site, own_client(&reader)).into_iter().map(|report| api::SavedReport {
        name: report.name.to_owned(),
        title: report.title(Language::En).to_owned(),
        description: report.spec.description.clone(),
        chart: report.spec.chart.as_str().to_owned(),
        client: report.spec.client.as_ref().map(ToString::to_string),
    });
    Json(reports.collect())
}

pub async fn run(
    reader: Reader,
    Path(name): Path<String>,
    Query(query): Query<api::SavedReportQuery>,
) -> Result<Json<api::QueryResult>, ApiError> {
    let (site, context) = (reader.site()?, Bypass::from_reader(&reader));
    let reports = saved::list(&site, own_client(&reader));
    let Some(report) = reports.iter().find(|report| report.name == name) else {
        return Err(ApiError::unknown_name("saved report", &name, reports.iter().map(|report| report.name)));
    };
    let queue = resolve(&reader, StatsGrouping::Queue, &query.queue)?;
    let client = resolve(&reader, StatsGrouping::Client, &query.client)?;
    let viewer = viewer(&reader, queue.as_deref(), client.as_deref());
    let job = report.job(&context, viewer, parse_period(&reader, &query.period)?);
    context.run_sql(job, QueryKind::Saved, !query.period.is_empty()).await.map(Json)
}

/// The saved reports' part of the report page.
pub(super) async fn sections(reader: &Reader, request: &overview::Request) -> Result<Vec<Section>, ApiError> {
    let (site, context) = (reader.site()?, Bypass::from_reader(reader));
    let client = request.client.as_deref();
    let reports = saved::list(&site, own_client(reader).or(client));
    let viewer = viewer(reader, request.queue.as_deref(), client);
    Ok(saved::sections(&context, reports, &viewer, request.period, request.language).await)
}

fn own_client(reader: &Reader) -> Option<&str> {
    reader.scope.client().map(ClientName::as_str)
}

/// The principal's restrictions, narrowed to the selected queue and client.
fn viewer(reader: &Reader, queue: Option<&str>, client: Option<&str>) -> Viewer {
    let context = Bypass::from_reader(reader);
    let state = context.state.read();
    let mut viewer = sql::viewer(&state, reader.role, &reader.scope, &reader.mask);
    let client = client.map(|name| AccessScope::for_client(&state, &name.into()));
    for scope in queue.map(AccessScope::for_queue).into_iter().chain(client) {
        viewer.filters.extend(scope.row_filter(&state));
    }
    viewer
}
