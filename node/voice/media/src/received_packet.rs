//! Packets that a leg has accepted, as passed to their consumers.

use std::time::{Duration, Instant};

use crate::codec::{self, Decoder};
use crate::limits;
use crate::rtp::Packet;
use crate::types::Codec;

/// Nominal duration of a packet without audio, in samples.
const NOMINAL_SAMPLES: usize = 160;

/// When and in what order a packet arrived.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Arrival {
    pub(crate) at: Instant,
    /// When it would have arrived without jitter.
    pub(crate) sent: Instant,
    /// Changes whenever the sender restarts.
    pub(crate) stream: u32,
    /// Its sequence number minus the highest before it: 1 in order, more after a gap.
    pub(crate) step: i32,
}

impl Arrival {
    /// True if the packet was sent before `time`. The tolerance of one tick makes a packet that is read in the same
    /// worker round as a command count as sent after that command.
    pub(crate) fn was_sent_before(&self, time: Option<Instant>) -> bool {
        time.is_some_and(|time| self.sent + limits::TICK < time)
    }
}

/// A copy of a packet that has to wait for an earlier one.
#[derive(Debug)]
pub(crate) struct OwnedPacket {
    header: ReceivedPacket<'static>,
    payload: Vec<u8>,
}

impl OwnedPacket {
    pub(crate) fn new(received: &ReceivedPacket<'_>) -> Self {
        Self {
            header: received.with_payload(&[]),
            payload: received.packet().map_or_else(Vec::new, |packet| packet.payload.to_vec()),
        }
    }

    pub(crate) fn as_received(&self) -> ReceivedPacket<'_> {
        self.header.with_payload(&self.payload)
    }
}

/// A packet to be relayed. Its timestamp uses the engine's 8 kHz clock.
#[derive(Debug, Clone, Copy)]
pub(crate) enum ReceivedPacket<'a> {
    Audio(Codec, Packet<'a>),
    /// A lost Opus packet. It has the lost packet's sequence number and timestamp, and the next packet's payload for
    /// FEC recovery.
    Lost(Packet<'a>),
    /// Audio that contains an in-band digit.
    Tone(Codec, Packet<'a>),
    /// Audio to replace with silence, because a digit is sent as an event or withheld.
    Muted(Codec, Packet<'a>),
    /// A comfort noise packet (RFC 3389), which starts a pause.
    ComfortNoise(Packet<'a>),
    /// A telephone event, with the clock rate of its duration.
    Event(u32, Packet<'a>),
    /// A UDPTL fax datagram.
    Fax(&'a [u8]),
}

impl<'a> ReceivedPacket<'a> {
    pub(crate) fn packet(&self) -> Option<&Packet<'a>> {
        match self {
            Self::Audio(_, packet)
            | Self::Lost(packet)
            | Self::Tone(_, packet)
            | Self::Muted(_, packet)
            | Self::ComfortNoise(packet)
            | Self::Event(_, packet) => Some(packet),
            Self::Fax(_) => None,
        }
    }

    pub(crate) fn sample_count(&self) -> usize {
        match self {
            Self::Audio(codec, packet) | Self::Tone(codec, packet) | Self::Muted(codec, packet) => {
                codec::sample_count(*codec, packet.payload)
            }
            Self::Lost(packet) => codec::sample_count(Codec::Opus, packet.payload),
            Self::ComfortNoise(_) | Self::Event(..) => NOMINAL_SAMPLES,
            Self::Fax(_) => 0,
        }
    }

    /// Decodes its audio, with silence in place of DTMF. `None` if it has no audio.
    pub(crate) fn decode(&self, decoder: &mut Decoder, audio: &mut Vec<i16>) -> Option<&Packet<'a>> {
        match self {
            Self::Audio(codec, packet) => decoder.decode(*codec, packet.payload, audio),
            Self::Tone(codec, packet) | Self::Muted(codec, packet) => {
                // The output is discarded, but G.722 and Opus need every packet to keep their state.
                decoder.decode(*codec, packet.payload, audio);
                audio.fill(0);
            }
            Self::Lost(packet) => decoder.decode_fec(packet.payload, audio),
            Self::ComfortNoise(_) | Self::Event(..) | Self::Fax(_) => return None,
        }
        self.packet().filter(|_| !audio.is_empty())
    }

    pub(crate) fn is_dtmf(&self) -> bool {
        matches!(self, Self::Tone(..) | Self::Muted(..) | Self::Event(..))
    }

    pub(crate) fn is_fax(&self) -> bool {
        matches!(self, Self::Fax(_))
    }

    /// True if it has been queued too long to relay. Fax datagrams are never stale.
    pub(crate) fn is_stale(&self, age: Duration) -> bool {
        age > limits::AUDIO_AGE_MAX && !self.is_fax()
    }

    /// The preceding packet, as recovered from this one's Opus FEC.
    pub(crate) fn fec_packet(&self) -> Option<Self> {
        let Self::Audio(Codec::Opus, packet) = self else {
            return None;
        };
        let samples = u32::try_from(self.sample_count()).ok()?;
        Some(Self::Lost(Packet {
            sequence: packet.sequence.wrapping_sub(1),
            timestamp: packet.timestamp.wrapping_sub(samples),
            ..*packet
        }))
    }

    fn with_payload<'b>(&self, payload: &'b [u8]) -> ReceivedPacket<'b> {
        let copy = |packet: &Packet<'_>| Packet { payload, ..*packet };
        match self {
            Self::Audio(codec, packet) => ReceivedPacket::Audio(*codec, copy(packet)),
            Self::Lost(packet) => ReceivedPacket::Lost(copy(packet)),
            Self::Tone(codec, packet) => ReceivedPacket::Tone(*codec, copy(packet)),
            Self::Muted(codec, packet) => ReceivedPacket::Muted(*codec, copy(packet)),
            Self::ComfortNoise(packet) => ReceivedPacket::ComfortNoise(copy(packet)),
            Self::Event(rate, packet) => ReceivedPacket::Event(*rate, copy(packet)),
            Self::Fax(_) => ReceivedPacket::Fax(payload),
        }
    }
}
