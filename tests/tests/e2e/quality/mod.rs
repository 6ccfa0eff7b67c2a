//! Quality management.

mod reviews;
mod summaries;
mod transcripts;
