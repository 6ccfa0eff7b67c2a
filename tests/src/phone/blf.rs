//! A BLF key: subscribes to an extension's dialog state (RFC 6665, RFC 4235), and checks the order of the NOTIFYs.

use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use super::message::{Message, response_to, uri_of};
use super::transport::lock;
use super::{Login, Phone};
use crate::poll::{DEADLINE, poll_until};

/// The state shown by a BLF key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BlfState {
    /// The extension is idle.
    Idle,
    /// The extension is ringing.
    Ringing,
    /// The extension is in a call.
    Busy,
}

/// A received NOTIFY.
#[derive(Clone, Debug)]
pub struct Notification {
    /// When it arrived.
    pub at: Instant,
    /// The NOTIFY.
    pub message: Message,
}

/// A phone with one BLF key.
pub struct BlfPhone {
    phone: Phone,
    server: SocketAddr,
    /// The next SUBSCRIBE.
    request: Message,
    inbox: Arc<Mutex<Inbox>>,
}

struct Inbox {
    notifications: Vec<Notification>,
    status: u16,
}

impl BlfPhone {
    /// A phone at `address` that subscribes through `server`.
    pub fn new(address: IpAddr, login: Login, server: SocketAddr) -> Self {
        let phone = Phone::with_login(address, &login.name.clone(), login);
        let inbox = Arc::new(Mutex::new(Inbox { notifications: Vec::new(), status: 200 }));
        let shared = Arc::clone(&inbox);
        phone.set_script(move |notify| {
            let mut inbox = lock(&shared);
            let is_retransmission = |known: &Notification| known.message.branch() == notify.branch();
            if !inbox.notifications.iter().any(is_retransmission) {
                inbox.notifications.push(Notification { at: Instant::now(), message: notify.clone() });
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
        let (cseq, _) = response.cseq().expect("a response has a CSeq");
        let mut next = self.request.clone().overriding(&[("CSeq", &format!("{} SUBSCRIBE", cseq + 1))]);
        if response.status() == Some(200) {
            let header = |name| response.header(name).unwrap_or_default();
            next = next.overriding(&[("To", header("To"))]);
            next.start_line = format!("SUBSCRIBE {} SIP/2.0", uri_of(header("Contact")));
        }
        self.request = next;
        response
    }

    /// Sets the status with which it responds to NOTIFYs.
    pub fn respond_with(&self, status: u16) {
        lock(&self.inbox).status = status;
    }

    /// The NOTIFYs so far, excluding retransmissions.
    ///
    /// # Panics
    /// If they are out of order within a dialog.
    pub fn notifications(&self) -> Vec<Notification> {
        let notifications = lock(&self.inbox).notifications.clone();
        let order_key = |notify: &Message| (notify.cseq().map(|(cseq, _)| cseq), version(notify));
        for [Notification { message: last, .. }, Notification { message, .. }] in notifications.array_windows() {
            assert_eq!(message.method(), Some("NOTIFY"), "{}", message.start_line);
            let is_same_dialog = last.tag("From") == message.tag("From");
            assert!(!is_same_dialog || order_key(message) > order_key(last), "{message:?} after {last:?}");
        }
        notifications
    }

    /// Waits for a NOTIFY that satisfies `predicate`, skipping the first `skip`.
    pub fn wait(&self, skip: usize, timeout: Duration, predicate: impl Fn(&Message) -> bool) -> Option<Notification> {
        poll_until(timeout, || {
            self.notifications().into_iter().skip(skip).find(|notification| predicate(&notification.message))
        })
    }

    /// Waits until the latest NOTIFY has this state, and returns it.
    pub fn wait_for_state(&self, expected: BlfState, timeout: Duration) -> Option<Notification> {
        poll_until(timeout, || self.notifications().pop().filter(|last| blf_state(&last.message) == expected))
    }
}

/// The BLF state in a NOTIFY's body.
pub fn blf_state(notify: &Message) -> BlfState {
    match &notify.body {
        body if body.contains("<state>confirmed</state>") => BlfState::Busy,
        body if body.contains("<state>early</state>") => BlfState::Ringing,
        _ => BlfState::Idle,
    }
}

/// The version of a NOTIFY's dialog-info document.
fn version(notify: &Message) -> Option<u32> {
    let (_, rest) = notify.body.split_once("<dialog-info ")?;
    attribute(rest, "version")?.parse().ok()
}

/// The first attribute with this name in a document.
pub fn attribute(document: &str, name: &str) -> Option<String> {
    let (_, rest) = document.split_once(&format!(" {name}=\""))?;
    rest.split_once('"').map(|(value, _)| value.to_owned())
}
