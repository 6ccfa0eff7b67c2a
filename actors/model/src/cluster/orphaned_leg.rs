//! Orphaned legs: their node failed, and the far end does not yet know that the leg has ended.
//!
//! The new holder of the leg's service address releases it: with a BYE built from the checkpoint if it was answered, or
//! a CANCEL if it was still ringing. If no node can hold that address, another node sends from one of its own. If the
//! call survives and loses only some legs, its new owner releases them. The row is deleted on the far end's final
//! response, or when it expires.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use crate::call::{Cause, LegTarget, PresentedCallerId};
use crate::ids::{CallId, LegId, TenantId, TrunkName};
use crate::time::TimeMs;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OrphanedLegRow {
    pub leg: LegId,
    /// Its call, which has ended or continues on another node.
    pub call: CallId,
    pub tenant: TenantId,
    /// The service address that it was anchored on, as used in its INVITE.
    pub address: IpAddr,
    /// The call's epoch at the time, which is part of the leg's token.
    pub epoch: u32,
    /// The trunk whose channel it holds.
    pub trunk: Option<TrunkName>,
    /// The caller ID in the leg's INVITE.
    pub from: PresentedCallerId,
    /// The INVITE's destination; `None` for the caller's leg.
    pub target: Option<LegTarget>,
    /// The exported dialog; `None` when it was never answered.
    pub checkpoint: Option<Vec<u8>>,
    /// The reason given to the far end.
    pub cause: Cause,
    /// When the row expires.
    pub until: TimeMs,
}
