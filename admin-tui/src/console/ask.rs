//! A question to the user: one of a list, or a few letters. Every letter belongs to the answer; none is a
//! command.

use crossterm::event::KeyCode;

use super::grid::CursorMove;
use super::keys::Verb;
use super::target::Target;
use crate::limits;

#[derive(Clone, Debug, PartialEq)]
pub enum PromptPurpose {
    /// This agent is paused for the reason.
    Pause(String),
    /// The verb is applied to every marked row.
    Bulk(Verb),
    /// The agents are filtered by the team.
    Team,
    /// These agents are moved to the team or queue.
    Move(Vec<Target>),
    /// These agents form a team of that name.
    NewTeam(Vec<Target>),
    /// This waiting caller is kept for the agent.
    Prefer(String),
    /// A party of this call is passed on to the number.
    PassOn {
        call: String,
        /// The party that passes it on asks there first.
        consult: bool,
    },
    /// The calls of this extension are forwarded to the number; without one, no longer.
    Forward(String),
    /// This message is put into the mailbox.
    Give(String),
    /// This conversation is transferred to `queue:NAME` or `agent:ID`.
    TransferConversation(String),
    /// This number is called at the phone.
    Dial(String),
    /// The text is sent to the screen of this agent.
    Message(String),
    /// The mark is left on the recording of this call.
    Mark(String),
    /// Hours are opened or closed for the time.
    Hours {
        hours: String,
        open: bool,
    },
    Serve(CustomerAction),
    /// A configuration step continues.
    Config(super::act::config::Choice),
    /// The user sits at the phone, and perhaps wants something there.
    Phone(Option<PhoneAction>),
    /// This view goes to the time or day.
    Time(super::view::View),
    /// The command is carried out.
    Command(Vec<super::act::menu::MenuCommand>),
}

#[derive(Clone, Debug, PartialEq)]
pub enum CustomerAction {
    /// The case gets this owner.
    Assign(String),
    /// The note is added to the case.
    Note(String),
    /// The case goes on to this step.
    Advance(String),
    /// The case has to be closed by then.
    Date(String),
    /// One of the two dates of the case is chosen first.
    WhichDate(String),
    /// The call that was promised for the case is made then.
    CallTime(String),
    /// The call of the task is made then.
    TaskTime(String),
    /// The case is closed, with a note if there is one.
    Settle(String),
    /// The customer, or that of a case, comes on the list of this campaign.
    List(Target),
}

/// Something that the user hears at a phone.
#[derive(Clone, Debug, PartialEq)]
pub enum PhoneAction {
    /// A live call.
    Listen {
        call: String,
        /// `listen`, `whisper`, `join` or `take_over`.
        mode: &'static str,
    },
    /// The recording of this call.
    Recording(String),
    /// This message.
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
    /// Only those of the list.
    None,
    /// Any number as well. Nothing is chosen before something is typed or an arrow is pressed.
    Number,
    /// Any number as well; the first of the list unless another is chosen.
    FirstOrNumber,
    /// Any text, also none.
    Text,
}

#[derive(Clone, Debug, PartialEq)]
pub struct InputPrompt {
    /// The question, in the language of the user.
    pub text: String,
    pub then: PromptPurpose,
    pub typed: String,
    items: Vec<PromptChoice>,
    freedom: PromptInputMode,
    place: usize,
    /// True once the user has chosen with an arrow.
    has_moved: bool,
}

/// Effect of a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PromptReply {
    /// The user still thinks.
    NotYet,
    /// The user gave it up.
    Nothing,
    /// The answer, and its place in the list if it is from there.
    Given(String, Option<usize>),
}

impl InputPrompt {
    /// A question with answers to choose from.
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

    /// The answers that contain the typed text, in upper or lower case, each with its place.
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

    /// Index of the chosen answer among those that fit; `None` while the typed text itself is the answer.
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

    /// Chooses the answer with this index among those that fit.
    pub fn choose(&mut self, place: usize) -> PromptReply {
        (self.place, self.has_moved) = (place, true);
        self.reply()
    }

    /// Handles a key. `page` is the number of answers that the screen shows.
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
        // The first arrow chooses the first answer, if none is chosen yet.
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
