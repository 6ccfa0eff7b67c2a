//! Sources that are held back for a while, on every node: after many wrong passwords, after a search for
//! accounts, or by hand.

use std::net::{IpAddr, Ipv6Addr};

use ipnet::IpNet;
use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use crate::ids::NodeId;
use crate::time::TimeMs;

/// The address that stands for one source: an IPv4 address, or the /64 of an IPv6 address, since a customer
/// of any provider has at least a whole /64.
pub fn source_of(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V4(address) => address.into(),
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() >> 64 << 64).into(),
    }
}

/// The network that a ban by hand concerns: in whole sources, and with IPv4 addresses written as such.
pub fn banned_network(network: IpNet) -> IpNet {
    let network = network.trunc();
    let (address, prefix) = (network.addr(), network.prefix_len());
    let is_mapped = address.is_ipv6() && address.to_canonical().is_ipv4() && prefix >= 96;
    let whole = match address {
        _ if is_mapped => IpNet::new(address.to_canonical(), prefix - 96),
        IpAddr::V4(_) => return network,
        IpAddr::V6(_) => IpNet::new(address, prefix.min(64)),
    };
    whole.map_or(network, |whole| whole.trunc())
}

named_enum! {
    /// The reason for which a source is held back.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    #[serde(rename = "Offence")]
    pub enum BanReason {
        /// Wrong passwords.
        Guesses = "wrong passwords",
        /// Many requests that were asked for a password and never gave one.
        Scan = "scan",
        /// Somebody has given the ban by hand.
        ByHand = "by hand",
        /// Wrong passwords for many accounts, perhaps the same one for all of them.
        ManyAccounts = "many accounts",
    }
}

named_enum! {
    /// How far a source is held back.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
    #[serde(rename = "Hold")]
    pub enum BanLevel {
        /// Passwords of one account are not checked there. Others log in as always.
        Account = "account",
        /// Senders that nobody knows have little room. Phones that are known go on.
        Slowed = "slowed",
        /// The same, and passwords are checked only for extensions that have a phone there.
        Logins = "logins",
        /// Nothing is taken from senders that nobody knows.
        Banned = "banned",
    }
}

/// A source that a node has noticed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Suspect {
    /// The source, as [`source_of`] names it.
    pub source: IpAddr,
    /// The account, if only one was tried.
    pub account: Option<String>,
    pub why: BanReason,
    /// Wrong passwords, or requests without one.
    pub count: u64,
}

/// A ban that somebody gives by hand.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewBan {
    pub network: IpNet,
    /// How long it lasts, ms; at most [`BAN_BY_HAND_MS`](crate::limits::BAN_BY_HAND_MS).
    pub lasts_ms: u64,
    /// Why, for everybody who sees the list; may be empty.
    pub reason: String,
    /// The node that took the command.
    pub node: NodeId,
}

/// The source of a ban, and the account; an empty text stands for all accounts.
pub type BanKey = (IpAddr, String);

/// A source that is held back.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BanRow {
    /// The source, as [`source_of`] names it.
    pub source: IpAddr,
    /// The account that is concerned; empty if all senders there are.
    pub account: String,
    /// How far it is held back.
    pub hold: BanLevel,
    pub why: BanReason,
    /// Wrong passwords, or requests without one, that the node had counted.
    pub count: u64,
    /// The node that has noticed it.
    pub node: NodeId,
    pub since: TimeMs,
    pub until: TimeMs,
    /// The bits that all addresses of a network have in common, if the ban is for one. Its first address is then
    /// the source.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub prefix: Option<u8>,
    /// The reason that was given with a ban by hand.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub reason: String,
}

impl BanRow {
    /// The source as people write it: an address, or a network such as `198.51.100.0/24`.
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
