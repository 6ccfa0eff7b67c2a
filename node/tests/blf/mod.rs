//! BLF over real SIP: a phone subscribes to another extension and is notified of its calls.

use std::collections::VecDeque;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use serde_json::Value;
use strowger_audio::speech::cache::AudioCache;
use strowger_media::EngineConfig;
use strowger_model::command::Command;
use strowger_model::ids::NodeId;
use strowger_platform::disk::DiskWatch;
use strowger_sip::credentials::Credentials;
use strowger_sip::endpoint::EndpointConfig;
use strowger_sip::leg::{LegEvent, channel_sink};
use strowger_sip::message::{HeaderName, Message, Method, Request, Response, Uri, new_request, parse, response_to};
use strowger_sip::phone::{Phone, PhoneConfig};
use strowger_sip::transport::Protocol;
use strowger_telephony::{SipPorts, Telephony, TelephonyDeps};
use strowger_tests::poll::DEADLINE;
use tokio::net::UdpSocket;
use tokio::sync::mpsc;
use tokio::time::timeout;

use super::{Bench, SITE, bench, free_port, text_at, upload};

const SDP: &str = "v=0\r\no=a 1 1 IN IP4 127.0.0.1\r\ns=-\r\nc=IN IP4 127.0.0.1\r\nt=0 0\r\n\
    m=audio 4000 RTP/AVP 0\r\n";

/// A test node with telephony running.
struct Pbx {
    bench: Bench,
    server: SocketAddr,
    passwords: Value,
    telephony: Telephony,
}

async fn start_pbx() -> Pbx {
    let bench = bench().await;
    let site = upload(SITE, &[], false);
    let (status, applied, text) = bench.request("POST", "/v1/site", Some(&site)).await;
    assert_eq!(status, 200, "{text}");
    let port = free_port();
    Pbx {
        server: (Ipv4Addr::LOCALHOST, port).into(),
        passwords: applied["generated"].clone(),
        telephony: start_telephony(&bench, port).await,
        bench,
    }
}

/// Starts telephony and waits until it serves SIP.
async fn start_telephony(bench: &Bench, port: u16) -> Telephony {
    let context = &bench.context;
    let telephony = Telephony::start(TelephonyDeps {
        new_machine: |state, wakes| Box::new(strowger_engine::PbxMachine::new(state, wakes)),
        node: NodeId(1),
        address: Ipv4Addr::LOCALHOST.into(),
        cluster: context.cluster.clone(),
        state: context.state.clone(),
        wakes: bench.wakes.clone(),
        alarms: context.alarms.clone(),
        vault: Arc::clone(&context.vault),
        audio_cache: Arc::new(AudioCache::new(Arc::clone(&context.blobs) as _)),
        tts: context.facade.tts(),
        sip: EndpointConfig::new(context.vault.sip_key()),
        media: EngineConfig { ports: 31_000..=31_099, pairs_max: 50, ..EngineConfig::default() },
        ports: SipPorts { udp: port, tcp: port, ..SipPorts::default() },
        trunk_client_cert: None,
        disk: Arc::new(DiskWatch::new(bench._dir.path())),
        name_servers: Vec::new(),
        routing: Default::default(),
        witness: false,
        zone: None,
        archive: None,
    });
    let telephony = telephony.await.expect("telephony started");
    let ready = async {
        while !telephony.is_serving() {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    timeout(DEADLINE, ready).await.expect("the address is bound");
    telephony
}

impl Pbx {
    fn password(&self, extension: &str) -> String {
        let all = self.passwords.as_array().into_iter().flatten();
        let mut matching = all.filter(|entry| text_at(entry, "/extension") == extension);
        let entry = matching.next().expect("a generated password");
        text_at(entry, "/password").to_owned()
    }

    async fn phone(&self, user: &str) -> (Phone, mpsc::Receiver<strowger_sip::endpoint::IncomingInvite>) {
        let phone = Phone::start(PhoneConfig {
            ip: Ipv4Addr::LOCALHOST.into(),
            port: 0,
            protocol: Protocol::Udp,
            server: self.server,
            domain: "demo.invalid".to_owned(),
            user: user.to_owned(),
            password: self.password(user),
        });
        let phone = phone.expect("a free port");
        phone.0.register(60).await.expect("registered");
        phone
    }

    async fn stop(self) {
        self.telephony.stop().await;
        self.bench.context.stop.cancel();
    }
}

/// A phone that subscribes to dialog state.
struct Watcher {
    socket: UdpSocket,
    account: Credentials,
    server: SocketAddr,
    /// The last successful SUBSCRIBE and its response, whose dialog a refresh reuses.
    last: Option<(Request, Response)>,
    cseq: u32,
    notifies: VecDeque<Request>,
}

impl Watcher {
    async fn new(pbx: &Pbx, user: &str) -> Self {
        let socket = UdpSocket::bind("127.0.0.1:0").await.expect("a port");
        Self {
            socket,
            account: Credentials { user: user.to_owned(), password: pbx.password(user), realms: Vec::new() },
            server: pbx.server,
            last: None,
            cseq: 0,
            notifies: VecDeque::new(),
        }
    }

    /// Subscribes to an extension, or refreshes the subscription.
    async fn subscribe(&mut self, extension: &str, event: &str, expires_s: u32) -> Response {
        let local = self.socket.local_addr().expect("bound");
        let watched = Uri::sip(Some(extension), "demo.invalid", None);
        let mut to = format!("<{watched}>");
        let mut target = watched;
        if let Some((_, response)) = &self.last {
            response.headers.get(&HeaderName::To).unwrap_or_default().clone_into(&mut to);
            target = response.headers.contact_uri().expect("a Contact header");
        }
        let mut request = new_request(Method::Subscribe, target);
        let user = &self.account.user;
        for (name, value) in [
            (HeaderName::From, format!("<sip:{user}@demo.invalid>;tag=lamp")),
            (HeaderName::To, to),
            (HeaderName::CallId, format!("lamp-{}", local.port())),
            (HeaderName::Contact, format!("<sip:{user}@{local}>")),
            (HeaderName::Event, event.to_owned()),
            (HeaderName::Expires, expires_s.to_string()),
        ] {
            request.headers.push(name, value);
        }
        loop {
            self.cseq += 1;
            let via = format!("SIP/2.0/UDP {local};rport;branch=z9hG4bKlamp{}", self.cseq);
            request.headers.set(HeaderName::Via, via);
            request.headers.set(HeaderName::CSeq, format!("{} SUBSCRIBE", self.cseq));
            let sent = self.socket.send_to(&request.to_bytes(), self.server).await;
            sent.expect("sent");
            let response = loop {
                match self.receive().await {
                    Message::Response(response) => break response,
                    Message::Request(notify) => self.notifies.push_back(notify),
                }
            };
            if !self.account.answer_challenge(&mut request, &response) {
                if response.is_success() {
                    self.last = Some((request, response.clone()));
                }
                return response;
            }
        }
    }

    /// Receives the next message, answering a NOTIFY with 200.
    async fn receive(&self) -> Message {
        let mut buffer = vec![0; 65_535];
        let (length, from) = timeout(DEADLINE, self.socket.recv_from(&mut buffer))
            .await
            .expect("message before the timeout")
            .expect("received");
        let message = parse(&buffer[..length]).expect("well-formed");
        if let Message::Request(request) = &message {
            assert_eq!(request.method, Method::Notify);
            let response = response_to(request, 200, "", None).to_bytes();
            self.socket.send_to(&response, from).await.expect("sent");
        }
        message
    }

    /// The next NOTIFY's CSeq, Subscription-State and body.
    async fn next_notify(&mut self) -> (u32, String, String) {
        let notify = match self.notifies.pop_front() {
            Some(notify) => notify,
            None => match self.receive().await {
                Message::Request(notify) => notify,
                Message::Response(response) => panic!("unexpected {} response", response.status),
            },
        };
        let headers = &notify.headers;
        let cseq = headers.cseq().expect("a CSeq header").number;
        let state = headers.get(&HeaderName::SubscriptionState);
        let document = String::from_utf8_lossy(&notify.body).into_owned();
        (cseq, state.unwrap_or_default().to_owned(), document)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn blf_tracks_calls_and_survives_telephony_restart() {
    let mut pbx = start_pbx().await;
    assert_invalid_subscribes_rejected(&pbx).await;
    let ((caller, _), (callee, mut calls)) = (pbx.phone("1001").await, pbx.phone("1002").await);
    let mut watcher = Watcher::new(&pbx, "1003").await;
    let granted = watcher.subscribe("1002", "dialog", 600).await;
    assert_eq!(granted.status, 200);
    assert_eq!(granted.headers.expires(), Some(600));
    let (first, state, idle) = watcher.next_notify().await;
    assert!(state.starts_with("active;expires="), "{state}");
    assert!(idle.contains("<state>terminated</state>"), "{idle}");

    let (events, mut caller_events) = mpsc::unbounded_channel();
    let call = caller.call("1002", Some(SDP.to_owned()), channel_sink(events));
    let call = call.expect("INVITE sent");
    let invite = timeout(DEADLINE, calls.recv()).await.expect("INVITE before the timeout");
    let invite = invite.expect("the phone rings");
    let (second, _, early) = watcher.next_notify().await;
    assert!(early.contains("<state>early</state>"), "{early}");
    assert!(!early.contains("sip:1001@"), "the caller's identity is private: {early}");

    let (callee_sink, _callee_events) = mpsc::unbounded_channel();
    let leg = callee.accept(invite, channel_sink(callee_sink));
    let leg = leg.expect("the INVITE is still pending");
    leg.answer(SDP.to_owned()).expect("answered");
    while let Some((_, event)) = timeout(DEADLINE, caller_events.recv()).await.expect("event before the timeout") {
        if matches!(event, LegEvent::Answered { .. }) {
            call.ack(None).expect("acknowledged");
            break;
        }
    }
    let (third, _, confirmed) = watcher.next_notify().await;
    assert!(confirmed.contains("<state>confirmed</state>"), "{confirmed}");
    assert!(!confirmed.contains("sip:1001@"), "the remote party is private: {confirmed}");
    call.bye(None).expect("hung up");
    let (fourth, _, idle) = watcher.next_notify().await;
    assert!(idle.contains("<state>terminated</state>"), "{idle}");
    assert!(first < second && second < third && third < fourth);

    // Restart telephony so that, like a node after failover, it has only the replicated rows. The tick stands in for
    // the log entry that a real failover appends.
    pbx.telephony.stop().await;
    let entry = pbx.bench.context.commands.propose(&Command::Tick, DEADLINE);
    entry.await.expect("committed");
    pbx.telephony = start_telephony(&pbx.bench, pbx.server.port()).await;
    let resumed = timeout(Duration::from_secs(2), watcher.next_notify()).await;
    let (fifth, state, _) = resumed.expect("an immediate NOTIFY");
    assert!(fifth > fourth && state.starts_with("active"));
    assert_eq!(watcher.subscribe("1002", "dialog", 600).await.status, 200);
    let (sixth, state, _) = watcher.next_notify().await;
    assert!(sixth > fifth && state.starts_with("active"));
    assert_eq!(watcher.subscribe("1002", "dialog", 0).await.status, 200);
    let (_, state, _) = watcher.next_notify().await;
    assert_eq!(state, "terminated;reason=timeout");
    assert_eq!(watcher.subscribe("1002", "dialog", 600).await.status, 481);
    pbx.stop().await;
}

/// Bad credentials, unsupported event packages and unknown extensions create no subscription.
async fn assert_invalid_subscribes_rejected(pbx: &Pbx) {
    let mut watcher = Watcher::new(pbx, "1003").await;
    let unknown = watcher.subscribe("1003", "conference", 600).await;
    let events = unknown.headers.get(&HeaderName::AllowEvents);
    let supported = "dialog, presence, message-summary";
    assert_eq!((unknown.status, events), (489, Some(supported)));
    for (extension, expires_s, status) in [("1077", 600, 404), ("1002", 5, 423)] {
        let response = watcher.subscribe(extension, "dialog", expires_s).await;
        assert_eq!(response.status, status, "{extension}");
    }
    let mut unauthenticated = Watcher::new(pbx, "1003").await;
    unauthenticated.account.password = "guess".to_owned();
    let response = unauthenticated.subscribe("1002", "dialog", 600).await;
    assert_eq!(response.status, 401);
    let is_empty = || pbx.bench.context.state.read().subscriptions.is_empty();
    assert!(is_empty());

    // A one-time fetch with `Expires: 0` creates no subscription.
    let mut fetcher = Watcher::new(pbx, "1003").await;
    assert_eq!(fetcher.subscribe("1002", "presence", 0).await.status, 200);
    let (_, state, presence) = fetcher.next_notify().await;
    assert_eq!(state, "terminated;reason=timeout");
    assert!(presence.contains("<basic>closed</basic>"), "{presence}");
    assert!(is_empty());
}
