//! Forecasts, shifts, coverage and schedule adherence.

use std::sync::Arc;

use axum::Json;
use axum::extract::Query;
use serde_json::{Value, json};
use strowger_api as api;
use strowger_api::ops::{CoverageQuery, ForecastQuery, ShiftQuery};
use strowger_model::acd::shift::ShiftRow;
use strowger_model::command::Command;
use strowger_planning::forecast::{Holidays, Request};
use strowger_planning::limits::{HORIZON_DAYS_MAX, SHIFTS_MAX};
use strowger_planning::local_time;
use strowger_service::acd::planning::{Period, Planner};
use strowger_service::commit::internal_error;
use strowger_service::error::{ApiError, Body};
use strowger_service::idempotency;
use strowger_service::reader::Reader;
use strowger_service::security::principal::set_audit_target;
use tokio::sync::Semaphore;

/// Limits concurrent planning requests, which may read months of statistics.
static PLANNING_PERMITS: Semaphore = Semaphore::const_new(4);

/// Maximum periods, which bound the response size.
const PERIOD_DAYS_MAX: u64 = 366;
const COVERAGE_DAYS_MAX: u64 = 31;

pub async fn forecast_calls(
    reader: Reader,
    Query(query): Query<ForecastQuery>,
) -> Result<Json<api::Forecast>, ApiError> {
    let Ok(interval_min @ (15 | 30 | 60 | 1_440)) = u16::try_from(query.interval_min.unwrap_or(30)) else {
        return Err(ApiError::bad_request("invalid interval", "use 15, 30, 60 or 1440 minutes"));
    };
    if query.days.is_some_and(|days| !(1..=HORIZON_DAYS_MAX).contains(&days)) {
        return Err(ApiError::bad_request("invalid number of days", &format!("use 1 to {HORIZON_DAYS_MAX}")));
    }
    let mut holidays = Holidays::new();
    for text in query.holidays.iter().flat_map(|list| list.split(',')) {
        let day = local_time::parse(text, None).map_err(|error| ApiError::bad_request(error.what, &error.next))?;
        holidays.insert(day.date(), None);
    }
    plan(&reader, move |planner| {
        planner.select(query.queue.as_deref(), None)?;
        let (from, _) = planner.period(query.from.as_deref(), PERIOD_DAYS_MAX)?;
        let request = Request {
            from: Some(planner.local(from).date()),
            days: query.days,
            backtest: query.backtest == Some(true),
            zone: None,
        };
        planner.forecast(interval_min, holidays, request).map(Json)
    })
    .await
}

pub async fn list_shifts(reader: Reader, Query(query): Query<ShiftQuery>) -> Result<Json<Vec<api::Shift>>, ApiError> {
    plan(&reader, move |planner| select_shifts(&query, planner).map(|period| Json(planner.shifts(period)))).await
}

pub async fn import_shifts(
    reader: Reader,
    Body(import): Body<api::ShiftImport>,
) -> Result<Json<api::ShiftsImported>, ApiError> {
    reader.level_2_site("shift planning")?;
    let (rows, summary) = plan(&reader, move |planner| planner.prepare_import(&import)).await?;
    if !summary.dry_run {
        replace_shifts(&reader, rows).await?;
    }
    Ok(Json(summary))
}

pub async fn remove_shifts(reader: Reader, Query(query): Query<ShiftQuery>) -> Result<Json<Value>, ApiError> {
    reader.level_2_site("shift planning")?;
    if query.period.is_none() {
        return Err(ApiError::bad_request("missing period", "give the days to clear, such as --period tomorrow"));
    }
    let mut rows =
        plan(&reader, move |planner| select_shifts(&query, planner).map(|period| planner.shift_rows(period))).await?;
    let count = rows.len();
    if count > SHIFTS_MAX {
        return Err(ApiError::bad_request(
            format!("the period has more than {SHIFTS_MAX} shifts"),
            "choose a shorter one",
        ));
    }
    for row in &mut rows {
        row.entries.clear();
    }
    idempotency::prepare_response(&json!({ "removed": count }));
    replace_shifts(&reader, rows).await?;
    Ok(Json(json!({ "removed": count })))
}

pub async fn shift_coverage(
    reader: Reader,
    Query(query): Query<CoverageQuery>,
) -> Result<Json<api::Coverage>, ApiError> {
    let shrinkage = query.shrinkage.unwrap_or(0.0);
    if !(0.0..1.0).contains(&shrinkage) {
        return Err(ApiError::bad_request(format!("invalid shrinkage {shrinkage}"), "use a fraction such as 0.3"));
    }
    plan(&reader, move |planner| {
        let period = planner.period(query.period.as_deref(), COVERAGE_DAYS_MAX)?;
        planner.coverage(query.queue.as_deref(), period, shrinkage).map(Json)
    })
    .await
}

pub async fn shift_adherence(
    reader: Reader,
    Query(query): Query<ShiftQuery>,
) -> Result<Json<Vec<api::Adherence>>, ApiError> {
    plan(&reader, move |planner| select_shifts(&query, planner).and_then(|period| planner.adherence(period)).map(Json))
        .await
}

fn select_shifts(query: &ShiftQuery, planner: &mut Planner<'_>) -> Result<Period, ApiError> {
    planner.select(query.queue.as_deref(), query.agent.as_deref())?;
    planner.period(query.period.as_deref(), PERIOD_DAYS_MAX)
}

/// Runs `work` on a blocking thread, within the request's scope.
async fn plan<T: Send + 'static>(
    reader: &Reader,
    work: impl FnOnce(&mut Planner<'_>) -> Result<T, ApiError> + Send + 'static,
) -> Result<T, ApiError> {
    let permit = PLANNING_PERMITS.acquire().await.map_err(|error| internal_error(&error))?;
    let task = reader.blocking(move |reader| {
        let _permit = permit;
        work(&mut reader.planner()?)
    });
    task.await?
}

/// Commits the rows, and waits until this node can read them.
async fn replace_shifts(reader: &Reader, days: Vec<ShiftRow>) -> Result<(), ApiError> {
    set_audit_target(&format!("{} agent-days", days.len()));
    reader.commit(&Command::Shifts(days.clone())).await?;
    let days = Arc::new(days);
    reader
        .wait_stored(move |reader| {
            let is_stored = |day: &ShiftRow| {
                let row = reader.row_by_key::<ShiftRow>(&ShiftRow::key_of(&day.tenant, &day.agent, day.day));
                row.map(|row| row.entries).unwrap_or_default() == day.entries
            };
            days.iter().all(is_stored).then_some(())
        })
        .await?;
    Ok(())
}
