//! The RTP engine: relaying, mixing, playback, transcoding (G.711, G.722, Opus) and DTMF. Fax passes through unchanged,
//! to another leg or to the modem.
//!
//! Signalling sends commands through [`Engine`] and receives events from [`EventReceiver`]. Dedicated worker threads
//! own the sockets and all state of their legs, so an RTP packet never crosses a lock, queue or thread shared with
//! signalling. The engine is unaware of SIP, calls and tenants: a leg is a key, two ports and the negotiated media
//! parameters.
//!
//! | Module | Content |
//! |---|---|
//! | [`types`], [`event`], [`error`], [`limits`] | public API types |
//! | [`engine`] | commands, leg directory, startup and shutdown |
//! | [`clip`], [`tone`] | playable audio |
//! | `decode`, `resample`, [`wav`] | decoding and writing audio files |
//! | [`ogg_opus`] | Ogg Opus reader and writer |
//! | [`amd`] | answering-machine detection |
//! | [`fax`] | the fax modem (a child process) and document conversion |
//! | [`stream`] | audio for voice bots and listen-only streams |
//! | `load` | CPU load and admission control |
//! | `ports` | port pools per local address |
//! | `sequence` | initial sequence numbers of outgoing streams |
//! | `worker`, `timer_wheel` | the worker loop, and the 5 ms grid for generated frames |
//! | `leg` | per-leg state: `latching`, `reception_stats`, `outgoing`, `dtmf`, `inband_dtmf`, `player`, `rtcp` |
//! | `received_packet` | a received packet being forwarded to other legs |
//! | `mix`, `ring`, `jitter` | mixer, per-leg audio rings and jitter buffer |
//! | `reorder`, `concealment` | packet reordering and loss concealment |
//! | `track`, `transit` | placement of recorded audio by RTP timestamp |
//! | `noise` | comfort noise during silence suppression |
//! | [`recorder`] | two-channel recording, in 1.4-second chunks |
//! | `rtp`, `rtp_clock`, `continuity` | wire format, timestamps and stream restarts |
//! | [`srtp`] | packet encryption |
//! | [`webrtc`] | ICE and DTLS for browsers |
//! | `codec` | `g711`, `g722`, `opus`, and the `half_band` resampler for G.722 |
//! | `ebpf` | in-kernel RTP relay, which briefly survives a process crash |
//! | `socket` | system calls; the only unsafe code besides `ebpf::system`, `ring::zeroed` and the modem's FFI |
//! | [`simulated`] | engine and recorder on virtual time |
//!
//! RFC 3550 (RTP, RTCP), RFC 3551 (payload types), RFC 4733 (telephone events), RFC 4961 (symmetric RTP), RFC 3389
//! (comfort noise), RFC 3711 and RFC 7714 (SRTP), RFC 7587 (Opus), ITU-T G.711, G.722 and T.38 (fax); for browsers RFC
//! 8445 (ICE) and RFC 5764 (DTLS-SRTP).

pub mod amd;
pub mod clip;
mod codec;
mod command;
mod concealment;
mod continuity;
mod decode;
mod dtmf;
#[cfg(test)]
mod dtmf_loss_tests;
mod ebpf;
pub mod engine;
pub mod error;
pub mod event;
pub mod fax;
mod g711;
mod g722;
mod half_band;
mod inband_dtmf;
mod jitter;
mod latching;
mod leg;
pub mod limits;
mod load;
mod mix;
mod noise;
pub mod ogg_opus;
mod opus;
mod outgoing;
mod player;
mod ports;
mod received_packet;
mod reception_stats;
pub mod recorder;
mod reorder;
mod resample;
mod ring;
mod rtcp;
mod rtp;
mod rtp_clock;
pub mod sequence;
pub mod simulated;
mod socket;
pub mod srtp;
pub mod stream;
mod timer_wheel;
pub mod tone;
mod tone_zone;
mod track;
mod transit;
pub mod types;
pub mod wav;
pub mod webrtc;
mod worker;

pub use clip::Clip;
pub use command::batch_commands;
pub use decode::ClipError;
pub use engine::Engine;
pub use error::{MediaError, OpenError, StartError};
pub use event::{Event, EventReceiver, LegStats, MediaTotals, TimedOut};
pub use g711::Law;
pub use load::MediaWorkload;
pub use ogg_opus::{OpusReader, OpusWriter};
pub use recorder::{CHUNK_BYTES, ChunkReceiver, Recorder, RecordingChunk, RecordingKey};
pub use simulated::SimulatedEngine;
pub use strowger_types::srtp::{MasterKey, Rollover, SrtpKeys, Suite};
pub use tone::Tone;
pub use tone_zone::ToneZone;
pub use types::{
    AllowedHosts, Codec, Digit, DtmfTransport, EngineConfig, LegKey, LegMedia, NewLeg, OpenLeg, PlayToken,
    PortPriority, Repeat, Ringback,
};

pub use self::webrtc::WebRtcParams;
