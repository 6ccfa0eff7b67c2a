//! The state of the agent's screen and its changes. Messages go in, effects come out. No terminal, socket
//! or clock is used here, so tests can drive all of it. Times are milliseconds since 1970.

mod case;
mod customer;
mod lead;
mod required;
mod script;
mod typing;

pub use self::lead::lead_summary;

use crossterm::event::{KeyCode, KeyEvent, KeyEventKind, KeyModifiers};
use jiff::tz::TimeZone;
use ratatui::layout::{Position, Rect};
use smart_default::SmartDefault;
use strowger_api::{Action, Case, CaseRequest, Desk, DeskCall, DeskMessage, DeskProduct, Faq, FieldSkipRequest};

use super::cases::Cases;
use super::desk::{DeskStage, ScriptProgress, child_outcomes};
use super::keys::{self, AgentKeyAction};
use super::talk::{self, WrapUpEditor};
use super::words::{Language, Text};
use crate::error::Failure;
use crate::text;

/// The desk is read at least this often: queues change without an event for the agent.
const LOOK_MS: i64 = 2_000;
/// After this time without an answer, the screen says so.
const SILENT_MS: i64 = 1_500;
/// A note is sent when nothing was typed for so long.
const NOTE_PAUSE_MS: i64 = 700;
/// A note that was not taken is sent again after this time.
const NOTE_AGAIN_MS: i64 = 3_000;
/// A notice that is no failure stays for so long.
const NOTICE_MS: i64 = 8_000;
/// A key that follows typed text so soon may belong to the text.
const TYPING_MS: i64 = 1_000;
/// A second press of such a key that comes sooner may belong to the text too, as in "add".
const TWICE_MS: i64 = 300;
/// A message of a supervisor stays for so long unless it is closed.
const MESSAGE_MS: u64 = 600_000;
/// One that was on the screen for so long goes with the next call.
const MESSAGE_SEEN_MS: i64 = 30_000;
/// The time that one press adds after a call.
const MORE_MS: u64 = 60_000;
/// Letters of a note; further ones are ignored. So many always fit into the 2,000 bytes that are kept.
const NOTE_LETTERS: usize = 500;
/// Letters of a number; further ones are ignored.
const NUMBER_LETTERS: usize = 32;
/// Letters of a question; further ones are ignored.
const QUESTION_LETTERS: usize = 100;

/// The present meaning of letters.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Mode {
    /// They are keys.
    #[default]
    Keys,
    /// They belong to the note.
    Note,
    /// They belong to the case of the talk.
    Case,
    /// They belong to the answer for a missing field.
    Missing,
    /// They belong to a text that a call has cut short. They do nothing before Enter or Esc.
    Over,
    /// They belong to the number, or the question, for an action.
    Typing(AgentKeyAction, String),
    /// A digit makes a choice for an action.
    Choice(AgentKeyAction),
}

#[derive(Debug)]
pub enum Msg {
    Key(KeyEvent),
    Paste(String),
    /// The mouse was pressed at this column and row.
    Click(u16, u16),
    /// The desk was read from the node of this name, or no node gave it.
    Read(String, Box<Result<Desk, Failure>>),
    /// Commands were answered: the first one that failed, or all.
    Given(Vec<Action>, Result<(), Failure>),
    /// A search was answered.
    Found(Result<Vec<Faq>, Failure>),
    /// Products were looked for, for the lead from this call and by these words.
    Products(String, String, Result<Vec<DeskProduct>, Failure>),
    /// A case was read, or changed by the agent.
    Opened(Box<Result<Case, Failure>>),
    /// All cases of the agent were read.
    Listed(Result<Vec<Case>, Failure>),
    /// The exchange has an event for the agent, or the event stream has begun or ended.
    Changed,
    Tick,
    /// A signal ends the program.
    End,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Effect {
    /// Read the desk.
    Look,
    /// Give these commands, each after the one before was done.
    Give(Vec<Action>),
    /// Search for the answer to a question.
    Search(String),
    /// Look for products for the lead from this call, by these words.
    Products(String, String),
    /// Read a case with its notes.
    Open(String),
    /// Read all cases of the agent.
    AllCases,
    /// Change a case.
    Change(String, Box<CaseRequest>),
    /// Skip an agent's required fields.
    SkipFields(String, FieldSkipRequest),
    Quit,
}

/// A line for the agent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Notice {
    pub text: String,
    /// True for a failure, which stays until the next key.
    pub is_bad: bool,
    until: i64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Note {
    call: String,
    pub text: String,
    /// When it is to be sent; `None` once it was.
    pub due: Option<i64>,
}

#[derive(Debug, SmartDefault)]
pub struct App {
    /// The desk as last read.
    pub desk: Desk,
    pub mode: Mode,
    /// The note of the present call, or of the one before as long as the agent types it.
    pub note: Note,
    /// Outcomes chosen so far, from the first level on.
    pub chosen: Vec<String>,
    /// The answers that the agent has chosen in the script.
    pub followed: ScriptProgress,
    /// Answers to the last question, until they are closed.
    pub found: Option<Vec<Faq>>,
    /// The case of the talk, the next call, and the answer to a question.
    pub talk: WrapUpEditor,
    /// The agent's own cases.
    pub cases: Cases,
    /// All that belongs to the customer is shown with its fields.
    pub is_whole: bool,
    pub language: Language,
    #[default(TimeZone::UTC)]
    pub zone: TimeZone,
    /// Places that the mouse can press, with the letter for which they stand.
    pub hits: Vec<(Rect, char)>,
    /// The last words about earlier calls that no node has taken yet, and when they are sent again.
    late: Vec<(i64, Action)>,
    /// When the answers chosen in the script are sent once more.
    way_due: Option<i64>,
    /// When something was typed last that is no key.
    typed_at: i64,
    /// The last key that may have belonged to a text, and when it was pressed.
    doubted: Option<(char, i64)>,
    /// The time of the newest message on the screen, and since when it is there.
    message: (String, i64),
    /// The time of the newest message that was closed.
    read_until: String,
    /// When somebody has not answered last, as the agent was told.
    vain_at: String,
    notice: Option<Notice>,
    node: Option<String>,
    heard_at: i64,
    ahead_ms: i64,
    looked_at: i64,
    is_looking: bool,
    is_due: bool,
}

impl App {
    pub fn new(language: Language, zone: TimeZone, now: i64) -> Self {
        Self {
            language,
            zone,
            typed_at: now - TYPING_MS,
            message: (String::new(), now),
            heard_at: now,
            looked_at: now,
            is_due: true,
            ..Self::default()
        }
    }

    /// Handles a message; the caller carries out the effects in order.
    pub fn handle(&mut self, msg: Msg, now: i64) -> Vec<Effect> {
        let mut effects = match msg {
            Msg::Key(key) => self.key(key, now),
            Msg::Paste(text) => {
                text.chars().for_each(|letter| self.type_char(letter, now));
                Vec::new()
            }
            Msg::Click(column, row) => self.click(Position::new(column, row), now),
            Msg::Read(node, read) => {
                self.is_looking = false;
                self.take(node, *read, now)
            }
            Msg::Given(actions, outcome) => {
                self.given(&actions, outcome, now);
                Vec::new()
            }
            Msg::Found(found) => self.faq_loaded(found, now),
            Msg::Products(call, words, found) => self.products_loaded((call, words), found, now),
            Msg::Opened(read) => {
                self.case_loaded(*read, now);
                Vec::new()
            }
            Msg::Listed(Ok(cases)) => {
                self.cases.all = Some(cases);
                self.cases.merge_into(&mut self.desk);
                Vec::new()
            }
            Msg::Listed(Err(failure)) => {
                self.show_failure(&failure, now);
                Vec::new()
            }
            Msg::Changed => {
                self.is_due = true;
                Vec::new()
            }
            Msg::Tick => Vec::new(),
            Msg::End => self.quit(),
        };
        if self.note.due.is_some_and(|due| due <= now) {
            effects.extend(self.send_note());
        }
        self.defer_required_answer(now);
        let late = self.late.extract_if(.., |(due, _)| *due <= now);
        let typed = late.map(|(_, action)| action).chain(self.talk.autosave(now));
        effects.extend(typed.map(|action| Effect::Give(vec![action])));
        effects.extend(self.retry_script_path(now));
        let is_due = self.is_due || now - self.looked_at >= LOOK_MS;
        if is_due && !self.is_looking {
            (self.is_due, self.is_looking, self.looked_at) = (false, true, now);
            effects.push(Effect::Look);
        }
        // The keys go by what is here, and not by what the exchange has of it already.
        self.talk.apply_to(&mut self.desk);
        effects
    }

    pub fn is_loaded(&self) -> bool {
        !self.desk.agent.is_empty()
    }

    /// How long no node has answered, if that is worth saying.
    pub fn offline_ms(&self, now: i64) -> Option<u64> {
        let silence = now - self.heard_at;
        let is_long = silence > LOOK_MS + SILENT_MS;
        u64::try_from(silence).ok().filter(|_| is_long)
    }

    /// The notice, as long as it is recent.
    pub fn notice(&self, now: i64) -> Option<&Notice> {
        let notice = self.notice.as_ref();
        notice.filter(|notice| notice.is_bad || notice.until > now)
    }

    /// The newest message of a supervisor that is not closed.
    pub fn message(&self, now: i64) -> Option<&DeskMessage> {
        let messages = self.desk.messages.iter();
        let newest = messages.max_by_key(|message| &message.at)?;
        let is_recent = self.since(&newest.at, now) < MESSAGE_MS;
        (is_recent && *newest.at > *self.read_until).then_some(newest)
    }

    /// Time since a moment of the exchange, ms.
    pub fn since(&self, moment: &str, now: i64) -> u64 {
        let begun = text::instant_ms(moment).unwrap_or(now);
        u64::try_from(now + self.ahead_ms - begun).unwrap_or(0)
    }

    /// Time until a moment of the exchange, ms.
    pub fn until(&self, moment: &str, now: i64) -> u64 {
        let end = text::instant_ms(moment).unwrap_or(now);
        u64::try_from(end - now - self.ahead_ms).unwrap_or(0)
    }

    /// The names among which a digit chooses.
    pub fn choices(&self) -> Vec<String> {
        match self.mode {
            Mode::Choice(AgentKeyAction::Who) => {
                let card = self.desk.card.iter();
                let candidates = card.flat_map(|card| &card.candidates);
                candidates.map(|one| one.name.clone()).collect()
            }
            Mode::Choice(AgentKeyAction::Pause) => self.desk.pauses.clone(),
            Mode::Choice(act) => self.choices_for_customer(act),
            Mode::Keys | Mode::Note | Mode::Case | Mode::Missing | Mode::Over | Mode::Typing(..) => Vec::new(),
        }
    }

    fn say(&self, text: Text) -> &'static str {
        text.say(self.language)
    }

    fn tell(&mut self, text: String, is_bad: bool, now: i64) {
        let until = now + NOTICE_MS;
        self.notice = Some(Notice { text, is_bad, until });
    }

    fn show_failure(&mut self, failure: &Failure, now: i64) {
        self.tell(failure.summary(), true, now);
    }

    /// The id of the present call; empty without one.
    fn call_id(&self) -> String {
        let call = self.desk.call.as_ref();
        call.map(|call| call.id.to_string()).unwrap_or_default()
    }

    fn take(&mut self, node: String, read: Result<Desk, Failure>, now: i64) -> Vec<Effect> {
        let desk = match read {
            Ok(desk) => desk,
            // The screen says itself for how long no node has answered.
            Err(Failure::NoNode { .. } | Failure::NoAnswer { .. }) => return Vec::new(),
            Err(failure) => {
                self.show_failure(&failure, now);
                return Vec::new();
            }
        };
        self.heard_at = now;
        if self.node.as_ref().is_some_and(|before| *before != node) {
            let words = format!("{node} {}", self.say(Text::Moved));
            self.tell(words, false, now);
        }
        self.node = Some(node);
        self.ahead_ms = text::instant_ms(&desk.at).map_or(0, |at| at - now);
        if desk.timezone != self.desk.timezone {
            // Until the exchange has told its zone, times are those of this machine.
            let zone = TimeZone::get(&desk.timezone);
            self.zone = zone.unwrap_or_else(|_| self.zone.clone());
        }
        let is_next = |call: &DeskCall| call.id != self.note.call;
        if desk.call.as_ref().is_some_and(is_next) {
            self.leave_lead(now);
        }
        let stage = DeskStage::from_desk(&desk);
        if stage != DeskStage::from_desk(&self.desk) {
            let (shown, since) = &self.message;
            if stage == DeskStage::Rings && now - since >= MESSAGE_SEEN_MS {
                self.read_until.clone_from(shown);
            }
            if stage == DeskStage::Rings {
                self.leave_lead(now);
                self.yield_to_ringing();
                self.found = None;
            }
        }
        if stage != DeskStage::WrapUp {
            self.chosen.clear();
        }
        let newest = desk.messages.iter().map(|message| &message.at).max();
        if let Some(newest) = newest.filter(|newest| **newest != self.message.0) {
            self.message = (newest.to_string(), now);
        }
        self.tell_unanswered(&desk, now);
        self.desk = desk;
        self.prompt_for_required_field();
        self.cases.merge_into(&mut self.desk);
        let is_typing = matches!(self.mode, Mode::Case | Mode::Missing | Mode::Choice(AgentKeyAction::Fill));
        let last = self.talk.sync_from(&self.desk, is_typing, self.looked_at);
        let last = last.into_iter().map(|action| Effect::Give(vec![action]));
        last.chain(self.begin_note()).collect()
    }

    /// Says why nobody has answered whom the agent has called: the phone may be silent about it.
    fn tell_unanswered(&mut self, desk: &Desk, now: i64) {
        let vain = desk.unanswered.as_ref();
        let Some(vain) = vain.filter(|vain| vain.at != self.vain_at) else {
            return;
        };
        self.vain_at = vain.at.to_string();
        let why = self.say(match vain.why.as_str() {
            "busy" => Text::VainBusy,
            "no_answer" => Text::VainNoAnswer,
            "declined" => Text::VainDeclined,
            "no_phone" => Text::VainNoPhone,
            "unknown_number" => Text::VainUnknown,
            "refused" => Text::VainRefused,
            _ => Text::VainFailed,
        });
        // In a talk, another party was called than the one on the card.
        let called = self.desk.call.as_ref();
        let called = called.filter(|call| call.id == vain.call && call.direction == "out");
        let stage = DeskStage::from_desk(&self.desk);
        let called = called.filter(|_| matches!(stage, DeskStage::Rings | DeskStage::Dials));
        let card = self.desk.card.as_ref().and_then(|card| card.customer.as_ref());
        let name = called.map(|call| match (card, &call.with) {
            (Some(customer), _) => &customer.name,
            (None, Some(with)) => with,
            (None, None) => &call.to,
        });
        let text = match name {
            Some(name) => format!("{name}: {why}"),
            None => why.to_owned(),
        };
        self.tell(text, false, now);
    }

    fn given(&mut self, actions: &[Action], outcome: Result<(), Failure>, now: i64) {
        if matches!(actions, [Action::FaqOpened { .. }]) {
            return;
        }
        self.is_due = true;
        let fault = outcome.as_ref().err();
        let is_silence = fault.is_some_and(|fault| matches!(fault, Failure::NoNode { .. } | Failure::NoAnswer { .. }));
        for action in actions {
            self.talk.on_response(action, outcome.is_ok(), is_silence, now);
            self.script_path_sent(action, outcome.is_ok(), is_silence, now);
        }
        // Words that nobody wants are not sent again and again. During the call, the exchange may still take them.
        let status = fault.and_then(Failure::status);
        let call = self.desk.call.as_ref();
        let is_over = call.is_none_or(|call| call.id != self.note.call);
        let is_refused = is_over && matches!(status, Some(403 | 404));
        let failure = match outcome {
            Ok(()) if matches!(actions, [Action::Help { .. }]) => {
                return self.tell(self.say(Text::HelpCalled).to_owned(), false, now);
            }
            Ok(()) => return,
            Err(failure) => failure,
        };
        self.show_failure(&failure, now);
        let again = now + NOTE_AGAIN_MS;
        self.lead_failed(actions, is_silence, again);
        match actions {
            [Action::Note { call, .. }] | [.., Action::EndTalk { call, note: Some(_), .. }]
                if *call == self.note.call && !is_refused =>
            {
                self.note.due = self.note.due.or(Some(again));
            }
            [
                ..,
                words @ (Action::Note { call, .. } | Action::EndTalk { call, .. } | Action::KeyField { call, .. }),
            ] if is_silence && *call != self.note.call => {
                self.late.push((again, words.clone()));
            }
            _ => {}
        }
    }

    /// Sends the note if it has changed.
    fn send_note(&mut self) -> Option<Effect> {
        self.note.due.take()?;
        let Note { call, text, .. } = self.note.clone();
        Some(Effect::Give(vec![Action::Note { call, text }]))
    }

    fn click(&mut self, at: Position, now: i64) -> Vec<Effect> {
        let hit = self.hits.iter().find(|(place, _)| place.contains(at));
        match hit.map(|(_, letter)| *letter) {
            Some(letter) if matches!(self.mode, Mode::Choice(_)) => self.pick(letter, now),
            Some(letter) if matches!(self.mode, Mode::Keys | Mode::Over | Mode::Note) => {
                let mut effects = self.end_note(now);
                effects.extend(self.press(letter, now));
                effects
            }
            _ => Vec::new(),
        }
    }

    fn key(&mut self, key: KeyEvent, now: i64) -> Vec<Effect> {
        if key.kind != KeyEventKind::Press || key.modifiers.contains(KeyModifiers::ALT) {
            return Vec::new();
        }
        if key.modifiers.contains(KeyModifiers::CONTROL) {
            return match key.code {
                KeyCode::Char('c') => self.quit(),
                _ => Vec::new(),
            };
        }
        self.notice.take_if(|notice| notice.is_bad);
        match (key.code, &mut self.mode) {
            (KeyCode::Esc, Mode::Keys) => self.step_back(),
            (KeyCode::Esc | KeyCode::Enter, Mode::Note) => return self.end_note(now),
            (KeyCode::Esc | KeyCode::Enter, Mode::Case | Mode::Missing) => {
                let goes_on = key.code == KeyCode::Enter && self.mode == Mode::Case;
                self.end_input(now);
                if goes_on {
                    self.begin_case_field(0);
                }
                return self.save_customer_input();
            }
            (KeyCode::Enter, Mode::Choice(AgentKeyAction::CaseField)) => {
                self.begin_case_field(self.talk.place + 1);
            }
            (KeyCode::Esc, _) | (KeyCode::Enter, Mode::Over) => self.end_input(now),
            // One more than there are letters leaves the case out.
            (KeyCode::Backspace, Mode::Case) if self.talk.case_text().is_empty() => {
                self.talk.discard_case(now);
                self.end_input(now);
            }
            (KeyCode::Backspace, Mode::Case) => self.talk.edit_case_text(talk::pop_char, now),
            (KeyCode::Backspace, Mode::Missing) => self.talk.edit_answer(talk::pop_char, now),
            (KeyCode::Backspace, Mode::Typing(_, typed)) => {
                typed.pop();
            }
            (KeyCode::Backspace, Mode::Note) => {
                self.typed_at = now;
                self.note.text.pop();
                self.note.due = Some(now + NOTE_PAUSE_MS);
            }
            (KeyCode::Enter, Mode::Typing(act, typed)) => {
                let (act, typed) = (*act, std::mem::take(typed));
                self.end_input(now);
                return self.typed(act, typed, now);
            }
            (KeyCode::Char(letter), Mode::Keys) => return self.press_shortcut(letter, now),
            (KeyCode::Char(letter), Mode::Choice(_)) => return self.pick(letter, now),
            (KeyCode::Char(letter), _) => self.type_char(letter, now),
            _ => {}
        }
        Vec::new()
    }

    /// Closes what was found, or goes back to the outcomes before.
    fn step_back(&mut self) {
        if self.found.take().is_none() {
            self.chosen.pop();
        }
    }

    /// Chooses the reason of a pause, the customer on the line, or something about the customer, by its digit.
    fn pick(&mut self, letter: char, now: i64) -> Vec<Effect> {
        let (Mode::Choice(act), Some(place)) = (&self.mode, place(letter)) else {
            return Vec::new();
        };
        let act = *act;
        self.mode = Mode::Keys;
        let effects = match act {
            AgentKeyAction::Who => self.customer_at(place).map(give),
            AgentKeyAction::Pause => self.pause_at(place).map(give),
            _ => self.pick_for_customer(act, place, now),
        };
        effects.unwrap_or_else(|| {
            self.mode = Mode::Choice(act);
            Vec::new()
        })
    }

    /// Pauses for the reason at this place.
    fn pause_at(&self, place: usize) -> Option<Action> {
        Some(Action::AgentPause { agent: self.desk.agent.clone(), reason: self.desk.pauses.get(place)?.clone() })
    }

    /// Says with which of several customers the call is.
    fn customer_at(&self, place: usize) -> Option<Action> {
        let candidates = &self.desk.card.as_ref()?.candidates;
        Some(Action::CallCustomer {
            call: self.desk.call.as_ref()?.id.to_string(),
            customer: Some(candidates.get(place)?.id.to_string()),
        })
    }

    fn press(&mut self, letter: char, now: i64) -> Vec<Effect> {
        if letter == 'm' && self.message(now).is_some() {
            self.read_until.clone_from(&self.message.0);
            return Vec::new();
        }
        let stage = DeskStage::from_desk(&self.desk);
        if let Some(place) = place(letter) {
            if stage == DeskStage::WrapUp {
                return self.choose(place);
            }
            if self.desk.call.is_none() {
                return self.pick_case(place);
            }
            return self.advance_script(place);
        }
        let found = keys::available_keys(&self.desk).find(|key| key.letter == letter);
        found.map_or_else(Vec::new, |key| self.act(key.act, now))
    }

    /// Chooses an outcome. When nothing is below it, it is sent with everything that is written about the talk, and the
    /// time after the call ends. A pause that was asked for begins then.
    fn choose(&mut self, place: usize) -> Vec<Effect> {
        let Some(one) = child_outcomes(&self.desk, &self.chosen).get(place).cloned() else {
            return Vec::new();
        };
        self.chosen.push(one.name);
        if !one.children.is_empty() {
            return Vec::new();
        }
        let is_noted = self.note.due.take().is_some();
        let outcome = std::mem::take(&mut self.chosen).join("/");
        let note = is_noted.then(|| self.note.text.clone());
        vec![self.submit_outcome(outcome, note)]
    }

    fn act(&mut self, act: AgentKeyAction, now: i64) -> Vec<Effect> {
        let (call, agent) = (self.call_id(), self.desk.agent.clone());
        let action = match act {
            AgentKeyAction::Answer => Action::Answer { call },
            AgentKeyAction::NotNow => Action::Decline { call },
            AgentKeyAction::Hold => Action::Hold { call },
            AgentKeyAction::Resume => Action::Resume { call },
            AgentKeyAction::Complete => Action::CallComplete { call },
            AgentKeyAction::TakeBack => Action::CallReconnect { call },
            AgentKeyAction::Join => joined(call, None),
            AgentKeyAction::HangUp => Action::CallHangup { call },
            AgentKeyAction::Record => {
                let shown = self.desk.call.as_ref();
                let state = shown.and_then(|call| call.recording.as_deref());
                let on = state != Some("on");
                Action::CallRecord { call, on }
            }
            AgentKeyAction::MoreTime => Action::WrapUpMore { agent, ms: MORE_MS },
            // The last words of a case belong to the end of the talk.
            AgentKeyAction::Done if self.desk.call.is_some() => {
                return vec![Effect::Give(self.talk.submit(None, None))];
            }
            AgentKeyAction::Done => Action::WrapUpDone { agent },
            AgentKeyAction::Ready => Action::AgentReady { agent },
            AgentKeyAction::SignIn => Action::AgentSignIn { agent, extension: None },
            AgentKeyAction::SignOut => Action::AgentSignOut { agent },
            AgentKeyAction::Help => Action::Help { agent, text: None },
            AgentKeyAction::Pause if self.desk.pauses.is_empty() => Action::AgentPause { agent, reason: String::new() },
            AgentKeyAction::Pause | AgentKeyAction::Who => {
                self.mode = Mode::Choice(act);
                return Vec::new();
            }
            AgentKeyAction::Note => {
                self.mode = Mode::Note;
                return Vec::new();
            }
            AgentKeyAction::Transfer
            | AgentKeyAction::Consult
            | AgentKeyAction::Add
            | AgentKeyAction::Dial
            | AgentKeyAction::DialLast
            | AgentKeyAction::Search => {
                let last = self.desk.last_caller.as_ref();
                // The customer of the talk that is being wrapped up is called again most of the time.
                let is_after = act == AgentKeyAction::Dial && self.desk.call.is_some();
                let last = last.filter(|_| act == AgentKeyAction::DialLast || is_after);
                let typed = last.map(|one| one.number.clone()).unwrap_or_default();
                self.mode = Mode::Typing(act, typed);
                return Vec::new();
            }
            AgentKeyAction::Quit => return self.quit(),
            _ => return self.act_for_customer(act, now),
        };
        give(action)
    }

    /// Carries out the action for which a number or a question was typed.
    fn typed(&mut self, act: AgentKeyAction, text: String, now: i64) -> Vec<Effect> {
        let call = self.call_id();
        if text.trim().is_empty() {
            return self.submit_empty(act, now);
        }
        let action = match act {
            AgentKeyAction::Search => return vec![Effect::Search(text)],
            _ if act.takes_text() => return self.typed_for_customer(act, text, now),
            AgentKeyAction::Add => joined(call, Some(text)),
            AgentKeyAction::Transfer | AgentKeyAction::Consult => {
                Action::CallTransfer { call, to: text, by: None, consult: act == AgentKeyAction::Consult }
            }
            _ => Action::CallDial {
                extension: self.desk.extension.clone().unwrap_or_default(),
                to: text,
                auto_answer: true,
                data: Default::default(),
                caller_id: None,
                customer_first: false,
                timeout_ms: None,
            },
        };
        give(action)
    }
}

fn give(action: Action) -> Vec<Effect> {
    vec![Effect::Give(vec![action])]
}

/// Lets all three talk, or calls a third party and adds it.
fn joined(call: String, to: Option<String>) -> Action {
    Action::CallJoin { call, to, by: None }
}

/// The place in a list for which a digit stands.
fn place(letter: char) -> Option<usize> {
    let digit = letter.to_digit(10)?;
    usize::try_from(digit).ok()?.checked_sub(1)
}
