//! The adaptive jitter buffer of a mix source: writes each packet into the ring buffer at its playout time.
//!
//! The playout delay tracks the slowest packets of the last few seconds. It is changed by stretching or compressing
//! packets, preferably during pauses and otherwise by one sample per packet. Clock drift needs no separate measurement:
//! it appears as steadily later or earlier arrivals, to which the delay adapts.
//!
//! Packets after a gap are held until the missing one is due, so they are decoded in order without extra delay.
//! Concealment audio is written after every packet and overwritten by the next, so readers need no loss handling.

use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::codec::Decoder;
use crate::concealment::{FADE_IN, RingWriter, is_quiet};
use crate::limits;
use crate::noise::NoiseParams;
use crate::received_packet::{Arrival, ReceivedPacket};
use crate::reorder::{ReorderBuffer, ReorderVerdict};
use crate::ring::AudioRing;
use crate::rtp::Packet;
use crate::types::Codec;

// All lengths are in samples, eight per millisecond.

/// Target margin between the slowest packets' arrival and their playout: 30 ms.
const HEADROOM: i64 = 240;
/// A packet earlier than this (200 ms) means a jump at the sender or in the network. The buffer resets to keep latency
/// low.
const EARLY_MAX: i64 = 1_600;
/// A missing packet is declared lost this long (2 ms) before it is due, since readers may be on other workers.
const RELEASE_MARGIN: i64 = 16;
/// All packets must be early for this long (5 s) before the delay shrinks.
const WINDOW: i64 = 40_000;
/// Stretching is audible in speech, so it waits up to 3 s for a pause. After half of that time, any quiet packet may be
/// stretched.
const DEFER_MAX: i64 = 24_000;
/// After this many packets in sequence, a decoder has recovered from any loss.
const CONVERGED_PACKETS: u32 = 50;
/// Audio counts as a pause once it has been quiet for 160 ms. A shorter quiet interval may be a consonant.
const PAUSE: i64 = 1_280;
/// In a pause, a packet is stretched or compressed by at most one sixteenth.
const STRETCH_DIVISOR: i64 = 16;

pub(crate) struct JitterBuffer {
    pub(crate) writer: RingWriter,
    /// Audio sent before this time is dropped, because the leg may have been masked then.
    pub(crate) discard_before: Option<Instant>,
    stream: Option<Stream>,
    reorder: ReorderBuffer,
    decoder: Decoder,
    /// The sequence number of the last decoded packet, and how many consecutive packets preceded it.
    run: (u16, u32),
    /// Decoded samples of the current packet; preallocated for the largest packet.
    pcm: Vec<i16>,
}

/// Playout state of one inbound stream.
struct Stream {
    id: u32,
    /// The next expected timestamp and its ring position.
    timestamp: u32,
    next: i64,
    /// Pending change of the delay, in samples; negative to shrink it.
    adjustment: i64,
    /// How long the adjustment has been pending, and for how long the audio has been quiet.
    pending_for: i64,
    quiet_for: i64,
    /// A packet missed its playout time, so the delay may grow even during speech.
    has_underrun: bool,
    /// The minimum headroom in the current window, and the end of the window.
    min_headroom: i64,
    window_end: i64,
}

impl JitterBuffer {
    pub(crate) fn new(ring: Arc<AudioRing>) -> Self {
        Self {
            writer: RingWriter::new(ring),
            discard_before: None,
            stream: None,
            run: (0, 0),
            reorder: ReorderBuffer::new(Duration::ZERO..=Duration::ZERO),
            decoder: Decoder::new(Codec::Pcma),
            pcm: Vec::with_capacity(limits::DATAGRAM_MAX),
        }
    }

    pub(crate) fn receive(&mut self, received: &ReceivedPacket<'_>, arrival: Arrival) {
        match self.reorder.push(received, arrival) {
            ReorderVerdict::InOrder => self.decode(received, arrival),
            ReorderVerdict::Held => self.release(arrival.at),
            ReorderVerdict::Late => self.adapt_to_late(received, arrival),
            ReorderVerdict::Duplicate => {}
        }
    }

    /// The decoder's state and output if it has just decoded this packet, so that the recorder need not decode it
    /// again.
    pub(crate) fn decoded(&self, packet: &Packet<'_>) -> Option<(Decoder, &[i16])> {
        let (last, length) = self.run;
        // After packet loss, this decoder's state may differ from that of the recorder, which waits longer for late
        // packets.
        if last != packet.sequence || length < CONVERGED_PACKETS {
            return None;
        }
        Some((self.decoder.try_clone()?, &self.pcm))
    }

    /// When the missing packet, if any, is declared lost.
    pub(crate) fn deadline(&self) -> Option<Instant> {
        let earliest = self.reorder.deadline()?;
        let due = |stream: &Stream| self.writer.ring.time_at(stream.next - RELEASE_MARGIN);
        Some(self.stream.as_ref().map_or(earliest, due))
    }

    /// Decodes the held packets that are in order or due.
    pub(crate) fn release(&mut self, now: Instant) {
        while let Some(deadline) = self.deadline()
            && let Some(held) = self.reorder.pop(deadline <= now)
        {
            for received in held.packets() {
                self.decode(&received, held.arrival);
            }
        }
    }

    pub(crate) fn fill_comfort_noise(&mut self, background: NoiseParams, now: Instant) {
        self.writer.fill_comfort_noise(background, now);
    }

    fn adapt_to_late(&mut self, received: &ReceivedPacket<'_>, arrival: Arrival) {
        if let (Some(stream), ReceivedPacket::Audio(_, packet)) = (&mut self.stream, received) {
            let now = self.writer.ring.position_at(arrival.at);
            let headroom = stream.position_of(packet) - now;
            // Ignore a packet so late that adapting to it would make on-time packets earlier than `EARLY_MAX`.
            if stream.next - now + HEADROOM - headroom < EARLY_MAX {
                stream.observe(headroom, now);
            }
        }
    }

    fn decode(&mut self, received: &ReceivedPacket<'_>, arrival: Arrival) {
        if arrival.was_sent_before(self.discard_before) {
            return;
        }
        if let ReceivedPacket::ComfortNoise(packet) = received {
            self.fill_comfort_noise(NoiseParams::parse(packet.payload), arrival.at);
        } else if let Some(packet) = received.decode(&mut self.decoder, &mut self.pcm) {
            let (last, length) = self.run;
            let is_consecutive = packet.sequence == last.wrapping_add(1);
            self.run = (packet.sequence, if is_consecutive { length.saturating_add(1) } else { 0 });
            // DTMF must not reach a mix. Its audio was still decoded, because G.722 and Opus carry state between
            // packets.
            if !received.is_dtmf() {
                self.schedule(packet, arrival);
            }
        }
    }

    fn schedule(&mut self, packet: &Packet<'_>, arrival: Arrival) {
        let pcm = self.pcm.as_slice();
        let length = i64::try_from(pcm.len()).unwrap_or(0);
        let now = self.writer.ring.position_at(arrival.at);
        let restarted = || Stream::new(arrival.stream, packet, now);
        // The timestamps of a restarted sender are unrelated to its earlier ones.
        self.stream.take_if(|stream| stream.id != arrival.stream);
        let stream = self.stream.get_or_insert_with(restarted);
        let mut at = stream.position_of(packet);
        // A partly late packet is still usable.
        if !(-length / 2..=EARLY_MAX).contains(&(at - now)) {
            *stream = restarted();
            at = stream.next;
        }
        // A reordered packet that arrived in time does not increase the delay.
        let floor = if arrival.step <= 0 { HEADROOM / 2 } else { i64::MIN };
        stream.observe((at - now).max(floor), now);
        let max = stream.stretch_limit(pcm, at - now);
        let length = length + stream.adjust(max);
        stream.timestamp = packet.timestamp.wrapping_add(pcm.len() as u32);
        stream.next = at + length;
        self.writer.write(at, pcm, length);
        // Conceal in advance: the next packet overwrites this, and readers need no loss handling if it never comes.
        self.writer.conceal();
        // Open the gates only after the cross-fade, which still contains earlier audio.
        self.writer.ring.open_gates(arrival, at + FADE_IN);
    }
}

impl Stream {
    fn new(id: u32, packet: &Packet<'_>, now: i64) -> Self {
        Self {
            id,
            timestamp: packet.timestamp,
            next: now + HEADROOM,
            adjustment: 0,
            pending_for: 0,
            quiet_for: 0,
            has_underrun: false,
            min_headroom: i64::MAX,
            window_end: now + WINDOW,
        }
    }

    fn position_of(&self, packet: &Packet<'_>) -> i64 {
        self.next + i64::from(packet.timestamp.wrapping_sub(self.timestamp).cast_signed())
    }

    /// Updates the pending adjustment for a packet that arrived `headroom` samples before playout.
    fn observe(&mut self, headroom: i64, now: i64) {
        self.min_headroom = self.min_headroom.min(headroom);
        self.has_underrun |= headroom < RELEASE_MARGIN;
        // One slow packet raises the target delay, but only a whole window of early packets lowers it. The band in
        // between prevents oscillation.
        if headroom < HEADROOM / 2 {
            self.adjustment = self.adjustment.max(HEADROOM - headroom);
        }
        if now >= self.window_end {
            if self.min_headroom > HEADROOM * 3 / 2 {
                self.adjustment = HEADROOM - self.min_headroom;
            }
            self.min_headroom = i64::MAX;
            self.window_end = now + WINDOW;
        }
    }

    /// The samples by which this packet may be stretched or compressed.
    fn stretch_limit(&mut self, pcm: &[i16], headroom: i64) -> i64 {
        if self.adjustment == 0 {
            (self.pending_for, self.quiet_for, self.has_underrun) = (0, 0, false);
            return 0;
        }
        let length = i64::try_from(pcm.len()).unwrap_or(0);
        self.pending_for += length;
        self.quiet_for = if is_quiet(pcm) { self.quiet_for + length } else { 0 };
        let is_urgent = self.has_underrun || self.adjustment < 0 || headroom < HEADROOM / 2;
        let is_overdue = |after| is_urgent && self.pending_for > after;
        if self.quiet_for > PAUSE || (self.quiet_for > 0 && is_overdue(DEFER_MAX / 2)) {
            length / STRETCH_DIVISOR
        } else {
            i64::from(is_overdue(DEFER_MAX) && length >= STRETCH_DIVISOR)
        }
    }

    /// Applies up to `max` samples of the pending adjustment, and returns the amount.
    fn adjust(&mut self, max: i64) -> i64 {
        let change = self.adjustment.clamp(-max, max);
        self.adjustment -= change;
        // Later packets gain the same headroom.
        self.min_headroom = self.min_headroom.saturating_add(change);
        change
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::g711::{self, Law};
    use std::f64::consts::TAU;

    /// One 20 ms frame in microseconds.
    const FRAME: u64 = 20_000;

    fn receive(buffer: &mut JitterBuffer, packet: Packet<'_>, step: i32, at: Instant) {
        let arrival = Arrival { at, sent: at, stream: 1, step };
        buffer.receive(&ReceivedPacket::Audio(Codec::Pcma, packet), arrival);
    }

    /// Sends a 400 Hz tone in `count` packets of `ms` milliseconds. Packet n arrives at `arrival_time(n)` microseconds,
    /// or is lost. Returns the output audio and each packet's headroom in samples.
    fn simulate(count: u64, ms: u64, arrival_time: impl Fn(u64) -> Option<u64>) -> (Vec<i16>, Vec<i64>) {
        let start = Instant::now();
        let ring = Arc::new(AudioRing::new(start));
        let mut buffer = JitterBuffer::new(Arc::clone(&ring));
        // The period is 20 samples, so all packets are identical.
        let sample = |n: u64| (n as f64 / 20.0 * TAU).sin() * 8_000.0;
        let payload: Vec<u8> = (0..ms * 8).map(|n| g711::encode(Law::A, sample(n) as i16)).collect();
        let mut arrivals: Vec<(u64, u64)> = (0..count).filter_map(|n| Some((arrival_time(n)?, n))).collect();
        arrivals.sort_unstable();
        let mut arrivals = arrivals.into_iter().peekable();
        let (mut pcm, mut headroom) = (Vec::new(), Vec::new());
        let mut highest = -1;
        for frame in 1..=count * ms / 20 {
            while let Some((at, n)) = arrivals.next_if(|(at, _)| *at <= frame * FRAME) {
                let packet = Packet {
                    marker: false,
                    payload_type: 8,
                    sequence: n as u16,
                    timestamp: (n * ms * 8) as u32,
                    ssrc: 1,
                    payload: &payload,
                };
                let arrived = start + Duration::from_micros(at);
                receive(&mut buffer, packet, n as i32 - highest, arrived);
                highest = highest.max(n as i32);
                let end = buffer.stream.as_ref().map_or(0, |stream| stream.next);
                let length = i64::try_from(payload.len()).expect("short");
                headroom.push(end - length - ring.position_at(arrived));
            }
            buffer.release(start + Duration::from_micros(frame * FRAME));
            let mut sums = [0; 160];
            ring.add_to(&mut sums, start + Duration::from_micros(frame * FRAME));
            pcm.extend(sums.map(|sum| sum as i16));
        }
        (pcm, headroom)
    }

    /// The largest step from one sample to the next.
    fn max_step(pcm: &[i16]) -> u16 {
        let steps = pcm.windows(2).map(|pair| pair[0].abs_diff(pair[1]));
        steps.max().expect("samples")
    }

    /// The indices at which two signals differ.
    fn differences(a: &[i16], b: &[i16]) -> Vec<usize> {
        let pairs = a.iter().zip(b).enumerate();
        let different = pairs.filter(|(_, (a, b))| a != b);
        different.map(|(index, _)| index).collect()
    }

    #[test]
    fn lost_packet_affects_less_than_a_frame() {
        let (lossless, _) = simulate(20, 20, |n| Some(n * FRAME));
        let (lossy, _) = simulate(20, 20, |n| (n != 10).then_some(n * FRAME));
        let indices = differences(&lossless, &lossy);
        let (first, last) = (indices[0], indices[indices.len() - 1]);
        assert!(last - first < 160, "from {first} to {last}");
        // Concealment must not click: no step between samples is much larger than in the original tone.
        let (tone_step, max) = (max_step(&lossless), max_step(&lossy));
        assert!(max <= tone_step + tone_step / 10, "a step of {max}, not {tone_step}");
    }

    #[test]
    fn reordered_packet_is_played() {
        let (lossless, _) = simulate(20, 20, |n| Some(n * FRAME));
        let (pcm, _) = simulate(20, 20, |n| match n {
            10 => Some(11 * FRAME + 1_000),
            _ => Some(n * FRAME),
        });
        assert_eq!(differences(&lossless, &pcm), [0; 0]);
    }

    #[test]
    fn delay_grows_with_late_packets_and_shrinks_again() {
        // The network stalls for 100 ms, then delivers a burst.
        let (_, headroom) = simulate(1_500, 20, |n| match n {
            50..55 => Some(55 * FRAME),
            _ => Some(n * FRAME),
        });
        assert!(headroom.iter().all(|headroom| *headroom > 0), "packets are late");
        let (before, after) = (headroom[49], headroom[100]);
        assert_eq!((before, after), (HEADROOM, HEADROOM + 800));
        let last = headroom[headroom.len() - 1];
        assert!(last <= HEADROOM * 3 / 2, "{last} samples of delay are left");
    }

    #[test]
    fn comfort_noise_fills_the_whole_pause() {
        let start = Instant::now();
        let ring = Arc::new(AudioRing::new(start));
        let mut buffer = JitterBuffer::new(Arc::clone(&ring));
        // A soft tone, and a background of −45 dBov, which is about as loud.
        let sample = |n: u64| ((n as f64 / 20.0 * TAU).sin() * 300.0) as i16;
        let payload: Vec<u8> = (0..160).map(|n| g711::encode(Law::A, sample(n))).collect();
        for frame in 0..200 {
            let now = start + Duration::from_micros(frame * FRAME);
            if (20..150).contains(&frame) {
                // Noise is topped up every 40 ms.
                if frame % 2 == 0 {
                    buffer.fill_comfort_noise(NoiseParams::parse(&[45]), now);
                }
            } else {
                let packet = Packet {
                    marker: false,
                    payload_type: 8,
                    sequence: frame as u16,
                    timestamp: (frame * 160) as u32,
                    ssrc: 1,
                    payload: &payload,
                };
                receive(&mut buffer, packet, 1, now);
            }
            let mut sums = [0; 160];
            ring.add_to(&mut sums, now);
            let peak = sums.iter().map(|sum| sum.unsigned_abs()).max();
            let fits = (150..650).contains(&peak.expect("samples"));
            assert!(fits || frame < 4, "{peak:?} in frame {frame}");
        }
    }

    #[test]
    fn clock_drift_is_absorbed() {
        // Three minutes each with a clock 200 ppm fast and 200 ppm slow.
        for interval in [3 * FRAME - 12, 3 * FRAME + 12] {
            let (pcm, headroom) = simulate(3_000, 60, |n| Some(n * interval));
            let within = |headroom: &i64| (100..=400).contains(headroom);
            assert!(headroom.iter().all(within), "the delay drifts with the clock");
            let pcm = &pcm[1_600..pcm.len() - 1_600];
            for frame in pcm.chunks(160) {
                let peak = frame.iter().max().expect("samples");
                assert!(*peak > 7_000, "a gap");
            }
            let max = max_step(pcm);
            assert!(max < 3_000, "a step of {max}: samples were cut out");
        }
    }
}
