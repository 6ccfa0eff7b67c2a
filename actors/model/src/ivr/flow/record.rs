//! The `record` step of a flow: the caller hears a prompt and a beep, speaks, and may then review or re-record.
//!
//! This module tracks only the phase. Recording starts and stops with the call stage
//! ([`SpokenAnswer`](crate::call::stage::SpokenAnswer)).

use serde::{Deserialize, Serialize};

use super::dtmf::COMPLETE;
use super::{By, ExpectedInput, IsOpen, IvrAction, IvrTransition, MenuAnswer, Present, ScriptRun};
use crate::ids::RecordingId;
use crate::ivr::speech::DtmfDigit;
use crate::site::{FlowStep, Prompt, RecordStep, Site};

/// The digit that plays the recording back.
const HEAR: char = '1';
/// The digit that starts a new recording.
const ANEW: char = '2';

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Take")]
pub enum RecordPhase {
    /// The prompt is playing.
    #[default]
    Asked,
    /// The caller is being recorded, after the beep.
    Speaks,
    /// The caller has finished, and the audio is being stored on two nodes.
    Saves,
    /// The caller is offered to review or re-record.
    Chooses,
    /// The recording is being played back.
    Hears,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecordResult {
    Kept(RecordingId),
    /// No speech was recorded.
    Nothing,
    NoRoom,
}

impl RecordPhase {
    /// The current prompt and the DTMF timeout after it, ms; `None` in phases without a prompt.
    pub(super) fn current_prompt(self, step: &RecordStep) -> Option<(&Prompt, u64)> {
        match self {
            Self::Asked => Some((&step.prompt, 0)),
            Self::Chooses => Some((step.again.as_ref()?, step.wait_ms)),
            Self::Speaks | Self::Saves | Self::Hears => None,
        }
    }

    /// The digits that have an effect. Any others are ignored while recording.
    pub(super) fn expected_input(self) -> ExpectedInput {
        match self {
            Self::Asked => ExpectedInput::Nothing,
            Self::Speaks => ExpectedInput::Only(DtmfDigit::parse(COMPLETE)),
            Self::Saves => ExpectedInput::Only(None),
            Self::Chooses | Self::Hears => ExpectedInput::Key,
        }
    }
}

impl ScriptRun {
    pub fn record_step<'s>(&self, site: &'s Site) -> Option<&'s RecordStep> {
        match self.present(site)? {
            Present::Step(FlowStep::Record(step)) => Some(step),
            Present::Step(_) | Present::Menu(_) => None,
        }
    }

    pub(super) fn handle_record_input(&mut self, site: &Site, is_open: IsOpen<'_>, answer: &MenuAnswer) -> IvrAction {
        let key = answer.key().map(DtmfDigit::as_char);
        self.take = match (self.take, key) {
            (RecordPhase::Asked, _) | (RecordPhase::Chooses, Some(ANEW)) => RecordPhase::Speaks,
            (RecordPhase::Speaks, Some(key)) if key != COMPLETE => RecordPhase::Speaks,
            (RecordPhase::Speaks | RecordPhase::Saves, _) => RecordPhase::Saves,
            (RecordPhase::Chooses, Some(HEAR)) => RecordPhase::Hears,
            (RecordPhase::Chooses, _) => return self.pass(site, is_open),
            (RecordPhase::Hears, _) => RecordPhase::Chooses,
        };
        self.stop(if self.take == RecordPhase::Chooses { IvrAction::Hears } else { IvrAction::Speaks })
    }

    pub fn finish_recording(&mut self, site: &Site, is_open: IsOpen<'_>, taken: RecordResult) -> IvrTransition {
        let Some(step) = self.record_step(site) else {
            return self.restart(site, is_open);
        };
        let next = match taken {
            RecordResult::Kept(id) => {
                self.values.insert(step.into.clone(), id.to_string());
                if step.again.is_some() {
                    self.take = RecordPhase::Chooses;
                    self.stop(IvrAction::Hears)
                } else {
                    self.pass(site, is_open)
                }
            }
            RecordResult::Nothing => self.fail(step.tries, &step.otherwise, site, is_open),
            RecordResult::NoRoom => self.lead(&step.otherwise, By::Rule, site, is_open),
        };
        IvrTransition { chosen: None, next }
    }
}
