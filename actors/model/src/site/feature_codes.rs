//! Feature codes: call forwarding, DND, transfer and others. A site can override a code, or disable it with an empty
//! string.

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;

use crate::pbx::forwarding::ForwardWhen;

/// The site's feature codes. A forwarding code is followed by the target number; on its own, it cancels the forward.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
#[serde(default)]
#[serde(rename = "Codes")]
pub struct FeatureCodes {
    #[default("*70")]
    pub forward_none: String,
    #[default("*71")]
    pub forward_always: String,
    #[default("*72")]
    pub forward_busy: String,
    #[default("*73")]
    pub forward_no_answer: String,
    #[default("*74")]
    pub forward_unreachable: String,
    #[default("*78")]
    pub dnd_on: String,
    #[default("*79")]
    pub dnd_off: String,
    /// Toggles Follow Me; a number may follow. It has the lowest precedence in the dial plan, so [`Self::all`] omits
    /// it.
    #[serde(skip_serializing_if = "is_default_follow_me")]
    #[default(FOLLOW_ME.to_owned())]
    pub follow_me: String,
    /// Call pickup; an extension may follow for directed pickup.
    #[default("*8")]
    pub pickup: String,
    /// Calls the extension that follows with auto-answer. Off by default, since it opens a microphone.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub intercom: String,
    /// The echo test. Every other code and number takes precedence.
    #[serde(skip_serializing_if = "is_default_echo_test")]
    #[default(ECHO_TEST.to_owned())]
    pub echo_test: String,
    /// In-call attended transfer, followed by the target number.
    #[serde(skip_serializing_if = "is_default_transfer")]
    #[default(TRANSFER.to_owned())]
    pub transfer: String,
    /// Turns a consultation into a three-way call.
    #[serde(skip_serializing_if = "is_default_join")]
    #[default(JOIN.to_owned())]
    pub join: String,
    /// Toggles recording during a call.
    #[serde(skip_serializing_if = "is_default_record")]
    #[default(RECORD.to_owned())]
    pub record: String,
    /// Voicemail retrieval; another extension may follow.
    #[serde(skip_serializing_if = "is_default_messages")]
    #[default(MESSAGES.to_owned())]
    pub messages: String,
    /// The prefix that dials an extension's voicemail box; `None` is `*`. Every other code takes precedence, so
    /// [`Self::all`] omits it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub voicemail: Option<String>,
    /// Requests the agent's next campaign task.
    #[serde(skip_serializing_if = "is_default_next_task")]
    #[default(NEXT_TASK.to_owned())]
    pub next_task: String,
}

const FOLLOW_ME: &str = "*21";

fn is_default_follow_me(code: &str) -> bool {
    code == FOLLOW_ME
}

const TRANSFER: &str = "*2";

fn is_default_transfer(code: &str) -> bool {
    code == TRANSFER
}

const ECHO_TEST: &str = "*43";

fn is_default_echo_test(code: &str) -> bool {
    code == ECHO_TEST
}

const JOIN: &str = "*3";

fn is_default_join(code: &str) -> bool {
    code == JOIN
}

const RECORD: &str = "*4";

fn is_default_record(code: &str) -> bool {
    code == RECORD
}

const MESSAGES: &str = "*97";

fn is_default_messages(code: &str) -> bool {
    code == MESSAGES
}

const NEXT_TASK: &str = "*10";

fn is_default_next_task(code: &str) -> bool {
    code == NEXT_TASK
}

impl FeatureCodes {
    /// The direct-to-voicemail prefix; empty if it is disabled.
    pub fn voicemail_prefix(&self) -> &str {
        self.voicemail.as_deref().unwrap_or("*")
    }

    /// The codes, each with its key in the site file.
    pub fn all(&self) -> [(&'static str, &str); 14] {
        [
            ("forward_none", &self.forward_none),
            ("forward_always", &self.forward_always),
            ("forward_busy", &self.forward_busy),
            ("forward_no_answer", &self.forward_no_answer),
            ("forward_unreachable", &self.forward_unreachable),
            ("dnd_on", &self.dnd_on),
            ("dnd_off", &self.dnd_off),
            ("pickup", &self.pickup),
            ("intercom", &self.intercom),
            ("transfer", &self.transfer),
            ("join", &self.join),
            ("record", &self.record),
            ("messages", &self.messages),
            ("next_task", &self.next_task),
        ]
    }

    /// What follows the Follow Me code, if the digits start with it.
    pub fn parse_follow_me<'d>(&self, digits: &'d str) -> Option<&'d str> {
        digits.strip_prefix(self.follow_me.as_str()).filter(|_| !self.follow_me.is_empty())
    }

    /// Parses dialled digits into the forwarding condition, its code and the target number.
    pub fn parse_forward<'d>(&self, digits: &'d str) -> Option<(ForwardWhen, &'d str, &'d str)> {
        let codes = [
            (ForwardWhen::Always, &self.forward_always),
            (ForwardWhen::Busy, &self.forward_busy),
            (ForwardWhen::NoAnswer, &self.forward_no_answer),
            (ForwardWhen::Unreachable, &self.forward_unreachable),
        ];
        codes.into_iter().find_map(|(when, code)| {
            let number = digits.strip_prefix(code.as_str())?;
            let (code, _) = digits.split_at_checked(code.len())?;
            (!code.is_empty()).then_some((when, code, number))
        })
    }
}
