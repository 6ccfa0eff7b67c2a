//! Records, their kinds, and the history of customers and records.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::CustomerReject;

/// A kind of record with its fields. The first one, `customer`, has the fields of customers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Kind {
    /// Its name.
    pub name: String,
    /// Its name as people read it.
    pub title: String,
    /// Its fields, in the order in which people read them.
    pub fields: Vec<KindField>,
}

/// A field of customers or records.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct KindField {
    /// Its name.
    pub name: String,
    /// Its name as people read it.
    pub title: String,
    /// `text`, `number`, `money`, `date`, `yes`, `choice`, `phone`, `email` or `link`.
    pub form: String,
    /// The words to choose from.
    #[serde(default)]
    pub choices: Vec<String>,
    /// The kind of record that it names, for a link.
    #[serde(default)]
    pub link: Option<String>,
    /// True if a customer is not of full use before it is filled in.
    #[serde(default)]
    pub key: bool,
    /// The question that agents read when it is missing.
    #[serde(default)]
    pub ask: Option<String>,
}

impl Kind {
    /// The columns of a file of past contacts, beside `id` and `customer`. It is imported like a file of records.
    pub fn of_contacts() -> Self {
        let names = [
            "date",
            "direction",
            "channel",
            "disposition",
            "seconds",
            "agent",
            "outcome",
            "note",
        ];
        let field = |name: &str| KindField {
            name: name.to_owned(),
            title: name.to_owned(),
            form: "text".to_owned(),
            ..KindField::default()
        };
        Self {
            name: strowger_types::CONTACT_KIND.to_owned(),
            title: "Contact".to_owned(),
            fields: names.map(field).into(),
        }
    }

    /// The names of the fields by what may stand above a column: title or name, in small letters. Customers and
    /// records have some without any word in the site.
    pub fn headings(&self) -> BTreeMap<String, String> {
        let own: &[&str] = match self.name.as_str() {
            "customer" => &["id", "name", "tier", "tags", "number", "owner", "client"],
            _ => &["id", "customer", "client"],
        };
        let fields = self.fields.iter();
        let titles = fields.map(|field| (field.title.as_str(), field.name.as_str()));
        let names = self.fields.iter().map(|field| field.name.as_str());
        let names = names.chain(own.iter().copied()).map(|name| (name, name));
        // A name wins over the title of another field.
        let all = titles.chain(names);
        all.map(|(heading, name)| (heading.to_lowercase(), name.to_owned()))
            .collect()
    }
}

/// A record.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Record {
    /// Its kind.
    pub kind: String,
    /// The id in the company's own system, else one such as `purchase_…`.
    pub id: String,
    /// The customer to whom it belongs.
    pub customer: Option<String>,
    /// The client company to which it belongs.
    pub client: Option<String>,
    /// The values of its fields, by name.
    pub fields: BTreeMap<String, String>,
    /// Rises by one with each edit, from 1.
    pub version: u64,
    /// When it was created.
    pub created_at: String,
    /// When it was last edited.
    pub updated_at: String,
    /// The token or the import with which it was last edited.
    pub by: Option<String>,
}

/// Why a purchase or a lead is probably not meant as it was written: it belongs to nobody, or has a date to come.
/// `today` is written like `2026-11-22`, as dates are kept.
pub fn record_doubt(
    kind: &str,
    customer: Option<&str>,
    fields: &BTreeMap<String, String>,
    today: &str,
) -> Option<String> {
    if !matches!(kind, "purchase" | "lead") {
        return None;
    }
    if customer.is_none() {
        return Some(format!(
            "this {kind} has no customer, so it counts for nobody"
        ));
    }
    let date = fields.get("date").filter(|_| kind == "purchase")?;
    let is_ahead = date.len() == today.len() && date.as_str() > today;
    is_ahead.then(|| format!("this {kind} has a date that is still to come, {date}"))
}

/// The data to store for a record. Numbers, dates and choices may be written as people do in the tenant's country.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct RecordWish {
    /// Chosen by the sender; comes back in the outcome event.
    #[serde(default)]
    pub command: Option<String>,
    /// The customer to whom it belongs: the id, or a telephone number that only one customer has.
    #[serde(default)]
    pub customer: Option<String>,
    /// The client company to which it belongs.
    #[serde(default)]
    pub client: Option<String>,
    /// The values of its fields.
    #[serde(default)]
    pub fields: BTreeMap<String, String>,
    /// Version this edit was made from, 0 for a new record. When absent, any version is replaced.
    #[serde(default)]
    pub version: Option<u64>,
}

/// Changes to a record. Absent fields stay as they are.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct RecordPatch {
    /// Chosen by the sender; comes back in the outcome event.
    #[serde(default)]
    pub command: Option<String>,
    /// The customer to whom it belongs; an empty text means nobody.
    #[serde(default)]
    pub customer: Option<String>,
    /// The client company to which it belongs; an empty text means none.
    #[serde(default)]
    pub client: Option<String>,
    /// Fields to set; `null` removes one.
    #[serde(default)]
    pub fields: BTreeMap<String, Option<String>>,
    /// Version this edit was made from; when absent, the present one.
    #[serde(default)]
    pub version: Option<u64>,
}

/// The next rows of a file of records, in the order of the file.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct RecordUpload {
    /// Id of the import. The same file must have the same id when it is sent again.
    pub import: String,
    /// Number of rows of the file before these, refused ones included.
    pub offset: u64,
    /// True to begin the import anew; only with `offset` 0.
    #[serde(default)]
    pub restart: bool,
    /// True when no rows follow.
    #[serde(default)]
    pub last: bool,
    /// The rows, together with `rejects` at most 1,000.
    pub rows: Vec<RecordLine>,
    /// Lines the sender could not read.
    #[serde(default)]
    pub rejects: Vec<CustomerReject>,
    /// The columns of the file: `customer`, `client`, and the names of fields. They mean the same as in a file of
    /// customers.
    #[serde(default)]
    pub columns: Vec<String>,
    /// True if the file counts in all its columns, also where it is empty or says nothing new.
    #[serde(default)]
    pub overwrite: bool,
}

/// One row of a file of records.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct RecordLine {
    /// Line of the file, from 1.
    pub line: u64,
    /// The id in the company's own system.
    pub id: String,
    /// The customer to whom it belongs, as in [`RecordWish`].
    #[serde(default)]
    pub customer: Option<String>,
    /// The client company to which it belongs.
    #[serde(default)]
    pub client: Option<String>,
    /// The values of its fields, as written.
    #[serde(default)]
    pub fields: BTreeMap<String, String>,
}

/// A version of a customer or record, or of a customer who was merged into this one.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct PastVersion {
    /// Its number, from 1.
    pub version: u64,
    /// When it was written.
    pub from_at: String,
    /// When another one took its place; `null` for the present one.
    pub until_at: Option<String>,
    /// The writer: the name of a token, an import, or the company's own system.
    pub by: Option<String>,
    /// All that it says, by name.
    pub texts: BTreeMap<String, String>,
    /// The differences from the version before it, if that is still kept.
    pub changes: Vec<PastChange>,
    /// The ids of customers who were merged into this one with this version.
    #[serde(default)]
    pub merged: Vec<String>,
    /// The id of a merged customer whose version it is; `null` if it is one of the customer or record itself.
    #[serde(default)]
    pub of: Option<String>,
}

/// A difference between two versions.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct PastChange {
    /// The name of the text.
    pub name: String,
    /// The text before; `null` if there was none.
    pub before: Option<String>,
    /// The text since then; `null` if there is none.
    pub since: Option<String>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn purchase_of_nobody_or_of_tomorrow_is_doubted() {
        for (kind, customer, date, words) in [
            ("purchase", None, "2026-11-22", Some("no customer")),
            ("purchase", Some("C1"), "2026-11-23", Some("still to come")),
            ("purchase", Some("C1"), "2026-11-22", None),
            ("product", None, "2026-11-23", None),
        ] {
            let fields = BTreeMap::from([("date".to_owned(), date.to_owned())]);
            let doubt = record_doubt(kind, customer, &fields, "2026-11-22");
            let is_told = match (&doubt, words) {
                (Some(doubt), Some(words)) => doubt.contains(words),
                (doubt, words) => doubt.is_none() && words.is_none(),
            };
            assert!(is_told, "{kind} {customer:?} {date}: {doubt:?}");
        }
    }
}
