//! Version history of customers, records and cases. Each change stores the previous version with its author and time.
//!
//! The current version lives in the entity's own row, so creating an entity writes no history row. History is bounded
//! by count ([`limits::VERSIONS_RETAINED`]) and, like CDRs, by age.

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
    #[serde(rename = "Exchange")]
    System,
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
            Self::System => None,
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
    pub fn field_values(&self) -> BTreeMap<String, String> {
        let (built_in, fields) = match self {
            Self::Customer(profile) => (profile.built_in_fields(), &profile.fields),
            Self::Record(content) => (content.built_in_fields(), &content.fields),
            Self::Case(content) => (content.built_in_fields(), &content.fields),
        };
        let mut values = super::file_merge::column_values(built_in, fields);
        values.retain(|_, text| !text.is_empty());
        values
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
pub fn versions(rows: &(impl RowsRead + ?Sized), tenant: &TenantId, subject: &HistorySubject) -> Vec<Version> {
    let current = match subject {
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
    let Some(current) = current else {
        return Vec::new();
    };
    let previous = previous_versions(rows, tenant, subject);
    std::iter::once(current).chain(previous).collect()
}

/// The retained previous versions, newest first. They also exist for a customer who was merged into another.
pub fn previous_versions(rows: &(impl RowsRead + ?Sized), tenant: &TenantId, subject: &HistorySubject) -> Vec<Version> {
    let max = usize::try_from(limits::VERSIONS_RETAINED).unwrap_or(usize::MAX);
    let page = rows.scan(Table::History, &keys::history(tenant, subject), None, max);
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
    fn as_of_returns_the_version_in_effect() {
        let version = |number: u64, from: u64, until: Option<u64>| Version {
            number,
            from: TimeMs(from),
            until: until.map(TimeMs),
            by: WrittenBy::System,
            content: VersionContent::Record(RecordContent {
                kind: "product".into(),
                id: "1".into(),
                customer: None,
                client: None,
                fields: BTreeMap::new(),
            }),
        };
        let versions = [version(3, 30, None), version(2, 20, Some(30))];
        for (at, expected) in [(99, Some(3)), (30, Some(3)), (29, Some(2)), (20, Some(2)), (19, None)] {
            let found = as_of(&versions, TimeMs(at)).map(|version| version.number);
            assert_eq!(found, expected, "at {at}");
        }
    }
}
