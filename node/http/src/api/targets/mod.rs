//! Targets and IVR canaries.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, Query, State};
use strowger_api as api;
use strowger_api::ops::TargetHistoryQuery;
use strowger_core::limits::DAY_MS;
use strowger_core::state::command::Command;
use strowger_core::targets::canary::CanaryRow;
use strowger_core::targets::{TargetChange, TargetSpec};
use strowger_service::NodeContext;
use strowger_service::call::cdr_search::Filter;
use strowger_service::call::cdr_search::misses::Misses;
use strowger_service::commit::{applied, commit};
use strowger_service::crm::customers::reading;
use strowger_service::error::Refused;
use strowger_service::security::principal::{about, scope};
use strowger_service::view::targets as view;
use strowger_statistics::period;
use strowger_statistics::targets::Meter;

use crate::limits;

routes! {
    target_list => list,
    target_show => show,
    target_history => days,
    canary_list => canaries,
    canary_show => canary,
    canary_rollback => roll_back,
    canary_restart => restart,
}

type Shared = State<Arc<NodeContext>>;

/// The longest history of one request.
const DAYS_MAX: u64 = 366;

pub async fn list(State(context): Shared) -> Result<Json<Vec<api::KpiTarget>>, Refused> {
    let Some(meter) = meter(&context) else {
        return Ok(Json(Vec::new()));
    };
    statuses(&context, meter, None).await.map(Json)
}

pub async fn show(
    State(context): Shared,
    Path(name): Path<String>,
) -> Result<Json<api::KpiTarget>, Refused> {
    let (meter, _) = find_target(&context, &name)?;
    let found = statuses(&context, meter, Some(&name)).await?.pop();
    found
        .map(Json)
        .ok_or_else(|| Refused::not_found(format!("target {name}")))
}

pub async fn days(
    State(context): Shared,
    Path(name): Path<String>,
    Query(asked): Query<TargetHistoryQuery>,
) -> Result<Json<Vec<api::TargetDay>>, Refused> {
    let ((mut meter, spec), now) = (find_target(&context, &name)?, context.now());
    let text = asked.period.as_deref().unwrap_or("14d");
    let span = period::parse(text, now, &meter.zone)
        .filter(|(from, to)| to.since(*from) / DAY_MS <= DAYS_MAX);
    let span = span.ok_or_else(|| {
        Refused::bad_request(
            format!("invalid period \"{text}\""),
            &format!("use up to {DAYS_MAX} days: {}", period::FORMS),
        )
    })?;
    reading(&context, move |rows| {
        let days = meter.daily(rows, &spec.goal, span).into_iter();
        Json(days.map(|day| view::day(&spec, day, now)).collect())
    })
    .await
}

pub async fn canaries(State(context): Shared) -> Json<Vec<api::Canary>> {
    let (scope, state) = (scope(), context.state.read());
    let rows = state.canaries.values().filter(|_| scope.is_everything());
    Json(rows.filter_map(|row| view::canary(&state, row)).collect())
}

pub async fn canary(
    State(context): Shared,
    Path(name): Path<String>,
) -> Result<Json<api::Canary>, Refused> {
    Ok(Json(find_canary(&context, &name)?.1))
}

pub async fn roll_back(
    State(context): Shared,
    Path(name): Path<String>,
) -> Result<Json<api::Canary>, Refused> {
    change(&context, &name, TargetChange::RollBack, |_, new| {
        new.rollback.is_some()
    })
    .await
}

pub async fn restart(
    State(context): Shared,
    Path(name): Path<String>,
) -> Result<Json<api::Canary>, Refused> {
    change(&context, &name, TargetChange::Restart, |old, new| {
        old.run != new.run
    })
    .await
}

/// Applies the `target` and `canary` parameters of a CDR search.
pub(super) async fn narrow(
    context: &NodeContext,
    mut filter: Filter,
    target: Option<&str>,
    canary: Option<&str>,
) -> Result<Filter, Refused> {
    let found = target.map(|name| find_target(context, name)).transpose()?;
    if let Some(name) = canary {
        let (row, _) = find_canary(context, name)?;
        filter.from = filter.from.max(Some(row.started_at.before(DAY_MS)));
        filter.misses = Some(Misses::Canary(row.run, target.map(str::to_owned)));
        return Ok(filter);
    }
    let Some((name, (meter, spec))) = target.zip(found) else {
        return Ok(filter);
    };
    if filter.from.is_none() && filter.to.is_none() {
        let state = context.state.read();
        let row = state
            .targets
            .get(&(meter.site.tenant.clone(), name.to_owned()));
        (filter.from, filter.to) = row.map(|row| (row.check.from, row.check.to)).unzip();
    }
    let now = context.now();
    reading(context, move |rows| {
        filter.missing(rows, meter.site, spec.goal, now)
    })
    .await
}

async fn change(
    context: &NodeContext,
    name: &str,
    change: TargetChange,
    is_done: fn(&CanaryRow, &CanaryRow) -> bool,
) -> Result<Json<api::Canary>, Refused> {
    let (old, _) = find_canary(context, name)?;
    about(name);
    let key = (old.tenant.clone(), old.name.clone());
    let command = Command::Target(key.0.clone(), key.1.clone(), Box::new(change));
    commit(context, &command, limits::COMMIT_DEADLINE).await?;
    applied(context, |state| {
        state
            .canaries
            .get(&key)
            .is_none_or(|new| is_done(&old, new))
    })
    .await;
    Ok(Json(find_canary(context, name)?.1))
}

async fn statuses(
    context: &NodeContext,
    mut meter: Meter,
    only: Option<&str>,
) -> Result<Vec<api::KpiTarget>, Refused> {
    let (scope, now) = (scope(), context.now());
    let mut all = Vec::new();
    for (name, spec) in &meter.site.targets {
        if scope.sees_target(spec) && only.is_none_or(|only| only == name) {
            all.push((
                view::target(&context.state.read(), &meter.site.tenant, name, spec),
                spec.goal.clone(),
            ));
        }
    }
    reading(context, move |rows| {
        let complete = all.into_iter().map(|(target, goal)| api::KpiTarget {
            today_permille: meter.window(rows, &goal, now, 1).check.measured.permille,
            ..target
        });
        complete.collect()
    })
    .await
}

fn meter(context: &NodeContext) -> Option<Meter> {
    let now = context.now();
    Meter::new(&context.state.read(), now)
}

fn find_target(context: &NodeContext, name: &str) -> Result<(Meter, TargetSpec), Refused> {
    let meter = meter(context).ok_or_else(|| Refused::not_found(format!("target {name}")))?;
    let scope = scope();
    let visible = meter
        .site
        .targets
        .iter()
        .filter(|(_, spec)| scope.sees_target(spec));
    let found = visible
        .clone()
        .find(|(own, _)| *own == name)
        .map(|(_, spec)| spec.clone());
    let spec = found
        .ok_or_else(|| Refused::unknown("target", name, visible.map(|(own, _)| own.as_str())))?;
    Ok((meter, spec))
}

fn find_canary(context: &NodeContext, name: &str) -> Result<(CanaryRow, api::Canary), Refused> {
    let (scope, state) = (scope(), context.state.read());
    let rows = state.canaries.values().filter(|_| scope.is_everything());
    let all: Vec<_> = rows
        .filter_map(|row| Some((row.clone(), view::canary(&state, row)?)))
        .collect();
    let found = all.iter().find(|(row, _)| row.name == name).cloned();
    found.ok_or_else(|| {
        Refused::unknown("canary", name, all.iter().map(|(row, _)| row.name.as_str()))
    })
}
