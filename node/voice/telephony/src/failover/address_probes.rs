//! Probes the service addresses of the other nodes with SIP OPTIONS. A node whose firewall drops SIP cannot detect that
//! itself: it is up and holds its addresses, but never receives a call.
//!
//! A failed probe counts only while a third node responds. Otherwise the problem may be local, or all firewalls may
//! admit only the networks of phones and carriers. This therefore needs three nodes on one network (`takeover =
//! "address"`). Routed addresses are not probed, since nodes need no route to them.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use strowger_cluster::beat;
use strowger_model::ids::NodeId;
use strowger_model::site::FailoverMode;
use strowger_platform::fault::code;
use strowger_sip::message::format_host;
use strowger_state::State;
use tokio::net::UdpSocket;

use crate::Shared;

const EVERY: Duration = Duration::from_secs(4);
const PATIENCE: Duration = Duration::from_secs(1);
/// Consecutive failures that raise the alarm. The addresses of a dead node move long before that.
const SILENCES: u32 = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Held {
    address: IpAddr,
    holder: NodeId,
}

/// Consecutive probe failures per address.
#[derive(Default)]
struct Silences(BTreeMap<Held, u32>);

impl Silences {
    /// Records one round of probes, each with whether it got a response.
    fn note(&mut self, round: &[(Held, bool)]) {
        let is_telling = |silent: &Held| {
            round.iter().any(|(other, answers)| {
                // A response in the other IP family does not show that this host can reach the failed address's family.
                let is_alike = other.address.is_ipv4() == silent.address.is_ipv4();
                *answers && is_alike && other.holder != silent.holder
            })
        };
        let silent = round.iter().filter(|(_, answers)| !answers);
        let counted = silent.filter(|(held, _)| is_telling(held));
        let counted = counted.map(|(held, _)| {
            let before = self.0.get(held).copied().unwrap_or_default();
            (*held, before.saturating_add(1))
        });
        self.0 = counted.collect();
    }

    fn closed(&self) -> impl Iterator<Item = Held> {
        let closed = self.0.iter().filter(|(_, times)| **times >= SILENCES);
        closed.map(|(held, _)| *held)
    }
}

pub async fn run(shared: Arc<Shared>) {
    let (mut silences, mut raised) = (Silences::default(), Vec::new());
    let port = shared.ports.udp;
    loop {
        tokio::time::sleep_until(beat::aligned_deadline(EVERY)).await;
        let asked = held_elsewhere(&shared.state.read(), shared.node);
        let round = asked.into_iter().map(|held| async move {
            let answer = tokio::time::timeout(PATIENCE, ask((held.address, port).into())).await;
            (held, matches!(answer, Ok(Ok(()))))
        });
        silences.note(&join_all(round).await);
        let closed: Vec<Held> = {
            let state = shared.state.read();
            let is_ours = |held: &Held| teller(&state, held.holder) == Some(shared.node);
            silences.closed().filter(is_ours).collect()
        };
        for Held { address, .. } in raised.iter().filter(|held| !closed.contains(held)) {
            let key = address.to_string();
            shared.conditions.clear(code::ADDRESS_SILENT, &key);
        }
        for Held { address, holder } in &closed {
            shared.conditions.critical(
                code::ADDRESS_SILENT,
                address.to_string(),
                format!("{address} on {holder} is not responding to SIP: calls to it fail"),
                format!("open port {port} in the firewall on {holder}; meanwhile, run `strowger node drain {holder}`"),
            );
        }
        raised = closed;
    }
}

/// The service addresses that other nodes serve.
fn held_elsewhere(state: &State, own: NodeId) -> Vec<Held> {
    let mut sites = state.sites.values();
    if sites.any(|row| row.site.takeover == FailoverMode::Reinvite) {
        return Vec::new();
    }
    let rows = state.addresses.values();
    let served = rows.filter(|row| row.trouble.is_none() && !row.routed);
    let held = served.filter_map(|row| {
        let holder = row.holder.filter(|holder| *holder != own)?;
        let address = row.address;
        Some(Held { address, holder })
    });
    held.collect()
}

/// The single node that raises the alarm for the addresses of `holder`.
fn teller(state: &State, holder: NodeId) -> Option<NodeId> {
    let up = state.nodes.values().filter(|node| node.up);
    up.map(|node| node.id).find(|node| *node != holder)
}

/// Sends an OPTIONS and waits for any response. It uses an ephemeral port: a stateful firewall admits replies to
/// outgoing traffic, so probes between SIP ports would open pinholes for each other.
async fn ask(to: SocketAddr) -> io::Result<()> {
    let any: IpAddr = match to {
        SocketAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        SocketAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    };
    let socket = UdpSocket::bind((any, 0)).await?;
    socket.connect(to).await?;
    let (own, unique) = (socket.local_addr()?, rand::random::<u64>());
    if own.ip() == Ipv4Addr::LOCALHOST || own.ip() == to.ip() {
        // There is no firewall between nodes on one host.
        return Ok(());
    }
    let host = format_host(own.ip());
    let request = format!(
        "OPTIONS sip:{to} SIP/2.0\r\nVia: SIP/2.0/UDP {own};branch=z9hG4bK{unique:x};rport\r\n\
         Max-Forwards: 70\r\nFrom: <sip:{host}>;tag={unique:x}\r\nTo: <sip:{to}>\r\n\
         Call-ID: {unique:x}\r\nCSeq: 1 OPTIONS\r\nContent-Length: 0\r\n\r\n"
    );
    socket.send(request.as_bytes()).await?;
    socket.recv(&mut [0; 16]).await.map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The unreachable addresses after these rounds. Node 2 holds the first address and node 3 the second.
    fn closed_after(rounds: &[[bool; 2]]) -> Vec<IpAddr> {
        let mut silences = Silences::default();
        for answers in rounds {
            let round = [2, 3].into_iter().zip(answers);
            let round = round.map(|(node, answers)| {
                let (address, holder) = (at(node), NodeId(node.into()));
                (Held { address, holder }, *answers)
            });
            silences.note(&round.collect::<Vec<_>>());
        }
        silences.closed().map(|held| held.address).collect()
    }

    fn at(last: u8) -> IpAddr {
        IpAddr::from([192, 0, 2, last])
    }

    #[test]
    fn silence_counts_while_a_third_node_answers() {
        let (silent, both, none) = ([false, true], [true, true], [false, false]);
        assert_eq!(closed_after(&[silent; 3]), [at(2)]);
        assert!(closed_after(&[silent, silent, both, silent]).is_empty());
        assert!(closed_after(&[silent, silent, silent, both]).is_empty());
        assert!(closed_after(&[none; 5]).is_empty(), "the problem may be local");
    }
}
