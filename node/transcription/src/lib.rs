//! Speech-to-text for call recordings, through OpenAI-compatible endpoints.

mod endpoint;
mod job;
mod limits;
mod vad;
mod worker;

pub use self::worker::run;
