//! Plays a recording to a leg. It is fetched in short chunks, each while the previous one plays, so that a long
//! recording starts quickly and uses little memory.
//!
//! Invariants: no further chunk is fetched once the leg's audio has changed; if no node has the audio, it is reported
//! as missing, not as played.

use std::sync::Arc;
use std::time::Duration;

use strowger_actors::ports::{AudioMissing, LegEvent};
use strowger_audio::recording::assembly::RATE;
use strowger_media::{Clip, PlayToken, Repeat};
use strowger_model::ids::{LegId, RecordingId};
use strowger_supervisor::task;
use tokio::sync::oneshot;

use super::{LegEntry, NodeLegs, report_event};
use crate::audio::playback::{self, leg_key};

impl NodeLegs {
    /// Plays a recording from an offset in milliseconds. The audio may have to be fetched from other nodes.
    pub(super) fn replay(&self, play: (LegId, PlayToken), from: (RecordingId, u64)) {
        let this = self.clone();
        task::spawn(async move { this.play_chunks(play, from).await });
    }

    async fn play_chunks(&self, (leg, mut token): (LegId, PlayToken), (id, from_ms): (RecordingId, u64)) {
        let shared = &self.shared;
        let catalog = shared.catalog.clone();
        let layout = catalog.open(id).await.unwrap_or_default();
        if layout.chunks.is_empty() {
            if shared.legs.finish_play(leg, token).is_some() {
                let row = catalog.row(id);
                let missing = AudioMissing {
                    recording: id,
                    is_lost: row.is_some_and(|row| shared.state.read().has_lost_audio(&row)),
                };
                report_event(shared, leg, LegEvent::AudioMissing(missing));
            }
            return;
        }
        let offset = from_ms.saturating_mul(RATE / 1_000).min(layout.samples);
        let mut range = layout.playback_range(offset);
        let mut previous: Option<oneshot::Receiver<PlayToken>> = None;
        loop {
            let pcm = layout.mono_audio(&catalog, id, &range).await;
            if let Some(previous) = previous.take() {
                let Ok(next) = previous.await else {
                    // The playback has been superseded.
                    return;
                };
                token = next;
            }
            let clip = Arc::new(Clip::from_pcm(pcm));
            let length = Duration::from_millis(clip.duration_ms());
            let is_last = range.end >= layout.samples;
            let (continuation, ended) = oneshot::channel();
            let start = |entry: &mut LegEntry| {
                // The token is checked and the chunk started under one lock, so that a stale chunk cannot replace newer
                // audio.
                let engine = &shared.engine;
                let started = entry.is_playing(token) && engine.play(leg_key(leg), clip, Repeat::Once, token).is_ok();
                if started && !is_last {
                    entry.replay_next = Some(continuation);
                }
                started
            };
            if shared.legs.with_entry(leg, start) != Some(true) {
                if let Some((call, audio)) = shared.legs.finish_play(leg, token) {
                    playback::report_played(shared, call, leg, audio);
                }
                return;
            }
            self.arm_play_timeout(leg, token, length);
            if is_last {
                return;
            }
            range = layout.playback_range(range.end);
            previous = Some(ended);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::IpAddr;

    use strowger_model::call::reconcile::Audio;
    use strowger_model::ids::CallId;
    use tokio::sync::oneshot::error::TryRecvError;

    use super::super::{FarEnd, LegTable, Offer};
    use super::*;

    #[test]
    fn replay_continues_until_superseded() {
        let legs = LegTable::default();
        let (leg, call) = (LegId(1), CallId(2));
        let address = IpAddr::from([127, 0, 0, 1]);
        let offer = (Offer::default(), None);
        legs.insert_incoming(leg, call, address, FarEnd::UNKNOWN, offer);
        let replay = |skips: u32| Audio::Replay(RecordingId(3), 0, skips);
        let start_play = |skips: u32| {
            let token = legs.begin_play(leg, replay(skips)).expect("the leg exists");
            let (continuation, ended) = oneshot::channel();
            legs.with_entry(leg, |entry| entry.replay_next = Some(continuation));
            (token, ended)
        };
        let (first, mut ended) = start_play(0);
        assert_eq!(legs.finish_play(leg, first), None, "the next chunk follows");
        let last = ended.try_recv().expect("the task is notified");
        assert_eq!(legs.finish_play(leg, first), None, "a token completes only once");
        assert_eq!(legs.finish_play(leg, last), Some((call, replay(0))));

        let (superseded, mut ended) = start_play(1);
        assert_eq!(ended.try_recv(), Err(TryRecvError::Empty));
        let (_, mut other) = start_play(2);
        assert_eq!(ended.try_recv(), Err(TryRecvError::Closed));
        assert_eq!(legs.finish_play(leg, superseded), None);
        assert_eq!(other.try_recv(), Err(TryRecvError::Empty));
    }
}
