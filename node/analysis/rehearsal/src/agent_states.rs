//! Reads recorded agent states: the periods in which each agent took calls.

use std::path::Path;

use jiff::civil::Date;
use jiff::tz::TimeZone;
use strowger_formats::table::{CellFormat, Error, Field, Options, Schema, Source, Table, fold};
use strowger_planning::asterisk::CallLog;

use crate::calls::Cells;
use crate::time::Clock;
use crate::{input, limits};

/// The agent name as written in the file, with a start and an end.
pub type WorkPeriod = (String, u64, u64);

/// Reads the work periods, adding any assumptions about the table to `notes`.
pub fn read(
    file: &Path,
    table_options: &Options,
    clock: &Clock,
    notes: &mut Vec<String>,
) -> Result<Vec<WorkPeriod>, Error> {
    let source = Source::open(file)?;
    match CallLog::read(&source, table_options, &clock.0)? {
        Some(log) => from_log(&log),
        None => from_table(&source, table_options, clock, notes),
    }
}

fn from_log(log: &CallLog) -> Result<Vec<WorkPeriod>, Error> {
    if log.presence.is_empty() {
        return Err(Error::new("the log has no agent events", "use a queue_log with members"));
    }
    let periods = log.presence.iter().map(|(member, from, to)| {
        // `PJSIP/1001` and `Local/1001@from-queue/n` are extension 1001.
        let name = member.split_once('/').and_then(|(_, rest)| rest.split(['@', '/']).next());
        let [from, to] = [from, to].map(|at| u64::try_from(at.as_millisecond()).unwrap_or(0));
        (name.unwrap_or(member.as_str()).to_owned(), from, to)
    });
    Ok(periods.collect())
}

fn from_table(
    source: &Source,
    table_options: &Options,
    local: &Clock,
    notes: &mut Vec<String>,
) -> Result<Vec<WorkPeriod>, Error> {
    let times =
        ["started_at", "ended_at", "start", "end"].map(|name| Field::new(name, "").with_format(CellFormat::Date));
    let schema = Schema::new([Field::new("agent", ""), Field::new("state", "")].into_iter().chain(times));
    let table = Table::open(source, &schema, table_options)?;
    notes.extend(input::table_notes(&table));
    // The reporting database writes UTC without an offset.
    let utc = Clock(TimeZone::UTC);
    let (clock, start, end) = match table.has("started_at") {
        true => (&utc, "started_at", "ended_at"),
        false => (local, "start", "end"),
    };
    for field in ["agent", "state", start, end] {
        table.require(&[field])?;
    }
    if table.row_count > limits::AGENT_STATES {
        return Err(Error::new(format!("more than {} rows", limits::AGENT_STATES), "use a shorter period"));
    }
    let mut periods = Vec::new();
    for row in table.rows() {
        let row = row?;
        let cells = Cells::new(&table, &row)?;
        // `Date::ZERO` is out of range, so a time without a date is rejected.
        let time = |field: &str| {
            clock
                .parse(cells.text(field), Date::ZERO)
                .ok_or_else(|| cells.invalid(field, "use a time such as 2027-03-01 09:00:15"))
        };
        let (from, to) = (time(start)?, time(end)?);
        match fold(cells.text("state")).as_str() {
            _ if to < from => return Err(cells.invalid(end, "a state cannot end before it starts")),
            "ready" | "offered" | "talking" | "held" | "wrapup" => {
                periods.push((cells.text("agent").to_owned(), from, to))
            }
            "paused" | "notready" | "nophone" | "signedout" => {}
            _ => {
                return Err(cells
                    .invalid("state", "use ready, offered, talking, held, wrap_up, paused, no_phone or signed_out"));
            }
        }
    }
    Ok(periods)
}
