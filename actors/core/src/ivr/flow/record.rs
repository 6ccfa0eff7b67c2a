//! The step `record` of a flow: the caller hears a question and a tone, speaks, and may hear that again or
//! speak anew.
//!
//! Here is only how far the caller has come. The sound begins and ends with the stage of the call
//! ([`SpokenAnswer`](crate::call::stage::SpokenAnswer)).

use serde::{Deserialize, Serialize};

use super::dtmf::COMPLETE;
use super::{Answered, By, Expects, IsOpen, MenuAnswer, Next, Present, ScriptRun};
use crate::ids::RecordingId;
use crate::ivr::speech::Key;
use crate::site::{FlowStep, Prompt, RecordStep, Site};

/// Lets a caller hear what was recorded.
const HEAR: char = '1';
/// Lets a caller speak anew.
const ANEW: char = '2';

/// How far a caller has come at a step that records.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Take {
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

/// The end of a recording.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Taken {
    /// This recording stays.
    Kept(RecordingId),
    /// The caller has said nothing.
    Nothing,
    /// There is no room for it.
    NoRoom,
}

impl Take {
    /// The prompt that the caller hears, and how long the exchange waits for a key behind it, ms. `None`
    /// while the caller hears none.
    pub(super) fn heard(self, step: &RecordStep) -> Option<(&Prompt, u64)> {
        match self {
            Self::Asked => Some((&step.prompt, 0)),
            Self::Chooses => Some((step.again.as_ref()?, step.wait_ms)),
            Self::Speaks | Self::Saves | Self::Hears => None,
        }
    }

    /// The keys that change something. Somebody may press others while speaking, as often as they like.
    pub(super) fn expects(self) -> Expects {
        match self {
            Self::Asked => Expects::Nothing,
            Self::Speaks => Expects::Only(Key::parse(COMPLETE)),
            Self::Saves => Expects::Only(None),
            Self::Chooses | Self::Hears => Expects::Key,
        }
    }
}

impl ScriptRun {
    /// The present step, if it is one that records.
    pub fn records<'s>(&self, site: &'s Site) -> Option<&'s RecordStep> {
        match self.present(site)? {
            Present::Step(FlowStep::Record(step)) => Some(step),
            Present::Step(_) | Present::Menu(_) => None,
        }
    }

    /// The caller has pressed a key at a step that records, or has let something pass.
    pub(super) fn goes_on(
        &mut self,
        site: &Site,
        is_open: IsOpen<'_>,
        answer: &MenuAnswer,
    ) -> Next {
        let key = match answer {
            MenuAnswer::Key(key) => Some(key.as_char()),
            MenuAnswer::Silence
            | MenuAnswer::Digits(_)
            | MenuAnswer::Code { .. }
            | MenuAnswer::Found(_)
            | MenuAnswer::Unknown
            | MenuAnswer::Unchecked => None,
        };
        self.take = match (self.take, key) {
            (Take::Asked, _) | (Take::Chooses, Some(ANEW)) => Take::Speaks,
            (Take::Speaks, Some(key)) if key != COMPLETE => Take::Speaks,
            (Take::Speaks | Take::Saves, _) => Take::Saves,
            (Take::Chooses, Some(HEAR)) => Take::Hears,
            (Take::Chooses, _) => return self.pass(site, is_open),
            (Take::Hears, _) => Take::Chooses,
        };
        self.stop(if self.take == Take::Chooses {
            Next::Hears
        } else {
            Next::Speaks
        })
    }

    /// A recording has come to its end.
    pub fn taken(&mut self, site: &Site, is_open: IsOpen<'_>, taken: Taken) -> Answered {
        let Some(step) = self.records(site) else {
            return self.begin_anew(site, is_open);
        };
        let next = match taken {
            Taken::Kept(id) => {
                self.values.insert(step.into.clone(), id.to_string());
                if step.again.is_some() {
                    self.take = Take::Chooses;
                    self.stop(Next::Hears)
                } else {
                    self.pass(site, is_open)
                }
            }
            Taken::Nothing => self.fail(step.tries, &step.otherwise, site, is_open),
            Taken::NoRoom => self.lead(&step.otherwise, By::Rule, site, is_open),
        };
        Answered { chosen: None, next }
    }
}
