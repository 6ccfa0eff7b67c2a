//! Pauses of a far end that sends nothing while nobody speaks there. Some phones describe at the beginning how
//! the background sounds (RFC 3389), others just stop. Comfort noise fills these pauses: for the phone that is
//! connected with the far end, for mixes and for recordings.
//!
//! A phone that has never stopped by itself gets no noise put in the place of its sound: then packets are late
//! or lost, and the listener's phone knows best what to do about that.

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

/// Payload types of comfort noise. Phones need not agree on it. The second one is that of a draft, which some
/// gateways still use (RFC 3551 §6).
const COMFORT_NOISE: [u8; 2] = [13, 19];

/// A far end that is known to make pauses makes one when nothing has come from it for so long.
const STOPPED_AFTER: Duration = Duration::from_millis(80);
/// In a pause the timestamps leap over this many samples at least (100 ms), and no packet is missing.
const LEAP_MIN: i32 = 800;
/// Packets that were sent before another one may come behind it, if they have one of so many numbers before it.
const OVERTAKEN: i16 = 100;

/// The content of a packet, as far as pauses are concerned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PacketContent {
    /// So many samples of sound.
    Sound(usize),
    Key,
    /// The background of the pause that begins.
    Background,
}

impl PacketContent {
    /// The content of a packet that has sound in this codec, or else a key if it is an event; `None` if nobody
    /// has agreed on its payload type.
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

/// The source and the number of a packet.
type Number = (u32, u16);

/// True if a packet was sent a little before another one.
fn is_before((source, number): Number, (other, later): Number) -> bool {
    let step = number.wrapping_sub(later) as i16;
    source == other && (-OVERTAKEN..0).contains(&step)
}

#[derive(Debug, Default)]
pub(super) struct DtxTracker {
    /// It has made some before.
    are_known: bool,
    /// The background that was described last, and the packet with it, until there is sound again.
    background: Option<(Number, NoiseParams)>,
    /// The last packet with sound, and the timestamp behind it.
    sound: Option<(Number, u32)>,
    /// When a packet came last that was no background.
    heard_at: Option<Instant>,
}

impl DtxTracker {
    /// Takes note of a packet. False for one that is of no use: it is empty, or the pause to which it belongs is
    /// over, or has begun by now.
    pub(super) fn observe(&mut self, packet: &Packet<'_>, content: PacketContent, now: Instant) -> bool {
        let number = (packet.ssrc, packet.sequence);
        match content {
            PacketContent::Key => {
                // Its timestamp is that of its beginning, so it says nothing about the sound behind it.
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
            // It only keeps the way through a router open (RFC 6263 §4.1).
            PacketContent::Sound(0) => {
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

    /// Offer and answer were made anew. A phone that was on hold until now has sent nothing for that reason, and
    /// makes no pauses by itself.
    pub(super) fn on_renegotiation(&mut self) {
        self.sound = None;
    }

    /// The next packet begins a new stream.
    pub(super) fn restart(&mut self) {
        (self.sound, self.background) = (None, None);
    }

    /// True if nothing was sent for a while before this packet.
    fn leaps_to(&self, packet: &Packet<'_>) -> bool {
        self.sound.is_some_and(|((source, number), end)| {
            let follows = (source, number.wrapping_add(1)) == (packet.ssrc, packet.sequence);
            follows && packet.timestamp.wrapping_sub(end) as i32 >= LEAP_MIN
        })
    }

    /// The background, while nobody speaks.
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
    /// The background at the far end, while nobody speaks there. Mixes and recordings get its noise from here.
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

    /// The far end that the phone of this leg hears makes a pause with this background, or none.
    pub(crate) fn set_comfort_noise(&mut self, from: &Self, background: Option<NoiseParams>) {
        let speaks_opus = |media: &LegMedia| media.codec == Codec::Opus;
        let have_opus = [&self.media, &from.media].map(|media| media.as_ref().is_some_and(speaks_opus));
        // Between two of them the sound is not touched, and phones with Opus make the noise themselves.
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

    /// Takes note of a packet that is relayed to this leg's phone. True if noise takes its place.
    pub(super) fn replace_with_noise(&mut self, received: &ReceivedPacket<'_>) -> bool {
        if let ReceivedPacket::Pause(packet) = received {
            self.hear_background(Some(NoiseParams::parse(packet.payload)));
            return true;
        }
        self.noise = None;
        false
    }

    /// Reports once that nothing comes from the phone. One that has stopped without a word may be dead, also if it
    /// has made pauses before.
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

    /// A far end whose packets come as they are sent.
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

        /// A packet with this number comes. Returns whether it is of use.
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
        // A key is no speech, and no noise is to disturb it.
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
        assert!(far.sends(500, 2, PacketContent::Sound(0)), "nothing is known yet");
        far.sends(1_000, 3, SOUND);
        assert!(far.is_silent(1_500), "it has paused before");
        assert!(!far.sends(1_500, 4, PacketContent::Sound(0)) && far.is_silent(1_500));
    }

    #[test]
    fn a_phone_that_stops_without_a_word_is_known_from_then_on() {
        let mut far = FarEnd::new();
        far.sends(0, 1, SOUND);
        assert!(!far.is_silent(500), "its packets may be lost");
        far.sends(1_000, 2, SOUND);
        assert!(!far.is_silent(1_060) && far.is_silent(1_080));
        let mut far = FarEnd::new();
        far.sends(0, 1, SOUND);
        far.pauses.on_renegotiation();
        far.sends(1_000, 2, SOUND);
        assert!(!far.is_silent(2_000), "it was on hold");
        // Behind a loss and behind a key the timestamps leap as well.
        for (number, content) in [(3, SOUND), (2, PacketContent::Key)] {
            let mut far = FarEnd::new();
            far.sends(0, 1, content);
            far.sends(1_000, number, SOUND);
            assert!(!far.is_silent(2_000), "{content:?}");
        }
    }
}
