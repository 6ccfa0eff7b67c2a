//! Reception workflows with baresip phones and Asterisk as the carrier, verified by what the phones receive.

mod office;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use strowger_tests::cluster::{GREETING_HZ, MUSIC_HZ};
use strowger_tests::phone::lamp::Light;
use strowger_tests::poll::DEADLINE;

use self::office::Office;

#[test]
#[ignore = "make test-long PART=interop"]
fn a_receptionists_day() {
    day(false);
}

#[test]
#[ignore = "make test-long PART=interop"]
fn a_receptionists_day_with_a_node_kill_in_every_scene() {
    day(true);
}

fn day(kills: bool) {
    let Some(mut office) = Office::open(kills) else {
        return;
    };
    let scenes: [fn(&mut Office); 9] = [
        echo_test,
        direct_dial,
        dial_by_name,
        queue_pickup,
        parking,
        voicemail,
        moderated_conference,
        follow_me,
        night_mode,
    ];
    let mut failed = 0;
    for scene in scenes {
        // One failure must not hide those of later scenarios.
        if catch_unwind(AssertUnwindSafe(|| scene(&mut office))).is_err() {
            failed += 1;
            for person in office.people() {
                person.hang_up();
            }
        }
        office.settle();
    }
    assert_eq!(failed, 0, "failed scenarios");
    assert!(office.cluster.panics().is_empty());
}

fn echo_test(office: &mut Office) {
    office.reception.call("*43");
    office.reception.hears(office.reception.hz);
    office.failover();
    office.reception.hears(office.reception.hz);
    office.reception.hang_up();
}

/// An unreachable extension is announced, and the caller dials another.
fn direct_dial(office: &mut Office) {
    office.call_menu();
    office.customer.press("1003");
    office.customer.hears_speech();
    office.failover();
    office.customer.hears(GREETING_HZ);
    office.customer.press("1002");
    office.colleague.answer();
    office.customer.talks_to(&office.colleague);
    let sip = office.colleague.log();
    assert!(sip.contains("From: \"Main: "), "name prefix");
    assert!(sip.contains("Alert-Info: <http://127.0.0.1/Bellcore-dr2>"));
    office.colleague.hang_up();
    office.customer.is_released();
}

fn dial_by_name(office: &mut Office) {
    office.call_menu();
    office.customer.press("3");
    office.customer.hears_speech();
    office.customer.press("645#");
    office.customer.hears_speech();
    office.failover();
    office.customer.hears_speech();
    office.customer.press("1");
    office.colleague.answer();
    office.customer.talks_to(&office.colleague);
    office.customer.hang_up();
    office.colleague.is_released();
}

fn queue_pickup(office: &mut Office) {
    office.colleague.dial_code("*11");
    office.call_menu();
    office.customer.press("1#");
    office.colleague.sees("CALL_INCOMING");
    // A call can be picked up once it has rung for a second.
    std::thread::sleep(Duration::from_millis(1_500));
    office.reception.call("*81002");
    office.colleague.is_released();
    office.customer.talks_to(&office.reception);
    office.failover();
    office.customer.talks_to(&office.reception);
    office.customer.hang_up();
    office.reception.is_released();
    office.colleague.dial_code("*12");
}

fn parking(office: &mut Office) {
    office.call_reception();
    office.reception.press("*2");
    office.customer.hears(MUSIC_HZ);
    office.reception.press("700#");
    office.reception.hears_speech();
    office.reception.is_released();
    let slot = office.lamp("701", "dialog");
    assert!(slot.shows(Light::Talks, DEADLINE).is_some());
    office.failover();
    office.customer.hears(MUSIC_HZ);
    office.colleague.call("701");
    office.customer.talks_to(&office.colleague);
    assert!(slot.shows(Light::Free, DEADLINE).is_some());
    office.customer.hang_up();
    office.colleague.is_released();
}

/// The caller is transferred to a shared mailbox, returns to the operator with 0, and leaves a message the second time.
fn voicemail(office: &mut Office) {
    let transfer = |office: &mut Office| {
        office.reception.transfer("*1002");
        office.reception.is_released();
        office.customer.hears_speech();
    };
    office.call_reception();
    transfer(office);
    office.failover();
    office.customer.hears_speech();
    office.customer.press("0");
    office.reception.answer();
    office.customer.talks_to(&office.reception);
    transfer(office);
    office.customer.press("#");
    // Pauses distinguish the message from a steady hum, which would be discarded.
    for _ in 0..4 {
        std::thread::sleep(Duration::from_secs(1));
        office.customer.command("mute", "");
    }
    let mwi = office.lamp("1001", "message-summary");
    office.customer.hang_up();
    let lit = mwi.wait(0, DEADLINE, |notify| notify.body.contains("Messages-Waiting: yes"));
    assert!(lit.is_some());
    assert!(!office.colleague.wait_for("CALL_INCOMING", Duration::ZERO));
    office.colleague.call("*97");
    office.colleague.hears(office.customer.hz);
    office.colleague.hang_up();
}

fn moderated_conference(office: &mut Office) {
    office.customer.call("0305554900");
    office.colleague.call("7000");
    for guest in [&mut office.customer, &mut office.colleague] {
        guest.sees("CALL_ESTABLISHED");
        guest.press("2468#");
    }
    office.colleague.hears(MUSIC_HZ);
    office.customer.hears(MUSIC_HZ);
    office.failover();
    office.customer.hears(MUSIC_HZ);
    office.colleague.hang_up();
    office.reception.call("7000");
    office.reception.sees("CALL_ESTABLISHED");
    office.reception.press("975310#");
    office.customer.talks_to(&office.reception);
    office.reception.hang_up();
    office.customer.is_released();
}

fn follow_me(office: &mut Office) {
    office.colleague.dial_code("*2101715550123");
    office.call_reception();
    office.reception.transfer("1002");
    office.colleague.sees("CALL_INCOMING");
    office.mobile.answer();
    office.mobile.hears_speech();
    office.failover();
    office.mobile.hears_speech();
    assert_eq!(office.customer.tenths_of(office.mobile.hz), 0, "connected before confirmation");
    office.colleague.forget();
    office.mobile.press("1");
    office.customer.talks_to(&office.mobile);
    office.colleague.is_released();
    office.reception.is_released();
    office.mobile.hang_up();
    office.customer.is_released();
}

/// After hours, the desk and the mobile ring together.
fn night_mode(office: &mut Office) {
    let key = office.lamp("*280", "dialog");
    assert!(key.shows(Light::Free, DEADLINE).is_some());
    office.reception.dial_code("*280");
    assert!(key.shows(Light::Talks, DEADLINE).is_some());
    office.failover();
    office.customer.call("0305554000");
    office.colleague.sees("CALL_INCOMING");
    office.mobile.answer();
    office.customer.talks_to(&office.mobile);
    office.colleague.is_released();
    office.customer.hang_up();
    office.mobile.is_released();
    office.reception.dial_code("*280");
    assert!(key.shows(Light::Free, DEADLINE).is_some());
    office.call_menu();
    office.customer.hang_up();
}
