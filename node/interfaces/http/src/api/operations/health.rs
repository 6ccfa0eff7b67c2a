//! Liveness, readiness and metrics endpoints.

use std::sync::atomic::Ordering;

use axum::extract::ConnectInfo;
use axum::http::{StatusCode, header};
use axum::response::IntoResponse;
use serde_json::json;
use strowger_analytics::statistics::StatsGrouping;
use strowger_platform::fault::code;
use strowger_platform::{bootstrap, memory};
use strowger_service::error::ApiError;
use strowger_service::reader::Bypass;
use strowger_service::security::access_scope::AccessScope;
use strowger_service::{NodeContext, view};

use crate::api::listen::Peer;
use crate::metrics::{MetricsSnapshot, render};

pub async fn live(Bypass(context): Bypass) -> impl IntoResponse {
    let crashing = strowger_supervisor::tasks()
        .into_iter()
        .filter(|(_, status)| status.is_down())
        .map(|(task, _)| format!("task {task} keeps crashing"));
    // Catching up does not fail liveness, since a restart would only prolong it.
    let fence = context.cluster.unavailable().filter(|state| !state.is_catching_up());
    let why: Vec<String> =
        crashing.chain(fence.map(|state| state.to_string())).chain(context.sign_of_life.describe_stall()).collect();
    if why.is_empty() {
        return (StatusCode::OK, axum::Json(json!({ "live": true })));
    }
    (StatusCode::SERVICE_UNAVAILABLE, axum::Json(json!({ "live": false, "why": why })))
}

pub async fn files(
    Bypass(context): Bypass,
    ConnectInfo(peer): ConnectInfo<Peer>,
) -> Result<impl IntoResponse, ApiError> {
    let data = context.gauges.data_dir().filter(|_| peer.0.ip().is_loopback());
    let data = data.ok_or_else(|| ApiError::not_found("path /health/files"))?;
    Ok(axum::Json(json!({
        "token_file": bootstrap::token_file(&data),
        "ca_file": bootstrap::ca_file(&data),
    })))
}

/// Latent problems that calls would not reveal until too late, each with its remedy: overdue backups, and phones
/// registering as unknown extensions.
fn notes(context: &NodeContext) -> Vec<String> {
    let alarms = context.alarms(&AccessScope::Everything).into_iter();
    let noted = [code::BACKUP_LATE, code::ACCOUNT_UNKNOWN];
    let notes = alarms.filter(|alarm| noted.contains(&alarm.code.as_str()));
    let notes = notes.map(|alarm| format!("{}; {}", alarm.what, alarm.next));
    notes.collect()
}

pub async fn ready(Bypass(context): Bypass, ConnectInfo(peer): ConnectInfo<Peer>) -> impl IntoResponse {
    let why = context.unready_reasons();
    let status = if why.is_empty() { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    let mut answer = json!({ "ready": why.is_empty(), "why": why });
    // During a stall, building the notes could block on the same lock.
    if peer.0.ip().is_loopback() && context.sign_of_life.describe_stall().is_none() {
        answer["notes"] = json!(notes(&context));
    }
    (status, axum::Json(answer))
}

pub async fn metrics(Bypass(context): Bypass) -> impl IntoResponse {
    let cluster = context.cluster.stats();
    let now = context.now();
    let (alarms, members) = (context.alarms(&AccessScope::Everything), context.cluster.members());
    let own = context.cluster.node();
    let fenced_off = context.cluster.fence_reason().is_some();
    let reach = context.reachability(&members);
    let (figures, trunks, nodes, cases, calls, registrations) = {
        let state = context.state.read();
        let calls = state.calls.values().filter(|call| !call.is_training());
        let calls = u64::try_from(calls.count()).unwrap_or(u64::MAX);
        let registrations = view::pbx::registrations_count(&state);
        (
            strowger_analytics::statistics::live(&state, StatsGrouping::Queue, now),
            view::trunk::trunks(&state),
            view::cluster::nodes_by_state(&state, &reach, fenced_off),
            state.case_sums.values().cloned().collect::<Vec<_>>(),
            calls,
            registrations,
        )
    };
    let tasks = strowger_supervisor::tasks().into_iter();
    let restarts: Vec<_> = tasks.map(|(name, status)| (name, status.restarts)).collect();
    let mut body = render(&MetricsSnapshot {
        figures: &figures,
        trunks: &trunks,
        alarms: &alarms,
        task_restarts: &restarts,
        nodes: &nodes,
        leads: cluster.leader == Some(own) && !reach.cut_off,
        ca_expires_ms: context.cluster.keyring().identity().cas().active.expires_ms(),
        disk_free: context.blobs.store().free_bytes(),
        cases: &cases,
        calls,
        registrations,
        cluster: &cluster,
        rtp_ports: context.gauges.rtp_ports_in_use(),
        ladder_bytes: context.gauges.sip_trace_bytes(),
        rtp_in_kernel: context.gauges.rtp_in_kernel(),
        media_load: context.gauges.media_load(),
        rtp_transcoded: context.gauges.rtp_transcoded(),
        call_actors: context.gauges.call_actors(),
        tasks: own_tasks().saturating_add(context.gauges.tasks()),
        sip_messages: context.gauges.sip_messages(),
        dropped: &context.gauges.dropped(),
        refused: &context.gauges.rejected_guest_calls(),
        logins_failed: context.gauges.logins_failed(),
        banned_sources: context.gauges.banned_sources(),
        scores: &context.gauges.mos_counts(),
        one_way_calls: context.gauges.one_way_calls(),
        phone_files: &context.phone_files.request_counts(),
        look_ups: &context.gauges.lookups().map_or_else(Vec::new, |own| own.counts()),
        forbidden: &context.forbidden.list(),
        event_readers: context.readers.count(),
        breaches: context.breaches.load(Ordering::Relaxed),
        // The allocator is built with statistics, so this does not fail.
        memory: memory::read().unwrap_or_default(),
    });
    if let Some(progress) = &*context.continuous_backup.borrow() {
        crate::metrics::append_backup_lag(&mut body, progress.lag_ms());
    }
    crate::metrics::reporting::append(&mut body, &context.analytics.status());
    crate::metrics::jobs::append(&mut body, &context.state.read());
    crate::metrics::channels::append(&mut body, &context.state.read(), now);
    let kind = "text/plain; version=0.0.4; charset=utf-8";
    ([(header::CONTENT_TYPE, kind)], body)
}

/// The number of live tasks on the API runtime.
fn own_tasks() -> u64 {
    let metrics = tokio::runtime::Handle::current().metrics();
    u64::try_from(metrics.num_alive_tasks()).unwrap_or(u64::MAX)
}
