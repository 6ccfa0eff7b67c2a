//! `strowger audit --export` and `--verify`.

use std::fs::File;
use std::io::{self, BufReader, Write};
use std::path::Path;

use serde_json::json;
use strowger_api::{AuditRecord, ops};

use crate::cli::Session;
use crate::error::{Exit, Failure};
use crate::limits;
use crate::render::Output;

const BROKEN: &str = "SW0758";

fn for_each_record(
    session: &Session,
    mut visit: impl FnMut(AuditRecord) -> Result<(), Failure>,
) -> Result<(), Failure> {
    let mut after = None;
    loop {
        let query = [("limit", Some(limits::RECORDS_PAGE.to_string())), ("after", after)];
        let page = session.client.call(ops::audit_export().params(&query))?;
        let Some(last) = page.last() else { return Ok(()) };
        after = Some(last.cursor.clone());
        page.into_iter().try_for_each(&mut visit)?;
    }
}

pub(super) fn export(session: &Session) -> Result<Exit, Failure> {
    let mut out = io::stdout().lock();
    for_each_record(session, |record| {
        writeln!(out, "{}", json!(record)).map_err(|error| Failure::write(Path::new("stdout"), error))
    })?;
    Ok(Exit::Done)
}

#[derive(Default)]
struct Chain {
    head: Option<String>,
    verified: u64,
    without_details: u64,
    unchained: u64,
}

impl Chain {
    /// Retention deletes the oldest entries, so the first one's predecessor is not checked.
    fn append(&mut self, record: AuditRecord) -> Result<(), Failure> {
        if record.hash.is_none() && self.head.is_none() {
            self.unchained += 1;
            return Ok(());
        }
        let problem = match &self.head {
            _ if !record.is_intact() => "was changed or inserted",
            // Retention would have deleted the entries without a hash first.
            None if self.unchained > 0 && record.previous.as_deref() != Some("") => {
                "follows entries that lost their hash"
            }
            Some(_) if record.previous != self.head => "does not follow its predecessor, which was changed or removed",
            _ => {
                self.verified += 1;
                self.without_details += u64::from(record.salt.is_none());
                self.head = record.hash;
                return Ok(());
            }
        };
        Err(broken(&format!("audit entry {} {problem}", record.cursor.escape_debug())))
    }
}

fn broken(what: &str) -> Failure {
    Failure::refused(BROKEN, what, "compare the log with an earlier export or backup")
}

pub(super) fn verify(session: &Session, file: Option<&Path>, mut anchor: Option<&str>) -> Result<Exit, Failure> {
    let mut chain = Chain::default();
    let mut append = |record: AuditRecord| {
        anchor.take_if(|hash| record.hash.as_deref() == Some(*hash));
        chain.append(record)
    };
    match file {
        None => for_each_record(session, append)?,
        Some(path) => {
            let unreadable = |reason: String| {
                Failure::usage(
                    format!("cannot read {}: {reason}", path.display()),
                    "give a file from `strowger audit --export`",
                )
            };
            let reader = BufReader::new(File::open(path).map_err(|error| unreadable(error.to_string()))?);
            for record in serde_json::Deserializer::from_reader(reader).into_iter() {
                append(record.map_err(|error| unreadable(error.to_string()))?)?;
            }
        }
    }
    if let Some(hash) = anchor {
        return Err(broken(&format!("no audit entry has the hash {hash}")));
    }
    let Chain { head, verified, without_details, unchained } = chain;
    let head =
        head.ok_or_else(|| broken("no audit entry has a hash; the chain starts once feature level 4 is active"))?;
    match session.output {
        Output::Json => println!(
            "{}",
            json!({"verified": verified, "without_details": without_details, "unchained": unchained, "hash": head})
        ),
        Output::Table | Output::Csv => println!(
            "{verified} entries verified, {without_details} of them with erased details; {unchained} older ones have no hash\nlatest hash: {head}"
        ),
    }
    Ok(Exit::Done)
}
