//! Raises an alarm for each phone that cannot register, with the cause. The phone itself shows only "no service".
//!
//! As in [`super::unknown_extension`], only sources on known networks are reported, so that scanners raise nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use parking_lot::Mutex;
use strowger_model::ids::Extension;
use strowger_model::time::TimeMs;
use strowger_platform::alarms::{NodeAlarms, wall};
use strowger_platform::operator_error::{code, printable};
use strowger_state::State;

use crate::Shared;

/// A node's alarm count is limited, and other alarms matter more.
const PHONES_MAX: usize = 8;
/// Several phones may share an address behind NAT.
const LISTED_MAX: usize = 3;
/// An alarm clears after this long without a retry. Some phones retry only every half hour.
const TTL_MS: u64 = 3_600_000;

#[derive(Clone, Copy, Debug)]
pub(crate) enum RegistrationFault {
    WrongPassword,
    OtherAccount,
    IgnoredChallenge,
    TlsRequired,
    TooManyContacts,
}

impl RegistrationFault {
    fn cause_and_remedy(self) -> (&'static str, &'static str) {
        match self {
            Self::WrongPassword => (
                "wrong password",
                "enter the extension's password on the phone, or run `strowger phone reprovision` and restart it",
            ),
            Self::OtherAccount => {
                ("it authenticates as another extension", "set the phone's authentication user to its extension")
            }
            Self::IgnoredChallenge => {
                ("it ignores our authentication challenge", "set digest = [\"MD5\"] under [tenant]")
            }
            Self::TlsRequired => ("its extension requires TLS", "set the phone's transport to TLS, on port 5061"),
            Self::TooManyContacts => {
                ("its extension has too many phones", "unregister a phone, or use another extension")
            }
        }
    }
}

/// An address, and the extension that fails there; `None` for a TLS handshake, which precedes any SIP message.
type Phone = (IpAddr, Option<Extension>);

#[derive(Default)]
pub struct FailingPhones {
    /// The time of each phone's last attempt, and the extensions whose registration clears its alarm.
    phones: Mutex<BTreeMap<Phone, (TimeMs, BTreeSet<Extension>)>>,
    tls_sampler: Mutex<TlsSampler>,
}

/// Selects the failed handshakes to diagnose. A diagnosis scans all registrations, so in a registration storm it would
/// make more handshakes time out.
#[derive(Default)]
struct TlsSampler {
    second: u64,
    /// The sources diagnosed in that second, and whether the failure had a reason.
    seen: BTreeSet<(IpAddr, bool)>,
}

impl TlsSampler {
    fn admit(&mut self, now: TimeMs, source: IpAddr, has_reason: bool) -> bool {
        let second = now.0 / 1_000;
        if second != self.second {
            *self = Self { second, ..Self::default() };
        }
        self.seen.len() < PHONES_MAX && self.seen.insert((source, has_reason))
    }
}

fn alarm_key((source, extension): &Phone) -> String {
    extension.as_ref().map_or_else(|| source.to_string(), |extension| format!("{extension} at {source}"))
}

impl FailingPhones {
    fn raise(&self, alarms: &NodeAlarms, phone: Phone, extensions: BTreeSet<Extension>, (what, next): (String, &str)) {
        let mut phones = self.phones.lock();
        if phones.len() < PHONES_MAX || phones.contains_key(&phone) {
            alarms.warning(code::PHONE_FAILING, alarm_key(&phone), what, next);
            phones.insert(phone, (wall(), extensions));
        }
    }

    fn clear_if(&self, alarms: &NodeAlarms, predicate: impl Fn(IpAddr, TimeMs, &BTreeSet<Extension>) -> bool) {
        self.phones.lock().retain(|phone, (at, extensions)| {
            let is_cleared = predicate(phone.0, *at, extensions);
            if is_cleared {
                alarms.clear(code::PHONE_FAILING, &alarm_key(phone));
            }
            !is_cleared
        });
    }

    pub(crate) fn on_registered(&self, alarms: &NodeAlarms, source: IpAddr, extension: &Extension) {
        self.clear_if(alarms, |address, _, extensions| {
            address == source.to_canonical() && (extensions.is_empty() || extensions.contains(extension))
        });
    }

    /// Clears the alarms of phones that have stopped trying, or have since registered through another node.
    pub(crate) fn update_alarms(&self, alarms: &NodeAlarms, state: &State) {
        let now = wall();
        self.clear_if(alarms, |address, at, extensions| {
            let rows = state.registrations.values().filter(|row| extensions.contains(&row.extension));
            let mut bindings = rows.flat_map(|row| &row.bindings);
            now.distance(at) >= TTL_MS
                || bindings.any(|binding| binding.flow.remote.ip().to_canonical() == address && binding.seen_at > at)
        });
    }
}

/// Reports a rejected REGISTER of an extension that exists.
pub(crate) fn on_rejected(shared: &Shared, source: IpAddr, extension: &Extension, fault: RegistrationFault) {
    let source = source.to_canonical();
    if shared.unknown_extensions.is_known_source(source) {
        let (cause, next) = fault.cause_and_remedy();
        let what = format!("phone {extension} at {source} cannot register: {cause}");
        let (phone, extensions) = ((source, Some(extension.clone())), BTreeSet::from([extension.clone()]));
        shared.failing_phones.raise(&shared.alarms, phone, extensions, (what, next));
    }
}

/// Reports a failed TLS handshake. Some phones reject a certificate by disconnecting, which counts only for an address
/// where a provisioned phone is unregistered.
pub(crate) fn on_tls_failure(shared: &Shared, source: IpAddr, reason: Option<String>) {
    let source = source.to_canonical();
    let is_sampled = || shared.failing_phones.tls_sampler.lock().admit(wall(), source, reason.is_some());
    if !shared.unknown_extensions.is_known_source(source) || !is_sampled() {
        return;
    }
    let suspects = suspects_at(&shared.state.read(), source);
    let has_provisioned_phone = suspects.values().any(Option::is_some);
    let Some(reason) = reason.or_else(|| has_provisioned_phone.then(|| "it disconnects".to_owned())) else {
        return;
    };
    let names = suspects.iter().take(LISTED_MAX).map(|(extension, device)| match device {
        Some(device) => format!("{extension} ({device})"),
        None => extension.to_string(),
    });
    let phone = match Vec::from_iter(names).join(" or ") {
        names if names.is_empty() => "a phone".to_owned(),
        names => format!("phone {names}"),
    };
    let what = format!("{phone} at {source} fails the TLS handshake: {}", printable(&reason));
    let next = "update its firmware and install the cluster CA on it, or provision it with `--no-tls`";
    shared.failing_phones.raise(&shared.alarms, (source, None), suspects.into_keys().collect(), (what, next));
}

/// The extensions that may be failing TLS at an address, each with its model and MAC address if it is provisioned: those
/// that fetched a password or registered from there, but have no encrypted registration.
fn suspects_at(state: &State, source: IpAddr) -> BTreeMap<Extension, Option<String>> {
    let mut suspects = BTreeMap::new();
    for row in state.phones.values().filter(|row| row.fetched.is_some_and(|fetch| fetch.from == source)) {
        let device = format!("{} {}", row.spec.model, row.spec.mac);
        suspects.extend(row.spec.extensions.first().map(|extension| (extension.clone(), Some(device))));
    }
    for row in state.registrations.values() {
        let mut here =
            row.bindings.iter().filter(|binding| binding.flow.remote.ip().to_canonical() == source).peekable();
        if here.peek().is_some() {
            suspects.entry(row.extension.clone()).or_default();
        }
        if here.any(|binding| binding.flow.transport.is_secure()) {
            suspects.remove(&row.extension);
        }
    }
    suspects
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn storm_of_failed_handshakes_is_sampled() {
        let mut sampler = TlsSampler::default();
        let mut admitted = |ms: u64, hosts: u8| {
            let sources = (0..hosts).cycle().take(1_000).map(|host| IpAddr::from([192, 0, 2, host]));
            sources.filter(|source| sampler.admit(TimeMs(ms), *source, false)).count()
        };
        assert_eq!([admitted(0, 1), admitted(999, 1), admitted(1_000, 200)], [1, 0, PHONES_MAX]);
    }
}
