//! Holds outbound work after a restore, and releases it.

use strowger_model::acd::callback::CallbackState;
use strowger_model::command::Reply;
use strowger_model::conversation::Medium;
use strowger_model::operations::job_cursor::{ClusterJob, JobCursor};
use strowger_model::operations::restore_hold::{HeldWork, RestoreHold, RestoreHoldChange};
use strowger_model::time::TimeMs;

use crate::Engine;

impl Engine {
    pub(crate) fn change_restore_hold(&mut self, change: RestoreHoldChange) -> Reply {
        match change {
            RestoreHoldChange::Begin(at) => self.begin_restore_hold(at),
            RestoreHoldChange::Resume(items) => items.iter().for_each(|work| self.resume_work(work)),
            RestoreHoldChange::DiscardCallbacks => {
                for id in self.held_callbacks() {
                    self.cancel_callback(id, None);
                }
                self.resume_work(&HeldWork::Callbacks);
            }
            RestoreHoldChange::DiscardNotifications => {
                self.discard_notifications();
                self.resume_work(&HeldWork::Notifications);
            }
        }
        Reply::Done
    }

    fn begin_restore_hold(&mut self, at: TimeMs) {
        self.state.meta.restored_at = Some(at);
        // The backup itself may have been taken during a hold.
        let RestoreHold { mut work, mut paused, .. } = std::mem::take(&mut self.state.meta.restore_hold);
        let mut has_mail = !self.state.fax_mail.is_empty() || self.state.messages.values().any(|row| row.is_mail_due);
        let sites = self.state.all_sites();
        for site in &sites {
            let tenant = &site.tenant;
            for name in site.records.campaigns.keys() {
                let row = self.campaign_row_mut(&(tenant.clone(), name.clone()));
                let held = HeldWork::Campaign(tenant.clone(), name.clone());
                if !std::mem::replace(&mut row.is_paused, true) {
                    self.campaign_event("campaign.paused", tenant, name, []);
                    work.insert(held);
                } else if row.counts.remaining() > 0 && work.insert(held.clone()) {
                    paused.insert(held);
                }
            }
            for id in site.accounts.keys() {
                match id.medium() {
                    Medium::Chat | Medium::Fax => continue,
                    Medium::Email => self.account_row(tenant, id).is_rewound = true,
                    Medium::Sms | Medium::Connector => {}
                }
                work.insert(HeldWork::Account(tenant.clone(), id.clone()));
            }
            has_mail |= site.reports.values().any(|spec| !spec.email.is_empty())
                || site.targets.values().any(|spec| !spec.email.is_empty());
        }
        work.extend(has_mail.then_some(HeldWork::Notifications));
        work.extend((!self.state.callbacks.is_empty()).then_some(HeldWork::Callbacks));
        if work.is_empty() {
            return;
        }
        let index = self.state.meta.index;
        self.state.meta.restore_hold = RestoreHold { at, index, work, paused };
        // A callback in `RetryWait` is not offered by its queue, and `on_callback_deadline` does not wake a held one.
        let until = self.state.meta.now;
        for row in self.state.callbacks.iter_mut_if(|row| row.state == CallbackState::Waiting) {
            row.state = CallbackState::RetryWait { until };
        }
        for id in self.held_callbacks() {
            self.index_callback(id);
        }
    }

    fn resume_work(&mut self, work: &HeldWork) {
        let callbacks = self.held_callbacks();
        let stays_paused = self.state.meta.restore_hold.paused.contains(work);
        if !self.state.meta.restore_hold.release(work) || stays_paused {
            return;
        }
        match work {
            HeldWork::Campaign(tenant, name) => {
                if let Some(row) = self.state.campaigns.get_mut(&(tenant.clone(), name.clone())) {
                    row.is_paused = false;
                    self.campaign_event("campaign.resumed", tenant, name, []);
                }
            }
            HeldWork::Callbacks => callbacks.into_iter().for_each(|id| self.on_callback_deadline(id)),
            HeldWork::Account(..) | HeldWork::Notifications => {}
        }
    }

    fn discard_notifications(&mut self) {
        let hold = self.state.meta.restore_hold.clone();
        if !hold.work.contains(&HeldWork::Notifications) {
            return;
        }
        for row in self.state.messages.iter_mut_if(|row| row.is_mail_due && row.id.index() <= hold.index) {
            row.is_mail_due = false;
        }
        self.state.fax_mail.remove_if(|_, row| row.id.index() <= hold.index);
        let sites = &self.state.sites;
        let is_mailed = |row: &JobCursor| {
            let (ClusterJob::Report(name), Some(site_row)) = (&row.job, sites.get(&row.tenant)) else {
                return false;
            };
            site_row.site.reports.get(name).is_some_and(|spec| !spec.email.is_empty())
        };
        for row in self.state.progress.iter_mut_if(is_mailed) {
            row.done = row.done.max(hold.at.0);
        }
        for row in self.state.targets.iter_mut_if(|row| row.is_mail_due) {
            row.is_mail_due = false;
        }
        let canaries = self.state.canaries.iter_mut_if(|row| row.rollback.is_some());
        for rollback in canaries.filter_map(|row| row.rollback.as_mut()) {
            rollback.is_mail_due = false;
        }
    }
}
