//! A call in an IVR menu.

use strowger_tests::cluster::GREETING_HZ;
use strowger_tests::poll::DEADLINE;

use super::{Row, nothing};
use crate::failover::reinvite::hears;

pub(super) const ROWS: [Row; 1] = [Row {
    name: "waiting for DTMF in a menu",
    word: "menu",
    passes: None,
    from: "5550006",
    begin: |scene| {
        let begun = scene.joins("5550006", "4011", "1090");
        hears(&begun.calls[0], GREETING_HZ, "the menu before");
        begun
    },
    meanwhile: nothing,
    after: |_, begun| {
        hears(&begun.calls[0], GREETING_HZ, "the menu again");
        begun.calls[0].audio().dial("1");
        let called = begun.phones[1].incoming(0, DEADLINE).expect("the extension rings");
        called.answer();
        Some([begun.calls[0].clone(), called])
    },
    records: &["answered"],
}];
