//! A caller hears the recording announcement and opts out.

use strowger_tests::cluster::GREETING_HZ;
use strowger_tests::poll::{DEADLINE, eventually};

use super::Flow;
use super::fixture::{CALLER_HZ, FIRST_HZ, Pbx, assert_two_way_audio, external_phone, hang_up};

pub(super) fn flows() -> Vec<Flow> {
    vec![Flow::new("caller opts out of recording", opt_out)]
}

fn opt_out(pbx: &Pbx) {
    let (caller, callee) = (external_phone("5552011"), pbx.phone("1523", FIRST_HZ));
    let call = caller.call(pbx.service(0), "4192");
    let other = callee.incoming(0, DEADLINE).expect("the callee rings");
    call.audio().watch_for(GREETING_HZ);
    other.answer();
    eventually(DEADLINE, "the recording announcement plays", || call.audio().watched_at());
    assert_two_way_audio([(&call, CALLER_HZ), (&other, FIRST_HZ)]);
    pbx.wait_recording_state("5552011", "on");
    call.audio().send_dtmf("9");
    pbx.wait_recording_state("5552011", "refused");
    hang_up(&call, &other);
    let cdr = pbx.cdr("5552011", "4192");
    let recordings = cdr["recordings"].as_array();
    assert!(recordings.is_some_and(Vec::is_empty), "{cdr:#}");
    assert_eq!(cdr["recording_refused"], true, "{cdr:#}");
}
