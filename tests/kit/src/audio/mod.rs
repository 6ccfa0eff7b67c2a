//! Audio sources and codecs for simulated phones.

pub mod codec;
pub mod source;
