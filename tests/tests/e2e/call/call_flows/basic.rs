//! Basic flows of RFC 3665: registration, and answered and unanswered calls.

use std::net::IpAddr;

use strowger_tests::phone::message::uri_of;
use strowger_tests::phone::{Phase, Phone, Policy};
use strowger_tests::poll::DEADLINE;

use super::Flow;
use super::house::{CALLER_HZ, FIRST_HZ, House, ends, hear_each_other, talk};

pub(super) fn flows() -> Vec<Flow> {
    vec![
        Flow::new("unavailable or unresponsive callee", no_answer),
        Flow::new("registration with a wrong password", wrong_password),
        Flow::new("contact list", contact_list),
        Flow::new("SDP answer in the ACK", described_in_ack),
        Flow::new("re-INVITE changes the media address", audio_moves),
        Flow::new("busy, then cancelled while ringing", busy_and_given_up),
        Flow::new("200 OK crosses a CANCEL", answer_crosses_cancel),
    ]
}

/// §2.5 and §2.1: a phone that failed to register receives no calls.
fn wrong_password(house: &House) {
    let caller = house.phone("1461", CALLER_HZ);
    let host = IpAddr::from([127, 0, 1, 252]);
    let stranger = Phone::new(host, "1462", "a wrong secret", FIRST_HZ);
    let status = stranger.register(house.at(0), 600);
    assert!(matches!(status, Some(401 | 403)), "{status:?}");
    let refused = caller.call(house.at(1), "1462").ended(DEADLINE);
    assert_eq!(refused.and_then(|view| view.status), Some(480));
    let called = house.phone("1462", FIRST_HZ);
    let [call, other] = talk(&caller, &called, house.at(1));
    ends(&call, &other);
}

/// §2.2 to §2.4: adding a contact, querying the bindings, and removing them all.
fn contact_list(house: &House) {
    let phones = [CALLER_HZ, FIRST_HZ].map(|hz| house.phone("1440", hz));
    let ask = |headers: &[(&str, &str)]| {
        let answer = phones[0].register_as(house.at(0), headers);
        let answer = answer.expect("the registrar responds");
        let mut contacts: Vec<String> = answer.all("Contact").map(uri_of).collect();
        contacts.sort_unstable();
        (answer.status(), contacts)
    };
    let third = "sip:1440@127.0.1.41:5999".to_owned();
    let known = phones.each_ref();
    let mut known = known.map(|phone| format!("sip:1440@{}", phone.address()));
    known.sort_unstable();
    assert_eq!(ask(&[]), (Some(200), known.to_vec()));
    let contact = format!("<{third}>");
    let (status, contacts) = ask(&[("Contact", &*contact), ("Expires", "600")]);
    assert_eq!(status, Some(200));
    assert!(contacts.len() == 3 && contacts.contains(&third));
    let all = ("Contact", "*");
    assert_eq!(ask(&[all, ("Expires", "600")]).0, Some(400));
    assert_eq!(ask(&[all, ("Expires", "0")]), (Some(200), Vec::new()));
    let caller = house.phone("1441", CALLER_HZ);
    let refused = caller.call(house.at(1), "1440").ended(DEADLINE);
    assert_eq!(refused.and_then(|view| view.status), Some(480));
}

/// §3.6: the INVITE has no SDP. The 200 carries the offer, and the ACK the answer.
fn described_in_ack(house: &House) {
    let caller = house.phone("1463", CALLER_HZ);
    let called = house.phone("1464", FIRST_HZ);
    caller.offer_late();
    let [call, other] = talk(&caller, &called, house.at(2));
    ends(&other, &call);
}

/// §3.7: a re-INVITE moves the media to another host.
fn audio_moves(house: &House) {
    let caller = house.phone("1442", CALLER_HZ);
    let called = house.phone("1443", FIRST_HZ);
    let [call, other] = talk(&caller, &called, house.at(2));
    assert_eq!(call.move_audio(IpAddr::from([127, 0, 1, 250])), Some(200));
    hear_each_other([(&call, CALLER_HZ), (&other, FIRST_HZ)]);
    ends(&other, &call);
}

/// §3.11 and §3.10: the caller gets a prompt 480, even if the phone has just lost power.
fn no_answer(house: &House) {
    let caller = house.phone("1444", CALLER_HZ);
    let called = house.phone("1445", FIRST_HZ);
    for policy in [Policy::Refuse(480), Policy::Silent] {
        called.set_policy(policy);
        let refused = caller.call(house.at(3), "1445").ended(DEADLINE);
        let status = refused.and_then(|view| view.status);
        assert_eq!(status, Some(480), "{policy:?}");
    }
}

/// §3.9 and §3.8: the callee is busy; on the next call, the caller cancels.
fn busy_and_given_up(house: &House) {
    let caller = house.phone("1465", CALLER_HZ);
    let called = house.phone("1466", FIRST_HZ);
    called.set_policy(Policy::Refuse(486));
    let busy = caller.call(house.at(5), "1466").ended(DEADLINE);
    assert_eq!(busy.and_then(|view| view.status), Some(486));
    called.set_policy(Policy::Ring);
    let call = caller.call(house.at(0), "1466");
    let rings = called.incoming(1, DEADLINE).expect("the callee rings");
    call.wait(DEADLINE, |view| view.phase == Phase::Ringing).expect("the caller gets ringback");
    call.hang_up();
    let given_up = call.ended(DEADLINE).expect("the call ends");
    assert_eq!(given_up.status, Some(487));
    rings.ended(DEADLINE).expect("the phone stops ringing");
}

/// §3.8 with a race: the callee answers just as the caller cancels.
fn answer_crosses_cancel(house: &House) {
    let caller = house.phone("1446", CALLER_HZ);
    let called = house.phone("1447", FIRST_HZ);
    called.set_policy(Policy::Cross);
    let call = caller.call(house.at(4), "1447");
    call.wait(DEADLINE, |view| view.phase == Phase::Ringing).expect("the caller gets ringback");
    let rings = called.incoming(0, DEADLINE).expect("the callee rings");
    call.hang_up();
    let given_up = call.ended(DEADLINE).expect("the call ends");
    assert_eq!(given_up.status, Some(487));
    let told = rings.ended(DEADLINE).expect("the callee receives a BYE");
    assert!(told.answered.is_some() && told.ended_by_peer, "{told:?}");
    let record = house.record("1446", "1447");
    assert_eq!(record["disposition"], "abandoned", "{record:#}");
}
