//! Holds outbound work after a restore, and releases it.

use crate::acd::callback::CallbackState;
use crate::conversation::Medium;
use crate::ids::CallId;
use crate::operations::progress::{ClusterJob, JobCursor};
use crate::operations::restore_hold::{HeldWork, RestoreHold, RestoreHoldChange};
use crate::state::command::{Command, Reply};
use crate::state::{FEATURE_LEVEL, State};
use crate::time::TimeMs;

/// The first commands of a cluster that is restored at the wall-clock time `now`, from data of any feature level.
///
/// `Refounded` leaves no node, so nothing is dialled before the hold begins. Operators see the hold with
/// `strowger restore status`, and end it with `strowger restore resume`.
///
/// The e-mail connector recognises erased senders by the marks in `Table::Erasure` and `Table::Erased`. A restore must
/// therefore keep the marks of all later erasures and their key, even of people who are not in the restored data.
pub fn restore_commands(now: TimeMs) -> [Command; 3] {
    [
        Command::Refounded,
        Command::Raise {
            level: FEATURE_LEVEL,
        },
        Command::RestoreHold(RestoreHoldChange::Begin(now)),
    ]
}

impl State {
    /// The callbacks that are held.
    pub fn held_callbacks(&self) -> Vec<CallId> {
        let (hold, ids) = (&self.meta.restore_hold, self.callbacks.keys().copied());
        ids.filter(|id| hold.covers(&HeldWork::Callbacks, id.index()))
            .collect()
    }

    /// The number of voicemails and faxes from before the restore that have not been e-mailed.
    pub fn held_mail(&self) -> usize {
        let voicemail = self.messages.values().filter(|row| row.is_to_mail);
        let faxes = self.fax_mail.values().map(|row| row.id.index());
        let all = voicemail.map(|row| row.id.index()).chain(faxes);
        all.filter(|index| *index <= self.meta.restore_hold.index)
            .count()
    }

    pub(crate) fn change_restore_hold(&mut self, change: RestoreHoldChange) -> Reply {
        match change {
            RestoreHoldChange::Begin(at) => self.begin_restore_hold(at),
            RestoreHoldChange::Resume(items) => {
                items.iter().for_each(|work| self.resume_work(work))
            }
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
        self.meta.restored_at = Some(at);
        // The backup itself may have been taken during a hold.
        let RestoreHold {
            mut work,
            mut paused,
            ..
        } = std::mem::take(&mut self.meta.restore_hold);
        let mut has_mail =
            !self.fax_mail.is_empty() || self.messages.values().any(|row| row.is_to_mail);
        let sites: Vec<_> = self.sites.values().map(|row| row.site.clone()).collect();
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
        work.extend((!self.callbacks.is_empty()).then_some(HeldWork::Callbacks));
        if work.is_empty() {
            return;
        }
        let index = self.meta.index;
        self.meta.restore_hold = RestoreHold {
            at,
            index,
            work,
            paused,
        };
        // A resting callback takes no turn in its queue, and `callback_due` does not wake a held one.
        let until = self.meta.now;
        for row in self
            .callbacks
            .iter_mut_if(|row| row.state == CallbackState::Waiting)
        {
            row.state = CallbackState::Resting { until };
        }
        for id in self.held_callbacks() {
            self.index_callback(id);
        }
    }

    fn resume_work(&mut self, work: &HeldWork) {
        let callbacks = self.held_callbacks();
        let stays_paused = self.meta.restore_hold.paused.contains(work);
        if !self.meta.restore_hold.release(work) || stays_paused {
            return;
        }
        match work {
            HeldWork::Campaign(tenant, name) => {
                if let Some(row) = self.campaigns.get_mut(&(tenant.clone(), name.clone())) {
                    row.is_paused = false;
                    self.campaign_event("campaign.resumed", tenant, name, []);
                }
            }
            HeldWork::Callbacks => callbacks.into_iter().for_each(|id| self.callback_due(id)),
            HeldWork::Account(..) | HeldWork::Notifications => {}
        }
    }

    fn discard_notifications(&mut self) {
        let hold = self.meta.restore_hold.clone();
        if !hold.work.contains(&HeldWork::Notifications) {
            return;
        }
        for row in self
            .messages
            .iter_mut_if(|row| row.is_to_mail && row.id.index() <= hold.index)
        {
            row.is_to_mail = false;
        }
        let faxes: Vec<_> = self.fax_mail.values().map(|row| row.id).collect();
        for id in faxes.into_iter().filter(|id| id.index() <= hold.index) {
            self.fax_mail.remove(&id.0);
        }
        let sites = &self.sites;
        let is_mailed = |row: &JobCursor| {
            let (ClusterJob::Report(name), Some(own)) = (&row.duty, sites.get(&row.tenant)) else {
                return false;
            };
            own.site
                .reports
                .get(name)
                .is_some_and(|spec| !spec.email.is_empty())
        };
        for row in self.progress.iter_mut_if(is_mailed) {
            row.done = row.done.max(hold.at.0);
        }
        for row in self.targets.iter_mut_if(|row| row.is_mail_due) {
            row.is_mail_due = false;
        }
        let canaries = self.canaries.iter_mut_if(|row| row.rollback.is_some());
        for rollback in canaries.filter_map(|row| row.rollback.as_mut()) {
            rollback.is_mail_due = false;
        }
    }
}
