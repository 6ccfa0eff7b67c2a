//! Dial-by-name: the caller spells a name, hears the matches one at a time, and confirms one.

use serde::{Deserialize, Serialize};

use super::{ExpectedInput, IsOpen, IvrAction, IvrInput, IvrTransition, Position, ScriptRun};
use crate::ids::Extension;
use crate::ivr::announcement::Announcement;
use crate::ivr::keypad::{name_matches, spelling};
use crate::ivr::spoken_value::ValueKind;
use crate::ivr::tts_template::SpokenPart;
use crate::limits;
use crate::site::{DirectoryStep, ExtensionSpec, FlowStep, Site};

const ACCEPT: char = '1';
const NEXT: char = '*';

/// The match that the caller is offered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DirectoryMatch {
    pub digits: String,
    /// The extension. Unlike an index, it stays valid when the site changes.
    pub extension: Extension,
}

impl ExtensionSpec {
    /// The name that dial-by-name searches; `None` if the extension is not listed.
    pub fn searchable_name(&self) -> Option<&str> {
        let name = self.directory_name.as_deref().or(self.name.as_deref());
        name.filter(|_| !self.is_unlisted && !self.no_direct_dial)
    }
}

impl ScriptRun {
    pub fn directory_step<'s>(&self, site: &'s Site) -> Option<&'s DirectoryStep> {
        match self.position(site)? {
            Position::Step(FlowStep::Directory(step)) => Some(step),
            Position::Step(_) | Position::Menu(_) => None,
        }
    }

    /// A name search accepts up to the maximum number of digits, so that extra letters are not mistaken for the answer
    /// to the confirmation prompt.
    pub(super) fn directory_input(&self) -> ExpectedInput {
        match self.offered {
            Some(_) => ExpectedInput::Digit,
            None => ExpectedInput::Digits(limits::INPUT_DIGITS),
        }
    }

    pub(super) fn directory_prompt(&self, site: &Site, step: &DirectoryStep) -> Vec<SpokenPart> {
        let language = site.ivr_language(Some(&self.script));
        let offer = self.offered.as_ref().and_then(|offered| {
            let spec = site.extensions.get(&offered.extension)?;
            let searched = spec.searchable_name()?;
            Some(vec![
                SpokenPart::Name {
                    name: spec.name.as_deref().unwrap_or(searched).to_owned(),
                    spelling: spelling(searched),
                },
                SpokenPart::Value(ValueKind::Digits, offered.extension.to_string()),
                SpokenPart::Announcement(language, Announcement::DirectoryChoice),
            ])
        });
        offer.unwrap_or_else(|| vec![SpokenPart::Announcement(language, Announcement::DirectorySearch(step.part))])
    }

    pub(super) fn handle_directory_input(
        &mut self,
        step: &DirectoryStep,
        answer: &IvrInput,
        (site, is_open): (&Site, IsOpen<'_>),
    ) -> IvrTransition {
        let is_digit = |expected: char| matches!(answer, IvrInput::Digit(digit) if digit.as_char() == expected);
        let mut is_new_match = false;
        if let Some(offered) = self.offered.take() {
            // The extension may have been removed, unlisted or reassigned meanwhile.
            let spec = site.extensions.get(&offered.extension);
            let is_current = spec.is_some_and(|spec| self.is_directory_match(spec, step, &offered.digits));
            if is_digit(NEXT) || !is_current {
                is_new_match = self.offer_next_match(site, step, offered.digits, Some(&offered.extension));
            } else if is_digit(ACCEPT) {
                return IvrTransition::for_extension(offered.extension);
            } else {
                self.offered = Some(offered);
            }
        } else if let IvrInput::Digits(digits) = answer {
            // 0 and 1 have no letters; callers use them for spaces and punctuation.
            is_new_match = self.offer_next_match(site, step, digits.replace(['0', '1'], ""), None);
        }
        let next = if is_new_match {
            self.await_input(IvrAction::Play)
        } else {
            self.retry_or_fall_back(step.tries, &step.otherwise, site, is_open)
        };
        IvrTransition { chosen: None, next }
    }

    fn is_directory_match(&self, spec: &ExtensionSpec, step: &DirectoryStep, digits: &str) -> bool {
        spec.is_dialable_for(self.client.as_ref())
            && spec.searchable_name().is_some_and(|name| name_matches(name, step.part, digits))
    }

    /// Offers the next matching extension. If there is none, sets a notice and returns false.
    fn offer_next_match(
        &mut self,
        site: &Site,
        step: &DirectoryStep,
        digits: String,
        after: Option<&Extension>,
    ) -> bool {
        let found = site
            .extensions
            .iter()
            .find(|(extension, spec)| Some(*extension) > after && self.is_directory_match(spec, step, &digits));
        self.offered = found.map(|(extension, _)| DirectoryMatch { digits, extension: extension.clone() });
        self.notice = match (found, after) {
            (Some(_), _) => None,
            (None, Some(_)) => Some(Announcement::DirectoryNoMore),
            (None, None) => Some(Announcement::DirectoryNoMatch),
        };
        found.is_some()
    }
}
