//! Audio codecs.

use serde::{Deserialize, Serialize};

use crate::named_enum;

named_enum! {
    /// The codecs of the exchange. G.711 and G.722 have 8,000 bytes a second, and count time in as many
    /// steps (RFC 3551). The encoding names are those of RFC 3551 and RFC 7587.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
    pub enum Codec {
        /// G.711 with µ-law, 8,000 samples a second.
        Pcmu = "PCMU",
        /// G.711 with A-law, 8,000 samples a second.
        Pcma = "PCMA",
        /// G.722 at 64 kbit/s, 16,000 samples a second.
        G722 = "G722",
        /// Opus (RFC 6716, RFC 7587), up to 48,000 samples a second, in packets of any size.
        Opus = "opus",
    }
}

impl Codec {
    /// The codecs of a trunk for which the site names none.
    pub const UNNAMED: [Self; 3] = [Self::Pcmu, Self::Pcma, Self::G722];
    /// The two of G.711, which every phone has; the one we prefer first.
    pub const G711: [Self; 2] = [Self::Pcmu, Self::Pcma];

    /// True if it has sound above 4 kHz.
    pub const fn is_wideband(self) -> bool {
        matches!(self, Self::G722 | Self::Opus)
    }

    /// True if sound passes between the two without being decoded and encoded again: both are the
    /// same, or both are G.711.
    pub const fn is_relay_compatible(self, other: Self) -> bool {
        matches!(
            (self, other),
            (Self::Pcmu | Self::Pcma, Self::Pcmu | Self::Pcma) | (Self::G722, Self::G722) | (Self::Opus, Self::Opus)
        )
    }

    /// Steps a second of its RTP timestamps. That of G.722 is half of its samples, by a mistake that
    /// has to stay (RFC 3551 §4.5.2).
    pub const fn clock_rate(self) -> u32 {
        match self {
            Self::Pcmu | Self::Pcma | Self::G722 => 8_000,
            Self::Opus => 48_000,
        }
    }

    /// The payload type that we offer: the static one (RFC 3551 table 4) or, for Opus, one of those
    /// that are free for each session.
    pub const fn payload_type(self) -> u8 {
        match self {
            Self::Pcmu => 0,
            Self::Pcma => 8,
            Self::G722 => 9,
            Self::Opus => 107,
        }
    }

    pub const fn from_static_payload_type(payload_type: u8) -> Option<Self> {
        match payload_type {
            0 => Some(Self::Pcmu),
            8 => Some(Self::Pcma),
            9 => Some(Self::G722),
            _ => None,
        }
    }
}
