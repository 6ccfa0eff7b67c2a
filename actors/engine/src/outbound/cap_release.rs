//! Makes capped tasks due again when an attempt cap is raised or removed, in bounded steps with a replicated cursor.
//! The eligibility check defers those that the new cap still covers.

use strowger_model::ids::TaskId;
use strowger_model::limits;
use strowger_model::outbound::task::{keys, read_task};
use strowger_model::ports::{Rows, Table};
use strowger_model::site::Site;

use crate::Engine;
use crate::outbound::attempt_caps::{DAILY_CAP_NOTE, WEEKLY_CAP_NOTE, weekly_cap};

impl Engine {
    /// Starts a release for each campaign whose caps the new site may have relaxed.
    pub(crate) fn reconcile_attempt_caps(&mut self, before: Option<&Site>, site: &Site) {
        let Some(before) = before.filter(|_| self.has_level(3)) else {
            return;
        };
        for (name, spec) in &site.records.campaigns {
            let is_relaxed = before.campaign(name).is_none_or(|old| {
                old.calls_per_customer < spec.calls_per_customer
                    || weekly_cap(before, old).unwrap_or(u32::MAX) < weekly_cap(site, spec).unwrap_or(u32::MAX)
            });
            if is_relaxed && let Some(row) = self.state.campaigns.get_mut(&(site.tenant.clone(), name.clone())) {
                row.cap_release = Some(TaskId(u64::MAX));
                self.state.batch.tasks.sweeps_lists = true;
            }
        }
    }

    /// Advances the release of the smallest campaign by one step; `None` if none is running.
    pub(crate) fn step_cap_release(&mut self, rows: &mut dyn Rows) -> Option<()> {
        let running = self.state.campaigns.values().filter(|row| row.cap_release.is_some());
        let row = running.min_by_key(|row| row.counts.total())?;
        let (key, now) = ((row.tenant.clone(), row.name.clone()), self.state.meta.now);
        let prefix = keys::by_campaign(&key.0, &key.1);
        let after = keys::newest_first(prefix.clone(), row.cap_release?);
        let page = rows.scan(Table::TaskIndex, &prefix, Some(&after), limits::LEADS_PER_STEP);
        let mut last = None;
        for id in page.iter().filter_map(|(entry, _)| keys::id_of(entry)) {
            last = Some(id);
            if let Some(before) = read_task(rows, &key.0, id)
                && before.is_waiting()
                && before.due > now
                && matches!(before.note.as_str(), WEEKLY_CAP_NOTE | DAILY_CAP_NOTE)
            {
                let mut task = before.clone();
                task.due = now;
                task.note.clear();
                self.write_task(rows, Some(&before), task);
            }
        }
        self.campaign_row_mut(&key).cap_release = last.filter(|_| page.len() == limits::LEADS_PER_STEP);
        Some(())
    }
}
