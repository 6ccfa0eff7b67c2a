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
mod invariants;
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

use strowger_model::ids::NodeId;
use strowger_service::NodeContext;
use strowger_service::cluster::quorum;
use strowger_service::operations::open_alarms as alarms;
use strowger_supervisor::task;

use self::router::router;

pub use self::listen::ListenError;

/// Serves the API at `address` until [`NodeContext::stop`] is cancelled: plain HTTP on loopback, TLS elsewhere. A
/// non-loopback address is also served on loopback at the same port, for local CLI commands; if several nodes share a
/// host, the first one gets that port.
pub async fn serve(
    context: &Arc<NodeContext>,
    address: SocketAddr,
) -> Result<tokio::task::JoinHandle<()>, ListenError> {
    let certificate = context.certificates.https.clone();
    let client_cas = context.admin_access.get().map_or(&[][..], |access| &access.authorities);
    let listener = listen::ApiListener::bind(address, certificate, client_cas).await?;
    let budget = listener.budget.clone();
    context.spawn("web", move |context| web::run(context, budget.clone()));
    let server = listener.serve(router(Arc::clone(context)), context.stop.clone());
    if !address.ip().is_loopback() {
        let loopback = SocketAddr::new(Ipv4Addr::LOCALHOST.into(), address.port());
        match listen::ApiListener::bind(loopback, None, &[]).await {
            Ok(loopback) => {
                task::spawn(loopback.serve(router(Arc::clone(context)), context.stop.clone()));
            }
            Err(error) => tracing::info!(%error, "REST API not listening on loopback"),
        }
    }
    context.spawn("clock-offsets", |context| {
        strowger_platform::clock::watch_skew(NodeId(context.cluster.node()), context.alarms.clone())
    });
    context.spawn("invariants", invariants::watch);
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
