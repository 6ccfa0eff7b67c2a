//! Uploads and versions of the site configuration.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::Timestamp;

/// Site file keys whose value names a file, in both spellings. Those files are uploaded with the site file.
pub const SITE_FILE_KEYS: [&str; 16] = [
    "play",
    "review_prompt",
    "again",
    "greeting",
    "recording_notice",
    "music",
    "advert",
    "agent_announcement",
    "abandon_message",
    "file",
    "password_file",
    "smtp_password_file",
    "secret_file",
    "refresh_token_file",
    "ca_file",
    "template",
];

/// The keys whose file holds a secret. If it is not uploaded, the stored secret is reused.
pub const SITE_SECRET_KEYS: [&str; 4] = ["password_file", "secret_file", "refresh_token_file", "smtp_password_file"];

/// The site file section for prompt languages. Each entry's `words` names a prompt set directory, whose files are
/// uploaded too.
pub const SITE_LANGUAGES: &str = "language";

/// The text files of a prompt set. Its other files are recordings, each named after its word.
pub const PROMPT_SET_TEXT_FILES: [&str; 3] = ["rules", "words", "said"];

/// The file extensions of those recordings, in order of preference.
pub const PROMPT_SET_AUDIO_SUFFIXES: [&str; 4] = [".wav", ".WAV", ".wav49", ".gsm"];

/// True if a file with this name belongs to a prompt set.
pub fn is_prompt_set_file(name: &str) -> bool {
    PROMPT_SET_TEXT_FILES.contains(&name) || PROMPT_SET_AUDIO_SUFFIXES.iter().any(|suffix| name.ends_with(suffix))
}

/// The files to upload from the listing of a prompt pack: its texts, and each recording in its preferred format.
pub fn prompt_set_files(listing: impl Iterator<Item = String>) -> Vec<String> {
    let names: std::collections::BTreeSet<String> = listing.filter(|name| is_prompt_set_file(name)).collect();
    let is_preferred = |name: &&String| {
        name.rsplit_once('.').is_none_or(|(stem, _)| {
            let mut formats = PROMPT_SET_AUDIO_SUFFIXES.iter();
            formats.find_map(|suffix| names.get(&format!("{stem}{suffix}"))) == Some(*name)
        })
    };
    names.iter().filter(is_preferred).cloned().collect()
}

/// The shell command that converts an audio file to 8 kHz mono WAV, for error messages.
pub fn ffmpeg_command(path: &str) -> String {
    let quote = |path: &str| format!("'{}'", path.replace('\'', r"'\''"));
    let stem = std::path::Path::new(path).with_extension("");
    let output = quote(&format!("{}-8k.wav", stem.display()));
    format!("ffmpeg -i {} -ar 8000 -ac 1 {output}", quote(path))
}

/// A site file to validate, dry-run or apply.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct SiteUpload {
    /// File name, for error messages.
    pub file: String,
    /// TOML content.
    pub text: String,
    /// Referenced files, such as audio and CSV files, base64-encoded and keyed by their path in the site file.
    pub attachments: BTreeMap<String, String>,
    /// Validate and show the difference only.
    pub dry_run: bool,
    /// Fail with 409 unless this version is active.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub base: Option<u64>,
    /// Replay the last seven days' calls against the change, and return the result as `preview`. While that runs, the
    /// request fails with SW0232, and must be repeated. A change that is applied after a preview on the same node, or
    /// with one, stores it with its version.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub preview: bool,
}

/// Extensions with existing passwords to add to the active site configuration.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ExtensionImport {
    /// File name, for error messages.
    pub file: String,
    /// CSV with the columns `extension` and `password`, or a FreePBX or 3CX export.
    pub text: String,
    /// Also remove previously imported extensions that are not in this file.
    #[serde(default)]
    pub replace: bool,
    /// Validate and count only.
    #[serde(default)]
    pub dry_run: bool,
    /// If `text` was converted from another file, the original numbers of its lines below the header.
    #[serde(default)]
    pub lines: Vec<u64>,
    /// Report invalid rows in `rejected` with status 200, instead of the first one with 422.
    #[serde(default)]
    pub list_rejected: bool,
}

/// The changes an import made, or would make.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ExtensionsImported {
    /// Resulting site configuration version.
    pub version: u64,
    /// True when nothing was imported.
    pub dry_run: bool,
    /// Extensions added.
    pub added: u64,
    /// Extensions whose password or settings changed.
    pub updated: u64,
    /// Extensions unchanged.
    pub unchanged: u64,
    /// Extensions removed.
    pub removed: u64,
    /// Rows that were skipped because the export marks them as disabled.
    #[serde(default)]
    pub disabled: u64,
    /// With `list_rejected`, the invalid rows. If there are any, nothing was imported.
    #[serde(default)]
    pub rejected: Vec<crate::CustomerReject>,
    /// Ignored columns and values.
    #[serde(default)]
    pub warnings: Vec<String>,
    /// Passwords generated for an export that has none. They are returned only once.
    #[serde(default)]
    pub generated: Vec<GeneratedSecret>,
}

/// The changes that applying a site file made, or would make.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct SiteChange {
    /// Resulting site configuration version.
    pub version: u64,
    /// True when nothing was applied.
    pub dry_run: bool,
    /// Changes, as lines `+ …`, `- …`, `~ …`.
    pub diff: Vec<String>,
    /// Active calls that the change affects.
    pub calls_affected: u64,
    /// Agents that the change affects.
    pub agents_affected: u64,
    /// Passwords generated for new extensions. They are shown only here.
    pub generated: Vec<GeneratedSecret>,
    /// Configuration warnings.
    #[serde(default)]
    pub warnings: Vec<String>,
    /// The predicted effect, if requested.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub preview: Option<crate::SitePreview>,
}

/// A password generated for an extension.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct GeneratedSecret {
    /// Extension.
    pub extension: String,
    /// Password.
    pub password: String,
}

/// A version of the site configuration.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct SiteVersion {
    /// Incremented on each change.
    pub version: u64,
    /// When it was applied.
    pub applied_at: Timestamp,
    /// BLAKE3 of the text.
    pub hash: String,
    /// The text; only in `site show`.
    pub text: Option<String>,
    /// Referenced files available from `GET /v1/site?file=…`, excluding those with secrets; only in `site show`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub files: Vec<String>,
    /// The requested file, base64-encoded. Passwords are removed from extension lists.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub content: Option<String>,
    /// True for the active version.
    pub current: bool,
    /// The user or token that applied it, while the audit log has the entry; only in `site history`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub author: Option<String>,
    /// The author's operation, such as `site rollback`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub operation: Option<String>,
    /// If requested, the changes that the token may read, as lines `+ …`, `- …`, `~ …`. Secrets are hidden.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub diff: Option<Vec<String>>,
    /// The preview that its author saw, if any; only with `diff`, and for unscoped tokens.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub preview: Option<crate::SitePreview>,
}
