//! Fault injection and repair for a [`NetnsCluster`].
//!
//! A link is cut by taking its bridge port down. One-way loss uses a neighbour entry with a nonexistent MAC address. A
//! frozen node is stopped with SIGSTOP; its kernel still accepts packets, like that of a starved or suspended machine.

use std::net::IpAddr;
use std::time::Instant;

use nix::sys::signal::Signal;

use super::{NetnsCluster, in_namespace, index_of, service};
use crate::binaries::{ip, run};

/// A locally administered MAC address that no interface has.
const BLACKHOLE_MAC: &str = "02:00:00:00:00:ff";
/// The port of the TCP connections that detect node crashes.
const CLUSTER_PORT: u16 = 7_400;

impl NetnsCluster {
    /// Takes a node's link down, cutting it off from both nodes and phones.
    pub fn link_down(&self, number: u8) {
        ip(&format!("link set n{number} down")).expect("the link exists");
    }

    /// Brings a node's link back up.
    pub fn link_up(&self, number: u8) {
        ip(&format!("link set n{number} up")).expect("the link exists");
    }

    /// Simulates a power loss: the node dies without its peers getting a FIN or RST. Returns the time of the kill.
    pub fn power_off(&mut self, number: u8) -> Instant {
        self.link_down(number);
        self.kill_process(number)
    }

    /// Restores the link and restarts the node.
    pub fn power_on(&mut self, number: u8) {
        self.link_up(number);
        self.run(number);
    }

    /// Silently drops everything that `from` sends to `address`.
    pub fn blackhole(&self, from: u8, address: IpAddr) {
        let name = self.namespace(from);
        let entry = format!("{address} lladdr {BLACKHOLE_MAC} dev lan nud permanent");
        ip(&format!("-n {name} neigh replace {entry}")).expect("the namespace exists");
    }

    /// Undoes [`Self::blackhole`], if it is in effect.
    pub fn remove_blackhole(&self, from: u8, address: IpAddr) {
        let name = self.namespace(from);
        let _ = ip(&format!("-n {name} neigh delete {address} dev lan"));
    }

    /// Partitions two nodes from each other. Phones still reach both.
    pub fn partition(&self, number: u8, other: u8) {
        self.blackhole(number, service(other).ip());
        self.blackhole(other, service(number).ip());
    }

    /// Undoes [`Self::partition`].
    pub fn heal(&self, number: u8, other: u8) {
        self.remove_blackhole(number, service(other).ip());
        self.remove_blackhole(other, service(number).ip());
    }

    /// Partitions a node from all others.
    pub fn isolate(&self, number: u8) {
        let others = self.numbers().filter(|other| *other != number);
        others.for_each(|other| self.partition(number, other));
    }

    /// Partitions every node from every other. All links are first cut in one direction, which is enough to break them,
    /// and then in the other. This way no majority survives long enough to declare the remaining nodes down.
    pub fn isolate_all(&self) {
        for is_ascending in [true, false] {
            for from in self.numbers() {
                let others = self.numbers().filter(|to| *to != from);
                let others = others.filter(|to| (*to > from) == is_ascending);
                others.for_each(|to| self.blackhole(from, service(to).ip()));
            }
        }
    }

    /// How many times the nodes have logged this message.
    pub fn log_count(&self, message: &str) -> usize {
        let events = self.numbers().flat_map(|number| self.log(number));
        let matching = events.filter(|event| event["fields"]["message"] == message);
        matching.count()
    }

    /// Undoes [`Self::isolate`].
    pub fn rejoin(&self, number: u8) {
        let others = self.numbers().filter(|other| *other != number);
        others.for_each(|other| self.heal(number, other));
    }

    /// Suspends a node with SIGSTOP.
    pub fn freeze(&self, number: u8) {
        self.signal(number, Signal::SIGSTOP);
    }

    /// Resumes a frozen node.
    pub fn thaw(&self, number: u8) {
        self.signal(number, Signal::SIGCONT);
    }

    pub(super) fn signal(&self, number: u8, signal: Signal) {
        self.node(number).signal(signal);
    }

    /// Resets a live node's inbound and outbound TCP connections on the cluster port. Returns their number.
    pub fn reset_connections(&self, number: u8) -> usize {
        let port = CLUSTER_PORT;
        let mut command = std::process::Command::new("ip");
        command
            .args(["netns", "exec", &self.namespace(number)])
            .args(["ss", "-t", "-n", "-K", "-H", "state", "established"])
            .arg(format!("( sport = :{port} or dport = :{port} )"));
        let (code, out, err) = run(&mut command);
        assert_eq!(code, 0, "ss: {err}");
        out.lines().count()
    }

    /// Makes a live node's firewall reject TCP on the cluster port, as a closed port would.
    pub fn block_cluster_port(&self, number: u8) {
        let rule = format!("tcp dport {CLUSTER_PORT} reject with tcp reset");
        let chain = format!("chain input {{ type filter hook input priority 0; {rule}; }}");
        self.nft(number, &format!("table inet fault {{ {chain}; }}"));
        self.reset_connections(number);
    }

    /// Undoes [`Self::block_cluster_port`].
    pub fn unblock_cluster_port(&self, number: u8) {
        self.nft(number, "delete table inet fault");
    }

    fn nft(&self, number: u8, script: &str) {
        let mut command = std::process::Command::new("ip");
        let (code, _, err) = run(command.args(["netns", "exec", &self.namespace(number), "nft", script]));
        assert_eq!(code, 0, "nft: {err}");
    }

    /// Runs `action` in a node's namespace, like an operator at the local console.
    pub fn on_machine<T: Send>(&self, number: u8, action: impl FnOnce() -> T + Send) -> T {
        in_namespace(&self.namespace(number), action)
    }

    /// Stops a node with SIGTERM and waits for it to exit.
    pub fn terminate(&mut self, number: u8) {
        self.nodes[index_of(number)].take().expect("the node is running").terminate();
    }
}
