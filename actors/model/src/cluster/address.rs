//! Nodes and service addresses: which nodes are up, and which node holds each address at which epoch.
//!
//! Invariants: an address has at most one holder, which is up and eligible, and its epoch increases whenever the holder
//! changes. Addresses can be grouped under a lead address. The others in the group (followers) are held by the same
//! node as the lead or by none, so that one call can have a party on each.

use std::collections::BTreeMap;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use super::handover::NodeHandover;
use super::host::{AddressBarReason, DiskStatus, HostReport};
use super::network::GroupMembership;
use crate::ids::NodeId;
use crate::operations::node_alarm::NodeAlarm;
use crate::time::TimeMs;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeRow {
    pub id: NodeId,
    /// Its current or last incarnation.
    pub incarnation: u64,
    /// Address of its API and cluster ports.
    pub address: IpAddr,
    pub version: String,
    /// The highest feature level that its binary supports.
    pub level: u32,
    /// True from `NodeUp` to `NodeDown`.
    pub up: bool,
    /// True while it accepts no new addresses and hands over its own.
    pub draining: bool,
    /// When `up` last changed.
    pub since: TimeMs,
    /// The log index at which its state was found to have diverged. It stays set until the node is removed.
    pub diverged: Option<u64>,
    /// Its alarms: those of this incarnation, or of the last one if the node is down.
    #[serde(rename = "conditions")]
    pub alarms: Vec<NodeAlarm>,
    /// Its last host report.
    pub host: HostReport,
    /// It votes, but holds no service address and stores no recordings.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub witness: bool,
    /// Set while it is leaving, and unanswered legs delay the move of its addresses.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub handover: Option<NodeHandover>,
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

    /// True while it accepts no new addresses and hands over its own, because it is draining, full or degraded.
    pub fn is_leaving(&self) -> bool {
        self.draining || self.is_impaired()
    }

    /// True while new calls would suffer on it.
    pub fn is_impaired(&self) -> bool {
        self.host.disk == DiskStatus::Full || self.host.is_degraded
    }

    /// True while it can store new replicas of recordings: its disk has more free space than calls need.
    pub fn accepts_replicas(&self) -> bool {
        self.is_serving() && !self.draining && self.host.disk == DiskStatus::Normal
    }
}

/// A service address.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AddressRow {
    pub address: IpAddr,
    /// Its holder; `None` while no eligible node is up.
    pub holder: Option<NodeId>,
    /// Increases when the holder changes.
    pub epoch: u32,
    /// A sequence number by which routers identify the latest holder. It is the Unix time of the last move, or the
    /// previous value plus one if that is greater. Unlike the epoch, it keeps increasing after a restore, or when the
    /// address is removed and added again.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub serial: u32,
    /// It moves by a routing protocol or hook, not by ARP.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub routed: bool,
    /// When its holder last failed.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub lost_at: TimeMs,
    /// Its position in the site file, which spreads addresses evenly at startup.
    #[serde(rename = "place")]
    pub position: u32,
    /// Nodes that cannot hold it, with the reason. A node becomes eligible again when it restarts or reports that the
    /// cause is gone.
    pub barred: BTreeMap<NodeId, AddressBarReason>,
    /// Why its holder cannot serve it now. The holder keeps it because no other node is eligible.
    #[serde(rename = "trouble")]
    pub holder_error: Option<AddressBarReason>,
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

    /// True if this address belongs on the same node as `lead`, according to either the group plan or the current
    /// placement.
    pub fn is_member_of(&self, lead: IpAddr) -> bool {
        self.lead() == lead || self.follows == Some(lead)
    }
}

/// Pairs each IPv6 service address with the IPv4 address at the same position, which it follows.
pub fn dual_stack_pairs(addresses: &[IpAddr]) -> impl Iterator<Item = (IpAddr, IpAddr)> {
    let leads = addresses.iter().filter(|address| address.is_ipv4());
    let followers = addresses.iter().filter(|address| address.is_ipv6());
    followers.copied().zip(leads.copied())
}
