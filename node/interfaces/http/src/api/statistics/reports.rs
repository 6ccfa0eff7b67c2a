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
use strowger_model::operations::progress::{ClusterJob, JobCursor};
use strowger_model::site::{ReportBy, ReportFormat, ReportOf, ReportSpec};
use strowger_model::time::TimeMs;
use strowger_platform::fault::code;
use strowger_platform::masking::Mask;
use strowger_service::error::ApiError;
use strowger_service::reader::{Bypass, Reader, Unscoped};

type List = Result<Json<Vec<api::CallStats>>, ApiError>;

pub async fn live_stats(reader: Reader, Query(live): Query<StatisticsQuery>) -> List {
    reader.live_statistics(&live)
}

/// Parses a query into an interval selection, and returns it with the tenant's time zone.
fn wanted(reader: &Reader, asked: IntervalQuery) -> Result<(IntervalSelection, TimeZone), ApiError> {
    let name = reader.resolve_filter(asked.of, asked.name.as_deref())?;
    let now = reader.now();
    let zone = reader.zone();
    let moment = |text: Option<&String>, default: TimeMs| match text.map(String::as_str) {
        None => Ok(default),
        Some(text) => strowger_analytics::statistics::parse_relative_time(text, now, &zone).ok_or_else(|| {
            let next = "use a time such as today, yesterday, 2026-11-22 or 2026-11-22T09:00:00Z";
            ApiError::bad_request(format!("invalid time \"{text}\""), next)
        }),
    };
    let to = moment(asked.to.as_ref(), now.plus(1))?;
    let back = strowger_analytics::statistics::default_span(asked.by).as_millis();
    let back = u64::try_from(back).unwrap_or(0);
    let from = moment(asked.from.as_ref(), TimeMs(to.0.saturating_sub(back)))?;
    let wanted = IntervalSelection { of: asked.of, name, by: asked.by, from, to };
    Ok((wanted, zone))
}

pub async fn intervals(reader: Reader, Query(asked): Query<IntervalQuery>) -> List {
    reader.intervals(wanted(&reader, asked)?.0).await
}

pub async fn download(
    reader: Reader,
    Query(asked): Query<IntervalQuery>,
    Query(form): Query<ExportQuery>,
) -> Result<Response, ApiError> {
    let word = form.format.as_deref().unwrap_or(ReportFormat::Xlsx.as_str());
    let mut formats = [ReportFormat::Xlsx, ReportFormat::Csv].into_iter();
    let format = formats.find(|one| one.as_str() == word);
    let format = format.ok_or_else(|| {
        let what = format!("invalid file format \"{word}\"");
        ApiError::bad_request(what, "use xlsx or csv")
    })?;
    let (wanted, zone) = wanted(&reader, asked)?;
    let table = ExportTable {
        contents: ExportContents::Figures(wanted),
        scope: reader.scope.clone(),
        mask: Mask::default(),
        format,
        zone,
    };
    let made = reports::export_table(Bypass::from_reader(&reader), table).await;
    file_response(made, reports::content_type(format)).await
}

/// Responds with a generated report file, or with the reason why it failed.
pub(crate) async fn file_response(made: Result<TempReport, String>, kind: &'static str) -> Result<Response, ApiError> {
    let missing = |why: String| {
        let next = "narrow the range, or check this node's log";
        ApiError::new(code::REPORT_UNWRITTEN, why, next)
    };
    let made = made.map_err(missing)?;
    let bytes = tokio::fs::read(made.path()).await;
    let bytes = bytes.map_err(|why| missing(why.to_string()))?;
    Ok(([(header::CONTENT_TYPE, kind)], bytes).into_response())
}

pub async fn list(Unscoped(context): Unscoped) -> Json<Vec<api::Report>> {
    let state = context.state.read();
    let sites = state.sites.iter();
    let all = sites.flat_map(|(tenant, row)| {
        let own = row.site.reports.iter();
        own.map(move |(name, spec)| ((tenant.clone(), ClusterJob::Report(name.clone())), name, spec))
    });
    let all = all.map(|(key, name, spec)| shown(name, spec, state.progress.get(&key)));
    Json(all.collect())
}

fn shown(name: &ReportName, spec: &ReportSpec, progress: Option<&JobCursor>) -> api::Report {
    // Until the first run, the cursor holds only the start time.
    let last = progress.filter(|row| row.node != NodeId::default());
    api::Report {
        name: name.to_string(),
        of: match &spec.saved {
            Some(saved) => format!("saved:{saved}"),
            None => spec.of.as_str().to_owned(),
        },
        by: match (spec.format, spec.by) {
            (ReportFormat::Html, ReportBy::Whole) => "auto".to_owned(),
            (_, by) => by.as_str().to_owned(),
        },
        every: spec.every.as_str().to_owned(),
        format: match spec.of {
            ReportOf::Statement => "html and xlsx".to_owned(),
            _ => spec.format.as_str().to_owned(),
        },
        client: spec.client.as_ref().map(ToString::to_string),
        folder: spec.folder.clone(),
        email: spec.email.clone(),
        written_until_at: last.map(|row| TimeMs(row.done).into()),
        node: last.map(|row| row.node.into()),
    }
}
