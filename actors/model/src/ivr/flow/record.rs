//! The `record` step of a flow: the caller hears a prompt and a beep, speaks, and may then review or re-record.
//!
//! This module tracks only the phase. Recording starts and stops with the call stage
//! ([`RecordedAnswer`](crate::call::stage::RecordedAnswer)).

use serde::{Deserialize, Serialize};

use super::dtmf::TERMINATOR;
use super::{ExpectedInput, IsOpen, IvrAction, IvrInput, IvrTransition, Position, ScriptRun, Trigger};
use crate::ids::RecordingId;
use crate::ivr::announcement::DtmfDigit;
use crate::site::{FlowStep, Prompt, RecordStep, Site};

/// The digit that plays the recording back.
const REVIEW: char = '1';
/// The digit that starts a new recording.
const RERECORD: char = '2';

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Take")]
pub enum RecordPhase {
    /// The prompt is playing.
    #[default]
    #[serde(rename = "Asked")]
    Prompting,
    /// The caller is being recorded, after the beep.
    #[serde(rename = "Speaks")]
    Recording,
    /// The caller has finished, and the audio is being stored on two nodes.
    #[serde(rename = "Saves")]
    Saving,
    /// The caller is offered to review or re-record.
    #[serde(rename = "Chooses")]
    ReviewMenu,
    /// The recording is being played back.
    #[serde(rename = "Hears")]
    Playback,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecordResult {
    Saved(RecordingId),
    /// No speech was recorded.
    Empty,
    StorageFull,
}

impl RecordPhase {
    /// The current prompt and the DTMF timeout after it, ms; `None` in phases without a prompt.
    pub(super) fn current_prompt(self, step: &RecordStep) -> Option<(&Prompt, u64)> {
        match self {
            Self::Prompting => Some((&step.prompt, 0)),
            Self::ReviewMenu => Some((step.review_prompt.as_ref()?, step.wait_ms)),
            Self::Recording | Self::Saving | Self::Playback => None,
        }
    }

    /// The digits that have an effect. Any others are ignored while recording.
    pub(super) fn expected_input(self) -> ExpectedInput {
        match self {
            Self::Prompting => ExpectedInput::Nothing,
            Self::Recording => ExpectedInput::Only(DtmfDigit::parse(TERMINATOR)),
            Self::Saving => ExpectedInput::Only(None),
            Self::ReviewMenu | Self::Playback => ExpectedInput::Digit,
        }
    }
}

impl ScriptRun {
    pub fn record_step<'s>(&self, site: &'s Site) -> Option<&'s RecordStep> {
        match self.position(site)? {
            Position::Step(FlowStep::Record(step)) => Some(step),
            Position::Step(_) | Position::Menu(_) => None,
        }
    }

    pub(super) fn handle_record_input(&mut self, site: &Site, is_open: IsOpen<'_>, answer: &IvrInput) -> IvrAction {
        let digit = answer.digit().map(DtmfDigit::as_char);
        self.record_phase = match (self.record_phase, digit) {
            (RecordPhase::Prompting, _) | (RecordPhase::ReviewMenu, Some(RERECORD)) => RecordPhase::Recording,
            (RecordPhase::Recording, Some(digit)) if digit != TERMINATOR => RecordPhase::Recording,
            (RecordPhase::Recording | RecordPhase::Saving, _) => RecordPhase::Saving,
            (RecordPhase::ReviewMenu, Some(REVIEW)) => RecordPhase::Playback,
            (RecordPhase::ReviewMenu, _) => return self.advance(site, is_open),
            (RecordPhase::Playback, _) => RecordPhase::ReviewMenu,
        };
        self.await_input(if self.record_phase == RecordPhase::ReviewMenu { IvrAction::Play } else { IvrAction::Record })
    }

    pub fn finish_recording(&mut self, site: &Site, is_open: IsOpen<'_>, result: RecordResult) -> IvrTransition {
        let Some(step) = self.record_step(site) else {
            return self.restart(site, is_open);
        };
        let next = match result {
            RecordResult::Saved(id) => {
                self.values.insert(step.into.clone(), id.to_string());
                if step.review_prompt.is_some() {
                    self.record_phase = RecordPhase::ReviewMenu;
                    self.await_input(IvrAction::Play)
                } else {
                    self.advance(site, is_open)
                }
            }
            RecordResult::Empty => self.retry_or_fall_back(step.tries, &step.otherwise, site, is_open),
            RecordResult::StorageFull => self.go_to(&step.otherwise, Trigger::Automatic, site, is_open),
        };
        IvrTransition { chosen: None, next }
    }
}
