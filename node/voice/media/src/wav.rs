//! WAV as the storage format of audio.

use crate::clip::SAMPLE_RATE;
use crate::decode::Riff;

/// True for WAV with integer PCM or G.711 and exact lengths. Every released version plays these,
/// so they are safe to store during a rolling upgrade.
pub fn is_baseline(bytes: &[u8]) -> bool {
    Riff::parse(bytes).is_ok_and(|riff| riff.is_baseline())
}

/// Writes 8 kHz mono samples as 16-bit PCM.
pub(crate) fn write(samples: &[i16]) -> Vec<u8> {
    let le_bytes = |value: usize| u32::try_from(value).unwrap_or(u32::MAX).to_le_bytes();
    let length = samples.len() * 2;
    let mut file = Vec::with_capacity(44 + length);
    file.extend(b"RIFF");
    file.extend(le_bytes(36 + length));
    file.extend(b"WAVEfmt ");
    file.extend(le_bytes(16));
    // PCM, one channel.
    file.extend([1, 0, 1, 0]);
    file.extend(SAMPLE_RATE.to_le_bytes());
    file.extend((2 * SAMPLE_RATE).to_le_bytes());
    // Block align and bits per sample.
    file.extend([2, 0, 16, 0]);
    file.extend(b"data");
    file.extend(le_bytes(length));
    file.extend(samples.iter().flat_map(|sample| sample.to_le_bytes()));
    file
}
