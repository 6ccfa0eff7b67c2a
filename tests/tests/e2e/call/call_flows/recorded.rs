//! A caller hears the recording announcement and opts out.

use strowger_tests::cluster::GREETING_HZ;
use strowger_tests::poll::{DEADLINE, eventually};

use super::Flow;
use super::house::{CALLER_HZ, FIRST_HZ, House, ends, hear_each_other, outsider};

pub(super) fn flows() -> Vec<Flow> {
    vec![Flow::new("caller opts out of recording", refuses)]
}

fn refuses(house: &House) {
    let (caller, called) = (outsider("5552011"), house.phone("1523", FIRST_HZ));
    let call = caller.call(house.at(0), "4192");
    let other = called.incoming(0, DEADLINE).expect("the callee rings");
    call.audio().watch_for(GREETING_HZ);
    other.answer();
    eventually(DEADLINE, "the recording announcement plays", || call.audio().watched_at());
    hear_each_other([(&call, CALLER_HZ), (&other, FIRST_HZ)]);
    house.recording_is("5552011", "on");
    call.audio().dial("9");
    house.recording_is("5552011", "refused");
    ends(&call, &other);
    let record = house.record("5552011", "4192");
    let recordings = record["recordings"].as_array();
    assert!(recordings.is_some_and(Vec::is_empty), "{record:#}");
    assert_eq!(record["recording_refused"], true, "{record:#}");
}
