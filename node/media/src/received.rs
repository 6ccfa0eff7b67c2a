//! Packets that a leg has accepted, on their way to other legs.

use std::time::Duration;

use crate::coder;
use crate::limits;
use crate::rtp::Packet;
use crate::types::Codec;

/// Samples that a packet without sound stands for.
const NO_SOUND: usize = 160;

/// A packet to be relayed. Its timestamp is in the engine's steps.
#[derive(Debug, Clone, Copy)]
pub(crate) enum ReceivedPacket<'a> {
    Audio(Codec, Packet<'a>),
    /// A packet of Opus that was lost. It has its place, and the payload of the one behind it.
    Lost(Packet<'a>),
    /// Audio in which a key sounds.
    Tone(Codec, Packet<'a>),
    /// Audio while a key is pressed that comes as an event.
    Muted(Codec, Packet<'a>),
    /// Nobody speaks at the far end from now on. The payload describes the background there.
    Pause(Packet<'a>),
    /// A key, with the clock rate of its length.
    Event(u32, Packet<'a>),
    /// A datagram of fax, which is no RTP.
    Fax(&'a [u8]),
}

impl<'a> ReceivedPacket<'a> {
    /// The packet of RTP; `None` for fax.
    pub(crate) fn packet(&self) -> Option<&Packet<'a>> {
        match self {
            Self::Audio(_, packet)
            | Self::Lost(packet)
            | Self::Tone(_, packet)
            | Self::Muted(_, packet)
            | Self::Pause(packet)
            | Self::Event(_, packet) => Some(packet),
            Self::Fax(_) => None,
        }
    }

    /// Samples of its sound.
    pub(crate) fn sample_count(&self) -> usize {
        match self {
            Self::Audio(codec, packet) | Self::Tone(codec, packet) | Self::Muted(codec, packet) => {
                coder::sample_count(*codec, packet.payload)
            }
            Self::Lost(packet) => coder::sample_count(Codec::Opus, packet.payload),
            Self::Pause(_) | Self::Event(..) => NO_SOUND,
            Self::Fax(_) => 0,
        }
    }

    pub(crate) fn is_fax(&self) -> bool {
        matches!(self, Self::Fax(_))
    }

    /// True if it has waited too long for this worker to be relayed. Fax is of use also when it is late.
    pub(crate) fn is_stale(&self, age: Duration) -> bool {
        age > limits::AUDIO_AGE_MAX && !self.is_fax()
    }

    /// The packet before this one, if that was lost and this one repeats its sound.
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
}
