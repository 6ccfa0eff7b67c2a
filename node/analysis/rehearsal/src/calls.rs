//! Reads a CDR export or another table with one row per call. Each row is replayed, counted as skipped, or rejected.

use std::collections::{BTreeMap, BTreeSet};

use jiff::SignedDuration;
use jiff::civil::Date;
use strowger_formats::table::cell::{excerpt, is_placeholder, parse_bool};
use strowger_formats::table::{CellFormat, Error, Field, Row, Schema, Table, fold};
use strowger_site::simulation::is_dtmf_sequence;

use crate::limits;
use crate::time::{self, Clock};

/// Normalised dispositions that mean abandoned, in addition to `abandon…` and boolean false.
const ABANDONED: &str = "noanswer unanswered missed hang 放弃 未接";
/// Dispositions of calls that left a queue neither answered nor abandoned.
const DIVERTED: &str = "overflowed callbacktaken nodelost selfservice busy failed congestion rejected";
const ANSWERED: &str = "answered answer agent completed connected handled 接通 已接";

fn contains_word(words: &str, word: &str) -> bool {
    words.split(' ').any(|candidate| candidate == word)
}

/// A call's routing attributes, as written in the file. Absent values are empty.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Profile {
    pub number: String,
    pub queue: String,
    pub dtmf: String,
    pub priority: String,
    pub trunk: String,
    pub transfer_to: String,
}

/// One call of the file.
#[derive(Clone, Debug, Default)]
pub struct Record {
    pub at: u64,
    /// An index into [`CallList::profiles`].
    pub profile: usize,
    pub talk_ms: Option<u64>,
    pub wait_ms: Option<u64>,
    pub patience_ms: Option<u64>,
    pub is_abandoned: bool,
    /// Neither answered nor abandoned.
    pub is_diverted: bool,
    /// The length of a call that reached no queue.
    pub unqueued_ms: Option<u64>,
}

#[derive(Default)]
pub struct CallList {
    /// In order of arrival.
    pub records: Vec<Record>,
    pub profiles: Vec<Profile>,
    pub unknown_dispositions: BTreeSet<String>,
    /// Calls that were transferred, but have no `transfer_to`.
    pub transferred: usize,
    /// Rows that are not inbound traffic, by reason.
    pub skipped: BTreeMap<&'static str, usize>,
}

impl CallList {
    /// Warns if the file has transfers that cannot be replayed. A CDR has a single row for all parts of a transferred
    /// call, and an export does not mark it as transferred.
    pub fn transfer_warning(&self, table: &Table) -> Option<String> {
        let is_unmarked = table.has("answered_by") && !table.has("transfers") && !table.has("transfer_to");
        let subject = match self.transferred {
            0 if is_unmarked => "a CDR export does not mark transfers".to_owned(),
            0 => return None,
            count => format!("transferred calls without transfer_to: {count}"),
        };
        Some(format!(
            "{subject}; the whole talk time goes to one agent of the row's queue. \
             Model transfers with --transfer or a transfer_to column, or replay a queue_log"
        ))
    }

    pub fn disposition_warning(&self) -> Option<String> {
        let names = crate::input::list(self.unknown_dispositions.iter().map(String::as_str));
        (!self.unknown_dispositions.is_empty())
            .then(|| format!("unknown dispositions count as answered (write `abandoned` otherwise): {names}"))
    }
}

pub fn schema() -> Schema {
    let number = |name: &str, synonyms: &str| Field::new(name, synonyms).with_format(CellFormat::Number);
    let start =
        "started_at started start_time arrival arrived arrival_time calldate timestamp datetime time at 开始时间 时间";
    let fields = [
        Field::new("start", start).with_format(CellFormat::Date),
        Field::new("date", "day 日期").with_format(CellFormat::Date),
        Field::new("ended_at", "ended").with_format(CellFormat::Date),
        number("second", "start_s arrival_s at_s time_s offset_s seconds"),
        number(
            "talk_s",
            "talked_s talk talk_time talk_seconds service_s handle_s billsec duration_s duration 通话时长",
        ),
        number("wait_s", "waited_s wait wait_time wait_seconds 等待时长"),
        number("patience_s", "patience"),
        number("talk_ms", ""),
        number("wait_ms", ""),
        Field::new("to", "number did dnis dst called 被叫"),
        Field::new("queue", "type call_type 队列"),
        Field::new("disposition", "result answered status 结果"),
        Field::new("dtmf", "keys"),
        Field::new("priority", "tier"),
        Field::new("trunk", ""),
        Field::new("transfer_to", "transferred_to"),
        Field::new("transfers", "transferred"),
        Field::new("call_id", "call uniqueid"),
        Field::new("direction", ""),
        Field::new("answered_by", ""),
        Field::new("callback", "callback_of"),
    ];
    // This column identifies a forecast, which has its own reader.
    Schema::new(fields.into_iter().chain(strowger_planning::series::schema().find("calls").cloned()))
}

/// Reads all rows. Times without a date count from `day`.
pub fn read(table: &Table, clock: &Clock, day: Date) -> Result<CallList, Error> {
    table.require(&["start", "second", "date"])?;
    if table.row_count > limits::CALLS as u64 {
        return Err(Error::new(format!("more than {} rows", limits::CALLS), "split the file"));
    }
    reject_serial_dates(table)?;
    let (mut list, mut profile_index) = (CallList::default(), BTreeMap::new());
    let mut seen = BTreeSet::new();
    for row in table.rows() {
        let row = row?;
        let cells = Cells::new(table, &row)?;
        // Exports may overlap. Without an id, equal rows may be different calls.
        let identity = ["call_id", "date", "start", "second", "queue"].map(|field| cells.text(field));
        let is_duplicate = !is_placeholder(cells.text("call_id"))
            && !seen.insert(*blake3::hash(identity.join("\n").as_bytes()).as_bytes());
        if let Some(reason) = cells.skip_reason().or(is_duplicate.then_some("duplicate")) {
            *list.skipped.entry(reason).or_default() += 1;
            continue;
        }
        if !cells.has_known_disposition() {
            list.unknown_dispositions.insert(excerpt(cells.text("disposition")));
        }
        list.transferred += usize::from(cells.lacks_transfer_target());
        let profile = *profile_index.entry(cells.profile()?).or_insert_with_key(|profile: &Profile| {
            list.profiles.push(profile.clone());
            list.profiles.len() - 1
        });
        list.records.push(cells.record(profile, clock, day)?);
    }
    list.records.sort_by_key(|record| record.at);
    Ok(list)
}

/// Spreadsheet serial dates would otherwise be misread as seconds, spanning only a few minutes.
fn reject_serial_dates(table: &Table) -> Result<(), Error> {
    let mut numbers = table.rows().map(|row| table.value(&row.ok()?, "start")?.parse::<f64>().ok());
    if let Some(Some(first)) = numbers.next()
        && (30_000.0..80_000.0).contains(&first)
        && numbers.all(|number| number.is_some_and(|number| (number - first).abs() <= limits::DAYS as f64))
    {
        let next = "format the column as date and time, or name it \"second\" if it holds seconds";
        return Err(Error::new(format!("start {first} looks like a spreadsheet's serial date"), next));
    }
    Ok(())
}

pub struct Cells<'t> {
    table: &'t Table,
    row: &'t Row,
}

impl<'t> Cells<'t> {
    pub fn new(table: &'t Table, row: &'t Row) -> Result<Self, Error> {
        match &row.error {
            Some(error) => Err(Error::new(error.as_str(), "correct or remove the row").at(row.line)),
            None => Ok(Self { table, row }),
        }
    }

    pub fn text(&self, field: &str) -> &str {
        self.table.value(self.row, field).unwrap_or_default()
    }

    pub fn invalid(&self, field: &str, next: &str) -> Error {
        Error::new(format!("invalid {field} \"{}\"", excerpt(self.text(field))), next).at(self.row.line)
    }

    fn skip_reason(&self) -> Option<&'static str> {
        let callback = self.text("callback");
        match fold(self.text("direction")).as_str() {
            _ if !is_placeholder(callback) && parse_bool(callback) != Some(false) => Some("callback"),
            "out" | "outbound" | "outgoing" => Some("outbound"),
            "internal" if self.text("queue").is_empty() => Some("internal"),
            _ => None,
        }
    }

    fn lacks_transfer_target(&self) -> bool {
        let transfers = fold(self.text("transfers").trim_end_matches(".0"));
        !transfers.is_empty() && parse_bool(&transfers) != Some(false) && self.text("transfer_to").is_empty()
    }

    fn disposition(&self) -> String {
        fold(self.text("disposition").trim_end_matches(".0"))
    }

    fn has_known_disposition(&self) -> bool {
        let disposition = self.disposition();
        disposition.is_empty()
            || disposition.starts_with("abandon")
            || parse_bool(&disposition).is_some()
            || [ABANDONED, DIVERTED, ANSWERED].iter().any(|words| contains_word(words, &disposition))
    }

    fn profile(&self) -> Result<Profile, Error> {
        let [number, queue, dtmf, priority, mut trunk] =
            ["to", "queue", "dtmf", "priority", "trunk"].map(|field| self.text(field).to_owned());
        if !is_dtmf_sequence(&dtmf) {
            return Err(self.invalid("dtmf", "use digits, * and #, with a space between answers"));
        }
        if self.text("direction") == "through" {
            // For a trunk-to-trunk call, the CDR names the outbound trunk rather than the inbound one.
            trunk.clear();
        }
        Ok(Profile { number, queue, dtmf, priority, trunk, transfer_to: self.text("transfer_to").to_owned() })
    }

    fn record(&self, profile: usize, clock: &Clock, day: Date) -> Result<Record, Error> {
        let at = self.arrival(clock, day)?;
        let disposition = self.disposition();
        let is_abandoned = disposition.starts_with("abandon")
            || contains_word(ABANDONED, &disposition)
            || parse_bool(&disposition) == Some(false);
        let talk_ms = self.duration("talk_ms")?.or(self.duration("talk_s")?);
        let was_answered =
            |ms: &u64| *ms > 0 || parse_bool(&disposition) == Some(true) || self.text("answered_by") == "person";
        // A call without a queue does not always count as unqueued: after-hours and blocked calls may have been meant
        // for a queue, and voicemail may be a queue's overflow.
        let is_unqueued = self.table.has("queue")
            && self.text("queue").is_empty()
            && self.text("answered_by") != "mailbox"
            && ["selfservice", "abandoned", "answered"].contains(&disposition.as_str());
        let ended = is_unqueued.then(|| clock.parse(self.text("ended_at"), day)).flatten();
        Ok(Record {
            at,
            profile,
            talk_ms: talk_ms.filter(was_answered),
            wait_ms: self.duration("wait_ms")?.or(self.duration("wait_s")?),
            patience_ms: self.duration("patience_s")?,
            is_abandoned,
            is_diverted: contains_word(DIVERTED, &disposition),
            unqueued_ms: ended.map(|ended| ended.saturating_sub(at).min(limits::DURATION_MS)),
        })
    }

    fn arrival(&self, clock: &Clock, mut day: Date) -> Result<u64, Error> {
        let field = ["start", "second"].into_iter().find(|field| self.table.has(field)).unwrap_or("date");
        if field != "date" && self.table.has("date") {
            day = self.text("date").parse().map_err(|_| self.invalid("date", "use a date such as 2027-03-01"))?;
        }
        let at = match self.text(field).parse::<f64>() {
            Ok(unix) if (5e8..1e10).contains(&unix) => Some((unix * 1e3).round() as u64),
            Ok(seconds) if (0.0..5e8).contains(&seconds) => {
                let offset = SignedDuration::from_millis((seconds * 1e3).round() as i64);
                clock.instant(day.at(0, 0, 0, 0).saturating_add(offset))
            }
            _ => clock.parse(self.text(field), day),
        };
        at.ok_or_else(|| {
            self.invalid(field, "use a time such as 2027-03-01 09:00:15, or seconds since the first midnight")
        })
    }

    fn duration(&self, field: &str) -> Result<Option<u64>, Error> {
        let text = self.text(field);
        if text.is_empty() {
            return Ok(None);
        }
        match time::parse_duration(text, if field.ends_with("_ms") { 1.0 } else { 1_000.0 }) {
            Ok(ms) => Ok(Some(ms)),
            Err(_) if is_placeholder(text) => Ok(None),
            Err(next) => Err(self.invalid(field, next)),
        }
    }
}
