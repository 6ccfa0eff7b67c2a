//! KPI targets and IVR canary releases.

use axum::Json;
use axum::extract::{Path, Query};
use strowger_analytics::statistics::period;
use strowger_api as api;
use strowger_api::ops::TargetHistoryQuery;
use strowger_model::command::Command;
use strowger_model::limits::DAY_MS;
use strowger_model::targets::canary::CanaryRow;
use strowger_model::targets::{TargetChange, TargetRow, TargetSpec};
use strowger_service::call::cdr_search::CdrSearchFilter;
use strowger_service::call::cdr_search::target_misses::Misses;
use strowger_service::error::ApiError;
use strowger_service::reader::Reader;
use strowger_service::security::principal::set_audit_target;

routes! {
    target_list => list,
    target_show => show,
    target_history => days,
    canary_list => canaries,
    canary_show => canary,
    canary_rollback => roll_back,
    canary_restart => restart,
}

const DAYS_MAX: u64 = 366;

pub async fn list(reader: Reader) -> Result<Json<Vec<api::KpiTarget>>, ApiError> {
    reader.blocking(|reader| Json(reader.targets(None))).await
}

pub async fn show(reader: Reader, Path(name): Path<String>) -> Result<Json<api::KpiTarget>, ApiError> {
    find_target(&reader, &name)?;
    let not_found = ApiError::not_found(format!("target {name}"));
    let found = reader.blocking(move |reader| reader.targets(Some(&name)).pop());
    found.await?.map(Json).ok_or(not_found)
}

pub async fn days(
    reader: Reader,
    Path(name): Path<String>,
    Query(query): Query<TargetHistoryQuery>,
) -> Result<Json<Vec<api::TargetDay>>, ApiError> {
    let (spec, now) = (find_target(&reader, &name)?, reader.now());
    let text = query.period.as_deref().unwrap_or("14d");
    let span = period::parse(text, now, &reader.zone()).filter(|(from, to)| to.since(*from) / DAY_MS <= DAYS_MAX);
    let span = span.ok_or_else(|| {
        ApiError::bad_request(
            format!("invalid period \"{text}\""),
            &format!("use up to {DAYS_MAX} days: {}", period::FORMS),
        )
    })?;
    reader.blocking(move |reader| Json(reader.target_days(&spec, span))).await
}

pub async fn canaries(reader: Reader) -> Json<Vec<api::Canary>> {
    let rows = reader.list::<CanaryRow>();
    Json(rows.iter().filter_map(|row| reader.canary(row)).collect())
}

pub async fn canary(reader: Reader, Path(name): Path<String>) -> Result<Json<api::Canary>, ApiError> {
    Ok(Json(find_canary(&reader, &name)?.1))
}

pub async fn roll_back(reader: Reader, Path(name): Path<String>) -> Result<Json<api::Canary>, ApiError> {
    change(&reader, &name, TargetChange::RollBack, |_, new| new.rollback.is_some()).await
}

pub async fn restart(reader: Reader, Path(name): Path<String>) -> Result<Json<api::Canary>, ApiError> {
    change(&reader, &name, TargetChange::Restart, |old, new| old.run != new.run).await
}

/// Applies the `target` and `canary` parameters of a CDR search.
pub(super) async fn narrow_filter(
    reader: &Reader,
    mut filter: CdrSearchFilter,
    target: Option<&str>,
    canary: Option<&str>,
) -> Result<CdrSearchFilter, ApiError> {
    let found = target.map(|name| find_target(reader, name)).transpose()?;
    if let Some(name) = canary {
        let (row, _) = find_canary(reader, name)?;
        filter.from = filter.from.max(Some(row.started_at.before(DAY_MS)));
        filter.misses = Some(Misses::Canary(row.run, target.map(str::to_owned)));
        return Ok(filter);
    }
    let Some((name, spec)) = target.zip(found) else {
        return Ok(filter);
    };
    if filter.from.is_none() && filter.to.is_none() {
        let row = reader.get::<TargetRow>(&(reader.tenant(), name.to_owned()));
        (filter.from, filter.to) = row.map(|row| (row.check.from, row.check.to)).unzip();
    }
    reader.filter_misses(filter, spec.goal).await
}

async fn change(
    reader: &Reader,
    name: &str,
    change: TargetChange,
    is_done: fn(&CanaryRow, &CanaryRow) -> bool,
) -> Result<Json<api::Canary>, ApiError> {
    let (old, _) = find_canary(reader, name)?;
    set_audit_target(name);
    let key = (old.tenant.clone(), old.name.clone());
    let command = Command::Target(key.0.clone(), key.1.clone(), Box::new(change));
    reader.commit(&command).await?;
    reader.wait_applied(&key, |new| new.is_none_or(|new| is_done(&old, new))).await;
    Ok(Json(find_canary(reader, name)?.1))
}

fn find_target(reader: &Reader, name: &str) -> Result<TargetSpec, ApiError> {
    let site = reader.site().unwrap_or_default();
    let visible = site.targets.iter().filter(|(_, spec)| reader.scope.can_view_target(spec));
    let found = visible.clone().find(|(target_name, _)| *target_name == name).map(|(_, spec)| spec.clone());
    found.ok_or_else(|| ApiError::unknown_name("target", name, visible.map(|(target_name, _)| target_name.as_str())))
}

fn find_canary(reader: &Reader, name: &str) -> Result<(CanaryRow, api::Canary), ApiError> {
    let rows = reader.list::<CanaryRow>().into_iter();
    let all: Vec<_> = rows.filter_map(|row| Some((row.clone(), reader.canary(&row)?))).collect();
    let found = all.iter().find(|(row, _)| row.name == name).cloned();
    found.ok_or_else(|| ApiError::unknown_name("canary", name, all.iter().map(|(row, _)| row.name.as_str())))
}
