//! Site file errors. Parsing continues after an error, so that all are reported at once.

use strowger_platform::fault::{OperatorError, code};

use crate::limits;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SiteErrors {
    pub first: Box<OperatorError>,
    /// The remaining errors, in discovery order.
    pub others: Vec<OperatorError>,
}

impl From<OperatorError> for SiteErrors {
    fn from(first: OperatorError) -> Self {
        Self { first: Box::new(first), others: Vec::new() }
    }
}

impl SiteErrors {
    /// All errors, sorted by file and line.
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
    /// Message prefixes of follow-on errors: references to names whose own section failed to parse.
    following: Vec<String>,
}

impl ErrorCollector {
    pub(super) fn is_empty(&self) -> bool {
        self.faults.is_empty()
    }

    /// Records an error, unless it is a duplicate or a follow-on error.
    pub(super) fn add(&mut self, fault: OperatorError) {
        let is_full = self.faults.len() >= limits::SITE_MISTAKES_MAX;
        if !self.follows(&fault) && !is_full && !self.faults.contains(&fault) {
            self.faults.push(fault);
        }
    }

    /// Records the error of a section, if any. If the section has no name, every unknown name of this kind counts as a
    /// follow-on error.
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

    /// Whether a name is unknown only because its own section has an error.
    fn follows(&self, fault: &OperatorError) -> bool {
        let mut following = self.following.iter();
        fault.code == code::SITE_REFERENCE && following.any(|beginning| fault.what.starts_with(beginning))
    }

    /// Returns the errors, if any. Follow-on errors are filtered again, since a section may reference one that is read
    /// later.
    pub(super) fn finish(mut self) -> Option<SiteErrors> {
        let all = std::mem::take(&mut self.faults);
        let (follow, own): (Vec<_>, Vec<_>) = all.into_iter().partition(|fault| self.follows(fault));
        let mut faults = if own.is_empty() { follow } else { own }.into_iter();
        Some(SiteErrors { first: Box::new(faults.next()?), others: faults.collect() })
    }
}
