//! Version 1 of the HTTP and WebSocket API, served by every node.
//!
//! Reads build their response from the state under a short lock. Writes are proposed as commands and answered once
//! committed; handlers hold no business logic. Body sizes, request durations, connections and event subscribers are
//! limited.

#[macro_use]
mod binding;

mod acd;
mod auth;
mod availability;
mod call;
mod cluster;
mod commands;
mod conversation;
mod crm;
mod demo;
mod desktop;
mod embed;
mod fax;
mod idempotency;
mod ivr;
mod listen;
pub mod local;
mod openapi;
mod operations;
mod outbound;
mod pages;
mod pbx;
mod quality;
mod recording;
mod renamed;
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

use strowger_cluster::beat;
use strowger_model::ids::NodeId;
use strowger_platform::fault::code;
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
    let listening = listen::ApiListener::bind(address, certificate).await?;
    let budget = listening.budget.clone();
    context.spawn("web", move |context| web::run(context, budget.clone()));
    let serving = listening.serve(router(Arc::clone(context)), context.stop.clone());
    if !address.ip().is_loopback() {
        let near = SocketAddr::new(Ipv4Addr::LOCALHOST.into(), address.port());
        match listen::ApiListener::bind(near, None).await {
            Ok(near) => {
                task::spawn(near.serve(router(Arc::clone(context)), context.stop.clone()));
            }
            Err(why) => tracing::info!(%why, "REST API not listening on loopback"),
        }
    }
    context.spawn("clock-offsets", |context| {
        strowger_platform::clock::watch_skew(NodeId(context.cluster.node()), context.conditions.clone())
    });
    context.spawn("invariants", watch_state);
    context.spawn("alarms", alarms::log_transitions);
    context.spawn("joining-nodes", alarms::watch_unstarted_nodes);
    context.spawn("quorum", quorum::watch);
    context.spawn("token-file", security::tokens::sync_admin_token_file);
    if let Some(certificate) = context.certificates.https.clone() {
        context.spawn("https-certificate", move |context| {
            Arc::clone(&certificate).run_renewal(context.conditions.clone())
        });
    }
    context.spawn("crash-alarms", |context| strowger_platform::alarms::report_crashes(context.conditions.clone()));
    context.spawn("conditions", |context| {
        let life = (NodeId(context.cluster.node()), context.cluster.incarnation());
        strowger_platform::alarms::run(
            context.conditions.clone(),
            context.commands.clone(),
            context.state.clone(),
            life,
        )
    });
    Ok(task::spawn(serving))
}

/// Checks the invariants of the committed state after a change, at most once per second. With many calls and agents
/// only the counters are checked, so that `apply` is never blocked for long.
async fn watch_state(context: Arc<NodeContext>) {
    let mut every = beat::aligned_interval(limits::CHECK_INTERVAL);
    let mut checked = 0;
    loop {
        every.tick().await;
        context.until(|state| state.meta.index != checked).await;
        let mut found = {
            let state = context.state.read();
            checked = state.meta.index;
            if state.calls.len() + state.agents.len() <= limits::CHECKED_WHOLE_MAX {
                state.check_invariants()
            } else {
                state.check_stats()
            }
        };
        found.truncate(limits::BREACHES_SHOWN_MAX);
        if !found.is_empty() {
            context.breaches.fetch_add(1, Ordering::Relaxed);
        }
        let mut broken = context.broken.lock();
        for what in found.iter().filter(|what| !broken.contains(what)) {
            tracing::error!(code = code::INVARIANT, what, "invariant violated");
        }
        *broken = found;
    }
}
