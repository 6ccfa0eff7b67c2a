//! Commands from the engine to a worker. Commands for one leg are carried out in order.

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
    /// Give the leg away, so that it can join the worker of the leg it is bridged to.
    Release(LegKey, Sender<Box<Leg>>),
    Configure(LegKey, LegMedia),
    /// Encrypt from now on with these keys, or not at all.
    Protect(LegKey, Option<Box<SrtpSession>>),
    /// How far the encrypted streams of a far end had counted before the leg came here.
    Recall(LegKey, Vec<Rollover>),
    /// The far end is a browser.
    Browser(LegKey, Box<WebRtcParams>),
    /// Both legs are with this worker.
    Bridge(LegKey, LegKey),
    /// End the bridge of a leg, both ways, and the mix it receives.
    Unbridge(LegKey),
    /// Send a mix to the leg instead of what it received.
    Mix(LegKey, Mix),
    /// Keep the audio of a leg for mixes.
    KeepAudio(LegKey, Box<JitterBuffer>),
    Record(LegKey, Box<Track>),
    Play(LegKey, Playback),
    Stop(LegKey),
    Modem(LegKey, Arc<UnixDatagram>),
    Stream(LegKey, Option<Box<Duplex>>),
    Ringback(LegKey, Ringback),
    SendDigit(LegKey, Digit, u32),
    /// Says whether the far end may dial codes of the exchange during a talk.
    HoldCodes(LegKey, bool),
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

/// Runs `work` without waking a worker for each bridge and recording that it starts: every wake-up preempts the caller.
/// They still apply to the next packet. Call [`crate::Engine::wake_workers`] after the last batch.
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
    /// True if nobody hears the difference when a worker that has legs is not woken for this command. It looks for
    /// commands before it reads or sends a packet, and at least once in each slow round. The sound of a new leg
    /// begins with a command that wakes it. This does not hold while the kernel sends packets for the worker.
    pub(crate) fn is_deferrable(&self) -> bool {
        match self {
            Self::Adopt(_)
            | Self::Configure(..)
            | Self::Protect(..)
            | Self::Recall(..)
            | Self::HoldCodes(..)
            | Self::Ringback(..)
            | Self::Stop(_)
            | Self::Close(_) => true,
            Self::Bridge(..) | Self::Record(..) => IS_BATCHING.get(),
            Self::Release(..)
            | Self::Browser(..)
            | Self::Unbridge(_)
            | Self::Mix(..)
            | Self::KeepAudio(..)
            | Self::Amd(..)
            | Self::Play(..)
            | Self::Modem(..)
            | Self::Stream(..)
            | Self::SendDigit(..)
            | Self::Stats(..) => false,
        }
    }
}
