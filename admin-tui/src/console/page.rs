//! Modal full-screen pages: the configuration history, and file imports.

pub mod history;
pub mod import;

use crossterm::event::KeyCode;

use self::history::{HistoryPage, HistoryPhase};
use self::import::ImportPage;
use super::i18n::english;

/// A key's name and code, and its English label.
pub type PageKey = ((&'static str, KeyCode), &'static str);

pub const ENTER: (&str, KeyCode) = ("Enter", KeyCode::Enter);
pub const ESC: (&str, KeyCode) = ("Esc", KeyCode::Esc);
const YES: (&str, KeyCode) = ("y", KeyCode::Char('y'));
pub const BACK: PageKey = (ESC, english("back"));
pub const CANCEL: PageKey = (ESC, english("cancel"));
pub const CONFIRM_KEYS: [PageKey; 2] = [(YES, english("yes")), (("n", KeyCode::Char('n')), english("no"))];

#[derive(Clone, Debug, PartialEq)]
pub enum Page {
    /// The configuration history.
    History(Box<HistoryPage>),
    /// An import's preview, progress or result.
    Import(Box<ImportPage>),
}

impl Page {
    /// True while a job runs whose result the page must show.
    pub fn is_busy(&self) -> bool {
        match self {
            Self::History(page) => page.phase == HistoryPhase::RollingBack,
            Self::Import(page) => page.outcome.is_none(),
        }
    }

    /// The keys for the key bar.
    pub fn keys(&self, is_read_only: bool) -> Vec<PageKey> {
        match self {
            Self::History(page) => page.keys(is_read_only),
            Self::Import(page) => page.keys(),
        }
    }
}
