//! Calls to phones over plain TCP that have no connection: it was lost with its node, or they have closed it.
//! Many of them also listen, at the address in their Contact. So this node connects to them before it sends
//! the INVITE. If that fails, the caller knows soon.

use std::time::Duration;

use strowger_model::call::{CallRow, Cause, Transport};
use strowger_model::ids::LegId;
use strowger_sip::transport::{Flow, Protocol};
use strowger_supervisor::task;
use tracing::debug;

use super::{LegEntry, NodeLegs, ended, report_event};

/// A phone that listens has taken the connection by then. Firewalls do not refuse one, they say nothing.
const CONNECTED_WITHIN: Duration = Duration::from_secs(1);

impl NodeLegs {
    /// Sends the INVITE, or reports that it is not possible. A phone without a connection is connected to
    /// first.
    pub(super) fn invite_now(&self, call: &CallRow, leg: LegId) {
        let Some(flow) = self.listener_flow(call, leg) else {
            return self.send_invite(call, leg);
        };
        let new = || LegEntry::new(call.id, call.address, false).into();
        self.shared.legs.legs.lock().entry(leg).or_insert_with(new);
        let (own, call) = (self.clone(), call.clone());
        task::spawn(async move {
            let is_connected = own.try_connect(&flow).await;
            if !own.is_invite_pending(&call, leg) {
                return;
            }
            if is_connected {
                return own.send_invite(&call, leg);
            }
            debug!(%leg, phone = %flow.remote, "phone has no open connection and does not accept one");
            // It comes back by itself, and its agent has missed nothing.
            report_event(&own.shared, leg, ended(Cause::FAILURE));
        });
    }

    /// The place where the phone of a leg may listen, if it registered over TCP and has no connection.
    pub(super) fn listener_flow(&self, call: &CallRow, leg: LegId) -> Option<Flow> {
        let flow = self.tcp_flow(call, leg)?;
        let stands = self.shared.endpoint()?.is_flow_alive(&flow);
        (!stands).then_some(flow)
    }

    /// The way to the phone of a leg, if it registered over TCP and is called so. There may be a connection
    /// already, such as one that this node has made for an earlier call.
    pub(super) fn tcp_flow(&self, call: &CallRow, leg: LegId) -> Option<Flow> {
        let target = call.leg(leg)?.target.as_ref()?;
        if target.flow.as_ref()?.transport != Transport::Tcp {
            return None;
        }
        let (_, flow) = self.invite_route(call, leg, target).ok()?;
        (flow.protocol == Protocol::Tcp).then_some(flow)
    }

    /// Connects to a phone that may listen there; false if it does not.
    pub(super) async fn try_connect(&self, flow: &Flow) -> bool {
        let Some(endpoint) = self.shared.endpoint() else {
            return false;
        };
        let connected = tokio::time::timeout(CONNECTED_WITHIN, endpoint.connect(flow)).await;
        connected.unwrap_or(false)
    }
}
