//! Post-processes TTS output: normalises it to the level of the recorded prompts and trims silence, so that it can be
//! spliced between other segments.

use strowger_media::Clip;

use super::TtsError;

/// Target peak: -6 dBFS.
const PEAK: i32 = 16_422;
/// Leading and trailing samples up to this amplitude are trimmed.
const SILENCE_THRESHOLD: u16 = 100;

/// Pause between two segments, in samples at 8 kHz.
const SEGMENT_PAUSE: usize = 480;
/// Pauses after a sentence and after a clause.
const SENTENCE_PAUSE: usize = 2_400;
const CLAUSE_PAUSE: usize = 1_200;

/// Decodes the TTS command's output for `text`.
pub(super) fn decode_clip(mut file: Vec<u8>, text: &str) -> Result<Clip, TtsError> {
    if file.is_empty() {
        return Err(TtsError::Silence);
    }
    fix_wav_length(&mut file);
    let clip = Clip::from_file(&file)?;
    let audio = normalize_and_trim(clip.pcm());
    if audio.is_empty() {
        return Err(TtsError::Silence);
    }
    // A segment that follows a value may start with the punctuation that ends the value's sentence.
    let leading_pause = match text.chars().next() {
        Some('.' | '!' | '?' | '。' | '！' | '？') => SENTENCE_PAUSE,
        Some(',' | ';' | ':' | '，' | '；' | '：' | '、') => CLAUSE_PAUSE,
        _ => 0,
    };
    let mut samples = vec![0; leading_pause];
    samples.extend(audio);
    samples.extend([0; SEGMENT_PAUSE]);
    Ok(Clip::from_pcm(samples))
}

/// Fixes the data size in a WAV header. A process that writes to a pipe does not know the size in advance, and declares
/// a huge one or zero.
fn fix_wav_length(file: &mut [u8]) {
    let mut at = 12;
    while file.starts_with(b"RIFF")
        && let Some(header) = file.get(at..at + 8)
    {
        let is_data = header.starts_with(b"data");
        let length = header.last_chunk::<4>().copied().unwrap_or_default();
        let length = usize::try_from(u32::from_le_bytes(length)).unwrap_or(usize::MAX);
        let available = file.len() - at - 8;
        if length > available || (is_data && length == 0) {
            let available = u32::try_from(available).unwrap_or(u32::MAX);
            if let Some(field) = file.get_mut(at + 4..at + 8) {
                field.copy_from_slice(&available.to_le_bytes());
            }
            return;
        }
        if is_data {
            return;
        }
        at += 8 + length + (length & 1);
    }
}

fn normalize_and_trim(pcm: &[i16]) -> Vec<i16> {
    let peak = pcm.iter().map(|sample| sample.unsigned_abs()).max();
    let Some(peak) = peak.filter(|peak| *peak > SILENCE_THRESHOLD).map(i32::from) else {
        return Vec::new();
    };
    let scale = |sample: &i16| i16::try_from(i32::from(*sample) * PEAK / peak).unwrap_or_default();
    let normalized: Vec<i16> = pcm.iter().map(scale).collect();
    let is_audible = |sample: &i16| sample.unsigned_abs() > SILENCE_THRESHOLD;
    let first = normalized.iter().position(is_audible);
    let last = normalized.iter().rposition(is_audible);
    let trimmed = first.zip(last).and_then(|(first, last)| normalized.get(first..=last));
    trimmed.unwrap_or_default().to_vec()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A WAV file with a second of silence, one of a tone, and another of silence.
    fn padded_tone_wav() -> Vec<u8> {
        let tone = |index: i16| if index % 20 < 10 { 3_000 } else { -3_000 };
        let mut samples = vec![0; 8_000];
        samples.extend((0..8_000).map(tone));
        samples.extend([0; 8_000]);
        Clip::from_pcm(samples).to_wav()
    }

    #[test]
    fn tts_output_is_trimmed_and_normalized() {
        let clip = decode_clip(padded_tone_wav(), "Hello").expect("valid audio");
        assert_eq!(clip.duration_ms(), 1_060);
        let peak = clip.pcm().iter().map(|sample| sample.unsigned_abs()).max();
        assert_eq!(peak, Some(16_422));
        let next = decode_clip(padded_tone_wav(), ". It costs").expect("valid audio");
        assert_eq!(next.duration_ms(), 1_360, "after the end of a sentence");
        assert_eq!(decode_clip(Vec::new(), "").err(), Some(TtsError::Silence));
        let silence = Clip::from_pcm(vec![0; 100]).to_wav();
        assert_eq!(decode_clip(silence, "").err(), Some(TtsError::Silence));
        assert!(matches!(decode_clip(b"Hello".to_vec(), ""), Err(TtsError::InvalidAudio(_))));
    }

    #[test]
    fn piped_wav_may_declare_any_length() {
        for length in [0_u32, 0x7fff_f000, u32::MAX] {
            let mut file = padded_tone_wav();
            file[40..44].copy_from_slice(&length.to_le_bytes());
            let clip = decode_clip(file, "Hello").expect("valid audio");
            assert_eq!(clip.duration_ms(), 1_060, "{length}");
        }
    }
}
