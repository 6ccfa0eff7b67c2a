//! Raises an alarm when another host removes the registration of a phone that is still online. The phone then stops
//! receiving calls without noticing, and anyone with the extension's password can cause this.
//!
//! Most such removals are harmless: the phone has moved to another network, or its router has a new address. So the old
//! address is probed with OPTIONS, and the alarm requires a response. Phones that ignore OPTIONS are reported when they
//! refresh the removed registration, since only they know its Call-ID.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use parking_lot::Mutex;
use strowger_model::ids::{Extension, TenantKey};
use strowger_model::pbx::registration::Binding;
use strowger_model::time::TimeMs;
use strowger_platform::alarms::NodeAlarms;
use strowger_platform::operator_error::code;
use strowger_state::State;
use strowger_supervisor::task;

use super::bindings;
use crate::Shared;
use crate::signalling::options;

/// Maximum extensions tracked; further ones are not reported.
const EXTENSIONS_MAX: usize = 256;
/// A phone refreshes its registration within this time.
const REFRESH_WINDOW_MS: u64 = 7_200_000;
/// The alarm clears this long after the last displacement.
const ALARM_TTL_MS: u64 = 3_600_000;

/// A registration that another host removed.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Displacement {
    phone_host: IpAddr,
    call_id: String,
    removed_by: IpAddr,
    at: TimeMs,
    /// The phone is confirmed online, and the alarm is raised.
    is_alarmed: bool,
}

/// Each extension's most recent displacement on this node.
#[derive(Default)]
pub struct DisplacedRegistrations(Mutex<BTreeMap<TenantKey<Extension>, Displacement>>);

#[derive(Clone, Copy)]
pub(crate) struct RegisterSender<'r> {
    pub host: IpAddr,
    pub call_id: &'r str,
}

fn source_host(phone: &Binding) -> IpAddr {
    phone.flow.remote.ip().to_canonical()
}

/// The live binding of another phone that this REGISTER removed or took over.
fn displaced_binding<'b>(
    before: &'b [Binding],
    after: &[Binding],
    sender: RegisterSender<'_>,
    now: TimeMs,
) -> Option<&'b Binding> {
    // A phone that restarted in the meantime has a new Call-ID.
    let survives = |phone: &Binding| {
        let mut remaining = after.iter().filter(|binding| binding.contact == phone.contact);
        remaining.any(|binding| binding.call_id == phone.call_id || source_host(binding) == source_host(phone))
    };
    let mut others = before.iter().filter(|phone| {
        let is_other = phone.call_id != sender.call_id && source_host(phone) != sender.host.to_canonical();
        is_other && phone.expires_at > now
    });
    others.find(|phone| !survives(phone))
}

/// Whether the same phone, identified by `+sip.instance`, has re-registered from elsewhere.
fn has_moved(phone: &Binding, after: &[Binding], sender: RegisterSender<'_>) -> bool {
    let instance = |binding: &Binding| binding.instance.as_ref().map(|(name, _)| name.clone());
    let instance_id = instance(phone).filter(|name| !name.is_empty());
    let mut new = after.iter().filter(|binding| binding.call_id == sender.call_id);
    instance_id.is_some() && new.any(|binding| instance(binding) == instance_id)
}

impl DisplacedRegistrations {
    fn record(&self, extension: &TenantKey<Extension>, phone: &Binding, removed_by: IpAddr, at: TimeMs) {
        let mut displacements = self.0.lock();
        let previous = displacements.get(extension);
        if previous.is_none() && displacements.len() >= EXTENSIONS_MAX {
            return;
        }
        let displacement = Displacement {
            phone_host: source_host(phone),
            call_id: phone.call_id.clone(),
            removed_by: removed_by.to_canonical(),
            at,
            is_alarmed: previous.is_some_and(|previous| previous.is_alarmed),
        };
        displacements.insert(extension.clone(), displacement);
    }

    /// Raises the alarm, since the displaced phone with this Call-ID has responded.
    fn confirm_online(&self, alarms: &NodeAlarms, extension: &TenantKey<Extension>, call_id: &str) {
        let mut displacements = self.0.lock();
        let displacement = displacements.get_mut(extension);
        if let Some(displacement) = displacement.filter(|displacement| displacement.call_id == call_id) {
            raise_alarm(alarms, &extension.1, displacement);
        }
    }

    /// Raises alarms for displaced phones that have refreshed their registration, and clears expired alarms.
    pub(crate) fn update_alarms(&self, alarms: &NodeAlarms, state: &State, now: TimeMs) {
        self.0.lock().retain(|extension, displacement| {
            let mut phones = bindings::of_extension(state, extension).iter();
            let has_refreshed = phones.any(|phone| {
                let is_same = phone.call_id == displacement.call_id && source_host(phone) == displacement.phone_host;
                is_same && phone.seen_at > displacement.at
            });
            if has_refreshed && !displacement.is_alarmed {
                raise_alarm(alarms, &extension.1, displacement);
            }
            let ttl_ms = if displacement.is_alarmed { ALARM_TTL_MS } else { REFRESH_WINDOW_MS };
            let is_current = now.distance(displacement.at) < ttl_ms;
            if !is_current {
                alarms.clear(code::REGISTRATION_DISPLACED, extension.1.as_str());
            }
            is_current
        });
    }
}

fn raise_alarm(alarms: &NodeAlarms, extension: &Extension, displacement: &mut Displacement) {
    displacement.is_alarmed = true;
    let Displacement { phone_host, removed_by, .. } = displacement;
    let what = format!(
        "the registration of {extension} at {phone_host} was removed by {removed_by}, but the phone is \
         still reachable"
    );
    let next = format!("if {extension} has no phone at {removed_by}, its password is compromised: change it");
    alarms.warning(code::REGISTRATION_DISPLACED, extension.as_str(), what, next);
}

/// Compares an extension's bindings `before` and `after` a REGISTER committed at `at`, and probes any phone that it
/// displaced.
pub(crate) fn detect_displacement(
    shared: &Arc<Shared>,
    extension: &TenantKey<Extension>,
    (before, after): (&[Binding], &[Binding]),
    sender: RegisterSender<'_>,
    at: TimeMs,
) {
    let Some(phone) = displaced_binding(before, after, sender, at) else {
        return;
    };
    shared.displaced.record(extension, phone, sender.host, at);
    // The phone has merely moved, so its old address is not probed. The record stays, because another phone may share
    // its `+sip.instance`.
    if has_moved(phone, after, sender) {
        return;
    }
    let (shared, extension, phone) = (Arc::clone(shared), extension.clone(), phone.clone());
    task::spawn(async move {
        let targets = [(phone.flow.local.ip(), phone.target())];
        let status = options::probe_all(&shared, &targets, None).await;
        // Require a 2xx: another device may have the address by now, and would not know the extension.
        if (200..300).contains(&status) {
            let alarms = &shared.alarms;
            shared.displaced.confirm_online(alarms, &extension, &phone.call_id);
        }
    });
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;

    use strowger_model::call::{FlowRef, Transport};
    use strowger_model::ids::NodeId;
    use strowger_model::pbx::registration::RegistrationRow;

    use super::*;

    const NOW: TimeMs = TimeMs(1_000_000);

    fn address(last: u8) -> IpAddr {
        IpAddr::from([192, 0, 2, last])
    }

    /// The binding of a phone at this host, with this Call-ID.
    fn phone(last: u8, call_id: &str) -> Binding {
        Binding {
            contact: format!("sip:1018@192.0.2.{last}"),
            flow: FlowRef {
                transport: Transport::Udp,
                local: SocketAddr::from(([192, 0, 2, 1], 5_060)),
                remote: SocketAddr::from((address(last), 5_060)),
                connection: None,
                node: NodeId(1),
                path: Vec::new(),
            },
            call_id: call_id.to_owned(),
            cseq: 1,
            expires_at: NOW.plus(60_000),
            q: 1_000,
            instance: None,
            seen_at: NOW,
            is_unresponsive: false,
            server: None,
            token: None,
            user_agent: None,
        }
    }

    fn extension_key() -> TenantKey<Extension> {
        ("t".into(), Extension::from("1018"))
    }

    #[test]
    fn only_removal_of_another_phone_is_a_displacement() {
        let (owner, colleague) = (phone(30, "owner"), phone(31, "colleague"));
        let both = [owner.clone(), colleague.clone()];
        let hijacked = Binding { contact: owner.contact.clone(), ..phone(58, "thief") };
        let expired = Binding { expires_at: NOW, ..owner.clone() };
        for (before, after, host, call_id, is_displaced) in [
            (&both[..], vec![colleague.clone()], 58, "thief", true),
            (&both[..1], vec![], 58, "thief", true),
            (&both[..1], vec![hijacked], 58, "thief", true),
            // The phone unregisters, from its own address or after moving.
            (&both[..], vec![colleague.clone()], 30, "new", false),
            (&both[..], vec![colleague.clone()], 58, "owner", false),
            (&both[..], both.to_vec(), 58, "more", false),
            // The owner's phone restarted at the same moment.
            (&both[..], vec![phone(30, "anew"), colleague.clone()], 58, "more", false),
            (&[expired][..], vec![], 58, "late", false),
        ] {
            let sender = RegisterSender { host: address(host), call_id };
            let found = displaced_binding(before, &after, sender, NOW);
            assert_eq!(found.is_some(), is_displaced, "{call_id} at {host}");
        }
    }

    #[test]
    fn same_instance_at_a_new_address_is_a_move() {
        let with_instance =
            |last, call_id| Binding { instance: Some(("<urn:uuid:7>".to_owned(), 1)), ..phone(last, call_id) };
        let sender = RegisterSender { host: address(40), call_id: "new" };
        assert!(has_moved(&with_instance(30, "old"), &[with_instance(40, "new")], sender));
        assert!(!has_moved(&with_instance(30, "old"), &[phone(40, "new")], sender));
        assert!(!has_moved(&phone(30, "old"), &[phone(40, "new")], sender));
    }

    #[test]
    fn alarm_names_both_addresses_once_the_phone_refreshes() {
        let (displaced, alarms) = (DisplacedRegistrations::default(), NodeAlarms::default());
        let owner = phone(30, "owner");
        displaced.record(&extension_key(), &owner, address(58), NOW);
        let mut state = State::default();
        let mut alarm_text = |phones: Vec<Binding>, after_ms: u64| {
            state.registrations.insert(RegistrationRow {
                tenant: extension_key().0,
                extension: extension_key().1,
                bindings: phones,
                is_overflowing: false,
            });
            displaced.update_alarms(&alarms, &state, NOW.plus(after_ms));
            let list = alarms.list();
            list.first().map(|alarm| alarm.what.clone())
        };
        let moved = Binding { seen_at: NOW.plus(5_000), ..phone(40, "new") };
        assert_eq!(alarm_text(vec![moved], 5_000), None);
        let refreshed = Binding { seen_at: NOW.plus(9_000), ..owner };
        let what = alarm_text(vec![refreshed], 9_000).expect("the alarm is raised");
        for name in ["1018", "192.0.2.30", "192.0.2.58"] {
            assert!(what.contains(name), "{what}");
        }
        assert_eq!(alarm_text(Vec::new(), ALARM_TTL_MS), None);
    }
}
