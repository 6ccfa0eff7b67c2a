//! Raises an alarm for phones that authenticate as an unknown extension, usually because of a typo that the phone
//! itself does not make obvious.
//!
//! Only phones on known networks are reported: private networks, the nodes' and the site's networks, and addresses
//! where other phones are registered. Internet scanners try such names constantly, and appear only in the log and the
//! metrics. Both the tracked state and the alarm text are bounded.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

use ipnet::IpNet;
use parking_lot::Mutex;
use strowger_model::ids::Extension;
use strowger_model::site::Site;
use strowger_model::time::TimeMs;
use strowger_platform::alarms::{NodeAlarms, wall};
use strowger_platform::egress::is_internal;
use strowger_platform::fault::{code, printable};
use strowger_state::State;

use crate::security::auth::has_own_login;

/// Maximum phones tracked; further ones are only rejected.
const PHONES_MAX: usize = 64;
/// Maximum names tracked per address. A phone has a few lines; a source that tries more is a scanner.
const PER_SOURCE: usize = 4;
/// Maximum phones listed in the alarm.
const NAMED: usize = 3;
/// Maximum length of a name in the alarm.
const NAME_LETTERS: usize = 24;
/// A phone is dropped after this long without a retry. Some retry only every half hour.
const FORGOTTEN_AFTER_MS: u64 = 3_600_000;

/// A phone's address and the unknown name that it used.
type Phone = (IpAddr, String);

/// A phone's most recent attempt with an unknown name.
#[derive(Clone, Copy, Debug)]
struct Tried {
    port: u16,
    at: TimeMs,
    others: Others,
}

/// Successful logins from the same phone under valid names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Others {
    Absent,
    /// One succeeded after the attempt, so the name was probably corrected.
    Followed,
    /// One succeeded, but the unknown name was tried again, so the phone has several lines. Without this state the
    /// alarm would flap each time a working line re-registers.
    Beside,
}

impl Tried {
    /// The state after another attempt.
    fn again(self, port: u16) -> Self {
        let others = match self.others {
            Others::Absent => Others::Absent,
            Others::Followed | Others::Beside => Others::Beside,
        };
        Self { port, at: wall(), others }
    }
}

/// The phones that log in to this node with unknown names.
#[derive(Default)]
pub struct UnknownExtensions {
    phones: Mutex<BTreeMap<Phone, Tried>>,
    nearby: Mutex<Nearby>,
}

/// The networks and hosts where the site's phones are expected.
#[derive(Debug, Default)]
struct Nearby {
    networks: Vec<IpNet>,
    /// Addresses at which phones are registered.
    homes: BTreeSet<IpAddr>,
}

impl Nearby {
    fn of(state: &State) -> Self {
        let sites = || state.sites.values().map(|row| &row.site);
        let of_phones = sites().flat_map(|site| &site.provisioning.networks);
        let inside = sites().filter_map(|site| site.public.as_ref());
        let inside = inside.flat_map(|public| &public.inside);
        let machines = state.nodes.values().flat_map(|node| &node.host.networks);
        let phones = state.registrations.values().flat_map(|row| &row.bindings);
        Self {
            networks: of_phones.chain(inside).chain(machines).copied().collect(),
            homes: phones.map(|phone| phone.flow.remote.ip().to_canonical()).collect(),
        }
    }

    fn has(&self, source: IpAddr) -> bool {
        let is_in = |network: &IpNet| network.contains(&source);
        is_internal(source) || self.homes.contains(&source) || self.networks.iter().any(is_in)
    }
}

/// The unknown name in a login: the extension being registered, or else the account. Self-provisioned phones and agent
/// softphones have their own logins, and are exempt.
pub(crate) fn name<'l>(site: &Site, expected: Option<&'l Extension>, account: &'l Extension) -> Option<&'l Extension> {
    if has_own_login(site, account) {
        return None;
    }
    let names = expected.into_iter().chain([account]);
    let mut names = names.filter(|name| !name.as_str().is_empty());
    names.find(|name| !site.extensions.contains_key(*name))
}

impl UnknownExtensions {
    /// Records a rejected login, if it used an unknown name.
    pub(crate) fn on_rejected(&self, conditions: &NodeAlarms, remote: SocketAddr, name: Option<&Extension>) {
        let source = remote.ip().to_canonical();
        let Some(name) = name.filter(|_| self.nearby.lock().has(source)) else {
            return;
        };
        let phone = (source, name.to_string());
        let mut phones = self.phones.lock();
        if !phones.contains_key(&phone) {
            let same = phones.keys().filter(|(other, _)| *other == source);
            if phones.len() >= PHONES_MAX || same.count() >= PER_SOURCE {
                return;
            }
        }
        let new = Tried { port: remote.port(), at: wall(), others: Others::Absent };
        let tried = phones.get(&phone).copied();
        let tried = tried.map_or(new, |tried| tried.again(remote.port()));
        phones.insert(phone, tried);
        tell(conditions, &phones);
    }

    /// Records a retry whose password was not checked because of throttling.
    pub(crate) fn on_throttled(&self, conditions: &NodeAlarms, remote: SocketAddr, name: Option<&Extension>) {
        let mut phones = self.phones.lock();
        let Some(name) = name.filter(|_| !phones.is_empty()) else {
            return;
        };
        let phone = (remote.ip().to_canonical(), name.to_string());
        if let Some(tried) = phones.get_mut(&phone) {
            *tried = tried.again(remote.port());
            tell(conditions, &phones);
        }
    }

    /// Records a successful login. The name counts as corrected unless the phone tries it again.
    pub(crate) fn on_authenticated(&self, conditions: &NodeAlarms, remote: SocketAddr) {
        let (source, port) = (remote.ip().to_canonical(), remote.port());
        let mut phones = self.phones.lock();
        let mut is_changed = false;
        for ((other, _), tried) in phones.iter_mut() {
            if *other == source && tried.port == port && tried.others == Others::Absent {
                tried.others = Others::Followed;
                is_changed = true;
            }
        }
        if is_changed {
            tell(conditions, &phones);
        }
    }

    /// Refreshes the known networks, and drops entries that have expired or whose extension now exists.
    pub(crate) fn update_alarms(&self, conditions: &NodeAlarms, state: &State) {
        *self.nearby.lock() = Nearby::of(state);
        let now = wall();
        let has = |name: &str| {
            let mut sites = state.sites.values();
            sites.any(|row| row.site.extensions.contains_key(&Extension::from(name)))
        };
        let mut phones = self.phones.lock();
        let before = phones.len();
        phones.retain(|(_, name), tried| now.distance(tried.at) < FORGOTTEN_AFTER_MS && !has(name));
        if phones.len() != before {
            tell(conditions, &phones);
        }
    }
}

/// Raises the alarm for the uncorrected phones, or clears it if there are none.
fn tell(conditions: &NodeAlarms, phones: &BTreeMap<Phone, Tried>) {
    let wrong = phones.iter().filter(|(_, tried)| tried.others != Others::Followed);
    let each = wrong.clone().take(NAMED).map(|((source, name), _)| {
        let short: String = name.chars().take(NAME_LETTERS).collect();
        format!("{} from {source}", printable(&short))
    });
    let each = each.collect::<Vec<_>>().join(", ");
    let what = match wrong.count() {
        0 => return conditions.clear(code::ACCOUNT_UNKNOWN, ""),
        1 => format!("a phone is trying to register as an unknown extension: {each}"),
        count => {
            let rest = if count > NAMED { ", …" } else { "" };
            format!("{count} phones are trying to register as unknown extensions: {each}{rest}")
        }
    };
    let next = "correct the extension on the phone, or add it to the site file";
    conditions.warning(code::ACCOUNT_UNKNOWN, "", what, next);
}

#[cfg(test)]
mod tests {
    use strowger_model::site::ExtensionSpec;

    use super::*;

    fn told(conditions: &NodeAlarms) -> Option<String> {
        let list = conditions.list();
        assert!(list.len() <= 1, "{list:?}");
        list.first().map(|one| one.what.clone())
    }

    fn at(address: &str) -> SocketAddr {
        address.parse().expect("valid socket address")
    }

    #[test]
    fn mistyped_number_at_a_phone_is_told_until_it_is_corrected() {
        let (unknown, conditions) = (UnknownExtensions::default(), NodeAlarms::default());
        let phone = at("192.168.1.23:5060");
        unknown.on_rejected(&conditions, phone, Some(&"1O01".into()));
        let what = "a phone is trying to register as an unknown extension: \
                    1O01 from 192.168.1.23";
        assert_eq!(told(&conditions).as_deref(), Some(what));
        unknown.on_authenticated(&conditions, at("192.168.1.23:5062"));
        assert!(told(&conditions).is_some(), "that was another phone");
        unknown.on_authenticated(&conditions, phone);
        assert_eq!(told(&conditions), None);
    }

    #[test]
    fn alarm_about_one_line_of_a_phone_outlasts_logins_of_others() {
        let (unknown, conditions) = (UnknownExtensions::default(), NodeAlarms::default());
        let (phone, wrong) = (at("192.168.1.23:5060"), Extension::from("1O01"));
        unknown.on_rejected(&conditions, phone, Some(&wrong));
        unknown.on_authenticated(&conditions, phone);
        // Some retries are throttled.
        unknown.on_throttled(&conditions, phone, Some(&wrong));
        for _ in 0..3 {
            unknown.on_authenticated(&conditions, phone);
            assert!(told(&conditions).is_some(), "the line is still wrong");
            unknown.on_rejected(&conditions, phone, Some(&wrong));
        }
    }

    #[test]
    fn strangers_neither_raise_nor_flood_the_alarm() {
        let (unknown, conditions) = (UnknownExtensions::default(), NodeAlarms::default());
        for n in 0..=255_u8 {
            let stranger = SocketAddr::from(([203, 0, 113, n], 5_060));
            let name = Extension::from(n.to_string());
            unknown.on_rejected(&conditions, stranger, Some(&name));
        }
        assert_eq!(told(&conditions), None);
        // An internal host that scans for accounts.
        for n in 0..1_000 {
            let name = Extension::from(n.to_string());
            unknown.on_rejected(&conditions, at("10.0.0.9:5060"), Some(&name));
        }
        let what = told(&conditions).expect("the source is on a known network");
        assert!(what.starts_with("4 phones are trying to register"), "{what}");
        assert!(what.ends_with(", …") && what.len() < 256, "{what}");
    }

    #[test]
    fn name_that_is_missing_may_be_the_extension_or_the_account() {
        let mut site = Site::default();
        let spec = ExtensionSpec::default();
        site.extensions.insert("1001".into(), spec);
        let (known, other) = (Extension::from("1001"), Extension::from("anna"));
        assert_eq!(name(&site, Some(&known), &known), None);
        assert_eq!(name(&site, Some(&other), &known), Some(&other));
        assert_eq!(name(&site, Some(&known), &other), Some(&other));
        assert_eq!(name(&site, None, &other), Some(&other));
    }
}
