//! The daemon's side of the endpoint: the trait [`Handler`], and the requests handed to it.

use super::{EndpointCore, StartError, tagged_response};
use crate::credentials::Credentials;
use crate::leg::{Leg, LegMachine, LegSink};
use crate::limits;
use crate::message::{HeaderName, Request, Response, Uri, response_to};
use crate::token::LegToken;
use crate::transaction::TransactionKey;
use crate::transport::{FloodBudget, Flow, TlsClient, TlsServer};
use bytes::Bytes;
use parking_lot::Mutex;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

/// Seconds after which somebody who was refused for now may try again: by chance, so that not all come back at
/// once.
#[must_use]
pub fn retry_after() -> String {
    (1 + rand::random::<u32>() % 4).to_string()
}

/// Returns the present flows to one phone, the most likely first.
pub type FlowResolver = Arc<dyn Fn() -> Vec<Flow> + Send + Sync>;

/// Implemented by the daemon. Every method is called on a receiving task, so it must not block.
/// `send_via` is called under locks and must only pass the bytes on.
pub trait Handler: Send + Sync + 'static {
    /// A REGISTER, or a SUBSCRIBE within or outside its dialog.
    fn on_request(&self, request: IncomingRequest);

    /// A new call.
    fn on_invite(&self, invite: IncomingInvite);

    /// True if this new call is to be refused with 503 before anything is done for it. Asked for each INVITE
    /// that has not come before, so it must be quick.
    fn is_too_busy(&self, _invite: &Request) -> bool {
        false
    }

    /// The same for a new call to this Request-URI, without a password, at a socket where more comes than this node
    /// can handle.
    fn should_shed(&self, _to: &Uri, room: FloodBudget) -> bool {
        room == FloodBudget::UsedUp
    }

    /// Nobody at this address has acknowledged our refusal of an INVITE over UDP, which was repeated for 64 · T1.
    fn on_rejection_ack_timeout(&self, _source: IpAddr) {}

    /// A message for a leg that is not on this node. Returns true when the message was (or will
    /// be) passed to the leg's owner, which reads it with `Endpoint::inject`. After false a
    /// request is answered with 481.
    fn on_unrouted(&self, _token: LegToken, _raw: &[u8], _flow: Flow) -> bool {
        false
    }

    /// True while this node is about to take over the call with this Call-ID from another node.
    /// The caller's INVITE or CANCEL is then not a new one: the endpoint ignores it, and the
    /// retransmission a moment later finds its transaction.
    fn is_failover_pending(&self, _call_id: &str) -> bool {
        false
    }

    /// A final answer to an INVITE, or a BYE, came for a leg that is not on this node, and
    /// `on_unrouted` did not pass it on. Return true only if the call is certainly over in the whole
    /// cluster: then the endpoint acknowledges the answer and ends the dialog it began, or accepts
    /// the BYE.
    fn on_orphaned_leg(&self, _token: LegToken) -> bool {
        false
    }

    /// The far end of an orphaned leg knows now that the call is over.
    fn on_orphaned_leg_ended(&self, _token: LegToken) {}

    /// The credentials for the far end of a leg that is not on any node. Asked for only when the far
    /// end has challenged a BYE.
    fn credentials(&self, _token: LegToken) -> Option<Credentials> {
        None
    }

    /// The flows to the registered phone at the far end of a leg, for use when the connection of
    /// its dialog is closed. `None` if the far end does not register. Called under locks.
    fn flow_resolver(&self, _token: LegToken) -> Option<FlowResolver> {
        None
    }

    /// True if the peer of a leg has authenticated, so that its address is not its identity and may change mid-call.
    /// Called without locks.
    fn may_roam(&self, _token: LegToken) -> bool {
        false
    }

    /// Sends bytes from an address that is not bound on this node. Returns true when they were
    /// (or will be) passed to the node that holds the address, which uses `Endpoint::send_raw`.
    fn send_via(&self, _flow: Flow, _bytes: Bytes) -> bool {
        false
    }

    /// The server to which we may connect over TLS at this address, and how it proves who it is. `None`
    /// for a phone: it has to connect to us.
    fn tls_server_at(&self, _remote: SocketAddr) -> Option<TlsServer> {
        None
    }

    /// The far ends at this address that have to prove who they are when they connect to us over TLS. Others at that
    /// address can connect without a proof: see `Endpoint::is_peer_verified`.
    fn tls_clients_at(&self, _remote: SocketAddr) -> Vec<TlsClient> {
        Vec::new()
    }

    /// The server at this address has proved who it is, or the TLS handshake failed. Then
    /// nothing was sent to it.
    fn on_tls_handshake(&self, _remote: SocketAddr, _outcome: Result<(), String>) {}

    /// True if browsers may connect from pages of this origin, such as `https://crm.example` (RFC 6454).
    /// They must still log in.
    fn allows_origin(&self, _origin: &str) -> bool {
        false
    }

    /// True if messages of this leg go out although the endpoint is quiet. `None` stands for registrations,
    /// and for responses to requests outside dialogs.
    fn sends_without_lease(&self, _leg: Option<LegToken>) -> bool {
        false
    }
}

/// A request that waits for its answer. If it is dropped without one, it is answered with 500,
/// because a server transaction without an answer would stay for ever.
pub struct IncomingRequest {
    pub(super) core: Arc<EndpointCore>,
    pub(super) key: TransactionKey,
    pub(super) request: Arc<Request>,
    pub(super) flow: Flow,
    pub(super) settled: bool,
}

impl std::fmt::Debug for IncomingRequest {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("IncomingRequest").field(&self.request.method).finish()
    }
}

impl IncomingRequest {
    #[must_use]
    pub fn request(&self) -> &Request {
        &self.request
    }

    /// The peer it came from, and the address of ours it came to.
    #[must_use]
    pub fn flow(&self) -> Flow {
        self.flow
    }

    /// A response with all required headers, To tag included.
    #[must_use]
    pub fn response(&self, status: u16) -> Response {
        final_response(&self.core, &self.request, status)
    }

    /// Our Contact for the peer.
    #[must_use]
    pub fn contact(&self) -> String {
        self.core.contact(&self.flow, &self.request.uri.scheme)
    }

    /// Sends the final response.
    pub fn respond(mut self, response: &Response) {
        self.settled = true;
        self.core.respond(&self.key, response);
    }
}

/// A new INVITE that has no leg yet. If it is dropped without an answer, it is answered with 500.
pub struct IncomingInvite {
    pub(super) core: Arc<EndpointCore>,
    pub(super) key: TransactionKey,
    pub(super) request: Arc<Request>,
    pub(super) flow: Flow,
    /// Another node received it.
    pub(super) injected: bool,
    pub(super) settled: bool,
}

impl std::fmt::Debug for IncomingInvite {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("IncomingInvite").field(&self.request.headers.call_id()).finish()
    }
}

impl IncomingInvite {
    #[must_use]
    pub fn request(&self) -> &Request {
        &self.request
    }

    /// The peer it came from, and the address of ours it came to.
    #[must_use]
    pub fn flow(&self) -> Flow {
        self.flow
    }

    /// True if another node received it and passed it on with `Endpoint::inject`.
    #[must_use]
    pub fn is_injected(&self) -> bool {
        self.injected
    }

    #[must_use]
    pub fn is_cancelled(&self) -> bool {
        self.core.table.is_cancelled(&self.key)
    }

    #[must_use]
    pub fn sdp(&self) -> Option<String> {
        self.request.sdp()
    }

    /// The request as bytes. They are kept in a checkpoint, so that another owner can rebuild the
    /// early dialog from them.
    #[must_use]
    pub fn raw(&self) -> Bytes {
        self.request.to_bytes()
    }

    pub fn trying(&self) {
        self.core.respond(&self.key, &response_to(&self.request, 100, "", None));
    }

    /// A response with all required headers, To tag included.
    #[must_use]
    pub fn response(&self, status: u16) -> Response {
        final_response(&self.core, &self.request, status)
    }

    /// Refuses the call before it has a leg (challenge, overload). The returned flag becomes true
    /// when the caller acknowledges the refusal; until then the caller may still be waiting for
    /// an answer.
    pub fn reject(mut self, response: &Response) -> Arc<AtomicBool> {
        self.settled = true;
        let known = self.core.table.rejection_ack_flag(&self.key);
        self.core.respond(&self.key, response);
        known
    }

    /// Refuses a call from an unknown source. The refusal is repeated only when the INVITE is, so
    /// that a datagram with a forged source causes one answer to the victim, not ten.
    pub fn reject_without_retransmit(self, response: &Response) {
        self.core.table.disable_retransmit(&self.key);
        self.reject(response);
    }

    /// Refuses a call, and keeps nothing of it: if the caller repeats the INVITE, that is a new one.
    pub fn reject_stateless(mut self, response: &Response) {
        self.settled = true;
        let bytes = response.to_bytes();
        self.core.table.respond_once(&*self.core, &self.key, &bytes);
    }

    /// Gives no answer at all, as if the INVITE had not arrived. A caller over UDP repeats it.
    pub fn discard(mut self) {
        self.settled = true;
        self.core.table.abandon(&self.key);
    }

    /// Makes a leg for the call. If the caller has cancelled meanwhile, the leg reports
    /// `Cancelled` at once.
    ///
    /// # Errors
    /// [`StartError`]; the INVITE was answered 503 where it could still be answered.
    pub fn accept(mut self, token: LegToken, sink: LegSink) -> Result<Leg, StartError> {
        self.settled = true;
        let core = &self.core;
        let (key, request) = (self.key.clone(), Arc::clone(&self.request));
        let machine = LegMachine::incoming(core, token, key, request, self.flow, sink);
        let cell = Arc::new(Mutex::new(machine));
        if let Err(error) = core.add_leg(token, Arc::clone(&cell)) {
            let busy = self.response(503);
            let busy = busy.with_header(HeaderName::RetryAfter, retry_after());
            core.respond(&self.key, &busy);
            return Err(error);
        }
        match core.table.attach_leg(&self.key, token) {
            None => {
                core.remove_leg(token);
                return Err(StartError::Gone);
            }
            Some(true) => cell.lock().on_cancel(core),
            Some(false) => core.transport.retain_flow(&self.flow, limits::CALL_FLOW_KEPT),
        }
        Ok(Leg { token, core: Arc::clone(core) })
    }
}

impl Drop for IncomingRequest {
    fn drop(&mut self) {
        if !self.settled {
            self.core.respond(&self.key, &self.response(500));
        }
    }
}

impl Drop for IncomingInvite {
    fn drop(&mut self) {
        if !self.settled {
            self.core.respond(&self.key, &self.response(500));
        }
    }
}

fn final_response(core: &EndpointCore, request: &Request, status: u16) -> Response {
    tagged_response(request, status).with_header(HeaderName::Server, &core.product)
}
