//! Nodes and service addresses: which nodes are up, and which node holds which address, at which
//! epoch.
//!
//! Invariants: an address has at most one holder, the holder is up and may hold it, and
//! the epoch rises whenever the holder changes. An address that accompanies another one is held by
//! the same node or by none, so that a call can have one party at each.

use std::collections::BTreeMap;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use super::host::{AddressBarReason, DiskStatus, HostReport};
use super::network::GroupMembership;
use crate::ids::NodeId;
use crate::operations::condition::NodeAlarm;
use crate::time::TimeMs;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeRow {
    pub id: NodeId,
    /// Its present or last incarnation.
    pub incarnation: u64,
    /// Address of its API and cluster ports.
    pub address: IpAddr,
    pub version: String,
    /// The feature level its program reads.
    pub level: u32,
    /// True from `NodeUp` to `NodeDown`.
    pub up: bool,
    /// True while it takes no new addresses and gives its own away.
    pub draining: bool,
    /// When `up` last changed.
    pub since: TimeMs,
    /// Log index at which its copy of the state was found wrong. It stays so until the
    /// node has been removed.
    pub diverged: Option<u64>,
    /// Its alarms: those of this incarnation, or of the last one if the node is down.
    pub conditions: Vec<NodeAlarm>,
    /// Its machine, as the node last reported it.
    pub host: HostReport,
    /// It votes, but holds no service address and stores no recordings.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub witness: bool,
}

impl NodeRow {
    /// Its failure domain, if it has one.
    pub fn zone(&self) -> Option<&str> {
        self.host.zone.as_deref()
    }

    /// True while it can carry calls and recordings.
    pub fn is_serving(&self) -> bool {
        self.up && !self.witness
    }

    /// True while it takes no new addresses and gives its own away: an operator drains it, or
    /// its disk has no room for new work.
    pub fn is_leaving(&self) -> bool {
        self.draining || self.host.disk == DiskStatus::Full
    }

    /// True while it can make new copies of recordings: its disk has room for more than calls need.
    pub fn accepts_replicas(&self) -> bool {
        self.is_serving() && !self.draining && self.host.disk == DiskStatus::Fine
    }
}

/// A service address.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AddressRow {
    pub address: IpAddr,
    /// Its holder; `None` while no node is up that may hold it.
    pub holder: Option<NodeId>,
    /// Rises when the holder changes.
    pub epoch: u32,
    /// Orders its holders for the routers: the Unix time of the last move, and at least one more than before. Unlike
    /// the epoch, it keeps rising after a restore, or when the address is removed and added again.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub serial: u32,
    /// It moves by a routing protocol or hook, not by ARP.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub routed: bool,
    /// When its holder died last.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub lost_at: TimeMs,
    /// Place in the site file; spreads the addresses evenly at the start.
    pub place: u32,
    /// Nodes that cannot have it, and why. A node may be given it again after a restart, or once it
    /// says that it can have it.
    pub barred: BTreeMap<NodeId, AddressBarReason>,
    /// Why its holder does not serve it at present. The holder keeps it because no other node can
    /// have it.
    pub trouble: Option<AddressBarReason>,
    /// The address that this one moves with: the lead of its group, or the IPv4 address of a dual-stack pair.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub follows: Option<IpAddr>,
    /// Its planned group; `None` on a site that never had several networks.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub membership: Option<GroupMembership>,
}

impl AddressRow {
    /// The lead of its planned group, which may be itself.
    pub fn lead(&self) -> IpAddr {
        self.membership.map_or(self.follows, |member| member.lead).unwrap_or(self.address)
    }

    /// The index of its network.
    pub fn network(&self) -> u32 {
        self.membership.map_or(0, |member| member.network)
    }

    /// True if the holder of `lead` should hold this address too, by the plan or the current placement.
    pub fn is_member_of(&self, lead: IpAddr) -> bool {
        self.lead() == lead || self.follows == Some(lead)
    }
}

/// The address that each IPv6 service address accompanies: the first one the first IPv4 address, the
/// second one the second, and so on.
pub fn dual_stack_pairs(addresses: &[IpAddr]) -> impl Iterator<Item = (IpAddr, IpAddr)> {
    let leads = addresses.iter().filter(|one| one.is_ipv4());
    let others = addresses.iter().filter(|one| one.is_ipv6());
    others.copied().zip(leads.copied())
}
