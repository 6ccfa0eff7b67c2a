//! The endpoint: ties together sockets, transactions and legs of one node.
//!
//! [`Endpoint::start`] makes one; service addresses are bound and unbound while it runs. Each
//! message is handled at once on the task that received it: transport → transaction → leg or
//! [`Handler`]. The endpoint itself answers everything that needs no decision (OPTIONS, malformed
//! messages, unknown methods or extensions, loops, unknown dialogs).

mod config;
mod flood;
mod handler;
mod orphaned;
mod receive;
mod revival;
mod wire;

pub use config::EndpointConfig;
pub use handler::{FlowResolver, Handler, IncomingInvite, IncomingRequest, retry_after};
pub(crate) use orphaned::OrphanBye;
pub use orphaned::OrphanedInvite;
pub use revival::RestoredInvite;

use crate::credentials::Credentials;
use crate::dialog::{Dialog, TrunkRouter, contact_of};
use crate::ladder::{Ladder, TracedMessage};
use crate::leg::{InviteSpec, Leg, LegCell, LegMachine, LegSink};
use crate::limits;
use crate::message::{HeaderName, Method, Request, Response, Scheme, format_host, response_to};
use crate::stats::Stats;
use crate::subscription::EventPackage;
use crate::timer::{Intervals, LegTimer, TimerEvent, Timers};
use crate::token::{BRANCH_COOKIE, LegToken, TokenKey};
use crate::trace::Tracer;
use crate::transaction::{
    Arrival, ClientOwner, SendClass, TransactionIo, TransactionKey, TransactionTable, TransactionTableFull, renumber,
};
use crate::transport::{
    BindError, BoundAddresses, Flow, Network, Peers, Ports, PublicAddress, SendStatus, SourceRestriction, Transport,
    TransportHandler, VacatedListeners,
};
use bytes::Bytes;
use parking_lot::{Mutex, RwLock};
use std::collections::HashMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::oneshot;

/// The extensions that we offer (RFC 3262, RFC 4028, RFC 3891).
pub(crate) const SUPPORTED: &str = "100rel, timer, replaces";

/// The value of our Allow header.
pub(crate) const ALLOW: &str = "INVITE, ACK, BYE, CANCEL, OPTIONS, INFO, UPDATE, PRACK, REFER, REGISTER, SUBSCRIBE";

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum StartError {
    #[error("too many legs")]
    TooManyLegs,
    /// The token names a leg that is here already.
    #[error("the leg already exists")]
    Exists,
    /// The INVITE was answered already, or has timed out.
    #[error("the INVITE transaction has ended")]
    Gone,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum RequestError {
    /// No final response in 64·T1.
    #[error("transaction timed out")]
    Timeout,
    #[error("too many transactions")]
    TooManyTransactions,
}

/// The signalling of one node; cheap to clone.
#[derive(Clone)]
pub struct Endpoint {
    core: Arc<EndpointCore>,
}

impl std::fmt::Debug for Endpoint {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Endpoint").field("bound", &self.bound_addresses()).finish()
    }
}

/// State shared by the endpoint, its legs and its transactions.
pub(crate) struct EndpointCore {
    me: Weak<EndpointCore>,
    pub(crate) transport: Arc<Transport>,
    lease: Mutex<wire::SendLease>,
    pub(crate) table: TransactionTable,
    timers: Timers,
    legs: Vec<Mutex<HashMap<LegToken, Arc<LegCell>>>>,
    leg_count: AtomicUsize,
    pub(crate) tokens: TokenKey,
    pub(crate) handler: Arc<dyn Handler>,
    pub(crate) intervals: Intervals,
    product: String,
    /// The 200 to a BYE waits until the end of the call is committed. That holds for a quiet node too: it
    /// may be about to die, or to lose its calls to another node.
    pub(crate) byes_wait: bool,
    /// The router in front of our addresses, if there is one.
    public: RwLock<Option<PublicAddress>>,
    tracer: Tracer,
    pub(crate) stats: Arc<Stats>,
    tasks: Mutex<Vec<tokio::task::JoinHandle<()>>>,
}

impl Endpoint {
    /// Starts an endpoint without addresses. Must be called within a tokio runtime.
    #[must_use]
    pub fn start(config: EndpointConfig, handler: Arc<dyn Handler>) -> Self {
        let stats = Arc::new(Stats::default());
        let core = Arc::new_cyclic(|me| EndpointCore {
            me: me.clone(),
            transport: Arc::new(Transport::new(
                config.rate,
                config.connections_max,
                config.certificate,
                Arc::clone(&stats),
            )),
            lease: Mutex::default(),
            table: TransactionTable::new(config.intervals),
            timers: Timers::default(),
            legs: (0..limits::SHARDS).map(|_| Mutex::default()).collect(),
            leg_count: AtomicUsize::new(0),
            tokens: TokenKey::new(&config.token_key),
            handler,
            intervals: config.intervals,
            product: config.product,
            byes_wait: config.byes_wait,
            public: RwLock::default(),
            tracer: Tracer::new(config.ladder_bytes, config.hep, &stats),
            stats,
            tasks: Mutex::default(),
        });
        let tasks = [
            strowger_supervisor::spawn("sip-timers", &core, run_timers),
            strowger_supervisor::spawn("sip-flows", &core, keep_flows),
        ];
        core.tasks.lock().extend(tasks);
        Self { core }
    }

    /// Serves a service address: UDP, and TCP when a port is given. Port 0 takes any.
    pub fn bind(&self, ip: IpAddr, udp_port: u16, tcp_port: Option<u16>) -> Result<BoundAddresses, BindError> {
        let ports = Ports { udp: udp_port, tcp: tcp_port, ..Ports::default() };
        self.bind_ports(ip, &ports)
    }

    /// The same over all protocols for which there is a port. If another program has the port for TLS or
    /// WebSocket, the address is served without it until it is free.
    pub fn bind_ports(&self, ip: IpAddr, ports: &Ports) -> Result<BoundAddresses, BindError> {
        let receiver: Arc<dyn TransportHandler> = Arc::clone(&self.core) as Arc<dyn TransportHandler>;
        self.core.transport.bind(&receiver, ip, ports)
    }

    /// Ports at our addresses at which nobody can connect, because another program has them.
    #[must_use]
    pub fn conflicting_ports(&self) -> Vec<SocketAddr> {
        self.core.transport.conflicting_ports()
    }

    /// Stops serving an address; its connections are closed when this returns. Until the result is dropped,
    /// phones that connect there get no answer, and are not refused. `None` if the address was not bound.
    pub async fn unbind(&self, ip: IpAddr) -> Option<VacatedListeners> {
        self.core.transport.unbind(ip).await
    }

    #[must_use]
    pub fn bound_addresses(&self) -> Vec<IpAddr> {
        self.core.transport.bound_addresses()
    }

    /// How long an address has been bound here; `None` when it is not.
    #[must_use]
    pub fn bound_for(&self, ip: IpAddr) -> Option<Duration> {
        self.core.transport.bound_for(ip)
    }

    /// Says that a phone is registered over this flow for the time `lasts`: it gets an allowance
    /// of its own, and its connection is kept open. Flows of calls are kept without this.
    pub fn retain_flow(&self, flow: &Flow, lasts: Duration) {
        self.core.transport.retain_flow(flow, lasts);
    }

    /// Replaces the trunks and fixed devices, that is, sources that are known without
    /// registering.
    pub fn set_peers(&self, peers: Peers) {
        self.core.transport.set_peers(peers);
    }

    /// Replaces the sources that are held back. Known flows and peers there go on.
    pub fn set_bans(&self, held: impl IntoIterator<Item = (Network, SourceRestriction)>) {
        self.core.transport.set_bans(held);
    }

    /// Says by which address far ends beyond a router know us; `None` if all reach our own
    /// addresses.
    pub fn set_public_address(&self, public: Option<PublicAddress>) {
        *self.core.public.write() = public;
    }

    #[must_use]
    pub fn public_address(&self) -> Option<PublicAddress> {
        self.core.public.read().clone()
    }

    /// An address of ours as the far end at `host` reaches it.
    #[must_use]
    pub fn advertised_address(&self, host: IpAddr, ours: SocketAddr) -> SocketAddr {
        self.core.seen_from(host, ours)
    }

    /// Makes the endpoint quiet, because this node lost its lease. It then sends only answers to
    /// BYE, 503 to requests that would start something new, and what [`Handler::sends_without_lease`] allows.
    pub fn set_quiet(&self, quiet: bool) {
        self.core.transport.set_quiet(quiet);
        if quiet {
            self.core.drop_held();
        }
    }

    pub fn is_quiet(&self) -> bool {
        self.core.transport.is_quiet()
    }

    /// True while a flow can be used. Except over UDP, that needs a connection to the peer.
    #[must_use]
    pub fn is_flow_alive(&self, flow: &Flow) -> bool {
        self.core.transport.is_flow_alive(flow)
    }

    /// Completes when the connection that a flow has now is closed; at once if it has none.
    pub fn closed(&self, flow: &Flow) -> impl Future<Output = ()> + Send + use<> {
        let open = self.core.transport.watch(flow);
        async move {
            if let Some(mut open) = open {
                // Nothing is ever sent, so this ends when the sender is dropped.
                let _ = open.changed().await;
            }
        }
    }

    /// True if the peer of this connection has proved with a certificate that it is the far end that
    /// `Handler::tls_clients_at` has given this name.
    #[must_use]
    pub fn is_peer_verified(&self, flow: &Flow, name: &str) -> bool {
        self.core.transport.is_peer_verified(flow, name)
    }

    /// Connects over plain TCP to a far end that may listen, unless there is a connection to it. True if
    /// there is one then. Takes as long as the system tries; dropping the future ends that.
    pub async fn connect(&self, flow: &Flow) -> bool {
        let receiver: Arc<dyn TransportHandler> = Arc::clone(&self.core) as Arc<dyn TransportHandler>;
        self.core.transport.connect(&receiver, flow).await
    }

    /// Starts an outgoing call. Its events go to the sink.
    pub fn invite(&self, spec: InviteSpec, sink: LegSink) -> Result<Leg, StartError> {
        self.invite_with_router(spec, None, sink)
    }

    /// The same for a call that follows redirects and Record-Route within the addresses of a trunk.
    pub fn invite_with_router(
        &self,
        spec: InviteSpec,
        router: Option<TrunkRouter>,
        sink: LegSink,
    ) -> Result<Leg, StartError> {
        let token = spec.token;
        let mut machine = LegMachine::outgoing(&self.core, &spec, sink);
        machine.router = router;
        let cell = Arc::new(Mutex::new(machine));
        self.core.add_leg(token, Arc::clone(&cell))?;
        let flow = spec.flow;
        cell.lock().start_invite(&self.core, spec);
        self.retain_flow(&flow, limits::CALL_FLOW_KEPT);
        Ok(self.leg_handle(token))
    }

    /// Takes over a leg from its checkpoint, under an epoch higher than all before; our CSeq
    /// jumps.
    pub fn import(&self, dialog: Dialog, epoch: u32, sink: LegSink) -> Result<Leg, StartError> {
        let token = dialog.token;
        let cell = Arc::new(Mutex::new(LegMachine::imported(dialog, epoch, sink, &self.core)));
        self.core.add_leg(token, cell)?;
        Ok(self.leg_handle(token))
    }

    /// Takes over a caller's unanswered INVITE, as [`IncomingInvite::raw`] kept it, under an
    /// epoch higher than all before. The leg starts as if no answer had been sent, whatever its
    /// old owner did. Answering again is harmless: a caller that has the answer already
    /// acknowledges it once more.
    ///
    /// # Errors
    /// [`StartError`]: `Gone` when the transaction table is full.
    pub fn restore_invite(
        &self,
        RestoredInvite { request, flow, reply }: RestoredInvite,
        (token, epoch): (LegToken, u32),
        sink: LegSink,
    ) -> Result<Leg, StartError> {
        let core = &self.core;
        let key = TransactionKey::for_request(&request);
        let request = Arc::new(request);
        core.table.forget_answered(&key);
        if matches!(core.table.on_request(&**core, &key, &request, reply), Arrival::Full) {
            return Err(StartError::Gone);
        }
        let machine = LegMachine::restored(core, (token, epoch), key.clone(), request, flow, sink);
        let cell = Arc::new(Mutex::new(machine));
        core.add_leg(token, Arc::clone(&cell))?;
        if core.table.attach_leg(&key, token) == Some(true) {
            cell.lock().on_cancel(core);
        }
        Ok(self.leg_handle(token))
    }

    /// The dialog that a kept INVITE began, for a caller of this method that only has to end it.
    #[must_use]
    pub fn dialog_from_invite(&self, raw: &[u8], flow: Flow, token: LegToken) -> Option<Dialog> {
        let RestoredInvite { request, flow, .. } = RestoredInvite::parse(raw, flow)?;
        let tag = self.core.tokens.tag(token);
        Some(Dialog::from_invite(&request, token, tag, flow))
    }

    #[must_use]
    pub fn leg(&self, token: LegToken) -> Option<Leg> {
        self.core.leg(token).map(|_| self.leg_handle(token))
    }

    fn leg_handle(&self, token: LegToken) -> Leg {
        Leg { token, core: Arc::clone(&self.core) }
    }

    /// Sets the HEP correlation ID of a leg to the first known Call-ID among its call's legs.
    pub fn correlate<'a>(&self, call_id: &str, mut legs: impl Iterator<Item = &'a String>) {
        if let Some(first) = legs.find(|id| !id.is_empty()) {
            self.core.tracer.correlate(call_id, first);
        }
    }

    /// The messages of legs that this node sent and received itself, oldest first: by the Call-IDs of
    /// the legs, or what [`crate::ladder::leg_thread`] and [`crate::trace`] say.
    #[must_use]
    pub fn traced_messages(&self, threads: &[String]) -> Vec<TracedMessage> {
        self.core.tracer.traced_messages(threads)
    }

    #[must_use]
    pub fn trace_bytes(&self) -> usize {
        self.core.tracer.ladders().map(Ladder::size).sum()
    }

    /// Forgets the messages of calls of which `is_written` is true for the text of one message.
    pub fn erase_traces(&self, is_written: impl Fn(&str) -> bool) {
        for ladder in self.core.tracer.ladders() {
            ladder.erase_matching(&is_written);
        }
    }

    /// Reads a message that another node received for a leg on this node.
    pub fn inject(&self, raw: &[u8], flow: Flow) {
        self.core.handle_message(raw, flow, true);
    }

    /// Sends bytes that another node wrote, from an address bound here. False when it is not
    /// bound.
    #[must_use]
    pub fn send_raw(&self, flow: &Flow, bytes: &Bytes) -> bool {
        let receiver: Arc<dyn TransportHandler> = Arc::clone(&self.core) as Arc<dyn TransportHandler>;
        self.core.transport.send(&receiver, flow, bytes) != SendStatus::Elsewhere
    }

    /// Sends a request outside any leg (REGISTER, OPTIONS …) and waits for its final response.
    ///
    /// Adds Via, Call-ID, CSeq and From tag if they are missing.
    pub async fn request(&self, mut request: Request, flow: Flow) -> Result<Response, RequestError> {
        self.exchange(&mut request, flow).await
    }

    /// The same for a server that may challenge the request. Without credentials that answer it,
    /// the challenge is the final response.
    pub async fn request_with_auth(
        &self,
        mut request: Request,
        flow: Flow,
        credentials: Option<&Credentials>,
    ) -> Result<Response, RequestError> {
        let mut response = self.exchange(&mut request, flow).await?;
        for _ in 0..limits::CHALLENGES_MAX {
            if !credentials.is_some_and(|own| own.answer_challenge(&mut request, &response)) {
                break;
            }
            let number = request.headers.cseq_number();
            renumber(&mut request, number + 1);
            response = self.exchange(&mut request, flow).await?;
        }
        Ok(response)
    }

    async fn exchange(&self, request: &mut Request, flow: Flow) -> Result<Response, RequestError> {
        let (sender, receiver) = oneshot::channel();
        let branch = self.core.stamp_plain(request, &flow);
        let key = TransactionKey::for_client(&branch, &request.method);
        let owner = ClientOwner::Once(Box::new(move |response| {
            // If the waiting task is gone, nobody needs the response.
            let _ = sender.send(response);
        }));
        let request = request.clone();
        if self.core.send_request(&key, request, flow, owner).is_err() {
            return Err(RequestError::TooManyTransactions);
        }
        match receiver.await {
            Ok(Some(response)) => Ok(response),
            Ok(None) | Err(_) => Err(RequestError::Timeout),
        }
    }

    /// Reads and makes the tokens in tags, Call-IDs and branches.
    #[must_use]
    pub fn token_key(&self) -> &TokenKey {
        &self.core.tokens
    }

    /// True for a source in one of the trusted networks in [`EndpointConfig::rate`].
    #[must_use]
    pub fn trusts(&self, source: IpAddr) -> bool {
        self.core.transport.trusts(source)
    }

    #[must_use]
    pub fn stats(&self) -> &Stats {
        &self.core.stats
    }

    #[must_use]
    pub fn transaction_count(&self) -> usize {
        self.core.table.len()
    }

    /// Closes every socket and stops the timers. Legs are dropped without telling their peers.
    pub async fn shutdown(&self) {
        for ip in self.bound_addresses() {
            self.unbind(ip).await;
        }
        for task in self.core.tasks.lock().drain(..) {
            task.abort();
        }
        for shard in &self.core.legs {
            shard.lock().clear();
        }
    }
}

/// A response with a random To tag, unless the request has one.
fn tagged_response(request: &Request, status: u16) -> Response {
    let tag = format!("{:016x}", rand::random::<u64>());
    response_to(request, status, "", Some(&tag))
}

async fn run_timers(core: Arc<EndpointCore>) {
    let mut due = Vec::new();
    loop {
        core.timers.wait_expired(&mut due).await;
        for one in due.drain(..) {
            core.fire(one);
        }
    }
}

/// Keeps the flows that calls use, and closes idle connections.
async fn keep_flows(core: Arc<EndpointCore>) {
    loop {
        tokio::time::sleep(limits::SWEEP_INTERVAL).await;
        for shard in &core.legs {
            let legs: Vec<Arc<LegCell>> = shard.lock().values().map(Arc::clone).collect();
            for leg in legs {
                if let Some(flow) = leg.lock().flow_in_use() {
                    core.transport.retain_flow(&flow, limits::CALL_FLOW_KEPT);
                }
            }
        }
        core.transport.sweep();
        let has_to_prove = |peer| !core.handler.tls_clients_at(peer).is_empty();
        core.transport.close_unverified(has_to_prove);
    }
}

impl EndpointCore {
    fn fire(&self, due: TimerEvent) {
        match due {
            TimerEvent::Server(key, kind) => self.on_server_timer(&key, kind),
            TimerEvent::Client(key, kind, generation) => {
                let stands = |token| self.leg(token).is_some();
                match self.table.on_client_timer(self, &key, (kind, generation), stands) {
                    Some(ClientOwner::Leg(token)) => {
                        let method = key.method();
                        if let (Some(cell), Some(method)) = (self.leg(token), method) {
                            cell.lock().on_no_response(self, &method);
                        }
                    }
                    Some(ClientOwner::Once(tell)) => tell(None),
                    Some(ClientOwner::Nobody) | None => {}
                }
            }
            TimerEvent::Leg(token, timer, generation) => {
                if let Some(cell) = self.leg(token) {
                    cell.lock().on_timer(self, timer, generation);
                }
            }
        }
    }

    fn legs_of(&self, token: LegToken) -> &Mutex<HashMap<LegToken, Arc<LegCell>>> {
        let mixed = token.index ^ u64::from(token.n).rotate_left(17);
        let at = usize::try_from(mixed % limits::SHARDS as u64).unwrap_or(0);
        &self.legs[at]
    }

    pub(crate) fn leg(&self, token: LegToken) -> Option<Arc<LegCell>> {
        self.legs_of(token).lock().get(&token).map(Arc::clone)
    }

    fn add_leg(&self, token: LegToken, cell: Arc<LegCell>) -> Result<(), StartError> {
        let mut legs = self.legs_of(token).lock();
        if legs.contains_key(&token) {
            return Err(StartError::Exists);
        }
        if self.leg_count.fetch_add(1, Ordering::Relaxed) >= limits::LEGS_MAX {
            self.leg_count.fetch_sub(1, Ordering::Relaxed);
            return Err(StartError::TooManyLegs);
        }
        legs.insert(token, cell);
        Ok(())
    }

    pub(crate) fn remove_leg(&self, token: LegToken) {
        if self.legs_of(token).lock().remove(&token).is_some() {
            self.leg_count.fetch_sub(1, Ordering::Relaxed);
        }
    }

    pub(crate) fn arm_leg(&self, token: LegToken, timer: LegTimer, generation: u32, after: Duration) {
        self.timers.arm(after, TimerEvent::Leg(token, timer, generation));
    }

    pub(crate) fn respond(&self, key: &TransactionKey, response: &Response) {
        self.table.respond(self, key, response.status, response.to_bytes());
    }

    pub(crate) fn request_of(&self, response: &Response) -> Option<Request> {
        let (via, cseq) = (response.headers.via_ref()?, response.headers.cseq()?);
        self.table.request(&TransactionKey::for_client(via.branch()?, &cseq.method))
    }

    /// True while this node serves our address of a flow.
    pub(crate) fn is_bound(&self, flow: &Flow) -> bool {
        self.transport.bound_for(flow.local.ip()).is_some()
    }

    /// Sends outside any transaction: an ACK for a 2xx, or a repeated 2xx.
    pub(crate) fn transmit(&self, flow: &Flow, bytes: &Bytes) {
        self.send(flow, bytes, SendClass::Ordinary);
    }

    pub(crate) fn send_request(
        &self,
        key: &TransactionKey,
        request: Request,
        flow: Flow,
        owner: ClientOwner,
    ) -> Result<(), TransactionTableFull> {
        self.table.send(self, key, request, flow, owner)
    }

    /// Adds our Via to a request of a leg, and our Contact if the request sets our target.
    pub(crate) fn stamp_via(&self, request: &mut Request, token: LegToken, flow: &Flow) -> String {
        let branch = self.tokens.branch(token, rand::random());
        self.put_via(request, &branch, flow);
        branch
    }

    /// The same for the INVITE that begins a leg, which may be sent again with another number.
    /// Another node can work out its branch.
    pub(crate) fn stamp_initial_invite(&self, request: &mut Request, token: LegToken, flow: &Flow) -> String {
        let number = request.headers.cseq().map_or(1, |cseq| cseq.number);
        let branch = self.tokens.branch(token, orphaned::initial_branch_seed(number));
        self.put_via(request, &branch, flow);
        branch
    }

    /// The same for the BYE of a dialog, and for the ACK of a 2xx. Every node makes the same branch: if
    /// the sender dies and another node sends the request as well, the far end takes that for a
    /// repetition (RFC 3261 §17.2.3). The number of the BYE is another one, because nobody knows which
    /// numbers a dead node has used.
    pub(crate) fn stamp_deterministic(&self, request: &mut Request, token: LegToken, flow: &Flow) -> String {
        let headers = &request.headers;
        let cseq = headers.cseq().filter(|_| request.method == Method::Ack);
        let number = cseq.map_or_else(String::new, |cseq| cseq.number.to_string());
        let peer = headers.to_tag().unwrap_or("");
        let parts = [request.method.as_str(), peer, number.as_str()];
        let branch = self.tokens.deterministic_branch(token, &parts);
        self.put_via(request, &branch, flow);
        branch
    }

    fn seen_from(&self, host: IpAddr, ours: SocketAddr) -> SocketAddr {
        let public = self.public.read();
        let public = public.as_ref();
        public.map_or(ours, |public| public.advertised_address(host, ours))
    }

    /// True for the address by which far ends beyond a router know us.
    fn is_public(&self, address: IpAddr) -> bool {
        let public = self.public.read();
        public.as_ref().is_some_and(|public| public.address == address)
    }

    /// Our Contact for the far end of a flow, which is addressed by a URI of this scheme.
    pub(crate) fn contact(&self, flow: &Flow, scheme: &Scheme) -> String {
        let local = self.seen_from(flow.remote.ip(), flow.local);
        contact_of(&Flow { local, ..*flow }, scheme)
    }

    fn put_via(&self, request: &mut Request, branch: &str, flow: &Flow) {
        let protocol = flow.protocol.as_str();
        let ours = self.seen_from(flow.remote.ip(), flow.local);
        let (host, port) = (format_host(ours.ip()), ours.port());
        let via = format!("SIP/2.0/{protocol} {host}:{port};rport;branch={branch}");
        let headers = &mut request.headers;
        headers.push_front(HeaderName::Via, via);
        let sets_target = matches!(request.method, Method::Invite | Method::Update | Method::Notify);
        if sets_target && headers.get(&HeaderName::Contact).is_none() {
            headers.push(HeaderName::Contact, self.contact(flow, &request.uri.scheme));
        }
        if headers.get(&HeaderName::UserAgent).is_none() && request.method != Method::Ack {
            headers.push(HeaderName::UserAgent, self.product.as_str());
        }
    }

    fn stamp_plain(&self, request: &mut Request, flow: &Flow) -> String {
        let branch = format!("{BRANCH_COOKIE}{:032x}", rand::random::<u128>());
        let headers = &mut request.headers;
        if headers.get(&HeaderName::CallId).is_none() {
            headers.push(HeaderName::CallId, format!("{:032x}", rand::random::<u128>()));
        }
        if headers.get(&HeaderName::CSeq).is_none() {
            headers.push(HeaderName::CSeq, format!("1 {}", request.method));
        }
        if headers.from_tag().is_none()
            && let Some(from) = headers.get(&HeaderName::From).map(str::to_owned)
        {
            let tag = rand::random::<u64>();
            headers.replace_first(HeaderName::From, format!("{from};tag={tag:016x}"));
        }
        self.put_via(request, &branch, flow);
        branch
    }

    pub(crate) fn options_response(&self, request: &Request) -> Response {
        tagged_response(request, 200)
            .with_header(HeaderName::Allow, ALLOW)
            .with_header(HeaderName::Accept, "application/sdp")
            .with_header(HeaderName::Supported, SUPPORTED)
            .with_header(HeaderName::AllowEvents, EventPackage::allow_events())
    }
}
