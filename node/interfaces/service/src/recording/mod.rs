//! Access to call recordings.

pub mod links;
pub mod playback_audit;
