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
use strowger_model::site::{ReportFormat, ReportInterval, ReportSchedule, ReportSpec, ReportSubject};
use strowger_model::time::TimeMs;
use strowger_platform::masking::Mask;
use strowger_service::call::cdr_search::{CdrScan, CdrSearchFilter, Order};
use strowger_service::security::access_scope::AccessScope;
use strowger_service::{NodeContext, view};
use strowger_supervisor::task;

pub use self::queue::run;
use crate::delivery::report_columns;
use crate::delivery::report_files::{TEMP_PREFIX, TempReport, report_dir};
use crate::delivery::spreadsheet::Sheet;
use crate::reporting::limits;

#[derive(Clone, Debug)]
pub enum ExportContents {
    /// Interval statistics.
    Stats(IntervalSelection),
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
            ExportContents::Stats(selection) => self.write_stats(context, selection, path),
            ExportContents::Calls(from, to) => {
                let rows = context.cluster.rows();
                self.write_calls(&*rows, (*from, *to), path)
            }
        }
    }

    fn write_stats(&self, context: &NodeContext, selection: &IntervalSelection, path: &Path) -> Result<(), String> {
        let now = context.now();
        let sources = statistics::sources(&context.state.read(), selection, now, &self.scope);
        let sources = statistics::quality::with_scores(&*context.cluster.rows(), sources, selection);
        let list = statistics::intervals(&*context.cluster.rows(), sources, selection);
        let mut list = list.map_err(|error| error.to_string())?;
        let state = context.state.read();
        list.retain(|stats| self.scope.can_view_intervals(&state, selection.of, &stats.name));
        let site = state.first_site().map(|row| Arc::clone(&row.site));
        drop(state);
        if selection.of == StatsGrouping::Queue {
            crate::reporting::staffing::add_queue_staffing(context, selection, &self.scope, &mut list)?;
        }
        let columns = ("Figures", report_columns::stats_columns(&list));
        let mut sheet = Sheet::create(path, self.format, columns, &self.zone)?;
        for stats in &list {
            let mut row = report_columns::row(stats).map_err(|error| error.to_string())?;
            let agent = AgentId::from(stats.name.as_str());
            row["agent_name"] = site.as_ref().and_then(|site| view::acd::agent_name(site, &agent)).into();
            sheet.add(&row)?;
        }
        sheet.finish(path, &report_columns::stat_definitions())
    }

    fn write_calls(&self, rows: &dyn RowsRead, (from, to): (TimeMs, TimeMs), path: &Path) -> Result<(), String> {
        let filter =
            CdrSearchFilter { scope: self.scope.clone(), from: Some(from), to: Some(to), ..CdrSearchFilter::default() };
        let mut sheet = Sheet::create(path, self.format, ("Calls", report_columns::cdr_columns()), &self.zone)?;
        let mut scan = CdrScan::begin(filter, Order::OldestFirst(None), rows);
        let mut remaining = limits::REPORT_ROWS_MAX;
        while remaining > 0 {
            let batch = scan.next_batch(rows, remaining.min(limits::PAGE_MAX));
            remaining -= batch.len();
            for (key, row) in &batch {
                let record = serde_json::to_string(&view::call::cdr(key, row));
                let record = record.map(|record| self.mask.redact_json(record));
                let record = record.and_then(|record| serde_json::from_str::<serde_json::Value>(&record));
                sheet.add(&record.map_err(|error| error.to_string())?)?;
            }
            if scan.next_cursor().is_none() {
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
    if !context.facade.has_disk_space() {
        return Err("the disk is full".to_owned());
    }
    let handle = task::spawn_blocking(move || {
        let dir = report_dir(&context);
        std::fs::create_dir_all(&dir).map_err(|error| error.to_string())?;
        let temp = TempReport(dir.join(format!("{TEMP_PREFIX}{:016x}", rand::random::<u64>())));
        write(&context, temp.path()).map(|()| temp)
    });
    handle.await.unwrap_or_else(|error| Err(error.to_string()))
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
struct ReportRun {
    tenant: TenantId,
    name: ReportName,
    spec: ReportSpec,
    zone: TimeZone,
    /// The reporting period.
    from: TimeMs,
    to: TimeMs,
}

impl ReportRun {
    /// The report's day, week or month that contains `at`.
    fn containing(self, at: TimeMs) -> Option<Self> {
        let period = match self.spec.schedule {
            ReportSchedule::Day => "today",
            ReportSchedule::Week => "this-week",
            ReportSchedule::Month => "this-month",
        };
        let (from, to) = statistics::period::parse(period, at, &self.zone)?;
        Some(Self { from, to, ..self })
    }

    /// The period label: `2026-11-22`, `2026-W47` or `2026-11`.
    fn period(&self) -> String {
        let pattern = match self.spec.schedule {
            ReportSchedule::Day => "%Y-%m-%d",
            ReportSchedule::Week => "%G-W%V",
            ReportSchedule::Month => "%Y-%m",
        };
        statistics::format_time(self.from, &self.zone, pattern)
    }

    fn file_name(&self) -> String {
        let extension = self.spec.format.as_str();
        format!("{} {}.{extension}", self.name, self.period())
    }

    fn interval(&self) -> StatsInterval {
        match self.spec.interval {
            ReportInterval::QuarterHour => StatsInterval::QuarterHour,
            ReportInterval::Hour => StatsInterval::Hour,
            ReportInterval::Day => StatsInterval::Day,
            ReportInterval::Whole => StatsInterval::Whole,
        }
    }

    fn table(&self, scope: AccessScope, mask: Mask) -> ExportTable {
        let grouping = match self.spec.subject {
            ReportSubject::Queue => Some(StatsGrouping::Queue),
            ReportSubject::Agent => Some(StatsGrouping::Agent),
            ReportSubject::Team => Some(StatsGrouping::Team),
            ReportSubject::Channel => Some(StatsGrouping::Channel),
            ReportSubject::Client => Some(StatsGrouping::Client),
            ReportSubject::Tenant => Some(StatsGrouping::Tenant),
            // Statements are rendered separately.
            ReportSubject::Calls | ReportSubject::Statement => None,
        };
        let stats = grouping.map(|grouping| IntervalSelection {
            of: grouping,
            name: None,
            by: self.interval(),
            from: self.from,
            to: self.to,
        });
        ExportTable {
            contents: stats.map_or(ExportContents::Calls(self.from, self.to), ExportContents::Stats),
            scope,
            mask,
            format: self.spec.format,
            zone: self.zone.clone(),
        }
    }
}

/// A rendered report, with its file name and media type.
struct RenderedFile {
    temp: TempReport,
    name: String,
    media_type: &'static str,
}

/// Removes temporary files left by a previous run.
fn remove_temp_files(dir: &Path) {
    let entries = std::fs::read_dir(dir);
    for entry in entries.into_iter().flatten().flatten() {
        if entry.file_name().to_string_lossy().starts_with(TEMP_PREFIX) {
            // A leftover file is harmless.
            let _ = std::fs::remove_file(entry.path());
        }
    }
}

/// Moves a report into `dir` under its final name, and rotates out the oldest files with the same prefix.
fn store_file(from: &Path, dir: &Path, file: &str, prefix: &str) -> io::Result<()> {
    std::fs::create_dir_all(dir)?;
    std::fs::rename(from, dir.join(file))?;
    let entries = std::fs::read_dir(dir)?.flatten();
    let names = entries.map(|entry| entry.file_name().to_string_lossy().into_owned());
    // The names end with the period, so they sort oldest first.
    let mut existing: Vec<String> = names.filter(|name| name.starts_with(prefix)).collect();
    existing.sort();
    let excess = existing.len().saturating_sub(limits::REPORT_FILES_MAX);
    for name in existing.iter().take(excess) {
        std::fs::remove_file(dir.join(name))?;
        crate::delivery::personal_reports::unmark(dir, name);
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
    fn cdr_export_applies_the_privacy_mask() {
        let root = tempfile::tempdir().expect("temporary directory");
        let path = root.path().join("calls.csv");
        let period = (TimeMs(1), TimeMs(60_000));
        for (privacy, number) in [(PrivacyLevel::Full, "+4915112345678"), (PrivacyLevel::LastFour, "****5678")] {
            let table = ExportTable {
                contents: ExportContents::Calls(period.0, period.1),
                scope: AccessScope::Everything,
                mask: Mask::new(privacy, None),
                format: ReportFormat::Csv,
                zone: TimeZone::UTC,
            };
            table.write_calls(&OneCall, period, &path).expect("written");
            let text = std::fs::read_to_string(&path).expect("readable file");
            assert!(text.contains(number), "{text}");
        }
    }

    #[test]
    fn file_name_has_report_and_period() {
        let zone = TimeZone::get("Asia/Shanghai").expect("valid time zone");
        let report_run = |schedule| ReportRun {
            tenant: "t".into(),
            name: "acme".into(),
            spec: ReportSpec { schedule, ..ReportSpec::default() },
            zone: zone.clone(),
            // Local midnight.
            from: TimeMs(1_793_462_400_000),
            to: TimeMs(1_793_548_800_000),
        };
        assert_eq!(report_run(ReportSchedule::Day).file_name(), "acme 2026-11-01.xlsx");
        assert_eq!(report_run(ReportSchedule::Week).file_name(), "acme 2026-W44.xlsx");
        assert_eq!(report_run(ReportSchedule::Month).file_name(), "acme 2026-11.xlsx");
    }

    #[test]
    fn temp_report_is_deleted_unless_stored() {
        let root = tempfile::tempdir().expect("temporary directory");
        let create = |name: &str| {
            let temp = TempReport(root.path().join(name));
            std::fs::write(temp.path(), "x").expect("written");
            temp
        };
        drop(create("left"));
        store_file(create("read").path(), root.path(), "daily 1.csv", "daily ").expect("stored");
        let files = std::fs::read_dir(root.path()).expect("readable directory").flatten();
        let names: Vec<_> = files.map(|file| file.file_name()).collect();
        assert_eq!(names, ["daily 1.csv"]);
    }

    #[test]
    fn oldest_report_files_are_rotated_out() {
        let root = tempfile::tempdir().expect("temporary directory");
        let dir = root.path().join("acme");
        for day in 0..limits::REPORT_FILES_MAX + 3 {
            let from = root.path().join("made");
            std::fs::write(&from, "x").expect("written");
            store_file(&from, &dir, &format!("daily {day:05}.csv"), "daily ").expect("stored");
        }
        std::fs::write(dir.join("other 00000.csv"), "x").expect("written");
        let files = std::fs::read_dir(&dir).expect("readable directory").flatten();
        let names: Vec<String> = files.map(|file| file.file_name().to_string_lossy().into_owned()).collect();
        assert_eq!(names.len(), limits::REPORT_FILES_MAX + 1);
        assert!(!names.contains(&"daily 00002.csv".to_owned()));
    }
}
