//! Data of extensions, agents and other objects that a site change removed. It is out of use, so that
//! the next owner of a name inherits nothing, and a rollback restores it.

use serde::{Deserialize, Serialize};

use super::progress::JobCursor;
use crate::ids::TenantId;
use crate::pbx::business_hours::HoursRow;
use crate::pbx::forwarding::ForwardingRow;
use crate::pbx::provisioning::PhoneRow;
use crate::security::access::TokenRow;
use crate::security::usage::UsageRow;
use crate::security::user::UserRow;
use crate::time::TimeMs;
use crate::voicemail::pin::VoicemailPinRow;

/// The site change that removed a row's owner.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Removal {
    /// The first site version without the owner.
    pub version: u64,
    /// When it was applied.
    pub at: TimeMs,
}

/// A row that is retained for a rollback.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemovedRow {
    /// Its id; ids rise with the log.
    pub id: u64,
    /// The tenant.
    pub tenant: TenantId,
    /// The change that removed it.
    pub removal: Removal,
    /// The row as it was.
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
    /// A provisioned phone, with its sealed password.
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
