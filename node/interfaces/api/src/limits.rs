//! Outbound call limits and IP bans.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{CallId, NodeId, Timestamp};

/// Usage of an outbound call limit.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Limit {
    /// The subject of the limit: `extension:1001`, `client:acme` or `trunk:carrier`.
    #[serde(rename = "of")]
    pub subject: String,
    /// Its site file key, such as `minutes_per_day`.
    pub limit: String,
    /// Current usage: calls, minutes, or an amount such as `12.50`.
    pub used: String,
    /// The limit, in the same unit.
    #[serde(rename = "most")]
    pub max: String,
    /// When it last rejected or disconnected a call; `null` if not recently.
    #[serde(default)]
    pub reached_at: Option<Timestamp>,
}

/// The limits of an extension, client or trunk, with recently affected calls.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct LimitReport {
    /// `extension:1001`, `client:acme` or `trunk:carrier`.
    #[serde(rename = "of")]
    pub subject: String,
    /// Currency; empty if not configured.
    pub currency: String,
    /// Its limits.
    pub limits: Vec<Limit>,
    /// Calls rejected or disconnected by a limit, newest first.
    pub calls: Vec<LimitedCall>,
}

/// A call rejected or disconnected by a limit.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct LimitedCall {
    /// Timestamp.
    pub at: Timestamp,
    /// The call.
    pub call: CallId,
    /// The external number.
    pub to: String,
    /// The limit's site file key, such as `calls_per_hour`.
    pub limit: String,
    /// `refused`, or `ended` if the call was already connected.
    pub outcome: String,
}

/// A banned or rate-limited source.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Ban {
    /// IP address, or a network such as `198.51.100.0/24`. For IPv6, the first address of the /64.
    pub source: String,
    /// The account locked out at this source; `null` if the ban covers all senders.
    pub account: Option<String>,
    /// `account` (one account locked out), `slowed` (unknown senders rate-limited), `logins` (only extensions with
    /// a phone at this source can authenticate) or `banned` (unknown senders blocked). Known phones are unaffected.
    #[serde(rename = "hold")]
    pub level: String,
    /// `wrong passwords`, `many accounts`, `scan` or `by hand`.
    #[serde(rename = "why")]
    pub trigger: String,
    /// Reason given for a manual ban.
    #[serde(default)]
    pub reason: Option<String>,
    /// Failed authentications or unauthenticated requests counted.
    pub count: u64,
    /// The node that detected it or received the command.
    pub node: NodeId,
    /// Start time.
    pub since_at: Timestamp,
    /// Expiry time.
    pub until_at: Timestamp,
}

/// A request to ban a source temporarily.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct NewBan {
    /// The address, or a network such as `198.51.100.0/24`.
    pub source: String,
    /// Duration in seconds; defaults to one day.
    #[serde(default)]
    pub for_s: Option<u64>,
    /// Reason, shown in the ban list.
    #[serde(default)]
    pub reason: Option<String>,
}

/// A manual ban.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[schema(as = Banned)]
pub struct ManualBan {
    /// The source, as shown in the ban list.
    pub source: String,
    /// Phones registered from this source. They keep working while they stay registered.
    pub phones: u64,
}
