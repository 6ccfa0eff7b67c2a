//! The string type behind names such as extensions, queues and tenants.
//!
//! Most tables are ordered by name, and each command searches them many times. A name's first bytes are therefore
//! stored inline next to the pointer, so that nearly all comparisons finish without a dereference. Names sort in the
//! same order as `str`.

use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use serde::de::{Deserialize, Deserializer, Visitor};
use serde::{Serialize, Serializer, de};

const HEAD_BYTES: usize = size_of::<u64>();

/// A string that is cheap to clone and compare.
#[derive(Clone, Default)]
pub(super) struct Name {
    /// The first bytes of the text, big-endian and zero-padded.
    head: u64,
    text: Arc<str>,
}

impl Name {
    pub(super) fn new(text: &str) -> Self {
        let mut head = [0; HEAD_BYTES];
        for (slot, byte) in head.iter_mut().zip(text.bytes()) {
            *slot = byte;
        }
        Self { head: u64::from_be_bytes(head), text: text.into() }
    }

    #[inline]
    pub(super) fn as_str(&self) -> &str {
        &self.text
    }
}

impl Ord for Name {
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        self.head.cmp(&other.head).then_with(|| {
            let (len, other_len) = (self.text.len(), other.text.len());
            if len.min(other_len) <= HEAD_BYTES {
                // The heads are equal, so the shorter text is a prefix of the other.
                len.cmp(&other_len)
            } else {
                self.text.cmp(&other.text)
            }
        })
    }
}

impl PartialOrd for Name {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Name {
    #[inline]
    fn eq(&self, other: &Self) -> bool {
        self.head == other.head
            && self.text.len() == other.text.len()
            && (self.text.len() <= HEAD_BYTES || self.text == other.text)
    }
}

impl Eq for Name {}

impl Hash for Name {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.text.hash(state);
    }
}

impl Serialize for Name {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.text)
    }
}

impl<'de> Deserialize<'de> for Name {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_str(NameVisitor)
    }
}

/// Deserialises a name without an intermediate `String`.
struct NameVisitor;

impl Visitor<'_> for NameVisitor {
    type Value = Name;

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("a string")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Name, E> {
        Ok(Name::new(text))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_order_like_strings() {
        let prefixes = ["", "1", "100100", "1001001", "10010010", "100100100"];
        let suffixes = ["", "\0", "\0\0", "\0a", "0", "00", "a", "ä", "\u{7f}"];
        let texts = prefixes.map(|prefix| suffixes.map(|suffix| [prefix, suffix].concat()));
        for text in texts.as_flattened() {
            for other in texts.as_flattened() {
                let names = (Name::new(text), Name::new(other));
                assert_eq!(names.0.cmp(&names.1), text.cmp(other), "{text:?} {other:?}");
                assert_eq!(names.0 == names.1, text == other, "{text:?} {other:?}");
            }
        }
    }
}
