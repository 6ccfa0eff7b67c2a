//! Liveness, readiness and metrics endpoints.

use std::sync::atomic::Ordering;

use axum::extract::ConnectInfo;
use axum::http::{StatusCode, header};
use axum::response::IntoResponse;
use serde_json::json;
use strowger_analytics::statistics::StatsGrouping;
use strowger_platform::operator_error::code;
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
    let reasons: Vec<String> =
        crashing.chain(fence.map(|state| state.to_string())).chain(context.liveness.describe_stall()).collect();
    if reasons.is_empty() {
        return (StatusCode::OK, axum::Json(json!({ "live": true })));
    }
    (StatusCode::SERVICE_UNAVAILABLE, axum::Json(json!({ "live": false, "why": reasons })))
}

pub async fn files(
    Bypass(context): Bypass,
    ConnectInfo(peer): ConnectInfo<Peer>,
) -> Result<impl IntoResponse, ApiError> {
    let data = context.facade.data_dir().filter(|_| peer.0.ip().is_loopback());
    let data = data.ok_or_else(|| ApiError::not_found("path /health/files"))?;
    Ok(axum::Json(json!({
        "token_file": bootstrap::token_file(&data),
        "ca_file": bootstrap::ca_file(&data),
    })))
}

/// Latent problems that calls would not reveal until too late, each with its remedy: overdue backups, and phones
/// registering as unknown extensions.
fn readiness_notes(context: &NodeContext) -> Vec<String> {
    let alarms = context.alarms(&AccessScope::Everything).into_iter();
    let codes = [code::BACKUP_OVERDUE, code::ACCOUNT_UNKNOWN];
    let notes = alarms.filter(|alarm| codes.contains(&alarm.code.as_str()));
    let notes = notes.map(|alarm| format!("{}; {}", alarm.what, alarm.next));
    notes.collect()
}

pub async fn ready(Bypass(context): Bypass, ConnectInfo(peer): ConnectInfo<Peer>) -> impl IntoResponse {
    let mut reasons = context.unready_reasons();
    // A stalled node may be holding the state's lock.
    if reasons.is_empty() {
        reasons.extend(context.check_erasures_reapplied().err().map(|error| error.0.what));
    }
    let status = if reasons.is_empty() { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    let mut body = json!({ "ready": reasons.is_empty(), "why": reasons });
    // During a stall, building the notes could block on the same lock.
    if peer.0.ip().is_loopback() && context.liveness.describe_stall().is_none() {
        body["notes"] = json!(readiness_notes(&context));
    }
    (status, axum::Json(body))
}

pub async fn metrics(Bypass(context): Bypass) -> impl IntoResponse {
    let cluster = context.cluster.stats();
    let now = context.now();
    let (alarms, members) = (context.alarms(&AccessScope::Everything), context.cluster.members());
    let local_node = context.cluster.node();
    let is_fenced = context.cluster.fence_reason().is_some();
    let reachability = context.reachability(&members);
    let (stats, trunks, nodes, cases, calls, registrations) = {
        let state = context.state.read();
        let calls = state.calls.values().filter(|call| !call.is_training());
        let calls = u64::try_from(calls.count()).unwrap_or(u64::MAX);
        let registrations = view::pbx::registrations_count(&state);
        (
            strowger_analytics::statistics::live(&state, StatsGrouping::Queue, now),
            view::trunk::trunks(&state),
            view::cluster::nodes_by_state(&state, &reachability, is_fenced),
            state.case_summaries.values().cloned().collect::<Vec<_>>(),
            calls,
            registrations,
        )
    };
    let tasks = strowger_supervisor::tasks().into_iter();
    let restarts: Vec<_> = tasks.map(|(name, status)| (name, status.restarts)).collect();
    let mut body = render(&MetricsSnapshot {
        queues: &stats,
        trunks: &trunks,
        alarms: &alarms,
        task_restarts: &restarts,
        nodes: &nodes,
        is_leader: cluster.leader == Some(local_node) && !reachability.is_partitioned,
        ca_expires_ms: context.cluster.keyring().identity().cas().active.expires_ms(),
        disk_free: context.blobs.store().free_bytes(),
        cases: &cases,
        calls,
        registrations,
        cluster: &cluster,
        rtp_ports: context.facade.rtp_ports_in_use(),
        ladder_bytes: context.facade.sip_trace_bytes(),
        rtp_in_kernel: context.facade.rtp_in_kernel(),
        media_load: context.facade.media_load(),
        rtp_transcoded: context.facade.rtp_transcoded(),
        call_actors: context.facade.call_actors(),
        tasks: api_task_count().saturating_add(context.facade.tasks()),
        sip_messages: context.facade.sip_messages(),
        dropped: &context.facade.dropped(),
        rejected_calls: &context.facade.rejected_guest_calls(),
        logins_failed: context.facade.logins_failed(),
        banned_sources: context.facade.banned_sources(),
        mos: &context.facade.mos_counts(),
        one_way_calls: context.facade.one_way_calls(),
        provisioning_requests: &context.provisioning.request_counts(),
        lookups: &context.facade.lookups().map_or_else(Vec::new, |lookups| lookups.counts()),
        forbidden: &context.forbidden.list(),
        event_subscribers: context.event_subscribers.count(),
        invariant_violations: context.failed_invariant_checks.load(Ordering::Relaxed),
        // The allocator is built with statistics, so this does not fail.
        memory: memory::read().unwrap_or_default(),
    });
    if let Some(progress) = &*context.continuous_backup.borrow() {
        crate::metrics::append_backup_lag(&mut body, progress.lag_ms());
    }
    crate::metrics::store::append(&mut body, &cluster);
    crate::metrics::reporting::append(&mut body, &context.analytics.status());
    crate::metrics::jobs::append(&mut body, &context.state.read());
    crate::metrics::channels::append(&mut body, &context.state.read(), now);
    let content_type = "text/plain; version=0.0.4; charset=utf-8";
    ([(header::CONTENT_TYPE, content_type)], body)
}

/// The number of live tasks on the API runtime.
fn api_task_count() -> u64 {
    let metrics = tokio::runtime::Handle::current().metrics();
    u64::try_from(metrics.num_alive_tasks()).unwrap_or(u64::MAX)
}
