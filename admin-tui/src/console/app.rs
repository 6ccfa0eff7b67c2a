//! The console's state machine: messages in, effects out. It uses no terminal, socket or clock, so tests can drive all
//! of it.

mod position;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use crossterm::event::{KeyCode, KeyEvent, KeyEventKind, KeyModifiers, MouseEvent};
use smart_default::SmartDefault;
use strowger_api::Event;

pub use self::position::Position;
use super::act::UserAction;
use super::act::bulk::{BulkRun, Marks};
use super::ask::InputPrompt;
use super::due::FetchRequest;
use super::form::Form;
use super::form::job::{Job, Outcome};
use super::grid::{CursorMove, Grid, Selection, Sort};
use super::haste::InputGuard;
use super::kept::{GridCache, GridCacheKey, is_cursor_key};
use super::keys::{BINDINGS, Binding, ConsoleKeyAction, find_binding};
use super::model::{Model, Topic, TopicResponse, affected_topics};
use super::mouse::HitArea;
use super::resource::catalogue;
use super::resource::invocation::Invocation;
use super::target::{Target, TargetKind};
use super::trial::DryRunProgress;
use super::view::{Pane, View};
use super::views::{self, Line, ViewContext};
use super::words::{Languages, Translations};
use crate::endpoint::Endpoint;
use crate::error::Failure;
use crate::limits;

/// How long the status line shows the last action.
const DONE_SHOWN: Duration = Duration::from_secs(15);

/// The input mode, which determines how keys are handled.
#[derive(Clone, Debug, PartialEq)]
pub enum Mode {
    /// Keys are commands.
    Browse,
    /// Keys edit the filter.
    Filter,
    Help,
    /// A disruptive action awaits confirmation.
    Confirm(Box<UserAction>),
    Bulk(Box<BulkRun>),
    Ask(InputPrompt),
    Form(Box<Form>),
    /// The configuration history or an import is shown.
    Page(super::page::Page),
    /// An invitation link or generated passwords are shown.
    Credentials(Vec<String>),
    /// A recording link is shown.
    Link(String),
}

#[derive(Debug)]
pub enum Msg {
    Key(KeyEvent),
    Mouse(MouseEvent),
    Paste(String),
    Resize,
    /// A fetch response, with the node that served it.
    Answered(Box<TopicResponse>, Endpoint),
    Missed(Topic, Failure),
    /// The result of a user action.
    Outcome(Box<UserAction>, Result<(), Failure>),
    /// A site edit has produced this version; its outcome follows.
    SiteVersion(u64),
    /// The result of a generic action.
    Invoked(Box<UserAction>, Result<serde_json::Value, Failure>),
    /// The result of creating a recording link.
    Linked(Result<String, Failure>),
    /// A form's request has finished.
    Form(Box<Result<Outcome, Failure>>),
    /// The event stream to this node is open.
    Attached(Endpoint),
    Event(Box<Event>),
    Lost(String),
    Tick,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Effect {
    /// Fetch a topic.
    Ask(FetchRequest),
    /// Send a user action.
    Do(Box<UserAction>),
    /// Load or save a form.
    Form(Job),
    /// Create a link to this call's recording.
    Link(String),
    /// Put this text on the clipboard.
    Copy(String),
    /// Open this page in a browser.
    Browse(String),
    Quit,
}

/// A short message on the status line.
#[derive(Clone, Debug)]
pub struct Notice {
    pub text: String,
    /// Errors stay until the next key press.
    pub is_bad: bool,
}

#[derive(Clone, Debug, Default)]
pub struct ClusterConnection {
    /// The node that responded last.
    pub node: Option<Endpoint>,
    /// True while its event stream is open.
    pub stream: bool,
    /// The last request or stream error, cleared on success.
    pub trouble: Option<String>,
}

/// An open detail page, with its selected line.
#[derive(Clone, Debug)]
pub struct DetailPage {
    pub target: Target,
    pub selection: Selection,
}

#[derive(Clone, Debug, SmartDefault)]
pub struct LastFrame {
    /// Clickable areas.
    pub spots: Vec<HitArea>,
    /// Number of rows that fit on the screen.
    #[default(10)]
    pub page: usize,
    /// Maximum scroll offset of the help or a page.
    pub help_last: usize,
    /// The dashboard panes that fitted on screen.
    #[default(Pane::FIRST.to_vec())]
    pub parts: Vec<Pane>,
}

#[derive(Debug, SmartDefault)]
pub struct App {
    /// Data fetched from the cluster.
    pub model: Model,
    pub languages: Languages,
    #[default(View::Now)]
    pub view: View,
    /// The focused dashboard pane.
    #[default(Pane::Queues)]
    pub part: Pane,
    #[default(Mode::Browse)]
    pub mode: Mode,
    /// The open detail pages.
    pub opened: Vec<DetailPage>,
    pub link: ClusterConnection,
    pub drawn: LastFrame,
    pub marks: Marks,
    pub hides_detail_pane: bool,
    /// The site sections that the user may edit, once known.
    pub site_sections: Option<Vec<strowger_api::SiteSection>>,
    /// Scroll offset of the help or a page.
    pub help_scroll: usize,
    /// The user's extension.
    pub phone: Option<String>,
    /// Whether a local browser is available.
    pub has_browser: bool,
    /// Disables mutating keys.
    pub is_read_only: bool,
    pub bell: super::bell::Bell,
    /// The last successful action.
    pub last: Option<UserAction>,
    /// When `last_action` completed.
    pub(super) done_at: Option<Instant>,
    /// Transfers in progress, oldest first.
    pub(super) passing: Vec<UserAction>,
    /// Whether the screen may need a redraw.
    #[default(true)]
    pub is_dirty: bool,
    pub(super) notice: Option<Notice>,
    /// Guards against stray keys, and against rows that move just before a key press.
    pub(super) haste: InputGuard,
    /// The reason for each topic that the server rejected.
    refusals: BTreeMap<Topic, String>,
    pub(super) filters: BTreeMap<View, String>,
    /// The selected row of each pane.
    pub(super) selections: BTreeMap<Pane, Selection>,
    sorts: BTreeMap<Pane, Sort>,
    pub(super) grids: GridCache,
}

impl App {
    /// Creates the console state; `phone` is the user's extension, if known.
    pub fn new(languages: Languages, phone: Option<String>) -> Self {
        Self { languages, phone, ..Self::default() }
    }

    pub fn translations(&self) -> &Translations {
        self.languages.current()
    }

    pub fn view_context(&self, now: Instant) -> ViewContext<'_> {
        ViewContext { model: &self.model, words: self.translations(), now }
    }

    /// Handles a message; the caller carries out the effects in order.
    pub fn handle(&mut self, msg: Msg, now: Instant) -> Vec<Effect> {
        let is_news = !matches!(msg, Msg::Answered(..) | Msg::Event(_) | Msg::Tick);
        self.is_dirty |= is_news;
        let may_change_rows = is_news && !is_cursor_key(&msg);
        let mut effects = match msg {
            Msg::Key(key) => self.key(key, now),
            Msg::Mouse(mouse) => self.handle_mouse(mouse, now),
            Msg::Paste(text) => {
                self.paste(&text);
                Vec::new()
            }
            Msg::Answered(answer, node) => {
                let is_other = self.link.node.as_ref() != Some(&node) || self.link.trouble.is_some();
                self.link.trouble = None;
                self.link.node = Some(node);
                let is_other = self.refusals.remove(&answer.topic()).is_some() || is_other;
                self.is_dirty |= self.take(*answer, now) || is_other;
                Vec::new()
            }
            Msg::Missed(topic, failure) => {
                let why = failure.summary();
                if matches!(failure.status(), Some(400..=499)) {
                    // A 4xx, such as a missing permission, still counts as a response.
                    self.model.books.on_response(topic, now);
                    if topic == Topic::Trial {
                        self.model.trial.stop();
                    } else if topic == Topic::Resource {
                        self.on_query_rejected(&why);
                    }
                    self.refusals.insert(topic, why);
                } else {
                    self.model.books.on_failure(topic);
                    self.link.trouble = Some(why);
                }
                Vec::new()
            }
            Msg::Outcome(deed, outcome) => {
                self.model.books.invalidate(&[]);
                self.on_bulk_response(&deed, &outcome).unwrap_or_else(|| {
                    self.on_action_response(*deed, outcome, now);
                    Vec::new()
                })
            }
            Msg::SiteVersion(version) => self.on_site_version(version),
            Msg::Form(outcome) => self.form_outcome(*outcome, now),
            Msg::Invoked(action, result) => self.on_operation_response(*action, result, now),
            Msg::Linked(made) => self.on_link_created(made),
            Msg::Attached(node) => {
                self.mark_transfers_unknown();
                self.link = ClusterConnection { node: Some(node), stream: true, trouble: None };
                self.model.books.invalidate(&[]);
                Vec::new()
            }
            Msg::Event(event) => {
                self.end_transfers(&event, now);
                self.note(&event);
                Vec::new()
            }
            Msg::Lost(why) => {
                self.mark_transfers_unknown();
                self.link.stream = false;
                self.link.trouble = Some(crate::text::sanitise(&why).into_owned());
                Vec::new()
            }
            Msg::Tick => self.advance_bulk(),
            Msg::Resize => Vec::new(),
        };
        if may_change_rows {
            self.grids.clear();
        }
        self.track_transfers(&effects);
        if self.is_dirty {
            self.sync_past(now);
            self.follow_cursor(now);
            self.show_secrets();
        }
        let due = self.model.books.take_due(self.subscriptions(), now);
        effects.extend(due.into_iter().map(Effect::Ask));
        effects
    }

    /// Invalidates the topics that an event affects.
    fn note(&mut self, event: &Event) {
        let all = affected_topics(&event.kind);
        if all.is_empty() {
            return self.model.books.invalidate(&[]);
        }
        let names = |id: &str| {
            let mut fields = event.fields.values();
            event.entity == id || fields.any(|value| value.as_str() == Some(id))
        };
        let open = self.opened.last().map(|page| page.target.id.as_str());
        let is_about_open = open.is_some_and(names);
        let is_old = |topic: &Topic| is_about_open || !Topic::OF_ONE.contains(topic);
        let old: Vec<Topic> = all.iter().copied().filter(is_old).collect();
        if !old.is_empty() {
            self.model.books.invalidate(&old);
        }
    }

    /// Applies a response, and remembers the previous selection if it moves. Returns true if anything changed.
    fn take(&mut self, answer: TopicResponse, now: Instant) -> bool {
        let may_move = !self.opened.is_empty() || answer.topic() == self.view.topic();
        let before = may_move.then(|| self.selected(now)).flatten();
        let is_new = self.model.update(answer, now);
        if is_new {
            self.grids.clear();
        }
        if is_new && before.is_some() && before != self.selected(now) {
            self.haste.on_selection_moved(before, now);
        }
        is_new
    }

    /// Whether the current view's list has been received.
    pub fn is_loaded(&self, now: Instant) -> bool {
        if self.view == View::Resources {
            return self.listing().is_none_or(|listing| listing.is_loaded());
        }
        if self.view == View::History {
            return self.model.history.for_path(&super::paths::history(self.filter())).is_some();
        }
        self.model.books.age(self.view.topic(), now).is_some() || self.view == View::Anyone
    }

    /// Why the server rejected the current view's request, if it did.
    pub fn rejection(&self) -> Option<&str> {
        self.refusals.get(&self.view.topic()).map(String::as_str)
    }

    /// Whether the server rejected this topic.
    pub fn is_rejected(&self, topic: Topic) -> bool {
        self.refusals.contains_key(&topic)
    }

    /// The focused pane.
    pub fn focus(&self) -> Pane {
        match self.view {
            View::Now if self.drawn.parts.contains(&self.part) => self.part,
            View::Now => Pane::Queues,
            view => Pane::List(view),
        }
    }

    /// A pane's list, with the user's filter and sort order applied.
    pub fn grid(&self, part: Pane, now: Instant) -> Arc<Grid> {
        let (filter, sort) = (self.filter(), self.sort(part));
        let made =
            GridCacheKey { filter: filter.to_owned(), sort, second: self.model.clock_ms(now).map(|ms| ms / 1_000) };
        let make = || views::grid(part, &self.view_context(now), filter).sorted(sort);
        self.grids.get(part, made, make)
    }

    /// The column by which a list is sorted.
    pub fn sort(&self, part: Pane) -> Option<Sort> {
        self.sorts.get(&part).copied()
    }

    pub fn filter(&self) -> &str {
        self.filters.get(&self.view).map_or("", String::as_str)
    }

    pub fn selected_index(&self, part: Pane, grid: &Grid) -> Option<usize> {
        let selection = self.selections.get(&part);
        selection.map_or((!grid.rows.is_empty()).then_some(0), |one| one.index(&grid.rows))
    }

    /// The lines of the open detail page, and the index of the selected one.
    pub fn detail_lines(&self, now: Instant) -> Option<(Vec<Line>, usize)> {
        let page = self.opened.last()?;
        let topic = views::main_topic(page.target.kind);
        let look = self.view_context(now);
        let lines = match topic.and_then(|topic| self.refusals.get(&topic)) {
            Some(why) => views::rejection_lines(&page.target, &look, why),
            None => views::detail(&page.target, &look),
        };
        let place = page.selection.index(&lines).unwrap_or(0);
        Some((lines, place))
    }

    pub(super) fn show_error(&mut self, text: String) {
        self.notice = Some(Notice { text, is_bad: true });
    }

    pub fn notice(&self) -> Option<&Notice> {
        self.notice.as_ref()
    }

    /// The last action, while it is still shown on the status line.
    pub fn recent_action(&self, now: Instant) -> Option<&UserAction> {
        let age = now.saturating_duration_since(self.done_at?);
        self.last.as_ref().filter(|_| age < DONE_SHOWN)
    }

    /// The target of a command: the selected row, or the previous one if the selection has only just moved.
    pub(super) fn intended_target(&self, now: Instant) -> Option<Target> {
        let before = self.haste.intended_target(now).cloned();
        before.or_else(|| self.selected(now))
    }

    /// The target of the selected line or row.
    pub fn selected(&self, now: Instant) -> Option<Target> {
        if let Some((lines, place)) = self.detail_lines(now) {
            let line = lines.get(place).and_then(|line| line.target.clone());
            return line.or_else(|| self.opened.last().map(|page| page.target.clone()));
        }
        let part = self.focus();
        let grid = self.grid(part, now);
        let place = self.selected_index(part, &grid)?;
        grid.rows.get(place).map(|row| row.target.clone())
    }

    /// The key bindings that currently apply.
    pub fn bindings(&self, now: Instant) -> impl Iterator<Item = &'static Binding> {
        self.bindings_for(self.selected(now).map(|target| target.kind))
    }

    /// The key bindings that the user may use on a row of this kind.
    pub(super) fn bindings_for(&self, kind: Option<TargetKind>) -> impl Iterator<Item = &'static Binding> {
        let may_change = !self.is_read_only;
        let all = BINDINGS.iter().filter(|one| self.fits_view(one.act));
        all.filter(move |one| one.applies_to(kind) && (may_change || !one.act.is_mutating()))
            .filter(move |one| self.permits(one.act, kind))
    }

    fn key(&mut self, key: KeyEvent, now: Instant) -> Vec<Effect> {
        if key.kind == KeyEventKind::Release {
            return Vec::new();
        }
        self.notice = None;
        if key.modifiers.contains(KeyModifiers::CONTROL) {
            if key.code == KeyCode::Char('c') {
                return vec![Effect::Quit];
            }
            if key.code == KeyCode::Char('u') && self.mode == Mode::Filter {
                self.filters.remove(&self.view);
            }
            return Vec::new();
        }
        if key.modifiers.contains(KeyModifiers::ALT) || self.is_stray_key(key.code, now) {
            return Vec::new();
        }
        let effects = self.handle_key(key.code, now);
        self.haste.clear_target();
        effects
    }

    /// Handles a key, or a click on its name.
    pub(super) fn handle_key(&mut self, code: KeyCode, now: Instant) -> Vec<Effect> {
        match &mut self.mode {
            Mode::Filter => {
                self.filter_key(code, now);
                Vec::new()
            }
            Mode::Ask(question) => {
                let reply = question.handle_key(code, self.drawn.page);
                self.on_reply(reply, now)
            }
            Mode::Confirm(deed) => match code {
                KeyCode::Char('y' | 'Y') => {
                    let deed = deed.clone();
                    self.return_to_form(&deed, true);
                    vec![Effect::Do(deed)]
                }
                KeyCode::Char(':') => self.dispatch(ConsoleKeyAction::Command, now),
                KeyCode::Char('n' | 'N') | KeyCode::Esc => {
                    let deed = deed.clone();
                    self.return_to_form(&deed, false);
                    Vec::new()
                }
                _ => Vec::new(),
            },
            Mode::Bulk(_) => self.bulk_key(code, now),
            Mode::Help => self.help_key(code, now),
            Mode::Form(_) | Mode::Credentials(_) => self.form_key(code),
            Mode::Page(_) => self.page_key(code, now),
            Mode::Link(_) => self.link_key(code),
            Mode::Browse => {
                let kind = self.intended_target(now).map(|target| target.kind);
                let binding = find_binding(code, kind);
                binding.map_or_else(Vec::new, |binding| self.dispatch(binding.act, now))
            }
        }
    }

    fn paste(&mut self, text: &str) {
        for letter in text.chars() {
            match &mut self.mode {
                Mode::Filter => self.type_letter(letter),
                Mode::Ask(question) => question.push_char(letter),
                Mode::Form(form) => form.handle_key(KeyCode::Char(letter)),
                Mode::Browse
                | Mode::Help
                | Mode::Bulk(_)
                | Mode::Confirm(_)
                | Mode::Link(_)
                | Mode::Page(_)
                | Mode::Credentials(_) => {}
            }
        }
    }

    fn filter_key(&mut self, code: KeyCode, now: Instant) {
        match code {
            KeyCode::Char(c) => self.type_letter(c),
            KeyCode::Backspace => {
                self.filters.entry(self.view).or_default().pop();
            }
            KeyCode::Enter => self.mode = Mode::Browse,
            KeyCode::Esc => {
                self.filters.remove(&self.view);
                self.mode = Mode::Browse;
                if self.view == View::Anyone {
                    self.show_view(View::Now);
                }
            }
            KeyCode::Up => self.move_selection(CursorMove::Up, now),
            KeyCode::Down => self.move_selection(CursorMove::Down, now),
            _ => {}
        }
    }

    fn type_letter(&mut self, c: char) {
        let filter = self.filters.entry(self.view).or_default();
        if !c.is_control() && filter.chars().count() < limits::FILTER_CHARS_MAX {
            filter.push(c);
        }
    }

    /// Handles a key in the help. Navigation scrolls the help, not the list behind it.
    fn help_key(&mut self, code: KeyCode, now: Instant) -> Vec<Effect> {
        match find_binding(code, None).map(|binding| binding.act) {
            Some(ConsoleKeyAction::Go(step)) => {
                let places = self.drawn.help_last + 1;
                self.help_scroll = step.apply(self.help_scroll, places, self.drawn.page);
            }
            Some(ConsoleKeyAction::Language) => self.languages.cycle(),
            Some(ConsoleKeyAction::Quit) => return vec![Effect::Quit],
            Some(act @ (ConsoleKeyAction::Show(_) | ConsoleKeyAction::Command)) => {
                return self.dispatch(act, now);
            }
            Some(ConsoleKeyAction::Back | ConsoleKeyAction::Help) => self.mode = Mode::Browse,
            _ => {}
        }
        Vec::new()
    }

    /// Why an action is unavailable, if it is.
    fn refusal(&self, act: ConsoleKeyAction, now: Instant) -> Option<&str> {
        let words = self.translations();
        if self.is_read_only && act.is_mutating() {
            return Some(words.translate("read-only mode: press R to allow changes"));
        }
        let kind = self.intended_target(now).map(|target| target.kind);
        (!self.permits(act, kind)).then(|| words.translate("not available here, or not permitted for your role"))
    }

    pub(super) fn dispatch(&mut self, act: ConsoleKeyAction, now: Instant) -> Vec<Effect> {
        if let Some(text) = self.refusal(act, now) {
            self.show_error(text.to_owned());
            return Vec::new();
        }
        match act {
            ConsoleKeyAction::Quit => return vec![Effect::Quit],
            ConsoleKeyAction::ReadOnly => self.is_read_only = !self.is_read_only,
            ConsoleKeyAction::Bell => self.toggle_bell(),
            ConsoleKeyAction::Past(key) => self.past_key(key, now),
            ConsoleKeyAction::Show(view @ (View::FullText | View::Anyone)) => {
                self.show_view(view);
                return self.dispatch(ConsoleKeyAction::Find, now);
            }
            ConsoleKeyAction::Show(view) => self.show_view(view),
            ConsoleKeyAction::Next => self.turn_to(1),
            ConsoleKeyAction::Previous => self.turn_to(-1),
            ConsoleKeyAction::Go(step) => self.move_selection(step, now),
            ConsoleKeyAction::Describe => self.describe(now),
            ConsoleKeyAction::Query => self.edit_query(),
            ConsoleKeyAction::Open => self.open(now),
            ConsoleKeyAction::Back => self.back(now),
            ConsoleKeyAction::Find => {
                if self.view == View::Now {
                    self.show_view(View::Anyone);
                }
                self.opened.clear();
                self.filters.remove(&self.view);
                self.mode = Mode::Filter;
            }
            ConsoleKeyAction::Sort => {
                let part = self.focus();
                let columns = self.grid(part, now).columns;
                let next = self.sort(part).map_or(0, |sort| sort.column + 1);
                self.sort_by(part, Some(next).filter(|next| *next < columns.len()), now);
            }
            ConsoleKeyAction::ToggleMark => self.toggle_mark(now),
            ConsoleKeyAction::MarkAll => self.toggle_all_marks(now),
            ConsoleKeyAction::DetailPane => self.hides_detail_pane = !self.hides_detail_pane,
            ConsoleKeyAction::Turn => self.reverse_sort(self.focus()),
            ConsoleKeyAction::Help => {
                self.help_scroll = 0;
                self.mode = Mode::Help;
            }
            ConsoleKeyAction::Language => self.languages.cycle(),
            ConsoleKeyAction::Undo => return self.undo(now),
            ConsoleKeyAction::Command
            | ConsoleKeyAction::Team
            | ConsoleKeyAction::Phone
            | ConsoleKeyAction::New
            | ConsoleKeyAction::Settings
            | ConsoleKeyAction::Import
            | ConsoleKeyAction::Do(_)
            | ConsoleKeyAction::Menu => {
                return self.plan_for(act, now);
            }
        }
        Vec::new()
    }

    /// Sorts a list by a column; `None` restores the server's order.
    pub(super) fn sort_by(&mut self, part: Pane, column: Option<usize>, now: Instant) {
        let columns = self.grid(part, now).columns;
        let sort = column.map(|column| Sort::by(column, columns));
        match sort {
            Some(sort) => self.sorts.insert(part, sort),
            None => self.sorts.remove(&part),
        };
    }

    pub(super) fn reverse_sort(&mut self, part: Pane) {
        if let Some(sort) = self.sorts.get_mut(&part) {
            sort.is_down = !sort.is_down;
        }
    }

    /// Switches to a view, closing any open pages.
    pub(super) fn show_view(&mut self, view: View) {
        self.close_intervals();
        self.close_listings();
        self.view = view;
        self.marks.rows.clear();
        self.opened.clear();
        self.mode = Mode::Browse;
    }

    /// Shows the agents of a team.
    pub(super) fn show_team(&mut self, team: &str) {
        self.show_view(View::Agents);
        self.filters.insert(View::Agents, format!("team:{}", team.replace(' ', "_")));
    }

    /// Focuses the next or previous pane on the dashboard; elsewhere, switches views.
    fn turn_to(&mut self, by: isize) {
        if self.view != View::Now || !self.opened.is_empty() {
            let all = View::ALL.len();
            let step = if by > 0 { 1 } else { all - 1 };
            let next = (1..all).map(|count| self.view.cycle(count * step)).find(|view| self.permits_view(*view));
            return self.show_view(next.unwrap_or(View::Now));
        }
        let parts = &self.drawn.parts;
        let place = parts.iter().position(|part| *part == self.focus());
        let step = if by > 0 { 1 } else { parts.len().max(1) - 1 };
        let next = (place.unwrap_or(0) + step) % parts.len().max(1);
        self.part = parts.get(next).copied().unwrap_or(Pane::Queues);
    }

    fn open(&mut self, now: Instant) {
        if let Some(target) = self.intended_target(now) {
            self.open_page(target);
        }
    }

    /// Opens a target's detail page, or the list that it represents.
    pub(super) fn open_page(&mut self, target: Target) {
        let is_open = self.opened.last().is_some_and(|page| page.target == target);
        if is_open || self.opened.len() >= limits::PAGES_MAX {
            return;
        }
        match target.kind {
            TargetKind::Past => return self.open_past_row(&target.id),
            TargetKind::List => {
                let view = View::ALL.into_iter().find(|view| view.title() == target.id);
                if let Some(list) =
                    catalogue::list(&target.id).filter(|_| view.is_none() || self.view == View::Resources)
                {
                    // Opening a list has no effects; its subscription fetches it.
                    self.invoke(Invocation::new(list));
                    return;
                }
                return self.show_view(view.unwrap_or(View::Now));
            }
            TargetKind::Cases => {
                self.show_view(View::Cases);
                self.filters.insert(View::Cases, target.id);
                return;
            }
            TargetKind::Trial => {
                self.model.trial = DryRunProgress::for_campaign(&target.id);
                self.refetch(Topic::Trial);
            }
            _ => {}
        }
        self.opened.push(DetailPage { target, selection: Selection::default() });
        self.ask_anew();
    }

    /// Refetches the open page's data, since its events were ignored while it was closed.
    fn ask_anew(&mut self) {
        for topic in Topic::OF_ONE {
            self.refetch(topic);
        }
    }

    /// Fetches a topic immediately, and clears its last rejection.
    pub(super) fn refetch(&mut self, topic: Topic) {
        self.model.books.force_refresh(topic);
        self.refusals.remove(&topic);
    }

    fn back(&mut self, now: Instant) {
        if self.opened.pop().is_some() {
            return self.ask_anew();
        }
        if self.close_intervals() {
            return;
        }
        if !self.marks.rows.is_empty() {
            return self.marks.rows.clear();
        }
        if self.view == View::Now {
            // Revert to showing the callers of the worst queue.
            self.selections.remove(&Pane::Queues);
        } else if !self.filter().is_empty()
            && let Some(index) = self.selected_index(self.focus(), &self.grid(self.focus(), now))
        {
            // The cursor stays on the row that the filter found.
            self.select(self.focus(), index, now);
        }
        let filter = self.filters.remove(&self.view).unwrap_or_default();
        if filter.is_empty()
            && let Some(listing) = self.model.resources.stack.pop()
        {
            self.restore_position(listing.origin);
        } else if filter.is_empty() || self.view == View::Anyone {
            self.show_view(View::Now);
        }
    }

    pub(super) fn move_selection(&mut self, step: CursorMove, now: Instant) {
        let page = self.drawn.page;
        if let Some((lines, _)) = self.detail_lines(now) {
            if let Some(open) = self.opened.last_mut() {
                open.selection.step(step, &lines, page);
            }
            return;
        }
        let part = self.focus();
        let grid = self.grid(part, now);
        let selection = self.selections.entry(part).or_default();
        selection.step(step, &grid.rows, page);
    }

    /// Selects a list row or a detail line. Returns true if it was already selected.
    pub(super) fn select(&mut self, part: Pane, place: usize, now: Instant) -> bool {
        self.haste.clear_target();
        if let Some((lines, before)) = self.detail_lines(now) {
            if let Some(open) = self.opened.last_mut() {
                open.selection.select(place, &lines);
            }
            return before == place;
        }
        let was_there = self.focus() == part;
        if self.view == View::Now {
            self.part = part;
        }
        let grid = self.grid(part, now);
        let before = self.selected_index(part, &grid);
        let selection = self.selections.entry(part).or_default();
        selection.select(place, &grid.rows);
        was_there && before == Some(place)
    }
}
