//! Reads shift tables, and turns their rows into a schedule without overlaps.

use jiff::SignedDuration;
use jiff::civil::{Date, DateTime};
use jiff::tz::TimeZone;
use strowger_formats::table::cell::excerpt;
use strowger_formats::table::date::{self, DateOrder};
use strowger_formats::table::{CellFormat, Error, Field, Row, Schema, Table, fold};

use crate::local_time::{self, time_of_day};
use crate::series::date_field;
use crate::{for_each_row, grid_cells, limits};

/// The activity name for time spent taking calls.
pub const WORK: &str = "work";
const OFF: &str = "off";
const WORK_WORDS: &str = "work working shift calls phone phones onqueue inbound ready arbeit telefon 上班 工作 接听";
const OFF_WORDS: &str = "off dayoff leave vacation holiday sick frei urlaub krank 休 休息 休假 请假";
/// The field assigned to columns whose heading is a date, in a roster with one row per agent.
const GRID: &str = "shift_on";
const DAY: SignedDuration = SignedDuration::from_hours(24);

/// A part of an agent's shift with one activity, in local time. A day off has no length.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Shift {
    /// The source line.
    pub line: u64,
    /// The agent, as written.
    pub agent: String,
    pub start: DateTime,
    /// The exclusive end.
    pub end: DateTime,
    /// `None` for taking calls.
    pub activity: Option<String>,
    /// The day on which the whole shift starts.
    pub day: Date,
}

impl Shift {
    /// Validates one entry.
    pub fn new(
        line: u64,
        agent: &str,
        (start, end): (DateTime, DateTime),
        activity: Option<&str>,
    ) -> Result<Self, Error> {
        let activity = activity.filter(|name| !is_one_of(name, WORK_WORDS));
        if activity
            .is_some_and(|name| name.chars().count() > limits::ACTIVITY_CHARS_MAX || name.contains(char::is_control))
        {
            return Err(Error::new(
                "invalid activity",
                format!("use one line of at most {} characters", limits::ACTIVITY_CHARS_MAX),
            ));
        }
        if end < start || end.duration_since(start) > DAY || end == start && activity != Some(OFF) {
            return Err(Error::new(
                format!("invalid shift from {start} to {end}"),
                "it must end after its start, and within 24 hours",
            ));
        }
        Ok(Self { line, agent: agent.to_owned(), start, end, activity: activity.map(str::to_owned), day: start.date() })
    }
}

/// The columns `agent,date,start,end,activity`. Ranges such as `09:00-17:00` go into `shift`, or under date headings.
pub fn schema() -> Schema {
    Schema {
        adjust: Some(|headings, fields| {
            for (heading, field) in headings.iter().zip(fields) {
                if is_date(heading) {
                    *field = Some(GRID.to_owned());
                }
            }
        }),
        ..Schema::new([
            Field::new("agent", "agentid agentname employee name id extension mitarbeiter 坐席 工号 姓名"),
            date_field(),
            Field::new("start", "starttime shiftstart from begin beginn von 开始 开始时间 上班时间")
                .with_format(CellFormat::Date),
            Field::new("end", "endtime shiftend to until finish ende bis 结束 结束时间 下班时间")
                .with_format(CellFormat::Date),
            Field::new("shift", "hours time schicht 班次 时间"),
            Field::new("activity", "tätigkeit aktivität 活动"),
            Field { has_date_headings: true, ..Field::new(GRID, "").repeated() },
        ])
    }
}

/// Reads and [`arrange`]s a table of [`schema`]. Times with a UTC offset are converted to `zone`.
pub fn read(table: &Table, zone: Option<&TimeZone>) -> Result<Vec<Shift>, Error> {
    table.require(&["agent"])?;
    if !table.has(GRID) && !table.has("shift") {
        table.require(&["start"])?;
        table.require(&["end"])?;
    }
    let mut shifts = Vec::new();
    for_each_row(table, |row| {
        read_row(table, row, zone, &mut shifts)?;
        check_count(shifts.len())
    })?;
    arrange(shifts)
}

fn read_row(table: &Table, row: &Row, zone: Option<&TimeZone>, shifts: &mut Vec<Shift>) -> Result<(), Error> {
    let value = |field: &str| table.value(row, field);
    let agent = value("agent").ok_or_else(|| Error::new("the agent is missing", "give an agent on every line"))?;
    let mut add = |date: Option<&str>, times: Vec<(&str, &str)>| -> Result<(), Error> {
        if times.is_empty() {
            let day = local_time::parse(date.unwrap_or_default(), None)?;
            shifts.push(Shift::new(row.line, agent, (day, day), Some(OFF))?);
        }
        for (from, to) in times {
            let start = local_time::parse_on(date, from, zone)?;
            let mut end = local_time::parse_on(Some(&start.date().to_string()), to, zone)?;
            if end < start && time_of_day(to).is_some() {
                end = end.saturating_add(DAY);
            }
            shifts.push(Shift::new(row.line, agent, (start, end), value("activity"))?);
        }
        Ok(())
    };
    if table.has(GRID) {
        return grid_cells(table, row, GRID).try_for_each(|(date, text)| add(Some(date), ranges(text)?));
    }
    let times = match (value("start"), value("end"), value("shift")) {
        (Some(start), ..) if is_one_of(start, OFF_WORDS) => Vec::new(),
        (Some(start), Some(end), _) => vec![(start, end)],
        (None, None, Some(text)) => ranges(text)?,
        (None, None, None) if value("activity").is_some_and(|name| !is_one_of(name, WORK_WORDS)) => Vec::new(),
        _ => {
            return Err(Error::new("the start or end is missing", "give both, or write off for a day off"));
        }
    };
    add(value("date"), times)
}

/// The ranges in `09:00-12:00, 13:00-17:00`; none for a day off.
fn ranges(text: &str) -> Result<Vec<(&str, &str)>, Error> {
    if is_one_of(text, OFF_WORDS) {
        return Ok(Vec::new());
    }
    let ranges = text.split([',', ';', '，', '/', '\n']).map(|range| range.split_once(['-', '–', '~']));
    let ranges: Option<Vec<_>> = ranges.collect();
    ranges
        .ok_or_else(|| Error::new(format!("invalid shift \"{}\"", excerpt(text)), "write it like 09:00-17:00, or off"))
}

fn is_date(heading: &str) -> bool {
    [DateOrder::DayFirst, DateOrder::MonthFirst].into_iter().any(|order| date::parse(heading, order).is_some())
}

/// Whether `text` is in the space-separated `words`. Also true for a lone dash.
fn is_one_of(text: &str, words: &str) -> bool {
    let text = fold(text);
    text.is_empty() || words.split(' ').any(|word| word == text)
}

fn check_count(count: usize) -> Result<(), Error> {
    if count > limits::SHIFTS_MAX {
        return Err(Error::new(
            format!("more than {} shift entries", limits::SHIFTS_MAX),
            "split the table by week or team",
        ));
    }
    Ok(())
}

/// Sorts entries by agent and start, subtracts breaks and other activities from working time, and assigns contiguous
/// entries to the day on which their shift starts.
///
/// # Errors
/// There are no entries or too many, or an agent's entries conflict.
pub fn arrange(mut shifts: Vec<Shift>) -> Result<Vec<Shift>, Error> {
    if shifts.is_empty() {
        return Err(Error::new("there are no shifts", "add rows with agent, date, start and end"));
    }
    check_count(shifts.len())?;
    shifts.sort_by(|a, b| (&a.agent, a.start).cmp(&(&b.agent, b.start)));
    let mut arranged = Vec::new();
    for agent_shifts in shifts.chunk_by(|a, b| a.agent == b.agent) {
        let timed = agent_shifts.iter().filter(|shift| shift.start < shift.end);
        let (work, breaks): (Vec<&Shift>, Vec<&Shift>) = timed.partition(|shift| shift.activity.is_none());
        for pair in work.windows(2).chain(breaks.windows(2)) {
            if pair[1].start < pair[0].end {
                let what = format!("this entry of {} overlaps line {}", excerpt(&pair[0].agent), pair[0].line);
                return Err(Error::new(what, "correct or remove one of them").at(pair[1].line));
            }
        }
        let mut parts: Vec<Shift> = agent_shifts.iter().filter(|shift| shift.activity.is_some()).cloned().collect();
        for shift in &work {
            let mut rest = Shift::clone(shift);
            let later = &breaks[breaks.partition_point(|pause| pause.end <= shift.start)..];
            for pause in later.iter().take_while(|pause| pause.start < shift.end) {
                if rest.start < pause.start {
                    parts.push(Shift { end: pause.start, ..rest.clone() });
                }
                rest.start = pause.end;
            }
            if rest.start < rest.end {
                parts.push(rest);
            }
        }
        parts.sort_by_key(|part| (part.start, part.end));
        assign_days(&mut parts);
        check_days(&parts)?;
        arranged.append(&mut parts);
    }
    Ok(arranged)
}

/// Agent names match regardless of case and spacing.
pub fn alias_key(name: &str) -> String {
    name.replace(char::is_whitespace, "").to_lowercase()
}

fn assign_days(parts: &mut [Shift]) {
    let (mut start, mut end) = (DateTime::MIN, DateTime::MIN);
    for part in parts.iter_mut().filter(|part| part.start < part.end) {
        if part.start != end || part.end.duration_since(start) > DAY {
            start = part.start;
        }
        (part.day, end) = (start.date(), part.end);
    }
}

/// Rejects work on a day off, and a night shift's break after midnight that was entered under the previous day's date.
fn check_days(parts: &[Shift]) -> Result<(), Error> {
    for (index, part) in parts.iter().enumerate().filter(|(_, part)| part.activity.is_some()) {
        let later = parts[index + 1..].iter().take_while(|other| other.day <= part.day);
        let mut work = later.filter(|other| other.day == part.day && other.activity.is_none());
        let next = if part.start == part.end {
            work.next().map(|other| (other.line, "remove the day off or the shift"))
        } else {
            let night = work.find(|other| other.end > part.start.saturating_add(DAY));
            night.map(|other| (other.line, "use the next day's date for an activity after midnight"))
        };
        if let Some((line, next)) = next {
            return Err(Error::new(format!("this entry conflicts with the shift on line {line}"), next).at(part.line));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use strowger_formats::table::Options;

    use super::*;

    #[test]
    fn roster_headings_follow_the_date_order_rules() {
        let month_first = Some(DateOrder::MonthFirst);
        for (header, date_order, expected) in [
            ("agent;3/4/2025;4/4/2025", None, "2025-04-03"),
            ("agent;3/4/2025;3/13/2025", None, "2025-03-04"),
            ("agent;3/4/2025;4/4/2025", month_first, "2025-03-04"),
            ("agent,Do 3.4.2025,Fr 4.4.2025", None, "2025-04-03"),
            ("agent,3/4/2025,4/4/2025", None, "\"3/4/2025\" is ambiguous"),
            ("agent;3/4/2025;13/4/2025", month_first, "does not match"),
        ] {
            let mut options = Options { date_order, ..Options::default() };
            options.locale.country = "49".to_owned();
            let file = format!("{header}\n{}", ["a1", "09:00-17:00", ""].join(&header[5..6]));
            let result = Table::open(&file.as_bytes().into(), &schema(), &options)
                .and_then(|table| read(&table, None))
                .map_or_else(|error| error.what, |shifts| shifts[0].day.to_string());
            assert!(result.contains(expected), "{header}: {result}");
        }
    }
}
