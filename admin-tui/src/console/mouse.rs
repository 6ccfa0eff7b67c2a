//! Mouse input: rows, headings and key hints are clickable, and the wheel scrolls the list under the pointer.

use std::time::Instant;

use crossterm::event::{KeyCode, MouseButton, MouseEvent, MouseEventKind};
use ratatui::layout::{Position, Rect};

use super::app::{App, Effect, Mode};
use super::grid::CursorMove;
use super::keys::ConsoleKeyAction;
use super::view::{Pane, View};

/// Rows scrolled per wheel notch.
const WHEEL_ROWS: usize = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClickAction {
    /// Acts like this key press.
    Key(KeyCode),
    /// Selects a row, and opens it if it was selected.
    Row(Pane, usize),
    /// Sorts by a column, or reverses the sort order.
    Head(Pane, usize),
    Show(View),
    /// Picks an option in the open prompt.
    Answer(usize),
}

#[derive(Clone, Copy, Debug)]
pub struct HitArea {
    pub area: Rect,
    pub hit: ClickAction,
}

impl App {
    pub(super) fn handle_mouse(&mut self, mouse: MouseEvent, now: Instant) -> Vec<Effect> {
        let place = Position::new(mouse.column, mouse.row);
        // The area drawn last is on top.
        let mut spots = self.drawn.spots.iter().rev();
        let spot = spots.find(|spot| spot.area.contains(place));
        let hit = spot.map(|spot| spot.hit);
        match mouse.kind {
            MouseEventKind::Down(MouseButton::Left) => {
                self.notice = None;
                hit.map_or_else(Vec::new, |hit| self.click(hit, now))
            }
            MouseEventKind::ScrollDown => self.wheel(hit, CursorMove::Down, now),
            MouseEventKind::ScrollUp => self.wheel(hit, CursorMove::Up, now),
            _ => Vec::new(),
        }
    }

    fn click(&mut self, hit: ClickAction, now: Instant) -> Vec<Effect> {
        match (hit, &mut self.mode) {
            (ClickAction::Key(code), _) => return self.handle_key(code, now),
            (ClickAction::Answer(place), Mode::Ask(question)) => {
                let reply = question.choose(place);
                return self.on_reply(reply, now);
            }
            (ClickAction::Answer(index), Mode::Form(form)) => form.focus = index,
            (ClickAction::Answer(index), Mode::Page(super::page::Page::History(page))) => page.selected = index,
            // Modal dialogs block clicks on the view behind them.
            (
                _,
                Mode::Ask(_)
                | Mode::Bulk(_)
                | Mode::Confirm(_)
                | Mode::Help
                | Mode::Link(_)
                | Mode::Form(_)
                | Mode::Page(_)
                | Mode::Credentials(_),
            )
            | (ClickAction::Answer(_), _) => {}
            (ClickAction::Show(view), _) => self.show_view(view),
            (ClickAction::Row(part, place), _) => {
                self.mode = Mode::Browse;
                if self.select(part, place, now) {
                    return self.dispatch(ConsoleKeyAction::Open, now);
                }
            }
            (ClickAction::Head(part, column), _) => match self.sort(part) {
                Some(sort) if sort.column == column => {
                    self.reverse_sort(part);
                }
                _ => self.sort_by(part, Some(column), now),
            },
        }
        Vec::new()
    }

    fn wheel(&mut self, hit: Option<ClickAction>, step: CursorMove, now: Instant) -> Vec<Effect> {
        let code = if step == CursorMove::Down { KeyCode::Down } else { KeyCode::Up };
        if let (Some(ClickAction::Row(part, _) | ClickAction::Head(part, _)), Mode::Browse) = (hit, &self.mode)
            && self.view == View::Now
        {
            self.part = part;
        }
        (0..WHEEL_ROWS).flat_map(|_| self.handle_key(code, now)).collect()
    }
}
