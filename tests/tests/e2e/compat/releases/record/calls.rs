//! The calls of a fixture. They are short, because encrypted audio does not compress.

use std::time::Duration;

use serde_json::json;
use strowger_tests::api::Api;
use strowger_tests::cluster::{GREETING_HZ, MUSIC_HZ};
use strowger_tests::phone::blf::BlfPhone;
use strowger_tests::phone::message::Login;
use strowger_tests::phone::{Call, Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};

use super::{back_up, command, wait_for};
use crate::compat::releases::fixture::{Fixture, SERVER, registered};

const ANNA: &str = "62345678";
const TRUNK_HZ: u32 = 440;
const EXTENSION_HZ: u32 = 700;
const TALK_TIME: Duration = Duration::from_millis(700);
const AUTO_ANSWER: Policy = Policy::Answer { after: Duration::ZERO, talk_time: None };

/// Two recorded calls for a client, each with an outcome.
pub fn place_billed_calls(fixture: &Fixture, api: &Api) {
    let (anna, agent) = (trunk_caller(ANNA), auto_answer_phone("1001"));
    fixture.cli("n1", "agent sign-in a1");
    for _ in 0..2 {
        let call = anna.call(SERVER, "4008");
        wait_for_tone(&call, EXTENSION_HZ);
        let id = wait_for(api, "calls", "/0/id");
        command(api, json!({"type": "outcome", "call": id, "outcome": "order", "note": "two filters"}));
        hang_up(api, [call]);
    }
    fixture.cli("n1", "agent sign-out a1");
    assert_eq!(agent.register(SERVER, 0), Some(200));
}

pub fn place_all(fixture: &Fixture, api: &Api) {
    let _agent = auto_answer_phone("1001");
    let carrier = Phone::at(([127, 0, 0, 50], 5070).into(), "carrier", "", TRUNK_HZ);
    carrier.set_policy(AUTO_ANSWER);
    fixture.cli("n1", "agent sign-in a1");
    fixture.cli("n1", "task add offer --number +861062340002");
    let lead = carrier.incoming(0, DEADLINE).expect("the campaign dials");
    wait_for_tone(&lead, EXTENSION_HZ);
    hang_up(api, [lead]);

    back_up_during_calls(fixture, api);
    fixture.cli("n1", "agent sign-out a1");
    change_voicemail_pin(api);
    leave_voicemail(api);
    place_training_call(fixture, api);
    subscribe_to_blf();
}

/// A callback request; then an answered, an abandoned and an outbound call, with a backup during them.
fn back_up_during_calls(fixture: &Fixture, api: &Api) {
    let [anna, li, unknown] = [ANNA, "13800138000", "62349999"].map(trunk_caller);
    let callback = li.call(SERVER, "4009");
    wait_for_tone(&callback, MUSIC_HZ);
    callback.audio().send_dtmf("1");
    callback.ended(DEADLINE).expect("the callback is confirmed");

    let abandoned = unknown.call(SERVER, "4009");
    wait_for_tone(&abandoned, MUSIC_HZ);
    let colleague = registered("1002");
    let outbound = colleague.call(SERVER, "962340001");
    wait_for_tone(&outbound, TRUNK_HZ);
    // Wait long enough that the abandoned call does not count as a short abandon.
    std::thread::sleep(Duration::from_secs(5));
    let answered = anna.call(SERVER, "4008");
    wait_for_tone(&answered, EXTENSION_HZ);
    std::thread::sleep(TALK_TIME);
    back_up(fixture, "busy-backup");
    hang_up(api, [answered, abandoned, outbound]);
}

fn change_voicemail_pin(api: &Api) {
    let owner = registered("1002");
    let call = owner.call(SERVER, "*97");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    call.audio().send_dtmf("054711#");
    std::thread::sleep(Duration::from_secs(4));
    call.audio().send_dtmf("4711#");
    eventually(DEADLINE, "the PIN is stored", || {
        api.list("/v1/mailboxes")?.into_iter().find(|mailbox| mailbox["pin_changed"] == true)
    });
    hang_up(api, [call]);
}

fn leave_voicemail(api: &Api) {
    let caller = trunk_caller(ANNA);
    let call = caller.call(SERVER, "4000");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    call.audio().send_dtmf("#");
    std::thread::sleep(Duration::from_secs(4));
    hang_up(api, [call]);
}

/// The transcript stays pending, because the trainee's transcription endpoint is down.
fn place_training_call(fixture: &Fixture, api: &Api) {
    let trainee = auto_answer_phone("1004");
    fixture.cli("n1", "training call a3 late-order");
    let call = trainee.incoming(0, DEADLINE).expect("the trainee's phone rings");
    std::thread::sleep(TALK_TIME);
    call.audio().send_dtmf("#");
    wait_for_tone(&call, GREETING_HZ);
    hang_up(api, [call]);
    assert_eq!(trainee.register(SERVER, 0), Some(200));
}

/// Leaves a BLF subscription in the fixture. The watched extension never changes state, so no unanswered NOTIFY can end
/// the subscription.
fn subscribe_to_blf() {
    let login = Login::new("1002", "fixture-secret-1002");
    let mut blf = BlfPhone::new([127, 0, 0, 80].into(), login, SERVER);
    assert_eq!(blf.subscribe("2001", "dialog", 3_600).status(), Some(200));
    blf.wait(0, DEADLINE, |_| true).expect("the first NOTIFY");
}

fn trunk_caller(number: &str) -> Phone {
    Phone::new([127, 0, 0, 50].into(), number, "", TRUNK_HZ)
}

fn auto_answer_phone(extension: &str) -> Phone {
    let phone = registered(extension);
    phone.set_policy(AUTO_ANSWER);
    phone
}

#[track_caller]
fn wait_for_tone(call: &Call, hz: u32) {
    let heard = call.wait(DEADLINE, |_| call.audio().detects_tone(hz));
    assert!(heard.is_some(), "{:?}", call.view());
}

fn hang_up(api: &Api, calls: impl IntoIterator<Item = Call>) {
    calls.into_iter().for_each(|call| call.hang_up());
    eventually(DEADLINE, "all calls have ended", || api.list("/v1/calls").filter(Vec::is_empty));
}
