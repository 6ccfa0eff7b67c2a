//! Protocol-independent fault injection for a mock provider, and its request log.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard};
use std::thread::sleep;
use std::time::{Duration, Instant};

use super::kinds::{Kind, Protocol};

pub const RETRY_AFTER: Duration = Duration::from_secs(3);
const SLOW_RESPONSE: Duration = Duration::from_secs(2);

/// A fault that a mock provider injects. Faults that affect a single item hit the first one that the provider receives,
/// called the victim.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    Outage(Outage),
    /// Every response is late, but within the timeout.
    Slow,
    /// The victim is rejected until recovery.
    BadItem,
    /// The victim's first response is a success without content.
    EmptySuccess,
    /// The victim is accepted, and its first response is lost.
    LostReply,
    /// The victim is accepted, and confirmed only at recovery.
    Stall,
    /// Like `Stall`, with a node killed meanwhile.
    NodeKill,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outage {
    /// Connections are refused; a carrier answers 503.
    Down,
    Throttled,
    /// Begins after the first item.
    OverQuota,
    ExpiredCredentials,
    /// An error that could be caused by either the item or the provider.
    InternalError,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reply {
    Accept,
    Refuse(Outage),
    Reject,
    Empty,
    Lose,
}

/// One request for an item.
pub struct Attempt {
    pub item: String,
    /// The idempotency key, if the receiver deduplicates.
    pub id: Option<String>,
    pub reply: Reply,
    pub at: Instant,
}

pub struct Provider {
    pub kind: &'static Kind,
    pub fault: Fault,
    has_recovered: AtomicBool,
    attempts: Mutex<Vec<Attempt>>,
}

impl Provider {
    pub fn new(kind: &'static Kind, fault: Fault) -> Self {
        Self { kind, fault, has_recovered: AtomicBool::new(false), attempts: Mutex::default() }
    }

    pub fn recover(&self) {
        self.has_recovered.store(true, Ordering::Relaxed);
    }

    pub fn has_recovered(&self) -> bool {
        self.has_recovered.load(Ordering::Relaxed)
    }

    pub fn await_recovery(&self) {
        while !self.has_recovered() {
            sleep(Duration::from_millis(100));
        }
    }

    /// The current outage, if any.
    pub fn outage(&self) -> Option<Outage> {
        match self.decide(&self.attempts(), "") {
            Reply::Refuse(outage) => Some(outage),
            _ => None,
        }
    }

    /// Processes an item, blocking until its reply is due.
    pub fn handle(&self, item: &str, id: Option<&str>) -> Reply {
        let reply = self.accept(item, id);
        self.stall(item);
        reply
    }

    /// Records an attempt and decides its reply, like [`Self::handle`] but without stalling. The voice mocks call it
    /// directly, because they stall only after answering.
    pub fn accept(&self, item: &str, id: Option<&str>) -> Reply {
        let mut attempts = self.attempts();
        let reply = self.decide(&attempts, item);
        attempts.push(Attempt { item: item.to_owned(), id: id.map(str::to_owned), reply, at: Instant::now() });
        drop(attempts);
        if self.fault == Fault::Slow {
            sleep(SLOW_RESPONSE);
        }
        reply
    }

    pub fn stall(&self, item: &str) {
        if matches!(self.fault, Fault::Stall | Fault::NodeKill) && self.victim().as_deref() == Some(item) {
            self.await_recovery();
        }
    }

    fn decide(&self, attempts: &[Attempt], item: &str) -> Reply {
        match self.fault {
            _ if self.has_recovered() => Reply::Accept,
            Fault::Outage(Outage::OverQuota) if attempts.is_empty() => Reply::Accept,
            Fault::Outage(outage) => Reply::Refuse(outage),
            Fault::BadItem if attempts.first().is_none_or(|first| first.item == item) => Reply::Reject,
            Fault::EmptySuccess if attempts.is_empty() => Reply::Empty,
            Fault::LostReply if attempts.is_empty() => Reply::Lose,
            _ => Reply::Accept,
        }
    }

    pub fn attempts(&self) -> MutexGuard<'_, Vec<Attempt>> {
        self.attempts.lock().expect("lock not poisoned")
    }

    pub fn victim(&self) -> Option<String> {
        self.attempts().first().map(|attempt| attempt.item.clone())
    }

    /// The number of times that an item reached its recipient.
    pub fn deliveries(&self, item: &str) -> usize {
        let attempts = self.attempts();
        let delivered = attempts.iter().filter(|attempt| attempt.item == item && self.delivers(attempt.reply));
        let mut ids: Vec<_> = delivered.map(|attempt| attempt.id.as_deref()).collect();
        ids.dedup_by(|next, previous| next.is_some() && next == previous);
        ids.len()
    }

    /// An empty success counts as a delivery only if the protocol needs nothing but the status.
    pub fn delivers(&self, reply: Reply) -> bool {
        use Protocol::{Messenger, Smpp, Smtp, Webhook};
        match reply {
            Reply::Accept | Reply::Lose => true,
            Reply::Empty => matches!(self.kind.protocol, Webhook | Messenger | Smtp | Smpp),
            Reply::Refuse(_) | Reply::Reject => false,
        }
    }

    pub fn history(&self) -> String {
        let line = |attempt: &Attempt| format!("-{:.1?} {} {:?}", attempt.at.elapsed(), attempt.item, attempt.reply);
        let lines: Vec<_> = self.attempts().iter().map(line).collect();
        format!("the provider saw: {}", lines.join(", "))
    }
}
