//! Records: custom objects stored alongside customers, such as products, purchases and leads.
//!
//! Three kinds are built in; the site can extend them and add others. A record may belong to a customer, and is then
//! deleted with that customer. There may be millions, so they are read by key and by bounded scan.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use serde::{Deserialize, Serialize};

use super::customer::{check_fields, check_single_line, check_total_bytes, overlay_fields, text_of};
use super::field::{FieldSpec, FieldType, FieldValue, find_spec};
use super::history::WrittenBy;
use super::{keys, lead};
use crate::encoding::decode_row;
use crate::ids::{ClientName, CustomerId, TenantId};
pub use crate::ids::{KindName, RecordId};
use crate::limits;
use crate::ports::{RowsRead, Table};
use crate::time::TimeMs;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct KindSpec {
    pub title: String,
    /// Its fields, in display order. Records cannot have undeclared fields.
    pub fields: Vec<FieldSpec>,
}

impl KindSpec {
    pub fn field(&self, name: &str) -> Option<&FieldSpec> {
        find_spec(&self.fields, name)
    }
}

/// The built-in fields of every record. A site may declare them to set a title.
pub const BUILT_IN_FIELDS: [&str; 3] = ["id", "customer", "client"];

/// The user-editable part of a record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Content")]
pub struct RecordContent {
    pub kind: KindName,
    /// The id in the company's own system. If it is empty in a command, `apply` mints one.
    pub id: RecordId,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub customer: Option<CustomerId>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub client: Option<ClientName>,
    /// Field values by name, in the canonical format of their types.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub fields: BTreeMap<String, String>,
}

impl RecordContent {
    /// Checks the size limits, which do not depend on the kind.
    pub fn check(&self) -> Result<(), String> {
        let (id_max, name_max) = (limits::CUSTOMER_ID_BYTES, limits::CUSTOMER_NAME_BYTES);
        let customer = self.customer.as_ref().map_or("", CustomerId::as_str);
        let client = self.client.as_ref().map_or("", ClientName::as_str);
        check_single_line("the id", self.id.as_str(), id_max)?;
        check_single_line("the customer", customer, id_max)?;
        check_single_line("the client", client, name_max)?;
        check_total_bytes(check_fields(&self.fields)?)
    }

    /// Takes `columns` from this content and everything else from `existing`.
    #[must_use]
    pub fn overlay(self, existing: &Self, columns: &BTreeSet<String>) -> Self {
        let has = |name: &str| columns.contains(name);
        let fields = overlay_fields(self.fields, &existing.fields, columns);
        Self {
            kind: self.kind,
            id: self.id,
            customer: if has("customer") { self.customer } else { existing.customer.clone() },
            client: if has("client") { self.client } else { existing.client.clone() },
            fields,
        }
    }

    /// The values of the built-in fields, named as in [`BUILT_IN_FIELDS`].
    pub fn built_in_fields(&self) -> Vec<(&'static str, String)> {
        vec![
            ("id", self.id.to_string()),
            ("customer", text_of(self.customer.as_ref())),
            ("client", text_of(self.client.as_ref())),
        ]
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    pub tenant: TenantId,
    pub content: RecordContent,
    /// Incremented on each content change, from 1.
    pub version: u64,
    pub created_at: TimeMs,
    /// When the content was last changed.
    pub updated_at: TimeMs,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub written_by: WrittenBy,
    /// Hashes of the values last imported from a file, by column. While the file is unchanged, later user edits are
    /// preserved.
    #[serde(rename = "copied", default, skip_serializing_if = "crate::encoding::is_default")]
    pub source_hashes: BTreeMap<String, u64>,
}

impl Record {
    /// The value of a declared field, or of `id`, `customer` or `client`. `None` if it is unset, or no longer matches
    /// the field's configured type.
    pub fn field(&self, kind: &KindSpec, name: &str) -> Option<FieldValue<'_>> {
        let content = &self.content;
        match name {
            "id" => Some(FieldValue::Text(content.id.as_str())),
            "customer" => {
                let customer = content.customer.as_ref().map(CustomerId::as_str);
                customer.map(FieldValue::Text)
            }
            "client" => {
                let client = content.client.as_ref().map(ClientName::as_str);
                client.map(FieldValue::Text)
            }
            name => kind.field(name)?.field_type.parse(content.fields.get(name)?),
        }
    }

    /// The kind and id of the record that a field links to, such as the product of a purchase.
    pub fn link(&self, kind: &KindSpec, name: &str) -> Option<(KindName, RecordId)> {
        let FieldType::Link(to) = &kind.field(name)?.field_type else {
            return None;
        };
        let id = self.content.fields.get(name)?;
        Some((to.clone(), RecordId::from(id.as_str())))
    }
}

/// The built-in kinds, which a site may extend with further fields.
pub fn built_in_kinds() -> &'static BTreeMap<KindName, KindSpec> {
    static KINDS: LazyLock<BTreeMap<KindName, KindSpec>> = LazyLock::new(default_kinds);
    &KINDS
}

fn default_kinds() -> BTreeMap<KindName, KindSpec> {
    use FieldType::{Choice, Date, Link, Money, Number, Text};
    let choice = |choices: &[&str]| Choice(choices.iter().map(|choice| (*choice).to_owned()).collect());
    let product = || Link(KindName::from("product"));
    let (interest, stage) = (choice(&["cold", "warm", "hot"]), choice(&["new", "contacted", "offered", "won", "lost"]));
    let kinds = [
        (
            "product",
            "Product",
            vec![
                FieldSpec::new("model", "Model", Text),
                FieldSpec::new("warranty_months", "Months of warranty", Number),
            ],
        ),
        (
            "purchase",
            "Purchase",
            vec![
                FieldSpec::new("product", "Product", product()),
                FieldSpec::new("serial", "Serial number", Text),
                FieldSpec::new("date", "Date", Date),
                FieldSpec::new("dealer", "Dealer", Text),
                FieldSpec::new("price", "Price", Money),
            ],
        ),
        (
            "lead",
            "Lead",
            vec![
                FieldSpec::new("product", "Product of interest", product()),
                FieldSpec::new("interest", "How serious", interest),
                FieldSpec::new("source", "Source", Text),
                FieldSpec::new("stage", "Stage", stage),
                FieldSpec::new("note", "Note", Text),
                FieldSpec::new(lead::OWNER, "Agent", Text),
                FieldSpec::new(lead::NEXT, "Next call", Date),
            ],
        ),
    ];
    let kinds = kinds.into_iter().map(|(name, title, fields)| {
        let title = title.to_owned();
        (KindName::from(name), KindSpec { title, fields })
    });
    kinds.collect()
}

pub fn read_record(
    rows: &(impl RowsRead + ?Sized),
    tenant: &TenantId,
    kind: &KindName,
    id: &RecordId,
) -> Option<Record> {
    decode_row(&rows.get(Table::Record, &keys::record(tenant, kind, id))?)
}

/// Up to `max` of a customer's records of a kind, newest first, starting after the record `after`.
pub fn records_of(
    rows: &(impl RowsRead + ?Sized),
    tenant: &TenantId,
    customer: &CustomerId,
    kind: &KindName,
    after: Option<&Record>,
    max: usize,
) -> Vec<Record> {
    let prefix = keys::customer_records_of_kind(tenant, customer, kind);
    let index_key = |record: &Record| {
        let id = &record.content.id;
        keys::customer_record(tenant, customer, kind, record.created_at, id)
    };
    let after = after.map(index_key);
    let page = rows.scan(Table::RecordByCustomer, &prefix, after.as_deref(), max);
    let ids = page.iter().filter_map(|(key, _)| keys::parse_customer_record(key).map(|(_, id)| id));
    ids.filter_map(|id| read_record(rows, tenant, kind, &id)).collect()
}

/// Up to `max` records of a kind in id order, starting after the id `after`.
pub fn records_of_kind(
    rows: &(impl RowsRead + ?Sized),
    tenant: &TenantId,
    kind: &KindName,
    after: Option<&RecordId>,
    max: usize,
) -> Vec<Record> {
    let prefix = keys::records(tenant, kind);
    let after = after.map(|id| keys::record(tenant, kind, id));
    let page = rows.scan(Table::Record, &prefix, after.as_deref(), max);
    page.iter().filter_map(|(_, row)| decode_row(row)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::site::Site;

    #[test]
    fn purchase_links_to_its_product_by_id() {
        let site = Site::default();
        let kind = site.kind(&"purchase".into()).expect("built-in kind");
        let fields = [("product", "WM-7"), ("price", "499.5")];
        let fields = fields.map(|(name, text)| (name.to_owned(), text.to_owned()));
        let purchase = Record {
            tenant: "t".into(),
            content: RecordContent {
                kind: "purchase".into(),
                id: "P1".into(),
                customer: Some("C1".into()),
                client: None,
                fields: fields.into(),
            },
            version: 1,
            created_at: TimeMs(1),
            updated_at: TimeMs(1),
            written_by: WrittenBy::default(),
            source_hashes: BTreeMap::new(),
        };
        let product = ("product".into(), "WM-7".into());
        assert_eq!(purchase.link(kind, "product"), Some(product));
        assert_eq!(purchase.link(kind, "price"), None);
        let customer = Some(FieldValue::Text("C1"));
        assert_eq!(purchase.field(kind, "customer"), customer);
        assert!(matches!(purchase.field(kind, "price"), Some(FieldValue::Number(_))));
        assert_eq!(purchase.field(kind, "serial"), None);
    }
}
