//! Drives the registrant with scripted registrar responses.

use super::*;
use crate::message::response_to;

const CONTACT: &str = "sip:line@192.0.2.1:5060";

fn seconds(secs: u64) -> Duration {
    Duration::from_secs(secs)
}

fn account() -> Account {
    Account {
        registrar: Uri::parse("sip:carrier.example:5070").expect("valid URI"),
        user: "4930555010".to_owned(),
        credentials: Credentials {
            user: "co1".to_owned(),
            password: "geheim".to_owned(),
            realms: vec!["carrier.example".to_owned()],
        },
        learns_realm: true,
        contact: Uri::parse(CONTACT).expect("valid URI"),
        call_id: "one".to_owned(),
        expires_s: 300,
    }
}

/// A registrant with a simulated clock and CSeq counter.
struct Harness {
    registrant: Registrant,
    now: Instant,
    cseq: u32,
}

impl Harness {
    fn new() -> Self {
        let now = Instant::now();
        Self { registrant: Registrant::new(account(), None, now), now, cseq: 0 }
    }

    /// Advances the clock to the next request and returns it.
    fn request(&mut self) -> Request {
        for _ in 0..2 {
            let due = self.registrant.due().expect("a request is scheduled");
            self.now = self.now.max(due);
            self.cseq += 1;
            if let Some(request) = self.registrant.next_request(self.now, self.cseq) {
                return request;
            }
        }
        panic!("no request although one is due");
    }

    /// Responds to the next request, and returns the delay until the next deadline.
    fn respond(&mut self, status: u16, headers: &[(HeaderName, &str)]) -> Duration {
        let request = self.request();
        let mut response = response_to(&request, status, "", None);
        for (name, value) in headers {
            response.headers.push(name.clone(), *value);
        }
        self.registrant.on_response(self.now, 1.0, Ok(&response));
        self.delay()
    }

    fn time_out(&mut self) -> Duration {
        self.request();
        let reason = Err("no answer");
        self.registrant.on_response(self.now, 1.0, reason);
        self.delay()
    }

    fn delay(&self) -> Duration {
        let due = self.registrant.due();
        due.map_or(Duration::MAX, |due| due.duration_since(self.now))
    }

    fn is_registered(&self) -> bool {
        self.registrant.state().is_registered
    }
}

fn header<'r>(request: &'r Request, name: &HeaderName) -> &'r str {
    request.headers.get(name).unwrap_or_default()
}

const CHALLENGE: &str = "Digest realm=\"lines\", nonce=\"1\", qop=\"auth\"";
const STALE: &str = "Digest realm=\"lines\", nonce=\"2\", stale=true, qop=\"auth\"";

#[test]
fn answers_challenges_and_refreshes_at_half_expiry() {
    let mut harness = Harness::new();
    let listed = format!("<{CONTACT}>;expires=120");
    let www_authenticate = HeaderName::WwwAuthenticate;
    assert_eq!(harness.respond(401, &[(www_authenticate.clone(), CHALLENGE)]), seconds(0));
    assert_eq!(harness.respond(401, &[(www_authenticate, STALE)]), seconds(0));
    let contact = (HeaderName::Contact, listed.as_str());
    assert_eq!(harness.respond(200, &[contact]), seconds(60));
    assert!(harness.is_registered());
    assert_eq!(harness.registrant.state().realm.as_deref(), Some("lines"));
    let refresh = harness.request();
    assert_eq!(header(&refresh, &HeaderName::CallId), "one");
    assert_eq!(header(&refresh, &HeaderName::CSeq), "4 REGISTER");
    assert_eq!(header(&refresh, &HeaderName::Contact), format!("<{CONTACT}>"));
    assert_eq!(header(&refresh, &HeaderName::To), "<sip:4930555010@carrier.example>");
}

#[test]
fn honours_min_expires() {
    let mut harness = Harness::new();
    let min_expires = HeaderName::MinExpires;
    assert_eq!(harness.respond(423, &[(min_expires.clone(), "600")]), seconds(0));
    assert_eq!(harness.respond(200, &[]), seconds(300));
    let refresh = harness.request();
    assert_eq!(header(&refresh, &HeaderName::Expires), "600");
    // A Min-Expires below the requested expiry is an ordinary failure.
    let mut harness = Harness::new();
    assert_eq!(harness.respond(423, &[(min_expires, "60")]), seconds(10));
    assert!(harness.registrant.state().is_failing);
}

#[test]
fn backoff_is_exponential_and_capped() {
    let mut harness = Harness::new();
    for delay in [10, 20, 40, 80, 160, 300, 300] {
        assert_eq!(harness.time_out(), seconds(delay));
    }
    let state = harness.registrant.state();
    assert_eq!((&*state.last_result, harness.is_registered()), ("no answer", false));
    let retry_after = [(HeaderName::RetryAfter, "900")];
    assert_eq!(harness.respond(503, &retry_after), seconds(300));
    assert_eq!(harness.respond(200, &[]), seconds(150));
    assert_eq!(harness.time_out(), seconds(10), "success resets the backoff");
    assert!(harness.is_registered(), "the binding has not expired");
}

#[test]
fn stays_registered_until_the_binding_expires() {
    let mut harness = Harness::new();
    harness.respond(200, &[(HeaderName::Expires, "100")]);
    harness.time_out();
    harness.time_out();
    assert_eq!(harness.delay(), seconds(20), "after 50, 10 and 20 s");
    harness.time_out();
    assert!(harness.is_registered());
    assert_eq!(harness.delay(), seconds(20), "the binding expires next");
    harness.time_out();
    assert!(!harness.is_registered());
}

#[test]
fn fails_over_to_next_address_immediately() {
    let mut harness = Harness::new();
    harness.respond(401, &[(HeaderName::WwwAuthenticate, CHALLENGE)]);
    let first = harness.request();
    assert!(first.headers.get(&HeaderName::Authorization).is_some());
    harness.registrant.fail_over();
    assert_eq!(harness.delay(), seconds(0));
    let second = harness.request();
    let cseq = |request: &Request| request.headers.cseq_number();
    assert!(cseq(&second) > cseq(&first), "the first request may have arrived");
    let authorization = second.headers.get(&HeaderName::Authorization);
    assert_eq!(authorization, None, "the other address would refuse the nonce");
    assert!(!harness.registrant.state().is_failing);
}

#[test]
fn wrong_password_is_reported_and_raises_backoff() {
    let mut harness = Harness::new();
    let www_authenticate = HeaderName::WwwAuthenticate;
    harness.respond(401, &[(www_authenticate.clone(), CHALLENGE)]);
    let second_challenge = "Digest realm=\"lines\", nonce=\"2\"";
    assert_eq!(harness.respond(401, &[(www_authenticate.clone(), second_challenge)]), seconds(40));
    let result = &harness.registrant.state().last_result;
    assert_eq!(result, "401 Unauthorized: wrong username or password");
    // Once the realm is learnt, other realms get no credentials.
    let foreign_realm = "Digest realm=\"thief\", nonce=\"3\"";
    harness.respond(401, &[(www_authenticate, foreign_realm)]);
    let result = &harness.registrant.state().last_result;
    assert!(result.ends_with("another realm, thief"), "{result}");
}

#[test]
fn stale_contacts_are_removed() {
    let mut harness = Harness::new();
    let listed = ["<sip:line@192.0.2.2:5060>;expires=90", "<sip:line@192.0.2.1>;expires=200, <sip:other@192.0.2.2>"];
    let listed = listed.map(|value| (HeaderName::Contact, value));
    assert_eq!(harness.respond(200, &listed), seconds(0));
    let removal = harness.request();
    let contacts = removal.headers.list(&HeaderName::Contact);
    assert_eq!(contacts, ["<sip:line@192.0.2.2:5060>"]);
    assert_eq!(header(&removal, &HeaderName::Expires), "0");
    let response = response_to(&removal, 200, "", None);
    harness.registrant.on_response(harness.now, 1.0, Ok(&response));
    assert_eq!(harness.delay(), seconds(100));
    // A contact rewritten by the registrar is not stale.
    let mut harness = Harness::new();
    let rewritten = (HeaderName::Contact, "<sip:line@198.51.100.7:1024>");
    assert_eq!(harness.respond(200, &[rewritten]), seconds(150));
}

#[test]
fn contact_change_applies_from_next_request() {
    let mut harness = Harness::new();
    harness.respond(200, &[]);
    let public = "sip:line@203.0.113.5:5061";
    let uri = |contact| Uri::parse(contact).expect("valid URI");
    harness.registrant.set_contact(uri(public));
    assert_eq!(harness.delay(), seconds(150), "the old binding is valid until the refresh");
    let listed = format!("<{CONTACT}>;expires=150, <{public}>;expires=300");
    let contact = (HeaderName::Contact, listed.as_str());
    assert_eq!(harness.respond(200, &[contact]), seconds(0));
    let removal = harness.request();
    let old = format!("<{CONTACT}>");
    assert_eq!(header(&removal, &HeaderName::Contact), old);
    // Unregistering removes the contact that was actually registered.
    harness.registrant.unregister(harness.now);
    harness.registrant.set_contact(uri(CONTACT));
    let last = harness.request();
    let expected = format!("<{public}>");
    assert_eq!(header(&last, &HeaderName::Contact), expected);
}

#[test]
fn unregister_removes_the_contact_and_stops() {
    for status in [200, 503] {
        let mut harness = Harness::new();
        harness.respond(200, &[]);
        harness.registrant.unregister(harness.now);
        let last = harness.request();
        assert_eq!(header(&last, &HeaderName::Expires), "0");
        let response = response_to(&last, status, "", None);
        harness.registrant.on_response(harness.now, 1.0, Ok(&response));
        assert_eq!(harness.registrant.due(), None);
    }
}

#[test]
fn learns_service_route() {
    let mut harness = Harness::new();
    let route = (HeaderName::ServiceRoute, "<sip:p1.example;lr>, <sip:p2;lr>");
    harness.respond(200, &[route]);
    let route = &harness.registrant.state().route;
    assert_eq!(*route, ["<sip:p1.example;lr>", "<sip:p2;lr>"]);
}

#[test]
fn expiry_of_a_rewritten_contact_is_honoured() {
    for listed in [
        "<sip:line@203.0.113.9:31060>;expires=20",
        "<sip:desk@192.0.2.7>;expires=4, <sip:line@nat.example>;expires=20",
        "<sip:sbc-17@203.0.113.9>;expires=20",
    ] {
        assert_eq!(Harness::new().respond(200, &[(HeaderName::Contact, listed)]), seconds(10), "{listed}");
    }
    let mut harness = Harness::new();
    harness.respond(200, &[(HeaderName::Expires, "0")]);
    assert!(!harness.is_registered());
}

#[test]
fn reregisters_with_backoff_after_connection_loss() {
    let mut harness = Harness::new();
    for delay in [0, 1, 2, 4, 8, 16, 32, 64, 128, 150, 150] {
        harness.respond(200, &[]);
        harness.registrant.on_flow_lost(harness.now);
        assert_eq!(harness.delay(), seconds(delay));
    }
    harness.time_out();
    assert!(!harness.is_registered());
}
