//! Masking of external parties' phone numbers and customer names, by role.

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;
use strowger_types::named_enum;

use crate::security::access::Role;

named_enum! {
    /// How much of an external party's identity is visible. Least restrictive first.
    #[derive(
        Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
    )]
    #[serde(rename = "Shows")]
    pub enum PrivacyLevel {
        /// Full numbers and names.
        #[default]
        Full = "full",
        /// The last four digits of numbers, and names.
        LastFour = "last 4",
        /// No numbers or names.
        #[serde(rename = "Nothing")]
        Hidden = "none",
    }
}

/// The privacy level of each role. Administrators see everything.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
#[serde(default)]
pub struct Privacy {
    #[default(PrivacyLevel::Full)]
    pub supervisor: PrivacyLevel,
    /// Applies to both the agent desktop and the phone display.
    #[default(PrivacyLevel::Full)]
    pub agent: PrivacyLevel,
    /// Readers, such as wallboards and reports.
    // Wallboards are visible to passers-by.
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
