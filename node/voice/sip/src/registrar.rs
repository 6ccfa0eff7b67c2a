//! Parses REGISTER requests and builds their responses (RFC 3261 §10.3, RFC 5626 §4).
//!
//! Stateless: the daemon stores the bindings. Requests have already been validated by the parser, and all results are
//! owned.

use crate::limits;
use crate::message::{HeaderName, NameAddr, Request, Response, Uri};
use serde::{Deserialize, Serialize};
use std::net::SocketAddr;

/// One Contact of a REGISTER.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ContactBinding {
    pub uri: Uri,
    /// Requested lifetime in seconds; 0 removes.
    pub expires_s: u32,
    /// Preference in thousandths, 0 to 1000.
    pub q: u16,
    /// `+sip.instance`, without its quotes.
    pub instance: Option<String>,
    pub reg_id: Option<u32>,
    /// The REGISTER is only a keepalive probe (`cisco-keep-alive`); do not store the binding.
    #[serde(rename = "is_check")]
    pub is_keepalive: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RegisterRequest {
    /// No Contact: the phone only asks for the list of bindings.
    Query,
    /// `*`: remove everything.
    RemoveAll,
    /// Add, refresh or remove these.
    Update(Vec<ContactBinding>),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ExpiryBounds {
    /// Minimum expiry in seconds; a shorter one is rejected with 423.
    pub min_s: u32,
    /// Maximum expiry in seconds; a longer one is capped.
    pub max_s: u32,
    pub default_s: u32,
}

impl ExpiryBounds {
    /// The lifetime granted to a request for this many seconds; 0 stays 0.
    ///
    /// # Errors
    /// [`RegisterError::TooBrief`]: answer 423.
    pub fn grant(self, requested_s: Option<u32>) -> Result<u32, RegisterError> {
        match requested_s.unwrap_or(self.default_s) {
            0 => Ok(0),
            requested_s if requested_s < self.min_s => Err(RegisterError::TooBrief(self.min_s)),
            requested_s => Ok(requested_s.min(self.max_s)),
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum RegisterError {
    /// `*` with another contact or without `Expires: 0`: answer 400.
    #[error("malformed wildcard contact")]
    Wildcard,
    /// A contact is malformed, or there are too many: answer 400.
    #[error("malformed contact")]
    Contact,
    /// A Path is malformed, or there are too many: answer 400.
    #[error("malformed Path")]
    Path,
    /// The lifetime is shorter than allowed: answer 423 with Min-Expires.
    #[error("registration interval below {0} s")]
    TooBrief(u32),
}

impl RegisterError {
    #[must_use]
    pub fn status(self) -> u16 {
        match self {
            Self::Wildcard | Self::Contact | Self::Path => 400,
            Self::TooBrief(_) => 423,
        }
    }

    /// Adds the header that the response requires (Min-Expires).
    #[must_use]
    pub fn add_headers(self, response: Response) -> Response {
        match self {
            Self::TooBrief(min_s) => response.with_header(HeaderName::MinExpires, min_s.to_string()),
            Self::Wildcard | Self::Contact | Self::Path => response,
        }
    }
}

/// Parses a REGISTER, applying the expiry bounds.
pub fn parse_register(request: &Request, bounds: ExpiryBounds) -> Result<RegisterRequest, RegisterError> {
    let contacts = request.headers.list(&HeaderName::Contact);
    if contacts.is_empty() {
        return Ok(RegisterRequest::Query);
    }
    if contacts.len() > limits::CONTACTS_MAX {
        return Err(RegisterError::Contact);
    }
    if contacts.contains(&"*") {
        let is_valid = contacts.len() == 1 && request.headers.expires() == Some(0);
        return if is_valid { Ok(RegisterRequest::RemoveAll) } else { Err(RegisterError::Wildcard) };
    }
    contacts
        .into_iter()
        .map(|contact| parse_binding(contact, request.headers.expires(), bounds))
        .collect::<Result<_, _>>()
        .map(RegisterRequest::Update)
}

/// The Path of a REGISTER: the proxies on the route to the phone, nearest first (RFC 3327 §5.3).
pub fn parse_path(request: &Request) -> Result<Vec<String>, RegisterError> {
    let values = request.headers.list(&HeaderName::Path);
    let values = values.into_iter().filter(|value| !value.is_empty());
    let path: Vec<String> = values.map(str::to_owned).collect();
    let is_valid = |value: &String| {
        value.len() <= limits::PATH_BYTES_MAX && NameAddr::parse(value).is_some_and(|address| address.uri.is_sip())
    };
    if path.len() <= limits::PATHS_MAX && path.iter().all(is_valid) { Ok(path) } else { Err(RegisterError::Path) }
}

/// The Contact address of a phone that listens on a different port than it sends from. `None` if calls should go to the
/// REGISTER's source, as behind NAT.
///
/// A phone that requests `rport` listens on its source port. If the Contact host differs from the source, the phone is
/// behind NAT.
#[must_use]
pub fn listen_address(request: &Request, source: SocketAddr, contact: &Uri) -> Option<SocketAddr> {
    let contact = contact.socket_address()?;
    let is_same_host = contact.ip().to_canonical() == source.ip().to_canonical();
    (is_same_host && contact != source && !request.headers.via_ref()?.has_rport()).then_some(contact)
}

/// Whether to request keepalives from the registering phone (RFC 5626 §6). They are requested only on its first flow
/// (`reg-id=1`), since the phone would ring on both if it kept two.
#[must_use]
pub fn supports_keepalive(request: &Request, parsed: &RegisterRequest) -> bool {
    let RegisterRequest::Update(contacts) = parsed else {
        return false;
    };
    let headers = &request.headers;
    let is_direct = headers.list(&HeaderName::Via).len() == 1;
    let is_first =
        |contact: &ContactBinding| contact.instance.is_some() && contact.reg_id == Some(1) && contact.expires_s > 0;
    is_direct && headers.has_token(&HeaderName::Supported, "outbound") && contacts.iter().any(is_first)
}

/// Adds Flow-Timer to the 200, requesting a keepalive every [`limits::FLOW_TIMER_S`].
#[must_use]
pub fn with_flow_timer(response: Response) -> Response {
    response
        .with_header(HeaderName::Require, "outbound")
        .with_header(HeaderName::FlowTimer, limits::FLOW_TIMER_S.to_string())
}

fn parse_binding(
    contact: &str,
    expires_header: Option<u32>,
    bounds: ExpiryBounds,
) -> Result<ContactBinding, RegisterError> {
    let address = NameAddr::parse(contact).ok_or(RegisterError::Contact)?;
    let expires_param = address.param("expires").flatten().and_then(|text| text.trim_matches('"').parse().ok());
    let expires_s = bounds.grant(expires_param.or(expires_header))?;
    let unquoted = |name| {
        let value = address.param(name).flatten()?;
        Some(value.trim_matches('"').to_owned())
    };
    Ok(ContactBinding {
        expires_s,
        q: address.param("q").flatten().map_or(1_000, parse_q),
        instance: unquoted("+sip.instance"),
        reg_id: address.param("reg-id").flatten().and_then(|text| text.parse().ok()),
        is_keepalive: address.param("cisco-keep-alive").is_some(),
        uri: address.uri,
    })
}

/// Maximum targets taken from one redirect; the rest are ignored.
const REDIRECT_TARGETS_MAX: usize = 8;

/// The targets of a redirect, in order of preference; empty for any other response.
#[must_use]
pub fn redirect_targets(response: &Response) -> Vec<Uri> {
    if !(300..400).contains(&response.status) {
        return Vec::new();
    }
    let listed = response.headers.list(&HeaderName::Contact);
    let mut targets: Vec<(u16, Uri)> = listed
        .into_iter()
        .filter_map(NameAddr::parse)
        .map(|contact| {
            let q = contact.param("q").flatten().map_or(1_000, parse_q);
            (q, contact.uri)
        })
        .collect();
    // The sort is stable: addresses with equal q stay in the order written.
    targets.sort_by_key(|(q, _)| std::cmp::Reverse(*q));
    let targets = targets.into_iter().map(|(_, uri)| uri);
    targets.take(REDIRECT_TARGETS_MAX).collect()
}

/// Converts a q value such as `0.7` to thousandths; a malformed one counts as 1.
fn parse_q(text: &str) -> u16 {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let digits: String = fraction.chars().chain("000".chars()).take(3).collect();
    match (whole.parse::<u16>(), digits.parse::<u16>()) {
        (Ok(0), Ok(fraction)) => fraction,
        (Err(_), Ok(fraction)) if whole.is_empty() => fraction,
        _ => 1_000,
    }
}

/// Adds the current bindings and their remaining seconds to the 200 for a REGISTER.
#[must_use]
pub fn with_bindings<'a>(
    mut response: Response,
    bindings: impl IntoIterator<Item = (&'a ContactBinding, u32)>,
) -> Response {
    for (binding, remaining_s) in bindings {
        let mut value = format!("<{}>;expires={remaining_s}", binding.uri);
        if binding.q < 1_000 {
            value.push_str(&format!(";q=0.{:03}", binding.q));
        }
        if let Some(instance) = &binding.instance {
            value.push_str(&format!(";+sip.instance=\"{instance}\""));
        }
        if let Some(reg_id) = binding.reg_id {
            value.push_str(&format!(";reg-id={reg_id}"));
        }
        response.headers.push(HeaderName::Contact, value);
    }
    response
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::message::{Message, parse, response_to};

    const BOUNDS: ExpiryBounds = ExpiryBounds { min_s: 60, max_s: 3_600, default_s: 300 };

    fn register(extra: &str) -> Request {
        let text = format!(
            "REGISTER sip:demo.invalid SIP/2.0\r\nVia: SIP/2.0/UDP 127.0.0.1;branch=z9hG4bKx\r\n\
             From: <sip:1001@demo.invalid>;tag=a\r\nTo: <sip:1001@demo.invalid>\r\n\
             Call-ID: x\r\nCSeq: 1 REGISTER\r\nMax-Forwards: 70\r\n{extra}\r\n"
        );
        match parse(text.as_bytes()) {
            Ok(Message::Request(request)) => request,
            other => panic!("not a request: {other:?}"),
        }
    }

    #[test]
    fn parses_contacts_with_parameters() {
        let request = register(
            "Contact: <sip:1001@10.0.0.1:5070>;expires=120;q=0.5;+sip.instance=\"<urn:uuid:1>\";\
             reg-id=2, <sip:1001@10.0.0.2>\r\nExpires: 7200\r\n",
        );
        let Ok(RegisterRequest::Update(list)) = parse_register(&request, BOUNDS) else {
            panic!("expected an update");
        };
        assert_eq!(list.len(), 2);
        assert_eq!((list[0].expires_s, list[0].q, list[0].reg_id), (120, 500, Some(2)));
        assert_eq!(list[0].instance.as_deref(), Some("<urn:uuid:1>"));
        assert_eq!((list[1].expires_s, list[1].q), (3_600, 1_000));
        let response = with_bindings(
            response_to(&request, 200, "", None),
            list.iter().map(|binding| (binding, binding.expires_s)),
        );
        let contacts = response.headers.list(&HeaderName::Contact);
        assert_eq!(contacts[0], "<sip:1001@10.0.0.1:5070>;expires=120;q=0.500;+sip.instance=\"<urn:uuid:1>\";reg-id=2");
    }

    #[test]
    fn keepalives_are_requested_only_when_supported() {
        let outbound = "Supported: path, outbound\r\n";
        let contact = |params: &str| format!("Contact: <sip:1001@10.0.0.1>;+sip.instance=\"<urn:uuid:1>\"{params}\r\n");
        let proxy = "Via: SIP/2.0/TLS 10.0.0.9;branch=z9hG4bKy\r\n";
        for (headers, is_supported) in [
            (format!("{outbound}{}", contact(";reg-id=1")), true),
            (contact(";reg-id=1"), false),
            (format!("{outbound}{}", contact("")), false),
            (format!("{outbound}{}", contact(";reg-id=2")), false),
            (format!("{outbound}{}", contact(";reg-id=1;expires=0")), false),
            (format!("{proxy}{outbound}{}", contact(";reg-id=1")), false),
            (outbound.to_owned(), false),
        ] {
            let request = register(&headers);
            let parsed = parse_register(&request, BOUNDS).expect("valid");
            assert_eq!(supports_keepalive(&request, &parsed), is_supported, "{headers}");
        }
        let response = with_flow_timer(response_to(&register(""), 200, "", None));
        let text = String::from_utf8(response.to_bytes().to_vec()).expect("valid UTF-8");
        assert!(text.contains("\r\nRequire: outbound\r\n"), "{text}");
        assert!(text.contains("\r\nFlow-Timer: 10\r\n"), "{text}");
    }

    #[test]
    fn path_is_ordered_and_bounded() {
        let two = "Path: <sip:p1.example;lr>, \"P\" <sip:10.0.0.2:5070;transport=tcp;lr>\r\n\
                   path:<sip:[::1];lr>\r\n";
        let path = parse_path(&register(two)).expect("valid");
        assert_eq!(path.len(), 3);
        assert_eq!(path[0], "<sip:p1.example;lr>");
        assert_eq!(path[2], "<sip:[::1];lr>");
        assert_eq!(parse_path(&register("")), Ok(Vec::new()));
        let many = "Path: <sip:p;lr>\r\n".repeat(limits::PATHS_MAX + 1);
        let long = format!("Path: <sip:{};lr>\r\n", "p".repeat(limits::PATH_BYTES_MAX));
        for invalid in ["Path: <sip:p;lr\r\n", "Path: <tel:1>\r\n", &many, &long] {
            assert_eq!(parse_path(&register(invalid)), Err(RegisterError::Path));
        }
    }

    #[test]
    fn contact_port_is_used_only_without_rport_or_nat() {
        let resolve = |via: &str, contact: &str| {
            let mut request = register("");
            request.headers.set(HeaderName::Via, via);
            let contact = Uri::parse(contact).expect("valid");
            let source = "10.0.0.1:40000".parse().expect("valid");
            listen_address(&request, source, &contact).map(|address| address.to_string())
        };
        let plain = "SIP/2.0/UDP 10.0.0.1:5060;branch=z9hG4bKx";
        let symmetric = "SIP/2.0/UDP 10.0.0.1:5060;rport;branch=z9hG4bKx";
        let expected = Some(String::from("10.0.0.1:5060"));
        assert_eq!(resolve(plain, "sip:1001@10.0.0.1:5060"), expected);
        assert_eq!(resolve(plain, "sip:1001@10.0.0.1"), expected);
        assert_eq!(resolve(symmetric, "sip:1001@10.0.0.1:5060"), None);
        assert_eq!(resolve(plain, "sip:1001@192.168.1.7:5060"), None, "behind a NAT");
        assert_eq!(resolve(plain, "sip:1001@10.0.0.1:40000"), None);
    }

    #[test]
    fn redirect_targets_are_sorted_by_q() {
        let request = register("");
        let targets = |status, contacts: &[&str]| {
            let mut response = response_to(&request, status, "", None);
            for contact in contacts {
                response.headers.push(HeaderName::Contact, *contact);
            }
            let targets = redirect_targets(&response).into_iter();
            targets.filter_map(|uri| uri.user_text()).collect::<Vec<_>>()
        };
        assert_eq!(targets(302, &["<sip:1003@a;user=phone>"]), ["1003"]);
        assert_eq!(targets(302, &["sip:1@a;q=0.2, <sip:2@a>;q=0.9", "<tel:+49301>;q=0.5"]), ["2", "+49301", "1"]);
        assert!(targets(302, &["*", "nonsense"]).is_empty());
        assert!(targets(486, &["<sip:1003@a>"]).is_empty());
        let many: Vec<String> = (0..50).map(|n| format!("<sip:{n}@a>")).collect();
        let many: Vec<&str> = many.iter().map(String::as_str).collect();
        assert_eq!(targets(300, &many).len(), REDIRECT_TARGETS_MAX);
    }

    #[test]
    fn wildcard_must_be_sole_contact_with_zero_expiry() {
        let all = register("Contact: *\r\nExpires: 0\r\n");
        assert_eq!(parse_register(&all, BOUNDS), Ok(RegisterRequest::RemoveAll));
        for invalid in ["Contact: *\r\n", "Contact: *, <sip:a@b>\r\nExpires: 0\r\n"] {
            let invalid = register(invalid);
            assert_eq!(parse_register(&invalid, BOUNDS), Err(RegisterError::Wildcard));
        }
        assert_eq!(parse_register(&register(""), BOUNDS), Ok(RegisterRequest::Query));
    }

    #[test]
    fn short_expiry_is_rejected_but_zero_is_accepted() {
        let brief = register("Contact: <sip:a@b>;expires=5\r\n");
        let error = parse_register(&brief, BOUNDS).expect_err("too brief");
        assert_eq!(error, RegisterError::TooBrief(60));
        let response = error.add_headers(response_to(&brief, error.status(), "", None));
        assert_eq!(response.headers.get(&HeaderName::MinExpires), Some("60"));
        let unregister = register("Contact: <sip:a@b>;expires=0\r\n");
        assert!(matches!(parse_register(&unregister, BOUNDS), Ok(RegisterRequest::Update(_))));
    }
}
