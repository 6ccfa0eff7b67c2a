//! In-dialog REFER from scripted phones, and the resulting NOTIFYs.

use crate::common::{END, Events, Script, Side, side};
use strowger_sip::leg::{Leg, LegEvent};
use strowger_sip::message::{HeaderName, Request, response_to};

/// The headers of a REFER to this address.
fn to(address: &str) -> String {
    format!("Refer-To: {address}\r\n{END}")
}

/// Establishes a call from a scripted phone; returns our leg, its events and our tag.
async fn talk(phone: &Script, exchange: &Side) -> (Leg, Events, String) {
    let invite = phone.with_sdp("INVITE", 1, "i", "");
    phone.send(invite, exchange.address).await;
    let (leg, mut events) = exchange.incoming().await;
    leg.answer(crate::common::sdp(2)).unwrap();
    let ok = phone.response("INVITE", 200).await;
    let allowed = ok.headers.get(&HeaderName::Allow).unwrap();
    assert!(allowed.contains("REFER"), "{allowed}");
    let tag = ok.headers.to_tag().unwrap().to_owned();
    let ack = phone.text("ACK", 1, "a", &tag, END);
    phone.send(ack, exchange.address).await;
    assert_eq!(events.next().await, LegEvent::Acked { sdp: None });
    (leg, events, tag)
}

/// Accepts the next NOTIFY, and returns it with its body.
async fn notified(phone: &Script) -> (Request, String) {
    let (notify, from) = phone.request("NOTIFY").await;
    let ok = response_to(&notify, 200, "", None);
    phone.send(ok.to_bytes(), from).await;
    let body = String::from_utf8(notify.body.to_vec()).unwrap();
    (notify, body)
}

#[tokio::test]
async fn accepted_refer_is_reported_on_to_its_end() {
    let (phone, exchange) = (Script::new().await, side());
    let (leg, mut events, tag) = talk(&phone, &exchange).await;
    let refer = phone.text("REFER", 2, "r", &tag, &to("<sip:1003@demo.invalid>"));
    phone.send(&refer, exchange.address).await;
    match events.next().await {
        LegEvent::Referred { request: 2, to, replaces: None } => assert_eq!(to.user.as_deref(), Some("1003")),
        other => panic!("{other:?}"),
    }
    leg.notify_refer(2, 100).unwrap();
    let accepted = phone.response("REFER", 202).await;
    assert!(accepted.headers.contact_uri().is_some());
    let (notify, body) = notified(&phone).await;
    let event = notify.headers.get(&HeaderName::Event);
    assert_eq!(event, Some("refer;id=2"));
    assert_eq!(body, "SIP/2.0 100 Trying\r\n");
    leg.notify_refer(2, 486).unwrap();
    let (notify, body) = notified(&phone).await;
    let state = notify.headers.get(&HeaderName::SubscriptionState).unwrap();
    assert!(state.starts_with("terminated"), "{state}");
    assert_eq!(body, "SIP/2.0 486 Busy Here\r\n");
    // The call continues, and the phone may try again.
    let refer = phone.text("REFER", 3, "s", &tag, &to("sip:1004@demo.invalid"));
    phone.send(&refer, exchange.address).await;
    let again = events.next().await;
    assert!(matches!(again, LegEvent::Referred { request: 3, .. }), "{again:?}");
}

#[tokio::test]
async fn contact_names_the_conference_to_which_a_leg_leads() {
    let (phone, exchange) = (Script::new().await, side());
    let invite = phone.with_sdp("INVITE", 1, "i", "");
    phone.send(invite, exchange.address).await;
    let (leg, mut events) = exchange.incoming().await;
    leg.set_conference_focus("7100");
    leg.answer(crate::common::sdp(2)).unwrap();
    let ok = phone.response("INVITE", 200).await;
    let wanted = format!("<sip:7100@{}>;isfocus", exchange.address);
    assert_eq!(ok.headers.get(&HeaderName::Contact), Some(&*wanted));
    let tag = ok.headers.to_tag().unwrap();
    let ack = phone.text("ACK", 1, "a", tag, END);
    phone.send(ack, exchange.address).await;
    assert_eq!(events.next().await, LegEvent::Acked { sdp: None });
    // A phone would consider the conference ended if a later Contact differed.
    leg.reinvite(Some(crate::common::sdp(3))).unwrap();
    let (again, _) = phone.request("INVITE").await;
    assert_eq!(again.headers.get(&HeaderName::Contact), Some(&*wanted));
}

#[tokio::test]
async fn phone_without_reports_learns_the_failure_from_the_answer() {
    let (phone, exchange) = (Script::new().await, side());
    let (leg, mut events, tag) = talk(&phone, &exchange).await;
    for (cseq, outcome, answer) in [(2, 404, 404), (3, 100, 202)] {
        let headers = format!("Refer-Sub: false\r\n{}", to("<sip:1003@demo.invalid>"));
        let refer = phone.text("REFER", cseq, &format!("r{cseq}"), &tag, &headers);
        phone.send(&refer, exchange.address).await;
        let referred = events.next().await;
        assert!(matches!(referred, LegEvent::Referred { .. }), "{referred:?}");
        leg.notify_refer(cseq, outcome).unwrap();
        phone.response("REFER", answer).await;
    }
    leg.notify_refer(3, 200).unwrap();
    leg.send_options().unwrap();
    // The next request is the OPTIONS: no NOTIFY came before it.
    let (next, _) = phone.next().await;
    assert_eq!(next.headers().cseq().unwrap().method.as_str(), "OPTIONS");
}

#[tokio::test]
async fn refer_names_the_dialog_with_the_third_party() {
    let (phone, exchange) = (Script::new().await, side());
    let (_, mut events, tag) = talk(&phone, &exchange).await;
    let address = "<sip:1003@h?Replaces=a%40b%3Bto-tag%3D1%3Bfrom-tag%3D2>";
    let refer = phone.text("REFER", 2, "r", &tag, &to(address));
    phone.send(&refer, exchange.address).await;
    let referred = events.next().await;
    let LegEvent::Referred { replaces: Some(dialog), .. } = referred else {
        panic!("{referred:?}");
    };
    let parts = (&*dialog.call_id, &*dialog.to_tag, &*dialog.from_tag);
    assert_eq!(parts, ("a@b", "1", "2"));
}

#[tokio::test]
async fn refers_that_cannot_be_served_are_refused_at_once() {
    let (phone, exchange) = (Script::new().await, side());
    let (leg, mut events, tag) = talk(&phone, &exchange).await;
    let replaces = "<sip:1003@demo.invalid?Replaces=a%40b%3Bto-tag%3D1>";
    let twice = format!("Refer-To: <sip:1@h>\r\n{}", to("<sip:2@h>"));
    let mut cseq = 2;
    for (headers, status) in [(to(replaces), 400), (END.to_owned(), 400), (to("1003"), 400), (twice, 400)] {
        let refer = phone.text("REFER", cseq, &format!("r{cseq}"), &tag, &headers);
        phone.send(&refer, exchange.address).await;
        phone.response("REFER", status).await;
        cseq += 1;
    }
    // Outside a dialog there is no call to transfer.
    let refer = phone.text("REFER", cseq, "out", "", &to("<sip:1003@demo.invalid>"));
    phone.send(&refer, exchange.address).await;
    phone.response("REFER", 481).await;
    assert!(events.try_next().is_none());
    // A REFER still pending when the leg ends gets a 481.
    let refer = phone.text("REFER", cseq + 1, "last", &tag, &to("<sip:1003@demo.invalid>"));
    phone.send(&refer, exchange.address).await;
    events.next().await;
    leg.bye(None).unwrap();
    let (bye, from) = phone.request("BYE").await;
    phone.send(response_to(&bye, 200, "", None).to_bytes(), from).await;
    phone.response("REFER", 481).await;
}

#[tokio::test]
async fn phone_that_knows_no_reports_keeps_its_call() {
    let (phone, exchange) = (Script::new().await, side());
    let (leg, mut events, tag) = talk(&phone, &exchange).await;
    let refer = phone.text("REFER", 2, "r", &tag, &to("<sip:1003@demo.invalid>"));
    phone.send(&refer, exchange.address).await;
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
async fn new_owner_accepts_a_repeated_refer_without_a_second_transfer() {
    let (phone, exchange) = (Script::new().await, side());
    let (leg, mut events, tag) = talk(&phone, &exchange).await;
    // The old owner committed the REFER and crashed; the new one sends NOTIFY before the retransmission arrives.
    leg.notify_refer(2, 100).unwrap();
    notified(&phone).await;
    let refer = phone.text("REFER", 2, "r", &tag, &to("<sip:1003@demo.invalid>"));
    phone.send(&refer, exchange.address).await;
    phone.response("REFER", 202).await;
    assert!(events.try_next().is_none());
}
