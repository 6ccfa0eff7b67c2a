//! Serializes a byte field in bulk rather than byte by byte: `#[serde(with = "crate::encoding::bytes")]`.

use std::fmt;

use serde::de::{Error, SeqAccess, Visitor};
use serde::{Deserializer, Serializer};

pub fn serialize<W: Serializer>(field: &[u8], serializer: W) -> Result<W::Ok, W::Error> {
    if field.is_empty() {
        // MessagePack has two encodings of an empty byte string. Existing data uses the empty array.
        return serializer.collect_seq(field);
    }
    serializer.serialize_bytes(field)
}

pub fn deserialize<'de, R: Deserializer<'de>>(deserializer: R) -> Result<Vec<u8>, R::Error> {
    deserializer.deserialize_bytes(BytesVisitor)
}

struct BytesVisitor;

impl<'de> Visitor<'de> for BytesVisitor {
    type Value = Vec<u8>;

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("bytes")
    }

    fn visit_bytes<E: Error>(self, bytes: &[u8]) -> Result<Vec<u8>, E> {
        Ok(bytes.to_vec())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Vec<u8>, A::Error> {
        std::iter::from_fn(|| list.next_element().transpose()).collect()
    }
}
