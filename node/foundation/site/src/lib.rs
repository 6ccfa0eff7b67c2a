//! The site file: parses TOML, and the files it references, into a validated [`Site`] that can be applied without
//! further checks.
//!
//! Every error gives its file and line. Passwords leave this crate only in [`ParsedSite`]. Nothing here encrypts,
//! stores or applies anything. The caller supplies the TTS engine ([`read_with_tts`]).
//!
//! Each section has a table of its keys. `bound` ties a string key to a field and its parser (`bind.rs`). `text`,
//! `texts` and `custom` take a closure instead, and `.display_with(…)` formats their value for diffs. A key that names
//! a file also goes into `SITE_FILE_KEYS`. A new section gets its own file, and lines in `read.rs`, `diff.rs`,
//! `reference.rs` and, if it has several tables, `tables.rs`.
//!
//! The console's forms show every permitted key, and `admin-tui/src/console/form/layout.rs` labels and orders the
//! leading ones.

mod account;
mod acd;
pub mod audio;
mod bind;
pub mod call_limits;
mod campaign;
mod campaign_content;
mod campaign_limits;
mod carrier;
mod carrier_cost;
mod carrier_interop;
mod case_actions;
mod cases;
mod chat;
mod client;
mod client_content;
mod codes;
mod connector;
mod contact;
mod credential;
mod crm_sync;
pub mod describe;
mod desktop;
mod device;
mod dialer;
pub mod diff;
mod display;
pub mod edit;
mod email;
mod email_intake;
pub mod emergency;
mod encryption;
pub mod errors;
mod external_crm;
mod fax;
pub mod files;
mod flow_test;
mod global;
mod holiday;
pub mod hours;
pub mod import;
mod keys;
mod kinds;
mod kpi;
mod language;
pub mod lead_zones;
pub mod limits;
mod lookup;
mod mailbox;
mod naming;
mod network;
mod night_mode;
mod numbering_plan;
mod paging;
mod parking;
mod pbx_key_hints;
pub mod phones;
mod premium;
mod price;
mod privacy;
mod provisioning;
mod public;
mod quality;
pub mod range;
mod read;
pub mod record_kind;
mod recording;
pub mod reference;
mod report;
mod ring_group;
mod ringing;
mod role_mapping;
mod room;
mod route;
#[cfg(test)]
mod route_tests;
mod saved_report;
pub mod screen_pop_url;
mod script;
pub mod script_versions;
mod secure_dtmf;
mod segmentation;
pub mod sheet;
pub mod simulation;
mod sms;
pub mod sources;
mod station;
pub mod stored_files;
mod stream;
mod summary;
mod tables;
mod target;
mod training;
mod transcription;
mod translation;
mod treatment;
mod trunk;
mod tts;
mod typos;
pub mod users;
pub mod warnings;
mod web;
mod webhook;
pub mod zones;

use std::collections::{BTreeMap, BTreeSet};

use strowger_api::site_spelling::{Spelling, SpellingConflict};
use strowger_audio::speech::tts::static_prompts::{StubSynthesizer, Synthesizer};
use strowger_model::ids::{BlobId, Extension, LookupName, TrunkName, WebhookName};
use strowger_model::site::Site;
use strowger_platform::operator_error::{OperatorError, code};
use strowger_platform::toml_reader::{Section, TomlErrorCodes, TomlSource};

use self::errors::SiteErrors;
pub use self::keys::NewestKey;

use crate::naming::value_error;

#[derive(Clone, Debug, Default)]
pub struct ParsedSite {
    /// The validated site.
    pub site: Site,
    /// The site file in the stored spelling.
    pub text: String,
    /// Extension passwords from CSV files.
    pub passwords: BTreeMap<Extension, String>,
    /// Carrier account passwords, by trunk.
    pub accounts: BTreeMap<TrunkName, String>,
    /// Secrets for lookup and CRM sync hosts.
    pub lookups: BTreeMap<LookupName, String>,
    /// Webhook signing secrets.
    pub webhooks: BTreeMap<WebhookName, String>,
    /// Extensions that need a generated password, unless they have a secret already.
    pub generated: BTreeSet<Extension>,
    /// Warnings about keys and table columns that are accepted but have no effect.
    pub ineffective: Vec<String>,
    pub newest_key: Option<NewestKey>,
    /// Audio files by content hash.
    pub blobs: BTreeMap<BlobId, Vec<u8>>,
}

const CODES: TomlErrorCodes = TomlErrorCodes {
    syntax: code::SITE_SYNTAX,
    unknown: code::SITE_UNKNOWN_KEY,
    value: code::SITE_VALUE,
    foreign_key_hint: pbx_key_hints::equivalent_key,
};

/// Reads a site. `file` is its name for messages. `attachments` are the files it refers to, by
/// the path written in it.
pub fn read(file: &str, text: &str, attachments: &BTreeMap<String, Vec<u8>>) -> Result<ParsedSite, OperatorError> {
    read_with_imports(file, text, attachments, &BTreeMap::new())
}

/// Like [`read`], for a cluster with these imported extensions. They are retained, and the text may refer to them.
pub fn read_with_imports(
    file: &str,
    text: &str,
    attachments: &BTreeMap<String, Vec<u8>>,
    imported: &import::ImportedExtensions,
) -> Result<ParsedSite, OperatorError> {
    read_collecting_errors(file, text, attachments, imported).map_err(|errors| *errors.first)
}

/// Like [`read_with_imports`], but returns all errors.
pub fn read_collecting_errors(
    file: &str,
    text: &str,
    attachments: &BTreeMap<String, Vec<u8>>,
    imported: &import::ImportedExtensions,
) -> Result<ParsedSite, SiteErrors> {
    read_with_tts(file, text, attachments, imported, &StubSynthesizer)
}

/// Like [`read_collecting_errors`], but renders the site's texts with real TTS. The other functions substitute
/// placeholder audio.
pub fn read_with_tts(
    file: &str,
    text: &str,
    attachments: &BTreeMap<String, Vec<u8>>,
    imported: &import::ImportedExtensions,
    synthesizer: &dyn Synthesizer,
) -> Result<ParsedSite, SiteErrors> {
    if text.len() > limits::SITE_TEXT_BYTES_MAX {
        let what = format!("the site file is too large ({} bytes)", text.len());
        let next = format!("use at most {}", limits::SITE_TEXT_BYTES_MAX);
        return Err(value_error(what, next, file).into());
    }
    let respell = |to: Spelling| to.text(text).map_err(|conflict| conflict_error(&conflict, file));
    let standard = respell(Spelling::Standard)?;
    let source = TomlSource::new(file, &standard, CODES, &[]);
    let parsed = source.parse()?;
    let root = Section::new(&source, "the site file", Some(parsed.get_ref()), 0);
    let mut site = read::read_site(root, attachments, imported, synthesizer)?;
    site.text = respell(Spelling::Stored)?;
    stored_files::store_attachments(&mut site, attachments);
    Ok(site)
}

fn conflict_error(conflict: &SpellingConflict, file: &str) -> OperatorError {
    let SpellingConflict { standard, stored, line } = conflict;
    let what = format!("`{standard}` and its older spelling `{stored}` are both set");
    let error = OperatorError::new(code::SITE_DUPLICATE, what, format!("keep only `{standard}`"));
    error.at(line.map_or_else(|| file.to_owned(), |line| format!("{file}:{line}")))
}

/// Parses a site file of either spelling into the stored one. Empty if it is invalid.
fn stored_table(text: &str) -> toml::Table {
    Spelling::Stored.text(text).ok().and_then(|text| text.parse().ok()).unwrap_or_default()
}

#[cfg(test)]
mod carrier_tests;
#[cfg(test)]
mod external_target_tests;
#[cfg(test)]
mod hours_tests;
#[cfg(test)]
mod keys_tests;
#[cfg(test)]
mod tests;
