//! How calls sound: scores, loss, jitter, and parties who are not heard.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// How a call sounds, or sounded.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct CallSound {
    /// Mean opinion score from 1 to 4.4, as the E-model estimates it (ITU-T G.107); `null` if not known.
    /// Of a live call, the lowest of the last seconds; of one that has ended, the lowest average.
    pub mos: Option<f64>,
    /// Parties from whom no sound comes, though another one is to hear them. In a record: none ever came.
    pub no_sound_from: Vec<String>,
    /// Parties that hear nothing, as their phones report it.
    pub no_sound_to: Vec<String>,
    /// Figures of each leg, for each direction that was measured.
    pub quality: Vec<Quality>,
}

/// The sound of a leg in one direction, up to now or to its end.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct Quality {
    /// The leg.
    pub leg: String,
    /// `from` the party to the exchange, or `to` the party, as its phone reports it (RTCP).
    pub way: String,
    /// The party: extension, agent or number.
    pub party: String,
    /// Mean opinion score, on average.
    pub mos: Option<f64>,
    /// The lowest score of five seconds.
    pub mos_worst: Option<f64>,
    /// Packets lost, in thousandths.
    pub loss_permille: Option<u64>,
    /// The highest loss of five seconds.
    pub loss_worst_permille: Option<u64>,
    /// Jitter, on average.
    pub jitter_ms: Option<u64>,
    /// The highest jitter.
    pub jitter_worst_ms: Option<u64>,
    /// Time to the phone and back, on average; `null` if the phone reports nothing.
    pub round_trip_ms: Option<u64>,
    /// The longest time to the phone and back.
    pub round_trip_worst_ms: Option<u64>,
    /// How long nothing came from the party though another one was to hear it; `null` if that never
    /// happened.
    pub silent_ms: Option<u64>,
}
