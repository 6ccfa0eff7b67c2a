//! `Master.csv`, or a CSV export of the `cdr` table. A queue call has a row for each member that rang.

use std::collections::BTreeMap;

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use strowger_table::{Error, Source};

use super::{CallLog, CallResult, LoggedCall, check_size, invalid_line, lines, seconds};

/// The columns of `cdr_csv`, which writes no header. The last is optional.
const MASTER: &str = "accountcode,src,dst,dcontext,clid,channel,dstchannel,lastapp,lastdata,start,answer,end,\
    duration,billsec,disposition,amaflags,uniqueid";
/// Rows of one channel that are further apart are separate calls, since channel names are reused.
const ROW_GAP_S: i64 = 600;

pub(super) struct Layout {
    columns: Vec<String>,
    has_header: bool,
}

struct Cdr {
    /// The same for all rows of a call in one queue.
    key: String,
    start: DateTime,
    queue: Option<String>,
    number: String,
    duration_s: i64,
    /// `None` unless somebody answered.
    talk_s: Option<i64>,
}

impl Layout {
    /// Recognises the format by the first two lines.
    pub(super) fn detect(head: &[String]) -> Option<Self> {
        let heading = head.first()?.to_lowercase().replace("calldate", "start");
        [(MASTER, false), (heading.as_str(), true)]
            .map(|(names, has_header)| Self {
                columns: split(names),
                has_header,
            })
            .into_iter()
            .find(|layout| {
                head.get(usize::from(layout.has_header))
                    .is_some_and(|text| layout.parse(text).is_some())
            })
    }

    fn parse(&self, text: &str) -> Option<Cdr> {
        let cells = split(text);
        let cell = |name: &str| {
            let index = self.columns.iter().position(|column| column == name)?;
            cells.get(index).map(String::as_str)
        };
        let duration = |name: &str| {
            let text = cell(name).filter(|text| text.parse::<f64>().is_ok());
            text.map(|text| seconds(text).unwrap_or(0))
        };
        let is_queue = cell("lastapp")?.eq_ignore_ascii_case("queue");
        let queue = cell("lastdata")?
            .split([',', '|'])
            .next()
            .filter(|_| is_queue);
        // The dial plan's own Answer() also makes a row ANSWERED, but without a member's channel.
        let is_answered =
            cell("disposition")? == "ANSWERED" && (!is_queue || cell("dstchannel") != Some(""));
        let key = [Some(cell("channel")?), cell("uniqueid"), cell("src"), queue];
        Some(Cdr {
            key: key.map(Option::unwrap_or_default).join("|"),
            start: cell("start")?.parse().ok()?,
            queue: queue.map(str::to_owned),
            number: cell("dst")
                .filter(|_| !is_queue)
                .unwrap_or_default()
                .to_owned(),
            duration_s: duration("duration")?,
            talk_s: is_answered.then_some(duration("billsec")?),
        })
    }
}

pub(super) fn read(source: &Source, layout: &Layout, zone: &TimeZone) -> Result<CallLog, Error> {
    let mut log = CallLog::default();
    let mut known: BTreeMap<String, usize> = BTreeMap::new();
    for item in lines(source).skip(usize::from(layout.has_header)) {
        let (line, text) = item?;
        let invalid = || invalid_line("CDR", line, &text);
        let row = layout.parse(&text).ok_or_else(invalid)?;
        let at = zone.to_timestamp(row.start).map_err(|_| invalid())?;
        let same = known.get(&row.key).copied().filter(|index| {
            let call = &log.calls[*index];
            (at.as_second() - call.at.as_second()).abs() <= call.wait_s.unwrap_or(0) + ROW_GAP_S
        });
        let index = same.unwrap_or(log.calls.len());
        if same.is_none() {
            check_size(index)?;
            known.insert(row.key.clone(), index);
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
    let others = log
        .calls
        .iter()
        .filter(|call| call.queue.is_empty())
        .count();
    if others == log.calls.len() {
        log.note(
            others,
            "no CDR ends in Queue(), so all calls count as inbound",
        );
    } else {
        log.calls.retain(|call| !call.queue.is_empty());
        log.note(others, "calls that did not end in Queue() are left out");
    }
    let caveat =
        "CDRs count the wait as talk time if the dial plan answers first; a queue_log is exact";
    log.notes.push(caveat.to_owned());
    Ok(log)
}

/// The wait lasts from the earliest row until the answer, or else until the last row ends.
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

/// Splits a CSV line. Quotes within a cell are dropped, since only the unused caller name has them.
fn split(text: &str) -> Vec<String> {
    let mut is_quoted = false;
    let cells = text.split(|letter: char| {
        is_quoted ^= letter == '"';
        letter == ',' && !is_quoted
    });
    cells.map(|cell| cell.trim().replace('"', "")).collect()
}
