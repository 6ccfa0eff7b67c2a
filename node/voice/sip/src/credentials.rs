//! Client-side digest authentication (RFC 3261 §22.2 and §22.3, RFC 7616, RFC 8760).
//!
//! A digest response exposes the password to an offline dictionary attack, so we answer only configured realms, and
//! each nonce only once. If a server challenges again without setting `stale`, the password counts as rejected. This
//! module is stateless: the credentials already sent are read from the challenged request.

use crate::digest::{ClientChallenge, DigestParams, authorize};
use crate::message::{HeaderName, Request, Response};

#[derive(Clone, PartialEq, Eq)]
pub struct Credentials {
    pub user: String,
    pub password: String,
    /// The realms to authenticate to; any realm if empty.
    pub realms: Vec<String>,
}

impl std::fmt::Debug for Credentials {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Credentials").field("user", &self.user).finish_non_exhaustive()
    }
}

impl Credentials {
    /// Adds credentials to a challenged request. False if there is no new challenge, in which case the rejection is
    /// final.
    #[must_use]
    pub fn answer_challenge(&self, request: &mut Request, response: &Response) -> bool {
        let Some((challenge_header, auth_header)) = auth_headers(response.status) else {
            return false;
        };
        let (method, uri) = (request.method.as_str().to_owned(), request.uri.to_string());
        let mut seen: Vec<String> = Vec::new();
        let mut answered = false;
        for challenge in response.headers.get_all(&challenge_header) {
            let Some(challenge) = ClientChallenge::parse(challenge) else {
                continue;
            };
            // Of several challenges for a realm, the server prefers the first (RFC 8760 §2.4).
            if seen.contains(&challenge.realm) || !self.allows_realm(&challenge.realm) {
                continue;
            }
            seen.push(challenge.realm.clone());
            if !is_new_challenge(request, &auth_header, &challenge) {
                continue;
            }
            let value = authorize(&challenge, &self.user, &self.password, &method, &uri);
            set_authorization(request, &auth_header, &challenge.realm, value);
            answered = true;
        }
        answered
    }

    fn allows_realm(&self, realm: &str) -> bool {
        let mut realms = self.realms.iter();
        self.realms.is_empty() || realms.any(|allowed| allowed.eq_ignore_ascii_case(realm))
    }
}

/// The realm of the first supported challenge in a response.
#[must_use]
pub fn realm_of(response: &Response) -> Option<String> {
    let (challenge_header, _) = auth_headers(response.status)?;
    let mut challenges = response.headers.get_all(&challenge_header);
    challenges.find_map(ClientChallenge::parse).map(|challenge| challenge.realm)
}

/// The challenge and authorization header names for a response status.
fn auth_headers(status: u16) -> Option<(HeaderName, HeaderName)> {
    match status {
        401 => Some((HeaderName::WwwAuthenticate, HeaderName::Authorization)),
        407 => Some((HeaderName::ProxyAuthenticate, HeaderName::ProxyAuthorization)),
        _ => None,
    }
}

/// False if the request already carried credentials for this realm, unless the challenge is `stale` and has a new
/// nonce.
fn is_new_challenge(request: &Request, auth_header: &HeaderName, challenge: &ClientChallenge) -> bool {
    let sent = request.headers.get_all(auth_header).filter_map(DigestParams::parse);
    let mut sent = sent.filter(|params| has_realm(params, &challenge.realm));
    sent.next().is_none_or(|params| {
        let is_same = params.value("nonce").as_deref() == Some(challenge.nonce.as_str());
        challenge.stale && !is_same
    })
}

fn has_realm(params: &DigestParams<'_>, realm: &str) -> bool {
    params.value("realm").as_deref() == Some(realm)
}

/// Sets a request's credentials for `realm`, replacing earlier ones.
fn set_authorization(request: &mut Request, auth_header: &HeaderName, realm: &str, value: String) {
    let is_other = |value: &&str| DigestParams::parse(value).is_none_or(|params| !has_realm(&params, realm));
    let others = request.headers.get_all(auth_header).filter(is_other);
    let others: Vec<String> = others.map(str::to_owned).collect();
    request.headers.remove(auth_header);
    for value in others.into_iter().chain([value]) {
        request.headers.push(auth_header.clone(), value);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::message::{Method, Uri, new_request, response_to};

    fn credentials(realms: &[&str]) -> Credentials {
        Credentials {
            user: "co1".to_owned(),
            password: "geheim".to_owned(),
            realms: realms.iter().map(ToString::to_string).collect(),
        }
    }

    fn register() -> Request {
        let uri = Uri::parse("sip:carrier.example").expect("a URI");
        new_request(Method::Register, uri)
    }

    fn challenge_response(request: &Request, status: u16, challenges: &[&str]) -> Response {
        let (name, _) = auth_headers(status).expect("a challenge");
        let mut response = response_to(request, status, "", None);
        for challenge in challenges {
            let value = format!("Digest {challenge}, qop=\"auth\"");
            response.headers.push(name.clone(), value);
        }
        response
    }

    #[test]
    fn only_configured_realms_are_answered() {
        for (realms, realm, answered) in [
            (&["carrier"][..], "carrier", true),
            (&["carrier"], "Carrier", true),
            (&["carrier"], "thief", false),
            (&[], "anything", true),
        ] {
            let mut request = register();
            let challenge = format!("realm=\"{realm}\", nonce=\"n\"");
            let response = challenge_response(&request, 401, &[&challenge]);
            let creds = credentials(realms);
            assert_eq!(creds.answer_challenge(&mut request, &response), answered, "{realm}");
            let sent = request.headers.get(&HeaderName::Authorization);
            assert_eq!(sent.is_some(), answered, "{realm}");
        }
    }

    #[test]
    fn each_nonce_is_answered_once() {
        let creds = credentials(&["r"]);
        let mut request = register();
        for (challenge, answered) in [
            ("realm=\"r\", nonce=\"1\"", true),
            ("realm=\"r\", nonce=\"1\"", false),
            ("realm=\"r\", nonce=\"1\", stale=true", false),
            ("realm=\"r\", nonce=\"2\"", false),
            ("realm=\"r\", nonce=\"3\", stale=TRUE", true),
        ] {
            let response = challenge_response(&request, 401, &[challenge]);
            let is_answered = creds.answer_challenge(&mut request, &response);
            assert_eq!(is_answered, answered, "{challenge}");
        }
        let sent: Vec<&str> = request.headers.list(&HeaderName::Authorization);
        assert!(sent.contains(&"nonce=\"3\"") && !sent.contains(&"nonce=\"1\""));
    }

    #[test]
    fn proxy_and_registrar_are_both_answered() {
        let creds = credentials(&[]);
        let mut request = register();
        let proxy = challenge_response(&request, 407, &["realm=\"proxy\", nonce=\"1\""]);
        assert!(creds.answer_challenge(&mut request, &proxy));
        let both = ["realm=\"home\", nonce=\"2\", algorithm=SHA-512-256", "realm=\"home\", nonce=\"2\", algorithm=MD5"];
        let home = challenge_response(&request, 401, &both);
        assert_eq!(realm_of(&home).as_deref(), Some("home"));
        assert!(creds.answer_challenge(&mut request, &home));
        let count = |name| request.headers.get_all(&name).count();
        assert_eq!(count(HeaderName::ProxyAuthorization), 1);
        assert_eq!(count(HeaderName::Authorization), 1);
        let sent = request.headers.get(&HeaderName::Authorization);
        assert!(sent.is_some_and(|value| value.contains("algorithm=SHA-512-256")));
        assert_eq!(realm_of(&challenge_response(&request, 407, &[])), None);
    }
}
