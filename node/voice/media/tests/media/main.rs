//! Integration tests of the media engine. They run in parallel, so each has its own RTP port range.

mod admission;
mod common;
mod dtmf_fallback;
mod fax;
mod files;
mod impaired;
mod in_kernel;
mod keepalive;
mod lifecycle;
mod mixing;
mod opus_phones;
mod pauses;
mod playing;
mod recording;
mod relay;
mod restarts;
#[path = "../../examples/replay/rig.rs"]
mod rig;
mod sequence;
mod sound;
mod srtp;
mod tones;
mod wide;
