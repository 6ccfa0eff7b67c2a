//! The step `record` of a flow: the caller hears a question and a tone, speaks, and may hear that again or
//! speak anew.
//!
//! Here is only how far the caller has come. The sound begins and ends with the stage of the call
//! ([`SpokenAnswer`](crate::call::stage::SpokenAnswer)).

use serde::{Deserialize, Serialize};

use super::dtmf::COMPLETE;
use super::{By, ExpectedInput, IsOpen, IvrAction, IvrTransition, MenuAnswer, Present, ScriptRun};
use crate::ids::RecordingId;
use crate::ivr::speech::DtmfDigit;
use crate::site::{FlowStep, Prompt, RecordStep, Site};

/// Lets a caller hear what was recorded.
const HEAR: char = '1';
/// Lets a caller speak anew.
const ANEW: char = '2';

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Take")]
pub enum RecordPhase {
    /// The caller hears the question.
    #[default]
    Asked,
    /// The caller speaks, behind the tone.
    Speaks,
    /// The caller has finished, and two nodes are to have the sound.
    Saves,
    /// The caller is asked whether to hear it again.
    Chooses,
    /// The caller hears it again.
    Hears,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecordResult {
    Kept(RecordingId),
    /// The caller has said nothing.
    Nothing,
    NoRoom,
}

impl RecordPhase {
    /// The prompt that the caller hears, and how long the exchange waits for a key behind it, ms. `None`
    /// while the caller hears none.
    pub(super) fn current_prompt(self, step: &RecordStep) -> Option<(&Prompt, u64)> {
        match self {
            Self::Asked => Some((&step.prompt, 0)),
            Self::Chooses => Some((step.again.as_ref()?, step.wait_ms)),
            Self::Speaks | Self::Saves | Self::Hears => None,
        }
    }

    /// The keys that change something. Somebody may press others while speaking, as often as they like.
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
