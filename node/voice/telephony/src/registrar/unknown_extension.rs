//! Phones that log in as an extension that the site does not have, mostly because somebody has mistyped the number
//! at the phone. The phone says little about that, so that an alarm does.
//!
//! Only phones nearby are told of: in private networks, in networks of the machines and of the site, and at
//! addresses where other phones are registered. Strangers on the internet try such names all day; the log and the
//! metrics count them. What is kept is bounded, and so is the text of the alarm.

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

/// Phones that are remembered. Further ones are only refused.
const PHONES_MAX: usize = 64;
/// Names of one address that are remembered. A phone has a few lines, and a program that tries more is no phone.
const PER_SOURCE: usize = 4;
/// Phones that the alarm names.
const NAMED: usize = 3;
/// Letters of a name in the alarm.
const NAME_LETTERS: usize = 24;
/// A phone is forgotten that has not tried again for this long, ms. Some wait for half an hour.
const FORGOTTEN_AFTER_MS: u64 = 3_600_000;

/// A phone, by its address and the name that the site lacks.
type Phone = (IpAddr, String);

/// When a phone tried last, from which port, and what its other logins say.
#[derive(Clone, Copy, Debug)]
struct Tried {
    port: u16,
    at: TimeMs,
    others: Others,
}

/// Logins from the same phone with names that the site has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Others {
    Absent,
    /// One has succeeded since: somebody has probably corrected the name.
    Followed,
    /// One has succeeded, and the phone has tried the unknown name again: it has several lines. Without this
    /// the alarm would end whenever a line that works registers anew, and come back with the next attempt.
    Beside,
}

impl Tried {
    /// The same after one more attempt.
    fn again(self, port: u16) -> Self {
        let others = match self.others {
            Others::Absent => Others::Absent,
            Others::Followed | Others::Beside => Others::Beside,
        };
        Self { port, at: wall(), others }
    }
}

/// The phones of this node that log in with unknown names.
#[derive(Default)]
pub struct UnknownExtensions {
    phones: Mutex<BTreeMap<Phone, Tried>>,
    nearby: Mutex<Nearby>,
}

/// The places where phones of the site are.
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

/// The name in a login that the site does not have: that of the extension that wants to register, or else of
/// the account. Phones that set themselves up, and agents' pages, have other names.
pub(crate) fn name<'l>(site: &Site, expected: Option<&'l Extension>, account: &'l Extension) -> Option<&'l Extension> {
    if has_own_login(site, account) {
        return None;
    }
    let names = expected.into_iter().chain([account]);
    let mut names = names.filter(|name| !name.as_str().is_empty());
    names.find(|name| !site.extensions.contains_key(*name))
}

impl UnknownExtensions {
    /// A phone was refused whose login has this name that the site lacks, if it has one.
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

    /// The same for a phone that tries again, and whose password is not checked for a while.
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

    /// A phone has logged in: somebody has corrected it, unless it goes on to try the unknown name.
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

    /// Learns where phones are, and forgets those whose extension the site has by now, or that are gone.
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

/// Raises the alarm about those of these phones that are not corrected, or ends it.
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
        address.parse().expect("an address and port")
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
        // Its password is not always checked.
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
        // A program in the house that searches for accounts.
        for n in 0..1_000 {
            let name = Extension::from(n.to_string());
            unknown.on_rejected(&conditions, at("10.0.0.9:5060"), Some(&name));
        }
        let what = told(&conditions).expect("it is nearby");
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
