//! Silence suppression (DTX) by a far end. Some phones first describe the background noise (RFC 3389); others just stop
//! sending. Comfort noise fills these pauses for the bridged peer, mixes and recordings.
//!
//! No noise is inserted for a far end that has never used DTX: its packets are late or lost, which the receiving phone
//! conceals best.

use std::time::{Duration, Instant};

use super::Leg;
use crate::coder;
use crate::event::Event;
use crate::limits;
use crate::noise::{NoiseGenerator, NoiseParams};
use crate::received::ReceivedPacket;
use crate::rtp::Packet;
use crate::types::{Codec, LegMedia};
use crate::worker::LegEventSink;

/// Comfort noise payload types, accepted without negotiation. The second is from a draft that some gateways still
/// follow (RFC 3551 §6).
const COMFORT_NOISE: [u8; 2] = [13, 19];

/// A far end known to use DTX counts as paused after this long without a packet.
const STOPPED_AFTER: Duration = Duration::from_millis(80);
/// A timestamp jump of at least this many samples (100 ms) without packet loss indicates DTX.
const LEAP_MIN: i32 = 800;
/// A packet up to this many sequence numbers behind counts as reordered.
const OVERTAKEN: i16 = 100;

/// A packet's content, for DTX tracking.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PacketContent {
    /// Audio with this many samples.
    Sound(usize),
    Key,
    /// A comfort noise packet, which starts a pause.
    Background,
}

impl PacketContent {
    /// Classifies a packet; `None` if its payload type was not negotiated.
    pub(super) fn classify(packet: &Packet<'_>, codec: Option<Codec>, is_event: bool) -> Option<Self> {
        match codec {
            Some(codec) => Some(Self::Sound(coder::sample_count(codec, packet.payload))),
            None if is_event => Some(Self::Key),
            None => {
                let is_noise = COMFORT_NOISE.contains(&packet.payload_type);
                is_noise.then_some(Self::Background)
            }
        }
    }
}

/// SSRC and sequence number.
type Number = (u32, u16);

/// True if the first packet was sent shortly before the second.
fn is_before((source, number): Number, (other, later): Number) -> bool {
    let step = number.wrapping_sub(later) as i16;
    source == other && (-OVERTAKEN..0).contains(&step)
}

#[derive(Debug, Default)]
pub(super) struct DtxTracker {
    /// The far end has suppressed silence before.
    are_known: bool,
    /// The latest comfort noise packet and its parameters, until audio resumes.
    background: Option<(Number, NoiseParams)>,
    /// The latest audio packet and its end timestamp.
    sound: Option<(Number, u32)>,
    /// Arrival of the latest packet other than comfort noise.
    heard_at: Option<Instant>,
}

impl DtxTracker {
    /// Records a packet. False if it should be dropped: it is empty during a pause, or was reordered across the start
    /// or end of one.
    pub(super) fn observe(&mut self, packet: &Packet<'_>, content: PacketContent, now: Instant) -> bool {
        let number = (packet.ssrc, packet.sequence);
        match content {
            PacketContent::Key => {
                // An event carries its start timestamp, so it does not predict the next audio timestamp.
                self.sound = None;
                self.heard_at = Some(now);
            }
            PacketContent::Background => {
                if self.sound.is_some_and(|(last, _)| is_before(number, last)) {
                    return false;
                }
                self.are_known = true;
                self.background = Some((number, NoiseParams::parse(packet.payload)));
                self.heard_at = None;
            }
            // An empty packet is only a NAT keep-alive (RFC 6263 §4.1).
            PacketContent::Sound(0) => {
                // It uses a sequence number, so without this the next audio packet would look like loss instead of DTX.
                if let Some((last, _)) = &mut self.sound {
                    *last = number;
                }
                return self.present(now).is_none();
            }
            PacketContent::Sound(samples) => {
                if self.background.is_some_and(|(last, _)| is_before(number, last)) {
                    return false;
                }
                self.are_known |= self.leaps_to(packet);
                let end = packet.timestamp.wrapping_add(samples as u32);
                self.sound = Some((number, end));
                self.background = None;
                self.heard_at = Some(now);
            }
        }
        true
    }

    /// Called on renegotiation, so that the gap of a hold is not mistaken for DTX.
    pub(super) fn on_renegotiation(&mut self) {
        self.sound = None;
    }

    /// The next packet begins a new stream.
    pub(super) fn restart(&mut self) {
        (self.sound, self.background) = (None, None);
    }

    /// True if the timestamp jumps at this packet without any loss.
    fn leaps_to(&self, packet: &Packet<'_>) -> bool {
        self.sound.is_some_and(|((source, number), end)| {
            let follows = (source, number.wrapping_add(1)) == (packet.ssrc, packet.sequence);
            follows && packet.timestamp.wrapping_sub(end) as i32 >= LEAP_MIN
        })
    }

    /// The noise parameters, while the far end is paused.
    fn present(&self, now: Instant) -> Option<NoiseParams> {
        let is_quiet = |at| now.saturating_duration_since(at) >= STOPPED_AFTER;
        match (self.background, self.heard_at) {
            (Some((_, background)), at) if at.is_none_or(is_quiet) => Some(background),
            (None, Some(at)) if self.are_known && is_quiet(at) => Some(NoiseParams::default()),
            _ => None,
        }
    }
}

impl Leg {
    /// The noise parameters while the far end is paused. Also feeds comfort noise to mixes and recordings.
    pub(crate) fn poll_dtx(&mut self, now: Instant) -> Option<NoiseParams> {
        self.media.filter(|media| media.receive && !media.fax)?;
        let background = self.pauses.present(now)?;
        if let Some(jitter) = &mut self.jitter {
            jitter.fill_comfort_noise(background, now);
        }
        for track in &mut self.tracks {
            track.writer.fill_comfort_noise(background, now);
        }
        Some(background)
    }

    /// Starts or stops comfort noise on this leg in place of the audio of `from`.
    pub(crate) fn set_comfort_noise(&mut self, from: &Self, background: Option<NoiseParams>) {
        let speaks_opus = |media: &LegMedia| media.codec == Codec::Opus;
        let have_opus = [&self.media, &from.media].map(|media| media.as_ref().is_some_and(speaks_opus));
        // Opus to Opus is relayed unchanged, and Opus endpoints generate their own comfort noise.
        self.hear_background(background.filter(|_| have_opus != [true, true]));
    }

    pub(crate) fn on_unbridge(&mut self) {
        (self.noise, self.ringback) = (None, None);
    }

    fn hear_background(&mut self, background: Option<NoiseParams>) {
        match (&mut self.noise, background) {
            (Some(noise), Some(background)) => noise.set_params(background),
            (noise, background) => *noise = background.map(NoiseGenerator::new),
        }
    }

    /// Updates comfort noise for a packet relayed to this leg. True if noise replaces the packet.
    pub(super) fn replace_with_noise(&mut self, received: &ReceivedPacket<'_>) -> bool {
        if let ReceivedPacket::Pause(packet) = received {
            self.hear_background(Some(NoiseParams::parse(packet.payload)));
            return true;
        }
        self.noise = None;
        false
    }

    /// Emits `AudioMissing` once. A far end that stops without sending comfort noise may be dead, even if it has used
    /// DTX before.
    pub(super) fn check_rtp_timeout(&mut self, now: Instant, sink: &mut LegEventSink) {
        let is_expected = !self.missing && self.fax_since.is_none();
        let Some(at) = self.received_at.filter(|_| is_expected) else {
            return;
        };
        let patience = match self.pauses.background {
            Some(_) => limits::PAUSE_MAX,
            None => limits::AUDIO_MISSING_AFTER,
        };
        let quiet = now.saturating_duration_since(at);
        if quiet >= patience {
            self.missing = true;
            sink.emit(Event::AudioMissing {
                leg: self.key,
                for_ms: u64::try_from(quiet.as_millis()).unwrap_or(u64::MAX),
                packets_received: self.figures.packets_received,
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A far end with no network delay.
    struct FarEnd {
        pauses: DtxTracker,
        start: Instant,
    }

    impl FarEnd {
        fn new() -> Self {
            Self { pauses: DtxTracker::default(), start: Instant::now() }
        }

        fn at(&self, ms: u32) -> Instant {
            self.start + Duration::from_millis(ms.into())
        }

        /// Delivers a packet and returns whether it is accepted.
        fn sends(&mut self, ms: u32, sequence: u16, content: PacketContent) -> bool {
            let packet =
                Packet { marker: false, payload_type: 0, sequence, timestamp: ms * 8, ssrc: 1, payload: &[50] };
            let now = self.at(ms);
            self.pauses.observe(&packet, content, now)
        }

        fn is_silent(&self, ms: u32) -> bool {
            self.pauses.present(self.at(ms)).is_some()
        }
    }

    const SOUND: PacketContent = PacketContent::Sound(160);

    #[test]
    fn a_pause_that_is_described_lasts_until_there_is_sound() {
        let mut far = FarEnd::new();
        assert!(far.sends(0, 1, SOUND) && !far.is_silent(1_000));
        assert!(far.sends(20, 2, PacketContent::Background) && far.is_silent(20));
        assert!(far.is_silent(60_000));
        let named = NoiseParams::parse(&[50]);
        assert_eq!(far.pauses.present(far.at(60_000)), Some(named));
        // DTMF does not end the pause, but suspends the noise.
        assert!(far.sends(70_000, 3, PacketContent::Key) && !far.is_silent(70_020));
        assert!(far.is_silent(70_100));
        assert!(far.sends(71_000, 4, SOUND) && !far.is_silent(71_000));
    }

    #[test]
    fn packets_that_were_overtaken_neither_end_nor_begin_a_pause() {
        let mut far = FarEnd::new();
        far.sends(0, 65_534, SOUND);
        far.sends(40, 0, PacketContent::Background);
        assert!(!far.sends(45, 65_535, SOUND) && far.is_silent(45));
        far.sends(1_000, 2, SOUND);
        assert!(!far.sends(1_005, 1, PacketContent::Background));
        assert!(!far.is_silent(1_010));
    }

    #[test]
    fn empty_packets_do_not_end_a_pause() {
        let mut far = FarEnd::new();
        far.sends(0, 1, SOUND);
        assert!(far.sends(500, 2, PacketContent::Sound(0)), "DTX not yet detected");
        far.sends(1_000, 3, SOUND);
        assert!(far.is_silent(1_500), "DTX was detected");
        assert!(!far.sends(1_500, 4, PacketContent::Sound(0)) && far.is_silent(1_500));
    }

    #[test]
    fn a_phone_that_stops_without_a_word_is_known_from_then_on() {
        let mut far = FarEnd::new();
        far.sends(0, 1, SOUND);
        assert!(!far.is_silent(500), "could be packet loss");
        far.sends(1_000, 2, SOUND);
        assert!(!far.is_silent(1_060) && far.is_silent(1_080));
        let mut far = FarEnd::new();
        far.sends(0, 1, SOUND);
        far.pauses.on_renegotiation();
        far.sends(1_000, 2, SOUND);
        assert!(!far.is_silent(2_000), "the gap was a hold");
        // Timestamps also jump after packet loss and after DTMF.
        for (number, content) in [(3, SOUND), (2, PacketContent::Key)] {
            let mut far = FarEnd::new();
            far.sends(0, 1, content);
            far.sends(1_000, number, SOUND);
            assert!(!far.is_silent(2_000), "{content:?}");
        }
    }
}
