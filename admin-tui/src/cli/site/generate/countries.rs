//! Country settings for a new site. For a country that is not in the built-in list, the user enters its calling code.

use strowger_types::countries;

use crate::error::Failure;

/// A country's dialling settings and time zone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Country {
    /// Calling code.
    pub(super) code: String,
    /// Time zone, if it is known.
    pub(super) zone: Option<&'static str>,
    /// National trunk prefix, dialled before an area code.
    pub(super) trunk_prefix: &'static str,
    /// Dialled before a country calling code.
    pub(super) international_prefix: &'static str,
}

impl Country {
    /// Parses an ISO country code or a calling code.
    pub(super) fn parse(text: &str) -> Result<Self, Failure> {
        if let Some(known) = countries::lookup(text) {
            return Ok(Self {
                code: known.code.to_owned(),
                zone: Some(known.zone),
                trunk_prefix: known.trunk,
                international_prefix: known.international_prefix,
            });
        }
        let code = text.trim().trim_start_matches('+').trim_start_matches("00");
        let is_code = (1..=3).contains(&code.len()) && code.bytes().all(|b| b.is_ascii_digit());
        if !is_code {
            return Err(Failure::usage(format!("unknown country \"{text}\""), "use its calling code, such as 49"));
        }
        Ok(Self { code: code.to_owned(), zone: None, trunk_prefix: "0", international_prefix: "00" })
    }
}
