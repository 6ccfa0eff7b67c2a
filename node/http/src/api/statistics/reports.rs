//! Figures, live and by intervals, made by [`strowger_statistics`]; the same in files, and the reports that
//! the exchange writes by itself.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Query, State};
use axum::http::header;
use axum::response::{IntoResponse, Response};
use jiff::tz::TimeZone;
use strowger_api as api;
use strowger_api::ops::{ExportQuery, IntervalQuery, StatisticsQuery};
use strowger_core::ids::{NodeId, ReportName};
use strowger_core::operations::progress::{Duty, ProgressRow};
use strowger_core::site::{ReportBy, ReportFormat, ReportOf, ReportSpec};
use strowger_core::time::TimeMs;
use strowger_delivery::report_files::Made;
use strowger_platform::fault::{Fault, code};
use strowger_platform::masking::Mask;
use strowger_reporting::reports::{self, Contents, Table};
use strowger_service::NodeContext;
use strowger_service::error::Refused;
use strowger_service::security::principal::scope;
use strowger_statistics::Wanted;

type Shared = State<Arc<NodeContext>>;
type List = Result<Json<Vec<api::Figures>>, Refused>;

pub async fn figures(State(context): Shared, Query(live): Query<StatisticsQuery>) -> List {
    let (now, name) = (context.now(), context.named(live.of, live.name.as_deref())?);
    let (scope, state) = (scope(), context.state.read());
    let mut list = strowger_statistics::live_for(&state, live.of, now, &scope);
    list.retain(|one| scope.sees_figures(&state, live.of, &one.name));
    if let Some(name) = &name {
        if !list.iter().any(|one| one.name == *name) {
            let known = list.iter().map(|one| one.name.as_str());
            return Err(Refused::unknown("statistics for", name, known));
        }
        list.retain(|one| one.name == *name);
    }
    Ok(Json(list))
}

/// The intervals that a request means, and the time zone of the tenant.
fn wanted(context: &NodeContext, asked: IntervalQuery) -> Result<(Wanted, TimeZone), Refused> {
    let name = context.named(asked.of, asked.name.as_deref())?;
    let now = context.now();
    let state = context.state.read();
    let tenant = strowger_service::tenant(&state);
    let zone = tenant.map(|tenant| strowger_statistics::zone_of(&state, &tenant));
    let zone = zone.unwrap_or(TimeZone::UTC);
    let moment = |text: Option<&String>, default: TimeMs| match text.map(String::as_str) {
        None => Ok(default),
        Some(text) => strowger_statistics::relative_moment(text, now, &zone).ok_or_else(|| {
            let next = "use a time such as today, yesterday, 2026-11-22 or 2026-11-22T09:00:00Z";
            Refused::bad_request(format!("invalid time \"{text}\""), next)
        }),
    };
    let to = moment(asked.to.as_ref(), now.plus(1))?;
    let back = strowger_statistics::default_span(asked.by).as_millis();
    let back = u64::try_from(back).unwrap_or(0);
    let from = moment(asked.from.as_ref(), TimeMs(to.0.saturating_sub(back)))?;
    let wanted = Wanted {
        of: asked.of,
        name,
        by: asked.by,
        from,
        to,
    };
    Ok((wanted, zone))
}

pub async fn intervals(State(context): Shared, Query(asked): Query<IntervalQuery>) -> List {
    let (wanted, _) = wanted(&context, asked)?;
    let (of, now, scope) = (wanted.of, context.now(), scope());
    let (sources, is_hidden) = {
        let state = context.state.read();
        let is_hidden = |name: &String| !scope.sees_figures(&state, of, name);
        let is_hidden = wanted.name.as_ref().is_some_and(is_hidden);
        (
            strowger_statistics::sources(&state, &wanted, now, &scope),
            is_hidden,
        )
    };
    if let (Some(name), true) = (&wanted.name, is_hidden || sources.is_empty()) {
        return Err(Refused::not_found(format!("statistics for {name}")));
    }
    let rows = context.cluster.rows();
    let reading = tokio::task::spawn_blocking(move || {
        let sources = strowger_statistics::quality::with_scores(&*rows, sources, &wanted);
        strowger_statistics::intervals(&*rows, sources, &wanted)
    })
    .await;
    let list = reading.map_err(|error| strowger_service::commit::defect(&error))?;
    let next = "narrow the range, or specify one queue or agent";
    let mut list = list.map_err(|error| Refused::bad_request(error.to_string(), next))?;
    let state = context.state.read();
    list.retain(|one| scope.sees_figures(&state, of, &one.name));
    Ok(Json(list))
}

pub async fn file(
    State(context): Shared,
    Query(asked): Query<IntervalQuery>,
    Query(form): Query<ExportQuery>,
) -> Result<Response, Refused> {
    let word = form
        .format
        .as_deref()
        .unwrap_or(ReportFormat::Xlsx.as_str());
    let mut formats = [ReportFormat::Xlsx, ReportFormat::Csv].into_iter();
    let format = formats.find(|one| one.as_str() == word);
    let format = format.ok_or_else(|| {
        let what = format!("invalid file format \"{word}\"");
        Refused::bad_request(what, "use xlsx or csv")
    })?;
    let (wanted, zone) = wanted(&context, asked)?;
    let table = Table {
        contents: Contents::Figures(wanted),
        scope: scope(),
        mask: Mask::default(),
        format,
        zone,
    };
    let made = reports::make(Arc::clone(&context), table).await;
    sent(made, reports::kind(format)).await
}

/// The answer with a file, or the reason why there is none.
pub(crate) async fn sent(
    made: Result<Made, String>,
    kind: &'static str,
) -> Result<Response, Refused> {
    let missing = |why: String| {
        let next = "narrow the range, or check this node's log";
        Refused(Fault::new(code::REPORT_UNWRITTEN, why, next))
    };
    let made = made.map_err(missing)?;
    let bytes = tokio::fs::read(made.path()).await;
    let bytes = bytes.map_err(|why| missing(why.to_string()))?;
    Ok(([(header::CONTENT_TYPE, kind)], bytes).into_response())
}

pub async fn list(State(context): Shared) -> Json<Vec<api::Report>> {
    let state = context.state.read();
    let sites = state.sites.iter();
    let all = sites.flat_map(|(tenant, row)| {
        let own = row.site.reports.iter();
        own.map(move |(name, spec)| ((tenant.clone(), Duty::Report(name.clone())), name, spec))
    });
    let all = all.map(|(key, name, spec)| shown(name, spec, state.progress.get(&key)));
    Json(all.collect())
}

fn shown(name: &ReportName, spec: &ReportSpec, progress: Option<&ProgressRow>) -> api::Report {
    // Before the first one there is only the time from which on it counts.
    let last = progress.filter(|row| row.node != NodeId::default());
    api::Report {
        name: name.to_string(),
        of: spec.of.as_str().to_owned(),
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
        written_until_at: last.map(|row| TimeMs(row.done).rfc3339()),
        node: last.map(|row| row.node.to_string()),
    }
}
