//! Transcripts: the rules that `apply` runs.

pub(crate) mod jobs;
