//! Post-processes TTS output: normalises it to the level of the recorded prompts and trims silence, so that it can be
//! spliced between other segments.

use strowger_media::Clip;

use super::TtsError;

/// Target peak: -6 dBFS.
const PEAK: i32 = 16_422;
/// Leading and trailing samples up to this amplitude are trimmed.
const QUIET: u16 = 100;

/// Pause between two segments, in samples at 8 kHz.
const BETWEEN: usize = 480;
/// Pauses after a sentence and after a clause.
const SENTENCE: usize = 2_400;
const CLAUSE: usize = 1_200;

/// Decodes the TTS command's output for `text`.
pub(super) fn decode_clip(mut file: Vec<u8>, text: &str) -> Result<Clip, TtsError> {
    if file.is_empty() {
        return Err(TtsError::Silence);
    }
    give_length(&mut file);
    let clip = Clip::from_file(&file)?;
    let sound = levelled(clip.pcm());
    if sound.is_empty() {
        return Err(TtsError::Silence);
    }
    // A segment that follows a value may start with the punctuation that ends the value's sentence.
    let before = match text.chars().next() {
        Some('.' | '!' | '?' | '。' | '！' | '？') => SENTENCE,
        Some(',' | ';' | ':' | '，' | '；' | '：' | '、') => CLAUSE,
        _ => 0,
    };
    let mut samples = vec![0; before];
    samples.extend(sound);
    samples.extend([0; BETWEEN]);
    Ok(Clip::from_pcm(samples))
}

/// Fixes the data size in a WAV header. A process that writes to a pipe does not know the size in advance, and declares
/// a huge one or zero.
fn give_length(file: &mut [u8]) {
    let mut at = 12;
    while file.starts_with(b"RIFF")
        && let Some(header) = file.get(at..at + 8)
    {
        let is_sound = header.starts_with(b"data");
        let length = header.last_chunk::<4>().copied().unwrap_or_default();
        let length = usize::try_from(u32::from_le_bytes(length)).unwrap_or(usize::MAX);
        let present = file.len() - at - 8;
        if length > present || (is_sound && length == 0) {
            let present = u32::try_from(present).unwrap_or(u32::MAX);
            if let Some(field) = file.get_mut(at + 4..at + 8) {
                field.copy_from_slice(&present.to_le_bytes());
            }
            return;
        }
        if is_sound {
            return;
        }
        at += 8 + length + (length & 1);
    }
}

fn levelled(pcm: &[i16]) -> Vec<i16> {
    let peak = pcm.iter().map(|one| one.unsigned_abs()).max();
    let Some(peak) = peak.filter(|peak| *peak > QUIET).map(i32::from) else {
        return Vec::new();
    };
    let level = |one: &i16| i16::try_from(i32::from(*one) * PEAK / peak).unwrap_or_default();
    let levelled: Vec<i16> = pcm.iter().map(level).collect();
    let is_heard = |one: &i16| one.unsigned_abs() > QUIET;
    let first = levelled.iter().position(is_heard);
    let last = levelled.iter().rposition(is_heard);
    let heard = first.zip(last).and_then(|(first, last)| levelled.get(first..=last));
    heard.unwrap_or_default().to_vec()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A WAV file with a second of silence, one of a tone, and another of silence.
    fn file() -> Vec<u8> {
        let tone = |place: i16| if place % 20 < 10 { 3_000 } else { -3_000 };
        let mut samples = vec![0; 8_000];
        samples.extend((0..8_000).map(tone));
        samples.extend([0; 8_000]);
        Clip::from_pcm(samples).to_wav()
    }

    #[test]
    fn a_spoken_text_is_cut_and_as_loud_as_the_words() {
        let clip = decode_clip(file(), "Hello").expect("valid audio");
        assert_eq!(clip.duration_ms(), 1_060);
        let peak = clip.pcm().iter().map(|one| one.unsigned_abs()).max();
        assert_eq!(peak, Some(16_422));
        let next = decode_clip(file(), ". It costs").expect("valid audio");
        assert_eq!(next.duration_ms(), 1_360, "after the end of a sentence");
        assert_eq!(decode_clip(Vec::new(), "").err(), Some(TtsError::Silence));
        let silence = Clip::from_pcm(vec![0; 100]).to_wav();
        assert_eq!(decode_clip(silence, "").err(), Some(TtsError::Silence));
        assert!(matches!(decode_clip(b"Hello".to_vec(), ""), Err(TtsError::Sound(_))));
    }

    #[test]
    fn a_file_from_a_pipe_may_claim_any_length() {
        for length in [0_u32, 0x7fff_f000, u32::MAX] {
            let mut file = file();
            file[40..44].copy_from_slice(&length.to_le_bytes());
            let clip = decode_clip(file, "Hello").expect("valid audio");
            assert_eq!(clip.duration_ms(), 1_060, "{length}");
        }
    }
}
