//! Splits a clip into frames: once, looped seamlessly, or for a limited time.

use crate::codec::Encoder;
use crate::command::Playback;
use crate::types::{PlayToken, Repeat};

pub(crate) struct Player {
    playback: Playback,
    position: usize,
    remaining: Option<u64>,
}

impl Player {
    pub(crate) fn new(playback: Playback) -> Self {
        let remaining = playback.samples_max;
        Self { playback, position: 0, remaining }
    }

    pub(crate) fn token(&self) -> PlayToken {
        self.playback.token
    }

    /// Fills a frame, padding the last one with silence. Returns the number of clip samples (0 means nothing to send)
    /// and whether more follow.
    pub(crate) fn fill(&mut self, encoder: &mut Encoder, frame: &mut [u8]) -> (usize, bool) {
        let mut filled = 0;
        while filled < frame.len() && self.has_more() {
            let end = self.remaining.map_or(frame.len(), |remaining| {
                let remaining = usize::try_from(remaining).unwrap_or(usize::MAX);
                filled.saturating_add(remaining).min(frame.len())
            });
            let Some(buffer) = frame.get_mut(filled..end) else {
                break;
            };
            let count = self.playback.clip.write_frame(encoder, self.position, buffer);
            filled += count;
            self.position += count;
            let consumed = u64::try_from(count).unwrap_or(u64::MAX);
            self.remaining = self.remaining.map(|remaining| remaining.saturating_sub(consumed));
        }
        if filled > 0 {
            encoder.fill_silence(frame.get_mut(filled..).unwrap_or_default());
        }
        (filled, self.has_more())
    }

    /// True if anything is left to play. A looped clip returns to its start.
    fn has_more(&mut self) -> bool {
        let length = self.playback.clip.len();
        if self.remaining == Some(0) || length == 0 {
            return false;
        }
        if self.position >= length && self.playback.repeat == Repeat::Loop {
            self.position = 0;
        }
        self.position < length
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clip::Clip;
    use crate::g711::{self, Law};
    use crate::types::Codec;
    use std::sync::Arc;

    fn player(samples: i16, repeat: Repeat, samples_max: Option<u64>) -> Player {
        let clip = Arc::new(Clip::from_pcm((0..samples).map(|n| n * 100).collect()));
        Player::new(Playback { clip, repeat, samples_max, token: PlayToken(1) })
    }

    #[test]
    fn last_frame_is_padded_with_silence() {
        let mut player = player(250, Repeat::Once, None);
        let mut encoder = Encoder::new(Codec::Pcma);
        let mut frame = [0; 160];
        assert_eq!(player.fill(&mut encoder, &mut frame), (160, true));
        assert_eq!(player.fill(&mut encoder, &mut frame), (90, false));
        assert_eq!(frame[90..], [0xd5; 70]);
        assert_eq!(player.fill(&mut encoder, &mut frame), (0, false));
    }

    #[test]
    fn frame_aligned_clip_ends_on_its_last_frame() {
        let mut player = player(320, Repeat::Once, None);
        let mut encoder = Encoder::new(Codec::Pcmu);
        let mut frame = [0; 160];
        assert_eq!(player.fill(&mut encoder, &mut frame), (160, true));
        assert_eq!(player.fill(&mut encoder, &mut frame), (160, false));
    }

    #[test]
    fn loop_is_gapless_with_and_without_cached_encoding() {
        for encoded in [true, false] {
            let mut player = player(100, Repeat::Loop, None);
            if encoded {
                player.playback.clip.encoded(Law::Mu);
            }
            let mut encoder = Encoder::new(Codec::Pcmu);
            let mut received = Vec::new();
            for _ in 0..5 {
                let mut frame = [0; 160];
                assert_eq!(player.fill(&mut encoder, &mut frame), (160, true));
                received.extend_from_slice(&frame);
            }
            let expected: Vec<u8> = (0..800).map(|n| g711::encode(Law::Mu, (n % 100) * 100)).collect();
            assert_eq!(received, expected);
        }
    }

    #[test]
    fn limit_ends_a_loop_and_empty_clip_plays_nothing() {
        let mut limited = player(100, Repeat::Loop, Some(240));
        let mut encoder = Encoder::new(Codec::Pcmu);
        let mut frame = [0; 160];
        assert_eq!(limited.fill(&mut encoder, &mut frame), (160, true));
        assert_eq!(limited.fill(&mut encoder, &mut frame), (80, false));
        assert_eq!(player(0, Repeat::Loop, None).fill(&mut encoder, &mut frame), (0, false));
    }
}
