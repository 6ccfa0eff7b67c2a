//! State transitions for transcripts.

mod jobs;
mod summaries;
