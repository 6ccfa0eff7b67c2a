//! Operations for call transcripts and generated summaries.

use serde::Deserialize;
use utoipa::IntoParams;

use crate::*;

operations! {
    /// Searches the transcripts of production calls, newest first.
    transcript_search(): GET "/v1/transcripts" query(TranscriptQuery) -> TranscriptPage,
        "transcript search" [Queues, Client, No], Standard, errors [400, 503],
        ui [Key("recording"), Item("/v1/recordings/{recording}"), Fields("began_at queue agents state keywords")];
    /// Returns the transcript of a recording or call.
    transcript_show(id): GET "/v1/recordings/{id}/transcript" -> Transcript,
        "transcript show" [Queues, Client, No], Standard, errors [404, 503];
    /// Queues a recording for transcription. The result replaces an existing transcript.
    transcript_request(id): POST "/v1/recordings/{id}/transcript" -> _,
        "transcript request" [Internal, No, No], Standard, errors [404, 409, 503];
    /// Returns the generated summary of a call or conversation.
    summary_show(id): GET "/v1/summaries/{id}" -> ContactSummary,
        "summary show" [Queues, Client, Own], Standard, errors [404];
    /// Corrects a summary, which is then never regenerated. An agent must have handled the contact.
    summary_correct(id): PUT "/v1/summaries/{id}" body(SummaryCorrection) -> ContactSummary,
        "summary correct" [Queues, No, Own], Standard, errors [400, 404];
}

/// Search parameters.
#[derive(Debug, Deserialize, IntoParams)]
pub struct TranscriptQuery {
    /// Words and quoted phrases that must all occur. A trailing `*` matches any word ending.
    pub q: Option<String>,
    /// Search only what the `customer` or the `agent` said.
    pub speaker: Option<String>,
    /// Filter by the name of a keyword rule.
    pub keyword: Option<String>,
    /// Filter by state: `pending`, `done` or `failed`.
    pub state: Option<String>,
    /// Filter by queue.
    pub queue: Option<String>,
    /// Filter by agent.
    pub agent: Option<String>,
    /// Started at or after this time.
    pub from: Option<String>,
    /// Started before this time.
    pub to: Option<String>,
    /// Maximum results. Default 100, maximum 1,000.
    pub last: Option<usize>,
    /// The `cursor` of the previous page.
    pub before: Option<String>,
}
