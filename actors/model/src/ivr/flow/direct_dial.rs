//! Direct dial: callers dial an extension at a prompt that otherwise takes one digit or none.
//!
//! The call's owner distinguishes options from extensions with [`DirectDial`]; `apply` validates the extension again.

use std::collections::BTreeSet;

use super::{IsOpen, IvrAction, IvrInput, IvrTransition, Position, ScriptRun};
use crate::ids::Extension;
use crate::ivr::announcement::{Announcement, DtmfDigit};
use crate::limits;
use crate::site::{AttendantSpec, FlowStep, IvrTarget, Script, Site, Target};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DirectDial {
    extensions: BTreeSet<String>,
    prompt: DialPrompt,
    /// The inter-digit timeout.
    pub timeout_ms: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum DialPrompt {
    /// A menu's options, and those that lead to another menu or flow.
    Menu { options: String, submenus: String },
    /// A flow's single-digit input step.
    Collect,
    /// A flow's `play` or `say` step.
    Playback,
}

impl DirectDial {
    /// True if an extension starts with these digits.
    pub fn is_prefix(&self, digits: &str) -> bool {
        self.extensions.iter().any(|number| number.starts_with(digits))
    }

    pub fn is_extension(&self, digits: &str) -> bool {
        self.extensions.contains(digits)
    }

    /// True if the input is complete without waiting for the timeout. An unknown number waits for the timeout, because
    /// its remaining digits would otherwise be taken as menu options.
    pub(super) fn is_complete(&self, digits: &str) -> bool {
        let mut longer = self.extensions.iter().filter(|number| number.len() > digits.len());
        if longer.any(|number| number.starts_with(digits)) {
            return false;
        }
        let is_overlong = self.extensions.iter().all(|number| number.len() < digits.len());
        self.is_option(digits)
            || self.is_extension(digits)
            || is_overlong && self.is_type_ahead(digits)
            || digits.len() >= limits::INPUT_DIGITS
    }

    /// Splits complete input into the answer and the type-ahead for the next prompt.
    pub fn interpret<'d>(&self, digits: &'d str) -> (IvrInput, &'d str) {
        let mut rest = digits.chars();
        let Some(first) = rest.next().and_then(DtmfDigit::parse) else {
            return (IvrInput::NoInput, "");
        };
        let is_single = digits.len() == 1 && !self.is_extension(digits);
        match self.prompt {
            DialPrompt::Menu { .. } if is_single || self.is_option(digits) || self.is_type_ahead(digits) => {
                (IvrInput::Digit(first), rest.as_str())
            }
            DialPrompt::Collect if !first.as_char().is_ascii_digit() => (IvrInput::NoInput, ""),
            DialPrompt::Playback if is_single => (IvrInput::NoInput, digits),
            DialPrompt::Menu { .. } | DialPrompt::Collect | DialPrompt::Playback => {
                (IvrInput::Digits(digits.to_owned()), "")
            }
        }
    }

    fn is_option(&self, digits: &str) -> bool {
        digits.len() == 1
            && match &self.prompt {
                DialPrompt::Menu { options, .. } => options.contains(digits),
                DialPrompt::Collect => true,
                DialPrompt::Playback => false,
            }
    }

    /// True if the digits select a submenu and continue into it. Input that resembles an extension counts as misdialled
    /// instead.
    fn is_type_ahead(&self, digits: &str) -> bool {
        let DialPrompt::Menu { submenus, .. } = &self.prompt else {
            return false;
        };
        let resembles = |number: &String| number.len() == digits.len() && number.get(..1) == digits.get(..1);
        digits.starts_with(|first: char| submenus.contains(first)) && !self.extensions.iter().any(resembles)
    }
}

impl IvrTransition {
    pub(super) fn for_extension(extension: Extension) -> Self {
        Self { chosen: Some(extension.to_string()), next: IvrAction::Exit(Target::Extension(extension)) }
    }
}

impl ScriptRun {
    /// The settings of the menu or flow, if the current prompt has direct dial.
    fn direct_dial_spec<'s>(&self, site: &'s Site) -> Option<&'s AttendantSpec> {
        match &self.script {
            Script::Menu(name) => Some(&site.menus.get(name)?.attendant).filter(|spec| spec.direct_dial),
            Script::Flow(name) => {
                let flow = site.flows.get(name)?;
                flow.has_direct_dial_at(self.step).then_some(&flow.attendant)
            }
            Script::Mailbox(_) | Script::Fax(_) => None,
        }
    }

    /// How long to wait after a `play` step for the caller to start dialling an extension; 0 if another `play` step
    /// follows.
    pub(super) fn direct_dial_wait_ms(&self, site: &Site) -> u64 {
        match (self.direct_dial_spec(site), self.flow_steps(site).get(self.step + 1)) {
            (None, _) | (_, Some(FlowStep::Play(_))) => 0,
            (Some(spec), _) => spec.digit_timeout_ms,
        }
    }

    pub(super) fn direct_dial(&self, site: &Site) -> Option<DirectDial> {
        let timeout_ms = self.direct_dial_spec(site)?.digit_timeout_ms;
        let prompt = match self.position(site)? {
            Position::Menu(menu) => {
                let submenus = menu
                    .keys
                    .iter()
                    .filter(|(_, target)| matches!(target, IvrTarget::To(Target::Script(script)) if script.is_ivr()));
                DialPrompt::Menu {
                    options: menu.keys.keys().map(|digit| digit.as_char()).collect(),
                    submenus: submenus.map(|(digit, _)| digit.as_char()).collect(),
                }
            }
            Position::Step(FlowStep::Collect(_)) => DialPrompt::Collect,
            Position::Step(_) => DialPrompt::Playback,
        };
        let dialable = site.extensions.iter().filter(|(_, spec)| spec.is_dialable_for(self.client.as_ref()));
        Some(DirectDial { extensions: dialable.map(|(number, _)| number.to_string()).collect(), prompt, timeout_ms })
    }

    /// `None` if the answer is not an attempt to dial an extension.
    pub(super) fn handle_direct_dial(
        &mut self,
        answer: &IvrInput,
        (site, is_open): (&Site, IsOpen<'_>),
    ) -> Option<IvrTransition> {
        self.direct_dial_spec(site)?;
        let IvrInput::Digits(digits) = answer else {
            return None;
        };
        let retry = match self.position(site)? {
            Position::Menu(menu) => Some((menu.tries, &menu.otherwise)),
            Position::Step(FlowStep::Collect(_)) if digits.len() == 1 => return None,
            Position::Step(FlowStep::Collect(collect)) => Some((collect.tries, &collect.otherwise)),
            Position::Step(_) => None,
        };
        if let Some(extension) = site.dialable_extension(digits, self.client.as_ref()) {
            return Some(IvrTransition::for_extension(extension));
        }
        self.notice = Some(Announcement::InvalidExtension);
        let next = match retry {
            Some((tries, otherwise)) => self.retry_or_fall_back(tries, otherwise, site, is_open),
            None if self.failed_attempts + 1 >= limits::INPUT_ATTEMPTS => self.advance(site, is_open),
            None => {
                self.failed_attempts += 1;
                self.await_input(IvrAction::Play)
            }
        };
        Some(IvrTransition { chosen: None, next })
    }
}
