//! How much of people outside is shown to whom: their numbers, and the names kept with customers.

use serde::{Deserialize, Serialize};

use crate::security::access::Role;

/// How much of people outside somebody is shown. The later one shows less.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(rename = "Shows")]
pub enum PrivacyLevel {
    /// Whole numbers, and names.
    #[default]
    Full,
    /// The last four digits of numbers, and names.
    LastFour,
    /// Neither.
    Nothing,
}

impl PrivacyLevel {
    /// All, the one that shows most first.
    pub const ALL: [Self; 3] = [Self::Full, Self::LastFour, Self::Nothing];

    /// The word in the site file.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Full => "full",
            Self::LastFour => "last 4",
            Self::Nothing => "none",
        }
    }
}

/// How much each role is shown. Administrators are shown everything.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Privacy {
    /// Supervisors.
    pub supervisor: PrivacyLevel,
    /// Agents, at their screens and at their phones.
    pub agent: PrivacyLevel,
    /// Readers, such as wallboards and reports.
    pub reader: PrivacyLevel,
}

impl Default for Privacy {
    fn default() -> Self {
        Self {
            supervisor: PrivacyLevel::Full,
            agent: PrivacyLevel::Full,
            // A wallboard hangs where everybody passes by.
            reader: PrivacyLevel::LastFour,
        }
    }
}

impl Privacy {
    /// How much a role is shown.
    pub fn for_role(&self, role: Role) -> PrivacyLevel {
        match role {
            Role::Admin => PrivacyLevel::Full,
            Role::Supervisor => self.supervisor,
            Role::Agent => self.agent,
            Role::Reader => self.reader,
        }
    }
}
