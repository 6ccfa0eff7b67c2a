//! How much of people outside is shown to whom: their numbers, and the names kept with customers.

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;
use strowger_types::named_enum;

use crate::security::access::Role;

named_enum! {
    /// How much of people outside somebody is shown. Least restrictive first.
    #[derive(
        Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
    )]
    #[serde(rename = "Shows")]
    pub enum PrivacyLevel {
        /// Whole numbers, and names.
        #[default]
        Full = "full",
        /// The last four digits of numbers, and names.
        LastFour = "last 4",
        /// Neither.
        Nothing = "none",
    }
}

/// How much each role is shown. Administrators are shown everything.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
#[serde(default)]
pub struct Privacy {
    #[default(PrivacyLevel::Full)]
    pub supervisor: PrivacyLevel,
    /// Agents, at their screens and at their phones.
    #[default(PrivacyLevel::Full)]
    pub agent: PrivacyLevel,
    /// Readers, such as wallboards and reports.
    // A wallboard hangs where everybody passes by.
    #[default(PrivacyLevel::LastFour)]
    pub reader: PrivacyLevel,
}

impl Privacy {
    pub fn for_role(&self, role: Role) -> PrivacyLevel {
        match role {
            // The portal shows only numbers that the user's phone displays.
            Role::Admin | Role::User => PrivacyLevel::Full,
            Role::Supervisor | Role::Auditor => self.supervisor,
            Role::Agent => self.agent,
            Role::Reader => self.reader,
        }
    }
}
