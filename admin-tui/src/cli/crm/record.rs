//! `strowger record …`: the site's custom records and their history.

use jiff::tz::TimeZone;
use serde_json::{Value, json};
use strowger_api::ops::{self, Request};
use strowger_api::{HistoricalChange, HistoricalVersion, Kind, Record, RecordPatch, RecordRequest, record_warning};

use super::customer::CUSTOMER;
use super::export::{self, ExportArgs};
use super::import::{self, ImportArgs};
use crate::cli::call::cdr::resolve_time;
use crate::cli::listing::{PagedList, TimeRange, print_paged};
use crate::cli::{Session, command_id};
use crate::error::{Exit, Failure};
use crate::render::{Output, shape};
use crate::text::sanitise;

/// Record subcommands.
#[derive(Debug, clap::Subcommand)]
pub enum RecordVerb {
    /// List record types and their fields
    Types,
    /// List records of one type
    List {
        /// Record type, such as purchase
        #[arg(value_name = "TYPE")]
        kind: String,
        /// Only this customer's records, newest first
        #[arg(long, value_name = "ID")]
        customer: Option<String>,
        /// Start after this record ID
        #[arg(long, value_name = "ID")]
        after: Option<String>,
        /// Maximum rows (default 100)
        #[arg(long, value_name = "N")]
        limit: Option<usize>,
    },
    /// Create or update a record: customer, client and the fields of its type
    Set {
        /// Record type
        #[arg(value_name = "TYPE")]
        kind: String,
        /// Record ID
        id: String,
        /// Update only if the current version matches; 0 to create only
        #[arg(long, value_name = "N")]
        version: Option<u64>,
        /// Fields to set; an empty value removes a field
        #[arg(value_name = "KEY=VALUE", required = true)]
        changes: Vec<String>,
    },
    /// Show a record's change history
    History {
        /// Record type
        #[arg(value_name = "TYPE")]
        kind: String,
        /// Record ID
        id: String,
        /// Show the record as of this time: 2026-11-22, "2026-11-22 09:00", or 10m for ten minutes ago
        #[arg(long, value_name = "TIME", conflicts_with_all = ["from", "to"])]
        at: Option<String>,
        #[command(flatten)]
        period: TimeRange,
    },
    /// Import records from a file with the columns id, customer, client and the type's fields, by name or title.
    /// Rejected rows are skipped and cause exit code 1
    Import {
        /// Record type, or `contact` for contact history with the columns id, customer, date, direction, channel,
        /// disposition, seconds, agent, outcome, note
        #[arg(value_name = "TYPE")]
        kind: String,
        #[command(flatten)]
        args: ImportArgs,
    },
    /// Export all records of one type to a re-importable .xlsx or .csv file
    Export {
        /// Record type, or `contact` for all customers' contact history
        #[arg(value_name = "TYPE")]
        kind: String,
        #[command(flatten)]
        args: ExportArgs,
    },
}

pub fn run(session: &Session, verb: RecordVerb) -> Result<Exit, Failure> {
    match verb {
        RecordVerb::Types => kinds(session),
        RecordVerb::List { kind, customer, after, limit } => {
            let list = PagedList {
                request: ops::record_list(&kind).params(&[("customer", customer)]).json_items(),
                cursor: "id",
                after,
                limit,
            };
            print_paged(session, list, &shape::RECORD)
        }
        RecordVerb::Set { kind, id, version, changes } => set(session, (&kind, &id), version, &changes),
        RecordVerb::History { kind, id, at, period } => {
            history(session, ops::record_history(&kind, &id).params(&period.query()), at)
        }
        RecordVerb::Import { kind, args } => import::run(session, &resolve_kind(session, &kind)?, &args, false),
        RecordVerb::Export { kind, args } => export::run(session, &resolve_kind(session, &kind)?, &args),
    }
}

/// Resolves a record kind, or the `contact` pseudo-kind, which is imported and exported the same way.
fn resolve_kind(session: &Session, name: &str) -> Result<Kind, Failure> {
    match Kind::for_contacts() {
        contacts if contacts.name == name => Ok(contacts),
        _ => fetch_kind(session, name),
    }
}

/// Fetches a record kind, or [`CUSTOMER`], with its fields.
pub fn fetch_kind(session: &Session, name: &str) -> Result<Kind, Failure> {
    let kinds = session.client.call(ops::record_kinds())?;
    if let Some(kind) = kinds.into_iter().find(|kind| kind.name == name) {
        return Ok(kind);
    }
    // Let the server report the unknown kind, since its error lists the valid ones.
    session.client.call(ops::record_list(name).param("limit", 1).json_items())?;
    Ok(Kind { name: name.to_owned(), ..Kind::default() })
}

fn kinds(session: &Session) -> Result<Exit, Failure> {
    let kinds = session.client.call(ops::record_kinds())?;
    if session.output == Output::Json {
        return session.print(&crate::render::json(&json!(kinds)));
    }
    let rows = kinds.iter().filter(|kind| kind.name != CUSTOMER);
    let rows = rows.map(|kind| {
        let fields = kind.fields.iter().map(|field| match field.value_type.as_str() {
            "text" => field.name.clone(),
            value_type => format!("{} ({value_type})", field.name),
        });
        let fields: Vec<String> = fields.collect();
        json!({"name": kind.name, "title": kind.title, "fields": fields.join(", ")})
    });
    let rows: Vec<Value> = rows.collect();
    session.print_rows(&shape::KIND, &rows)
}

/// Splits `KEY=VALUE`; the usage error shows `example`.
pub fn parse_assignment<'a>(change: &'a str, example: &str) -> Result<(&'a str, &'a str), Failure> {
    let pair = change.split_once('=').filter(|(key, _)| !key.is_empty());
    pair.ok_or_else(|| {
        Failure::usage(
            format!("invalid assignment \"{change}\""),
            format!("use KEY=VALUE, such as {example}; KEY= clears a value"),
        )
    })
}

/// Updates a record, or creates it if it does not exist.
fn set(session: &Session, (kind, id): (&str, &str), version: Option<u64>, changes: &[String]) -> Result<Exit, Failure> {
    let mut patch = RecordPatch { command: Some(command_id()), version, ..RecordPatch::default() };
    for change in changes {
        let (key, text) = parse_assignment(change, "price=499")?;
        let value = Some(text.to_owned()).filter(|text| !text.is_empty());
        match key {
            "customer" => patch.customer = Some(text.to_owned()),
            "client" => patch.client = Some(text.to_owned()),
            field => drop(patch.fields.insert(field.to_owned(), value)),
        }
    }
    let updated = match version {
        Some(0) => None,
        _ => match session.client.send(ops::record_set(kind, id).json(), &patch) {
            Err(failure) if failure.exit() == Exit::NotFound && version.is_none() => None,
            updated => Some(updated?),
        },
    };
    let record = match updated {
        Some(record) => record,
        None => session.client.send(ops::record_replace(kind, id).json(), &new_record(patch))?,
    };
    if let Ok(written) = serde_json::from_value::<Record>(record.clone()) {
        warn_if_suspicious(session, &written);
    }
    session.print_item(&shape::RECORD, &record)
}

/// Warns if a saved record looks like a data entry error.
fn warn_if_suspicious(session: &Session, record: &Record) {
    let Record { kind, customer, fields, .. } = record;
    let zone = match fields.contains_key("date") {
        true => session.zone(),
        false => TimeZone::UTC,
    };
    let today = jiff::Timestamp::now().to_zoned_datetime(zone).date().to_string();
    if let Some(warning) = record_warning(kind, customer.as_deref(), fields, &today) {
        eprintln!("saved with a warning: {}", sanitise(&warning));
    }
}

/// Builds a new record from the patch alone.
fn new_record(patch: RecordPatch) -> RecordRequest {
    let fields = patch.fields.into_iter();
    RecordRequest {
        command: patch.command,
        customer: patch.customer,
        client: patch.client,
        fields: fields.filter_map(|(name, text)| Some((name, text?))).collect(),
        version: Some(0),
    }
}

/// Prints a change history, or the version that was current at `at`.
pub fn history(
    session: &Session,
    request: Request<Vec<HistoricalVersion>>,
    at: Option<String>,
) -> Result<Exit, Failure> {
    let at = at.map(|at| resolve_time(&at, jiff::Timestamp::now()));
    let is_single_version = at.is_some();
    let versions = session.client.call(request.params(&[("at", at)]))?;
    if session.output == Output::Json {
        return session.print(&crate::render::json(&json!(versions)));
    }
    let rows = versions.iter().map(|version| {
        let merged = version.merged.iter();
        let merged = merged.map(|id| format!("{id} was merged into this customer"));
        let changes = merged.chain(version.changes.iter().map(format_change));
        let changes: Vec<String> = changes.collect();
        let number = match &version.merged_customer {
            Some(other) => json!(format!("{other} {}", version.version)),
            None => json!(version.version),
        };
        let mut row = json!({
            "version": number,
            "from_at": version.from_at,
            "until_at": version.until_at,
            "by": version.by,
            "changes": changes.join("; "),
        });
        if !is_single_version || session.output != Output::Table {
            row["texts"] = json!(version.values);
            return row;
        }
        // Show each value on its own line.
        for (name, text) in &version.values {
            if row.get(name).is_none() {
                row[name.as_str()] = json!(text);
            }
        }
        row
    });
    let mut rows: Vec<Value> = rows.collect();
    match rows.first() {
        Some(version) if is_single_version => session.print_item(&shape::VERSION, version),
        _ => {
            session.localise(&shape::VERSION, &mut rows);
            session.print_rows(&shape::VERSION, &rows)
        }
    }
}

fn format_change(change: &HistoricalChange) -> String {
    let [before, after] = [&change.before, &change.after].map(|text| text.as_deref().unwrap_or("-"));
    format!("{} {before} → {after}", change.name)
}
