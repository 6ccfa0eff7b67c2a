//! How records are written: on disk, in the log, and between nodes.
//!
//! The form is MessagePack, with the names of fields and of enum variants. So a record can gain a
//! field: a reader that does not know the field skips it, and one that misses it takes its default.
//! Any tool that reads MessagePack can show a record. A few that each registration or call
//! writes leave out the names of their fields ([`encode_positional`]); every reader takes both forms.
//!
//! - The same value always has the same bytes, because nodes compare hashes of what they wrote.
//! - Damaged or hostile bytes give an error. They cannot cause a panic, deep recursion, or memory
//!   taken for a length that only claims to be there.

pub mod bytes;
mod decoder;
pub mod names;
pub mod optional_bytes;
pub mod strict;
#[cfg(test)]
mod tests;
mod texts;
mod token;

use std::cell::Cell;
use std::fmt;

use rmp_serde::config::BytesMode;
use serde::Serialize;
use serde::de::DeserializeOwned;

use self::decoder::Decoder;
pub use self::texts::rewrite_strings;

/// A draft that has grown beyond this is not kept for the next record.
const DRAFT_BYTES_MAX: usize = 128 << 10;

thread_local! {
    /// Memory in which records are written before their length is known.
    static DRAFT: Cell<Vec<u8>> = const { Cell::new(Vec::new()) };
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
    let mut draft = DRAFT.try_with(Cell::take).unwrap_or_default();
    encode_into(value, &mut draft);
    finish(draft)
}

/// The bytes of `value` without the names of its fields, which follow each other in their order. They are
/// fewer, and [`decode`] reads them a little faster.
///
/// A reader cannot pass over a field that it does not know here, nor tell which one is left out. So this is only for
/// records whose fields all programs of the feature level know, and of which only the last may be left out. It is not
/// for rows that the state's hash covers: older programs write those with names.
pub fn encode_positional<T: Serialize + ?Sized>(value: &T) -> Vec<u8> {
    let mut draft = DRAFT.try_with(Cell::take).unwrap_or_default();
    let mut writer = rmp_serde::Serializer::new(&mut draft).with_bytes(BytesMode::ForceAll);
    if value.serialize(&mut writer).is_err() {
        draft.clear();
    }
    finish(draft)
}

/// The content of `draft`, in no more memory than it needs.
fn finish(mut draft: Vec<u8>) -> Vec<u8> {
    if draft.capacity() > DRAFT_BYTES_MAX {
        return draft;
    }
    let bytes = draft.clone();
    draft.clear();
    // A thread that is ending needs no draft any more.
    let _ = DRAFT.try_with(|kept| kept.set(draft));
    bytes
}

/// Appends the bytes of `value`. If its type refuses to be written, which none of ours does,
/// nothing is appended: no reader accepts that, while a panic could stop every node.
pub fn encode_into<T: Serialize + ?Sized>(value: &T, bytes: &mut Vec<u8>) {
    let start = bytes.len();
    let mut writer = rmp_serde::Serializer::new(&mut *bytes).with_struct_map().with_bytes(BytesMode::ForceAll);
    if value.serialize(&mut writer).is_err() {
        bytes.truncate(start);
    }
}

/// The value that `bytes` hold, no more and no less.
// Readers of rows are large. Without `inline(never)`, each crate that reads a row compiles them anew.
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

/// Decodes a row's value; `None` when it is not one of ours. A [`strict`] thread unwinds instead, so use [`decode`]
/// for bytes that may be of another type.
pub fn decode_row<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    let row = decode(bytes).ok();
    if row.is_none() {
        // The decoder's error may quote personal data.
        strict::abort(&format_args!("a row is not a valid {}", std::any::type_name::<T>()));
    }
    row
}

/// True if `value` is the default of its type. A field that comes later than the others of its
/// record has `#[serde(default, skip_serializing_if = "crate::encoding::is_default")]`.
pub fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
