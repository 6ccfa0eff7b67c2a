//! Outgoing legs: flow selection and the initial INVITE with its SDP offer.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use strowger_actors::ports::LegEvent;
use strowger_media::{MediaWorkload, PortPriority};
use strowger_model::call::{CallRow, Cause, Codec, FlowRef, LegRole, LegRow, LegTarget, Transport};
use strowger_model::ids::{LegId, TenantKey, TrunkName};
use strowger_model::site::EncryptionPolicy;
use strowger_model::trunk::ACCOUNT_FAULT;
use strowger_sip::leg::{InviteSpec, Leg, early_media_supported};
use strowger_sip::message::{HeaderName, NameAddr, Uri};
use strowger_sip::token::LegToken;
use strowger_sip::transport::{Flow, Protocol};
use strowger_state::State;
use strowger_supervisor::task;
use tracing::{debug, warn};

use super::super::{Shared, SipPorts};
use super::{LegEntry, LegTable, NodeLegs, connected_party, ended_event, optional_srtp, report_event};
use crate::audio::allowed_hosts::FarEnd;
use crate::audio::media_policy::MediaPolicy;
use crate::audio::overload;
use crate::audio::session::{MediaSession, SessionError};
use crate::audio::srtp_policy::{effective_mode, is_encrypted_only, is_secure_flow};
use crate::failover::interface::is_local_host;
use crate::failover::orphaned_legs;
use crate::limits;
use crate::network::transports;
use crate::registrar::bindings;
use crate::security::extension_limits::RtpPortPermit;
use crate::signalling::{auto_answer, caller_id, diversion, late_answer, leg_events, mapped_headers};
use crate::trunk::carrier::{self, InviteRoute};
use crate::trunk::dns::{self, protocol_of};
use crate::trunk::routing;

/// How long to wait for a phone to release the INVITE of a failed node. If it has just answered, it retransmits its 200
/// at least every 4 s (T2) and can then be sent a BYE; a new INVITE before that would find it busy.
const STALE_CALL_TIMEOUT: Duration = Duration::from_millis(strowger_model::limits::ORPHANED_LEG_MS);
const STALE_CALL_POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The call's anchor address and trunk, which select the source address of a request.
type Origin<'a> = (IpAddr, Option<&'a TenantKey<TrunkName>>);

pub(crate) fn to_sip_flow(flow: &FlowRef) -> Flow {
    Flow {
        protocol: transports::protocol_of(flow.transport),
        local: flow.local,
        remote: flow.remote,
        connection: flow.connection,
    }
}

/// The route set from the phone's Path header, nearest proxy first (RFC 3327).
pub(crate) fn route_set(target: &LegTarget) -> &[String] {
    target.flow.as_ref().map_or(&[], |flow| &flow.path)
}

/// Whether `host` belongs to a trunk of any site. A registered phone on such a host is never called at a port taken
/// from its Contact, because the trunk would accept the INVITE as one of our outbound calls.
pub(crate) fn is_trunk_host(shared: &Shared, host: IpAddr) -> bool {
    let host = host.to_canonical();
    let state = shared.state.read();
    let mut trunks = state.sites.values().flat_map(|row| row.site.trunks.values());
    trunks.any(|trunk| {
        let addresses = dns::hosts(trunk).flat_map(|uri| shared.dns_cache.addresses(&uri));
        addresses.map(|address| address.to_canonical()).any(|address| address == host)
    })
}

/// Time without a response after which the call fails over to the host's next address.
const ADDRESS_FAILOVER_TIMEOUT: Duration = Duration::from_secs(2);
/// Time after which the unresponsive leg ends, so that the next attempt can use its channel if no other is free.
const ADDRESS_ABORT_TIMEOUT: Duration = Duration::from_secs(3);

/// A phone that has not sent 100 or 180 by then, after three INVITE retransmissions, is unreachable. The next phone or
/// agent is tried, or the call fails.
const PHONE_RESPONSE_TIMEOUT: Duration = Duration::from_secs(4);
/// The shorter timeout (two retransmissions) for a phone that did not respond to its last INVITE and has sent nothing
/// since.
const UNRESPONSIVE_PHONE_TIMEOUT: Duration = Duration::from_secs(2);

impl LegTable {
    /// Logs a media setup failure, at most once per [`limits::OVERLOAD_LOG_INTERVAL`], because port exhaustion affects
    /// every call.
    pub(super) fn log_no_audio(&self, leg: LegId, reason: &SessionError) {
        let mut throttle = self.no_audio_log.lock();
        let (last, suppressed) = *throttle;
        if last.is_some_and(|last| last.elapsed() < limits::OVERLOAD_LOG_INTERVAL) {
            throttle.1 += 1;
            return;
        }
        *throttle = (Some(Instant::now()), 0);
        warn!(code = "SW0301", %leg, %reason, suppressed, "cannot set up media; ending the leg");
    }
}

/// The RTP port priority of a call's legs. Emergency calls may use the last free ports, but if one extension places
/// many, only its first few may.
fn call_port_priority(state: &State, call: &CallRow) -> PortPriority {
    if call.emergency.is_some() && state.has_emergency_precedence(call) {
        PortPriority::Urgent
    } else {
        PortPriority::Normal
    }
}

/// How long to wait for a phone's first response to an INVITE.
fn phone_response_timeout(shared: &Shared, call: &CallRow, leg: LegId) -> Duration {
    let state = shared.state.read();
    let was_unresponsive = |leg| state.was_unresponsive(&call.tenant, leg);
    if call.leg(leg).is_some_and(was_unresponsive) { UNRESPONSIVE_PHONE_TIMEOUT } else { PHONE_RESPONSE_TIMEOUT }
}

/// Reserves ports from the calling extension's quota for each additional forked phone, so that one extension cannot
/// exhaust the ports by ringing many phones. The first phone's ports were reserved at call setup. Agents are exempt,
/// since each is offered one call at a time.
fn reserve_fork_ports(shared: &Shared, call: &CallRow, leg: LegId) -> Result<Option<RtpPortPermit>, Cause> {
    let is_phone = |row: &LegRow| matches!(row.role, LegRole::Extension(_));
    let earlier = call.legs.iter().filter(|row| row.id < leg);
    let mut earlier = earlier.filter(|row| row.is_live());
    let is_additional = call.leg(leg).is_some_and(is_phone) && earlier.any(is_phone);
    let extension = call.from.extension.as_ref();
    let Some(extension) = extension.filter(|_| is_additional && call.emergency.is_none()) else {
        return Ok(None);
    };
    let caller_key = (call.tenant.clone(), extension.clone());
    if shared.state.read().is_fixed_device(&caller_key) {
        return Ok(None);
    }
    let ports = shared.extension_limits.reserve_ports(&caller_key, 1);
    if ports.is_none() {
        debug!(%leg, caller = %caller_key.1, "not ringing phone: the caller has reached its RTP port limit");
    }
    ports.map(Some).ok_or(Cause::CONGESTION)
}

impl NodeLegs {
    pub(super) fn port_priority(&self, leg: LegId) -> PortPriority {
        let priority = self.shared.with_call(leg, |state, call| Some(call_port_priority(state, call)));
        priority.unwrap_or(PortPriority::Normal)
    }

    /// The media policy for a leg's session; `None` if there is no such leg.
    pub(super) fn media_policy(&self, leg: LegId) -> Option<MediaPolicy> {
        let shared = &self.shared;
        let read = |entry: &mut LegEntry| {
            let addresses = (entry.address, entry.far_end.host);
            (entry.call, addresses, is_encrypted_only(&entry.offer))
        };
        let (call, addresses, requires_srtp) = shared.legs.with_entry(leg, read)?;
        let (trunk, encryption) = {
            let state = shared.state.read();
            let call = state.calls.get(&call);
            let row = call.and_then(|call| Some((call, call.leg(leg)?)));
            let trunk = row.and_then(|(call, row)| State::trunk_of(call, row));
            let encryption = row.map(|(call, row)| {
                let encryption = state.leg_security(call, row);
                effective_mode(encryption, state.is_emergency_call(call), requires_srtp)
            });
            (trunk, encryption.unwrap_or_default())
        };
        Some(MediaPolicy::new(shared, call, addresses, trunk.as_ref()).with_srtp(encryption))
    }

    /// The caller's codecs to offer to another party: those of its session or, while the codec can still change, all
    /// permitted codecs in its offer.
    fn codecs_of(&self, caller: LegId) -> Vec<Codec> {
        let policy = self.media_policy(caller);
        let may_upgrade = self.shared.engine.has_capacity(MediaWorkload::Transcoding);
        let read_codecs = |entry: &mut LegEntry| match &entry.session {
            Some(session) if !(entry.may_upgrade && may_upgrade) => session.codecs(),
            _ => entry.offer.codecs.clone(),
        };
        let codecs = self.shared.legs.with_entry(caller, read_codecs).unwrap_or_default();
        match policy {
            Some(policy) => policy.permitted_codecs(codecs),
            None => codecs,
        }
    }

    /// The negotiated codec of the party that a caller is about to be bridged to, if any.
    pub(super) fn peer_codec(&self, caller: LegId) -> Option<Codec> {
        let others: Vec<LegId> = self.shared.with_call(caller, |_, call| {
            let legs = call.legs.iter().map(|row| row.id);
            Some(legs.filter(|leg| *leg != caller).collect())
        })?;
        let legs = self.shared.legs.legs.lock();
        let negotiated = |leg: &LegId| {
            let entry = legs.get(leg).filter(|entry| !entry.ended)?;
            let negotiated = entry.session.as_ref()?.negotiated.as_ref()?;
            Some((entry.answered, negotiated.codec))
        };
        // Prefer an answered leg to one with early media.
        let negotiated = others.iter().filter_map(negotiated);
        let negotiated = negotiated.max_by_key(|(is_answered, _)| *is_answered);
        negotiated.map(|(_, codec)| codec)
    }

    /// Whether a leg's phone still has an INVITE or call from a failed node, or from the consultation that preceded a
    /// transfer.
    pub(super) fn has_stale_call(&self, call: &CallRow, leg: LegId) -> bool {
        let Some(target) = call.leg(leg).and_then(|row| row.target.as_ref()) else {
            return false;
        };
        let state = self.shared.state.read();
        if state.rings_in_consult(call, target) {
            return true;
        }
        let mut orphaned = state.orphaned_legs.values().filter_map(|row| row.target.as_ref());
        orphaned.any(|orphan| orphan.uri == target.uri)
    }

    /// Sends the INVITE as soon as the phone's old call is over.
    pub(super) fn invite_when_free(&self, call: &CallRow, leg: LegId) {
        orphaned_legs::end_due_legs(&self.shared);
        // The entry lets a hangup during the wait end the leg, which `is_invite_pending` then sees.
        self.shared.legs.insert_placeholder(call, leg);
        let (this, call) = (self.clone(), call.clone());
        task::spawn(async move {
            let deadline = Instant::now() + STALE_CALL_TIMEOUT;
            let mut is_cancelled = false;
            while this.has_stale_call(&call, leg) && Instant::now() < deadline {
                is_cancelled = is_cancelled || this.cancel_if_reconnected(&call, leg).is_some();
                tokio::time::sleep(STALE_CALL_POLL_INTERVAL).await;
            }
            if this.is_invite_pending(&call, leg) {
                this.invite_when_connected(&call, leg);
            }
        });
    }

    /// Sends the INVITE, or reports the leg as ended if that fails.
    pub(super) fn send_invite(&self, call: &CallRow, leg: LegId) {
        if let Err(cause) = self.try_invite(call, leg) {
            self.shared.legs.ensure_entry(call, leg, false);
            report_event(&self.shared, leg, ended_event(cause));
        }
    }

    fn try_invite(&self, call: &CallRow, leg: LegId) -> Result<(), Cause> {
        let shared = &self.shared;
        // Cancel any orphaned INVITE to this phone first.
        orphaned_legs::end_due_legs(shared);
        let row = call.leg(leg).ok_or(Cause::FAILURE)?;
        let target = row.target.as_ref().ok_or(Cause::FAILURE)?;
        let (route, flow) = self.invite_route(call, leg, target)?;
        // On a timeout or rejection, the call fails over to another address of this host.
        let tried_address = (route.flows.len() > 1).then_some(flow.remote);
        let encryption = shared.state.read().leg_security(call, row);
        if encryption == EncryptionPolicy::Required && !is_secure_flow(&flow) {
            // The SDP would expose the SRTP keys to anyone on the path.
            return Err(Cause::UNENCRYPTED);
        }
        let caller = call.caller().map(|row| row.id);
        let address = shared.address_facing(call.address, &flow);
        let role = row.transport_role();
        let far_end = FarEnd::for_callee(role, target, flow.remote.ip());
        let priority = call_port_priority(&shared.state.read(), call);
        // When an emergency service answers, the caller's ports must be open.
        let emergency_caller = caller.filter(|_| call.emergency.is_some());
        if let Some(Err(SessionError::Open(_))) = emergency_caller.map(|caller| self.make_answer(caller)) {
            return Err(Cause::CONGESTION);
        }
        // A supervisor hears a narrowband (4 kHz) mix, so the caller's codecs do not matter.
        let codec_source = caller.filter(|_| !matches!(role, LegRole::Supervisor(_)));
        let codecs = codec_source.map_or_else(Vec::new, |caller| self.codecs_of(caller));
        let ports = reserve_fork_ports(shared, call, leg)?;
        let trunk = State::trunk_of(call, row);
        let policy = MediaPolicy::new(shared, call.id, (address, far_end.host), trunk.as_ref()).with_srtp(encryption);
        if !policy.can_connect(&codecs) {
            return Err(Cause::NO_CODEC);
        }
        let policy = overload::restrict_codecs(shared, policy, &codecs)?;
        let session = MediaSession::open(&shared.engine, leg, (&policy, priority), far_end, codecs);
        let mut session = session.map_err(|reason| {
            shared.legs.log_no_audio(leg, &reason);
            Cause::CONGESTION
        })?;
        if target.flow.is_some() && is_browser(&route.uri) {
            session.enable_webrtc();
        }
        let offer = session.offer();
        // A carrier is offered G.722 only if the site lists it explicitly.
        let allows_wideband = trunk.is_none() || !policy.codecs.is_empty();
        let extended = session.fallback_offer().filter(|_| allows_wideband);
        let offers = optional_srtp::offer_variants(shared, (target, &flow), encryption, (offer, extended));
        let mut entry = LegEntry::new(call.id, address, false);
        entry.session = Some(session);
        entry.port_permit = ports;
        entry.far_end = far_end;
        entry.tried_address = tried_address;
        entry.srtp_fallback = offers.phone;
        let recovery = shared.legs.with_entry(leg, |old| old.recovery.clone()).flatten();
        entry.recovery.clone_from(&recovery);
        let continued = row.continued_epoch();
        entry.has_stale_offer = continued.is_some();
        // A continued INVITE keeps its original epoch, from which its Call-ID, tag and branch are derived.
        let token = LegToken { index: leg.index(), n: leg.n(), epoch: continued.unwrap_or(call.epoch) };
        let endpoint = shared.endpoint().ok_or(Cause::FAILURE)?;
        entry.sip_call_id = endpoint.token_key().call_id(token);
        endpoint.correlate(&entry.sip_call_id, call.legs.iter().map(|leg| &leg.sip_call_id));
        // Before the INVITE is sent: events for a leg without an entry are dropped.
        shared.legs.insert(leg, entry);
        let mut to = route.uri.clone();
        to.params.clear();
        to.headers.clear();
        let caller_identity = connected_party::caller_id_for(shared, call, leg, role);
        let (trunk_timeout, language) = {
            let state = shared.state.read();
            let language = late_answer::language(&state, call, role);
            (state.trunk_timeout(call, row), language)
        };
        let phone_timeout = phone_response_timeout(shared, call, leg);
        let set_language = |entry: &mut LegEntry| entry.late_notice.language = language;
        shared.legs.with_entry(leg, set_language);
        let timeouts = trunk_timeout.map(|timeouts| {
            let abort_after = timeouts.end_ms.map(Duration::from_millis);
            let failover_after = Duration::from_millis(timeouts.failover_ms);
            address_timeouts(failover_after, abort_after, tried_address.is_some())
        });
        let mut headers =
            caller_id::asserted_identity_headers(&caller_identity, role, &route.host, route.account.as_deref());
        let auto_answer_headers = auto_answer::headers(&shared.state.read(), call, role, &route.host);
        match recovery {
            Some(recovery) => headers.extend(recovery.replaces.map(|dialog| (HeaderName::Replaces, dialog))),
            None => headers.extend(auto_answer_headers),
        }
        headers.extend(trunk.is_some().then(early_media_supported));
        headers.extend(diversion::headers(shared, call, row, &to, &route.host));
        // Another PBX may loop the call back to us; a registered phone will not.
        if target.flow.is_none() {
            headers.extend(self.max_forwards(call));
        }
        let mut from = caller_id::outbound_from_header(&caller_identity, &route.host, route.account.as_deref());
        if let Some(display_name) = from.display.as_mut().filter(|_| caller_identity.hidden) {
            display_name.insert_str(0, shared.state.read().name_prefix(call, role));
        }
        let mut target = route.uri;
        if let Some(trunk) = &trunk {
            headers.extend(mapped_headers::outbound(&shared.state.read(), trunk, call));
        }
        if route.user_phone {
            carrier::mark_phone_numbers([&mut target, &mut to, &mut from.uri], &mut headers);
        }
        let spec = InviteSpec {
            token,
            target,
            contact_host: route.contact_host,
            extra_part: None,
            flow,
            route: route.route,
            from,
            to: NameAddr::new(to),
            sdp: Some(offers.first),
            fallback_sdps: offers.fallbacks,
            headers,
            credentials: route.credentials,
            resumed_epoch: continued.map(|_| call.epoch),
            // If an answer crosses our CANCEL, the carrier still bills the call, so it must count towards the call
            // limits.
            reports_crossed: language.is_some() || matches!(role, LegRole::Trunk(..)),
            response_timeout: match timeouts {
                Some((_, abort_after)) => abort_after,
                None => Some(phone_timeout),
            },
        };
        let sip = endpoint
            .invite_with_router(spec, routing::router(shared, trunk.as_ref()), leg_events::sink(shared, leg))
            .map_err(|reason| {
                warn!(%leg, %reason, "cannot create leg");
                Cause::CONGESTION
            })?;
        if let Some((failover_after, _)) = timeouts {
            self.watch_for_response(leg, sip.clone(), failover_after, (flow.remote, tried_address));
        }
        shared.legs.with_entry(leg, |entry| entry.sip = Some(sip));
        Ok(())
    }

    /// Max-Forwards for the outgoing legs of a call: the caller's value minus one. A loop cannot lead through a
    /// registered phone, so its calls keep the initial 70 that carriers expect.
    fn max_forwards(&self, call: &CallRow) -> Option<(HeaderName, String)> {
        let extension = call.from.extension.clone().map(|extension| (call.tenant.clone(), extension));
        if extension.is_some_and(|extension| !self.shared.state.read().is_fixed_device(&extension)) {
            return None;
        }
        let caller = call.caller()?.id;
        let invite = self.shared.legs.with_entry(caller, |entry| entry.stored_invite.clone());
        let remaining = invite.flatten()?.max_forwards()?.saturating_sub(1);
        Some((HeaderName::MaxForwards, remaining.to_string()))
    }

    /// The route to a leg's far end, and the flow selected from it.
    pub(super) fn invite_route(
        &self,
        call: &CallRow,
        leg: LegId,
        target: &LegTarget,
    ) -> Result<(InviteRoute, Flow), Cause> {
        let trunk = call.leg(leg).and_then(|row| State::trunk_of(call, row));
        let uri = Uri::parse(&target.uri).ok_or(Cause::UNKNOWN_NUMBER)?;
        let unreachable = unreachable_cause(trunk.is_some(), target);
        let srv_seed = carrier::srv_seed(&self.shared, trunk.as_ref(), call.id);
        let current_target = bindings::current_target(&self.shared.state.read(), call, leg, target);
        let flows = self.flows((call.address, trunk.as_ref()), &current_target, &uri, srv_seed);
        let advertised = self.shared.advertised_address_over(&flows, call.address);
        let mut route = InviteRoute::new(uri, flows, route_set(target), advertised);
        if let Some(trunk) = trunk {
            route = route.via_trunk(&self.shared, &trunk, call.address, srv_seed);
        }
        route.exclude_tried(&call.addresses_tried(leg));
        let flow = route.flows.first().ok_or(unreachable)?;
        let flow = self.flow_after_move(*flow, call.address, call.address);
        Ok((route, flow))
    }

    /// Reports an outgoing leg that gets no response within `timeout`.
    fn watch_for_response(
        &self,
        leg: LegId,
        sip: Leg,
        timeout: Duration,
        (remote, failed_address): (SocketAddr, Option<SocketAddr>),
    ) {
        let shared = Arc::clone(&self.shared);
        task::spawn(async move {
            tokio::time::sleep(timeout).await;
            if sip.has_response() {
                return;
            }
            // A node without a lease sends nothing, so a missing response proves nothing.
            if shared.cluster.lease_valid() {
                shared.dns_cache.mark_unresponsive(remote);
            }
            report_event(&shared, leg, LegEvent::NoResponse { failed_address });
        });
    }

    /// The flows to a phone, static device or trunk, best first. Only a host name yields several, ordered by
    /// `srv_seed`.
    pub(crate) fn flows(
        &self,
        (address, trunk): Origin<'_>,
        target: &LegTarget,
        uri: &Uri,
        srv_seed: u64,
    ) -> Vec<Flow> {
        // With a Path, the next hop is its first proxy: the phone may not be directly reachable.
        let proxy = route_set(target).first();
        let proxy = proxy.and_then(|proxy| NameAddr::parse(proxy));
        let hop = Hop { uri: proxy.as_ref().map_or(uri, |proxy| &proxy.uri), is_proxy: proxy.is_some() };
        let Some(registered) = &target.flow else {
            return flows_to(&self.shared, hop.uri, (address, trunk), srv_seed);
        };
        if registered.transport != Transport::Udp && self.is_connected(registered) {
            return vec![to_sip_flow(registered)];
        }
        let host = registered.remote.ip();
        let contact_host = hop.uri.socket_address().map(|contact| contact.ip());
        let contact_host = contact_host.filter(|_| registered.transport == Transport::Tcp);
        let mut hosts = std::iter::once(host).chain(contact_host);
        let is_trunk = hosts.any(|host| is_trunk_host(&self.shared, host));
        let address = self.shared.address_facing(address, &to_sip_flow(registered));
        let flow = registered_flow(registered, &hop, is_trunk, address, self.shared.ports);
        flow.into_iter().collect()
    }

    /// Whether the node that accepted a connection still holds its address, and the connection is not known to be lost
    /// (see [`bindings::current_target`]). For a local connection, also checks that it is open.
    fn is_connected(&self, flow: &FlowRef) -> bool {
        let holder = self.shared.state.read().holder(flow.local.ip());
        let endpoint = self.shared.endpoint();
        let is_alive = || endpoint.is_none_or(|endpoint| endpoint.is_flow_alive(&to_sip_flow(flow)));
        let may_be_alive = flow.connection.is_some() || holder == Some(self.shared.node);
        holder == Some(flow.node) && may_be_alive && is_alive()
    }
}

/// Whether a Contact belongs to a browser phone: no other phone signals over WebSocket (RFC 7118 §5.2).
fn is_browser(contact: &Uri) -> bool {
    Protocol::from_uri(contact).is_some_and(Protocol::is_websocket)
}

/// The hangup cause for a leg that has no usable flow.
fn unreachable_cause(is_trunk: bool, target: &LegTarget) -> Cause {
    // A trunk's host may not be resolved yet, in which case the next trunk is tried. A disconnected phone will
    // reconnect, so its cause must not count as a missed call for the agent.
    if is_trunk {
        strowger_model::trunk::UNREACHABLE
    } else if target.flow.is_some() {
        Cause::FAILURE
    } else {
        Cause::UNKNOWN_NUMBER
    }
}

/// The next hop to a phone, from its Contact or Path.
struct Hop<'a> {
    uri: &'a Uri,
    is_proxy: bool,
}

/// The response timeouts for one address: until failover, and until the leg is aborted. The trunk's timeouts are capped
/// while its host has other addresses.
fn address_timeouts(
    failover_after: Duration,
    abort_after: Option<Duration>,
    has_alternatives: bool,
) -> (Duration, Option<Duration>) {
    if has_alternatives {
        let abort_after = abort_after.map(|abort_after| abort_after.min(ADDRESS_ABORT_TIMEOUT));
        return (failover_after.min(ADDRESS_FAILOVER_TIMEOUT), abort_after);
    }
    (failover_after, abort_after)
}

/// The `Ended` event for a leg that was rejected or timed out. If the call may fail over to another address of the
/// host, the event names the address that failed (RFC 3263 §4.3).
pub(super) fn failure_event(shared: &Shared, leg: LegId, cause: Cause) -> LegEvent {
    let tried = shared.legs.with_entry(leg, |entry| entry.tried_address).flatten();
    LegEvent::Ended {
        sip_call_id: String::new(),
        cause,
        forward: Vec::new(),
        // The carrier's other servers know the same account.
        failed_address: tried.filter(|_| matches!(cause.status, 408 | 500..=599) && cause != ACCOUNT_FAULT),
        quality: None,
    }
}

pub(super) fn undelivered_cause(shared: &Shared, leg: LegId) -> Cause {
    shared.trunk_of(leg).map_or(Cause::from_status(503), |_| strowger_model::trunk::UNREACHABLE)
}

/// The flows from a service address to the host of a URI, best first.
pub(crate) fn flows_to(shared: &Shared, uri: &Uri, (from, trunk): Origin<'_>, srv_seed: u64) -> Vec<Flow> {
    let remotes = shared.dns_cache.remotes(uri, shared.families_at(from), srv_seed);
    let flow = |to: dns::ResolvedAddress| {
        let from = shared.source_address(from, to.address.ip(), trunk)?;
        Some(new_flow(to.protocol, from, to.address, shared.ports))
    };
    remotes.into_iter().filter_map(flow).collect()
}

fn new_flow(protocol: Protocol, from: IpAddr, to: SocketAddr, ports: SipPorts) -> Flow {
    Flow::new(protocol, SocketAddr::new(from, ports.port(protocol)), to)
}

/// The flow to a phone that registered over UDP, or whose connection is closed. There is none for TLS and WebSocket:
/// those clients do not accept connections, and reconnect on their own.
///
/// The phone is called from the service address that it registered with, because a NAT or firewall admits nothing else,
/// and only at the source host of its REGISTER. Its Contact and Path may name another port on that host, but never
/// another host: otherwise a stolen password could make us call a third party, or a carrier that authenticates us by
/// source address. On a trunk's host they may not even change the port.
fn registered_flow(
    registered: &FlowRef,
    hop: &Hop<'_>,
    is_trunk: bool,
    address: IpAddr,
    ports: SipPorts,
) -> Option<Flow> {
    let remote = registered.remote;
    let hop_address = hop.uri.socket_address();
    if !matches!(registered.transport, Transport::Udp | Transport::Tcp) {
        return None;
    }
    // A phone on this host may connect from one local address and listen on another.
    let is_loopback = |at: &SocketAddr| at.ip().to_canonical().is_loopback();
    let is_source_host = |hop_address: &SocketAddr| {
        hop_address.ip().to_canonical() == remote.ip().to_canonical()
            || (is_loopback(hop_address) && is_loopback(&remote))
    };
    if registered.transport == Transport::Tcp {
        // A phone on this host may advertise its LAN address and listen only there.
        let is_local = |hop_address: &SocketAddr| is_loopback(&remote) && is_local_host(hop_address.ip());
        // Any other phone whose Contact names another host is behind a NAT, which blocks inbound connections.
        let hop_address = hop_address.filter(|addr| hop.is_proxy || is_source_host(addr) || is_local(addr))?;
        // The source port of the old connection is not a listening port.
        let host = if is_local(&hop_address) { hop_address.ip() } else { remote.ip() };
        let listen_address = SocketAddr::new(host, hop_address.port());
        return (!is_trunk).then(|| new_flow(Protocol::Tcp, address, listen_address, ports));
    }
    let hop_address = hop_address.filter(|addr| hop.is_proxy && is_source_host(addr) && !is_trunk);
    Some(match hop_address {
        Some(hop_address) => {
            let protocol = protocol_of(hop.uri).unwrap_or(Protocol::Udp);
            new_flow(protocol, registered.local.ip(), hop_address, ports)
        }
        None => to_sip_flow(registered),
    })
}

#[cfg(test)]
mod tests {
    use strowger_model::ids::NodeId;

    use super::*;

    #[test]
    fn registered_phone_is_called_only_at_its_source_host() {
        let ports = SipPorts::default();
        let (udp, tcp, tls) = (Transport::Udp, Transport::Tcp, Transport::Tls);
        for (transport, uri, is_proxy, is_trunk, expected) in [
            // The Contact is behind a NAT, is the public address, or names a third party.
            (udp, "sip:1@192.168.7.20", false, false, "203.0.113.5:40001"),
            (udp, "sip:1@203.0.113.5:40001", false, false, "203.0.113.5:40001"),
            (udp, "sip:0900@198.51.100.1", false, false, "203.0.113.5:40001"),
            // A proxy's Path may change the port, but not the host.
            (udp, "sip:203.0.113.5:5080;lr", true, false, "203.0.113.5:5080"),
            (udp, "sip:198.51.100.1;lr", true, false, "203.0.113.5:40001"),
            (udp, "sip:proxy.example;lr", true, false, "203.0.113.5:40001"),
            (udp, "sip:203.0.113.5:5060;lr", true, true, "203.0.113.5:40001"),
            // Closed connections.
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
            let call_address = IpAddr::from([10, 0, 0, 21]);
            let flow = registered_flow(&registered, &hop, is_trunk, call_address, ports);
            let to = flow.map(|flow| flow.remote.to_string());
            assert_eq!(to.unwrap_or_default(), expected, "{transport:?} {uri}");
            let from = flow.map(|flow| flow.local.ip());
            if transport == udp {
                assert_eq!(from, Some(registered.local.ip()), "a NAT admits no other source");
            }
        }
    }

    #[test]
    fn local_phone_is_called_at_its_listen_address() {
        let registered = FlowRef {
            transport: Transport::Tcp,
            local: ([127, 0, 0, 1], 5_060).into(),
            remote: ([127, 0, 0, 1], 40_001).into(),
            connection: None,
            node: NodeId(1),
            path: Vec::new(),
        };
        let local_hosts = strowger_platform::networks::networks().into_iter();
        let local_hosts = local_hosts.map(|network| (network.addr(), true));
        let others = [("127.0.0.72", true), ("203.0.113.5", false)];
        let parsed = |host: &str| host.parse::<IpAddr>().expect("valid address");
        let others = others.map(|(host, is_local)| (parsed(host), is_local));
        for (host, is_local) in local_hosts.chain(others) {
            let contact = SocketAddr::new(host, 5_062);
            let uri = Uri::parse(&format!("sip:1@{contact};transport=tcp")).expect("valid URI");
            let hop = Hop { uri: &uri, is_proxy: false };
            let from = IpAddr::from([127, 0, 0, 2]);
            let flow = registered_flow(&registered, &hop, false, from, SipPorts::default());
            let to = flow.map(|flow| flow.remote);
            assert_eq!(to, is_local.then_some(contact), "{host}");
        }
    }

    #[test]
    fn disconnected_phone_fails_without_a_missed_call() {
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
        assert_eq!(unreachable_cause(false, &target).status, 503);
        target.flow = None;
        assert_eq!(unreachable_cause(false, &target), Cause::UNKNOWN_NUMBER);
        assert_eq!(unreachable_cause(true, &target).status, 503);
    }
}
