//! Answering-machine detection (AMD) from the cadence of a greeting: a person says a few words and waits, while a
//! machine keeps talking or beeps.
//!
//! A person misclassified as a machine gets a silent call, so silence and steady noise never count as a machine.

use std::collections::VecDeque;
use std::f32::consts::TAU;

pub use strowger_types::amd::{AmdPhase, AmdResult};

/// Samples in a frame. All durations below are in frames of 20 ms.
pub(crate) const FRAME_SAMPLES: usize = 160;
/// The minimum length of a word. Shorter sounds are treated as clicks.
const MIN_WORD_FRAMES: usize = 3;
/// The pause after a person's greeting: 0.7 s.
const PAUSE: usize = 35;
/// Speech that continues this long after its onset is a recording: 1.8 s.
const LONG_GREETING: usize = 90;
/// The longest wait for speech, and for a result after its onset: 2 s.
const TIMEOUT: usize = 100;
/// The shortest beep: 160 ms.
const BEEP: usize = 8;
/// The silence that ends a greeting without a beep: 2.5 s.
const GREETING_END: usize = 125;
/// Level history length, covering both timeouts.
const HISTORY: usize = 2 * TIMEOUT + MIN_WORD_FRAMES;
/// The RMS level below which nothing is speech: −50 dBov.
const SPEECH_LEVEL: f32 = 100.0;
/// Frames below this RMS level count as an idle channel, and are excluded from the background noise estimate.
const IDLE_LEVEL: f32 = 16.0;

/// The detector for one phase of one call. It takes linear audio at 8 kHz.
#[derive(Debug)]
pub struct AmdDetector {
    phase: AmdPhase,
    frame: Vec<f32>,
    levels: VecDeque<f32>,
    /// Scratch space for the noise estimate.
    sorted: Vec<f32>,
    /// The frequency and duration of the current tone.
    tone: Option<(f32, usize)>,
}

impl AmdDetector {
    pub fn new(phase: AmdPhase) -> Self {
        Self {
            phase,
            frame: Vec::with_capacity(FRAME_SAMPLES),
            levels: VecDeque::with_capacity(HISTORY),
            sorted: Vec::with_capacity(HISTORY),
            tone: None,
        }
    }

    /// Analyses the next samples. The first result is final.
    pub fn feed(&mut self, samples: &[i16]) -> Option<AmdResult> {
        samples.iter().find_map(|sample| {
            self.frame.push(f32::from(*sample));
            if self.frame.len() < FRAME_SAMPLES {
                return None;
            }
            self.end_frame()
        })
    }

    fn end_frame(&mut self) -> Option<AmdResult> {
        let offset = self.frame.iter().sum::<f32>() / FRAME_SAMPLES as f32;
        self.frame.iter_mut().for_each(|sample| *sample -= offset);
        let level = (self.frame.iter().map(|sample| sample * sample).sum::<f32>() / FRAME_SAMPLES as f32).sqrt();
        if self.levels.len() == HISTORY {
            self.levels.pop_front();
        }
        self.levels.push_back(level);
        let had_beep = self.has_beep();
        let frequency = pure_tone(&self.frame).filter(|_| level >= SPEECH_LEVEL);
        self.tone = frequency.map(|hz| match self.tone {
            Some((first, frames)) if (hz - first).abs() < first / 100.0 => (first, frames + 1),
            _ => (hz, 1),
        });
        self.frame.clear();
        let frames = self.levels.len();
        match (self.phase, self.speech_span()) {
            (AmdPhase::AwaitBeep, span) => {
                let is_silent = frames - span.map_or(0, |(_, end)| end) >= GREETING_END;
                (!self.has_beep() && (had_beep || is_silent)).then_some(AmdResult::GreetingEnded)
            }
            (AmdPhase::Classify, _) if self.has_beep() => Some(AmdResult::Machine),
            (AmdPhase::Classify, None) => (frames >= TIMEOUT).then_some(AmdResult::Unknown),
            (AmdPhase::Classify, Some((onset, end))) if end - onset >= LONG_GREETING => Some(AmdResult::Machine),
            (AmdPhase::Classify, Some((onset, end))) => {
                (frames - end >= PAUSE || frames - onset >= TIMEOUT).then_some(AmdResult::Human)
            }
        }
    }

    fn has_beep(&self) -> bool {
        self.tone.is_some_and(|(_, frames)| frames >= BEEP)
    }

    /// The onset and end of speech, defined as 6 dB above the tenth percentile of frame levels. The whole history is
    /// re-evaluated, because the noise floor may only be measurable after the first word.
    fn speech_span(&mut self) -> Option<(usize, usize)> {
        self.sorted.clear();
        self.sorted.extend(self.levels.iter().copied().filter(|level| *level >= IDLE_LEVEL));
        self.sorted.sort_unstable_by(f32::total_cmp);
        let threshold = SPEECH_LEVEL.max(2.0 * *self.sorted.get(self.sorted.len() / 10)?);
        let (mut run, mut span) = (0, None::<(usize, usize)>);
        for (end, level) in (1..).zip(&self.levels) {
            run = if *level >= threshold { run + 1 } else { 0 };
            if run >= MIN_WORD_FRAMES {
                span = Some((span.map_or(end - run, |(onset, _)| onset), end));
            }
        }
        span
    }
}

/// Returns the frequency if the frame is a pure sine wave, which satisfies `x[n-1] + x[n+1] = 2 cos(ω) x[n]`.
/// Frequencies below 700 Hz are rejected, because a sustained vowel would pass the test too.
fn pure_tone(frame: &[f32]) -> Option<f32> {
    let (mut centre, mut cross, mut sides) = (0.0_f32, 0.0_f32, 0.0_f32);
    for window in frame.windows(3) {
        if let [before, sample, after] = *window {
            centre += sample * sample;
            cross += sample * (before + after);
            sides += (before + after) * (before + after);
        }
    }
    let factor = cross / centre;
    let hz = (factor / 2.0).acos() * 8_000.0 / TAU;
    (sides - factor * cross < 0.02 * centre && (700.0..2_500.0).contains(&hz)).then_some(hz)
}
