//! A mock carrier that requires registration and challenges every request (RFC 3261 §10.3, §22).
//!
//! Its registrar rejects CSeq numbers that do not increase, and expires bindings that are not refreshed. It answers
//! calls immediately. Its own calls go to the registered contact from a different source address, and carry the called
//! number only in the To header.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use md5::{Digest, Md5};

use super::message::{Message, address_of, audio_sdp, parameter, uri_of};
use super::transport::lock;
use super::{Call, Login, Phase, Phone};

/// The realm of all challenges.
const REALM: &str = "lines.invalid";

/// A call received by the carrier.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReceivedCall {
    /// The number in the Request-URI.
    pub number: String,
    /// The caller's address in From.
    pub from: String,
    /// The URI in P-Asserted-Identity; empty if absent.
    pub identity: String,
    /// Whether the PBX has hung up.
    pub ended: bool,
}

/// A binding registered by the PBX.
#[derive(Clone, Debug)]
pub struct Contact {
    /// Its URI.
    pub uri: String,
    /// When it expires.
    pub expires_at: Instant,
}

#[derive(Default)]
struct State {
    /// The longest expiry granted, in seconds.
    expires_s: u64,
    contacts: Vec<Contact>,
    /// The last CSeq of each Call-ID.
    cseqs: BTreeMap<String, u32>,
    /// The number of successful REGISTER requests.
    registrations: usize,
    registered_at: Option<Instant>,
    /// Outstanding single-use nonces.
    nonces: BTreeSet<String>,
    calls: BTreeMap<String, ReceivedCall>,
    /// The last response to each transaction.
    responses: BTreeMap<String, Message>,
    violations: Vec<String>,
}

/// The mock carrier, stopped on drop.
pub struct Carrier {
    _phone: Phone,
    service: Arc<Service>,
}

struct Service {
    address: SocketAddr,
    login: Mutex<Login>,
    state: Mutex<State>,
}

impl Carrier {
    /// Starts serving one account at `address`. Registrations last at most `expires_s`.
    pub fn start(address: SocketAddr, (user, password): (&str, &str), expires_s: u64) -> Self {
        let service = Arc::new(Service {
            address,
            login: Mutex::new(Login::new(user, password)),
            state: Mutex::new(State { expires_s, ..State::default() }),
        });
        let (phone, handler) = (Phone::at(address, "carrier", "", 440), Arc::clone(&service));
        phone.set_script(move |request| handler.respond(request));
        Self { _phone: phone, service }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.service.lock()
    }

    /// The currently registered contacts.
    pub fn contacts(&self) -> Vec<String> {
        let now = Instant::now();
        let mut state = self.lock();
        state.contacts.retain(|contact| contact.expires_at > now);
        let contacts = state.contacts.iter();
        contacts.map(|contact| contact.uri.clone()).collect()
    }

    /// The number of successful REGISTER requests.
    pub fn registrations(&self) -> usize {
        self.lock().registrations
    }

    /// When the last REGISTER succeeded.
    pub fn registered_at(&self) -> Option<Instant> {
        self.lock().registered_at
    }

    /// The calls received from the PBX so far.
    pub fn calls(&self) -> Vec<ReceivedCall> {
        self.lock().calls.values().cloned().collect()
    }

    /// Protocol violations so far, such as a CSeq that did not increase.
    pub fn violations(&self) -> Vec<String> {
        self.lock().violations.clone()
    }

    /// Changes the password of the account.
    pub fn set_password(&self, password: &str) {
        password.clone_into(&mut lock(&self.service.login).password);
    }

    /// Calls `number` at the most recently registered contact, from the address `from`, and hangs up once answered.
    /// Returns the final status, or `None` on timeout.
    pub fn call(&self, from: IpAddr, number: &str, timeout: Duration) -> Option<u16> {
        let (contact, domain) = (self.contacts().pop()?, self.service.address);
        let (caller, callee) = (format!("<sip:+4930555001@{domain}>;tag=c"), format!("<sip:{number}@{domain}>"));
        let sbc = Phone::new(from, "carrier", "", 440);
        let headers = [("From", caller.as_str()), ("To", callee.as_str())];
        let call_id = sbc.core.invite_uri(address_of(&contact)?, contact, number, &headers);
        let call = Call { core: Arc::clone(&sbc.core), call_id };
        let view = call.wait(timeout, |view| matches!(view.phase, Phase::Up | Phase::Ended))?;
        if view.phase == Phase::Up {
            let (bye, server) = sbc.core.in_dialog(call.id(), "BYE")?;
            sbc.core.send_request(bye, server, timeout)?;
        }
        view.history.last().map(|(_, status)| *status)
    }
}

impl Service {
    fn lock(&self) -> MutexGuard<'_, State> {
        lock(&self.state)
    }

    fn respond(&self, request: &Message) -> Option<Message> {
        let method = request.method()?.to_owned();
        let branch = format!("{} {method}", request.branch()?);
        if method == "ACK" {
            return None;
        }
        if let Some(cached) = self.lock().responses.get(&branch) {
            return Some(cached.clone());
        }
        let is_authorized = method == "OPTIONS" || self.is_authorized(request, &method);
        let response = match (&*method, is_authorized) {
            ("REGISTER", false) => self.challenge(request, 401, "WWW-Authenticate"),
            (_, false) => self.challenge(request, 407, "Proxy-Authenticate"),
            ("REGISTER", true) => self.register(request),
            ("INVITE", true) => self.accept_call(request),
            ("BYE", true) => {
                if let Some(call) = self.lock().calls.get_mut(&request.call_id()) {
                    call.ended = true;
                }
                tagged_response(request, 200)
            }
            _ => tagged_response(request, 200),
        };
        self.lock().responses.insert(branch, response.clone());
        Some(response)
    }

    fn challenge(&self, request: &Message, status: u16, header: &str) -> Message {
        let mut state = self.lock();
        let nonce = format!("n{}", state.responses.len());
        state.nonces.insert(nonce.clone());
        let value = format!("Digest realm=\"{REALM}\", nonce=\"{nonce}\", qop=\"auth\"");
        tagged_response(request, status).with(header, value)
    }

    /// Whether the request has a valid digest response for an unused nonce.
    fn is_authorized(&self, request: &Message, method: &str) -> bool {
        let credentials = request.header("Authorization");
        let Some(credentials) = credentials.or(request.header("Proxy-Authorization")) else {
            return false;
        };
        let field = |name: &str| {
            let parts = credentials.trim_start_matches("Digest ").split(',');
            let mut pairs = parts.filter_map(|part| part.split_once('='));
            let found = pairs.find(|(key, _)| key.trim() == name);
            found.map_or(String::new(), |(_, value)| value.trim().trim_matches('"').to_owned())
        };
        let hash = |text: String| hex::encode(Md5::digest(text));
        let Login { name, password } = lock(&self.login).clone();
        let ha1 = hash(format!("{name}:{REALM}:{password}"));
        let request = hash(format!("{method}:{}", field("uri")));
        let (nonce, nc, cnonce) = (field("nonce"), field("nc"), field("cnonce"));
        let expected = hash(format!("{ha1}:{nonce}:{nc}:{cnonce}:auth:{request}"));
        self.lock().nonces.remove(&nonce) && field("response") == expected
    }

    fn register(&self, request: &Message) -> Message {
        let mut state = self.lock();
        let cseq = request.cseq().map_or(0, |(cseq, _)| cseq);
        let last = state.cseqs.insert(request.call_id(), cseq);
        if last.is_some_and(|last| last >= cseq) {
            state.violations.push(format!("CSeq {cseq} after {last:?}"));
            return tagged_response(request, 500);
        }
        let requested = request.header("Expires").and_then(|text| text.parse().ok());
        let granted = requested.unwrap_or(3_600).min(state.expires_s);
        let expires_at = Instant::now() + Duration::from_secs(granted);
        for contact in request.all("Contact") {
            let uri = uri_of(contact);
            state.contacts.retain(|known| known.uri != uri);
            if granted > 0 {
                state.contacts.push(Contact { uri, expires_at });
            }
        }
        state.registrations += 1;
        state.registered_at = Some(Instant::now());
        state.contacts.iter().fold(tagged_response(request, 200), |response, contact| {
            let remaining = contact.expires_at.saturating_duration_since(Instant::now());
            let remaining = remaining.as_secs_f64().ceil();
            response.with("Contact", format!("<{}>;expires={remaining}", contact.uri))
        })
    }

    fn accept_call(&self, request: &Message) -> Message {
        let target = request.start_line.split(' ').nth(1).unwrap_or_default();
        let user = target.trim_start_matches("sip:").split('@').next();
        let call = ReceivedCall {
            number: user.unwrap_or_default().to_owned(),
            from: uri_of(request.header("From").unwrap_or_default()),
            identity: uri_of(request.header("P-Asserted-Identity").unwrap_or_default()),
            ended: false,
        };
        self.lock().calls.entry(request.call_id()).or_insert(call);
        tagged_response(request, 200).with("Contact", format!("<sip:carrier@{}>", self.address)).with_sdp(audio_sdp(
            self.address.ip(),
            40_000,
            "sendrecv",
            1,
        ))
    }
}

/// A response with the headers copied from the request (RFC 3261 §8.2.6), and a To tag.
pub fn tagged_response(request: &Message, status: u16) -> Message {
    let mut response = Message::new(format!("SIP/2.0 {status} Answer"));
    for name in ["Via", "Record-Route", "From", "To", "Call-ID", "CSeq"] {
        for value in request.all(name) {
            let needs_no_tag = name != "To" || parameter(value, "tag").is_some();
            let tag = if needs_no_tag { "" } else { ";tag=carrier" };
            response = response.with(name, format!("{value}{tag}"));
        }
    }
    response
}
