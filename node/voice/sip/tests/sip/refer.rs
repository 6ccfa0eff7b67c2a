//! In-dialog REFER from scripted phones, and the resulting NOTIFYs.

use crate::common::{EMPTY_BODY, Events, ScriptedPeer, TestUa, test_ua};
use strowger_sip::leg::{Leg, LegEvent};
use strowger_sip::message::{HeaderName, Request, response_to};

/// The headers of a REFER to this address.
fn refer_to(address: &str) -> String {
    format!("Refer-To: {address}\r\n{EMPTY_BODY}")
}

/// Establishes a call from a scripted phone; returns our leg, its events and our tag.
async fn establish_call(phone: &ScriptedPeer, pbx: &TestUa) -> (Leg, Events, String) {
    let invite = phone.with_sdp("INVITE", 1, "i", "");
    phone.send(invite, pbx.address).await;
    let (leg, mut events) = pbx.incoming().await;
    leg.answer(crate::common::sdp(2)).unwrap();
    let ok = phone.response("INVITE", 200).await;
    let allowed = ok.headers.get(&HeaderName::Allow).unwrap();
    assert!(allowed.contains("REFER"), "{allowed}");
    let tag = ok.headers.to_tag().unwrap().to_owned();
    let ack = phone.request_text("ACK", 1, "a", &tag, EMPTY_BODY);
    phone.send(ack, pbx.address).await;
    assert_eq!(events.next().await, LegEvent::Acked { sdp: None });
    (leg, events, tag)
}

/// Accepts the next NOTIFY, and returns it with its body.
async fn next_notify(phone: &ScriptedPeer) -> (Request, String) {
    let (notify, from) = phone.request("NOTIFY").await;
    let ok = response_to(&notify, 200, "", None);
    phone.send(ok.to_bytes(), from).await;
    let body = String::from_utf8(notify.body.to_vec()).unwrap();
    (notify, body)
}

#[tokio::test]
async fn accepted_refer_is_notified_until_final_status() {
    let (phone, pbx) = (ScriptedPeer::new().await, test_ua());
    let (leg, mut events, tag) = establish_call(&phone, &pbx).await;
    let refer = phone.request_text("REFER", 2, "r", &tag, &refer_to("<sip:1003@demo.invalid>"));
    phone.send(&refer, pbx.address).await;
    match events.next().await {
        LegEvent::Referred { request: 2, to, replaces: None } => assert_eq!(to.user.as_deref(), Some("1003")),
        other => panic!("{other:?}"),
    }
    leg.notify_refer(2, 100).unwrap();
    let accepted = phone.response("REFER", 202).await;
    assert!(accepted.headers.contact_uri().is_some());
    let (notify, body) = next_notify(&phone).await;
    let event = notify.headers.get(&HeaderName::Event);
    assert_eq!(event, Some("refer;id=2"));
    assert_eq!(body, "SIP/2.0 100 Trying\r\n");
    leg.notify_refer(2, 486).unwrap();
    let (notify, body) = next_notify(&phone).await;
    let state = notify.headers.get(&HeaderName::SubscriptionState).unwrap();
    assert!(state.starts_with("terminated"), "{state}");
    assert_eq!(body, "SIP/2.0 486 Busy Here\r\n");
    // The call continues, and the phone may try again.
    let refer = phone.request_text("REFER", 3, "s", &tag, &refer_to("sip:1004@demo.invalid"));
    phone.send(&refer, pbx.address).await;
    let event = events.next().await;
    assert!(matches!(event, LegEvent::Referred { request: 3, .. }), "{event:?}");
}

#[tokio::test]
async fn contact_advertises_the_conference_focus() {
    let (phone, pbx) = (ScriptedPeer::new().await, test_ua());
    let invite = phone.with_sdp("INVITE", 1, "i", "");
    phone.send(invite, pbx.address).await;
    let (leg, mut events) = pbx.incoming().await;
    leg.set_conference_focus("7100");
    leg.answer(crate::common::sdp(2)).unwrap();
    let ok = phone.response("INVITE", 200).await;
    let expected = format!("<sip:7100@{}>;isfocus", pbx.address);
    assert_eq!(ok.headers.get(&HeaderName::Contact), Some(&*expected));
    let tag = ok.headers.to_tag().unwrap();
    let ack = phone.request_text("ACK", 1, "a", tag, EMPTY_BODY);
    phone.send(ack, pbx.address).await;
    assert_eq!(events.next().await, LegEvent::Acked { sdp: None });
    // A phone would consider the conference ended if a later Contact differed.
    leg.reinvite(Some(crate::common::sdp(3))).unwrap();
    let (reinvite, _) = phone.request("INVITE").await;
    assert_eq!(reinvite.headers.get(&HeaderName::Contact), Some(&*expected));
}

#[tokio::test]
async fn refer_without_subscription_gets_failure_in_response() {
    let (phone, pbx) = (ScriptedPeer::new().await, test_ua());
    let (leg, mut events, tag) = establish_call(&phone, &pbx).await;
    for (cseq, outcome, expected_status) in [(2, 404, 404), (3, 100, 202)] {
        let headers = format!("Refer-Sub: false\r\n{}", refer_to("<sip:1003@demo.invalid>"));
        let refer = phone.request_text("REFER", cseq, &format!("r{cseq}"), &tag, &headers);
        phone.send(&refer, pbx.address).await;
        let referred = events.next().await;
        assert!(matches!(referred, LegEvent::Referred { .. }), "{referred:?}");
        leg.notify_refer(cseq, outcome).unwrap();
        phone.response("REFER", expected_status).await;
    }
    leg.notify_refer(3, 200).unwrap();
    leg.send_options().unwrap();
    // The next request is the OPTIONS: no NOTIFY came before it.
    let (next, _) = phone.next().await;
    assert_eq!(next.headers().cseq().unwrap().method.as_str(), "OPTIONS");
}

#[tokio::test]
async fn refer_with_replaces_reports_the_dialog() {
    let (phone, pbx) = (ScriptedPeer::new().await, test_ua());
    let (_, mut events, tag) = establish_call(&phone, &pbx).await;
    let address = "<sip:1003@h?Replaces=a%40b%3Bto-tag%3D1%3Bfrom-tag%3D2>";
    let refer = phone.request_text("REFER", 2, "r", &tag, &refer_to(address));
    phone.send(&refer, pbx.address).await;
    let referred = events.next().await;
    let LegEvent::Referred { replaces: Some(dialog), .. } = referred else {
        panic!("{referred:?}");
    };
    let parts = (&*dialog.call_id, &*dialog.to_tag, &*dialog.from_tag);
    assert_eq!(parts, ("a@b", "1", "2"));
}

#[tokio::test]
async fn invalid_refers_are_rejected() {
    let (phone, pbx) = (ScriptedPeer::new().await, test_ua());
    let (leg, mut events, tag) = establish_call(&phone, &pbx).await;
    let replaces = "<sip:1003@demo.invalid?Replaces=a%40b%3Bto-tag%3D1>";
    let twice = format!("Refer-To: <sip:1@h>\r\n{}", refer_to("<sip:2@h>"));
    let mut cseq = 2;
    for (headers, status) in
        [(refer_to(replaces), 400), (EMPTY_BODY.to_owned(), 400), (refer_to("1003"), 400), (twice, 400)]
    {
        let refer = phone.request_text("REFER", cseq, &format!("r{cseq}"), &tag, &headers);
        phone.send(&refer, pbx.address).await;
        phone.response("REFER", status).await;
        cseq += 1;
    }
    // Outside a dialog there is no call to transfer.
    let refer = phone.request_text("REFER", cseq, "out", "", &refer_to("<sip:1003@demo.invalid>"));
    phone.send(&refer, pbx.address).await;
    phone.response("REFER", 481).await;
    assert!(events.try_next().is_none());
    // A REFER still pending when the leg ends gets a 481.
    let refer = phone.request_text("REFER", cseq + 1, "last", &tag, &refer_to("<sip:1003@demo.invalid>"));
    phone.send(&refer, pbx.address).await;
    events.next().await;
    leg.bye(None).unwrap();
    let (bye, from) = phone.request("BYE").await;
    phone.send(response_to(&bye, 200, "", None).to_bytes(), from).await;
    phone.response("REFER", 481).await;
}

#[tokio::test]
async fn rejected_notify_does_not_end_the_call() {
    let (phone, pbx) = (ScriptedPeer::new().await, test_ua());
    let (leg, mut events, tag) = establish_call(&phone, &pbx).await;
    let refer = phone.request_text("REFER", 2, "r", &tag, &refer_to("<sip:1003@demo.invalid>"));
    phone.send(&refer, pbx.address).await;
    events.next().await;
    leg.notify_refer(2, 100).unwrap();
    let (notify, from) = phone.request("NOTIFY").await;
    let unknown = response_to(&notify, 481, "", None);
    phone.send(unknown.to_bytes(), from).await;
    leg.send_options().unwrap();
    let (options, from) = phone.request("OPTIONS").await;
    phone.send(response_to(&options, 200, "", None).to_bytes(), from).await;
    assert_eq!(events.next().await, LegEvent::Replied { status: 200 });
}

#[tokio::test]
async fn retransmitted_refer_after_failover_does_not_transfer_twice() {
    let (phone, pbx) = (ScriptedPeer::new().await, test_ua());
    let (leg, mut events, tag) = establish_call(&phone, &pbx).await;
    // The old owner committed the REFER and crashed; the new one sends NOTIFY before the retransmission arrives.
    leg.notify_refer(2, 100).unwrap();
    next_notify(&phone).await;
    let refer = phone.request_text("REFER", 2, "r", &tag, &refer_to("<sip:1003@demo.invalid>"));
    phone.send(&refer, pbx.address).await;
    phone.response("REFER", 202).await;
    assert!(events.try_next().is_none());
}
