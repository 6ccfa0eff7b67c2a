//! Mailboxes: which calls go there, what is kept, and what becomes of it.
//!
//! Invariants: a message that is kept has the row of its sound, and both go together; no mailbox and no caller
//! can fill the disks; a caller finds the mailbox of an extension where the extension itself leads nowhere,
//! unless somebody has passed the caller on and gets the call back.

use strowger_model::acd::callback::CallbackRow;
use strowger_model::call::Caller;
use strowger_model::call::cdr::CdrRow;
use strowger_model::command::{Rejection, Reply, VoicemailChange};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{CallId, Extension, MailboxName, QueueName, RecordingId, TenantId, TenantKey};
use strowger_model::ivr::flow::MenuVisit;
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::operations::removed::Removal;
use strowger_model::security::tenure::NameKind;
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
        let complete = self.rows_in(&mailbox).filter(|row| row.ended_at.is_some());
        let keys: Vec<VoicemailKey> = complete.map(VoicemailRow::key).collect();
        for key in keys {
            // `get_mut` marks the row as changed, which refreshes MWI.
            if self.state.messages.get_mut(&key).is_some_and(|row| row.is_greeting) {
                self.delete_voicemail(&key);
            }
        }
    }

    /// The same, even before screening.
    pub(crate) fn recorded_voicemail(&self, id: RecordingId) -> Option<&VoicemailRow> {
        self.voicemail_or_greeting(id).filter(|row| row.is_recorded_message())
    }

    /// The message that a caller has left in this call, in a mailbox or in a flow. Flows note the id among the answers.
    pub(crate) fn voicemail_of_call(&self, cdr: &CdrRow) -> Option<RecordingId> {
        let in_visit = |visit: &MenuVisit| match &visit.script {
            Script::Mailbox(mailbox) => {
                let key = (cdr.tenant.clone(), mailbox.clone());
                let left = self.rows_in(&key).filter(|row| row.is_recorded_message() && row.call == cdr.call);
                left.last().map(|row| row.id)
            }
            Script::Fax(_) => None,
            Script::Menu(_) | Script::Flow(_) => {
                let spoken = visit.keys.iter();
                let mut spoken = spoken.filter_map(|key| key.parse::<RecordingId>().ok());
                spoken.find(|id| self.recorded_voicemail(*id).is_some())
            }
        };
        cdr.menus.iter().rev().find_map(in_visit)
    }

    /// How much of a mailbox the rows that count take, or of all mailboxes together if that is more, in percent. A
    /// caller who still speaks may take all the time there is.
    fn fullness(&self, key: &TenantKey<MailboxName>, counts: impl Fn(&VoicemailRow) -> bool) -> u64 {
        let count = |rows: usize| u64::try_from(rows).unwrap_or(u64::MAX);
        let all = || self.state.messages.values().filter(|row| counts(row));
        let parts = [
            (count(self.rows_in(key).filter(|row| counts(row)).count()), count(limits::MESSAGES_PER_MAILBOX)),
            (count(all().count()), count(limits::MESSAGES)),
            (all().map(VoicemailRow::quota_ms).sum(), limits::MESSAGES_MS),
        ];
        let percent = parts.map(|(is, most)| is.saturating_mul(100) / most);
        percent.into_iter().max().unwrap_or(0)
    }

    /// True while there is room in a mailbox for another message of this caller. One extension gets a part of
    /// the room, so that it cannot keep out all others.
    fn takes_messages(&self, key: &TenantKey<MailboxName>, from: &Caller) -> bool {
        let own = self.personal_extension(&key.0, from);
        let is_own = |row: &VoicemailRow| row.tenant == key.0 && row.from.extension == own;
        let has_part = own.is_none() || self.fullness(key, is_own) < limits::MESSAGES_OF_EXTENSION_PERCENT;
        has_part && self.fullness(key, |_| true) < 100
    }

    /// The same for a message that the caller of this call is about to leave. Callers who have proved nothing
    /// get a part of the room, too.
    pub(crate) fn accepts_voicemail_from(&self, id: CallId, mailbox: &MailboxName) -> bool {
        self.can_store_audio()
            && self.state.calls.get(&id).is_some_and(|call| {
                let (key, from) = ((call.tenant.clone(), mailbox.clone()), self.served_party(call));
                if from.is_authenticated() {
                    self.takes_messages(&key, &from)
                } else {
                    self.fullness(&key, |_| true) < limits::MESSAGES_OF_STRANGERS_PERCENT
                }
            })
    }

    /// The first of these that exists: the temporary greeting, `kind`, the unavailable greeting, the site's.
    pub(crate) fn greeting_of(&self, key: &TenantKey<MailboxName>, kind: GreetingKind) -> Option<MailboxAudio> {
        let own = [GreetingKind::Temporary, kind, GreetingKind::Unavailable]
            .into_iter()
            .find_map(|kind| self.personal_greeting(key, kind).filter(|row| !row.is_lost));
        let of_site = || self.mailbox_spec(key)?.greeting.map(MailboxAudio::Site);
        own.map(|row| MailboxAudio::Spoken(row.id)).or_else(of_site)
    }

    /// Somebody has finished speaking. False if there is too little to be kept.
    pub(crate) fn finish_voicemail(&mut self, key: &VoicemailKey) -> bool {
        let now = self.state.meta.now;
        let row = self.state.messages.get(key).filter(|row| row.ended_at.is_none());
        let Some(lasts_ms) = row.map(|row| now.since(row.left_at)) else {
            return false;
        };
        let needs_screening = self.has_level(3) && row.is_some_and(|row| !row.is_greeting);
        let shortest_ms = if needs_screening { limits::SCREENED_MS_MIN } else { limits::MESSAGE_MS_MIN };
        if lasts_ms < shortest_ms {
            self.delete_voicemail(key);
            return false;
        }
        let is_mailed = self.email_of(&(key.0.clone(), key.1.clone())).is_some();
        let Some(row) = self.state.messages.get_mut(key) else {
            return false;
        };
        row.ended_at = Some(now);
        row.is_to_mail = is_mailed && !row.is_greeting && !needs_screening;
        row.is_unscreened = needs_screening;
        let row = row.clone();
        self.state.batch.recordings.push(row.recording());
        if !row.is_greeting {
            self.message_came(&row);
        }
        true
    }

    /// Puts into a mailbox what a caller has said in a flow. False if it takes no messages.
    pub(crate) fn store_voicemail(&mut self, row: VoicemailRow) -> bool {
        let mailbox = (row.tenant.clone(), row.mailbox.clone());
        if self.mailbox_spec(&mailbox).is_none() || !self.takes_messages(&mailbox, &row.from) {
            return false;
        }
        let row = VoicemailRow { is_to_mail: self.email_of(&mailbox).is_some() && !row.is_unscreened, ..row };
        self.state.batch.recordings.push(row.recording());
        self.state.messages.insert(row.clone());
        self.message_came(&row);
        // The caller may go on in the call, and is not called back before its end.
        if self.state.callbacks.contains_key(&row.call) {
            self.back_off_callback(row.call);
        }
        true
    }

    /// There is a new message: tells programs, and the agents of a queue, unless it has to be screened first.
    pub(super) fn message_came(&mut self, row: &VoicemailRow) {
        if row.is_unscreened {
            let due = self.state.meta.now.plus(limits::MESSAGE_SAVED_MS);
            return self.state.set_deadline(due, Deadline::Voicemail(row.id));
        }
        let fields = [
            ("message", Value::from(row.id.to_string())),
            ("from", row.from.number.as_str().into()),
            ("lasts_ms", row.length_ms().into()),
        ];
        self.event("mailbox.message", &row.mailbox, fields);
        self.offer_message(row);
    }

    /// A mailbox has a new greeting: the old one goes.
    pub(crate) fn replace_greeting(&mut self, greeting: &VoicemailKey) {
        let mailbox = (greeting.0.clone(), greeting.1.clone());
        let kind = self.state.messages.get(greeting).map(|row| row.greeting);
        let is_old = |row: &&VoicemailRow| row.is_greeting && Some(row.greeting) == kind && row.id != greeting.2;
        let old = self.rows_in(&mailbox).filter(is_old);
        let old: Vec<VoicemailKey> = old.map(VoicemailRow::key).collect();
        old.iter().for_each(|key| self.delete_voicemail(key));
    }

    /// Deletes a message or greeting. Without its row nobody can hear the sound any more.
    pub(crate) fn delete_voicemail(&mut self, key: &VoicemailKey) {
        if let Some(row) = self.state.messages.remove(key) {
            self.state.batch.unrecorded.push(row.id);
            self.forget_message(&row);
        }
    }

    /// Offers a message in the mailbox of a queue to its agents, like a callback that its caller has asked
    /// for. If the caller cannot be called, they only hear it.
    fn offer_message(&mut self, message: &VoicemailRow) {
        let tenant = &message.tenant;
        let spec = self.mailbox_spec(&(tenant.clone(), message.mailbox.clone()));
        let Some(MailboxOwner::Queue(queue)) = spec.map(|spec| spec.owner.clone()) else {
            return;
        };
        let spec = self.queue_spec(&(tenant.clone(), queue.clone()));
        let rule = spec.and_then(|spec| spec.treatment.callback.as_ref());
        // The customer may be being called back for this very message, which came from another queue.
        let is_known = self.state.callbacks.contains_key(&message.call);
        // Strangers do not keep others from being called back.
        let most = if message.from.is_authenticated() { limits::CALLBACKS } else { limits::CALLBACKS / 2 };
        if rule.is_none() || is_known || self.state.callbacks.len() >= most {
            return;
        }
        if let Some(stands) = self.callback_of_caller(tenant, &queue, &message.from) {
            // One call is enough.
            if let Some(row) = self.state.callbacks.get_mut(&stands) {
                row.message.get_or_insert(message.id);
                row.has_talked = false;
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

    /// A message is gone: its caller is not called back for it any more, unless that is under way.
    fn forget_message(&mut self, message: &VoicemailRow) {
        let queue = QueueName::from(message.mailbox.as_str());
        let callback = self.callback_of_caller(&message.tenant, &queue, &message.from);
        // Somebody whose number is hidden or only claimed has one for each message.
        let callback = callback.unwrap_or(message.call);
        let callback = self.state.callbacks.get(&callback);
        let callback = callback.filter(|row| row.message == Some(message.id));
        let Some(row) = callback.filter(|row| row.state.call().is_none()) else {
            return;
        };
        let (id, next) = (row.id, self.unheard_voicemail(row));
        if id == message.call {
            self.drop_callback(id);
            // The caller has left another one.
            let next = next.and_then(|next| self.voicemail(next).cloned());
            if let Some(next) = next {
                self.offer_message(&next);
            }
        } else if let Some(row) = self.state.callbacks.get_mut(&id) {
            // The caller had asked for a callback before.
            row.message = next;
        }
    }

    /// Somebody has heard a message. One whose sound is lost cannot be heard, and stays new.
    pub(crate) fn mark_voicemail_heard(&mut self, key: &VoicemailKey) {
        let now = self.state.meta.now;
        let is_new = |row: &VoicemailRow| row.heard_at.is_none() && !row.is_lost;
        if self.state.messages.get(key).is_some_and(is_new)
            && let Some(row) = self.state.messages.get_mut(key)
        {
            row.heard_at = Some(now);
        }
    }

    /// The same, if this recording is a message.
    pub(crate) fn mark_recording_heard(&mut self, id: RecordingId) {
        let key = self.voicemail(id).map(VoicemailRow::key);
        if let Some(key) = key {
            self.mark_voicemail_heard(&key);
        }
    }

    /// No node of the exchange has the sound of a message or greeting any more.
    pub(crate) fn mark_voicemail_lost(&mut self, id: RecordingId) {
        let key = self.voicemail_or_greeting(id).map(VoicemailRow::key);
        if let Some(row) = key.and_then(|key| self.state.messages.get_mut(&key)) {
            row.is_lost = true;
        }
    }

    pub(crate) fn mark_voicemail_unheard(&mut self, id: RecordingId, since: TimeMs) {
        let key = self.voicemail(id).map(VoicemailRow::key);
        if let Some(row) = key.and_then(|key| self.state.messages.get_mut(&key)) {
            row.heard_at = row.heard_at.filter(|at| *at < since);
        }
    }

    /// Changes a message that somebody has named, or deletes a greeting.
    pub(crate) fn change_voicemail_by_id(
        &mut self,
        tenant: &TenantId,
        id: RecordingId,
        change: VoicemailChange,
    ) -> Reply {
        let row = self.voicemail_or_greeting(id);
        let Some(row) = row.filter(|row| row.tenant == *tenant && !row.is_unscreened) else {
            return Reply::Refused(Rejection::NotFound(format!("message {id}")));
        };
        if row.is_greeting && change != VoicemailChange::Remove {
            let what = format!("{id} is the greeting of {}, and no message", row.mailbox);
            return Reply::Refused(Rejection::Conflict(what));
        }
        let key = row.key();
        match self.change_voicemail(&key, change) {
            Ok(()) => Reply::Done,
            Err(refusal) => Reply::Refused(refusal),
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
                let row = self.state.messages.get_mut_quietly(key);
                if let Some(row) = row.filter(|row| row.mailbox == from) {
                    row.is_to_mail = false;
                }
            }
            VoicemailChange::PassOn(to) => {
                let mailbox = (key.0.clone(), to);
                if self.mailbox_spec(&mailbox).is_none() {
                    return Err(Rejection::NotFound(format!("mailbox {}", mailbox.1)));
                }
                let row = self.state.messages.get(key);
                let has_room = row.is_none_or(|row| self.takes_messages(&mailbox, &row.from));
                let would_be_hidden = self.first_own_voicemail(&mailbox).is_some_and(|first| key.2.0 < first);
                if mailbox.1 == key.1 || !has_room || would_be_hidden {
                    let what = format!("the mailbox {} does not take it", mailbox.1);
                    return Err(Rejection::Conflict(what));
                }
                let is_to_mail = self.email_of(&mailbox).is_some();
                if let Some(row) = self.state.messages.remove(key) {
                    self.forget_message(&row);
                    let row = VoicemailRow { mailbox: mailbox.1, heard_at: None, is_to_mail, ..row };
                    self.offer_message(&row);
                    self.state.messages.insert(row);
                }
            }
        }
        Ok(())
    }

    /// Takes the voicemail of removed mailboxes out of use: another person may get that extension.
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

    /// Restores the voicemail of mailboxes that return with a rollback to `version`.
    pub(crate) fn restore_voicemails(&mut self, site: &Site, version: u64) {
        let tenures = self.tenures(&site.tenant);
        let returns = |row: &VoicemailRow| {
            let was_there = row.removal.is_some_and(|removal| {
                let resumes =
                    |kind| tenures.resumes(kind, row.mailbox.as_str(), removal.version - 1, |term| term.custody);
                version < removal.version && resumes(NameKind::Extension) && resumes(NameKind::Queue)
            });
            was_there && row.tenant == site.tenant && has_owner(site, row)
        };
        for row in self.state.messages.iter_mut_if(returns) {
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
