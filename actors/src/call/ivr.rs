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
use strowger_model::ivr::announcement::DtmfDigit;
use strowger_model::ivr::flow::dtmf::{CollectedInput, DigitCollector};
use strowger_model::ivr::flow::lookup::LookupRequest;
use strowger_model::ivr::flow::secure_dtmf::{SecretDigits, SecureDtmfVerdict};
use strowger_model::ivr::flow::{ExpectedInput, IvrInput};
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
    is_secure_dtmf: bool,
}

/// The uncommitted input state of a caller in a menu or flow.
#[derive(Debug, Default)]
pub(super) struct IvrInputState {
    active: Option<ActivePrompt>,
    collector: DigitCollector,
    /// Incremented per prompt and per digit of a multi-digit answer, so that only the latest timer ends an answer.
    sequence: u32,
    /// Digits of the current answer seen so far.
    digit_count: usize,
    /// Commits of partial input in this call.
    partial_commits: u32,
    /// Whether partial input of the current answer is committed.
    commits_partial_input: bool,
    /// The caller's recording that is being replicated to a second node.
    replicating: Option<RecordingId>,
    /// The leg that entered secure digits in a bridged call, and the time of its last digit.
    last_secure_digit: Option<(LegId, Instant)>,
}

impl IvrInputState {
    /// Sets the active prompt. Returns true if a new prompt has started.
    fn set_prompt(&mut self, active: Option<ActivePrompt>) -> bool {
        if self.active == active {
            return false;
        }
        self.active = active;
        // Invalidates the timers and lookups of the previous prompt.
        self.sequence = self.sequence.wrapping_add(1);
        self.digit_count = 0;
        // Decided once per prompt, so that a failover never restores a number that the limit has cut short.
        self.commits_partial_input = self.partial_commits < limits::PARTIAL_INPUT_COMMITS_MAX;
        match active {
            Some(_) => self.collector.next_prompt(),
            None => self.collector = DigitCollector::default(),
        }
        active.is_some()
    }
}

impl CallState {
    /// Syncs the active prompt with the row, and answers it with any type-ahead.
    pub(super) fn sync_ivr_prompt(&mut self, row: Option<&CallRow>, myself: &ActorRef<CallMessage>) {
        self.watch_replication(row);
        let active = row.and_then(|row| {
            let (prompt, wait_ms) = row.prompt()?;
            Some(ActivePrompt {
                leg: row.prompted_leg()?,
                epoch: row.epoch,
                prompt,
                wait_ms,
                is_secure_dtmf: row.secure_dtmf_requester().is_some(),
            })
        });
        if !self.ivr_input.set_prompt(active) {
            return;
        }
        self.observed.interrupted_prompt = None;
        let lookup = row.and_then(|row| Some((&row.tenant, row.ivr()?.lookup.as_ref()?)));
        if let Some((tenant, request)) = lookup {
            return self.start_lookup(tenant, request, myself);
        }
        if let Some(ivr) = row.and_then(CallRow::ivr) {
            // Restore the digits committed under a previous owner or epoch.
            self.ivr_input.collector.resume(&ivr.digits);
        }
        if let Some(expected) = self.expected_input() {
            let answer = self.ivr_input.collector.drain_type_ahead(&expected);
            self.handle_collected_input(answer, myself);
        }
    }

    fn start_lookup(&self, tenant: &TenantId, request: &LookupRequest, myself: &ActorRef<CallMessage>) {
        let answer = self.context.legs.lookup(tenant, request);
        self.await_lookup(answer, request.timeout_ms, myself, std::convert::identity);
    }

    /// Waits up to `wait_ms` for a lookup. `filter` maps the result to what is committed.
    fn await_lookup(
        &self,
        answer: LookupFuture,
        wait_ms: u64,
        myself: &ActorRef<CallMessage>,
        filter: impl FnOnce(IvrInput) -> IvrInput + Send + 'static,
    ) {
        let wait = Duration::from_millis(wait_ms);
        let (sequence, myself) = (self.ivr_input.sequence, myself.clone());
        task::spawn(async move {
            let answer = tokio::time::timeout(wait, answer).await;
            let answer = filter(answer.unwrap_or(IvrInput::NoInput));
            // The call may have ended, in which case the result is not needed.
            let _ = myself.cast(CallMessage::LookupResult(sequence, answer));
        });
    }

    /// Handles a lookup's result or timeout, unless `sequence` shows that the step has changed.
    pub(super) fn lookup_finished(&mut self, sequence: u32, answer: IvrInput) {
        if self.ivr_input.sequence == sequence {
            self.propose_answer(answer);
        }
    }

    /// Validates secure digits. They leave this node only for the verification endpoint that the site configures.
    fn validate_secure_digits(&mut self, digits: &SecretDigits, myself: &ActorRef<CallMessage>) {
        if let Some((ExpectedInput::Pin(entry), active)) = self.expected_input().zip(self.ivr_input.active) {
            self.observed.interrupted_prompt = Some(active.prompt);
            return self.outbox.push(entry.observation(active.leg, active.prompt, digits));
        }
        let Some(ExpectedInput::SecureDtmf(spec)) = self.expected_input() else {
            // The site has just changed and no longer defines this input.
            return self.propose_answer(IvrInput::Code { is_valid: false });
        };
        let request = match spec.validate(digits) {
            SecureDtmfVerdict::Final(answer) => return self.propose_answer(answer),
            SecureDtmfVerdict::NeedsLookup(request) => request,
        };
        self.observed.interrupted_prompt = self.ivr_input.active.map(|active| active.prompt);
        let tenant = {
            let state = self.context.state.read();
            let row = state.calls.get(&self.call);
            row.map(|row| row.tenant.clone())
        };
        if let Some(tenant) = tenant {
            let answer = self.context.legs.verify_secure_dtmf(&tenant, &request);
            self.await_lookup(answer, request.timeout_ms, myself, move |answer| spec.filter_response(answer));
        }
    }

    /// The leg that is entering secure digits in a bridged call, or was until a moment ago.
    fn secure_input_leg(&self) -> Option<LegId> {
        let (leg, at) = self.ivr_input.last_secure_digit?;
        (at.elapsed() < limits::SECURE_DTMF_GUARD).then_some(leg)
    }

    /// Consumes a digit that belongs to a secure capture or follows one without a pause, so that it is not relayed.
    /// Returns false for any other digit.
    pub(super) fn capture_secure_dtmf(&mut self, leg: LegId, digit: DtmfDigit, myself: &ActorRef<CallMessage>) -> bool {
        let active = self.ivr_input.active.filter(|active| active.is_secure_dtmf);
        let is_capturing = active.is_some_and(|active| active.leg == leg);
        if !is_capturing && self.secure_input_leg() != Some(leg) {
            return false;
        }
        self.ivr_input.last_secure_digit = Some((leg, Instant::now()));
        let digits = digit.as_char().to_string();
        self.context.legs.route_dtmf(leg, &digits, DtmfRecipient::Pbx);
        // Re-bridge the parties if no further digit has arrived by then.
        myself.send_after(limits::SECURE_DTMF_GUARD, || CallMessage::Reconcile);
        if is_capturing {
            self.handle_ivr_dtmf(leg, digit, myself);
        }
        true
    }

    /// Whether an effect must wait because it would expose the remaining secure digits.
    pub(super) fn is_deferred_by_secure_dtmf(&self, effect: &Effect) -> bool {
        let connects =
            matches!(effect, Effect::SetAudio(_, Audio::Bridge(_) | Audio::Mix(_)) | Effect::Record(Some(_)));
        connects && self.secure_input_leg().is_some()
    }

    /// Requests a notification for when the caller's recording is on two nodes.
    fn watch_replication(&mut self, row: Option<&CallRow>) {
        let pending = row.and_then(|row| Some((row.caller()?.id, row.replicating_recording()?)));
        let recording = pending.map(|(_, caller_recording)| caller_recording.recording);
        if self.ivr_input.replicating == recording {
            return;
        }
        self.ivr_input.replicating = recording;
        if let Some((leg, caller_recording)) = pending {
            self.context.legs.await_replicas(leg, &caller_recording);
        }
    }

    pub(super) fn handle_ivr_dtmf(&mut self, leg: LegId, digit: DtmfDigit, myself: &ActorRef<CallMessage>) {
        if self.ivr_input.active.is_some_and(|active| active.leg == leg) {
            let expected = self.expected_input();
            let answer = self.ivr_input.collector.push_digit(digit, expected.as_ref());
            self.handle_collected_input(answer, myself);
        }
    }

    /// Starts the first-digit timeout once a prompt has played to the end.
    pub(super) fn prompt_finished(&mut self, prompt: u32, myself: &ActorRef<CallMessage>) {
        let active = self.ivr_input.active.filter(|active| active.prompt == prompt);
        // Once input has begun, the inter-digit timer runs instead.
        let Some(active) = active.filter(|_| !self.ivr_input.collector.has_partial_input()) else {
            return;
        };
        self.ivr_input.collector.prompt_finished();
        let sequence = self.ivr_input.sequence;
        if active.wait_ms == 0 {
            return self.ivr_input_timeout(sequence, myself);
        }
        let wait = Duration::from_millis(active.wait_ms);
        myself.send_after(wait, move || CallMessage::InputTimeout(sequence));
    }

    /// Handles an input timeout. If the timer is still current, the answer is complete or there is no input.
    pub(super) fn ivr_input_timeout(&mut self, sequence: u32, myself: &ActorRef<CallMessage>) {
        if self.ivr_input.sequence == sequence
            && let Some(expected) = self.expected_input()
            && let Some(input) = self.ivr_input.collector.on_timeout(&expected)
        {
            self.submit_input(input, myself);
        }
    }

    /// The input that the active prompt expects; `None` if the row has already moved past it.
    fn expected_input(&self) -> Option<ExpectedInput> {
        let active = self.ivr_input.active?;
        let state = self.context.state.read();
        let row = state.calls.get(&self.call)?;
        let is_current = row.prompt()?.0 == active.prompt;
        state.expected_input(row).filter(|_| is_current)
    }

    fn submit_input(&mut self, input: CollectedInput, myself: &ActorRef<CallMessage>) {
        match input {
            CollectedInput::Answer(answer) => self.propose_answer(answer),
            CollectedInput::SecureDtmf(digits) => self.validate_secure_digits(&digits, myself),
        }
    }

    /// Submits a complete input, or waits for the next digit. The first digit interrupts the prompt.
    fn handle_collected_input(&mut self, input: Option<CollectedInput>, myself: &ActorRef<CallMessage>) {
        if let Some(input) = input {
            return self.submit_input(input, myself);
        }
        // Only digits that extend the answer restart the timeout; otherwise a caller could stay in the menu forever.
        let digit_count = self.ivr_input.collector.digit_count();
        if digit_count > self.ivr_input.digit_count {
            self.ivr_input.digit_count = digit_count;
            self.observed.interrupted_prompt = self.ivr_input.active.map(|active| active.prompt);
            self.ivr_input.sequence = self.ivr_input.sequence.wrapping_add(1);
            self.commit_partial_input();
            let sequence = self.ivr_input.sequence;
            let timeout = match self.expected_input() {
                Some(ExpectedInput::SecureDtmf(_)) => limits::SECURE_INTER_DIGIT_TIMEOUT,
                Some(ExpectedInput::DirectDial(dial)) => Duration::from_millis(dial.timeout_ms),
                _ => limits::INTER_DIGIT_TIMEOUT,
            };
            myself.send_after(timeout, move || CallMessage::InputTimeout(sequence));
        }
    }

    /// Commits the digits so far, so that the caller need not start over after a failover. Secure digits stay in
    /// memory.
    fn commit_partial_input(&mut self) {
        let is_ivr = self.row_matches(|_, row| row.ivr().is_some());
        let should_commit = is_ivr && self.ivr_input.commits_partial_input;
        let active = self.ivr_input.active.filter(|_| should_commit);
        let digits = match self.expected_input() {
            Some(ExpectedInput::Digits(max_digits)) => Some(self.ivr_input.collector.digits(max_digits)),
            // Commit only digits that are a prefix of an extension, since anything else may be a PIN typed ahead.
            Some(ExpectedInput::DirectDial(dial)) => {
                Some(self.ivr_input.collector.dialled(&dial)).filter(|digits| dial.is_prefix(digits))
            }
            _ => None,
        };
        if let Some((active, digits)) = active.zip(digits) {
            self.ivr_input.partial_commits += 1;
            self.outbox.push(Observation::DigitsEntered { leg: active.leg, prompt: active.prompt, digits });
        }
    }

    fn propose_answer(&mut self, answer: IvrInput) {
        if let Some(active) = self.ivr_input.active {
            self.observed.interrupted_prompt = Some(active.prompt);
            self.outbox.push(Observation::MenuAnswered { leg: active.leg, prompt: active.prompt, answer });
        }
    }
}
