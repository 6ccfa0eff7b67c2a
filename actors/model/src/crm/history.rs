//! Version history of customers, records and cases. Each change stores the previous version with its author and time.
//!
//! The current version lives in the entity's own row, so creating an entity writes no history row. History is bounded
//! by count ([`limits::VERSIONS_KEPT`]) and, like CDRs, by age.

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
    /// A user or API client, by access token name.
    Token(String),
    /// An import or CRM sync, by id.
    Import(String),
    /// An external CRM, through a screen pop lookup.
    Crm(CrmName),
    /// A case action, by its name.
    Action(String),
}

impl WrittenBy {
    /// A label for the author; `None` for the system.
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
    /// All non-empty field values, by name.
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

/// A version of a customer, record or case. Previous versions are stored as rows; the current one is built from the
/// entity's own row.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Version {
    /// Its number, from 1.
    pub number: u64,
    pub from: TimeMs,
    /// When it was superseded; `None` for the current version.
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

/// An entity's current and retained previous versions, newest first. Empty if the entity does not exist.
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

/// The retained previous versions, newest first. They also exist for a customer who was merged into another.
pub fn former_versions(rows: &(impl RowsRead + ?Sized), tenant: &TenantId, of: &HistorySubject) -> Vec<Version> {
    let most = usize::try_from(limits::VERSIONS_KEPT).unwrap_or(usize::MAX);
    let page = rows.scan(Table::History, &keys::history(tenant, of), None, most);
    page.iter().filter_map(|(_, row)| decode_row(row)).collect()
}

/// The version in effect at a time, given `versions` newest first. `None` if the entity did not exist yet, or that
/// version has expired.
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
