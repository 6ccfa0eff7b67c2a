//! Plays local ringback to the bridged peer while a far end rings without early media (RFC 3960 §3.2).

use std::time::Instant;

use super::Leg;
use crate::command::Playback;
use crate::g711::{self, Law};
use crate::g722;
use crate::limits;
use crate::player::Player;
use crate::types::{Codec, PlayToken, Repeat, Ringback};

/// Audio that peaks below this (−54 dBov) is an idle channel.
const AUDIBLE_PEAK: u16 = 64;

#[derive(Debug)]
pub(super) struct RingbackState {
    mode: Ringback,
    /// The far end has sent audible audio, so its silence is a pause in a tone or announcement.
    was_audible: bool,
    /// When ringback begins unless early media arrives.
    deadline: Instant,
}

impl RingbackState {
    /// Records a packet. One without a codec is comfort noise or DTMF.
    pub(super) fn observe(&mut self, codec: Option<Codec>, payload: &[u8], now: Instant) {
        let is_audible = |codec: Codec| match Law::from_codec(codec) {
            Some(law) => payload.iter().any(|byte| g711::decode(law, *byte).unsigned_abs() >= AUDIBLE_PEAK),
            // No decoder state is kept: a new G.722 decoder adapts to a signal within milliseconds, and decodes silence
            // as silence.
            None if codec == Codec::G722 => {
                let mut decoder = g722::Decoder::new();
                payload
                    .iter()
                    .flat_map(|byte| decoder.decode(*byte))
                    .any(|sample| sample.unsigned_abs() >= AUDIBLE_PEAK)
            }
            None => !payload.is_empty(),
        };
        self.was_audible = self.was_audible || codec.is_some_and(is_audible);
        if self.was_audible {
            self.deadline = now + codec.map_or(limits::EARLY_MEDIA_PAUSE, |_| limits::EARLY_MEDIA_TIMEOUT);
        }
    }
}

impl Leg {
    pub(crate) fn set_ringback(&mut self, mode: Ringback, now: Instant) {
        self.ringback_state = (mode != Ringback::Off).then_some(RingbackState {
            mode,
            was_audible: false,
            deadline: now + limits::EARLY_MEDIA_TIMEOUT,
        });
    }

    /// Starts or stops the ringback that this leg receives in place of the audio of `from`.
    pub(crate) fn update_ringback(&mut self, from: &Self, now: Instant) {
        let due = from
            .ringback_state
            .as_ref()
            .filter(|ringing| matches!(ringing.mode, Ringback::Always(_)) || now >= ringing.deadline);
        let Some(tone) = due.and_then(|ringing| ringing.mode.tone()) else {
            self.ringback = None;
            return;
        };
        if self.ringback.is_none() {
            self.ringback = Some(Player::new(Playback {
                clip: tone.clip(),
                repeat: Repeat::Loop,
                samples_max: None,
                token: PlayToken::default(),
            }));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn silent_g722_is_not_early_media() {
        let (now, mut encoder) = (Instant::now(), g722::Encoder::new());
        let mut ringing =
            RingbackState { mode: Ringback::Always(crate::ToneZone::default()), was_audible: false, deadline: now };
        for (level, is_audible) in [(0, false), (0, false), (0, false), (4_000, true)] {
            let payload: Vec<u8> =
                (0..160).map(|n| encoder.encode([if n % 20 < 10 { level } else { -level }; 2])).collect();
            ringing.observe(Some(Codec::G722), &payload, now);
            assert_eq!(ringing.was_audible, is_audible);
        }
    }
}
