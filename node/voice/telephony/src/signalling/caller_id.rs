//! Caller ID: parsing it from requests, and presenting it to far ends.
//!
//! A trunk's asserted identity is trusted (P-Asserted-Identity, RFC 3325; Remote-Party-ID on older PBXs). For any other
//! sender From is read, and it supplies the number only for guests. A caller who requests privacy (RFC 3323) is not
//! shown on any phone. Outgoing requests are built from scratch, so anonymising From is enough.

use std::net::IpAddr;

use strowger_dialplan::numbering::{self, Subscriber};
use strowger_model::call::{LegRole, PresentedCallerId};
use strowger_sip::message::{HeaderName, Headers, NameAddr, Uri, format_host, split_list};

/// Replaces the number of a hidden caller (RFC 3323 §4.1.1.3).
const ANONYMOUS: &str = "anonymous";
const ANONYMOUS_HOST: &str = "anonymous.invalid";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClaimedIdentity {
    /// Number or user part; empty when there is none.
    pub number: String,
    /// Display name, may be empty.
    pub display: String,
    /// The caller requests privacy.
    pub hidden: bool,
}

impl ClaimedIdentity {
    /// The identity in From, which any sender can forge.
    pub fn from_untrusted(headers: &Headers) -> Self {
        let from = headers.from();
        let anonymous = from.as_ref().is_some_and(is_anonymous);
        // Older phones request privacy only in Remote-Party-ID.
        let is_rpid_private = calling_party(headers).as_ref().is_some_and(is_private);
        let hidden = anonymous || is_rpid_private || requests_privacy(headers);
        let mut claim = Self::from_address(from.as_ref(), hidden);
        if anonymous {
            // "Anonymous" is not a name.
            claim.display.clear();
        }
        claim
    }

    /// The identity that a trunk asserts, else the one in its From.
    pub fn from_trunk(headers: &Headers) -> Self {
        let claim = Self::from_untrusted(headers);
        let party = calling_party(headers);
        let asserted = headers.get_all(&HeaderName::PAssertedIdentity);
        let asserted = asserted.flat_map(split_list).filter_map(NameAddr::parse);
        // The number may come as sip:, as tel:, or as both. A URI with only a name has no number.
        let numbers: Vec<_> = asserted
            .chain(party)
            .filter(|address| !is_anonymous(address))
            .map(|address| Self::from_address(Some(&address), claim.hidden))
            .filter(|asserted| !asserted.number.is_empty())
            .collect();
        let is_number = |identity: &&Self| numbering::is_number(&identity.number);
        let Some(best) = numbers.iter().find(is_number).or(numbers.first()) else {
            return claim;
        };
        let names = numbers.iter().map(|identity| &identity.display);
        let display = names.chain([&claim.display]).find(|name| !name.is_empty());
        Self { number: best.number.clone(), display: display.cloned().unwrap_or_default(), hidden: claim.hidden }
    }

    fn from_address(address: Option<&NameAddr>, hidden: bool) -> Self {
        let number = address.and_then(|address| Subscriber::from_uri(&address.uri));
        let display = address.and_then(|address| address.display.clone());
        Self {
            number: number.map(Subscriber::number).unwrap_or_default(),
            display: display.unwrap_or_default(),
            hidden,
        }
    }
}

/// Whether the Privacy header requests any caller privacy (RFC 3323 §4.2, RFC 3325 §9.3). A partial request hides the
/// caller completely, to err on the safe side. `history` does not concern the caller (RFC 7044 §10.1).
fn requests_privacy(headers: &Headers) -> bool {
    let values = headers.get_all(&HeaderName::Privacy);
    let tokens: Vec<_> = values
        .flat_map(|value| value.split([';', ',']))
        .map(normalise_token)
        .filter(|token| !token.is_empty() && token != "history")
        .collect();
    !tokens.is_empty() && !tokens.iter().any(|token| token == "none")
}

fn normalise_token(token: &str) -> String {
    token.trim().trim_matches('"').to_ascii_lowercase()
}

fn is_anonymous(address: &NameAddr) -> bool {
    let uri = &address.uri;
    let user = uri.user_text().unwrap_or_default();
    user.eq_ignore_ascii_case(ANONYMOUS) || uri.host.eq_ignore_ascii_case(ANONYMOUS_HOST)
}

/// The calling party in Remote-Party-ID.
fn calling_party(headers: &Headers) -> Option<NameAddr> {
    let parties = headers.list(&HeaderName::RemotePartyId);
    let mut parties = parties.into_iter().filter_map(NameAddr::parse);
    parties.find(is_calling_party)
}

/// Whether a Remote-Party-ID entry requests privacy.
fn is_private(party: &NameAddr) -> bool {
    let privacy = party.param("privacy").flatten().map(normalise_token);
    privacy.is_some_and(|token| !token.is_empty() && token != "off")
}

/// False for the called party, which Remote-Party-ID can name as well.
fn is_calling_party(address: &NameAddr) -> bool {
    let party = address.param("party").flatten().map(normalise_token);
    party.is_none_or(|party| party == "calling")
}

/// The From header that presents this caller ID, with our host or a carrier's.
pub fn from_header(caller_id: &PresentedCallerId, host: &str) -> NameAddr {
    if caller_id.hidden {
        let mut from = NameAddr::new(Uri::sip(Some(ANONYMOUS), ANONYMOUS_HOST, None));
        from.display = Some("Anonymous".to_owned());
        return from;
    }
    let mut from = NameAddr::new(Uri::sip(Some(&caller_id.number), host, None));
    from.display = Some(caller_id.display.clone()).filter(|display| !display.is_empty());
    from
}

/// The From header for an outbound call. A carrier that identifies us by From gets our `account` there, even for an
/// anonymous caller; the number then goes in [`asserted_identity_headers`].
pub fn outbound_from_header(caller_id: &PresentedCallerId, host: &str, account: Option<&str>) -> NameAddr {
    let mut from = from_header(caller_id, host);
    if let Some(account) = account {
        from.uri = Uri::sip(Some(account), host, None);
    }
    from
}

/// Connected party headers for an internal phone. Some phones read P-Asserted-Identity and others Remote-Party-ID,
/// which also gives the call's direction.
pub fn connected_party_headers(
    caller_id: &PresentedCallerId,
    local: IpAddr,
    is_caller: bool,
) -> Vec<(HeaderName, String)> {
    let party = from_header(caller_id, &format_host(local));
    let side = if is_caller { "called" } else { "calling" };
    let privacy = if caller_id.hidden { "full" } else { "off" };
    vec![
        (HeaderName::PAssertedIdentity, party.to_string()),
        (HeaderName::RemotePartyId, format!("{party};party={side};privacy={privacy};screen=yes")),
    ]
}

/// Identity headers for a caller whose number is not in From, because the call is anonymous or From carries our
/// `account`. Only a trunk gets them; an anonymous caller's number is marked as private (RFC 3325 §7).
pub fn asserted_identity_headers(
    caller_id: &PresentedCallerId,
    role: &LegRole,
    host: &str,
    account: Option<&str>,
) -> Vec<(HeaderName, String)> {
    let is_in_from = !caller_id.hidden && account.is_none();
    if is_in_from || !matches!(role, LegRole::Trunk(..)) || caller_id.number.is_empty() {
        return Vec::new();
    }
    let party = format!("<{}>", Uri::sip(Some(&caller_id.number), host, None));
    let mut headers = vec![(HeaderName::PAssertedIdentity, party.clone())];
    if account.is_some() {
        // Carriers that do not trust their customers read only this one (RFC 3325 §9.2).
        headers.push((HeaderName::PPreferredIdentity, party));
    }
    if caller_id.hidden {
        headers.push((HeaderName::Privacy, "id".to_owned()));
    }
    headers
}

#[cfg(test)]
mod tests {
    use strowger_sip::message::{Message, parse};

    use super::*;

    /// Parses a request with these header lines.
    fn headers(lines: &str) -> Headers {
        let text = format!(
            "INVITE sip:1002@t SIP/2.0\r\nVia: SIP/2.0/UDP h;branch=z9hG4bKx\r\nCall-ID: c\r\n\
             To: <sip:1002@t>\r\nCSeq: 1 INVITE\r\n{}\r\n\r\n",
            lines.replace('\n', "\r\n")
        );
        match parse(text.as_bytes()) {
            Ok(Message::Request(request)) => request.headers,
            other => panic!("{lines}: {other:?}"),
        }
    }

    const HIDDEN: &str = "From: \"Anonymous\" <sip:anonymous@anonymous.invalid>;tag=1";

    #[test]
    fn trunk_asserted_identity_is_parsed_in_every_form() {
        for (extra_headers, number, display) in [
            ("P-Asserted-Identity: <tel:+4930555003>", "+4930555003", ""),
            ("P-Asserted-Identity: tel:+4930555003", "+4930555003", ""),
            ("p-asserted-identity: \"Ada\" <sip:+4930555003@c.example;user=phone>", "+4930555003", "Ada"),
            ("P-Asserted-Identity: \"Ada, L.\" <sip:ada@c.example>, <tel:+4930555003>", "+4930555003", "Ada, L."),
            ("P-Asserted-Identity: <sip:ada@c.example>\nP-Asserted-Identity: <tel:+4930555003>", "+4930555003", ""),
            ("P-Asserted-Identity: <tel:30555003;phone-context=+49>", "+4930555003", ""),
            ("Remote-Party-ID: <sip:030555003@c.example>;party=calling;privacy=full", "030555003", ""),
            ("Remote-Party-ID: <sip:1002@t>;party=called", "anonymous", ""),
            ("Subject: none", "anonymous", ""),
        ] {
            let claim = ClaimedIdentity::from_trunk(&headers(&format!("{HIDDEN}\n{extra_headers}")));
            let expected = (number, display, true);
            assert_eq!((&*claim.number, &*claim.display, claim.hidden), expected, "{extra_headers}");
        }
    }

    #[test]
    fn any_privacy_request_hides_the_caller() {
        for (extra_headers, hidden) in [
            ("Privacy: id", true),
            ("privacy: ID;critical", true),
            ("Privacy: header; session", true),
            ("Privacy: user", true),
            ("Privacy: session\nPrivacy: critical", true),
            ("Privacy: none", false),
            ("Privacy: history", false),
            ("Remote-Party-ID: <sip:1001@t>;privacy=full", true),
            ("Remote-Party-ID: <sip:1001@t>;privacy=off", false),
            ("Subject: none", false),
        ] {
            let from = "From: \"Ada\" <sip:1001@t>;tag=1";
            let claim = ClaimedIdentity::from_untrusted(&headers(&format!("{from}\n{extra_headers}")));
            assert_eq!(claim.hidden, hidden, "{extra_headers}");
        }
        assert!(ClaimedIdentity::from_untrusted(&headers(HIDDEN)).hidden);
        assert!(ClaimedIdentity::from_untrusted(&headers("f: <sip:Anonymous@t>;tag=1")).hidden);
    }

    #[test]
    fn hidden_number_is_asserted_privately_to_trunks_only() {
        let address = "192.0.2.1";
        let caller_id = PresentedCallerId { number: "+4930555003".to_owned(), display: "Ada".to_owned(), hidden: true };
        let from = from_header(&caller_id, address).to_string();
        assert_eq!(from, "\"Anonymous\" <sip:anonymous@anonymous.invalid>");
        let phone = LegRole::Extension("1002".into());
        assert_eq!(asserted_identity_headers(&caller_id, &phone, address, None), []);
        let trunk = LegRole::Trunk("out".into(), "030".to_owned());
        let actual = asserted_identity_headers(&caller_id, &trunk, address, None);
        let asserted_as = "<sip:+4930555003@192.0.2.1>".to_owned();
        assert_eq!(actual, [(HeaderName::PAssertedIdentity, asserted_as), (HeaderName::Privacy, "id".to_owned()),]);
        let visible = PresentedCallerId { hidden: false, ..caller_id };
        assert_eq!(asserted_identity_headers(&visible, &trunk, address, None), []);
        let from = from_header(&visible, address).to_string();
        assert_eq!(from, "\"Ada\" <sip:+4930555003@192.0.2.1>");
    }

    #[test]
    fn account_goes_in_from_and_number_in_asserted_identity() {
        let (host, account) = ("telco.example", Some("co1"));
        let trunk = LegRole::Trunk("out".into(), "030".to_owned());
        for (hidden, from, privacy) in [
            (false, "<sip:co1@telco.example>", None),
            (true, "\"Anonymous\" <sip:co1@telco.example>", Some((HeaderName::Privacy, "id".to_owned()))),
        ] {
            let caller_id = PresentedCallerId { number: "+4930555003".to_owned(), display: String::new(), hidden };
            assert_eq!(outbound_from_header(&caller_id, host, account).to_string(), from);
            let number = "<sip:+4930555003@telco.example>".to_owned();
            let mut expected =
                vec![(HeaderName::PAssertedIdentity, number.clone()), (HeaderName::PPreferredIdentity, number)];
            expected.extend(privacy);
            assert_eq!(asserted_identity_headers(&caller_id, &trunk, host, account), expected);
        }
    }

    #[test]
    fn connected_party_is_sent_in_both_identity_headers() {
        let local = IpAddr::from([192, 0, 2, 1]);
        let mut caller_id =
            PresentedCallerId { number: "1002".to_owned(), display: "陈 \"Bo\"".to_owned(), hidden: false };
        let actual = connected_party_headers(&caller_id, local, true);
        let party = "\"陈 \\\"Bo\\\"\" <sip:1002@192.0.2.1>";
        assert_eq!(actual[0].1, party);
        let legacy = format!("{party};party=called;privacy=off;screen=yes");
        assert_eq!(actual[1].1, legacy);
        caller_id.hidden = true;
        let actual = connected_party_headers(&caller_id, local, false);
        assert!(actual.iter().all(|(_, text)| !text.contains("1002")));
        let legacy = &actual[1].1;
        assert!(legacy.ends_with(";party=calling;privacy=full;screen=yes"));
    }
}
