//! Registrations: the contacts of an extension (RFC 3261 §10.3).

use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

use crate::call::{FlowRef, LegTarget};
use crate::ids::{Extension, TenantId, TokenId};
use crate::limits;
use crate::time::TimeMs;

/// One contact of a phone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Binding {
    /// The Contact URI as sent by the phone.
    pub contact: String,
    /// The flow on which the REGISTER arrived.
    pub flow: FlowRef,
    /// Call-ID of the last REGISTER that touched it.
    pub call_id: String,
    /// CSeq of that REGISTER.
    pub cseq: u32,
    pub expires_at: TimeMs,
    /// Preference, 0 to 1000 (q = 0.0 to 1.0).
    pub q: u16,
    /// `+sip.instance` and `reg-id` of RFC 5626, when given.
    pub instance: Option<(String, u32)>,
    /// Time of the last REGISTER.
    pub seen_at: TimeMs,
    /// A call since the last REGISTER got no response at all.
    pub is_silent: bool,
    /// See [`ContactRequest::server`].
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub server: Option<String>,
    /// The session or token of an agent desktop's softphone. The binding ends with it.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub token: Option<TokenId>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub user_agent: Option<String>,
}

impl Binding {
    pub fn target(&self) -> LegTarget {
        LegTarget { uri: self.contact.clone(), flow: Some(self.flow.clone()) }
    }

    /// True if a leg to `target` was sent to this phone.
    pub fn matches_target(&self, target: &LegTarget) -> bool {
        let remote = target.flow.as_ref().map(|flow| flow.remote);
        remote == Some(self.flow.remote) && target.uri == self.contact
    }

    /// True if the request only probes a secondary server. Some phones do that by removing a contact that they never
    /// registered there. A real de-registration goes to the original server, or reuses the registration's Call-ID (RFC
    /// 3261 §10.2).
    fn is_checked_by(&self, wish: &Register) -> bool {
        self.call_id != wish.call_id && self.flow.local.ip() != wish.flow.local.ip()
    }

    /// True if `request` refers to this binding: the same instance and `reg-id`, or the same contact. Phones behind
    /// different NATs may share a contact, so two instances with one contact match only if the source address and path
    /// do too; the phone has then changed its instance id. One instance with two `reg-id`s has two bindings (RFC 5626).
    fn is_same(&self, wish: &ContactRequest, flow: &FlowRef) -> bool {
        let same_contact = self.contact == wish.contact;
        match (&self.instance, &wish.instance) {
            (Some(ours), Some(theirs)) => {
                let remote = wish.listens_at.unwrap_or(flow.remote);
                let is_there = self.flow.remote == remote && self.flow.path == flow.path;
                ours == theirs || (ours.0 != theirs.0 && same_contact && is_there)
            }
            _ => same_contact,
        }
    }
}

/// One Contact of a REGISTER, with its parameters.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "ContactWish")]
pub struct ContactRequest {
    pub contact: String,
    /// Requested expiry, s; 0 removes the binding.
    pub expires_s: u32,
    /// Preference, 0 to 1000.
    pub q: u16,
    /// `+sip.instance` and `reg-id`.
    pub instance: Option<(String, u32)>,
    /// The address at which the phone receives calls, if it differs from the REGISTER's source.
    pub listens_at: Option<SocketAddr>,
    /// The phone is only probing this server; no binding changes.
    pub is_check: bool,
    /// The host name that the phone uses for this PBX, if it is neither an IP address nor a site domain. The phone puts
    /// it in the URIs to which it transfers or forwards calls.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub server: Option<String>,
    /// The session or token of an agent desktop's softphone. The binding ends with it.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub token: Option<TokenId>,
    /// The User-Agent header. A refresh omits an unchanged one, and so keeps its positional encoding.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub user_agent: Option<String>,
}

impl ContactRequest {
    /// The request's User-Agent, or that of the binding that it refreshes.
    fn user_agent_after(&self, previous: Option<&Binding>, call_id: &str) -> Option<String> {
        let refreshed = previous.filter(|binding| binding.call_id == call_id);
        self.user_agent.clone().or_else(|| refreshed?.user_agent.clone())
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Register {
    pub tenant: TenantId,
    pub extension: Extension,
    /// The flow on which the REGISTER arrived.
    pub flow: FlowRef,
    pub call_id: String,
    pub cseq: u32,
    /// If empty and `remove_all` is unset, the REGISTER only queries the bindings.
    pub contacts: Vec<ContactRequest>,
    /// `Contact: *` with `Expires: 0`.
    pub remove_all: bool,
}

/// The contacts of one extension.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RegistrationRow {
    pub tenant: TenantId,
    pub extension: Extension,
    /// Its bindings, oldest first.
    pub bindings: Vec<Binding>,
    /// Set when a binding is evicted, and cleared once the extension is below the limit again.
    pub is_crowded: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RegisterResult {
    /// The extension's updated bindings.
    pub row: RegistrationRow,
    /// The evicted contact. Only the first eviction since the extension reached the limit is reported.
    pub displaced: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RegisterRejection {
    /// An older CSeq with the same Call-ID (RFC 3261 §10.3 step 7); the response is 500.
    OutOfOrder,
    /// More contacts than an extension may have; the response is 403.
    TooMany,
}

impl RegistrationRow {
    /// True if one of the extension's phones uses this host name for the PBX.
    pub fn uses_server_name(&self, name: &str) -> bool {
        let mut servers = self.bindings.iter().filter_map(|one| one.server.as_ref());
        servers.any(|server| server.eq_ignore_ascii_case(name))
    }

    /// Applies a REGISTER atomically and returns the new row.
    ///
    /// Above the limit, older bindings are evicted: unresponsive ones first, then the least recently refreshed one of
    /// the host with the most bindings. A softphone that uses a new port at each start therefore never locks itself
    /// out, and a host that fills all slots evicts only its own bindings.
    pub fn with_register(&self, wish: &Register, now: TimeMs) -> Result<RegisterResult, RegisterRejection> {
        let mut bindings = self.bindings.clone();
        bindings.retain(|binding| binding.expires_at > now);
        let is_crowded = self.is_crowded && bindings.len() >= limits::BINDINGS_PER_EXTENSION;
        let stale = |binding: &Binding| binding.call_id == wish.call_id && binding.cseq > wish.cseq;
        if wish.remove_all {
            if bindings.iter().any(stale) {
                return Err(RegisterRejection::OutOfOrder);
            }
            bindings.clear();
        }
        for contact in wish.contacts.iter().filter(|contact| !contact.is_check) {
            let place = bindings.iter().position(|binding| binding.is_same(contact, &wish.flow));
            if place.and_then(|place| bindings.get(place)).is_some_and(stale) {
                return Err(RegisterRejection::OutOfOrder);
            }
            let place = place.unwrap_or(bindings.len());
            if contact.expires_s == 0 {
                if bindings.get(place).is_some_and(|binding| !binding.is_checked_by(wish)) {
                    bindings.remove(place);
                }
                continue;
            }
            let lifetime = u64::from(contact.expires_s.min(limits::REGISTRATION_S_MAX)) * 1_000;
            let remote = contact.listens_at.unwrap_or(wish.flow.remote);
            let binding = Binding {
                contact: contact.contact.clone(),
                flow: FlowRef { remote, ..wish.flow.clone() },
                call_id: wish.call_id.clone(),
                cseq: wish.cseq,
                expires_at: now.plus(lifetime),
                q: contact.q,
                instance: contact.instance.clone(),
                seen_at: now,
                is_silent: false,
                server: contact.server.clone(),
                token: contact.token,
                user_agent: contact.user_agent_after(bindings.get(place), &wish.call_id),
            };
            match bindings.get_mut(place) {
                Some(known) => *known = binding,
                None => bindings.push(binding),
            }
        }
        let mut displaced = None;
        while bindings.len() > limits::BINDINGS_PER_EXTENSION {
            let place = first_to_leave(&bindings, wish).ok_or(RegisterRejection::TooMany)?;
            let gone = bindings.remove(place);
            displaced.get_or_insert(gone.contact);
        }
        Ok(RegisterResult {
            row: Self {
                tenant: self.tenant.clone(),
                extension: self.extension.clone(),
                bindings,
                is_crowded: is_crowded || displaced.is_some(),
            },
            displaced: displaced.filter(|_| !is_crowded),
        })
    }

    /// The bindings without their User-Agents, so that the reply keeps its positional encoding.
    pub fn reply_bindings(&self) -> Vec<Binding> {
        let mut bindings = self.bindings.clone();
        for binding in &mut bindings {
            binding.user_agent = None;
        }
        bindings
    }

    pub fn next_expiry(&self) -> Option<TimeMs> {
        self.bindings.iter().map(|binding| binding.expires_at).min()
    }
}

/// The index of the binding to evict for this REGISTER; `None` if all of them came from it.
fn first_to_leave(bindings: &[Binding], wish: &Register) -> Option<usize> {
    let host = |binding: &Binding| binding.flow.remote.ip();
    let others =
        bindings.iter().enumerate().filter(|(_, binding)| binding.call_id != wish.call_id || binding.cseq != wish.cseq);
    let first = others.min_by_key(|(_, binding)| {
        let neighbours = bindings.iter().filter(|other| host(other) == host(binding));
        (!binding.is_silent, std::cmp::Reverse(neighbours.count()), binding.seen_at)
    });
    first.map(|(place, _)| place)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::call::Transport;
    use crate::ids::NodeId;

    fn wish(cseq: u32, contacts: &[(&str, u32)]) -> Register {
        Register {
            tenant: TenantId::from("t"),
            extension: Extension::from("1001"),
            flow: FlowRef {
                transport: Transport::Udp,
                local: ([127, 0, 0, 1], 5060).into(),
                remote: ([127, 0, 0, 9], 5062).into(),
                connection: None,
                node: NodeId(1),
                path: Vec::new(),
            },
            call_id: String::from("c1"),
            cseq,
            contacts: contacts
                .iter()
                .map(|(contact, expires_s)| ContactRequest {
                    contact: (*contact).to_owned(),
                    expires_s: *expires_s,
                    q: 1000,
                    ..ContactRequest::default()
                })
                .collect(),
            remove_all: false,
        }
    }

    fn empty() -> RegistrationRow {
        RegistrationRow {
            tenant: TenantId::from("t"),
            extension: Extension::from("1001"),
            bindings: Vec::new(),
            is_crowded: false,
        }
    }

    /// Applies a REGISTER, and returns the contact reported as displaced.
    fn register(row: &mut RegistrationRow, wish: &Register, now: TimeMs) -> Result<Option<String>, RegisterRejection> {
        let done = row.with_register(wish, now)?;
        *row = done.row;
        Ok(done.displaced)
    }

    #[test]
    fn several_contacts_refresh_and_leave_on_their_own() {
        let mut row = empty();
        assert_eq!(register(&mut row, &wish(1, &[("sip:a@h", 60), ("sip:b@h", 120)]), TimeMs(0)), Ok(None));
        assert_eq!(row.bindings.len(), 2);
        assert_eq!(row.next_expiry(), Some(TimeMs(60_000)));
        assert_eq!(register(&mut row, &wish(2, &[("sip:a@h", 0)]), TimeMs(10)), Ok(None));
        assert_eq!(row.bindings.len(), 1);
        assert_eq!(register(&mut row, &wish(3, &[]), TimeMs(200_000)), Ok(None));
        assert!(row.bindings.is_empty(), "expired bindings are dropped");
    }

    #[test]
    fn a_check_of_a_second_server_removes_no_contact() {
        let mut row = empty();
        let registered = wish(1, &[("sip:a@h", 60)]);
        assert_eq!(register(&mut row, &registered, TimeMs(0)), Ok(None));
        let mut look = wish(1, &[("sip:a@h", 0)]);
        look.call_id = String::from("c2");
        look.flow.local = ([127, 0, 0, 2], 5060).into();
        assert_eq!(register(&mut row, &look, TimeMs(1)), Ok(None));
        assert_eq!(row.bindings.len(), 1, "another server, another Call-ID");
        look.flow.local = registered.flow.local;
        look.contacts[0].is_check = true;
        assert_eq!(register(&mut row, &look, TimeMs(1)), Ok(None));
        assert_eq!(row.bindings.len(), 1, "an explicit probe changes nothing");
        look.contacts[0].is_check = false;
        assert_eq!(register(&mut row, &look, TimeMs(1)), Ok(None));
        assert!(row.bindings.is_empty(), "unregistered at the original server");
        assert_eq!(register(&mut row, &registered, TimeMs(2)), Ok(None));
        let mut moved = wish(2, &[("sip:a@h", 0)]);
        moved.flow.local = ([127, 0, 0, 2], 5060).into();
        assert_eq!(register(&mut row, &moved, TimeMs(3)), Ok(None));
        assert!(row.bindings.is_empty(), "unregistered with the original Call-ID");
    }

    #[test]
    fn only_a_refresh_inherits_the_user_agent() {
        let mut row = empty();
        for (call_id, sent, stored) in [
            ("c1", Some("v1"), Some("v1")),
            ("c1", None, Some("v1")),
            ("c1", Some("v2"), Some("v2")),
            ("c2", None, None),
        ] {
            let mut request = wish(1, &[("sip:a@h", 60)]);
            request.call_id = String::from(call_id);
            request.contacts[0].user_agent = sent.map(String::from);
            assert_eq!(register(&mut row, &request, TimeMs(0)), Ok(None));
            assert_eq!(row.bindings[0].user_agent.as_deref(), stored);
        }
    }

    #[test]
    fn an_older_request_changes_nothing() {
        let mut row = empty();
        assert_eq!(register(&mut row, &wish(5, &[("sip:a@h", 60)]), TimeMs(0)), Ok(None));
        let late = register(&mut row, &wish(4, &[("sip:b@h", 60), ("sip:a@h", 0)]), TimeMs(1));
        assert_eq!(late, Err(RegisterRejection::OutOfOrder));
        assert_eq!(row.bindings.len(), 1);
    }

    #[test]
    fn a_register_with_one_contact_too_many_changes_nothing() {
        let mut row = empty();
        let contacts: Vec<String> = (0..11).map(|n| format!("sip:{n}@h")).collect();
        let list: Vec<(&str, u32)> = contacts.iter().map(|text| (text.as_str(), 60)).collect();
        assert_eq!(register(&mut row, &wish(1, &list), TimeMs(0)), Err(RegisterRejection::TooMany));
        assert!(row.bindings.is_empty());
    }

    /// A REGISTER with one contact, sent from 127.0.0.`host`.
    fn from(host: u8, port: u16) -> Register {
        let contact = format!("sip:1001@127.0.0.{host}:{port}");
        let mut wish = wish(1, &[(&contact, 3_600)]);
        wish.call_id = contact;
        wish.flow.remote = ([127, 0, 0, host], port).into();
        wish
    }

    fn has(row: &RegistrationRow, wish: &Register) -> bool {
        let mut bindings = row.bindings.iter();
        bindings.any(|binding| binding.call_id == wish.call_id)
    }

    #[test]
    fn program_that_restarts_at_other_ports_displaces_only_itself() {
        let mut row = empty();
        let desk = from(9, 5060);
        assert_eq!(register(&mut row, &desk, TimeMs(0)), Ok(None));
        let mut told = 0;
        for start in 1..=40 {
            let soft = from(8, 20_000 + start);
            let done = register(&mut row, &soft, TimeMs(u64::from(start)));
            told += usize::from(done.expect("never locked out").is_some());
            assert!(has(&row, &soft) && has(&row, &desk), "start {start}");
        }
        assert_eq!(row.bindings.len(), limits::BINDINGS_PER_EXTENSION);
        assert_eq!(told, 1, "one event for all restarts");
    }

    #[test]
    fn contact_that_does_not_answer_leaves_first() {
        let mut row = empty();
        for host in 1..=10 {
            register(&mut row, &from(host, 5060), TimeMs(u64::from(host))).expect("below the limit");
        }
        row.bindings[6].is_silent = true;
        register(&mut row, &from(11, 5060), TimeMs(20)).expect("accepted");
        assert!(!has(&row, &from(7, 5060)), "the unresponsive binding is evicted first");
        register(&mut row, &from(12, 5060), TimeMs(21)).expect("accepted");
        assert!(!has(&row, &from(1, 5060)), "then the oldest");
    }
}
