//! The portal of a user who has an extension but no agent.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{CallId, LegId};

/// The state of the user's extension.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Portal {
    /// The extension.
    pub extension: String,
    /// Its display name, or else the login name.
    pub name: String,
    /// The site's time zone.
    pub timezone: String,
    /// Whether a phone can be reached.
    pub reachable: bool,
    /// Whether DND is on.
    pub do_not_disturb: bool,
    /// Forwarding destinations, by `always`, `busy`, `no_answer` and `unreachable`.
    pub forwards: BTreeMap<String, String>,
    /// Ring timeout before forwarding on no answer.
    pub no_answer_ms: u64,
    /// Follow Me.
    pub follow_me: crate::FollowMe,
    /// Its own and shared voicemail boxes.
    pub mailboxes: Vec<crate::Mailbox>,
    /// Its live calls, oldest first.
    pub calls: Vec<PortalCall>,
}

/// A live call from the user's side.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PortalCall {
    /// Call id.
    pub id: CallId,
    /// The user's leg, for the command `call_leg`.
    pub leg: LegId,
    /// `ringing`, `dialling`, `talking`, `held` or `consulting`.
    pub state: String,
    /// The other party's number; `null` if it is withheld.
    pub number: Option<String>,
    /// The other party's name, if it is an extension.
    pub name: Option<String>,
}
