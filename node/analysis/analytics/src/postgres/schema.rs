//! The schema `strowger`. Tables are only created and extended, so that users' views, indexes and grants survive.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use tokio_postgres::types::Type;

use super::session::Session;
use crate::feed::{ReportingDbError, index_ddl};
use crate::tables::{self, Column, TableDecl};

/// The `relfilenode` and the columns of each existing reporting table.
pub(super) struct Catalog(BTreeMap<String, (u32, Vec<String>)>);

/// Creates the feed's own table and row, if they are missing.
pub(super) fn bootstrap(session: &mut Session, cluster: &str) -> Result<(), ReportingDbError> {
    // Unlike `to_regclass`, the catalog tables reflect what another node has just committed.
    let exists = "EXISTS (SELECT FROM pg_tables WHERE schemaname = 'strowger' AND tablename = '_feed')";
    if session.is_true(exists)? && session.is_true("EXISTS (SELECT FROM strowger._feed)")? {
        return Ok(());
    }
    if !session.is_true("current_setting('server_encoding') = 'UTF8'")? {
        return Err(ReportingDbError::Postgres("the database's encoding must be UTF8".to_owned()));
    }
    session.execute_batch("SELECT pg_advisory_xact_lock(hashtext('strowger'))")?;
    // `CREATE SCHEMA IF NOT EXISTS` would require the CREATE privilege even if an administrator has already created the
    // schema.
    if !session.is_true("EXISTS (SELECT FROM pg_namespace WHERE nspname = 'strowger')")? {
        session.execute_batch("CREATE SCHEMA strowger")?;
    }
    if !session.is_true(exists)? {
        session.execute_batch(
            "CREATE TABLE strowger._feed (
                 id boolean PRIMARY KEY DEFAULT true CHECK (id),
                 cluster text NOT NULL,
                 writer text NOT NULL DEFAULT '',
                 written_at timestamptz NOT NULL DEFAULT now(),
                 synced_at timestamptz NOT NULL DEFAULT now(),
                 is_complete boolean NOT NULL DEFAULT false,
                 layout text NOT NULL DEFAULT '',
                 checkpoint text NOT NULL DEFAULT '')",
        )?;
    }
    let insert = "INSERT INTO strowger._feed (cluster) VALUES ($1) ON CONFLICT DO NOTHING";
    session.query(insert, &[(&cluster, Type::TEXT)]).map(drop)
}

pub(super) fn qualified(table: &TableDecl) -> String {
    format!("strowger.\"{}\"", table.name)
}

/// The public columns, with their positions in a projected row.
pub(super) fn columns(table: &TableDecl) -> impl Iterator<Item = (usize, &Column)> {
    table.columns.iter().enumerate().filter(|(_, column)| !column.is_internal())
}

impl Catalog {
    pub fn read(session: &mut Session) -> Result<Self, ReportingDbError> {
        let sql = "SELECT relname::text, relfilenode, ARRAY(
                       SELECT attname::text FROM pg_attribute
                       WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped ORDER BY attname)
                   FROM pg_class c WHERE relnamespace = 'strowger'::regnamespace AND relkind IN ('r', 'p')";
        let mut found = BTreeMap::<String, _>::new();
        for row in session.query(sql, &[])? {
            found.insert(row.try_get(0)?, (row.try_get(1)?, row.try_get(2)?));
        }
        found.retain(|name, _| tables::find(name).is_some());
        Ok(Self(found))
    }

    /// Changes when a table is dropped, truncated, altered or restored, or when this version declares it differently.
    pub fn fingerprint(&self) -> String {
        static DECLARED: LazyLock<blake3::Hash> = LazyLock::new(|| {
            let all: String = tables::ALL.iter().map(|table| ddl(table, None)).collect();
            blake3::hash(all.as_bytes())
        });
        blake3::hash(format!("{} {:?}", *DECLARED, self.0).as_bytes()).to_string()
    }

    /// Adds the missing tables, columns and indexes.
    pub fn migrate(&self, session: &mut Session) -> Result<(), ReportingDbError> {
        for table in tables::ALL {
            let existing = self.0.get(table.name).map(|(_, columns)| columns.as_slice());
            if existing.is_some_and(|columns| !columns.iter().any(|name| name == "_source")) {
                let reason = format!("table strowger.{} has no column _source: rename or drop it", table.name);
                return Err(ReportingDbError::Postgres(reason));
            }
            session.ddl(&ddl(table, existing))?;
        }
        Ok(())
    }
}

/// The DDL for a table. ALTER TABLE waits for all readers, so it is used only for columns that `existing` lacks.
fn ddl(table: &TableDecl, existing: Option<&[String]>) -> String {
    let name = qualified(table);
    let missing: Vec<String> = columns(table)
        .filter(|(_, column)| !existing.unwrap_or_default().iter().any(|existing_name| existing_name == column.name))
        .map(|(_, column)| format!("\"{}\" {}", column.name, column.kind.postgres()))
        .collect();
    let comment = |on: String, doc: &str| format!("COMMENT ON {on} IS $doc${doc}$doc$;");
    let mut statements = vec![
        match existing {
            None => format!("CREATE TABLE {name} ({}, _source bytea NOT NULL);", missing.join(", ")),
            Some(_) if missing.is_empty() => String::new(),
            Some(_) => format!("ALTER TABLE {name} ADD {};", missing.join(", ADD ")),
        },
        index_ddl(table, &name, |column| !column.starts_with('_')),
        comment(format!("TABLE {name}"), table.doc),
    ];
    statements
        .extend(columns(table).map(|(_, column)| comment(format!("COLUMN {name}.\"{}\"", column.name), column.doc)));
    statements.concat()
}
