//! Integration tests of the media engine. They run in parallel, so each has its own RTP port range.

mod admission;
mod common;
mod dtmf_fallback;
mod fax;
mod files;
mod impaired;
mod kernel_relay;
mod keepalive;
mod lifecycle;
mod mixing;
mod opus_endpoints;
mod comfort_noise;
mod playback;
mod recording;
mod relay;
mod restarts;
#[path = "../../examples/replay/rig.rs"]
mod rig;
mod sequence;
mod audio_quality;
mod srtp;
mod dtmf_tones;
mod g722_endpoints;
