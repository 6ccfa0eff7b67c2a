//! Failover matrix cases for attended transfers and parked calls.

use std::time::Instant;

use super::{CALLER_HZ, CallSetup, Case, Fixture, OTHER_HZ, noop};
use crate::failover::reinvite::{assert_tone, auto_answer};
use strowger_tests::cluster::MUSIC_HZ;
use strowger_tests::poll::DEADLINE;

impl Fixture {
    /// Connects two phones through the victim. The callee then holds, and consults a colleague through another node.
    fn start_consultation(&self, from: &str, callee: &str, colleague: &str) -> CallSetup {
        let mut setup = self.connect(from, callee);
        assert_eq!(setup.calls[1].hold(), Some(200));
        let colleague_phone = self.phone(colleague, OTHER_HZ);
        auto_answer(&colleague_phone);
        let consult = setup.phones[1].call(self.survivor_address, colleague);
        assert!(consult.answered(DEADLINE), "{:?}", consult.view());
        let colleague_leg = colleague_phone.incoming(0, DEADLINE).expect("the colleague rings");
        setup.phones.push(colleague_phone);
        setup.calls.extend([consult, colleague_leg]);
        setup
    }
}

/// Completes the attended transfer, connecting the caller to the colleague.
fn complete_transfer(setup: &mut CallSetup) {
    let transferor_leg = &setup.calls[1];
    assert_eq!(transferor_leg.refer_replacing(&setup.calls[2]), Some(202), "{:?}", transferor_leg.view());
    setup.connected_at = Some(Instant::now());
    setup.calls[2].ended(DEADLINE).expect("the consultation call ends");
}

/// The held call is on a surviving node, and the consultation goes through the victim.
fn consult_through_victim(fixture: &Fixture) -> CallSetup {
    let caller = fixture.phone("1097", CALLER_HZ);
    let [transferor, colleague_phone] = ["1098", "1099"].map(|user| fixture.phone(user, OTHER_HZ));
    auto_answer(&transferor);
    auto_answer(&colleague_phone);
    let held_leg = caller.call(fixture.survivor_address, "1098");
    assert!(held_leg.answered(DEADLINE), "{:?}", held_leg.view());
    let transferor_leg = transferor.incoming(0, DEADLINE).expect("the transferor rings");
    assert_eq!(transferor_leg.hold(), Some(200));
    let consult = transferor.call(fixture.victim_address, "1099");
    assert!(consult.answered(DEADLINE), "{:?}", consult.view());
    let colleague_leg = colleague_phone.incoming(0, DEADLINE).expect("the colleague rings");
    assert_tone(&colleague_leg, OTHER_HZ, "consultation audio before the kill");
    CallSetup {
        phones: vec![caller, transferor, colleague_phone],
        calls: vec![consult, colleague_leg, held_leg, transferor_leg],
        pending_request: None,
        callback: None,
        connected_at: None,
    }
}

pub(super) const CASES: [Case; 5] = [
    Case {
        name: "consulting, held call on another node",
        api_state: "bridged",
        trigger: None,
        from: "1098",
        setup: consult_through_victim,
        after_kill: noop,
        verify: |_, setup| {
            let [consult, colleague_leg, held_leg, transferor_leg] = &setup.calls[..] else {
                unreachable!("the setup creates four legs");
            };
            assert_tone(colleague_leg, OTHER_HZ, "consultation audio after the kill");
            assert_eq!(transferor_leg.refer_replacing(consult), Some(202), "{:?}", transferor_leg.view());
            consult.ended(DEADLINE).expect("the consultation call ends");
            for (call, hz) in [(held_leg, OTHER_HZ), (colleague_leg, CALLER_HZ)] {
                call.audio().clear_samples();
                assert_tone(call, hz, "audio after the transfer");
            }
            colleague_leg.hang_up();
            held_leg.ended(DEADLINE).expect("the caller receives a BYE");
            // The talk time is in the other call's CDR.
            None
        },
        dispositions: &["answered"],
    },
    Case {
        name: "held for a DTMF consultation",
        api_state: "held",
        trigger: None,
        from: "1094",
        setup: |fixture| {
            let mut setup = fixture.connect("1094", "1095");
            let colleague_phone = fixture.phone("1096", OTHER_HZ);
            auto_answer(&colleague_phone);
            let transferor_audio = setup.calls[1].audio();
            transferor_audio.send_dtmf("*2");
            assert_tone(&setup.calls[0], MUSIC_HZ, "music before");
            transferor_audio.send_dtmf("1096#");
            let colleague_leg = colleague_phone.incoming(0, DEADLINE).expect("the colleague rings");
            setup.calls.push(colleague_leg);
            setup.phones.push(colleague_phone);
            assert_tone(&setup.calls[2], OTHER_HZ, "consultation audio before the kill");
            setup
        },
        after_kill: noop,
        verify: |_, setup| {
            assert_tone(&setup.calls[0], MUSIC_HZ, "music after");
            assert_tone(&setup.calls[2], OTHER_HZ, "consultation audio after the kill");
            setup.calls[1].hang_up();
            setup.connected_at = Some(Instant::now());
            Some([setup.calls[0].clone(), setup.calls[2].clone()])
        },
        dispositions: &["answered"],
    },
    Case {
        name: "held for a consultation",
        api_state: "held",
        trigger: None,
        from: "1031",
        setup: |fixture| {
            let setup = fixture.start_consultation("1031", "1032", "1033");
            assert_tone(&setup.calls[0], MUSIC_HZ, "music before");
            setup
        },
        after_kill: noop,
        verify: |_, setup| {
            assert_tone(&setup.calls[0], MUSIC_HZ, "music after");
            assert_tone(&setup.calls[3], OTHER_HZ, "consultation audio after the kill");
            complete_transfer(setup);
            Some([setup.calls[0].clone(), setup.calls[3].clone()])
        },
        dispositions: &["answered"],
    },
    Case {
        name: "after an attended transfer",
        api_state: "bridged",
        trigger: None,
        from: "1034",
        setup: |fixture| {
            let mut setup = fixture.start_consultation("1034", "1035", "1036");
            complete_transfer(&mut setup);
            assert_tone(&setup.calls[3], CALLER_HZ, "audio to the colleague before the kill");
            setup
        },
        after_kill: noop,
        verify: |_, setup| Some([setup.calls[0].clone(), setup.calls[3].clone()]),
        dispositions: &["answered"],
    },
    Case {
        name: "parked in a slot",
        api_state: "parked",
        trigger: None,
        from: "1037",
        setup: |fixture| {
            let mut setup = fixture.connect("1037", "1038");
            setup.phones.push(fixture.phone("1039", OTHER_HZ));
            assert_eq!(setup.calls[1].refer("701"), Some(202));
            assert_tone(&setup.calls[0], MUSIC_HZ, "music before");
            setup
        },
        after_kill: noop,
        verify: |fixture, setup| {
            assert_tone(&setup.calls[0], MUSIC_HZ, "music after");
            let retriever = setup.phones[2].call(fixture.survivor_address, "701");
            assert!(retriever.answered(DEADLINE), "{:?}", retriever.view());
            Some([setup.calls[0].clone(), retriever])
        },
        dispositions: &["answered"],
    },
];
