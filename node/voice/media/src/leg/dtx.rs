//! Handles silence suppression (DTX) by a far end. Some phones first send a comfort noise packet (RFC 3389); others
//! just stop sending. Generated comfort noise fills these pauses for the bridged peer, mixes and recordings.
//!
//! No noise is inserted for a far end that has never used DTX. A gap in its stream means late or lost packets, which
//! are best concealed by the receiving phone.

use std::time::{Duration, Instant};

use super::Leg;
use crate::codec;
use crate::event::Event;
use crate::limits;
use crate::noise::{NoiseGenerator, NoiseParams};
use crate::received_packet::ReceivedPacket;
use crate::rtp::Packet;
use crate::types::{Codec, LegMedia};
use crate::worker::LegEventSink;

/// Comfort noise payload types, accepted without negotiation. The second is from a draft that some gateways still
/// follow (RFC 3551 §6).
const COMFORT_NOISE: [u8; 2] = [13, 19];

/// A far end known to use DTX counts as paused after this long without a packet.
const STOPPED_AFTER: Duration = Duration::from_millis(80);
/// A timestamp jump of at least this many samples (100 ms) without packet loss indicates DTX.
const JUMP_MIN: i32 = 800;
/// A packet up to this many sequence numbers behind counts as reordered.
const REORDER_WINDOW: i16 = 100;

/// A packet's content, for DTX tracking.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PacketContent {
    /// Audio with this many samples.
    Audio(usize),
    Dtmf,
    /// A comfort noise packet, which starts a pause.
    ComfortNoise,
}

impl PacketContent {
    /// Classifies a packet; `None` if its payload type was not negotiated.
    pub(super) fn classify(packet: &Packet<'_>, codec: Option<Codec>, is_event: bool) -> Option<Self> {
        match codec {
            Some(codec) => Some(Self::Audio(codec::sample_count(codec, packet.payload))),
            None if is_event => Some(Self::Dtmf),
            None => {
                let is_noise = COMFORT_NOISE.contains(&packet.payload_type);
                is_noise.then_some(Self::ComfortNoise)
            }
        }
    }
}

/// SSRC and sequence number.
type PacketId = (u32, u16);

/// True if the first packet was sent shortly before the second.
fn is_before((ssrc, sequence): PacketId, (other_ssrc, later): PacketId) -> bool {
    let step = sequence.wrapping_sub(later) as i16;
    ssrc == other_ssrc && (-REORDER_WINDOW..0).contains(&step)
}

#[derive(Debug, Default)]
pub(super) struct DtxTracker {
    /// The far end has suppressed silence before.
    uses_dtx: bool,
    /// The latest comfort noise packet and its parameters, until audio resumes.
    comfort_noise: Option<(PacketId, NoiseParams)>,
    /// The latest audio packet and its end timestamp.
    last_audio: Option<(PacketId, u32)>,
    /// Arrival of the latest packet other than comfort noise.
    last_packet_at: Option<Instant>,
}

impl DtxTracker {
    /// Records a packet. False if it should be dropped: it is empty during a pause, or was reordered across the start
    /// or end of one.
    pub(super) fn observe(&mut self, packet: &Packet<'_>, content: PacketContent, now: Instant) -> bool {
        let id = (packet.ssrc, packet.sequence);
        match content {
            PacketContent::Dtmf => {
                // An event carries its start timestamp, so it does not predict the next audio timestamp.
                self.last_audio = None;
                self.last_packet_at = Some(now);
            }
            PacketContent::ComfortNoise => {
                if self.last_audio.is_some_and(|(last, _)| is_before(id, last)) {
                    return false;
                }
                self.uses_dtx = true;
                self.comfort_noise = Some((id, NoiseParams::parse(packet.payload)));
                self.last_packet_at = None;
            }
            // An empty packet is only a NAT keep-alive (RFC 6263 §4.1).
            PacketContent::Audio(0) => {
                // It uses a sequence number, so without this the next audio packet would look like loss instead of DTX.
                if let Some((last, _)) = &mut self.last_audio {
                    *last = id;
                }
                return self.current_noise(now).is_none();
            }
            PacketContent::Audio(samples) => {
                if self.comfort_noise.is_some_and(|(last, _)| is_before(id, last)) {
                    return false;
                }
                self.uses_dtx |= self.is_timestamp_jump(packet);
                let end = packet.timestamp.wrapping_add(samples as u32);
                self.last_audio = Some((id, end));
                self.comfort_noise = None;
                self.last_packet_at = Some(now);
            }
        }
        true
    }

    /// Called on renegotiation, so that the gap of a hold is not mistaken for DTX.
    pub(super) fn on_renegotiation(&mut self) {
        self.last_audio = None;
    }

    /// The next packet begins a new stream.
    pub(super) fn restart(&mut self) {
        (self.last_audio, self.comfort_noise) = (None, None);
    }

    /// True if the timestamp jumps at this packet without any loss.
    fn is_timestamp_jump(&self, packet: &Packet<'_>) -> bool {
        self.last_audio.is_some_and(|((ssrc, sequence), end)| {
            let is_consecutive = (ssrc, sequence.wrapping_add(1)) == (packet.ssrc, packet.sequence);
            is_consecutive && packet.timestamp.wrapping_sub(end) as i32 >= JUMP_MIN
        })
    }

    /// The noise parameters, while the far end is paused.
    fn current_noise(&self, now: Instant) -> Option<NoiseParams> {
        let is_quiet = |at| now.saturating_duration_since(at) >= STOPPED_AFTER;
        match (self.comfort_noise, self.last_packet_at) {
            (Some((_, params)), at) if at.is_none_or(is_quiet) => Some(params),
            (None, Some(at)) if self.uses_dtx && is_quiet(at) => Some(NoiseParams::default()),
            _ => None,
        }
    }
}

impl Leg {
    /// The noise parameters while the far end is paused. Also feeds comfort noise to mixes and recordings.
    pub(crate) fn poll_dtx(&mut self, now: Instant) -> Option<NoiseParams> {
        self.media.filter(|media| media.receive && !media.fax)?;
        let params = self.dtx.current_noise(now)?;
        if let Some(jitter) = &mut self.jitter {
            jitter.fill_comfort_noise(params, now);
        }
        for track in &mut self.tracks {
            track.writer.fill_comfort_noise(params, now);
        }
        Some(params)
    }

    /// Starts or stops comfort noise on this leg in place of the audio of `from`.
    pub(crate) fn set_comfort_noise(&mut self, from: &Self, params: Option<NoiseParams>) {
        let is_opus = |media: &LegMedia| media.codec == Codec::Opus;
        let have_opus = [&self.media, &from.media].map(|media| media.as_ref().is_some_and(is_opus));
        // Opus to Opus is relayed unchanged, and Opus endpoints generate their own comfort noise.
        self.update_noise(params.filter(|_| have_opus != [true, true]));
    }

    pub(crate) fn on_unbridge(&mut self) {
        (self.noise, self.ringback) = (None, None);
    }

    fn update_noise(&mut self, params: Option<NoiseParams>) {
        match (&mut self.noise, params) {
            (Some(noise), Some(params)) => noise.set_params(params),
            (noise, params) => *noise = params.map(NoiseGenerator::new),
        }
    }

    /// Updates comfort noise for a packet relayed to this leg. True if noise replaces the packet.
    pub(super) fn replace_with_noise(&mut self, received: &ReceivedPacket<'_>) -> bool {
        if let ReceivedPacket::ComfortNoise(packet) = received {
            self.update_noise(Some(NoiseParams::parse(packet.payload)));
            return true;
        }
        self.noise = None;
        false
    }

    /// Emits `AudioMissing` once. A far end that stops without sending comfort noise may be dead, even if it has used
    /// DTX before.
    pub(super) fn check_rtp_timeout(&mut self, now: Instant, sink: &mut LegEventSink) {
        let is_expected = !self.audio_missing && self.fax_since.is_none();
        let Some(at) = self.received_at.filter(|_| is_expected) else {
            return;
        };
        let timeout = match self.dtx.comfort_noise {
            Some(_) => limits::DTX_PAUSE_MAX,
            None => limits::AUDIO_MISSING_AFTER,
        };
        let idle = now.saturating_duration_since(at);
        if idle >= timeout {
            self.audio_missing = true;
            sink.emit(Event::AudioMissing {
                leg: self.key,
                for_ms: u64::try_from(idle.as_millis()).unwrap_or(u64::MAX),
                packets_received: self.stats.packets_received,
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A far end with no network delay.
    struct FarEnd {
        dtx: DtxTracker,
        start: Instant,
    }

    impl FarEnd {
        fn new() -> Self {
            Self { dtx: DtxTracker::default(), start: Instant::now() }
        }

        fn at(&self, ms: u32) -> Instant {
            self.start + Duration::from_millis(ms.into())
        }

        /// Delivers a packet and returns whether it is accepted.
        fn send(&mut self, ms: u32, sequence: u16, content: PacketContent) -> bool {
            let packet =
                Packet { marker: false, payload_type: 0, sequence, timestamp: ms * 8, ssrc: 1, payload: &[50] };
            let now = self.at(ms);
            self.dtx.observe(&packet, content, now)
        }

        fn is_silent(&self, ms: u32) -> bool {
            self.dtx.current_noise(self.at(ms)).is_some()
        }
    }

    const AUDIO: PacketContent = PacketContent::Audio(160);

    #[test]
    fn comfort_noise_pause_lasts_until_audio_resumes() {
        let mut far_end = FarEnd::new();
        assert!(far_end.send(0, 1, AUDIO) && !far_end.is_silent(1_000));
        assert!(far_end.send(20, 2, PacketContent::ComfortNoise) && far_end.is_silent(20));
        assert!(far_end.is_silent(60_000));
        let params = NoiseParams::parse(&[50]);
        assert_eq!(far_end.dtx.current_noise(far_end.at(60_000)), Some(params));
        // DTMF does not end the pause, but suspends the noise.
        assert!(far_end.send(70_000, 3, PacketContent::Dtmf) && !far_end.is_silent(70_020));
        assert!(far_end.is_silent(70_100));
        assert!(far_end.send(71_000, 4, AUDIO) && !far_end.is_silent(71_000));
    }

    #[test]
    fn reordered_packets_neither_end_nor_start_a_pause() {
        let mut far_end = FarEnd::new();
        far_end.send(0, 65_534, AUDIO);
        far_end.send(40, 0, PacketContent::ComfortNoise);
        assert!(!far_end.send(45, 65_535, AUDIO) && far_end.is_silent(45));
        far_end.send(1_000, 2, AUDIO);
        assert!(!far_end.send(1_005, 1, PacketContent::ComfortNoise));
        assert!(!far_end.is_silent(1_010));
    }

    #[test]
    fn empty_packets_do_not_end_a_pause() {
        let mut far_end = FarEnd::new();
        far_end.send(0, 1, AUDIO);
        assert!(far_end.send(500, 2, PacketContent::Audio(0)), "DTX not yet detected");
        far_end.send(1_000, 3, AUDIO);
        assert!(far_end.is_silent(1_500), "DTX was detected");
        assert!(!far_end.send(1_500, 4, PacketContent::Audio(0)) && far_end.is_silent(1_500));
    }

    #[test]
    fn dtx_without_comfort_noise_is_detected_from_timestamps() {
        let mut far_end = FarEnd::new();
        far_end.send(0, 1, AUDIO);
        assert!(!far_end.is_silent(500), "could be packet loss");
        far_end.send(1_000, 2, AUDIO);
        assert!(!far_end.is_silent(1_060) && far_end.is_silent(1_080));
        let mut far_end = FarEnd::new();
        far_end.send(0, 1, AUDIO);
        far_end.dtx.on_renegotiation();
        far_end.send(1_000, 2, AUDIO);
        assert!(!far_end.is_silent(2_000), "the gap was a hold");
        // Timestamps also jump after packet loss and after DTMF.
        for (sequence, content) in [(3, AUDIO), (2, PacketContent::Dtmf)] {
            let mut far_end = FarEnd::new();
            far_end.send(0, 1, content);
            far_end.send(1_000, sequence, AUDIO);
            assert!(!far_end.is_silent(2_000), "{content:?}");
        }
    }
}
