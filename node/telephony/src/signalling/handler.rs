//! The SIP endpoint calls these functions on its receiving tasks: anything that may wait is
//! spawned.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use bytes::Bytes;
use strowger_sip::credentials::Credentials;
use strowger_sip::endpoint::{Handler, IncomingInvite, IncomingRequest, Ways};
use strowger_sip::message::{Method, Request, Uri};
use strowger_sip::token::LegToken;
use strowger_sip::transport::{Flow, Room, Server, TlsClient};

use super::admission;
use crate::Shared;
use crate::failover::{orphaned_legs, peer_relay};
use crate::presence::subscriptions;
use crate::registrar::{self, bindings};
use crate::survivability::Survivor;
use crate::trunk::{missing_ack, tls};

/// The daemon's side of the endpoint.
pub struct SipHandler {
    shared: Arc<Shared>,
}

impl SipHandler {
    /// A handler for this node.
    pub fn new(shared: Arc<Shared>) -> Self {
        Self { shared }
    }

    fn of(&self, token: LegToken) -> &Arc<Shared> {
        self.shared.carrier_of(peer_relay::leg_of(token))
    }
}

impl Handler for SipHandler {
    fn on_request(&self, request: IncomingRequest) {
        let shared = Arc::clone(&self.shared);
        match request.request().method {
            Method::Register => registrar::serve(shared, request),
            Method::Subscribe => {
                tokio::spawn(subscriptions::serve(shared, request));
            }
            _ => {
                let response = request.response(405);
                request.respond(&response);
            }
        }
    }

    fn on_invite(&self, invite: IncomingInvite) {
        admission::admit(&self.shared, invite);
    }

    fn is_too_busy(&self, invite: &Request) -> bool {
        admission::is_too_busy(&self.shared, invite)
    }

    fn is_refused_in_flood(&self, to: &Uri, room: Room) -> bool {
        admission::is_refused_in_flood(&self.shared, to, room)
    }

    fn on_refusal_lost(&self, source: IpAddr) {
        missing_ack::refusal_lost(&self.shared, source);
    }

    fn on_unrouted(&self, token: LegToken, raw: &[u8], flow: Flow) -> bool {
        peer_relay::to_owner(self.of(token), token, raw, flow)
    }

    fn is_awaited(&self, call_id: &str) -> bool {
        peer_relay::is_awaited(&self.shared, call_id)
    }

    fn on_orphaned_leg(&self, token: LegToken) -> bool {
        peer_relay::is_over(self.of(token), token)
    }

    fn on_orphaned_leg_ended(&self, token: LegToken) {
        orphaned_legs::over(&self.shared, peer_relay::leg_of(token));
    }

    fn credentials(&self, token: LegToken) -> Option<Credentials> {
        orphaned_legs::credentials(self.of(token), peer_relay::leg_of(token))
    }

    fn ways_to(&self, token: LegToken) -> Option<Ways> {
        bindings::to_phone(self.of(token), peer_relay::leg_of(token))
    }

    fn server_at(&self, remote: SocketAddr) -> Option<Server> {
        tls::server_at(&self.shared, remote)
    }

    fn clients_at(&self, remote: SocketAddr) -> Vec<TlsClient> {
        tls::clients_at(&self.shared, remote)
    }

    fn server_proved(&self, remote: SocketAddr, outcome: Result<(), String>) {
        tls::server_proved(&self.shared, remote, outcome);
    }

    fn admits_origin(&self, origin: &str) -> bool {
        tls::admits_origin(&self.shared, origin)
    }

    fn send_via(&self, flow: Flow, bytes: Bytes) -> bool {
        // Without quorum the holder is unreachable. In the private state the address has none.
        let is_cut_off = !self.shared.cluster.lease_valid();
        let survivor = self
            .shared
            .survivor()
            .filter(|survivor| is_cut_off && survivor.is_seeded());
        peer_relay::to_holder(
            survivor.map_or(&self.shared, |survivor| &**survivor.telephony()),
            flow,
            bytes,
        )
    }

    fn sends_without_lease(&self, leg: Option<LegToken>) -> bool {
        match leg {
            Some(token) => self.of(token).is_local,
            None => self.shared.survivor().is_some_and(Survivor::is_seeded),
        }
    }
}
