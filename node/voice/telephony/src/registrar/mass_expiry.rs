//! Raises an alarm when many registrations expire together, as after a firewall change or switch failure. Phones that
//! unregister are not counted, nor are browser phones, which vanish when their tab is closed. A second alarm covers
//! phones registered at a service address that was removed from the site.
//!
//! All nodes see the same registrations, so only the leader raises the alarms. The history is kept in memory only.

use std::collections::BTreeMap;
use std::net::IpAddr;

use parking_lot::Mutex;
use strowger_model::call::Transport;
use strowger_model::ids::{Extension, TenantKey};
use strowger_model::pbx::registration::Binding;
use strowger_model::time::TimeMs;
use strowger_platform::alarms::{NodeAlarms, Severity};
use strowger_platform::operator_error::code;
use strowger_state::State;

use crate::SipPorts;

/// Fewer expiries could be a coincidence.
const EXPIRED_MIN: usize = 3;
/// Expiries within this window count together. Most phones register for an hour at most.
const WINDOW_MS: u64 = 3_600_000;
/// A phone that re-registers this soon after expiry is not counted.
const GRACE_MS: u64 = 15_000;
/// The key of both alarms.
const KEY: &str = "phones";

/// Tracks the extensions that are or were recently registered.
#[derive(Default)]
pub struct MassExpiryMonitor(Mutex<ExpiryHistory>);

#[derive(Default)]
struct ExpiryHistory {
    /// The latest registration expiry of each extension.
    expiries: BTreeMap<TenantKey<Extension>, TimeMs>,
    /// More than half of the extensions have expired. They stay tracked until enough re-register.
    is_raised: bool,
}

fn is_in_browser(phone: &Binding) -> bool {
    matches!(phone.flow.transport, Transport::Ws | Transport::Wss)
}

impl MassExpiryMonitor {
    /// Compares the registrations with the history, and raises or clears the alarms. `now` is passed in because log
    /// time stops advancing once all registrations have expired and no calls are made.
    pub(crate) fn update_alarms(
        &self,
        alarms: &NodeAlarms,
        state: &State,
        (ports, is_leader): (SipPorts, bool),
        now: TimeMs,
    ) {
        let mut history = self.0.lock();
        let ttl_ms = if history.is_raised { u64::MAX } else { WINDOW_MS };
        // Keep only expired entries, which drops phones that unregistered before their expiry.
        history.expiries.retain(|(tenant, extension), expires_at| {
            let site = state.site(tenant);
            let exists = site.is_some_and(|site| site.extensions.contains_key(extension));
            exists && *expires_at <= now && now.since(*expires_at) < ttl_ms
        });
        let (mut registered, mut stranded) = (0_usize, Vec::new());
        let has_address = |phone: &&Binding| state.addresses.contains_key(&phone.flow.local.ip());
        for row in state.registrations.values() {
            let live = row.bindings.iter().filter(|phone| phone.expires_at > now);
            let live: Vec<&Binding> = live.collect();
            if live.is_empty() {
                continue;
            }
            registered += 1;
            if is_leader && !live.iter().any(has_address) {
                stranded.extend(live.first().map(|phone| phone.flow.local.ip()));
            }
            let extension = (row.tenant.clone(), row.extension.clone());
            let non_browser = live.into_iter().filter(|phone| !is_in_browser(phone));
            match non_browser.map(|phone| phone.expires_at).max() {
                Some(expires_at) => history.expiries.insert(extension, expires_at),
                None => history.expiries.remove(&extension),
            };
        }
        update_stranded_alarm(alarms, stranded, registered);
        let expiries = history.expiries.values();
        let expired = expiries.filter(|expires_at| now.since(**expires_at) >= GRACE_MS).count();
        history.is_raised = expired >= EXPIRED_MIN && expired > registered;
        if !history.is_raised || !is_leader {
            return alarms.clear(code::REGISTRATIONS_LOST, KEY);
        }
        let (severity, what) = if registered == 0 {
            let what = format!("all {expired} extensions lost their registrations: none can make calls");
            (Severity::Critical, what)
        } else {
            let total = expired + registered;
            let what = format!("{expired} of {total} extensions lost their registrations without unregistering");
            (Severity::Warning, what)
        };
        let SipPorts { udp, tcp, tls, .. } = ports;
        let next = format!(
            "check the phones' network; firewalls must allow UDP {udp}, TCP {tcp} and {tls} to \
             the service addresses"
        );
        alarms.raise(code::REGISTRATIONS_LOST, KEY, severity, what, next);
    }
}

/// Raises or clears the alarm for removed service addresses. `stranded` has one such address per extension that is
/// registered nowhere else; `total` counts all registered extensions.
fn update_stranded_alarm(alarms: &NodeAlarms, mut stranded: Vec<IpAddr>, total: usize) {
    let count = stranded.len();
    if count == 0 {
        return alarms.clear(code::PHONES_STRANDED, KEY);
    }
    stranded.sort_unstable();
    stranded.dedup();
    let addresses: Vec<String> = stranded.iter().map(IpAddr::to_string).collect();
    let what = format!(
        "{count} of {total} extensions cannot make calls: their phones use {}, which is no longer configured",
        addresses.join(", ")
    );
    let severity = if count == total { Severity::Critical } else { Severity::Warning };
    let next = "point the phones at a current service address, or restore theirs in `service_addresses`";
    alarms.raise(code::PHONES_STRANDED, KEY, severity, what, next);
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;
    use std::sync::Arc;

    use strowger_model::call::FlowRef;
    use strowger_model::cluster::address::AddressRow;
    use strowger_model::ids::NodeId;
    use strowger_model::pbx::registration::RegistrationRow;
    use strowger_model::site::row::SiteRow;

    use super::*;

    const SITE: &str = "[cluster]\nservice_addresses = [\"192.0.2.1\"]\n[tenant]\nname = \"t\"\n\
        domain = \"t.example\"\n[[extension]]\nrange = \"1001-1009\"\n";

    /// A state in which these extensions have just registered for a minute. Those from 1007 up are browser phones.
    fn state(now: u64, extensions: &[&str]) -> State {
        let mut state = State::default();
        let read = strowger_site::read("site.toml", SITE, &BTreeMap::new());
        state.sites.insert(Arc::new(SiteRow {
            ownership_history: Arc::default(),
            delegated_routes: [].into(),
            preview: None,
            version: 1,
            applied_at: TimeMs(0),
            site: Arc::new(read.expect("valid").site),
            text: String::new(),
        }));
        state.addresses.insert(AddressRow {
            address: [192, 0, 2, 1].into(),
            holder: Some(NodeId(1)),
            epoch: 1,
            serial: 0,
            routed: false,
            lost_at: TimeMs(0),
            position: 0,
            barred: BTreeMap::new(),
            holder_error: None,
            follows: None,
            membership: None,
        });
        for extension in extensions {
            let phone = Binding {
                contact: format!("sip:{extension}@192.0.2.9"),
                flow: FlowRef {
                    transport: if *extension < "1007" { Transport::Udp } else { Transport::Wss },
                    local: SocketAddr::from(([192, 0, 2, 1], 5_060)),
                    remote: SocketAddr::from(([192, 0, 2, 9], 5_060)),
                    connection: None,
                    node: NodeId(1),
                    path: Vec::new(),
                },
                call_id: String::new(),
                cseq: 1,
                expires_at: TimeMs(now + 60_000),
                q: 1_000,
                instance: None,
                seen_at: TimeMs(now),
                is_unresponsive: false,
                server: None,
                token: None,
                user_agent: None,
            };
            state.registrations.insert(RegistrationRow {
                tenant: "t".into(),
                extension: Extension::from(*extension),
                bindings: vec![phone],
                is_overflowing: false,
            });
        }
        state
    }

    /// The alarms after a series of checks, each given as a time and the extensions registered then.
    fn alarms_after(checks: &[(u64, &[&str])]) -> Vec<String> {
        let (phones, alarms) = (MassExpiryMonitor::default(), NodeAlarms::default());
        for (now, extensions) in checks {
            let state = state(*now, extensions);
            phones.update_alarms(&alarms, &state, (SipPorts::default(), true), TimeMs(*now));
        }
        let list = alarms.list().into_iter();
        list.map(|alarm| format!("{} {} {}", alarm.code, alarm.severity.as_str(), alarm.what)).collect()
    }

    const FOUR: &[&str] = &["1001", "1002", "1003", "1004"];

    #[test]
    fn mass_expiry_alarm_lasts_until_phones_return() {
        let all = "SW0645 critical all 4 extensions lost their registrations: none can make calls";
        assert_eq!(alarms_after(&[(1_000, FOUR), (80_000, &[])]), [all]);
        let day = 86_400_000;
        let later: &[(u64, &[&str])] = &[(1_000, FOUR), (80_000, &[]), (day, &[])];
        assert_eq!(alarms_after(later), [all], "still unregistered");
        let most = "SW0645 warning 3 of 4 extensions lost their registrations without unregistering";
        assert_eq!(alarms_after(&[(1_000, FOUR), (80_000, &["1001"])]), [most]);
        let recovered: &[(u64, &[&str])] = &[(1_000, FOUR), (80_000, &[]), (90_000, &FOUR[..2])];
        assert!(alarms_after(recovered).is_empty());
    }

    #[test]
    fn unregistered_or_late_phones_raise_no_alarm() {
        let browsers: &[&str] = &["1007", "1008", "1009"];
        assert!(alarms_after(&[(1_000, browsers), (80_000, &[])]).is_empty());
        assert!(alarms_after(&[(1_000, FOUR), (30_000, &[]), (80_000, &[])]).is_empty());
        assert!(alarms_after(&[(1_000, FOUR), (70_000, &[]), (74_000, FOUR)]).is_empty());
        assert!(alarms_after(&[(1_000, FOUR), (80_000, &FOUR[..2])]).is_empty());
        assert!(alarms_after(&[(1_000, &FOUR[..2]), (80_000, &[])]).is_empty(), "only two");
    }
}
