//! DTMF via INFO over a lossy network: each digit arrives exactly once, in order.

use crate::common::{END, Events, Script, Seen, Side, events, intervals, next_token, sdp, side};
use strowger_sip::leg::{Leg, LegEvent};
use strowger_sip::message::{Message, response_to};
use tokio::time::timeout;

const KIND: &str = "application/dtmf-relay";
/// Digits per call in each direction, within a leg's limit on pending requests.
const KEYS: usize = 30;

/// Deterministic packet loss of two percent.
struct Loss(u64);

impl Loss {
    fn hits(&mut self) -> bool {
        // SplitMix64.
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (mixed ^ (mixed >> 31)) % 100 < 2
    }
}

/// The INFO bodies for a call's digits, including repeated digits.
fn bodies(call: usize) -> Vec<String> {
    let key = |n: usize| (call + n / 2) % 10;
    let body = |n| format!("Signal={}\r\nDuration={}\r\n", key(n), 100 + n);
    (0..KEYS).map(body).collect()
}

/// Establishes an inbound call; also returns our tag.
async fn call(us: &Side, phone: &Script) -> (Leg, Events, String) {
    let invite = phone.with_sdp("INVITE", 1, "a", "");
    phone.send(invite, us.address).await;
    // Late responses from the previous call may come first.
    let invite = loop {
        if let Seen::Invite(invite) = us.seen().await {
            break invite;
        }
    };
    let (sink, mut events) = events();
    let leg = invite.accept(next_token(), sink).unwrap();
    leg.answer(sdp(2)).unwrap();
    let answer = phone.response("INVITE", 200).await;
    let tag = answer.headers.to_tag().unwrap().to_owned();
    let ack = phone.text("ACK", 1, "b", &tag, END);
    phone.send(ack, us.address).await;
    assert_eq!(events.next().await, LegEvent::Acked { sdp: None });
    (leg, events, tag)
}

/// Sends the digits from the phone, retransmitting each until it is answered.
async fn press(us: &Side, phone: &Script, tag: &str, keys: &[String], loss: &mut Loss) {
    for (number, key) in (2..).zip(keys) {
        let length = key.len();
        let body = format!("Content-Type: {KIND}\r\nContent-Length: {length}\r\n\r\n{key}");
        let info = phone.text("INFO", number, &format!("key{number}"), tag, &body);
        loop {
            if !loss.hits() {
                phone.send(&info, us.address).await;
            }
            if is_answered(phone, number, loss).await {
                break;
            }
        }
    }
}

/// Waits for the 200 to a request until its retransmission is due.
async fn is_answered(phone: &Script, number: u32, loss: &mut Loss) -> bool {
    while let Ok((message, _)) = timeout(intervals().t1, phone.next()).await {
        let Message::Response(response) = message else {
            continue;
        };
        let is_own = response.headers.cseq().unwrap().number == number;
        if is_own && !loss.hits() {
            assert_eq!(response.status, 200);
            return true;
        }
    }
    false
}

/// Receives all digits at the phone, rejecting out-of-order requests as RFC 3261 §12.2.2 requires.
async fn take(us: &Side, phone: &Script, loss: &mut Loss) -> Vec<String> {
    let (mut keys, mut last, mut answered) = (Vec::new(), 0, Vec::new());
    while keys.len() < KEYS {
        let (message, _) = phone.next().await;
        let Message::Request(request) = message else {
            continue;
        };
        if request.method.as_str() != "INFO" || loss.hits() {
            continue;
        }
        let number = request.headers.cseq().unwrap().number;
        let is_repeated = answered.contains(&number);
        let status = if is_repeated || number > last { 200 } else { 500 };
        if !is_repeated && status == 200 {
            last = number;
            keys.push(String::from_utf8(request.body.to_vec()).unwrap());
            answered.push(number);
        }
        if !loss.hits() {
            let response = response_to(&request, status, "", None);
            phone.send(response.to_bytes(), us.address).await;
        }
    }
    keys
}

/// Sends `count` digits in each direction.
async fn each_arrives_once(count: usize) {
    let seed = 4_733;
    println!("{count} digits in each direction, seed {seed}");
    let mut loss = Loss(seed);
    let us = side();
    // Keep the phones' ports bound, so that Call-IDs stay unique.
    let mut phones = Vec::new();
    for number in 0..count.div_ceil(KEYS) {
        let phone = Script::new().await;
        let (leg, mut events, tag) = call(&us, &phone).await;
        let keys = bodies(number);
        press(&us, &phone, &tag, &keys, &mut loss).await;
        for key in &keys {
            let expected = LegEvent::Info { content_type: KIND.to_owned(), body: key.clone().into() };
            assert_eq!(events.next().await, expected);
        }
        assert_eq!(events.try_next(), None, "no duplicate digits");
        // Send digits faster than they are answered.
        for key in &keys {
            leg.send_info(KIND, key.clone()).unwrap();
        }
        assert_eq!(take(&us, &phone, &mut loss).await, keys);
        leg.detach();
        phones.push(phone);
    }
}

#[tokio::test]
async fn each_key_in_an_info_arrives_once_despite_losses() {
    each_arrives_once(600).await;
}

#[tokio::test]
#[ignore = "make test-long PART=crates"]
async fn ten_thousand_keys_in_infos_arrive_once() {
    each_arrives_once(10_000).await;
}
