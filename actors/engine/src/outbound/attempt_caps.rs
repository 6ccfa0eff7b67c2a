//! The daily and weekly caps on attempts per person, across campaigns. A person is identified by a task's numbers and
//! its customer.

use std::collections::{BTreeMap, BTreeSet};

use strowger_model::crm::DataSubject;
use strowger_model::ids::{TaskId, TenantId};
use strowger_model::limits::{self, ATTEMPT_WINDOW_MS, DAY_MS};
use strowger_model::outbound::attempt_log::{AttemptLogRow, LoggedAttempt, person_keys};
use strowger_model::outbound::person::Person;
use strowger_model::outbound::task::{Task, tasks_of_person};
use strowger_model::ports::{Rows, RowsRead, Table};
use strowger_model::site::{CampaignSpec, Site, local_ms};
use strowger_model::time::TimeMs;

use crate::Engine;

/// The note of a task that waits for the weekly cap.
pub(super) const WEEKLY_CAP_NOTE: &str = "weekly attempt cap reached";
/// The note of a task that waits for the daily cap.
pub(super) const DAILY_CAP_NOTE: &str = "the customer has had enough calls for today";

/// One person's contact history across all campaigns.
pub(crate) struct PersonHistory {
    attempts: BTreeSet<LoggedAttempt>,
    is_being_dialled: bool,
    /// Whether a call to the person was abandoned, either for this task or recently for another task.
    pub(crate) was_abandoned: bool,
}

impl PersonHistory {
    /// Until when, and why, the campaign may not contact the person.
    pub(crate) fn deferral(&self, (site, spec): (&Site, &CampaignSpec), now: TimeMs) -> Option<(TimeMs, &'static str)> {
        if self.is_being_dialled {
            return Some((now.plus(limits::TASK_RETRY_MS), "the customer is being called for another task"));
        }
        let times = self.attempts.iter().map(|(at, _)| *at);
        let weekly_cap = weekly_cap(site, spec);
        // An attempt stamped far in the future by a wrong clock must not block the person until then.
        let newest_first = times.clone().rev().filter(|at| *at < now.plus(ATTEMPT_WINDOW_MS));
        let cap_lifts_at =
            (1..).zip(newest_first).find(|(nth, _)| Some(*nth) == weekly_cap).map(|(_, at)| at.plus(ATTEMPT_WINDOW_MS));
        if let Some(at) = cap_lifts_at.filter(|at| *at > now) {
            return Some((at, WEEKLY_CAP_NOTE));
        }
        let day = site.tariff.periods(now).day;
        let today = times.filter(|at| site.tariff.periods(*at).day == day).count();
        (u32::try_from(today).unwrap_or(u32::MAX) >= spec.calls_per_customer)
            .then(|| (next_day(site, now), DAILY_CAP_NOTE))
    }
}

impl Engine {
    /// Builds a person's contact history from the attempt log and their tasks. The tasks are needed for attempts made
    /// before feature level 3.
    pub(crate) fn person_history(&self, rows: &dyn RowsRead, task: &Task, person: Option<&Person>) -> PersonHistory {
        let numbers = person.map_or_else(|| task.known_numbers(), |person| person.numbers.iter().copied().collect());
        let owner = task.customer.as_ref().or_else(|| person?.customer.as_ref());
        let (now, mut customer) = (self.state.meta.now, owner);
        // The caps protect the callee, so unlike `Person` they count the calls of all clients.
        let tasks: BTreeMap<TaskId, Task> = numbers
            .iter()
            .copied()
            .flat_map(|number| tasks_of_person(rows, &task.tenant, number, customer.take()))
            .map(|task| (task.id, task))
            .collect();
        let calls = tasks.values().flat_map(|task| &task.attempts);
        let messages = tasks.values().filter_map(|task| Some((task.response.message.as_ref()?.at, task.id.0)));
        let logged = [now.before(ATTEMPT_WINDOW_MS), now]
            .into_iter()
            .flat_map(|at| person_keys(&task.tenant, at, numbers.iter().copied(), owner))
            .flat_map(|key| AttemptLogRow::read(rows, &key).attempts);
        let recent = calls.clone().filter(|call| now.since(call.at) < limits::RESERVED_REDIAL_MS);
        PersonHistory {
            was_abandoned: recent.chain(&task.attempts).any(|call| call.is_abandoned),
            attempts: calls.map(|call| (call.at, call.call.0)).chain(messages).chain(logged).collect(),
            is_being_dialled: tasks.values().any(|task| task.call().is_some()),
        }
    }

    /// Logs an attempt that starts now. Attempts are logged even without a cap, so that a cap added later covers the
    /// past week.
    pub(crate) fn log_attempt(&mut self, rows: &mut dyn Rows, task: &Task, id: u64) {
        let now = self.state.meta.now;
        self.edit_attempt_log(rows, task.attempt_log_keys(now), |attempts| {
            if u64::try_from(attempts.len()).is_ok_and(|count| count >= limits::ATTEMPTS_PER_WEEK_MAX) {
                attempts.remove(0);
            }
            attempts.push((now, id));
        });
    }

    /// Removes an attempt that the person cannot have noticed.
    pub(crate) fn remove_logged_attempt(&mut self, rows: &mut dyn Rows, task: &Task, attempt: LoggedAttempt) {
        self.edit_attempt_log(rows, task.attempt_log_keys(attempt.0), |attempts| {
            attempts.retain(|other| *other != attempt)
        });
    }

    /// Erases a person's rows. Attempts of tasks that survive the erasure, such as another client's, still count.
    pub(crate) fn erase_attempt_log(&mut self, rows: &mut dyn Rows, tenant: &TenantId, person: &DataSubject) {
        // Cover three weeks, because the retention sweep may not have deleted the oldest one yet.
        for weeks in 0..3 {
            let at = self.state.meta.now.before(weeks * ATTEMPT_WINDOW_MS);
            let keys = person_keys(tenant, at, person.numbers.iter().copied(), person.ids());
            self.edit_attempt_log(rows, keys, Vec::clear);
        }
    }

    fn edit_attempt_log(&mut self, rows: &mut dyn Rows, keys: Vec<Vec<u8>>, edit: impl Fn(&mut Vec<LoggedAttempt>)) {
        if !self.has_level(3) {
            return;
        }
        for key in keys {
            let mut row = AttemptLogRow::read(rows, &key);
            let is_stored = !row.attempts.is_empty();
            edit(&mut row.attempts);
            if !row.attempts.is_empty() {
                self.writer(rows).put(Table::AttemptLog, &key, &row);
            } else if is_stored {
                self.writer(rows).delete(Table::AttemptLog, &key);
            }
        }
    }
}

/// The lower of the campaign's and the tenant's cap.
pub(super) fn weekly_cap(site: &Site, spec: &CampaignSpec) -> Option<u32> {
    spec.attempts_per_week.into_iter().chain(site.records.attempts_per_week).min()
}

/// The next midnight in the site's time zone.
fn next_day(site: &Site, now: TimeMs) -> TimeMs {
    let day_ms = i64::try_from(DAY_MS).unwrap_or(i64::MAX);
    let elapsed = local_ms(&site.tariff.offsets, now).rem_euclid(day_ms);
    now.plus(u64::try_from(day_ms - elapsed).unwrap_or(DAY_MS))
}
