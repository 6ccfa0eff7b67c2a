//! Input prompts: a choice from a list, or free text. Every character is input; none is a command.

use crossterm::event::KeyCode;

use super::grid::CursorMove;
use super::keys::Verb;
use super::target::Target;
use crate::limits;

#[derive(Clone, Debug, PartialEq)]
pub enum PromptPurpose {
    /// Not ready reason for this agent.
    Pause(String),
    /// Input for a verb on all marked rows.
    Bulk(Verb),
    /// Team to filter agents by.
    Team,
    /// Team or queue to move these agents to.
    Move(Vec<Target>),
    /// Name of a new team for these agents.
    NewTeam(Vec<Target>),
    /// Agent to reserve this waiting call for.
    Prefer(String),
    /// Transfer destination for this call.
    PassOn {
        call: String,
        /// Attended transfer instead of blind.
        consult: bool,
    },
    /// Forwarding number for this extension; empty clears forwarding.
    Forward(String),
    /// Mailbox to forward this voicemail to.
    Give(String),
    /// Transfer destination for this conversation: `queue:NAME` or `agent:ID`.
    TransferConversation(String),
    /// Extension to dial this number from.
    Dial(String),
    /// Message to send to this agent's desktop.
    Message(String),
    /// Score for this call's recording.
    Mark(String),
    /// Duration of a business hours override.
    Hours {
        hours: String,
        open: bool,
    },
    Serve(CustomerAction),
    /// The next step of a configuration change.
    Config(super::act::config::Choice),
    /// The user's extension, with the action that is waiting for it, if any.
    Phone(Option<PhoneAction>),
    /// Time or day for this view to jump to.
    Time(super::view::View),
    /// Menu command to run.
    Command(Vec<super::act::menu::MenuCommand>),
}

#[derive(Clone, Debug, PartialEq)]
pub enum CustomerAction {
    /// Reassign the case.
    Assign(String),
    /// Add a note to the case.
    Note(String),
    /// Move the case to a step.
    Advance(String),
    /// Set the case's due date.
    Date(String),
    /// Choose between the case's due date and its callback time.
    WhichDate(String),
    /// Set the case's callback time.
    CallTime(String),
    /// Reschedule the task.
    TaskTime(String),
    /// Close the case, with an optional note.
    Settle(String),
    /// Add the customer, or the case's customer, to a campaign.
    List(Target),
}

/// An action that plays audio on the user's phone.
#[derive(Clone, Debug, PartialEq)]
pub enum PhoneAction {
    /// Monitor a live call.
    Listen {
        call: String,
        /// `listen`, `whisper`, `join` or `take_over`.
        mode: &'static str,
    },
    /// Play this call's recording.
    Recording(String),
    /// Play this voicemail.
    Message(String),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PromptChoice {
    pub value: String,
    pub label: String,
}

impl PromptChoice {
    /// A view's exact title ranks first, then matches at the start of a word. Commands, which are in lower case, never
    /// overtake a view: `:record` must not start a recording.
    fn rank(&self, wanted: &str) -> (bool, bool) {
        // Both start with the title, translated or in English, and two spaces.
        let is_title = |text: &str| text.to_lowercase().split("  ").next() == Some(wanted);
        let is_exact = self.value.starts_with(char::is_uppercase) && (is_title(&self.label) || is_title(&self.value));
        let words = format!(" {} {}", self.label, self.value).to_lowercase();
        (!is_exact, wanted.is_ascii() && !words.contains(&format!(" {wanted}")))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PromptInputMode {
    /// Only the listed choices.
    None,
    /// A choice or any number. Nothing is selected until the user types or presses an arrow key.
    Number,
    /// A choice or any number. The first choice is preselected.
    FirstOrNumber,
    /// Any text, including none.
    Text,
}

#[derive(Clone, Debug, PartialEq)]
pub struct InputPrompt {
    /// Translated prompt text.
    pub text: String,
    pub then: PromptPurpose,
    pub typed: String,
    items: Vec<PromptChoice>,
    freedom: PromptInputMode,
    place: usize,
    /// Whether the user has moved the selection.
    has_moved: bool,
}

/// The result of a key press.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PromptReply {
    /// Still editing.
    NotYet,
    Nothing,
    /// The answer, with its index if it is one of the choices.
    Given(String, Option<usize>),
}

impl InputPrompt {
    /// A prompt with a list of choices.
    pub fn new(text: String, then: PromptPurpose, items: Vec<PromptChoice>, freedom: PromptInputMode) -> Self {
        Self { text, then, typed: String::new(), items, freedom, place: 0, has_moved: false }
    }

    pub fn free_text(text: String, then: PromptPurpose) -> Self {
        Self::new(text, then, Vec::new(), PromptInputMode::Text)
    }

    /// A prompt that accepts only one of `items`.
    pub fn choice(text: String, then: PromptPurpose, items: Vec<PromptChoice>) -> Self {
        Self::new(text, then, items, PromptInputMode::None)
    }

    /// The choices that contain the input, ignoring case, each with its index.
    pub fn matching(&self) -> Vec<(usize, &PromptChoice)> {
        let wanted = self.typed.trim().to_lowercase();
        let items = self.items.iter().enumerate();
        let mut found: Vec<_> = items
            .filter(|(_, item)| {
                let is_in = |text: &str| text.to_lowercase().contains(&wanted);
                is_in(&item.label) || is_in(&item.value)
            })
            .collect();
        if matches!(self.then, PromptPurpose::Command(_)) {
            found.sort_by_cached_key(|(_, item)| item.rank(&wanted));
        }
        found
    }

    /// Index of the selection among the matches; `None` if the input itself is the answer.
    pub fn selected_index(&self) -> Option<usize> {
        let typed = self.typed.trim();
        let is_number = typed.chars().all(|letter| "0123456789+*#".contains(letter));
        let is_chosen = self.has_moved
            || match self.freedom {
                PromptInputMode::None => true,
                PromptInputMode::Number => !typed.is_empty() && !is_number,
                PromptInputMode::FirstOrNumber => typed.is_empty() || !is_number,
                PromptInputMode::Text => false,
            };
        let last = self.matching().len().checked_sub(1)?;
        is_chosen.then_some(self.place.min(last))
    }

    pub fn push_char(&mut self, letter: char) {
        let most = match self.then {
            PromptPurpose::Message(_) | PromptPurpose::Mark(_) | PromptPurpose::Bulk(Verb::Message) => {
                limits::MESSAGE_CHARS_MAX
            }
            PromptPurpose::Serve(CustomerAction::Note(_) | CustomerAction::Settle(_))
            | PromptPurpose::Bulk(Verb::Note | Verb::Settle) => limits::NOTE_CHARS_MAX,
            _ => limits::FILTER_CHARS_MAX,
        };
        if !letter.is_control() && self.typed.chars().count() < most {
            self.typed.push(letter);
            self.begin_anew();
        }
    }

    fn begin_anew(&mut self) {
        (self.place, self.has_moved) = (0, false);
    }

    /// Submits the match at this index.
    pub fn choose(&mut self, place: usize) -> PromptReply {
        (self.place, self.has_moved) = (place, true);
        self.reply()
    }

    /// Handles a key. `page` is the number of visible choices.
    pub fn handle_key(&mut self, code: KeyCode, page: usize) -> PromptReply {
        let step = match code {
            KeyCode::Esc => return PromptReply::Nothing,
            KeyCode::Enter => return self.reply(),
            KeyCode::Char(letter) => {
                self.push_char(letter);
                return PromptReply::NotYet;
            }
            KeyCode::Backspace => {
                self.typed.pop();
                self.begin_anew();
                return PromptReply::NotYet;
            }
            KeyCode::Up | KeyCode::BackTab => CursorMove::Up,
            KeyCode::Down | KeyCode::Tab => CursorMove::Down,
            KeyCode::PageUp => CursorMove::PageUp,
            KeyCode::PageDown => CursorMove::PageDown,
            KeyCode::Home => CursorMove::First,
            KeyCode::End => CursorMove::Last,
            _ => return PromptReply::NotYet,
        };
        // If nothing is selected yet, an arrow key selects the first choice.
        let place = self.selected_index();
        self.place = place.map_or(0, |place| step.apply(place, self.matching().len(), page));
        self.has_moved = true;
        PromptReply::NotYet
    }

    fn reply(&self) -> PromptReply {
        let fitting = self.matching();
        let chosen = self.selected_index().and_then(|place| fitting.get(place));
        if let Some((place, item)) = chosen {
            return PromptReply::Given(item.value.clone(), Some(*place));
        }
        let typed = self.typed.trim();
        match self.freedom {
            PromptInputMode::None => PromptReply::NotYet,
            PromptInputMode::Number | PromptInputMode::FirstOrNumber if typed.is_empty() => PromptReply::NotYet,
            PromptInputMode::Number | PromptInputMode::FirstOrNumber | PromptInputMode::Text => {
                PromptReply::Given(typed.to_owned(), None)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn question(freedom: PromptInputMode) -> InputPrompt {
        let items = [("1001", "1001 王小明"), ("1002", "1002 李娜")];
        let items = items.map(|(value, label)| PromptChoice { value: value.to_owned(), label: label.to_owned() });
        InputPrompt::new(String::new(), PromptPurpose::Phone(None), items.to_vec(), freedom)
    }

    #[test]
    fn enter_takes_what_is_typed_or_chosen_and_nothing_else() {
        use PromptInputMode::{FirstOrNumber, Number, Text};
        let given = |value: &str, place| PromptReply::Given(value.to_owned(), place);
        for (freedom, keys, reply) in [
            (PromptInputMode::None, "", given("1001", Some(0))),
            (PromptInputMode::None, "李", given("1002", Some(1))),
            (PromptInputMode::None, "zz", PromptReply::NotYet),
            (Number, "", PromptReply::NotYet),
            (Number, "100", given("100", None)),
            (Number, "娜", given("1002", Some(1))),
            (Number, "↓↓", given("1002", Some(1))),
            (Number, " 1003 ", given("1003", None)),
            (FirstOrNumber, "", given("1001", Some(0))),
            (FirstOrNumber, "1003", given("1003", None)),
            (Text, "", given("", None)),
            (Text, "30m", given("30m", None)),
        ] {
            let mut question = question(freedom);
            for letter in keys.chars() {
                let code = match letter {
                    '↓' => KeyCode::Down,
                    letter => KeyCode::Char(letter),
                };
                assert_eq!(question.handle_key(code, 10), PromptReply::NotYet);
            }
            let got = question.handle_key(KeyCode::Enter, 10);
            assert_eq!(got, reply, "{freedom:?} {keys}");
        }
        assert_eq!(question(Text).handle_key(KeyCode::Esc, 10), PromptReply::Nothing);
    }
}
