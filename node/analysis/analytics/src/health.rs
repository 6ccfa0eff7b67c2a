//! A replica's health, for status, metrics and alarms.

use std::time::{Duration, Instant};

use strowger_api::ReportingCopy;

use crate::feed::{Progress, ReportingDbError, limits};

#[derive(Default)]
pub(crate) struct Health {
    pub progress: Progress,
    /// When it started to lag.
    pub behind_since: Option<Instant>,
    pub bytes: Option<u64>,
    /// The writer, if it is another node.
    pub other_writer: Option<String>,
    error: Option<String>,
}

impl Health {
    /// Records the outcome of a batch.
    pub fn record(&mut self, started: Instant, result: &Result<Progress, ReportingDbError>) {
        self.error = result.as_ref().err().map(ToString::to_string);
        self.behind_since.get_or_insert(started);
        if let Ok(progress) = result {
            self.progress.clone_from(progress);
            self.behind_since.take_if(|_| progress.is_current);
        }
    }

    /// Records the start of a rebuild. The lag is retained, so that repeated failures still raise the alarm.
    pub fn restart(&mut self) {
        *self = Self { behind_since: self.behind_since, ..Self::default() };
    }

    /// The alarm message, if an alarm is due.
    pub fn alarm(&self, name: &str) -> Option<String> {
        let lag = self.lag();
        let failure = self.failure().filter(|_| self.error.is_none() || lag > limits::LAG_MAX);
        let is_stuck = lag > limits::LAG_ALARM && !self.is_indexing_import();
        failure.or_else(|| is_stuck.then(|| format!("{name} is {} minutes behind", lag.as_secs() / 60)))
    }

    pub fn view(&self, node: String, database: &str) -> ReportingCopy {
        let Progress { pending, percent, rows, .. } = &self.progress;
        let (state, detail) = if let Some(failure) = self.failure() {
            ("failed", Some(failure))
        } else if self.lag() > limits::LAG_MAX && *percent == 100 {
            ("behind", self.is_indexing_import().then(|| "calls are current; imported rows follow".to_owned()))
        } else if let Some(writer) = &self.other_writer {
            ("standby", Some(format!("{writer} is the writer")))
        } else if *percent < 100 {
            ("backfilling", pending.first().map(|table| format!("{rows} rows read; current table: {table}")))
        } else {
            ("current", None)
        };
        ReportingCopy {
            node: strowger_api::NodeId(node),
            database: database.to_owned(),
            state: state.to_owned(),
            lag_ms: u64::try_from(self.lag().as_millis()).ok(),
            backfill_percent: Some(*percent),
            bytes: self.bytes,
            detail,
        }
    }

    fn is_indexing_import(&self) -> bool {
        self.progress.is_current_without_bulk && !self.progress.is_current
    }

    fn lag(&self) -> Duration {
        self.behind_since.map_or(Duration::ZERO, |since| since.elapsed())
    }

    fn failure(&self) -> Option<String> {
        let skipped = self.progress.skipped;
        let unreadable = || (skipped > 0).then(|| ReportingDbError::Unreadable(skipped).to_string());
        self.error.clone().or_else(unreadable)
    }
}
