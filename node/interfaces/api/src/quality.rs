//! Audio quality: MOS, packet loss, jitter and one-way audio.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::LegId;

/// Audio quality of a call.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
#[schema(as = CallSound)]
pub struct CallAudioQuality {
    /// MOS from 1 to 4.4, estimated with the E-model (ITU-T G.107); `null` if unknown. For an active call, the
    /// lowest of the last few seconds; for an ended call, the lowest average.
    pub mos: Option<f64>,
    /// Parties sending no audio when it is expected. In a CDR, those that never sent any.
    #[serde(rename = "no_sound_from")]
    pub no_audio_from: Vec<String>,
    /// Parties whose phones report receiving no audio.
    #[serde(rename = "no_sound_to")]
    pub no_audio_to: Vec<String>,
    /// Statistics per leg and measured direction.
    pub quality: Vec<Quality>,
}

/// Cumulative audio quality of a leg in one direction.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct Quality {
    /// The leg.
    pub leg: LegId,
    /// `from` the party to the PBX, or `to` the party, as its phone reports it (RTCP).
    #[serde(rename = "way")]
    pub direction: String,
    /// The party: extension, agent or number.
    pub party: String,
    /// Average MOS.
    pub mos: Option<f64>,
    /// Lowest MOS in a five-second interval.
    pub mos_worst: Option<f64>,
    /// Packets lost, in thousandths.
    pub loss_permille: Option<u64>,
    /// Highest packet loss in a five-second interval.
    pub loss_worst_permille: Option<u64>,
    /// Average jitter.
    pub jitter_ms: Option<u64>,
    /// The highest jitter.
    pub jitter_worst_ms: Option<u64>,
    /// Average round-trip time; `null` if the phone does not report it.
    pub round_trip_ms: Option<u64>,
    /// Maximum round-trip time.
    pub round_trip_worst_ms: Option<u64>,
    /// Time without expected audio from the party; `null` if none.
    pub silent_ms: Option<u64>,
}
