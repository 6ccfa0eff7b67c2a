//! A BLF key: subscribes to an extension's dialog state (RFC 6665, RFC 4235), and checks the order of the NOTIFYs.

use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use super::link::lock;
use super::message::{Message, response_to, uri_of};
use super::{Login, Phone};
use crate::poll::{DEADLINE, within_time};

/// The state shown by a BLF key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Light {
    /// The extension is idle.
    Free,
    /// The extension is ringing.
    Rings,
    /// The extension is in a call.
    Talks,
}

/// A received NOTIFY.
#[derive(Clone, Debug)]
pub struct Report {
    /// When it arrived.
    pub at: Instant,
    /// The NOTIFY.
    pub message: Message,
}

/// A phone with one BLF key.
pub struct Lamp {
    phone: Phone,
    server: SocketAddr,
    /// The next SUBSCRIBE.
    request: Message,
    inbox: Arc<Mutex<Inbox>>,
}

struct Inbox {
    reports: Vec<Report>,
    status: u16,
}

impl Lamp {
    /// A phone at `address` that subscribes through `server`.
    pub fn new(address: IpAddr, login: Login, server: SocketAddr) -> Self {
        let phone = Phone::with_login(address, &login.name.clone(), login);
        let inbox = Arc::new(Mutex::new(Inbox { reports: Vec::new(), status: 200 }));
        let own = Arc::clone(&inbox);
        phone.set_script(move |notify| {
            let mut inbox = lock(&own);
            let is_same = |known: &Report| known.message.branch() == notify.branch();
            if !inbox.reports.iter().any(is_same) {
                inbox.reports.push(Report { at: Instant::now(), message: notify.clone() });
            }
            Some(response_to(notify, inbox.status))
        });
        Self { phone, server, request: Message::default(), inbox }
    }

    /// Subscribes to an extension. Returns the final response.
    pub fn subscribe(&mut self, extension: &str, event: &str, expires_s: u32) -> Message {
        let uri = format!("sip:{extension}@{}", self.server.ip());
        self.request = self.phone.core.request("SUBSCRIBE", &uri, self.server).with("Event", event);
        self.renew(expires_s)
    }

    /// Renews the subscription, or ends it with 0 s. Returns the final response.
    pub fn renew(&mut self, expires_s: u32) -> Message {
        let core = &self.phone.core;
        let request = self.request.clone().overriding(&[("Via", &core.via()), ("Expires", &expires_s.to_string())]);
        let response = core.transact(request, self.server, DEADLINE).expect("a response to SUBSCRIBE");
        let (number, _) = response.cseq().expect("a response has a CSeq");
        let mut next = self.request.clone().overriding(&[("CSeq", &format!("{} SUBSCRIBE", number + 1))]);
        if response.status() == Some(200) {
            let header = |name| response.header(name).unwrap_or_default();
            next = next.overriding(&[("To", header("To"))]);
            next.start = format!("SUBSCRIBE {} SIP/2.0", uri_of(header("Contact")));
        }
        self.request = next;
        response
    }

    /// Sets the status with which it responds to NOTIFYs.
    pub fn answer_with(&self, status: u16) {
        lock(&self.inbox).status = status;
    }

    /// The NOTIFYs so far, excluding retransmissions.
    ///
    /// # Panics
    /// If they are out of order within a dialog.
    pub fn reports(&self) -> Vec<Report> {
        let reports = lock(&self.inbox).reports.clone();
        let numbers = |of: &Message| (of.cseq().map(|(number, _)| number), version(of));
        for [Report { message: last, .. }, Report { message, .. }] in reports.array_windows() {
            assert_eq!(message.method(), Some("NOTIFY"), "{}", message.start);
            let is_same_dialog = last.tag("From") == message.tag("From");
            assert!(!is_same_dialog || numbers(message) > numbers(last), "{message:?} after {last:?}");
        }
        reports
    }

    /// Waits for a NOTIFY that satisfies `predicate`, skipping the first `skip`.
    pub fn wait(&self, from: usize, within: Duration, fits: impl Fn(&Message) -> bool) -> Option<Report> {
        within_time(within, || self.reports().into_iter().skip(from).find(|report| fits(&report.message)))
    }

    /// Waits until the latest NOTIFY has this state, and returns it.
    pub fn shows(&self, wanted: Light, within: Duration) -> Option<Report> {
        within_time(within, || self.reports().pop().filter(|last| light(&last.message) == wanted))
    }
}

/// The BLF state in a NOTIFY's body.
pub fn light(report: &Message) -> Light {
    match &report.body {
        body if body.contains("<state>confirmed</state>") => Light::Talks,
        body if body.contains("<state>early</state>") => Light::Rings,
        _ => Light::Free,
    }
}

/// The version of a NOTIFY's dialog-info document.
fn version(report: &Message) -> Option<u32> {
    let (_, rest) = report.body.split_once("<dialog-info ")?;
    attribute(rest, "version")?.parse().ok()
}

/// The first attribute with this name in a document.
pub fn attribute(document: &str, name: &str) -> Option<String> {
    let (_, rest) = document.split_once(&format!(" {name}=\""))?;
    rest.split_once('"').map(|(value, _)| value.to_owned())
}
