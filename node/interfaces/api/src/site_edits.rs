//! Typed edits of the site configuration, and temporary assignments.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use utoipa::ToSchema;

/// Edits that are validated together and committed as one version.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SiteEdits {
    /// The edits, in order.
    pub edits: Vec<SiteEdit>,
    /// Fail with 409 unless this version is active. By default, the edits apply to the latest version.
    #[serde(default)]
    pub base: Option<u64>,
    /// Validate and show the diff only.
    #[serde(default)]
    pub dry_run: bool,
    /// Replay the last seven days' calls against the change, and return the result as `preview`. While that runs, the
    /// request fails with SW0232, and must be repeated. A change that is applied after a preview on the same node, or
    /// with one, stores it with its version.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub preview: bool,
    /// Uploaded files, base64-encoded and keyed by the value that refers to them.
    #[serde(default)]
    pub attachments: BTreeMap<String, String>,
}

/// A change to one configuration object.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SiteEdit {
    /// The operation.
    pub op: EditOp,
    /// Site file section, such as `queue`. Sections, keys and values may use the standard or the older spelling.
    pub section: String,
    /// Object name; `HOURS:DATE` for a holiday, and empty for a section such as `tenant`.
    #[serde(default)]
    pub name: String,
    /// Values by site file key. Strings are converted to the key's type; `null` or an empty string restores the
    /// default. A dotted key such as `skills.french` addresses one entry of a table.
    #[serde(default)]
    #[schema(value_type = Object)]
    pub values: BTreeMap<String, Value>,
}

/// The operation of an edit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum EditOp {
    /// Create the object.
    Create,
    /// Set the given keys.
    Update,
    /// Delete the object.
    Delete,
    /// Add items to the given lists.
    AddItems,
    /// Remove items from the given lists.
    RemoveItems,
}

/// The objects and keys of a section that the token may edit.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct SiteObjects {
    /// Active version, for use as `base`.
    pub version: u64,
    /// Editable keys.
    pub keys: Vec<SiteKeyInfo>,
    /// Objects, with ranges and extension tables expanded.
    pub objects: Vec<SiteObject>,
    /// The section.
    #[serde(default)]
    pub section: SiteSection,
}

/// A site file section that the token may edit.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct SiteSection {
    /// Its name, such as `queue`.
    pub name: String,
    /// True for a section such as `tenant`, whose only object has an empty name.
    pub singleton: bool,
    /// Whether the token may add objects.
    pub can_add: bool,
    /// Whether the token may remove objects.
    pub can_remove: bool,
    /// The key that names a new object. Unnamed objects are addressed by position, as `#1`.
    pub name_key: Option<SiteKeyInfo>,
}

/// A configuration object.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SiteObject {
    /// Its name.
    pub name: String,
    /// The keys that are set.
    #[serde(default)]
    #[schema(value_type = Object)]
    pub values: BTreeMap<String, Value>,
}

/// An editable key.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct SiteKeyInfo {
    /// Its name in the site file.
    pub name: String,
    /// Its type and range, as in the site file reference.
    pub kind: String,
    /// The value that applies while it is unset.
    pub default: Option<String>,
    /// Valid or suggested values.
    pub choices: Vec<String>,
    /// Its description, in Markdown.
    #[serde(default)]
    pub description: String,
    /// An example value, in TOML.
    #[serde(default)]
    pub example: String,
    /// Whether it must be set.
    #[serde(default)]
    pub required: bool,
    /// Other keys, one of which must be set if this one is not.
    #[serde(default)]
    pub alternatives: Vec<String>,
}

/// A request for temporary queue membership.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = NewLoan)]
pub struct NewTemporaryAssignment {
    /// Queue name.
    pub queue: String,
    /// Agent ID.
    pub agent: String,
    /// Duration in seconds, up to 30 days.
    pub for_s: u64,
}

/// True if an audio value looks like a sentence rather than a path. It is played by TTS unless a file of that name
/// exists.
pub fn is_sentence(value: &str) -> bool {
    let is_prose = value.contains(' ') || !value.is_ascii() || value.ends_with(['.', '!', '?']);
    let has_suffix = value.rsplit_once('.').is_some_and(|(_, suffix)| {
        // Asterisk has longer ones: `wav49`, `sln192`.
        let is_numbered =
            suffix.starts_with(|c: char| c.is_ascii_alphabetic()) && suffix.ends_with(|c: char| c.is_ascii_digit());
        let max_len = if is_numbered { 6 } else { 4 };
        (2..=max_len).contains(&suffix.len()) && suffix.bytes().all(|byte| byte.is_ascii_alphanumeric())
    });
    is_prose && !has_suffix && !value.starts_with(['/', '.'])
}
