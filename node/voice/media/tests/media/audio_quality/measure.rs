//! Measures received audio against what was sent.

use std::f64::consts::{PI, TAU};
use std::sync::Arc;

use strowger_kit::audio::source::{Clock, RATE, SAMPLE_NS, TONE_AMPLITUDE};

/// Samples per 5 ms step, which holds whole periods of every tone.
const STEP: usize = 40;
/// Samples and steps per second.
const SECOND: usize = RATE as usize;
const STEPS: usize = SECOND / STEP;
const SECOND_NS: u64 = 1_000_000_000;
/// A tone below this fraction of its amplitude counts as missing.
const MISSING_THRESHOLD: f64 = 0.5;
/// The speech correlation window (0.4 s), and the longest detectable delay (0.2 s), in samples.
const WINDOW: usize = 3_200;
const DELAY_MAX: usize = 1_600;
/// A coarse search decimates by this factor; its best candidates are then refined exactly.
const DECIMATION: usize = 4;
const CANDIDATES: usize = 8;
/// The RMS level below which speech counts as a pause.
const PAUSE_RMS: f64 = 300.0;
/// Minimum normalised correlation for speech to match; 1 is identical.
const CORRELATION_MIN: f64 = 0.8;

/// A block of received audio.
pub struct Block<'a> {
    pub audio: &'a [i16],
    /// Arrival time.
    pub at_ns: u64,
    /// Samples that are missing before it.
    pub lost: usize,
}

impl Block<'_> {
    fn end_ns(&self) -> u64 {
        self.at_ns + self.audio.len() as u64 * SAMPLE_NS
    }
}

/// Measures one phone's audio at one sink.
pub enum Meter {
    Tone(ToneMeter),
    Speech(SpeechMeter),
}

impl Meter {
    pub fn feed(&mut self, block: &Block<'_>) {
        match self {
            Self::Tone(meter) => meter.feed(block),
            Self::Speech(meter) => meter.feed(block),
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
    fn accumulate(&mut self, wave: Self, sample: f64) {
        self.re += wave.re * sample;
        self.im += wave.im * sample;
    }

    /// The tone's amplitude over `samples`, relative to the amplitude sent.
    fn amplitude(self, samples: usize) -> f64 {
        2.0 * self.re.hypot(self.im) / (samples as f64 * TONE_AMPLITUDE)
    }
}

/// Measures a tone second by second, skipping the first while codecs and buffers settle.
pub struct ToneMeter {
    /// One second of the reference tone, plain and Hann-windowed to reject other tones.
    wave: Vec<Phasor>,
    windowed: Vec<Phasor>,
    /// The tone in the current second: per step, and overall.
    steps: Vec<Phasor>,
    overall: Phasor,
    is_settled: bool,
    /// Consecutive steps without the tone, and their maximum.
    missing: usize,
    missing_max: usize,
    /// The end of the audio so far, and the longest wait for more.
    end_ns: u64,
    wait_ns: u64,
    seconds: Vec<Second>,
}

/// Measurements for one second.
struct Second {
    level_db: f64,
    offset_hz: f64,
    overall: f64,
}

/// Measurements of a received tone.
pub struct ToneReport {
    /// The level relative to what was sent, in the worst second.
    pub level_db: f64,
    /// The frequency offset: median and maximum.
    pub offset_hz: f64,
    pub offset_hz_max: f64,
    /// The longest gap.
    pub gap_ms: f64,
    /// The highest level of exactly this frequency in any second.
    pub leakage_db: f64,
}

impl ToneMeter {
    pub fn new(hz: u16) -> Self {
        let wave = |n: usize| {
            let phase = TAU * f64::from(hz) * n as f64 / SECOND as f64;
            Phasor { re: phase.cos(), im: -phase.sin() }
        };
        let wave: Vec<Phasor> = (0..SECOND).map(wave).collect();
        let apply_window = |(n, wave): (usize, &Phasor)| {
            let gain = 2.0 * (PI * (n as f64 + 0.5) / SECOND as f64).sin().powi(2);
            Phasor { re: wave.re * gain, im: wave.im * gain }
        };
        Self {
            windowed: wave.iter().enumerate().map(apply_window).collect(),
            wave,
            steps: Vec::with_capacity(STEPS),
            overall: Phasor::default(),
            is_settled: false,
            missing: 0,
            missing_max: 0,
            end_ns: 0,
            wait_ns: 0,
            seconds: Vec::new(),
        }
    }

    fn feed(&mut self, block: &Block<'_>) {
        if self.is_settled {
            let wait = block.at_ns.saturating_sub(self.end_ns);
            self.wait_ns = self.wait_ns.max(wait);
        }
        self.end_ns = block.end_ns();
        let silence = vec![0; block.lost];
        let steps = silence.chunks(STEP).chain(block.audio.chunks(STEP));
        steps.for_each(|step| self.process_step(step));
    }

    fn process_step(&mut self, audio: &[i16]) {
        let at = self.steps.len() * STEP;
        let mut step = Phasor::default();
        for (n, sample) in (at..).zip(audio) {
            step.accumulate(self.wave[n], f64::from(*sample));
            self.overall.accumulate(self.windowed[n], f64::from(*sample));
        }
        self.steps.push(step);
        if self.is_settled {
            let is_missing = step.amplitude(STEP) < MISSING_THRESHOLD;
            self.missing = if is_missing { self.missing + 1 } else { 0 };
            self.missing_max = self.missing_max.max(self.missing);
        }
        if self.steps.len() == STEPS {
            self.end_second();
        }
    }

    fn end_second(&mut self) {
        let steps = std::mem::take(&mut self.steps);
        let overall = std::mem::take(&mut self.overall);
        if !std::mem::replace(&mut self.is_settled, true) {
            return;
        }
        let squares = steps.iter().map(|step| step.amplitude(STEP).powi(2));
        let power = squares.sum::<f64>() / STEPS as f64;
        // A frequency offset rotates the phase from step to step.
        let mut rotation = Phasor::default();
        for pair in steps.windows(2) {
            let [before, after] = [pair[0], pair[1]];
            rotation.re += after.re * before.re + after.im * before.im;
            rotation.im += after.im * before.re - after.re * before.im;
        }
        self.seconds.push(Second {
            level_db: decibels(power.sqrt()),
            offset_hz: rotation.im.atan2(rotation.re) / TAU * STEPS as f64,
            overall: overall.amplitude(SECOND),
        });
    }

    /// The results so far; needs at least two seconds of audio.
    pub fn report(&self) -> ToneReport {
        let levels = self.seconds.iter().map(|second| second.level_db);
        let level = levels.max_by(|a, b| a.abs().total_cmp(&b.abs()));
        let offsets: Vec<f64> = self.seconds.iter().map(|second| second.offset_hz.abs()).collect();
        let leakage = self.seconds.iter().map(|second| second.overall);
        let silence_ms = (self.missing_max * STEP) as f64 * 1_000.0 / RATE as f64;
        ToneReport {
            level_db: level.expect("a whole second"),
            offset_hz: median(&offsets),
            offset_hz_max: maximum(&offsets),
            gap_ms: silence_ms.max(self.wait_ns as f64 / 1e6),
            leakage_db: decibels(leakage.fold(0.0, f64::max)),
        }
    }
}

/// Measures the delay of speech every second, by cross-correlation with the reference.
pub struct SpeechMeter {
    reference: Arc<[i16]>,
    clock: Clock,
    /// The most recently received samples.
    received: Vec<i16>,
    next_ns: u64,
    /// Delays in ms, and the number of seconds without a match.
    delays: Vec<f64>,
    unmatched: usize,
}

/// Measurements of received speech.
pub struct SpeechReport {
    /// The median and maximum delay.
    pub delay_ms: f64,
    pub delay_ms_max: f64,
    /// The fraction of seconds that did not match the reference.
    pub unmatched: f64,
}

impl SpeechMeter {
    pub fn new(reference: Arc<[i16]>, clock: Clock) -> Self {
        Self { reference, clock, received: Vec::new(), next_ns: SECOND_NS, delays: Vec::new(), unmatched: 0 }
    }

    fn feed(&mut self, block: &Block<'_>) {
        self.received.extend(std::iter::repeat_n(0, block.lost));
        self.received.extend(block.audio);
        let old = self.received.len().saturating_sub(WINDOW);
        self.received.drain(..old);
        if block.end_ns() >= self.next_ns {
            self.next_ns += SECOND_NS;
            self.compare(block.end_ns());
        }
    }

    /// Correlates the latest samples, which end at `end_ns`, with the reference sent until then.
    fn compare(&mut self, end_ns: u64) {
        let samples_sent = self.clock.samples_at(end_ns) as usize;
        let first = samples_sent - WINDOW - DELAY_MAX;
        let sample = |offset: usize| f64::from(self.reference[offset % self.reference.len()]);
        let history: Vec<f64> = (first..samples_sent).map(sample).collect();
        let received: Vec<f64> = self.received.iter().map(|value| f64::from(*value)).collect();
        let norm = received.iter().map(|value| value * value).sum::<f64>().sqrt();
        if norm < PAUSE_RMS * (WINDOW as f64).sqrt() {
            return;
        }
        let best = best_match(&received, &history);
        if best.correlation < CORRELATION_MIN * norm {
            self.unmatched += 1;
            return;
        }
        let end = self.clock.time_of((first + best.offset + WINDOW) as u64);
        self.delays.push(end_ns.saturating_sub(end) as f64 / 1e6);
    }

    /// The results so far.
    pub fn report(&self) -> SpeechReport {
        let total = self.delays.len() + self.unmatched;
        SpeechReport {
            delay_ms: median(&self.delays),
            delay_ms_max: maximum(&self.delays),
            unmatched: self.unmatched as f64 / total.max(1) as f64,
        }
    }
}

/// A candidate position in the reference.
struct Match {
    offset: usize,
    /// Cross-correlation, normalised by the reference's energy.
    correlation: f64,
}

impl Match {
    fn at(offset: usize, received: &[f64], reference: &[f64]) -> Self {
        let (mut cross, mut energy) = (0.0, 1.0);
        for (received, reference) in received.iter().zip(&reference[offset..]) {
            cross += received * reference;
            energy += reference * reference;
        }
        let correlation = cross / f64::sqrt(energy);
        Self { offset, correlation }
    }
}

/// The offset at which the reference best matches the received audio.
fn best_match(received: &[f64], reference: &[f64]) -> Match {
    let (coarse_received, coarse_reference) = (decimate(received), decimate(reference));
    let offsets = 0..=coarse_reference.len() - coarse_received.len();
    let mut coarse: Vec<Match> = offsets.map(|at| Match::at(at, &coarse_received, &coarse_reference)).collect();
    coarse.sort_by(|a, b| b.correlation.total_cmp(&a.correlation));
    let nearby = coarse.iter().take(CANDIDATES).flat_map(|found| {
        let centre = found.offset * DECIMATION;
        centre.saturating_sub(DECIMATION / 2)..=(centre + DECIMATION / 2).min(DELAY_MAX)
    });
    let found = nearby.map(|offset| Match::at(offset, received, reference));
    let best = found.max_by(|a, b| a.correlation.total_cmp(&b.correlation));
    best.expect("at least one candidate")
}

fn decimate(audio: &[f64]) -> Vec<f64> {
    let parts = audio.as_chunks::<DECIMATION>().0.iter();
    parts.map(|part| part.iter().sum()).collect()
}

fn decibels(amplitude: f64) -> f64 {
    20.0 * amplitude.max(1e-6).log10()
}

fn median(values: &[f64]) -> f64 {
    let mut sorted = values.to_vec();
    sorted.sort_by(f64::total_cmp);
    sorted.get(sorted.len() / 2).copied().unwrap_or(f64::NAN)
}

fn maximum(values: &[f64]) -> f64 {
    values.iter().copied().fold(f64::NAN, f64::max)
}

#[cfg(test)]
mod tests {
    use super::*;
    use strowger_kit::audio::source::{AudioSource, PACKET_SAMPLES, announcements};

    /// Feeds four seconds of audio to a meter, in packets without delay.
    fn play(audio: impl Fn(u64) -> i16, meter: &mut Meter) {
        for packet in 0..200 {
            let first = packet * PACKET_SAMPLES;
            let samples: Vec<i16> = (first..first + PACKET_SAMPLES).map(&audio).collect();
            meter.feed(&Block { audio: &samples, at_ns: first * SAMPLE_NS, lost: 0 });
        }
    }

    /// Measures the 1,000 Hz component of a tone at `hz`, altered by `change`.
    fn tone(hz: u16, change: impl Fn(u64, i16) -> i16) -> ToneReport {
        let (source, mut meter) = (AudioSource::Tone(hz), Meter::Tone(ToneMeter::new(1_000)));
        play(|at| change(at, source.sample(at, RATE)), &mut meter);
        match meter {
            Meter::Tone(meter) => meter.report(),
            Meter::Speech(_) => panic!("expected a tone meter"),
        }
    }

    /// Measures the speech prompts, altered by `sample`.
    fn speech(sample: impl Fn(&[i16], usize) -> i16) -> SpeechReport {
        let reference = announcements();
        let meter = SpeechMeter::new(Arc::clone(&reference), Clock::new(0, 0));
        let mut meter = Meter::Speech(meter);
        play(|at| sample(&reference, at as usize), &mut meter);
        match meter {
            Meter::Speech(meter) => meter.report(),
            Meter::Tone(_) => panic!("expected a speech meter"),
        }
    }

    #[test]
    fn tone_impairments_are_measured() {
        let clean = tone(1_000, |_, sample| sample);
        let (level_db, offset_hz, gap_ms) = (clean.level_db, clean.offset_hz_max, clean.gap_ms);
        assert!(level_db.abs() < 0.1, "{level_db} dB");
        assert!(offset_hz < 0.1 && gap_ms < 1.0, "{offset_hz} Hz, {gap_ms} ms");
        let lossy = tone(1_000, |at, sample| match at / PACKET_SAMPLES {
            120 => 0,
            _ => sample,
        });
        assert!(lossy.gap_ms > 19.0, "a lost packet: {} ms", lossy.gap_ms);
        let soft = tone(1_000, |_, sample| sample / 2);
        assert!(soft.level_db < -5.0, "half amplitude: {} dB", soft.level_db);
        let high = tone(1_005, |_, sample| sample);
        assert!((4.5..5.5).contains(&high.offset_hz), "{} Hz", high.offset_hz);
        let other = tone(600, |_, sample| sample);
        assert!(clean.leakage_db > -1.0, "{} dB", clean.leakage_db);
        assert!(other.leakage_db < -60.0, "{} dB", other.leakage_db);
    }

    #[test]
    fn delayed_and_distorted_speech_are_detected() {
        let late = speech(|reference, at| reference[at.saturating_sub(800)]);
        assert!((99.0..101.0).contains(&late.delay_ms), "{}", late.delay_ms);
        assert!(late.unmatched < 0.1, "{}", late.unmatched);
        let wrong = speech(|reference, at| if at % 2 == 0 { reference[at] } else { -reference[at] });
        assert!(wrong.unmatched > 0.9, "{}", wrong.unmatched);
    }
}
