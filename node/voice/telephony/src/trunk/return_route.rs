//! Detects inbound calls from a carrier to which this host has no return route. The node is up and holds its addresses,
//! but its responses are never sent, so every call times out.
//!
//! Only hosts that have sent a trunk call are checked, so that a guest cannot raise the alarm.

use std::collections::BTreeSet;
use std::io;
use std::net::{IpAddr, UdpSocket};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use strowger_cluster::ticker;
use strowger_model::call::Caller;
use strowger_platform::operator_error::code;
use strowger_sip::transport::Flow;

use crate::Shared;

const CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// Maximum routes pending a check. Others are checked after a later call.
const ROUTES_MAX: usize = 64;
/// An arbitrary destination port. The check only connects a UDP socket, and sends nothing.
const PORT: u16 = 5_060;

/// The route from one of our addresses to the host of a carrier.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Route {
    from: IpAddr,
    to: IpAddr,
}

impl Route {
    /// The kernel's error for this route. `None` if the route exists, or the source address has left this host.
    fn error(self) -> Option<io::Error> {
        let socket = UdpSocket::bind((self.from, 0)).ok()?;
        socket.connect((self.to, PORT)).err()
    }

    fn key(self) -> String {
        format!("{} to {}", self.from, self.to)
    }
}

/// The routes that recent calls needed, and those found to be missing.
#[derive(Default)]
pub struct RouteMonitor(Mutex<BTreeSet<Route>>, tokio::sync::Notify);

impl RouteMonitor {
    /// Queues a check of the return route for a trunk call.
    pub(crate) fn record_call(&self, caller: &Caller, flow: &Flow) {
        if caller.trunk.is_none() {
            return;
        }
        let mut routes = self.0.lock();
        if routes.len() < ROUTES_MAX {
            let (from, to) = (flow.local.ip(), flow.remote.ip());
            routes.insert(Route { from, to });
            self.1.notify_one();
        }
    }
}

pub async fn run(shared: Arc<Shared>) {
    loop {
        if shared.routes.0.lock().is_empty() {
            shared.routes.1.notified().await;
        }
        tokio::time::sleep_until(ticker::aligned_deadline(CHECK_INTERVAL)).await;
        let (routes, node) = (shared.routes.0.lock().clone(), shared.node);
        for route in routes {
            let Some(reason) = route.error() else {
                shared.routes.0.lock().remove(&route);
                shared.alarms.clear(code::NO_ROUTE, &route.key());
                continue;
            };
            let Route { from, to } = route;
            shared.alarms.critical(
                code::NO_ROUTE,
                route.key(),
                format!("calls from {to} to {from} cannot be answered: this host has no return route ({reason})"),
                format!("fix the route (`ip route get {to}`); meanwhile, run `strowger node drain {node}`"),
            );
        }
    }
}
