//! The agent TUI's state machine, which turns messages into effects. It uses no terminal, socket or clock, so tests can
//! drive all of it. Times are Unix milliseconds.

mod case;
mod customer;
mod lead;
mod required_fields;
mod script;
mod typing_guard;

pub use self::lead::lead_summary;

use crossterm::event::{KeyCode, KeyEvent, KeyEventKind, KeyModifiers};
use jiff::tz::TimeZone;
use ratatui::layout::{Position, Rect};
use smart_default::SmartDefault;
use strowger_api::{Action, Case, CaseRequest, Desk, DeskCall, DeskMessage, DeskProduct, Faq, FieldSkipRequest};

use super::cases::Cases;
use super::desk_stage::{DeskStage, ScriptProgress, child_outcomes};
use super::i18n::{Language, Text};
use super::keys::{self, AgentKeyAction};
use super::wrap_up::{self, WrapUpEditor};
use crate::error::Failure;
use crate::text;

/// The desk is polled at least this often, because queue statistics change without an event being sent to the agent.
const POLL_INTERVAL_MS: i64 = 2_000;
/// The connection is shown as lost once a poll response is this late.
const OFFLINE_AFTER_MS: i64 = 1_500;
/// A note is autosaved after this pause in typing.
const NOTE_DEBOUNCE_MS: i64 = 700;
/// The delay before a failed command is retried.
const RETRY_DELAY_MS: i64 = 3_000;
/// How long a non-error notice is shown.
const NOTICE_MS: i64 = 8_000;
/// A shortcut pressed this soon after typed text may be part of the text.
const TYPING_MS: i64 = 1_000;
/// A suppressed shortcut is confirmed by a second press only after this delay. A faster repeat may still be text, such
/// as the "dd" in "add".
const DOUBLE_PRESS_MIN_MS: i64 = 300;
/// How long a supervisor's message is shown unless dismissed.
const MESSAGE_MS: u64 = 600_000;
/// A supervisor's message that has been shown this long is dismissed when the next call rings.
const MESSAGE_SEEN_MS: i64 = 30_000;
/// Wrap-up time added per key press.
const WRAP_UP_EXTENSION_MS: u64 = 60_000;
/// Maximum characters in a note. Even at four bytes per character, this fits the server's limit of 2,000 bytes.
const NOTE_CHARS_MAX: usize = 500;
const NUMBER_CHARS_MAX: usize = 32;
const QUERY_CHARS_MAX: usize = 100;

/// How keyboard input is interpreted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Mode {
    /// Keys are shortcuts.
    #[default]
    Normal,
    /// Editing the call note.
    Note,
    /// Editing the call's case.
    Case,
    /// Entering the value of a missing customer field.
    FieldAnswer,
    /// A call change interrupted text entry. Input is ignored until Enter or Esc.
    Interrupted,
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
    DeskLoaded(String, Box<Result<Desk, Failure>>),
    /// The result of a batch of commands: the first failure, if any.
    CommandsDone(Vec<Action>, Result<(), Failure>),
    FaqLoaded(Result<Vec<Faq>, Failure>),
    /// Product search results for a lead, with the call id and the query.
    ProductsLoaded(String, String, Result<Vec<DeskProduct>, Failure>),
    /// A case was fetched or edited.
    CaseLoaded(Box<Result<Case, Failure>>),
    /// All of the agent's cases were fetched.
    CasesLoaded(Result<Vec<Case>, Failure>),
    /// An event arrived for the agent, or the event stream connected or disconnected.
    Changed,
    Tick,
    /// A termination signal was received.
    Shutdown,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Effect {
    FetchDesk,
    /// Send these commands sequentially.
    SendCommands(Vec<Action>),
    SearchFaq(String),
    /// Search products for a lead, given the call id and the query.
    SearchProducts(String, String),
    /// Fetch a case with its notes.
    FetchCase(String),
    /// Fetch all of the agent's cases.
    FetchAllCases,
    EditCase(String, Box<CaseRequest>),
    /// Skip an agent's required fields.
    SkipFields(String, FieldSkipRequest),
    Quit,
}

/// A status line message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Notice {
    pub text: String,
    /// An error stays until the next key press.
    pub is_error: bool,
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
    pub outcome_path: Vec<String>,
    /// The answers selected in the agent script.
    pub script_progress: ScriptProgress,
    /// The last FAQ search results, until they are closed.
    pub faq_results: Option<Vec<Faq>>,
    /// The call's draft case, follow-up call and customer field input.
    pub editor: WrapUpEditor,
    /// The agent's own cases.
    pub cases: Cases,
    /// Customer records are shown with all their fields.
    pub records_expanded: bool,
    pub language: Language,
    #[default(TimeZone::UTC)]
    pub zone: TimeZone,
    /// Clickable areas, each with its shortcut key.
    pub hits: Vec<(Rect, char)>,
    /// Unacknowledged commands for earlier calls, with their retry times.
    retries: Vec<(i64, Action)>,
    /// When to resend the script answers.
    script_retry_at: Option<i64>,
    /// When a non-shortcut character was last typed.
    typed_at: i64,
    /// The last shortcut that was suppressed as possible text, and when it was pressed.
    suppressed_key: Option<(char, i64)>,
    /// The timestamp of the newest displayed message, and when it first appeared.
    message: (String, i64),
    /// The timestamp of the newest dismissed message.
    read_until: String,
    /// The timestamp of the last unanswered call that was reported to the agent.
    unanswered_at: String,
    notice: Option<Notice>,
    node: Option<String>,
    last_response_at: i64,
    clock_offset_ms: i64,
    polled_at: i64,
    is_polling: bool,
    needs_refresh: bool,
}

impl App {
    pub fn new(language: Language, zone: TimeZone, now: i64) -> Self {
        Self {
            language,
            zone,
            typed_at: now - TYPING_MS,
            message: (String::new(), now),
            last_response_at: now,
            polled_at: now,
            needs_refresh: true,
            ..Self::default()
        }
    }

    /// Handles a message. The caller performs the effects in order.
    pub fn handle(&mut self, msg: Msg, now: i64) -> Vec<Effect> {
        let mut effects = match msg {
            Msg::Key(key) => self.on_key(key, now),
            Msg::Paste(text) => {
                text.chars().for_each(|c| self.type_char(c, now));
                Vec::new()
            }
            Msg::Click(column, row) => self.on_click(Position::new(column, row), now),
            Msg::DeskLoaded(node, result) => {
                self.is_polling = false;
                self.desk_loaded(node, *result, now)
            }
            Msg::CommandsDone(actions, outcome) => {
                self.commands_done(&actions, outcome, now);
                Vec::new()
            }
            Msg::FaqLoaded(results) => self.faq_loaded(results, now),
            Msg::ProductsLoaded(call, query, results) => self.products_loaded((call, query), results, now),
            Msg::CaseLoaded(result) => {
                self.case_loaded(*result, now);
                Vec::new()
            }
            Msg::CasesLoaded(Ok(cases)) => {
                self.cases.all = Some(cases);
                self.cases.merge_into(&mut self.desk);
                Vec::new()
            }
            Msg::CasesLoaded(Err(failure)) => {
                self.show_failure(&failure, now);
                Vec::new()
            }
            Msg::Changed => {
                self.needs_refresh = true;
                Vec::new()
            }
            Msg::Tick => Vec::new(),
            Msg::Shutdown => self.quit(),
        };
        if self.note.due.is_some_and(|due| due <= now) {
            effects.extend(self.send_note());
        }
        self.defer_required_answer(now);
        let retries = self.retries.extract_if(.., |(due, _)| *due <= now);
        let pending = retries.map(|(_, action)| action).chain(self.editor.autosave(now));
        effects.extend(pending.map(|action| Effect::SendCommands(vec![action])));
        effects.extend(self.retry_script_answers(now));
        let is_due = self.needs_refresh || now - self.polled_at >= POLL_INTERVAL_MS;
        if is_due && !self.is_polling {
            (self.needs_refresh, self.is_polling, self.polled_at) = (false, true, now);
            effects.push(Effect::FetchDesk);
        }
        // Key availability depends on the local draft, not on what the server has stored so far.
        self.editor.apply_to(&mut self.desk);
        effects
    }

    pub fn is_loaded(&self) -> bool {
        !self.desk.agent.is_empty()
    }

    /// The time since a node last responded, once it exceeds the threshold.
    pub fn offline_ms(&self, now: i64) -> Option<u64> {
        let elapsed = now - self.last_response_at;
        let is_offline = elapsed > POLL_INTERVAL_MS + OFFLINE_AFTER_MS;
        u64::try_from(elapsed).ok().filter(|_| is_offline)
    }

    /// The current notice, unless it has expired.
    pub fn notice(&self, now: i64) -> Option<&Notice> {
        let notice = self.notice.as_ref();
        notice.filter(|notice| notice.is_error || notice.until > now)
    }

    /// The newest supervisor message that is not dismissed.
    pub fn message(&self, now: i64) -> Option<&DeskMessage> {
        let messages = self.desk.messages.iter();
        let newest = messages.max_by_key(|message| &message.at)?;
        let is_recent = self.since(&newest.at, now) < MESSAGE_MS;
        (is_recent && *newest.at > *self.read_until).then_some(newest)
    }

    /// Milliseconds since a server timestamp.
    pub fn since(&self, timestamp: &str, now: i64) -> u64 {
        let started = text::parse_timestamp_ms(timestamp).unwrap_or(now);
        u64::try_from(now + self.clock_offset_ms - started).unwrap_or(0)
    }

    /// Milliseconds until a server timestamp.
    pub fn until(&self, timestamp: &str, now: i64) -> u64 {
        let end = text::parse_timestamp_ms(timestamp).unwrap_or(now);
        u64::try_from(end - now - self.clock_offset_ms).unwrap_or(0)
    }

    /// The labels of the options that a digit selects.
    pub fn choices(&self) -> Vec<String> {
        match self.mode {
            Mode::Choice(AgentKeyAction::SelectCustomer) => {
                let screen_pop = self.desk.screen_pop.iter();
                let candidates = screen_pop.flat_map(|screen_pop| &screen_pop.candidates);
                candidates.map(|candidate| candidate.name.clone()).collect()
            }
            Mode::Choice(AgentKeyAction::Pause) => self.desk.pauses.clone(),
            Mode::Choice(key_action) => self.customer_choices(key_action),
            Mode::Normal | Mode::Note | Mode::Case | Mode::FieldAnswer | Mode::Interrupted | Mode::Typing(..) => {
                Vec::new()
            }
        }
    }

    fn localise(&self, text: Text) -> &'static str {
        text.localise(self.language)
    }

    fn show_notice(&mut self, text: String, is_error: bool, now: i64) {
        let until = now + NOTICE_MS;
        self.notice = Some(Notice { text, is_error, until });
    }

    fn show_failure(&mut self, failure: &Failure, now: i64) {
        self.show_notice(failure.summary(), true, now);
    }

    /// The current call's id; empty without a call.
    fn call_id(&self) -> String {
        let call = self.desk.call.as_ref();
        call.map(|call| call.id.to_string()).unwrap_or_default()
    }

    fn desk_loaded(&mut self, node: String, result: Result<Desk, Failure>, now: i64) -> Vec<Effect> {
        let desk = match result {
            Ok(desk) => desk,
            // The status line already shows how long the nodes have been unreachable.
            Err(Failure::NoNode { .. } | Failure::NoResponse { .. }) => return Vec::new(),
            Err(failure) => {
                self.show_failure(&failure, now);
                return Vec::new();
            }
        };
        self.last_response_at = now;
        if self.node.as_ref().is_some_and(|previous| *previous != node) {
            let notice = format!("{node} {}", self.localise(Text::FailedOver));
            self.show_notice(notice, false, now);
        }
        self.node = Some(node);
        self.clock_offset_ms = text::parse_timestamp_ms(&desk.at).map_or(0, |at| at - now);
        if desk.timezone != self.desk.timezone {
            // The local time zone applies until the server reports the site's.
            let zone = TimeZone::get(&desk.timezone);
            self.zone = zone.unwrap_or_else(|_| self.zone.clone());
        }
        let is_new_call = |call: &DeskCall| call.id != self.note.call;
        if desk.call.as_ref().is_some_and(is_new_call) {
            self.interrupt_lead(now);
        }
        let stage = DeskStage::from_desk(&desk);
        if stage != DeskStage::from_desk(&self.desk) {
            let (message_at, since) = &self.message;
            if stage == DeskStage::Ringing && now - since >= MESSAGE_SEEN_MS {
                self.read_until.clone_from(message_at);
            }
            if stage == DeskStage::Ringing {
                self.interrupt_lead(now);
                self.close_input_for_ringing();
                self.faq_results = None;
            }
        }
        if stage != DeskStage::WrapUp {
            self.outcome_path.clear();
        }
        let newest = desk.messages.iter().map(|message| &message.at).max();
        if let Some(newest) = newest.filter(|newest| **newest != self.message.0) {
            self.message = (newest.to_string(), now);
        }
        self.report_unanswered(&desk, now);
        self.desk = desk;
        self.prompt_for_required_field();
        self.cases.merge_into(&mut self.desk);
        let is_typing = matches!(self.mode, Mode::Case | Mode::FieldAnswer | Mode::Choice(AgentKeyAction::FillField));
        let unsaved = self.editor.sync_from(&self.desk, is_typing, self.polled_at);
        let unsaved = unsaved.into_iter().map(|action| Effect::SendCommands(vec![action]));
        unsaved.chain(self.begin_note()).collect()
    }

    /// Shows why an outbound call was not answered, since the phone may give no indication.
    fn report_unanswered(&mut self, desk: &Desk, now: i64) {
        let unanswered = desk.unanswered.as_ref();
        let Some(unanswered) = unanswered.filter(|unanswered| unanswered.at != self.unanswered_at) else {
            return;
        };
        self.unanswered_at = unanswered.at.to_string();
        let reason = self.localise(match unanswered.reason.as_str() {
            "busy" => Text::FailureBusy,
            "no_answer" => Text::FailureNoAnswer,
            "declined" => Text::FailureDeclined,
            "no_phone" => Text::FailureUnreachable,
            "unknown_number" => Text::FailureUnknownNumber,
            "refused" => Text::FailureNotPermitted,
            _ => Text::FailureOther,
        });
        // Name the party only if the failed call is the one on screen. During a connected call, the dialled party is
        // not the customer in the screen pop.
        let outbound = self.desk.call.as_ref();
        let outbound = outbound.filter(|call| call.id == unanswered.call && call.direction == "out");
        let stage = DeskStage::from_desk(&self.desk);
        let outbound = outbound.filter(|_| matches!(stage, DeskStage::Ringing | DeskStage::Dialling));
        let customer = self.desk.screen_pop.as_ref().and_then(|screen_pop| screen_pop.customer.as_ref());
        let name = outbound.map(|call| match (customer, &call.with) {
            (Some(customer), _) => &customer.name,
            (None, Some(with)) => with,
            (None, None) => &call.to,
        });
        let text = match name {
            Some(name) => format!("{name}: {reason}"),
            None => reason.to_owned(),
        };
        self.show_notice(text, false, now);
    }

    fn commands_done(&mut self, actions: &[Action], outcome: Result<(), Failure>, now: i64) {
        if matches!(actions, [Action::FaqOpened { .. }]) {
            return;
        }
        self.needs_refresh = true;
        let error = outcome.as_ref().err();
        let is_unreachable =
            error.is_some_and(|error| matches!(error, Failure::NoNode { .. } | Failure::NoResponse { .. }));
        for action in actions {
            self.editor.on_response(action, outcome.is_ok(), is_unreachable, now);
            self.on_script_response(action, outcome.is_ok(), is_unreachable, now);
        }
        // A rejected note is retried only while its call is still current, since the server may accept it later in the
        // call.
        let status = error.and_then(Failure::status);
        let call = self.desk.call.as_ref();
        let is_over = call.is_none_or(|call| call.id != self.note.call);
        let is_refused = is_over && matches!(status, Some(403 | 404));
        let failure = match outcome {
            Ok(()) if matches!(actions, [Action::Help { .. }]) => {
                return self.show_notice(self.localise(Text::HelpRequested).to_owned(), false, now);
            }
            Ok(()) => return,
            Err(failure) => failure,
        };
        self.show_failure(&failure, now);
        let retry_at = now + RETRY_DELAY_MS;
        self.lead_failed(actions, is_unreachable, retry_at);
        match actions {
            [Action::Note { call, .. }] | [.., Action::SubmitWrapUp { call, note: Some(_), .. }]
                if *call == self.note.call && !is_refused =>
            {
                self.note.due = self.note.due.or(Some(retry_at));
            }
            [
                ..,
                action
                @ (Action::Note { call, .. } | Action::SubmitWrapUp { call, .. } | Action::KeyField { call, .. }),
            ] if is_unreachable && *call != self.note.call => {
                self.retries.push((retry_at, action.clone()));
            }
            _ => {}
        }
    }

    /// Sends the note if it has changed.
    fn send_note(&mut self) -> Option<Effect> {
        self.note.due.take()?;
        let Note { call, text, .. } = self.note.clone();
        Some(Effect::SendCommands(vec![Action::Note { call, text }]))
    }

    fn on_click(&mut self, at: Position, now: i64) -> Vec<Effect> {
        let hit = self.hits.iter().find(|(area, _)| area.contains(at));
        match hit.map(|(_, c)| *c) {
            Some(c) if matches!(self.mode, Mode::Choice(_)) => self.select_option(c, now),
            Some(c) if matches!(self.mode, Mode::Normal | Mode::Interrupted | Mode::Note) => {
                let mut effects = self.end_note(now);
                effects.extend(self.press(c, now));
                effects
            }
            _ => Vec::new(),
        }
    }

    fn on_key(&mut self, key: KeyEvent, now: i64) -> Vec<Effect> {
        if key.kind != KeyEventKind::Press || key.modifiers.contains(KeyModifiers::ALT) {
            return Vec::new();
        }
        if key.modifiers.contains(KeyModifiers::CONTROL) {
            return match key.code {
                KeyCode::Char('c') => self.quit(),
                _ => Vec::new(),
            };
        }
        self.notice.take_if(|notice| notice.is_error);
        match (key.code, &mut self.mode) {
            (KeyCode::Esc, Mode::Normal) => self.step_back(),
            (KeyCode::Esc | KeyCode::Enter, Mode::Note) => return self.end_note(now),
            (KeyCode::Esc | KeyCode::Enter, Mode::Case | Mode::FieldAnswer) => {
                let continues = key.code == KeyCode::Enter && self.mode == Mode::Case;
                self.end_input(now);
                if continues {
                    self.begin_case_field(0);
                }
                return self.save_customer_input();
            }
            (KeyCode::Enter, Mode::Choice(AgentKeyAction::CaseField)) => {
                self.begin_case_field(self.editor.field_index + 1);
            }
            (KeyCode::Esc, _) | (KeyCode::Enter, Mode::Interrupted) => self.end_input(now),
            // Backspace on empty input discards the case.
            (KeyCode::Backspace, Mode::Case) if self.editor.case_text().is_empty() => {
                self.editor.discard_case(now);
                self.end_input(now);
            }
            (KeyCode::Backspace, Mode::Case) => self.editor.edit_case_text(wrap_up::pop_char, now),
            (KeyCode::Backspace, Mode::FieldAnswer) => self.editor.edit_answer(wrap_up::pop_char, now),
            (KeyCode::Backspace, Mode::Typing(_, typed)) => {
                typed.pop();
            }
            (KeyCode::Backspace, Mode::Note) => {
                self.typed_at = now;
                self.note.text.pop();
                self.note.due = Some(now + NOTE_DEBOUNCE_MS);
            }
            (KeyCode::Enter, Mode::Typing(key_action, typed)) => {
                let (key_action, typed) = (*key_action, std::mem::take(typed));
                self.end_input(now);
                return self.submit_input(key_action, typed, now);
            }
            (KeyCode::Char(c), Mode::Normal) => return self.press_shortcut(c, now),
            (KeyCode::Char(c), Mode::Choice(_)) => return self.select_option(c, now),
            (KeyCode::Char(c), _) => self.type_char(c, now),
            _ => {}
        }
        Vec::new()
    }

    /// Closes the FAQ results, or goes up one level in the outcome tree.
    fn step_back(&mut self) {
        if self.faq_results.take().is_none() {
            self.outcome_path.pop();
        }
    }

    /// Selects an option by its digit: a pause reason, a customer, or a customer-related choice.
    fn select_option(&mut self, c: char, now: i64) -> Vec<Effect> {
        let (Mode::Choice(key_action), Some(index)) = (&self.mode, digit_index(c)) else {
            return Vec::new();
        };
        let key_action = *key_action;
        self.mode = Mode::Normal;
        let effects = match key_action {
            AgentKeyAction::SelectCustomer => self.link_customer_action(index).map(send_command),
            AgentKeyAction::Pause => self.pause_action(index).map(send_command),
            _ => self.select_customer_option(key_action, index, now),
        };
        effects.unwrap_or_else(|| {
            self.mode = Mode::Choice(key_action);
            Vec::new()
        })
    }

    /// The command to pause with the reason at `index`.
    fn pause_action(&self, index: usize) -> Option<Action> {
        Some(Action::AgentPause { agent: self.desk.agent.clone(), reason: self.desk.pauses.get(index)?.clone() })
    }

    /// The command to link the call to the candidate customer at `index`.
    fn link_customer_action(&self, index: usize) -> Option<Action> {
        let candidates = &self.desk.screen_pop.as_ref()?.candidates;
        Some(Action::CallCustomer {
            call: self.desk.call.as_ref()?.id.to_string(),
            customer: Some(candidates.get(index)?.id.to_string()),
        })
    }

    fn press(&mut self, c: char, now: i64) -> Vec<Effect> {
        if c == 'm' && self.message(now).is_some() {
            self.read_until.clone_from(&self.message.0);
            return Vec::new();
        }
        let stage = DeskStage::from_desk(&self.desk);
        if let Some(index) = digit_index(c) {
            if stage == DeskStage::WrapUp {
                return self.select_outcome(index);
            }
            if self.desk.call.is_none() {
                return self.select_case(index);
            }
            return self.advance_script(index);
        }
        let found = keys::available_keys(&self.desk).find(|key| key.shortcut == c);
        found.map_or_else(Vec::new, |key| self.run_action(key.action, now))
    }

    /// Selects an outcome. A leaf is submitted with the rest of the wrap-up data, which ends wrap-up and starts any
    /// pending pause.
    fn select_outcome(&mut self, index: usize) -> Vec<Effect> {
        let Some(outcome) = child_outcomes(&self.desk, &self.outcome_path).get(index).cloned() else {
            return Vec::new();
        };
        self.outcome_path.push(outcome.name);
        if !outcome.children.is_empty() {
            return Vec::new();
        }
        let has_unsaved_note = self.note.due.take().is_some();
        let outcome = std::mem::take(&mut self.outcome_path).join("/");
        let note = has_unsaved_note.then(|| self.note.text.clone());
        vec![self.submit_outcome(outcome, note)]
    }

    fn run_action(&mut self, key_action: AgentKeyAction, now: i64) -> Vec<Effect> {
        let (call, agent) = (self.call_id(), self.desk.agent.clone());
        let action = match key_action {
            AgentKeyAction::Answer => Action::Answer { call },
            AgentKeyAction::Decline => Action::Decline { call },
            AgentKeyAction::Hold => Action::Hold { call },
            AgentKeyAction::Resume => Action::Resume { call },
            AgentKeyAction::CompleteTransfer => Action::CallComplete { call },
            AgentKeyAction::Reconnect => Action::CallReconnect { call },
            AgentKeyAction::Join => conference_action(call, None),
            AgentKeyAction::HangUp => Action::CallHangup { call },
            AgentKeyAction::Record => {
                let current = self.desk.call.as_ref();
                let state = current.and_then(|call| call.recording.as_deref());
                let on = state != Some("on");
                Action::CallRecord { call, on }
            }
            AgentKeyAction::ExtendWrapUp => Action::WrapUpExtend { agent, ms: WRAP_UP_EXTENSION_MS },
            // Unsaved case text is submitted with the wrap-up.
            AgentKeyAction::EndWrapUp if self.desk.call.is_some() => {
                return vec![Effect::SendCommands(self.editor.submit(None, None))];
            }
            AgentKeyAction::EndWrapUp => Action::WrapUpDone { agent },
            AgentKeyAction::Ready => Action::AgentReady { agent },
            AgentKeyAction::SignIn => Action::AgentSignIn { agent, extension: None },
            AgentKeyAction::SignOut => Action::AgentSignOut { agent },
            AgentKeyAction::Help => Action::Help { agent, text: None },
            AgentKeyAction::Pause if self.desk.pauses.is_empty() => Action::AgentPause { agent, reason: String::new() },
            AgentKeyAction::Pause | AgentKeyAction::SelectCustomer => {
                self.mode = Mode::Choice(key_action);
                return Vec::new();
            }
            AgentKeyAction::Note => {
                self.mode = Mode::Note;
                return Vec::new();
            }
            AgentKeyAction::Transfer
            | AgentKeyAction::Consult
            | AgentKeyAction::AddParty
            | AgentKeyAction::Dial
            | AgentKeyAction::Redial
            | AgentKeyAction::Search => {
                let last = self.desk.last_caller.as_ref();
                // A call dialled during wrap-up is usually to the same customer.
                let is_wrap_up = key_action == AgentKeyAction::Dial && self.desk.call.is_some();
                let last = last.filter(|_| key_action == AgentKeyAction::Redial || is_wrap_up);
                let typed = last.map(|party| party.number.clone()).unwrap_or_default();
                self.mode = Mode::Typing(key_action, typed);
                return Vec::new();
            }
            AgentKeyAction::Quit => return self.quit(),
            _ => return self.run_customer_action(key_action, now),
        };
        send_command(action)
    }

    /// Performs the action for which a number or text was entered.
    fn submit_input(&mut self, key_action: AgentKeyAction, text: String, now: i64) -> Vec<Effect> {
        let call = self.call_id();
        if text.trim().is_empty() {
            return self.submit_empty(key_action, now);
        }
        let action = match key_action {
            AgentKeyAction::Search => return vec![Effect::SearchFaq(text)],
            _ if key_action.takes_text() => return self.submit_customer_input(key_action, text, now),
            AgentKeyAction::AddParty => conference_action(call, Some(text)),
            AgentKeyAction::Transfer | AgentKeyAction::Consult => {
                Action::CallTransfer { call, to: text, by: None, consult: key_action == AgentKeyAction::Consult }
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
        send_command(action)
    }
}

fn send_command(action: Action) -> Vec<Effect> {
    vec![Effect::SendCommands(vec![action])]
}

/// Merges a consultation into a conference, or dials and adds `to`.
fn conference_action(call: String, to: Option<String>) -> Action {
    Action::CallJoin { call, to, by: None }
}

/// The zero-based list index for a digit key.
fn digit_index(c: char) -> Option<usize> {
    let digit = c.to_digit(10)?;
    usize::try_from(digit).ok()?.checked_sub(1)
}
