//! Codecs, encryption and the RTP relay.

pub(crate) mod g722;
mod kernel_relay;
pub(crate) mod mixed_audio;
mod quality;
mod rtp_sources;
mod srtp;
