//! Retains the data of extensions, agents and other objects that a site change removed. The data is moved out of the
//! live tables, so that a new object with the same name inherits nothing, and a site rollback can restore it.

use serde::{Deserialize, Serialize};

use super::job_cursor::JobCursor;
use crate::ids::{Extension, TenantId};
use crate::operations::job_cursor::site_jobs;
use crate::pbx::business_hours::HoursRow;
use crate::pbx::forwarding::ForwardingRow;
use crate::pbx::provisioning::PhoneRow;
use crate::security::access::{TokenRow, TokenSpec};
use crate::security::ownership::{NameKind, OwnershipHistory};
use crate::security::usage::UsageRow;
use crate::security::user::UserRow;
use crate::site::Site;
use crate::time::TimeMs;
use crate::voicemail::pin::VoicemailPinRow;

/// The site change that removed a row's owner.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Removal {
    /// The first site version without the owner.
    pub version: u64,
    pub at: TimeMs,
}

/// A row that is retained for a rollback.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemovedRow {
    /// Increases with the log index.
    pub id: u64,
    pub tenant: TenantId,
    pub removal: Removal,
    /// The row at the time of removal.
    pub content: RemovedContent,
}

/// The kinds of retained rows. Voicemail and callbacks stay in their own tables, where erasure and
/// backups find them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RemovedContent {
    /// Call forwarding and do-not-disturb of an extension.
    Forwarding(ForwardingRow),
    /// An extension's fraud counters and emergency callback period.
    Usage(UsageRow),
    /// A provisioned phone, with its encrypted password.
    Phone(PhoneRow, Option<Vec<u8>>),
    /// A token of an agent or client.
    Token(TokenRow),
    /// A user of an agent or client. Its TOTP key stays among the secrets.
    User(Box<UserRow>),
    /// The position of a webhook or scheduled report.
    Progress(JobCursor),
    /// Business hours with a manual override.
    Hours(HoursRow),
    /// A voicemail PIN that was set by phone.
    VoicemailPin(VoicemailPinRow),
}

impl RemovedContent {
    /// True if `site` has every object to which the row belongs.
    pub fn has_owner_in(&self, site: &Site) -> bool {
        let has = |extension: &Extension| site.extensions.contains_key(extension);
        match self {
            Self::Forwarding(row) => has(&row.extension),
            Self::Usage(row) => has(&row.extension),
            Self::Phone(row, _) => row.spec.extensions.iter().all(has),
            Self::Token(row) => row.spec.has_owner_in(site),
            Self::User(row) => row.access.has_owner_in(site),
            Self::Progress(row) => site_jobs(site).any(|job| job == row.job),
            Self::Hours(row) => site.hours.contains_key(&row.times.name),
            Self::VoicemailPin(row) => {
                has(&row.extension) && site.mailboxes.all.contains_key(&row.extension.as_str().into())
            }
        }
    }

    /// True if the owners' names still refer to the same objects as in site `version`.
    pub fn has_entity_in(&self, ownership_history: &OwnershipHistory, version: u64) -> bool {
        let resumes =
            |kind: NameKind, name: &str| ownership_history.resumes(kind, name, version, |period| period.entity_id);
        let has = |extension: &Extension| resumes(NameKind::Extension, extension.as_str());
        let grants = |spec: &TokenSpec| {
            spec.extension.iter().all(|number| {
                ownership_history.resumes(NameKind::Extension, number.as_str(), version, |period| period.generation)
            }) && spec.agent.iter().all(|id| resumes(NameKind::Agent, id.as_str()))
                && spec.client.iter().all(|name| resumes(NameKind::Client, name.as_str()))
        };
        match self {
            Self::Forwarding(ForwardingRow { extension, .. })
            | Self::VoicemailPin(VoicemailPinRow { extension, .. }) => {
                ownership_history.resumes(NameKind::Extension, extension.as_str(), version, |period| period.generation)
            }
            Self::Usage(row) => has(&row.extension),
            Self::Phone(row, _) => row.spec.extensions.iter().all(has),
            Self::Token(row) => grants(&row.spec),
            Self::User(row) => grants(&row.access),
            Self::Progress(_) | Self::Hours(_) => true,
        }
    }
}
