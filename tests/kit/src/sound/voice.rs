//! Audio sources and sample clocks of simulated phones.

use std::f64::consts::TAU;
use std::sync::Arc;

use strowger_media::Clip;

/// The sample rate of all measurements, in Hz.
pub const RATE: u64 = 8_000;
/// The duration of one sample.
pub const SAMPLE_NS: u64 = 1_000_000_000 / RATE;
/// Samples per 20 ms packet.
pub const PACKET: u64 = 160;
/// Peak amplitude of a tone: −12 dBFS.
pub const TONE: f64 = 8_000.0;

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
pub enum Says {
    /// A frequency in hertz.
    Tone(u16),
    Speech(Arc<[i16]>),
    Nothing,
}

impl Says {
    /// The sample at `index`, at a sample rate of `rate` Hz.
    pub fn sample(&self, place: u64, rate: u64) -> i16 {
        match self {
            Self::Tone(hz) => {
                // Reduce modulo whole periods, so that the phase stays exact on long runs.
                let phase = place * u64::from(*hz) % rate;
                ((TAU * phase as f64 / rate as f64).sin() * TONE) as i16
            }
            Self::Speech(sound) => {
                let at = |place: u64| i32::from(sound[place as usize % sound.len()]);
                let before = place * RATE / rate;
                // Interpolate linearly when upsampling to 16 kHz.
                let after = (place * RATE).div_ceil(rate);
                ((at(before) + at(after)) / 2) as i16
            }
            Self::Nothing => 0,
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
    pub fn new(first_ns: u64, fast: i64) -> Self {
        let packet_ns = PACKET * SAMPLE_NS;
        // 1 ppm of a packet is 20 ns.
        let packet_ns = packet_ns.saturating_add_signed(-20 * fast);
        Self { first_ns, packet_ns }
    }

    /// The time of a sample, counted from the first one.
    pub fn time_of(&self, sample: u64) -> u64 {
        self.first_ns + sample * self.packet_ns / PACKET
    }

    /// The number of samples due by `time_ns`.
    pub fn samples_at(&self, time_ns: u64) -> u64 {
        time_ns.saturating_sub(self.first_ns) * PACKET / self.packet_ns
    }
}
