//! A test phone's internals: its socket, thread and transactions.

mod requests;

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};
use std::time::{Duration, Instant};

use super::calls::{Phase, Record, Repeat, View};
use super::link::{Connection, Link, TICK, lock};
use super::message::{Algorithm, Login, Message, address_of, authorization, response_to, same_transaction, uri_of};
use crate::poll::{DEADLINE, within_time};
use crate::rtp::{Audio, Light};

/// Like many real phones, it backs off this long after a refused TCP connection.
const REFUSED_BACKOFF: Duration = Duration::from_secs(30);
/// The largest datagram accepted.
const DATAGRAM_MAX: usize = 65_535;

/// How a phone handles incoming calls.
#[derive(Clone, Copy, Debug)]
pub enum Policy {
    /// Rings until the test answers or rejects.
    Ring,
    /// Rings with its tone as early media (180, then 183 with SDP).
    EarlyMedia,
    /// Answers after a delay. Hangs up after `talk_time`, or else waits for the peer's BYE.
    Answer {
        /// From ringing to answer.
        after: Duration,
        /// From answer to BYE.
        talk: Option<Duration>,
    },
    /// Rejects with this status.
    Refuse(u16),
    /// Redirects the caller to this number (302).
    Moved(&'static str),
    /// Rings, but returns busy during a call.
    OneLine,
    /// Never responds, like a powered-off phone.
    Silent,
    /// Rings, and answers when a CANCEL arrives, so that the 200 and the CANCEL cross.
    Cross,
}

/// How a phone handles re-INVITEs.
#[derive(Clone, Copy, Debug)]
pub enum Changes {
    /// Accepts them.
    Taken,
    /// Rejects this many with the status, and accepts later ones.
    Refused(u16, usize),
    /// Accepts after this delay, and rejects overlapping ones meanwhile (RFC 3261 §14.2).
    Slow(Duration),
    /// Ignores them, as if a firewall dropped them.
    Unheard,
}

/// Sees each request first. If it returns a response, the phone sends that instead of its own.
pub(super) type Script = Box<dyn FnMut(&Message) -> Option<Message> + Send>;

pub(super) struct State {
    pub script: Option<Script>,
    /// Successful registrations after a TCP connect.
    pub registrations: usize,
    pub closed: bool,
    pub policy: Policy,
    pub changes: Changes,
    /// Re-INVITEs received, excluding retransmissions.
    pub changes_seen: usize,
    /// OPTIONS requests answered.
    pub options_seen: usize,
    pub order: Vec<String>,
    calls: BTreeMap<String, Record>,
    /// Final responses to non-INVITE requests, by branch.
    answers: BTreeMap<String, Message>,
}

pub(super) struct Core {
    link: Link,
    pub local: SocketAddr,
    pub user: String,
    /// The host part of request URIs; the server's address if unset.
    pub domain: OnceLock<String>,
    login: Login,
    pub tone_hz: u32,
    serial: AtomicU64,
    md5_only: AtomicBool,
    withholds_acks: AtomicBool,
    offers_late: AtomicBool,
    pub allows_update: AtomicBool,
    pub speaks_g722: AtomicBool,
    pub needs_g722: AtomicBool,
    light: OnceLock<Light>,
    state: Mutex<State>,
}

impl Core {
    pub fn start(address: SocketAddr, user: &str, login: Login, tone_hz: u32) -> Arc<Self> {
        let core = Self::new(Link::udp(address), user, login, tone_hz);
        let own = Arc::clone(&core);
        std::thread::spawn(move || own.run_udp());
        core
    }

    pub fn start_tcp(address: IpAddr, server: SocketAddr, login: Login) -> Arc<Self> {
        let link = (Link::Tcp(Mutex::default()), SocketAddr::new(address, 5060));
        let core = Self::new(link, &login.name.clone(), login, 440);
        let own = Arc::clone(&core);
        std::thread::spawn(move || own.run_tcp(server));
        core
    }

    fn new((link, local): (Link, SocketAddr), user: &str, login: Login, tone_hz: u32) -> Arc<Self> {
        Arc::new(Self {
            link,
            local,
            user: user.to_owned(),
            domain: OnceLock::new(),
            login,
            tone_hz,
            serial: AtomicU64::new(1),
            md5_only: AtomicBool::new(false),
            withholds_acks: AtomicBool::new(false),
            offers_late: AtomicBool::new(false),
            allows_update: AtomicBool::new(false),
            speaks_g722: AtomicBool::new(false),
            needs_g722: AtomicBool::new(false),
            light: OnceLock::new(),
            state: Mutex::new(State {
                script: None,
                registrations: 0,
                closed: false,
                policy: Policy::Ring,
                changes: Changes::Taken,
                changes_seen: 0,
                options_seen: 0,
                order: Vec::new(),
                calls: BTreeMap::new(),
                answers: BTreeMap::new(),
            }),
        })
    }

    pub fn lock(&self) -> MutexGuard<'_, State> {
        lock(&self.state)
    }

    pub fn forget_ended(&self, ago: Duration) {
        let mut state = self.lock();
        let State { calls, order, .. } = &mut *state;
        calls.retain(|_, record| record.view.ended.is_none_or(|at| at.elapsed() < ago));
        order.retain(|call_id| calls.contains_key(call_id));
    }

    pub fn withhold_acks(&self, withheld: bool) {
        self.withholds_acks.store(withheld, Ordering::Relaxed);
    }

    pub fn speak_md5_only(&self) {
        self.md5_only.store(true, Ordering::Relaxed);
    }

    fn run_udp(&self) {
        let Link::Udp(socket) = &self.link else {
            return;
        };
        let mut buffer = vec![0u8; DATAGRAM_MAX];
        loop {
            let received = socket.recv_from(&mut buffer).ok();
            let received = received.and_then(|(length, from)| Some((Message::parse(&buffer[..length])?, from)));
            if !self.step(received) {
                return;
            }
        }
    }

    /// Sends no keep-alives, so it notices a lost connection only when the kernel reports it. It then reconnects and
    /// re-registers.
    fn run_tcp(self: Arc<Self>, server: SocketAddr) {
        let Link::Tcp(writer) = &self.link else {
            return;
        };
        while !self.lock().closed {
            match Connection::open(self.local.ip(), server) {
                Ok((mut connection, stream)) => {
                    *lock(writer) = Some(stream);
                    let own = Arc::clone(&self);
                    std::thread::spawn(move || {
                        let status = own.register(server, 600, DEADLINE).and_then(|response| response.status());
                        own.lock().registrations += usize::from(status == Some(200));
                    });
                    while let Ok(message) = connection.receive()
                        && self.step(message.map(|message| (message, server)))
                    {}
                    *lock(writer) = None;
                }
                Err(error) if error.kind() == ErrorKind::ConnectionRefused => std::thread::sleep(REFUSED_BACKOFF),
                // For example, no node has the address.
                Err(_) => std::thread::sleep(10 * TICK),
            }
        }
    }

    /// Handles a message and the timers. False once the phone is closed.
    fn step(&self, received: Option<(Message, SocketAddr)>) -> bool {
        if let Some((message, from)) = received {
            match message.status() {
                Some(status) => self.handle_response(message, status),
                None => self.handle_request(&message, from),
            }
        }
        let mut state = self.lock();
        if !state.closed {
            self.run_timers(&mut state);
        }
        !state.closed
    }

    fn send(&self, bytes: &[u8], to: SocketAddr) {
        self.link.send(bytes, to);
    }

    fn is_tcp(&self) -> bool {
        matches!(self.link, Link::Tcp(_))
    }

    /// A token that is unique within the phone, for tags, branches and Call-IDs.
    fn unique(&self) -> String {
        let serial = self.serial.fetch_add(1, Ordering::Relaxed);
        let nanos = std::time::UNIX_EPOCH.elapsed().map_or(0, |since| since.as_nanos());
        format!("{}{:x}{nanos:x}", self.local.port(), serial)
    }

    pub fn via(&self) -> String {
        format!(
            "SIP/2.0/{} {};branch=z9hG4bK{};rport",
            if self.is_tcp() { "TCP" } else { "UDP" },
            self.local,
            self.unique()
        )
    }

    fn contact(&self) -> String {
        let transport = if self.is_tcp() { ";transport=tcp" } else { "" };
        format!("<sip:{}@{}{transport}>", self.user, self.local)
    }

    /// The host part for URIs: the domain if set, otherwise the server's address.
    pub fn host(&self, server: SocketAddr) -> String {
        let domain = self.domain.get().cloned();
        domain.unwrap_or_else(|| match server.ip() {
            IpAddr::V4(host) => host.to_string(),
            IpAddr::V6(host) => format!("[{host}]"),
        })
    }

    /// An out-of-dialog request.
    pub fn request(&self, method: &str, uri: &str, server: SocketAddr) -> Message {
        // A phone without an account puts its own address in From.
        let own = if self.login.password.is_empty() {
            format!("<sip:{}@{}>", self.user, self.local)
        } else {
            format!("<sip:{}@{}>", self.user, self.host(server))
        };
        Message::new(format!("{method} {uri} SIP/2.0"))
            .with("Via", self.via())
            .with("Max-Forwards", "70")
            .with("From", format!("{own};tag={}", self.unique()))
            .with("To", if method == "REGISTER" { own } else { format!("<{uri}>") })
            .with("Call-ID", self.unique())
            .with("CSeq", format!("1 {method}"))
            .with("Contact", self.contact())
            .with("Allow", self.allowed())
            .with("User-Agent", "test phone")
    }

    /// Sends a request with retransmissions, and waits for the final response.
    pub fn exchange(&self, request: Message, to: SocketAddr, within: Duration) -> Option<Message> {
        let branch = request.branch()?;
        let bytes = request.bytes();
        let mut repeat = Repeat::new(bytes.clone(), to);
        self.send(&bytes, to);
        within_time(within, || {
            if let Some((bytes, to)) = repeat.due(Instant::now()).filter(|_| !self.is_tcp()) {
                self.send(&bytes, to);
            }
            self.lock().answers.remove(&branch)
        })
    }

    pub fn register(&self, server: SocketAddr, expires_s: u32, within: Duration) -> Option<Message> {
        let (contact, expires_s) = (self.contact(), expires_s.to_string());
        let headers = [("Contact", &*contact), ("Expires", &*expires_s)];
        self.register_as(server, &headers, within)
    }

    /// Rebuilds the request with digest credentials, a new branch and the next CSeq.
    fn authorize(&self, mut request: Message, challenged: &Message) -> Option<Message> {
        let (challenge, name) = match challenged.status()? {
            407 => ("Proxy-Authenticate", "Proxy-Authorization"),
            _ => ("WWW-Authenticate", "Authorization"),
        };
        let (cseq, method) = request.cseq().map(|(cseq, method)| (cseq, method.to_owned()))?;
        let uri = request.start.split(' ').nth(1)?.to_owned();
        let known: &[Algorithm] = if self.md5_only.load(Ordering::Relaxed) {
            &[Algorithm::Md5]
        } else {
            &[Algorithm::Md5, Algorithm::Sha256]
        };
        let value = challenged.all(challenge).find_map(|challenge| {
            let request = (method.as_str(), uri.as_str());
            authorization(challenge, known, request, self.login.pair())
        })?;
        for (own, text) in &mut request.headers {
            match own.as_str() {
                "Via" => *text = self.via(),
                "CSeq" => *text = format!("{} {method}", cseq + 1),
                _ => {}
            }
        }
        Some(request.with(name, value))
    }

    /// Starts a call with extra headers. Returns its Call-ID.
    pub fn invite(&self, server: SocketAddr, number: &str, headers: &[(&str, &str)]) -> String {
        self.invite_uri(server, format!("sip:{number}@{}", self.host(server)), number, headers)
    }

    /// As [`Self::invite`], with an arbitrary Request-URI.
    pub fn invite_uri(&self, server: SocketAddr, uri: String, number: &str, headers: &[(&str, &str)]) -> String {
        let audio = self.audio_at(self.local.ip());
        let mut record = Record::new(audio, server, number.to_owned(), false);
        let request = self.request("INVITE", &uri, server).overriding(headers);
        let request = if self.offers_late.load(Ordering::Relaxed) {
            request
        } else {
            request.with_sdp(record.audio.description("sendrecv", 1))
        };
        let call_id = request.call_id();
        record.own = request.header("From").unwrap_or_default().to_owned();
        record.other = request.header("To").unwrap_or_default().to_owned();
        record.target = uri;
        let bytes = request.bytes();
        record.repeat = Some(Repeat::new(bytes.clone(), server));
        record.invite = Some(request);
        let mut state = self.lock();
        state.order.push(call_id.clone());
        state.calls.insert(call_id.clone(), record);
        self.send(&bytes, server);
        call_id
    }

    /// A request within a call's dialog, and its destination.
    pub fn in_dialog(&self, call_id: &str, method: &str) -> Option<(Message, SocketAddr)> {
        let mut state = self.lock();
        let record = state.calls.get_mut(call_id)?;
        Some(self.dialog_request(record, call_id, method))
    }

    fn dialog_request(&self, record: &mut Record, call_id: &str, method: &str) -> (Message, SocketAddr) {
        record.cseq += 1;
        let to = address_of(&record.target).unwrap_or(record.server);
        let request = Message::new(format!("{method} {} SIP/2.0", record.target))
            .with("Via", self.via())
            .with("Max-Forwards", "70")
            .with("From", record.own.clone())
            .with("To", record.other.clone())
            .with("Call-ID", call_id)
            .with("CSeq", format!("{} {method}", record.cseq))
            .with("Contact", self.contact());
        (request, to)
    }

    pub fn refuse(&self, call_id: &str, status: u16) {
        let mut state = self.lock();
        if let Some(record) = state.calls.get_mut(call_id)
            && matches!((record.view.phase, record.view.incoming), (Phase::Ringing, true))
        {
            self.respond_invite(record, status);
        }
    }

    pub fn hang_up(&self, call_id: &str) {
        let mut state = self.lock();
        let Some(record) = state.calls.get_mut(call_id) else {
            return;
        };
        match (record.view.phase, record.view.incoming) {
            (Phase::Up, _) => self.bye(record, call_id),
            (Phase::Ringing, true) => self.respond_invite(record, 603),
            (Phase::Calling | Phase::Ringing, false) => {
                record.cancelled = true;
                // A CANCEL may be sent only after a response (RFC 3261 §9.1).
                if !record.view.history.is_empty() {
                    self.cancel(record);
                }
            }
            (Phase::Calling, true) | (Phase::Ended, _) => {}
        }
    }

    fn bye(&self, record: &mut Record, call_id: &str) {
        let (request, to) = self.dialog_request(record, call_id, "BYE");
        let bytes = request.bytes();
        record.end(None, false);
        record.repeat = None;
        record.farewell = Some(Repeat::new(bytes.clone(), to));
        self.send(&bytes, to);
    }

    fn cancel(&self, record: &Record) {
        let Some(invite) = &record.invite else { return };
        let mut request = Message::new(invite.start.replacen("INVITE", "CANCEL", 1));
        for name in ["Via", "Max-Forwards", "From", "To", "Call-ID"] {
            request = request.with(name, invite.header(name).unwrap_or_default());
        }
        let number = invite.cseq().map_or(1, |(number, _)| number);
        let request = request.with("CSeq", format!("{number} CANCEL"));
        self.send(&request.bytes(), record.server);
    }

    pub fn answer(&self, call_id: &str) {
        let mut state = self.lock();
        if let Some(record) = state.calls.get_mut(call_id)
            && record.view.phase == Phase::Ringing
            && record.view.incoming
        {
            self.respond_invite(record, 200);
        }
    }

    /// Responds to the received INVITE, with our tag and Contact.
    fn respond_invite(&self, record: &mut Record, status: u16) {
        let Some(request) = record.request.clone() else {
            return;
        };
        let mut response = response_to(&request, status);
        for (name, value) in &mut response.headers {
            if name == "To" {
                *value = record.own.clone();
            }
        }
        response = response.with("Contact", self.contact());
        if matches!(status, 183 | 200) {
            let sdp = record.audio.description(record.direction, record.sdp_version);
            response = response.with_sdp(sdp);
        }
        let bytes = response.bytes();
        self.send(&bytes, record.server);
        record.response = Some(bytes.clone());
        match status {
            200 => {
                record.repeat = Some(Repeat::new(bytes, record.server));
                record.up();
            }
            183 => record.connect_audio(),
            300.. => record.end(Some(status), false),
            _ => {}
        }
    }

    fn run_timers(&self, state: &mut State) {
        let now = Instant::now();
        for (call_id, record) in &mut state.calls {
            let repeats = [&mut record.repeat, &mut record.farewell];
            for repeat in repeats.into_iter().flatten() {
                if let Some((bytes, to)) = repeat.due(now) {
                    self.send(&bytes, to);
                }
            }
            if record.change_at.is_some_and(|at| now >= at) {
                record.change_at = None;
                self.take_change(record);
            }
            if record.answer_at.is_some_and(|at| now >= at) {
                record.answer_at = None;
                self.respond_invite(record, 200);
            }
            if record.hang_up_at.is_some_and(|at| now >= at) {
                self.bye(record, call_id);
            }
        }
    }

    fn handle_response(&self, response: Message, status: u16) {
        let mut state = self.lock();
        let method = response.cseq().map_or(String::new(), |(_, method)| method.to_owned());
        let call_id = response.call_id();
        match method.as_str() {
            "INVITE" => {
                if let Some(record) = state.calls.get_mut(&call_id) {
                    self.handle_invite_response(record, &response, status);
                }
            }
            _ if status >= 200 => {
                let record = state.calls.get_mut(&call_id).filter(|_| method == "BYE");
                let ends_hangup = record.is_some_and(|record| record.farewell.take().is_some());
                if let Some(branch) = response.branch().filter(|_| !ends_hangup) {
                    state.answers.insert(branch, response);
                }
            }
            _ => {}
        }
    }

    fn handle_invite_response(&self, record: &mut Record, response: &Message, status: u16) {
        let Some(invite) = record.invite.clone() else {
            return;
        };
        if response.cseq() != invite.cseq() {
            // A late response to an earlier INVITE. A final one still needs an ACK.
            return;
        }
        let ours = response.branch() == invite.branch();
        if !ours {
            return;
        }
        let first_final = record.repeat.is_some() || status < 200;
        if status < 200 {
            record.repeat = None;
            record.view.history.push((Instant::now(), status));
            record.begin_dialog(response);
            record.hear_once(response);
            if status > 100 && record.view.phase == Phase::Calling {
                record.view.phase = Phase::Ringing;
            }
            if status == 183 || (status == 180 && !response.body.is_empty()) {
                record.connect_audio();
            }
            if record.cancelled && record.view.phase != Phase::Up {
                self.cancel(record);
            }
            return;
        }
        // Drop a non-2xx that follows the 2xx (RFC 6026 §7.2). A node that was stalled may send one.
        let before = &record.peer_message;
        let is_taken = before.status().is_some_and(|status| status / 100 == 2);
        if status >= 300 && is_taken && before.cseq() == response.cseq() {
            return;
        }
        self.acknowledge(record, &invite, response, status);
        if record.view.phase == Phase::Ended {
            // After hanging up, ignore further messages in the dialog (§15.1.1).
            return;
        }
        let repeated = record.peer_message.bytes() == response.bytes();
        record.repeat = None;
        if repeated && !first_final {
            return;
        }
        if matches!(status, 401 | 407)
            && !record.authorized
            && let Some(again) = self.authorize(invite, response)
        {
            record.authorized = true;
            record.cseq = again.cseq().map_or(record.cseq, |(number, _)| number);
            let bytes = again.bytes();
            record.repeat = Some(Repeat::new(bytes.clone(), record.server));
            record.invite = Some(again);
            self.send(&bytes, record.server);
            return;
        }
        if repeated {
            return;
        }
        record.view.history.push((Instant::now(), status));
        record.peer_message = response.clone();
        if status < 300 {
            record.other = response.header("To").unwrap_or_default().to_owned();
            if let Some(contact) = response.header("Contact") {
                record.target = uri_of(contact);
            }
            record.hear_once(response);
            record.up();
            if record.cancelled {
                // The 200 crossed our CANCEL (§9.1, §15).
                let call_id = response.call_id();
                self.bye(record, &call_id);
            }
        } else if record.view.phase == Phase::Up {
            record.direction = record.direction_before;
        } else {
            record.end(Some(status), true);
        }
    }

    fn acknowledge(&self, record: &Record, invite: &Message, response: &Message, status: u16) {
        if status < 300 && self.withholds_acks.load(Ordering::Relaxed) {
            return;
        }
        let number = invite.cseq().map_or(1, |(number, _)| number);
        // The ACK for a 2xx is a separate transaction and goes to the Contact (§13.2.2.4). For other responses it
        // belongs to the INVITE transaction (§17.1.1.3).
        let (uri, via, to) = if status < 300 {
            let target = response.header("Contact").map_or(record.target.clone(), uri_of);
            let to = address_of(&target).unwrap_or(record.server);
            (target, self.via(), to)
        } else {
            let uri = invite.start.split(' ').nth(1).unwrap_or_default().to_owned();
            (uri, invite.header("Via").unwrap_or_default().to_owned(), record.server)
        };
        let ack = Message::new(format!("ACK {uri} SIP/2.0"))
            .with("Via", via)
            .with("Max-Forwards", "70")
            .with("From", record.own.clone())
            .with("To", response.header("To").unwrap_or_default())
            .with("Call-ID", response.call_id())
            .with("CSeq", format!("{number} ACK"));
        let ack = if status < 300 && invite.body.is_empty() {
            // Our answer to the offer in the 200 (RFC 3261 §13.2.1).
            let audio = &record.audio;
            ack.with_sdp(audio.description(record.direction, record.sdp_version))
        } else {
            ack
        };
        self.send(&ack.bytes(), to);
    }

    fn handle_request(&self, request: &Message, from: SocketAddr) {
        let call_id = request.call_id();
        let mut state = self.lock();
        if let Some(response) = state.script.as_mut().and_then(|script| script(request)) {
            return self.send(&response.bytes(), from);
        }
        let policy = state.policy;
        let known = state.calls.contains_key(&call_id);
        match request.method().unwrap_or_default() {
            "INVITE" if !known && request.tag("To").is_none() => {
                if matches!(policy, Policy::Silent) {
                    return;
                }
                let mut record = self.incoming(request, from);
                if self.needs_g722.load(Ordering::Relaxed) && !request.body.contains("G722/") {
                    return self.respond_invite(&mut record, 488);
                }
                let talks = |other: &Record| other.view.phase == Phase::Up;
                match policy {
                    Policy::Refuse(status) => self.respond_invite(&mut record, status),
                    Policy::Moved(to) => self.redirect(&mut record, to),
                    Policy::OneLine if state.calls.values().any(talks) => {
                        self.respond_invite(&mut record, 486);
                    }
                    Policy::EarlyMedia => {
                        self.respond_invite(&mut record, 180);
                        self.respond_invite(&mut record, 183);
                    }
                    _ => self.respond_invite(&mut record, 180),
                }
                if let Policy::Answer { after, talk } = policy {
                    record.answer_at = Some(Instant::now() + after);
                    record.talk = talk;
                }
                state.order.push(call_id.clone());
                state.calls.insert(call_id, record);
            }
            "INVITE" if known => {
                let State { calls, changes, changes_seen, .. } = &mut *state;
                if matches!(changes, Changes::Unheard) {
                    return;
                }
                let record = calls.get_mut(&call_id).expect("known");
                self.handle_reinvite(record, request, from, (changes, changes_seen));
            }
            "ACK" => {
                if let Some(record) = state.calls.get_mut(&call_id) {
                    record.repeat = None;
                }
            }
            "BYE" if known => {
                self.send(&response_to(request, 200).bytes(), from);
                let record = state.calls.get_mut(&call_id).expect("known");
                (record.repeat, record.farewell) = (None, None);
                if request.branch().is_some_and(|branch| record.byes.insert(branch)) {
                    record.view.byes_from.push((Instant::now(), from));
                }
                record.view.byes = record.byes.len();
                record.end(None, true);
            }
            "CANCEL" if known => {
                let record = state.calls.get_mut(&call_id).expect("known");
                let invite = record.request.as_ref();
                if !invite.is_some_and(|invite| same_transaction(invite, request)) {
                    self.send(&response_to(request, 481).bytes(), from);
                    return;
                }
                self.send(&response_to(request, 200).bytes(), from);
                if record.view.phase == Phase::Ringing && matches!(policy, Policy::Cross) {
                    self.respond_invite(record, 200);
                } else if record.view.phase == Phase::Ringing {
                    self.respond_invite(record, 487);
                    record.view.ended_by_peer = true;
                }
            }
            "NOTIFY" | "UPDATE" if known => {
                self.send(&response_to(request, 200).bytes(), from);
                let record = state.calls.get_mut(&call_id).expect("known");
                record.take_in(request);
            }
            "INVITE" | "BYE" | "CANCEL" => {
                self.send(&response_to(request, 481).bytes(), from);
            }
            "OPTIONS" if matches!(policy, Policy::Silent) => {}
            "OPTIONS" => {
                self.send(&response_to(request, 200).bytes(), from);
                state.options_seen += 1;
            }
            _ => self.send(&response_to(request, 200).bytes(), from),
        }
    }

    fn incoming(&self, request: &Message, from: SocketAddr) -> Record {
        let audio = self.audio_at(self.local.ip());
        let mut record = Record::new(audio, from, request.user("From"), true);
        let to = request.header("To").unwrap_or_default();
        record.own = format!("{to};tag={}", self.unique());
        record.other = request.header("From").unwrap_or_default().to_owned();
        record.target = request.header("Contact").map(uri_of).unwrap_or_default();
        record.request = Some(request.clone());
        record.peer_message = request.clone();
        record.hear(request);
        record
    }

    fn handle_reinvite(
        &self,
        record: &mut Record,
        request: &Message,
        from: SocketAddr,
        (changes, seen): (&mut Changes, &mut usize),
    ) {
        let last = record.request.as_ref().and_then(Message::cseq);
        if last.is_some() && last == request.cseq() {
            if let Some(bytes) = &record.response {
                self.send(bytes, from);
            }
            return;
        }
        if record.view.phase != Phase::Up {
            self.send(&response_to(request, 481).bytes(), from);
            return;
        }
        *seen += 1;
        if record.change_at.is_some() {
            let response = response_to(request, 500).with("Retry-After", "1");
            return self.send(&response.bytes(), from);
        }
        record.request = Some(request.clone());
        record.server = from;
        record.response = None;
        match changes {
            Changes::Refused(status, left @ 1..) => {
                *left -= 1;
                let response = response_to(request, *status).bytes();
                self.send(&response, from);
                record.response = Some(response);
            }
            Changes::Slow(after) => {
                let trying = response_to(request, 100).bytes();
                self.send(&trying, from);
                record.response = Some(trying);
                record.change_at = Some(Instant::now() + *after);
            }
            _ => self.take_change(record),
        }
    }

    /// Accepts the last re-INVITE.
    fn take_change(&self, record: &mut Record) {
        let Some(request) = record.request.clone() else {
            return;
        };
        if let Some(contact) = request.header("Contact") {
            record.target = uri_of(contact);
        }
        record.hear(&request);
        record.direction = match record.view.peer_direction {
            "sendonly" => "recvonly",
            // Mirror the direction of the offer.
            "recvonly" => "sendonly",
            "inactive" => "inactive",
            _ => "sendrecv",
        };
        record.sdp_version += 1;
        self.respond_invite(record, 200);
    }

    pub fn view(&self, call_id: &str) -> View {
        self.lock().calls.get(call_id).expect("known Call-ID").view.clone()
    }

    pub fn audio(&self, call_id: &str) -> Arc<Audio> {
        Arc::clone(&self.lock().calls.get(call_id).expect("known Call-ID").audio)
    }

    pub fn peer_message(&self, call_id: &str) -> Message {
        self.lock().calls.get(call_id).expect("known Call-ID").peer_message.clone()
    }
}
