//! Somebody types secret digits in the middle of a talk, such as the number of a card. The other party has asked for
//! them, by a code or at a screen, and hears nothing of it.
//!
//! The one who types hears the question, and the other one music. Then a tone tells the other one whether the digits
//! were right, and both talk on. Nothing is recorded meanwhile, because nobody talks.
//!
//! Invariants: the digits are never committed; the row has the question, so that another node puts it again if this
//! one dies; if one of the two hangs up, the call ends as any talk does.

use crate::call::reconcile::{Audio, CallObserved};
use crate::call::rules::parties::lookup_number;
use crate::call::stage::{Bridged, SecureDtmf, Stage};
use crate::call::stages::StageHandler;
use crate::call::{CallRow, Cause, ConfirmationTone, Disposition, LegRole, LegRow};
use crate::call_state::CallState;
use crate::desktop::notes::{SecureDtmfCapture, SecureDtmfOutcome};
use crate::ids::{AgentId, CallId, LegId, TenantId};
use crate::ivr::flow::lookup::{CALLER, CUSTOMER};
use crate::ivr::flow::secure_dtmf::SecureDtmfPrompt;
use crate::ivr::flow::{ExpectedInput, MenuAnswer};
use crate::limits;
use crate::operations::event::Value;
use crate::site::SecureDtmfSpec;
use crate::state::command::Rejection;
use crate::state::{Deadline, State};
use crate::time::TimeMs;

impl StageHandler for SecureDtmf {
    fn state(&self, _call: &CallRow) -> CallState {
        CallState::Held
    }

    fn audio(&self, call: &CallRow, leg: &LegRow, observed: &CallObserved) -> Audio {
        let (prompt, is_party) = (call.prompts, self.is_party(call, leg.id));
        let music = || call.hold_music.map_or(Audio::Silence, Audio::Music);
        match self.outcome {
            _ if leg.held || !is_party => Audio::Silence,
            // The first digit ends the question.
            None if leg.id == self.types && observed.answering == Some(prompt) => Audio::Silence,
            None if leg.id == self.types => Audio::MenuPrompt(self.sound, prompt),
            None => music(),
            Some(_) if leg.id == self.types => Audio::Silence,
            Some(SecureDtmfOutcome::Valid) => Audio::Tone(ConfirmationTone::Done),
            Some(_) => Audio::Tone(ConfirmationTone::Refused),
        }
    }

    fn survives_failover(&self, call: &CallRow) -> bool {
        call.leg(self.far).is_some_and(LegRow::is_resumable)
    }

    fn missing_party(&self, call: &CallRow) -> Option<&'static str> {
        let here = call.secure_dtmf_legs().filter(|leg| leg.is_live()).count();
        (here < 2).then_some("party of the talk")
    }

    fn caller_hangup_ending(&self, _cause: Cause) -> Option<(Disposition, Cause)> {
        None
    }

    fn on_leg_ended(&self, state: &mut State, call: CallId, leg: &LegRow) {
        let row = state.calls.get(&call);
        if row.is_some_and(|row| self.is_party(row, leg.id)) {
            state.end_secure_dtmf(call);
            state.bridged_leg_ended(call, leg);
        }
    }

    fn on_deadline(&self, state: &mut State, call: CallId) {
        if self.outcome.is_some() && self.until <= state.meta.now {
            state.end_secure_dtmf(call);
        }
    }

    fn on_playback_finished(&self, state: &mut State, call: CallId) {
        if self.outcome.is_some() {
            state.end_secure_dtmf(call);
        }
    }
}

impl SecureDtmf {
    fn is_party(&self, call: &CallRow, leg: LegId) -> bool {
        leg == self.far || call.caller().is_some_and(|first| first.id == leg)
    }

    /// How long the exchange waits for a key behind the question, ms. `None` once there is a result.
    pub(crate) fn digit_timeout_ms(&self) -> Option<u64> {
        self.outcome.is_none().then_some(self.wait_ms)
    }
}

impl CallRow {
    fn confiding(&self) -> Option<&SecureDtmf> {
        match &self.stage {
            Stage::SecureDtmf(confiding) => Some(confiding),
            _ => None,
        }
    }

    /// The two whose talk goes on as soon as one of them has typed secret digits.
    pub fn secure_dtmf_legs(&self) -> impl Iterator<Item = &LegRow> {
        let far = self.confiding().map(|confiding| confiding.far);
        let first = self.caller().filter(|_| far.is_some());
        first.into_iter().chain(far.and_then(|far| self.leg(far)))
    }

    /// The leg of the party that has asked for secret digits, while the other one types them.
    pub fn secure_dtmf_requester(&self) -> Option<LegId> {
        let confiding = self.confiding()?;
        let mut both = self.secure_dtmf_legs().map(|leg| leg.id);
        both.find(|leg| *leg != confiding.types)
    }

    /// The secret digits that a party types now, by their name in the site.
    pub fn secure_dtmf_name(&self) -> Option<&str> {
        let confiding = self.confiding()?;
        let is_typed = confiding.outcome.is_none();
        is_typed.then_some(confiding.secret.as_str())
    }

    /// The leg whose keys answer the present prompt: that of the caller, or of a party that types secret digits.
    pub fn prompted_leg(&self) -> Option<LegId> {
        let types = self.confiding().map(|confiding| confiding.types);
        types.or_else(|| self.caller().map(|first| first.id))
    }
}

impl State {
    fn secret_spec(&self, call: &CallRow, name: &str) -> Option<&SecureDtmfSpec> {
        self.site(&call.tenant)?.workplace.secrets.get(name)
    }

    /// The secret digits that a party of a talk types now. `None` if none does.
    pub(crate) fn expected_secure_dtmf(&self, call: &CallRow) -> Option<ExpectedInput> {
        let confiding = call.confiding()?;
        let Some(spec) = self.secret_spec(call, &confiding.secret) else {
            return Some(ExpectedInput::Outdated);
        };
        let party = call
            .leg(confiding.types)
            .map(|leg| self.party_at(call, leg));
        let number = party.and_then(lookup_number);
        let customer = call.customer.as_ref().map(ToString::to_string);
        let values = [(CALLER, number), (CUSTOMER, customer)].into_iter();
        let values = values.filter_map(|(name, value)| Some((name.to_owned(), value?)));
        Some(ExpectedInput::Secret(SecureDtmfPrompt {
            check: spec.check.clone(),
            values: values.collect(),
            wants_values: false,
        }))
    }

    /// True if the far end of a leg can ask the party with whom it talks for secret digits: somebody of the house.
    pub fn can_request_secure_dtmf(&self, call: &CallRow, leg: LegId) -> bool {
        let is_talk = matches!(call.stage, Stage::Bridged(_)) && call.whisper_leg().is_none();
        let is_ours = call.leg(leg).is_some_and(|leg| match &leg.role {
            LegRole::Caller => call.from.extension.is_some(),
            LegRole::Extension(_) | LegRole::Agent(_) => true,
            LegRole::Trunk(..) | LegRole::Supervisor(_) => false,
        });
        // A hold by command ends by itself, and one of a phone only there.
        let is_open = |one: &LegRow| !one.held || one.held_here && one.id == leg;
        let talks = |one: &LegRow| one.answered_at.is_some() && is_open(one);
        let has_other = call.peers(leg).count() == 1 && call.connected_legs().all(talks);
        is_talk && is_ours && has_other && call.emergency.is_none()
    }

    /// The codes with which the phone of a leg asks for secret digits now, or takes the question back.
    pub(crate) fn secure_dtmf_codes(&self, call: &CallRow, leg: LegId) -> Vec<String> {
        let Some(site) = self.site(&call.tenant) else {
            return Vec::new();
        };
        let secrets = site.workplace.secrets.iter();
        let secrets = secrets.filter(|(_, spec)| !spec.code.is_empty());
        let asked = call.confiding().filter(|one| one.outcome.is_none());
        let codes = |(_, spec): (&String, &SecureDtmfSpec)| spec.code.clone();
        if let Some(asked) = asked.filter(|_| call.secure_dtmf_requester() == Some(leg)) {
            let own = secrets.filter(|(name, _)| **name == asked.secret);
            return own.map(codes).collect();
        }
        let mut secrets = secrets.peekable();
        if secrets.peek().is_none() || !self.can_request_secure_dtmf(call, leg) {
            return Vec::new();
        }
        secrets.map(codes).collect()
    }

    /// A phone has dialled a code in a talk. If it belongs to secret digits, the other party is asked for them, or
    /// the question is taken back.
    pub(crate) fn handle_secure_dtmf_code(&mut self, id: CallId, leg: LegId, code: &str) {
        let call = self.calls.get(&id);
        if call.is_some_and(|call| call.secure_dtmf_requester() == Some(leg)) {
            return self.end_secure_dtmf(id);
        }
        let site = call.and_then(|call| self.site(&call.tenant));
        let mut secrets = site.into_iter().flat_map(|site| &site.workplace.secrets);
        let meant = secrets.find(|(_, spec)| !code.is_empty() && spec.code == code);
        if let Some(name) = meant.map(|(name, _)| name.clone()) {
            self.ask_for_secret(id, leg, name);
        }
    }

    /// An agent asks for secret digits by command; without one, the called party does rather than the caller.
    /// Without a name, the only ones of the site are meant.
    pub(crate) fn secure_dtmf_by_command(
        &mut self,
        tenant: &TenantId,
        id: CallId,
        (name, agent): (Option<String>, Option<&AgentId>),
    ) -> Result<(), Rejection> {
        let (call, row) = self.call_and_agent(tenant, id, agent)?;
        let is_meant = |leg: &&LegRow| {
            let is_own = row.is_none_or(|row| self.is_agent_leg(call, leg, row));
            is_own && self.can_request_secure_dtmf(call, leg.id)
        };
        let asks = call
            .connected_legs()
            .filter(is_meant)
            .last()
            .map(|leg| leg.id);
        let site = self.site(tenant);
        let known: Vec<&String> = site.map_or_else(Vec::new, |site| {
            let names = site.workplace.secrets.keys();
            names.collect()
        });
        let name = match (name, known.as_slice()) {
            (Some(name), _) if known.contains(&&name) => name,
            (Some(name), _) => return Err(Rejection::NotFound(format!("secret {name}"))),
            (None, [only]) => (*only).clone(),
            (None, []) => {
                let what = "the site asks for no secret digits; add [[secret]]";
                return Err(Rejection::Conflict(what.to_owned()));
            }
            (None, several) => {
                let names: Vec<&str> = several.iter().map(|name| name.as_str()).collect();
                let what = format!("say which secret digits: {}", names.join(", "));
                return Err(Rejection::Conflict(what));
            }
        };
        let asks = asks.ok_or_else(|| {
            Rejection::Conflict(format!(
                "nobody talks in {id} who can ask for secret digits"
            ))
        })?;
        self.ask_for_secret(id, asks, name);
        Ok(())
    }

    fn ask_for_secret(&mut self, id: CallId, leg: LegId, name: String) {
        let call = self.calls.get(&id);
        let call = call.filter(|call| self.can_request_secure_dtmf(call, leg));
        let asked = call.and_then(|call| {
            let spec = self.secret_spec(call, &name)?;
            let types = call.peers(leg).next()?.id;
            // If there is never a result, the record says at least that somebody has asked.
            let entry = self.secret_entry(
                call,
                (Some(leg), name.as_str()),
                SecureDtmfOutcome::Unfinished,
            );
            Some((types, spec.sound, spec.wait_ms, entry))
        });
        let Some((types, sound, wait_ms, entry)) = asked else {
            return;
        };
        self.cancel_conference_invites(id);
        self.release_command_hold(id, leg);
        let Some(call) = self.calls.get_mut(&id) else {
            return;
        };
        let Stage::Bridged(Bridged { far }) = call.stage else {
            return;
        };
        call.prompts = call.prompts.saturating_add(1);
        call.stage = Stage::SecureDtmf(SecureDtmf {
            far,
            types,
            secret: name.clone(),
            sound,
            wait_ms,
            failed: 0,
            outcome: None,
            until: TimeMs::default(),
        });
        call.summary.record_secure_dtmf(entry);
        self.event("call.secret_asked", id, [("secret", Value::from(name))]);
    }

    /// A party has typed secret digits, or nothing. False if none was asked for them.
    pub(crate) fn handle_secure_dtmf_input(
        &mut self,
        id: CallId,
        (leg, prompt): (LegId, u32),
        answer: &MenuAnswer,
    ) -> bool {
        let call = self.calls.get(&id);
        let Some((call, confiding)) = call.and_then(|call| Some((call, call.confiding()?))) else {
            return false;
        };
        let is_present = confiding.types == leg && call.prompts == prompt;
        if !is_present || confiding.outcome.is_some() {
            return true;
        }
        let outcome = match answer {
            MenuAnswer::Code { is_right: true } | MenuAnswer::Found(_) => SecureDtmfOutcome::Valid,
            MenuAnswer::Unchecked => SecureDtmfOutcome::Unchecked,
            MenuAnswer::Silence => SecureDtmfOutcome::Missing,
            MenuAnswer::Code { is_right: false }
            | MenuAnswer::Key(_)
            | MenuAnswer::Digits(_)
            | MenuAnswer::Unknown => SecureDtmfOutcome::Invalid,
        };
        // Nobody can say more about unchecked digits if they are typed again.
        let is_asked_again = matches!(
            outcome,
            SecureDtmfOutcome::Missing | SecureDtmfOutcome::Invalid
        );
        let spec = self.secret_spec(call, &confiding.secret);
        let tries = spec.map_or(0, |spec| spec.tries);
        let failed = confiding.failed + 1;
        if is_asked_again && failed < tries {
            if let Some(call) = self.calls.get_mut(&id)
                && let Stage::SecureDtmf(confiding) = &mut call.stage
            {
                confiding.failed = failed;
                call.prompts = call.prompts.saturating_add(1);
            }
            return true;
        }
        self.secret_known(id, outcome);
        true
    }

    /// A question for secret digits as the record of the call has it. The far end of the leg `asks` has put it.
    fn secret_entry(
        &self,
        call: &CallRow,
        (asks, name): (Option<LegId>, &str),
        outcome: SecureDtmfOutcome,
    ) -> SecureDtmfCapture {
        let title = self
            .secret_spec(call, name)
            .map(|spec| spec.title.as_str())
            .filter(|title| !title.is_empty());
        let asks = asks.and_then(|leg| call.leg(leg));
        SecureDtmfCapture {
            secret: title.unwrap_or(name).to_owned(),
            outcome,
            agent: asks.and_then(|leg| self.agent_of_leg(call, leg)),
            at: self.meta.now,
        }
    }

    /// It is known whether secret digits were right. The party that has asked for them is told by a tone.
    fn secret_known(&mut self, id: CallId, outcome: SecureDtmfOutcome) {
        let until = self.meta.now.plus(limits::SECRET_TOLD_MS);
        let entry = self.calls.get(&id).and_then(|call| {
            let asked = (
                call.secure_dtmf_requester(),
                call.confiding()?.secret.as_str(),
            );
            Some(self.secret_entry(call, asked, outcome))
        });
        let Some((call, entry)) = self.calls.get_mut(&id).zip(entry) else {
            return;
        };
        let Stage::SecureDtmf(confiding) = &mut call.stage else {
            return;
        };
        (confiding.outcome, confiding.until) = (Some(outcome), until);
        let agent = entry.agent.as_ref().map(ToString::to_string);
        let fields = [
            ("secret", Value::from(confiding.secret.as_str())),
            ("outcome", outcome.as_str().into()),
            ("agent", agent.into()),
        ];
        call.summary.record_secure_dtmf(entry);
        self.set_deadline(until, Deadline::Call(id));
        self.event("call.secret_given", id, fields);
    }

    /// The two hear each other again: secret digits were typed, or nobody waits for them any more.
    pub(crate) fn end_secure_dtmf(&mut self, id: CallId) {
        let now = self.meta.now;
        if let Some(call) = self.calls.get_mut(&id)
            && let Stage::SecureDtmf(confiding) = &call.stage
        {
            call.stage = Stage::bridged(confiding.far);
            // A phone may have begun to hold meanwhile.
            call.update_hold_time(now);
            self.arm_hold_timeout(id);
        }
    }
}
