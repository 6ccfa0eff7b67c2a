//! Version 1 of the HTTP and WebSocket API, served by every node.
//!
//! Reads build their response from the state under a short lock. Writes are proposed as commands and answered once
//! committed; handlers hold no business logic. Body sizes, request durations, connections and event subscribers are
//! limited.

#[macro_use]
mod handler_binding;

mod acd;
mod auth;
mod call;
mod cluster;
mod commands;
mod consistency;
mod conversation;
mod crm;
mod demo;
mod deprecated_paths;
mod desktop;
mod embed;
mod fax;
mod idempotency;
pub mod in_process;
mod ivr;
mod languages;
mod listen;
mod manual;
mod openapi;
mod operations;
mod outbound;
mod pages;
mod paging;
mod pbx;
mod quality;
mod readiness_gate;
mod recording;
mod router;
mod search;
mod security;
mod site;
mod statistics;
mod targets;
mod training;
mod transcript;
mod trunk;
mod unknown_inputs;
mod voicemail;
mod web;

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use strowger_cluster::ticker;
use strowger_model::ids::NodeId;
use strowger_platform::operator_error::code;
use strowger_service::NodeContext;
use strowger_service::cluster::quorum;
use strowger_service::operations::open_alarms as alarms;
use strowger_supervisor::task;

use self::router::router;
use crate::limits;

pub use self::listen::ListenError;

/// Serves the API at `address` until [`NodeContext::stop`] is cancelled: plain HTTP on loopback, TLS elsewhere. A
/// non-loopback address is also served on loopback at the same port, for local CLI commands; if several nodes share a
/// host, the first one gets that port.
pub async fn serve(
    context: &Arc<NodeContext>,
    address: SocketAddr,
) -> Result<tokio::task::JoinHandle<()>, ListenError> {
    let certificate = context.certificates.https.clone();
    let listener = listen::ApiListener::bind(address, certificate).await?;
    let budget = listener.budget.clone();
    context.spawn("web", move |context| web::run(context, budget.clone()));
    let server = listener.serve(router(Arc::clone(context)), context.stop.clone());
    if !address.ip().is_loopback() {
        let loopback = SocketAddr::new(Ipv4Addr::LOCALHOST.into(), address.port());
        match listen::ApiListener::bind(loopback, None).await {
            Ok(loopback) => {
                task::spawn(loopback.serve(router(Arc::clone(context)), context.stop.clone()));
            }
            Err(error) => tracing::info!(%error, "REST API not listening on loopback"),
        }
    }
    context.spawn("clock-offsets", |context| {
        strowger_platform::clock::watch_skew(NodeId(context.cluster.node()), context.alarms.clone())
    });
    context.spawn("invariants", watch_invariants);
    context.spawn("alarms", alarms::log_transitions);
    context.spawn("joining-nodes", alarms::watch_unstarted_nodes);
    context.spawn("quorum", quorum::watch);
    context.spawn("token-file", security::tokens::sync_admin_token_file);
    if let Some(certificate) = context.certificates.https.clone() {
        context.spawn("https-certificate", move |context| Arc::clone(&certificate).run_renewal(context.alarms.clone()));
    }
    context.spawn("crash-alarms", |context| strowger_platform::alarms::report_crashes(context.alarms.clone()));
    context.spawn("conditions", |context| {
        let incarnation = (NodeId(context.cluster.node()), context.cluster.incarnation());
        strowger_platform::alarms::run(
            context.alarms.clone(),
            context.commands.clone(),
            context.state.clone(),
            incarnation,
        )
    });
    Ok(task::spawn(server))
}

/// Checks the invariants of the committed state after a change, at most once per second. `apply` waits meanwhile, so a
/// larger state is checked less often, and a very large one only has its statistics counters checked.
async fn watch_invariants(context: Arc<NodeContext>) {
    let mut interval = ticker::aligned_interval(limits::CHECK_INTERVAL);
    let (mut checked_index, mut skipped_ticks) = (0, 0);
    loop {
        for _ in 0..=std::mem::take(&mut skipped_ticks) {
            interval.tick().await;
        }
        context.until(|state| state.meta.index != checked_index).await;
        let mut violations = {
            let state = context.state.read();
            checked_index = state.meta.index;
            let rows = state.calls.len() + state.agents.len() + state.conversations.len();
            if rows <= limits::FULL_CHECK_ROWS_MAX {
                skipped_ticks = rows / limits::CHECKED_ROWS_PER_SECOND;
                state.check_invariants()
            } else {
                state.check_stats()
            }
        };
        violations.truncate(limits::VIOLATIONS_REPORTED_MAX);
        if !violations.is_empty() {
            context.failed_invariant_checks.fetch_add(1, Ordering::Relaxed);
        }
        let mut reported = context.invariant_violations.lock();
        for violation in violations.iter().filter(|violation| !reported.contains(violation)) {
            tracing::error!(code = code::INVARIANT, violation, "invariant violated");
        }
        *reported = violations;
    }
}
