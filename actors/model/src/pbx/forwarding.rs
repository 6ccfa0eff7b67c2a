//! Where an extension forwards its calls, and whether it wants to be disturbed.
//!
//! An extension that has set nothing has no row.

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use crate::ids::{Extension, TenantId};
use crate::limits;
use crate::pbx::follow_me::FollowMe;

named_enum! {
    /// The calls that an extension forwards.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    pub enum ForwardWhen {
        /// All.
        Always = "always",
        /// Those that find it busy.
        Busy = "busy",
        /// Those that nobody answers in time.
        NoAnswer = "no_answer",
        /// Those for which no phone can be reached.
        Unreachable = "unreachable",
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ForwardingRow {
    pub tenant: TenantId,
    pub extension: Extension,
    /// The number to which all calls go.
    pub always: Option<String>,
    /// The number for calls that find it busy.
    pub busy: Option<String>,
    /// The number for calls that nobody answers in time.
    pub no_answer: Option<String>,
    /// How long its phones ring before that, ms.
    pub no_answer_ms: u64,
    /// The number for calls for which no phone can be reached.
    pub unreachable: Option<String>,
    /// Its phones do not ring; callers find it busy.
    pub do_not_disturb: bool,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub follow_me: FollowMe,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "ForwardWish")]
pub struct ForwardRequest {
    /// Forwards that are not named end.
    pub anew: bool,
    pub changes: Vec<ForwardChange>,
    /// How long phones ring before a call counts as unanswered, ms; `None` leaves it.
    pub no_answer_ms: Option<u64>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ForwardChange {
    pub when: ForwardWhen,
    /// The number to which they go; `None` ends the forward.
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

    /// True if it says nothing that differs from an extension without a row.
    pub fn is_empty(&self) -> bool {
        let forwards = ForwardWhen::ALL.iter().any(|when| self.target_for(*when).is_some());
        !forwards
            && !self.do_not_disturb
            && self.no_answer_ms == limits::NO_ANSWER_MS
            && self.follow_me == FollowMe::default()
    }

    pub fn apply(&mut self, wish: ForwardRequest) {
        if wish.anew {
            let kept = (self.do_not_disturb, std::mem::take(&mut self.follow_me));
            *self = Self::new(self.tenant.clone(), self.extension.clone());
            (self.do_not_disturb, self.follow_me) = kept;
        }
        for ForwardChange { when, to } in wish.changes {
            match when {
                ForwardWhen::Always => self.always = to,
                ForwardWhen::Busy => self.busy = to,
                ForwardWhen::NoAnswer => self.no_answer = to,
                ForwardWhen::Unreachable => self.unreachable = to,
            }
        }
        self.no_answer_ms = wish.no_answer_ms.unwrap_or(self.no_answer_ms);
    }
}
