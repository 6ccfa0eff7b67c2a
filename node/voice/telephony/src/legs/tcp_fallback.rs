//! Calls to TCP phones whose connection was lost in a failover, or closed by the phone. Many of them also listen at
//! their Contact address, so this node connects before it sends the INVITE, and fails the leg quickly if it cannot.

use std::time::Duration;

use strowger_model::call::{CallRow, Cause, Transport};
use strowger_model::ids::LegId;
use strowger_sip::transport::{Flow, Protocol};
use strowger_supervisor::task;
use tracing::debug;

use super::{LegEntry, NodeLegs, ended_event, report_event};

/// A phone that is listening accepts the connection within this time. The timeout is needed because firewalls drop the
/// SYN instead of rejecting it.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

impl NodeLegs {
    /// Sends the INVITE, first connecting to the phone if necessary, or reports the leg as ended.
    pub(super) fn invite_now(&self, call: &CallRow, leg: LegId) {
        let Some(flow) = self.listener_flow(call, leg) else {
            return self.send_invite(call, leg);
        };
        let new = || LegEntry::new(call.id, call.address, false).into();
        self.shared.legs.legs.lock().entry(leg).or_insert_with(new);
        let (this, call) = (self.clone(), call.clone());
        task::spawn(async move {
            let is_connected = this.try_connect(&flow).await;
            if !this.is_invite_pending(&call, leg) {
                return;
            }
            if is_connected {
                return this.send_invite(&call, leg);
            }
            debug!(%leg, phone = %flow.remote, "phone has no open connection and connecting to it failed");
            // The phone will reconnect, so this must not count as a missed call for its agent.
            report_event(&this.shared, leg, ended_event(Cause::FAILURE));
        });
    }

    /// The flow to a phone's listening address, if it registered over TCP and has no connection.
    pub(super) fn listener_flow(&self, call: &CallRow, leg: LegId) -> Option<Flow> {
        let flow = self.tcp_flow(call, leg)?;
        let is_alive = self.shared.endpoint()?.is_flow_alive(&flow);
        (!is_alive).then_some(flow)
    }

    /// The flow to a phone that registered over TCP and is called over TCP. It may already be connected, for example
    /// from an earlier call.
    pub(super) fn tcp_flow(&self, call: &CallRow, leg: LegId) -> Option<Flow> {
        let target = call.leg(leg)?.target.as_ref()?;
        if target.flow.as_ref()?.transport != Transport::Tcp {
            return None;
        }
        let (_, flow) = self.invite_route(call, leg, target).ok()?;
        (flow.protocol == Protocol::Tcp).then_some(flow)
    }

    /// Connects to a phone. Returns false on failure or timeout.
    pub(super) async fn try_connect(&self, flow: &Flow) -> bool {
        let Some(endpoint) = self.shared.endpoint() else {
            return false;
        };
        let connected = tokio::time::timeout(CONNECT_TIMEOUT, endpoint.connect(flow)).await;
        connected.unwrap_or(false)
    }
}
