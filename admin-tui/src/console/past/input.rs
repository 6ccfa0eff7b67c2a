//! Keys for navigating through time.

use std::time::Instant;

use jiff::Timestamp;
use jiff::civil::Date;

use super::{PastData, PastModel, add_days, ladder, replay};
use crate::console::app::{App, Mode};
use crate::console::ask::{InputPrompt, PromptPurpose};
use crate::console::keys::ConsoleKeyAction;
use crate::console::model::Topic;
use crate::console::target::{Target, TargetKind};
use crate::console::view::{Pane, View};
use crate::text;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PastKey {
    /// Replays the selected call, or asks for a time.
    Replay,
    /// Moves by days, by minutes of a replay, or by pages of a search.
    Step(i64),
    /// Moves a replay by seconds.
    Seconds(i64),
    /// Asks for a day or time.
    GoTo,
    /// Opens the selected call's SIP ladder.
    Ladder,
}

impl App {
    /// False for a key that has no effect in this view.
    pub fn fits_view(&self, act: ConsoleKeyAction) -> bool {
        let ConsoleKeyAction::Past(key) = act else {
            return true;
        };
        let is_listed = self.opened.is_empty() && self.view.topic() == Topic::Past;
        match key {
            PastKey::Replay | PastKey::Ladder => true,
            PastKey::Step(_) => is_listed,
            PastKey::GoTo => is_listed && self.view != View::FullText,
            PastKey::Seconds(_) => is_listed && self.view == View::Replay,
        }
    }

    pub fn past_key(&mut self, key: PastKey, now: Instant) {
        if !self.fits_view(ConsoleKeyAction::Past(key)) {
            return;
        }
        let (view, target) = (self.view, self.intended_target(now));
        match (key, view) {
            (PastKey::Replay, _) => match target {
                Some(Target { kind: TargetKind::Unreached, id }) => {
                    let caller = self.model.unreached.iter().find(|one| one.id == id);
                    let last = caller.and_then(|caller| caller.last_call.clone());
                    self.open_replay(None, Some(last.map_or(id, String::from)));
                }
                Some(Target { kind: TargetKind::Talk, id }) => self.open_replay(None, Some(id)),
                _ => self.ask_time(View::Replay),
            },
            (PastKey::GoTo, _) => self.ask_time(view),
            (PastKey::Ladder, _) => {
                if let Some(call) = target {
                    self.model.books.force_refresh(Topic::PastDetail);
                    self.open_page(Target::new(TargetKind::Ladder, &call.id));
                }
            }
            (PastKey::Seconds(seconds), _) => self.step_replay(seconds, now),
            (PastKey::Step(minutes), View::Replay) => self.step_replay(60 * minutes, now),
            (PastKey::Step(pages), View::FullText) => self.model.past.turn_page(pages < 0),
            (PastKey::Step(days), _) => {
                if let Some(day) = self.model.past.day(view).and_then(|day| add_days(day, days)) {
                    self.model.past.set_day(view, day);
                }
            }
        }
    }

    fn ask_time(&mut self, view: View) {
        let words = self.translations();
        let question = match view {
            View::Replay => words.translate("replay which time? 14:30, yesterday 9:05:30, 10m"),
            _ => words.translate("which day? today, yesterday, 2026-11-22"),
        };
        self.mode = Mode::Ask(InputPrompt::free_text(question.to_owned(), PromptPurpose::Time(view)));
    }

    /// Goes to the time or day that was typed for a view.
    pub fn go_to_time(&mut self, view: View, typed: &str) {
        let typed = typed.trim();
        if view == View::Replay {
            return self.open_replay((!typed.is_empty()).then(|| typed.to_owned()), None);
        }
        let relative = |days| add_days(self.model.past.today?, days);
        let day = match typed {
            "" | "today" | "今天" => relative(0),
            "yesterday" | "昨天" => relative(-1),
            "tomorrow" | "明天" => relative(1),
            date => date.parse().ok(),
        };
        if let Some(day) = day {
            return self.model.past.set_day(view, day);
        }
        let text = self
            .translations()
            .format("invalid day {day}: use a date such as 2026-11-22", &[("day", &*text::sanitise(typed))]);
        self.show_error(text);
    }

    fn open_replay(&mut self, instant: Option<String>, call: Option<String>) {
        let past = &mut self.model.past;
        (past.instant, past.call, past.list) = (instant, call, None);
        self.model.books.force_refresh(Topic::Past);
        self.selections.remove(&Pane::List(View::Replay));
        self.filters.remove(&View::Replay);
        self.show_view(View::Replay);
    }

    fn step_replay(&mut self, seconds: i64, now: Instant) {
        let from = self.model.past.instant.as_deref().and_then(text::instant_ms);
        let to = from.zip(self.model.clock_ms(now)).map(|(from, latest)| (from + 1_000 * seconds).min(latest));
        if let Some(to) = to.and_then(|ms| Timestamp::from_millisecond(ms).ok()) {
            self.model.past.instant = Some(format!("{to:.3}"));
        }
    }

    /// Opens a row: a subject's intervals, an interval's replay, or a replayed agent's call.
    pub fn open_past_row(&mut self, id: &str) {
        match (self.view, self.model.past.shows_intervals) {
            (View::Replay, _) => {
                if let Some(target) = replay::agent_target(&self.model.past, id) {
                    self.open_page(target);
                }
            }
            (view, true) if self.model.past.day(view) > self.model.past.today => {}
            (_, true) => self.open_replay(Some(id.to_owned()), None),
            (view, false) => {
                (self.model.past.subject, self.model.past.shows_intervals) = (Some(id.to_owned()), true);
                self.model.past.subject_selection = self.selections.remove(&Pane::List(view));
            }
        }
    }

    /// Returns from a subject's intervals to all subjects. False if they were not shown.
    pub fn close_intervals(&mut self) -> bool {
        let was_open = std::mem::take(&mut self.model.past.shows_intervals);
        if was_open {
            let selection = self.model.past.subject_selection.take().unwrap_or_default();
            self.selections.insert(Pane::List(self.view), selection);
        }
        was_open
    }

    /// Syncs the request parameters with the date, selected row and search text.
    pub fn sync_past(&mut self, now: Instant) {
        if self.view.topic() != Topic::Past || !self.opened.is_empty() {
            return;
        }
        let clock = self.model.clock_ms(now).and_then(|ms| Timestamp::from_millisecond(ms).ok());
        self.model.past.today = clock.map(|clock| clock.to_zoned(self.model.zone()).date());
        if self.view == View::FullText {
            let terms = self.filter().trim().to_owned();
            if self.mode != Mode::Filter && terms != self.model.past.terms {
                (self.model.past.terms, self.model.past.cursors) = (terms, Vec::new());
                self.grids.clear();
            }
        } else if self.view != View::Replay && !self.model.past.shows_intervals {
            self.model.past.subject = self.selected(now).map(|target| target.id);
        }
    }

    /// The request for [`Topic::HistoricalDetail`].
    pub fn past_detail_path(&self) -> Option<String> {
        match self.opened.last() {
            Some(page) => Some(ladder::path(&page.target.id)),
            None => self.model.past.chart_path(self.view),
        }
    }
}

impl PastModel {
    fn set_day(&mut self, view: View, day: Date) {
        match view {
            View::Staffing => self.staffing_day = Some(day),
            _ => self.statistics_day = Some(self.today.map_or(day, |today| day.min(today))),
        }
    }

    fn turn_page(&mut self, is_older: bool) {
        if !is_older {
            self.cursors.pop();
        } else if let Some(PastData::Search(page)) = self.listed(View::FullText) {
            let cursor = page.cursor.clone();
            self.cursors.extend(cursor);
        }
    }
}
