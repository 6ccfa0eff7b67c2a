//! Where flows look something up while a caller waits: in the customers of the exchange, or at a host
//! of the company.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;

use crate::limits;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
#[serde(rename = "LookUpSpec")]
pub struct LookupSpec {
    pub from: LookupSource,
    /// The fields of an answer that become values of a flow. Others are not kept anywhere.
    pub fields: Vec<String>,
    /// Whether the exchange has a secret for it, which is kept apart, sealed.
    pub has_secret: bool,
    /// Certificates of the authorities that may vouch for the host, in PEM; `None` = the usual ones.
    pub authorities: Option<String>,
    /// Questions that each node may have under way at once.
    #[default(8)]
    pub at_once: u32,
    /// How long an answer is used again for the same key, ms; 0 = not at all.
    #[default(60_000)]
    pub keep_ms: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "AnswersFrom")]
pub enum LookupSource {
    /// The customers that the exchange knows.
    #[default]
    Customers,
    /// An HTTP address, in which `{key}` stands for what is looked up.
    Url(String),
    /// A program at `HOST:PORT` that speaks the line protocol of `docs/integrators/line-protocol.md`.
    Line(String),
}

impl LookupSource {
    /// The address that is asked; empty for the customers of the exchange.
    pub fn address(&self) -> &str {
        match self {
            Self::Customers => "",
            Self::Url(address) | Self::Line(address) => address,
        }
    }
}

impl LookupSpec {
    /// The values that an answer gives, without the fields that the site does not want.
    pub fn values(&self, found: &BTreeMap<String, String>) -> BTreeMap<String, String> {
        let wanted = self.fields.iter().take(limits::LOOK_UP_FIELDS);
        let values = wanted.filter_map(|name| {
            let mut value = found.get(name)?.clone();
            value.truncate(value.floor_char_boundary(limits::LOOK_UP_VALUE_BYTES));
            Some((name.clone(), value))
        });
        values.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_wanted_fields_are_kept_and_long_ones_are_cut() {
        let spec = LookupSpec {
            fields: vec!["state".to_owned(), "note".to_owned(), "total".to_owned()],
            ..LookupSpec::default()
        };
        let note = "ü".repeat(limits::LOOK_UP_VALUE_BYTES);
        let found = [("state", "sent"), ("note", note.as_str()), ("password", "x")];
        let found = found.map(|(name, value)| (name.to_owned(), value.to_owned()));
        let values = spec.values(&BTreeMap::from(found));
        assert_eq!(values.keys().collect::<Vec<_>>(), ["note", "state"]);
        assert_eq!(values["note"].len(), limits::LOOK_UP_VALUE_BYTES);
    }
}
