//! Rewrites the strings in an encoded record of unknown type, and preserves all other bytes.
//!
//! This lets a single rewrite function process the rows of every table, including tables added later. The output has
//! the same format as that of `encode`.

use super::decoder::DEPTH_MAX;

/// Rewrites the strings of the record in `bytes`. `rewrite` receives the enclosing field's name (empty outside a field)
/// and the string, and returns a replacement, or `None` to keep it. Field names are never changed.
///
/// Returns `None` if nothing changed or the record is malformed.
pub fn rewrite_strings(bytes: &[u8], rewrite: impl FnMut(&str, &str) -> Option<String>) -> Option<Vec<u8>> {
    let mut rewriter = Rewriter { bytes, at: 0, copied: 0, out: Vec::new(), is_changed: false, rewrite };
    rewriter.value("", 0)?;
    if !rewriter.is_changed || rewriter.at != bytes.len() {
        return None;
    }
    let Rewriter { copied, mut out, .. } = rewriter;
    out.extend_from_slice(bytes.get(copied..)?);
    Some(out)
}

struct Rewriter<'b, C> {
    bytes: &'b [u8],
    /// The read offset.
    at: usize,
    /// Input up to this offset has been copied to `out`, or replaced.
    copied: usize,
    out: Vec<u8>,
    is_changed: bool,
    rewrite: C,
}

impl<'b, C: FnMut(&str, &str) -> Option<String>> Rewriter<'b, C> {
    fn take(&mut self, count: usize) -> Option<&'b [u8]> {
        let end = self.at.checked_add(count)?;
        let taken = self.bytes.get(self.at..end)?;
        self.at = end;
        Some(taken)
    }

    /// Reads a big-endian unsigned integer of this many bytes.
    fn read_uint(&mut self, bytes: usize) -> Option<usize> {
        let taken = self.take(bytes)?.iter();
        taken.copied().try_fold(0_usize, |number, byte| number.checked_mul(256)?.checked_add(usize::from(byte)))
    }

    /// Reads the length of the string that `marker` starts; `None` for any other type.
    fn string_length(&mut self, marker: u8) -> Option<usize> {
        match marker {
            0xa0..=0xbf => Some(usize::from(marker & 0x1f)),
            0xd9 => self.read_uint(1),
            0xda => self.read_uint(2),
            0xdb => self.read_uint(4),
            _ => None,
        }
    }

    fn read_str(&mut self, length: usize) -> Option<&'b str> {
        std::str::from_utf8(self.take(length)?).ok()
    }

    fn value(&mut self, field: &str, depth: usize) -> Option<()> {
        if depth > DEPTH_MAX {
            return None;
        }
        let start = self.at;
        let marker = *self.take(1)?.first()?;
        if matches!(marker, 0xa0..=0xbf | 0xd9..=0xdb) {
            let length = self.string_length(marker)?;
            let text = self.read_str(length)?;
            if let Some(replacement) = (self.rewrite)(field, text) {
                self.replace(start, &replacement)?;
            }
            return Some(());
        }
        let payload_len = match marker {
            // Fixints, nil and booleans.
            0x00..=0x7f | 0xe0..=0xff | 0xc0 | 0xc2 | 0xc3 => 0,
            0x80..=0x8f => return self.map(usize::from(marker & 0x0f), depth),
            0xde => {
                let count = self.read_uint(2)?;
                return self.map(count, depth);
            }
            0xdf => {
                let count = self.read_uint(4)?;
                return self.map(count, depth);
            }
            0x90..=0x9f => return self.array(usize::from(marker & 0x0f), (field, depth)),
            0xdc => {
                let count = self.read_uint(2)?;
                return self.array(count, (field, depth));
            }
            0xdd => {
                let count = self.read_uint(4)?;
                return self.array(count, (field, depth));
            }
            // Binary.
            0xc4 => self.read_uint(1)?,
            0xc5 => self.read_uint(2)?,
            0xc6 => self.read_uint(4)?,
            // Integers and floats of 1, 2, 4 and 8 bytes.
            0xcc | 0xd0 => 1,
            0xcd | 0xd1 => 2,
            0xca | 0xce | 0xd2 => 4,
            0xcb | 0xcf | 0xd3 => 8,
            // Our records have no other types.
            _ => return None,
        };
        self.take(payload_len).map(drop)
    }

    fn array(&mut self, count: usize, (field, depth): (&str, usize)) -> Option<()> {
        (0..count).try_for_each(|_| self.value(field, depth + 1))
    }

    fn map(&mut self, count: usize, depth: usize) -> Option<()> {
        for _ in 0..count {
            let start = self.at;
            let marker = *self.take(1)?.first()?;
            let field = match self.string_length(marker) {
                Some(length) => self.read_str(length)?,
                None => {
                    // A non-string key, such as a number or hash, is skipped like a value.
                    self.at = start;
                    self.value("", depth + 1)?;
                    ""
                }
            };
            self.value(field, depth + 1)?;
        }
        Some(())
    }

    /// Replaces the string just read, which started at `start`.
    fn replace(&mut self, start: usize, text: &str) -> Option<()> {
        self.out.extend_from_slice(self.bytes.get(self.copied..start)?);
        super::encode_into(text, &mut self.out);
        self.copied = self.at;
        self.is_changed = true;
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use serde::{Deserialize, Serialize};

    use super::super::{decode, encode};
    use super::*;

    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    enum Variant {
        #[serde(rename = "Nothing")]
        Unit,
        Named(String, u64),
        #[serde(rename = "Kept")]
        Noted {
            note: Option<String>,
        },
    }

    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    struct Sample {
        number: i64,
        #[serde(rename = "share")]
        fraction: f64,
        #[serde(with = "crate::encoding::bytes")]
        key: Vec<u8>,
        parts: Vec<Variant>,
        texts: BTreeMap<String, String>,
        by_hash: BTreeMap<[u8; 3], String>,
        by_number: BTreeMap<u64, String>,
        #[serde(rename = "is_there")]
        flag: bool,
    }

    fn sample(name: &str) -> Sample {
        let long = format!("{} {name}", "x".repeat(300));
        Sample {
            number: -70_000,
            fraction: 0.5,
            key: vec![7; 300],
            parts: vec![
                Variant::Unit,
                Variant::Named(name.to_owned(), u64::MAX),
                Variant::Noted { note: Some(long) },
                Variant::Noted { note: None },
            ],
            texts: [("anna".to_owned(), name.to_owned())].into(),
            by_hash: [([1, 200, 3], name.to_owned())].into(),
            by_number: [(70_000, name.to_owned())].into(),
            flag: true,
        }
    }

    #[test]
    fn rewrites_strings_and_preserves_other_bytes() {
        let before = encode(&sample("anna"));
        let mut fields = Vec::new();
        let after = rewrite_strings(&before, |field, text| {
            let is_match = text.contains("anna");
            if is_match {
                fields.push(field.to_owned());
            }
            is_match.then(|| text.replace("anna", "somebody"))
        });
        // The result is identical to encoding the changed value.
        assert_eq!(after, Some(encode(&sample("somebody"))));
        assert_eq!(fields, ["Named", "note", "anna", "", ""]);
        assert_eq!(rewrite_strings(&before, |_, _| None), None);
    }

    #[test]
    fn malformed_records_are_not_rewritten() {
        let bytes = encode(&sample("anna"));
        let rewrite = |_: &str, _: &str| Some(String::from("b"));
        for end in 0..bytes.len() {
            assert_eq!(rewrite_strings(&bytes[..end], rewrite), None, "{end}");
        }
        assert_eq!(rewrite_strings(&[bytes.as_slice(), &[0]].concat(), rewrite), None);
        assert_eq!(rewrite_strings(&[0x91; 1_000], rewrite), None, "too deep");
        // A length prefix that exceeds the input.
        assert_eq!(rewrite_strings(&[0xdd, 255, 255, 255, 255], rewrite), None);
        let decoded: Sample = decode(&bytes).expect("valid record");
        assert_eq!(decoded, sample("anna"));
    }
}
