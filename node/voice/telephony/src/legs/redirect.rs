//! SIP redirects (RFC 3261 §21.3): converts Contact URIs to numbers in the site's format. `apply` decides whether the
//! call may be forwarded there.

use std::net::IpAddr;
use std::sync::Arc;

use strowger_dialplan::numbering::Subscriber;
use strowger_model::ids::{Extension, LegId, TenantKey};
use strowger_sip::message::{Scheme, Uri};
use strowger_state::State;

use super::super::Shared;
use crate::limits;

/// The numbers among a phone's redirect targets, in order. 305 (Use Proxy) and 380 (Alternative Service) name no number
/// to ring.
pub(super) fn redirect_numbers(shared: &Shared, leg: LegId, status: u16, uris: &[Uri]) -> Vec<String> {
    match status {
        300..=302 => numbers_from_uris(shared, leg, uris),
        _ => Vec::new(),
    }
}

/// Normalises a number dialled by DTMF on a leg to the site's format.
pub(super) fn normalize_dialled(shared: &Shared, leg: LegId, text: String) -> String {
    let Some(site) = shared.site_of(leg) else {
        return text;
    };
    let dialled = Subscriber::without_context(text);
    shared.directories.for_site(&site).resolve(&site, &dialled)
}

/// Whether `host`, in a URI from this extension's phone, refers to this PBX: an IP address, a site domain, or the
/// server name that the phone registered with. Any other name belongs to another organisation, whose users may have the
/// same numbers.
fn is_own_host(state: &State, phone: Option<&TenantKey<Extension>>, host: &str) -> bool {
    let is_address = host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok();
    let registered = phone.and_then(|phone| state.registrations.get(phone));
    is_address
        || host.eq_ignore_ascii_case("localhost")
        || state.tenant_of(host).is_some()
        || registered.is_some_and(|row| row.uses_server_name(host))
}

/// Converts URIs from a leg's far end to numbers, skipping those of foreign hosts.
pub(super) fn numbers_from_uris(shared: &Shared, leg: LegId, uris: &[Uri]) -> Vec<String> {
    let found = shared.with_call(leg, |state, call| {
        let site = Arc::clone(state.site(&call.tenant)?);
        let extension = call.leg(leg).and_then(|row| state.party_at(call, row).extension);
        let phone = extension.map(|extension| (call.tenant.clone(), extension));
        let is_local = |uri: &&Uri| uri.scheme == Scheme::Tel || is_own_host(state, phone.as_ref(), &uri.host);
        Some((site, uris.iter().filter(is_local).collect::<Vec<_>>()))
    });
    let Some((site, uris)) = found else {
        return Vec::new();
    };
    let directory = shared.directories.for_site(&site);
    let numbers = uris.into_iter().filter_map(Subscriber::from_uri);
    let numbers = numbers.map(|subscriber| directory.resolve(&site, &subscriber));
    numbers.filter(|number| number.len() <= limits::USER_BYTES_MAX).collect()
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;

    use strowger_model::call::{FlowRef, Transport};
    use strowger_model::ids::NodeId;
    use strowger_model::pbx::registration::{Binding, RegistrationRow};
    use strowger_model::time::TimeMs;

    use super::*;

    /// A state in which extension 1001 is registered with this server name.
    fn state(server: &str) -> State {
        let mut state = State::default();
        let flow = FlowRef {
            transport: Transport::Udp,
            local: SocketAddr::from(([192, 0, 2, 21], 5_060)),
            remote: SocketAddr::from(([192, 0, 2, 51], 5_062)),
            connection: None,
            node: NodeId(1),
            path: Vec::new(),
        };
        let phone = Binding {
            contact: "sip:1001@192.0.2.51:5062".to_owned(),
            flow,
            call_id: String::new(),
            cseq: 1,
            expires_at: TimeMs(9),
            q: 1_000,
            instance: None,
            seen_at: TimeMs(1),
            is_unresponsive: false,
            server: Some(server.to_owned()),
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

    #[test]
    fn registered_server_name_counts_as_own_host() {
        let state = state("pbx.office.example");
        let phone = ("t".into(), "1001".into());
        for (host, for_phone, for_others) in [
            ("192.0.2.21", true, true),
            ("[2001:db8::21]", true, true),
            ("localhost", true, true),
            ("PBX.office.example", true, false),
            ("partner.example", false, false),
        ] {
            assert_eq!(is_own_host(&state, Some(&phone), host), for_phone, "{host}");
            assert_eq!(is_own_host(&state, None, host), for_others, "{host}");
        }
    }
}
