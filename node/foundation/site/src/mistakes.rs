//! The mistakes of a site file. Reading goes on after a mistake, so that all are told at once.

use strowger_platform::fault::{OperatorError, code};

use crate::limits;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SiteErrors {
    pub first: Box<OperatorError>,
    /// The others, in the order in which they were found.
    pub others: Vec<OperatorError>,
}

impl From<OperatorError> for SiteErrors {
    fn from(first: OperatorError) -> Self {
        Self { first: Box::new(first), others: Vec::new() }
    }
}

impl SiteErrors {
    /// All of them by file and line.
    pub fn into_sorted(self) -> Vec<OperatorError> {
        let mut all = vec![*self.first];
        all.extend(self.others);
        let line = |fault: &OperatorError| {
            let (file, line) = fault.place.as_deref()?.rsplit_once(':')?;
            Some((file.to_owned(), line.parse::<usize>().ok()?))
        };
        all.sort_by_cached_key(line);
        all
    }
}

#[derive(Debug, Default)]
pub(super) struct ErrorCollector {
    faults: Vec<OperatorError>,
    /// Beginnings of messages about names that may be unknown only because their section could not
    /// be read.
    following: Vec<String>,
}

impl ErrorCollector {
    pub(super) fn is_empty(&self) -> bool {
        self.faults.is_empty()
    }

    /// Notes a mistake, unless it is known or may follow from an earlier one.
    pub(super) fn add(&mut self, fault: OperatorError) {
        let is_full = self.faults.len() >= limits::SITE_MISTAKES_MAX;
        if !self.follows(&fault) && !is_full && !self.faults.contains(&fault) {
            self.faults.push(fault);
        }
    }

    /// Notes the mistake of a section of this kind, if there is one. If the section has no name,
    /// any name of this kind may be unknown because of it.
    pub(super) fn add_section_result(
        &mut self,
        kind: &'static str,
        name: Option<&str>,
        read: Result<(), OperatorError>,
    ) {
        if let Err(fault) = read {
            self.add(fault);
            self.following.push(match name {
                Some(name) => format!("unknown {kind} `{name}`"),
                None => format!("unknown {kind} `"),
            });
        }
    }

    pub(super) fn has_errors_in(&self, kinds: &[&str]) -> bool {
        let mut following = self.following.iter();
        following.any(|beginning| {
            let mut kinds = kinds.iter();
            kinds.any(|kind| beginning.starts_with(&format!("unknown {kind} `")))
        })
    }

    /// Whether a name is unknown only because its own section has a mistake.
    fn follows(&self, fault: &OperatorError) -> bool {
        let mut following = self.following.iter();
        fault.code == code::SITE_REFERENCE && following.any(|beginning| fault.what.starts_with(beginning))
    }

    /// All mistakes, if there are any. Sections may refer to some that are read after them.
    pub(super) fn finish(mut self) -> Option<SiteErrors> {
        let all = std::mem::take(&mut self.faults);
        let (follow, own): (Vec<_>, Vec<_>) = all.into_iter().partition(|fault| self.follows(fault));
        let mut faults = if own.is_empty() { follow } else { own }.into_iter();
        Some(SiteErrors { first: Box::new(faults.next()?), others: faults.collect() })
    }
}
