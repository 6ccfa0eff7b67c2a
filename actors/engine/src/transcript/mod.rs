//! Transcripts: the rules that `apply` runs.

mod jobs;
