//! Orphaned legs: their node died, and the far end does not know yet that the leg is over.
//!
//! The node that now holds the leg's service address tells the far end: with BYE from the
//! checkpoint if the leg was answered, with CANCEL if it was still ringing. If no node can have
//! that address, another node does it from an address of its own. If a call goes on and has given
//! up only some of its legs, its new owner tells their far ends. The row goes with the far end's
//! final answer, or when its time is over.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use crate::call::{Cause, LegTarget, PresentedCallerId};
use crate::ids::{CallId, LegId, TenantId, TrunkName};
use crate::time::TimeMs;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OrphanedLegRow {
    pub leg: LegId,
    /// Its call, which is over or goes on at another node.
    pub call: CallId,
    pub tenant: TenantId,
    /// Service address it was anchored on: its INVITE names it.
    pub address: IpAddr,
    /// Epoch of its call then: the leg's token carries it.
    pub epoch: u32,
    /// The trunk whose channel it holds.
    pub trunk: Option<TrunkName>,
    /// The caller, as the leg's INVITE showed it.
    pub from: PresentedCallerId,
    /// Where the INVITE went; `None` for the caller's leg.
    pub target: Option<LegTarget>,
    /// The exported dialog; `None` when it was never answered.
    pub checkpoint: Option<Vec<u8>>,
    /// The reason given to the far end.
    pub cause: Cause,
    /// When it is given up.
    pub until: TimeMs,
}
