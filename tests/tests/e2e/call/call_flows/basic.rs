//! Basic flows of RFC 3665: registration, and answered and unanswered calls.

use std::net::IpAddr;

use strowger_tests::phone::message::uri_of;
use strowger_tests::phone::{Phase, Phone, Policy};
use strowger_tests::poll::DEADLINE;

use super::Flow;
use super::fixture::{CALLER_HZ, FIRST_HZ, Pbx, assert_two_way_audio, connect, hang_up};

pub(super) fn flows() -> Vec<Flow> {
    vec![
        Flow::new("unavailable or unresponsive callee", no_answer),
        Flow::new("registration with a wrong password", wrong_password),
        Flow::new("contact list", contact_list),
        Flow::new("SDP answer in the ACK", late_offer),
        Flow::new("re-INVITE changes the media address", media_address_change),
        Flow::new("busy, then cancelled while ringing", busy_then_cancelled),
        Flow::new("200 OK crosses a CANCEL", answer_crosses_cancel),
    ]
}

/// §2.5 and §2.1: a phone that failed to register receives no calls.
fn wrong_password(pbx: &Pbx) {
    let caller = pbx.phone("1461", CALLER_HZ);
    let host = IpAddr::from([127, 0, 1, 252]);
    let impostor = Phone::new(host, "1462", "a wrong secret", FIRST_HZ);
    let status = impostor.register(pbx.service(0), 600);
    assert!(matches!(status, Some(401 | 403)), "{status:?}");
    let refused = caller.call(pbx.service(1), "1462").ended(DEADLINE);
    assert_eq!(refused.and_then(|view| view.status), Some(480));
    let callee = pbx.phone("1462", FIRST_HZ);
    let [call, other] = connect(&caller, &callee, pbx.service(1));
    hang_up(&call, &other);
}

/// §2.2 to §2.4: adding a contact, querying the bindings, and removing them all.
fn contact_list(pbx: &Pbx) {
    let phones = [CALLER_HZ, FIRST_HZ].map(|hz| pbx.phone("1440", hz));
    let register = |headers: &[(&str, &str)]| {
        let response = phones[0].register_with_headers(pbx.service(0), headers);
        let response = response.expect("the registrar responds");
        let mut contacts: Vec<String> = response.all("Contact").map(uri_of).collect();
        contacts.sort_unstable();
        (response.status(), contacts)
    };
    let third = "sip:1440@127.0.1.41:5999".to_owned();
    let known = phones.each_ref();
    let mut known = known.map(|phone| format!("sip:1440@{}", phone.address()));
    known.sort_unstable();
    assert_eq!(register(&[]), (Some(200), known.to_vec()));
    let contact = format!("<{third}>");
    let (status, contacts) = register(&[("Contact", &*contact), ("Expires", "600")]);
    assert_eq!(status, Some(200));
    assert!(contacts.len() == 3 && contacts.contains(&third));
    let wildcard = ("Contact", "*");
    assert_eq!(register(&[wildcard, ("Expires", "600")]).0, Some(400));
    assert_eq!(register(&[wildcard, ("Expires", "0")]), (Some(200), Vec::new()));
    let caller = pbx.phone("1441", CALLER_HZ);
    let refused = caller.call(pbx.service(1), "1440").ended(DEADLINE);
    assert_eq!(refused.and_then(|view| view.status), Some(480));
}

/// §3.6: the INVITE has no SDP. The 200 carries the offer, and the ACK the answer.
fn late_offer(pbx: &Pbx) {
    let caller = pbx.phone("1463", CALLER_HZ);
    let callee = pbx.phone("1464", FIRST_HZ);
    caller.use_late_offer();
    let [call, other] = connect(&caller, &callee, pbx.service(2));
    hang_up(&other, &call);
}

/// §3.7: a re-INVITE moves the media to another host.
fn media_address_change(pbx: &Pbx) {
    let caller = pbx.phone("1442", CALLER_HZ);
    let callee = pbx.phone("1443", FIRST_HZ);
    let [call, other] = connect(&caller, &callee, pbx.service(2));
    assert_eq!(call.move_audio(IpAddr::from([127, 0, 1, 250])), Some(200));
    assert_two_way_audio([(&call, CALLER_HZ), (&other, FIRST_HZ)]);
    hang_up(&other, &call);
}

/// §3.11 and §3.10: the caller gets a prompt 480, even if the phone has just lost power.
fn no_answer(pbx: &Pbx) {
    let caller = pbx.phone("1444", CALLER_HZ);
    let callee = pbx.phone("1445", FIRST_HZ);
    for policy in [Policy::Reject(480), Policy::Silent] {
        callee.set_policy(policy);
        let refused = caller.call(pbx.service(3), "1445").ended(DEADLINE);
        let status = refused.and_then(|view| view.status);
        assert_eq!(status, Some(480), "{policy:?}");
    }
}

/// §3.9 and §3.8: the callee is busy; on the next call, the caller cancels.
fn busy_then_cancelled(pbx: &Pbx) {
    let caller = pbx.phone("1465", CALLER_HZ);
    let callee = pbx.phone("1466", FIRST_HZ);
    callee.set_policy(Policy::Reject(486));
    let busy = caller.call(pbx.service(5), "1466").ended(DEADLINE);
    assert_eq!(busy.and_then(|view| view.status), Some(486));
    callee.set_policy(Policy::Ring);
    let call = caller.call(pbx.service(0), "1466");
    let ringing = callee.incoming(1, DEADLINE).expect("the callee rings");
    call.wait(DEADLINE, |view| view.phase == Phase::Ringing).expect("the caller gets ringback");
    call.hang_up();
    let cancelled = call.ended(DEADLINE).expect("the call ends");
    assert_eq!(cancelled.status, Some(487));
    ringing.ended(DEADLINE).expect("the phone stops ringing");
}

/// §3.8 with a race: the callee answers just as the caller cancels.
fn answer_crosses_cancel(pbx: &Pbx) {
    let caller = pbx.phone("1446", CALLER_HZ);
    let callee = pbx.phone("1447", FIRST_HZ);
    callee.set_policy(Policy::RaceCancel);
    let call = caller.call(pbx.service(4), "1447");
    call.wait(DEADLINE, |view| view.phase == Phase::Ringing).expect("the caller gets ringback");
    let ringing = callee.incoming(0, DEADLINE).expect("the callee rings");
    call.hang_up();
    let cancelled = call.ended(DEADLINE).expect("the call ends");
    assert_eq!(cancelled.status, Some(487));
    let view = ringing.ended(DEADLINE).expect("the callee receives a BYE");
    assert!(view.answered.is_some() && view.ended_by_peer, "{view:?}");
    let cdr = pbx.cdr("1446", "1447");
    assert_eq!(cdr["disposition"], "abandoned", "{cdr:#}");
}
