//! Pagination state of the open generic lists. Only the page that contains the selected row is polled.

use std::collections::{BTreeSet, VecDeque};

use serde_json::Value;

use super::catalogue::Entry;
use super::invocation::request_target;
use super::{Arguments, plain_text};
use crate::console::app::Position;
use crate::console::form::FieldKind;
use crate::console::scheduler::Freshness;

const PAGE_ROWS: usize = 100;
/// Rows requested from a list that has a limit but no cursor.
const UNPAGED_ROWS: usize = 1_000;
const PAGES_MAX: usize = 100;

/// The state of the generic views.
#[derive(Debug, Default)]
pub struct Resources {
    /// The open lists, each opened from the one before.
    pub stack: Vec<Listing>,
    /// The response or row that is being inspected.
    pub document: Value,
    /// Credentials to show once the current dialog closes.
    pub secrets: VecDeque<Vec<String>>,
}

impl Resources {
    /// Stores a page of the open list. True if anything has changed.
    pub fn store(&mut self, path: &str, response: &Value) -> bool {
        self.stack.last_mut().is_some_and(|listing| listing.store(path, response))
    }
}

/// An open list.
#[derive(Debug)]
pub struct Listing {
    pub entry: &'static Entry,
    /// Path and query parameters.
    pub arguments: Arguments,
    /// Where Esc returns to.
    pub origin: Position,
    pages: Vec<Page>,
    requested_page: usize,
}

#[derive(Debug, PartialEq)]
struct Page {
    rows: Vec<(String, Value)>,
    next: Option<String>,
    is_truncated: bool,
    is_stale: bool,
}

/// The names of a list's page size and cursor parameters.
fn paging(entry: &Entry) -> (Option<&'static str>, Option<&'static str>) {
    let first = |names: [&'static str; 2]| names.into_iter().find(|name| entry.input(name).is_some());
    (first(["last", "limit"]), first(["before", "after"]))
}

/// Whether this parameter is set by pagination rather than by the user.
pub fn is_paging(entry: &Entry, name: &str) -> bool {
    entry.table.is_some() && paging(entry).1.is_some() && ["last", "limit", "before", "after"].contains(&name)
}

impl Listing {
    pub fn new(entry: &'static Entry, arguments: Arguments, origin: Position) -> Self {
        Self { entry, arguments, origin, pages: Vec::new(), requested_page: 0 }
    }

    /// The loaded rows with their unique ids.
    pub fn rows(&self) -> impl Iterator<Item = &(String, Value)> {
        self.pages.iter().flat_map(|page| &page.rows)
    }

    pub fn row(&self, id: &str) -> Option<&Value> {
        self.rows().find(|(row_id, _)| row_id == id).map(|(_, row)| row)
    }

    /// True once the first page has arrived.
    pub fn is_loaded(&self) -> bool {
        !self.pages.is_empty()
    }

    /// True if the node may have further rows.
    pub fn has_more(&self) -> bool {
        self.pages.last().is_some_and(|page| page.next.is_some() || page.is_truncated)
    }

    /// True if no more rows will be loaded, although the node may have some.
    pub fn is_capped(&self) -> bool {
        self.pages.last().is_some_and(|page| page.is_truncated || page.next.is_some() && self.pages.len() >= PAGES_MAX)
    }

    /// Whether the list is fetched page by page, in which case the server's row order must be preserved.
    pub fn is_paged(&self) -> bool {
        paging(self.entry).1.is_some()
    }

    /// How often to refresh the list. Paginated lists are histories or large tables, which are expensive to poll.
    pub fn freshness(&self) -> Freshness {
        if self.pages.len() > 1 {
            Freshness::VerySlow
        } else if self.is_paged() {
            Freshness::OnEvent
        } else {
            Freshness::Slow
        }
    }

    /// Reloads all pages.
    pub fn invalidate(&mut self) {
        self.pages.iter_mut().for_each(|page| page.is_stale = true);
    }

    /// Chooses the page to request: a stale one, the next one if more rows are needed, or that of the selected row.
    pub fn follow(&mut self, selected: Option<&str>, needs_more: bool) {
        let pages = &self.pages;
        let can_grow = pages.len() < PAGES_MAX && pages.last().is_some_and(|page| page.next.is_some());
        let is_selected = |page: &Page| page.rows.iter().any(|(id, _)| Some(id.as_str()) == selected);
        let stale = pages.iter().position(|page| page.is_stale);
        let next = (needs_more && can_grow).then_some(pages.len());
        self.requested_page = stale.or(next).or_else(|| pages.iter().position(is_selected)).unwrap_or(0);
    }

    /// The path to request.
    pub fn path(&self) -> String {
        self.page_path(self.requested_page)
    }

    fn cursor(&self, index: usize) -> Option<&str> {
        self.pages.get(index.checked_sub(1)?)?.next.as_deref()
    }

    fn page_path(&self, index: usize) -> String {
        let (mut arguments, (size, cursor)) = (self.arguments.clone(), paging(self.entry));
        if let Some(name) = size {
            arguments.insert(name.to_owned(), self.page_size().into());
        }
        if let Some((name, value)) = cursor.zip(self.cursor(index)) {
            arguments.insert(name.to_owned(), value.into());
        }
        request_target(self.entry, &arguments)
    }

    fn page_size(&self) -> usize {
        let limit = self.arguments.get("limit").and_then(|limit| plain_text(limit).parse().ok());
        limit.unwrap_or(if self.is_paged() { PAGE_ROWS } else { UNPAGED_ROWS })
    }

    /// Stores a response, unless it belongs to another list.
    fn store(&mut self, path: &str, response: &Value) -> bool {
        let Some(index) = (0..=self.pages.len()).find(|index| self.page_path(*index) == path) else {
            return false;
        };
        let page = self.parse(index, response);
        match self.pages.get_mut(index) {
            Some(old) if *old == page => return false,
            Some(old) if old.next == page.next => *old = page,
            // The next-page cursor has changed, so drop the later pages, which would overlap or leave a gap.
            _ => {
                self.pages.truncate(index);
                self.pages.push(page);
            }
        }
        true
    }

    fn parse(&self, index: usize, response: &Value) -> Page {
        let (size, cursor) = paging(self.entry);
        let field = self.entry.table.as_ref().and_then(|table| table.rows_field.as_ref());
        let rows = field.map_or(response, |field| &response[field]);
        let rows = rows.as_array().map(Vec::as_slice).unwrap_or_default();
        let is_full = size.is_some() && rows.len() >= self.page_size();
        let next = cursor.and_then(|name| {
            if field.is_some() {
                return response.get("next").or(response.get("cursor"));
            }
            // Lists paginated by sequence number also cap the bytes per page, so a short page is not necessarily the
            // last; only an empty one is.
            let is_sequence = self.entry.input(name)?.kind == FieldKind::Integer;
            let last = rows.last().filter(|_| is_full || is_sequence)?;
            Some(last.get("cursor").unwrap_or(last))
        });
        let next = next.map(|next| if next.is_object() { self.row_cursor(next) } else { plain_text(next) });
        let next = next.filter(|next| !next.is_empty());
        // Some queries ignore the cursor, and repeat their only page.
        let is_repeated = next.is_some() && next.as_deref() == self.cursor(index);
        let mut seen = BTreeSet::new();
        let rows = rows.iter().filter(|_| !is_repeated).enumerate().map(|(position, row)| {
            let id = self.entry.row_id(row);
            let is_unique = seen.insert(id.clone());
            (if is_unique { id } else { format!("{id} #{position}") }, row.clone())
        });
        Page {
            rows: rows.collect(),
            next: next.filter(|_| !is_repeated),
            is_truncated: is_repeated || (is_full && cursor.is_none()),
            is_stale: false,
        }
    }

    /// Builds a cursor for a row that has none, by joining its key fields with dots. Fields after the first are omitted
    /// if they are also query parameters.
    fn row_cursor(&self, row: &Value) -> String {
        let parts = self.entry.key().iter().enumerate();
        let parts = parts.filter(|(index, field)| *index == 0 || self.entry.input(field).is_none());
        parts.map(|(_, field)| plain_text(&row[field])).collect::<Vec<_>>().join(".")
    }
}
