//! Keys for navigating through time.

use std::time::Instant;

use jiff::Timestamp;
use jiff::civil::Date;

use super::{HistoricalData, HistoricalModel, add_days, ladder, replay};
use crate::console::app::{App, Mode};
use crate::console::keys::ConsoleKeyAction;
use crate::console::model::Topic;
use crate::console::prompt::{InputPrompt, PromptPurpose};
use crate::console::target::{Target, TargetKind};
use crate::console::view::{Pane, View};
use crate::text;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HistoricalKey {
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
    pub fn applies_to_view(&self, action: ConsoleKeyAction) -> bool {
        let ConsoleKeyAction::Historical(key) = action else {
            return self.tour.is_some() || !matches!(action, ConsoleKeyAction::Tour(_));
        };
        let is_listed = self.page_stack.is_empty() && self.view.topic() == Topic::Historical;
        match key {
            HistoricalKey::Replay | HistoricalKey::Ladder => true,
            HistoricalKey::Step(_) => is_listed,
            HistoricalKey::GoTo => is_listed && self.view != View::FullText,
            HistoricalKey::Seconds(_) => is_listed && self.view == View::Replay,
        }
    }

    pub fn handle_historical_key(&mut self, key: HistoricalKey, now: Instant) {
        if !self.applies_to_view(ConsoleKeyAction::Historical(key)) {
            return;
        }
        let (view, target) = (self.view, self.intended_target(now));
        match (key, view) {
            (HistoricalKey::Replay, _) => match target {
                Some(Target { kind: TargetKind::Abandoned, id }) => {
                    let caller = self.model.abandoned.iter().find(|caller| caller.id == id);
                    let last = caller.and_then(|caller| caller.last_call.clone());
                    self.open_replay(None, Some(last.map_or(id, String::from)));
                }
                Some(Target { kind: TargetKind::Cdr, id }) => self.open_replay(None, Some(id)),
                _ => self.prompt_for_time(View::Replay),
            },
            (HistoricalKey::GoTo, _) => self.prompt_for_time(view),
            (HistoricalKey::Ladder, _) => {
                if let Some(call) = target {
                    self.model.scheduler.force_refresh(Topic::HistoricalDetail);
                    self.open_page(Target::new(TargetKind::Ladder, &call.id));
                }
            }
            (HistoricalKey::Seconds(seconds), _) => self.step_replay(seconds, now),
            (HistoricalKey::Step(minutes), View::Replay) => self.step_replay(60 * minutes, now),
            (HistoricalKey::Step(pages), View::FullText) => self.model.historical.turn_page(pages < 0),
            (HistoricalKey::Step(days), _) => {
                if let Some(day) = self.model.historical.day(view).and_then(|day| add_days(day, days)) {
                    self.model.historical.set_day(view, day);
                }
            }
        }
    }

    fn prompt_for_time(&mut self, view: View) {
        let translations = self.translations();
        let prompt = match view {
            View::Replay => translations.translate("replay which time? 14:30, yesterday 9:05:30, 10m"),
            _ => translations.translate("which day? today, yesterday, 2026-11-22"),
        };
        self.mode = Mode::Prompt(InputPrompt::free_text(prompt.to_owned(), PromptPurpose::Time(view)));
    }

    /// Goes to the time or day that was typed for a view.
    pub fn go_to_time(&mut self, view: View, typed: &str) {
        let typed = typed.trim();
        if view == View::Replay {
            return self.open_replay((!typed.is_empty()).then(|| typed.to_owned()), None);
        }
        let relative = |days| add_days(self.model.historical.today?, days);
        let day = match typed {
            "" | "today" | "今天" => relative(0),
            "yesterday" | "昨天" => relative(-1),
            "tomorrow" | "明天" => relative(1),
            date => date.parse().ok(),
        };
        if let Some(day) = day {
            return self.model.historical.set_day(view, day);
        }
        let text = self
            .translations()
            .format("invalid day {day}: use a date such as 2026-11-22", &[("day", &*text::sanitise(typed))]);
        self.show_error(text);
    }

    fn open_replay(&mut self, instant: Option<String>, call: Option<String>) {
        let historical = &mut self.model.historical;
        (historical.instant, historical.call, historical.list) = (instant, call, None);
        self.model.scheduler.force_refresh(Topic::Historical);
        self.selections.remove(&Pane::List(View::Replay));
        self.filters.remove(&View::Replay);
        self.show_view(View::Replay);
    }

    fn step_replay(&mut self, seconds: i64, now: Instant) {
        let from = self.model.historical.instant.as_deref().and_then(text::parse_timestamp_ms);
        let to = from.zip(self.model.clock_ms(now)).map(|(from, latest)| (from + 1_000 * seconds).min(latest));
        if let Some(to) = to.and_then(|ms| Timestamp::from_millisecond(ms).ok()) {
            self.model.historical.instant = Some(format!("{to:.3}"));
        }
    }

    /// Drills down into a row. A queue, agent or pool opens its intervals; an interval opens its replay; an agent in a
    /// replay opens their call.
    pub fn open_historical_row(&mut self, id: &str) {
        match (self.view, self.model.historical.shows_intervals) {
            (View::Replay, _) => {
                if let Some(target) = replay::agent_target(&self.model.historical, id) {
                    self.open_page(target);
                }
            }
            (view, true) if self.model.historical.day(view) > self.model.historical.today => {}
            (_, true) => self.open_replay(Some(id.to_owned()), None),
            (view, false) => {
                (self.model.historical.subject, self.model.historical.shows_intervals) = (Some(id.to_owned()), true);
                self.model.historical.subject_selection = self.selections.remove(&Pane::List(view));
            }
        }
    }

    /// Returns from a subject's intervals to all subjects. False if they were not shown.
    pub fn close_intervals(&mut self) -> bool {
        let was_open = std::mem::take(&mut self.model.historical.shows_intervals);
        if was_open {
            let selection = self.model.historical.subject_selection.take().unwrap_or_default();
            self.selections.insert(Pane::List(self.view), selection);
        }
        was_open
    }

    /// Syncs the request parameters with the date, selected row and search text.
    pub fn sync_historical(&mut self, now: Instant) {
        if self.view.topic() != Topic::Historical || !self.page_stack.is_empty() {
            return;
        }
        let clock = self.model.clock_ms(now).and_then(|ms| Timestamp::from_millisecond(ms).ok());
        self.model.historical.today = clock.map(|clock| clock.to_zoned_datetime(self.model.zone()).date());
        if self.view == View::FullText {
            let terms = self.filter().trim().to_owned();
            if self.mode != Mode::Filter && terms != self.model.historical.terms {
                (self.model.historical.terms, self.model.historical.cursors) = (terms, Vec::new());
                self.grids.clear();
            }
        } else if self.view != View::Replay && !self.model.historical.shows_intervals {
            self.model.historical.subject = self.selected(now).map(|target| target.id);
        }
    }

    /// The request for [`Topic::HistoricalDetail`].
    pub fn historical_detail_path(&self) -> Option<String> {
        match self.page_stack.last() {
            Some(page) => Some(ladder::path(&page.target.id)),
            None => self.model.historical.chart_path(self.view),
        }
    }
}

impl HistoricalModel {
    fn set_day(&mut self, view: View, day: Date) {
        match view {
            View::Staffing => self.staffing_day = Some(day),
            _ => self.statistics_day = Some(self.today.map_or(day, |today| day.min(today))),
        }
    }

    fn turn_page(&mut self, is_older: bool) {
        if !is_older {
            self.cursors.pop();
        } else if let Some(HistoricalData::Search(page)) = self.list_data(View::FullText) {
            let cursor = page.cursor.clone();
            self.cursors.extend(cursor);
        }
    }
}
