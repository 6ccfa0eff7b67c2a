//! The formula of the service level: companies divide by different callers, and a manager should find the
//! figure that was reported so far.

use super::misused;
use crate::error::Failure;

/// The callers by whose number those answered in time are divided.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum ServiceLevel {
    /// Offered calls, excluding short abandons
    #[default]
    Patient,
    /// All offered calls
    Offered,
    /// Answered calls only
    Answered,
}

impl ServiceLevel {
    const ALL: [Self; 3] = [Self::Patient, Self::Offered, Self::Answered];

    /// The word for it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Patient => "patient",
            Self::Offered => "offered",
            Self::Answered => "answered",
        }
    }

    /// The one with this word.
    pub fn parse(word: &str) -> Result<Self, Failure> {
        let known = Self::ALL.into_iter().find(|one| one.as_str() == word);
        known.ok_or_else(|| {
            let what = format!("unknown service level formula \"{word}\"");
            misused(what, "use patient, offered or answered")
        })
    }

    /// Its name in the site file, and what it means.
    pub(super) fn formula(self) -> (&'static str, &'static str) {
        match self {
            Self::Patient => (
                "SL-C",
                "answered within target / (offered - short abandons)",
            ),
            Self::Offered => ("SL-D", "answered within target / offered"),
            Self::Answered => ("SL-A", "answered within target / answered"),
        }
    }
}
