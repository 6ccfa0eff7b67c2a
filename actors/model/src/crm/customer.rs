//! Customers and the validation of their profiles.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::external_crm::FetchOrigin;
use super::field::FieldSpec;
use super::field_confirmation::FieldConfirmations;
use super::history::WrittenBy;
use super::segmentation::{DerivedProfile, LastOffer};
use crate::crm::keys;
use crate::encoding::decode_row;
use crate::ids::{AgentId, ClientName, CustomerId, TenantId};
use crate::keys::hash_u64;
use crate::limits;
use crate::number::E164;
use crate::ports::{RowsRead, Table};
use crate::time::TimeMs;

/// The built-in fields of every customer. A site may declare them to set a title or to make them key fields.
pub const BUILT_IN_FIELDS: [&str; 7] = ["id", "name", "tier", "tags", "number", "owner", "client"];

/// The user-editable part of a customer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Profile {
    /// The id in the company's own system. If it is empty in a command, `apply` mints one.
    pub id: CustomerId,
    pub name: String,
    /// The tier's name in the site file. An unknown tier gives no priority.
    pub tier: Option<String>,
    pub tags: BTreeSet<String>,
    /// Custom fields, by name.
    pub fields: BTreeMap<String, String>,
    /// Phone numbers, primary first.
    pub numbers: Vec<E164>,
    /// The agent responsible for this customer.
    pub owner: Option<AgentId>,
    /// The client that the customer belongs to. Customers of different clients may share a number.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub client: Option<ClientName>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Customer {
    pub tenant: TenantId,
    pub profile: Profile,
    /// Incremented on each profile change, from 1.
    pub version: u64,
    pub created_at: TimeMs,
    /// When the profile was last changed.
    pub updated_at: TimeMs,
    /// When the last contact ended.
    pub last_contact_at: Option<TimeMs>,
    /// The agent who last talked with this customer.
    pub last_agent: Option<AgentId>,
    /// Hashes of the source row that each CRM sync last imported, by import id, and of values imported from a file, by
    /// column. While a source is unchanged, later edits by users and other sources are preserved.
    #[serde(rename = "copied", default, skip_serializing_if = "crate::encoding::is_default")]
    pub source_hashes: BTreeMap<String, u64>,
    /// The external CRM that the profile was last fetched from, and when.
    #[serde(rename = "fetched", default, skip_serializing_if = "crate::encoding::is_default")]
    pub fetch_origin: Option<FetchOrigin>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub written_by: WrittenBy,
    /// Derived segmentation data.
    #[serde(rename = "standing", default, skip_serializing_if = "crate::encoding::is_default")]
    pub derived: DerivedProfile,
    /// The last offer that the customer responded to.
    #[serde(rename = "offered", default, skip_serializing_if = "crate::encoding::is_default")]
    pub last_offer: Option<LastOffer>,
    /// The log index of the last entry that affected the customer. 0 in a row written by an older version; such a
    /// customer is left out of the segmentation counts until re-segmented.
    #[serde(rename = "touched", default, skip_serializing_if = "crate::encoding::is_default")]
    pub modified_index: u64,
    /// Field confirmations, by field name.
    #[serde(rename = "confirmed", default, skip_serializing_if = "crate::encoding::is_default")]
    pub confirmations: FieldConfirmations,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub field_history: Vec<super::field_history::KeptVersion>,
}

impl Customer {
    /// The owner, or else the agent of the last connected call.
    pub fn preferred_agent(&self) -> Option<&AgentId> {
        self.profile.owner.as_ref().or(self.last_agent.as_ref())
    }

    /// False if the customer belongs to a client other than the one called: one client's data is not shown to agents
    /// answering for another.
    pub fn is_visible_to(&self, called: Option<&ClientName>) -> bool {
        let client = self.profile.client.as_ref();
        client.is_none() || called.is_none() || client == called
    }
}

/// Rejects text that has control characters, including line breaks, or exceeds `max` bytes.
pub(super) fn check_single_line(what: &str, text: &str, max: usize) -> Result<(), String> {
    if text.len() > max {
        return Err(format!("{what} is longer than {max} bytes"));
    }
    if text.chars().any(char::is_control) {
        return Err(format!("{what} has control characters"));
    }
    Ok(())
}

/// The text of an optional field; empty if it is unset.
pub(super) fn text_of(value: Option<&impl ToString>) -> String {
    value.map(ToString::to_string).unwrap_or_default()
}

fn check_count(what: &str, length: usize, max: usize) -> Result<(), String> {
    if length > max {
        return Err(format!("{length} {what}, at most {max} are kept"));
    }
    Ok(())
}

/// Checks the number and size of fields. Returns the total size of their names and values.
pub(super) fn check_fields(fields: &BTreeMap<String, String>) -> Result<usize, String> {
    check_count("fields", fields.len(), limits::CUSTOMER_FIELDS)?;
    for (name, text) in fields {
        check_single_line("the name of a field", name, limits::CUSTOMER_NAME_BYTES)?;
        // A field may hold notes of several lines.
        if text.len() > limits::CUSTOMER_FIELD_BYTES {
            let max = limits::CUSTOMER_FIELD_BYTES;
            return Err(format!("the field {name} is longer than {max} bytes"));
        }
    }
    let bytes = fields.iter().map(|(name, text)| name.len() + text.len());
    Ok(bytes.sum())
}

pub(super) fn check_total_bytes(bytes: usize) -> Result<(), String> {
    let max = limits::CUSTOMER_BYTES;
    if bytes > max {
        return Err(format!("the texts are longer than {max} bytes together"));
    }
    Ok(())
}

/// `fields`, plus the `existing` values of all fields not in `columns`.
pub(super) fn overlay_fields(
    mut fields: BTreeMap<String, String>,
    existing: &BTreeMap<String, String>,
    columns: &BTreeSet<String>,
) -> BTreeMap<String, String> {
    let retained = existing.iter().filter(|(name, _)| !columns.contains(*name));
    fields.extend(retained.map(|(name, text)| (name.clone(), text.clone())));
    fields
}

impl Profile {
    /// A hash by which a CRM sync recognises an unchanged row.
    pub fn digest(&self) -> u64 {
        hash_u64(&crate::encoding::encode(self))
    }

    /// Takes `columns` from this profile and everything else from `existing`.
    #[must_use]
    pub fn overlay(self, existing: &Self, columns: &BTreeSet<String>) -> Self {
        let has = |name: &str| columns.contains(name);
        let fields = overlay_fields(self.fields, &existing.fields, columns);
        let existing = existing.clone();
        Self {
            id: self.id,
            name: if has("name") { self.name } else { existing.name },
            tier: if has("tier") { self.tier } else { existing.tier },
            tags: if has("tags") { self.tags } else { existing.tags },
            fields,
            numbers: if has("number") { self.numbers } else { existing.numbers },
            owner: if has("owner") { self.owner } else { existing.owner },
            client: if has("client") { self.client } else { existing.client },
        }
    }

    /// The values of the built-in fields, named as in [`BUILT_IN_FIELDS`].
    pub fn built_in_fields(&self) -> Vec<(&'static str, String)> {
        let numbers: Vec<String> = self.numbers.iter().map(ToString::to_string).collect();
        let tags: Vec<&str> = self.tags.iter().map(String::as_str).collect();
        vec![
            ("id", self.id.to_string()),
            ("name", self.name.clone()),
            ("tier", self.tier.clone().unwrap_or_default()),
            ("tags", tags.join(";")),
            ("number", numbers.join(";")),
            ("owner", text_of(self.owner.as_ref())),
            ("client", text_of(self.client.as_ref())),
        ]
    }

    /// True if the field has a value that is valid for its configured type.
    pub fn has_field(&self, field: &FieldSpec) -> bool {
        match field.name.as_str() {
            "id" => true,
            "name" => !self.name.is_empty(),
            "tier" => self.tier.is_some(),
            "tags" => !self.tags.is_empty(),
            "number" => !self.numbers.is_empty(),
            "owner" => self.owner.is_some(),
            "client" => self.client.is_some(),
            name => {
                let text = self.fields.get(name);
                text.is_some_and(|text| field.field_type.parse(text).is_some())
            }
        }
    }

    /// The missing key fields, in configuration order. The profile is complete if there are none.
    pub fn missing_fields<'f>(&self, fields: &'f [FieldSpec]) -> Vec<&'f FieldSpec> {
        let keys = fields.iter().filter(|field| field.key);
        keys.filter(|field| !self.has_field(field)).collect()
    }

    /// Checks the size limits.
    pub fn check(&self) -> Result<(), String> {
        let name_max = limits::CUSTOMER_NAME_BYTES;
        check_single_line("the id", self.id.as_str(), limits::CUSTOMER_ID_BYTES)?;
        check_single_line("the name", &self.name, name_max)?;
        check_single_line("the tier", self.tier.as_deref().unwrap_or(""), name_max)?;
        let owner = self.owner.as_ref().map_or("", AgentId::as_str);
        check_single_line("the owner", owner, limits::CUSTOMER_ID_BYTES)?;
        let client = self.client.as_ref().map_or("", ClientName::as_str);
        check_single_line("the client", client, name_max)?;
        check_count("numbers", self.numbers.len(), limits::CUSTOMER_NUMBERS)?;
        check_count("tags", self.tags.len(), limits::CUSTOMER_TAGS)?;
        self.tags.iter().try_for_each(|tag| check_single_line("a tag", tag, name_max))?;
        let field_bytes = check_fields(&self.fields)?;
        let distinct: BTreeSet<E164> = self.numbers.iter().copied().collect();
        if distinct.len() < self.numbers.len() {
            return Err("a number stands twice".to_owned());
        }
        let tag_bytes = self.tags.iter().map(String::len).sum::<usize>();
        check_total_bytes(self.name.len() + tag_bytes + field_bytes)
    }
}

pub fn read_customer(rows: &(impl RowsRead + ?Sized), tenant: &TenantId, id: &CustomerId) -> Option<Customer> {
    decode_row(&rows.get(Table::Customer, &keys::customer(tenant, id))?)
}

/// The customers with this number, by id, at most [`limits::CUSTOMERS_PER_NUMBER`].
pub fn customers_by_number(rows: &(impl RowsRead + ?Sized), tenant: &TenantId, number: E164) -> Vec<Customer> {
    let prefix = keys::number(tenant, number);
    let page = rows.scan(Table::CustomerByNumber, &prefix, None, limits::CUSTOMERS_PER_NUMBER);
    let ids = page.iter().filter_map(|(key, _)| keys::id_after(key, prefix.len()));
    ids.filter_map(|id| read_customer(rows, tenant, &id)).collect()
}

/// A customer's index keys.
pub fn index_rows(tenant: &TenantId, profile: &Profile) -> Vec<(Table, Vec<u8>)> {
    let numbers = profile.numbers.iter().map(|number| {
        let key = keys::by_number(tenant, *number, &profile.id);
        (Table::CustomerByNumber, key)
    });
    let names = keys::by_names(tenant, &profile.name, &profile.id);
    let names = names.into_iter().map(|key| (Table::CustomerByName, key));
    numbers.chain(names).collect()
}
