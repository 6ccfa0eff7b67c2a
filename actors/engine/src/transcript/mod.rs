//! State transitions for transcripts.

mod jobs;
