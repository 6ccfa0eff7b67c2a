//! Live and interval statistics from [`strowger_analytics::statistics`], their export as files, and the list of
//! scheduled reports.

use axum::Json;
use axum::extract::Query;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use jiff::tz::TimeZone;
use strowger_analytics::statistics::IntervalSelection;
use strowger_api as api;
use strowger_api::ops::{ExportQuery, IntervalQuery, StatisticsQuery};
use strowger_background::delivery::report_files::TempReport;
use strowger_background::reporting::reports::{self, ExportContents, ExportTable};
use strowger_model::ids::{NodeId, ReportName};
use strowger_model::operations::job_cursor::{ClusterJob, JobCursor};
use strowger_model::site::{ReportFormat, ReportInterval, ReportSpec, ReportSubject};
use strowger_model::time::TimeMs;
use strowger_platform::masking::Mask;
use strowger_platform::operator_error::code;
use strowger_service::error::ApiError;
use strowger_service::reader::{Bypass, Reader, Unscoped};

type List = Result<Json<Vec<api::CallStats>>, ApiError>;

pub async fn live_stats(reader: Reader, Query(query): Query<StatisticsQuery>) -> List {
    reader.live_statistics(&query)
}

/// Parses a query into an interval selection, and returns it with the tenant's time zone.
fn parse_selection(reader: &Reader, query: IntervalQuery) -> Result<(IntervalSelection, TimeZone), ApiError> {
    let name = reader.resolve_filter(query.subject, query.name.as_deref())?;
    let now = reader.now();
    let zone = reader.zone();
    let time_or = |text: Option<&String>, default: TimeMs| match text.map(String::as_str) {
        None => Ok(default),
        Some(text) => strowger_analytics::statistics::parse_relative_time(text, now, &zone).ok_or_else(|| {
            let next = "use a time such as today, yesterday, 2026-11-22 or 2026-11-22T09:00:00Z";
            ApiError::bad_request(format!("invalid time \"{text}\""), next)
        }),
    };
    let to = time_or(query.to.as_ref(), now.plus(1))?;
    let span_ms = strowger_analytics::statistics::default_span(query.by).as_millis();
    let span_ms = u64::try_from(span_ms).unwrap_or(0);
    let from = time_or(query.from.as_ref(), TimeMs(to.0.saturating_sub(span_ms)))?;
    let selection = IntervalSelection { of: query.subject, name, by: query.by, from, to };
    Ok((selection, zone))
}

pub async fn intervals(reader: Reader, Query(query): Query<IntervalQuery>) -> List {
    reader.intervals(parse_selection(&reader, query)?.0).await
}

pub async fn download(
    reader: Reader,
    Query(query): Query<IntervalQuery>,
    Query(export): Query<ExportQuery>,
) -> Result<Response, ApiError> {
    let name = export.format.as_deref().unwrap_or(ReportFormat::Xlsx.as_str());
    let mut formats = [ReportFormat::Xlsx, ReportFormat::Csv].into_iter();
    let format = formats.find(|format| format.as_str() == name);
    let format = format.ok_or_else(|| {
        let what = format!("invalid file format \"{name}\"");
        ApiError::bad_request(what, "use xlsx or csv")
    })?;
    let (selection, zone) = parse_selection(&reader, query)?;
    let table = ExportTable {
        contents: ExportContents::Stats(selection),
        scope: reader.scope.clone(),
        mask: Mask::default(),
        format,
        zone,
    };
    let report = reports::export_table(Bypass::from_reader(&reader), table).await;
    file_response(report, reports::content_type(format)).await
}

/// Responds with a generated report file, or with the reason why it failed.
pub(crate) async fn file_response(
    report: Result<TempReport, String>,
    content_type: &'static str,
) -> Result<Response, ApiError> {
    let failed = |error: String| {
        let next = "narrow the range, or check this node's log";
        ApiError::new(code::REPORT_FAILED, error, next)
    };
    let report = report.map_err(failed)?;
    let bytes = tokio::fs::read(report.path()).await;
    let bytes = bytes.map_err(|error| failed(error.to_string()))?;
    Ok(([(header::CONTENT_TYPE, content_type)], bytes).into_response())
}

pub async fn list(Unscoped(context): Unscoped) -> Json<Vec<api::Report>> {
    let state = context.state.read();
    let sites = state.sites.iter();
    let all = sites.flat_map(|(tenant, row)| {
        let reports = row.site.reports.iter();
        reports.map(move |(name, spec)| ((tenant.clone(), ClusterJob::Report(name.clone())), name, spec))
    });
    let all = all.map(|(key, name, spec)| report_view(name, spec, state.progress.get(&key)));
    Json(all.collect())
}

fn report_view(name: &ReportName, spec: &ReportSpec, progress: Option<&JobCursor>) -> api::Report {
    // Until the first run, the cursor holds only the start time.
    let last = progress.filter(|row| row.node != NodeId::default());
    api::Report {
        name: name.to_string(),
        subject: match &spec.saved {
            Some(saved) => format!("saved:{saved}"),
            None => spec.subject.as_str().to_owned(),
        },
        by: match (spec.format, spec.interval) {
            (ReportFormat::Html, ReportInterval::Whole) => "auto".to_owned(),
            (_, by) => by.as_str().to_owned(),
        },
        every: spec.schedule.as_str().to_owned(),
        format: match spec.subject {
            ReportSubject::Statement => "html and xlsx".to_owned(),
            _ => spec.format.as_str().to_owned(),
        },
        client: spec.client.as_ref().map(ToString::to_string),
        directory: spec.dir.clone(),
        email: spec.email.clone(),
        written_until_at: last.map(|row| TimeMs(row.done).into()),
        node: last.map(|row| row.node.into()),
    }
}
