//! Tones that identify phones: each sends its own frequency, and the other end recognises it.

use std::f64::consts::TAU;
use std::path::Path;

/// Samples per second.
pub const RATE: u32 = 8_000;
/// A tone is detected if it has at least this fraction of the energy.
const ENERGY_RATIO_MIN: f64 = 0.5;
/// The mean square (full scale = 1) below which audio counts as silence.
const SILENCE: f64 = 1e-5;

/// The sample at position `n` of a tone of `hz` at about half of full scale.
pub fn sample(hz: u32, n: u64) -> i16 {
    let phase = TAU * f64::from(hz) * ((n % u64::from(RATE)) as f64) / f64::from(RATE);
    (phase.sin() * 12_000.0) as i16
}

/// Writes `seconds` of a tone as a mono 16-bit WAV file.
pub fn write_wav(path: &Path, hz: u32, seconds: u32) {
    let spec =
        hound::WavSpec { channels: 1, sample_rate: RATE, bits_per_sample: 16, sample_format: hound::SampleFormat::Int };
    let mut writer = hound::WavWriter::create(path, spec).expect("writable directory");
    for n in 0..u64::from(RATE * seconds) {
        writer.write_sample(sample(hz, n)).expect("WAV write succeeds");
    }
    writer.finalize().expect("WAV write succeeds");
}

/// Reads a 16-bit WAV file, downmixed to mono, and returns its rate and samples. A file still being written has no
/// length yet, so the data is read to the end of the file.
pub fn read_wav(path: &Path) -> Option<(u32, Vec<i16>)> {
    let bytes = std::fs::read(path).ok()?;
    let u16_at = |at: usize| Some(u16::from_le_bytes(bytes.get(at..at + 2)?.try_into().ok()?));
    let u32_at = |at: usize| Some(u32::from_le_bytes(bytes.get(at..at + 4)?.try_into().ok()?));
    let (mut channels, mut rate) = (1, RATE);
    // Chunks follow the twelve bytes of `RIFF….WAVE`.
    let mut at = 12;
    loop {
        let length = usize::try_from(u32_at(at + 4)?).ok()?;
        match bytes.get(at..at + 4)? {
            b"fmt " => (channels, rate) = (u16_at(at + 10)?.max(1), u32_at(at + 12)?),
            b"data" => break,
            _ => {}
        }
        at += 8 + length + length % 2;
    }
    let samples = bytes.get(at + 8..)?;
    let mixed = samples
        .chunks_exact(2 * usize::from(channels))
        .map(|frame| {
            let pairs = frame.as_chunks::<2>().0.iter().map(|s| i32::from(i16::from_le_bytes(*s)));
            (pairs.sum::<i32>() / i32::from(channels)) as i16
        })
        .collect();
    Some((rate, mixed))
}

/// The fraction (0 to 1) of the energy of `samples` at `hz`, by the Goertzel algorithm.
pub fn energy_ratio(samples: &[i16], rate: u32, hz: u32) -> f64 {
    let length = samples.len() as f64;
    let energy: f64 = samples.iter().map(|&s| (f64::from(s) / 32_768.0).powi(2)).sum();
    if samples.is_empty() || energy / length < SILENCE {
        return 0.0;
    }
    let coefficient = 2.0 * (TAU * f64::from(hz) / f64::from(rate)).cos();
    let (mut s1, mut s2) = (0.0, 0.0);
    for &sample in samples {
        let s0 = f64::from(sample) / 32_768.0 + coefficient * s1 - s2;
        (s2, s1) = (s1, s0);
    }
    let power = s1 * s1 + s2 * s2 - coefficient * s1 * s2;
    (2.0 * power / (length * energy)).min(1.0)
}

/// As [`energy_ratio`], but tolerates the pitch shift (under 1 %) of a jitter buffer that is changing its delay, as it
/// does for many seconds after a stall. The shift is inaudible, but defeats detection over a long window, so each 20 ms
/// frame is measured separately. Tones must be 150 Hz apart.
pub fn framewise_energy_ratio(samples: &[i16], rate: u32, hz: u32) -> f64 {
    let frames = samples.chunks_exact((rate / 50) as usize);
    let count = frames.len().max(1) as f64;
    frames.map(|frame| energy_ratio(frame, rate, hz)).sum::<f64>() / count
}

/// The first of `candidates` detected in `samples`, if any.
pub fn detect(samples: &[i16], rate: u32, candidates: &[u32]) -> Option<u32> {
    candidates.iter().copied().find(|&hz| energy_ratio(samples, rate, hz) >= ENERGY_RATIO_MIN)
}

/// The number of 100 ms windows that contain the tone.
pub fn tone_windows(samples: &[i16], rate: u32, hz: u32) -> usize {
    samples
        .chunks_exact((rate / 10) as usize)
        .filter(|window| energy_ratio(window, rate, hz) >= ENERGY_RATIO_MIN)
        .count()
}

/// The number of 100 ms windows that are louder than silence.
pub fn audible_windows(samples: &[i16], rate: u32) -> usize {
    let windows = samples.chunks_exact((rate / 10) as usize);
    windows.filter(|window| is_audible(window)).count()
}

/// Whether the samples are louder than silence.
pub fn is_audible(samples: &[i16]) -> bool {
    let (threshold, mut energy) = (SILENCE * 10.0 * samples.len() as f64, 0.0);
    samples.iter().any(|sample| {
        energy += (f64::from(*sample) / 32_768.0).powi(2);
        energy > threshold
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tone(hz: u32, n: u64) -> Vec<i16> {
        (0..n).map(|i| sample(hz, i)).collect()
    }

    #[test]
    fn tone_is_detected_but_not_its_neighbours() {
        let samples = tone(440, 1_600);
        assert!(energy_ratio(&samples, RATE, 440) > 0.98);
        assert!(energy_ratio(&samples, RATE, 520) < 0.05);
        assert_eq!(detect(&samples, RATE, &[350, 520, 440]), Some(440));
    }

    #[test]
    fn tone_survives_g711() {
        let coded: Vec<i16> = tone(620, 800).into_iter().map(|s| crate::g711::decode(crate::g711::encode(s))).collect();
        assert!(energy_ratio(&coded, RATE, 620) > 0.95);
    }

    #[test]
    fn mixed_tones_are_detected_despite_pitch_shift() {
        // Stretch each packet by one sample, as a growing jitter buffer does.
        let shifted = |n: u64| (TAU * 1_330.0 * (n * 160) as f64 / (161.0 * 8_000.0)).sin() * 12_000.0;
        let mix = |n: u64| {
            let exact = [620, 880, 1_040].map(|hz| f64::from(sample(hz, n)));
            ((exact.iter().sum::<f64>() + shifted(n)) / 4.0) as i16
        };
        let samples: Vec<i16> = (0..3_200).map(mix).collect();
        assert!(energy_ratio(&samples, RATE, 1_330) < 0.05, "one long window misses the shifted tone");
        for hz in [620, 880, 1_040, 1_330] {
            let ratio = framewise_energy_ratio(&samples, RATE, hz);
            assert!((0.18..0.32).contains(&ratio), "{ratio} at {hz} Hz");
        }
        let silent = framewise_energy_ratio(&samples, RATE, 440);
        assert!(silent < 0.04, "{silent} at 440 Hz");
        assert!(framewise_energy_ratio(&[], RATE, 440) < 0.01);
    }

    #[test]
    fn silence_and_noise_are_not_detected_as_tones() {
        assert_eq!(detect(&[0; 800], RATE, &[440]), None);
        let mut seed = 1u32;
        let noise: Vec<i16> = (0..1_600)
            .map(|_| {
                seed = seed.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
                (seed >> 16) as u16 as i16
            })
            .collect();
        assert_eq!(detect(&noise, RATE, &[440, 620]), None);
    }

    #[test]
    fn wav_round_trip_preserves_tone() {
        let dir = tempfile::tempdir().expect("temporary directory");
        let path = dir.path().join("tone.wav");
        write_wav(&path, 520, 1);
        let (rate, samples) = read_wav(&path).expect("just written");
        assert_eq!((rate, samples.len()), (RATE, 8_000));
        assert_eq!(tone_windows(&samples, rate, 520), 10);
        let half = [&samples[..], &vec![0; samples.len()]].concat();
        assert_eq!(audible_windows(&half, rate), 10);
    }
}
