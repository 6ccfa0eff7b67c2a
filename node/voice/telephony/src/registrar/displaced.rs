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
use strowger_platform::fault::code;
use strowger_state::State;
use strowger_supervisor::task;

use super::bindings;
use crate::Shared;
use crate::signalling::options;

/// Maximum extensions tracked; further ones are not reported.
const EXTENSIONS_MAX: usize = 256;
/// A phone refreshes its registration within this time.
const REFRESHED_MS: u64 = 7_200_000;
/// The alarm clears this long after the last displacement.
const STANDS_MS: u64 = 3_600_000;

/// A registration that another host removed.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Ended {
    phone: IpAddr,
    call_id: String,
    by: IpAddr,
    at: TimeMs,
    /// The phone is confirmed online, and the alarm is raised.
    is_told: bool,
}

/// Each extension's most recent displacement on this node.
#[derive(Default)]
pub struct DisplacedRegistrations(Mutex<BTreeMap<TenantKey<Extension>, Ended>>);

#[derive(Clone, Copy)]
pub(crate) struct RegisterSender<'r> {
    pub host: IpAddr,
    pub call_id: &'r str,
}

fn host(phone: &Binding) -> IpAddr {
    phone.flow.remote.ip().to_canonical()
}

/// The live binding of another phone that this REGISTER removed or took over.
fn pushed_out<'b>(
    before: &'b [Binding],
    after: &[Binding],
    by: RegisterSender<'_>,
    now: TimeMs,
) -> Option<&'b Binding> {
    // A phone that restarted in the meantime has a new Call-ID.
    let stays = |phone: &Binding| {
        let mut left = after.iter().filter(|one| one.contact == phone.contact);
        left.any(|one| one.call_id == phone.call_id || host(one) == host(phone))
    };
    let mut others = before.iter().filter(|phone| {
        let is_other = phone.call_id != by.call_id && host(phone) != by.host.to_canonical();
        is_other && phone.expires_at > now
    });
    others.find(|phone| !stays(phone))
}

/// Whether the same phone, identified by `+sip.instance`, has re-registered from elsewhere.
fn has_moved(phone: &Binding, after: &[Binding], by: RegisterSender<'_>) -> bool {
    let instance = |one: &Binding| one.instance.as_ref().map(|(name, _)| name.clone());
    let own = instance(phone).filter(|name| !name.is_empty());
    let mut new = after.iter().filter(|one| one.call_id == by.call_id);
    own.is_some() && new.any(|one| instance(one) == own)
}

impl DisplacedRegistrations {
    fn note(&self, extension: &TenantKey<Extension>, phone: &Binding, by: IpAddr, at: TimeMs) {
        let mut all = self.0.lock();
        let known = all.get(extension);
        if known.is_none() && all.len() >= EXTENSIONS_MAX {
            return;
        }
        let ended = Ended {
            phone: host(phone),
            call_id: phone.call_id.clone(),
            by: by.to_canonical(),
            at,
            is_told: known.is_some_and(|known| known.is_told),
        };
        all.insert(extension.clone(), ended);
    }

    /// Raises the alarm, since the displaced phone with this Call-ID has responded.
    fn is_there(&self, conditions: &NodeAlarms, extension: &TenantKey<Extension>, call_id: &str) {
        let mut all = self.0.lock();
        let ended = all.get_mut(extension);
        if let Some(ended) = ended.filter(|ended| ended.call_id == call_id) {
            tell(conditions, &extension.1, ended);
        }
    }

    /// Raises alarms for displaced phones that have refreshed their registration, and clears expired alarms.
    pub(crate) fn update_alarms(&self, conditions: &NodeAlarms, state: &State, now: TimeMs) {
        self.0.lock().retain(|extension, ended| {
            let mut phones = bindings::of_extension(state, extension).iter();
            let is_back = phones.any(|phone| {
                let is_same = phone.call_id == ended.call_id && host(phone) == ended.phone;
                is_same && phone.seen_at > ended.at
            });
            if is_back && !ended.is_told {
                tell(conditions, &extension.1, ended);
            }
            let kept_ms = if ended.is_told { STANDS_MS } else { REFRESHED_MS };
            let stays = now.distance(ended.at) < kept_ms;
            if !stays {
                conditions.clear(code::PHONE_PUSHED_OUT, extension.1.as_str());
            }
            stays
        });
    }
}

fn tell(conditions: &NodeAlarms, extension: &Extension, ended: &mut Ended) {
    ended.is_told = true;
    let Ended { phone, by, .. } = ended;
    let what =
        format!("the registration of {extension} at {phone} was removed by {by}, but the phone is still reachable");
    let next = format!("if {extension} has no phone at {by}, its password is compromised: change it");
    conditions.warning(code::PHONE_PUSHED_OUT, extension.as_str(), what, next);
}

/// Compares an extension's bindings `before` and `after` a REGISTER committed at `at`, and probes any phone that it
/// displaced.
pub(crate) fn detect_displacement(
    shared: &Arc<Shared>,
    extension: &TenantKey<Extension>,
    (before, after): (&[Binding], &[Binding]),
    by: RegisterSender<'_>,
    at: TimeMs,
) {
    let Some(phone) = pushed_out(before, after, by, at) else {
        return;
    };
    shared.pushed_out.note(extension, phone, by.host, at);
    // The phone has merely moved, so its old address is not probed. The record stays, because another phone may share
    // its `+sip.instance`.
    if has_moved(phone, after, by) {
        return;
    }
    let (shared, extension, phone) = (Arc::clone(shared), extension.clone(), phone.clone());
    task::spawn(async move {
        let targets = [(phone.flow.local.ip(), phone.target())];
        let status = options::probe_all(&shared, &targets, None).await;
        // Require a 2xx: another device may have the address by now, and would not know the extension.
        if (200..300).contains(&status) {
            let conditions = &shared.conditions;
            shared.pushed_out.is_there(conditions, &extension, &phone.call_id);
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

    fn at(last: u8) -> IpAddr {
        IpAddr::from([192, 0, 2, last])
    }

    /// The binding of a phone at this host, with this Call-ID.
    fn phone(last: u8, call_id: &str) -> Binding {
        Binding {
            contact: format!("sip:1018@192.0.2.{last}"),
            flow: FlowRef {
                transport: Transport::Udp,
                local: SocketAddr::from(([192, 0, 2, 1], 5_060)),
                remote: SocketAddr::from((at(last), 5_060)),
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
            is_silent: false,
            server: None,
            token: None,
            user_agent: None,
        }
    }

    fn own() -> TenantKey<Extension> {
        ("t".into(), Extension::from("1018"))
    }

    #[test]
    fn only_the_end_of_another_phones_registration_counts() {
        let (owner, colleague) = (phone(30, "owner"), phone(31, "colleague"));
        let both = [owner.clone(), colleague.clone()];
        let hijacked = Binding { contact: owner.contact.clone(), ..phone(58, "thief") };
        let ended = Binding { expires_at: NOW, ..owner.clone() };
        for (before, after, host, call_id, is_found) in [
            (&both[..], vec![colleague.clone()], 58, "thief", true),
            (&both[..1], vec![], 58, "thief", true),
            (&both[..1], vec![hijacked], 58, "thief", true),
            // The phone unregisters, from its own address or after moving.
            (&both[..], vec![colleague.clone()], 30, "new", false),
            (&both[..], vec![colleague.clone()], 58, "owner", false),
            (&both[..], both.to_vec(), 58, "more", false),
            // The owner's phone restarted at the same moment.
            (&both[..], vec![phone(30, "anew"), colleague.clone()], 58, "more", false),
            (&[ended][..], vec![], 58, "late", false),
        ] {
            let by = RegisterSender { host: at(host), call_id };
            let found = pushed_out(before, &after, by, NOW);
            assert_eq!(found.is_some(), is_found, "{call_id} at {host}");
        }
    }

    #[test]
    fn phone_that_registers_anew_elsewhere_has_moved() {
        let named = |last, call_id| Binding { instance: Some(("<urn:uuid:7>".to_owned(), 1)), ..phone(last, call_id) };
        let by = RegisterSender { host: at(40), call_id: "new" };
        assert!(has_moved(&named(30, "old"), &[named(40, "new")], by));
        assert!(!has_moved(&named(30, "old"), &[phone(40, "new")], by));
        assert!(!has_moved(&phone(30, "old"), &[phone(40, "new")], by));
    }

    #[test]
    fn alarm_names_both_addresses_once_the_phone_is_there() {
        let (pushed_out, conditions) = (DisplacedRegistrations::default(), NodeAlarms::default());
        let owner = phone(30, "owner");
        pushed_out.note(&own(), &owner, at(58), NOW);
        let mut state = State::default();
        let mut told = |phones: Vec<Binding>, after_ms: u64| {
            state.registrations.insert(RegistrationRow {
                tenant: own().0,
                extension: own().1,
                bindings: phones,
                is_crowded: false,
            });
            pushed_out.update_alarms(&conditions, &state, NOW.plus(after_ms));
            let list = conditions.list();
            list.first().map(|one| one.what.clone())
        };
        let moved = Binding { seen_at: NOW.plus(5_000), ..phone(40, "new") };
        assert_eq!(told(vec![moved], 5_000), None);
        let refreshed = Binding { seen_at: NOW.plus(9_000), ..owner };
        let what = told(vec![refreshed], 9_000).expect("the alarm is raised");
        for name in ["1018", "192.0.2.30", "192.0.2.58"] {
            assert!(what.contains(name), "{what}");
        }
        assert_eq!(told(Vec::new(), STANDS_MS), None);
    }
}
