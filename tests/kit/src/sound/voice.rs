//! The sound that phones send, and the clocks by which they send it.

use std::f64::consts::TAU;
use std::sync::Arc;

use strowger_media::Clip;

/// Samples a second of everything that is measured.
pub const RATE: u64 = 8_000;
/// How long a sample lasts.
pub const SAMPLE_NS: u64 = 1_000_000_000 / RATE;
/// Samples of a packet, 20 ms.
pub const PACKET: u64 = 160;
/// The largest sample of a tone, −12 dB of full scale.
pub const TONE: f64 = 8_000.0;

/// Announcements that are shipped with the exchange, one after the other.
pub fn announcements() -> Arc<[i16]> {
    let files: [&[u8]; 4] = [
        include_bytes!("../../../../node/sounds/en/closed.wav"),
        include_bytes!("../../../../node/sounds/en/callback-kept.wav"),
        include_bytes!("../../../../node/sounds/en/for-callback.wav"),
        include_bytes!("../../../../node/sounds/en/wait.wav"),
    ];
    let clips = files.map(|file| Clip::from_file(file).expect("a sound file"));
    clips.iter().flat_map(Clip::pcm).copied().collect()
}

/// The sound that a phone sends without end.
pub enum Says {
    /// A frequency in hertz.
    Tone(u16),
    Speech(Arc<[i16]>),
    Nothing,
}

impl Says {
    /// The sample at a place, for a phone that has `rate` of them a second.
    pub fn sample(&self, place: u64, rate: u64) -> i16 {
        match self {
            Self::Tone(hz) => {
                // Whole periods are left out, so that the phase is exact after any time.
                let phase = place * u64::from(*hz) % rate;
                ((TAU * phase as f64 / rate as f64).sin() * TONE) as i16
            }
            Self::Speech(sound) => {
                let at = |place: u64| i32::from(sound[place as usize % sound.len()]);
                let before = place * RATE / rate;
                // A phone with twice as many samples has one between each two.
                let after = (place * RATE).div_ceil(rate);
                ((at(before) + at(after)) / 2) as i16
            }
            Self::Nothing => 0,
        }
    }
}

/// When a phone sends its sound, in nanoseconds of the simulation.
#[derive(Clone, Copy)]
pub struct Clock {
    first_ns: u64,
    packet_ns: u64,
}

impl Clock {
    /// A clock that is fast by so many millionths.
    pub fn new(first_ns: u64, fast: i64) -> Self {
        let packet_ns = PACKET * SAMPLE_NS;
        // A millionth of a packet is 20 ns.
        let packet_ns = packet_ns.saturating_add_signed(-20 * fast);
        Self { first_ns, packet_ns }
    }

    /// The time of a sample, counted from the first one.
    pub fn time_of(&self, sample: u64) -> u64 {
        self.first_ns + sample * self.packet_ns / PACKET
    }

    /// Samples whose time has come.
    pub fn samples_at(&self, time_ns: u64) -> u64 {
        time_ns.saturating_sub(self.first_ns) * PACKET / self.packet_ns
    }
}
