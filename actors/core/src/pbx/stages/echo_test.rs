//! The echo test: after an introduction, the caller hears their own audio.

use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::{EchoTest, Stage};
use crate::call::stages::StageHandler;
use crate::call::stages::playback::ANSWERED;
use crate::call::{CallRow, Cause, DesiredLegState, Disposition, LegRow};
use crate::call_state::CallState;
use crate::ids::{CallId, Extension};
use crate::ivr::speech::Announcement;
use crate::limits;
use crate::state::{Deadline, State, TenantKey};

impl StageHandler for EchoTest {
    fn state(&self, _call: &CallRow) -> CallState {
        CallState::Announcing
    }

    fn audio(&self, _call: &CallRow, leg: &LegRow, _observed: &CallObserved) -> Audio {
        match self.intro {
            Some(language) => Audio::Say(language, Announcement::EchoIntro),
            None => Audio::Mix([leg.id].into()),
        }
    }

    fn survives_failover(&self, _call: &CallRow) -> bool {
        true
    }

    fn caller_hangup_ending(&self, _cause: Cause) -> Option<(Disposition, Cause)> {
        Some(ANSWERED)
    }

    fn on_deadline(&self, state: &mut State, call: CallId) {
        if self.until <= state.meta.now {
            state.clear_call(call, ANSWERED);
        }
    }

    fn on_playback_finished(&self, state: &mut State, call: CallId) {
        if let Some(call) = state.calls.get_mut(&call) {
            call.stage = Stage::EchoTest(Self {
                intro: None,
                ..*self
            });
        }
    }
}

impl State {
    pub(crate) fn start_echo_test(&mut self, id: CallId, station: &TenantKey<Extension>) {
        let until = self.meta.now.plus(limits::ECHO_TEST_MS);
        let intro = Some(self.station_language(station, self.agent_at(station).as_ref()));
        if let Some(call) = self.calls.get_mut(&id) {
            call.stage = Stage::EchoTest(EchoTest { intro, until });
            if let Some(caller) = call.legs.first_mut() {
                caller.want = DesiredLegState::Answer;
            }
        }
        self.set_deadline(until, Deadline::Call(id));
    }
}
