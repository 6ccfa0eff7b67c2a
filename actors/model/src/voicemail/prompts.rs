//! System prompts for voicemail deposit and retrieval.

use serde::{Deserialize, Serialize};

use crate::ivr::numerals::{Numerals, number, quantity};

/// The maximum number of caller ID digits that are read out.
const DIGITS_MAX: usize = 15;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "MailWords")]
pub enum VoicemailPrompt {
    /// To a caller: leave a message after the tone.
    Greeting,
    /// To a caller: the message is saved.
    Saved,
    /// To a caller: the message may be lost.
    Unsaved,
    /// To a caller: the mailbox is full.
    Full,
    /// To the owner: enter the PIN.
    Pin,
    /// To the owner: the message counts.
    Count { new: u16, heard: u16 },
    /// To the owner: the next message is from this number; empty if it is not known.
    From(String),
    /// To the owner: the message options.
    Choices,
    /// To the owner: the message is deleted.
    Deleted,
    /// To the owner: enter the extension to forward the message to.
    Dial,
    /// To the owner: the message was forwarded.
    PassedOn,
    /// To the owner: that is not possible.
    Refused,
    /// To the owner: there are no more messages; a greeting can be recorded.
    NoMore,
    /// To the owner: record the greeting after the tone.
    Speak,
    /// To the owner: the new greeting is active.
    GreetingSaved,
    /// To the owner: no live node has the message's audio.
    Missing,
    /// To a caller: 0 reaches the operator.
    Operator,
    /// The recording had no speech, and was discarded.
    Silent,
    /// The digit that keeps a message.
    KeepChoice,
    /// The message will not expire.
    Kept,
    /// The digit for the options menu.
    OptionsChoice,
    /// The options menu.
    Options,
    /// A reminder of the temporary greeting.
    TemporaryActive,
    /// The digit that deletes the temporary greeting.
    TemporaryChoice,
    /// Asks for a new PIN.
    NewPin,
    /// Asks for it again.
    RepeatPin,
    /// The new PIN applies.
    PinChanged,
    /// The new PIN was invalid, or the entries differed.
    PinUnchanged,
    /// The next message is in a shared box.
    Shared,
}

/// The audio clips that make up a prompt.
pub fn voicemail_prompt_names<'t>(language: impl Numerals<'t>, what: &VoicemailPrompt) -> Vec<&'t str> {
    let one = match what {
        VoicemailPrompt::Greeting => "mail-greeting",
        VoicemailPrompt::Saved => "mail-saved",
        VoicemailPrompt::Unsaved => "mail-unsaved",
        VoicemailPrompt::Full => "mail-full",
        VoicemailPrompt::Pin => "mail-pin",
        VoicemailPrompt::Count { new: 0, heard: 0 } => "mail-nothing",
        VoicemailPrompt::Count { new, heard } => return count_words(language, *new, *heard),
        VoicemailPrompt::From(number) => return from_words(language, number),
        VoicemailPrompt::Choices => "mail-choices",
        VoicemailPrompt::Deleted => "mail-deleted",
        VoicemailPrompt::Dial => "mail-dial",
        VoicemailPrompt::PassedOn => "mail-passed-on",
        VoicemailPrompt::Refused => "mail-refused",
        VoicemailPrompt::NoMore => "mail-no-more",
        VoicemailPrompt::Speak => "mail-speak",
        VoicemailPrompt::GreetingSaved => "mail-greeting-saved",
        VoicemailPrompt::Missing => "sound-missing",
        VoicemailPrompt::Operator => "mail-operator",
        VoicemailPrompt::Silent => "mail-silent",
        VoicemailPrompt::KeepChoice => "mail-keep-choice",
        VoicemailPrompt::Kept => "mail-kept",
        VoicemailPrompt::OptionsChoice => "mail-options-choice",
        VoicemailPrompt::Options => "mail-options",
        VoicemailPrompt::TemporaryActive => "mail-temporary-active",
        VoicemailPrompt::TemporaryChoice => "mail-temporary-choice",
        VoicemailPrompt::NewPin => "mail-new-pin",
        VoicemailPrompt::RepeatPin => "mail-repeat-pin",
        VoicemailPrompt::PinChanged => "mail-pin-changed",
        VoicemailPrompt::PinUnchanged => "mail-pin-unchanged",
        VoicemailPrompt::Shared => "mail-shared",
    };
    vec![one]
}

fn count_words<'t>(language: impl Numerals<'t>, new: u16, heard: u16) -> Vec<&'t str> {
    let mut words = vec!["mail-you-have"];
    words.extend(quantity(language, new, ["mail-new-message", "mail-new-messages"]));
    if heard > 0 {
        words.extend(quantity(language, heard, ["mail-old-message", "mail-old-messages"]));
    }
    words
}

/// A number is read out digit by digit.
fn from_words<'t>(language: impl Numerals<'t>, from: &str) -> Vec<&'t str> {
    let digits = from.chars().filter_map(|c| c.to_digit(10));
    let digits = digits.take(DIGITS_MAX);
    let digits = digits.flat_map(|digit| number(language, digit.into()));
    let digits: Vec<&str> = digits.collect();
    if digits.is_empty() {
        return vec!["mail-from-unknown"];
    }
    [vec!["mail-from"], digits].concat()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ivr::speech::Language;

    fn said(language: Language, what: &VoicemailPrompt) -> String {
        voicemail_prompt_names(language, what).join(" ")
    }

    #[test]
    fn the_owner_hears_how_many_messages_there_are() {
        for (new, heard, wanted) in [
            (0, 0, "mail-nothing"),
            (1, 0, "mail-you-have 1 mail-new-message"),
            (0, 3, "mail-you-have 0 mail-new-messages 3 mail-old-messages"),
            (12, 1, "mail-you-have 12 mail-new-messages 1 mail-old-message"),
        ] {
            let count = VoicemailPrompt::Count { new, heard };
            assert_eq!(said(Language::En, &count), wanted);
        }
        let two = VoicemailPrompt::Count { new: 2, heard: 0 };
        let wanted = "mail-you-have two mail-new-messages";
        assert_eq!(said(Language::Zh, &two), wanted);
    }

    #[test]
    fn the_number_of_the_caller_is_read_digit_by_digit() {
        for (number, wanted) in [
            ("+49 30", "mail-from 4 9 3 0"),
            ("1002", "mail-from 1 0 0 2"),
            ("anonymous", "mail-from-unknown"),
            ("", "mail-from-unknown"),
        ] {
            let from = VoicemailPrompt::From(number.to_owned());
            assert_eq!(said(Language::Zh, &from), wanted, "{number}");
        }
    }
}
