//! Customers and the rules for their texts.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::confirm::FieldConfirmations;
use super::fetched::FetchOrigin;
use super::field::FieldSpec;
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

/// Names that each customer has without any word in the site. A site may declare them to give them a title, or to
/// make them key fields.
pub const OWN_FIELDS: [&str; 7] = ["id", "name", "tier", "tags", "number", "owner", "client"];

/// The texts and numbers that people write about a customer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Profile {
    /// The id in the company's own system; empty in a command that lets `apply` mint one.
    pub id: CustomerId,
    pub name: String,
    /// Tier, by the name in the site file; one that the site does not know gives no priority.
    pub tier: Option<String>,
    pub tags: BTreeSet<String>,
    /// Further fields, by name.
    pub fields: BTreeMap<String, String>,
    /// Numbers, the main one first.
    pub numbers: Vec<E164>,
    /// The agent who looks after this customer.
    pub owner: Option<AgentId>,
    /// The client company whose customer it is. One number may belong to customers of several.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub client: Option<ClientName>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Customer {
    pub tenant: TenantId,
    /// The part that people write.
    pub profile: Profile,
    /// Rises by one with each change of the profile, from 1.
    pub version: u64,
    pub created_at: TimeMs,
    /// When the profile was last changed.
    pub updated_at: TimeMs,
    /// When the last contact ended.
    pub last_contact_at: Option<TimeMs>,
    /// The agent who last talked with this customer.
    pub last_agent: Option<AgentId>,
    /// The hashes of the rows that periodic copies have taken last, by the ids of their imports, and those of the texts
    /// that came from a file, by column. While a source says the same, what people and other sources have written here
    /// since stays.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub copied: BTreeMap<String, u64>,
    /// The company's own system from which the profile was fetched, and when; `None` if it never was.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub fetched: Option<FetchOrigin>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub written_by: WrittenBy,
    /// Everything that was worked out about the customer.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub standing: DerivedProfile,
    /// The last offer that the customer has answered.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub offered: Option<LastOffer>,
    /// The log index of the entry in which something has happened to the customer last. 0 in a row of an older program,
    /// which is not among the numbers of standings before the customer is sorted.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub touched: u64,
    /// Values that somebody has confirmed, by the names of their fields.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub confirmed: FieldConfirmations,
}

impl Customer {
    /// The agent the customer would best talk to: the owner, else the agent of the last talk.
    pub fn preferred_agent(&self) -> Option<&AgentId> {
        self.profile.owner.as_ref().or(self.last_agent.as_ref())
    }

    /// False for the customer of another client company than the one that is called: what one company knows is not
    /// told to those who answer for another.
    pub fn is_visible_to(&self, called: Option<&ClientName>) -> bool {
        let own = self.profile.client.as_ref();
        own.is_none() || called.is_none() || own == called
    }
}

/// Refuses a text that has several lines or is longer than `max` bytes.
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

fn count(what: &str, length: usize, max: usize) -> Result<(), String> {
    if length > max {
        return Err(format!("{length} {what}, at most {max} are kept"));
    }
    Ok(())
}

/// Checks lengths and counts of fields. Returns the bytes of all names and texts.
pub(super) fn check_fields(fields: &BTreeMap<String, String>) -> Result<usize, String> {
    count("fields", fields.len(), limits::CUSTOMER_FIELDS)?;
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

/// `fields`, with the `known` values of all fields outside `columns`.
pub(super) fn overlay_fields(
    mut fields: BTreeMap<String, String>,
    known: &BTreeMap<String, String>,
    columns: &BTreeSet<String>,
) -> BTreeMap<String, String> {
    let kept = known.iter().filter(|(name, _)| !columns.contains(*name));
    fields.extend(kept.map(|(name, text)| (name.clone(), text.clone())));
    fields
}

impl Profile {
    /// A hash of it, by which a periodic copy knows a row again.
    pub fn digest(&self) -> u64 {
        hash_u64(&crate::encoding::encode(self))
    }

    /// This profile as far as a source has these columns, and `known` in everything else.
    #[must_use]
    pub fn overlay(self, known: &Self, columns: &BTreeSet<String>) -> Self {
        let has = |name: &str| columns.contains(name);
        let fields = overlay_fields(self.fields, &known.fields, columns);
        let known = known.clone();
        Self {
            id: self.id,
            name: if has("name") { self.name } else { known.name },
            tier: if has("tier") { self.tier } else { known.tier },
            tags: if has("tags") { self.tags } else { known.tags },
            fields,
            numbers: if has("number") { self.numbers } else { known.numbers },
            owner: if has("owner") { self.owner } else { known.owner },
            client: if has("client") { self.client } else { known.client },
        }
    }

    /// The texts that are no further fields, by the names in [`OWN_FIELDS`].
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

    /// True if a field is filled in, in the form that the site gives it.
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
                text.is_some_and(|text| field.form.parse(text).is_some())
            }
        }
    }

    /// The key fields that are missing, in the order of the site. Without any, the customer is of full use.
    pub fn missing_fields<'f>(&self, fields: &'f [FieldSpec]) -> Vec<&'f FieldSpec> {
        let keys = fields.iter().filter(|field| field.key);
        keys.filter(|field| !self.has_field(field)).collect()
    }

    /// Checks lengths and counts.
    pub fn check(&self) -> Result<(), String> {
        let name_max = limits::CUSTOMER_NAME_BYTES;
        check_single_line("the id", self.id.as_str(), limits::CUSTOMER_ID_BYTES)?;
        check_single_line("the name", &self.name, name_max)?;
        check_single_line("the tier", self.tier.as_deref().unwrap_or(""), name_max)?;
        let owner = self.owner.as_ref().map_or("", AgentId::as_str);
        check_single_line("the owner", owner, limits::CUSTOMER_ID_BYTES)?;
        let client = self.client.as_ref().map_or("", ClientName::as_str);
        check_single_line("the client", client, name_max)?;
        count("numbers", self.numbers.len(), limits::CUSTOMER_NUMBERS)?;
        count("tags", self.tags.len(), limits::CUSTOMER_TAGS)?;
        self.tags.iter().try_for_each(|tag| check_single_line("a tag", tag, name_max))?;
        let of_fields = check_fields(&self.fields)?;
        let distinct: BTreeSet<E164> = self.numbers.iter().copied().collect();
        if distinct.len() < self.numbers.len() {
            return Err("a number stands twice".to_owned());
        }
        let of_tags = self.tags.iter().map(String::len).sum::<usize>();
        check_total_bytes(self.name.len() + of_tags + of_fields)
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

/// The rows under which a customer is found.
pub fn index_rows(tenant: &TenantId, profile: &Profile) -> Vec<(Table, Vec<u8>)> {
    let numbers = profile.numbers.iter().map(|number| {
        let key = keys::by_number(tenant, *number, &profile.id);
        (Table::CustomerByNumber, key)
    });
    let names = keys::by_names(tenant, &profile.name, &profile.id);
    let names = names.into_iter().map(|key| (Table::CustomerByName, key));
    numbers.chain(names).collect()
}
