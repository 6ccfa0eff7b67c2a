//! Probes the service addresses of the other nodes with SIP OPTIONS. A node whose firewall drops SIP cannot detect that
//! itself: it is up and holds its addresses, but never receives a call.
//!
//! A failed probe counts only if a third node responds in the same round. Otherwise the problem may be on the probing
//! node, or every firewall may admit only the networks of phones and carriers. The check therefore needs three nodes on
//! one network (`takeover = "address"`). Routed addresses are not probed, since nodes need no route to them.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use strowger_cluster::ticker;
use strowger_model::ids::NodeId;
use strowger_model::site::FailoverMode;
use strowger_platform::operator_error::code;
use strowger_sip::message::format_host;
use strowger_state::State;
use tokio::net::UdpSocket;

use crate::Shared;

const PROBE_INTERVAL: Duration = Duration::from_secs(4);
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);
/// Consecutive failures that raise the alarm. The addresses of a dead node move long before that.
const FAILURE_THRESHOLD: u32 = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Target {
    address: IpAddr,
    holder: NodeId,
}

/// Consecutive probe failures per address.
#[derive(Default)]
struct ProbeFailures(BTreeMap<Target, u32>);

impl ProbeFailures {
    /// Records one round of probes, each with whether it got a response.
    fn record_round(&mut self, round: &[(Target, bool)]) {
        let is_conclusive = |failed: &Target| {
            round.iter().any(|(other, responded)| {
                // A response in the other IP family does not show that this host can reach the failed address's family.
                let is_same_family = other.address.is_ipv4() == failed.address.is_ipv4();
                *responded && is_same_family && other.holder != failed.holder
            })
        };
        let failed = round.iter().filter(|(_, responded)| !responded);
        let counted = failed.filter(|(target, _)| is_conclusive(target));
        let counted = counted.map(|(target, _)| {
            let previous = self.0.get(target).copied().unwrap_or_default();
            (*target, previous.saturating_add(1))
        });
        self.0 = counted.collect();
    }

    fn unreachable(&self) -> impl Iterator<Item = Target> {
        let unreachable = self.0.iter().filter(|(_, count)| **count >= FAILURE_THRESHOLD);
        unreachable.map(|(target, _)| *target)
    }
}

pub async fn run(shared: Arc<Shared>) {
    let (mut failures, mut raised) = (ProbeFailures::default(), Vec::new());
    let port = shared.ports.udp;
    loop {
        tokio::time::sleep_until(ticker::aligned_deadline(PROBE_INTERVAL)).await;
        let targets = remote_targets(&shared.state.read(), shared.node);
        let round = targets.into_iter().map(|target| async move {
            let response = tokio::time::timeout(PROBE_TIMEOUT, probe((target.address, port).into())).await;
            (target, matches!(response, Ok(Ok(()))))
        });
        failures.record_round(&join_all(round).await);
        let unreachable: Vec<Target> = {
            let state = shared.state.read();
            let is_reporter = |target: &Target| reporting_node(&state, target.holder) == Some(shared.node);
            failures.unreachable().filter(is_reporter).collect()
        };
        for Target { address, .. } in raised.iter().filter(|target| !unreachable.contains(target)) {
            let key = address.to_string();
            shared.alarms.clear(code::ADDRESS_UNREACHABLE, &key);
        }
        for Target { address, holder } in &unreachable {
            shared.alarms.critical(
                code::ADDRESS_UNREACHABLE,
                address.to_string(),
                format!("{address} on {holder} is not responding to SIP: calls to it fail"),
                format!("open port {port} in the firewall on {holder}; meanwhile, run `strowger node drain {holder}`"),
            );
        }
        raised = unreachable;
    }
}

/// The service addresses that other nodes serve.
fn remote_targets(state: &State, local_node: NodeId) -> Vec<Target> {
    let mut sites = state.sites.values();
    if sites.any(|row| row.site.failover == FailoverMode::Reinvite) {
        return Vec::new();
    }
    let rows = state.addresses.values();
    let served = rows.filter(|row| row.holder_error.is_none() && !row.routed);
    let targets = served.filter_map(|row| {
        let holder = row.holder.filter(|holder| *holder != local_node)?;
        let address = row.address;
        Some(Target { address, holder })
    });
    targets.collect()
}

/// The single node that raises the alarm for the addresses of `holder`.
fn reporting_node(state: &State, holder: NodeId) -> Option<NodeId> {
    let up = state.nodes.values().filter(|node| node.up);
    up.map(|node| node.id).find(|node| *node != holder)
}

/// Sends an OPTIONS and waits for any response. It uses an ephemeral port: a stateful firewall admits replies to
/// outgoing traffic, so probes between SIP ports would open pinholes for each other.
async fn probe(to: SocketAddr) -> io::Result<()> {
    let any: IpAddr = match to {
        SocketAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        SocketAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    };
    let socket = UdpSocket::bind((any, 0)).await?;
    socket.connect(to).await?;
    let (local, nonce) = (socket.local_addr()?, rand::random::<u64>());
    if local.ip() == Ipv4Addr::LOCALHOST || local.ip() == to.ip() {
        // There is no firewall between nodes on one host.
        return Ok(());
    }
    let host = format_host(local.ip());
    let request = format!(
        "OPTIONS sip:{to} SIP/2.0\r\nVia: SIP/2.0/UDP {local};branch=z9hG4bK{nonce:x};rport\r\n\
         Max-Forwards: 70\r\nFrom: <sip:{host}>;tag={nonce:x}\r\nTo: <sip:{to}>\r\n\
         Call-ID: {nonce:x}\r\nCSeq: 1 OPTIONS\r\nContent-Length: 0\r\n\r\n"
    );
    socket.send(request.as_bytes()).await?;
    socket.recv(&mut [0; 16]).await.map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The unreachable addresses after these rounds. Node 2 holds the first address and node 3 the second.
    fn unreachable_after(rounds: &[[bool; 2]]) -> Vec<IpAddr> {
        let mut failures = ProbeFailures::default();
        for responses in rounds {
            let round = [2, 3].into_iter().zip(responses);
            let round = round.map(|(node, responded)| {
                let (address, holder) = (ip(node), NodeId(node.into()));
                (Target { address, holder }, *responded)
            });
            failures.record_round(&round.collect::<Vec<_>>());
        }
        failures.unreachable().map(|target| target.address).collect()
    }

    fn ip(last: u8) -> IpAddr {
        IpAddr::from([192, 0, 2, last])
    }

    #[test]
    fn failures_count_only_while_a_third_node_responds() {
        let (silent, both, none) = ([false, true], [true, true], [false, false]);
        assert_eq!(unreachable_after(&[silent; 3]), [ip(2)]);
        assert!(unreachable_after(&[silent, silent, both, silent]).is_empty());
        assert!(unreachable_after(&[silent, silent, silent, both]).is_empty());
        assert!(unreachable_after(&[none; 5]).is_empty(), "the problem may be local");
    }
}
