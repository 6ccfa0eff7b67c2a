//! The audible result of a feature code: a success or failure tone, followed by an announcement of the new state, so
//! that agents need no screen.

use serde::{Deserialize, Serialize};

use super::announcement::Language;
use super::numerals::{Numerals, number, quantity};
use crate::call::ConfirmationTone;

/// The most digits of a number that are announced.
const DIGITS_MAX: usize = 20;

/// The announcement played to the phone that dialled a feature code.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Report")]
pub struct FeatureCodeReport {
    pub language: Language,
    /// The tone that comes first.
    pub result: ConfirmationTone,
    /// The phrases that follow the tone, in order.
    #[serde(rename = "said")]
    pub phrases: Vec<ReportPhrase>,
}

impl FeatureCodeReport {
    pub fn parking_slot(language: Language, slot: &str) -> Self {
        Self {
            language,
            result: ConfirmationTone::Success,
            phrases: vec![ReportPhrase::ParkingSlot, ReportPhrase::Digits(slot.to_owned())],
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Said")]
pub enum ReportPhrase {
    /// The feature code is not available now.
    Refused,
    NoAgent,
    SignedOut,
    Ready,
    Paused,
    WrapUp,
    /// An outcome is missing.
    ChooseOutcome,
    /// The agent's phone cannot ring.
    NoPhone,
    InCall,
    /// The state after the call or wrap-up follows.
    Afterwards,
    /// The name of an outcome follows.
    Outcome,
    #[serde(rename = "HelpCalled")]
    HelpRequested,
    /// There is no last caller to call back.
    NoLastCaller,
    /// The number of callers waiting for the agent.
    Waiting(u16),
    /// The forwarding destination follows.
    ForwardsTo,
    ForwardEnded,
    ForwardsEnded,
    /// Do not disturb is on.
    #[serde(rename = "Silent")]
    DndOn,
    /// Do not disturb is off.
    #[serde(rename = "Rings")]
    DndOff,
    /// A name from the site. It is spoken by TTS if available, or else announced by its position.
    Name {
        text: String,
        /// Its 1-based position in the site's list.
        #[serde(rename = "place")]
        position: u16,
    },
    /// A number, digit by digit.
    Digits(String),
    FollowMe(bool),
    /// The business hours are closed.
    NightModeOn,
    /// The business hours are open.
    NightModeOff,
    /// The number of a parking slot follows.
    ParkingSlot,
}

/// The names of the prompts that make up a phrase.
pub fn report_prompts<'t>(language: impl Numerals<'t>, phrase: &ReportPhrase) -> Vec<&'t str> {
    let prompt = match phrase {
        ReportPhrase::Refused => "mail-refused",
        ReportPhrase::NoAgent => "agent-none",
        ReportPhrase::SignedOut => "agent-signed-out",
        ReportPhrase::Ready => "agent-ready",
        ReportPhrase::Paused => "agent-paused",
        ReportPhrase::WrapUp => "agent-wrap-up",
        ReportPhrase::ChooseOutcome => "agent-choose-outcome",
        ReportPhrase::NoPhone => "agent-no-phone",
        ReportPhrase::InCall => "agent-in-call",
        ReportPhrase::Afterwards => "agent-afterwards",
        ReportPhrase::Outcome => "agent-outcome",
        ReportPhrase::HelpRequested => "agent-help-called",
        ReportPhrase::NoLastCaller => "agent-no-last-caller",
        ReportPhrase::Waiting(count) => {
            return quantity(language, *count, ["agent-caller-waits", "agent-callers-wait"]);
        }
        ReportPhrase::ForwardsTo => "forwards-to",
        ReportPhrase::ForwardEnded => "forward-ended",
        ReportPhrase::ForwardsEnded => "forwards-ended",
        ReportPhrase::FollowMe(true) => "follow-me-on",
        ReportPhrase::FollowMe(false) => "follow-me-off",
        ReportPhrase::DndOn => "phone-silent",
        ReportPhrase::DndOff => "phone-rings",
        ReportPhrase::NightModeOn => "night-on",
        ReportPhrase::NightModeOff => "night-off",
        ReportPhrase::ParkingSlot => "park-slot",
        ReportPhrase::Name { position, .. } => return number(language, (*position).into()),
        ReportPhrase::Digits(digits) => {
            let digits = digits.chars().filter_map(|c| c.to_digit(10));
            let digits = digits.take(DIGITS_MAX);
            return digits.flat_map(|digit| number(language, digit.into())).collect();
        }
    };
    vec![prompt]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn phrases_map_to_prompts_without_tts() {
        let prompts = |language, phrase| report_prompts(language, &phrase).join(" ");
        let lunch = ReportPhrase::Name { text: "lunch".to_owned(), position: 2 };
        assert_eq!(prompts(Language::En, lunch), "2");
        assert_eq!(prompts(Language::Zh, ReportPhrase::Waiting(2)), "two agent-callers-wait");
        assert_eq!(prompts(Language::En, ReportPhrase::Waiting(1)), "1 agent-caller-waits");
        assert_eq!(prompts(Language::En, ReportPhrase::Digits("+49 30".to_owned())), "4 9 3 0");
    }
}
