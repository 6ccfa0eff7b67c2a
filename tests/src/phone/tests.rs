//! Back-to-back tests of two phones, without a PBX.

use super::*;

const ADDRESS: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(127, 0, 0, 61));
const TIMEOUT: Duration = Duration::from_secs(4);

fn pair() -> (Phone, Phone) {
    (Phone::new(ADDRESS, "a", "", 440), Phone::new(ADDRESS, "b", "", 620))
}

#[test]
fn call_supports_audio_hold_and_hangup() {
    let (a, b) = pair();
    b.set_policy(Policy::Answer { after: Duration::from_millis(50), talk_time: None });
    let call = a.call(b.address(), "b");
    assert!(call.answered(TIMEOUT));
    let other = b.incoming(0, TIMEOUT).expect("an incoming call");
    assert_eq!(other.view().peer, "a");
    call.wait(TIMEOUT, |_| call.audio().detects_tone(620)).expect("a hears b");
    other.wait(TIMEOUT, |_| other.audio().detects_tone(440)).expect("b hears a");
    assert_eq!(call.hold(), Some(200));
    assert_eq!(other.view().peer_direction, "sendonly");
    assert_eq!(call.resume(), Some(200));
    other.hang_up();
    assert!(call.ended(TIMEOUT).expect("the BYE arrived").ended_by_peer);
}

#[test]
fn busy_and_cancel_end_a_call() {
    let (a, b) = pair();
    b.set_policy(Policy::Reject(486));
    let call = a.call(b.address(), "b");
    assert_eq!(call.ended(TIMEOUT).and_then(|view| view.status), Some(486));
    b.set_policy(Policy::Ring);
    let call = a.call(b.address(), "b");
    call.wait(TIMEOUT, |view| view.phase == Phase::Ringing).expect("the call rings");
    call.hang_up();
    assert_eq!(call.ended(TIMEOUT).and_then(|view| view.status), Some(487));
    assert_eq!(b.calls()[1].ended(TIMEOUT).and_then(|view| view.status), Some(487));
}

#[test]
fn redirect_and_rtp_address_change_work() {
    let (a, b) = pair();
    b.set_policy(Policy::Redirect("c"));
    let call = a.call(b.address(), "b");
    assert_eq!(call.ended(TIMEOUT).and_then(|view| view.status), Some(302));
    let response = call.peer_message();
    let contact = response.header("Contact").unwrap_or_default();
    assert!(contact.starts_with("<sip:c@"), "{contact}");
    b.set_policy(Policy::Answer { after: Duration::ZERO, talk_time: None });
    let call = a.call(b.address(), "b");
    assert!(call.answered(TIMEOUT));
    let host = IpAddr::from([127, 0, 0, 63]);
    assert_eq!(call.move_audio(host), Some(200));
    let other = b.incoming(1, TIMEOUT).expect("an incoming call");
    let peer_audio = other.view().peer_audio;
    assert_eq!(peer_audio.map(|audio| audio.ip()), Some(host));
    other.wait(TIMEOUT, |_| other.audio().detects_tone(440)).expect("b hears a");
}

#[test]
fn call_switches_to_t38_and_back() {
    let (a, b) = pair();
    b.set_policy(Policy::Answer { after: Duration::ZERO, talk_time: None });
    let call = a.call(b.address(), "b");
    assert!(call.answered(TIMEOUT));
    let other = b.incoming(0, TIMEOUT).expect("an incoming call");
    assert_eq!(call.offer_fax(), Some(200));
    let page = vec![0, 1, 2, 3];
    call.audio().send_fax(vec![page.clone()]);
    other.wait(TIMEOUT, |_| other.audio().fax() == [page.clone()]).expect("the datagram arrives unchanged");
    assert_eq!(call.end_fax(), Some(200));
    other.wait(TIMEOUT, |_| other.audio().detects_tone(440)).expect("b hears a again");
}

#[test]
fn silent_phone_ignores_invites() {
    let (a, b) = pair();
    b.set_policy(Policy::Silent);
    let call = a.call(b.address(), "b");
    assert!(call.wait(Duration::from_millis(1_200), |view| !view.history.is_empty()).is_none());
    assert_eq!(a.register(b.address(), 60), Some(200), "other requests are answered");
}
