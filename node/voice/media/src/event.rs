//! Reports of the engine: events in a bounded queue, statistics of a leg, totals.
//!
//! Workers never wait for the receiver. When the queue is full, events go to a bounded backlog;
//! when that is full too, they are lost and counted in [`MediaTotals::events_dropped`].

use std::net::SocketAddr;
use std::time::Duration;

use crossbeam_channel::{Receiver, RecvTimeoutError};

use crate::{Digit, LegKey, PlayToken, Rollover, SrtpKeys};

#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub enum Event {
    /// The first RTP packet accepted since the leg was opened or its remote changed.
    FirstPacket {
        leg: LegKey,
        /// The source now pinned.
        source: SocketAddr,
    },
    /// A leg and the browser at its far end have agreed on keys.
    Secured {
        leg: LegKey,
        /// The keys, with which another node can go on.
        keys: SrtpKeys,
    },
    /// A key was pressed. Reported once, when the press ends (RFC 4733).
    Digit {
        leg: LegKey,
        digit: Digit,
        duration_ms: u32,
    },
    /// The same for a key that may belong to a code of the exchange, so that the other party of a bridge has not
    /// got it ([`crate::Engine::intercept_feature_codes`]).
    HeldDigit {
        leg: LegKey,
        digit: Digit,
        duration_ms: u32,
    },
    /// An in-band digit from an unbridged leg with another DTMF transport, in which a copy may still arrive.
    InbandDigit {
        leg: LegKey,
        digit: Digit,
        duration_ms: u32,
    },
    Amd {
        leg: LegKey,
        result: crate::amd::AmdResult,
    },
    /// A `play` or `tone` is over. Sent exactly once for each, except when the leg is closed.
    PlayEnded {
        leg: LegKey,
        /// The token given to `play` or `tone`.
        token: PlayToken,
        /// True when it ran to its end, false when it was stopped or replaced.
        complete: bool,
    },
    /// Nothing was received for the configured time though audio or fax is expected.
    NoAudio {
        leg: LegKey,
        for_ms: u64,
        /// Packets received before the silence, as in [`LegStats::packets_received`].
        packets_received: u64,
    },
    /// Nothing was received for two seconds though audio is expected; or for thirty, if the phone has said that
    /// nobody speaks there.
    AudioMissing {
        leg: LegKey,
        for_ms: u64,
        /// Packets received before the silence, as in [`LegStats::packets_received`].
        packets_received: u64,
    },
    /// Audio is received again after `AudioMissing` or `NoAudio`, or none is expected any more.
    AudioBack {
        leg: LegKey,
    },
    /// The sequence numbers of an encrypted stream from the phone have begun anew. Another machine has to know
    /// the count to go on with the leg ([`crate::Engine::restore_rollovers`]).
    RolledOver {
        leg: LegKey,
        rollover: Rollover,
    },
    /// The figures of a leg, every five seconds.
    Measured {
        leg: LegKey,
        stats: LegStats,
    },
    /// The leg is closed and its ports are free.
    Closed {
        leg: LegKey,
        stats: LegStats,
    },
}

impl Event {
    pub fn leg(&self) -> LegKey {
        match self {
            Self::FirstPacket { leg, .. }
            | Self::Secured { leg, .. }
            | Self::Digit { leg, .. }
            | Self::HeldDigit { leg, .. }
            | Self::InbandDigit { leg, .. }
            | Self::Amd { leg, .. }
            | Self::PlayEnded { leg, .. }
            | Self::NoAudio { leg, .. }
            | Self::AudioMissing { leg, .. }
            | Self::AudioBack { leg, .. }
            | Self::RolledOver { leg, .. }
            | Self::Measured { leg, .. }
            | Self::Closed { leg, .. } => *leg,
        }
    }
}

/// Counters of one leg since it was opened. Bytes are RTP payload bytes. Datagrams of fax count as
/// packets.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LegStats {
    pub packets_sent: u64,
    /// The highest RTP sequence number sent to the phone, if any.
    pub last_sequence: Option<u16>,
    /// Payload bytes sent to the phone.
    pub bytes_sent: u64,
    pub packets_received: u64,
    /// Payload bytes accepted from the phone.
    pub bytes_received: u64,
    /// Packets the phone sent that did not arrive (RFC 3550 A.3), never below zero.
    pub packets_lost: u64,
    /// Interarrival jitter (RFC 3550 A.8) in microseconds.
    pub jitter_us: u32,
    /// Packets from other sources than the pinned one.
    pub foreign_dropped: u64,
    /// Packets that are not RTP (short, wrong version, lying about their length).
    pub malformed_dropped: u64,
    /// Packets with a payload type that was not agreed.
    pub payload_dropped: u64,
    /// Packets that were not encrypted with the agreed key.
    pub forged_dropped: u64,
    /// Encrypted packets that had come before.
    pub repeated_dropped: u64,
    /// Packets the operating system did not take.
    pub send_failed: u64,
    /// Round trip to the phone by RTCP, in microseconds, once known.
    pub round_trip_us: Option<u32>,
    /// Reports of the phone about our packets.
    pub remote_reports: u32,
    /// The packets that we had sent when the last of these reports came. It cannot tell of later ones.
    pub sent_when_reported: u64,
    /// The highest sequence number of ours that the phone has received. Its upper half counts the
    /// cycles (RFC 3550 §6.4.1).
    pub remote_highest: u32,
    /// Loss of our packets as the phone reports it.
    pub remote_lost: u32,
    /// Jitter of our packets as the phone reports it, in microseconds.
    pub remote_jitter_us: u32,
}

/// Sums over all legs since the engine started, for metrics.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct MediaTotals {
    pub legs: u64,
    /// Legs that receive a mix now. Counted every 50 ms.
    pub legs_mixed: u64,
    /// Legs whose packets the kernel relays now.
    pub legs_in_kernel: u64,
    /// RTP packets accepted.
    pub packets_received: u64,
    pub packets_sent: u64,
    /// Packets that the kernel has relayed. They count as accepted and as sent too.
    pub packets_in_kernel: u64,
    /// Relayed packets that were decoded and encoded again, because the far ends have no codec in
    /// common.
    pub packets_transcoded: u64,
    pub foreign_dropped: u64,
    pub malformed_dropped: u64,
    /// Packets of a payload type that was not agreed, dropped.
    pub payload_dropped: u64,
    /// Packets dropped instead of relayed because they had waited too long: the process or its
    /// machine stood still.
    pub stale_dropped: u64,
    /// Packets dropped that were not encrypted with the agreed key.
    pub forged_dropped: u64,
    /// Encrypted packets dropped that had come before.
    pub repeated_dropped: u64,
    /// Packets the operating system did not take.
    pub send_failed: u64,
    /// Digits not sent because too many were waiting on a leg.
    pub digits_dropped: u64,
    /// Events lost because nobody took them.
    pub events_dropped: u64,
    /// Rounds of a worker that ended in a panic and were abandoned.
    pub panics: u64,
}

/// The receiving end of the engine's events. Blocking; give it a thread of its own.
#[derive(Debug)]
pub struct EventReceiver {
    /// Boxed, because a bounded channel allocates all its slots up front.
    pub(crate) queue: Receiver<Box<Event>>,
}

impl EventReceiver {
    /// The next event; waits for it. `None` once the engine has stopped and all is read.
    pub fn recv(&self) -> Option<Event> {
        self.queue.recv().ok().map(|event| *event)
    }

    pub fn try_recv(&self) -> Option<Event> {
        self.queue.try_recv().ok().map(|event| *event)
    }

    /// The next event within `wait`. `Ok(None)` means the engine has stopped.
    pub fn recv_timeout(&self, wait: Duration) -> Result<Option<Event>, TimedOut> {
        match self.queue.recv_timeout(wait) {
            Ok(event) => Ok(Some(*event)),
            Err(RecvTimeoutError::Disconnected) => Ok(None),
            Err(RecvTimeoutError::Timeout) => Err(TimedOut),
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("timed out waiting for a media event")]
pub struct TimedOut;
