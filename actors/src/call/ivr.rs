//! A caller in a menu, flow or mailbox: waits for keys, and commits the answers that they make
//! ([`Answering`]), or that there is none. Looks up what a flow wants to know, and commits that.
//!
//! Secret digits are checked here, also those that a party types in a talk. Only the result is committed. The two
//! hear each other again when that party has stopped typing: the question may have been taken back in the middle.

use std::time::Duration;

use ractor::ActorRef;
use strowger_core::call::CallRow;
use strowger_core::call::reconcile::{Audio, Effect};
use strowger_core::ids::{LegId, RecordingId, TenantId};
use strowger_core::ivr::flow::dtmf::{Answering, Given};
use strowger_core::ivr::flow::lookup::Question;
use strowger_core::ivr::flow::secure_dtmf::{Judged, SecretDigits};
use strowger_core::ivr::flow::{Expects, MenuAnswer};
use strowger_core::ivr::speech::Key;
use strowger_core::state::command::Observation;
use tokio::time::Instant;

use super::{CallMessage, CallState};
use crate::limits;
use crate::ports::{KeysFor, LookingUp};

/// A prompt that the caller hears.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Asked {
    /// The leg whose keys answer it.
    leg: LegId,
    /// Epoch of the call: another owner plays the prompt again.
    epoch: u32,
    /// Number of the prompt.
    prompt: u32,
    /// How long the caller may take to press the first key behind it, ms; 0 if none is expected.
    wait_ms: u64,
    /// A party of a talk is asked for secret digits, which the other one must not hear.
    is_secret: bool,
}

/// A caller in a menu or flow, as far as nothing is committed.
#[derive(Debug, Default)]
pub(super) struct Prompted {
    asked: Option<Asked>,
    keys: Answering,
    /// Rises with each prompt, and with each digit of an answer of several: only the pause after the
    /// last of them ends an answer.
    count: u32,
    /// Digits of the present answer that were counted.
    typed: usize,
    /// How often digits were committed before their answer was complete, in this call.
    committed: u32,
    /// True while that is done for the present answer.
    commits: bool,
    /// The sound that the caller has spoken, and of which two nodes are to have a copy.
    saves: Option<RecordingId>,
    /// The leg of a party that has typed secret digits in a talk, and when it pressed the last key.
    secret: Option<(LegId, Instant)>,
}

impl Prompted {
    /// Notes which prompt the caller hears now. True if it is another one than before.
    fn hears(&mut self, asked: Option<Asked>) -> bool {
        if self.asked == asked {
            return false;
        }
        self.asked = asked;
        self.count = self.count.wrapping_add(1);
        self.typed = 0;
        self.commits = self.committed < limits::DIGITS_COMMITTED;
        match asked {
            Some(_) => self.keys.next_prompt(),
            None => self.keys = Answering::default(),
        }
        asked.is_some()
    }
}

impl CallState {
    /// Notes which prompt of a menu, flow or mailbox the caller hears by the row, and answers it with keys
    /// that came early.
    pub(super) fn follow_menu(&mut self, row: Option<&CallRow>, myself: &ActorRef<CallMessage>) {
        self.follow_sound(row);
        let asked = row.and_then(|row| {
            let (prompt, wait_ms) = row.prompt()?;
            Some(Asked {
                leg: row.prompted()?,
                epoch: row.epoch,
                prompt,
                wait_ms,
                is_secret: row.awaits_secret().is_some(),
            })
        });
        if !self.prompted.hears(asked) {
            return;
        }
        self.observed.answering = None;
        let asks = row.and_then(|row| Some((&row.tenant, row.guided()?.asks.as_ref()?)));
        if let Some((tenant, question)) = asks {
            return self.look_up(tenant, question, myself);
        }
        if let Some(guided) = row.and_then(CallRow::guided) {
            // Another node had the call, or this one had it before.
            self.prompted.keys.go_on(&guided.typed);
        }
        if let Some(expects) = self.expects() {
            let answer = self.prompted.keys.catch_up(&expects);
            self.take_answer(answer, myself);
        }
    }

    /// Looks something up for the caller, for no longer than the flow allows.
    fn look_up(&self, tenant: &TenantId, question: &Question, myself: &ActorRef<CallMessage>) {
        let answer = self.context.legs.look_up(tenant, question);
        self.await_answer(answer, question.timeout_ms, myself, std::convert::identity);
    }

    /// Waits for something that is looked up, for so many milliseconds at most. `kept` makes of it what is committed.
    fn await_answer(
        &self,
        answer: LookingUp,
        wait_ms: u64,
        myself: &ActorRef<CallMessage>,
        kept: impl FnOnce(MenuAnswer) -> MenuAnswer + Send + 'static,
    ) {
        let wait = Duration::from_millis(wait_ms);
        let (count, myself) = (self.prompted.count, myself.clone());
        tokio::spawn(async move {
            let answer = tokio::time::timeout(wait, answer).await;
            let answer = kept(answer.unwrap_or(MenuAnswer::Silence));
            // The call may be over. Then nobody needs the answer.
            let _ = myself.cast(CallMessage::Found(count, answer));
        });
    }

    /// Something was looked up, or not in time. The number says for which step.
    pub(super) fn found(&mut self, count: u32, answer: MenuAnswer) {
        if self.prompted.count == count {
            self.propose_answer(answer);
        }
    }

    /// A caller has typed secret digits. Nothing of them leaves this node, except to the place that the site names.
    fn check_secret(&mut self, digits: &SecretDigits, myself: &ActorRef<CallMessage>) {
        let Some(Expects::Secret(asked)) = self.expects() else {
            // The site has changed just now, and does not know the question any more.
            return self.propose_answer(MenuAnswer::Code { is_right: false });
        };
        let question = match asked.judge(digits) {
            Judged::Known(answer) => return self.propose_answer(answer),
            Judged::Asks(question) => question,
        };
        self.observed.answering = self.prompted.asked.map(|asked| asked.prompt);
        let tenant = {
            let state = self.context.state.read();
            let row = state.calls.get(&self.call);
            row.map(|row| row.tenant.clone())
        };
        if let Some(tenant) = tenant {
            let answer = self.context.legs.check(&tenant, &question);
            self.await_answer(answer, question.timeout_ms, myself, move |answer| {
                asked.kept(answer)
            });
        }
    }

    /// The leg of a party that types secret digits in a talk, or did so a moment ago.
    fn types_secret(&self) -> Option<LegId> {
        let (leg, at) = self.prompted.secret?;
        (at.elapsed() < limits::SECRET_REST).then_some(leg)
    }

    /// Takes in a key that is one of the secret digits of a talk, or follows them without a pause. Nobody else gets
    /// it. False for any other key.
    pub(super) fn secret_key(
        &mut self,
        leg: LegId,
        key: Key,
        myself: &ActorRef<CallMessage>,
    ) -> bool {
        let asked = self.prompted.asked.filter(|asked| asked.is_secret);
        let is_asked = asked.is_some_and(|asked| asked.leg == leg);
        if !is_asked && self.types_secret() != Some(leg) {
            return false;
        }
        self.prompted.secret = Some((leg, Instant::now()));
        let keys = key.as_char().to_string();
        self.context
            .legs
            .keys_are_for(leg, &keys, KeysFor::Exchange);
        // If no further key has come by then, the two may hear each other.
        myself.send_after(limits::SECRET_REST, || CallMessage::Look);
        if is_asked {
            self.answer_key(leg, key, myself);
        }
        true
    }

    /// True for an effect that has to wait, because others would hear the rest of secret digits.
    pub(super) fn keeps_apart(&self, effect: &Effect) -> bool {
        let connects = matches!(
            effect,
            Effect::Hear(_, Audio::Bridge(_) | Audio::Mix(_)) | Effect::Record(Some(_))
        );
        connects && self.types_secret().is_some()
    }

    /// Has this node say when two nodes have what the caller has spoken.
    fn follow_sound(&mut self, row: Option<&CallRow>) {
        let saves = row.and_then(|row| Some((row.caller()?.id, row.saves()?)));
        let recording = saves.map(|(_, spoken)| spoken.recording);
        if self.prompted.saves == recording {
            return;
        }
        self.prompted.saves = recording;
        if let Some((leg, spoken)) = saves {
            self.context.legs.await_copies(leg, &spoken);
        }
    }

    /// The caller has pressed a key in a menu, flow or mailbox.
    pub(super) fn answer_key(&mut self, leg: LegId, key: Key, myself: &ActorRef<CallMessage>) {
        if self.prompted.asked.is_some_and(|asked| asked.leg == leg) {
            let expects = self.expects();
            let answer = self.prompted.keys.press(key, expects.as_ref());
            self.take_answer(answer, myself);
        }
    }

    /// The caller has heard all of a prompt, and may think for a while.
    pub(super) fn prompt_over(&mut self, prompt: u32, myself: &ActorRef<CallMessage>) {
        let asked = self.prompted.asked.filter(|asked| asked.prompt == prompt);
        let Some(asked) = asked.filter(|_| !self.prompted.keys.is_begun()) else {
            return;
        };
        self.prompted.keys.heard_all();
        let count = self.prompted.count;
        if asked.wait_ms == 0 {
            return self.end_answer(count, myself);
        }
        let wait = Duration::from_millis(asked.wait_ms);
        myself.send_after(wait, move || CallMessage::Unanswered(count));
    }

    /// A pause has followed the key or prompt with this number. If that was the last one, the answer is
    /// complete, or there is none.
    pub(super) fn end_answer(&mut self, count: u32, myself: &ActorRef<CallMessage>) {
        if self.prompted.count == count
            && let Some(expects) = self.expects()
            && let Some(given) = self.prompted.keys.pause(&expects)
        {
            self.take_given(given, myself);
        }
    }

    /// The keys that answer the prompt which this node knows of; `None` if the log is further already.
    fn expects(&self) -> Option<Expects> {
        let asked = self.prompted.asked?;
        let state = self.context.state.read();
        let row = state.calls.get(&self.call)?;
        let is_present = row.prompt()?.0 == asked.prompt;
        state.expects(row).filter(|_| is_present)
    }

    fn take_given(&mut self, given: Given, myself: &ActorRef<CallMessage>) {
        match given {
            Given::Answer(answer) => self.propose_answer(answer),
            Given::Secret(digits) => self.check_secret(&digits, myself),
        }
    }

    /// Takes in an answer, or waits for its next digit. The prompt stops with the first key.
    fn take_answer(&mut self, given: Option<Given>, myself: &ActorRef<CallMessage>) {
        if let Some(given) = given {
            return self.take_given(given, myself);
        }
        // Other keys do not prolong the pause, or a caller could stay for ever.
        let typed = self.prompted.keys.typed();
        if typed > self.prompted.typed {
            self.prompted.typed = typed;
            self.observed.answering = self.prompted.asked.map(|asked| asked.prompt);
            self.prompted.count = self.prompted.count.wrapping_add(1);
            self.keep_digits();
            let count = self.prompted.count;
            let pause = match self.expects() {
                Some(Expects::Secret(_)) => limits::SECRET_PAUSE,
                _ => limits::DIALLING_PAUSE,
            };
            myself.send_after(pause, move || CallMessage::Unanswered(count));
        }
    }

    /// Commits the digits so far, so that the caller need not begin again if this node dies. Secret ones stay
    /// in memory.
    fn keep_digits(&mut self) {
        let is_guided = {
            let state = self.context.state.read();
            let row = state.calls.get(&self.call);
            row.is_some_and(|row| row.guided().is_some())
        };
        let commits = is_guided && self.prompted.commits;
        let asked = self.prompted.asked.filter(|_| commits);
        if let Some((asked, Expects::Digits(most))) = asked.zip(self.expects()) {
            self.prompted.committed += 1;
            self.outbox.push(Observation::DigitsTyped {
                leg: asked.leg,
                prompt: asked.prompt,
                digits: self.prompted.keys.digits(most),
            });
        }
    }

    fn propose_answer(&mut self, answer: MenuAnswer) {
        if let Some(asked) = self.prompted.asked {
            self.observed.answering = Some(asked.prompt);
            self.outbox.push(Observation::MenuAnswered {
                leg: asked.leg,
                prompt: asked.prompt,
                answer,
            });
        }
    }
}
