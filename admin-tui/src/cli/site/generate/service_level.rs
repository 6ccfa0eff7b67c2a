//! Service level formulas. Companies use different denominators, and the result should match their existing reports.

use strowger_types::named_enum;

use crate::error::Failure;

named_enum! {
    /// The denominator for calls answered within target.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
    pub enum ServiceLevel {
        /// Offered calls, excluding short abandons
        #[default]
        Patient = "patient",
        /// All offered calls
        Offered = "offered",
        /// Answered calls only
        Answered = "answered",
    }
}

impl ServiceLevel {
    pub fn parse(name: &str) -> Result<Self, Failure> {
        let level = Self::from_name(name);
        level.ok_or_else(|| {
            let what = format!("unknown service level formula \"{name}\"");
            Failure::usage(what, "use patient, offered or answered")
        })
    }

    /// The formula's site file name and its description.
    pub(super) fn formula(self) -> (&'static str, &'static str) {
        match self {
            Self::Patient => ("SL-C", "answered within target / (offered - short abandons)"),
            Self::Offered => ("SL-D", "answered within target / offered"),
            Self::Answered => ("SL-A", "answered within target / answered"),
        }
    }
}
