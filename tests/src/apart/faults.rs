//! Faults of the machines of such a cluster, and their repair.
//!
//! A link is cut where a machine is plugged in. Or messages in one direction between two
//! machines are lost silently: a neighbour entry names a card that does not exist. A machine
//! falls silent when its only process is stopped; its kernel still accepts what is sent to it,
//! like that of a starved or suspended machine.

use std::net::IpAddr;
use std::time::Instant;

use nix::sys::signal::Signal;

use super::{Apart, at, in_namespace, service};
use crate::programs::{ip, run};

/// The address of a card that does not exist (locally administered).
const NOBODY: &str = "02:00:00:00:00:ff";
/// The port of the death watch.
const CLUSTER_PORT: u16 = 7_400;

impl Apart {
    /// Unplugs a node: neither nodes nor phones reach it.
    pub fn cut(&self, number: u8) {
        ip(&format!("link set n{number} down")).expect("the link is there");
    }

    /// Plugs it in again.
    pub fn mend(&self, number: u8) {
        ip(&format!("link set n{number} up")).expect("the link is there");
    }

    /// A machine loses its power: its node ends, and nothing tells the others. Returns when that was.
    pub fn pull_plug(&mut self, number: u8) -> Instant {
        self.cut(number);
        self.kill_process(number)
    }

    /// Its power is back, and its node starts.
    pub fn plug_in(&mut self, number: u8) {
        self.mend(number);
        self.run(number);
    }

    /// From now on, everything that `from` sends to `address` is lost silently.
    pub fn lose(&self, from: u8, address: IpAddr) {
        let name = self.namespace(from);
        let entry = format!("{address} lladdr {NOBODY} dev lan nud permanent");
        ip(&format!("-n {name} neigh replace {entry}")).expect("the namespace is there");
    }

    /// Ends [`Apart::lose`], if it is in effect.
    pub fn carry(&self, from: u8, address: IpAddr) {
        let name = self.namespace(from);
        let _ = ip(&format!("-n {name} neigh delete {address} dev lan"));
    }

    /// Two nodes lose all messages to each other. Phones reach both.
    pub fn separate(&self, one: u8, other: u8) {
        self.lose(one, service(other).ip());
        self.lose(other, service(one).ip());
    }

    /// Ends [`Apart::separate`].
    pub fn join(&self, one: u8, other: u8) {
        self.carry(one, service(other).ip());
        self.carry(other, service(one).ip());
    }

    /// Separates a node from all others.
    pub fn isolate(&self, number: u8) {
        let others = self.numbers().filter(|other| *other != number);
        others.for_each(|other| self.separate(number, other));
    }

    /// Separates every node from every other. The first lost direction breaks a link, so that no
    /// majority is left for long that could give up the rest.
    pub fn isolate_all(&self) {
        for is_upwards in [true, false] {
            for from in self.numbers() {
                let others = self.numbers().filter(|to| *to != from);
                let others = others.filter(|to| (*to > from) == is_upwards);
                others.for_each(|to| self.lose(from, service(to).ip()));
            }
        }
    }

    /// How often the nodes have logged this message so far.
    pub fn said(&self, message: &str) -> usize {
        let events = self.numbers().flat_map(|number| self.log(number));
        let same = events.filter(|event| event["fields"]["message"] == message);
        same.count()
    }

    /// Joins a node to all others.
    pub fn rejoin(&self, number: u8) {
        let others = self.numbers().filter(|other| *other != number);
        others.for_each(|other| self.join(number, other));
    }

    /// Stops a node's process.
    pub fn freeze(&self, number: u8) {
        self.signal(number, Signal::SIGSTOP);
    }

    /// Lets it go on.
    pub fn thaw(&self, number: u8) {
        self.signal(number, Signal::SIGCONT);
    }

    pub(super) fn signal(&self, number: u8, signal: Signal) {
        self.node(number).signal(signal);
    }

    /// Resets all TCP connections of the death watch of a living node, in both directions. Returns
    /// how many.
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

    /// The firewall of a live node rejects TCP on the cluster port, as a closed port would.
    pub fn reject(&self, number: u8) {
        let rule = format!("tcp dport {CLUSTER_PORT} reject with tcp reset");
        let chain = format!("chain input {{ type filter hook input priority 0; {rule}; }}");
        self.nft(number, &format!("table inet fault {{ {chain}; }}"));
        self.reset_connections(number);
    }

    /// Ends [`Apart::reject`].
    pub fn accept(&self, number: u8) {
        self.nft(number, "delete table inet fault");
    }

    fn nft(&self, number: u8, script: &str) {
        let mut command = std::process::Command::new("ip");
        let (code, _, err) = run(command.args(["netns", "exec", &self.namespace(number), "nft", script]));
        assert_eq!(code, 0, "nft: {err}");
    }

    /// Runs `act` on a node's machine, as an operator would who cannot reach it otherwise.
    pub fn on_machine<T: Send>(&self, number: u8, act: impl FnOnce() -> T + Send) -> T {
        in_namespace(&self.namespace(number), act)
    }

    /// Ends a node with SIGTERM and waits until it is gone.
    pub fn end(&mut self, number: u8) {
        self.nodes[at(number)].take().expect("the node runs").terminate();
    }
}
