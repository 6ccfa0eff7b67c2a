//! Statistics and CDRs as files, for exports and scheduled reports.

mod html;
mod queue;
mod saved;
mod statement;

use std::io;
use std::path::Path;
use std::sync::Arc;

use jiff::tz::TimeZone;
use strowger_analytics::statistics::{self, IntervalSelection, StatsGrouping, StatsInterval};
use strowger_model::ids::{AgentId, ReportName, TenantId};
use strowger_model::ports::RowsRead;
use strowger_model::site::{ReportBy, ReportEvery, ReportFormat, ReportOf, ReportSpec};
use strowger_model::time::TimeMs;
use strowger_platform::masking::Mask;
use strowger_service::call::cdr_search::{CdrScan, CdrSearchFilter, Order};
use strowger_service::security::access_scope::AccessScope;
use strowger_service::{NodeContext, view};
use strowger_supervisor::task;

pub use self::queue::run;
use crate::delivery::report_columns;
use crate::delivery::report_files::{TempReport, UNFINISHED, report_dir};
use crate::delivery::spreadsheet::Sheet;
use crate::reporting::limits;

#[derive(Clone, Debug)]
pub enum ExportContents {
    /// Interval statistics.
    Figures(IntervalSelection),
    /// CDRs of calls that started in this half-open range.
    Calls(TimeMs, TimeMs),
}

/// An export request.
#[derive(Clone, Debug)]
pub struct ExportTable {
    pub contents: ExportContents,
    /// The reader's access scope.
    pub scope: AccessScope,
    pub mask: Mask,
    pub format: ReportFormat,
    pub zone: TimeZone,
}

impl ExportTable {
    /// Writes the file. Blocking.
    pub fn write(&self, context: &NodeContext, path: &Path) -> Result<(), String> {
        match &self.contents {
            ExportContents::Figures(wanted) => self.write_figures(context, wanted, path),
            ExportContents::Calls(from, to) => {
                let rows = context.cluster.rows();
                self.write_calls(&*rows, (*from, *to), path)
            }
        }
    }

    fn write_figures(&self, context: &NodeContext, wanted: &IntervalSelection, path: &Path) -> Result<(), String> {
        let now = context.now();
        let sources = statistics::sources(&context.state.read(), wanted, now, &self.scope);
        let sources = statistics::quality::with_scores(&*context.cluster.rows(), sources, wanted);
        let list = statistics::intervals(&*context.cluster.rows(), sources, wanted);
        let mut list = list.map_err(|why| why.to_string())?;
        let state = context.state.read();
        list.retain(|one| self.scope.sees_intervals(&state, wanted.of, &one.name));
        let site = state.first_site().map(|row| Arc::clone(&row.site));
        drop(state);
        if wanted.of == StatsGrouping::Queue {
            crate::reporting::staffing::fill_queues(context, wanted, &self.scope, &mut list)?;
        }
        let columns = ("Figures", report_columns::stats_columns(&list));
        let mut sheet = Sheet::create(path, self.format, columns, &self.zone)?;
        for one in &list {
            let mut row = report_columns::row(one).map_err(|why| why.to_string())?;
            let agent = AgentId::from(one.name.as_str());
            row["agent_name"] = site.as_ref().and_then(|site| view::acd::agent_name(site, &agent)).into();
            sheet.add(&row)?;
        }
        sheet.finish(path, &report_columns::stat_definitions())
    }

    fn write_calls(&self, rows: &dyn RowsRead, (from, to): (TimeMs, TimeMs), path: &Path) -> Result<(), String> {
        let filter =
            CdrSearchFilter { scope: self.scope.clone(), from: Some(from), to: Some(to), ..CdrSearchFilter::default() };
        let mut sheet = Sheet::create(path, self.format, ("Calls", report_columns::cdr_columns()), &self.zone)?;
        let mut search = CdrScan::begin(filter, Order::OldestFirst(None), rows);
        let mut left = limits::REPORT_ROWS_MAX;
        while left > 0 {
            let found = search.next_batch(rows, left.min(limits::PAGE_MAX));
            left -= found.len();
            for (key, row) in &found {
                let record = serde_json::to_string(&view::call::cdr(key, row));
                let record = record.map(|record| self.mask.redact_json(record));
                let record = record.and_then(|record| serde_json::from_str::<serde_json::Value>(&record));
                sheet.add(&record.map_err(|why| why.to_string())?)?;
            }
            if search.next_cursor().is_none() {
                break;
            }
        }
        sheet.finish(path, &[])
    }
}

pub async fn export_table(context: Arc<NodeContext>, table: ExportTable) -> Result<TempReport, String> {
    export_with(context, move |context, path| table.write(context, path)).await
}

/// Runs `write` on a blocking thread, and returns the temporary file that it wrote.
pub async fn export_with(
    context: Arc<NodeContext>,
    write: impl FnOnce(&NodeContext, &Path) -> Result<(), String> + Send + 'static,
) -> Result<TempReport, String> {
    if !context.gauges.has_disk_space() {
        return Err("the disk is full".to_owned());
    }
    let making = task::spawn_blocking(move || {
        let folder = report_dir(&context);
        std::fs::create_dir_all(&folder).map_err(|why| why.to_string())?;
        let made = TempReport(folder.join(format!("{UNFINISHED}{:016x}", rand::random::<u64>())));
        write(&context, made.path()).map(|()| made)
    });
    making.await.unwrap_or_else(|why| Err(why.to_string()))
}

pub fn content_type(format: ReportFormat) -> &'static str {
    match format {
        ReportFormat::Xlsx => "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet",
        ReportFormat::Csv => "text/csv; charset=utf-8",
        ReportFormat::Html => strowger_formats::document::MEDIA_TYPE,
    }
}

/// One period of a scheduled report.
#[derive(Clone, Debug)]
struct Due {
    tenant: TenantId,
    name: ReportName,
    spec: ReportSpec,
    zone: TimeZone,
    /// The reporting period.
    from: TimeMs,
    to: TimeMs,
}

impl Due {
    /// The report's day, week or month that contains `at`.
    fn containing(self, at: TimeMs) -> Option<Self> {
        let period = match self.spec.every {
            ReportEvery::Day => "today",
            ReportEvery::Week => "this-week",
            ReportEvery::Month => "this-month",
        };
        let (from, to) = statistics::period::parse(period, at, &self.zone)?;
        Some(Self { from, to, ..self })
    }

    /// The period label: `2026-11-22`, `2026-W47` or `2026-11`.
    fn period(&self) -> String {
        let form = match self.spec.every {
            ReportEvery::Day => "%Y-%m-%d",
            ReportEvery::Week => "%G-W%V",
            ReportEvery::Month => "%Y-%m",
        };
        statistics::format_time(self.from, &self.zone, form)
    }

    fn file(&self) -> String {
        let ending = self.spec.format.as_str();
        format!("{} {}.{ending}", self.name, self.period())
    }

    fn interval(&self) -> StatsInterval {
        match self.spec.by {
            ReportBy::Quarter => StatsInterval::Quarter,
            ReportBy::Hour => StatsInterval::Hour,
            ReportBy::Day => StatsInterval::Day,
            ReportBy::Whole => StatsInterval::Whole,
        }
    }

    fn table(&self, scope: AccessScope, mask: Mask) -> ExportTable {
        let of = match self.spec.of {
            ReportOf::Queue => Some(StatsGrouping::Queue),
            ReportOf::Agent => Some(StatsGrouping::Agent),
            ReportOf::Team => Some(StatsGrouping::Team),
            ReportOf::Channel => Some(StatsGrouping::Channel),
            ReportOf::Client => Some(StatsGrouping::Client),
            ReportOf::Tenant => Some(StatsGrouping::Tenant),
            // Statements are rendered separately.
            ReportOf::Calls | ReportOf::Statement => None,
        };
        let figures =
            of.map(|of| IntervalSelection { of, name: None, by: self.interval(), from: self.from, to: self.to });
        ExportTable {
            contents: figures.map_or(ExportContents::Calls(self.from, self.to), ExportContents::Figures),
            scope,
            mask,
            format: self.spec.format,
            zone: self.zone.clone(),
        }
    }
}

/// A rendered report, with its file name and media type.
struct Ready {
    made: TempReport,
    name: String,
    kind: &'static str,
}

/// Removes temporary files left by a previous run.
fn clear(folder: &Path) {
    let entries = std::fs::read_dir(folder);
    for entry in entries.into_iter().flatten().flatten() {
        if entry.file_name().to_string_lossy().starts_with(UNFINISHED) {
            // A leftover file is harmless.
            let _ = std::fs::remove_file(entry.path());
        }
    }
}

/// Moves a report into `dir` under its final name, and rotates out the oldest files with the same prefix.
fn place(from: &Path, folder: &Path, file: &str, begins: &str) -> io::Result<()> {
    std::fs::create_dir_all(folder)?;
    std::fs::rename(from, folder.join(file))?;
    let entries = std::fs::read_dir(folder)?.flatten();
    let names = entries.map(|entry| entry.file_name().to_string_lossy().into_owned());
    // The names end with the period, so they sort oldest first.
    let mut own: Vec<String> = names.filter(|name| name.starts_with(begins)).collect();
    own.sort();
    let gone = own.len().saturating_sub(limits::REPORT_FILES_KEPT);
    for name in own.iter().take(gone) {
        std::fs::remove_file(folder.join(name))?;
        crate::delivery::personal_reports::unmark(folder, name);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use strowger_model::encoding::encode_row;
    use strowger_model::ports::{self, Row};
    use strowger_model::site::PrivacyLevel;

    use super::*;

    /// A store with one CDR.
    struct OneCall;

    impl RowsRead for OneCall {
        fn get(&self, _: ports::Table, _: &[u8]) -> Option<Vec<u8>> {
            None
        }

        fn scan(&self, _: ports::Table, _: &[u8], after: Option<&[u8]>, _: usize) -> Vec<Row> {
            let key = 7_u64.to_be_bytes().to_vec();
            if after.is_some_and(|after| after >= key.as_slice()) {
                return Vec::new();
            }
            let row = encode_row(&json!({
                "id": 7, "call": 7, "tenant": "t", "from": "+4915112345678", "to": "4008",
                "direction": "In", "started_at": 1_000, "ended_at": 2_000, "talk_ms": 0, "node": 1,
                "disposition": "Abandoned", "cause": { "status": 200, "q850": 16 },
                "exits": [], "transfers": [], "legs": [],
            }));
            vec![(key, row)]
        }
    }

    #[test]
    fn records_tell_no_more_of_callers_than_the_report_may() {
        let root = tempfile::tempdir().expect("temporary directory");
        let path = root.path().join("calls.csv");
        let period = (TimeMs(1), TimeMs(60_000));
        for (shows, number) in [(PrivacyLevel::Full, "+4915112345678"), (PrivacyLevel::LastFour, "****5678")] {
            let table = ExportTable {
                contents: ExportContents::Calls(period.0, period.1),
                scope: AccessScope::Everything,
                mask: Mask::new(shows, None),
                format: ReportFormat::Csv,
                zone: TimeZone::UTC,
            };
            table.write_calls(&OneCall, period, &path).expect("written");
            let text = std::fs::read_to_string(&path).expect("readable file");
            assert!(text.contains(number), "{text}");
        }
    }

    #[test]
    fn a_file_is_named_by_report_and_period() {
        let zone = TimeZone::get("Asia/Shanghai").expect("valid time zone");
        let due = |every| Due {
            tenant: "t".into(),
            name: "acme".into(),
            spec: ReportSpec { every, ..ReportSpec::default() },
            zone: zone.clone(),
            // Local midnight.
            from: TimeMs(1_793_462_400_000),
            to: TimeMs(1_793_548_800_000),
        };
        assert_eq!(due(ReportEvery::Day).file(), "acme 2026-11-01.xlsx");
        assert_eq!(due(ReportEvery::Week).file(), "acme 2026-W44.xlsx");
        assert_eq!(due(ReportEvery::Month).file(), "acme 2026-11.xlsx");
    }

    #[test]
    fn a_file_stays_only_if_it_gets_a_name() {
        let root = tempfile::tempdir().expect("temporary directory");
        let made = |name: &str| {
            let made = TempReport(root.path().join(name));
            std::fs::write(made.path(), "x").expect("written");
            made
        };
        drop(made("left"));
        place(made("read").path(), root.path(), "daily 1.csv", "daily ").expect("stored");
        let files = std::fs::read_dir(root.path()).expect("readable directory").flatten();
        let names: Vec<_> = files.map(|file| file.file_name()).collect();
        assert_eq!(names, ["daily 1.csv"]);
    }

    #[test]
    fn the_oldest_files_of_a_report_make_room() {
        let root = tempfile::tempdir().expect("temporary directory");
        let folder = root.path().join("acme");
        for day in 0..limits::REPORT_FILES_KEPT + 3 {
            let from = root.path().join("made");
            std::fs::write(&from, "x").expect("written");
            place(&from, &folder, &format!("daily {day:05}.csv"), "daily ").expect("stored");
        }
        std::fs::write(folder.join("other 00000.csv"), "x").expect("written");
        let files = std::fs::read_dir(&folder).expect("readable directory").flatten();
        let names: Vec<String> = files.map(|file| file.file_name().to_string_lossy().into_owned()).collect();
        assert_eq!(names.len(), limits::REPORT_FILES_KEPT + 1);
        assert!(!names.contains(&"daily 00002.csv".to_owned()));
    }
}
