//! Caller identity and caller ID presentation.

use serde::{Deserialize, Serialize};

use crate::ids::{Extension, TrunkName};
use crate::number::E164;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Caller {
    /// Number or user part shown to the called party.
    pub number: String,
    /// Display name, may be empty.
    pub display: String,
    /// The authenticated extension; `None` for anonymous and trunk callers.
    pub extension: Option<Extension>,
    pub trunk: Option<TrunkName>,
    /// The number normalised by the tenant's rules; `None` if it has no E.164 form, such as an extension.
    pub e164: Option<E164>,
    /// The caller requested privacy (RFC 3323). The number is stored in the CDR, but neither number nor name is
    /// presented to phones.
    pub hidden: bool,
}

impl Caller {
    pub fn from_extension(extension: Extension) -> Self {
        Self { number: extension.to_string(), extension: Some(extension), ..Self::default() }
    }

    /// True if an extension passed digest authentication, or the call came from the address of a trunk or static
    /// device. Any other From header may be spoofed.
    pub fn is_authenticated(&self) -> bool {
        self.extension.is_some() || self.trunk.is_some()
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Shown")]
pub struct PresentedCallerId {
    /// Number or user part.
    pub number: String,
    /// Display name, may be empty.
    pub display: String,
    /// Phones get neither; trunks get the number as a private asserted identity (RFC 3325).
    pub hidden: bool,
}
