//! The configuration history: versions, the diff of the selected one, and the preview of a rollback.

use crossterm::event::KeyCode;
use strowger_api::SiteVersion;

use super::{BACK, CANCEL, ENTER, PageKey, YES};
use crate::console::form::job::Job;
use crate::console::grid::{CursorMove, Tone};
use crate::console::i18n::{Translations, english};

/// What the page shows.
#[derive(Clone, Debug, Default, PartialEq)]
pub enum HistoryPhase {
    /// The versions, and the start of a diff.
    #[default]
    Versions,
    /// The whole diff.
    Diff,
    /// The selection is frozen while a rollback's diff loads.
    Previewing,
    /// A rollback's diff, awaiting confirmation.
    Confirm(Option<Vec<String>>),
    /// The rollback is in progress.
    RollingBack,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct HistoryPage {
    /// The loaded versions, newest first.
    pub versions: Vec<SiteVersion>,
    pub selected: usize,
    pub phase: HistoryPhase,
    /// True while older versions load.
    pub is_loading: bool,
}

impl HistoryPage {
    /// Appends older versions.
    pub fn extend(&mut self, page: Vec<SiteVersion>) {
        let oldest = self.versions.last().map_or(u64::MAX, |last| last.version);
        self.versions.extend(page.into_iter().filter(|version| version.version < oldest));
        self.is_loading = false;
    }

    /// Moves the selection; at the end, older versions are requested.
    pub fn step(&mut self, step: CursorMove, rows: usize) -> Option<Job> {
        let oldest = self.versions.last()?.version;
        self.selected = step.apply(self.selected, self.versions.len(), rows);
        let should_load = self.selected + 1 == self.versions.len() && oldest > 1 && !self.is_loading;
        self.is_loading |= should_load;
        should_load.then_some(Job::History(Some(oldest)))
    }

    /// The version to restore and the active version. If the active version is selected, its predecessor is restored.
    pub fn rollback(&self) -> Option<(u64, u64)> {
        Some((self.versions.get(self.selected.max(1))?.version, self.versions.first()?.version))
    }

    /// The diff that is shown.
    pub fn lines(&self, translations: &Translations) -> Vec<(String, Tone)> {
        let note = |text: &str| vec![(translations.translate(text).to_owned(), Tone::Dim)];
        let diff = match (&self.phase, self.versions.get(self.selected)) {
            (HistoryPhase::RollingBack, _) => return note(english("saving…")),
            (HistoryPhase::Previewing, _) | (_, None) => return note(english("loading…")),
            (HistoryPhase::Confirm(diff), _) => diff,
            (HistoryPhase::Versions | HistoryPhase::Diff, Some(version)) => &version.diff,
        };
        let tone = |line: &str| match line.chars().next() {
            Some('+') => Tone::Good,
            Some('-') => Tone::Bad,
            _ => Tone::Plain,
        };
        match diff.as_deref() {
            None => note(english("diff unavailable on this node")),
            Some([]) => note(english("no changes to settings that you may read")),
            Some(lines) => lines.iter().map(|line| (line.clone(), tone(line))).collect(),
        }
    }

    pub(super) fn keys(&self, is_read_only: bool) -> Vec<PageKey> {
        let mut keys = match self.phase {
            HistoryPhase::RollingBack => return Vec::new(),
            HistoryPhase::Previewing => return vec![CANCEL],
            HistoryPhase::Confirm(_) => {
                return vec![(YES, english("roll back")), CANCEL];
            }
            HistoryPhase::Versions => vec![(ENTER, english("full diff"))],
            HistoryPhase::Diff => Vec::new(),
        };
        if !is_read_only && self.rollback().is_some() {
            keys.push((("r", KeyCode::Char('r')), english("roll back")));
        }
        keys.push(BACK);
        keys
    }
}
