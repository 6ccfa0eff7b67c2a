//! The caller, and what a far end is shown of it.

use serde::{Deserialize, Serialize};

use crate::ids::{Extension, TrunkName};
use crate::number::E164;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Caller {
    /// Number or user part shown to the called party.
    pub number: String,
    /// Display name, may be empty.
    pub display: String,
    /// The extension that proved itself; `None` for anonymous and trunk callers.
    pub extension: Option<Extension>,
    pub trunk: Option<TrunkName>,
    /// The number with its country code, by the tenant's rules; `None` if it cannot have one, such
    /// as the number of an extension.
    pub e164: Option<E164>,
    /// The caller asked not to be shown (RFC 3323): the number stays in our records, and no
    /// phone is told the number or the name.
    pub hidden: bool,
}

impl Caller {
    pub fn from_extension(extension: Extension) -> Self {
        Self { number: extension.to_string(), extension: Some(extension), ..Self::default() }
    }

    /// True when it is known who calls: the extension answered a challenge, or the call came
    /// from the address of a trunk or fixed device. Anybody else may write any number into
    /// From.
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
    /// A phone is told neither; a trunk is told the number as asserted and private (RFC 3325).
    pub hidden: bool,
}
