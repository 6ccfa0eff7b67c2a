//! IVR input for menus, flows and mailboxes: collects DTMF ([`DigitCollector`]) and commits the resulting answer or
//! timeout. Also runs a flow's lookups and commits their results.
//!
//! Secure digits are validated here, including those entered during a bridged call, and only the result is committed.
//! The parties are re-bridged only once the digits have stopped, since the capture may have been cancelled midway.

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

/// The prompt being played.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct ActivePrompt {
    /// The leg whose DTMF answers it.
    leg: LegId,
    /// The call's epoch, since a new owner replays the prompt.
    epoch: u32,
    /// The prompt's sequence number.
    prompt: u32,
    /// The first-digit timeout in ms; 0 if no input is expected.
    wait_ms: u64,
    /// A secure DTMF capture in a bridged call, whose digits must not reach the other party.
    is_secret: bool,
}

/// The uncommitted input state of a caller in a menu or flow.
#[derive(Debug, Default)]
pub(super) struct IvrInputState {
    asked: Option<ActivePrompt>,
    keys: DigitCollector,
    /// Incremented per prompt and per digit of a multi-digit answer, so that only the latest timer ends an answer.
    count: u32,
    /// Digits of the current answer seen so far.
    typed: usize,
    /// Commits of partial input in this call.
    committed: u32,
    /// Whether partial input of the current answer is committed.
    commits: bool,
    /// The caller's recording that is being replicated to a second node.
    saves: Option<RecordingId>,
    /// The leg that entered secure digits in a bridged call, and the time of its last digit.
    secret: Option<(LegId, Instant)>,
}

impl IvrInputState {
    /// Sets the active prompt. Returns true if a new prompt has started.
    fn hears(&mut self, asked: Option<ActivePrompt>) -> bool {
        if self.asked == asked {
            return false;
        }
        self.asked = asked;
        // Invalidates the timers and lookups of the previous prompt.
        self.count = self.count.wrapping_add(1);
        self.typed = 0;
        // Decided once per prompt, so that a failover never restores a number that the limit has cut short.
        self.commits = self.committed < limits::DIGITS_COMMITTED;
        match asked {
            Some(_) => self.keys.next_prompt(),
            None => self.keys = DigitCollector::default(),
        }
        asked.is_some()
    }
}

impl CallState {
    /// Syncs the active prompt with the row, and answers it with any type-ahead.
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
            // Restore the digits committed under a previous owner or epoch.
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

    /// Waits up to `wait_ms` for a lookup. `filter` maps the result to what is committed.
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
            // The call may have ended, in which case the result is not needed.
            let _ = myself.cast(CallMessage::Found(count, answer));
        });
    }

    /// Handles a lookup's result or timeout, unless `sequence` shows that the step has changed.
    pub(super) fn lookup_finished(&mut self, count: u32, answer: MenuAnswer) {
        if self.prompted.count == count {
            self.propose_answer(answer);
        }
    }

    /// Validates secure digits. They leave this node only for the verification endpoint that the site configures.
    fn check_secret(&mut self, digits: &SecretDigits, myself: &ActorRef<CallMessage>) {
        if let Some((ExpectedInput::Pin(entry), asked)) = self.expects().zip(self.prompted.asked) {
            self.observed.answering = Some(asked.prompt);
            return self.outbox.push(entry.observation(asked.leg, asked.prompt, digits));
        }
        let Some(ExpectedInput::Secret(asked)) = self.expects() else {
            // The site has just changed and no longer defines this input.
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

    /// The leg that is entering secure digits in a bridged call, or was until a moment ago.
    fn types_secret(&self) -> Option<LegId> {
        let (leg, at) = self.prompted.secret?;
        (at.elapsed() < limits::SECRET_REST).then_some(leg)
    }

    /// Consumes a digit that belongs to a secure capture or follows one without a pause, so that it is not relayed.
    /// Returns false for any other digit.
    pub(super) fn capture_secure_dtmf(&mut self, leg: LegId, key: DtmfDigit, myself: &ActorRef<CallMessage>) -> bool {
        let asked = self.prompted.asked.filter(|asked| asked.is_secret);
        let is_asked = asked.is_some_and(|asked| asked.leg == leg);
        if !is_asked && self.types_secret() != Some(leg) {
            return false;
        }
        self.prompted.secret = Some((leg, Instant::now()));
        let keys = key.as_char().to_string();
        self.context.legs.route_dtmf(leg, &keys, DtmfRecipient::Exchange);
        // Re-bridge the parties if no further digit has arrived by then.
        myself.send_after(limits::SECRET_REST, || CallMessage::Look);
        if is_asked {
            self.handle_ivr_dtmf(leg, key, myself);
        }
        true
    }

    /// Whether an effect must wait because it would expose the remaining secure digits.
    pub(super) fn is_deferred_by_secure_dtmf(&self, effect: &Effect) -> bool {
        let connects = matches!(effect, Effect::Hear(_, Audio::Bridge(_) | Audio::Mix(_)) | Effect::Record(Some(_)));
        connects && self.types_secret().is_some()
    }

    /// Requests a notification for when the caller's recording is on two nodes.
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

    /// Starts the first-digit timeout once a prompt has played to the end.
    pub(super) fn prompt_finished(&mut self, prompt: u32, myself: &ActorRef<CallMessage>) {
        let asked = self.prompted.asked.filter(|asked| asked.prompt == prompt);
        // Once input has begun, the inter-digit timer runs instead.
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

    /// Handles an input timeout. If the timer is still current, the answer is complete or there is no input.
    pub(super) fn ivr_input_timeout(&mut self, count: u32, myself: &ActorRef<CallMessage>) {
        if self.prompted.count == count
            && let Some(expects) = self.expects()
            && let Some(given) = self.prompted.keys.on_timeout(&expects)
        {
            self.take_given(given, myself);
        }
    }

    /// The input that the active prompt expects; `None` if the row has already moved past it.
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

    /// Submits a complete input, or waits for the next digit. The first digit interrupts the prompt.
    fn take_answer(&mut self, given: Option<CollectedInput>, myself: &ActorRef<CallMessage>) {
        if let Some(given) = given {
            return self.take_given(given, myself);
        }
        // Other digits do not restart the timeout, or a caller could stay forever.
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

    /// Commits the digits so far, so that the caller need not start over after a failover. Secure digits stay in
    /// memory.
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
