//! Outgoing legs: the path to the phone, and the SDP offer.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use strowger_actors::ports::LegEvent;
use strowger_media::{MediaWorkload, PortPriority};
use strowger_model::call::{CallRow, Cause, Codec, FlowRef, LegRole, LegRow, LegTarget, Transport};
use strowger_model::ids::{LegId, TenantKey, TrunkName};
use strowger_model::site::EncryptionPolicy;
use strowger_sip::leg::{InviteSpec, Leg, early_media_supported};
use strowger_sip::message::{HeaderName, NameAddr, Uri};
use strowger_sip::token::LegToken;
use strowger_sip::transport::{Flow, Protocol};
use strowger_state::State;
use strowger_supervisor::task;
use tracing::{debug, warn};

use super::super::{Shared, SipPorts};
use super::{LegEntry, LegTable, NodeLegs, connected_party, ended, optional_srtp, report_event};
use crate::audio::allowed_hosts::FarEnd;
use crate::audio::media_policy::MediaPolicy;
use crate::audio::overload;
use crate::audio::session::{MediaSession, SessionError};
use crate::audio::srtp_policy::{effective_mode, is_encrypted_only, is_secure_flow};
use crate::failover::interface::is_this_machine;
use crate::failover::orphaned_legs;
use crate::limits;
use crate::network::transports;
use crate::registrar::bindings;
use crate::security::extension_limits::RtpPortPermit;
use crate::signalling::{auto_answer, caller_id, diversion, late_notice, leg_events};
use crate::trunk::carrier::{self, InviteRoute};
use crate::trunk::dns::{self, protocol_of};
use crate::trunk::routing;

/// How long a phone that a dead node was ringing keeps its old INVITE. If it has just been
/// answered, it repeats its 200 within this time and can be sent a BYE; a new INVITE before
/// that would find it busy.
const RUNG_MAX: Duration = Duration::from_secs(2);
/// How often it is checked whether that is over.
const RUNG_LOOK: Duration = Duration::from_millis(10);

/// What selects the source address of a request: its call's anchor, and its trunk.
type Origin<'a> = (IpAddr, Option<&'a TenantKey<TrunkName>>);

pub(crate) fn to_sip_flow(flow: &FlowRef) -> Flow {
    Flow {
        protocol: transports::protocol_of(flow.transport),
        local: flow.local,
        remote: flow.remote,
        connection: flow.connection,
    }
}

/// The proxies that requests to this phone go through, the nearest first (RFC 3327).
pub(crate) fn route_set(target: &LegTarget) -> &[String] {
    target.flow.as_ref().map_or(&[], |flow| &flow.path)
}

/// True for the host of a trunk of any site. Registered phones are not called at a port there that
/// only their Contact names: the trunk would take the call for one of ours.
pub(crate) fn is_trunk_host(shared: &Shared, host: IpAddr) -> bool {
    let host = host.to_canonical();
    let state = shared.state.read();
    let mut trunks = state.sites.values().flat_map(|row| row.site.trunks.values());
    trunks.any(|trunk| {
        let addresses = dns::hosts(trunk).flat_map(|uri| shared.names.addresses(&uri));
        addresses.map(|address| address.to_canonical()).any(|one| one == host)
    })
}

/// An address of a host that has not sent anything by then is left for the next one of that host.
const ADDRESS_HEARD_WITHIN: Duration = Duration::from_secs(2);
/// Its leg ends by then, so that its channel is free for the next attempt where no other was.
const ADDRESS_GIVEN_UP: Duration = Duration::from_secs(3);

/// A phone that has not even sent 100 or 180 by then is not there: its INVITE has been repeated
/// three times. The next phone or agent is rung, or the caller is told.
const PHONE_HEARD_WITHIN: Duration = Duration::from_secs(4);
/// The same for a phone that left its last call without any response and was not heard since. Its INVITE
/// has been repeated twice by then.
const SILENT_HEARD_WITHIN: Duration = Duration::from_secs(2);

impl LegTable {
    /// Says in the log that a leg gets no audio: once in [`limits::FULL_NOTE_INTERVAL`], because
    /// without free ports that is so for each call.
    pub(super) fn log_no_audio(&self, leg: LegId, why: &SessionError) {
        let mut noted = self.without_audio.lock();
        let (last, others) = *noted;
        if last.is_some_and(|last| last.elapsed() < limits::FULL_NOTE_INTERVAL) {
            noted.1 += 1;
            return;
        }
        *noted = (Some(Instant::now()), 0);
        warn!(code = "SW0301", %leg, %why, others, "cannot set up media; ending the leg");
    }
}

/// How much the legs of a call need their ports. Of many emergency calls of one extension, the first
/// get the last ports.
fn need(state: &State, call: &CallRow) -> PortPriority {
    if call.emergency.is_some() && state.has_emergency_precedence(call) {
        PortPriority::Urgent
    } else {
        PortPriority::Ordinary
    }
}

/// How long a phone may leave its INVITE without any response.
fn phone_patience(shared: &Shared, call: &CallRow, leg: LegId) -> Duration {
    let state = shared.state.read();
    let was_silent = |leg| state.was_unresponsive(&call.tenant, leg);
    if call.leg(leg).is_some_and(was_silent) { SILENT_HEARD_WITHIN } else { PHONE_HEARD_WITHIN }
}

/// Takes ports for a phone that rings beside others for a caller at an extension, so that no
/// extension takes all ports by calling many phones at once. Those of the first phone were taken when
/// the call began. Agents are not counted: each of them is offered one caller at a time.
fn further_ports(shared: &Shared, call: &CallRow, leg: LegId) -> Result<Option<RtpPortPermit>, Cause> {
    let is_phone = |row: &LegRow| matches!(row.role, LegRole::Extension(_));
    let earlier = call.legs.iter().filter(|row| row.id < leg);
    let mut earlier = earlier.filter(|row| row.is_live());
    let is_further = call.leg(leg).is_some_and(is_phone) && earlier.any(is_phone);
    let extension = call.from.extension.as_ref();
    let Some(extension) = extension.filter(|_| is_further && call.emergency.is_none()) else {
        return Ok(None);
    };
    let own = (call.tenant.clone(), extension.clone());
    if shared.state.read().is_fixed_device(&own) {
        return Ok(None);
    }
    let ports = shared.extensions.reserve_ports(&own, 1);
    if ports.is_none() {
        debug!(%leg, caller = %own.1, "not ringing phone: the caller has reached its RTP port limit");
    }
    ports.map(Some).ok_or(Cause::CONGESTION)
}

impl NodeLegs {
    pub(super) fn port_priority(&self, leg: LegId) -> PortPriority {
        let priority = self.shared.with_call(leg, |state, call| Some(need(state, call)));
        priority.unwrap_or(PortPriority::Ordinary)
    }

    /// The terms of a leg's session; `None` if there is no such leg.
    pub(super) fn media_policy(&self, leg: LegId) -> Option<MediaPolicy> {
        let shared = &self.shared;
        let known = |entry: &mut LegEntry| {
            let place = (entry.address, entry.far.host);
            (entry.call, place, is_encrypted_only(&entry.offer))
        };
        let (call, place, insists) = shared.legs.with_entry(leg, known)?;
        let (trunk, secure) = {
            let state = shared.state.read();
            let call = state.calls.get(&call);
            let row = call.and_then(|call| Some((call, call.leg(leg)?)));
            let trunk = row.and_then(|(call, row)| State::trunk_of(call, row));
            let secure = row.map(|(call, row)| {
                let secure = state.leg_security(call, row);
                effective_mode(secure, state.is_emergency_call(call), insists)
            });
            (trunk, secure.unwrap_or_default())
        };
        Some(MediaPolicy::new(shared, call, place, trunk.as_ref()).with_srtp(secure))
    }

    /// The codecs of a caller, as another party is offered them: those of the session or, while
    /// the choice is open, all that the caller has offered and may have.
    fn codecs_of(&self, caller: LegId) -> Vec<Codec> {
        let terms = self.media_policy(caller);
        let may_upgrade = self.shared.engine.has_capacity(MediaWorkload::Transcoding);
        let known = |entry: &mut LegEntry| match &entry.session {
            Some(session) if !(entry.may_upgrade && may_upgrade) => session.codecs(),
            _ => entry.offer.codecs.clone(),
        };
        let mut codecs = self.shared.legs.with_entry(caller, known).unwrap_or_default();
        if let Some(terms) = terms {
            codecs.retain(|codec| terms.accepted_codecs().contains(codec));
        }
        codecs
    }

    /// The codec of the party with whom a caller is about to talk, if that party has agreed on one.
    pub(super) fn peer_codec(&self, caller: LegId) -> Option<Codec> {
        let others: Vec<LegId> = self.shared.with_call(caller, |_, call| {
            let legs = call.legs.iter().map(|row| row.id);
            Some(legs.filter(|leg| *leg != caller).collect())
        })?;
        let legs = self.shared.legs.legs.lock();
        let agreed = |leg: &LegId| {
            let entry = legs.get(leg).filter(|entry| !entry.ended)?;
            let agreed = entry.session.as_ref()?.agreed.as_ref()?;
            Some((entry.answered, agreed.codec))
        };
        // One that has answered counts more than one that sends early media.
        let agreed = others.iter().filter_map(agreed);
        let agreed = agreed.max_by_key(|(is_answered, _)| *is_answered);
        agreed.map(|(_, codec)| codec)
    }

    /// True while the phone of a leg still has an INVITE or call of a node that died, or of the call in
    /// which it was asked before the caller was passed on.
    pub(super) fn has_stale_call(&self, call: &CallRow, leg: LegId) -> bool {
        let Some(target) = call.leg(leg).and_then(|row| row.target.as_ref()) else {
            return false;
        };
        let state = self.shared.state.read();
        if state.rings_in_consult(call, target) {
            return true;
        }
        let mut lost = state.orphaned_legs.values().filter_map(|row| row.target.as_ref());
        lost.any(|lost| lost.uri == target.uri)
    }

    /// Sends the INVITE as soon as the phone's old call is over.
    pub(super) fn invite_when_free(&self, call: &CallRow, leg: LegId) {
        orphaned_legs::end_due_legs(&self.shared);
        self.shared.legs.insert_placeholder(call, leg);
        let (own, call) = (self.clone(), call.clone());
        task::spawn(async move {
            let until = Instant::now() + RUNG_MAX;
            let mut is_cancelled = false;
            while own.has_stale_call(&call, leg) && Instant::now() < until {
                is_cancelled = is_cancelled || own.cancel_if_reconnected(&call, leg).is_some();
                tokio::time::sleep(RUNG_LOOK).await;
            }
            if own.is_invite_pending(&call, leg) {
                own.invite_when_connected(&call, leg);
            }
        });
    }

    /// Sends the INVITE, or reports that it is not possible.
    pub(super) fn send_invite(&self, call: &CallRow, leg: LegId) {
        if let Err(cause) = self.try_invite(call, leg) {
            self.shared.legs.ensure(call, leg, false);
            report_event(&self.shared, leg, ended(cause));
        }
    }

    fn try_invite(&self, call: &CallRow, leg: LegId) -> Result<(), Cause> {
        let shared = &self.shared;
        // First cancel what rang at this phone before.
        orphaned_legs::end_due_legs(shared);
        let row = call.leg(leg).ok_or(Cause::FAILURE)?;
        let target = row.target.as_ref().ok_or(Cause::FAILURE)?;
        let (way, flow) = self.invite_route(call, leg, target)?;
        // If it says nothing or refuses, the call goes on to another address of this host.
        let other_than = Some(flow.remote).filter(|_| way.flows.len() > 1);
        let secure = shared.state.read().leg_security(call, row);
        if secure == EncryptionPolicy::Required && !is_secure_flow(&flow) {
            // Anybody on the way could read our keys.
            return Err(Cause::UNENCRYPTED);
        }
        let caller = call.caller().map(|row| row.id);
        let address = shared.address_facing(call.address, &flow);
        let role = row.transport_role();
        let far = FarEnd::for_callee(role, target, flow.remote.ip());
        let need = need(&shared.state.read(), call);
        // When an emergency service answers, the caller's ports must be open.
        let urgent = caller.filter(|_| call.emergency.is_some());
        if let Some(Err(SessionError::Open(_))) = urgent.map(|caller| self.make_answer(caller)) {
            return Err(Cause::CONGESTION);
        }
        // A supervisor hears several parties added up, which has no sound above 4 kHz.
        let talks = caller.filter(|_| !matches!(role, LegRole::Supervisor(_)));
        let codecs = talks.map_or_else(Vec::new, |caller| self.codecs_of(caller));
        let ports = further_ports(shared, call, leg)?;
        let trunk = State::trunk_of(call, row);
        let terms = MediaPolicy::new(shared, call.id, (address, far.host), trunk.as_ref()).with_srtp(secure);
        let terms = overload::restrict_codecs(shared, terms, &codecs)?;
        let session = MediaSession::open(&shared.engine, leg, (&terms, need), far, codecs);
        let mut session = session.map_err(|why| {
            shared.legs.log_no_audio(leg, &why);
            Cause::CONGESTION
        })?;
        if target.flow.is_some() && is_browser(&way.uri) {
            session.enable_webrtc();
        }
        let offer = session.offer();
        // A carrier gets G.722 unasked only if the site names it.
        let may_be_wide = trunk.is_none() || !terms.codecs.is_empty();
        let fuller = session.fallback_offer().filter(|_| may_be_wide);
        let offers = optional_srtp::offer_variants(shared, (target, &flow), secure, (offer, fuller));
        let mut entry = LegEntry::new(call.id, address, false);
        entry.session = Some(session);
        entry.ports = ports;
        entry.far = far;
        entry.other_than = other_than;
        entry.insists = offers.phone;
        let recovery = shared.legs.with_entry(leg, |old| old.recovery.clone()).flatten();
        entry.recovery.clone_from(&recovery);
        let continued = row.continued_epoch();
        entry.has_stale_offer = continued.is_some();
        let token = LegToken { index: leg.index(), n: leg.n(), epoch: continued.unwrap_or(call.epoch) };
        let endpoint = shared.endpoint().ok_or(Cause::FAILURE)?;
        entry.sip_call_id = endpoint.token_key().call_id(token);
        endpoint.correlate(&entry.sip_call_id, call.legs.iter().map(|leg| &leg.sip_call_id));
        shared.legs.insert(leg, entry);
        let mut to = way.uri.clone();
        to.params.clear();
        to.headers.clear();
        let shown = connected_party::caller_id_for(shared, call, leg, role);
        let (patience, language) = {
            let state = shared.state.read();
            let language = late_notice::language(&state, call, role);
            (state.trunk_timeout(call, row), language)
        };
        let heard_within = phone_patience(shared, call, leg);
        let parts = |entry: &mut LegEntry| entry.late_notice.language = language;
        shared.legs.with_entry(leg, parts);
        let patience = patience.map(|known| {
            let end = known.end_ms.map(Duration::from_millis);
            let next = Duration::from_millis(known.next_ms);
            patience_of(next, end, other_than.is_some())
        });
        let mut headers = caller_id::asserted_identity_headers(&shown, role, &way.host, way.account.as_deref());
        let asked = auto_answer::headers(&shared.state.read(), call, role, &way.host);
        match recovery {
            Some(recovery) => headers.extend(recovery.replaces.map(|dialog| (HeaderName::Replaces, dialog))),
            None => headers.extend(asked),
        }
        headers.extend(trunk.is_some().then(early_media_supported));
        headers.extend(diversion::headers(shared, call, row, &to, &way.host));
        // Another exchange may send the call back to us; a phone that registered does not.
        if target.flow.is_none() {
            headers.extend(self.max_forwards(call));
        }
        let mut from = caller_id::outbound_from_header(&shown, &way.host, way.account.as_deref());
        if let Some(anonymous) = from.display.as_mut().filter(|_| shown.hidden) {
            anonymous.insert_str(0, shared.state.read().name_prefix(call, role));
        }
        let spec = InviteSpec {
            token,
            target: way.uri,
            flow,
            route: way.route,
            from,
            to: NameAddr::new(to),
            sdp: Some(offers.first),
            other_sdps: offers.others,
            headers,
            credentials: way.credentials,
            resumed_epoch: continued.map(|_| call.epoch),
            // A carrier charges for such an answer, so the limits have to learn of it.
            keeps_crossed: language.is_some() || matches!(role, LegRole::Trunk(..)),
            heard_within: match patience {
                Some((_, given_up)) => given_up,
                None => Some(heard_within),
            },
        };
        let sip = endpoint
            .invite_with_router(spec, routing::router(shared, trunk.as_ref()), leg_events::sink(shared, leg))
            .map_err(|why| {
                warn!(%leg, %why, "cannot create leg");
                Cause::CONGESTION
            })?;
        if let Some((next, _)) = patience {
            self.watch(leg, sip.clone(), next, (flow.remote, other_than));
        }
        shared.legs.with_entry(leg, |entry| entry.sip = Some(sip));
        Ok(())
    }

    /// Max-Forwards for calls that this one leads to: one less than its caller has written.
    fn max_forwards(&self, call: &CallRow) -> Option<(HeaderName, String)> {
        let caller = call.caller()?.id;
        let kept = self.shared.legs.with_entry(caller, |entry| entry.kept.clone());
        let left = kept.flatten()?.max_forwards()?.saturating_sub(1);
        Some((HeaderName::MaxForwards, left.to_string()))
    }

    /// The way to the far end of a leg, and which of its paths is taken.
    pub(super) fn invite_route(
        &self,
        call: &CallRow,
        leg: LegId,
        target: &LegTarget,
    ) -> Result<(InviteRoute, Flow), Cause> {
        let trunk = call.leg(leg).and_then(|row| State::trunk_of(call, row));
        let uri = Uri::parse(&target.uri).ok_or(Cause::UNKNOWN_NUMBER)?;
        let unreachable = no_way(trunk.is_some(), target);
        let draw = carrier::draw(&self.shared, trunk.as_ref(), call.id);
        let place = bindings::current_target(&self.shared.state.read(), call, leg, target);
        let flows = self.flows((call.address, trunk.as_ref()), &place, &uri, draw);
        let seen_as = self.shared.advertised_address_over(&flows, call.address);
        let mut way = InviteRoute::new(uri, flows, route_set(target), seen_as);
        if let Some(trunk) = trunk {
            way = way.via_trunk(&self.shared, &trunk, call.address, draw);
        }
        way.exclude_tried(&call.addresses_tried(leg));
        let flow = way.flows.first().ok_or(unreachable)?;
        let flow = self.flow_after_move(*flow, call.address, call.address);
        Ok((way, flow))
    }

    /// Reports an outgoing leg to which no response at all has come in time.
    fn watch(&self, leg: LegId, sip: Leg, patience: Duration, (remote, other_than): (SocketAddr, Option<SocketAddr>)) {
        let shared = Arc::clone(&self.shared);
        task::spawn(async move {
            tokio::time::sleep(patience).await;
            if sip.has_response() {
                return;
            }
            // Without its lease this node sends nothing, so that the silence proves nothing.
            if shared.cluster.lease_valid() {
                shared.names.mark_unresponsive(remote);
            }
            report_event(&shared, leg, LegEvent::Silent { other_than });
        });
    }

    /// The paths to a phone, fixed device or trunk, the best first. Only a host name has several,
    /// which `draw` orders.
    pub(crate) fn flows(&self, (address, trunk): Origin<'_>, target: &LegTarget, uri: &Uri, draw: u64) -> Vec<Flow> {
        // The first proxy of a path stands for the phone, which we may be unable to reach directly.
        let proxy = route_set(target).first();
        let proxy = proxy.and_then(|proxy| NameAddr::parse(proxy));
        let hop = Hop { uri: proxy.as_ref().map_or(uri, |proxy| &proxy.uri), is_proxy: proxy.is_some() };
        let Some(registered) = &target.flow else {
            return flows_to(&self.shared, hop.uri, (address, trunk), draw);
        };
        if registered.transport != Transport::Udp && self.connected(registered) {
            return vec![to_sip_flow(registered)];
        }
        let host = registered.remote.ip();
        let listens = hop.uri.socket_address().map(|named| named.ip());
        let listens = listens.filter(|_| registered.transport == Transport::Tcp);
        let mut hosts = std::iter::once(host).chain(listens);
        let is_trunk = hosts.any(|host| is_trunk_host(&self.shared, host));
        let address = self.shared.address_facing(address, &to_sip_flow(registered));
        let flow = to_registered(registered, &hop, is_trunk, address, self.shared.ports);
        flow.into_iter().collect()
    }

    /// True while the node that accepted the connection still holds its address, unless the connection is known
    /// to be lost (see [`bindings::current_target`]). If that is this node, it also knows whether there is a connection.
    fn connected(&self, flow: &FlowRef) -> bool {
        let holder = self.shared.state.read().holder(flow.local.ip());
        let endpoint = self.shared.endpoint();
        let stands = || endpoint.is_none_or(|endpoint| endpoint.is_flow_alive(&to_sip_flow(flow)));
        let may_stand = flow.connection.is_some() || holder == Some(self.shared.node);
        holder == Some(flow.node) && may_stand && stands()
    }
}

/// True for the Contact of a phone in a browser: no other phone signals over WebSocket (RFC 7118 §5.2).
fn is_browser(contact: &Uri) -> bool {
    Protocol::from_uri(contact).is_some_and(Protocol::is_websocket)
}

/// Why a leg fails to which no path leads.
fn no_way(is_trunk: bool, target: &LegTarget) -> Cause {
    // The host of a trunk may have no address yet: then the next one is tried. A phone that has lost its
    // connection comes back, and its agent has missed nothing.
    if is_trunk {
        strowger_model::trunk::UNREACHABLE
    } else if target.flow.is_some() {
        Cause::FAILURE
    } else {
        Cause::UNKNOWN_NUMBER
    }
}

/// Where a request to a phone goes next, by its Contact or Path.
struct Hop<'a> {
    uri: &'a Uri,
    is_proxy: bool,
}

/// How long an address may send nothing: until the call is tried elsewhere, and until its leg ends.
/// It is less than the trunk allows as long as its host has other addresses.
fn patience_of(next: Duration, end: Option<Duration>, has_others: bool) -> (Duration, Option<Duration>) {
    if has_others {
        let end = end.map(|end| end.min(ADDRESS_GIVEN_UP));
        return (next.min(ADDRESS_HEARD_WITHIN), end);
    }
    (next, end)
}

/// The end of a leg whose far end has refused the call or said nothing. If another address of its
/// host may take the call, the end names the address that did not (RFC 3263 §4.3).
pub(super) fn failure_event(shared: &Shared, leg: LegId, cause: Cause) -> LegEvent {
    let called = shared.legs.with_entry(leg, |entry| entry.other_than).flatten();
    LegEvent::Ended {
        sip_call_id: String::new(),
        cause,
        forward: Vec::new(),
        other_than: called.filter(|_| matches!(cause.status, 408 | 500..=599)),
        quality: None,
    }
}

pub(super) fn undelivered_cause(shared: &Shared, leg: LegId) -> Cause {
    shared.trunk_of(leg).map_or(Cause::from_status(503), |_| strowger_model::trunk::UNREACHABLE)
}

/// The paths from a service address to the host of a URI, the best first.
pub(crate) fn flows_to(shared: &Shared, uri: &Uri, (from, trunk): Origin<'_>, draw: u64) -> Vec<Flow> {
    let remotes = shared.names.remotes(uri, shared.families_at(from), draw);
    let flow = |to: dns::ResolvedAddress| {
        let from = shared.source_address(from, to.address.ip(), trunk)?;
        Some(new_flow(to.protocol, from, to.address, shared.ports))
    };
    remotes.into_iter().filter_map(flow).collect()
}

fn new_flow(protocol: Protocol, from: IpAddr, to: SocketAddr, ports: SipPorts) -> Flow {
    Flow::new(protocol, SocketAddr::new(from, ports.port(protocol)), to)
}

/// The path to a phone that registered over UDP, or whose connection is gone. Over TLS and WebSocket there
/// is none then: phones and browsers take no connections there, and come back by themselves.
///
/// It is called from the service address at which it registered, because a NAT or firewall lets in
/// nothing else, and only at the host from which its REGISTER came. Its Contact and Path may name
/// another port there, but never another host: otherwise a stolen password would make this exchange
/// call a third party, or a carrier that accepts our calls by their source address. On the host of
/// a trunk they may not even name a port.
fn to_registered(
    registered: &FlowRef,
    hop: &Hop<'_>,
    is_trunk: bool,
    address: IpAddr,
    ports: SipPorts,
) -> Option<Flow> {
    let remote = registered.remote;
    let named = hop.uri.socket_address();
    if !matches!(registered.transport, Transport::Udp | Transport::Tcp) {
        return None;
    }
    // On this machine a phone may connect from another of its addresses than that at which it listens.
    let is_here = |at: &SocketAddr| at.ip().to_canonical().is_loopback();
    let is_there = |named: &SocketAddr| {
        named.ip().to_canonical() == remote.ip().to_canonical() || (is_here(named) && is_here(&remote))
    };
    if registered.transport == Transport::Tcp {
        // A phone on this machine may name its address in the local network, and listen only there.
        let is_ours = |named: &SocketAddr| is_here(&remote) && is_this_machine(named.ip());
        // Any other phone whose Contact names another host is behind a NAT, which lets no connection in.
        let named = named.filter(|named| hop.is_proxy || is_there(named) || is_ours(named))?;
        // The port of the old connection takes no calls.
        let host = if is_ours(&named) { named.ip() } else { remote.ip() };
        let listens = SocketAddr::new(host, named.port());
        return (!is_trunk).then(|| new_flow(Protocol::Tcp, address, listens, ports));
    }
    let named = named.filter(|named| hop.is_proxy && is_there(named) && !is_trunk);
    Some(match named {
        Some(named) => {
            let protocol = protocol_of(hop.uri).unwrap_or(Protocol::Udp);
            new_flow(protocol, registered.local.ip(), named, ports)
        }
        None => to_sip_flow(registered),
    })
}

#[cfg(test)]
mod tests {
    use strowger_model::ids::NodeId;

    use super::*;

    #[test]
    fn registered_phone_is_called_only_where_it_registered() {
        let ports = SipPorts::default();
        let (udp, tcp, tls) = (Transport::Udp, Transport::Tcp, Transport::Tls);
        for (transport, uri, is_proxy, is_trunk, expected) in [
            // The Contact of a phone behind a NAT, of one that knows its public address, and of
            // one that names somebody else.
            (udp, "sip:1@192.168.7.20", false, false, "203.0.113.5:40001"),
            (udp, "sip:1@203.0.113.5:40001", false, false, "203.0.113.5:40001"),
            (udp, "sip:0900@198.51.100.1", false, false, "203.0.113.5:40001"),
            // The Path of a proxy: its port, but no other host.
            (udp, "sip:203.0.113.5:5080;lr", true, false, "203.0.113.5:5080"),
            (udp, "sip:198.51.100.1;lr", true, false, "203.0.113.5:40001"),
            (udp, "sip:proxy.example;lr", true, false, "203.0.113.5:40001"),
            (udp, "sip:203.0.113.5:5060;lr", true, true, "203.0.113.5:40001"),
            // A connection that is gone.
            (tcp, "sip:1@203.0.113.5:5062", false, false, "203.0.113.5:5062"),
            (tcp, "sip:1@192.168.7.20:5062", false, false, ""),
            (tcp, "sip:198.51.100.1:5080;lr", true, false, "203.0.113.5:5080"),
            (tcp, "sip:0900@203.0.113.5", false, true, ""),
            (tls, "sip:1@203.0.113.5:5061;transport=tls", false, false, ""),
        ] {
            let registered = FlowRef {
                transport,
                local: ([10, 0, 0, 22], 5_060).into(),
                remote: ([203, 0, 113, 5], 40_001).into(),
                connection: None,
                node: NodeId(2),
                path: Vec::new(),
            };
            let next = Uri::parse(uri).expect(uri);
            let hop = Hop { uri: &next, is_proxy };
            let caller_at = IpAddr::from([10, 0, 0, 21]);
            let flow = to_registered(&registered, &hop, is_trunk, caller_at, ports);
            let to = flow.map(|flow| flow.remote.to_string());
            assert_eq!(to.unwrap_or_default(), expected, "{transport:?} {uri}");
            let from = flow.map(|flow| flow.local.ip());
            if transport == udp {
                assert_eq!(from, Some(registered.local.ip()), "a NAT lets in nothing else");
            }
        }
    }

    #[test]
    fn phone_on_this_machine_is_called_where_it_listens() {
        let registered = FlowRef {
            transport: Transport::Tcp,
            local: ([127, 0, 0, 1], 5_060).into(),
            remote: ([127, 0, 0, 1], 40_001).into(),
            connection: None,
            node: NodeId(1),
            path: Vec::new(),
        };
        let own = strowger_platform::networks::networks().into_iter();
        let own = own.map(|network| (network.addr(), true));
        let others = [("127.0.0.72", true), ("203.0.113.5", false)];
        let parsed = |host: &str| host.parse::<IpAddr>().expect("an address");
        let others = others.map(|(host, is_ours)| (parsed(host), is_ours));
        for (host, is_ours) in own.chain(others) {
            let named = SocketAddr::new(host, 5_062);
            let uri = Uri::parse(&format!("sip:1@{named};transport=tcp")).expect("a URI");
            let hop = Hop { uri: &uri, is_proxy: false };
            let from = IpAddr::from([127, 0, 0, 2]);
            let flow = to_registered(&registered, &hop, false, from, SipPorts::default());
            let to = flow.map(|flow| flow.remote);
            assert_eq!(to, is_ours.then_some(named), "{host}");
        }
    }

    #[test]
    fn a_phone_without_its_connection_fails_and_misses_nothing() {
        let flow = FlowRef {
            transport: Transport::Wss,
            local: ([10, 0, 0, 22], 5_443).into(),
            remote: ([203, 0, 113, 5], 40_001).into(),
            connection: Some(1),
            node: NodeId(2),
            path: Vec::new(),
        };
        let mut target = LegTarget { uri: "sip:1@browser.invalid;transport=ws".to_owned(), flow: Some(flow) };
        // Any 4xx but 404, 408 and 410 would count as an offer that the agent has missed.
        assert_eq!(no_way(false, &target).status, 503);
        target.flow = None;
        assert_eq!(no_way(false, &target), Cause::UNKNOWN_NUMBER);
        assert_eq!(no_way(true, &target).status, 503);
    }
}
