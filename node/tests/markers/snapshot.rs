//! A snapshot of the raw rows of every table. Further commands can be applied to a copy of it, in virtual time.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use strowger_kit::rows::{MemRows, Replica};
use strowger_model::command::Command;
use strowger_model::command::codec::encode_command;
use strowger_model::number::E164;
use strowger_model::ports::{EntryMeta, Proposal, RequestId, Row, RowsRead, Table};
use strowger_model::scan::scan_all;
use strowger_model::site::Site;
use strowger_model::time::TimeMs;
use strowger_state::tables::{self, Context};

use super::Person;
use super::fixture::Fixture;

pub(super) struct Snapshot {
    tables: BTreeMap<Table, Vec<Row>>,
    pub site: Arc<Site>,
}

#[derive(Clone, Copy)]
pub(super) struct RawRow<'a> {
    pub table: Table,
    pub key: &'a [u8],
    pub value: &'a [u8],
    snapshot: &'a Snapshot,
}

impl Fixture {
    pub fn snapshot(&self) -> Snapshot {
        let context = &self.bench.context;
        let site = context.state.read().site(&"demo".into()).cloned();
        Snapshot::new(&*context.cluster.rows(), site.expect("a site"))
    }
}

impl Snapshot {
    fn new(rows: &dyn RowsRead, site: Arc<Site>) -> Self {
        let tables = Table::ALL.map(|table| (table, scan_all(rows, table, Vec::new(), None).collect()));
        Self { tables: tables.into(), site }
    }

    pub fn rows(&self, table: Table) -> impl Iterator<Item = RawRow<'_>> {
        self.tables[&table].iter().map(move |(key, value)| RawRow { table, key, value, snapshot: self })
    }

    pub fn all(&self) -> impl Iterator<Item = RawRow<'_>> {
        self.tables.keys().flat_map(|table| self.rows(*table))
    }

    /// The rows of a table that the other snapshot lacks, or has with another value.
    pub fn difference<'a>(&'a self, other: &'a Self, table: Table) -> impl Iterator<Item = RawRow<'a>> {
        let common = self.tables[&table].iter().zip(&other.tables[&table]).take_while(|(a, b)| a == b).count();
        self.rows(table).skip(common).filter(move |row| other.get(table, row.key).as_deref() != Some(row.value))
    }

    /// The rows after these commands, each applied at its time in ms.
    pub fn after(&self, commands: impl IntoIterator<Item = (u64, Command)>) -> Self {
        let mut rows = MemRows::default();
        self.all().for_each(|row| rows.replace(row.table, row.key, row.value.to_vec()));
        let mut replica = Replica::restored(&rows);
        for (at, command) in commands {
            let meta = {
                let state = replica.state.read();
                EntryMeta { index: state.meta.index + 1, stamp_ms: state.meta.clock.stamp_of(TimeMs(at)) }
            };
            let request = RequestId { node: 2, incarnation: 1, sequence: meta.index };
            replica.apply(meta, &[Proposal { request, command: encode_command(&command) }]);
        }
        Self::new(&replica.rows, Arc::clone(&self.site))
    }
}

impl RowsRead for Snapshot {
    fn get(&self, table: Table, key: &[u8]) -> Option<Vec<u8>> {
        let rows = &self.tables[&table];
        let index = rows.binary_search_by(|row| row.0.as_slice().cmp(key)).ok()?;
        Some(rows[index].1.clone())
    }

    fn scan(&self, table: Table, prefix: &[u8], after: Option<&[u8]>, limit: usize) -> Vec<Row> {
        let rows =
            self.tables[&table].iter().filter(|(key, _)| key.starts_with(prefix) && Some(key.as_slice()) > after);
        rows.take(limit).cloned().collect()
    }
}

impl RawRow<'_> {
    pub fn context(&self) -> Context<'_> {
        Context { site: &self.snapshot.site, rows: self.snapshot, key: self.key }
    }

    /// Whether the table's declaration assigns it to this client.
    pub fn belongs_to(&self, client: &str) -> bool {
        tables::declaration(self.table).client(&self.context(), self.value) == Some(client.into())
    }

    /// The printable bytes of its key and value.
    pub fn text(&self) -> String {
        let bytes = self.key.iter().chain(b" ").chain(self.value);
        bytes.map(|byte| if byte.is_ascii_graphic() { char::from(*byte) } else { ' ' }).collect()
    }

    /// Whether it has the person's marker, or their number as text or as an integer.
    pub fn identifies(&self, person: &Person) -> bool {
        let (text, number) = (self.text(), person.number.parse::<E164>().expect("a number").to_be_bytes());
        text.contains(person.marker)
            || text.contains(person.subscriber_number())
            || [self.key, self.value].iter().any(|bytes| bytes.windows(8).any(|part| part == number))
    }
}

impl fmt::Display for RawRow<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{:?} row `{:.900}`", self.table, Vec::from_iter(self.text().split_whitespace()).join(" "))
    }
}
