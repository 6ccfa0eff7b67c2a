//! Integration tests of the media engine. They run in parallel, so each has its own RTP port range.

mod admission;
mod audio_quality;
mod comfort_noise;
mod common;
mod dtmf_fallback;
mod dtmf_tones;
mod fax;
mod file_formats;
mod g722_endpoints;
mod impaired;
mod keepalive;
mod kernel_relay;
mod lifecycle;
mod mixing;
mod opus_endpoints;
mod playback;
mod recording;
mod relay;
mod restarts;
#[path = "../../examples/replay/rig.rs"]
mod rig;
mod sequence;
mod srtp;
