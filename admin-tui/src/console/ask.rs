//! A question to the user: one of a list, or a few letters. Every letter belongs to the answer; none is a
//! command.

use crossterm::event::KeyCode;

use super::grid::Step;
use super::keys::Act;
use super::target::Target;
use crate::limits;

/// The use of the answer.
#[derive(Clone, Debug, PartialEq)]
pub enum Then {
    /// This agent is paused for the reason.
    Pause(String),
    /// This waiting caller is kept for the agent.
    Prefer(String),
    /// A party of this call is passed on to the number.
    PassOn {
        /// The call.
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
        /// The hours.
        hours: String,
        /// True to open.
        open: bool,
    },
    /// Something is done for a customer.
    Serve(Service),
    /// A configuration step continues.
    Config(super::act::config::Choice),
    /// The user sits at the phone, and perhaps wants something there.
    Phone(Option<AtPhone>),
    /// The command is carried out.
    Command(Vec<Act>),
}

/// Something that is done for a customer.
#[derive(Clone, Debug, PartialEq)]
pub enum Service {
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
pub enum AtPhone {
    /// A live call.
    Listen {
        /// The call.
        call: String,
        /// `listen`, `whisper`, `join` or `take_over`.
        mode: &'static str,
    },
    /// The recording of this call.
    Recording(String),
    /// This message.
    Message(String),
}

/// An answer that can be chosen.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Item {
    /// The value that the answer stands for.
    pub value: String,
    /// How it is shown.
    pub label: String,
}

/// How far answers may differ from those of the list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Freedom {
    /// Only those of the list.
    None,
    /// Any number as well. Nothing is chosen before something is typed or an arrow is pressed.
    Number,
    /// Any number as well; the first of the list unless another is chosen.
    FirstOrNumber,
    /// Any text, also none.
    Text,
}

/// A question that waits for its answer.
#[derive(Clone, Debug, PartialEq)]
pub struct Question {
    /// The question, in the language of the user.
    pub text: String,
    /// The use of the answer.
    pub then: Then,
    /// The text typed so far.
    pub typed: String,
    items: Vec<Item>,
    freedom: Freedom,
    place: usize,
    /// True once the user has chosen with an arrow.
    has_moved: bool,
}

/// Effect of a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reply {
    /// The user still thinks.
    NotYet,
    /// The user gave it up.
    Nothing,
    /// The answer, and its place in the list if it is from there.
    Given(String, Option<usize>),
}

impl Question {
    /// A question with answers to choose from.
    pub fn new(text: String, then: Then, items: Vec<Item>, freedom: Freedom) -> Self {
        Self {
            text,
            then,
            typed: String::new(),
            items,
            freedom,
            place: 0,
            has_moved: false,
        }
    }

    /// The answers that contain the typed text, in upper or lower case, each with its place.
    pub fn fitting(&self) -> Vec<(usize, &Item)> {
        let wanted = self.typed.trim().to_lowercase();
        let items = self.items.iter().enumerate();
        items
            .filter(|(_, item)| {
                let is_in = |text: &str| text.to_lowercase().contains(&wanted);
                is_in(&item.label) || is_in(&item.value)
            })
            .collect()
    }

    /// Index of the chosen answer among those that fit; `None` while the typed text itself is the answer.
    pub fn place(&self) -> Option<usize> {
        let typed = self.typed.trim();
        let is_number = typed.chars().all(|letter| "0123456789+*#".contains(letter));
        let is_chosen = self.has_moved
            || match self.freedom {
                Freedom::None => true,
                Freedom::Number => !typed.is_empty() && !is_number,
                Freedom::FirstOrNumber => typed.is_empty() || !is_number,
                Freedom::Text => false,
            };
        let last = self.fitting().len().checked_sub(1)?;
        is_chosen.then_some(self.place.min(last))
    }

    /// Adds a letter.
    pub fn type_letter(&mut self, letter: char) {
        let most = match self.then {
            Then::Message(_) | Then::Mark(_) => limits::MESSAGE_CHARS_MAX,
            Then::Serve(Service::Note(_) | Service::Settle(_)) => limits::NOTE_CHARS_MAX,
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
    pub fn choose(&mut self, place: usize) -> Reply {
        (self.place, self.has_moved) = (place, true);
        self.reply()
    }

    /// Handles a key. `page` is the number of answers that the screen shows.
    pub fn key(&mut self, code: KeyCode, page: usize) -> Reply {
        let step = match code {
            KeyCode::Esc => return Reply::Nothing,
            KeyCode::Enter => return self.reply(),
            KeyCode::Char(letter) => {
                self.type_letter(letter);
                return Reply::NotYet;
            }
            KeyCode::Backspace => {
                self.typed.pop();
                self.begin_anew();
                return Reply::NotYet;
            }
            KeyCode::Up | KeyCode::BackTab => Step::Up,
            KeyCode::Down | KeyCode::Tab => Step::Down,
            KeyCode::PageUp => Step::PageUp,
            KeyCode::PageDown => Step::PageDown,
            KeyCode::Home => Step::First,
            KeyCode::End => Step::Last,
            _ => return Reply::NotYet,
        };
        // The first arrow chooses the first answer, if none is chosen yet.
        let place = self.place();
        self.place = place.map_or(0, |place| step.from(place, self.fitting().len(), page));
        self.has_moved = true;
        Reply::NotYet
    }

    fn reply(&self) -> Reply {
        let fitting = self.fitting();
        let chosen = self.place().and_then(|place| fitting.get(place));
        if let Some((place, item)) = chosen {
            return Reply::Given(item.value.clone(), Some(*place));
        }
        let typed = self.typed.trim();
        match self.freedom {
            Freedom::None => Reply::NotYet,
            Freedom::Number | Freedom::FirstOrNumber if typed.is_empty() => Reply::NotYet,
            Freedom::Number | Freedom::FirstOrNumber | Freedom::Text => {
                Reply::Given(typed.to_owned(), None)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn question(freedom: Freedom) -> Question {
        let items = [("1001", "1001 王小明"), ("1002", "1002 李娜")];
        let items = items.map(|(value, label)| Item {
            value: value.to_owned(),
            label: label.to_owned(),
        });
        Question::new(String::new(), Then::Phone(None), items.to_vec(), freedom)
    }

    #[test]
    fn enter_takes_what_is_typed_or_chosen_and_nothing_else() {
        use Freedom::{FirstOrNumber, Number, Text};
        let given = |value: &str, place| Reply::Given(value.to_owned(), place);
        for (freedom, keys, reply) in [
            (Freedom::None, "", given("1001", Some(0))),
            (Freedom::None, "李", given("1002", Some(1))),
            (Freedom::None, "zz", Reply::NotYet),
            (Number, "", Reply::NotYet),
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
                assert_eq!(question.key(code, 10), Reply::NotYet);
            }
            let got = question.key(KeyCode::Enter, 10);
            assert_eq!(got, reply, "{freedom:?} {keys}");
        }
        assert_eq!(question(Text).key(KeyCode::Esc, 10), Reply::Nothing);
    }
}
