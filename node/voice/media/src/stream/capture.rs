//! Turns a caller's RTP into a gapless series of frames. Only packets after a missing one are delayed.

use std::time::{Duration, Instant};

use super::{Emit, FRAME, FRAME_TIME, Frame, Output, SILENCE};
use crate::codec::Decoder;
use crate::g711::{self, Law};
use crate::received_packet::{OwnedPacket, ReceivedPacket};
use crate::types::Codec;

/// How long to wait for a missing packet after its predecessor, and how many later packets to hold meanwhile.
const REORDER_WAIT: Duration = Duration::from_millis(80);
const REORDER_PACKETS: usize = 4;
/// After this long without audio, silence is generated: a bot needs it to detect the end of a turn.
const PAUSE_AFTER: Duration = Duration::from_millis(120);
/// A larger timestamp jump, in samples, is a new stream.
const JUMP_MAX: u32 = 4_000;

pub(super) struct Capture {
    decoder: Decoder,
    samples: Vec<i16>,
    /// The timestamp of the next sample; `None` in a pause.
    expected: Option<u32>,
    /// Packets after a gap, with their timestamps.
    held: Vec<(u32, OwnedPacket)>,
    /// The time up to which audio was delivered.
    position: Instant,
    frame: Frame,
    filled: usize,
}

impl Capture {
    pub(super) fn new(now: Instant) -> Self {
        Self {
            decoder: Decoder::new(Codec::Pcmu),
            samples: Vec::new(),
            expected: None,
            held: Vec::new(),
            position: now,
            frame: [SILENCE; FRAME],
            filled: 0,
        }
    }

    pub(super) fn receive(&mut self, received: &ReceivedPacket<'_>, now: Instant, emit: &mut Emit) {
        let Some(packet) = received.packet() else {
            return;
        };
        let offset = self.offset(packet.timestamp);
        let restarts = offset.unsigned_abs() > JUMP_MAX;
        if offset < 0 && !restarts {
            return;
        }
        if matches!(received, ReceivedPacket::ComfortNoise(_) | ReceivedPacket::Event(..)) {
            return;
        }
        if offset > 0 && !restarts {
            self.held.push((packet.timestamp, OwnedPacket::new(received)));
        } else {
            self.release(restarts, now, emit);
            self.deliver(received, now, emit);
        }
        self.release(self.held.len() > REORDER_PACKETS, now, emit);
    }

    pub(super) fn tick(&mut self, now: Instant, emit: &mut Emit) {
        self.release(self.position + REORDER_WAIT <= now, now, emit);
        if self.position + PAUSE_AFTER <= now {
            self.expected = None;
        }
        while self.expected.is_none() && self.position + FRAME_TIME <= now {
            self.position += FRAME_TIME;
            self.write(std::iter::repeat_n(0, FRAME), emit);
        }
    }

    fn offset(&self, timestamp: u32) -> i32 {
        self.expected.map_or(0, |expected| timestamp.wrapping_sub(expected).cast_signed())
    }

    /// Delivers held packets up to the next gap, or all of them with silence in the gaps.
    fn release(&mut self, skip_gaps: bool, now: Instant, emit: &mut Emit) {
        loop {
            let offsets = self.held.iter().map(|(timestamp, _)| self.offset(*timestamp));
            let first = offsets.zip(0..).min();
            let Some((offset, index)) = first.filter(|(offset, _)| skip_gaps || *offset <= 0) else {
                return;
            };
            let (_, packet) = self.held.swap_remove(index);
            // A negative offset is a duplicate.
            if let Ok(gap) = usize::try_from(offset) {
                self.write(std::iter::repeat_n(0, gap), emit);
                self.deliver(&packet.as_received(), now, emit);
            }
        }
    }

    fn deliver(&mut self, received: &ReceivedPacket<'_>, now: Instant, emit: &mut Emit) {
        let mut samples = std::mem::take(&mut self.samples);
        received.decode(&mut self.decoder, &mut samples);
        let length = u32::try_from(samples.len()).unwrap_or(0);
        self.expected = received.packet().map(|packet| packet.timestamp.wrapping_add(length));
        self.position = now;
        self.write(samples.iter().copied(), emit);
        self.samples = samples;
    }

    fn write(&mut self, samples: impl Iterator<Item = i16>, emit: &mut Emit) {
        for sample in samples {
            self.frame[self.filled] = g711::encode(Law::Mu, sample);
            self.filled = (self.filled + 1) % FRAME;
            if self.filled == 0 {
                emit(Output::Audio(self.frame));
            }
        }
    }
}
