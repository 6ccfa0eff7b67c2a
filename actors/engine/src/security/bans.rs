//! Bans. Sources that brute-force passwords or scan for accounts are temporarily blocked on every node, as are manually
//! banned ones.
//!
//! Password spraying is treated like brute force on one account: for some minutes, logins from that source are accepted
//! only for extensions already registered from it. An office's existing phones therefore keep working, and new ones can
//! register afterwards.
//!
//! Invariants: an address with a registered phone or a trunk is never fully banned automatically; addresses of the
//! cluster, of trunks and of fixed devices cannot be banned manually either; bans are bounded in number and expire.

use std::net::{IpAddr, SocketAddr};

use ipnet::IpNet;
use strowger_model::command::{Rejection, Reply};
use strowger_model::deadline::Deadline;
use strowger_model::ids::NodeId;
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::security::ban::{BanKey, BanLevel, BanReason, BanRow, NewBan, Suspect, banned_network, source_of};
use strowger_model::site::{Site, TrunkSpec};
use strowger_state::Wake;

use crate::Engine;
use crate::call::legs::host_part;

/// The prefix length of a network; `None` for a single source.
fn prefix_of(network: &IpNet) -> Option<u8> {
    let host_prefix = if network.addr().is_ipv4() { 32 } else { 64 };
    Some(network.prefix_len()).filter(|prefix| *prefix < host_prefix)
}

fn overlaps(network: &IpNet, other: &IpNet) -> bool {
    network.contains(&other.network()) || other.contains(&network.network())
}

/// The IP address in a SIP URI; `None` if it has a host name.
fn address_in(uri: &str) -> Option<IpAddr> {
    let host = host_part(uri);
    let host = host.strip_prefix("sips:").unwrap_or(host);
    let host = host.strip_prefix("sip:").unwrap_or(host);
    let with_port = host.parse::<SocketAddr>().map(|address| address.ip());
    with_port.or_else(|_| host.trim_matches(['[', ']']).parse()).ok()
}

/// The trunk of a site that has an address in this network.
fn trunk_in(site: &Site, network: &IpNet) -> Option<String> {
    let is_in_network = |trunk: &TrunkSpec| {
        let mut sources = trunk.sources.iter();
        let mut servers = trunk.destinations.iter();
        sources.any(|source| overlaps(source, network))
            || servers.any(|uri| address_in(&uri.value).is_some_and(|address| network.contains(&address)))
    };
    let found = site.trunks.iter().find(|(_, trunk)| is_in_network(trunk));
    found.map(|(name, _)| format!("trunk {name}"))
}

/// The extension or agent of a site that has a static contact in this network.
fn device_in(site: &Site, network: &IpNet) -> Option<String> {
    let is_in_network = |uri: &String| address_in(uri).is_some_and(|address| network.contains(&address));
    let mut extensions = site.extensions.iter();
    let extension = extensions.find(|(_, spec)| spec.contact.iter().any(is_in_network));
    let mut agents = site.agents.iter();
    let agent = agents.find(|(_, spec)| spec.contact.iter().chain(&spec.devices).any(is_in_network));
    let extension = extension.map(|(number, _)| format!("extension {number}"));
    extension.or_else(|| agent.map(|(id, _)| format!("agent {id}")))
}

impl Engine {
    /// Bans the suspicious sources that a node has reported.
    pub(crate) fn ban_suspects(&mut self, node: NodeId, suspects: Vec<Suspect>) -> Reply {
        for suspect in suspects.into_iter().take(limits::SUSPECTS_PER_COMMAND) {
            let source = source_of(suspect.source);
            let mut account = suspect.account.unwrap_or_default();
            account.truncate(account.floor_char_boundary(limits::BANNED_ACCOUNT_BYTES));
            let key = (source, account);
            let current_level = self.state.bans.get(&key).map(|row| row.level);
            // A ban can only escalate, for example from throttling for a scan to a block for brute force.
            if let Some((level, duration_ms)) = self.ban_level_for(&key, suspect.cause)
                && current_level.is_none_or(|current_level| current_level < level)
            {
                if current_level.is_none() {
                    self.evict_ban_if_full();
                }
                let until = self.state.meta.now.plus(duration_ms);
                self.ban(BanRow {
                    source,
                    account: key.1,
                    level,
                    cause: suspect.cause,
                    count: suspect.count,
                    node,
                    since: self.state.meta.now,
                    until,
                    prefix: None,
                    reason: String::new(),
                });
            }
        }
        Reply::Done
    }

    pub(crate) fn add_ban(&mut self, new: NewBan) -> Reply {
        let network = banned_network(new.network);
        if let Some(reason) = self.manual_ban_rejection(&network) {
            return Reply::Refused(Rejection::Conflict(reason));
        }
        let source = source_of(network.addr());
        let key = (source, String::new());
        if !self.state.bans.contains_key(&key) {
            self.evict_ban_if_full();
        }
        let now = self.state.meta.now;
        self.ban(BanRow {
            source,
            account: key.1,
            level: BanLevel::Banned,
            cause: BanReason::Manual,
            count: 0,
            node: new.node,
            since: now,
            until: now.plus(new.duration_ms.min(limits::MANUAL_BAN_MAX_MS)),
            prefix: prefix_of(&network),
            reason: new.reason,
        });
        Reply::Done
    }

    /// The reason why a network cannot be banned manually, if any.
    fn manual_ban_rejection(&self, network: &IpNet) -> Option<String> {
        let (min, min_v6) = limits::BANNED_PREFIXES;
        let min = if network.addr().is_ipv4() { min } else { min_v6 };
        if network.prefix_len() < min {
            let reason = format!("{network} is too large: the prefix has {min} bits at least");
            return Some(reason);
        }
        let nodes = self.state.nodes.values().map(|row| row.address);
        let mut local = nodes.chain(self.state.addresses.keys().copied());
        if let Some(local) = local.find(|local| network.contains(local)) {
            return Some(format!("{local} is an address of this exchange"));
        }
        let mut sites = self.state.sites.values().map(|row| &row.site);
        let peer = sites.find_map(|site| {
            let trunk = trunk_in(site, network);
            trunk.or_else(|| device_in(site, network))
        });
        if let Some(peer) = peer {
            return Some(format!("{peer} has an address there"));
        }
        // Both bans would have the same key, so one would overwrite the other.
        let key = (source_of(network.addr()), String::new());
        let existing = self.state.bans.get(&key);
        let existing = existing.filter(|row| row.cause == BanReason::Manual);
        let other = existing.filter(|row| row.prefix != prefix_of(network));
        if let Some(other) = other.map(BanRow::name) {
            return Some(format!("{other} is held back already: lift that first"));
        }
        let is_new = existing.is_none() && prefix_of(network).is_some();
        let networks = self.state.bans.values().filter(|row| row.prefix.is_some());
        let is_full = is_new && networks.count() >= limits::BANNED_NETWORKS;
        is_full.then(|| "too many networks are held back: lift one first".to_owned())
    }

    fn ban(&mut self, row: BanRow) {
        let reason = match row.reason.as_str() {
            "" => row.cause.as_str(),
            reason => reason,
        };
        let fields = [
            ("account", Value::from(row.account.as_str())),
            ("hold", row.level.as_str().into()),
            ("why", reason.into()),
            ("until", row.until.rfc3339().into()),
        ];
        self.event("source.banned", row.name(), fields);
        let (source, account) = row.key();
        self.state.set_deadline(row.until, Deadline::Ban(source, account));
        self.state.bans.insert(row);
        self.state.batch.wakes.push(Wake::Cluster);
    }

    /// The ban level and duration in ms for a source. `None` if it is exempt, such as a carrier that authenticates by
    /// IP address.
    fn ban_level_for(&self, (source, account): &BanKey, reason: BanReason) -> Option<(BanLevel, u64)> {
        if !account.is_empty() {
            return Some((BanLevel::Account, limits::BAN_ACCOUNT_MS));
        }
        let sites = self.state.sites.values().map(|row| &row.site);
        let trunks = sites.flat_map(|site| site.trunks.values());
        let mut networks = trunks.flat_map(|trunk| &trunk.sources);
        if networks.any(|network| network.contains(source) || source_of(network.addr()) == *source) {
            return None;
        }
        let rows = self.state.registrations.values();
        let mut phones = rows.flat_map(|row| &row.bindings);
        let has_phones = phones.any(|phone| source_of(phone.flow.remote.ip()) == *source);
        let level = match (reason, has_phones) {
            (BanReason::ManyAccounts, _) => {
                return Some((BanLevel::Logins, limits::BAN_ACCOUNT_MS));
            }
            (BanReason::BruteForce, false) | (BanReason::Manual, _) => BanLevel::Banned,
            // Only throttle: a scan can be faked with spoofed datagrams, whereas brute force has to answer a challenge.
            // A source with registered phones is never fully banned.
            (BanReason::BruteForce, true) | (BanReason::Scan, false) => BanLevel::Throttled,
            // Many phones booting at once look like a scan.
            (BanReason::Scan, true) => return None,
        };
        Some((level, limits::BAN_MS))
    }

    fn evict_ban_if_full(&mut self) {
        if self.state.bans.len() < limits::BANS {
            return;
        }
        let first = self.state.bans.values().min_by_key(|row| row.until);
        let first = first.map(|row| (row.key(), row.until));
        if let Some((key, until)) = first {
            self.state.bans.remove(&key);
            self.cancel_deadline(until, Deadline::Ban(key.0, key.1));
        }
    }

    pub(crate) fn lift_ban(&mut self, source: IpAddr) -> Reply {
        let source = source_of(source);
        let keys = self.state.bans.keys_if(|(banned, _), _| *banned == source);
        if keys.is_empty() {
            let mut enclosing = self.state.bans.values().filter_map(BanRow::network);
            let enclosing = enclosing.find(|network| network.contains(&source));
            let enclosing = enclosing.map(|network| format!(" alone; {network} is banned"));
            let subject = format!("ban of {source}{}", enclosing.unwrap_or_default());
            return Reply::Refused(Rejection::NotFound(subject));
        }
        for key in keys {
            self.end_ban(&key);
        }
        Reply::Done
    }

    /// Expires a ban, unless it has been replaced by a later one. A password-spraying ban is downgraded to throttling
    /// rather than lifted, because it may have replaced a throttle, and the source must not escape that by guessing
    /// passwords.
    pub(crate) fn on_ban_deadline(&mut self, key: &BanKey) {
        let row = self.state.bans.get(key);
        let Some(row) = row.filter(|row| row.until <= self.state.meta.now).cloned() else {
            return;
        };
        let until = row.since.plus(limits::BAN_MS);
        if row.level == BanLevel::Logins && until > self.state.meta.now {
            let level = BanLevel::Throttled;
            return self.ban(BanRow { level, until, ..row });
        }
        self.end_ban(key);
    }

    fn end_ban(&mut self, key: &BanKey) {
        let Some(row) = self.state.bans.remove(key) else {
            return;
        };
        let fields = [("account", Value::from(row.account.as_str()))];
        self.event("source.unbanned", row.name(), fields);
        self.state.batch.wakes.push(Wake::Cluster);
    }
}
