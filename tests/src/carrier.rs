//! A carrier that wants a registration and challenges every request (RFC 3261 §10.3, §22).
//!
//! Its registrar keeps contacts as registrars do: it refuses numbers that do not rise, and forgets
//! what is not refreshed. Calls to it are answered at once. Calls from it go to the registered
//! contact from another of its addresses, with the number in To only.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use md5::{Digest, Md5};

use crate::phone::message::{Message, address_of, description, parameter, uri_of};

/// How long the thread waits for a datagram before it looks whether it has to end.
const TICK: Duration = Duration::from_millis(20);
/// The realm of all challenges.
const REALM: &str = "lines.invalid";
/// After this time an unanswered request is sent again. Carriers wait for 500 ms; here it is to be
/// seen how soon the exchange is back.
const AGAIN: Duration = Duration::from_millis(100);

/// A call that the carrier was sent.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Taken {
    /// The number in the Request-URI.
    pub number: String,
    /// The caller's address in From.
    pub from: String,
    /// The one in P-Asserted-Identity; empty without it.
    pub identity: String,
    /// The exchange has hung up.
    pub ended: bool,
}

/// A contact that an exchange has registered.
#[derive(Clone, Debug)]
pub struct Contact {
    /// Its URI.
    pub uri: String,
    /// When it is forgotten.
    pub until: Instant,
}

#[derive(Default)]
struct State {
    closed: bool,
    /// Lifetime granted, s; longer wishes are shortened.
    expires_s: u64,
    contacts: Vec<Contact>,
    /// The highest number of each Call-ID.
    numbers: BTreeMap<String, u32>,
    /// REGISTER requests that were carried out, and the time of the last one.
    registered: usize,
    registered_at: Option<Instant>,
    /// Nonces in use, each for one request.
    nonces: BTreeSet<String>,
    calls: BTreeMap<String, Taken>,
    /// The last response to each transaction.
    responses: BTreeMap<String, Vec<u8>>,
    wrong: Vec<String>,
}

/// The carrier.
pub struct Carrier {
    socket: UdpSocket,
    address: SocketAddr,
    user: String,
    password: Mutex<String>,
    state: Mutex<State>,
}

impl Carrier {
    /// Begins to serve one account at `address`. Registrations last `expires_s` at most.
    pub fn start(address: SocketAddr, (user, password): (&str, &str), expires_s: u64) -> Arc<Self> {
        let socket = UdpSocket::bind(address).expect("the carrier's address is free");
        let timeout = socket.set_read_timeout(Some(TICK));
        timeout.expect("a UDP socket takes a timeout");
        let carrier = Arc::new(Self {
            socket,
            address,
            user: user.to_owned(),
            password: Mutex::new(password.to_owned()),
            state: Mutex::new(State {
                expires_s,
                ..State::default()
            }),
        });
        let own = Arc::clone(&carrier);
        std::thread::spawn(move || own.run());
        carrier
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The contacts registered now.
    pub fn contacts(&self) -> Vec<String> {
        let now = Instant::now();
        let mut state = self.lock();
        state.contacts.retain(|contact| contact.until > now);
        let contacts = state.contacts.iter();
        contacts.map(|contact| contact.uri.clone()).collect()
    }

    /// How many REGISTER requests were carried out.
    pub fn registered(&self) -> usize {
        self.lock().registered
    }

    /// When the last REGISTER request was carried out.
    pub fn registered_at(&self) -> Option<Instant> {
        self.lock().registered_at
    }

    /// Calls that the exchange has made so far.
    pub fn calls(&self) -> Vec<Taken> {
        self.lock().calls.values().cloned().collect()
    }

    /// Requests that broke a rule, such as a number that did not rise.
    pub fn wrong(&self) -> Vec<String> {
        self.lock().wrong.clone()
    }

    /// Changes the password of the account.
    pub fn set_password(&self, password: &str) {
        let mut own = self.password.lock().unwrap_or_else(PoisonError::into_inner);
        *own = password.to_owned();
    }

    /// Ends the carrier.
    pub fn stop(&self) {
        self.lock().closed = true;
    }

    fn run(&self) {
        let mut buffer = vec![0u8; 65_535];
        while !self.lock().closed {
            let Ok((length, from)) = self.socket.recv_from(&mut buffer) else {
                continue;
            };
            let message = buffer.get(..length).and_then(Message::parse);
            let Some(request) = message.filter(|message| message.status().is_none()) else {
                continue;
            };
            if let Some(response) = self.respond(&request) {
                // A node that has just died takes nothing.
                let _ = self.socket.send_to(&response, from);
            }
        }
    }

    fn respond(&self, request: &Message) -> Option<Vec<u8>> {
        let method = request.method()?.to_owned();
        let branch = format!("{} {method}", request.branch()?);
        if method == "ACK" {
            return None;
        }
        if let Some(known) = self.lock().responses.get(&branch) {
            return Some(known.clone());
        }
        let is_known = method == "OPTIONS" || self.is_authorized(request, &method);
        let response = match (&*method, is_known) {
            ("REGISTER", false) => self.challenge(request, 401, "WWW-Authenticate"),
            (_, false) => self.challenge(request, 407, "Proxy-Authenticate"),
            ("REGISTER", true) => self.register(request),
            ("INVITE", true) => self.take_call(request),
            ("BYE", true) => {
                if let Some(call) = self.lock().calls.get_mut(&request.call_id()) {
                    call.ended = true;
                }
                answer(request, 200)
            }
            _ => answer(request, 200),
        };
        let bytes = response.bytes();
        self.lock().responses.insert(branch, bytes.clone());
        Some(bytes)
    }

    fn challenge(&self, request: &Message, status: u16, header: &str) -> Message {
        let mut state = self.lock();
        let nonce = format!("n{}", state.responses.len());
        state.nonces.insert(nonce.clone());
        let value = format!("Digest realm=\"{REALM}\", nonce=\"{nonce}\", qop=\"auth\"");
        answer(request, status).with(header, value)
    }

    /// True for the right answer to a challenge that was not answered before.
    fn is_authorized(&self, request: &Message, method: &str) -> bool {
        let given = request.header("Authorization");
        let Some(given) = given.or(request.header("Proxy-Authorization")) else {
            return false;
        };
        let field = |name: &str| {
            let parts = given.trim_start_matches("Digest ").split(',');
            let mut pairs = parts.filter_map(|part| part.split_once('='));
            let found = pairs.find(|(own, _)| own.trim() == name);
            found.map_or(String::new(), |(_, value)| {
                value.trim().trim_matches('"').to_owned()
            })
        };
        let hash = |text: String| hex::encode(Md5::digest(text));
        let password = self.password.lock().unwrap_or_else(PoisonError::into_inner);
        let secret = hash(format!("{}:{REALM}:{password}", self.user));
        let request = hash(format!("{method}:{}", field("uri")));
        let (nonce, nc, cnonce) = (field("nonce"), field("nc"), field("cnonce"));
        let wanted = hash(format!("{secret}:{nonce}:{nc}:{cnonce}:auth:{request}"));
        self.lock().nonces.remove(&nonce) && field("response") == wanted
    }

    fn register(&self, request: &Message) -> Message {
        let mut state = self.lock();
        let number = request.cseq().map_or(0, |(number, _)| number);
        let last = state.numbers.insert(request.call_id(), number);
        if last.is_some_and(|last| last >= number) {
            state.wrong.push(format!("number {number} after {last:?}"));
            return answer(request, 500);
        }
        let asked = request.header("Expires").and_then(|text| text.parse().ok());
        let granted = asked.unwrap_or(3_600).min(state.expires_s);
        let until = Instant::now() + Duration::from_secs(granted);
        for contact in request.all("Contact") {
            let uri = uri_of(contact);
            state.contacts.retain(|known| known.uri != uri);
            if granted > 0 {
                state.contacts.push(Contact { uri, until });
            }
        }
        state.registered += 1;
        state.registered_at = Some(Instant::now());
        state
            .contacts
            .iter()
            .fold(answer(request, 200), |response, contact| {
                let left = contact.until.saturating_duration_since(Instant::now());
                let left = left.as_secs_f64().ceil();
                response.with("Contact", format!("<{}>;expires={left}", contact.uri))
            })
    }

    fn take_call(&self, request: &Message) -> Message {
        let target = request.start.split(' ').nth(1).unwrap_or_default();
        let user = target.trim_start_matches("sip:").split('@').next();
        let taken = Taken {
            number: user.unwrap_or_default().to_owned(),
            from: uri_of(request.header("From").unwrap_or_default()),
            identity: uri_of(request.header("P-Asserted-Identity").unwrap_or_default()),
            ended: false,
        };
        self.lock().calls.entry(request.call_id()).or_insert(taken);
        answer(request, 200)
            .with("Contact", format!("<sip:carrier@{}>", self.address))
            .with_sdp(description(self.address.ip(), 40_000, "sendrecv", 1))
    }

    /// Calls a number of the exchange at the contact registered last, from this address of the
    /// carrier. Hangs up when it is answered. Returns the final status, `None` without one.
    pub fn call(&self, from: IpAddr, number: &str, within: Duration) -> Option<u16> {
        let contact = self.contacts().pop()?;
        let socket = UdpSocket::bind((from, 0)).ok()?;
        socket.set_read_timeout(Some(TICK)).ok()?;
        let own = socket.local_addr().ok()?;
        let to = address_of(&contact)?;
        let invite = Message::new(format!("INVITE {contact} SIP/2.0"))
            .with("Via", format!("SIP/2.0/UDP {own};branch=z9hG4bKi{own}"))
            .with("Max-Forwards", "70")
            .with("From", format!("<sip:+4930555001@{}>;tag=c", self.address))
            .with("To", format!("<sip:{number}@{}>", self.address))
            .with("Call-ID", format!("in-{own}"))
            .with("CSeq", "1 INVITE")
            .with("Contact", format!("<sip:carrier@{own}>"))
            .with_sdp(description(from, 40_002, "sendrecv", 1));
        let final_response = exchange(&socket, &invite, to, within)?;
        let status = final_response.status()?;
        let in_dialog = |method: &str, number: u32| {
            let target = final_response
                .header("Contact")
                .map_or(contact.clone(), uri_of);
            Message::new(format!("{method} {target} SIP/2.0"))
                .with(
                    "Via",
                    format!("SIP/2.0/UDP {own};branch=z9hG4bK{method}{own}"),
                )
                .with("Max-Forwards", "70")
                .with("From", invite.header("From").unwrap_or_default())
                .with("To", final_response.header("To").unwrap_or_default())
                .with("Call-ID", invite.call_id())
                .with("CSeq", format!("{number} {method}"))
        };
        if status == 200 {
            socket.send_to(&in_dialog("ACK", 1).bytes(), to).ok()?;
            exchange(&socket, &in_dialog("BYE", 2), to, within)?;
        }
        Some(status)
    }
}

impl Drop for Carrier {
    fn drop(&mut self) {
        self.stop();
    }
}

/// Sends a request, repeats it until there is a response, and waits for the final one.
fn exchange(
    socket: &UdpSocket,
    request: &Message,
    to: SocketAddr,
    within: Duration,
) -> Option<Message> {
    let until = Instant::now() + within;
    let (mut again, mut heard) = (Instant::now(), false);
    let mut buffer = vec![0u8; 65_535];
    while Instant::now() < until {
        if !heard && again <= Instant::now() {
            socket.send_to(&request.bytes(), to).ok()?;
            again = Instant::now() + AGAIN;
        }
        let Ok((length, _)) = socket.recv_from(&mut buffer) else {
            continue;
        };
        let response = buffer.get(..length).and_then(Message::parse);
        let response = response.filter(|response| response.cseq() == request.cseq());
        match response.as_ref().and_then(Message::status) {
            Some(100..=199) => heard = true,
            Some(_) => return response,
            None => {}
        }
    }
    None
}

/// A response with the headers that are copied from the request (RFC 3261 §8.2.6).
pub fn answer(request: &Message, status: u16) -> Message {
    let mut response = Message::new(format!("SIP/2.0 {status} Answer"));
    for name in ["Via", "Record-Route", "From", "To", "Call-ID", "CSeq"] {
        for value in request.all(name) {
            let has_tag = name != "To" || parameter(value, "tag").is_some();
            let tag = if has_tag { "" } else { ";tag=carrier" };
            response = response.with(name, format!("{value}{tag}"));
        }
    }
    response
}
