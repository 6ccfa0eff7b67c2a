//! SIP messages between nodes: a message for a leg that another node owns goes to that node,
//! a message that must leave from an address held by another node goes to the holder, and so does
//! a new call that came just before the address moved.
//!
//! Forwarding is unconfirmed, like a datagram: SIP repeats what is lost. A message is forwarded
//! once only.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use strowger_model::call::LegRow;
use strowger_model::encoding;
use strowger_model::ids::{LegId, NodeId};
use strowger_sip::endpoint::Endpoint;
use strowger_sip::token::LegToken;
use strowger_sip::transport::{Flow, Protocol};
use strowger_supervisor::task;
use tracing::debug;

use crate::Shared;
use crate::audio::quality::PeerQualityReport;

/// First byte of every message of telephony between nodes.
pub const MARK: u8 = b'S';

#[derive(Serialize, Deserialize)]
#[serde(rename = "Forward")]
pub enum PeerRelayMessage {
    /// Take this message in for one of your legs.
    TakeIn {
        token: LegToken,
        flow: Flow,
        /// The message as received.
        raw: Vec<u8>,
    },
    /// Send this message from an address that you hold.
    Send { flow: Flow, bytes: Vec<u8> },
    /// Take in the INVITE of a new call: it came to an address that you hold now.
    Admit {
        flow: Flow,
        /// The message as received.
        raw: Vec<u8>,
    },
    /// So sound these legs of mine.
    Sound { legs: Vec<PeerQualityReport> },
}

pub fn leg_of(token: LegToken) -> LegId {
    LegId::from_parts(token.index, token.n)
}

/// How often a leg is looked for that this node does not know yet, and the pause in between.
const LOOKS: u32 = 20;
/// The same for a leg that is being resumed, if the sender uses a connection, and for an address
/// that is being bound.
const LOOKS_MAX: u32 = 500;
const LOOK_AGAIN: Duration = Duration::from_millis(10);

/// Forwards a message for a leg that is not here to the node that owns the call.
///
/// If this node owns the leg but does not have it yet, the message waits. That happens when a
/// quick peer answers before this node has applied the call's entry, or sends a request before
/// this node has resumed the leg of a dead owner. Only messages with tokens of this cluster can
/// wait.
pub fn forward_to_owner(shared: &Arc<Shared>, token: LegToken, raw: &[u8], flow: Flow) -> bool {
    let leg = leg_of(token);
    let raw = raw.to_vec();
    match owner_of(shared, leg) {
        Some(owner) if owner != shared.node => {
            return send(shared, owner, &PeerRelayMessage::TakeIn { token, flow, raw });
        }
        None if token.index <= shared.state.read().meta.index => return false,
        // The leg is being resumed here, or this node has not applied its call yet.
        Some(_) | None => {}
    }
    task::spawn(wait_for_leg(Arc::clone(shared), token, (flow, raw), true));
    true
}

/// Takes a message in as soon as its leg is here. On a connection the message would never be
/// repeated. With `may_forward`, it goes to another node if that one owns the leg by then.
async fn wait_for_leg(shared: Arc<Shared>, token: LegToken, (flow, raw): (Flow, Vec<u8>), may_forward: bool) {
    let Some(endpoint) = shared.endpoint() else {
        return;
    };
    let leg = leg_of(token);
    // A phone often answers before this node has learned that it is called.
    let applied = shared.cluster.wait_applied(token.index);
    let _ = tokio::time::timeout(LOOK_AGAIN * LOOKS, applied).await;
    for look in 1..=LOOKS_MAX {
        if endpoint.leg(token).is_some() {
            break;
        }
        tokio::time::sleep(LOOK_AGAIN).await;
        match owner_of(&shared, leg) {
            Some(owner) if owner != shared.node && may_forward => {
                send(&shared, owner, &PeerRelayMessage::TakeIn { token, flow, raw });
                return;
            }
            Some(_) | None if look < LOOKS => {}
            // Resuming thousands of legs takes time. Until then no phone may be told that its
            // call is unknown. A datagram needs no waiting: it is repeated.
            Some(_) if is_live(&shared, leg) => {
                if flow.protocol == Protocol::Udp {
                    return;
                }
            }
            Some(_) | None => break,
        }
    }
    // The endpoint answers a request for a leg that does not exist anywhere.
    endpoint.inject(&raw, flow);
}

/// Takes in a new call as soon as this node has the call's address and can answer from it. The
/// sender may know earlier that it moved here.
async fn admit_when_held(shared: Arc<Shared>, endpoint: Endpoint, flow: Flow, raw: Vec<u8>) {
    let address = flow.local.ip();
    for _ in 0..LOOKS_MAX {
        if shared.held_epoch(address).is_some() && endpoint.bound_for(address).is_some() {
            break;
        }
        tokio::time::sleep(LOOK_AGAIN).await;
    }
    endpoint.inject(&raw, flow);
}

/// True while this node has taken over the call with this Call-ID and has not resumed the
/// caller's leg yet.
pub fn is_failover_pending(shared: &Shared, call_id: &str) -> bool {
    let caller = {
        let state = shared.state.read();
        // Every new call asks, so that only calls that have moved are looked at.
        let mut moved = state.moved_calls();
        let call = moved.find(|call| {
            let mut caller = call.caller().into_iter();
            call.owner == shared.node && caller.any(|leg| leg.is_live() && leg.sip_call_id == call_id)
        });
        call.and_then(|call| call.caller()).map(|leg| leg.id)
    };
    let signals = |leg| shared.legs.with_entry(leg, |entry| entry.sip.is_some());
    caller.is_some_and(|leg| signals(leg) != Some(true))
}

/// True when the call of this leg is certainly over, as far as this node knows.
pub fn is_call_ended(shared: &Shared, token: LegToken) -> bool {
    token.index <= shared.state.read().meta.index && !is_live(shared, leg_of(token)) && shared.cluster.lease_valid()
}

/// True while a call has this leg and the leg has not ended. A leg that was only ringing when
/// its node died has ended, whatever its phone sends afterwards.
fn is_live(shared: &Shared, leg: LegId) -> bool {
    let state = shared.state.read();
    let mut calls = state.calls.values();
    calls.any(|call| call.leg(leg).is_some_and(LegRow::is_live))
}

fn owner_of(shared: &Shared, leg: LegId) -> Option<NodeId> {
    let state = shared.state.read();
    state.call_of_leg(leg).map(|call| call.owner)
}

/// Forwards bytes to the node that holds the address from which they must be sent. If no node
/// holds it any more, as after a death with `takeover = "reinvite"`, they leave from an address of
/// this node: a peer that is not behind a NAT takes them all the same.
pub fn forward_to_holder(shared: &Shared, flow: Flow, bytes: Bytes) -> bool {
    let holder = shared.state.read().holder(flow.local.ip());
    match holder {
        Some(holder) if holder != shared.node => {
            send(shared, holder, &PeerRelayMessage::Send { flow, bytes: bytes.to_vec() })
        }
        None if flow.protocol == Protocol::Udp => shared.endpoint().is_some_and(|endpoint| {
            let mut own = endpoint.bound_addresses().into_iter();
            let own = own.find(|own| own.is_ipv4() == flow.remote.is_ipv4() && !shared.fallbacks.contains(*own));
            own.is_some_and(|own| {
                let local = SocketAddr::new(shared.address_facing(own, &flow), flow.local.port());
                endpoint.send_raw(&Flow { local, ..flow }, &bytes)
            })
        }),
        Some(_) | None => false,
    }
}

/// Forwards a new call to the node that holds its address now; there it is admitted as if it had
/// come there at once, but not forwarded again. False when no other node is known to hold the
/// address.
pub fn forward_to_new_holder(shared: &Shared, flow: Flow, raw: &[u8]) -> bool {
    let holder = shared.state.read().holder(flow.local.ip());
    let raw = raw.to_vec();
    let other = holder.filter(|holder| *holder != shared.node);
    other.is_some_and(|holder| send(shared, holder, &PeerRelayMessage::Admit { flow, raw }))
}

pub(crate) fn send(shared: &Shared, to: NodeId, forward: &PeerRelayMessage) -> bool {
    let mut body = vec![MARK];
    encoding::encode_into(forward, &mut body);
    match shared.cluster.send(to.0, body) {
        Ok(()) => true,
        Err(why) => {
            debug!(node = %to, %why, "cannot forward SIP message");
            false
        }
    }
}

/// Takes in a message from another node. False when it is not a telephony message.
pub fn handle_peer_message(shared: &Arc<Shared>, body: &[u8]) -> bool {
    let Some((&MARK, body)) = body.split_first() else {
        return false;
    };
    let Some(endpoint) = shared.endpoint() else {
        return true;
    };
    match encoding::decode(body) {
        // A leg that has moved here may not be resumed yet.
        Ok(PeerRelayMessage::TakeIn { token, flow, raw }) if endpoint.leg(token).is_none() => {
            task::spawn(wait_for_leg(Arc::clone(shared), token, (flow, raw), false));
        }
        Ok(PeerRelayMessage::TakeIn { flow, raw, .. }) => endpoint.inject(&raw, flow),
        Ok(PeerRelayMessage::Admit { flow, raw }) => {
            task::spawn(admit_when_held(Arc::clone(shared), endpoint.clone(), flow, raw));
        }
        Ok(PeerRelayMessage::Send { flow, bytes }) => {
            if !endpoint.send_raw(&flow, &Bytes::from(bytes)) {
                debug!(local = %flow.local, "cannot send from an address this node does not hold");
            }
        }
        Ok(PeerRelayMessage::Sound { legs }) => shared.quality.merge_peer_reports(legs, Instant::now()),
        Err(why) => debug!(%why, "cannot decode forwarded SIP message"),
    }
    true
}
