//! Limits of calls outside, and sources that are held back.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// How far a limit of calls outside is used.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Limit {
    /// The one that has the limit: `extension:1001`, `client:acme` or `trunk:carrier`.
    pub of: String,
    /// The key of the site that sets it, such as `minutes_per_day`.
    pub limit: String,
    /// As much is used now: calls, minutes, or money such as `12.50`.
    pub used: String,
    /// The most that may be used, in the same form.
    pub most: String,
    /// When it has refused or ended a call last; `null` if it has not done so lately.
    #[serde(default)]
    pub reached_at: Option<String>,
}

/// The limits of an extension, client company or trunk, with the calls that they have refused or ended last.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct LimitReport {
    /// `extension:1001`, `client:acme` or `trunk:carrier`.
    pub of: String,
    /// The currency of amounts of money; empty if the site names none.
    pub currency: String,
    /// Its limits.
    pub limits: Vec<Limit>,
    /// Calls that limits have refused or ended, the last one first.
    pub calls: Vec<LimitedCall>,
}

/// A call that a limit has refused or ended.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct LimitedCall {
    /// When.
    pub at: String,
    /// The call.
    pub call: String,
    /// The number outside.
    pub to: String,
    /// The key of the site that sets the limit, such as `calls_per_hour`.
    pub limit: String,
    /// `refused`, or `ended` if the talk had begun.
    pub outcome: String,
}

/// A source that is held back.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Ban {
    /// Its address, or a network such as `198.51.100.0/24`. For IPv6 the first address of its network of 64 bits.
    pub source: String,
    /// The account whose passwords are not checked there; `null` if all senders there are concerned.
    pub account: Option<String>,
    /// `account`; `slowed` if senders that nobody knows have little room; `logins` if passwords are checked only for
    /// extensions that have a phone there; `banned` if nothing is taken from senders that nobody knows. Phones that are
    /// known go on.
    pub hold: String,
    /// `wrong passwords`, `many accounts`, `scan` or `by hand`.
    pub why: String,
    /// The reason that was given with a ban by hand.
    #[serde(default)]
    pub reason: Option<String>,
    /// Wrong passwords, or requests without one, that had been counted.
    pub count: u64,
    /// The node that has noticed it, or took the command.
    pub node: String,
    /// Since when.
    pub since_at: String,
    /// Until when.
    pub until_at: String,
}

/// A source from which nothing is to be taken for a while.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct NewBan {
    /// The address, or a network such as `198.51.100.0/24`.
    pub source: String,
    /// How long, in seconds; a day unless given.
    #[serde(default)]
    pub for_s: Option<u64>,
    /// Why, for everybody who sees the list.
    #[serde(default)]
    pub reason: Option<String>,
}

/// A ban that was given by hand.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Banned {
    /// The source, as the list has it.
    pub source: String,
    /// Phones that are registered from there. They go on as long as they stay registered.
    pub phones: u64,
}
