//! MessagePack encoding of values, and rejection of malformed input.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use proptest::prelude::*;
use serde::{Deserialize, Serialize};
use strowger_model::acd::skill::SkillRule;
use strowger_model::call::CallRow;
use strowger_model::command::Command;
use strowger_model::encoding::{decode, encode, encode_into, encode_positional, is_default};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Record {
    name: String,
    note: Option<String>,
    doing: Activity,
    #[serde(default, skip_serializing_if = "is_default")]
    late: bool,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Activity {
    Waiting,
    Ringing(u8),
    Moved(u8, String),
    Talking { since: u64, by: Option<u64> },
}

fn record() -> Record {
    Record { name: "amy".to_owned(), note: None, doing: Activity::Waiting, late: false }
}

#[test]
fn records_encode_as_messagepack_maps() {
    let mut record = record();
    assert_eq!(encode(&record), b"\x83\xa4name\xa3amy\xa4note\xc0\xa5doing\xa7Waiting");
    record.late = true;
    record.doing = Activity::Talking { since: 300, by: None };
    assert_eq!(
        encode(&record),
        b"\x84\xa4name\xa3amy\xa4note\xc0\xa5doing\x81\xa7Talking\x82\xa5since\xcd\x01\x2c\xa2by\xc0\xa4late\xc3"
    );
    assert_eq!(encode(&[200_u8; 4]), b"\xc4\x04\xc8\xc8\xc8\xc8");
}

#[test]
fn positional_encoding_omits_field_names() {
    let mut record = record();
    assert_eq!(encode_positional(&record), b"\x93\xa3amy\xc0\xa7Waiting");
    record.late = true;
    record.doing = Activity::Talking { since: 3, by: None };
    let bytes = encode_positional(&record);
    assert_eq!(bytes, b"\x94\xa3amy\xc0\x81\xa7Talking\x92\x03\xc0\xc3");
    assert_eq!(decode::<Record>(&bytes).ok(), Some(record));
}

#[track_caller]
fn assert_round_trip<T: Serialize + serde::de::DeserializeOwned + PartialEq + std::fmt::Debug>(value: T) {
    let mut bytes = vec![b'S'];
    encode_into(&value, &mut bytes);
    assert_eq!(encode(&value), bytes[1..]);
    assert_eq!(decode::<T>(&bytes[1..]).expect("named encoding decodes"), value);
    let positional = encode_positional(&value);
    assert_eq!(decode::<T>(&positional).expect("positional encoding decodes"), value);
}

#[test]
fn every_value_type_round_trips() {
    for bits in 0..64 {
        let edge = 1_u64 << bits;
        for number in [edge - 1, edge, edge + 1] {
            assert_round_trip(number);
            assert_round_trip(number as i64);
            assert_round_trip((number as i64).wrapping_neg());
        }
    }
    assert_round_trip((u64::MAX, i64::MIN, u128::MAX, i128::MIN, i8::MIN, u16::MAX));
    assert_round_trip((1.5_f32, f64::MIN_POSITIVE, true, 'ß', ()));
    assert_round_trip(["".to_owned(), "é".repeat(15), "x".repeat(32), "x".repeat(256)]);
    assert_round_trip("x".repeat(70_000));
    for length in [0, 1, 15, 16, 255, 256, 65_536] {
        assert_round_trip(vec![200_u8; length]);
        assert_round_trip(vec![Some(7_u8); length]);
        assert_round_trip(vec![(1_u8, "mixed".to_owned()); length]);
    }
    let addresses: [SocketAddr; 2] = [([127, 0, 0, 1], 5060).into(), ([9_u16; 8], 1).into()];
    assert_round_trip(addresses);
    assert_round_trip(addresses.map(|address| address.ip()));
    assert_round_trip((Duration::from_nanos(1_234_567_890), Arc::<str>::from("shared")));
    assert_round_trip((1..=20_u8).map(|n| (n, IpAddr::from([n; 4]))).collect::<BTreeMap<_, _>>());
    assert_round_trip(BTreeSet::from([3_u8, 200]));
    assert_round_trip(BTreeMap::from([((1_u8, 2_u8), vec![[1_u64; 2]])]));
    assert_round_trip([
        Activity::Waiting,
        Activity::Ringing(200),
        Activity::Moved(7, "desk".to_owned()),
        Activity::Talking { since: 1, by: Some(2) },
    ]);
    assert_round_trip(record());
}

#[test]
fn bulk_and_bytewise_byte_fields_encode_identically() {
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Bulk {
        #[serde(rename = "some", with = "strowger_model::encoding::bytes")]
        required: Vec<u8>,
        #[serde(rename = "perhaps", with = "strowger_model::encoding::optional_bytes")]
        optional: Option<Vec<u8>>,
    }
    #[derive(Serialize)]
    struct ByteByByte {
        #[serde(rename = "some")]
        required: Vec<u8>,
        #[serde(rename = "perhaps")]
        optional: Option<Vec<u8>>,
    }
    for length in [0, 1, 255, 256, 70_000] {
        let required: Vec<u8> = (0..=255).cycle().take(length).collect();
        for optional in [None, Some(required.clone())] {
            let bulk = Bulk { required: required.clone(), optional: optional.clone() };
            let required = required.clone();
            assert_eq!(encode(&bulk), encode(&ByteByByte { required, optional }));
            assert_eq!(decode::<Bulk>(&encode(&bulk)).ok(), Some(bulk));
        }
    }
}

#[test]
fn malformed_records_are_rejected_with_a_reason() {
    let encoded = encode(&record());
    for end in 0..encoded.len() {
        assert!(decode::<Record>(&encoded[..end]).is_err(), "{end}");
    }
    let decode_result = |bytes: &[u8]| decode::<Record>(bytes).map_err(|error| error.to_string());
    let longer = [&encoded[..], b"\0\0"].concat();
    assert_eq!(decode_result(&longer), Err("2 trailing bytes after the record".to_owned()));
    // A trailing array header.
    assert!(decode::<Record>(&[&encoded[..], b"\x91"].concat()).is_err());
    let short = b"\x81\xa4name\xa3amy";
    assert_eq!(decode_result(short), Err("missing field `doing`".to_owned()));
    // A variant without its payload, and an array that is too long.
    assert!(decode::<Activity>(b"\xa7Ringing").is_err());
    assert!(decode::<[u8; 2]>(b"\x93\x01\x02\x03").is_err());
}

#[test]
fn length_prefix_beyond_the_input_is_rejected() {
    for head in [0xc6, 0xdb, 0xdd, 0xdf] {
        let bytes = [head, 0xff, 0xff, 0xff, 0xff, 0];
        assert!(decode::<Vec<[u64; 32]>>(&bytes).is_err(), "{head:#x}");
        assert!(decode::<String>(&bytes).is_err(), "{head:#x}");
    }
}

#[test]
fn deeply_nested_records_are_rejected() {
    let nested = |depth: usize| {
        let mut bytes = b"\x81\xa3All\x91".repeat(depth);
        bytes.extend(b"\xa6Anyone");
        bytes
    };
    assert!(decode::<SkillRule>(&nested(strowger_model::limits::SKILL_RULE_DEPTH)).is_ok());
    assert!(decode::<SkillRule>(&nested(100_000)).is_err());
    // The error also reports the number of trailing bytes after a deeply nested record.
    let longer = [nested(90), vec![0]].concat();
    let reason = decode::<SkillRule>(&longer).map_err(|reason| reason.to_string());
    assert_eq!(reason, Err("1 trailing bytes after the record".to_owned()));
    let mut unknown = b"\x83\xa4name\xa3amy\xa3new".to_vec();
    unknown.extend([0x91; 100_000]);
    unknown.extend(b"\xc0\xa5doing\xa7Waiting");
    assert!(decode::<Record>(&unknown).is_err());
}

proptest! {
    #[test]
    fn decoding_arbitrary_bytes_never_panics(bytes: Vec<u8>, at: usize, byte: u8) {
        let _ = decode::<Command>(&bytes);
        let _ = decode::<CallRow>(&bytes);
        let command = Command::HashReport {
            node: strowger_model::ids::NodeId(3),
            incarnation: 2,
            index: 70_000,
            hash: [200; 16],
        };
        let mut damaged = encode(&command);
        let at = at % damaged.len();
        damaged[at] = byte;
        let _ = decode::<Command>(&damaged);
    }
}
