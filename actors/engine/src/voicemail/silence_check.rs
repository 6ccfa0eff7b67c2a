//! Discards silent messages. A new voicemail causes no MWI, event, e-mail or callback until the node that recorded it
//! has checked it for speech. Without a result, it is delivered at its deadline.

use strowger_model::command::Reply;
use strowger_model::crm::interaction::Channel;
use strowger_model::crm::{Interaction, keys};
use strowger_model::encoding::decode_row;
use strowger_model::ids::{CallId, RecordingId};
use strowger_model::operations::event::Value;
use strowger_model::ports::{Rows, Table};
use strowger_model::voicemail::mailbox::VoicemailRow;

use crate::Engine;

/// Maximum interactions scanned among those of a customer that began in the same millisecond.
const INTERACTION_SCAN_LIMIT: usize = 64;

impl Engine {
    fn unchecked_voicemail(&self, id: RecordingId) -> Option<&VoicemailRow> {
        self.state.messages.values().find(|row| row.id == id && row.awaits_silence_check)
    }

    /// Applies a silence check result that arrives after the caller has left voicemail.
    pub(crate) fn voicemail_silence_checked(&mut self, rows: &mut dyn Rows, id: RecordingId, is_silent: bool) -> Reply {
        if is_silent && let Some(call) = self.unchecked_voicemail(id).map(|row| row.call) {
            self.unlink_voicemail(rows, call, id);
        }
        self.finish_silence_check(id, is_silent);
        Reply::Done
    }

    /// Delivers or discards a message. Once it is delivered, later results are ignored.
    pub(crate) fn finish_silence_check(&mut self, id: RecordingId, is_silent: bool) {
        let Some(mut row) = self.unchecked_voicemail(id).cloned() else {
            return;
        };
        if is_silent {
            let fields = [("call", Value::from(row.call.to_string())), ("lasts_ms", row.length_ms().into())];
            self.event("mailbox.silent", &row.mailbox, fields);
            return self.delete_voicemail(&row.key());
        }
        row.awaits_silence_check = false;
        row.is_mail_due = self.email_of(&(row.tenant.clone(), row.mailbox.clone())).is_some();
        self.state.messages.insert(row.clone());
        if row.removal.is_none() {
            self.deliver_voicemail(&row);
        }
        // A caller who zeroed out to the operator is not called back during that call.
        let call = self.state.calls.get(&row.call);
        let continues = call.is_some_and(|call| !call.is_over() && call.mailbox().is_none());
        let callback = self.state.callbacks.get(&row.call);
        if continues && callback.is_some_and(|callback| callback.message == Some(id)) {
            self.back_off_callback(row.call);
        }
    }

    /// Removes a discarded message from the customer's timeline, which was written at hangup.
    fn unlink_voicemail(&mut self, rows: &mut dyn Rows, call: CallId, id: RecordingId) {
        let cdr = self.ended_call_cdr(rows, call);
        let prefix = cdr.and_then(|cdr| Some(keys::contacts_at(&cdr.tenant, cdr.customer.as_ref()?, cdr.started_at)));
        let Some(prefix) = prefix else {
            return;
        };
        for (key, value) in rows.scan(Table::Interaction, &prefix, None, INTERACTION_SCAN_LIMIT) {
            if let Some(mut interaction) = decode_row::<Interaction>(&value)
                && interaction.voicemail == Some(id)
            {
                interaction.voicemail = None;
                if interaction.channel == Channel::Voicemail {
                    interaction.channel = Channel::Call;
                }
                self.writer(rows).put(Table::Interaction, &key, &interaction);
            }
        }
    }
}
