//! A receptionist's workflows, with baresip as the phones and Asterisk as the carrier. Each step is verified from the
//! audio and signalling that the phones receive.

mod office;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use strowger_tests::cluster::{GREETING_HZ, MUSIC_HZ};
use strowger_tests::phone::blf::BlfState;
use strowger_tests::poll::DEADLINE;

use self::office::Office;

#[test]
#[ignore = "make test-long PART=interop"]
fn receptionists_day_passes_with_real_phones() {
    run_scenarios(false);
}

#[test]
#[ignore = "make test-long PART=interop"]
fn receptionists_day_survives_failover() {
    run_scenarios(true);
}

fn run_scenarios(with_failover: bool) {
    let Some(mut office) = Office::set_up(with_failover) else {
        return;
    };
    let scenarios: [fn(&mut Office); 9] = [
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
    for scenario in scenarios {
        // One failure must not hide those of later scenarios.
        if catch_unwind(AssertUnwindSafe(|| scenario(&mut office))).is_err() {
            failed += 1;
            for phone in office.phones() {
                phone.hang_up();
            }
        }
        office.settle();
    }
    assert_eq!(failed, 0, "failed scenarios");
    assert!(office.cluster.panics().is_empty());
}

fn echo_test(office: &mut Office) {
    office.reception.call("*43");
    office.reception.expect_tone(office.reception.hz);
    office.failover();
    office.reception.expect_tone(office.reception.hz);
    office.reception.hang_up();
}

/// The caller dials an unreachable extension from the menu, gets an announcement, and dials another extension.
fn direct_dial(office: &mut Office) {
    office.call_menu();
    office.customer.send_dtmf("1003");
    office.customer.expect_speech();
    office.failover();
    office.customer.expect_tone(GREETING_HZ);
    office.customer.send_dtmf("1002");
    office.colleague.answer();
    office.customer.assert_two_way_audio(&office.colleague);
    let sip = office.colleague.log();
    assert!(sip.contains("From: \"Main: "), "name prefix");
    assert!(sip.contains("Alert-Info: <http://127.0.0.1/Bellcore-dr2>"));
    office.colleague.hang_up();
    office.customer.expect_hangup();
}

fn dial_by_name(office: &mut Office) {
    office.call_menu();
    office.customer.send_dtmf("3");
    office.customer.expect_speech();
    office.customer.send_dtmf("645#");
    office.customer.expect_speech();
    office.failover();
    office.customer.expect_speech();
    office.customer.send_dtmf("1");
    office.colleague.answer();
    office.customer.assert_two_way_audio(&office.colleague);
    office.customer.hang_up();
    office.colleague.expect_hangup();
}

fn queue_pickup(office: &mut Office) {
    office.colleague.dial_code("*11");
    office.call_menu();
    office.customer.send_dtmf("1#");
    office.colleague.expect_event("CALL_INCOMING");
    // A call can be picked up once it has rung for a second.
    std::thread::sleep(Duration::from_millis(1_500));
    office.reception.call("*81002");
    office.colleague.expect_hangup();
    office.customer.assert_two_way_audio(&office.reception);
    office.failover();
    office.customer.assert_two_way_audio(&office.reception);
    office.customer.hang_up();
    office.reception.expect_hangup();
    office.colleague.dial_code("*12");
}

fn parking(office: &mut Office) {
    office.call_reception();
    office.reception.send_dtmf("*2");
    office.customer.expect_tone(MUSIC_HZ);
    office.reception.send_dtmf("700#");
    office.reception.expect_speech();
    office.reception.expect_hangup();
    let slot = office.subscribe("701", "dialog");
    assert!(slot.wait_for_state(BlfState::Busy, DEADLINE).is_some());
    office.failover();
    office.customer.expect_tone(MUSIC_HZ);
    office.colleague.call("701");
    office.customer.assert_two_way_audio(&office.colleague);
    assert!(slot.wait_for_state(BlfState::Idle, DEADLINE).is_some());
    office.customer.hang_up();
    office.colleague.expect_hangup();
}

/// The caller is transferred to a shared mailbox, returns to the operator with 0, and leaves a message the second time.
fn voicemail(office: &mut Office) {
    let transfer = |office: &mut Office| {
        office.reception.transfer("*1002");
        office.reception.expect_hangup();
        office.customer.expect_speech();
    };
    office.call_reception();
    transfer(office);
    office.failover();
    office.customer.expect_speech();
    office.customer.send_dtmf("0");
    office.reception.answer();
    office.customer.assert_two_way_audio(&office.reception);
    transfer(office);
    office.customer.send_dtmf("#");
    // Pauses distinguish the message from a steady hum, which would be discarded.
    for _ in 0..4 {
        std::thread::sleep(Duration::from_secs(1));
        office.customer.command("mute", "");
    }
    let mwi = office.subscribe("1001", "message-summary");
    office.customer.hang_up();
    let notification = mwi.wait(0, DEADLINE, |notify| notify.body.contains("Messages-Waiting: yes"));
    assert!(notification.is_some());
    assert!(!office.colleague.wait_for("CALL_INCOMING", Duration::ZERO));
    office.colleague.call("*97");
    office.colleague.expect_tone(office.customer.hz);
    office.colleague.hang_up();
}

fn moderated_conference(office: &mut Office) {
    office.customer.call("0305554900");
    office.colleague.call("7000");
    for guest in [&mut office.customer, &mut office.colleague] {
        guest.expect_event("CALL_ESTABLISHED");
        guest.send_dtmf("2468#");
    }
    office.colleague.expect_tone(MUSIC_HZ);
    office.customer.expect_tone(MUSIC_HZ);
    office.failover();
    office.customer.expect_tone(MUSIC_HZ);
    office.colleague.hang_up();
    office.reception.call("7000");
    office.reception.expect_event("CALL_ESTABLISHED");
    office.reception.send_dtmf("975310#");
    office.customer.assert_two_way_audio(&office.reception);
    office.reception.hang_up();
    office.customer.expect_hangup();
}

fn follow_me(office: &mut Office) {
    office.colleague.dial_code("*2101715550123");
    office.call_reception();
    office.reception.transfer("1002");
    office.colleague.expect_event("CALL_INCOMING");
    office.mobile.answer();
    office.mobile.expect_speech();
    office.failover();
    office.mobile.expect_speech();
    assert_eq!(office.customer.tone_windows(office.mobile.hz), 0, "connected before confirmation");
    office.colleague.clear_events();
    office.mobile.send_dtmf("1");
    office.customer.assert_two_way_audio(&office.mobile);
    office.colleague.expect_hangup();
    office.reception.expect_hangup();
    office.mobile.hang_up();
    office.customer.expect_hangup();
}

/// After hours, the desk and the mobile ring together.
fn night_mode(office: &mut Office) {
    let blf = office.subscribe("*280", "dialog");
    assert!(blf.wait_for_state(BlfState::Idle, DEADLINE).is_some());
    office.reception.dial_code("*280");
    assert!(blf.wait_for_state(BlfState::Busy, DEADLINE).is_some());
    office.failover();
    office.customer.call("0305554000");
    office.colleague.expect_event("CALL_INCOMING");
    office.mobile.answer();
    office.customer.assert_two_way_audio(&office.mobile);
    office.colleague.expect_hangup();
    office.customer.hang_up();
    office.mobile.expect_hangup();
    office.reception.dial_code("*280");
    assert!(blf.wait_for_state(BlfState::Idle, DEADLINE).is_some());
    office.call_menu();
    office.customer.hang_up();
}
