//! Assertions on mixed audio that contains several tones.

use std::time::Duration;

use strowger_tests::phone::Call;
use strowger_tests::poll::DEADLINE;
use strowger_tests::tone;

/// The length of audio that is analysed.
const ANALYSIS_WINDOW: Duration = Duration::from_millis(400);
/// All the audio that a phone buffers.
const BUFFER_LENGTH: Duration = Duration::from_secs(3);

/// Asserts that each party receives all the other tones, but not its own.
pub(crate) fn assert_mix_minus(parties: &[(&Call, u32)]) {
    for (call, _) in parties {
        call.audio().clear_samples();
    }
    for (call, own_hz) in parties {
        let others = parties.iter().map(|(_, hz)| *hz).filter(|hz| hz != own_hz);
        assert_only_tones(call, &others.collect::<Vec<u32>>(), &[*own_hz]);
    }
}

/// Asserts that this tone is absent from the last few seconds of a party's audio.
pub(crate) fn assert_tone_absent(call: &Call, hz: u32) {
    let ratio = tone::energy_ratio(&call.audio().recent_samples(BUFFER_LENGTH), tone::RATE, hz);
    assert!(ratio < 0.02, "{ratio} of the energy was at {hz} Hz");
}

/// Asserts that a party receives every `expected` tone and no `unwanted` one.
pub(crate) fn assert_only_tones(call: &Call, expected: &[u32], unwanted: &[u32]) {
    let measure = || {
        let samples = call.audio().recent_samples(ANALYSIS_WINDOW);
        let ratio = |hz: &u32| tone::framewise_energy_ratio(&samples, tone::RATE, *hz);
        let ratios = [expected, unwanted].map(|tones| tones.iter().map(ratio).collect::<Vec<f64>>());
        (samples.len(), ratios)
    };
    // Tones of equal volume share the energy equally.
    let min_ratio = 0.6 / expected.len() as f64;
    let is_match = || {
        let (length, [expected, unwanted]) = measure();
        let is_full_window = length >= 3_200;
        is_full_window && expected.iter().all(|share| *share >= min_ratio) && unwanted.iter().all(|share| *share < 0.05)
    };
    call.wait(DEADLINE, |_| is_match()).unwrap_or_else(|| panic!("{expected:?} and not {unwanted:?}: {:?}", measure()));
}
