//! Site settings of the auto attendant: direct dial, dial-by-name and variable targets.
//!
//! Invariant: a caller's input is matched against the site's objects and never enters the dial plan, so it cannot
//! select a route, feature code, paging group or parking slot.

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;
use strowger_types::named_enum;

use super::{DigitRule, ExtensionSpec, FlowSpec, FlowStep, IvrTarget, Script, Site};
use crate::ids::{ClientName, Extension};
use crate::ivr::announcement::Language;
use crate::limits;

/// The settings that menus and flows share.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
pub struct AttendantSpec {
    /// Callers may dial an extension.
    pub direct_dial: bool,
    /// The inter-digit timeout of direct dial.
    #[default(limits::DIRECT_DIAL_TIMEOUT_MS)]
    pub digit_timeout_ms: u64,
    /// The language of system prompts; see [`Site::ivr_language`].
    pub language: Option<Language>,
}

named_enum! {
    /// The part of a name that dial-by-name searches.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
    pub enum NamePart {
        /// The first or the last name.
        #[default]
        Both = "both",
        First = "first",
        Last = "last",
    }
}

/// A dial-by-name step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DirectoryStep {
    /// The part of the name that callers spell.
    pub part: NamePart,
    pub wait_ms: u64,
    /// Maximum timeouts and failed searches.
    pub tries: u32,
    /// The destination after the last attempt.
    pub otherwise: IvrTarget,
}

/// A `go` step whose target contains variables.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VariableTarget {
    /// The target, such as `extension:{n}`.
    pub template: String,
    /// The queues, ring groups, menus or flows that it can select. Extensions and mailboxes are looked up per call,
    /// because imports change them.
    pub candidates: Vec<IvrTarget>,
    /// The destination if it selects nothing.
    pub otherwise: Option<IvrTarget>,
}

impl FlowSpec {
    pub fn new(steps: Vec<FlowStep>) -> Self {
        Self { steps, ..Self::default() }
    }

    /// True if callers can dial an extension at this step. Direct dial is off during and before a step that collects
    /// longer input, because the digits, including any typed ahead, may be an account number or a PIN.
    pub fn has_direct_dial_at(&self, step: usize) -> bool {
        let collects = |step: &FlowStep| matches!(step, FlowStep::Collect(_) | FlowStep::Directory(_));
        self.attendant.direct_dial
            && match self.steps.get(step..) {
                Some([FlowStep::Play(_), rest @ ..]) => !rest.iter().any(collects),
                Some([FlowStep::Collect(collect), ..]) => {
                    matches!(collect.digits, DigitRule::Any { max: 1, .. })
                }
                _ => false,
            }
    }
}

impl ExtensionSpec {
    /// True if this client's IVR callers may select the extension. `None` stands for callers without a client.
    pub fn is_dialable_for(&self, client: Option<&ClientName>) -> bool {
        !self.no_direct_dial && self.client.as_ref().is_none_or(|owner| Some(owner) == client)
    }
}

impl Site {
    /// The extension with this number, if the client's IVR callers may select it.
    pub(crate) fn dialable_extension(&self, number: &str, client: Option<&ClientName>) -> Option<Extension> {
        let extension = Extension::from(number);
        let spec = self.extensions.get(&extension)?;
        spec.is_dialable_for(client).then_some(extension)
    }

    /// The language of system prompts in a menu, flow or mailbox. It defaults to that of the first queue or mailbox.
    pub fn ivr_language(&self, script: Option<&Script>) -> Language {
        let configured = script.and_then(|script| match script {
            Script::Menu(name) => self.menus.get(name)?.attendant.language,
            Script::Flow(name) => self.flows.get(name)?.attendant.language,
            Script::Mailbox(name) => Some(self.mailboxes.all.get(name)?.language),
            Script::Fax(_) => None,
        });
        let queues = self.queues.values().map(|queue| queue.treatment.language);
        let mailboxes = self.mailboxes.all.values().map(|mailbox| mailbox.language);
        configured.or(queues.chain(mailboxes).next()).unwrap_or_default()
    }
}
