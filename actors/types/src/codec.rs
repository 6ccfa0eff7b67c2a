//! Audio codecs.

use serde::{Deserialize, Serialize};

/// The codecs of the exchange. G.711 and G.722 have 8,000 bytes a second, and count time in as many
/// steps (RFC 3551).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Codec {
    /// G.711 with µ-law, 8,000 samples a second.
    Pcmu,
    /// G.711 with A-law, 8,000 samples a second.
    Pcma,
    /// G.722 at 64 kbit/s, 16,000 samples a second.
    G722,
    /// Opus (RFC 6716, RFC 7587), up to 48,000 samples a second, in packets of any size.
    Opus,
}

impl Codec {
    /// Every codec.
    pub const ALL: [Self; 4] = [Self::Pcmu, Self::Pcma, Self::G722, Self::Opus];
    /// The codecs of a trunk for which the site names none.
    pub const UNNAMED: [Self; 3] = [Self::Pcmu, Self::Pcma, Self::G722];
    /// The two of G.711, which every phone has; the one we prefer first.
    pub const G711: [Self; 2] = [Self::Pcmu, Self::Pcma];

    /// The encoding name (RFC 3551, RFC 7587).
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Pcmu => "PCMU",
            Self::Pcma => "PCMA",
            Self::G722 => "G722",
            Self::Opus => "opus",
        }
    }

    /// True if it has sound above 4 kHz.
    pub const fn is_wideband(self) -> bool {
        matches!(self, Self::G722 | Self::Opus)
    }

    /// True if sound passes between the two without being decoded and encoded again: both are the
    /// same, or both are G.711.
    pub const fn is_relay_compatible(self, other: Self) -> bool {
        matches!(
            (self, other),
            (Self::Pcmu | Self::Pcma, Self::Pcmu | Self::Pcma)
                | (Self::G722, Self::G722)
                | (Self::Opus, Self::Opus)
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

    /// The codec of a static payload type.
    pub const fn from_static_payload_type(payload_type: u8) -> Option<Self> {
        match payload_type {
            0 => Some(Self::Pcmu),
            8 => Some(Self::Pcma),
            9 => Some(Self::G722),
            _ => None,
        }
    }
}
