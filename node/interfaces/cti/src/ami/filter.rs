//! The events that a session has selected, by class (`Events`) and by pattern (`Filter`).

use std::sync::Arc;

use regex::bytes::{Regex, RegexBuilder};

use super::message::parse_bool;

/// Maximum filters per session, since each is matched against every event.
const FILTERS_MAX: usize = 32;
/// Size limit for a compiled pattern, and separately for its DFA cache.
const PATTERN_BYTES: usize = 128 * 1_024;

/// The classes that we send, by their bit in Asterisk's numeric mask.
#[derive(Clone, Copy)]
pub(super) enum Class {
    System = 1,
    Call = 1 << 1,
    Agent = 1 << 5,
    User = 1 << 6,
    Dtmf = 1 << 8,
    Reporting = 1 << 9,
    Dialplan = 1 << 11,
    Security = 1 << 18,
}

impl Class {
    const ALL: [Self; 8] = [
        Self::System,
        Self::Call,
        Self::Agent,
        Self::User,
        Self::Dtmf,
        Self::Reporting,
        Self::Dialplan,
        Self::Security,
    ];

    pub(super) fn privilege(self) -> &'static str {
        match self {
            Self::System => "system,all",
            Self::Call => "call,all",
            Self::Agent => "agent,all",
            Self::Dialplan => "dialplan,all",
            Self::User => "user,all",
            Self::Dtmf => "dtmf,all",
            Self::Reporting => "reporting,all",
            Self::Security => "security,all",
        }
    }
}

/// A session's event filters. By default, all events pass.
#[derive(Default)]
pub struct Filters {
    muted: u32,
    include: Vec<Regex>,
    exclude: Vec<Regex>,
    /// The patterns as received, one per line.
    source: Arc<str>,
}

/// Cache key for a session's filters: the muted classes and the patterns. Sessions with equal keys receive the same
/// events.
pub(super) type Selection = (u32, Arc<str>);

impl Filters {
    /// Adds a pattern that is matched against the full event text; a leading `!` excludes.
    ///
    /// # Errors
    /// Fails if the pattern is invalid or too complex, or the filter limit is reached.
    pub fn add(&mut self, filter: &str) -> Result<(), String> {
        if self.include.len() + self.exclude.len() >= FILTERS_MAX {
            return Err(format!("Too many filters: the maximum is {FILTERS_MAX}"));
        }
        let (list, pattern) = match filter.strip_prefix('!') {
            Some(pattern) => (&mut self.exclude, pattern),
            None => (&mut self.include, filter),
        };
        let regex = RegexBuilder::new(pattern)
            .unicode(false)
            .dot_matches_new_line(true)
            .size_limit(PATTERN_BYTES)
            .dfa_size_limit(PATTERN_BYTES)
            .build();
        list.push(regex.map_err(|error| format!("Filter did not compile: {error}"))?);
        self.source = format!("{}{filter}\n", self.source).into();
        Ok(())
    }

    /// Sets the enabled event classes from a boolean, a bit mask or a list of names. Returns whether any class is
    /// enabled.
    pub(super) fn set_mask(&mut self, mask: &str) -> bool {
        let is_listed = |class: &Class| {
            mask.split(',')
                .any(|name| class.privilege().split(',').any(|privilege| privilege.eq_ignore_ascii_case(name.trim())))
        };
        let bits: u32 = match (mask.parse::<u32>(), parse_bool(mask)) {
            (Ok(bits), _) => bits,
            (Err(_), Some(true)) => u32::MAX,
            (Err(_), _) => Class::ALL.into_iter().filter(is_listed).map(|class| class as u32).sum(),
        };
        self.muted = !bits;
        bits != 0
    }

    pub(super) fn selection(&self) -> Selection {
        (self.muted, Arc::clone(&self.source))
    }

    pub(super) fn passes_all(&self) -> bool {
        self.muted == 0 && self.include.is_empty() && self.exclude.is_empty()
    }

    pub(super) fn passes(&self, class: Class, event: &str) -> bool {
        let matches = |regex: &Regex| regex.is_match(event.as_bytes());
        self.muted & (class as u32) == 0
            && (self.include.is_empty() || self.include.iter().any(matches))
            && !self.exclude.iter().any(matches)
    }
}
