//! Somebody outside wants to be forgotten.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The person to be erased: a customer, or the number of somebody who is none.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct ErasureWish {
    /// Id of the customer.
    pub customer: Option<String>,
    /// The number, with country code or as it is dialled in the country of the site.
    pub number: Option<String>,
    /// Go ahead although something is still to be done for this person.
    pub sure: bool,
}

/// An erasure of a person. The answer has no name and no number.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct Erasure {
    /// Its id.
    pub id: String,
    /// When somebody has asked for it.
    pub asked_at: String,
    /// The name of that token.
    pub by: String,
    /// `waits` for the end of a call with the person, `goes_on`, `gone` from all rows, or `confirmed` by the disks of
    /// all nodes.
    pub state: String,
    /// When no row named the person any more.
    pub gone_at: Option<String>,
    /// When the last node had confirmed that its disk has nothing of the person any more.
    pub confirmed_at: Option<String>,
    /// Records of calls from which the person was taken out. They stay, since sums have to agree with bills.
    pub calls: u64,
    /// Recordings that were deleted.
    pub recordings: u64,
    /// Messages in mailboxes that were deleted.
    pub messages: u64,
    /// Recordings that somebody has to keep. They go when they are released.
    pub held: Vec<String>,
    /// The nodes, and whether the disk of each is clean.
    pub nodes: Vec<ErasureNode>,
    /// Backups that still have the person, oldest first.
    pub backups: Vec<ErasureBackup>,
    /// Places of which only people can take care, in words. Only the answer to the request has them.
    pub elsewhere: Vec<String>,
}

/// How far a node has come with an erasure.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct ErasureNode {
    /// The node.
    pub node: String,
    /// True if its disk has nothing of the person any more.
    pub clean: bool,
    /// Since when it is down, if it is.
    pub down_since_at: Option<String>,
}

/// A backup in which an erased person still is.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct ErasureBackup {
    /// The node on whose machine it is.
    pub node: String,
    /// Its folder there.
    pub place: String,
    /// When it was taken.
    pub taken_at: String,
    /// When newer ones will have taken its place; `null` if somebody has taken it by hand: then somebody has to delete
    /// it.
    pub gone_at: Option<String>,
}
