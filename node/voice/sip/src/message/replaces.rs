//! The Replaces header (RFC 3891), in an INVITE or embedded in a Refer-To URI.

use super::address::param_of;
use super::uri::{Uri, unescape};
use super::{HeaderName, ParseError};

/// The dialog to replace. `to_tag` and `from_tag` are the recipient's local and remote tags.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Replaces {
    pub call_id: String,
    /// The recipient's local tag. Phones leave it empty if the call has had no tagged response yet.
    pub to_tag: String,
    /// The recipient's remote tag.
    pub from_tag: String,
    /// Only replace the dialog while it is still early.
    pub early_only: bool,
}

impl Replaces {
    /// Parses the header value; `None` if malformed.
    #[must_use]
    pub fn parse(value: &str) -> Option<Self> {
        let split_at = value.find(';')?;
        let (call_id, params) = value.split_at_checked(split_at)?;
        let tag = |name| param_of(params, name).flatten();
        let call_id = call_id.trim();
        (!call_id.is_empty()).then_some(())?;
        Some(Self {
            call_id: call_id.to_owned(),
            to_tag: tag("to-tag")?.to_owned(),
            from_tag: tag("from-tag").filter(|tag| !tag.is_empty())?.to_owned(),
            early_only: param_of(params, "early-only").is_some(),
        })
    }

    /// Extracts the header embedded in a URI; `None` if there is none.
    pub fn from_uri(uri: &Uri) -> Result<Option<Self>, ParseError> {
        let headers = uri.headers.trim_start_matches('?').split('&');
        let mut pairs = headers.filter_map(|header| header.split_once('='));
        let found = pairs.find(|(name, _)| name.eq_ignore_ascii_case("Replaces"));
        let Some((_, value)) = found else {
            return Ok(None);
        };
        let malformed = ParseError::new("malformed Replaces", Some(&HeaderName::ReferTo));
        Self::parse(&unescape(value)).map(Some).ok_or(malformed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_replaces_from_header_and_uri() {
        let dialog = Replaces {
            call_id: "98732@sip.example.com".to_owned(),
            to_tag: "r33th4x0r".to_owned(),
            from_tag: "ff87ff".to_owned(),
            early_only: false,
        };
        let value = "98732@sip.example.com ;from-tag=ff87ff;to-tag=r33th4x0r";
        assert_eq!(Replaces::parse(value), Some(dialog.clone()));
        for address in [
            "sip:1003@h?Replaces=98732%40sip.example.com%3Bto-tag%3Dr33th4x0r%3Bfrom-tag%3Dff87ff",
            "sip:1003@h?Require=replaces&replaces=98732@sip.example.com;to-tag=r33th4x0r;from-tag=ff87ff",
        ] {
            let uri = Uri::parse(address).expect(address);
            assert_eq!(Replaces::from_uri(&uri), Ok(Some(dialog.clone())), "{address}");
        }
        let early = Replaces::parse("a;to-tag=1;from-tag=2;early-only");
        assert!(early.is_some_and(|early| early.early_only));
        let untagged = Replaces::parse("a;to-tag=;from-tag=2");
        assert!(untagged.is_some_and(|untagged| untagged.to_tag.is_empty()));
    }

    #[test]
    fn rejects_incomplete_dialog_id() {
        for value in ["", "a", "a;to-tag=1", ";to-tag=1;from-tag=2", "a;to-tag;from-tag=2"] {
            assert_eq!(Replaces::parse(value), None, "{value}");
        }
        let uri = Uri::parse("sip:h?Replaces=a").expect("valid URI");
        assert!(Replaces::from_uri(&uri).is_err());
        let uri = Uri::parse("sip:1003@h").expect("valid URI");
        assert_eq!(Replaces::from_uri(&uri), Ok(None));
    }
}
