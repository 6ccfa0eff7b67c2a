//! The busy or congestion tone that follows the announcement of a failed call. Callers understand it in any language.

use strowger_media::clip::SAMPLE_RATE;
use strowger_media::{Clip, Tone, ToneZone};
use strowger_model::ivr::announcement::CallFailure;

/// The tone repeats in whole cadences until it has lasted this long.
const SAMPLES_MIN: usize = 2 * SAMPLE_RATE as usize;

/// An announcement, followed by the tone for its failure.
pub fn append(announcement: &Clip, failure: CallFailure, zone: ToneZone) -> Clip {
    let tone = match failure {
        CallFailure::Busy => Tone::Busy(zone),
        CallFailure::Unavailable | CallFailure::Other => Tone::Congestion(zone),
    };
    let cadence = tone.clip();
    let repeated = cadence.pcm().repeat(SAMPLES_MIN.div_ceil(cadence.pcm().len()));
    Clip::from_pcm([announcement.pcm(), repeated.as_slice()].concat())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn national_tone_follows_the_announcement() {
        let zone = ToneZone::from_calling_code("44");
        for (failure, tone, ms) in
            [(CallFailure::Busy, Tone::Busy(zone), 3_250), (CallFailure::Other, Tone::Congestion(zone), 4_000)]
        {
            let clip = append(&Clip::from_pcm(vec![7; 8_000]), failure, zone);
            assert!(clip.pcm().starts_with(&[7; 8_000]));
            assert!(clip.pcm().ends_with(tone.clip().pcm()));
            assert_eq!(clip.duration_ms(), ms);
        }
    }
}
