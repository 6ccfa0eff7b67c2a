//! Projects replicated rows to reporting rows, and tracks the dependencies between them.

use std::fmt;
use std::sync::LazyLock;

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use serde::de::DeserializeOwned;
use strowger_model::call::cdr::CdrRow;
use strowger_model::crm::HistoricalContact;
use strowger_model::crm::merge::merged_id_of;
use strowger_model::encoding::decode;
use strowger_model::ids::ReviewId;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::site::{Numbering, Site};
use strowger_model::time::TimeMs;

use super::{ALL, TableDecl, Value, agents, calls, conversations, crm, leads, reviews, site};

/// Increment when a projection yields different values for the same columns.
const REVISION: u32 = 2;

/// The schema's part of the projector fingerprint, cached because every batch computes the fingerprint.
static SCHEMA: LazyLock<String> = LazyLock::new(|| {
    let tables: Vec<String> = ALL
        .iter()
        .map(|table| {
            let columns: Vec<_> = table.columns.iter().map(|column| (column.name, column.kind)).collect();
            format!("{} {columns:?} {:?}", table.name, table.indexes)
        })
        .collect();
    tables.concat()
});

/// The replicated tables that are projected to reporting rows, or that other projections depend on.
pub const SOURCES: &[Table] = &[
    Table::Site,
    Table::Merged,
    Table::Review,
    Table::QualityScore,
    Table::Customer,
    Table::Record,
    Table::Case,
    Table::Interaction,
    Table::LeadList,
    Table::Task,
    Table::Conversation,
    Table::ClosedConversation,
    Table::Cdr,
    Table::Interval,
    Table::AgentSpan,
];

/// The tables of other sources whose rows include values of their customer.
pub const CUSTOMER_DEPENDENTS: [&TableDecl; 2] = [&crm::CASES, &crm::ON_SITE_VISITS];

/// Projects rows under one site's settings.
#[derive(Clone, Debug)]
pub struct Projector {
    zone: TimeZone,
    pub(super) numbering: Numbering,
}

#[derive(Clone, Debug)]
pub struct Row {
    pub table: &'static TableDecl,
    /// One value per column.
    pub values: Vec<Value>,
}

/// Selects the reporting rows whose sources must be projected again.
#[derive(Clone, Debug)]
pub struct Dependency {
    pub table: &'static TableDecl,
    /// A public text column.
    pub column: &'static str,
    pub value: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UnreadableRow;

impl Projector {
    /// Takes the site's time zone and numbering plan.
    pub fn new(site: &Site) -> Self {
        Self { zone: TimeZone::get(&site.timezone).unwrap_or(TimeZone::UTC), numbering: site.numbering.clone() }
    }

    /// Differs whenever the same source rows would project differently.
    pub fn fingerprint(&self) -> String {
        let mut hasher = blake3::Hasher::new();
        hasher.update(format!("{REVISION} {:?} {:?}", self.zone.iana_name(), self.numbering).as_bytes());
        hasher.update(SCHEMA.as_bytes());
        hasher.finalize().to_string()
    }

    /// The reporting rows of one source row.
    pub fn project(
        &self,
        rows: &dyn RowsRead,
        table: Table,
        key: &[u8],
        value: &[u8],
    ) -> Result<Vec<Row>, UnreadableRow> {
        Ok(match table {
            Table::Cdr => self.project_cdr(rows, &decode_source(value)?),
            Table::Conversation | Table::ClosedConversation => {
                conversations::project(self, rows, &decode_source(value)?)
            }
            Table::QualityScore => vec![reviews::project(self, rows, &decode_source(value)?)],
            Table::AgentSpan => vec![agents::state_row(self, &decode_source(value)?)],
            Table::Interval => match agents::parse_interval_key(key) {
                Some((agent, at)) => vec![agents::interval_row(self, agent, at, &decode_source(value)?)],
                None => Vec::new(),
            },
            Table::LeadList => vec![leads::list_row(&decode_source(value)?)],
            Table::Task => leads::project(self, &decode_source(value)?),
            Table::Customer => crm::project_customer(&decode_source(value)?),
            Table::Record => vec![crm::record_row(self, &decode_source(value)?)],
            Table::Case => crm::project_case(self, rows, &decode_source(value)?),
            Table::Interaction => crm::project_visit(self, rows, &decode_source(value)?),
            Table::Site if site::is_current(rows, key) => site::project(&decode_source(value)?),
            _ => Vec::new(),
        })
    }

    pub(crate) fn project_cdr(&self, rows: &dyn RowsRead, cdr: &CdrRow) -> Vec<Row> {
        calls::project(self, rows, cdr)
    }

    pub(super) fn local(&self, at: TimeMs) -> DateTime {
        let stamp = at.timestamp();
        self.zone.to_datetime(stamp.unwrap_or(Timestamp::MAX))
    }
}

/// False if a row with this key can never produce reporting rows or affect other projections.
pub fn is_projected(table: Table, key: &[u8]) -> bool {
    match table {
        Table::Interval => agents::parse_interval_key(key).is_some(),
        Table::Merged => merged_id_of(key).is_some(),
        // Calls and conversations are not projected from this table. The inverted ID at the end of the key identifies
        // them without decoding the row.
        Table::Interaction => {
            key.last_chunk().is_some_and(|id| !u64::from_be_bytes(*id) & HistoricalContact::IMPORTED_BIT != 0)
        }
        _ => SOURCES.contains(&table),
    }
}

/// Selects the reporting rows, derived from other source rows, that must be projected again when this key is written or
/// deleted.
pub fn dependents(table: Table, key: &[u8]) -> Vec<Dependency> {
    let (value, columns) = match table {
        // A merge does not rewrite closed conversations, or CDRs that are on no customer timeline.
        Table::Merged => (
            merged_id_of(key).map(|id| id.to_string()),
            vec![
                (&calls::CALLS, "customer_id"),
                (&calls::CALLS, "merged_from"),
                (&conversations::CONVERSATIONS, "customer_id"),
                (&conversations::CONVERSATIONS, "merged_from"),
            ],
        ),
        // A case row may include its customer's number, and a visit row the customer's client. The key is the tenant
        // followed by the customer ID.
        Table::Customer => (
            key.splitn(2, |byte| *byte == 0).nth(1).map(|id| String::from_utf8_lossy(id).into_owned()),
            CUSTOMER_DEPENDENTS.map(|table| (table, "customer_id")).to_vec(),
        ),
        // The key holds the inverted ID, so that reviews sort newest first.
        Table::Review => (
            key.first_chunk().map(|id| ReviewId(!u64::from_be_bytes(*id)).to_string()),
            vec![(&reviews::REVIEWS, "review_id")],
        ),
        Table::Site => (site::tenant_of(key).map(str::to_owned), vec![(&site::SITE, "tenant")]),
        _ => return Vec::new(),
    };
    columns
        .into_iter()
        .filter_map(|(table, column)| Some(Dependency { table, column, value: value.clone()? }))
        .collect()
}

fn decode_source<T: DeserializeOwned>(value: &[u8]) -> Result<T, UnreadableRow> {
    decode(value).map_err(|_| UnreadableRow)
}

impl fmt::Display for UnreadableRow {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("cannot decode the stored row")
    }
}

impl std::error::Error for UnreadableRow {}
