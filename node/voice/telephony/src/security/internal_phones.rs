//! Distinguishes internal phones from an IP-authenticated trunk. A trunk's `sources` may be a whole network that also
//! contains phones.

use std::net::{IpAddr, SocketAddr};

use strowger_model::ids::Extension;
use strowger_model::site::{Site, TrunkSpec};
use strowger_sip::digest::DigestResponse;
use strowger_sip::message::{Request, Uri};
use strowger_state::State;

use super::auth::alternate_users;
use crate::registrar::bindings;

/// Whether a request from `remote`, inside a trunk's network, comes from an internal phone rather than the trunk.
///
/// It counts as a phone's if it has digest credentials for our realm, or names an extension that is registered or has
/// its static device on the same host. A phone that has just booted is not registered yet, so naming an extension in
/// our domain is enough too.
///
/// `is_trunk_host` means that the trunk lists exactly this host. A PBX there may have callers with the same numbers as
/// our extensions, so the extension must then match on the source port as well.
pub fn is_internal_phone(
    state: &State,
    site: &Site,
    request: &Request,
    (remote, is_trunk_host): (SocketAddr, bool),
) -> bool {
    if DigestResponse::from_request(request, site.realm()).is_some() {
        return true;
    }
    let from = request.headers.from().map(|from| from.uri);
    let user = from.as_ref().and_then(Uri::user_text);
    let named = user.iter().cloned().chain(alternate_users(request));
    if named.map(Extension::from).any(|extension| is_extension_at(state, site, &extension, (remote, is_trunk_host))) {
        return true;
    }
    let is_extension = user.is_some_and(|user| site.extensions.contains_key(&Extension::from(user)));
    let is_own_domain =
        |from: &Uri| from.host.eq_ignore_ascii_case(&request.uri.host) || state.tenant_of(&from.host).is_some();
    is_extension && !is_trunk_host && from.as_ref().is_some_and(is_own_domain)
}

/// Whether the extension is registered or has its static device on this host; with `is_exact`, also on this port.
fn is_extension_at(state: &State, site: &Site, extension: &Extension, (remote, is_exact): (SocketAddr, bool)) -> bool {
    let Some(spec) = site.extensions.get(extension) else {
        return false;
    };
    let device = spec.contact.as_deref().and_then(Uri::parse);
    let device = device.and_then(|device| device.socket_address());
    let phones = bindings::of_extension(state, &(site.tenant.clone(), extension.clone())).iter();
    let mut addresses = phones.map(|phone| phone.flow.remote).chain(device);
    addresses.any(|at| {
        let is_host = at.ip().to_canonical() == remote.ip();
        is_host && (!is_exact || at.port() == remote.port())
    })
}

/// Whether the trunk's `sources` list this exact host, and not just a network that contains it.
pub fn has_exact_source(trunk: &TrunkSpec, host: IpAddr) -> bool {
    let mut networks = trunk.sources.iter();
    networks.any(|network| network.prefix_len() == network.max_prefix_len() && network.addr() == host)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use strowger_model::call::{FlowRef, Transport};
    use strowger_model::ids::NodeId;
    use strowger_model::pbx::registration::{Binding, RegistrationRow};
    use strowger_model::time::TimeMs;
    use strowger_sip::message::{Message, parse};

    use super::*;

    const PHONE: ([u8; 4], u16) = ([10, 77, 0, 51], 5_062);

    fn site(sources: &str) -> Site {
        let text = format!(
            "[cluster]\nservice_addresses = [\"10.77.0.21\"]\n[tenant]\nname = \"t\"\n\
             domain = \"t.example\"\n[[extension]]\nrange = \"1001-1003\"\n\
             [[extension]]\nrange = \"1009\"\ncontact = \"sip:door@10.77.0.60\"\n\
             [[trunk]]\nname = \"telco\"\nsources = [\"{sources}\"]\n"
        );
        let read = strowger_site::read("site.toml", &text, &BTreeMap::new());
        read.expect("valid").site
    }

    /// A state in which extension 1001 is registered.
    fn state() -> State {
        let mut state = State::default();
        let flow = FlowRef {
            transport: Transport::Udp,
            local: SocketAddr::from(([10, 77, 0, 21], 5_060)),
            remote: SocketAddr::from(PHONE),
            connection: None,
            node: NodeId(1),
            path: Vec::new(),
        };
        let phone = Binding {
            contact: "sip:1001@10.77.0.51:5062".to_owned(),
            flow,
            call_id: String::new(),
            cseq: 1,
            expires_at: TimeMs(9),
            q: 1_000,
            instance: None,
            seen_at: TimeMs(1),
            is_unresponsive: false,
            server: None,
            token: None,
            user_agent: None,
        };
        state.registrations.insert(RegistrationRow {
            tenant: "t".into(),
            extension: "1001".into(),
            bindings: vec![phone],
            is_overflowing: false,
        });
        state
    }

    fn invite(from: &str, extra_headers: &str) -> Request {
        let text = format!(
            "INVITE sip:112@t.example SIP/2.0\r\nVia: SIP/2.0/UDP 10.77.0.51;branch=z9hG4bKx\r\n\
             From: <sip:{from}>;tag=a\r\nTo: <sip:112@t.example>\r\nCall-ID: x\r\n\
             CSeq: 1 INVITE\r\nMax-Forwards: 70\r\n{extra_headers}\r\n"
        );
        let Ok(Message::Request(request)) = parse(text.as_bytes()) else {
            panic!("not a request: {text}");
        };
        request
    }

    #[test]
    fn phones_in_a_trunk_network_remain_extensions() {
        let state = state();
        let hidden = "anonymous@anonymous.invalid";
        let credentials = "Authorization: Digest username=\"1002\", realm=\"t.example\", nonce=\"n\", \
                      uri=\"sip:112@t.example\", response=\"0\"\r\n";
        let device = ([10, 77, 0, 60], 5_060);
        // Another process on the same host, such as the PBX behind the trunk.
        let same_host = (PHONE.0, 5_070);
        let other = ([10, 77, 0, 99], 5_060);
        for (from, extra_headers, remote, in_network, exact_host) in [
            ("1001@t.example", "", PHONE, true, true),
            ("1001@10.77.0.51", "", PHONE, true, true),
            (hidden, "Contact: <sip:1001@10.77.0.51>\r\n", PHONE, true, true),
            (hidden, credentials, PHONE, true, true),
            ("1009@10.77.0.60", "", device, true, true),
            ("1001@t.example", "", same_host, true, false),
            (hidden, credentials, same_host, true, true),
            // A phone that has just booted, or a caller on another PBX.
            ("1002@t.example", "", PHONE, true, false),
            ("1002@10.77.0.51", "", PHONE, false, false),
            ("1001@10.77.0.99", "", other, false, false),
            ("+4930123450@t.example", "", PHONE, false, false),
        ] {
            let request = invite(from, extra_headers);
            let remote = SocketAddr::from(remote);
            for (sources, expected) in [("10.77.0.0/24".to_owned(), in_network), (remote.ip().to_string(), exact_host)]
            {
                let site = site(&sources);
                let trunk = site.trunks.values().next().expect("a trunk");
                let is_trunk_host = has_exact_source(trunk, remote.ip());
                let found = is_internal_phone(&state, &site, &request, (remote, is_trunk_host));
                assert_eq!(found, expected, "{from} {extra_headers} at {remote}, trunk at {sources}");
            }
        }
    }
}
