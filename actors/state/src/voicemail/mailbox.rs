//! Queries about mailboxes, their messages and greetings.

use strowger_model::ids::{Extension, MailboxName, QueueName, RecordingId, TenantId, TenantKey};
use strowger_model::operations::restore_hold::HeldWork;
use strowger_model::security::ownership::{NameHandover, NameKind};
use strowger_model::site::{MailboxOwner, MailboxSpec, Site};
use strowger_model::voicemail::mailbox::{GreetingKind, VoicemailCounts, VoicemailRow};

use crate::State;

impl State {
    pub fn mailbox_spec(&self, key: &TenantKey<MailboxName>) -> Option<&MailboxSpec> {
        self.site(&key.0)?.mailboxes.all.get(&key.1)
    }

    pub fn has_mailbox(&self, key: &TenantKey<Extension>) -> bool {
        let all = self.site(&key.0).map(|site| &site.mailboxes.all);
        let Some(all) = all.filter(|all| !all.is_empty()) else {
            return false;
        };
        let spec = all.get(&MailboxName::from(key.1.as_str()));
        spec.is_some_and(|spec| spec.owner == MailboxOwner::Extension(key.1.clone()))
    }

    /// All rows of a mailbox, oldest first: messages, greetings and recordings in progress.
    pub fn mailbox_rows(&self, key: &TenantKey<MailboxName>) -> impl Iterator<Item = &VoicemailRow> {
        let row_key = |id| (key.0.clone(), key.1.clone(), RecordingId(id));
        let rows = self.messages.range(row_key(0)..=row_key(u64::MAX));
        rows.map(|(_, row)| row).filter(|row| row.removal.is_none())
    }

    /// The messages in a mailbox, oldest first.
    pub fn voicemails_in(&self, key: &TenantKey<MailboxName>) -> impl Iterator<Item = &VoicemailRow> {
        self.mailbox_rows(key).filter(|row| row.is_message())
    }

    /// The lowest message id that the mailbox's portal user may play, which hides a previous owner's messages. `None`
    /// if there was no previous owner, and below feature level 3.
    pub fn first_visible_voicemail_id(&self, key: &TenantKey<MailboxName>) -> Option<u64> {
        let (ownership_history, extension) = (self.ownership_history(&key.0), Extension::from(key.1.as_str()));
        // Avoids scanning all users for most mailboxes.
        ownership_history.first_visible_id(&extension, u64::MAX)?;
        let user = self
            .users
            .values()
            .find(|user| user.access.tenant == key.0 && user.access.extension.as_ref() == Some(&extension))?;
        ownership_history.first_visible_id(&extension, user.grant_id())
    }

    pub fn voicemail_counts(&self, key: &TenantKey<MailboxName>) -> VoicemailCounts {
        self.voicemail_counts_from(key, 0)
    }

    /// Counts only messages with an id of at least `first`.
    pub(crate) fn voicemail_counts_from(&self, key: &TenantKey<MailboxName>, first: u64) -> VoicemailCounts {
        let (mut new, mut old) = (0, 0);
        for row in self.voicemails_in(key).filter(|row| row.id.0 >= first) {
            match row.played_at {
                None => new += 1,
                Some(_) => old += 1,
            }
        }
        VoicemailCounts { new, old }
    }

    pub fn voicemail(&self, id: RecordingId) -> Option<&VoicemailRow> {
        self.voicemail_or_greeting(id).filter(|row| row.is_message())
    }

    /// The message or recorded personal greeting with this id.
    pub fn voicemail_or_greeting(&self, id: RecordingId) -> Option<&VoicemailRow> {
        let mut rows = self.messages.values();
        rows.find(|row| row.id == id && row.ended_at.is_some() && row.removal.is_none())
    }

    pub fn email_of(&self, key: &TenantKey<MailboxName>) -> Option<&str> {
        self.mailbox_spec(key)?.email.as_deref()
    }

    /// Messages awaiting e-mail delivery, each with its recipient.
    pub fn voicemails_to_email(&self) -> impl Iterator<Item = (&VoicemailRow, &str)> {
        let is_due = |row: &&VoicemailRow| row.is_mail_due && !row.is_lost && row.removal.is_none();
        let rows = self.messages.values().filter(is_due);
        let hold = &self.meta.restore_hold;
        let rows = rows.filter(move |row| !hold.covers(&HeldWork::Notifications, row.id.index()));
        rows.filter_map(move |row| {
            let mailbox = (row.tenant.clone(), row.mailbox.clone());
            Some((row, self.email_of(&mailbox)?))
        })
    }

    pub fn personal_greeting(&self, key: &TenantKey<MailboxName>, kind: GreetingKind) -> Option<&VoicemailRow> {
        let is_match = |row: &&VoicemailRow| row.is_greeting && row.greeting == kind && row.ended_at.is_some();
        self.mailbox_rows(key).find(is_match)
    }

    /// The voicemail and greetings that applying `site` would orphan. Messages stay accessible while their extension or
    /// queue remains, even without a mailbox.
    pub fn orphaned_voicemails(&self, site: &Site) -> impl Iterator<Item = &VoicemailRow> {
        let in_use = self.messages.values().filter(|row| row.removal.is_none());
        in_use.filter(|row| row.tenant == site.tenant && !has_owner(site, row))
    }

    /// The voicemail and greetings that become inaccessible when their extension or queue name passes to a new owner.
    pub fn handed_over_voicemails(
        &self,
        tenant: &TenantId,
        handover: NameHandover<'_>,
    ) -> impl Iterator<Item = &VoicemailRow> {
        let has_mailbox = matches!(handover.kind, NameKind::Extension | NameKind::Queue);
        let key = (tenant.clone(), MailboxName::from(handover.name));
        let rows: Vec<&VoicemailRow> = self.mailbox_rows(&key).filter(|_| has_mailbox).collect();
        rows.into_iter()
    }
}

pub fn has_owner(site: &Site, row: &VoicemailRow) -> bool {
    let name = row.mailbox.as_str();
    let is_named =
        || site.extensions.contains_key(&Extension::from(name)) || site.queues.contains_key(&QueueName::from(name));
    site.mailboxes.all.contains_key(&row.mailbox) || !row.is_greeting && is_named()
}
