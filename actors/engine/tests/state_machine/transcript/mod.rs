//! Transcripts.

mod jobs;
