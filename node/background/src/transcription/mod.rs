//! Speech-to-text for call recordings, through OpenAI-compatible endpoints.

mod endpoint;
mod job;
mod limits;
mod queue;
mod vad;

pub use self::queue::run;
