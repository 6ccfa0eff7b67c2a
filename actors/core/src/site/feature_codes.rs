//! The codes that phones dial: to forward their calls, to be left alone, to pass calls on, and for more. A
//! site may change them, and switches one off with an empty text.

use serde::{Deserialize, Serialize};

use crate::pbx::forwarding::ForwardWhen;

/// Codes of phones. A number follows those that begin a forward; without one the forward ends.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[serde(rename = "Codes")]
pub struct FeatureCodes {
    /// Ends all forwards.
    pub forward_none: String,
    /// Forwards all calls.
    pub forward_always: String,
    /// Forwards calls while the extension is busy.
    pub forward_busy: String,
    /// Forwards calls that nobody answers.
    pub forward_no_answer: String,
    /// Forwards calls while no phone can be reached.
    pub forward_unreachable: String,
    /// Phones do not ring.
    pub dnd_on: String,
    /// Phones ring again.
    pub dnd_off: String,
    /// Answers a call that rings elsewhere; an extension may follow.
    pub pickup: String,
    /// Calls the extension that follows with auto-answer. Off by default, since it opens a microphone.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub intercom: String,
    /// During a talk: the number follows of a party that is asked before the other one is passed on.
    #[serde(skip_serializing_if = "is_usual_transfer")]
    pub transfer: String,
    /// While a party is asked: it talks with both others from now on.
    #[serde(skip_serializing_if = "is_usual_join")]
    pub join: String,
    /// During a talk: it is recorded from now on, or no more.
    #[serde(skip_serializing_if = "is_usual_record")]
    pub record: String,
    /// Plays the messages of the extension; that of another one may follow.
    #[serde(skip_serializing_if = "is_usual_messages")]
    pub messages: String,
    /// The agent at the phone takes the next task of a campaign.
    #[serde(skip_serializing_if = "is_usual_next_task")]
    pub next_task: String,
}

/// The code as it was before sites could change it.
const TRANSFER: &str = "*2";

fn is_usual_transfer(code: &str) -> bool {
    code == TRANSFER
}

/// As for [`TRANSFER`].
const JOIN: &str = "*3";

fn is_usual_join(code: &str) -> bool {
    code == JOIN
}

/// As for [`TRANSFER`].
const RECORD: &str = "*4";

fn is_usual_record(code: &str) -> bool {
    code == RECORD
}

/// As for [`TRANSFER`].
const MESSAGES: &str = "*97";

fn is_usual_messages(code: &str) -> bool {
    code == MESSAGES
}

/// As for [`TRANSFER`].
const NEXT_TASK: &str = "*10";

fn is_usual_next_task(code: &str) -> bool {
    code == NEXT_TASK
}

impl Default for FeatureCodes {
    fn default() -> Self {
        Self {
            forward_none: "*70".to_owned(),
            forward_always: "*71".to_owned(),
            forward_busy: "*72".to_owned(),
            forward_no_answer: "*73".to_owned(),
            forward_unreachable: "*74".to_owned(),
            dnd_on: "*78".to_owned(),
            dnd_off: "*79".to_owned(),
            pickup: "*8".to_owned(),
            intercom: String::new(),
            transfer: TRANSFER.to_owned(),
            join: JOIN.to_owned(),
            record: RECORD.to_owned(),
            messages: MESSAGES.to_owned(),
            next_task: NEXT_TASK.to_owned(),
        }
    }
}

impl FeatureCodes {
    /// All, each with the name of its key in the site file.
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

    /// The forward that dialled digits begin with, its code, and the number behind it.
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
