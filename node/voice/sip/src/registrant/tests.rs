//! Drives the registrant with scripted registrar responses.

use super::*;
use crate::message::response_to;

const CONTACT: &str = "sip:line@192.0.2.1:5060";

fn seconds(time: u64) -> Duration {
    Duration::from_secs(time)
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
struct Bench {
    registrant: Registrant,
    now: Instant,
    number: u32,
}

impl Bench {
    fn new() -> Self {
        let now = Instant::now();
        Self { registrant: Registrant::new(account(), None, now), now, number: 0 }
    }

    /// Advances the clock to the next request and returns it.
    fn request(&mut self) -> Request {
        for _ in 0..2 {
            let due = self.registrant.due().expect("a request is scheduled");
            self.now = self.now.max(due);
            self.number += 1;
            if let Some(request) = self.registrant.next_request(self.now, self.number) {
                return request;
            }
        }
        panic!("no request although one is due");
    }

    /// Responds to the next request, and returns the delay until the next deadline.
    fn answer(&mut self, status: u16, headers: &[(HeaderName, &str)]) -> Duration {
        let request = self.request();
        let mut response = response_to(&request, status, "", None);
        for (name, value) in headers {
            response.headers.push(name.clone(), *value);
        }
        self.registrant.on_response(self.now, 1.0, Ok(&response));
        self.pause()
    }

    fn silence(&mut self) -> Duration {
        self.request();
        let why = Err("no answer");
        self.registrant.on_response(self.now, 1.0, why);
        self.pause()
    }

    fn pause(&self) -> Duration {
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
fn a_challenge_is_answered_and_the_lifetime_kept() {
    let mut bench = Bench::new();
    let listed = format!("<{CONTACT}>;expires=120");
    let www = HeaderName::WwwAuthenticate;
    assert_eq!(bench.answer(401, &[(www.clone(), CHALLENGE)]), seconds(0));
    assert_eq!(bench.answer(401, &[(www, STALE)]), seconds(0));
    let contact = (HeaderName::Contact, listed.as_str());
    assert_eq!(bench.answer(200, &[contact]), seconds(60));
    assert!(bench.is_registered());
    assert_eq!(bench.registrant.state().realm.as_deref(), Some("lines"));
    let refresh = bench.request();
    assert_eq!(header(&refresh, &HeaderName::CallId), "one");
    assert_eq!(header(&refresh, &HeaderName::CSeq), "4 REGISTER");
    assert_eq!(header(&refresh, &HeaderName::Contact), format!("<{CONTACT}>"));
    assert_eq!(header(&refresh, &HeaderName::To), "<sip:4930555010@carrier.example>");
}

#[test]
fn a_longer_lifetime_is_asked_for_when_demanded() {
    let mut bench = Bench::new();
    let least = HeaderName::MinExpires;
    assert_eq!(bench.answer(423, &[(least.clone(), "600")]), seconds(0));
    assert_eq!(bench.answer(200, &[]), seconds(300));
    let refresh = bench.request();
    assert_eq!(header(&refresh, &HeaderName::Expires), "600");
    // A Min-Expires below the requested expiry is an ordinary failure.
    let mut bench = Bench::new();
    assert_eq!(bench.answer(423, &[(least, "60")]), seconds(10));
    assert!(bench.registrant.state().is_failing);
}

#[test]
fn pauses_grow_and_are_bounded() {
    let mut bench = Bench::new();
    for pause in [10, 20, 40, 80, 160, 300, 300] {
        assert_eq!(bench.silence(), seconds(pause));
    }
    let state = bench.registrant.state();
    assert_eq!((&*state.answer, bench.is_registered()), ("no answer", false));
    let later = [(HeaderName::RetryAfter, "900")];
    assert_eq!(bench.answer(503, &later), seconds(300));
    assert_eq!(bench.answer(200, &[]), seconds(150));
    assert_eq!(bench.silence(), seconds(10), "success resets the backoff");
    assert!(bench.is_registered(), "the binding has not expired");
}

#[test]
fn a_registration_lasts_until_the_registrar_forgets_it() {
    let mut bench = Bench::new();
    bench.answer(200, &[(HeaderName::Expires, "100")]);
    bench.silence();
    bench.silence();
    assert_eq!(bench.pause(), seconds(20), "after 50, 10 and 20 s");
    bench.silence();
    assert!(bench.is_registered());
    assert_eq!(bench.pause(), seconds(20), "the binding expires next");
    bench.silence();
    assert!(!bench.is_registered());
}

#[test]
fn another_address_of_the_registrar_is_asked_at_once() {
    let mut bench = Bench::new();
    bench.answer(401, &[(HeaderName::WwwAuthenticate, CHALLENGE)]);
    let first = bench.request();
    assert!(first.headers.get(&HeaderName::Authorization).is_some());
    bench.registrant.fail_over();
    assert_eq!(bench.pause(), seconds(0));
    let second = bench.request();
    let number = |request: &Request| request.headers.cseq_number();
    assert!(number(&second) > number(&first), "the first request may have arrived");
    let nonce = second.headers.get(&HeaderName::Authorization);
    assert_eq!(nonce, None, "the other address would refuse the nonce");
    assert!(!bench.registrant.state().is_failing);
}

#[test]
fn a_wrong_password_waits_longer_and_says_so() {
    let mut bench = Bench::new();
    let www = HeaderName::WwwAuthenticate;
    bench.answer(401, &[(www.clone(), CHALLENGE)]);
    let again = "Digest realm=\"lines\", nonce=\"2\"";
    assert_eq!(bench.answer(401, &[(www.clone(), again)]), seconds(40));
    let said = &bench.registrant.state().answer;
    assert_eq!(said, "401 Unauthorized: wrong username or password");
    // Once the realm is learnt, other realms get no credentials.
    let thief = "Digest realm=\"thief\", nonce=\"3\"";
    bench.answer(401, &[(www, thief)]);
    let said = &bench.registrant.state().answer;
    assert!(said.ends_with("another realm, thief"), "{said}");
}

#[test]
fn contacts_of_an_earlier_address_are_removed() {
    let mut bench = Bench::new();
    let listed = ["<sip:line@192.0.2.2:5060>;expires=90", "<sip:line@192.0.2.1>;expires=200, <sip:other@192.0.2.2>"];
    let listed = listed.map(|value| (HeaderName::Contact, value));
    assert_eq!(bench.answer(200, &listed), seconds(0));
    let tidy = bench.request();
    let contacts = tidy.headers.list(&HeaderName::Contact);
    assert_eq!(contacts, ["<sip:line@192.0.2.2:5060>"]);
    assert_eq!(header(&tidy, &HeaderName::Expires), "0");
    let response = response_to(&tidy, 200, "", None);
    bench.registrant.on_response(bench.now, 1.0, Ok(&response));
    assert_eq!(bench.pause(), seconds(100));
    // A contact rewritten by the registrar is not stale.
    let mut bench = Bench::new();
    let rewritten = (HeaderName::Contact, "<sip:line@198.51.100.7:1024>");
    assert_eq!(bench.answer(200, &[rewritten]), seconds(150));
}

#[test]
fn another_contact_is_named_from_the_next_request_on() {
    let mut bench = Bench::new();
    bench.answer(200, &[]);
    let outside = "sip:line@203.0.113.5:5061";
    let at = |contact| Uri::parse(contact).expect("valid URI");
    bench.registrant.set_contact(at(outside));
    assert_eq!(bench.pause(), seconds(150), "the old binding is valid until the refresh");
    let listed = format!("<{CONTACT}>;expires=150, <{outside}>;expires=300");
    let contact = (HeaderName::Contact, listed.as_str());
    assert_eq!(bench.answer(200, &[contact]), seconds(0));
    let tidy = bench.request();
    let old = format!("<{CONTACT}>");
    assert_eq!(header(&tidy, &HeaderName::Contact), old);
    // Unregistering removes the contact that was actually registered.
    bench.registrant.unregister(bench.now);
    bench.registrant.set_contact(at(CONTACT));
    let last = bench.request();
    let own = format!("<{outside}>");
    assert_eq!(header(&last, &HeaderName::Contact), own);
}

#[test]
fn leaving_removes_the_contact_and_ends() {
    for status in [200, 503] {
        let mut bench = Bench::new();
        bench.answer(200, &[]);
        bench.registrant.unregister(bench.now);
        let last = bench.request();
        assert_eq!(header(&last, &HeaderName::Expires), "0");
        let response = response_to(&last, status, "", None);
        bench.registrant.on_response(bench.now, 1.0, Ok(&response));
        assert_eq!(bench.registrant.due(), None);
    }
}

#[test]
fn the_proxies_of_the_carrier_are_learnt() {
    let mut bench = Bench::new();
    let route = (HeaderName::ServiceRoute, "<sip:p1.example;lr>, <sip:p2;lr>");
    bench.answer(200, &[route]);
    let route = &bench.registrant.state().route;
    assert_eq!(*route, ["<sip:p1.example;lr>", "<sip:p2;lr>"]);
}

#[test]
fn expiry_of_a_rewritten_contact_is_honoured() {
    for listed in [
        "<sip:line@203.0.113.9:31060>;expires=20",
        "<sip:desk@192.0.2.7>;expires=4, <sip:line@nat.example>;expires=20",
        "<sip:sbc-17@203.0.113.9>;expires=20",
    ] {
        assert_eq!(Bench::new().answer(200, &[(HeaderName::Contact, listed)]), seconds(10), "{listed}");
    }
    let mut bench = Bench::new();
    bench.answer(200, &[(HeaderName::Expires, "0")]);
    assert!(!bench.is_registered());
}

#[test]
fn lost_connection_registers_again_with_backoff() {
    let mut bench = Bench::new();
    for pause in [0, 1, 2, 4, 8, 16, 32, 64, 128, 150, 150] {
        bench.answer(200, &[]);
        bench.registrant.on_flow_lost(bench.now);
        assert_eq!(bench.pause(), seconds(pause));
    }
    bench.silence();
    assert!(!bench.is_registered());
}
