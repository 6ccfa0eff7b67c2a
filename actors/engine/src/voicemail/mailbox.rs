//! Mailboxes: quotas, message storage and the message lifecycle.
//!
//! Invariants: a stored message has a recording row, and both are deleted together; no mailbox or caller can fill the
//! disks; a caller reaches an extension's mailbox when the extension is unavailable, unless the call was transferred
//! and is recalled.

use strowger_model::acd::callback::CallbackRow;
use strowger_model::call::Caller;
use strowger_model::call::cdr::CdrRow;
use strowger_model::command::{Rejection, Reply, VoicemailChange};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{CallId, Extension, MailboxName, QueueName, RecordingId, TenantId, TenantKey};
use strowger_model::ivr::flow::IvrSession;
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::operations::removed_objects::Removal;
use strowger_model::security::ownership::NameKind;
use strowger_model::site::{MailboxOwner, Script, Site};
use strowger_model::time::TimeMs;
use strowger_model::voicemail::mailbox::{GreetingKind, MailboxAudio, VoicemailKey, VoicemailRow};
use strowger_state::voicemail::mailbox::has_owner;

use crate::Engine;

impl Engine {
    /// Clears the PIN and greetings for a new portal user. Messages stay in the box for administrators, because no
    /// rollback could restore them.
    pub(crate) fn reset_mailbox_for_successor(&mut self, owner: &TenantKey<Extension>) {
        self.state.voicemail_pins.remove(owner);
        let mailbox = (owner.0.clone(), MailboxName::from(owner.1.as_str()));
        let complete = self.mailbox_rows(&mailbox).filter(|row| row.ended_at.is_some());
        let keys: Vec<VoicemailKey> = complete.map(VoicemailRow::key).collect();
        for key in keys {
            // `get_mut` marks the row as changed, which refreshes MWI.
            if self.state.messages.get_mut(&key).is_some_and(|row| row.is_greeting) {
                self.delete_voicemail(&key);
            }
        }
    }

    /// A recorded message, even if its silence check is pending.
    pub(crate) fn recorded_voicemail(&self, id: RecordingId) -> Option<&VoicemailRow> {
        self.voicemail_or_greeting(id).filter(|row| row.is_recorded_message())
    }

    /// The message left in this call, in a mailbox or in a flow. Flows store its ID among the answers.
    pub(crate) fn voicemail_of_call(&self, cdr: &CdrRow) -> Option<RecordingId> {
        let in_session = |session: &IvrSession| match &session.script {
            Script::Mailbox(mailbox) => {
                let key = (cdr.tenant.clone(), mailbox.clone());
                let messages = self.mailbox_rows(&key).filter(|row| row.is_recorded_message() && row.call == cdr.call);
                messages.last().map(|row| row.id)
            }
            Script::Fax(_) => None,
            Script::Menu(_) | Script::Flow(_) => {
                let inputs = session.inputs.iter();
                let mut recordings = inputs.filter_map(|input| input.parse::<RecordingId>().ok());
                recordings.find(|id| self.recorded_voicemail(*id).is_some())
            }
        };
        cdr.menus.iter().rev().find_map(in_session)
    }

    /// The percentage of quota that the matching rows use: the highest of the per-mailbox message limit, the global
    /// message limit and the global duration limit. A message still being recorded counts at its maximum length.
    fn usage_percent(&self, key: &TenantKey<MailboxName>, predicate: impl Fn(&VoicemailRow) -> bool) -> u64 {
        let count = |rows: usize| u64::try_from(rows).unwrap_or(u64::MAX);
        let all = || self.state.messages.values().filter(|row| predicate(row));
        let quotas = [
            (count(self.mailbox_rows(key).filter(|row| predicate(row)).count()), count(limits::MESSAGES_PER_MAILBOX)),
            (count(all().count()), count(limits::MESSAGES)),
            (all().map(VoicemailRow::quota_ms).sum(), limits::MESSAGES_TOTAL_MS),
        ];
        let percent = quotas.map(|(used, max)| used.saturating_mul(100) / max);
        percent.into_iter().max().unwrap_or(0)
    }

    /// Whether a mailbox has capacity for another message from this caller. One extension may use only a share, so that
    /// it cannot lock out other callers.
    fn has_mailbox_capacity(&self, key: &TenantKey<MailboxName>, from: &Caller) -> bool {
        let extension = self.personal_extension(&key.0, from);
        let is_from_extension = |row: &VoicemailRow| row.tenant == key.0 && row.from.extension == extension;
        let is_within_quota =
            extension.is_none() || self.usage_percent(key, is_from_extension) < limits::EXTENSION_MESSAGES_PERCENT;
        is_within_quota && self.usage_percent(key, |_| true) < 100
    }

    /// Whether this call's caller may leave a message. Unauthenticated callers are also limited to a share.
    pub(crate) fn accepts_voicemail_from(&self, id: CallId, mailbox: &MailboxName) -> bool {
        self.can_store_audio()
            && self.state.calls.get(&id).is_some_and(|call| {
                let (key, from) = ((call.tenant.clone(), mailbox.clone()), self.served_party(call));
                if from.is_authenticated() {
                    self.has_mailbox_capacity(&key, &from)
                } else {
                    self.usage_percent(&key, |_| true) < limits::GUEST_MESSAGES_PERCENT
                }
            })
    }

    /// The greeting to play, which is the first of these that exists: the temporary greeting, the greeting of `kind`,
    /// the unavailable greeting, the site's default.
    pub(crate) fn greeting_of(&self, key: &TenantKey<MailboxName>, kind: GreetingKind) -> Option<MailboxAudio> {
        let personal = [GreetingKind::Temporary, kind, GreetingKind::Unavailable]
            .into_iter()
            .find_map(|kind| self.personal_greeting(key, kind).filter(|row| !row.is_lost));
        let site_default = || self.mailbox_spec(key)?.greeting.map(MailboxAudio::Site);
        personal.map(|row| MailboxAudio::Recorded(row.id)).or_else(site_default)
    }

    /// Finalises a recording. Returns false if it is too short to keep.
    pub(crate) fn finish_voicemail(&mut self, key: &VoicemailKey) -> bool {
        let now = self.state.meta.now;
        let row = self.state.messages.get(key).filter(|row| row.ended_at.is_none());
        let Some(duration_ms) = row.map(|row| now.since(row.left_at)) else {
            return false;
        };
        let needs_silence_check = self.has_level(3) && row.is_some_and(|row| !row.is_greeting);
        let min_ms = if needs_silence_check { limits::SILENCE_CHECK_MS_MIN } else { limits::MESSAGE_MS_MIN };
        if duration_ms < min_ms {
            self.delete_voicemail(key);
            return false;
        }
        let has_email = self.email_of(&(key.0.clone(), key.1.clone())).is_some();
        let Some(row) = self.state.messages.get_mut(key) else {
            return false;
        };
        row.ended_at = Some(now);
        row.is_mail_due = has_email && !row.is_greeting && !needs_silence_check;
        row.awaits_silence_check = needs_silence_check;
        let row = row.clone();
        self.state.batch.recordings.push(row.recording());
        if !row.is_greeting {
            self.deliver_voicemail(&row);
        }
        true
    }

    /// Stores a message recorded in a flow. Returns false if the mailbox is missing or full.
    pub(crate) fn store_voicemail(&mut self, row: VoicemailRow) -> bool {
        let mailbox = (row.tenant.clone(), row.mailbox.clone());
        if self.mailbox_spec(&mailbox).is_none() || !self.has_mailbox_capacity(&mailbox, &row.from) {
            return false;
        }
        let row = VoicemailRow { is_mail_due: self.email_of(&mailbox).is_some() && !row.awaits_silence_check, ..row };
        self.state.batch.recordings.push(row.recording());
        self.state.messages.insert(row.clone());
        self.deliver_voicemail(&row);
        // The call may continue, and the caller must not be called back before it ends.
        if self.state.callbacks.contains_key(&row.call) {
            self.back_off_callback(row.call);
        }
        true
    }

    /// Emits the event for a new message and offers it to its queue's agents, unless its silence check is pending.
    pub(super) fn deliver_voicemail(&mut self, row: &VoicemailRow) {
        if row.awaits_silence_check {
            let due = self.state.meta.now.plus(limits::MESSAGE_SAVE_TIMEOUT_MS);
            return self.state.set_deadline(due, Deadline::Voicemail(row.id));
        }
        let fields = [
            ("message", Value::from(row.id.to_string())),
            ("from", row.from.number.as_str().into()),
            ("lasts_ms", row.length_ms().into()),
        ];
        self.event("mailbox.message", &row.mailbox, fields);
        self.offer_message_callback(row);
    }

    /// Deletes the greeting that a new one replaces.
    pub(crate) fn replace_greeting(&mut self, greeting: &VoicemailKey) {
        let mailbox = (greeting.0.clone(), greeting.1.clone());
        let kind = self.state.messages.get(greeting).map(|row| row.greeting);
        let is_old = |row: &&VoicemailRow| row.is_greeting && Some(row.greeting) == kind && row.id != greeting.2;
        let old = self.mailbox_rows(&mailbox).filter(is_old);
        let old: Vec<VoicemailKey> = old.map(VoicemailRow::key).collect();
        old.iter().for_each(|key| self.delete_voicemail(key));
    }

    /// Deletes a message or greeting. Without its row, the audio can no longer be played.
    pub(crate) fn delete_voicemail(&mut self, key: &VoicemailKey) {
        if let Some(row) = self.state.messages.remove(key) {
            self.state.batch.discarded_recordings.push(row.id);
            self.cancel_message_callback(&row);
        }
    }

    /// Offers a message in a queue's mailbox to its agents as a callback. If the caller cannot be dialled, the agent
    /// only listens to it.
    fn offer_message_callback(&mut self, message: &VoicemailRow) {
        let tenant = &message.tenant;
        let spec = self.mailbox_spec(&(tenant.clone(), message.mailbox.clone()));
        let Some(MailboxOwner::Queue(queue)) = spec.map(|spec| spec.owner.clone()) else {
            return;
        };
        let spec = self.queue_spec(&(tenant.clone(), queue.clone()));
        let rule = spec.and_then(|spec| spec.treatment.callback.as_ref());
        // A callback for this message may already be in progress if it was forwarded from another queue.
        let has_callback = self.state.callbacks.contains_key(&message.call);
        // Unauthenticated callers may use only half of the capacity, so that they cannot crowd out other callers.
        let max = if message.from.is_authenticated() { limits::CALLBACKS } else { limits::CALLBACKS / 2 };
        if rule.is_none() || has_callback || self.state.callbacks.len() >= max {
            return;
        }
        if let Some(existing) = self.callback_of_caller(tenant, &queue, &message.from) {
            // One callback per caller is enough.
            if let Some(row) = self.state.callbacks.get_mut(&existing) {
                row.message.get_or_insert(message.id);
                row.reached_agent = false;
            }
            return;
        }
        let fields = [
            ("queue", Value::from(queue.as_str())),
            ("number", message.from.number.as_str().into()),
            ("message", message.id.to_string().into()),
        ];
        self.event("callback.taken", message.call, fields);
        self.state.callbacks.insert(CallbackRow {
            order: message.id.0,
            since: message.left_at,
            customer: message.customer.clone(),
            message: Some(message.id),
            ..CallbackRow::new(
                message.call,
                tenant.clone(),
                queue,
                message.from.clone(),
                message.to.clone(),
                self.state.meta.now,
            )
        });
        self.index_callback(message.call);
    }

    /// Cancels the callback for a removed message, unless it is in progress.
    fn cancel_message_callback(&mut self, message: &VoicemailRow) {
        let queue = QueueName::from(message.mailbox.as_str());
        let callback = self.callback_of_caller(&message.tenant, &queue, &message.from);
        // A caller with a withheld or unverified number has one callback per message.
        let callback = callback.unwrap_or(message.call);
        let callback = self.state.callbacks.get(&callback);
        let callback = callback.filter(|row| row.message == Some(message.id));
        let Some(row) = callback.filter(|row| row.state.call().is_none()) else {
            return;
        };
        let (id, next) = (row.id, self.unplayed_voicemail(row));
        if id == message.call {
            self.drop_callback(id);
            // The caller may have left another message.
            let next = next.and_then(|next| self.voicemail(next).cloned());
            if let Some(next) = next {
                self.offer_message_callback(&next);
            }
        } else if let Some(row) = self.state.callbacks.get_mut(&id) {
            // The callback was requested independently of this message.
            row.message = next;
        }
    }

    /// Marks a message as heard. A message whose audio is lost stays new.
    pub(crate) fn mark_voicemail_heard(&mut self, key: &VoicemailKey) {
        let now = self.state.meta.now;
        let is_new = |row: &VoicemailRow| row.played_at.is_none() && !row.is_lost;
        if self.state.messages.get(key).is_some_and(is_new)
            && let Some(row) = self.state.messages.get_mut(key)
        {
            row.played_at = Some(now);
        }
    }

    /// Marks a recording as heard, if it is a voicemail message.
    pub(crate) fn mark_recording_heard(&mut self, id: RecordingId) {
        let key = self.voicemail(id).map(VoicemailRow::key);
        if let Some(key) = key {
            self.mark_voicemail_heard(&key);
        }
    }

    /// Marks a message or greeting whose audio no node has any more.
    pub(crate) fn mark_voicemail_lost(&mut self, id: RecordingId) {
        let key = self.voicemail_or_greeting(id).map(VoicemailRow::key);
        if let Some(row) = key.and_then(|key| self.state.messages.get_mut(&key)) {
            row.is_lost = true;
        }
    }

    pub(crate) fn mark_voicemail_unheard(&mut self, id: RecordingId, since: TimeMs) {
        let key = self.voicemail(id).map(VoicemailRow::key);
        if let Some(row) = key.and_then(|key| self.state.messages.get_mut(&key)) {
            row.played_at = row.played_at.filter(|at| *at < since);
        }
    }

    /// Changes a message by ID, or deletes a greeting.
    pub(crate) fn change_voicemail_by_id(
        &mut self,
        tenant: &TenantId,
        id: RecordingId,
        change: VoicemailChange,
    ) -> Reply {
        let row = self.voicemail_or_greeting(id);
        let Some(row) = row.filter(|row| row.tenant == *tenant && !row.awaits_silence_check) else {
            return Reply::Refused(Rejection::NotFound(format!("message {id}")));
        };
        if row.is_greeting && change != VoicemailChange::Remove {
            let reason = format!("{id} is the greeting of {}, and no message", row.mailbox);
            return Reply::Refused(Rejection::Conflict(reason));
        }
        let key = row.key();
        match self.change_voicemail(&key, change) {
            Ok(()) => Reply::Done,
            Err(rejection) => Reply::Refused(rejection),
        }
    }

    pub(crate) fn change_voicemail(&mut self, key: &VoicemailKey, change: VoicemailChange) -> Result<(), Rejection> {
        match change {
            VoicemailChange::Remove => self.delete_voicemail(key),
            VoicemailChange::Heard => self.mark_voicemail_heard(key),
            VoicemailChange::Keep(is_kept) => {
                if let Some(row) = self.state.messages.get_mut(key) {
                    row.is_kept = is_kept;
                }
            }
            VoicemailChange::Mailed(from) => {
                let row = self.state.messages.get_mut_untracked(key);
                if let Some(row) = row.filter(|row| row.mailbox == from) {
                    row.is_mail_due = false;
                }
            }
            VoicemailChange::Forward(to) => {
                let mailbox = (key.0.clone(), to);
                if self.mailbox_spec(&mailbox).is_none() {
                    return Err(Rejection::NotFound(format!("mailbox {}", mailbox.1)));
                }
                let row = self.state.messages.get(key);
                let has_capacity = row.is_none_or(|row| self.has_mailbox_capacity(&mailbox, &row.from));
                let would_be_hidden = self.first_visible_voicemail_id(&mailbox).is_some_and(|first| key.2.0 < first);
                if mailbox.1 == key.1 || !has_capacity || would_be_hidden {
                    let reason = format!("the mailbox {} does not take it", mailbox.1);
                    return Err(Rejection::Conflict(reason));
                }
                let is_mail_due = self.email_of(&mailbox).is_some();
                if let Some(row) = self.state.messages.remove(key) {
                    self.cancel_message_callback(&row);
                    let row = VoicemailRow { mailbox: mailbox.1, played_at: None, is_mail_due, ..row };
                    self.offer_message_callback(&row);
                    self.state.messages.insert(row);
                }
            }
        }
        Ok(())
    }

    /// Retires the voicemail of removed mailboxes, since the extension may be reassigned.
    pub(crate) fn reconcile_mailboxes(&mut self, site: &Site, removal: Removal) {
        let orphaned: Vec<VoicemailKey> = self.orphaned_voicemails(site).map(VoicemailRow::key).collect();
        for key in orphaned {
            if !self.has_level(2) {
                self.delete_voicemail(&key);
            } else if let Some(row) = self.state.messages.get_mut(&key) {
                row.removal = Some(removal);
            }
        }
    }

    /// Restores the voicemail of mailboxes that a rollback to `version` brings back.
    pub(crate) fn restore_voicemails(&mut self, site: &Site, version: u64) {
        let ownership_history = self.ownership_history(&site.tenant);
        let is_restorable = |row: &VoicemailRow| {
            let existed = row.removal.is_some_and(|removal| {
                let resumes = |kind| {
                    ownership_history
                        .resumes(kind, row.mailbox.as_str(), removal.version - 1, |period| period.generation)
                };
                version < removal.version && resumes(NameKind::Extension) && resumes(NameKind::Queue)
            });
            existed && row.tenant == site.tenant && has_owner(site, row)
        };
        for row in self.state.messages.iter_mut_if(is_restorable) {
            row.removal = None;
        }
    }

    pub(crate) fn reset_voicemail_pin(&mut self, key: &TenantKey<Extension>) -> Reply {
        if self.mailbox_spec(&(key.0.clone(), key.1.as_str().into())).is_none() {
            return Reply::Refused(Rejection::NotFound(format!("mailbox {}", key.1)));
        }
        self.state.voicemail_pins.remove(key);
        if let Some(usage) = self.state.usage.get_mut(key) {
            usage.wrong_pins = 0;
        }
        self.event("mailbox.pin_reset", &key.1, []);
        Reply::Done
    }
}
