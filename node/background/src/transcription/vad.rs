//! Voice activity detection: splits one channel into utterances. Whisper hallucinates text for silence, so none is
//! sent.

use std::ops::Range;

/// Samples in a frame: 20 ms.
pub const FRAME: usize = 160;
/// A pause of this many frames ends an utterance.
const PAUSE: usize = 60;
/// Frames kept on either side, for quiet consonants.
const MARGIN: usize = 15;
/// A run with fewer voiced frames is discarded as a click.
const VOICED_MIN: usize = 6;
/// Maximum frames in an utterance, so that it fits Whisper's 30 s window.
const LENGTH_MAX: usize = 1_400;
/// Minimum and maximum amplitude threshold for speech: above the noise of a clean line, and below ordinary speech.
const THRESHOLD: (u32, u32) = (100, 600);

/// The frames of each utterance, given the mean amplitude of each frame.
pub fn utterances(levels: &[u32]) -> Vec<Range<usize>> {
    let mut sorted = levels.to_vec();
    sorted.sort_unstable();
    let noise = sorted.get(sorted.len() / 5).copied().unwrap_or(0);
    let threshold = (noise * 3).clamp(THRESHOLD.0, THRESHOLD.1);
    let voiced: Vec<usize> = (0..levels.len()).filter(|frame| levels[*frame] > threshold).collect();
    let mut utterances = Vec::new();
    for run in voiced.chunk_by(|previous, next| next - previous <= PAUSE).filter(|run| run.len() >= VOICED_MIN) {
        let mut start = run[0].saturating_sub(MARGIN);
        let end = levels.len().min(run[run.len() - 1] + 1 + MARGIN);
        while end - start > LENGTH_MAX {
            // The quietest 200 ms are most likely between two words.
            let candidates = start + LENGTH_MAX / 2..start + LENGTH_MAX - PAUSE;
            let cut = candidates.min_by_key(|frame| levels[frame - 5..frame + 5].iter().sum::<u32>()).unwrap_or(end);
            utterances.push(start..cut);
            start = cut;
        }
        utterances.push(start..end);
    }
    utterances
}

#[cfg(test)]
mod tests {
    use super::*;

    fn detect(segments: &[(u32, usize)]) -> Vec<Range<usize>> {
        let levels = segments.iter().flat_map(|(level, frames)| vec![*level; *frames]);
        utterances(&levels.collect::<Vec<_>>())
    }

    #[test]
    fn silence_noise_and_clicks_are_dropped() {
        assert!(detect(&[]).is_empty());
        assert!(detect(&[(250, 500), (9_000, 2), (250, 500)]).is_empty());
        let speech = [(8, 100), (900, 50), (8, 20), (900, 30), (8, 200), (900, 10)];
        assert_eq!(detect(&speech), [85..215, 385..410]);
    }

    #[test]
    fn a_monologue_is_split_between_words() {
        assert_eq!(detect(&[(900, 1_000), (8, 10), (900, 990)]), [0..1_005, 1_005..2_000]);
    }
}
