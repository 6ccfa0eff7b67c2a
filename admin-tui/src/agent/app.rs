//! The agent TUI's state machine: messages in, effects out. It uses no terminal, socket or clock, so tests can drive
//! all of it. Times are Unix milliseconds.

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

/// The desk is polled at least this often, since queues change without an event for the agent.
const LOOK_MS: i64 = 2_000;
/// The connection is shown as lost once a poll response is this late.
const SILENT_MS: i64 = 1_500;
/// A note is autosaved after this pause in typing.
const NOTE_PAUSE_MS: i64 = 700;
/// The delay before a failed command is retried.
const NOTE_AGAIN_MS: i64 = 3_000;
/// How long a non-error notice is shown.
const NOTICE_MS: i64 = 8_000;
/// A shortcut pressed this soon after typed text may be part of the text.
const TYPING_MS: i64 = 1_000;
/// A repeat of such a key within this time may also be text, as in "add".
const TWICE_MS: i64 = 300;
/// How long a supervisor's message is shown unless dismissed.
const MESSAGE_MS: u64 = 600_000;
/// A message that has been shown this long is dismissed by the next call.
const MESSAGE_SEEN_MS: i64 = 30_000;
/// Wrap-up time added per key press.
const MORE_MS: u64 = 60_000;
/// Maximum characters in a note. This many always fit into the 2,000 bytes that are stored.
const NOTE_LETTERS: usize = 500;
const NUMBER_LETTERS: usize = 32;
const QUESTION_LETTERS: usize = 100;

/// How keyboard input is interpreted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Mode {
    /// Keys are shortcuts.
    #[default]
    Keys,
    /// Editing the call note.
    Note,
    /// Editing the call's case.
    Case,
    /// Entering the value of a missing customer field.
    Missing,
    /// A call change interrupted text entry. Input is ignored until Enter or Esc.
    Over,
    /// Entering a number or text for an action.
    Typing(AgentKeyAction, String),
    /// A digit selects an option for an action.
    Choice(AgentKeyAction),
}

#[derive(Debug)]
pub enum Msg {
    Key(KeyEvent),
    Paste(String),
    /// A mouse click at this column and row.
    Click(u16, u16),
    /// The result of fetching the desk, with the name of the node.
    Read(String, Box<Result<Desk, Failure>>),
    /// The result of a batch of commands: the first failure, if any.
    Given(Vec<Action>, Result<(), Failure>),
    Found(Result<Vec<Faq>, Failure>),
    /// Product search results for a lead, with the call id and the query.
    Products(String, String, Result<Vec<DeskProduct>, Failure>),
    /// A case was fetched or edited.
    Opened(Box<Result<Case, Failure>>),
    /// All of the agent's cases were fetched.
    Listed(Result<Vec<Case>, Failure>),
    /// An event arrived for the agent, or the event stream connected or disconnected.
    Changed,
    Tick,
    /// A termination signal was received.
    End,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Effect {
    Look,
    /// Send these commands sequentially.
    Give(Vec<Action>),
    Search(String),
    /// Search products for a lead, given the call id and the query.
    Products(String, String),
    /// Fetch a case with its notes.
    Open(String),
    /// Fetch all of the agent's cases.
    AllCases,
    Change(String, Box<CaseRequest>),
    /// Skip an agent's required fields.
    SkipFields(String, FieldSkipRequest),
    Quit,
}

/// A status line message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Notice {
    pub text: String,
    /// An error stays until the next key press.
    pub is_bad: bool,
    until: i64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Note {
    call: String,
    pub text: String,
    /// When to autosave; `None` once sent.
    pub due: Option<i64>,
}

#[derive(Debug, SmartDefault)]
pub struct App {
    /// The most recently fetched desk.
    pub desk: Desk,
    pub mode: Mode,
    /// The current call's note, or the previous call's while the agent is still typing it.
    pub note: Note,
    /// The path selected so far in the outcome tree.
    pub chosen: Vec<String>,
    /// The answers selected in the agent script.
    pub followed: ScriptProgress,
    /// The last FAQ search results, until they are closed.
    pub found: Option<Vec<Faq>>,
    /// The call's case, follow-up call and field answer.
    pub talk: WrapUpEditor,
    /// The agent's own cases.
    pub cases: Cases,
    /// Customer records are shown with all their fields.
    pub is_whole: bool,
    pub language: Language,
    #[default(TimeZone::UTC)]
    pub zone: TimeZone,
    /// Clickable areas, each with its shortcut key.
    pub hits: Vec<(Rect, char)>,
    /// Unacknowledged commands for earlier calls, with their retry times.
    late: Vec<(i64, Action)>,
    /// When to resend the script answers.
    way_due: Option<i64>,
    /// When a non-shortcut character was last typed.
    typed_at: i64,
    /// The last shortcut that was suppressed as possible text, and when it was pressed.
    doubted: Option<(char, i64)>,
    /// The timestamp of the newest displayed message, and when it first appeared.
    message: (String, i64),
    /// The timestamp of the newest dismissed message.
    read_until: String,
    /// The timestamp of the last unanswered call that was reported to the agent.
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

    /// Handles a message. The caller performs the effects in order.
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
        // Key availability depends on the local draft, not on what the server has stored so far.
        self.talk.apply_to(&mut self.desk);
        effects
    }

    pub fn is_loaded(&self) -> bool {
        !self.desk.agent.is_empty()
    }

    /// The time since a node last responded, once it exceeds the threshold.
    pub fn offline_ms(&self, now: i64) -> Option<u64> {
        let silence = now - self.heard_at;
        let is_long = silence > LOOK_MS + SILENT_MS;
        u64::try_from(silence).ok().filter(|_| is_long)
    }

    /// The current notice, unless it has expired.
    pub fn notice(&self, now: i64) -> Option<&Notice> {
        let notice = self.notice.as_ref();
        notice.filter(|notice| notice.is_bad || notice.until > now)
    }

    /// The newest supervisor message that is not dismissed.
    pub fn message(&self, now: i64) -> Option<&DeskMessage> {
        let messages = self.desk.messages.iter();
        let newest = messages.max_by_key(|message| &message.at)?;
        let is_recent = self.since(&newest.at, now) < MESSAGE_MS;
        (is_recent && *newest.at > *self.read_until).then_some(newest)
    }

    /// Milliseconds since a server timestamp.
    pub fn since(&self, moment: &str, now: i64) -> u64 {
        let begun = text::instant_ms(moment).unwrap_or(now);
        u64::try_from(now + self.ahead_ms - begun).unwrap_or(0)
    }

    /// Milliseconds until a server timestamp.
    pub fn until(&self, moment: &str, now: i64) -> u64 {
        let end = text::instant_ms(moment).unwrap_or(now);
        u64::try_from(end - now - self.ahead_ms).unwrap_or(0)
    }

    /// The labels of the options that a digit selects.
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

    /// The current call's id; empty without a call.
    fn call_id(&self) -> String {
        let call = self.desk.call.as_ref();
        call.map(|call| call.id.to_string()).unwrap_or_default()
    }

    fn take(&mut self, node: String, read: Result<Desk, Failure>, now: i64) -> Vec<Effect> {
        let desk = match read {
            Ok(desk) => desk,
            // The status line already shows how long the nodes have been unreachable.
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
            // The local time zone applies until the server reports the site's.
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

    /// Shows why an outbound call was not answered, since the phone may give no indication.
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
        // During a connected call, the party dialled is not the one in the screen pop.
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
        // A rejected note is not retried once its call is over. During the call, the server may still accept it.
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
            // Backspace on empty input discards the case.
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

    /// Closes the FAQ results, or goes up one level in the outcome tree.
    fn step_back(&mut self) {
        if self.found.take().is_none() {
            self.chosen.pop();
        }
    }

    /// Selects an option by its digit: a pause reason, a customer, or a customer-related choice.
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

    /// The command to pause with the reason at `index`.
    fn pause_at(&self, place: usize) -> Option<Action> {
        Some(Action::AgentPause { agent: self.desk.agent.clone(), reason: self.desk.pauses.get(place)?.clone() })
    }

    /// The command to link the call to the candidate customer at `index`.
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

    /// Selects an outcome. A leaf is submitted with the rest of the wrap-up data, which ends wrap-up and starts any
    /// pending pause.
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
            // Unsaved case text is submitted with the wrap-up.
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
                // A call dialled during wrap-up is usually to the same customer.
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

    /// Performs the action for which a number or text was entered.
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

/// Merges a consultation into a conference, or dials and adds `to`.
fn joined(call: String, to: Option<String>) -> Action {
    Action::CallJoin { call, to, by: None }
}

/// The zero-based list index for a digit key.
fn place(letter: char) -> Option<usize> {
    let digit = letter.to_digit(10)?;
    usize::try_from(digit).ok()?.checked_sub(1)
}
