//! Measures received audio against what was sent.

use std::f64::consts::{PI, TAU};
use std::sync::Arc;

use strowger_kit::sound::voice::{Clock, RATE, SAMPLE_NS, TONE};

/// Samples per 5 ms step, which holds whole periods of every tone.
const STEP: usize = 40;
/// Samples and steps per second.
const SECOND: usize = RATE as usize;
const STEPS: usize = SECOND / STEP;
const SECOND_NS: u64 = 1_000_000_000;
/// A tone below this fraction of its amplitude counts as missing.
const MISSING: f64 = 0.5;
/// The speech correlation window (0.4 s), and the longest detectable delay (0.2 s), in samples.
const COMPARED: usize = 3_200;
const LATE_MAX: usize = 1_600;
/// A coarse search decimates by this factor; its best candidates are then refined exactly.
const ROUGH: usize = 4;
const BEST: usize = 8;
/// The RMS level below which speech counts as a pause.
const PAUSE: f64 = 300.0;
/// Minimum normalised correlation for speech to match; 1 is identical.
const LIKE: f64 = 0.8;

/// A block of received audio.
pub struct Piece<'a> {
    pub sound: &'a [i16],
    /// Arrival time.
    pub at_ns: u64,
    /// Samples that are missing before it.
    pub lost: usize,
}

impl Piece<'_> {
    fn end_ns(&self) -> u64 {
        self.at_ns + self.sound.len() as u64 * SAMPLE_NS
    }
}

/// Measures one phone's audio at one sink.
pub enum Ear {
    Tone(ToneMeter),
    Speech(SpeechMeter),
}

impl Ear {
    pub fn hear(&mut self, piece: &Piece<'_>) {
        match self {
            Self::Tone(meter) => meter.hear(piece),
            Self::Speech(meter) => meter.hear(piece),
        }
    }
}

/// Amplitude and phase of one frequency.
#[derive(Clone, Copy, Default)]
struct Phasor {
    re: f64,
    im: f64,
}

impl Phasor {
    fn gather(&mut self, wave: Self, sample: f64) {
        self.re += wave.re * sample;
        self.im += wave.im * sample;
    }

    /// The tone's amplitude over `samples`, relative to the amplitude sent.
    fn size(self, samples: usize) -> f64 {
        2.0 * self.re.hypot(self.im) / (samples as f64 * TONE)
    }
}

/// Measures a tone second by second, skipping the first while codecs and buffers settle.
pub struct ToneMeter {
    /// One second of the reference tone, plain and Hann-windowed to reject other tones.
    wave: Vec<Phasor>,
    faded: Vec<Phasor>,
    /// The tone in the current second: per step, and overall.
    steps: Vec<Phasor>,
    whole: Phasor,
    has_begun: bool,
    /// Consecutive steps without the tone, and their maximum.
    missing: usize,
    missing_most: usize,
    /// The end of the audio so far, and the longest wait for more.
    end_ns: u64,
    wait_ns: u64,
    seconds: Vec<Second>,
}

/// Measurements for one second.
struct Second {
    level_db: f64,
    off_hz: f64,
    whole: f64,
}

/// Measurements of a received tone.
pub struct ToneHeard {
    /// The level relative to what was sent, in the worst second.
    pub level_db: f64,
    /// The frequency offset: median and maximum.
    pub off_hz: f64,
    pub off_hz_most: f64,
    /// The longest gap.
    pub gap_ms: f64,
    /// The highest level of exactly this frequency in any second.
    pub trace_db: f64,
}

impl ToneMeter {
    pub fn new(hz: u16) -> Self {
        let wave = |n: usize| {
            let phase = TAU * f64::from(hz) * n as f64 / SECOND as f64;
            Phasor { re: phase.cos(), im: -phase.sin() }
        };
        let wave: Vec<Phasor> = (0..SECOND).map(wave).collect();
        let fade = |(n, wave): (usize, &Phasor)| {
            let gain = 2.0 * (PI * (n as f64 + 0.5) / SECOND as f64).sin().powi(2);
            Phasor { re: wave.re * gain, im: wave.im * gain }
        };
        Self {
            faded: wave.iter().enumerate().map(fade).collect(),
            wave,
            steps: Vec::with_capacity(STEPS),
            whole: Phasor::default(),
            has_begun: false,
            missing: 0,
            missing_most: 0,
            end_ns: 0,
            wait_ns: 0,
            seconds: Vec::new(),
        }
    }

    fn hear(&mut self, piece: &Piece<'_>) {
        if self.has_begun {
            let wait = piece.at_ns.saturating_sub(self.end_ns);
            self.wait_ns = self.wait_ns.max(wait);
        }
        self.end_ns = piece.end_ns();
        let silence = vec![0; piece.lost];
        let steps = silence.chunks(STEP).chain(piece.sound.chunks(STEP));
        steps.for_each(|step| self.take(step));
    }

    fn take(&mut self, sound: &[i16]) {
        let at = self.steps.len() * STEP;
        let mut step = Phasor::default();
        for (n, sample) in (at..).zip(sound) {
            step.gather(self.wave[n], f64::from(*sample));
            self.whole.gather(self.faded[n], f64::from(*sample));
        }
        self.steps.push(step);
        if self.has_begun {
            let is_missing = step.size(STEP) < MISSING;
            self.missing = if is_missing { self.missing + 1 } else { 0 };
            self.missing_most = self.missing_most.max(self.missing);
        }
        if self.steps.len() == STEPS {
            self.end_second();
        }
    }

    fn end_second(&mut self) {
        let steps = std::mem::take(&mut self.steps);
        let whole = std::mem::take(&mut self.whole);
        if !std::mem::replace(&mut self.has_begun, true) {
            return;
        }
        let squares = steps.iter().map(|step| step.size(STEP).powi(2));
        let power = squares.sum::<f64>() / STEPS as f64;
        // A frequency offset rotates the phase from step to step.
        let mut turn = Phasor::default();
        for pair in steps.windows(2) {
            let [before, after] = [pair[0], pair[1]];
            turn.re += after.re * before.re + after.im * before.im;
            turn.im += after.im * before.re - after.re * before.im;
        }
        self.seconds.push(Second {
            level_db: decibels(power.sqrt()),
            off_hz: turn.im.atan2(turn.re) / TAU * STEPS as f64,
            whole: whole.size(SECOND),
        });
    }

    /// The results so far; needs at least two seconds of audio.
    pub fn heard(&self) -> ToneHeard {
        let levels = self.seconds.iter().map(|second| second.level_db);
        let level = levels.max_by(|one, other| one.abs().total_cmp(&other.abs()));
        let off: Vec<f64> = self.seconds.iter().map(|one| one.off_hz.abs()).collect();
        let traces = self.seconds.iter().map(|second| second.whole);
        let silence_ms = (self.missing_most * STEP) as f64 * 1_000.0 / RATE as f64;
        ToneHeard {
            level_db: level.expect("a whole second"),
            off_hz: median(&off),
            off_hz_most: most(&off),
            gap_ms: silence_ms.max(self.wait_ns as f64 / 1e6),
            trace_db: decibels(traces.fold(0.0, f64::max)),
        }
    }
}

/// Measures the delay of speech every second, by cross-correlation with the reference.
pub struct SpeechMeter {
    said: Arc<[i16]>,
    clock: Clock,
    /// The most recently received samples.
    heard: Vec<i16>,
    next_ns: u64,
    /// Delays in ms, and the number of seconds without a match.
    delays: Vec<f64>,
    unclear: usize,
}

/// Measurements of received speech.
pub struct SpeechHeard {
    /// The median and maximum delay.
    pub delay_ms: f64,
    pub delay_ms_most: f64,
    /// The fraction of seconds that did not match the reference.
    pub unclear: f64,
}

impl SpeechMeter {
    pub fn new(said: Arc<[i16]>, clock: Clock) -> Self {
        Self { said, clock, heard: Vec::new(), next_ns: SECOND_NS, delays: Vec::new(), unclear: 0 }
    }

    fn hear(&mut self, piece: &Piece<'_>) {
        self.heard.extend(std::iter::repeat_n(0, piece.lost));
        self.heard.extend(piece.sound);
        let old = self.heard.len().saturating_sub(COMPARED);
        self.heard.drain(..old);
        if piece.end_ns() >= self.next_ns {
            self.next_ns += SECOND_NS;
            self.compare(piece.end_ns());
        }
    }

    /// Correlates the latest samples, which end at `end_ns`, with the reference sent until then.
    fn compare(&mut self, end_ns: u64) {
        let said = self.clock.samples_at(end_ns) as usize;
        let first = said - COMPARED - LATE_MAX;
        let sample = |place: usize| f64::from(self.said[place % self.said.len()]);
        let past: Vec<f64> = (first..said).map(sample).collect();
        let heard: Vec<f64> = self.heard.iter().map(|one| f64::from(*one)).collect();
        let size = heard.iter().map(|one| one * one).sum::<f64>().sqrt();
        if size < PAUSE * (COMPARED as f64).sqrt() {
            return;
        }
        let found = find(&heard, &past);
        if found.likeness < LIKE * size {
            self.unclear += 1;
            return;
        }
        let end = self.clock.time_of((first + found.place + COMPARED) as u64);
        self.delays.push(end_ns.saturating_sub(end) as f64 / 1e6);
    }

    /// The results so far.
    pub fn heard(&self) -> SpeechHeard {
        let all = self.delays.len() + self.unclear;
        SpeechHeard {
            delay_ms: median(&self.delays),
            delay_ms_most: most(&self.delays),
            unclear: self.unclear as f64 / all.max(1) as f64,
        }
    }
}

/// A candidate position in the reference.
struct Found {
    place: usize,
    /// Cross-correlation, normalised by the reference's energy.
    likeness: f64,
}

impl Found {
    fn at(place: usize, heard: &[f64], said: &[f64]) -> Self {
        let (mut both, mut own) = (0.0, 1.0);
        for (heard, said) in heard.iter().zip(&said[place..]) {
            both += heard * said;
            own += said * said;
        }
        let likeness = both / f64::sqrt(own);
        Self { place, likeness }
    }
}

/// The offset at which the reference best matches the received audio.
fn find(heard: &[f64], said: &[f64]) -> Found {
    let (few, many) = (rough(heard), rough(said));
    let places = 0..=many.len() - few.len();
    let mut rough: Vec<Found> = places.map(|at| Found::at(at, &few, &many)).collect();
    rough.sort_by(|one, other| other.likeness.total_cmp(&one.likeness));
    let near = rough.iter().take(BEST).flat_map(|found| {
        let about = found.place * ROUGH;
        about.saturating_sub(ROUGH / 2)..=(about + ROUGH / 2).min(LATE_MAX)
    });
    let found = near.map(|place| Found::at(place, heard, said));
    let best = found.max_by(|one, other| one.likeness.total_cmp(&other.likeness));
    best.expect("at least one candidate")
}

fn rough(sound: &[f64]) -> Vec<f64> {
    let parts = sound.chunks_exact(ROUGH);
    parts.map(|part| part.iter().sum()).collect()
}

fn decibels(size: f64) -> f64 {
    20.0 * size.max(1e-6).log10()
}

fn median(values: &[f64]) -> f64 {
    let mut sorted = values.to_vec();
    sorted.sort_by(f64::total_cmp);
    sorted.get(sorted.len() / 2).copied().unwrap_or(f64::NAN)
}

fn most(values: &[f64]) -> f64 {
    values.iter().copied().fold(f64::NAN, f64::max)
}

#[cfg(test)]
mod tests {
    use super::*;
    use strowger_kit::sound::voice::{PACKET, Says, announcements};

    /// Feeds four seconds of audio to a meter, in packets without delay.
    fn play(sound: impl Fn(u64) -> i16, ear: &mut Ear) {
        for packet in 0..200 {
            let first = packet * PACKET;
            let samples: Vec<i16> = (first..first + PACKET).map(&sound).collect();
            ear.hear(&Piece { sound: &samples, at_ns: first * SAMPLE_NS, lost: 0 });
        }
    }

    /// Measures the 1,000 Hz component of a tone at `hz`, altered by `change`.
    fn tone(hz: u16, change: impl Fn(u64, i16) -> i16) -> ToneHeard {
        let (says, mut ear) = (Says::Tone(hz), Ear::Tone(ToneMeter::new(1_000)));
        play(|at| change(at, says.sample(at, RATE)), &mut ear);
        match ear {
            Ear::Tone(meter) => meter.heard(),
            Ear::Speech(_) => panic!("expected a tone meter"),
        }
    }

    /// Measures the speech prompts, altered by `sample`.
    fn speech(sample: impl Fn(&[i16], usize) -> i16) -> SpeechHeard {
        let said = announcements();
        let meter = SpeechMeter::new(Arc::clone(&said), Clock::new(0, 0));
        let mut ear = Ear::Speech(meter);
        play(|at| sample(&said, at as usize), &mut ear);
        match ear {
            Ear::Speech(meter) => meter.heard(),
            Ear::Tone(_) => panic!("expected a speech meter"),
        }
    }

    #[test]
    fn faults_of_a_tone_are_measured() {
        let whole = tone(1_000, |_, sample| sample);
        let (level_db, off_hz, gap_ms) = (whole.level_db, whole.off_hz_most, whole.gap_ms);
        assert!(level_db.abs() < 0.1, "{level_db} dB");
        assert!(off_hz < 0.1 && gap_ms < 1.0, "{off_hz} Hz, {gap_ms} ms");
        let lossy = tone(1_000, |at, sample| match at / PACKET {
            120 => 0,
            _ => sample,
        });
        assert!(lossy.gap_ms > 19.0, "a lost packet: {} ms", lossy.gap_ms);
        let soft = tone(1_000, |_, sample| sample / 2);
        assert!(soft.level_db < -5.0, "half amplitude: {} dB", soft.level_db);
        let high = tone(1_005, |_, sample| sample);
        assert!((4.5..5.5).contains(&high.off_hz), "{} Hz", high.off_hz);
        let other = tone(600, |_, sample| sample);
        assert!(whole.trace_db > -1.0, "{} dB", whole.trace_db);
        assert!(other.trace_db < -60.0, "{} dB", other.trace_db);
    }

    #[test]
    fn late_speech_and_wrong_speech_are_noticed() {
        let late = speech(|said, at| said[at.saturating_sub(800)]);
        assert!((99.0..101.0).contains(&late.delay_ms), "{}", late.delay_ms);
        assert!(late.unclear < 0.1, "{}", late.unclear);
        let wrong = speech(|said, at| if at % 2 == 0 { said[at] } else { -said[at] });
        assert!(wrong.unclear > 0.9, "{}", wrong.unclear);
    }
}
