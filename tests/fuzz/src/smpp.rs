//! Fuzzes SMPP: PDUs must round-trip byte for byte, decoded deliveries must stay bounded in size, and any text must
//! survive segmentation and reassembly.

#[path = "../../../node/background/src/channels/sms/alphabet.rs"]
mod alphabet;
#[path = "../../../node/background/src/channels/sms/limits.rs"]
#[allow(dead_code, reason = "the server uses the rest")]
mod limits;
#[path = "../../../node/background/src/channels/sms/pdu.rs"]
#[allow(dead_code, reason = "the server uses the rest")]
mod pdu;
#[path = "../../../node/background/src/channels/sms/receipt.rs"]
mod receipt;

use std::pin::pin;
use std::task::{Context, Poll, Waker};

use self::pdu::{Delivery, Pdu, Segment};
use self::receipt::Receipt;

/// Mirrors the site setting.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum SmsAlphabet {
    Gsm,
    Latin1,
}

/// Mirrors the site setting.
#[derive(Clone, Copy)]
pub enum ReceiptIds {
    Same,
    Decimal,
    Hex,
}

pub fn session(input: &[u8]) {
    let (mut stream, mut written) = (input, Vec::new());
    while let Some(pdu) = read(&mut stream) {
        written.extend(pdu.to_bytes());
        assert_eq!(written, input[..input.len() - stream.len()]);
        let response = read(&mut &pdu.response(pdu.status).to_bytes()[..]).expect("well-formed");
        assert!(response.sequence == pdu.sequence && response.command >= pdu::RESPONSE);
    }
    // Also parse the input as a PDU body, so that the fuzzer need not produce a matching length field.
    let charset = [SmsAlphabet::Gsm, SmsAlphabet::Latin1][input.len() % 2];
    for command in [pdu::DELIVER_SM, pdu::DATA_SM] {
        if let Some(delivery) = parse(command, input.to_vec()) {
            assert!(delivery.data.len() < input.len());
            check_delivery(&delivery, charset);
        }
    }
    if let Ok(text) = std::str::from_utf8(input) {
        round_trip(text, charset);
    }
}

fn read(stream: &mut &[u8]) -> Option<Pdu> {
    match pin!(Pdu::read(stream)).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(result) => result.ok(),
        Poll::Pending => unreachable!("a slice is always ready"),
    }
}

fn parse(command: u32, body: Vec<u8>) -> Option<Delivery> {
    Delivery::parse(&Pdu { command, status: pdu::OK, sequence: 1, body })
}

fn check_delivery(delivery: &Delivery, charset: SmsAlphabet) {
    if let Some(Segment { total, number, .. }) = delivery.segment {
        assert!(total > 1 && (1..=total).contains(&number));
    }
    if let Some(text) = alphabet::decode(&delivery.data, delivery.coding, charset) {
        assert!(text.chars().count() <= delivery.data.len(), "{text:?}");
    }
    for form in [ReceiptIds::Same, ReceiptIds::Decimal, ReceiptIds::Hex] {
        if let Some(Receipt { id, failure }) = Receipt::from_smpp(delivery, form) {
            assert!(id == "0" || id.starts_with(|first| first != '0'), "{id:?}");
            assert!(failure.is_none_or(|reason| reason.chars().count() <= 64));
        }
    }
}

/// Encodes a text as `submit_sm` segments and decodes them as `deliver_sm`, which has the same layout.
fn round_trip(text: &str, charset: SmsAlphabet) {
    let alphabet::EncodedSms { coding, parts } = alphabet::encode(text, charset);
    let Ok(total) = u8::try_from(parts.len()) else {
        return;
    };
    let mut received = Vec::new();
    for (number, part) in (1..=total).zip(&parts) {
        let bits = part.len() * if coding == alphabet::UCS2 { 8 } else { 7 };
        assert!(bits.div_ceil(8) <= if total > 1 { 134 } else { 140 });
        let segment = Segment { reference: 7, total, number };
        let body = pdu::submit("+49305550100", "Acme", coding, segment, part, Some(limits::VALIDITY));
        let delivery = parse(pdu::DELIVER_SM, body).expect("well-formed");
        assert_eq!((delivery.coding, delivery.segment), (coding, (total > 1).then_some(segment)));
        received.extend(delivery.data);
    }
    let without_bom = text.strip_prefix('\u{feff}').unwrap_or(text);
    assert_eq!(alphabet::decode(&received, coding, charset).as_deref(), Some(without_bom));
}
