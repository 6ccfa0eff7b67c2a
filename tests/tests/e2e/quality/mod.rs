//! Quality management.

mod reviews;
mod transcripts;
