//! DTMF via INFO over a lossy network: each digit arrives exactly once, in order.

use crate::common::{
    EMPTY_BODY, Events, HandlerEvent, ScriptedPeer, TestUa, events, intervals, next_token, sdp, test_ua,
};
use strowger_sip::leg::{Leg, LegEvent};
use strowger_sip::message::{Message, response_to};
use tokio::time::timeout;

const CONTENT_TYPE: &str = "application/dtmf-relay";
/// Digits per call in each direction, within a leg's limit on pending requests.
const DIGITS_PER_CALL: usize = 30;

/// Deterministic packet loss of two percent.
struct Loss(u64);

impl Loss {
    fn should_drop(&mut self) -> bool {
        // SplitMix64.
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (mixed ^ (mixed >> 31)) % 100 < 2
    }
}

/// The INFO bodies for a call's digits, including repeated digits.
fn dtmf_bodies(call: usize) -> Vec<String> {
    let digit = |n: usize| (call + n / 2) % 10;
    let body = |n| format!("Signal={}\r\nDuration={}\r\n", digit(n), 100 + n);
    (0..DIGITS_PER_CALL).map(body).collect()
}

/// Establishes an inbound call; also returns our tag.
async fn establish_call(ua: &TestUa, phone: &ScriptedPeer) -> (Leg, Events, String) {
    let invite = phone.with_sdp("INVITE", 1, "a", "");
    phone.send(invite, ua.address).await;
    // Late responses from the previous call may come first.
    let invite = loop {
        if let HandlerEvent::Invite(invite) = ua.next_event().await {
            break invite;
        }
    };
    let (sink, mut events) = events();
    let leg = invite.accept(next_token(), sink).unwrap();
    leg.answer(sdp(2)).unwrap();
    let answer = phone.response("INVITE", 200).await;
    let tag = answer.headers.to_tag().unwrap().to_owned();
    let ack = phone.request_text("ACK", 1, "b", &tag, EMPTY_BODY);
    phone.send(ack, ua.address).await;
    assert_eq!(events.next().await, LegEvent::Acked { sdp: None });
    (leg, events, tag)
}

/// Sends the digits from the phone, retransmitting each until it is answered.
async fn send_digits(ua: &TestUa, phone: &ScriptedPeer, tag: &str, digits: &[String], loss: &mut Loss) {
    for (cseq, digit) in (2..).zip(digits) {
        let length = digit.len();
        let body = format!("Content-Type: {CONTENT_TYPE}\r\nContent-Length: {length}\r\n\r\n{digit}");
        let info = phone.request_text("INFO", cseq, &format!("key{cseq}"), tag, &body);
        loop {
            if !loss.should_drop() {
                phone.send(&info, ua.address).await;
            }
            if is_answered(phone, cseq, loss).await {
                break;
            }
        }
    }
}

/// Waits for the 200 to a request until its retransmission is due.
async fn is_answered(phone: &ScriptedPeer, cseq: u32, loss: &mut Loss) -> bool {
    while let Ok((message, _)) = timeout(intervals().t1, phone.next()).await {
        let Message::Response(response) = message else {
            continue;
        };
        let is_match = response.headers.cseq().unwrap().number == cseq;
        if is_match && !loss.should_drop() {
            assert_eq!(response.status, 200);
            return true;
        }
    }
    false
}

/// Receives all digits at the phone, rejecting out-of-order requests as RFC 3261 §12.2.2 requires.
async fn receive_digits(ua: &TestUa, phone: &ScriptedPeer, loss: &mut Loss) -> Vec<String> {
    let (mut digits, mut last, mut answered) = (Vec::new(), 0, Vec::new());
    while digits.len() < DIGITS_PER_CALL {
        let (message, _) = phone.next().await;
        let Message::Request(request) = message else {
            continue;
        };
        if request.method.as_str() != "INFO" || loss.should_drop() {
            continue;
        }
        let cseq = request.headers.cseq().unwrap().number;
        let is_retransmission = answered.contains(&cseq);
        let status = if is_retransmission || cseq > last { 200 } else { 500 };
        if !is_retransmission && status == 200 {
            last = cseq;
            digits.push(String::from_utf8(request.body.to_vec()).unwrap());
            answered.push(cseq);
        }
        if !loss.should_drop() {
            let response = response_to(&request, status, "", None);
            phone.send(response.to_bytes(), ua.address).await;
        }
    }
    digits
}

/// Sends `count` digits in each direction.
async fn assert_digits_arrive_once(count: usize) {
    let seed = 4_733;
    println!("{count} digits in each direction, seed {seed}");
    let mut loss = Loss(seed);
    let ua = test_ua();
    // Keep the phones' ports bound, so that Call-IDs stay unique.
    let mut phones = Vec::new();
    for number in 0..count.div_ceil(DIGITS_PER_CALL) {
        let phone = ScriptedPeer::new().await;
        let (leg, mut events, tag) = establish_call(&ua, &phone).await;
        let digits = dtmf_bodies(number);
        send_digits(&ua, &phone, &tag, &digits, &mut loss).await;
        for digit in &digits {
            let expected = LegEvent::Info { content_type: CONTENT_TYPE.to_owned(), body: digit.clone().into() };
            assert_eq!(events.next().await, expected);
        }
        assert_eq!(events.try_next(), None, "no duplicate digits");
        // Send digits faster than they are answered.
        for digit in &digits {
            leg.send_info(CONTENT_TYPE, digit.clone()).unwrap();
        }
        assert_eq!(receive_digits(&ua, &phone, &mut loss).await, digits);
        leg.detach();
        phones.push(phone);
    }
}

#[tokio::test]
async fn info_dtmf_arrives_once_despite_packet_loss() {
    assert_digits_arrive_once(600).await;
}

#[tokio::test]
#[ignore = "make test-long PART=crates"]
async fn ten_thousand_info_digits_arrive_once() {
    assert_digits_arrive_once(10_000).await;
}
