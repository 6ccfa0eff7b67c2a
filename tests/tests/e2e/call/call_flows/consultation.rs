//! Attended transfer from a single-line phone, by DTMF feature code and by command.

use strowger_tests::cluster::MUSIC_HZ;
use strowger_tests::poll::{DEADLINE, eventually};

use super::Flow;
use super::fixture::{CALLER_HZ, FIRST_HZ, LAST_HZ, Pbx, assert_two_way_audio, connect, hang_up, segments};
use crate::failover::reinvite::assert_tone;

pub(super) fn flows() -> Vec<Flow> {
    vec![Flow::new("consultation by feature code", by_feature_code), Flow::new("consultation by command", by_command)]
}

/// The feature code cancels the first consultation; hanging up completes the second as a transfer.
fn by_feature_code(pbx: &Pbx) {
    let [caller, callee, third] = pbx.three_phones(["1450", "1451", "1452"]);
    let [call, transferor] = connect(&caller, &callee, pbx.service(0));
    // Digits that are not a feature code are relayed to the far end.
    call.audio().send_dtmf("*15#");
    eventually(DEADLINE, "the far end receives the digits", || {
        (transferor.audio().counts().digits == "*15#").then_some(())
    });
    for round in 0..2 {
        transferor.audio().send_dtmf("*2");
        assert_tone(&call, MUSIC_HZ, "the caller on hold");
        transferor.audio().send_dtmf("1452#");
        let target = third.incoming(round, DEADLINE).expect("the transfer target rings");
        target.answer();
        assert_two_way_audio([(&transferor, FIRST_HZ), (&target, LAST_HZ)]);
        assert_tone(&call, MUSIC_HZ, "the caller, still on hold");
        if round == 0 {
            transferor.audio().send_dtmf("*2");
            target.ended(DEADLINE).expect("the transfer target is released");
            assert_eq!(target.audio().counts().digits, "", "feature codes are not relayed");
            assert_two_way_audio([(&call, CALLER_HZ), (&transferor, FIRST_HZ)]);
        } else {
            transferor.hang_up();
            assert_two_way_audio([(&call, CALLER_HZ), (&target, LAST_HZ)]);
            hang_up(&call, &target);
        }
    }
    assert_eq!(call.audio().counts().digits, "");
    let cdr = pbx.cdr("1450", "1451");
    let consultation = ["hold 1451 1450", "ring 1452 1451", "consult 1451 1452"];
    let expected = [
        &["ring 1451 1450", "talk 1450 1451"][..],
        &consultation,
        &["talk 1450 1451"],
        &consultation,
        &["talk 1450 1452"],
    ];
    assert_eq!(segments(&cdr), expected.concat(), "{cdr:#}");
    let transfers = cdr["transfers"].as_array().into_iter().flatten();
    let statuses: Vec<_> = transfers.map(|transfer| &transfer["status"]).collect();
    assert_eq!(statuses, [487, 200], "{cdr:#}");
}

/// An API client starts a consultation for the callee and cancels it, then starts another and completes the transfer.
fn by_command(pbx: &Pbx) {
    let [caller, callee, third] = pbx.three_phones(["1453", "1454", "1455"]);
    let [call, transferor] = connect(&caller, &callee, pbx.service(1));
    let id = pbx.call_id("1453");
    for (round, action) in ["reconnect", "complete"].into_iter().enumerate() {
        pbx.command(&["call", "transfer", &id, "1455", "--consult"]);
        let target = third.incoming(round, DEADLINE).expect("the transfer target rings");
        assert_tone(&call, MUSIC_HZ, "the caller on hold");
        target.answer();
        assert_two_way_audio([(&transferor, FIRST_HZ), (&target, LAST_HZ)]);
        pbx.command(&["call", action, &id]);
        if round == 0 {
            target.ended(DEADLINE).expect("the transfer target is released");
            assert_two_way_audio([(&call, CALLER_HZ), (&transferor, FIRST_HZ)]);
        } else {
            transferor.ended(DEADLINE).expect("the transferor is released");
            assert_two_way_audio([(&call, CALLER_HZ), (&target, LAST_HZ)]);
            hang_up(&target, &call);
        }
    }
}
