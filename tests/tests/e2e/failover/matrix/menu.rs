//! A call in an IVR menu.

use strowger_tests::cluster::GREETING_HZ;
use strowger_tests::poll::DEADLINE;

use super::{Case, noop};
use crate::failover::reinvite::assert_tone;

pub(super) const CASES: [Case; 1] = [Case {
    name: "waiting for DTMF in a menu",
    api_state: "menu",
    trigger: None,
    from: "5550006",
    setup: |fixture| {
        let setup = fixture.call_inbound("5550006", "4011", "1090");
        assert_tone(&setup.calls[0], GREETING_HZ, "the menu before");
        setup
    },
    after_kill: noop,
    verify: |_, setup| {
        assert_tone(&setup.calls[0], GREETING_HZ, "the menu again");
        setup.calls[0].audio().send_dtmf("1");
        let callee_leg = setup.phones[1].incoming(0, DEADLINE).expect("the extension rings");
        callee_leg.answer();
        Some([setup.calls[0].clone(), callee_leg])
    },
    dispositions: &["answered"],
}];
