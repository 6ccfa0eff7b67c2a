//! Raises alarms for calls that are rejected although nothing is down: a phone requires SRTP, a certificate is invalid,
//! a carrier calls from an unlisted address, or a commit is too slow. Rejections by a carrier are passed to its trunk actor.
//!
//! Each node reports its own observations. An alarm clears with its cause, and at the latest
//! [`limits::REJECTION_ALARM_TTL_MS`] after the last rejected call.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use strowger_actors::hint::Hint;
use strowger_actors::placement::ActorId;
use strowger_model::call::{CallRow, Caller, Cause, Transport};
use strowger_model::ids::{Extension, LegId, TenantId, TenantKey, TrunkName};
use strowger_model::limits::GUEST_CALLS_PER_SOURCE;
use strowger_model::site::EncryptionPolicy;
use strowger_model::time::TimeMs;
use strowger_model::trunk::is_carrier_rejection;
use strowger_platform::alarms::{NodeAlarms, wall};
use strowger_platform::operator_error::code;
use strowger_sip::leg::LegEvent;
use strowger_sip::transport::UNDELIVERED;
use strowger_state::State;

use super::{breaker_feedback, carrier};
use crate::Shared;
use crate::audio::session::Offer;
use crate::audio::srtp_policy::is_encrypted_only;
use crate::limits;
use crate::registrar::bindings;

/// Interval for reconciling the alarms with the state.
const POLL_INTERVAL: Duration = Duration::from_secs(5);

/// The guest limit alarm shows the latest source address, but is updated at most this often.
const GUEST_ALARM_UPDATE_MS: u64 = 30_000;

/// Shorter than the other alarms, because this one has no cause that an operator could correct to clear it.
const COMMIT_ALARM_TTL_MS: u64 = 60_000;

/// Maximum concurrent per-phone alarms. A node's alarm count is limited, and other alarms matter more.
const PHONE_ALARMS_MAX: usize = 8;

#[derive(Default)]
pub struct Rejections(Mutex<Observations>);

#[derive(Default)]
struct Observations {
    /// The last guest source to hit the concurrent call limit, and when.
    guest: Option<(IpAddr, TimeMs)>,
    /// Trunk servers that failed certificate verification, with the time of the last failure.
    unverified: BTreeMap<Server, TimeMs>,
    /// Phones that require SRTP although their extension does not use it.
    phones: BTreeMap<Phone, SrtpMismatch>,
    /// When a call was last rejected because its commit failed, and the number of such calls since the alarm was raised.
    uncommitted: Option<(TimeMs, u64)>,
}

/// A phone that requires SRTP.
struct SrtpMismatch {
    /// When a call last failed for that reason.
    at: TimeMs,
    /// The direction that fails. A phone that cannot make calls may still receive them.
    direction: CallDirection,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum CallDirection {
    ToPhone,
    FromPhone,
}

/// An extension, and the host of one of its phones.
type Phone = (TenantKey<Extension>, IpAddr);

fn phone_label(((_, extension), host): &Phone) -> String {
    format!("{extension} at {host}")
}

/// A trunk and the address of one of its servers; `None` for the peer's inbound connections.
type Server = (TrunkName, Option<IpAddr>);

/// Each server has its own alarm, because a shared one would flap if only some servers fail.
fn alarm_key((trunk, address): &Server) -> String {
    match address {
        Some(address) => format!("{trunk} at {address}"),
        None => format!("calls of {trunk}"),
    }
}

impl Rejections {
    /// Raises the alarm for a guest source that hit its concurrent call limit.
    fn record_guest_limit(&self, alarms: &NodeAlarms, source: IpAddr, now: TimeMs) {
        let mut observations = self.0.lock();
        let last = observations.guest.map(|(_, at)| at);
        if last.is_some_and(|at| now.distance(at) < GUEST_ALARM_UPDATE_MS) {
            return;
        }
        observations.guest = Some((source, now));
        let limit = GUEST_CALLS_PER_SOURCE;
        let what = format!(
            "calls from {source} are being rejected: an address that matches no trunk is limited \
             to {limit} concurrent calls"
        );
        let next = "if it belongs to a carrier, add it to the trunk's `sources` and apply the site file";
        alarms.warning(code::GUEST_CALL_LIMIT, "", what, next);
    }

    /// Raises the alarm for calls that this node rejects with 503 although it has quorum.
    pub(crate) fn on_commit_failed(&self, alarms: &NodeAlarms, now: TimeMs) {
        let mut observations = self.0.lock();
        let count = observations.uncommitted.map_or(1, |(_, count)| count + 1);
        observations.uncommitted = Some((now, count));
        let what = format!("new calls were rejected because the cluster did not commit them in time ({count} so far)");
        let next = "run `strowger doctor`, and check the nodes' disks, CPU load and network";
        alarms.warning(code::CALLS_REJECTED, "", what, next);
    }

    /// Raises the alarm for a rejected server certificate, or a missing client certificate.
    pub(crate) fn on_certificate_rejected(&self, alarms: &NodeAlarms, (server, now): (Server, TimeMs), what: String) {
        let next = match server.1 {
            Some(_) => "check the trunk's host, port and `ca_file`, and the carrier's TLS versions and cipher suites",
            None => "have the peer present a client certificate, or set require_client_certificate = false",
        };
        alarms.critical(code::TRUNK_CERTIFICATE, alarm_key(&server), what, next);
        self.0.lock().unverified.insert(server, now);
    }

    pub(crate) fn on_certificate_verified(&self, alarms: &NodeAlarms, server: &Server) {
        if self.0.lock().unverified.remove(server).is_some() {
            alarms.clear(code::TRUNK_CERTIFICATE, &alarm_key(server));
        }
    }

    /// Raises the alarm for a phone that rejected plain RTP, or offered only SRTP.
    fn on_plain_rtp_refused(&self, alarms: &NodeAlarms, (phone, direction): (Phone, CallDirection), now: TimeMs) {
        let mut observations = self.0.lock();
        if observations.phones.len() >= PHONE_ALARMS_MAX && !observations.phones.contains_key(&phone) {
            return;
        }
        let name = phone_label(&phone);
        let action = match direction {
            CallDirection::ToPhone => "receive calls",
            CallDirection::FromPhone => "make calls",
        };
        let what = format!("phone {name} cannot {action}: it requires SRTP");
        let next =
            "set the phone to TLS and its extension to encryption = \"optional\", or make SRTP optional on the phone";
        alarms.warning(code::SRTP_REQUIRED, name, what, next);
        let previous = observations.phones.get(&phone).map(|previous| previous.direction);
        let direction = previous.filter(|previous| *previous == CallDirection::FromPhone).unwrap_or(direction);
        observations.phones.insert(phone, SrtpMismatch { at: now, direction });
    }

    /// Clears the alarm for a phone that rang, answered, or called with plain RTP.
    fn on_plain_rtp_accepted(&self, alarms: &NodeAlarms, phone: &Phone, direction: CallDirection) {
        let mut observations = self.0.lock();
        // Some phones accept plain RTP on incoming calls, but never offer it.
        let mismatch = observations.phones.get(phone);
        if mismatch.is_some_and(|mismatch| mismatch.direction == direction) {
            observations.phones.remove(phone);
            alarms.clear(code::SRTP_REQUIRED, &phone_label(phone));
        }
    }

    fn update_alarms(&self, alarms: &NodeAlarms, state: &State) {
        let now = state.meta.now;
        let is_expired = |at: TimeMs| now.distance(at) >= limits::REJECTION_ALARM_TTL_MS;
        let mut observations = self.0.lock();
        let sites = || state.sites.values().map(|row| &row.site.trunks);
        observations.unverified.retain(|(trunk, address), at| {
            let mut specs = sites().filter_map(|trunks| trunks.get(trunk));
            let is_checked = specs.any(|spec| address.is_some() || spec.requires_client_cert);
            let is_current = !is_expired(*at) && is_checked;
            if !is_current {
                let server = (trunk.clone(), *address);
                alarms.clear(code::TRUNK_CERTIFICATE, &alarm_key(&server));
            }
            is_current
        });
        observations.phones.retain(|phone, mismatch| {
            let still_applies = match mismatch.direction {
                CallDirection::ToPhone => is_offered_plain_rtp(state, phone),
                CallDirection::FromPhone => has_no_encryption(state, &phone.0),
            };
            let is_current = !is_expired(mismatch.at) && still_applies;
            if !is_current {
                alarms.clear(code::SRTP_REQUIRED, &phone_label(phone));
            }
            is_current
        });
        if observations.uncommitted.take_if(|(at, _)| wall().distance(*at) >= COMMIT_ALARM_TTL_MS).is_some() {
            alarms.clear(code::CALLS_REJECTED, "");
        }
        let mut trunks = sites().flat_map(BTreeMap::values);
        let cleared = observations
            .guest
            .take_if(|(source, at)| is_expired(*at) || trunks.any(|trunk| carrier::is_source(trunk, *source)));
        if cleared.is_some() {
            alarms.clear(code::GUEST_CALL_LIMIT, "");
        }
    }
}

/// The registered phone that a leg calls. Browsers are excluded, since their media is always encrypted.
fn called_phone(state: &State, call: &CallRow, leg: LegId) -> Option<Phone> {
    let flow = call.leg(leg)?.target.as_ref()?.flow.as_ref()?;
    let is_browser = matches!(flow.transport, Transport::Ws | Transport::Wss);
    let phone = bindings::leg_extension(state, call, leg).filter(|_| !is_browser)?;
    Some((phone, flow.remote.ip().to_canonical()))
}

/// Whether SRTP is off for this extension.
fn has_no_encryption(state: &State, (tenant, extension): &TenantKey<Extension>) -> bool {
    let site = state.site(tenant);
    let spec = site.and_then(|site| site.extensions.get(extension));
    spec.is_some_and(|spec| spec.secure == EncryptionPolicy::Off)
}

/// Whether this phone is offered only plain RTP.
fn is_offered_plain_rtp(state: &State, (phone, host): &Phone) -> bool {
    let site = state.site(&phone.0);
    let spec = site.and_then(|site| site.extensions.get(&phone.1));
    let is_off = spec.is_none_or(|spec| spec.secure == EncryptionPolicy::Off);
    bindings::of_extension(state, phone).iter().any(|binding| {
        let flow = &binding.flow;
        flow.remote.ip().to_canonical() == *host && (is_off || !flow.transport.is_secure())
    })
}

/// Raises an alarm for a phone that rejected our plain RTP offer. Returns false if the far end is not a registered
/// phone.
pub fn report_srtp_required(shared: &Shared, leg: LegId) -> bool {
    let found = shared.with_call(leg, |state, call| Some((called_phone(state, call, leg)?, state.meta.now)));
    let Some((phone, now)) = found else {
        return false;
    };
    let alarms = &shared.alarms;
    let phone = (phone, CallDirection::ToPhone);
    shared.rejections.on_plain_rtp_refused(alarms, phone, now);
    true
}

/// Records a caller's offer and any rejection cause. Raises an alarm for a phone that offers only SRTP although its
/// extension does not use it.
pub fn on_offer(
    shared: &Shared,
    (tenant, from, source): (&TenantId, &Caller, IpAddr),
    (offer, refused): (&Offer, Option<Cause>),
) {
    let Some(extension) = &from.extension else {
        return;
    };
    let phone = ((tenant.clone(), extension.clone()), source.to_canonical());
    let (rejections, alarms) = (&shared.rejections, &shared.alarms);
    match (is_encrypted_only(offer), refused) {
        (true, Some(Cause::NO_CODEC)) => {
            let now = shared.state.read().meta.now;
            rejections.on_plain_rtp_refused(alarms, (phone, CallDirection::FromPhone), now);
        }
        (false, None) => rejections.on_plain_rtp_accepted(alarms, &phone, CallDirection::FromPhone),
        // An emergency call is accepted regardless, and a rejection may have another cause.
        (true, None) | (_, Some(_)) => {}
    }
}

/// Passes a carrier's response to its trunk actor, and clears the SRTP alarm of a phone that accepts a call.
pub fn on_leg_event(shared: &Shared, leg: LegId, event: &LegEvent) {
    let rejection = match event {
        LegEvent::Failed { reason, .. } if reason == UNDELIVERED => Some("the TCP or TLS connection failed".to_owned()),
        LegEvent::Failed { status, reason, q850, .. }
            if is_carrier_rejection(*status)
                || carrier::fault_cause(shared, leg, (*status, *q850), reason).is_some() =>
        {
            Some(format!("{status} {reason}"))
        }
        LegEvent::Ringing | LegEvent::Progress { status: 180, .. } | LegEvent::Answered { .. } => None,
        _ => return,
    };
    let rejections = &shared.rejections;
    let has_phone_alarms = !rejections.0.lock().phones.is_empty();
    let Some(id) = shared.legs.call_of(leg) else {
        return;
    };
    let (trunk, phone) = {
        let state = shared.state.read();
        let call = state.calls.get(&id);
        let trunk = call.and_then(|call| State::trunk_of(call, call.leg(leg)?));
        let phone = call.filter(|_| has_phone_alarms).and_then(|call| called_phone(&state, call, leg));
        (trunk, phone)
    };
    if let Some(phone) = phone.filter(|_| rejection.is_none()) {
        rejections.on_plain_rtp_accepted(&shared.alarms, &phone, CallDirection::ToPhone);
    }
    // The circuit breaker handles rejections of automatic calls, since it can tell a bad number from an outage.
    if let Some(trunk) = trunk.filter(|_| rejection.is_none() || !breaker_feedback::is_automatic(shared, id)) {
        let rejected = |response: String| Hint::CallRejected(id, response.trim_end().to_owned());
        shared.send_hint(ActorId::Trunk(trunk), rejection.map_or(Hint::CallAccepted, rejected));
    }
}

pub fn on_guest_limit(shared: &Shared, source: IpAddr) {
    let now = shared.state.read().meta.now;
    let source = source.to_canonical();
    shared.rejections.record_guest_limit(&shared.alarms, source, now);
}

pub async fn run(shared: Arc<Shared>) {
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        let (alarms, is_leader) = (&shared.alarms, shared.cluster.is_caught_up_leader());
        let state = shared.state.read();
        shared.rejections.update_alarms(alarms, &state);
        shared.missing_acks.update_alarms(alarms, wall());
        shared.unknown_dids.update_alarms(alarms, &state);
        let mass_expiry = &shared.mass_expiry;
        let now = TimeMs(shared.cluster.clock_ms());
        mass_expiry.update_alarms(alarms, &state, (shared.ports, is_leader), now);
        shared.unknown_sources.update_alarms(alarms, &state, wall());
        shared.displaced.update_alarms(alarms, &state, now);
        shared.unknown_extensions.update_alarms(alarms, &state);
        shared.failing_phones.update_alarms(alarms, &state);
    }
}

#[cfg(test)]
mod tests {
    use strowger_model::operations::node_alarm::NodeAlarm;
    use strowger_model::site::row::SiteRow;
    use strowger_model::site::{ExtensionSpec, Site, TrunkSpec};

    use super::*;

    fn alarm_texts(alarms: &NodeAlarms) -> Vec<String> {
        let describe = |alarm: &NodeAlarm| format!("{} {}", alarm.code, alarm.what);
        alarms.list().iter().map(describe).collect()
    }

    fn state_with(site: Site) -> State {
        let mut state = State::default();
        state.sites.insert(Arc::new(SiteRow {
            ownership_history: Arc::default(),
            delegated_routes: [].into(),
            preview: None,
            version: 1,
            applied_at: TimeMs(0),
            site: Arc::new(site),
            text: String::new(),
        }));
        state
    }

    #[test]
    fn certificate_alarms_are_per_server() {
        let (rejections, alarms) = (Rejections::default(), NodeAlarms::default());
        let server = |n: u8| {
            let address = IpAddr::from([192, 0, 2, n]);
            (TrunkName::from("telco"), Some(address))
        };
        let now = TimeMs(1_000);
        rejections.on_certificate_rejected(&alarms, (server(1), now), "it is wrong".to_owned());
        rejections.on_certificate_verified(&alarms, &server(2));
        assert_eq!(alarm_texts(&alarms), ["SW0638 it is wrong"]);
        rejections.on_certificate_verified(&alarms, &server(1));
        assert!(alarm_texts(&alarms).is_empty());
    }

    #[test]
    fn client_certificate_alarm_clears_when_not_required() {
        let (rejections, alarms) = (Rejections::default(), NodeAlarms::default());
        let state = |requires_client_cert| {
            let spec = TrunkSpec { requires_client_cert, ..TrunkSpec::default() };
            state_with(Site { trunks: [("telco".into(), spec)].into(), ..Site::default() })
        };
        let inbound = (TrunkName::from("telco"), None);
        rejections.on_certificate_rejected(&alarms, (inbound, TimeMs(0)), "it shows none".to_owned());
        rejections.update_alarms(&alarms, &state(true));
        assert_eq!(alarm_texts(&alarms), ["SW0638 it shows none"]);
        rejections.update_alarms(&alarms, &state(false));
        assert!(alarm_texts(&alarms).is_empty());
    }

    #[test]
    fn srtp_alarm_clears_when_the_phone_rings() {
        let (rejections, alarms) = (Rejections::default(), NodeAlarms::default());
        let phone = |n: u8| -> Phone {
            let extension = ("t".into(), Extension::from("1005"));
            (extension, IpAddr::from([192, 0, 2, n]))
        };
        let now = TimeMs(1_000);
        rejections.on_plain_rtp_refused(&alarms, (phone(1), CallDirection::ToPhone), now);
        rejections.on_plain_rtp_accepted(&alarms, &phone(2), CallDirection::ToPhone);
        let list = alarm_texts(&alarms);
        assert!(list[0].starts_with("SW0640 phone 1005 at 192.0.2.1 "));
        rejections.on_plain_rtp_accepted(&alarms, &phone(1), CallDirection::ToPhone);
        assert!(alarm_texts(&alarms).is_empty());
        rejections.on_plain_rtp_refused(&alarms, (phone(1), CallDirection::ToPhone), now);
        rejections.update_alarms(&alarms, &State::default());
        assert!(alarm_texts(&alarms).is_empty(), "the phone is no longer registered");
    }

    #[test]
    fn srtp_only_offer_raises_an_alarm() {
        let state = |secure| {
            let spec = ExtensionSpec { secure, ..ExtensionSpec::default() };
            state_with(Site { tenant: "t".into(), extensions: [("1005".into(), spec)].into(), ..Site::default() })
        };
        let (rejections, alarms) = (Rejections::default(), NodeAlarms::default());
        let phone: Phone = (("t".into(), "1005".into()), IpAddr::from([192, 0, 2, 1]));
        let refuse = || {
            let refused = (phone.clone(), CallDirection::FromPhone);
            rejections.on_plain_rtp_refused(&alarms, refused, TimeMs(0));
        };
        refuse();
        rejections.on_plain_rtp_accepted(&alarms, &phone, CallDirection::ToPhone);
        rejections.update_alarms(&alarms, &state(EncryptionPolicy::Off));
        let list = alarm_texts(&alarms);
        let what = "SW0640 phone 1005 at 192.0.2.1 cannot make calls: ";
        assert!(list[0].starts_with(what), "although it rings: {list:?}");
        rejections.update_alarms(&alarms, &state(EncryptionPolicy::Preferred));
        assert!(alarm_texts(&alarms).is_empty(), "the extension now uses SRTP");
        refuse();
        rejections.on_plain_rtp_accepted(&alarms, &phone, CallDirection::FromPhone);
        assert!(alarm_texts(&alarms).is_empty(), "the phone now offers plain RTP");
    }

    #[test]
    fn guest_limit_alarm_expires_after_an_hour() {
        let (rejections, alarms) = (Rejections::default(), NodeAlarms::default());
        let mut state = State::default();
        for n in 1..=3 {
            let source = IpAddr::from([192, 0, 2, n]);
            rejections.record_guest_limit(&alarms, source, TimeMs(u64::from(n) * 20_000));
        }
        let list = alarm_texts(&alarms);
        assert_eq!(list.len(), 1);
        assert!(list[0].contains("from 192.0.2.3 "), "{list:?}");
        state.meta.now = TimeMs(limits::REJECTION_ALARM_TTL_MS);
        rejections.update_alarms(&alarms, &state);
        assert_eq!(alarm_texts(&alarms).len(), 1);
        state.meta.now = TimeMs(60_000 + limits::REJECTION_ALARM_TTL_MS);
        rejections.update_alarms(&alarms, &state);
        assert!(alarm_texts(&alarms).is_empty());
    }
}
