//! Call forwarding and DND settings of an extension.
//!
//! An extension with default settings has no row.

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use crate::ids::{Extension, TenantId};
use crate::limits;
use crate::pbx::follow_me::FollowMe;

named_enum! {
    /// The condition of a forwarding rule.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    pub enum ForwardWhen {
        /// Unconditional.
        Always = "always",
        /// The extension is busy.
        Busy = "busy",
        /// The ring timeout has expired.
        NoAnswer = "no_answer",
        /// No phone is reachable.
        Unreachable = "unreachable",
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ForwardingRow {
    pub tenant: TenantId,
    pub extension: Extension,
    /// Destination for unconditional forwarding.
    pub always: Option<String>,
    /// Destination when busy.
    pub busy: Option<String>,
    /// Destination on no answer.
    pub no_answer: Option<String>,
    /// Ring time before forwarding on no answer, ms.
    pub no_answer_ms: u64,
    /// Destination when no phone is reachable.
    pub unreachable: Option<String>,
    /// The phones do not ring, and callers get busy.
    pub do_not_disturb: bool,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub follow_me: FollowMe,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "ForwardWish")]
pub struct ForwardRequest {
    /// Clears all rules that `changes` does not set.
    #[serde(rename = "anew")]
    pub replace_all: bool,
    pub changes: Vec<ForwardChange>,
    /// Ring time before forwarding on no answer, ms; `None` leaves it unchanged.
    pub no_answer_ms: Option<u64>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ForwardChange {
    pub when: ForwardWhen,
    /// The destination; `None` cancels the rule.
    pub to: Option<String>,
}

impl ForwardingRow {
    pub fn new(tenant: TenantId, extension: Extension) -> Self {
        Self {
            tenant,
            extension,
            always: None,
            busy: None,
            no_answer: None,
            no_answer_ms: limits::NO_ANSWER_MS,
            unreachable: None,
            do_not_disturb: false,
            follow_me: FollowMe::default(),
        }
    }

    pub fn target_for(&self, when: ForwardWhen) -> Option<&str> {
        let to = match when {
            ForwardWhen::Always => &self.always,
            ForwardWhen::Busy => &self.busy,
            ForwardWhen::NoAnswer => &self.no_answer,
            ForwardWhen::Unreachable => &self.unreachable,
        };
        to.as_deref()
    }

    /// True if all settings are at their defaults, so that no row is needed.
    pub fn is_empty(&self) -> bool {
        let forwards = ForwardWhen::ALL.iter().any(|when| self.target_for(*when).is_some());
        !forwards
            && !self.do_not_disturb
            && self.no_answer_ms == limits::NO_ANSWER_MS
            && self.follow_me == FollowMe::default()
    }

    pub fn apply(&mut self, request: ForwardRequest) {
        if request.replace_all {
            let preserved = (self.do_not_disturb, std::mem::take(&mut self.follow_me));
            *self = Self::new(self.tenant.clone(), self.extension.clone());
            (self.do_not_disturb, self.follow_me) = preserved;
        }
        for ForwardChange { when, to } in request.changes {
            match when {
                ForwardWhen::Always => self.always = to,
                ForwardWhen::Busy => self.busy = to,
                ForwardWhen::NoAnswer => self.no_answer = to,
                ForwardWhen::Unreachable => self.unreachable = to,
            }
        }
        self.no_answer_ms = request.no_answer_ms.unwrap_or(self.no_answer_ms);
    }
}
