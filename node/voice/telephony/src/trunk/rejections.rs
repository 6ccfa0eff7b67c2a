//! Raises alarms for calls that are rejected although nothing is down: a phone requires SRTP, a certificate is invalid,
//! or a carrier calls from an unlisted address. Rejections by a carrier are passed to its trunk actor.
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
use strowger_model::limits::STRANGER_CALLS_PER_SOURCE;
use strowger_model::site::EncryptionPolicy;
use strowger_model::time::TimeMs;
use strowger_model::trunk::is_carrier_rejection;
use strowger_platform::alarms::{NodeAlarms, wall};
use strowger_platform::fault::code;
use strowger_sip::leg::LegEvent;
use strowger_sip::transport::UNDELIVERED;
use strowger_state::State;

use super::{carrier, responses};
use crate::Shared;
use crate::audio::session::Offer;
use crate::audio::srtp_policy::is_encrypted_only;
use crate::limits;
use crate::registrar::bindings;

/// Interval for reconciling the alarms with the state.
const LOOK: Duration = Duration::from_secs(5);

/// The guest limit alarm shows the latest source address, but is updated at most this often.
const RENAMED_MS: u64 = 30_000;

/// Maximum concurrent per-phone alarms. A node's alarm count is limited, and other alarms matter more.
const PHONES_TOLD: usize = 8;

#[derive(Default)]
pub struct Rejections(Mutex<Noted>);

#[derive(Default)]
struct Noted {
    /// The last guest source to hit the concurrent call limit, and when.
    stranger: Option<(IpAddr, TimeMs)>,
    /// Trunk servers that failed certificate verification, with the time of the last failure.
    unproved: BTreeMap<Server, TimeMs>,
    /// Phones that require SRTP although their extension does not use it.
    phones: BTreeMap<Phone, Strict>,
}

/// A phone that requires SRTP.
struct Strict {
    /// When a call last failed for that reason.
    at: TimeMs,
    /// The direction that fails. A phone that cannot make calls may still receive them.
    way: Way,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Way {
    To,
    From,
}

/// An extension, and the host of one of its phones.
type Phone = (TenantKey<Extension>, IpAddr);

fn name_of(((_, extension), host): &Phone) -> String {
    format!("{extension} at {host}")
}

/// A trunk and the address of one of its servers; `None` for the peer's inbound connections.
type Server = (TrunkName, Option<IpAddr>);

/// Each server has its own alarm, because a shared one would flap if only some servers fail.
fn key_of((trunk, address): &Server) -> String {
    match address {
        Some(address) => format!("{trunk} at {address}"),
        None => format!("calls of {trunk}"),
    }
}

impl Rejections {
    /// Raises the alarm for a guest source that hit its concurrent call limit.
    fn crowded(&self, conditions: &NodeAlarms, source: IpAddr, now: TimeMs) {
        let mut noted = self.0.lock();
        let last = noted.stranger.map(|(_, at)| at);
        if last.is_some_and(|at| now.distance(at) < RENAMED_MS) {
            return;
        }
        noted.stranger = Some((source, now));
        let most = STRANGER_CALLS_PER_SOURCE;
        let what = format!(
            "calls from {source} are being rejected: an address that matches no trunk is limited \
             to {most} concurrent calls"
        );
        let next = "if it belongs to a carrier, add it to the trunk's `sources` and apply the site file";
        conditions.warning(code::CALLER_UNNAMED, "", what, next);
    }

    /// Raises the alarm for a rejected server certificate, or a missing client certificate.
    pub(crate) fn on_certificate_rejected(
        &self,
        conditions: &NodeAlarms,
        (server, now): (Server, TimeMs),
        what: String,
    ) {
        let next = match server.1 {
            Some(_) => "check the trunk's host, port and `ca_file`, and the carrier's TLS versions and cipher suites",
            None => "have the peer present a client certificate, or set shows_certificate = false",
        };
        conditions.critical(code::TRUNK_CERTIFICATE, key_of(&server), what, next);
        self.0.lock().unproved.insert(server, now);
    }

    pub(crate) fn on_certificate_verified(&self, conditions: &NodeAlarms, server: &Server) {
        if self.0.lock().unproved.remove(server).is_some() {
            conditions.clear(code::TRUNK_CERTIFICATE, &key_of(server));
        }
    }

    /// Raises the alarm for a phone that rejected plain RTP, or offered only SRTP.
    fn clear_refused(&self, conditions: &NodeAlarms, (phone, way): (Phone, Way), now: TimeMs) {
        let mut noted = self.0.lock();
        if noted.phones.len() >= PHONES_TOLD && !noted.phones.contains_key(&phone) {
            return;
        }
        let name = name_of(&phone);
        let cannot = match way {
            Way::To => "receive calls",
            Way::From => "make calls",
        };
        let what = format!("phone {name} cannot {cannot}: it requires SRTP");
        let next = "set the phone to TLS and its extension to secure = \"wanted\", or make SRTP optional on the phone";
        conditions.warning(code::CLEAR_REFUSED, name, what, next);
        let before = noted.phones.get(&phone).map(|before| before.way);
        let way = before.filter(|before| *before == Way::From).unwrap_or(way);
        noted.phones.insert(phone, Strict { at: now, way });
    }

    /// Clears the alarm for a phone that rang, answered, or called with plain RTP.
    fn phone_takes(&self, conditions: &NodeAlarms, phone: &Phone, way: Way) {
        let mut noted = self.0.lock();
        // Some phones accept plain RTP on incoming calls, but never offer it.
        let strict = noted.phones.get(phone);
        if strict.is_some_and(|strict| strict.way == way) {
            noted.phones.remove(phone);
            conditions.clear(code::CLEAR_REFUSED, &name_of(phone));
        }
    }

    fn review(&self, conditions: &NodeAlarms, state: &State) {
        let now = state.meta.now;
        let is_old = |at: TimeMs| now.distance(at) >= limits::REFUSALS_STAND_MS;
        let mut noted = self.0.lock();
        let sites = || state.sites.values().map(|row| &row.site.trunks);
        noted.unproved.retain(|(trunk, address), at| {
            let mut named = sites().filter_map(|trunks| trunks.get(trunk));
            let is_checked = named.any(|spec| address.is_some() || spec.shows_certificate);
            let stays = !is_old(*at) && is_checked;
            if !stays {
                let server = (trunk.clone(), *address);
                conditions.clear(code::TRUNK_CERTIFICATE, &key_of(&server));
            }
            stays
        });
        noted.phones.retain(|phone, strict| {
            let stands = match strict.way {
                Way::To => is_offered_clear(state, phone),
                Way::From => has_no_encryption(state, &phone.0),
            };
            let stays = !is_old(strict.at) && stands;
            if !stays {
                conditions.clear(code::CLEAR_REFUSED, &name_of(phone));
            }
            stays
        });
        let mut trunks = sites().flat_map(BTreeMap::values);
        let over = noted
            .stranger
            .take_if(|(source, at)| is_old(*at) || trunks.any(|trunk| carrier::is_source(trunk, *source)));
        if over.is_some() {
            conditions.clear(code::CALLER_UNNAMED, "");
        }
    }
}

/// The registered phone that a leg calls. Browsers are excluded, since their media is always encrypted.
fn phone_at(state: &State, call: &CallRow, leg: LegId) -> Option<Phone> {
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
fn is_offered_clear(state: &State, (phone, host): &Phone) -> bool {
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
    let found = shared.with_call(leg, |state, call| Some((phone_at(state, call, leg)?, state.meta.now)));
    let Some((phone, now)) = found else {
        return false;
    };
    let conditions = &shared.conditions;
    let phone = (phone, Way::To);
    shared.refusals.clear_refused(conditions, phone, now);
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
    let (refusals, conditions) = (&shared.refusals, &shared.conditions);
    match (is_encrypted_only(offer), refused) {
        (true, Some(Cause::NO_CODEC)) => {
            let now = shared.state.read().meta.now;
            refusals.clear_refused(conditions, (phone, Way::From), now);
        }
        (false, None) => refusals.phone_takes(conditions, &phone, Way::From),
        // An emergency call is accepted regardless, and a rejection may have another cause.
        (true, None) | (_, Some(_)) => {}
    }
}

/// Passes a carrier's response to its trunk actor, and clears the SRTP alarm of a phone that accepts a call.
pub fn on_leg_event(shared: &Shared, leg: LegId, event: &LegEvent) {
    let refusal = match event {
        LegEvent::Failed { reason, .. } if reason == UNDELIVERED => Some("the TCP or TLS connection failed".to_owned()),
        LegEvent::Failed { status, reason, .. } if is_carrier_rejection(*status) => Some(format!("{status} {reason}")),
        LegEvent::Ringing | LegEvent::Progress { status: 180, .. } | LegEvent::Answered { .. } => None,
        _ => return,
    };
    let refusals = &shared.refusals;
    let has_phone_alarms = !refusals.0.lock().phones.is_empty();
    let Some(id) = shared.legs.call_of(leg) else {
        return;
    };
    let (trunk, phone) = {
        let state = shared.state.read();
        let call = state.calls.get(&id);
        let trunk = call.and_then(|call| State::trunk_of(call, call.leg(leg)?));
        let phone = call.filter(|_| has_phone_alarms).and_then(|call| phone_at(&state, call, leg));
        (trunk, phone)
    };
    if let Some(phone) = phone.filter(|_| refusal.is_none()) {
        refusals.phone_takes(&shared.conditions, &phone, Way::To);
    }
    // The circuit breaker handles rejections of automatic calls, since it can tell a bad number from an outage.
    if let Some(trunk) = trunk.filter(|_| refusal.is_none() || !responses::is_automatic(shared, id)) {
        let rejected = |response: String| Hint::CallRejected(id, response.trim_end().to_owned());
        shared.send_hint(ActorId::Trunk(trunk), refusal.map_or(Hint::CallAccepted, rejected));
    }
}

pub fn on_guest_limit(shared: &Shared, source: IpAddr) {
    let now = shared.state.read().meta.now;
    let source = source.to_canonical();
    shared.refusals.crowded(&shared.conditions, source, now);
}

pub async fn run(shared: Arc<Shared>) {
    loop {
        tokio::time::sleep(LOOK).await;
        let (conditions, leads) = (&shared.conditions, shared.cluster.is_caught_up_leader());
        let state = shared.state.read();
        shared.refusals.review(conditions, &state);
        shared.unacknowledged.update_alarms(conditions, wall());
        shared.lost_callers.update_alarms(conditions, &state);
        let phones_gone = &shared.phones_gone;
        let now = TimeMs(shared.cluster.clock_ms());
        phones_gone.update_alarms(conditions, &state, (shared.ports, leads), now);
        shared.no_account.update_alarms(conditions, &state, wall());
        shared.pushed_out.update_alarms(conditions, &state, now);
        shared.unknown.update_alarms(conditions, &state);
    }
}

#[cfg(test)]
mod tests {
    use strowger_model::operations::condition::NodeAlarm;
    use strowger_model::site::row::SiteRow;
    use strowger_model::site::{ExtensionSpec, Site, TrunkSpec};

    use super::*;

    fn told(conditions: &NodeAlarms) -> Vec<String> {
        let words = |one: &NodeAlarm| format!("{} {}", one.code, one.what);
        conditions.list().iter().map(words).collect()
    }

    fn state_with(site: Site) -> State {
        let mut state = State::default();
        state.sites.insert(Arc::new(SiteRow {
            tenures: Arc::default(),
            delegated_routes: [].into(),
            version: 1,
            applied_at: TimeMs(0),
            site: Arc::new(site),
            text: String::new(),
        }));
        state
    }

    #[test]
    fn one_server_that_proves_itself_ends_no_alarm_about_another() {
        let (refusals, conditions) = (Rejections::default(), NodeAlarms::default());
        let server = |n: u8| {
            let address = IpAddr::from([192, 0, 2, n]);
            (TrunkName::from("telco"), Some(address))
        };
        let now = TimeMs(1_000);
        refusals.on_certificate_rejected(&conditions, (server(1), now), "it is wrong".to_owned());
        refusals.on_certificate_verified(&conditions, &server(2));
        assert_eq!(told(&conditions), ["SW0638 it is wrong"]);
        refusals.on_certificate_verified(&conditions, &server(1));
        assert!(told(&conditions).is_empty());
    }

    #[test]
    fn alarm_about_calls_ends_when_no_certificate_is_wanted() {
        let (refusals, conditions) = (Rejections::default(), NodeAlarms::default());
        let state = |shows_certificate| {
            let spec = TrunkSpec { shows_certificate, ..TrunkSpec::default() };
            state_with(Site { trunks: [("telco".into(), spec)].into(), ..Site::default() })
        };
        let calls = (TrunkName::from("telco"), None);
        refusals.on_certificate_rejected(&conditions, (calls, TimeMs(0)), "it shows none".to_owned());
        refusals.review(&conditions, &state(true));
        assert_eq!(told(&conditions), ["SW0638 it shows none"]);
        refusals.review(&conditions, &state(false));
        assert!(told(&conditions).is_empty());
    }

    #[test]
    fn phone_that_refuses_clear_sound_is_told_until_it_rings() {
        let (refusals, conditions) = (Rejections::default(), NodeAlarms::default());
        let phone = |n: u8| -> Phone {
            let extension = ("t".into(), Extension::from("1005"));
            (extension, IpAddr::from([192, 0, 2, n]))
        };
        let now = TimeMs(1_000);
        refusals.clear_refused(&conditions, (phone(1), Way::To), now);
        refusals.phone_takes(&conditions, &phone(2), Way::To);
        let list = told(&conditions);
        assert!(list[0].starts_with("SW0640 phone 1005 at 192.0.2.1 "));
        refusals.phone_takes(&conditions, &phone(1), Way::To);
        assert!(told(&conditions).is_empty());
        refusals.clear_refused(&conditions, (phone(1), Way::To), now);
        refusals.review(&conditions, &State::default());
        assert!(told(&conditions).is_empty(), "the phone is no longer registered");
    }

    #[test]
    fn phone_that_calls_with_encrypted_sound_alone_is_told() {
        let state = |secure| {
            let spec = ExtensionSpec { secure, ..ExtensionSpec::default() };
            state_with(Site { tenant: "t".into(), extensions: [("1005".into(), spec)].into(), ..Site::default() })
        };
        let (refusals, conditions) = (Rejections::default(), NodeAlarms::default());
        let phone: Phone = (("t".into(), "1005".into()), IpAddr::from([192, 0, 2, 1]));
        let refuse = || {
            let refused = (phone.clone(), Way::From);
            refusals.clear_refused(&conditions, refused, TimeMs(0));
        };
        refuse();
        refusals.phone_takes(&conditions, &phone, Way::To);
        refusals.review(&conditions, &state(EncryptionPolicy::Off));
        let list = told(&conditions);
        let what = "SW0640 phone 1005 at 192.0.2.1 cannot make calls: ";
        assert!(list[0].starts_with(what), "although it rings: {list:?}");
        refusals.review(&conditions, &state(EncryptionPolicy::Wanted));
        assert!(told(&conditions).is_empty(), "the extension now uses SRTP");
        refuse();
        refusals.phone_takes(&conditions, &phone, Way::From);
        assert!(told(&conditions).is_empty(), "the phone now offers plain RTP");
    }

    #[test]
    fn a_crowded_stranger_is_told_for_an_hour() {
        let (refusals, conditions) = (Rejections::default(), NodeAlarms::default());
        let mut state = State::default();
        for n in 1..=3 {
            let source = IpAddr::from([192, 0, 2, n]);
            refusals.crowded(&conditions, source, TimeMs(u64::from(n) * 20_000));
        }
        let list = told(&conditions);
        assert_eq!(list.len(), 1);
        assert!(list[0].contains("from 192.0.2.3 "), "{list:?}");
        state.meta.now = TimeMs(limits::REFUSALS_STAND_MS);
        refusals.review(&conditions, &state);
        assert_eq!(told(&conditions).len(), 1);
        state.meta.now = TimeMs(60_000 + limits::REFUSALS_STAND_MS);
        refusals.review(&conditions, &state);
        assert!(told(&conditions).is_empty());
    }
}
