//! Records, record types, and the version history of customers and records.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::CustomerReject;
use crate::{CustomerId, Timestamp};

/// A record type and its fields. The first, `customer`, describes customer fields.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Kind {
    /// Name.
    pub name: String,
    /// Display name.
    pub title: String,
    /// Fields, in display order.
    pub fields: Vec<KindField>,
}

/// A field of customers or records.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct KindField {
    /// Name.
    pub name: String,
    /// Display name.
    pub title: String,
    /// `text`, `number`, `money`, `date`, `yes`, `choice`, `phone`, `email` or `link`.
    #[serde(rename = "form")]
    pub value_type: String,
    /// Allowed values.
    #[serde(default)]
    pub choices: Vec<String>,
    /// Target record type of a link.
    #[serde(default)]
    pub link: Option<String>,
    /// True for a key field, which a complete customer profile requires.
    #[serde(default)]
    pub key: bool,
    /// The question that agents read when it is missing.
    #[serde(rename = "ask", default)]
    pub question: Option<String>,
}

impl Kind {
    /// The columns of a contact history file, in addition to `id` and `customer`. It is imported like a file of
    /// records.
    pub fn for_contacts() -> Self {
        let names = ["date", "direction", "channel", "disposition", "seconds", "agent", "outcome", "note"];
        let field = |name: &str| KindField {
            name: name.to_owned(),
            title: name.to_owned(),
            value_type: "text".to_owned(),
            ..KindField::default()
        };
        Self {
            name: strowger_types::CONTACT_KIND.to_owned(),
            title: "Contact".to_owned(),
            fields: names.map(field).into(),
        }
    }

    /// Maps each accepted column heading (a field's title or name, in lower case) to the field name. Includes the
    /// built-in attributes, which the site does not declare.
    pub fn headings(&self) -> BTreeMap<String, String> {
        let built_in: &[&str] = match self.name.as_str() {
            "customer" => &["id", "name", "tier", "tags", "number", "owner", "client"],
            _ => &["id", "customer", "client"],
        };
        let fields = self.fields.iter();
        let titles = fields.map(|field| (field.title.as_str(), field.name.as_str()));
        let names = self.fields.iter().map(|field| field.name.as_str());
        let names = names.chain(built_in.iter().copied()).map(|name| (name, name));
        // A name wins over the title of another field.
        let all = titles.chain(names);
        all.map(|(heading, name)| (heading.to_lowercase(), name.to_owned())).collect()
    }
}

/// A record.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Record {
    /// Record type.
    pub kind: String,
    /// External id, or a generated one such as `purchase_…`.
    pub id: String,
    /// Customer id.
    pub customer: Option<CustomerId>,
    /// Client.
    pub client: Option<String>,
    /// Field values, by name.
    pub fields: BTreeMap<String, String>,
    /// Incremented on each edit, starting at 1.
    pub version: u64,
    /// When it was created.
    pub created_at: Timestamp,
    /// When it was last edited.
    pub updated_at: Timestamp,
    /// The token or import that last edited it.
    pub by: Option<String>,
}

/// A warning about a purchase or lead that is probably wrong: it has no customer, or is a purchase with a future date.
/// `today` is in the stored date format, such as `2026-11-22`.
pub fn record_warning(
    kind: &str,
    customer: Option<&str>,
    fields: &BTreeMap<String, String>,
    today: &str,
) -> Option<String> {
    if !matches!(kind, "purchase" | "lead") {
        return None;
    }
    if customer.is_none() {
        return Some(format!("this {kind} is not linked to a customer"));
    }
    let date = fields.get("date").filter(|_| kind == "purchase")?;
    let is_future = date.len() == today.len() && date.as_str() > today;
    is_future.then(|| format!("this {kind} has a future date, {date}"))
}

/// The data to store for a record. Numbers, dates and choices may use the tenant's local format.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[schema(as = RecordWish)]
pub struct RecordRequest {
    /// Client-chosen correlation id, returned in the outcome event.
    #[serde(default)]
    pub command: Option<String>,
    /// Customer id, or a phone number unique to one customer.
    #[serde(default)]
    pub customer: Option<String>,
    /// Client.
    #[serde(default)]
    pub client: Option<String>,
    /// Field values.
    #[serde(default)]
    pub fields: BTreeMap<String, String>,
    /// Expected version, or 0 for a new record; not checked if omitted.
    #[serde(default)]
    pub version: Option<u64>,
}

/// Changes to a record. Omitted fields are unchanged.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct RecordPatch {
    /// Client-chosen correlation id, returned in the outcome event.
    #[serde(default)]
    pub command: Option<String>,
    /// Customer; an empty string clears it.
    #[serde(default)]
    pub customer: Option<String>,
    /// Client; an empty string clears it.
    #[serde(default)]
    pub client: Option<String>,
    /// Fields to set; `null` removes one.
    #[serde(default)]
    pub fields: BTreeMap<String, Option<String>>,
    /// Expected version; defaults to the current one.
    #[serde(default)]
    pub version: Option<u64>,
}

/// A batch of record import rows, in file order.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct RecordUpload {
    /// Import id. Reuse it when resending the same file.
    pub import: String,
    /// Number of preceding rows, including rejected ones.
    pub offset: u64,
    /// Restart the import; requires `offset` 0.
    #[serde(default)]
    pub restart: bool,
    /// True for the final batch.
    #[serde(default)]
    pub last: bool,
    /// Rows; at most 1,000 including `rejects`.
    pub rows: Vec<RecordLine>,
    /// Lines the sender could not parse.
    #[serde(default)]
    pub rejects: Vec<CustomerReject>,
    /// The file's columns: `customer`, `client` and field names. They behave as in a customer import.
    #[serde(default)]
    pub columns: Vec<String>,
    /// Overwrite every listed column, even with empty or unchanged values.
    #[serde(default)]
    pub overwrite: bool,
}

/// A record import row.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct RecordLine {
    /// Line number, starting at 1.
    pub line: u64,
    /// External id.
    pub id: String,
    /// Customer, as in [`RecordRequest`].
    #[serde(default)]
    pub customer: Option<String>,
    /// Client.
    #[serde(default)]
    pub client: Option<String>,
    /// Field values, as written.
    #[serde(default)]
    pub fields: BTreeMap<String, String>,
}

/// A version of a customer or record, or of a customer who was merged into this one.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[schema(as = PastVersion)]
pub struct HistoricalVersion {
    /// Version number, starting at 1.
    pub version: u64,
    /// When it was written.
    pub from_at: Timestamp,
    /// When it was superseded; `null` for the current version.
    pub until_at: Option<Timestamp>,
    /// Author: a token name, an import or an external CRM.
    pub by: Option<String>,
    /// All field values, by name.
    #[serde(rename = "texts")]
    pub values: BTreeMap<String, String>,
    /// Changes from the previous version, if that is still retained.
    pub changes: Vec<HistoricalChange>,
    /// The ids of customers who were merged into this one with this version.
    #[serde(default)]
    pub merged: Vec<String>,
    /// Id of the merged customer this version belongs to; otherwise `null`.
    #[serde(rename = "of", default)]
    pub merged_customer: Option<String>,
}

/// A difference between two versions.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[schema(as = PastChange)]
pub struct HistoricalChange {
    /// Field name.
    pub name: String,
    /// Old value; `null` if unset.
    pub before: Option<String>,
    /// New value; `null` if unset.
    #[serde(rename = "since")]
    pub after: Option<String>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warns_about_unlinked_or_future_purchase() {
        for (kind, customer, date, expected) in [
            ("purchase", None, "2026-11-22", Some("not linked to a customer")),
            ("purchase", Some("C1"), "2026-11-23", Some("has a future date")),
            ("purchase", Some("C1"), "2026-11-22", None),
            ("product", None, "2026-11-23", None),
        ] {
            let fields = BTreeMap::from([("date".to_owned(), date.to_owned())]);
            let warning = record_warning(kind, customer, &fields, "2026-11-22");
            let is_match = match (&warning, expected) {
                (Some(warning), Some(expected)) => warning.contains(expected),
                (warning, expected) => warning.is_none() && expected.is_none(),
            };
            assert!(is_match, "{kind} {customer:?} {date}: {warning:?}");
        }
    }
}
