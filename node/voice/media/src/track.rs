//! One leg's audio in one recording, positioned by RTP timestamp.
//!
//! A recording has no playout deadline: the recorder waits for a stalled source, and late packets are written at their
//! original position. Arrival times are used only to anchor a stream and to correct clock drift.
//!
//! Each resume of a paused recording starts a new track, which rejects audio sent before its start, so masked audio
//! cannot leak in. Positions and lengths are in samples.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Instant;

use crate::codec::Decoder;
use crate::concealment::{RingWriter, is_quiet};
use crate::jitter::JitterBuffer;
use crate::limits;
use crate::noise::NoiseParams;
use crate::received_packet::{Arrival, ReceivedPacket};
use crate::reorder::{ReorderBuffer, ReorderVerdict};
use crate::ring::AudioRing;
use crate::rtp::Packet;
use crate::types::Codec;

/// Ring capacity (4 s). It covers the recorder's longest lag plus [`AHEAD_MAX`].
const RING_LENGTH: usize = 32_768;
/// Audio that would be placed more than this (2 s) after its arrival time is dropped, because the sender is running
/// faster than real time.
const AHEAD_MAX: i64 = 16_000;
/// Audio is placed 30 ms after its arrival time, so that tolerated drift never places it before its arrival.
const LEAD: i64 = 240;
/// A timestamp that is off by more than this (150 ms) has jumped.
const JUMP_THRESHOLD: i64 = 1_200;
/// Drift is measured as the smallest lag of any packet in a window (2 s). Drift from -100 to 25 ms is tolerated; the
/// lower bound allows for the jitter of the packet that anchored the stream.
const WINDOW: i64 = 16_000;
const DRIFT_TOLERATED: std::ops::RangeInclusive<i64> = -800..=200;
/// Drift is normally corrected during silence. After waiting for this many windows, it is corrected during speech too.
const WINDOWS_DEFERRED: u32 = 4;
/// The longest run of lost packets that Opus conceals itself.
const OPUS_PLC_PACKETS: u16 = 5;

#[derive(Clone)]
pub(crate) struct TrackReader {
    pub(crate) ring: Arc<AudioRing>,
    progress: Arc<Progress>,
}

#[derive(Default)]
struct Progress {
    /// Where the next packet is expected; 0 if none is.
    written: AtomicI64,
    read: AtomicI64,
}

impl TrackReader {
    pub(crate) fn new(start: Instant) -> Self {
        Self { ring: Arc::new(AudioRing::with_length(start, RING_LENGTH)), progress: Arc::default() }
    }

    /// True if audio before `until` may still be in flight.
    pub(crate) fn is_stalled(&self, until: Instant, now: Instant) -> bool {
        let written = self.progress.written.load(Ordering::Acquire);
        let end = self.ring.time_at(written);
        written > 0 && end < until && now < end + limits::RECORDING_STALL_MAX
    }

    /// True if the track has been written up to `time`.
    pub(crate) fn reaches(&self, time: Instant) -> bool {
        self.ring.end() >= self.ring.position_at(time)
    }

    pub(crate) fn add_to(&self, sum: &mut [i32], until: Instant) {
        self.progress.read.store(self.ring.position_at(until), Ordering::Relaxed);
        self.ring.add_to(sum, until);
    }
}

pub(crate) struct Track {
    pub(crate) writer: RingWriter,
    /// Audio sent before this time is dropped.
    since: Option<Instant>,
    progress: Arc<Progress>,
    reorder: ReorderBuffer,
    decoder: Decoder,
    audio: Vec<i16>,
    /// The stream ID and RTP timestamp that correspond to ring position `next`.
    expected: Option<(u32, u32)>,
    next: i64,
    drift: Drift,
    follows_dtmf: bool,
}

impl Track {
    pub(crate) fn new(reader: &TrackReader) -> Self {
        Self {
            writer: RingWriter::new(Arc::clone(&reader.ring)),
            since: None,
            progress: Arc::clone(&reader.progress),
            reorder: ReorderBuffer::new(limits::REORDER_RECORDING),
            decoder: Decoder::new(Codec::Pcma),
            audio: Vec::new(),
            expected: None,
            next: 0,
            drift: Drift::default(),
            follows_dtmf: false,
        }
    }

    /// Starts accepting audio sent from now on. Progress is initialised too, so that the recorder waits for a source
    /// that is already stalled.
    pub(crate) fn start(&mut self, now: Instant) {
        self.since = Some(now);
        let position = self.writer.ring.position_at(now) + LEAD;
        self.progress.written.store(position, Ordering::Release);
    }

    /// `mixer` is the leg's jitter buffer, if it has already processed this packet.
    pub(crate) fn receive(&mut self, received: &ReceivedPacket<'_>, arrival: Arrival, mixer: Option<&JitterBuffer>) {
        match self.reorder.push(received, arrival) {
            ReorderVerdict::InOrder => self.decode(received, arrival, mixer),
            ReorderVerdict::Held => self.release(arrival.at),
            ReorderVerdict::Late | ReorderVerdict::Duplicate => {}
        }
    }

    /// Decodes the held packets that are in order or have timed out.
    pub(crate) fn release(&mut self, now: Instant) {
        while let Some(held) = self.reorder.pop_due(now) {
            for received in held.packets() {
                if let ReceivedPacket::Lost(packet) = &received {
                    // The first packet's FEC holds audio from before the track began.
                    if self.expected.is_none() {
                        continue;
                    }
                    self.conceal_opus(packet, held.lost - 1, held.arrival);
                }
                self.decode(&received, held.arrival, None);
            }
        }
    }

    /// Conceals the packets that were lost before the one recovered by FEC.
    fn conceal_opus(&mut self, recovered: &Packet<'_>, count: u16, arrival: Arrival) {
        let length = crate::opus::sample_count(recovered.payload);
        for _ in 0..count.min(OPUS_PLC_PACKETS) {
            if let Some((_, timestamp)) = self.expected
                && recovered.timestamp.wrapping_sub(timestamp).cast_signed() >= length as i32
            {
                self.decoder.conceal(length, &mut self.audio);
                self.write_packet(&Packet { timestamp, ..*recovered }, arrival);
            }
        }
    }

    fn decode(&mut self, received: &ReceivedPacket<'_>, arrival: Arrival, mixer: Option<&JitterBuffer>) {
        // Only the start of a track needs this check: the reorder buffer rejects packets older than one already
        // written.
        if self.expected.is_none() && arrival.was_sent_before(self.since) {
            return;
        }
        // DTMF is detected in arrival order, so a reordered part of a tone is not marked as one.
        self.follows_dtmf = received.is_dtmf() || (self.follows_dtmf && arrival.step <= 0);
        if let ReceivedPacket::ComfortNoise(packet) = received {
            self.writer.fill_comfort_noise(NoiseParams::parse(packet.payload), arrival.at);
            // The source has paused, so the recorder must not wait for it.
            self.progress.written.store(0, Ordering::Release);
        } else if let ReceivedPacket::Audio(_, packet) = received
            && let Some((decoder, audio)) = mixer.and_then(|mixer| mixer.decoded(packet))
        {
            self.decoder = decoder;
            audio.clone_into(&mut self.audio);
            self.write_packet(packet, arrival);
        } else if let Some(packet) = received.decode(&mut self.decoder, &mut self.audio) {
            if self.follows_dtmf {
                self.audio.fill(0);
            }
            self.write_packet(packet, arrival);
        }
    }

    fn write_packet(&mut self, packet: &Packet<'_>, arrival: Arrival) {
        let current = self.writer.ring.position_at(arrival.at) + LEAD;
        let mut at = self.position_of(packet, arrival, current).unwrap_or_else(|| {
            self.drift = Drift::default();
            // Never re-anchor on top of audio that is already written.
            current.max(self.next)
        });
        self.expected = Some((arrival.stream, packet.timestamp.wrapping_add(self.audio.len() as u32)));
        if at > current + AHEAD_MAX {
            return;
        }
        self.drift.observe(current - at, current);
        let mut length = self.audio.len() as i64;
        match self.drift.correct(&self.audio) {
            gap if gap > JUMP_THRESHOLD => at += gap,
            stretch => length += stretch,
        }
        self.writer.write(at, &self.audio, length);
        self.next = at + length;
        self.progress.written.store(self.next, Ordering::Release);
    }

    /// A packet's ring position; `None` if its timestamp is implausible or the recorder has already read past it.
    fn position_of(&self, packet: &Packet<'_>, arrival: Arrival, current: i64) -> Option<i64> {
        let at = match self.expected {
            None => self.writer.ring.position_at(arrival.sent) + LEAD,
            Some((stream, timestamp)) => {
                let gap = i64::from(packet.timestamp.wrapping_sub(timestamp).cast_signed());
                let jumps = gap < 0 || (gap > 0 && self.next + gap > current + JUMP_THRESHOLD);
                // Some senders stop their clock between talkspurts.
                let resumes = packet.marker && gap == 0;
                if stream == arrival.stream && !jumps && !resumes {
                    self.next + gap
                } else if current - self.next < LEAD {
                    self.next
                } else {
                    return None;
                }
            }
        };
        (at >= self.progress.read.load(Ordering::Relaxed)).then_some(at)
    }
}

/// Keeps a track aligned with our clock, and so with the other channel.
#[derive(Default)]
struct Drift {
    /// The end of the window, and the minimum lag in it.
    window: Option<(i64, i64)>,
    /// Samples to insert or, if negative, to remove.
    correction: i64,
    windows_pending: u32,
}

impl Drift {
    fn observe(&mut self, lag: i64, now: i64) {
        let (end, min) = self.window.get_or_insert((now + WINDOW, lag));
        *min = lag.min(*min);
        if now >= *end {
            if self.correction == 0 {
                self.windows_pending = 0;
            }
            if self.correction != 0 || !DRIFT_TOLERATED.contains(min) {
                self.correction = *min;
                self.windows_pending = self.windows_pending.saturating_add(1);
            }
            self.window = None;
        }
    }

    /// The samples to insert or remove with this packet.
    fn correct(&mut self, audio: &[i16]) -> i64 {
        let divisor = match self.correction {
            0 => return 0,
            _ if is_quiet(audio) => 16,
            _ if self.windows_pending > WINDOWS_DEFERRED => 160,
            _ => return 0,
        };
        let max = audio.len().div_ceil(divisor) as i64;
        let change = if self.correction > JUMP_THRESHOLD { self.correction } else { self.correction.clamp(-max, max) };
        self.correction -= change;
        if let Some((_, min)) = &mut self.window {
            // The lag measured so far predates this correction, which would otherwise be applied twice.
            *min -= change;
        }
        change
    }
}
