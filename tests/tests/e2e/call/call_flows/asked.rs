//! Attended transfer from a single-line phone, by DTMF feature code and by command.

use strowger_tests::cluster::MUSIC_HZ;
use strowger_tests::poll::{DEADLINE, eventually};

use super::Flow;
use super::house::{CALLER_HZ, FIRST_HZ, House, LAST_HZ, ends, hear_each_other, story, talk};
use crate::failover::reinvite::hears;

pub(super) fn flows() -> Vec<Flow> {
    vec![Flow::new("consultation by feature code", by_code), Flow::new("consultation by command", by_command)]
}

/// The feature code cancels the first consultation; hanging up completes the second as a transfer.
fn by_code(house: &House) {
    let [caller, called, third] = house.three(["1450", "1451", "1452"]);
    let [call, own] = talk(&caller, &called, house.at(0));
    // Digits that are not a feature code are relayed to the far end.
    call.audio().dial("*15#");
    eventually(DEADLINE, "the far end receives the digits", || (own.audio().counts().digits == "*15#").then_some(()));
    for round in 0..2 {
        own.audio().dial("*2");
        hears(&call, MUSIC_HZ, "the caller on hold");
        own.audio().dial("1452#");
        let asked = third.incoming(round, DEADLINE).expect("the transfer target rings");
        asked.answer();
        hear_each_other([(&own, FIRST_HZ), (&asked, LAST_HZ)]);
        hears(&call, MUSIC_HZ, "the caller, still on hold");
        if round == 0 {
            own.audio().dial("*2");
            asked.ended(DEADLINE).expect("the transfer target is released");
            assert_eq!(asked.audio().counts().digits, "", "feature codes are not relayed");
            hear_each_other([(&call, CALLER_HZ), (&own, FIRST_HZ)]);
        } else {
            own.hang_up();
            hear_each_other([(&call, CALLER_HZ), (&asked, LAST_HZ)]);
            ends(&call, &asked);
        }
    }
    assert_eq!(call.audio().counts().digits, "");
    let record = house.record("1450", "1451");
    let question = ["hold 1451 1450", "ring 1452 1451", "consult 1451 1452"];
    let parts =
        [&["ring 1451 1450", "talk 1450 1451"][..], &question, &["talk 1450 1451"], &question, &["talk 1450 1452"]];
    assert_eq!(story(&record), parts.concat(), "{record:#}");
    let transfers = record["transfers"].as_array().into_iter().flatten();
    let told: Vec<_> = transfers.map(|one| &one["status"]).collect();
    assert_eq!(told, [487, 200], "{record:#}");
}

/// An API client starts a consultation for the callee and cancels it, then starts another and completes the transfer.
fn by_command(house: &House) {
    let [caller, called, third] = house.three(["1453", "1454", "1455"]);
    let [call, own] = talk(&caller, &called, house.at(1));
    let id = house.call_of("1453");
    for (round, ends_with) in ["reconnect", "complete"].into_iter().enumerate() {
        house.command(&["call", "transfer", &id, "1455", "--consult"]);
        let asked = third.incoming(round, DEADLINE).expect("the transfer target rings");
        hears(&call, MUSIC_HZ, "the caller on hold");
        asked.answer();
        hear_each_other([(&own, FIRST_HZ), (&asked, LAST_HZ)]);
        house.command(&["call", ends_with, &id]);
        if round == 0 {
            asked.ended(DEADLINE).expect("the transfer target is released");
            hear_each_other([(&call, CALLER_HZ), (&own, FIRST_HZ)]);
        } else {
            own.ended(DEADLINE).expect("the transferor is released");
            hear_each_other([(&call, CALLER_HZ), (&asked, LAST_HZ)]);
            ends(&asked, &call);
        }
    }
}
