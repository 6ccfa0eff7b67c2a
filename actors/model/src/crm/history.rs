//! The history of customers, records and cases: each change keeps the version before it, with the writer and the time.
//!
//! The row of a thing has its present version, and its writer. So making something costs no row here. Versions
//! are bounded by their number ([`limits::VERSIONS_KEPT`]) and by their age, like call records.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::case::read_case;
use super::record::read_record;
use super::{Case, CaseContent, Customer, Profile, Record, RecordContent, keys};
use crate::crm::customer::read_customer;
use crate::encoding::decode_row;
use crate::ids::{CaseId, CrmName, CustomerId, KindName, RecordId, TenantId};
use crate::limits;
use crate::ports::{RowsRead, Table};
use crate::time::TimeMs;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum WrittenBy {
    #[default]
    Exchange,
    /// A person or program, by the name of the access token.
    Token(String),
    /// An import or a periodic copy, by its id.
    Import(String),
    /// A company's own system that was asked who calls.
    Crm(CrmName),
    /// A case action, by its name.
    Action(String),
}

impl WrittenBy {
    /// The writer in words; `None` for the exchange itself.
    pub fn label(&self) -> Option<String> {
        match self {
            Self::Exchange => None,
            Self::Token(name) => Some(name.clone()),
            Self::Import(id) => Some(format!("import {id}")),
            Self::Crm(name) => Some(format!("crm {name}")),
            Self::Action(name) => Some(format!("action {name}")),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HistorySubject {
    Customer(CustomerId),
    Record(KindName, RecordId),
    Case(CaseId),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Versioned")]
pub enum VersionContent {
    Customer(Profile),
    Record(RecordContent),
    Case(CaseContent),
}

impl VersionContent {
    /// All that it says, as texts by name. Things that are not filled in are left out.
    pub fn field_texts(&self) -> BTreeMap<String, String> {
        let (own, fields) = match self {
            Self::Customer(profile) => (profile.built_in_fields(), &profile.fields),
            Self::Record(content) => (content.built_in_fields(), &content.fields),
            Self::Case(content) => (content.built_in_fields(), &content.fields),
        };
        let mut texts = super::from_file::texts(own, fields);
        texts.retain(|_, text| !text.is_empty());
        texts
    }
}

/// A version of a customer, record or case. Former ones are rows; the present one is made from the row of the thing
/// itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Version {
    /// Its number, from 1.
    pub number: u64,
    pub from: TimeMs,
    /// When another one took its place; `None` for the present one.
    pub until: Option<TimeMs>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub by: WrittenBy,
    pub content: VersionContent,
}

impl From<&Customer> for Version {
    fn from(row: &Customer) -> Self {
        Self {
            number: row.version,
            from: row.updated_at,
            until: None,
            by: row.written_by.clone(),
            content: VersionContent::Customer(row.profile.clone()),
        }
    }
}

impl From<&Record> for Version {
    fn from(row: &Record) -> Self {
        Self {
            number: row.version,
            from: row.updated_at,
            until: None,
            by: row.written_by.clone(),
            content: VersionContent::Record(row.content.clone()),
        }
    }
}

impl From<&Case> for Version {
    fn from(row: &Case) -> Self {
        Self {
            number: row.version,
            from: row.updated_at,
            until: None,
            by: row.written_by.clone(),
            content: VersionContent::Case(row.content.clone()),
        }
    }
}

/// The versions of a thing that are kept, newest first: the present one, and those before it. None if there is
/// no such thing.
pub fn versions(rows: &(impl RowsRead + ?Sized), tenant: &TenantId, of: &HistorySubject) -> Vec<Version> {
    let present = match of {
        HistorySubject::Customer(id) => {
            let row = read_customer(rows, tenant, id);
            row.as_ref().map(Version::from)
        }
        HistorySubject::Record(kind, id) => {
            let row = read_record(rows, tenant, kind, id);
            row.as_ref().map(Version::from)
        }
        HistorySubject::Case(id) => {
            let row = read_case(rows, tenant, *id);
            row.as_ref().map(Version::from)
        }
    };
    let Some(present) = present else {
        return Vec::new();
    };
    let former = former_versions(rows, tenant, of);
    std::iter::once(present).chain(former).collect()
}

/// The versions before the present one that are kept, newest first. A customer who was merged into another one has
/// them as well.
pub fn former_versions(rows: &(impl RowsRead + ?Sized), tenant: &TenantId, of: &HistorySubject) -> Vec<Version> {
    let most = usize::try_from(limits::VERSIONS_KEPT).unwrap_or(usize::MAX);
    let page = rows.scan(Table::History, &keys::history(tenant, of), None, most);
    page.iter().filter_map(|(_, row)| decode_row(row)).collect()
}

/// The version that held at a time, of those that are kept, newest first. `None` if the thing was not there yet,
/// or the version is not kept any more.
pub fn as_of(versions: &[Version], at: TimeMs) -> Option<&Version> {
    versions.iter().find(|version| version.from <= at)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_leads_to_the_version_that_held_then() {
        let version = |number: u64, from: u64, until: Option<u64>| Version {
            number,
            from: TimeMs(from),
            until: until.map(TimeMs),
            by: WrittenBy::Exchange,
            content: VersionContent::Record(RecordContent {
                kind: "product".into(),
                id: "1".into(),
                customer: None,
                client: None,
                fields: BTreeMap::new(),
            }),
        };
        let versions = [version(3, 30, None), version(2, 20, Some(30))];
        for (at, wanted) in [(99, Some(3)), (30, Some(3)), (29, Some(2)), (20, Some(2)), (19, None)] {
            let found = as_of(&versions, TimeMs(at)).map(|version| version.number);
            assert_eq!(found, wanted, "at {at}");
        }
    }
}
