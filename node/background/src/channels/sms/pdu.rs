//! The SMPP 3.4 PDUs of a transceiver (§4).
//!
//! Parsing is lenient about field lengths, non-ASCII senders and TLV terminators, since an SMSC redelivers or
//! discards whatever is rejected.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt};

use super::limits;

pub const SUBMIT_SM: u32 = 0x04;
pub const DELIVER_SM: u32 = 0x05;
pub const UNBIND: u32 = 0x06;
pub const BIND_TRANSCEIVER: u32 = 0x09;
pub const ENQUIRE_LINK: u32 = 0x15;
pub const ALERT_NOTIFICATION: u32 = 0x102;
pub const DATA_SM: u32 = 0x103;
/// Set in the command id of a response. On its own, it is `generic_nack`.
pub const RESPONSE: u32 = 0x8000_0000;

pub const OK: u32 = 0;
pub const INVALID_COMMAND: u32 = 0x03;
pub const THROTTLED: u32 = 0x58;
pub const INVALID_VALIDITY: u32 = 0x62;
/// Asks the SMSC to redeliver.
pub const TEMPORARY_ERROR: u32 = 0x64;

const RECEIPTED_MESSAGE_ID: u16 = 0x001e;
const SAR_REFERENCE: u16 = 0x020c;
const SAR_TOTAL: u16 = 0x020e;
const SAR_NUMBER: u16 = 0x020f;
const MESSAGE_PAYLOAD: u16 = 0x0424;
const MESSAGE_STATE: u16 = 0x0427;

const HEADER_BYTES: usize = 16;
/// In `esm_class`: the user data starts with a header (UDH).
const UDHI: u8 = 0x40;
/// In `esm_class`: the message type, which is 0 for a text.
const MESSAGE_TYPE: u8 = 0x3c;
const TON_INTERNATIONAL: u8 = 1;
const TON_NATIONAL: u8 = 2;

#[derive(Debug)]
pub struct Pdu {
    pub command: u32,
    pub status: u32,
    pub sequence: u32,
    pub body: Vec<u8>,
}

impl Pdu {
    /// Not cancel-safe.
    pub async fn read(stream: &mut (impl AsyncRead + Unpin)) -> std::io::Result<Self> {
        let length = usize::try_from(stream.read_u32().await?).unwrap_or(usize::MAX);
        if !(HEADER_BYTES..=limits::PDU_BYTES).contains(&length) {
            return Err(std::io::Error::other(format!(
                "invalid PDU length {length}; check the port and scheme of `url`"
            )));
        }
        let mut pdu = Self {
            command: stream.read_u32().await?,
            status: stream.read_u32().await?,
            sequence: stream.read_u32().await?,
            body: vec![0; length - HEADER_BYTES],
        };
        stream.read_exact(&mut pdu.body).await?;
        Ok(pdu)
    }

    pub fn to_bytes(&self) -> Vec<u8> {
        let length = u32::try_from(HEADER_BYTES + self.body.len()).unwrap_or(u32::MAX);
        let mut bytes = [length, self.command, self.status, self.sequence].map(u32::to_be_bytes).concat();
        bytes.extend(&self.body);
        bytes
    }

    /// False for an error status or a `generic_nack`.
    pub fn is_success(&self) -> bool {
        self.status == OK && self.command != RESPONSE
    }

    pub fn response(&self, status: u32) -> Self {
        let has_message_id = matches!(self.command, DELIVER_SM | DATA_SM);
        Self {
            command: if status == INVALID_COMMAND { RESPONSE } else { self.command | RESPONSE },
            status,
            sequence: self.sequence,
            body: vec![0; usize::from(has_message_id)],
        }
    }
}

/// The body of `bind_transceiver`.
pub fn bind(system_id: &str, password: &str, system_type: &str) -> Vec<u8> {
    format!("{system_id}\0{password}\0{system_type}\0\x34\0\0\0").into_bytes()
}

/// The position of a part in a concatenated message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Segment {
    pub reference: u16,
    pub total: u8,
    /// From 1.
    pub number: u8,
}

/// The body of `submit_sm`, which requests a receipt.
pub fn submit(from: &str, to: &str, coding: u8, segment: Segment, data: &[u8], validity: Option<Duration>) -> Vec<u8> {
    let [_, reference] = segment.reference.to_be_bytes();
    let (esm_class, mut user_data) = match segment.total {
        1 => (0, Vec::new()),
        total => (UDHI, vec![5, 0, 3, reference, total, segment.number]),
    };
    user_data.extend(data);
    let length = u8::try_from(user_data.len()).unwrap_or(u8::MAX);
    let registered_delivery = 1;
    [
        vec![0],
        address(from),
        address(to),
        vec![esm_class, 0, 0, 0],
        validity.map(relative_time).unwrap_or_default().into_bytes(),
        vec![0, registered_delivery, 0, coding, 0, length],
        user_data,
    ]
    .concat()
}

/// Formats a relative time (SMPP 3.4 §7.1.1.2). Unlike an absolute time, it does not depend on the SMSC's clock.
fn relative_time(period: Duration) -> String {
    let (minutes, seconds) = (period.as_secs() / 60, period.as_secs() % 60);
    let (days, hours) = (minutes / 1_440, minutes / 60 % 24);
    format!("0000{days:02}{hours:02}{:02}{seconds:02}000R", minutes % 60)
}

/// TON, NPI and the address: international, a short code or national number, or alphanumeric.
fn address(text: &str) -> Vec<u8> {
    let (kind, text) = match text.strip_prefix('+') {
        Some(digits) => ([TON_INTERNATIONAL, 1], digits),
        None if text.bytes().all(|byte| byte.is_ascii_digit()) => ([0, 1], text),
        None => ([5, 0], text),
    };
    kind.into_iter().chain(text.bytes()).chain([0]).collect()
}

/// Reads a string that ends at the first NUL or at the end of the field.
pub fn c_string(bytes: &[u8]) -> String {
    bytes.iter().take_while(|byte| **byte != 0).map(|byte| char::from(*byte)).collect()
}

/// A `deliver_sm` or `data_sm`.
#[derive(Debug, Default)]
pub struct Delivery {
    /// With a `+` if it is international.
    pub from: String,
    /// Our number, in the same format.
    pub to: String,
    /// The sender's type of number is national.
    pub is_national: bool,
    pub is_receipt: bool,
    pub coding: u8,
    /// Without the UDH.
    pub data: Vec<u8>,
    pub segment: Option<Segment>,
    /// `receipted_message_id`, which some SMSCs also set on texts.
    pub id: Option<String>,
    /// `message_state`.
    pub state: Option<u8>,
}

impl Delivery {
    /// `None` if the PDU is truncated.
    pub fn parse(pdu: &Pdu) -> Option<Self> {
        let mut fields = Fields(&pdu.body);
        let _service_type = fields.string()?;
        let is_national = fields.0.first() == Some(&TON_NATIONAL);
        let (from, to, esm_class) = (fields.address()?, fields.address()?, fields.byte()?);
        let (coding, mut data) = if pdu.command == DATA_SM {
            let _registered_delivery = fields.byte()?;
            (fields.byte()?, fields.take(0)?)
        } else {
            let _unused = (fields.take(2)?, fields.string()?, fields.string()?, fields.take(2)?);
            let (coding, _default_message) = (fields.byte()?, fields.byte()?);
            (coding, fields.prefixed()?)
        };
        let mut tlvs = BTreeMap::new();
        while let Some((tag, length)) = fields.read_u16().zip(fields.read_u16()) {
            tlvs.insert(tag, fields.take(length.into())?);
        }
        let tlv = |tag: u16| tlvs.get(&tag).copied().filter(|value| !value.is_empty());
        data = tlv(MESSAGE_PAYLOAD).unwrap_or(data);
        let mut segment =
            concatenation(&[SAR_REFERENCE, SAR_TOTAL, SAR_NUMBER].map(|tag| tlv(tag).unwrap_or_default()).concat());
        if esm_class & UDHI != 0 {
            let mut user_data = Fields(data);
            let mut header = Fields(user_data.prefixed()?);
            while let Some(element) = header.byte() {
                let value = header.prefixed()?;
                if matches!(element, 0 | 8) {
                    segment = concatenation(value);
                }
            }
            data = user_data.0;
        }
        Some(Self {
            from,
            to,
            is_national,
            is_receipt: esm_class & MESSAGE_TYPE != 0,
            coding,
            data: data.to_vec(),
            segment,
            id: tlv(RECEIPTED_MESSAGE_ID).map(c_string).filter(|id| !id.is_empty()),
            state: tlv(MESSAGE_STATE).and_then(|value| value.first().copied()),
        })
    }
}

/// Parses an 8-bit or 16-bit reference, the total and the part number. TS 23.040 requires invalid values to be ignored.
fn concatenation(value: &[u8]) -> Option<Segment> {
    let (reference, total, number) = match *value {
        [reference, total, number] => (u16::from(reference), total, number),
        [high, low, total, number] => (u16::from_be_bytes([high, low]), total, number),
        _ => return None,
    };
    (total > 1 && (1..=total).contains(&number)).then_some(Segment { reference, total, number })
}

/// A cursor over the unread part of a PDU body.
struct Fields<'a>(&'a [u8]);

impl<'a> Fields<'a> {
    fn take(&mut self, length: usize) -> Option<&'a [u8]> {
        let (taken, rest) = self.0.split_at_checked(length)?;
        self.0 = rest;
        Some(taken)
    }

    fn byte(&mut self) -> Option<u8> {
        self.take(1)?.first().copied()
    }

    fn read_u16(&mut self) -> Option<u16> {
        Some(u16::from_be_bytes([self.byte()?, self.byte()?]))
    }

    fn prefixed(&mut self) -> Option<&'a [u8]> {
        let length = self.byte()?;
        self.take(length.into())
    }

    fn string(&mut self) -> Option<String> {
        let end = self.0.iter().position(|byte| *byte == 0)?;
        self.take(end + 1).map(c_string)
    }

    fn address(&mut self) -> Option<String> {
        let (ton, _npi, address) = (self.byte()?, self.byte()?, self.string()?);
        let lacks_plus = ton == TON_INTERNATIONAL && address.starts_with(|first| matches!(first, '1'..='9'));
        Some(if lacks_plus { format!("+{address}") } else { address })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_complete_pdu_parses() {
        let segment = Segment { reference: 7, total: 2, number: 1 };
        let body = submit("+4915112345678", "Acme", 8, segment, b"\x4e\x2d", Some(limits::VALIDITY));
        let parse =
            |body: &[u8]| Delivery::parse(&Pdu { command: DELIVER_SM, status: OK, sequence: 1, body: body.to_vec() });
        let complete = parse(&body).expect("same layout as submit_sm");
        assert_eq!((complete.from.as_str(), complete.segment), ("+4915112345678", Some(segment)));
        assert_eq!(complete.data, b"\x4e\x2d");
        assert!((0..body.len()).all(|length| parse(&body[..length]).is_none()));
    }
}
