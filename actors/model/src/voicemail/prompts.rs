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
    Count {
        new: u16,
        #[serde(rename = "heard")]
        old: u16,
    },
    /// To the owner: the next message is from this number; empty if it is not known.
    From(String),
    /// To the owner: the message options.
    Choices,
    /// To the owner: the message is deleted.
    Deleted,
    /// To the owner: enter the extension to forward the message to.
    Dial,
    /// To the owner: the message was forwarded.
    #[serde(rename = "PassedOn")]
    Forwarded,
    /// To the owner: that is not possible.
    Refused,
    /// To the owner: there are no more messages; a greeting can be recorded.
    NoMore,
    /// To the owner: record the greeting after the tone.
    #[serde(rename = "Speak")]
    RecordGreeting,
    /// To the owner: the new greeting is active.
    GreetingSaved,
    /// To the owner: no live node has the message's audio.
    Missing,
    /// To a caller: 0 reaches the operator.
    Operator,
    /// The recording had no speech, and was discarded.
    Silent,
    /// Announces the digit that keeps a message from expiring.
    KeepChoice,
    /// The message will not expire.
    Kept,
    /// Announces the digit that opens the options menu.
    OptionsChoice,
    /// The options menu.
    Options,
    /// A reminder of the temporary greeting.
    TemporaryActive,
    /// Announces the digit that deletes the temporary greeting.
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
pub fn voicemail_prompt_names<'t>(language: impl Numerals<'t>, prompt: &VoicemailPrompt) -> Vec<&'t str> {
    let name = match prompt {
        VoicemailPrompt::Greeting => "mail-greeting",
        VoicemailPrompt::Saved => "mail-saved",
        VoicemailPrompt::Unsaved => "mail-unsaved",
        VoicemailPrompt::Full => "mail-full",
        VoicemailPrompt::Pin => "mail-pin",
        VoicemailPrompt::Count { new: 0, old: 0 } => "mail-nothing",
        VoicemailPrompt::Count { new, old } => return count_prompts(language, *new, *old),
        VoicemailPrompt::From(number) => return caller_id_prompts(language, number),
        VoicemailPrompt::Choices => "mail-choices",
        VoicemailPrompt::Deleted => "mail-deleted",
        VoicemailPrompt::Dial => "mail-dial",
        VoicemailPrompt::Forwarded => "mail-passed-on",
        VoicemailPrompt::Refused => "mail-refused",
        VoicemailPrompt::NoMore => "mail-no-more",
        VoicemailPrompt::RecordGreeting => "mail-speak",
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
    vec![name]
}

fn count_prompts<'t>(language: impl Numerals<'t>, new: u16, old: u16) -> Vec<&'t str> {
    let mut names = vec!["mail-you-have"];
    names.extend(quantity(language, new, ["mail-new-message", "mail-new-messages"]));
    if old > 0 {
        names.extend(quantity(language, old, ["mail-old-message", "mail-old-messages"]));
    }
    names
}

/// A number is read out digit by digit.
fn caller_id_prompts<'t>(language: impl Numerals<'t>, from: &str) -> Vec<&'t str> {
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
    use crate::ivr::announcement::Language;

    fn render(language: Language, prompt: &VoicemailPrompt) -> String {
        voicemail_prompt_names(language, prompt).join(" ")
    }

    #[test]
    fn announces_new_and_old_message_counts() {
        for (new, old, expected) in [
            (0, 0, "mail-nothing"),
            (1, 0, "mail-you-have 1 mail-new-message"),
            (0, 3, "mail-you-have 0 mail-new-messages 3 mail-old-messages"),
            (12, 1, "mail-you-have 12 mail-new-messages 1 mail-old-message"),
        ] {
            let count = VoicemailPrompt::Count { new, old };
            assert_eq!(render(Language::En, &count), expected);
        }
        let two = VoicemailPrompt::Count { new: 2, old: 0 };
        let expected = "mail-you-have two mail-new-messages";
        assert_eq!(render(Language::Zh, &two), expected);
    }

    #[test]
    fn caller_id_is_read_digit_by_digit() {
        for (number, expected) in [
            ("+49 30", "mail-from 4 9 3 0"),
            ("1002", "mail-from 1 0 0 2"),
            ("anonymous", "mail-from-unknown"),
            ("", "mail-from-unknown"),
        ] {
            let from = VoicemailPrompt::From(number.to_owned());
            assert_eq!(render(Language::Zh, &from), expected, "{number}");
        }
    }
}
