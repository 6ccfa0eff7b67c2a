//! `strowger task …` and `strowger optout …`: the calls that agents have to make, what was done for them, and the
//! numbers that nobody may dial for campaigns.

use std::path::{Path, PathBuf};

use clap::Subcommand;
use jiff::tz::TimeZone;
use serde_json::{Value, json};
use strowger_api::{
    Action, CustomerReject, OptOutWish, Task, TaskLine, TaskPage, TaskUpload, TaskWish, TasksTaken,
    usual_column, values_in,
};

use super::customer::with_query;
use super::listing::{Paged, paged, tell_of_cut};
use super::{Session, rejected};
use crate::client::{Verb, segment};
use crate::error::{Exit, Failure};
use crate::limits;
use crate::render::{self, Output, shape};
use crate::sheet::{Column, Kind as Form, Layout, Sheet};
use crate::table::Table;
use crate::text;

/// Verbs of tasks.
#[derive(Debug, Subcommand)]
pub enum TaskVerb {
    /// List tasks, newest first
    List(Selection),
    /// Dial an agent's next task: ring the agent, then call the customer
    Next {
        /// Agent ID
        agent: String,
        /// Only from this campaign
        #[arg(long, value_name = "NAME")]
        campaign: Option<String>,
    },
    /// Show a task with its call attempts and recordings
    Show {
        /// Task ID
        id: String,
    },
    /// Add a task to a campaign's call list
    Add(AddArgs),
    /// Cancel a task, keeping its history
    #[command(visible_alias = "cancel")]
    Drop {
        /// Task ID
        id: String,
        /// Reason
        #[arg(long, value_name = "TEXT")]
        why: Option<String>,
    },
    /// Import a call list: plain phone numbers, or the columns `number` or `customer` and optionally `due`, `agent`
    /// and `why`. Rejected rows are skipped and cause exit code 1
    Import {
        /// Campaign name
        campaign: String,
        /// Excel workbook (.xlsx) or CSV file
        file: PathBuf,
        /// CSV encoding, such as gb18030; auto-detected by default
        #[arg(long, value_name = "NAME")]
        encoding: Option<String>,
    },
    /// Export call attempts with number, agent, time and consent to .xlsx or .csv. With --number or --customer,
    /// also lists recordings, as evidence for a complaint
    Export {
        /// Output file; overwritten if it exists
        file: PathBuf,
        /// The tasks.
        #[command(flatten)]
        wanted: Selection,
    },
}

/// Selects tasks.
#[derive(Clone, Debug, clap::Args)]
pub struct Selection {
    /// Filter by campaign
    #[arg(required_unless_present_any = ["customer", "number"])]
    pub campaign: Option<String>,
    /// Filter by state: due, dialling, again, done or never
    #[arg(long, value_name = "STATE", value_parser = ["due", "dialling", "again", "done", "never"])]
    pub state: Option<String>,
    /// Filter by customer
    #[arg(long, value_name = "ID")]
    pub customer: Option<String>,
    /// Filter by phone number
    #[arg(long, value_name = "NUMBER")]
    pub number: Option<String>,
    /// Maximum rows (default 100; unlimited for exports)
    #[arg(long, value_name = "N")]
    pub limit: Option<usize>,
}

/// A task to be made.
#[derive(Debug, clap::Args)]
pub struct AddArgs {
    /// Campaign name
    pub campaign: String,
    /// Customer to call
    #[arg(long, value_name = "ID", required_unless_present = "number")]
    pub customer: Option<String>,
    /// Number to call; defaults to the customer's primary number
    #[arg(long, value_name = "NUMBER")]
    pub number: Option<String>,
    /// Earliest call time, such as "2026-11-22 09:00"
    #[arg(long, value_name = "TIME")]
    pub due: Option<String>,
    /// Agent who promised the call
    #[arg(long, value_name = "ID")]
    pub agent: Option<String>,
    /// Reason for the call, shown to the agent
    #[arg(long, value_name = "TEXT")]
    pub why: Option<String>,
}

/// Verbs of numbers that nobody may dial for campaigns.
#[derive(Debug, Subcommand)]
pub enum OptOutVerb {
    /// List numbers on the DNC list
    List {
        /// Filter by phone number
        #[arg(long, value_name = "NUMBER")]
        number: Option<String>,
        /// Start after this number
        #[arg(long, value_name = "NUMBER")]
        after: Option<String>,
        /// Maximum rows (default 100)
        #[arg(long, value_name = "N")]
        limit: Option<usize>,
    },
    /// Add numbers to the DNC list, excluding them from campaigns
    Add {
        /// Phone numbers
        #[arg(required = true)]
        numbers: Vec<String>,
        /// Reason
        #[arg(long, value_name = "TEXT")]
        why: Option<String>,
    },
    /// Remove a number from the DNC list
    Remove {
        /// Phone number
        number: String,
    },
    /// Import DNC numbers from a file: one per row, or in a `number` column
    Import {
        /// Excel workbook (.xlsx) or CSV file
        file: PathBuf,
        /// Reason
        #[arg(long, value_name = "TEXT")]
        why: Option<String>,
    },
}

/// Runs a verb of tasks.
pub fn run(session: &Session, verb: TaskVerb) -> Result<Exit, Failure> {
    match verb {
        TaskVerb::List(wanted) => {
            let most = wanted.limit.unwrap_or(limits::RECORDS_USUAL);
            let mut tasks: Vec<Value> = Vec::new();
            let has_more = each(session, &wanted, most, |task| {
                let calls = task.attempts.len();
                let mut task = serde_json::to_value(task).unwrap_or(Value::Null);
                if session.output == Output::Table {
                    task["calls"] = calls.into();
                }
                tasks.push(task);
                Ok(())
            })?;
            session.localise(&shape::TASK, &mut tasks);
            let exit = session.print(&render::list(session.output, &shape::TASK, &tasks));
            if has_more {
                tell_of_cut(session.output, wanted.limit, "use --limit N for more");
            }
            exit
        }
        TaskVerb::Next { agent, campaign } => session.act(Action::TaskNext { agent, campaign }),
        TaskVerb::Show { id } => session.show("/v1/tasks", &id, &shape::TASK),
        TaskVerb::Add(asked) => {
            let wish = TaskWish {
                campaign: asked.campaign,
                customer: asked.customer,
                number: asked.number,
                due: asked.due,
                agent: asked.agent,
                why: asked.why,
            };
            let task = session.client.post("/v1/tasks", &wish)?;
            session.one(&shape::TASK, &task)
        }
        TaskVerb::Drop { id, why } => {
            let path = format!("/v1/tasks/{}", segment(&id));
            let path = with_query(&path, &[("why", why)]);
            session.client.send(Verb::Delete, &path, None::<&()>)?;
            session.print("done\n")
        }
        TaskVerb::Import {
            campaign,
            file,
            encoding,
        } => import(session, &campaign, &file, encoding.as_deref()),
        TaskVerb::Export { file, wanted } => export(session, &file, &wanted),
    }
}

/// Runs a verb of opt-outs.
pub fn opt_out(session: &Session, verb: OptOutVerb) -> Result<Exit, Failure> {
    match verb {
        OptOutVerb::List {
            number,
            after,
            limit,
        } => {
            let list = Paged {
                path: "/v1/optouts",
                query: &[("number", number)],
                cursor: "number",
                after,
                limit,
            };
            paged(session, list, &shape::OPT_OUT)
        }
        OptOutVerb::Add { numbers, why } => {
            session
                .client
                .post("/v1/optouts", &OptOutWish { numbers, why })?;
            session.print("done\n")
        }
        OptOutVerb::Remove { number } => {
            let path = format!("/v1/optouts/{}", segment(&number));
            session.client.send(Verb::Delete, &path, None::<&()>)?;
            session.print("done\n")
        }
        OptOutVerb::Import { file, why } => {
            let mut rows = Rows::open(&file, None)?;
            let mut count = 0;
            loop {
                let lines = rows.portion()?;
                if lines.is_empty() {
                    return session.print(&format!("{count} numbers\n"));
                }
                // A customer in such a file may have several.
                let numbers = lines.iter().filter_map(|line| line.number.as_deref());
                let numbers: Vec<String> = numbers.flat_map(values_in).collect();
                for part in numbers.chunks(limits::IMPORT_ROWS) {
                    let wish = OptOutWish {
                        numbers: part.to_vec(),
                        why: why.clone(),
                    };
                    session.client.post("/v1/optouts", &wish)?;
                    count += part.len();
                }
            }
        }
    }
}

/// Reads the selected tasks, a page at a time. True if there may be more.
fn each(
    session: &Session,
    wanted: &Selection,
    most: usize,
    mut take: impl FnMut(Task) -> Result<(), Failure>,
) -> Result<bool, Failure> {
    let (mut after, mut left) = (None, most);
    while left > 0 {
        let query = [
            ("campaign", wanted.campaign.clone()),
            ("state", wanted.state.clone()),
            ("customer", wanted.customer.clone()),
            ("number", wanted.number.clone()),
            ("after", after),
            ("limit", Some(left.min(limits::RECORDS_PAGE).to_string())),
        ];
        let page: TaskPage = session.client.get(&with_query("/v1/tasks", &query))?;
        left = left.saturating_sub(page.tasks.len());
        page.tasks.into_iter().try_for_each(&mut take)?;
        after = page.next;
        if after.is_none() {
            break;
        }
    }
    Ok(after.is_some())
}

/// A file of people who are to be called.
struct Rows {
    path: PathBuf,
    table: Table,
    /// The meaning of each column; a file without headings has numbers in the first one.
    columns: Vec<String>,
    /// The first row, if it was none of headings.
    first: Option<TaskLine>,
}

impl Rows {
    fn open(path: &Path, encoding: Option<&str>) -> Result<Self, Failure> {
        let mut table = Table::open(path, encoding).map_err(|why| unreadable(path, why))?;
        let row = table.next().map_err(|why| unreadable(path, why))?;
        let Some((line, row)) = row else {
            return Err(unreadable(path, "file is empty".to_owned()));
        };
        let row = row.map_err(|why| unreadable(path, why.to_owned()))?;
        let cells: Vec<String> = row.iter().map(cell).collect();
        let columns = cells.iter().map(|name| match name.to_lowercase().as_str() {
            "customer" => "customer".to_owned(),
            "due" | "agent" | "why" => name.to_lowercase(),
            _ => usual_column(name),
        });
        let columns: Vec<String> = columns.collect();
        let names = ["number", "customer", "id"];
        if columns.iter().any(|one| names.contains(&one.as_str())) {
            let path = path.to_owned();
            return Ok(Self {
                path,
                table,
                columns,
                first: None,
            });
        }
        let columns = vec!["number".to_owned()];
        Ok(Self {
            first: Some(read(line, &columns, &cells)),
            path: path.to_owned(),
            table,
            columns,
        })
    }

    /// The next rows; none at the end.
    fn portion(&mut self) -> Result<Vec<TaskLine>, Failure> {
        let mut lines: Vec<TaskLine> = self.first.take().into_iter().collect();
        while lines.len() < limits::IMPORT_ROWS {
            let row = self.table.next();
            let row = row.map_err(|why| unreadable(&self.path, why))?;
            let Some((line, row)) = row else { break };
            // A row that cannot be read has no number, and is refused as such.
            let cells: Vec<String> = row
                .map(|row| row.iter().map(cell).collect())
                .unwrap_or_default();
            lines.push(read(line, &self.columns, &cells));
        }
        Ok(lines)
    }
}

fn cell(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes)
        .trim_start_matches('\u{feff}')
        .trim()
        .to_owned()
}

fn read(line: u64, columns: &[String], cells: &[String]) -> TaskLine {
    let mut read = TaskLine {
        line,
        ..TaskLine::default()
    };
    for (column, text) in columns
        .iter()
        .zip(cells)
        .filter(|(_, text)| !text.is_empty())
    {
        let field = match column.as_str() {
            "number" => &mut read.number,
            "customer" | "id" => &mut read.customer,
            "due" => &mut read.due,
            "agent" => &mut read.agent,
            "why" => &mut read.why,
            _ => continue,
        };
        field.get_or_insert_with(|| text.clone());
    }
    read
}

fn unreadable(path: &Path, why: String) -> Failure {
    Failure::CustomerFile {
        what: format!("cannot read the file: {why}"),
        place: path.display().to_string(),
    }
}

/// Puts the people of a file on the list of a campaign. A file that is sent again makes no second tasks.
fn import(
    session: &Session,
    campaign: &str,
    file: &Path,
    encoding: Option<&str>,
) -> Result<Exit, Failure> {
    let mut rows = Rows::open(file, encoding)?;
    let path = format!("/v1/campaigns/{}/import", segment(campaign));
    let mut all = TasksTaken::default();
    loop {
        let mut lines = rows.portion()?;
        if lines.is_empty() {
            break;
        }
        for line in &mut lines {
            // The first number of a customer is the main one.
            let numbers = line.number.take().map(|text| values_in(&text));
            line.number = numbers.and_then(|numbers| numbers.into_iter().next());
        }
        let taken = session.client.post(&path, &TaskUpload { rows: lines })?;
        let taken: TasksTaken = serde_json::from_value(taken).unwrap_or_default();
        (all.made, all.known) = (all.made + taken.made, all.known + taken.known);
        all.rejects.extend(taken.rejects);
    }
    let refused = !all.rejects.is_empty();
    let written = refused.then(|| rejected::write(session, (file, encoding), &all.rejects));
    if session.output == Output::Table {
        for CustomerReject { line, reason } in &all.rejects {
            eprintln!("line {line}: {}", text::clean(reason));
        }
        let (made, known, count) = (all.made, all.known, all.rejects.len());
        let what = format!("{made} new tasks, {known} duplicates, {count} rejected\n");
        session.print(&what)?;
    } else {
        let all = serde_json::to_value(all).unwrap_or(Value::Null);
        session.one(&shape::TASKS_TAKEN, &all)?;
    }
    if let Some(report) = written {
        eprintln!("rejected lines saved to {}", report?.display());
    }
    // Scripts are to notice it.
    Ok(if refused { Exit::Refused } else { Exit::Done })
}

/// The columns of an export: heading, width, field and form.
const COLUMNS: [(&str, u8, &str, Form); 15] = [
    ("Called", 19, "at", Form::Time),
    ("Number", 18, "number", Form::Text),
    ("Result", 14, "disposition", Form::Text),
    ("Outcome", 20, "outcome", Form::Text),
    ("Agent", 14, "agent", Form::Text),
    ("Campaign", 18, "campaign", Form::Text),
    ("Customer", 14, "customer", Form::Text),
    ("Consent", 30, "consent", Form::Text),
    ("Reason", 30, "why", Form::Text),
    ("On the list since", 19, "made_at", Form::Time),
    ("By", 14, "made_by", Form::Text),
    ("State", 10, "state", Form::Text),
    ("Call", 20, "call", Form::Text),
    ("Recording", 20, "recording", Form::Text),
    ("Task", 20, "task", Form::Text),
];

/// Writes a row for each call, and one for each task without a call.
fn export(session: &Session, file: &Path, wanted: &Selection) -> Result<Exit, Failure> {
    let zone: TimeZone = session.zone();
    let columns = COLUMNS
        .into_iter()
        .map(|(heading, width, field, kind)| Column {
            heading: heading.to_owned(),
            width,
            field: field.to_owned(),
            kind,
        });
    let layout = Layout {
        name: "Calls".to_owned(),
        columns: columns.collect(),
    };
    let mut sheet = Sheet::of(file, None, &zone, layout)?;
    let is_proof = wanted.number.is_some() || wanted.customer.is_some();
    let mut count = 0u64;
    each(
        session,
        wanted,
        wanted.limit.unwrap_or(usize::MAX),
        |task| {
            let task: Task = if is_proof {
                session
                    .client
                    .get(&format!("/v1/tasks/{}", segment(&task.id)))?
            } else {
                task
            };
            for row in calls(&task) {
                count += 1;
                sheet.add(&row)?;
            }
            Ok(())
        },
    )?;
    sheet.finish()?;
    let name = file.display().to_string();
    if session.output == Output::Table {
        return session.print(&format!(
            "exported {count} rows to {}\n",
            text::clean(&name)
        ));
    }
    let zone = zone.iana_name().unwrap_or("UTC");
    let done = json!({ "file": name, "records": count, "timezone": zone });
    session.one(&shape::EXPORTED, &done)
}

/// The rows of a task.
fn calls(task: &Task) -> Vec<Value> {
    let own = json!({
        "task": task.id, "campaign": task.campaign, "customer": task.customer, "state": task.state,
        "number": task.number, "consent": task.consent, "why": task.why, "made_at": task.made_at,
        "made_by": task.made_by,
    });
    let attempts = task.attempts.iter().map(|attempt| {
        let mut row = own.clone();
        let attempt = serde_json::to_value(attempt).unwrap_or(Value::Null);
        for (name, value) in attempt.as_object().into_iter().flatten() {
            row[name.as_str()] = value.clone();
        }
        row
    });
    let rows: Vec<Value> = attempts.collect();
    if rows.is_empty() { vec![own] } else { rows }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rows(text: &str) -> Vec<TaskLine> {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let path = folder.path().join("people.csv");
        std::fs::write(&path, text).expect("written");
        let mut rows = Rows::open(&path, None).expect("readable");
        rows.portion().expect("readable")
    }

    #[test]
    fn people_come_from_tables_and_from_plain_numbers() {
        let line = |line, number: Option<&str>, customer: Option<&str>| TaskLine {
            line,
            number: number.map(str::to_owned),
            customer: customer.map(str::to_owned),
            ..TaskLine::default()
        };
        let plain = rows("030 1234567\n030 1234568\n");
        let wanted = [
            line(1, Some("030 1234567"), None),
            line(2, Some("030 1234568"), None),
        ];
        assert_eq!(plain, wanted);
        let table = rows("Customer;Phone;Why\nK1;;two years\n;030 1234567;\n");
        let first = TaskLine {
            why: Some("two years".to_owned()),
            ..line(2, None, Some("K1"))
        };
        assert_eq!(table, [first, line(3, Some("030 1234567"), None)]);
    }

    #[test]
    fn each_call_of_a_task_is_a_row() {
        let mut task = Task {
            id: "task_1".to_owned(),
            number: "+4930123456".to_owned(),
            consent: "box 3".to_owned(),
            ..Task::default()
        };
        assert_eq!(calls(&task).len(), 1, "nobody has called yet");
        let attempt = |call: &str| strowger_api::TaskAttempt {
            call: call.to_owned(),
            ..Default::default()
        };
        task.attempts = vec![attempt("call_1"), attempt("call_2")];
        let rows = calls(&task);
        let told = rows
            .iter()
            .map(|row| (row["call"].as_str(), row["consent"].as_str()));
        let wanted = [
            (Some("call_1"), Some("box 3")),
            (Some("call_2"), Some("box 3")),
        ];
        assert_eq!(told.collect::<Vec<_>>(), wanted);
    }
}
