//! `strowger faq …`: the site's FAQ and its view counts.

use std::path::{Path, PathBuf};

use serde_json::{Value, json};
use strowger_api::{Faq, ops};

use crate::cli::Session;
use crate::cli::crm::export::print_summary;
use crate::error::{Exit, Failure};
use crate::limits;
use crate::render::shape;
use crate::sheet::{Column, Kind, Layout, Sheet};

/// Export columns: those that `[[faq]]` loads, plus the view count.
const COLUMNS: [(&str, u8, Kind); 4] = [
    ("question", 40, Kind::Lines),
    ("answer", 60, Kind::Lines),
    ("keywords", 30, Kind::Lines),
    ("opened", 10, Kind::Number),
];

/// FAQ subcommands.
#[derive(Debug, clap::Subcommand)]
pub enum FaqVerb {
    /// List FAQ entries with view counts, or search them by relevance
    List {
        /// Search terms
        words: Vec<String>,
    },
    /// Export the FAQ to a CSV file that `[[faq]]` can load
    Export {
        /// Output file; overwritten if it exists
        #[arg(value_name = "FILE.csv")]
        file: PathBuf,
    },
}

pub fn run(session: &Session, verb: FaqVerb, client: Option<String>) -> Result<Exit, Failure> {
    match verb {
        FaqVerb::List { words } => {
            let found = match words.is_empty() {
                true => all(session, client.as_ref())?,
                false => {
                    let query = [("q", Some(words.join(" "))), ("client", client)];
                    session.client.call(ops::faq_list().params(&query))?
                }
            };
            let rows: Vec<Value> = found.iter().map(|one| json!(one)).collect();
            session.rows(&shape::FAQ, &rows)
        }
        FaqVerb::Export { file } => export(session, file, client.as_ref()),
    }
}

/// Fetches all FAQ entries in site order.
fn all(session: &Session, client: Option<&String>) -> Result<Vec<Faq>, Failure> {
    let mut all: Vec<Faq> = Vec::new();
    loop {
        let query = [
            ("client", client.cloned()),
            ("skip", Some(all.len().to_string())),
            ("limit", Some(limits::RECORDS_PAGE.to_string())),
        ];
        let page = session.client.call(ops::faq_list().params(&query))?;
        // An older node ignores `skip` and would return the same page forever.
        let is_again = !all.is_empty() && page.first() == all.first();
        if page.is_empty() || is_again {
            return Ok(all);
        }
        all.extend(page);
    }
}

fn row(one: &Faq) -> Value {
    json!({
        "question": one.question,
        "answer": one.answer,
        "keywords": one.keywords.join(", "),
        "opened": one.opened,
    })
}

fn export(session: &Session, file: PathBuf, client: Option<&String>) -> Result<Exit, Failure> {
    check(&file)?;
    let mut all = all(session, client)?;
    // A file has one owner: loading a mixed one would share every client's entries.
    if all.windows(2).any(|pair| pair[0].client != pair[1].client) {
        all.retain(|entry| entry.client.is_none());
        eprintln!("exporting only the shared entries; use --client for a client's");
    }
    let zone = session.zone();
    let columns = COLUMNS.map(|(name, width, kind)| Column::new((name, width, name, kind)));
    let layout = Layout { name: "Questions".to_owned(), columns: columns.into() };
    let mut sheet = Sheet::with_layout(&file, None, &zone, layout)?;
    for one in &all {
        sheet.add(&row(one))?;
    }
    sheet.finish()?;
    let count = u64::try_from(all.len()).unwrap_or(u64::MAX);
    print_summary(session, &file, count, &zone)
}

/// Accepts only CSV, because the site cannot load a workbook.
fn check(file: &Path) -> Result<(), Failure> {
    let ending = file.extension().and_then(|ending| ending.to_str());
    if ending.is_some_and(|ending| ending.eq_ignore_ascii_case("csv")) {
        return Ok(());
    }
    Err(Failure::usage(
        format!("unsupported file type {}: the FAQ format is CSV", file.display()),
        "use a file name such as faq.csv",
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_workbook_is_refused_since_the_site_reads_none() {
        assert!(check(Path::new("faq.CSV")).is_ok());
        for wrong in ["faq.xlsx", "faq", "csv"] {
            assert!(check(Path::new(wrong)).is_err(), "{wrong}");
        }
    }
}
