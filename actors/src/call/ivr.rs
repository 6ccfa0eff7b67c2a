//! A caller in a menu, flow or mailbox: waits for keys, and commits the answers that they make
//! ([`DigitCollector`]), or that there is none. Looks up what a flow wants to know, and commits that.
//!
//! Secret digits are checked here, also those that a party types in a talk. Only the result is committed. The two
//! hear each other again when that party has stopped typing: the question may have been taken back in the middle.

use std::time::Duration;

use ractor::ActorRef;
use strowger_model::call::CallRow;
use strowger_model::call::reconcile::{Audio, Effect};
use strowger_model::command::Observation;
use strowger_model::ids::{LegId, RecordingId, TenantId};
use strowger_model::ivr::flow::dtmf::{CollectedInput, DigitCollector};
use strowger_model::ivr::flow::lookup::LookupRequest;
use strowger_model::ivr::flow::secure_dtmf::{SecretDigits, SecretVerdict};
use strowger_model::ivr::flow::{ExpectedInput, MenuAnswer};
use strowger_model::ivr::speech::DtmfDigit;
use strowger_supervisor::task;
use tokio::time::Instant;

use super::{CallMessage, CallState};
use crate::limits;
use crate::ports::{DtmfRecipient, LookupFuture};

/// A prompt that the caller hears.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct ActivePrompt {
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
pub(super) struct IvrInputState {
    asked: Option<ActivePrompt>,
    keys: DigitCollector,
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

impl IvrInputState {
    /// Notes which prompt the caller hears now. True if it is another one than before.
    fn hears(&mut self, asked: Option<ActivePrompt>) -> bool {
        if self.asked == asked {
            return false;
        }
        self.asked = asked;
        self.count = self.count.wrapping_add(1);
        self.typed = 0;
        self.commits = self.committed < limits::DIGITS_COMMITTED;
        match asked {
            Some(_) => self.keys.next_prompt(),
            None => self.keys = DigitCollector::default(),
        }
        asked.is_some()
    }
}

impl CallState {
    /// Notes which prompt of a menu, flow or mailbox the caller hears by the row, and answers it with keys
    /// that came early.
    pub(super) fn sync_ivr_prompt(&mut self, row: Option<&CallRow>, myself: &ActorRef<CallMessage>) {
        self.follow_sound(row);
        let asked = row.and_then(|row| {
            let (prompt, wait_ms) = row.prompt()?;
            Some(ActivePrompt {
                leg: row.prompted_leg()?,
                epoch: row.epoch,
                prompt,
                wait_ms,
                is_secret: row.secure_dtmf_requester().is_some(),
            })
        });
        if !self.prompted.hears(asked) {
            return;
        }
        self.observed.answering = None;
        let asks = row.and_then(|row| Some((&row.tenant, row.ivr()?.asks.as_ref()?)));
        if let Some((tenant, question)) = asks {
            return self.look_up(tenant, question, myself);
        }
        if let Some(guided) = row.and_then(CallRow::ivr) {
            // Another node had the call, or this one had it before.
            self.prompted.keys.resume(&guided.typed);
        }
        if let Some(expects) = self.expects() {
            let answer = self.prompted.keys.drain_type_ahead(&expects);
            self.take_answer(answer, myself);
        }
    }

    fn look_up(&self, tenant: &TenantId, question: &LookupRequest, myself: &ActorRef<CallMessage>) {
        let answer = self.context.legs.lookup(tenant, question);
        self.await_answer(answer, question.timeout_ms, myself, std::convert::identity);
    }

    /// Waits for something that is looked up, for so many milliseconds at most. `kept` makes of it what is committed.
    fn await_answer(
        &self,
        answer: LookupFuture,
        wait_ms: u64,
        myself: &ActorRef<CallMessage>,
        kept: impl FnOnce(MenuAnswer) -> MenuAnswer + Send + 'static,
    ) {
        let wait = Duration::from_millis(wait_ms);
        let (count, myself) = (self.prompted.count, myself.clone());
        task::spawn(async move {
            let answer = tokio::time::timeout(wait, answer).await;
            let answer = kept(answer.unwrap_or(MenuAnswer::Silence));
            // The call may be over. Then nobody needs the answer.
            let _ = myself.cast(CallMessage::Found(count, answer));
        });
    }

    /// Something was looked up, or not in time. The number says for which step.
    pub(super) fn lookup_finished(&mut self, count: u32, answer: MenuAnswer) {
        if self.prompted.count == count {
            self.propose_answer(answer);
        }
    }

    /// A caller has typed secret digits. Nothing of them leaves this node, except to the place that the site names.
    fn check_secret(&mut self, digits: &SecretDigits, myself: &ActorRef<CallMessage>) {
        if let Some((ExpectedInput::Pin(entry), asked)) = self.expects().zip(self.prompted.asked) {
            self.observed.answering = Some(asked.prompt);
            return self.outbox.push(entry.observation(asked.leg, asked.prompt, digits));
        }
        let Some(ExpectedInput::Secret(asked)) = self.expects() else {
            // The site has changed just now, and does not know the question any more.
            return self.propose_answer(MenuAnswer::Code { is_right: false });
        };
        let question = match asked.validate(digits) {
            SecretVerdict::Known(answer) => return self.propose_answer(answer),
            SecretVerdict::Asks(question) => question,
        };
        self.observed.answering = self.prompted.asked.map(|asked| asked.prompt);
        let tenant = {
            let state = self.context.state.read();
            let row = state.calls.get(&self.call);
            row.map(|row| row.tenant.clone())
        };
        if let Some(tenant) = tenant {
            let answer = self.context.legs.verify_secure_dtmf(&tenant, &question);
            self.await_answer(answer, question.timeout_ms, myself, move |answer| asked.filter_response(answer));
        }
    }

    /// The leg of a party that types secret digits in a talk, or did so a moment ago.
    fn types_secret(&self) -> Option<LegId> {
        let (leg, at) = self.prompted.secret?;
        (at.elapsed() < limits::SECRET_REST).then_some(leg)
    }

    /// Takes in a key that is one of the secret digits of a talk, or follows them without a pause. Nobody else gets
    /// it. False for any other key.
    pub(super) fn capture_secure_dtmf(&mut self, leg: LegId, key: DtmfDigit, myself: &ActorRef<CallMessage>) -> bool {
        let asked = self.prompted.asked.filter(|asked| asked.is_secret);
        let is_asked = asked.is_some_and(|asked| asked.leg == leg);
        if !is_asked && self.types_secret() != Some(leg) {
            return false;
        }
        self.prompted.secret = Some((leg, Instant::now()));
        let keys = key.as_char().to_string();
        self.context.legs.route_dtmf(leg, &keys, DtmfRecipient::Exchange);
        // If no further key has come by then, the two may hear each other.
        myself.send_after(limits::SECRET_REST, || CallMessage::Look);
        if is_asked {
            self.handle_ivr_dtmf(leg, key, myself);
        }
        true
    }

    /// True for an effect that has to wait, because others would hear the rest of secret digits.
    pub(super) fn is_deferred_by_secure_dtmf(&self, effect: &Effect) -> bool {
        let connects = matches!(effect, Effect::Hear(_, Audio::Bridge(_) | Audio::Mix(_)) | Effect::Record(Some(_)));
        connects && self.types_secret().is_some()
    }

    /// Has this node say when two nodes have what the caller has spoken.
    fn follow_sound(&mut self, row: Option<&CallRow>) {
        let saves = row.and_then(|row| Some((row.caller()?.id, row.replicating_recording()?)));
        let recording = saves.map(|(_, spoken)| spoken.recording);
        if self.prompted.saves == recording {
            return;
        }
        self.prompted.saves = recording;
        if let Some((leg, spoken)) = saves {
            self.context.legs.await_replicas(leg, &spoken);
        }
    }

    pub(super) fn handle_ivr_dtmf(&mut self, leg: LegId, key: DtmfDigit, myself: &ActorRef<CallMessage>) {
        if self.prompted.asked.is_some_and(|asked| asked.leg == leg) {
            let expects = self.expects();
            let answer = self.prompted.keys.push_digit(key, expects.as_ref());
            self.take_answer(answer, myself);
        }
    }

    /// The caller has heard all of a prompt, and may think for a while.
    pub(super) fn prompt_finished(&mut self, prompt: u32, myself: &ActorRef<CallMessage>) {
        let asked = self.prompted.asked.filter(|asked| asked.prompt == prompt);
        let Some(asked) = asked.filter(|_| !self.prompted.keys.has_partial_input()) else {
            return;
        };
        self.prompted.keys.prompt_finished();
        let count = self.prompted.count;
        if asked.wait_ms == 0 {
            return self.ivr_input_timeout(count, myself);
        }
        let wait = Duration::from_millis(asked.wait_ms);
        myself.send_after(wait, move || CallMessage::Unanswered(count));
    }

    /// A pause has followed the key or prompt with this number. If that was the last one, the answer is
    /// complete, or there is none.
    pub(super) fn ivr_input_timeout(&mut self, count: u32, myself: &ActorRef<CallMessage>) {
        if self.prompted.count == count
            && let Some(expects) = self.expects()
            && let Some(given) = self.prompted.keys.on_timeout(&expects)
        {
            self.take_given(given, myself);
        }
    }

    /// The keys that answer the prompt which this node knows of; `None` if the log is further already.
    fn expects(&self) -> Option<ExpectedInput> {
        let asked = self.prompted.asked?;
        let state = self.context.state.read();
        let row = state.calls.get(&self.call)?;
        let is_present = row.prompt()?.0 == asked.prompt;
        state.expected_input(row).filter(|_| is_present)
    }

    fn take_given(&mut self, given: CollectedInput, myself: &ActorRef<CallMessage>) {
        match given {
            CollectedInput::Answer(answer) => self.propose_answer(answer),
            CollectedInput::Secret(digits) => self.check_secret(&digits, myself),
        }
    }

    /// Takes in an answer, or waits for its next digit. The prompt stops with the first key.
    fn take_answer(&mut self, given: Option<CollectedInput>, myself: &ActorRef<CallMessage>) {
        if let Some(given) = given {
            return self.take_given(given, myself);
        }
        // Other keys do not prolong the pause, or a caller could stay for ever.
        let typed = self.prompted.keys.digit_count();
        if typed > self.prompted.typed {
            self.prompted.typed = typed;
            self.observed.answering = self.prompted.asked.map(|asked| asked.prompt);
            self.prompted.count = self.prompted.count.wrapping_add(1);
            self.keep_digits();
            let count = self.prompted.count;
            let pause = match self.expects() {
                Some(ExpectedInput::Secret(_)) => limits::SECRET_PAUSE,
                Some(ExpectedInput::DirectDial(dial)) => Duration::from_millis(dial.timeout_ms),
                _ => limits::DIALLING_PAUSE,
            };
            myself.send_after(pause, move || CallMessage::Unanswered(count));
        }
    }

    /// Commits the digits so far, so that the caller need not begin again if this node dies. Secret ones stay
    /// in memory.
    fn keep_digits(&mut self) {
        let is_guided = self.row_matches(|_, row| row.ivr().is_some());
        let commits = is_guided && self.prompted.commits;
        let asked = self.prompted.asked.filter(|_| commits);
        let digits = match self.expects() {
            Some(ExpectedInput::Digits(most)) => Some(self.prompted.keys.digits(most)),
            // Anything but the start of an extension may be type-ahead for a PIN.
            Some(ExpectedInput::DirectDial(dial)) => {
                Some(self.prompted.keys.dialled(&dial)).filter(|digits| dial.is_prefix(digits))
            }
            _ => None,
        };
        if let Some((asked, digits)) = asked.zip(digits) {
            self.prompted.committed += 1;
            self.outbox.push(Observation::DigitsTyped { leg: asked.leg, prompt: asked.prompt, digits });
        }
    }

    fn propose_answer(&mut self, answer: MenuAnswer) {
        if let Some(asked) = self.prompted.asked {
            self.observed.answering = Some(asked.prompt);
            self.outbox.push(Observation::MenuAnswered { leg: asked.leg, prompt: asked.prompt, answer });
        }
    }
}
