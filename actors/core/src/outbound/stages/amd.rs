//! Answering-machine detection (AMD): the callee hears silence while the media engine analyses the greeting.

use crate::amd::{AmdPhase, AmdResult};
use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::{MachineDetection, Stage};
use crate::call::stages::playback::PlaybackStage;
use crate::call::{CallRow, Cause, Disposition};
use crate::ids::CallId;
use crate::limits;
use crate::operations::event::Value;
use crate::outbound::compliance::PredictiveCallStatus;
use crate::outbound::recipient::AMD;
use crate::state::{Deadline, State};

/// The call was answered, but nobody was reached.
const UNREACHED: (Disposition, Cause) = (Disposition::NoAnswer, Cause::NORMAL);

impl PlaybackStage for MachineDetection {
    fn playback_audio(&self, _call: &CallRow, _observed: &CallObserved) -> Audio {
        Audio::Amd(self.phase)
    }

    fn ending(&self, _cause: Cause) -> (Disposition, Cause) {
        UNREACHED
    }

    fn on_timeout(&self, state: &mut State, call: CallId) {
        match self.phase {
            _ if state.meta.now < self.until => {}
            AmdPhase::Classify => state.amd_ended(call, AmdResult::Unknown),
            AmdPhase::AwaitBeep => state.clear_call(call, UNREACHED),
        }
    }
}

impl State {
    /// A callee has answered a call without an agent: AMD, the campaign's flow or an agent follows.
    pub(crate) fn screen_callee(&mut self, id: CallId) {
        if self.campaign_content(id).is_some_and(|content| content.amd) {
            self.begin_amd(id, AmdPhase::Classify, limits::AMD_TIMEOUT_MS);
        } else if self.play_campaign(id).is_none() {
            self.start_agent_search(id);
        }
    }

    fn begin_amd(&mut self, id: CallId, phase: AmdPhase, timeout_ms: u64) {
        let until = self.meta.now.plus(timeout_ms);
        if let Some(call) = self.calls.get_mut(&id) {
            call.stage = Stage::Detecting(MachineDetection { phase, until });
            self.set_deadline(until, Deadline::Call(id));
        }
    }

    /// The detector has a result. One for another phase is a repetition.
    pub(crate) fn amd_ended(&mut self, id: CallId, result: AmdResult) {
        let Some(&Stage::Detecting(MachineDetection { phase, .. })) =
            self.calls.get(&id).map(|call| &call.stage)
        else {
            return;
        };
        if (phase == AmdPhase::AwaitBeep) != (result == AmdResult::GreetingEnded) {
            return;
        }
        if phase == AmdPhase::Classify {
            self.count_amd(id, result);
        }
        match (
            result,
            self.campaign_content(id)
                .and_then(|content| content.amd_flow.clone()),
        ) {
            (AmdResult::Machine, Some(_)) => {
                self.begin_amd(id, AmdPhase::AwaitBeep, limits::AMD_GREETING_MS)
            }
            (AmdResult::GreetingEnded, Some(flow)) => self.enter_campaign_flow(id, flow),
            (AmdResult::Machine | AmdResult::GreetingEnded, None) => self.clear_call(id, UNREACHED),
            (AmdResult::Human | AmdResult::Unknown, _) => {
                if self.play_campaign(id).is_none() {
                    self.start_agent_search_at(id, self.meta.now.before(limits::AMD_PAUSE_MS));
                }
            }
        }
    }

    fn count_amd(&mut self, id: CallId, result: AmdResult) -> Option<()> {
        let call = self.calls.get_mut(&id)?;
        call.data
            .variables
            .insert(AMD.to_owned(), result.as_str().to_owned());
        let key = (call.tenant.clone(), call.task.as_ref()?.campaign.clone());
        *self
            .campaign_row_mut(&key)
            .responses
            .amd
            .entry(result.as_str().to_owned())
            .or_default() += 1;
        self.event("call.amd", id, [("result", Value::from(result.as_str()))]);
        if result == AmdResult::Machine {
            self.set_pacing_result(id, PredictiveCallStatus::Machine);
        }
        Some(())
    }
}
