//! The media of a leg: SDP negotiation, policies, prompts and quality monitoring.

pub mod allowed_hosts;
pub mod failure_tone;
pub mod media_policy;
pub mod no_audio_alarm;
pub mod overload;
pub mod playback;
pub mod quality;
pub mod rtp_timeout;
pub mod session;
pub mod srtp_policy;
