//! Site file errors. Parsing continues after an error, so that all are reported at once.

use strowger_platform::operator_error::{OperatorError, code};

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
        let line = |error: &OperatorError| {
            let (file, line) = error.location.as_deref()?.rsplit_once(':')?;
            Some((file.to_owned(), line.parse::<usize>().ok()?))
        };
        all.sort_by_cached_key(line);
        all
    }
}

#[derive(Debug, Default)]
pub(super) struct ErrorCollector {
    errors: Vec<OperatorError>,
    /// Message prefixes of follow-on errors: references to names whose own section failed to parse.
    follow_on_prefixes: Vec<String>,
}

impl ErrorCollector {
    pub(super) fn is_empty(&self) -> bool {
        self.errors.is_empty()
    }

    /// Records an error, unless it is a duplicate or a follow-on error.
    pub(super) fn add(&mut self, error: OperatorError) {
        let is_full = self.errors.len() >= limits::SITE_ERRORS_MAX;
        if !self.is_follow_on(&error) && !is_full && !self.errors.contains(&error) {
            self.errors.push(error);
        }
    }

    /// Records the error of a section, if any. If the section has no name, every unknown name of this kind counts as a
    /// follow-on error.
    pub(super) fn add_section_result(
        &mut self,
        kind: &'static str,
        name: Option<&str>,
        result: Result<(), OperatorError>,
    ) {
        if let Err(error) = result {
            self.add(error);
            self.follow_on_prefixes.push(match name {
                Some(name) => format!("unknown {kind} `{name}`"),
                None => format!("unknown {kind} `"),
            });
        }
    }

    pub(super) fn has_errors_in(&self, kinds: &[&str]) -> bool {
        let mut prefixes = self.follow_on_prefixes.iter();
        prefixes.any(|prefix| {
            let mut kinds = kinds.iter();
            kinds.any(|kind| prefix.starts_with(&format!("unknown {kind} `")))
        })
    }

    /// Whether a name is unknown only because its own section has an error.
    fn is_follow_on(&self, error: &OperatorError) -> bool {
        let mut prefixes = self.follow_on_prefixes.iter();
        error.code == code::SITE_REFERENCE && prefixes.any(|prefix| error.what.starts_with(prefix))
    }

    /// Returns the errors, if any. Follow-on errors are filtered again, since a section may reference one that is read
    /// later.
    pub(super) fn finish(mut self) -> Option<SiteErrors> {
        let all = std::mem::take(&mut self.errors);
        let (follow_on, primary): (Vec<_>, Vec<_>) = all.into_iter().partition(|error| self.is_follow_on(error));
        let mut errors = if primary.is_empty() { follow_on } else { primary }.into_iter();
        Some(SiteErrors { first: Box::new(errors.next()?), others: errors.collect() })
    }
}
