//! Relays SIP messages between nodes. A received message for a leg goes to the leg's owner. A message that must be sent
//! from another node's address goes to the holder of that address, as does a new call that arrived just before its
//! address moved.
//!
//! Forwarding is unacknowledged, like a datagram: SIP retransmits what is lost. A message is forwarded at most once.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use strowger_model::call::LegRow;
use strowger_model::call::dtmf_report::DtmfReport;
use strowger_model::encoding;
use strowger_model::ids::{LegId, NodeId};
use strowger_sip::endpoint::Endpoint;
use strowger_sip::ladder::TraceReplica;
use strowger_sip::token::LegToken;
use strowger_sip::transport::{Flow, Protocol};
use strowger_supervisor::task;
use tracing::debug;

use crate::Shared;
use crate::audio::quality::PeerQualityReport;

/// The first byte of every telephony message between nodes.
pub const TAG: u8 = b'S';

#[derive(Serialize, Deserialize)]
#[serde(rename = "Forward")]
pub enum PeerRelayMessage {
    /// A received message for one of the recipient's legs.
    #[serde(rename = "TakeIn")]
    Deliver {
        token: LegToken,
        flow: Flow,
        /// The message as received.
        raw: Vec<u8>,
    },
    /// A message to send from an address that the recipient holds.
    Send {
        flow: Flow,
        bytes: Vec<u8>,
    },
    /// The INVITE of a new call, received on an address that the recipient now holds.
    Admit {
        flow: Flow,
        /// The message as received.
        raw: Vec<u8>,
    },
    /// Audio quality of the sender's legs.
    #[serde(rename = "Sound")]
    Quality {
        legs: Vec<PeerQualityReport>,
    },
    /// SIP messages of the node `origin`, to keep as a replica of its trace.
    Trace {
        origin: u64,
        messages: Vec<TraceReplica>,
    },
    Dtmf(DtmfReport),
}

pub fn leg_of(token: LegToken) -> LegId {
    LegId::from_parts(token.index, token.n)
}

/// How many times to poll for a leg that this node does not know yet.
const UNKNOWN_LEG_POLLS: u32 = 20;
/// How many times to poll for a leg that is being resumed (on reliable transports only), or for an address that is
/// being bound.
const MAX_POLLS: u32 = 500;
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Forwards a message for a non-local leg to the node that owns the call.
///
/// If this node owns the leg but does not have it yet, the message is held. That happens when a fast peer responds
/// before this node has applied the call's log entry, or sends a request before this node has resumed a failed owner's
/// leg. Only messages with this cluster's tokens are held.
pub fn forward_to_owner(shared: &Arc<Shared>, token: LegToken, raw: &[u8], flow: Flow) -> bool {
    let leg = leg_of(token);
    let raw = raw.to_vec();
    match owner_of(shared, leg) {
        Some(owner) if owner != shared.node => {
            return send(shared, owner, &PeerRelayMessage::Deliver { token, flow, raw });
        }
        // The leg's log entry is applied and no call has the leg, so there is nothing to wait for.
        None if token.index <= shared.state.read().meta.index => return false,
        // The leg is being resumed here, or this node has not applied its call yet.
        Some(_) | None => {}
    }
    task::spawn(wait_for_leg(Arc::clone(shared), token, (flow, raw), true));
    true
}

/// Delivers a message as soon as its leg exists here, since a reliable transport would never retransmit it. With
/// `may_forward`, it is forwarded if another node owns the leg by then.
async fn wait_for_leg(shared: Arc<Shared>, token: LegToken, (flow, raw): (Flow, Vec<u8>), may_forward: bool) {
    let Some(endpoint) = shared.endpoint() else {
        return;
    };
    let leg = leg_of(token);
    // A phone often responds before this node has applied the call's log entry.
    let applied = shared.cluster.wait_applied(token.index);
    let _ = tokio::time::timeout(POLL_INTERVAL * UNKNOWN_LEG_POLLS, applied).await;
    for attempt in 1..=MAX_POLLS {
        if endpoint.leg(token).is_some() {
            break;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
        match owner_of(&shared, leg) {
            Some(owner) if owner != shared.node && may_forward => {
                send(&shared, owner, &PeerRelayMessage::Deliver { token, flow, raw });
                return;
            }
            Some(_) | None if attempt < UNKNOWN_LEG_POLLS => {}
            // Resuming thousands of legs takes time, and no phone may get a 481 meanwhile. UDP messages can be dropped,
            // since they are retransmitted.
            Some(_) if is_live(&shared, leg) => {
                if flow.protocol == Protocol::Udp {
                    return;
                }
            }
            Some(_) | None => break,
        }
    }
    // If the leg exists nowhere, the endpoint rejects the request.
    endpoint.inject(&raw, flow);
}

/// Admits a new call as soon as this node holds and has bound its address. The sender may learn of the move before this
/// node does.
async fn admit_when_held(shared: Arc<Shared>, endpoint: Endpoint, flow: Flow, raw: Vec<u8>) {
    let address = flow.local.ip();
    for _ in 0..MAX_POLLS {
        if shared.held_epoch(address).is_some() && endpoint.bound_for(address).is_some() {
            break;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    endpoint.inject(&raw, flow);
}

/// True while this node has taken over the call with this Call-ID and has not resumed the
/// caller's leg yet.
pub fn is_failover_pending(shared: &Shared, call_id: &str) -> bool {
    let caller = {
        let state = shared.state.read();
        // This runs for every new call, so only calls that have moved are searched.
        let mut moved = state.moved_calls();
        let call = moved.find(|call| {
            let mut caller = call.caller().into_iter();
            call.owner == shared.node && caller.any(|leg| leg.is_live() && leg.sip_call_id == call_id)
        });
        call.and_then(|call| call.caller()).map(|leg| leg.id)
    };
    let has_sip_leg = |leg| shared.legs.with_entry(leg, |entry| entry.sip.is_some());
    caller.is_some_and(|leg| has_sip_leg(leg) != Some(true))
}

/// True if this node is certain that the leg's call has ended.
pub fn is_call_ended(shared: &Shared, token: LegToken) -> bool {
    // A missing leg proves nothing if its log entry is not applied yet, or if the state may be stale for lack of a
    // lease.
    token.index <= shared.state.read().meta.index && !is_live(shared, leg_of(token)) && shared.cluster.lease_valid()
}

/// True while the leg belongs to a call and has not ended. A leg that was only ringing when its node failed has ended,
/// whatever its phone sends afterwards.
fn is_live(shared: &Shared, leg: LegId) -> bool {
    let state = shared.state.read();
    let mut calls = state.calls.values();
    calls.any(|call| call.leg(leg).is_some_and(LegRow::is_live))
}

fn owner_of(shared: &Shared, leg: LegId) -> Option<NodeId> {
    let state = shared.state.read();
    state.call_of_leg(leg).map(|call| call.owner)
}

/// Forwards a message to the node that holds its source address. If no node holds it any more, as after a node failure
/// with `takeover = "reinvite"`, it is sent from one of this node's addresses, which a peer that is not behind NAT
/// still accepts.
pub fn forward_to_holder(shared: &Shared, flow: Flow, bytes: Bytes) -> bool {
    let holder = shared.state.read().holder(flow.local.ip());
    match holder {
        Some(holder) if holder != shared.node => {
            send(shared, holder, &PeerRelayMessage::Send { flow, bytes: bytes.to_vec() })
        }
        None if flow.protocol == Protocol::Udp => shared.endpoint().is_some_and(|endpoint| {
            let mut bound = endpoint.bound_addresses().into_iter();
            let source =
                bound.find(|source| source.is_ipv4() == flow.remote.is_ipv4() && !shared.fallbacks.contains(*source));
            source.is_some_and(|source| {
                let local = SocketAddr::new(shared.address_facing(source, &flow), flow.local.port());
                endpoint.send_raw(&Flow { local, ..flow }, &bytes)
            })
        }),
        Some(_) | None => false,
    }
}

/// Forwards a new call to the current holder of its address, which admits it as if received directly but never forwards
/// it again. False if no other node is known to hold the address.
pub fn forward_to_new_holder(shared: &Shared, flow: Flow, raw: &[u8]) -> bool {
    let holder = shared.state.read().holder(flow.local.ip());
    let raw = raw.to_vec();
    let other = holder.filter(|holder| *holder != shared.node);
    other.is_some_and(|holder| send(shared, holder, &PeerRelayMessage::Admit { flow, raw }))
}

pub(crate) fn send(shared: &Shared, to: NodeId, message: &PeerRelayMessage) -> bool {
    let mut body = vec![TAG];
    encoding::encode_into(message, &mut body);
    match shared.cluster.send(to.0, body) {
        Ok(()) => true,
        Err(reason) => {
            debug!(node = %to, %reason, "cannot forward SIP message");
            false
        }
    }
}

/// Handles a message from another node. False if it is not a telephony message.
pub fn handle_peer_message(shared: &Arc<Shared>, body: &[u8]) -> bool {
    let Some((&TAG, body)) = body.split_first() else {
        return false;
    };
    let Some(endpoint) = shared.endpoint() else {
        return true;
    };
    match encoding::decode(body) {
        // A leg that has moved here may not be resumed yet.
        Ok(PeerRelayMessage::Deliver { token, flow, raw }) if endpoint.leg(token).is_none() => {
            // Never forwarded again: two nodes that disagree about the owner would bounce it between them.
            task::spawn(wait_for_leg(Arc::clone(shared), token, (flow, raw), false));
        }
        Ok(PeerRelayMessage::Deliver { flow, raw, .. }) => endpoint.inject(&raw, flow),
        Ok(PeerRelayMessage::Admit { flow, raw }) => {
            task::spawn(admit_when_held(Arc::clone(shared), endpoint.clone(), flow, raw));
        }
        Ok(PeerRelayMessage::Send { flow, bytes }) => {
            if !endpoint.send_raw(&flow, &Bytes::from(bytes)) {
                debug!(local = %flow.local, "cannot send from an address this node does not hold");
            }
        }
        Ok(PeerRelayMessage::Quality { legs }) => shared.quality.merge_peer_reports(legs, Instant::now()),
        Ok(PeerRelayMessage::Trace { origin, messages }) => endpoint.store_trace_replicas(origin, messages),
        Ok(PeerRelayMessage::Dtmf(report)) => drop(shared.dtmf_reports.0.send(report)),
        Err(reason) => debug!(%reason, "cannot decode forwarded SIP message"),
    }
    true
}
