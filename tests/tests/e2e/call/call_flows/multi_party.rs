//! Conferences and supervisor monitoring.

use std::time::{Duration, Instant};

use strowger_tests::cluster::MUSIC_HZ;
use strowger_tests::latency;
use strowger_tests::phone::Phone;
use strowger_tests::poll::{DEADLINE, eventually};

use super::Flow;
use super::fixture::{
    CALLER_HZ, FIRST_HZ, LAST_HZ, Pbx, assert_two_way_audio, connect, external_phone, hang_up, segments,
};
use crate::failover::reinvite::{assert_tone, auto_answer};
use crate::media::mixed_audio::{assert_mix_minus, assert_only_tones, assert_tone_absent};

/// The tone of a fourth party.
const FOURTH_HZ: u32 = 1_040;
/// A supervisor must hear the agent within this time after `call listen`.
const MONITOR_LATENCY_MAX: Duration = Duration::from_secs(1);
/// Other tests may load the machine, so the best of this many attempts counts.
const ATTEMPTS: usize = 5;

pub(super) fn flows() -> Vec<Flow> {
    vec![
        Flow::new("three-way call by feature code", by_feature_code),
        Flow::new("three-way, then four-way call by command", by_command),
        Flow::new("three-way call by the phone's conference button", by_button),
        Flow::new("conference room across nodes", conference_room),
        Flow::new("conference room with a PIN", conference_pin),
        Flow::new("supervisor monitors, whispers, barges in and takes over", monitoring),
    ]
}

fn by_feature_code(pbx: &Pbx) {
    let [caller, callee, third] = pbx.three_phones(["1500", "1501", "1502"]);
    let [call, callee_leg] = connect(&caller, &callee, pbx.service(0));
    callee_leg.audio().send_dtmf("*2");
    callee_leg.audio().send_dtmf("1502#");
    let colleague = third.incoming(0, DEADLINE).expect("the colleague is called");
    colleague.answer();
    assert_two_way_audio([(&callee_leg, FIRST_HZ), (&colleague, LAST_HZ)]);
    callee_leg.audio().send_dtmf("*3");
    assert_mix_minus(&[(&call, CALLER_HZ), (&callee_leg, FIRST_HZ), (&colleague, LAST_HZ)]);
    // A participant who holds is muted, and the others get no music on hold.
    assert_eq!(colleague.hold(), Some(200));
    assert_two_way_audio([(&call, CALLER_HZ), (&callee_leg, FIRST_HZ)]);
    assert_eq!(colleague.resume(), Some(200));
    assert_mix_minus(&[(&call, CALLER_HZ), (&callee_leg, FIRST_HZ), (&colleague, LAST_HZ)]);
    callee_leg.hang_up();
    assert_two_way_audio([(&call, CALLER_HZ), (&colleague, LAST_HZ)]);
    hang_up(&call, &colleague);
    let record = pbx.cdr("1500", "1501");
    let expected = [
        "ring 1501 1500",
        "talk 1500 1501",
        "hold 1501 1500",
        "ring 1502 1501",
        "consult 1501 1502",
        "conference 1500 -",
        "conference 1501 -",
        "conference 1502 -",
        "talk 1500 1502",
    ];
    assert_eq!(segments(&record), expected, "{record:#}");
}

fn by_command(pbx: &Pbx) {
    let [caller, callee, third] = pbx.three_phones(["1503", "1504", "1505"]);
    let fourth = pbx.phone("1506", FOURTH_HZ);
    let [call, callee_leg] = connect(&caller, &callee, pbx.service(1));
    let id = pbx.call_id("1503");
    pbx.command(&["call", "transfer", &id, "1505", "--consult"]);
    let colleague = third.incoming(0, DEADLINE).expect("the colleague is called");
    colleague.answer();
    assert_two_way_audio([(&callee_leg, FIRST_HZ), (&colleague, LAST_HZ)]);
    pbx.command(&["call", "join", &id]);
    let three = [(&call, CALLER_HZ), (&callee_leg, FIRST_HZ), (&colleague, LAST_HZ)];
    assert_mix_minus(&three);
    pbx.command(&["call", "join", &id, "1506"]);
    let added = fourth.incoming(0, DEADLINE).expect("the fourth party is called");
    added.answer();
    assert_mix_minus(&[&three[..], &[(&added, FOURTH_HZ)]].concat());
    call.hang_up();
    callee_leg.hang_up();
    assert_two_way_audio([(&colleague, LAST_HZ), (&added, FOURTH_HZ)]);
    hang_up(&added, &colleague);
}

/// A phone with two calls dials its own conference room, and sends each party a REFER to the conference focus URI from
/// the response's Contact.
fn by_button(pbx: &Pbx) {
    let [caller, host, third] = pbx.three_phones(["1516", "1517", "1518"]);
    let [call, first] = connect(&caller, &host, pbx.service(0));
    assert_eq!(first.hold(), Some(200));
    let [second, other] = connect(&host, &third, pbx.service(3));
    assert_eq!(second.hold(), Some(200));
    let host_leg = host.call(pbx.service(1), "7802");
    assert!(host_leg.answered(DEADLINE), "{:?}", host_leg.view());
    let contact = host_leg.peer_message();
    let contact = contact.header("Contact").unwrap_or_default();
    assert!(contact.starts_with("<sip:7802@"), "{contact}");
    assert!(contact.ends_with(";isfocus"), "{contact}");
    for call in [&first, &second] {
        assert_eq!(call.refer("7802"), Some(202));
    }
    assert_mix_minus(&[(&call, CALLER_HZ), (&host_leg, FIRST_HZ), (&other, LAST_HZ)]);
    host_leg.hang_up();
    assert_two_way_audio([(&call, CALLER_HZ), (&other, LAST_HZ)]);
    hang_up(&call, &other);
}

/// Three parties join through service addresses on different nodes, and one from the PSTN. A lone participant hears
/// music.
fn conference_room(pbx: &Pbx) {
    let [a, b, c] = pbx.three_phones(["1507", "1508", "1509"]);
    let external = external_phone("5552009");
    let join = |phone: &Phone, service: usize| {
        let call = phone.call(pbx.service(service), "7800");
        assert!(call.answered(DEADLINE), "{:?}", call.view());
        call
    };
    let first = join(&a, 0);
    assert_tone(&first, MUSIC_HZ, "the first participant, alone");
    let others = [join(&b, 2), join(&c, 4)];
    let tones = [(&first, CALLER_HZ), (&others[0], FIRST_HZ), (&others[1], LAST_HZ)];
    assert_mix_minus(&tones);
    others[0].hang_up();
    assert_two_way_audio([(&first, CALLER_HZ), (&others[1], LAST_HZ)]);
    first.hang_up();
    assert_tone(&others[1], MUSIC_HZ, "the last participant, alone");
    let external_call = join(&external, 1);
    assert_two_way_audio([(&others[1], LAST_HZ), (&external_call, CALLER_HZ)]);
    external_call.hang_up();
    others[1].hang_up();
    let record = pbx.cdr("1507", "7800");
    assert_eq!(segments(&record).len(), 4, "{record:#}");
}

fn conference_pin(pbx: &Pbx) {
    let [a, b, intruder] = pbx.three_phones(["1510", "1511", "1512"]);
    let dial_in = |phone: &Phone, service: usize, wrong_pins: &[&str]| {
        let call = phone.call(pbx.service(service), "7801");
        assert!(call.answered(DEADLINE), "{:?}", call.view());
        let (id, mut events) = (pbx.call_id(phone.user()), pbx.events());
        for pin in wrong_pins {
            call.audio().send_dtmf(pin);
            pbx.wait_for_event(&mut events, "call.pin_refused", &id);
        }
        call
    };
    let first = dial_in(&a, 1, &[]);
    // In-band DTMF is accepted even though telephone-event was negotiated.
    first.audio().send_inband_dtmf("2468");
    assert_tone(&first, MUSIC_HZ, "the first participant, alone");
    let second = dial_in(&b, 3, &["1111"]);
    second.audio().send_dtmf("2468#");
    assert_two_way_audio([(&first, CALLER_HZ), (&second, FIRST_HZ)]);
    let rejected = dial_in(&intruder, 5, &["1111", "2222", "3333"]);
    let view = rejected.ended(DEADLINE).expect("disconnected after three wrong PINs");
    assert!(view.ended_by_peer, "{view:?}");
    assert_two_way_audio([(&first, CALLER_HZ), (&second, FIRST_HZ)]);
    second.hang_up();
    first.hang_up();
}

fn monitoring(pbx: &Pbx) {
    let [caller, callee, supervisor] = pbx.three_phones(["1513", "1514", "1515"]);
    auto_answer(&supervisor);
    let [call, callee_leg] = connect(&caller, &callee, pbx.service(2));
    let id = pbx.call_id("1513");
    pbx.command(&["call", "listen", &id, "--at", "1515"]);
    let monitor = supervisor.incoming(0, DEADLINE).expect("the supervisor is called");
    assert_only_tones(&monitor, &[CALLER_HZ, FIRST_HZ], &[LAST_HZ]);
    assert_only_tones(&call, &[FIRST_HZ], &[CALLER_HZ, LAST_HZ]);
    assert_only_tones(&callee_leg, &[CALLER_HZ], &[FIRST_HZ, LAST_HZ]);
    pbx.command(&["call", "whisper", &id, "--at", "1515"]);
    assert_only_tones(&callee_leg, &[CALLER_HZ, LAST_HZ], &[FIRST_HZ]);
    assert_only_tones(&call, &[FIRST_HZ], &[CALLER_HZ, LAST_HZ]);
    assert_only_tones(&monitor, &[CALLER_HZ, FIRST_HZ], &[LAST_HZ]);
    assert_tone_absent(&call, LAST_HZ);
    pbx.command(&["call", "barge", &id, "--at", "1515"]);
    assert_mix_minus(&[(&call, CALLER_HZ), (&callee_leg, FIRST_HZ), (&monitor, LAST_HZ)]);
    pbx.command(&["call", "listen", &id, "--at", "1515", "--take-over"]);
    callee_leg.ended(DEADLINE).expect("the callee is released");
    assert_two_way_audio([(&call, CALLER_HZ), (&monitor, LAST_HZ)]);
    hang_up(&call, &monitor);
}

/// Checks how soon a supervisor hears the agent, and that the end of monitoring is audited. Run it after all flows have
/// finished.
pub(super) fn check_monitor_latency(pbx: &Pbx) {
    let [customer, agent, supervisor] = pbx.three_phones(["1521", "1520", "1522"]);
    auto_answer(&agent);
    auto_answer(&supervisor);
    let call = customer.call(pbx.service(0), "4191");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    let agent_leg = agent.incoming(0, DEADLINE).expect("the caller is offered");
    assert_two_way_audio([(&call, CALLER_HZ), (&agent_leg, FIRST_HZ)]);
    let id = pbx.call_id("1521");
    // With the customer muted, a single packet proves that the agent is audible.
    call.audio().set_muted(true);
    let mut best = Duration::MAX;
    for attempt in 0..ATTEMPTS {
        let requested_at = Instant::now();
        pbx.command(&["call", "listen", &id, "--at", "1522"]);
        let monitor = supervisor.incoming(attempt, DEADLINE);
        let monitor = monitor.expect("the supervisor is called");
        monitor.audio().watch_for(FIRST_HZ);
        let heard_at = eventually(DEADLINE, "the agent is heard", || monitor.audio().watched_at());
        let elapsed = heard_at - requested_at;
        monitor.hang_up();
        let since = format!("{id} at 1522 since ");
        eventually(DEADLINE, "the end of monitoring is audited", || {
            let ended = pbx.audit().into_iter().filter(|[what, on]| {
                let is_this_call = on.starts_with(&since) && on.ends_with(", with 1521 and coached");
                what == "call listen ended" && is_this_call
            });
            (ended.count() > attempt).then_some(())
        });
        best = best.min(elapsed);
        if best <= MONITOR_LATENCY_MAX {
            break;
        }
    }
    latency::record("a supervisor hears the agent", best, MONITOR_LATENCY_MAX);
    call.audio().set_muted(false);
    hang_up(&call, &agent_leg);
}
