//! Operations for call recordings.

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::*;

operations! {
    /// Lists recordings, newest first.
    recording_list(): GET "/v1/recordings" query(RecordingQuery) -> [Recording],
        "recording list" [Queues, Client, Own], Standard, errors [400],
        ui [Fields("began_at from to length_ms agents queue held")];
    /// Returns a recording with its duration, gaps and replica count.
    recording_show(id): GET "/v1/recordings/{id}" -> Recording,
        "recording show" [Queues, Client, Own], Standard, errors [404];
    /// Downloads a recording as stereo audio: the customer on one channel, all other parties on the other. Gaps are
    /// marked.
    recording_export(id): GET "/v1/recordings/{id}/sound" query(AudioQuery) -> ("audio/wav"),
        "recording export" [Queues, Client, No], Standard, errors [404, 503];
    /// Creates a browser playback link that is valid for one hour and needs no token.
    recording_link(id): POST "/v1/recordings/{id}/link" -> RecordingLink,
        "recording link" [Queues, No, No], Standard, errors [404, 503], ui [Secret("path")];
    /// Calls a phone and plays a recording. DTMF 4 rewinds and 6 skips ahead by ten seconds.
    recording_play(id): POST "/v1/recordings/{id}/play" body(PlaybackTarget) -> _,
        "recording play" [Queues, No, No], Standard, errors [404, 409, 503];
    /// Sets a recording's score and comment, which are visible to the recorded agents.
    recording_mark(id): PUT "/v1/recordings/{id}/review" body(RecordingReviewRequest) -> _,
        "recording mark" [Queues, No, No], Standard, errors [404, 409, 503];
    /// Places or releases a legal hold, which exempts a recording from the retention period.
    recording_hold(id): PUT "/v1/recordings/{id}/hold" body(LegalHoldRequest) -> _,
        "recording hold, release" [No, No, No], Standard, errors [404, 503], ui [Destructive];
    /// Deletes a recording. Its audio is purged within ten minutes.
    recording_remove(id): DELETE "/v1/recordings/{id}" -> _,
        "recording remove" [No, No, No], Standard, errors [404, 409, 503];
}

/// Recording filters.
#[derive(Debug, Deserialize, IntoParams)]
pub struct RecordingQuery {
    /// Number of most recent recordings. Default 100, maximum 1,000.
    pub last: Option<usize>,
    /// Only recordings before this cursor.
    pub before: Option<String>,
    /// Filter by queue name or name prefix.
    pub queue: Option<String>,
    /// Filter by agent id or name, or a prefix of either.
    pub agent: Option<String>,
    /// Started at or after this time: RFC 3339, a local date or time, `today` or `yesterday`.
    pub from: Option<String>,
    /// Started before this time.
    pub to: Option<String>,
    /// Calling or called number, in any format.
    pub number: Option<String>,
}

/// Audio file format.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Format {
    /// WAV, seekable.
    #[default]
    Wav,
    /// Ogg Opus, a fifth of the size.
    Opus,
}

/// Download parameters.
#[derive(Debug, Deserialize, IntoParams)]
pub struct AudioQuery {
    /// Defaults to WAV.
    #[serde(default)]
    pub format: Format,
}

/// The phone to play a recording on.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = PlayAt)]
pub struct PlaybackTarget {
    /// Extension number.
    pub at: String,
}
