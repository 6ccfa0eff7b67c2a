//! Business hours: precomputed open intervals and manual overrides.
//!
//! Invariants: exactly the schedules of the active site have a row. Before a command is executed, each row records
//! whether its schedule is open at that time.

use strowger_model::command::{Rejection, Reply};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{HoursName, TenantId, TenantKey};
use strowger_model::limits;
use strowger_model::pbx::business_hours::{ClosedTime, HoursRow, OpenTimes, Override};
use strowger_model::site::Site;
use strowger_model::time::TimeMs;

use crate::Engine;

impl Engine {
    /// Applies a site's schedules, preserving overrides.
    pub(crate) fn reconcile_hours(&mut self, tenant: &TenantId, site: &Site, times: Vec<OpenTimes>) {
        self.state.hours.remove_if(|(row_tenant, name), _| row_tenant == tenant && !site.hours.contains_key(name));
        for name in site.hours.keys() {
            let key = (tenant.clone(), name.clone());
            let before = self.state.hours.get(&key);
            let manual_override = before.and_then(|row| row.manual_override);
            let was_open = before.is_some_and(|row| row.was_open);
            let unknown = || OpenTimes { name: name.clone(), until: TimeMs(0), open: Vec::new() };
            let found = times.iter().find(|times| times.name == *name).cloned();
            let row = HoursRow {
                tenant: tenant.clone(),
                times: found.unwrap_or_else(unknown),
                manual_override,
                was_open,
                check_at: TimeMs(0),
                closed: before.map(|row| row.closed).unwrap_or_default(),
            };
            self.state.hours.insert(row);
        }
        self.index_hours();
        self.update_hours_state();
    }

    /// Computes when the next schedule check is due.
    pub(crate) fn index_hours(&mut self) {
        self.state.hours_due = self.state.hours.values().map(|row| row.check_at).min();
    }

    pub(crate) fn update_hours_state(&mut self) {
        let now = self.state.meta.now;
        if self.state.hours_due.is_none_or(|due| due > now) {
            return;
        }
        let due = self.state.hours.keys_if(|_, row| row.check_at <= now);
        let counts_closures = self.has_level(3);
        for key in due {
            let Some(row) = self.state.hours.get_mut(&key) else {
                continue;
            };
            let open = row.is_open(now);
            let changed = open != row.was_open;
            row.was_open = open;
            if counts_closures {
                // The closed time so far is carried over, because `since` restarts at each check.
                row.closed = ClosedTime { completed_ms: row.closed.total_at(now), since: (!open).then_some(now) };
            }
            row.check_at = row.next_check_at(now);
            let check_at = row.check_at;
            self.state.set_deadline(check_at, Deadline::Hours(key.0.clone(), key.1.clone()));
            if changed {
                self.apply_callback_hours(&key);
            }
        }
        self.index_hours();
    }

    fn recheck_hours(&mut self, key: &TenantKey<HoursName>) {
        if let Some(row) = self.state.hours.get_mut(key) {
            row.check_at = self.state.meta.now;
        }
        self.index_hours();
        self.update_hours_state();
    }

    /// Re-evaluates all schedules after a clock step.
    pub(crate) fn recheck_all_hours(&mut self) {
        for key in self.state.hours.keys().cloned().collect::<Vec<_>>() {
            self.recheck_hours(&key);
        }
    }

    /// Extends the precomputed open intervals. Intervals computed from another site version, or that do not reach
    /// beyond the stored ones, are ignored unless the clock has stepped back.
    pub(crate) fn extend_open_times(&mut self, tenant: &TenantId, site_version: u64, times: Vec<OpenTimes>) -> Reply {
        let current = self.state.sites.get(tenant).map(|row| row.version);
        if current != Some(site_version) {
            return Reply::Refused(Rejection::Stale);
        }
        let is_stale = std::mem::take(&mut self.state.meta.clock.has_stale_hours);
        for times in times {
            let key = (tenant.clone(), times.name.clone());
            let row = self.state.hours.get(&key);
            if row.is_some_and(|row| is_stale || row.times.until < times.until)
                && let Some(row) = self.state.hours.get_mut(&key)
            {
                row.times = times;
                self.recheck_hours(&key);
            }
        }
        Reply::Done
    }

    /// Forces a schedule open or closed until a given time, or clears the override.
    pub(crate) fn override_hours(
        &mut self,
        tenant: &TenantId,
        hours: HoursName,
        open: Option<bool>,
        until: TimeMs,
    ) -> Result<(), Rejection> {
        let now = self.state.meta.now;
        let key = (tenant.clone(), hours);
        if !self.state.hours.contains_key(&key) {
            return Err(Rejection::NotFound(format!("hours {}", key.1)));
        }
        if open.is_some() && until <= now {
            let reason = String::from("the time until which it was to hold has passed");
            return Err(Rejection::Conflict(reason));
        }
        if open.is_some() && until > now.plus(limits::OVERRIDE_MAX_MS) {
            let reason = String::from("hours are opened or closed for a year at most");
            return Err(Rejection::Conflict(reason));
        }
        self.store_hours_override(&key, open.map(|open| Override { open, until }));
        self.recheck_hours(&key);
        Ok(())
    }
}
