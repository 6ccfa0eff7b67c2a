//! Secure DTMF capture during a call, such as for a card number. The other party requests it by feature code or from
//! the desktop, and does not hear the digits.
//!
//! The party entering the digits is played the prompt, and the requester music on hold. A tone then signals to the
//! requester whether the digits were valid, and the call resumes. Nothing is recorded in the meantime, because the
//! parties are not bridged.
//!
//! Invariants: the digits are never committed; the row holds the prompt, so that another node replays it after a
//! failover; if either party hangs up, the call ends like any bridged call.

use strowger_model::call::stage::{Bridged, SecureDtmf, Stage};
use strowger_model::call::{CallRow, Cause, Disposition, LegRow};
use strowger_model::command::Rejection;
use strowger_model::deadline::Deadline;
use strowger_model::desktop::notes::{SecureDtmfCapture, SecureDtmfOutcome};
use strowger_model::ids::{AgentId, CallId, LegId, TenantId};
use strowger_model::ivr::flow::IvrInput;
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::time::TimeMs;

use crate::Engine;
use crate::call::stages::StageHandler;

impl StageHandler for SecureDtmf {
    fn caller_hangup_ending(&self, _cause: Cause) -> Option<(Disposition, Cause)> {
        None
    }

    fn on_leg_ended(&self, engine: &mut Engine, call: CallId, leg: &LegRow) {
        let row = engine.state.calls.get(&call);
        if row.is_some_and(|row| self.is_party(row, leg.id)) {
            engine.end_secure_dtmf(call);
            engine.bridged_leg_ended(call, leg);
        }
    }

    fn on_deadline(&self, engine: &mut Engine, call: CallId) {
        if self.outcome.is_some() && self.until <= engine.state.meta.now {
            engine.end_secure_dtmf(call);
        }
    }

    fn on_playback_finished(&self, engine: &mut Engine, call: CallId) {
        if self.outcome.is_some() {
            engine.end_secure_dtmf(call);
        }
    }
}

impl Engine {
    /// Handles an in-call feature code: a secure DTMF code starts a capture, and any code from the requester cancels
    /// it.
    pub(crate) fn handle_secure_dtmf_code(&mut self, id: CallId, leg: LegId, code: &str) {
        let call = self.state.calls.get(&id);
        if call.is_some_and(|call| call.secure_dtmf_requester() == Some(leg)) {
            return self.end_secure_dtmf(id);
        }
        let site = call.and_then(|call| self.site(&call.tenant));
        let mut secrets = site.into_iter().flat_map(|site| &site.desktop.secrets);
        let matched = secrets.find(|(_, spec)| !code.is_empty() && spec.code == code);
        if let Some(name) = matched.map(|(name, _)| name.clone()) {
            self.start_secure_dtmf(id, leg, name);
        }
    }

    /// Starts a secure DTMF capture by command. Without an agent, the callee is preferred as the requester. The name
    /// may be omitted if the site defines only one secret.
    pub(crate) fn secure_dtmf_by_command(
        &mut self,
        tenant: &TenantId,
        id: CallId,
        (name, agent): (Option<String>, Option<&AgentId>),
    ) -> Result<(), Rejection> {
        let (call, row) = self.call_and_agent(tenant, id, agent)?;
        let can_request = |leg: &&LegRow| {
            let is_agents_leg = row.is_none_or(|row| self.is_agent_leg(call, leg, row));
            is_agents_leg && self.can_request_secure_dtmf(call, leg.id)
        };
        let requester = call.connected_legs().filter(can_request).last().map(|leg| leg.id);
        let site = self.site(tenant);
        let defined: Vec<&String> = site.map_or_else(Vec::new, |site| {
            let names = site.desktop.secrets.keys();
            names.collect()
        });
        let name = match (name, defined.as_slice()) {
            (Some(name), _) if defined.contains(&&name) => name,
            (Some(name), _) => return Err(Rejection::NotFound(format!("secret {name}"))),
            (None, [only]) => (*only).clone(),
            (None, []) => {
                let reason = "the site asks for no secret digits; add [[secret]]";
                return Err(Rejection::Conflict(reason.to_owned()));
            }
            (None, several) => {
                let names: Vec<&str> = several.iter().map(|name| name.as_str()).collect();
                let reason = format!("say which secret digits: {}", names.join(", "));
                return Err(Rejection::Conflict(reason));
            }
        };
        let requester = requester
            .ok_or_else(|| Rejection::Conflict(format!("nobody talks in {id} who can ask for secret digits")))?;
        self.start_secure_dtmf(id, requester, name);
        Ok(())
    }

    fn start_secure_dtmf(&mut self, id: CallId, leg: LegId, name: String) {
        let call = self.state.calls.get(&id);
        let call = call.filter(|call| self.can_request_secure_dtmf(call, leg));
        let capture = call.and_then(|call| {
            let spec = self.secure_dtmf_spec(call, &name)?;
            let input_leg = call.peers(leg).next()?.id;
            // Ensures that the CDR shows the request even if no result follows.
            let entry = self.secure_dtmf_entry(call, (Some(leg), name.as_str()), SecureDtmfOutcome::Unfinished);
            Some((input_leg, spec.prompt, spec.wait_ms, entry))
        });
        let Some((input_leg, prompt, wait_ms, entry)) = capture else {
            return;
        };
        self.cancel_conference_invites(id);
        self.release_command_hold(id, leg);
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        let Stage::Bridged(Bridged { far }) = call.stage else {
            return;
        };
        call.prompts = call.prompts.saturating_add(1);
        call.stage = Stage::SecureDtmf(SecureDtmf {
            far,
            input_leg,
            secret: name.clone(),
            prompt,
            wait_ms,
            failures: 0,
            outcome: None,
            until: TimeMs::default(),
        });
        call.summary.record_secure_dtmf(entry);
        self.event("call.secret_asked", id, [("secret", Value::from(name))]);
    }

    /// Handles digits or a timeout during a secure DTMF capture. Returns false if none is in progress.
    pub(crate) fn handle_secure_dtmf_input(
        &mut self,
        id: CallId,
        (leg, prompt): (LegId, u32),
        input: &IvrInput,
    ) -> bool {
        let call = self.state.calls.get(&id);
        let Some((call, capture)) = call.and_then(|call| Some((call, call.secure_dtmf()?))) else {
            return false;
        };
        let is_current = capture.input_leg == leg && call.prompts == prompt;
        if !is_current || capture.outcome.is_some() {
            return true;
        }
        let outcome = match input {
            IvrInput::Code { is_valid: true } | IvrInput::Found(_) => SecureDtmfOutcome::Valid,
            IvrInput::Unchecked => SecureDtmfOutcome::Unchecked,
            IvrInput::NoInput => SecureDtmfOutcome::Missing,
            IvrInput::Code { is_valid: false } | IvrInput::Digit(_) | IvrInput::Digits(_) | IvrInput::NotFound => {
                SecureDtmfOutcome::Invalid
            }
        };
        // Re-entering digits that could not be checked would not help.
        let is_retryable = matches!(outcome, SecureDtmfOutcome::Missing | SecureDtmfOutcome::Invalid);
        let spec = self.secure_dtmf_spec(call, &capture.secret);
        let max_attempts = spec.map_or(0, |spec| spec.tries);
        let failures = capture.failures + 1;
        if is_retryable && failures < max_attempts {
            if let Some(call) = self.state.calls.get_mut(&id)
                && let Stage::SecureDtmf(capture) = &mut call.stage
            {
                capture.failures = failures;
                call.prompts = call.prompts.saturating_add(1);
            }
            return true;
        }
        self.set_secure_dtmf_outcome(id, outcome);
        true
    }

    /// Builds the CDR entry for a capture requested on the `requester` leg.
    fn secure_dtmf_entry(
        &self,
        call: &CallRow,
        (requester, name): (Option<LegId>, &str),
        outcome: SecureDtmfOutcome,
    ) -> SecureDtmfCapture {
        let title = self.secure_dtmf_spec(call, name).map(|spec| spec.title.as_str()).filter(|title| !title.is_empty());
        let requester = requester.and_then(|leg| call.leg(leg));
        SecureDtmfCapture {
            secret: title.unwrap_or(name).to_owned(),
            outcome,
            agent: requester.and_then(|leg| self.agent_of_leg(call, leg)),
            at: self.state.meta.now,
        }
    }

    /// Records the validation result, which a tone signals to the requester.
    fn set_secure_dtmf_outcome(&mut self, id: CallId, outcome: SecureDtmfOutcome) {
        let until = self.state.meta.now.plus(limits::SECURE_DTMF_TONE_MS);
        let entry = self.state.calls.get(&id).and_then(|call| {
            let request = (call.secure_dtmf_requester(), call.secure_dtmf()?.secret.as_str());
            Some(self.secure_dtmf_entry(call, request, outcome))
        });
        let Some((call, entry)) = self.state.calls.get_mut(&id).zip(entry) else {
            return;
        };
        let Stage::SecureDtmf(capture) = &mut call.stage else {
            return;
        };
        (capture.outcome, capture.until) = (Some(outcome), until);
        let agent = entry.agent.as_ref().map(ToString::to_string);
        let fields = [
            ("secret", Value::from(capture.secret.as_str())),
            ("outcome", outcome.as_str().into()),
            ("agent", agent.into()),
        ];
        call.summary.record_secure_dtmf(entry);
        self.state.set_deadline(until, Deadline::Call(id));
        self.event("call.secret_given", id, fields);
    }

    /// Re-bridges the parties after a capture has completed or been cancelled.
    pub(crate) fn end_secure_dtmf(&mut self, id: CallId) {
        let now = self.state.meta.now;
        if let Some(call) = self.state.calls.get_mut(&id)
            && let Stage::SecureDtmf(capture) = &call.stage
        {
            call.stage = Stage::bridged(capture.far);
            // A party may have put the call on hold in the meantime.
            call.update_hold_time(now);
            self.arm_hold_timeout(id);
        }
    }
}
