//! Audio sources and sample clocks of simulated phones.

use std::f64::consts::TAU;
use std::sync::Arc;

use strowger_media::Clip;

/// The sample rate of all measurements, in Hz.
pub const RATE: u64 = 8_000;
/// The duration of one sample.
pub const SAMPLE_NS: u64 = 1_000_000_000 / RATE;
/// Samples per 20 ms packet.
pub const PACKET_SAMPLES: u64 = 160;
/// Peak amplitude of a tone: −12 dBFS.
pub const TONE_AMPLITUDE: f64 = 8_000.0;

/// Some of the built-in prompts, concatenated.
pub fn announcements() -> Arc<[i16]> {
    let files: [&[u8]; 4] = [
        include_bytes!("../../../../node/sounds/en/closed.wav"),
        include_bytes!("../../../../node/sounds/en/callback-kept.wav"),
        include_bytes!("../../../../node/sounds/en/for-callback.wav"),
        include_bytes!("../../../../node/sounds/en/wait.wav"),
    ];
    let clips = files.map(|file| Clip::from_file(file).expect("valid audio file"));
    clips.iter().flat_map(Clip::pcm).copied().collect()
}

/// The audio that a phone sends in an endless loop.
pub enum AudioSource {
    /// A frequency in hertz.
    Tone(u16),
    Speech(Arc<[i16]>),
    Silence,
}

impl AudioSource {
    /// The sample at `index`, at a sample rate of `rate` Hz.
    pub fn sample(&self, index: u64, rate: u64) -> i16 {
        match self {
            Self::Tone(hz) => {
                // Reduce modulo whole periods, so that the phase stays exact on long runs.
                let phase = index * u64::from(*hz) % rate;
                ((TAU * phase as f64 / rate as f64).sin() * TONE_AMPLITUDE) as i16
            }
            Self::Speech(speech) => {
                let at = |index: u64| i32::from(speech[index as usize % speech.len()]);
                let before = index * RATE / rate;
                // Interpolate linearly when upsampling to 16 kHz.
                let after = (index * RATE).div_ceil(rate);
                ((at(before) + at(after)) / 2) as i16
            }
            Self::Silence => 0,
        }
    }
}

/// A phone's sample clock, in nanoseconds of simulated time.
#[derive(Clone, Copy)]
pub struct Clock {
    first_ns: u64,
    packet_ns: u64,
}

impl Clock {
    /// A clock that runs fast by `drift_ppm` parts per million.
    pub fn new(first_ns: u64, drift_ppm: i64) -> Self {
        let packet_ns = PACKET_SAMPLES * SAMPLE_NS;
        // 1 ppm of a packet is 20 ns.
        let packet_ns = packet_ns.saturating_add_signed(-20 * drift_ppm);
        Self { first_ns, packet_ns }
    }

    /// The time of a sample, counted from the first one.
    pub fn time_of(&self, sample: u64) -> u64 {
        self.first_ns + sample * self.packet_ns / PACKET_SAMPLES
    }

    /// The number of samples due by `time_ns`.
    pub fn samples_at(&self, time_ns: u64) -> u64 {
        time_ns.saturating_sub(self.first_ns) * PACKET_SAMPLES / self.packet_ns
    }
}
