//! Saves and restores the navigation position. All generic lists share one view, so each list records where it was
//! opened from, for going back.

use super::{App, DetailPage};
use crate::console::grid::{Selection, Sort};
use crate::console::model::Topic;
use crate::console::target::TargetKind;
use crate::console::view::{Pane, View};

const PANE: Pane = Pane::List(View::Resources);

/// A view with its open pages, and the filter, order and selection of the generic list.
#[derive(Debug)]
pub struct Position {
    view: View,
    page_stack: Vec<DetailPage>,
    filter: Option<String>,
    sort: Option<Sort>,
    selection: Option<Selection>,
}

impl App {
    /// Saves the position, and resets it for another generic list.
    pub(in crate::console) fn take_position(&mut self) -> Position {
        // Only the latest document is kept.
        self.page_stack.retain(|page| page.target.kind != TargetKind::Document);
        self.grids.clear();
        Position {
            view: self.view,
            page_stack: std::mem::take(&mut self.page_stack),
            filter: self.filters.remove(&View::Resources),
            sort: self.sorts.remove(&PANE),
            selection: self.selections.remove(&PANE),
        }
    }

    pub(super) fn restore_position(&mut self, position: Position) {
        self.take_position();
        (self.view, self.page_stack) = (position.view, position.page_stack);
        self.filters.extend(position.filter.map(|filter| (View::Resources, filter)));
        self.sorts.extend(position.sort.map(|sort| (PANE, sort)));
        self.selections.extend(position.selection.map(|selection| (PANE, selection)));
        self.refetch(Topic::Resource);
        self.refetch_details();
    }

    pub(super) fn close_listings(&mut self) {
        if !std::mem::take(&mut self.model.resources.stack).is_empty() {
            self.take_position();
        }
    }
}
