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
    #[serde(rename = "is_silent")]
    pub is_unresponsive: bool,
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
    fn is_probed_by(&self, request: &Register) -> bool {
        self.call_id != request.call_id && self.flow.local.ip() != request.flow.local.ip()
    }

    /// True if `request` refers to this binding: the same instance and `reg-id`, or the same contact. Phones behind
    /// different NATs may share a contact, so two instances with one contact match only if the source address and path
    /// do too; the phone has then changed its instance id. One instance with two `reg-id`s has two bindings (RFC 5626).
    fn matches(&self, request: &ContactRequest, flow: &FlowRef) -> bool {
        let same_contact = self.contact == request.contact;
        match (&self.instance, &request.instance) {
            (Some(ours), Some(theirs)) => {
                let remote = request.listens_at.unwrap_or(flow.remote);
                let same_source = self.flow.remote == remote && self.flow.path == flow.path;
                ours == theirs || (ours.0 != theirs.0 && same_contact && same_source)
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
    #[serde(rename = "is_check")]
    pub is_probe: bool,
    /// The host name that the phone uses for this PBX, if it is neither an IP address nor a site domain. The phone puts
    /// it in the URIs to which it transfers or forwards calls.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub server: Option<String>,
    /// The session or token of an agent desktop's softphone. The binding ends with it.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub token: Option<TokenId>,
    /// The User-Agent header. A refresh omits it if it is unchanged, so that the command can keep the compact
    /// positional encoding.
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
    #[serde(rename = "is_crowded")]
    pub is_overflowing: bool,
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
        let mut servers = self.bindings.iter().filter_map(|binding| binding.server.as_ref());
        servers.any(|server| server.eq_ignore_ascii_case(name))
    }

    /// Applies a REGISTER atomically and returns the new row.
    ///
    /// Above the limit, older bindings are evicted: unresponsive ones first, then the least recently refreshed one of
    /// the host with the most bindings. A softphone that uses a new port at each start therefore never locks itself
    /// out, and a host that fills all slots evicts only its own bindings.
    pub fn with_register(&self, request: &Register, now: TimeMs) -> Result<RegisterResult, RegisterRejection> {
        let mut bindings = self.bindings.clone();
        bindings.retain(|binding| binding.expires_at > now);
        let is_overflowing = self.is_overflowing && bindings.len() >= limits::BINDINGS_PER_EXTENSION;
        let stale = |binding: &Binding| binding.call_id == request.call_id && binding.cseq > request.cseq;
        if request.remove_all {
            if bindings.iter().any(stale) {
                return Err(RegisterRejection::OutOfOrder);
            }
            bindings.clear();
        }
        for contact in request.contacts.iter().filter(|contact| !contact.is_probe) {
            let index = bindings.iter().position(|binding| binding.matches(contact, &request.flow));
            if index.and_then(|index| bindings.get(index)).is_some_and(stale) {
                return Err(RegisterRejection::OutOfOrder);
            }
            let index = index.unwrap_or(bindings.len());
            if contact.expires_s == 0 {
                if bindings.get(index).is_some_and(|binding| !binding.is_probed_by(request)) {
                    bindings.remove(index);
                }
                continue;
            }
            let lifetime = u64::from(contact.expires_s.min(limits::REGISTRATION_S_MAX)) * 1_000;
            let remote = contact.listens_at.unwrap_or(request.flow.remote);
            let binding = Binding {
                contact: contact.contact.clone(),
                flow: FlowRef { remote, ..request.flow.clone() },
                call_id: request.call_id.clone(),
                cseq: request.cseq,
                expires_at: now.plus(lifetime),
                q: contact.q,
                instance: contact.instance.clone(),
                seen_at: now,
                is_unresponsive: false,
                server: contact.server.clone(),
                token: contact.token,
                user_agent: contact.user_agent_after(bindings.get(index), &request.call_id),
            };
            match bindings.get_mut(index) {
                Some(existing) => *existing = binding,
                None => bindings.push(binding),
            }
        }
        let mut displaced = None;
        while bindings.len() > limits::BINDINGS_PER_EXTENSION {
            let index = eviction_candidate(&bindings, request).ok_or(RegisterRejection::TooMany)?;
            let evicted = bindings.remove(index);
            displaced.get_or_insert(evicted.contact);
        }
        Ok(RegisterResult {
            row: Self {
                tenant: self.tenant.clone(),
                extension: self.extension.clone(),
                bindings,
                is_overflowing: is_overflowing || displaced.is_some(),
            },
            displaced: displaced.filter(|_| !is_overflowing),
        })
    }

    /// The bindings to include in a reply. User-Agents are omitted, so that the reply can keep the compact positional
    /// encoding.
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

/// The index of the binding to evict for this REGISTER; `None` if this REGISTER created or refreshed every binding.
fn eviction_candidate(bindings: &[Binding], request: &Register) -> Option<usize> {
    let host = |binding: &Binding| binding.flow.remote.ip();
    let others = bindings
        .iter()
        .enumerate()
        .filter(|(_, binding)| binding.call_id != request.call_id || binding.cseq != request.cseq);
    let candidate = others.min_by_key(|(_, binding)| {
        let same_host = bindings.iter().filter(|other| host(other) == host(binding));
        (!binding.is_unresponsive, std::cmp::Reverse(same_host.count()), binding.seen_at)
    });
    candidate.map(|(index, _)| index)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::call::Transport;
    use crate::ids::NodeId;

    fn register_request(cseq: u32, contacts: &[(&str, u32)]) -> Register {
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
            is_overflowing: false,
        }
    }

    /// Applies a REGISTER, and returns the contact reported as displaced.
    fn register(
        row: &mut RegistrationRow,
        request: &Register,
        now: TimeMs,
    ) -> Result<Option<String>, RegisterRejection> {
        let result = row.with_register(request, now)?;
        *row = result.row;
        Ok(result.displaced)
    }

    #[test]
    fn contacts_expire_and_unregister_independently() {
        let mut row = empty();
        assert_eq!(register(&mut row, &register_request(1, &[("sip:a@h", 60), ("sip:b@h", 120)]), TimeMs(0)), Ok(None));
        assert_eq!(row.bindings.len(), 2);
        assert_eq!(row.next_expiry(), Some(TimeMs(60_000)));
        assert_eq!(register(&mut row, &register_request(2, &[("sip:a@h", 0)]), TimeMs(10)), Ok(None));
        assert_eq!(row.bindings.len(), 1);
        assert_eq!(register(&mut row, &register_request(3, &[]), TimeMs(200_000)), Ok(None));
        assert!(row.bindings.is_empty(), "expired bindings are dropped");
    }

    #[test]
    fn secondary_server_probe_keeps_the_binding() {
        let mut row = empty();
        let registered = register_request(1, &[("sip:a@h", 60)]);
        assert_eq!(register(&mut row, &registered, TimeMs(0)), Ok(None));
        let mut probe = register_request(1, &[("sip:a@h", 0)]);
        probe.call_id = String::from("c2");
        probe.flow.local = ([127, 0, 0, 2], 5060).into();
        assert_eq!(register(&mut row, &probe, TimeMs(1)), Ok(None));
        assert_eq!(row.bindings.len(), 1, "another server, another Call-ID");
        probe.flow.local = registered.flow.local;
        probe.contacts[0].is_probe = true;
        assert_eq!(register(&mut row, &probe, TimeMs(1)), Ok(None));
        assert_eq!(row.bindings.len(), 1, "an explicit probe changes nothing");
        probe.contacts[0].is_probe = false;
        assert_eq!(register(&mut row, &probe, TimeMs(1)), Ok(None));
        assert!(row.bindings.is_empty(), "unregistered at the original server");
        assert_eq!(register(&mut row, &registered, TimeMs(2)), Ok(None));
        let mut moved = register_request(2, &[("sip:a@h", 0)]);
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
            let mut request = register_request(1, &[("sip:a@h", 60)]);
            request.call_id = String::from(call_id);
            request.contacts[0].user_agent = sent.map(String::from);
            assert_eq!(register(&mut row, &request, TimeMs(0)), Ok(None));
            assert_eq!(row.bindings[0].user_agent.as_deref(), stored);
        }
    }

    #[test]
    fn out_of_order_register_is_rejected() {
        let mut row = empty();
        assert_eq!(register(&mut row, &register_request(5, &[("sip:a@h", 60)]), TimeMs(0)), Ok(None));
        let late = register(&mut row, &register_request(4, &[("sip:b@h", 60), ("sip:a@h", 0)]), TimeMs(1));
        assert_eq!(late, Err(RegisterRejection::OutOfOrder));
        assert_eq!(row.bindings.len(), 1);
    }

    #[test]
    fn register_with_too_many_contacts_is_rejected() {
        let mut row = empty();
        let contacts: Vec<String> = (0..11).map(|n| format!("sip:{n}@h")).collect();
        let list: Vec<(&str, u32)> = contacts.iter().map(|text| (text.as_str(), 60)).collect();
        assert_eq!(register(&mut row, &register_request(1, &list), TimeMs(0)), Err(RegisterRejection::TooMany));
        assert!(row.bindings.is_empty());
    }

    /// A REGISTER with one contact, sent from 127.0.0.`host`.
    fn register_from(host: u8, port: u16) -> Register {
        let contact = format!("sip:1001@127.0.0.{host}:{port}");
        let mut request = register_request(1, &[(&contact, 3_600)]);
        request.call_id = contact;
        request.flow.remote = ([127, 0, 0, host], port).into();
        request
    }

    fn has_binding(row: &RegistrationRow, request: &Register) -> bool {
        let mut bindings = row.bindings.iter();
        bindings.any(|binding| binding.call_id == request.call_id)
    }

    #[test]
    fn restarting_softphone_evicts_only_its_own_bindings() {
        let mut row = empty();
        let desk = register_from(9, 5060);
        assert_eq!(register(&mut row, &desk, TimeMs(0)), Ok(None));
        let mut reported = 0;
        for start in 1..=40 {
            let softphone = register_from(8, 20_000 + start);
            let result = register(&mut row, &softphone, TimeMs(u64::from(start)));
            reported += usize::from(result.expect("never locked out").is_some());
            assert!(has_binding(&row, &softphone) && has_binding(&row, &desk), "start {start}");
        }
        assert_eq!(row.bindings.len(), limits::BINDINGS_PER_EXTENSION);
        assert_eq!(reported, 1, "one event for all restarts");
    }

    #[test]
    fn unresponsive_binding_is_evicted_first() {
        let mut row = empty();
        for host in 1..=10 {
            register(&mut row, &register_from(host, 5060), TimeMs(u64::from(host))).expect("below the limit");
        }
        row.bindings[6].is_unresponsive = true;
        register(&mut row, &register_from(11, 5060), TimeMs(20)).expect("accepted");
        assert!(!has_binding(&row, &register_from(7, 5060)), "the unresponsive binding is evicted first");
        register(&mut row, &register_from(12, 5060), TimeMs(21)).expect("accepted");
        assert!(!has_binding(&row, &register_from(1, 5060)), "then the oldest");
    }
}
