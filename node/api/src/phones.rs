//! Phones that get their settings from the exchange.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// A phone that gets its settings from the exchange.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Phone {
    /// Its MAC address: twelve hexadecimal digits in small letters.
    pub mac: String,
    /// The extensions of its lines, in order.
    pub extensions: Vec<String>,
    /// Its model, such as `yealink-t4x`.
    pub model: String,
    /// The name of the person or place; may be empty.
    pub label: String,
    /// The targets of its lamp keys, as `extension:1002` or `queue:main`; empty for those of the
    /// site.
    pub lamps: Vec<String>,
    /// Whether it answers every call by itself.
    pub auto_answer: bool,
    /// `waiting` until the phone has fetched its password, then `fetched`.
    pub password: String,
    /// When it last fetched a password.
    pub fetched_at: Option<String>,
    /// The address that fetched it.
    pub fetched_from: Option<String>,
    /// When the phone was added.
    pub added_at: String,
    /// The name of the token with which it was added.
    pub added_by: String,
    /// The address to enter at the phone; `null` while the site names no networks of phones.
    pub url: Option<String>,
}

/// A phone to be added.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PhoneWish {
    /// Its MAC address, with or without `:`, `-` or `.` between the digits.
    pub mac: String,
    /// The extensions of its lines, in order.
    pub extensions: Vec<String>,
    /// Its model, such as `yealink-t4x`.
    pub model: String,
    /// The name of the person or place.
    #[serde(default)]
    pub label: String,
    /// The targets of its lamp keys, as `extension:1002` or `queue:main`; those of the site unless
    /// given.
    #[serde(default)]
    pub lamps: Vec<String>,
    /// Whether it answers every call by itself.
    #[serde(default)]
    pub auto_answer: bool,
}

/// A table of phones.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PhoneImport {
    /// The name of the file, for messages about its lines.
    #[serde(default)]
    pub file: String,
    /// The table as CSV with the columns `mac`, `extension` and `model`, and if wanted `label`,
    /// `lamps` and `auto_answer`.
    pub text: String,
    /// Only says what would change.
    #[serde(default)]
    pub dry_run: bool,
}

/// The outcome of an import of phones.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PhonesImported {
    /// Whether nothing was changed, as wished.
    pub dry_run: bool,
    /// New phones.
    pub added: u64,
    /// Phones that were there and are different now. They keep their passwords.
    pub changed: u64,
    /// Phones that are as before.
    pub unchanged: u64,
    /// The address to enter at the phones, or to put into DHCP option 66; `null` while the site
    /// names no networks of phones.
    pub url: Option<String>,
}
