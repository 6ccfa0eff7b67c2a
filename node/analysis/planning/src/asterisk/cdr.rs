//! Parses Asterisk CDRs: `Master.csv`, or an export of the `cdr` table. A queue call has one row for each member that
//! was rung.

use std::collections::BTreeMap;

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use strowger_formats::table::cell::excerpt;
use strowger_formats::table::date::{self, DateOrder};
use strowger_formats::table::{Error, Options, RawTable, Row, fold, number};

use super::{CallLog, CallResult, LoggedCall, SKIPPED_TITLES, check_size, seconds};

/// The columns of `cdr_csv`, which writes no header. The last is optional.
const MASTER: &str = "accountcode,src,dst,dcontext,clid,channel,dstchannel,lastapp,lastdata,start,answer,end,\
    duration,billsec,disposition,amaflags,uniqueid";
const REQUIRED: [&str; 6] = ["channel", "lastapp", "lastdata", "duration", "billsec", "disposition"];
const DISPOSITIONS: [&str; 6] = ["answered", "noanswer", "busy", "failed", "congestion", "cancel"];
/// Rows with the same channel that are more than this many seconds apart are separate calls, since channel names are
/// reused.
const ROW_GAP_S: i64 = 600;
/// The minimum number of answered calls from which [`answers_first`] infers hidden waits. Fewer could all have been
/// answered immediately by chance.
const EVIDENCE_CALLS: usize = 20;

pub(super) struct Layout {
    columns: Vec<String>,
    start_column: usize,
    /// The header, or else the first record.
    first: Row,
    has_header: bool,
}

struct Cdr {
    /// The same for all rows of a call in one queue.
    key: String,
    queue: Option<String>,
    number: String,
    duration_s: i64,
    /// `None` if unanswered.
    talk_s: Option<i64>,
    /// The dial plan answered, and no member did.
    is_pre_answered: bool,
}

impl Layout {
    /// Recognises a header, or a record of `Master.csv`.
    pub(super) fn detect(first: Row) -> Option<Self> {
        let mut columns: Vec<String> = first.cells.iter().map(|text| fold(text)).collect();
        let has_header = REQUIRED.into_iter().all(|name| columns.iter().any(|column| column == name));
        if !has_header {
            columns = MASTER.split(',').map(str::to_owned).collect();
        }
        let start_column =
            columns.iter().position(|column| matches!(column.as_str(), "start" | "calldate" | "starttime"))?;
        let layout = Self { columns, start_column, first, has_header };
        let is_cdr = has_header
            || (layout.cell(&layout.first, "channel")?.contains('/')
                && DISPOSITIONS.contains(&fold(layout.cell(&layout.first, "disposition")?).as_str()));
        is_cdr.then_some(layout)
    }

    fn cell<'r>(&self, row: &'r Row, name: &str) -> Option<&'r str> {
        let index = self.columns.iter().position(|column| column == name)?;
        Some(row.cells.get(index).map_or("", String::as_str))
    }

    /// Ignores [`Row::error`], since caller names may be in any encoding and are not needed.
    fn parse(&self, row: &Row, decimal_mark: Option<char>) -> Result<Cdr, Error> {
        let cell = |name: &str| self.cell(row, name).unwrap_or_default();
        let duration = |name: &str| -> Result<i64, Error> {
            let text = cell(name);
            match ['.', ','].map(|mark| number::parse(text, decimal_mark.unwrap_or(mark))) {
                [Some(point), Some(comma)] if point != comma => {
                    let what = format!("the decimal mark in {name} \"{}\" is ambiguous", excerpt(text));
                    Err(Error::new(what, "use --decimal point or --decimal comma").at(row.line))
                }
                [Some(value), _] | [None, Some(value)] => Ok(seconds(&value).unwrap_or(0)),
                [None, None] => Err(invalid(row, name, text, "1260")),
            }
        };
        let (duration_s, billed_s) = (duration("duration")?, duration("billsec")?);
        if cell("disposition").is_empty() {
            return Err(invalid(row, "disposition", "", "ANSWERED"));
        }
        let is_queue = fold(cell("lastapp")) == "queue";
        let queue = cell("lastdata").split([',', '|']).next().filter(|_| is_queue);
        // The dial plan's own Answer() also makes a row ANSWERED, but without a member's channel.
        let is_answered = fold(cell("disposition")) == "answered";
        let is_pre_answered = is_answered && is_queue && self.cell(row, "dstchannel") == Some("");
        Ok(Cdr {
            key: [cell("channel"), cell("uniqueid"), cell("src"), queue.unwrap_or_default()].join("|"),
            queue: queue.map(str::to_owned),
            number: if is_queue { String::new() } else { cell("dst").to_owned() },
            duration_s,
            talk_s: (is_answered && !is_pre_answered).then_some(billed_s),
            is_pre_answered,
        })
    }
}

pub(super) fn read(table: &RawTable, layout: &Layout, options: &Options, zone: &TimeZone) -> Result<CallLog, Error> {
    let mut log = CallLog::default();
    let mut call_index: BTreeMap<(String, i64), usize> = BTreeMap::new();
    let mut order: Option<DateOrder> = None;
    let mut pre_answered = 0;
    let titles = table.head().filter(|row| row.line < layout.first.line);
    log.note(titles.count(), SKIPPED_TITLES);
    for row in table.rows() {
        let row = row?;
        if row.line < layout.first.line || (layout.has_header && row.cells == layout.first.cells) {
            continue;
        }
        let start = row.cells.get(layout.start_column).map_or("", String::as_str);
        let at = instant(start, zone);
        // Only a file that a spreadsheet has rewritten needs this second pass.
        if at.is_none() && order.is_none() {
            order = Some(table.date_order(layout.start_column, options, &mut log.notes)?);
        }
        let at = at
            .or_else(|| instant(&date::normalize(start, order?)?, zone))
            .ok_or_else(|| invalid(&row, "start", start, "2027-03-01 09:00:15"))?;
        let row = layout.parse(&row, options.decimal_mark)?;
        // Rotated files may overlap or be out of order, so the channel's latest call may be the wrong one.
        let until = (row.key.clone(), at.as_second() + ROW_GAP_S);
        let nearest = call_index.range(..=until).next_back().filter(|((key, _), _)| *key == row.key);
        let existing = nearest.map(|(_, index)| *index).filter(|index| {
            let call = &log.calls[*index];
            (at.as_second() - call.at.as_second()).abs() <= call.wait_s.unwrap_or(0) + ROW_GAP_S
        });
        let index = existing.unwrap_or(log.calls.len());
        if existing.is_none() {
            check_size(index)?;
            pre_answered += usize::from(row.is_pre_answered);
            call_index.insert((row.key.clone(), at.as_second()), index);
            log.calls.push(LoggedCall {
                at,
                queue: row.queue.clone().unwrap_or_default(),
                number: row.number.clone(),
                result: CallResult::Abandoned,
                ..LoggedCall::default()
            });
        }
        add_row(&mut log.calls[index], at, &row);
    }
    if order.is_some() && log.calls.iter().all(|call| call.at.as_second() % 60 == 0) {
        let note = "the start times have no seconds, which distorts waits; use the file as Asterisk wrote it";
        log.notes.push(note.to_owned());
    }
    retain_queue_calls(&mut log);
    log.has_hidden_waits = answers_first(&log.calls, pre_answered);
    Ok(log)
}

fn retain_queue_calls(log: &mut CallLog) {
    let others = log.calls.iter().filter(|call| call.queue.is_empty()).count();
    if others == log.calls.len() {
        log.note(others, "no CDR ends in Queue(), so all calls count as inbound");
    } else {
        log.calls.retain(|call| !call.queue.is_empty());
        log.note(others, "calls that did not end in Queue() are skipped");
    }
}

/// Whether the dial plan answers calls before queueing them. The evidence is either that most abandoned calls are
/// marked ANSWERED, or that no answered call shows any ring time.
fn answers_first(calls: &[LoggedCall], pre_answered: usize) -> bool {
    let mut answered = calls.iter().filter(|call| call.result == CallResult::Answered);
    let count = answered.clone().count();
    2 * pre_answered > calls.len() - count || (count >= EVIDENCE_CALLS && answered.all(|call| call.wait_s <= Some(1)))
}

/// Merges a CDR row into its call. The wait lasts from the earliest row until the answer or, if unanswered, until the
/// last row ends.
fn add_row(call: &mut LoggedCall, at: Timestamp, row: &Cdr) {
    let mut waited_until = call.at.as_second() + call.wait_s.unwrap_or(0);
    let end = at.as_second() + row.duration_s;
    match (call.talk_s, row.talk_s) {
        (None, Some(talk_s)) => {
            (call.result, call.talk_s) = (CallResult::Answered, Some(talk_s));
            waited_until = end - talk_s;
        }
        (None, None) => waited_until = waited_until.max(end),
        (Some(_), _) => {}
    }
    call.at = call.at.min(at);
    call.wait_s = Some((waited_until - call.at.as_second()).clamp(0, 86_400));
}

/// An ISO 8601 time, which is in `zone` unless it has an offset.
fn instant(text: &str, zone: &TimeZone) -> Option<Timestamp> {
    let local = || zone.to_timestamp(text.parse::<DateTime>().ok()?).ok();
    text.parse::<Timestamp>().ok().or_else(local)
}

fn invalid(row: &Row, field: &str, text: &str, example: &str) -> Error {
    Error::new(
        format!("invalid CDR {field} \"{}\"", excerpt(text)),
        format!("write it like {example}, or remove the line"),
    )
    .at(row.line)
}
