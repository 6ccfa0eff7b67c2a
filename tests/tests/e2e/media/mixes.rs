//! Assertions on mixed audio that contains several tones.

use std::time::Duration;

use strowger_tests::phone::Call;
use strowger_tests::poll::DEADLINE;
use strowger_tests::tone;

/// The length of audio that is analysed.
const HEARD: Duration = Duration::from_millis(400);
/// All the audio that a phone buffers.
const KEPT: Duration = Duration::from_secs(3);

/// Asserts that each party receives all the other tones, but not its own.
pub(crate) fn all_hear(parties: &[(&Call, u32)]) {
    for (call, _) in parties {
        call.audio().forget();
    }
    for (call, own) in parties {
        let others = parties.iter().map(|(_, hz)| *hz).filter(|hz| hz != own);
        hears_only(call, &others.collect::<Vec<u32>>(), &[*own]);
    }
}

/// Asserts that this tone is absent from the last few seconds of a party's audio.
pub(crate) fn never_heard(call: &Call, hz: u32) {
    let share = tone::share(&call.audio().heard(KEPT), tone::RATE, hz);
    assert!(share < 0.02, "{share} of the energy was at {hz} Hz");
}

/// Asserts that a party receives every `expected` tone and no `unwanted` one.
pub(crate) fn hears_only(call: &Call, wanted: &[u32], unwanted: &[u32]) {
    let heard = || {
        let samples = call.audio().heard(HEARD);
        let share = |hz: &u32| tone::share_of_bent(&samples, tone::RATE, *hz);
        let shares = [wanted, unwanted].map(|all| all.iter().map(share).collect::<Vec<f64>>());
        (samples.len(), shares)
    };
    // Equal tones have equal energy ratios.
    let least = 0.6 / wanted.len() as f64;
    let is_right = || {
        let (length, [wanted, unwanted]) = heard();
        let is_whole = length >= 3_200;
        is_whole && wanted.iter().all(|one| *one >= least) && unwanted.iter().all(|one| *one < 0.05)
    };
    call.wait(DEADLINE, |_| is_right()).unwrap_or_else(|| panic!("{wanted:?} and not {unwanted:?}: {:?}", heard()));
}
