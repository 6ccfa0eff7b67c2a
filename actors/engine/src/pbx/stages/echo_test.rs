//! The echo test: after an introduction, the caller's audio is looped back.

use strowger_model::call::stage::{EchoTest, Stage};
use strowger_model::call::{Cause, Disposition};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{CallId, Extension, TenantKey};
use strowger_model::limits;

use crate::Engine;
use crate::call::stages::StageHandler;
use crate::call::stages::playback::ANSWERED;

impl StageHandler for EchoTest {
    fn caller_hangup_ending(&self, _cause: Cause) -> Option<(Disposition, Cause)> {
        Some(ANSWERED)
    }

    fn on_deadline(&self, engine: &mut Engine, call: CallId) {
        if self.until <= engine.state.meta.now {
            engine.clear_call(call, ANSWERED);
        }
    }

    fn on_playback_finished(&self, engine: &mut Engine, call: CallId) {
        let stage = Stage::EchoTest(Self { intro: None, ..*self });
        engine.set_stage(call, stage);
    }
}

impl Engine {
    pub(crate) fn start_echo_test(&mut self, id: CallId, station: &TenantKey<Extension>) {
        let until = self.state.meta.now.plus(limits::ECHO_TEST_MS);
        let intro = Some(self.station_language(station));
        self.answer_in_stage(id, Stage::EchoTest(EchoTest { intro, until }));
        self.state.set_deadline(until, Deadline::Call(id));
    }
}
