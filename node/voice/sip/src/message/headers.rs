//! Header names and the ordered list of header fields (RFC 3261 §7.3).
//!
//! Values are single lines: the parser unfolds them and `push` removes line breaks, which prevents header injection.

use super::address::{CSeq, NameAddr, ReasonValue, SessionExpires, Via, ViaRef, split_list};
use super::text::split_before;
use super::uri::Uri;
use std::fmt;
use std::ops::Range;

/// Initial field capacity, enough for a typical message.
const TYPICAL_FIELDS: usize = 16;
/// Initial value capacity, enough for a typical message.
const TYPICAL_VALUE_BYTES: usize = 512;

macro_rules! header_names {
    ($($variant:ident $name:literal $($compact:literal)?),* $(,)?) => {
        /// A header name; known names compare without a string comparison.
        #[derive(Debug, Clone, PartialEq, Eq, Hash)]
        #[non_exhaustive]
        pub enum HeaderName {
            $(#[doc = concat!("`", $name, "`")] $variant,)*
            Other(String),
        }

        impl HeaderName {
            /// Parses a header name in long or compact form, case-insensitively.
            #[must_use]
            pub fn from_text(text: &str) -> Self {
                $(
                    if text.eq_ignore_ascii_case($name) $(|| text.eq_ignore_ascii_case($compact))? {
                        return Self::$variant;
                    }
                )*
                Self::Other(text.to_owned())
            }

            #[must_use]
            pub fn as_str(&self) -> &str {
                match self {
                    $(Self::$variant => $name,)*
                    Self::Other(text) => text,
                }
            }
        }
    };
}

header_names! {
    Via "Via" "v", From "From" "f", To "To" "t", CallId "Call-ID" "i", CSeq "CSeq",
    MaxForwards "Max-Forwards", Contact "Contact" "m", Route "Route",
    RecordRoute "Record-Route", ContentLength "Content-Length" "l",
    ContentType "Content-Type" "c", Allow "Allow", Supported "Supported" "k",
    Require "Require", UserAgent "User-Agent", Authorization "Authorization",
    WwwAuthenticate "WWW-Authenticate", ProxyAuthorization "Proxy-Authorization",
    ProxyAuthenticate "Proxy-Authenticate", ProxyRequire "Proxy-Require",
    Unsupported "Unsupported", Accept "Accept", Expires "Expires", MinExpires "Min-Expires",
    SessionExpires "Session-Expires" "x", MinSe "Min-SE", RetryAfter "Retry-After",
    Reason "Reason", Server "Server", Subject "Subject" "s", Date "Date",
    PAssertedIdentity "P-Asserted-Identity", PPreferredIdentity "P-Preferred-Identity",
    RemotePartyId "Remote-Party-ID", Privacy "Privacy", AllowEvents "Allow-Events" "u",
    Event "Event" "o", ReferTo "Refer-To" "r", ReferSub "Refer-Sub",
    SubscriptionState "Subscription-State", ContentEncoding "Content-Encoding" "e",
    ContentDisposition "Content-Disposition",
    PCalledPartyId "P-Called-Party-ID", ServiceRoute "Service-Route",
    AnswerMode "Answer-Mode",
    Path "Path", AlertInfo "Alert-Info", Replaces "Replaces", Warning "Warning",
    Diversion "Diversion", HistoryInfo "History-Info", CallInfo "Call-Info",
    RSeq "RSeq", RAck "RAck", FlowTimer "Flow-Timer",
}

/// Header fields in order.
#[derive(Clone, Default)]
pub struct Headers {
    /// Each field's name and the range of its value in `values`.
    fields: Vec<(HeaderName, Range<usize>)>,
    /// All values in one buffer, in any order.
    values: String,
}

impl Headers {
    /// An empty list with capacity for a typical message.
    #[must_use]
    pub fn new() -> Self {
        Self::with_capacity(TYPICAL_VALUE_BYTES)
    }

    pub(super) fn with_capacity(bytes: usize) -> Self {
        Self { fields: Vec::with_capacity(TYPICAL_FIELDS), values: String::with_capacity(bytes) }
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.fields.len()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.fields.is_empty()
    }

    /// Appends a field; line breaks in the value become spaces.
    pub fn push(&mut self, name: HeaderName, value: impl AsRef<str>) {
        let range = self.store(value.as_ref());
        self.fields.push((name, range));
    }

    /// Prepends a field (Via, Route).
    pub fn push_front(&mut self, name: HeaderName, value: impl AsRef<str>) {
        let range = self.store(value.as_ref());
        self.fields.insert(0, (name, range));
    }

    /// Replaces all fields of this name with a single one.
    pub fn set(&mut self, name: HeaderName, value: impl AsRef<str>) {
        self.remove(&name);
        self.push(name, value);
    }

    /// Replaces the first value of this name in place; appends when there is none.
    pub fn replace_first(&mut self, name: HeaderName, value: impl AsRef<str>) {
        let at = self.remove_first(&name).unwrap_or(self.fields.len());
        let range = self.store(value.as_ref());
        self.fields.insert(at, (name, range));
    }

    pub fn remove(&mut self, name: &HeaderName) {
        while self.remove_first(name).is_some() {}
    }

    /// Removes the first field of this name with its value, and returns its position.
    fn remove_first(&mut self, name: &HeaderName) -> Option<usize> {
        let at = self.fields.iter().position(|(n, _)| n == name)?;
        let (_, removed) = self.fields.remove(at);
        for (_, range) in &mut self.fields {
            if range.start >= removed.end {
                *range = range.start - removed.len()..range.end - removed.len();
            }
        }
        self.values.drain(removed);
        Some(at)
    }

    /// Appends a value, replacing line breaks, and returns its range.
    fn store(&mut self, value: &str) -> Range<usize> {
        let start = self.values.len();
        if memchr::memchr2(b'\r', b'\n', value.as_bytes()).is_some() {
            self.values.push_str(&value.replace(['\r', '\n'], " "));
        } else {
            self.values.push_str(value);
        }
        start..self.values.len()
    }

    fn value(&self, range: &Range<usize>) -> &str {
        self.values.get(range.clone()).unwrap_or("")
    }

    /// The first value of this name.
    #[must_use]
    #[inline]
    pub fn get(&self, name: &HeaderName) -> Option<&str> {
        let (_, range) = self.fields.iter().find(|(n, _)| n == name)?;
        Some(self.value(range))
    }

    /// Every value of this name, one per field.
    pub fn get_all<'a>(&'a self, name: &HeaderName) -> impl Iterator<Item = &'a str> {
        let matching = self.fields.iter().filter(move |(n, _)| n == name);
        matching.map(|(_, range)| self.value(range))
    }

    /// Every value of this name, with comma-separated lists split.
    #[must_use]
    pub fn list(&self, name: &HeaderName) -> Vec<&str> {
        self.get_all(name).flat_map(split_list).collect()
    }

    /// Whether this header's comma-separated list contains the token, ignoring case.
    #[must_use]
    pub fn has_token(&self, name: &HeaderName, token: &str) -> bool {
        self.get_all(name).any(|value| value.split(',').any(|t| t.trim().eq_ignore_ascii_case(token)))
    }

    pub fn iter(&self) -> impl Iterator<Item = (&HeaderName, &str)> {
        self.fields.iter().map(|(n, range)| (n, self.value(range)))
    }

    /// Call-ID; empty only in messages built without one.
    #[must_use]
    pub fn call_id(&self) -> &str {
        self.get(&HeaderName::CallId).unwrap_or("")
    }

    #[must_use]
    pub fn from(&self) -> Option<NameAddr> {
        self.get(&HeaderName::From).and_then(NameAddr::parse)
    }

    #[must_use]
    pub fn to(&self) -> Option<NameAddr> {
        self.get(&HeaderName::To).and_then(NameAddr::parse)
    }

    /// The tag of From, without parsing the address.
    #[must_use]
    pub fn from_tag(&self) -> Option<&str> {
        tag_of(self.get(&HeaderName::From)?)
    }

    /// The tag of To, without parsing the address.
    #[must_use]
    pub fn to_tag(&self) -> Option<&str> {
        tag_of(self.get(&HeaderName::To)?)
    }

    /// The topmost Via.
    #[must_use]
    pub fn via(&self) -> Option<Via> {
        let first = self.get(&HeaderName::Via)?;
        Via::parse(split_list(first).next()?)
    }

    pub(crate) fn via_ref(&self) -> Option<ViaRef<'_>> {
        ViaRef::split(split_list(self.get(&HeaderName::Via)?).next()?)
    }

    #[must_use]
    pub fn cseq(&self) -> Option<CSeq> {
        self.get(&HeaderName::CSeq).and_then(CSeq::parse)
    }

    /// 0 without a valid CSeq.
    pub(crate) fn cseq_number(&self) -> u32 {
        self.cseq().map_or(0, |cseq| cseq.number)
    }

    /// The URI of the first Contact.
    #[must_use]
    pub fn contact_uri(&self) -> Option<Uri> {
        let first = self.get(&HeaderName::Contact)?;
        split_list(first).find_map(NameAddr::parse).map(|address| address.uri)
    }

    #[must_use]
    pub fn max_forwards(&self) -> Option<u32> {
        self.number(&HeaderName::MaxForwards)
    }

    /// Expires, in seconds.
    #[must_use]
    pub fn expires(&self) -> Option<u32> {
        self.number(&HeaderName::Expires)
    }

    /// Retry-After, in seconds; a comment or parameter after the number is ignored.
    #[must_use]
    pub fn retry_after(&self) -> Option<u32> {
        let value = self.get(&HeaderName::RetryAfter)?;
        let digits = value.split(|c: char| !c.is_ascii_digit()).next()?;
        digits.parse().ok()
    }

    /// Session-Expires (RFC 4028).
    #[must_use]
    pub fn session_expires(&self) -> Option<SessionExpires> {
        self.get(&HeaderName::SessionExpires).and_then(SessionExpires::parse)
    }

    /// The Q.850 cause of a Reason header (RFC 3326).
    #[must_use]
    pub fn q850(&self) -> Option<u16> {
        self.list(&HeaderName::Reason)
            .into_iter()
            .filter_map(ReasonValue::parse)
            .find(|reason| reason.protocol.eq_ignore_ascii_case("Q.850"))
            .and_then(|reason| reason.cause)
    }

    #[must_use]
    pub fn number(&self, name: &HeaderName) -> Option<u32> {
        self.get(name)?.trim().parse().ok()
    }

    /// Writes all fields but Content-Length, which belongs to the body.
    pub(crate) fn write_to(&self, out: &mut String) {
        for (name, value) in self.iter() {
            if *name == HeaderName::ContentLength {
                continue;
            }
            out.push_str(name.as_str());
            out.push_str(": ");
            out.push_str(value);
            out.push_str("\r\n");
        }
    }
}

impl PartialEq for Headers {
    fn eq(&self, other: &Self) -> bool {
        self.iter().eq(other.iter())
    }
}

impl Eq for Headers {}

impl fmt::Debug for Headers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.iter()).finish()
    }
}

fn tag_of(value: &str) -> Option<&str> {
    // Parameters start after '>' if the address is bracketed, else at the first ';'. A quoted display name may contain
    // '>' too, hence the reverse search. A From or To parameter could only contain one in a quoted string, which does
    // not occur in practice.
    let rest = match value.bytes().rposition(|byte| byte == b'>') {
        Some(at) => value.get(at + 1..)?,
        None => split_before(value, b';').1,
    };
    super::address::param_of(rest, "tag").flatten()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn edits_match_a_model_and_leak_no_bytes(
            changes in prop::collection::vec((0..5_u8, "[vft]", "[aä\r]{0,3}"), 0..24),
        ) {
            let (mut headers, mut expected) = (Headers::new(), Vec::new());
            for (change, name, value) in changes {
                let name = HeaderName::from_text(&name);
                let field = (name.clone(), value.replace('\r', " "));
                let first = expected.iter().position(|(other, _)| *other == name);
                match (change, first) {
                    (0, _) => {
                        expected.retain(|(other, _)| *other != name);
                        headers.remove(&name);
                    }
                    (1, _) => {
                        expected.insert(0, field);
                        headers.push_front(name, value);
                    }
                    (2, Some(first)) => {
                        expected[first] = field;
                        headers.replace_first(name, value);
                    }
                    _ => {
                        expected.push(field);
                        headers.push(name, value);
                    }
                }
            }
            let found = headers.iter().map(|(name, value)| (name.clone(), value.to_owned()));
            prop_assert_eq!(&found.collect::<Vec<_>>(), &expected);
            let bytes: usize = expected.iter().map(|(_, value)| value.len()).sum();
            prop_assert_eq!(headers.values.len(), bytes);
        }
    }
}
