//! The sound of simulated phones: what they say, and how they encode it.

pub mod coder;
pub mod voice;
