//! Answering-machine detection (AMD): the callee hears silence while the media engine analyses the greeting.

use strowger_model::amd::{AmdPhase, AmdResult};
use strowger_model::call::stage::{MachineDetection, Stage};
use strowger_model::call::{Cause, Disposition};
use strowger_model::deadline::Deadline;
use strowger_model::ids::CallId;
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::outbound::compliance::PredictiveCallStatus;
use strowger_model::outbound::personalisation::AMD;

use crate::Engine;
use crate::call::stages::playback::PlaybackStage;

/// The call was answered, but no person was reached.
const NOT_REACHED: (Disposition, Cause) = (Disposition::NoAnswer, Cause::NORMAL);

impl PlaybackStage for MachineDetection {
    fn ending(&self, _cause: Cause) -> (Disposition, Cause) {
        NOT_REACHED
    }

    fn on_timeout(&self, engine: &mut Engine, call: CallId) {
        match self.phase {
            _ if engine.state.meta.now < self.until => {}
            AmdPhase::Classify => engine.amd_ended(call, AmdResult::Unknown),
            AmdPhase::AwaitBeep => engine.clear_call(call, NOT_REACHED),
        }
    }
}

impl Engine {
    /// Continues an answered call that has no agent with AMD, the campaign's flow or an agent search.
    pub(crate) fn screen_callee(&mut self, id: CallId) {
        if self.campaign_content(id).is_some_and(|content| content.amd) {
            self.begin_amd(id, AmdPhase::Classify, limits::AMD_TIMEOUT_MS);
        } else if self.play_campaign(id).is_none() {
            self.start_agent_search(id);
        }
    }

    fn begin_amd(&mut self, id: CallId, phase: AmdPhase, timeout_ms: u64) {
        let until = self.state.meta.now.plus(timeout_ms);
        if let Some(call) = self.state.calls.get_mut(&id) {
            call.stage = Stage::Detecting(MachineDetection { phase, until });
            self.state.set_deadline(until, Deadline::Call(id));
        }
    }

    /// Handles a detector result. A result for another phase is a duplicate.
    pub(crate) fn amd_ended(&mut self, id: CallId, result: AmdResult) {
        let Some(&Stage::Detecting(MachineDetection { phase, .. })) = self.state.calls.get(&id).map(|call| &call.stage)
        else {
            return;
        };
        if (phase == AmdPhase::AwaitBeep) != (result == AmdResult::GreetingEnded) {
            return;
        }
        if phase == AmdPhase::Classify {
            self.count_amd(id, result);
        }
        match (result, self.campaign_content(id).and_then(|content| content.amd_flow.clone())) {
            (AmdResult::Machine, Some(_)) => self.begin_amd(id, AmdPhase::AwaitBeep, limits::AMD_GREETING_MS),
            (AmdResult::GreetingEnded, Some(flow)) => self.enter_campaign_flow(id, flow),
            (AmdResult::Machine | AmdResult::GreetingEnded, None) => self.clear_call(id, NOT_REACHED),
            (AmdResult::Human | AmdResult::Unknown, _) => {
                if self.play_campaign(id).is_none() {
                    // The callee has been waiting since the end of the greeting, which AMD recognises only after a
                    // pause.
                    self.start_agent_search_at(id, self.state.meta.now.before(limits::AMD_PAUSE_MS));
                }
            }
        }
    }

    fn count_amd(&mut self, id: CallId, result: AmdResult) -> Option<()> {
        let call = self.state.calls.get_mut(&id)?;
        call.data.variables.insert(AMD.to_owned(), result.as_str().to_owned());
        let key = (call.tenant.clone(), call.task.as_ref()?.campaign.clone());
        *self.campaign_row_mut(&key).responses.amd.entry(result.as_str().to_owned()).or_default() += 1;
        self.event("call.amd", id, [("result", Value::from(result.as_str()))]);
        if result == AmdResult::Machine {
            self.set_pacing_result(id, PredictiveCallStatus::Machine);
        }
        Some(())
    }
}
