//! BLF keys for features: a parking slot, or a feature code followed by an extension.

use crate::ids::Extension;
use crate::site::Site;

/// A state of an extension that a BLF key shows and toggles.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BlfToggle {
    Dnd,
    /// An agent is signed in at the extension.
    SignedIn,
    /// The agent at the extension is in the Not Ready state.
    NotReady,
}

impl BlfToggle {
    pub const ALL: [Self; 3] = [Self::Dnd, Self::SignedIn, Self::NotReady];

    /// The feature codes that turn it on and off.
    pub fn codes(self, site: &Site) -> (&str, &str) {
        match self {
            Self::Dnd => (&site.codes.dnd_on, &site.codes.dnd_off),
            Self::SignedIn => ("*11", "*12"),
            Self::NotReady => ("*13", "*14"),
        }
    }

    /// The number that an extension's BLF key subscribes to and dials.
    pub fn number(self, site: &Site, extension: &str) -> String {
        format!("{}{extension}", self.codes(site).0)
    }

    /// Parses a BLF key's number. Site numbers and extensions take precedence.
    pub fn parse(site: &Site, number: &str) -> Option<(Self, Extension)> {
        let found = Self::ALL.into_iter().find_map(|toggle| {
            let extension = Extension::from(number.strip_prefix(toggle.codes(site).0)?);
            site.extensions.contains_key(&extension).then_some((toggle, extension))
        });
        found.filter(|_| !site.numbers.contains_key(number) && !site.extensions.contains_key(&Extension::from(number)))
    }
}
