//! Commands for targets and canaries. Each day is recorded once, however many leaders check it.

use strowger_model::command::{Rejection, Reply};
use strowger_model::ids::TenantKey;
use strowger_model::operations::event::Value;
use strowger_model::site::Site;
use strowger_model::targets::canary::CanaryRollback;
use strowger_model::targets::{TargetChange, TargetCheck, TargetRow, TargetSpec};

use crate::Engine;

impl Engine {
    /// Resets the status of targets whose goal was changed or removed.
    pub(crate) fn reconcile_targets(&mut self, before: Option<&Site>, site: &Site) {
        for (name, old) in before.iter().flat_map(|before| &before.targets) {
            if site.targets.get(name).is_none_or(|new| new.goal != old.goal) {
                self.state.targets.remove(&(site.tenant.clone(), name.clone()));
            }
        }
        self.reconcile_canaries(before, site);
    }

    pub(crate) fn change_target(&mut self, key: TenantKey<String>, change: TargetChange) -> Reply {
        self.try_change_target(key, change).map_or(Reply::Refused(Rejection::Stale), |()| Reply::Done)
    }

    /// `None` if the site has changed since the command was proposed.
    fn try_change_target(&mut self, key: TenantKey<String>, change: TargetChange) -> Option<()> {
        let site = self.site(&key.0)?.clone();
        match change {
            TargetChange::Checked(goal, check) => {
                let spec = site.targets.get(&key.1).filter(|spec| spec.goal == goal)?;
                self.record_check(key, spec, check);
            }
            TargetChange::BreachMailed => self.state.targets.get_mut(&key)?.is_mail_due = false,
            TargetChange::RollbackMailed => self.state.canaries.get_mut(&key)?.rollback.as_mut()?.is_mail_due = false,
            TargetChange::RollBack => {
                let rollback = CanaryRollback {
                    at: self.state.meta.now,
                    target: None,
                    reason: format!("requested by {}", self.state.batch.author.as_deref().unwrap_or("system")),
                    is_mail_due: false,
                };
                if self.state.canaries.get(&key)?.rollback.is_none() {
                    self.roll_back_canary(&key, rollback);
                }
            }
            TargetChange::Restart => {
                let spec = site.canaries.get(&key.1)?;
                self.start_canary(key, spec);
            }
        }
        Some(())
    }

    fn record_check(&mut self, key: TenantKey<String>, spec: &TargetSpec, check: TargetCheck) {
        let existing = self.state.targets.get(&key);
        if existing.is_some_and(|row| row.checked_to >= check.to) {
            return;
        }
        let was_breached = existing.is_some_and(|row| row.breached_at.is_some());
        let is_met = spec.goal.is_met(check.measured);
        let fields = [
            ("metric", Value::from(spec.goal.metric.as_str())),
            ("owner", spec.owner.as_str().into()),
            ("day", check.day.as_str().into()),
            ("value_permille", check.measured.permille.into()),
            ("goal_permille", spec.goal.permille.into()),
            ("sample", check.measured.sample.into()),
        ];
        match (is_met, was_breached) {
            (Some(false), _) => self.event("target.breached", &key.1, fields),
            (Some(true), true) => self.event("target.recovered", &key.1, fields),
            // A day without a result, such as a closed weekend day, must not clear an earlier breach.
            (None, true) => {
                if let Some(row) = self.state.targets.get_mut(&key) {
                    row.checked_to = check.to;
                }
                return;
            }
            (Some(true) | None, false) => {}
        }
        let is_breached = is_met == Some(false);
        self.state.targets.insert(TargetRow {
            tenant: key.0,
            name: key.1,
            checked_to: check.to,
            check,
            breached_at: is_breached.then_some(self.state.meta.now),
            is_mail_due: is_breached && !spec.email.is_empty(),
        });
    }
}
