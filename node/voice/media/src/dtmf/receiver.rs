//! Turns telephone events (RFC 4733) into DTMF digits.
//!
//! Each key press is reported once, normally on its first end packet. If the end packets are lost, it is reported when
//! the next press begins or after a timeout. The RFC identifies a press by its timestamp, but real senders reuse
//! timestamps, advance them within a press or reset them. The receiver therefore also compares the event code, marker,
//! duration and sequence number.

use std::time::Instant;

use super::UNITS_PER_MS;
use crate::continuity::MISORDER_MAX;
use crate::rtp::Packet;
use crate::types::Digit;
use crate::{limits, rtp_clock};

/// Maximum timestamp drift within one key press. Separate presses start at least 80 ms apart: 40 ms of tone and 40 ms
/// of pause (ITU-T Q.24).
const DRIFT_MS_MAX: u32 = 60;
/// Maximum duration of one event segment, in timestamp units. A longer press continues in another segment (RFC 4733
/// §2.5.1.3).
const SEGMENT: u32 = 0xffff;

/// A digit and how long it was held, in milliseconds.
pub(crate) type ReceivedDigit = (Digit, u32);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum EventPosition {
    /// Starts a press.
    Start,
    /// Starts another segment of a long press.
    Segment,
    /// Updates or repeats the latest press.
    Within,
    /// Belongs to an earlier press, or is malformed.
    Stray,
}

#[derive(Debug, Default)]
pub(crate) struct DigitReceiver {
    /// The latest key press, merged from the packets received for it so far.
    latest: Option<EventPacket>,
    /// The press before it, whose end packets may still be repeated.
    previous: Option<EventPacket>,
    /// Duration of the latest press's earlier segments; `None` once it is reported.
    pending: Option<u32>,
    /// Ratio of the event clock rate to 8 kHz.
    rate_ratio: u32,
}

/// One event packet.
#[derive(Debug, Clone, Copy)]
struct EventPacket {
    event: u8,
    ssrc: u32,
    sequence: u16,
    timestamp: u32,
    duration: u32,
    marker: bool,
    end: bool,
    at: Instant,
}

impl DigitReceiver {
    pub(crate) fn set_clock_rate(&mut self, clock_rate: u32) {
        self.rate_ratio = rtp_clock::rate_ratio(clock_rate);
    }

    /// Processes an event packet. Returns up to two completed digits: the previous one, if its end packets were lost,
    /// and the packet's own.
    pub(crate) fn receive(&mut self, packet: &Packet<'_>, now: Instant) -> (EventPosition, [Option<ReceivedDigit>; 2]) {
        let Some(mut incoming) = EventPacket::parse(packet, now) else {
            return (EventPosition::Stray, [None, None]);
        };
        let latest = self.latest.unwrap_or(incoming);
        let position = self.position(&incoming);
        let mut previous = None;
        match position {
            EventPosition::Stray => return (position, [None, None]),
            EventPosition::Start => {
                previous = self.finish();
                (self.previous, self.pending) = (self.latest, Some(0));
            }
            EventPosition::Segment => self.pending = self.pending.map(|sum| sum.saturating_add(SEGMENT)),
            EventPosition::Within => {
                incoming.duration = incoming.duration.max(latest.duration);
                incoming.end |= latest.end;
                if !incoming.follows(&latest) {
                    (incoming.sequence, incoming.timestamp) = (latest.sequence, latest.timestamp);
                }
            }
        }
        self.latest = Some(incoming);
        let current = if incoming.end { self.finish() } else { None };
        (position, [previous, current])
    }

    /// True while a key is pressed. Other events, such as fax tones, do not count.
    pub(crate) fn is_digit_active(&self) -> bool {
        let pressed = self.pending.and(self.latest);
        pressed.is_some_and(|pressed| Digit::from_event(pressed.event).is_some())
    }

    /// Reports a press whose end packets never came.
    pub(crate) fn expire(&mut self, now: Instant) -> Option<ReceivedDigit> {
        self.latest.filter(|latest| latest.has_timed_out(now))?;
        self.finish()
    }

    fn finish(&mut self) -> Option<ReceivedDigit> {
        let (before, latest) = self.pending.take().zip(self.latest)?;
        let duration_ms = before.saturating_add(latest.duration) / self.units_per_ms();
        Some((Digit::from_event(latest.event)?, duration_ms))
    }

    fn units_per_ms(&self) -> u32 {
        UNITS_PER_MS * self.rate_ratio.max(1)
    }

    fn position(&self, incoming: &EventPacket) -> EventPosition {
        let Some(latest) = &self.latest else {
            return EventPosition::Start;
        };
        // Test tools replay the same packet capture for each digit, so timestamps and sequence numbers repeat.
        if incoming.marker && latest.end && latest.has_timed_out(incoming.at) {
            return EventPosition::Start;
        }
        if incoming.identity() == latest.identity() {
            return if incoming.is_new_press(latest) { EventPosition::Start } else { EventPosition::Within };
        }
        let step = incoming.timestamp.wrapping_sub(latest.timestamp);
        let is_previous = self.previous.is_some_and(|previous| previous.identity() == incoming.identity());
        let is_repeated = is_previous && !incoming.marker && (incoming.end || step != 0);
        let is_reordered = !incoming.follows(latest) && (step as i32) <= 0;
        let is_full = !latest.end && latest.duration > SEGMENT / 2;
        if is_repeated || is_reordered {
            EventPosition::Stray
        } else if incoming.event == latest.event && step == SEGMENT && is_full {
            EventPosition::Segment
        } else if incoming.continues(latest, DRIFT_MS_MAX * self.units_per_ms()) {
            EventPosition::Within
        } else {
            EventPosition::Start
        }
    }
}

impl EventPacket {
    fn parse(packet: &Packet<'_>, at: Instant) -> Option<Self> {
        let &[event, flags, high, low] = packet.payload.first_chunk::<4>()?;
        Some(Self {
            event,
            ssrc: packet.ssrc,
            sequence: packet.sequence,
            timestamp: packet.timestamp,
            duration: u16::from_be_bytes([high, low]).into(),
            marker: packet.marker,
            end: flags & 0x80 != 0,
            at,
        })
    }

    fn identity(&self) -> (u32, u32, u8) {
        (self.ssrc, self.timestamp, self.event)
    }

    fn has_timed_out(&self, now: Instant) -> bool {
        now.saturating_duration_since(self.at) >= limits::DIGIT_TIMEOUT
    }

    /// False for a duplicated or reordered packet.
    fn follows(&self, latest: &Self) -> bool {
        let step = self.sequence.wrapping_sub(latest.sequence) as i16;
        self.ssrc != latest.ssrc || !(-MISORDER_MAX..=0).contains(&step)
    }

    /// True if the same digit is repeated with the same timestamp, so that the duration restarts.
    fn is_new_press(&self, latest: &Self) -> bool {
        let starts_over = if self.marker {
            latest.end || self.duration < latest.duration
        } else {
            latest.end && self.duration * 2 < latest.duration
        };
        starts_over && !self.end && self.follows(latest)
    }

    /// True if the press continues with another timestamp or SSRC.
    fn continues(&self, latest: &Self, drift_max: u32) -> bool {
        let Some(growth) = self.duration.checked_sub(latest.duration) else {
            return false;
        };
        let drifts = self.timestamp.wrapping_sub(latest.timestamp) <= growth.max(drift_max);
        let is_next = !latest.end && growth > 0 && self.sequence == latest.sequence.wrapping_add(1);
        self.event == latest.event
            && !self.marker
            && (self.end || !latest.end)
            && !latest.has_timed_out(self.at)
            && (drifts || is_next || self.ssrc != latest.ssrc)
    }
}
