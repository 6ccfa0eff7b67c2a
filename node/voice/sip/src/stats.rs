//! Per-endpoint message counters: received, sent, and dropped by cause.
//!
//! Every dropped message, inbound or outbound, is counted under one of the causes.

use std::sync::atomic::{AtomicU64, Ordering};

macro_rules! causes {
    ($($variant:ident $name:literal $doc:literal),* $(,)?) => {
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
        #[non_exhaustive]
        pub enum DropReason {
            $(#[doc = $doc] $variant,)*
        }

        impl DropReason {
            pub const ALL: &'static [Self] = &[$(Self::$variant),*];

            /// The cause as a metric label.
            #[must_use]
            pub fn as_str(self) -> &'static str {
                match self { $(Self::$variant => $name),* }
            }
        }
    };
}

causes! {
    RateLimited "rate_limited" "The source exceeded its rate limit.",
    Malformed "malformed" "Malformed message; answered with 400 where possible.",
    MisroutedResponse "misrouted_response" "A response whose top Via is not ours.",
    UnmatchedResponse "unmatched_response" "A response that matches no transaction.",
    TooEarly "too_early" "A request for a call that is still failing over from another node.",
    UnmatchedAck "unmatched_ack" "An ACK that matches no transaction or dialog.",
    TableFull "table_full" "The transaction or leg table is full.",
    Overload "overload" "A new call rejected with 503 because the backlog is full.",
    LeaseLost "quiet" "Suppressed because this node lost its lease.",
    SendFailed "send_failed" "The socket send failed.",
    NotBound "not_bound" "The local address is not bound on this node and the message was not forwarded.",
    WriteQueueFull "write_queue_full" "The write queue is full because the peer reads too slowly.",
    ConnectionLimit "connection_limit" "Too many connections.",
    ConnectionFailed "connection_failed" "An outbound connection failed.",
    HandshakeFailed "handshake_failed" "The TLS or WebSocket handshake failed or timed out.",
    LegFlooded "leg_flooded" "The in-dialog message limit was exceeded; requests were rejected with 503.",
    Hep "hep" "A message could not be mirrored to the HEP collector.",
    BadFrame "bad_frame" "Framing error; the connection was closed.",
}

#[derive(Debug, Default)]
pub struct Stats {
    received: AtomicU64,
    sent: AtomicU64,
    dropped: [AtomicU64; DropReason::ALL.len()],
}

impl Stats {
    pub(crate) fn count_received(&self) {
        self.received.fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn count_sent(&self) {
        self.sent.fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn count_dropped(&self, cause: DropReason) {
        if let Some(counter) = self.dropped.get(cause as usize) {
            counter.fetch_add(1, Ordering::Relaxed);
        }
    }

    #[must_use]
    pub fn received_total(&self) -> u64 {
        self.received.load(Ordering::Relaxed)
    }

    #[must_use]
    pub fn sent_total(&self) -> u64 {
        self.sent.load(Ordering::Relaxed)
    }

    #[must_use]
    pub fn dropped_total(&self, cause: DropReason) -> u64 {
        self.dropped.get(cause as usize).map_or(0, |counter| counter.load(Ordering::Relaxed))
    }
}
