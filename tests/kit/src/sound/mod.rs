//! Audio sources and codecs for simulated phones.

pub mod coder;
pub mod voice;
