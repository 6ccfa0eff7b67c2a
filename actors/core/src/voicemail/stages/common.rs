//! Somebody speaks into a mailbox, or hears what others have spoken there: the part that leaving a message
//! ([`VoicemailDeposit`](crate::call::stage::VoicemailDeposit)) and hearing messages ([`VoicemailRetrieval`](crate::call::stage::VoicemailRetrieval)) have in common.
//!
//! Invariants: what the caller hears has a number, as in menus, and an answer to an earlier prompt changes
//! nothing; the sound of a message begins with a commit; the caller hears that it is saved only after two
//! nodes have it.

use crate::call::CallRow;
use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::{Speaking, Stage};
use crate::ids::{CallId, MailboxName, RecordingId};
use crate::ivr::flow::{Expects, MenuAnswer};
use crate::ivr::speech::Key;
use crate::limits;
use crate::state::{Deadline, State};
use crate::voicemail::mailbox::{MailSound, MessageKey, MessageRow, Spoken};

/// Ends what a caller speaks.
const END: char = '#';

impl Speaking {
    /// The only key that changes something. Somebody may press others while speaking, as often as they like.
    pub(crate) fn expects(&self) -> Expects {
        Expects::Only(Key::parse(END).filter(|_| !self.is_done))
    }
}

/// A stage in which the caller is in a mailbox, and may speak there.
pub(crate) trait InMailbox: Sized {
    /// True if the caller speaks the greeting of the mailbox there, and no message.
    const IS_GREETING: bool;

    /// The mailbox.
    fn mailbox(&self) -> &MailboxName;

    /// The same stage, in which the caller speaks, and hears this meanwhile.
    fn with(self, speaking: Speaking, hears: Option<MailSound>) -> Self;
}

/// How it goes on when somebody who speaks has pressed a key, or the time for that is over.
pub(crate) enum Spoke<S> {
    /// Nothing: the second copy of the sound is awaited.
    Waits,
    /// The caller speaks on, or has finished, in this stage.
    GoesOn(S),
    /// The caller has said too little for it to be kept.
    TooLittle(S),
}

/// The audio that the caller hears in a mailbox. The first key ends it.
pub(crate) fn mailbox_audio(
    call: &CallRow,
    observed: &CallObserved,
    hears: Option<&MailSound>,
) -> Audio {
    let is_answered = observed.answering == Some(call.prompts);
    match hears.filter(|_| !is_answered) {
        Some(sound) => Audio::Mailbox(sound.clone(), call.prompts),
        None => Audio::Silence,
    }
}

/// True for an answer that does not end what the caller speaks: another key than #.
fn speaks_on(answer: &MenuAnswer) -> bool {
    matches!(answer, MenuAnswer::Key(key) if key.as_char() != END)
}

impl CallRow {
    /// How far the caller has come who speaks, into a mailbox or for a flow.
    pub(crate) fn speaking(&self) -> Option<&Speaking> {
        match &self.stage {
            Stage::VoicemailDeposit(leaving) => leaving.speaking(),
            Stage::VoicemailRetrieval(collecting) => collecting.speaking(),
            Stage::Ivr(guided) => guided.speaking(),
            _ => None,
        }
    }

    /// The sound that the caller speaks now, into a mailbox or for a flow.
    pub fn speaks(&self) -> Option<Spoken> {
        let speaking = self.speaking().filter(|speaking| !speaking.is_done);
        speaking.map(|speaking| speaking.spoken)
    }

    /// The sound that the caller has spoken so. The caller waits until two nodes have it.
    pub fn saves(&self) -> Option<Spoken> {
        let speaking = self.speaking().filter(|speaking| speaking.is_done);
        speaking.map(|speaking| speaking.spoken)
    }

    /// The message or greeting that this sound becomes.
    fn message_of(&self, spoken: Spoken) -> Option<MessageKey> {
        let mailbox = self.mailbox()?.clone();
        Some((self.tenant.clone(), mailbox, spoken.recording))
    }

    /// The mailbox in which the caller is.
    pub fn mailbox(&self) -> Option<&MailboxName> {
        match &self.stage {
            Stage::VoicemailDeposit(leaving) => Some(&leaving.mailbox),
            Stage::VoicemailRetrieval(collecting) => Some(&collecting.mailbox),
            _ => None,
        }
    }

    /// The prompt that the caller hears in a menu, flow or mailbox, or a party that is asked for secret digits: its
    /// number, and how long the exchange waits for a key behind it, ms.
    pub fn prompt(&self) -> Option<(u32, u64)> {
        let wait_ms = match &self.stage {
            Stage::Ivr(guided) => return Some((guided.run.prompt, guided.wait_ms)),
            Stage::VoicemailDeposit(leaving) => leaving.wait_ms(),
            Stage::VoicemailRetrieval(collecting) => collecting.wait_ms(),
            Stage::SecureDtmf(confiding) => confiding.awaits()?,
            _ => return None,
        };
        Some((self.prompts, wait_ms))
    }

    /// The caller hears something else in a mailbox from now on.
    pub(crate) fn goes_on_in_mailbox(&mut self, stage: Stage) {
        self.prompts = self.prompts.saturating_add(1);
        self.stage = stage;
    }
}

impl State {
    /// The caller hears a tone, and speaks from now on. Returns the stage in which the call goes on, or
    /// `None` if the call is gone.
    pub(crate) fn speak_into<S: InMailbox>(&mut self, id: CallId, stage: S) -> Option<S> {
        let speaking = self.begin_speaking(id, stage.mailbox(), S::IS_GREETING)?;
        Some(stage.with(speaking, Some(MailSound::Tone)))
    }

    /// Somebody who speaks has pressed a key, or the time for that is over.
    pub(crate) fn speaking_answered<S: InMailbox>(
        &mut self,
        id: CallId,
        (stage, speaking): (S, Speaking),
        answer: &MenuAnswer,
    ) -> Spoke<S> {
        if speaking.is_done {
            return Spoke::Waits;
        }
        let speaking = if speaks_on(answer) {
            Some(speaking)
        } else {
            self.end_speaking(id, speaking)
        };
        match speaking {
            Some(speaking) => Spoke::GoesOn(stage.with(speaking, None)),
            None => Spoke::TooLittle(stage),
        }
    }

    /// The caller speaks from now on: a message, or the greeting of the mailbox.
    fn begin_speaking(
        &mut self,
        id: CallId,
        mailbox: &MailboxName,
        is_greeting: bool,
    ) -> Option<Speaking> {
        let (now, recording) = (self.meta.now, RecordingId(self.mint()));
        let call = self.calls.get(&id)?;
        let row = MessageRow {
            id: recording,
            tenant: call.tenant.clone(),
            mailbox: mailbox.clone(),
            from: self.served(call),
            to: call.to.clone(),
            customer: call.customer.clone(),
            call: id,
            left_at: now,
            ended_at: None,
            heard_at: None,
            is_greeting,
            is_to_mail: false,
            is_lost: false,
            removal: None,
        };
        self.batch.recordings.push(row.recording());
        self.messages.insert(row);
        let longest_ms = if is_greeting {
            limits::GREETING_MS_MAX
        } else {
            limits::MESSAGE_MS_MAX
        };
        let until = now.plus(longest_ms);
        self.at(until, Deadline::Call(id));
        let spoken = Spoken {
            recording,
            since: now,
        };
        Some(Speaking {
            spoken,
            is_done: false,
            until,
        })
    }

    /// The caller has finished, and waits until the sound is safe. `None` if there is too little of it to
    /// be kept.
    fn end_speaking(&mut self, id: CallId, speaking: Speaking) -> Option<Speaking> {
        let key = self.spoken_key(id)?;
        if !self.message_spoken(&key) {
            return None;
        }
        let until = self.meta.now.plus(limits::MESSAGE_SAVED_MS);
        self.at(until, Deadline::Call(id));
        Some(Speaking {
            is_done: true,
            until,
            ..speaking
        })
    }

    /// The message or greeting that the caller speaks now.
    fn spoken_key(&self, id: CallId) -> Option<MessageKey> {
        let call = self.calls.get(&id)?;
        call.message_of(call.speaks()?)
    }

    /// If the caller has spoken a greeting, it takes the place of the old one, or is dropped.
    pub(crate) fn settle_greeting(&mut self, id: CallId, is_kept: bool) {
        let call = self.calls.get(&id);
        let key = call.and_then(|call| call.message_of(call.saves()?));
        let row = key.and_then(|key| self.messages.get(&key));
        match row.filter(|row| row.is_greeting).map(MessageRow::key) {
            Some(key) if is_kept => self.replace_greeting(&key),
            Some(key) => self.drop_message(&key),
            None => {}
        }
    }

    /// The call ends. A message is kept as far as the caller has spoken it, a greeting only if it is complete.
    pub(crate) fn stop_speaking(&mut self, id: CallId) {
        self.stop_words(id);
        self.settle_greeting(id, true);
        let Some(key) = self.spoken_key(id) else {
            return;
        };
        let row = self.messages.get(&key);
        if row.is_some_and(|row| row.is_greeting) {
            self.drop_message(&key);
        } else {
            self.message_spoken(&key);
        }
    }
}
