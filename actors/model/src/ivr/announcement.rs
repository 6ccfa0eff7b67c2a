//! System announcements, played as sequences of prompts.
//!
//! An [`Announcement`] is stored in the call row. It expands to the same prompts on every node, because all nodes ship
//! the same recordings.

use serde::{Deserialize, Serialize};

use super::numerals::{Numerals, number, quantity};
use crate::site::NamePart;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Language {
    #[default]
    En,
    /// Mandarin.
    Zh,
    /// The language of a site's prompt pack: a two- or three-letter code, zero-padded. Feature level 2.
    Pack([u8; 3]),
}

impl Language {
    /// The built-in languages.
    pub const ALL: [Self; 2] = [Self::En, Self::Zh];

    /// The code of a built-in language. A prompt pack yields its fallback, English; see [`Self::code`].
    pub fn as_str(self) -> &'static str {
        match self {
            Self::En | Self::Pack(_) => "en",
            Self::Zh => "zh",
        }
    }

    /// The language code used in the site file.
    pub fn code(self) -> String {
        match self {
            Self::En | Self::Zh => self.as_str().to_owned(),
            Self::Pack(code) => code.into_iter().filter(|byte| *byte != 0).map(char::from).collect(),
        }
    }

    pub fn from_pack_code(code: &str) -> Option<Self> {
        match *code.as_bytes() {
            [first, second] => Some(Self::Pack([first, second, 0])),
            [first, second, third] => Some(Self::Pack([first, second, third])),
            _ => None,
        }
    }

    /// The built-in language with this code.
    pub fn parse(code: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|language| language.as_str() == code)
    }
}

/// A DTMF digit, stored as its character: `0` to `9`, `*`, `#`, `A` to `D`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename = "Key")]
pub struct DtmfDigit(u8);

impl Default for DtmfDigit {
    /// The digit `0`.
    fn default() -> Self {
        Self(b'0')
    }
}

impl DtmfDigit {
    /// Parses a digit, ignoring case.
    pub fn parse(c: char) -> Option<Self> {
        let c = c.to_ascii_uppercase();
        let is_valid = c.is_ascii_digit() || matches!(c, '*' | '#' | 'A'..='D');
        u8::try_from(c).ok().filter(|_| is_valid).map(Self)
    }

    pub fn as_char(self) -> char {
        char::from(self.0)
    }

    fn digit(self) -> Option<u64> {
        self.as_char().to_digit(10).map(u64::from)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Announcement {
    /// The caller's queue position and the available DTMF options.
    Waiting(QueueAnnouncement),
    /// Confirms a callback request; the caller keeps their queue position.
    #[serde(rename = "CallbackKept")]
    CallbackConfirmed,
    /// To an agent: the caller hung up while the agent was answering.
    CallerLeft,
    /// Outside opening hours.
    Closed,
    /// The chosen target failed, and the menu follows.
    TargetFailed(CallFailure),
    /// The target failed, and the call ends.
    CallFailed(CallFailure),
    InvalidExtension,
    /// Dial-by-name asks for letters.
    DirectorySearch(NamePart),
    /// The options after a name.
    DirectoryChoice,
    DirectoryNoMatch,
    /// The caller skipped the last match.
    DirectoryNoMore,
    /// Prompts for a conference PIN.
    #[serde(rename = "PinAsked")]
    PinPrompt,
    /// Wrong PIN; prompts again. The failure count distinguishes it from the previous prompt.
    PinWrong(u32),
    PinRefused,
    #[serde(rename = "RoomFull")]
    ConferenceFull,
    /// No live node has the requested audio.
    #[serde(rename = "SoundMissing")]
    AudioMissing,
    /// To an agent after a voicemail preview: its caller will not be called back.
    #[serde(rename = "NotCalled")]
    CallbackSkipped,
    /// To the callee of an abandoned call.
    NoAgent,
    /// Which digit adds the callee to the do-not-call list.
    OptOutOffer,
    /// The opt-out is stored.
    OptedOut,
    /// To an external number: the digits that accept and decline the call.
    ConfirmCall,
    EchoIntro,
    /// The PIN prompt of a conference where only moderators have one.
    #[serde(rename = "ModeratorPinAsked")]
    ModeratorPinPrompt,
    /// The conference waits for a moderator.
    #[serde(rename = "RoomWaiting")]
    WaitingForModerator,
    RoomLocked,
    RoomUnlocked,
    Muted,
    Unmuted,
    /// All but the moderators are muted.
    AllMuted,
    /// Reverses `AllMuted`.
    AllUnmuted,
    /// A moderator has removed the participant.
    RemovedFromRoom,
    /// The last moderator has left, which ends the conference.
    RoomEnded,
}

impl Announcement {
    /// True for PIN prompts, where the call waits for the PIN and not for the end of playback.
    pub fn is_pin_prompt(&self) -> bool {
        matches!(self, Self::PinPrompt | Self::ModeratorPinPrompt | Self::PinWrong(_))
    }
}

/// Why a call could not be connected, as announced to the caller.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CallFailure {
    /// The target is busy or declined.
    Busy,
    /// It did not answer, is unreachable or was removed.
    Unavailable,
    /// Congestion, a limit or an invalid target.
    Other,
}

impl CallFailure {
    pub fn from_status(status: u16) -> Self {
        match status {
            486 | 600 | 603 => Self::Busy,
            408 | 480 => Self::Unavailable,
            _ => Self::Other,
        }
    }

    fn prompt(self) -> PromptToken {
        match self {
            Self::Busy => "party-busy",
            Self::Unavailable => "party-unavailable",
            Self::Other => "call-failed",
        }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
// The encoding schema refers to this type by its serde name.
#[serde(rename = "Standing")]
pub struct QueueAnnouncement {
    /// The 1-based queue position; `None` if positions are not announced.
    pub position: Option<u16>,
    /// The estimated wait in whole minutes, 0 for less than one; `None` if unknown or not announced.
    pub wait_min: Option<u16>,
    /// The digit that requests a callback.
    pub callback: Option<DtmfDigit>,
    /// The digit that plays adverts.
    pub advert: Option<DtmfDigit>,
    /// The digit that leaves the queue.
    pub exit: Option<DtmfDigit>,
}

impl QueueAnnouncement {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// The name of a recording.
pub type PromptToken = &'static str;

pub fn announcement_prompts<'t>(language: impl Numerals<'t>, announcement: &Announcement) -> Vec<&'t str> {
    match announcement {
        Announcement::Waiting(content) => queue_prompts(language, content),
        Announcement::CallbackConfirmed => vec!["callback-kept"],
        Announcement::CallerLeft => vec!["caller-left"],
        // Repeated, because the first words are often lost while the user lifts the phone.
        Announcement::ConfirmCall => vec!["confirm-call"; 3],
        Announcement::Closed => vec!["closed"],
        Announcement::TargetFailed(failure) => vec![failure.prompt()],
        Announcement::CallFailed(failure) => vec![failure.prompt(), "try-later"],
        Announcement::InvalidExtension => vec!["extension-invalid"],
        Announcement::DirectorySearch(NamePart::Both) => vec!["directory-both"],
        Announcement::DirectorySearch(NamePart::First) => vec!["directory-first"],
        Announcement::DirectorySearch(NamePart::Last) => vec!["directory-last"],
        Announcement::DirectoryChoice => vec!["directory-choice"],
        Announcement::DirectoryNoMatch => vec!["directory-no-match"],
        Announcement::DirectoryNoMore => vec!["directory-no-more"],
        Announcement::PinPrompt => vec!["mail-pin"],
        Announcement::PinWrong(_) => vec!["pin-wrong", "mail-pin"],
        Announcement::PinRefused => vec!["pin-refused"],
        Announcement::ConferenceFull => vec!["room-full"],
        Announcement::ModeratorPinPrompt => vec!["room-moderator-pin"],
        Announcement::WaitingForModerator => vec!["room-waiting"],
        Announcement::RoomLocked => vec!["room-locked"],
        Announcement::RoomUnlocked => vec!["room-unlocked"],
        Announcement::Muted => vec!["room-muted"],
        Announcement::Unmuted => vec!["room-unmuted"],
        Announcement::AllMuted => vec!["room-all-muted"],
        Announcement::AllUnmuted => vec!["room-all-unmuted"],
        Announcement::RemovedFromRoom => vec!["room-removed"],
        Announcement::RoomEnded => vec!["room-ended"],
        Announcement::EchoIntro => vec!["echo-test"],
        Announcement::AudioMissing => vec!["sound-missing"],
        Announcement::CallbackSkipped => vec!["not-called"],
        Announcement::NoAgent => vec!["no-agent"],
        Announcement::OptOutOffer => vec!["opt-out-offer"],
        Announcement::OptedOut => vec!["opted-out"],
    }
}

fn queue_prompts<'t>(language: impl Numerals<'t>, content: &QueueAnnouncement) -> Vec<&'t str> {
    let mut words = Vec::new();
    if let Some(position) = content.position {
        words.push("position");
        words.extend(number(language, position.into()));
        words.push("in-line");
    }
    match content.wait_min {
        None => {}
        Some(0) => words.extend(["wait", "less-than-a-minute"]),
        Some(minutes) => {
            words.push("wait");
            words.extend(quantity(language, minutes, ["minute", "minutes"]));
        }
    }
    let choices = [(content.callback, "for-callback"), (content.advert, "for-adverts"), (content.exit, "to-leave")];
    for (dtmf, prompt) in choices {
        // `*`, `#` and `A` to `D` have no recording, so the greeting has to announce such an option.
        if let Some(digit) = dtmf.and_then(DtmfDigit::digit) {
            words.push("press");
            words.extend(number(language, digit));
            words.push(prompt);
        }
    }
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn queue_announcement_has_position_wait_and_options() {
        let content = QueueAnnouncement {
            position: Some(3),
            wait_min: Some(2),
            callback: DtmfDigit::parse('1'),
            advert: None,
            exit: DtmfDigit::parse('*'),
        };
        let prompts = |language| announcement_prompts(language, &Announcement::Waiting(content)).join(" ");
        assert_eq!(prompts(Language::En), "position 3 in-line wait 2 minutes press 1 for-callback");
        assert_eq!(prompts(Language::Zh), "position 3 in-line wait two minutes press 1 for-callback");
        let empty = Announcement::Waiting(QueueAnnouncement::default());
        assert!(announcement_prompts(Language::En, &empty).is_empty());
    }

    #[test]
    fn parses_only_valid_dtmf_digits() {
        for c in "0123456789*#ABCDabcd".chars() {
            let digit = DtmfDigit::parse(c).expect("valid DTMF digit");
            assert_eq!(digit.as_char(), c.to_ascii_uppercase());
        }
        assert_eq!(DtmfDigit::parse('x'), None);
        assert_eq!(DtmfDigit::parse('五'), None);
    }
}
