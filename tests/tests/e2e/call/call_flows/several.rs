//! Conferences and supervisor monitoring.

use std::time::{Duration, Instant};

use strowger_tests::cluster::MUSIC_HZ;
use strowger_tests::latency;
use strowger_tests::phone::Phone;
use strowger_tests::poll::{DEADLINE, eventually};

use super::Flow;
use super::house::{CALLER_HZ, FIRST_HZ, House, LAST_HZ, ends, hear_each_other, outsider, story, talk};
use crate::failover::reinvite::{answers, hears};
use crate::media::mixes::{all_hear, hears_only, never_heard};

/// The tone of a fourth party.
const MORE_HZ: u32 = 1_040;
/// A supervisor must hear the agent within this time after `call listen`.
const HEARD_MAX: Duration = Duration::from_secs(1);
/// Other tests may load the machine, so the best of this many attempts counts.
const TRIES: usize = 5;

pub(super) fn flows() -> Vec<Flow> {
    vec![
        Flow::new("three-way call by feature code", by_code),
        Flow::new("three-way, then four-way call by command", by_command),
        Flow::new("three-way call by the phone's conference button", by_button),
        Flow::new("conference room across nodes", in_a_room),
        Flow::new("conference room with a PIN", behind_a_pin),
        Flow::new("supervisor monitors, whispers, barges in and takes over", listens),
    ]
}

fn by_code(house: &House) {
    let [caller, called, third] = house.three(["1500", "1501", "1502"]);
    let [call, own] = talk(&caller, &called, house.at(0));
    own.audio().dial("*2");
    own.audio().dial("1502#");
    let asked = third.incoming(0, DEADLINE).expect("the colleague is called");
    asked.answer();
    hear_each_other([(&own, FIRST_HZ), (&asked, LAST_HZ)]);
    own.audio().dial("*3");
    all_hear(&[(&call, CALLER_HZ), (&own, FIRST_HZ), (&asked, LAST_HZ)]);
    // A participant who holds is muted, and the others get no music on hold.
    assert_eq!(asked.hold(), Some(200));
    hear_each_other([(&call, CALLER_HZ), (&own, FIRST_HZ)]);
    assert_eq!(asked.resume(), Some(200));
    all_hear(&[(&call, CALLER_HZ), (&own, FIRST_HZ), (&asked, LAST_HZ)]);
    own.hang_up();
    hear_each_other([(&call, CALLER_HZ), (&asked, LAST_HZ)]);
    ends(&call, &asked);
    let record = house.record("1500", "1501");
    let parts = [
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
    assert_eq!(story(&record), parts, "{record:#}");
}

fn by_command(house: &House) {
    let [caller, called, third] = house.three(["1503", "1504", "1505"]);
    let fourth = house.phone("1506", MORE_HZ);
    let [call, own] = talk(&caller, &called, house.at(1));
    let id = house.call_of("1503");
    house.command(&["call", "transfer", &id, "1505", "--consult"]);
    let asked = third.incoming(0, DEADLINE).expect("the colleague is called");
    asked.answer();
    hear_each_other([(&own, FIRST_HZ), (&asked, LAST_HZ)]);
    house.command(&["call", "join", &id]);
    let three = [(&call, CALLER_HZ), (&own, FIRST_HZ), (&asked, LAST_HZ)];
    all_hear(&three);
    house.command(&["call", "join", &id, "1506"]);
    let added = fourth.incoming(0, DEADLINE).expect("the fourth party is called");
    added.answer();
    all_hear(&[&three[..], &[(&added, MORE_HZ)]].concat());
    call.hang_up();
    own.hang_up();
    hear_each_other([(&asked, LAST_HZ), (&added, MORE_HZ)]);
    ends(&added, &asked);
}

/// A phone with two calls dials its own conference room, and REFERs both parties to the focus URI in the response.
fn by_button(house: &House) {
    let [caller, own, third] = house.three(["1516", "1517", "1518"]);
    let [call, first] = talk(&caller, &own, house.at(0));
    assert_eq!(first.hold(), Some(200));
    let [second, other] = talk(&own, &third, house.at(3));
    assert_eq!(second.hold(), Some(200));
    let leads = own.call(house.at(1), "7802");
    assert!(leads.answered(DEADLINE), "{:?}", leads.view());
    let contact = leads.peer_message();
    let contact = contact.header("Contact").unwrap_or_default();
    assert!(contact.starts_with("<sip:7802@"), "{contact}");
    assert!(contact.ends_with(";isfocus"), "{contact}");
    for call in [&first, &second] {
        assert_eq!(call.refer("7802"), Some(202));
    }
    all_hear(&[(&call, CALLER_HZ), (&leads, FIRST_HZ), (&other, LAST_HZ)]);
    leads.hang_up();
    hear_each_other([(&call, CALLER_HZ), (&other, LAST_HZ)]);
    ends(&call, &other);
}

/// Three parties join through service addresses on different nodes, and one from the PSTN. A lone participant hears
/// music.
fn in_a_room(house: &House) {
    let [one, two, three] = house.three(["1507", "1508", "1509"]);
    let outside = outsider("5552009");
    let enters = |phone: &Phone, place: usize| {
        let call = phone.call(house.at(place), "7800");
        assert!(call.answered(DEADLINE), "{:?}", call.view());
        call
    };
    let first = enters(&one, 0);
    hears(&first, MUSIC_HZ, "the first participant, alone");
    let others = [enters(&two, 2), enters(&three, 4)];
    let tones = [(&first, CALLER_HZ), (&others[0], FIRST_HZ), (&others[1], LAST_HZ)];
    all_hear(&tones);
    others[0].hang_up();
    hear_each_other([(&first, CALLER_HZ), (&others[1], LAST_HZ)]);
    first.hang_up();
    hears(&others[1], MUSIC_HZ, "the last participant, alone");
    let again = enters(&outside, 1);
    hear_each_other([(&others[1], LAST_HZ), (&again, CALLER_HZ)]);
    again.hang_up();
    others[1].hang_up();
    let record = house.record("1507", "7800");
    assert_eq!(story(&record).len(), 4, "{record:#}");
}

fn behind_a_pin(house: &House) {
    let [one, two, stranger] = house.three(["1510", "1511", "1512"]);
    let comes = |phone: &Phone, place: usize, wrong: &[&str]| {
        let call = phone.call(house.at(place), "7801");
        assert!(call.answered(DEADLINE), "{:?}", call.view());
        let (id, mut events) = (house.call_of(phone.user()), house.events());
        for keys in wrong {
            call.audio().dial(keys);
            house.tells(&mut events, "call.pin_refused", &id);
        }
        call
    };
    let first = comes(&one, 1, &[]);
    // In-band DTMF is accepted even though telephone-event was negotiated.
    first.audio().dial_inband("2468");
    hears(&first, MUSIC_HZ, "the first participant, alone");
    let second = comes(&two, 3, &["1111"]);
    second.audio().dial("2468#");
    hear_each_other([(&first, CALLER_HZ), (&second, FIRST_HZ)]);
    let turned_away = comes(&stranger, 5, &["1111", "2222", "3333"]);
    let told = turned_away.ended(DEADLINE).expect("disconnected after three wrong PINs");
    assert!(told.ended_by_peer, "{told:?}");
    hear_each_other([(&first, CALLER_HZ), (&second, FIRST_HZ)]);
    second.hang_up();
    first.hang_up();
}

fn listens(house: &House) {
    let [caller, called, supervisor] = house.three(["1513", "1514", "1515"]);
    answers(&supervisor);
    let [call, own] = talk(&caller, &called, house.at(2));
    let id = house.call_of("1513");
    house.command(&["call", "listen", &id, "--at", "1515"]);
    let ear = supervisor.incoming(0, DEADLINE).expect("the supervisor is called");
    hears_only(&ear, &[CALLER_HZ, FIRST_HZ], &[LAST_HZ]);
    hears_only(&call, &[FIRST_HZ], &[CALLER_HZ, LAST_HZ]);
    hears_only(&own, &[CALLER_HZ], &[FIRST_HZ, LAST_HZ]);
    house.command(&["call", "whisper", &id, "--at", "1515"]);
    hears_only(&own, &[CALLER_HZ, LAST_HZ], &[FIRST_HZ]);
    hears_only(&call, &[FIRST_HZ], &[CALLER_HZ, LAST_HZ]);
    hears_only(&ear, &[CALLER_HZ, FIRST_HZ], &[LAST_HZ]);
    never_heard(&call, LAST_HZ);
    house.command(&["call", "barge", &id, "--at", "1515"]);
    all_hear(&[(&call, CALLER_HZ), (&own, FIRST_HZ), (&ear, LAST_HZ)]);
    house.command(&["call", "listen", &id, "--at", "1515", "--take-over"]);
    own.ended(DEADLINE).expect("the callee is released");
    hear_each_other([(&call, CALLER_HZ), (&ear, LAST_HZ)]);
    ends(&call, &ear);
}

/// Checks how soon a supervisor hears the agent, and that the end of monitoring is audited. Run it after all flows have
/// finished.
pub(super) fn supervisor_hears_agent_soon(house: &House) {
    let [customer, agent, supervisor] = house.three(["1521", "1520", "1522"]);
    answers(&agent);
    answers(&supervisor);
    let call = customer.call(house.at(0), "4191");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    let own = agent.incoming(0, DEADLINE).expect("the caller is offered");
    hear_each_other([(&call, CALLER_HZ), (&own, FIRST_HZ)]);
    let id = house.call_of("1521");
    // With the customer muted, a single packet proves that the agent is audible.
    call.audio().set_muted(true);
    let mut best = Duration::MAX;
    for tries in 0..TRIES {
        let asked = Instant::now();
        house.command(&["call", "listen", &id, "--at", "1522"]);
        let ear = supervisor.incoming(tries, DEADLINE);
        let ear = ear.expect("the supervisor is called");
        ear.audio().watch_for(FIRST_HZ);
        let heard = eventually(DEADLINE, "the agent is heard", || ear.audio().watched_at());
        let after = heard - asked;
        ear.hang_up();
        let since = format!("{id} at 1522 since ");
        eventually(DEADLINE, "the end of monitoring is audited", || {
            let ended = house.audit().into_iter().filter(|[what, on]| {
                let is_own = on.starts_with(&since) && on.ends_with(", with 1521 and coached");
                what == "call listen ended" && is_own
            });
            (ended.count() > tries).then_some(())
        });
        best = best.min(after);
        if best <= HEARD_MAX {
            break;
        }
    }
    latency::record("a supervisor hears the agent", best, HEARD_MAX);
    call.audio().set_muted(false);
    ends(&call, &own);
}
