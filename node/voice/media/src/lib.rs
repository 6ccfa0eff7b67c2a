//! The RTP engine: relays, mixes, plays, transcodes G.711, G.722 and Opus, receives and sends DTMF. Fax
//! passes through unchanged, to another leg or to the modem.
//!
//! Signalling sends commands to it ([`Engine`]) and receives events from it ([`EventReceiver`]).
//! Between the two run dedicated worker threads, which own the sockets and the whole state of
//! their legs. An RTP packet never crosses a lock, queue or thread that signalling touches. The
//! engine knows nothing of SIP, calls or tenants: a leg is a key, two ports and what was agreed
//! for them.
//!
//! | Module | Content |
//! |---|---|
//! | [`types`], [`event`], [`error`], [`limits`] | values that callers exchange with the engine |
//! | [`engine`] | commands, the directory of legs, starting and stopping |
//! | [`clip`], [`tone`] | sound that can be played |
//! | `decode`, `resample`, [`wav`] | decoding and writing audio files |
//! | [`ogg_opus`] | files with Opus, read and written |
//! | [`amd`] | answering-machine detection |
//! | [`fax`] | the fax modem, which runs as a child process, and its documents |
//! | [`stream`] | audio for voice bots and listen-only streams |
//! | `load` | CPU load and admission control |
//! | `ports` | port pools per local address |
//! | `sequence` | where the sequence numbers of a new outgoing stream start |
//! | `worker`, `schedule` | the loop of a thread, and the 5 ms grid for our own frames |
//! | `leg` | all state of a leg: `pin`, `receive`, `outgoing`, `dtmf`, `key_tone`, `player`, `rtcp` |
//! | `received` | a packet on its way from one leg to others |
//! | `mix`, `ring`, `jitter` | several far ends at once: their sum, the sound of each, its delay |
//! | `reorder`, `concealment` | packet reordering and loss concealment |
//! | `track`, `transit` | placement of recorded audio by RTP timestamp |
//! | `noise` | comfort noise, heard while nobody speaks at a far end |
//! | [`recorder`] | the sound of legs on two channels, in passages of 1.4 seconds |
//! | `rtp`, `clock`, `continuity` | wire format of packets, their timestamps, and stream restarts |
//! | [`srtp`] | encryption of packets |
//! | [`webrtc`] | browsers as far ends: the way to them, and their keys |
//! | `coder` | their sound: `g711`, `g722`, `opus`, and `half_band` between the first two |
//! | `kernel` | the kernel relays the ordinary packets of talks, also for a moment after this process has died |
//! | `socket` | system calls; with `ebpf::system` and `ring::zeroed` and the modem's FFI the only unsafe code |
//! | [`simulated`] | engine and recorder on the time of a test |
//!
//! RFC 3550 (RTP, RTCP), RFC 3551 (payload types), RFC 4733 (telephone events), RFC 4961
//! (symmetric RTP), RFC 3389 (comfort noise), RFC 3711 and RFC 7714 (SRTP), RFC 7587 (Opus), ITU-T G.711,
//! G.722 and T.38 (fax); for browsers RFC 8445 (ICE) and RFC 5764 (DTLS-SRTP).

pub mod amd;
pub mod clip;
mod clock;
mod coder;
mod command;
mod concealment;
mod continuity;
mod decode;
mod dtmf;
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
#[cfg(test)]
mod many_keys;
mod mix;
mod noise;
pub mod ogg_opus;
mod opus;
mod outgoing;
mod player;
mod ports;
mod receive;
mod received;
pub mod recorder;
mod reorder;
mod resample;
mod ring;
mod rtcp;
mod rtp;
mod schedule;
pub mod sequence;
pub mod simulated;
mod socket;
pub mod srtp;
pub mod stream;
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
pub use recorder::{ChunkReceiver, PASSAGE_BYTES, Recorder, RecordingChunk, RecordingKey};
pub use simulated::SimulatedEngine;
pub use strowger_types::srtp::{MasterKey, Rollover, SrtpKeys, Suite};
pub use tone::Tone;
pub use tone_zone::ToneZone;
pub use types::{
    AllowedHosts, Codec, Digit, DtmfTransport, EngineConfig, LegKey, LegMedia, NewLeg, OpenLeg, PlayToken,
    PortPriority, Repeat, Ringback,
};

pub use self::webrtc::WebRtcParams;
