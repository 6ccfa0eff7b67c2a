//! `strowger customer data`, `erase` and `erasures`: GDPR access and erasure requests.

use std::path::Path;

use serde_json::Value;
use strowger_api::{ErasedTable, Erasure, ErasureRequest, ops};

use crate::cli::confirm::{describe_customers, is_interactive, prompt_yes_no};
use crate::cli::listing::warn_truncated;
use crate::cli::{Session, recording};
use crate::error::{Exit, Failure};
use crate::limits;
use crate::render::{self, Output, shape};
use crate::text::sanitise;

/// The data subject.
#[derive(Clone, Debug, clap::Args)]
pub struct PersonArgs {
    /// Customer ID
    #[arg(required_unless_present = "number", conflicts_with_all = ["number", "unlinked", "client"])]
    id: Option<String>,
    /// Phone number or e-mail address of a person without a customer record
    #[arg(long, visible_alias = "email", value_name = "N")]
    number: Option<String>,
    /// Only the rows of this number or address that are linked to no customer, even if a customer has it
    #[arg(long, requires = "number")]
    unlinked: bool,
    /// Only this client's unlinked rows
    #[arg(long, requires = "unlinked", value_name = "NAME")]
    client: Option<String>,
}

impl PersonArgs {
    fn query(self) -> [(&'static str, Option<String>); 4] {
        [
            ("customer", self.id),
            ("number", self.number),
            ("unlinked", self.unlinked.then(|| "true".to_owned())),
            ("client", self.client),
        ]
    }
}

/// Exports all of a person's data to a file.
pub fn export_data(session: &Session, person: PersonArgs, file: &Path) -> Result<Exit, Failure> {
    let query = person.query();
    recording::download_audio(session, ops::customer_data().params(&query).target(), file)
}

/// Erases a person and prints the erasure status. Unless forced, it first shows the person and asks for confirmation.
pub fn erase(session: &Session, person: PersonArgs, sure: bool) -> Result<Exit, Failure> {
    if !sure {
        if !is_interactive() {
            return Err(Failure::usage(
                "erasure is irreversible and cannot be confirmed without a terminal",
                "verify the person with `strowger customer show`, then add --yes",
            ));
        }
        let people = match &person.number {
            Some(address) if person.unlinked => {
                let clients = person.client.as_deref().unwrap_or("all clients");
                format!("{}: unlinked rows of {}", sanitise(address), sanitise(clients))
            }
            Some(address) if address.contains('@') => sanitise(address).to_string(),
            _ => describe_customers(session, person.id.as_deref(), person.number.as_deref())?,
        };
        let question = format!("{people}\nPermanently erase this person? This cannot be undone.");
        if !prompt_yes_no(&question)? {
            session.print("nothing was erased\n")?;
            return Ok(Exit::Refused);
        }
    }
    if person.client.is_some() {
        // A node of the previous release would ignore `client` and erase across all clients. It has no preview
        // endpoint, so this request fails first.
        let client = session.client.clone().with_read_timeout(limits::FULL_SCAN_TIMEOUT);
        client.call(ops::customer_erasure_preview().params(&person.clone().query()))?;
    }
    let wish = ErasureRequest {
        customer: person.id,
        number: person.number,
        unlinked: person.unlinked.then_some(true),
        client: person.client,
        sure,
    };
    let begun = session.client.send(ops::customer_erase().json(), &wish)?;
    show(session, vec![begun])
}

pub fn preview(session: &Session, person: PersonArgs) -> Result<Exit, Failure> {
    let query = person.query();
    let client = session.client.clone().with_read_timeout(limits::FULL_SCAN_TIMEOUT);
    let request = ops::customer_erasure_preview().params(&query);
    if session.output != Output::Table {
        let preview: Value = client.call(request.json())?;
        return match preview["tables"].as_array() {
            Some(tables) if session.output == Output::Csv => {
                session.print(&render::list(Output::Csv, &shape::ERASED_TABLE, tables))
            }
            _ => session.one(&shape::ERASED_TABLE, &preview),
        };
    }
    let preview = client.call(request)?;
    let mut lines = vec!["dry run: nothing was erased".to_owned()];
    lines.extend(preview.tables.iter().map(|table| row_counts(table, "would be ")));
    lines.extend(preview.retained.iter().map(|(table, rows)| format!("    {table}: {rows} would be retained")));
    if lines.len() == 1 {
        lines.push("  no data found".to_owned());
    }
    lines.extend(preview.open.iter().map(|what| format!("  open item: {what}")));
    lines.extend(preview.elsewhere.iter().map(|what| format!("  manual action required: {what}")));
    session.print(&clean_lines(&lines.join("\n")))
}

fn row_counts(table: &ErasedTable, tense: &str) -> String {
    let counts = [(table.deleted, "deleted"), (table.redacted, "redacted")].into_iter().filter(|(rows, _)| *rows > 0);
    let counts: Vec<String> = counts.map(|(rows, what)| format!("{rows} {tense}{what}")).collect();
    format!("    {}: {}", table.table, counts.join(", "))
}

pub fn erasures(session: &Session) -> Result<Exit, Failure> {
    let rows = session.client.call(ops::customer_erasures().json_items())?;
    if rows.len() >= limits::RECORDS_USUAL {
        let next = "older, fully confirmed erasures are not listed";
        warn_truncated(session.output, None, next);
    }
    if session.output == Output::Table {
        return show(session, rows);
    }
    session.rows(&shape::ERASURE, &rows)
}

fn show(session: &Session, mut all: Vec<Value>) -> Result<Exit, Failure> {
    if session.output != Output::Table {
        return match all.first() {
            Some(one) => session.one(&shape::ERASURE, one),
            None => Ok(Exit::Done),
        };
    }
    session.localise(&shape::ERASURE, &mut all);
    let all = all.into_iter().map(serde_json::from_value::<Erasure>);
    let told: Vec<String> = all.filter_map(|one| Some(words(&one.ok()?))).collect();
    match told.is_empty() {
        true => session.print("no erasures\n"),
        false => session.print(&clean_lines(&told.join("\n"))),
    }
}

/// Sanitises terminal control characters, because backup directory names are arbitrary.
fn clean_lines(text: &str) -> String {
    text.lines().map(|line| format!("{}\n", sanitise(line))).collect()
}

/// Describes an erasure, with one line per status item or required action.
fn words(one: &Erasure) -> String {
    let mut lines = vec![format!("{}, requested {} by {}", one.id, one.asked_at, one.by)];
    let gone = one.gone_at.as_deref().unwrap_or_default();
    lines.push(match one.state.as_str() {
        "waits" => "  database: pending until the person's call ends".to_owned(),
        "goes_on" => "  database: in progress; see `strowger customer erasures`".to_owned(),
        _ => format!(
            "  database: erased {gone}; {} recordings and {} voicemail messages deleted, {} CDRs anonymised",
            one.recordings, one.messages, one.calls
        ),
    });
    lines.extend(one.tables.iter().map(|table| row_counts(table, "")));
    lines.extend(one.original_id.iter().map(|id| format!("  reapplied after a restore; originally {id}")));
    match &one.confirmed_at {
        Some(at) => lines.push(format!("  logs and disks: purged on all nodes {at}")),
        None => lines.push(format!("  logs and disks: {}", disks(one))),
    }
    for name in &one.archive_objects {
        lines.push(format!("  archive: {name} is not deleted yet"));
    }
    if !one.held.is_empty() {
        let held = one.held.join(", ");
        lines.push(format!("  retained under legal hold: {held}"));
    }
    for backup in &one.backups {
        let end = match &backup.gone_at {
            Some(at) => format!("expires around {at}"),
            None => "manual backup, delete it yourself".to_owned(),
        };
        let (node, place, taken) = (&backup.node, &backup.place, &backup.taken_at);
        lines.push(format!("  backup of {taken} on {node}, {place}: {end}"));
    }
    let elsewhere = one.elsewhere.iter().map(|what| format!("  manual action required: {what}"));
    lines.extend(elsewhere);
    lines.join("\n") + "\n"
}

/// Describes the purge progress across nodes.
fn disks(one: &Erasure) -> String {
    let clean = one.nodes.iter().filter(|node| node.clean).count();
    let mut text = format!("{clean} of {} nodes", one.nodes.len());
    let left = || one.nodes.iter().filter(|node| !node.clean);
    if left().any(|node| node.down_since_at.is_none()) {
        text.push_str("; remaining nodes within a day");
    }
    for node in left() {
        if let Some(since) = &node.down_since_at {
            let node = &node.node;
            text.push_str(&format!("; {node} has been down since {since} and will purge when it rejoins"));
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use strowger_api::{ErasureBackup, ErasureNode};

    use super::*;

    #[test]
    fn an_erasure_says_what_is_left_and_until_when() {
        let node = |name: &str, clean, down: Option<&str>| ErasureNode {
            node: name.into(),
            clean,
            down_since_at: down.map(Into::into),
        };
        let backup = |place: &str, gone_at: Option<&str>| ErasureBackup {
            node: "node_1".into(),
            place: place.to_owned(),
            taken_at: "monday".into(),
            gone_at: gone_at.map(Into::into),
        };
        let one = Erasure {
            id: "erasure_1".into(),
            state: "gone".to_owned(),
            gone_at: Some("noon".into()),
            calls: 3,
            held: vec!["rec_1".to_owned()],
            nodes: vec![node("node_1", true, None), node("node_3", false, Some("sunday"))],
            backups: vec![backup("/a", Some("friday")), backup("/b", None)],
            ..Erasure::default()
        };
        let text = words(&one);
        for wanted in [
            "erased noon",
            "3 CDRs anonymised",
            "1 of 2 nodes; node_3 has been down since sunday",
            "legal hold: rec_1",
            "/a: expires around friday",
            "/b: manual backup",
        ] {
            assert!(text.contains(wanted), "{wanted}: {text}");
        }
    }
}
