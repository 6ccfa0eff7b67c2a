//! The serialization format on disk, in the log and between nodes.
//!
//! It is MessagePack with field and variant names, so a record can gain fields: readers skip unknown fields and use
//! defaults for missing ones. Any MessagePack tool can display a record. A few records that are written for every
//! registration or call omit their field names ([`encode_positional`]); the decoder accepts both forms.
//!
//! - Encoding is deterministic, because nodes compare hashes of what they write.
//! - Corrupt or malicious input returns an error. It cannot cause a panic, deep recursion, or a large allocation from a
//!   bogus length prefix.

pub mod bytes;
mod decoder;
pub mod names;
pub mod optional_bytes;
pub mod strict;
mod strings;
#[cfg(test)]
mod tests;
mod token;

use std::cell::Cell;
use std::fmt;

use rmp_serde::config::BytesMode;
use serde::Serialize;
use serde::de::DeserializeOwned;

use self::decoder::Decoder;
pub use self::strings::rewrite_strings;

/// Scratch buffers that grow beyond this size are released instead of reused.
const SCRATCH_BYTES_MAX: usize = 128 << 10;

thread_local! {
    /// The reusable buffer for encoding a record of unknown length.
    static SCRATCH: Cell<Vec<u8>> = const { Cell::new(Vec::new()) };
}

#[derive(Debug, thiserror::Error)]
#[error("{0}")]
#[expect(clippy::box_collection, reason = "a thin pointer keeps every `Result` of the decoder small")]
pub struct EncodingError(Box<String>);

impl EncodingError {
    #[cold]
    fn new(message: fmt::Arguments<'_>) -> Self {
        Self(Box::new(message.to_string()))
    }
}

pub fn encode<T: Serialize + ?Sized>(value: &T) -> Vec<u8> {
    let mut scratch = SCRATCH.try_with(Cell::take).unwrap_or_default();
    encode_into(value, &mut scratch);
    finish(scratch)
}

/// Encodes `value` without field names, in declaration order. The result is smaller, and slightly faster to [`decode`].
///
/// A reader can neither skip an unknown field nor detect which one is missing. Use this only if every binary of the
/// feature level knows all fields, and only the last is optional. Do not use it for rows that the state hash covers:
/// older binaries encode those with names.
pub fn encode_positional<T: Serialize + ?Sized>(value: &T) -> Vec<u8> {
    let mut scratch = SCRATCH.try_with(Cell::take).unwrap_or_default();
    let mut writer = rmp_serde::Serializer::new(&mut scratch).with_bytes(BytesMode::ForceAll);
    if value.serialize(&mut writer).is_err() {
        scratch.clear();
    }
    finish(scratch)
}

/// Copies the encoded bytes into an exact-size allocation, and recycles the buffer.
fn finish(mut scratch: Vec<u8>) -> Vec<u8> {
    if scratch.capacity() > SCRATCH_BYTES_MAX {
        return scratch;
    }
    let bytes = scratch.clone();
    scratch.clear();
    // This fails only during thread teardown, when the buffer is no longer needed.
    let _ = SCRATCH.try_with(|cell| cell.set(scratch));
    bytes
}

/// Appends the encoding of `value` to `bytes`. None of our types fails to serialize. If one did, nothing would be
/// appended and readers would reject the empty record, which is safer than a panic that could stop every node.
pub fn encode_into<T: Serialize + ?Sized>(value: &T, bytes: &mut Vec<u8>) {
    let start = bytes.len();
    let mut writer = rmp_serde::Serializer::new(&mut *bytes).with_struct_map().with_bytes(BytesMode::ForceAll);
    if value.serialize(&mut writer).is_err() {
        bytes.truncate(start);
    }
}

/// Decodes one value, and rejects trailing bytes.
// Row deserializers are large. Without `inline(never)`, every crate that reads a row would compile its own copy.
#[inline(never)]
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, EncodingError> {
    let mut decoder = Decoder::new(bytes);
    let mut result = T::deserialize(&mut decoder);
    if result.is_ok()
        && let Err(error) = decoder.finish()
    {
        result = Err(error);
    }
    result
}

pub fn encode_row<T: Serialize>(row: &T) -> Vec<u8> {
    encode(row)
}

/// Decodes a row's value, or returns `None` if it is invalid. On a [`strict`] thread an invalid row unwinds instead, so
/// use [`decode`] if the bytes may hold a different type.
pub fn decode_row<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    let row = decode(bytes).ok();
    if row.is_none() {
        // The decoder's error may quote personal data.
        strict::abort(&format_args!("a row is not a valid {}", std::any::type_name::<T>()));
    }
    row
}

/// True if `value` is its type's default. A field added to an existing record uses `#[serde(default,
/// skip_serializing_if = "crate::encoding::is_default")]`.
pub fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
