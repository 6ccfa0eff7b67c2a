//! Differential tests of the decoder against `rmp_serde`.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

use proptest::collection::{btree_map, btree_set, vec};
use proptest::prelude::*;
use serde::{Deserialize, Serialize};

use super::{decode, encode, encode_positional};

/// Covers every type in serde's data model.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Record {
    integers: (u8, u16, u32, u64, i8, i16, i32, i64, u128, i128),
    scalars: (f32, f64, bool, char, (), Unit),
    text: String,
    bytes: (Vec<u8>, [u8; 4], BTreeSet<u8>, Pair),
    #[serde(with = "super::bytes")]
    blob: Vec<u8>,
    library_types: (SocketAddr, Duration, Result<u8, String>),
    map: BTreeMap<(u8, Id), Option<Id>>,
    tree: Tree,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    added: Option<String>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Unit;

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Pair(u8, u8);

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct Id(u64);

#[derive(Clone, Debug, Serialize, Deserialize)]
enum Tree {
    Leaf,
    Newtype(Option<Box<Tree>>),
    Tuple(u8, u8),
    Struct { label: Option<String>, children: Vec<Tree> },
}

fn tree() -> impl Strategy<Value = Tree> {
    let leaf = prop_oneof![Just(Tree::Leaf), any::<(u8, u8)>().prop_map(|(a, b)| Tree::Tuple(a, b))];
    leaf.prop_recursive(4, 16, 3, |inner| {
        prop_oneof![
            prop::option::of(inner.clone().prop_map(Box::new)).prop_map(Tree::Newtype),
            (any::<Option<String>>(), vec(inner, 0..3)).prop_map(|(label, children)| Tree::Struct { label, children }),
        ]
    })
}

prop_compose! {
    fn record()(
        integers in any::<(u8, u16, u32, u64, i8, i16, i32, i64, u128, i128)>(),
        (single, double, flag, c, text, added) in any::<(f32, f64, bool, char, String, Option<String>)>(),
        bytes in (vec(any::<u8>(), 0..20), any::<[u8; 4]>(), btree_set(any::<u8>(), 0..3)),
        blob in vec(any::<u8>(), 0..20),
        library_types in any::<(SocketAddr, Duration, Result<u8, String>)>(),
        map in btree_map((any::<u8>(), (0..70_000_u64).prop_map(Id)), prop::option::of(any::<u64>().prop_map(Id)), 0..20),
        tree in tree(),
    ) -> Record {
        let scalars = (single, double, flag, c, (), Unit);
        let bytes = (bytes.0, bytes.1, bytes.2, Pair(integers.0, 200));
        Record { integers, scalars, text, bytes, blob, library_types, map, tree, added }
    }
}

/// Decodes with our decoder and with `rmp_serde`. The results are re-encoded, so that NaN values compare equal.
fn decode_with_both(bytes: &[u8]) -> [Option<Vec<u8>>; 2] {
    let mut rest = bytes;
    let reference = rmp_serde::from_read::<_, Record>(&mut rest).ok().filter(|_| rest.is_empty());
    [decode::<Record>(bytes).ok(), reference].map(|record| record.as_ref().map(encode))
}

proptest! {
    #[test]
    fn valid_records_decode_as_in_rmp_serde(record in record()) {
        let expected = Some(encode(&record));
        for bytes in [encode(&record), encode_positional(&record)] {
            prop_assert_eq!(decode_with_both(&bytes), [expected.clone(), expected.clone()]);
        }
    }

    /// The decoder is stricter about forms that the encoder never writes, such as numeric field names.
    #[test]
    fn corrupt_record_is_rejected_or_matches_rmp_serde(
        record in record(),
        is_positional: bool,
        edits in vec(any::<(prop::sample::Index, Option<u8>)>(), 16),
    ) {
        let valid = if is_positional { encode_positional(&record) } else { encode(&record) };
        for (index, byte) in edits {
            let mut bytes = valid.clone();
            let at = index.index(bytes.len());
            bytes.splice(at..=at, byte);
            let [ours, reference] = decode_with_both(&bytes);
            prop_assert!(ours.is_none() || ours == reference, "{bytes:02x?}");
        }
    }
}

#[test]
fn unknown_fields_of_any_shape_are_skipped() {
    #[derive(Deserialize)]
    struct Older {
        text: String,
    }
    proptest!(|(record in record())| {
        prop_assert_eq!(decode::<Older>(&encode(&record))?.text, record.text);
    });
}

#[test]
fn variant_chains_cannot_overflow_the_stack() {
    let chain = |depth| [b"\x81\xa7Newtype".repeat(depth), b"\xa4Leaf".to_vec()].concat();
    assert!(decode::<Tree>(&chain(100)).is_ok());
    assert!(decode::<Tree>(&chain(100_000)).is_err());
}
