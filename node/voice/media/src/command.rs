//! Commands from the engine to a worker. Commands for one leg execute in order.

use std::cell::Cell;
use std::os::unix::net::UnixDatagram;
use std::sync::Arc;

use crossbeam_channel::Sender;
use strowger_types::srtp::Rollover;

use crate::amd::AmdPhase;
use crate::clip::Clip;
use crate::event::LegStats;
use crate::jitter::JitterBuffer;
use crate::leg::Leg;
use crate::mix::Mix;
use crate::srtp::SrtpSession;
use crate::stream::Duplex;
use crate::track::Track;
use crate::types::{Digit, LegKey, LegMedia, PlayToken, Repeat, Ringback};
use crate::webrtc::WebRtcParams;

pub(crate) enum Command {
    /// Take over a new leg, or one that another worker released.
    Adopt(Box<Leg>),
    /// Release the leg, so that it can move to its bridge peer's worker.
    Release(LegKey, Sender<Box<Leg>>),
    Configure(LegKey, LegMedia),
    /// Set or clear the SRTP session.
    SetSrtp(LegKey, Option<Box<SrtpSession>>),
    /// Restore the far end's SRTP rollover counters from before the leg moved to this node.
    RestoreRollovers(LegKey, Vec<Rollover>),
    /// The far end is a WebRTC browser.
    SetWebRtc(LegKey, Box<WebRtcParams>),
    /// Both legs must be on this worker.
    Bridge(LegKey, LegKey),
    /// Remove the leg's bridge in both directions, and its mix.
    Unbridge(LegKey),
    /// Replace the leg's current audio source with a mix.
    Mix(LegKey, Mix),
    /// Buffer the leg's audio for mixes.
    BufferAudio(LegKey, Box<JitterBuffer>),
    Record(LegKey, Box<Track>),
    Play(LegKey, Playback),
    Stop(LegKey),
    Modem(LegKey, Arc<UnixDatagram>),
    Stream(LegKey, Option<Box<Duplex>>),
    Ringback(LegKey, Ringback),
    SendDigit(LegKey, Digit, u32),
    /// Set whether the far end may dial in-call feature codes.
    FeatureCodes(LegKey, bool),
    Amd(LegKey, AmdPhase),
    Close(LegKey),
    Stats(LegKey, Sender<LegStats>),
}

pub(crate) struct Playback {
    pub(crate) clip: Arc<Clip>,
    pub(crate) repeat: Repeat,
    /// End after this many samples, even in the middle of a repetition.
    pub(crate) samples_max: Option<u64>,
    pub(crate) token: PlayToken,
}

thread_local! {
    static IS_BATCHING: Cell<bool> = const { Cell::new(false) };
}

/// Runs `work` without waking a worker for each bridge or recording command that it sends, since every wake-up preempts
/// the calling thread. The commands still take effect before the worker's next packet. Call
/// [`crate::Engine::wake_workers`] after the last batch.
pub fn batch_commands<T>(work: impl FnOnce() -> T) -> T {
    struct Restore(bool);
    impl Drop for Restore {
        fn drop(&mut self) {
            IS_BATCHING.set(self.0);
        }
    }
    let _restore = Restore(IS_BATCHING.replace(true));
    work()
}

impl Command {
    /// True if this command can be queued without waking a worker that already has legs. The delay is inaudible: a
    /// worker drains its commands before it reads or sends a packet, and at least once per housekeeping pass. A new
    /// leg's audio always starts with a command that does wake the worker. Commands are not deferred while the kernel
    /// relays packets for the worker.
    pub(crate) fn is_deferrable(&self) -> bool {
        match self {
            Self::Adopt(_)
            | Self::Configure(..)
            | Self::SetSrtp(..)
            | Self::RestoreRollovers(..)
            | Self::FeatureCodes(..)
            | Self::Ringback(..)
            | Self::Stop(_)
            | Self::Close(_) => true,
            Self::Bridge(..) | Self::Record(..) => IS_BATCHING.get(),
            Self::Release(..)
            | Self::SetWebRtc(..)
            | Self::Unbridge(_)
            | Self::Mix(..)
            | Self::BufferAudio(..)
            | Self::Amd(..)
            | Self::Play(..)
            | Self::Modem(..)
            | Self::Stream(..)
            | Self::SendDigit(..)
            | Self::Stats(..) => false,
        }
    }
}
