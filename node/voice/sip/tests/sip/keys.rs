//! Keys in INFO requests over a network that loses messages: each arrives once, in its place.

use crate::common::{END, Events, Script, Seen, Side, events, intervals, next_token, sdp, side};
use strowger_sip::leg::{Leg, LegEvent};
use strowger_sip::message::{Message, response_to};
use tokio::time::timeout;

const KIND: &str = "application/dtmf-relay";
/// Keys of a call in each direction. A leg takes no more requests than this at once.
const KEYS: usize = 30;

/// Decides which messages are lost: two of a hundred.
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

/// The bodies of the keys of a call. Some follow each other twice.
fn bodies(call: usize) -> Vec<String> {
    let key = |n: usize| (call + n / 2) % 10;
    let body = |n| format!("Signal={}\r\nDuration={}\r\n", key(n), 100 + n);
    (0..KEYS).map(body).collect()
}

/// A call from the phone that is up, with the tag of our side.
async fn call(us: &Side, phone: &Script) -> (Leg, Events, String) {
    let invite = phone.with_sdp("INVITE", 1, "a", "");
    phone.send(invite, us.address).await;
    // Late answers to the keys of the call before may come first.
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

/// The phone sends its keys. It repeats each until the answer comes.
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

/// Waits for the 200 to a request, until it is time to repeat that.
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

/// The phone takes keys until it has as many as were sent. It refuses what comes too late, as RFC 3261
/// §12.2.2 asks for.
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

/// Sends so many keys in each direction.
async fn each_arrives_once(count: usize) {
    let seed = 4_733;
    println!("{count} keys in each direction, seed {seed}");
    let mut loss = Loss(seed);
    let us = side();
    // Phones keep their ports, so that no call has the Call-ID of another.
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
        assert_eq!(events.try_next(), None, "none counts twice");
        // Somebody presses them faster than they are answered.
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
