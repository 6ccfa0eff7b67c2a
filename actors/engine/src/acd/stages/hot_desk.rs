//! Hot desking: an agent dials `*11` and the agent number on any phone, and enters a PIN.
//!
//! The call actor checks the DTMF digits and commits only whether they were correct, so the PIN never appears in a log,
//! event or CDR.

use strowger_model::acd::agent::AgentActivity;
use strowger_model::call::stage::{HotDesk, Stage};
use strowger_model::call::{Cause, ConfirmationTone, Disposition};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{AgentId, CallId, Extension, LegId, TenantKey};
use strowger_model::ivr::announcement::{Announcement, Language};
use strowger_model::ivr::feature_code_result::{FeatureCodeReport, ReportPhrase};
use strowger_model::limits;
use strowger_model::pbx::dial_plan::FeatureCode;

use crate::Engine;
use crate::call::stages::playback::PlaybackStage;

const REJECTED: (Disposition, Cause) = (Disposition::Rejected, Cause::FORBIDDEN);

impl PlaybackStage for HotDesk {
    fn ends_call(&self) -> bool {
        false
    }

    fn on_timeout(&self, engine: &mut Engine, call: CallId) {
        if self.until <= engine.state.meta.now {
            engine.announce_and_hang_up(call, (self.language, Announcement::PinRefused), REJECTED);
        }
    }
}

impl Engine {
    /// Handles `*11`: prompts for the PIN if an agent number follows, else signs in the phone's own agent.
    pub(crate) fn handle_sign_in_code(&mut self, id: CallId, station: &TenantKey<Extension>) {
        let user = self.state.calls.get(&id).and_then(|call| self.hot_desk_user(&call.to));
        let Some(user) = user else {
            return self.run_feature_code(id, FeatureCode::SignIn, station);
        };
        let language = self.agent_language(&station.0, user.agent_key().as_ref());
        if user.pin.is_none() || user.is_disabled || user.is_pin_locked(self.state.meta.now) {
            return self.refuse_hot_desk(id, language);
        }
        self.prompt_for_pin(id, language, 0);
    }

    fn prompt_for_pin(&mut self, id: CallId, language: Language, failures: u32) {
        let until = self.state.meta.now.plus(limits::PIN_TIMEOUT_MS);
        let stage = Stage::HotDesk(HotDesk { language, failures, until });
        self.answer_in_stage(id, stage);
        self.state.set_deadline(until, Deadline::Call(id));
    }

    fn refuse_hot_desk(&mut self, id: CallId, language: Language) {
        self.play_feature_result(
            id,
            FeatureCodeReport { language, result: ConfirmationTone::Error, phrases: vec![ReportPhrase::Refused] },
        );
    }

    /// Handles an entered PIN; `None` if the leg was not asked for an agent's PIN.
    pub(crate) fn hot_desk_pin_entered(&mut self, id: CallId, leg: LegId, is_correct: bool) -> Option<()> {
        let (call, now) = (self.state.calls.get(&id)?, self.state.meta.now);
        self.hot_desk_pin(call, leg)?;
        let Stage::HotDesk(HotDesk { language, failures, .. }) = call.stage else {
            return None;
        };
        let station = (call.tenant.clone(), call.from.extension.clone()?);
        let mut user = self.hot_desk_user(&call.to)?.clone();
        let agent = user.agent_key()?;
        // Parallel calls may have caused a lockout since the prompt.
        if user.is_disabled || user.is_pin_locked(now) {
            self.refuse_hot_desk(id, language);
        } else if is_correct {
            user.pin_failures = None;
            match self.claim_hot_desk(&agent, &station) {
                Some(()) => self.run_feature_code(id, FeatureCode::SignIn, &station),
                None => self.refuse_hot_desk(id, language),
            }
        } else {
            let count = user.pin_failures.map_or(0, |(count, _)| count);
            user.pin_failures = Some((count.saturating_add(1), now));
            self.event("call.pin_refused", id, []);
            if failures + 1 >= limits::PIN_ATTEMPTS || user.is_pin_locked(now) {
                self.announce_and_hang_up(id, (language, Announcement::PinRefused), REJECTED);
            } else {
                self.prompt_for_pin(id, language, failures + 1);
            }
        }
        self.state.users.insert(user);
        Some(())
    }

    /// Signs an agent in at a phone, and signs its previous agent out. `None` if either is on a call.
    fn claim_hot_desk(&mut self, agent: &TenantKey<AgentId>, station: &TenantKey<Extension>) -> Option<()> {
        let previous = self.signed_in_at(station).map(|id| (station.0.clone(), id));
        let mut both = previous.iter().chain(Some(agent)).filter_map(|key| self.state.agents.get(key));
        if both.any(|row| !matches!(row.activity, AgentActivity::Idle | AgentActivity::WrapUp(_))) {
            return None;
        }
        if let Some(previous) = previous.filter(|previous| previous != agent) {
            self.sign_out(&previous).ok()?;
        }
        self.sign_in(agent, Some(station.1.clone())).ok()?;
        self.state.agents.get_mut(agent)?.hot_desk = Some(station.1.clone());
        Some(())
    }
}
