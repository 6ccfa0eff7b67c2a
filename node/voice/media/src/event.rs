//! Engine events, per-leg statistics and totals.
//!
//! Workers never block on the receiver. When the event queue is full, events go to a bounded backlog; when that is full
//! too, they are dropped and counted in [`MediaTotals::events_dropped`].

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
        /// The latched source address.
        source: SocketAddr,
    },
    /// The DTLS handshake with a browser has completed.
    Secured {
        leg: LegKey,
        /// Needed to resume the leg on another node.
        keys: SrtpKeys,
    },
    /// A DTMF digit, reported once, when it ends (RFC 4733).
    Digit {
        leg: LegKey,
        digit: Digit,
        duration_ms: u32,
    },
    /// A digit that may be part of a feature code and was withheld from the bridged peer
    /// ([`crate::Engine::intercept_feature_codes`]).
    HeldDigit {
        leg: LegKey,
        digit: Digit,
        duration_ms: u32,
    },
    /// An in-band digit from an unbridged leg that negotiated another DTMF transport. The same digit may still arrive
    /// over that transport.
    InbandDigit {
        leg: LegKey,
        digit: Digit,
        duration_ms: u32,
    },
    Amd {
        leg: LegKey,
        result: crate::amd::AmdResult,
    },
    /// A playback or tone has ended. Emitted exactly once for each, unless the leg is closed.
    PlayEnded {
        leg: LegKey,
        /// The token given to `play` or `play_tone`.
        token: PlayToken,
        /// True when it ran to its end, false when it was stopped or replaced.
        complete: bool,
    },
    /// RTP timeout: no packets for the configured time although audio or fax is expected.
    NoAudio {
        leg: LegKey,
        for_ms: u64,
        /// Packets received before the silence, as in [`LegStats::packets_received`].
        packets_received: u64,
    },
    /// No packets for two seconds although audio is expected, or for thirty during silence suppression.
    AudioMissing {
        leg: LegKey,
        for_ms: u64,
        /// Packets received before the silence, as in [`LegStats::packets_received`].
        packets_received: u64,
    },
    /// Audio has resumed after `AudioMissing` or `NoAudio`, or is no longer expected.
    AudioResumed {
        leg: LegKey,
    },
    /// The sequence number of an inbound SRTP stream has wrapped. Another node needs the rollover counter to resume the
    /// leg ([`crate::Engine::restore_rollovers`]).
    RolledOver {
        leg: LegKey,
        rollover: Rollover,
    },
    /// A leg's statistics, emitted every five seconds.
    Stats {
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
            | Self::AudioResumed { leg, .. }
            | Self::RolledOver { leg, .. }
            | Self::Stats { leg, .. }
            | Self::Closed { leg, .. } => *leg,
        }
    }
}

/// Per-leg counters since it was opened. Bytes are RTP payload bytes; fax datagrams count as packets.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LegStats {
    pub packets_sent: u64,
    /// The highest RTP sequence number sent, if any.
    pub last_sequence: Option<u16>,
    pub bytes_sent: u64,
    pub packets_received: u64,
    pub bytes_received: u64,
    /// Cumulative inbound loss (RFC 3550 A.3), clamped at zero.
    pub packets_lost: u64,
    /// Interarrival jitter (RFC 3550 A.8) in microseconds.
    pub jitter_us: u32,
    /// Packets from a source other than the latched one.
    pub foreign_dropped: u64,
    /// Invalid RTP: too short, wrong version or inconsistent length.
    pub malformed_dropped: u64,
    /// Packets with a payload type that was not negotiated.
    pub payload_dropped: u64,
    /// Packets that failed SRTP authentication.
    pub forged_dropped: u64,
    /// Packets rejected by SRTP replay protection.
    pub replay_dropped: u64,
    /// Packets that the kernel refused to send.
    pub send_failed: u64,
    /// RTCP round-trip time in microseconds, once known.
    pub round_trip_us: Option<u32>,
    /// RTCP reception reports received.
    pub remote_reports: u32,
    /// `packets_sent` when the latest report arrived; it cannot cover later packets.
    pub sent_when_reported: u64,
    /// The extended highest sequence number that the far end has received (RFC 3550 §6.4.1).
    pub remote_highest: u32,
    /// Outbound loss, as reported by the far end.
    pub remote_lost: u32,
    /// Outbound jitter in microseconds, as reported by the far end.
    pub remote_jitter_us: u32,
}

/// Totals over all legs since the engine started, for metrics.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct MediaTotals {
    pub legs: u64,
    /// Legs currently receiving a mix. Sampled every 50 ms.
    pub legs_mixed: u64,
    /// Legs currently relayed by the kernel.
    pub legs_in_kernel: u64,
    /// RTP packets accepted.
    pub packets_received: u64,
    pub packets_sent: u64,
    /// Packets relayed by the kernel; also included in the received and sent counts.
    pub packets_in_kernel: u64,
    /// Relayed packets that were transcoded.
    pub packets_transcoded: u64,
    pub foreign_dropped: u64,
    pub malformed_dropped: u64,
    /// Packets with a payload type that was not negotiated.
    pub payload_dropped: u64,
    /// Packets too old to relay, after a process or host stall.
    pub stale_dropped: u64,
    /// Packets that failed SRTP authentication.
    pub forged_dropped: u64,
    /// Packets rejected by SRTP replay protection.
    pub replay_dropped: u64,
    /// Packets that the kernel refused to send.
    pub send_failed: u64,
    /// Digits that were not sent, for example because a leg's queue was full.
    pub digits_dropped: u64,
    /// Events dropped because the queue and backlog were full.
    pub events_dropped: u64,
    /// Worker rounds aborted by a panic.
    pub panics: u64,
}

/// The receiving end of the engine's events. Blocking; give it a thread of its own.
#[derive(Debug)]
pub struct EventReceiver {
    /// Boxed, because a bounded channel allocates all its slots up front.
    pub(crate) queue: Receiver<Box<Event>>,
}

impl EventReceiver {
    /// Blocks for the next event. `None` once the engine has stopped and the queue is drained.
    pub fn recv(&self) -> Option<Event> {
        self.queue.recv().ok().map(|event| *event)
    }

    pub fn try_recv(&self) -> Option<Event> {
        self.queue.try_recv().ok().map(|event| *event)
    }

    /// The next event within `timeout`. `Ok(None)` means the engine has stopped.
    pub fn recv_timeout(&self, timeout: Duration) -> Result<Option<Event>, TimedOut> {
        match self.queue.recv_timeout(timeout) {
            Ok(event) => Ok(Some(*event)),
            Err(RecvTimeoutError::Disconnected) => Ok(None),
            Err(RecvTimeoutError::Timeout) => Err(TimedOut),
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("timed out waiting for a media event")]
pub struct TimedOut;
