//! AMI and CSTA servers for existing CTI software. Both are adapters without call logic: requests go through the REST
//! API's handlers, and events are derived from the rows that each Raft log entry changes.
//!
//! `feed` copies the changed rows. `hub` filters and masks them once for each audience, which is a group of sessions
//! with the same role and access scope. Each `session` then reads its audience's batches of updates.

pub mod ami;
mod connection;
pub mod csta;
mod feed;
mod hub;
mod limits;
mod listener;
mod quality;
mod session;
pub mod view;

use std::net::IpAddr;
use std::pin::Pin;
use std::sync::Arc;

use strowger_api as api;
use strowger_platform::config::ListenConfig;
use strowger_service::NodeContext;
use strowger_service::error::ApiError;
use tokio::sync::watch;

use self::connection::Quota;
pub use self::feed::Feed;
use self::hub::Hub;
use self::listener::{Port, Protocol};

/// A REST handler. It runs as the principal of the current task.
pub type Handler<I, O> = fn(Arc<NodeContext>, I) -> Pin<Box<dyn Future<Output = Result<O, ApiError>> + Send>>;

/// The REST handlers behind CTI requests.
pub struct Handlers {
    pub command: Handler<api::Command, api::CommandOutcome>,
    pub start_temporary_assignment: Handler<api::NewTemporaryAssignment, ()>,
    /// Ends an agent's temporary assignment to a queue. Takes the queue and the agent.
    pub end_temporary_assignment: Handler<(String, String), ()>,
}

/// State shared by all CTI connections of a node.
pub(crate) struct Cti {
    context: Arc<NodeContext>,
    handlers: Handlers,
    hub: Hub,
    started: std::time::Instant,
    /// Quota for connections that have not logged in yet, by source address.
    anonymous: Arc<Quota<IpAddr>>,
    /// Quota for logged-in sessions, by token name.
    sessions: Arc<Quota<String>>,
}

/// Starts the configured listeners on the current runtime. `address_changes` fires when service addresses may have
/// moved.
pub fn start(
    context: &Arc<NodeContext>,
    listen: &ListenConfig,
    feed: Arc<Feed>,
    address_changes: &watch::Receiver<u64>,
    handlers: Handlers,
) {
    let ports = [
        ("ami", listen.ami, Protocol::Ami, false),
        ("ami-tls", listen.ami_tls, Protocol::Ami, true),
        ("csta", listen.csta, Protocol::Csta, false),
        ("csta-tls", listen.csta_tls, Protocol::Csta, true),
    ];
    let ports: Vec<_> = ports.into_iter().filter(|port| port.1 != 0).collect();
    if ports.is_empty() {
        return;
    }
    let cti = Arc::new(Cti {
        context: Arc::clone(context),
        handlers,
        hub: Hub::new(feed, context.state.clone()),
        started: std::time::Instant::now(),
        anonymous: Quota::new(limits::connections() / 2),
        sessions: Quota::new(limits::connections() / 2),
    });
    for (name, number, protocol, is_tls) in ports {
        let (cti, address_changes, address) = (Arc::clone(&cti), address_changes.clone(), listen.address);
        let port = Port { number, protocol, is_tls };
        context.spawn_job(name, move |_| listener::run(Arc::clone(&cti), port, address, address_changes.clone()));
    }
    let polled = Arc::clone(&cti);
    context.spawn("cti-quality", move |_| {
        let cti = Arc::clone(&polled);
        async move { quality::run(&cti).await }
    });
    let relaying = Arc::clone(&cti);
    context.spawn("cti-dtmf", move |_| {
        let cti = Arc::clone(&relaying);
        async move {
            let Some(mut reports) = cti.context.facade.dtmf_reports() else { return std::future::pending().await };
            loop {
                if let Ok(report) = reports.recv().await {
                    cti.hub.publish_dtmf(report);
                }
            }
        }
    });
    context.spawn("cti-events", move |_| {
        let cti = Arc::clone(&cti);
        async move { cti.hub.run().await }
    });
}
