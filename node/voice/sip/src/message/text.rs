//! Byte-wise search and trim for the short strings in a message.
//!
//! The `str` methods decode characters and set up each search for long input, which dominates the cost on header
//! values. All SIP separators are ASCII, so splitting at one never splits a character.

pub(crate) struct AsciiSet([bool; 256]);

/// The characters of a token (RFC 3261 §25.1).
pub(crate) const TOKEN: AsciiSet = AsciiSet::new("-.!%*_+`'~").and_alphanumerics();
/// Linear whitespace.
pub(crate) const BLANK: AsciiSet = AsciiSet::new(" \t");

impl AsciiSet {
    pub(crate) const fn new(members: &str) -> Self {
        let (mut set, mut remaining) = (Self([false; 256]), members.as_bytes());
        while let [first, rest @ ..] = remaining {
            set = set.and_range(*first, *first);
            remaining = rest;
        }
        set
    }

    pub(crate) const fn and_alphanumerics(self) -> Self {
        self.and_range(b'0', b'9').and_range(b'a', b'z').and_range(b'A', b'Z')
    }

    pub(crate) const fn and_range(mut self, mut first: u8, last: u8) -> Self {
        assert!(last.is_ascii());
        while first <= last {
            self.0[first as usize] = true;
            first += 1;
        }
        self
    }

    pub(crate) fn contains(&self, byte: u8) -> bool {
        self.0[usize::from(byte)]
    }

    /// Whether every byte is in the set; true for an empty string.
    pub(crate) fn matches_all(&self, text: &str) -> bool {
        text.bytes().all(|byte| self.contains(byte))
    }

    pub(crate) fn matches_any(&self, text: &str) -> bool {
        text.bytes().any(|byte| self.contains(byte))
    }

    /// Splits before the first byte in the set; the rest is empty if there is none.
    pub(crate) fn split_before<'t>(&self, text: &'t str) -> (&'t str, &'t str) {
        split(text, text.bytes().position(|byte| self.contains(byte)))
    }
}

/// Equivalent to [`str::trim`].
#[inline]
pub(crate) fn trim(text: &str) -> &str {
    let text = text.trim_ascii();
    let is_plain = |byte: Option<&u8>| byte.is_none_or(u8::is_ascii_graphic);
    if is_plain(text.as_bytes().first()) && is_plain(text.as_bytes().last()) { text } else { text.trim() }
}

/// Splits before the first `separator`; the rest is empty if there is none.
#[inline]
pub(crate) fn split_before(text: &str, separator: u8) -> (&str, &str) {
    split(text, text.bytes().position(|byte| byte == separator))
}

/// Equivalent to [`str::split_once`], but several times faster on short strings.
#[inline]
pub(crate) fn split_once(text: &str, separator: u8) -> Option<(&str, &str)> {
    let (before, rest) = split_before(text, separator);
    Some((before, rest.get(1..)?))
}

#[inline]
fn split(text: &str, at: Option<usize>) -> (&str, &str) {
    let parts = at.and_then(|at| text.split_at_checked(at));
    parts.unwrap_or((text, ""))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn matches_std_str_methods(text in "[ \t\r\u{b}\u{a0}\u{2003}ä;=a]{0,8}") {
            prop_assert_eq!(trim(&text), text.trim());
            prop_assert_eq!(split_once(&text, b'='), text.split_once('='));
            let blank = text.find([' ', '\t']);
            prop_assert_eq!(BLANK.matches_any(&text), blank.is_some());
            prop_assert_eq!(BLANK.split_before(&text), text.split_at(blank.unwrap_or(text.len())));
            prop_assert_eq!(TOKEN.matches_all(&text), text.chars().all(|c| c == 'a'));
        }
    }
}
