//! Temporary cluster-wide bans of source addresses: for password guessing, for account scanning, or manual.

use std::net::{IpAddr, Ipv6Addr};

use ipnet::IpNet;
use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use crate::ids::NodeId;
use crate::time::TimeMs;

/// Normalises an address to its source: an IPv4 address, or the /64 of an IPv6 address, since any ISP customer controls
/// at least a /64.
pub fn source_of(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V4(address) => address.into(),
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() >> 64 << 64).into(),
    }
}

/// Normalises the network of a manual ban: widens an IPv6 network to at least a /64, and converts IPv4-mapped addresses
/// to IPv4.
pub fn banned_network(network: IpNet) -> IpNet {
    let network = network.trunc();
    let (address, prefix) = (network.addr(), network.prefix_len());
    let is_mapped = address.is_ipv6() && address.to_canonical().is_ipv4() && prefix >= 96;
    let normalised = match address {
        _ if is_mapped => IpNet::new(address.to_canonical(), prefix - 96),
        IpAddr::V4(_) => return network,
        IpAddr::V6(_) => IpNet::new(address, prefix.min(64)),
    };
    normalised.map_or(network, |normalised| normalised.trunc())
}

named_enum! {
    /// Why a source is banned.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    #[serde(rename = "Offence")]
    pub enum BanReason {
        /// Password guessing.
        #[serde(rename = "Guesses")]
        BruteForce = "wrong passwords",
        /// Many requests whose authentication challenge was never answered.
        Scan = "scan",
        /// Added by an operator.
        #[serde(rename = "ByHand")]
        Manual = "by hand",
        /// Wrong passwords for many accounts, as in password spraying.
        ManyAccounts = "many accounts",
    }
}

named_enum! {
    /// The severity of a ban.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    #[serde(rename = "Hold")]
    pub enum BanLevel {
        /// The source cannot authenticate as one account. Other accounts are unaffected.
        Account = "account",
        /// Unknown senders are rate-limited. Known phones are unaffected.
        #[serde(rename = "Slowed")]
        Throttled = "slowed",
        /// Throttled, and only extensions that already have a phone at the source may authenticate.
        Logins = "logins",
        /// All traffic from unknown senders is dropped.
        Banned = "banned",
    }
}

/// A suspicious source detected by a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Suspect {
    /// Normalised by [`source_of`].
    pub source: IpAddr,
    /// The account, if only one was tried.
    pub account: Option<String>,
    #[serde(rename = "why")]
    pub cause: BanReason,
    /// Wrong passwords, or unanswered challenges.
    pub count: u64,
}

/// A manual ban request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewBan {
    pub network: IpNet,
    /// Duration, ms; at most [`MANUAL_BAN_MAX_MS`](crate::limits::MANUAL_BAN_MAX_MS).
    #[serde(rename = "lasts_ms")]
    pub duration_ms: u64,
    /// Shown in the ban list; may be empty.
    pub reason: String,
    /// The node that received the command.
    pub node: NodeId,
}

/// The banned source and account; an empty account means all accounts.
pub type BanKey = (IpAddr, String);

/// A banned source.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BanRow {
    /// Normalised by [`source_of`].
    pub source: IpAddr,
    /// The affected account; empty if the ban covers the whole source.
    pub account: String,
    #[serde(rename = "hold")]
    pub level: BanLevel,
    #[serde(rename = "why")]
    pub cause: BanReason,
    /// Wrong passwords, or unanswered challenges, counted by the node.
    pub count: u64,
    /// The node that detected it.
    pub node: NodeId,
    pub since: TimeMs,
    pub until: TimeMs,
    /// The prefix length of a network ban. `source` is then the network address.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub prefix: Option<u8>,
    /// The operator's reason for a manual ban.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub reason: String,
}

impl BanRow {
    /// The source for display: an address, or a network such as `198.51.100.0/24`.
    pub fn name(&self) -> String {
        match self.prefix {
            Some(prefix) => format!("{}/{prefix}", self.source),
            None => self.source.to_string(),
        }
    }

    pub fn network(&self) -> Option<IpNet> {
        IpNet::new(self.source, self.prefix?).ok()
    }

    pub fn key(&self) -> BanKey {
        (self.source, self.account.clone())
    }
}
