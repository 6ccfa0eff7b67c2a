//! Callers and agents during the upgrade: callers who keep their positions in an unstaffed queue, agents whose state
//! must not change, and agents who sign in and out.

use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use strowger_tests::cluster::MUSIC_HZ;
use strowger_tests::netns_cluster::{NetnsCluster, nth_phone_ip};
use strowger_tests::phone::{Call, Phone};
use strowger_tests::poll::{DEADLINE, eventually, poll_until};

use crate::failover::chaos::load::AGENT_HZ;

/// The unstaffed queue's number.
pub const UNSTAFFED_QUEUE: &str = "5009";
/// Agents whose state must not change: paused, signed out, ready at a device, ready at a phone.
const STEADY: [&str; 4] = ["k001", "k002", "k003", "a1"];
/// The agent who signs in and out by command, and the one who does so by feature code.
const BY_COMMAND: &str = "k004";
const BY_CODE: &str = "a2";

/// A waiting caller.
struct Waiter {
    from: String,
    call: Call,
    queued_at: Instant,
    _phone: Phone,
}

pub struct Centre {
    servers: Vec<SocketAddr>,
    waiters: Vec<Waiter>,
    /// The initial API rows of the [`STEADY`] agents.
    steady: Vec<Value>,
    _steady_phone: Phone,
    feature_code_phone: Phone,
    registering_phone: Phone,
    round: usize,
}

/// The IP address of this module's phones. The load generator uses lower ones.
fn address() -> IpAddr {
    nth_phone_ip(15)
}

fn phone(user: &str, server: SocketAddr) -> Phone {
    let phone = Phone::new(address(), user, &format!("secret-{user}"), 500);
    assert_eq!(phone.register(server, 3_600), Some(200), "{user}");
    phone
}

/// Dials a feature code. Returns an error, if any.
fn dial(phone: &Phone, server: SocketAddr, code: &str) -> Option<String> {
    let call = phone.call(server, code);
    let succeeded = call.answered(DEADLINE) && call.ended(DEADLINE).is_some_and(|v| v.ended_by_peer);
    (!succeeded).then(|| format!("{code} via {server}: {:?}", call.view()))
}

impl Centre {
    pub fn launch(cluster: &NetnsCluster, servers: &[SocketAddr], waiting: usize) -> Self {
        let steady_phone = phone("1002", servers[0]);
        assert_eq!(dial(&steady_phone, servers[0], "*11"), None);
        for args in [&["agent", "pause", "k001", "--reason", "lunch"][..], &["agent", "sign-out", "k002"]] {
            let (code, _, err) = cluster.command(args);
            assert_eq!(code, 0, "{err}");
        }
        let waiters = (0..waiting).map(|n| {
            let from = format!("77{n:03}");
            let phone = Phone::new(address(), &from, "", 440);
            let call = phone.call(servers[n % servers.len()], UNSTAFFED_QUEUE);
            assert!(call.answered(DEADLINE), "{:?}", call.view());
            Waiter { from, call, queued_at: Instant::now(), _phone: phone }
        });
        let waiters = waiters.collect();
        let steady = eventually(DEADLINE, "the agents reach their initial states", || {
            let rows = steady_agents(cluster, 1)?;
            let states: Vec<&str> = rows.iter().filter_map(|row| row["state"].as_str()).collect();
            (states == ["paused", "signed_out", "ready", "ready"]).then_some(rows)
        });
        Self {
            servers: servers.to_vec(),
            waiters,
            steady,
            _steady_phone: steady_phone,
            feature_code_phone: phone("1003", servers[1]),
            registering_phone: phone("1004", servers[2]),
            round: 0,
        }
    }

    /// Checks that callers keep their positions, that agents keep their states, and that agents can sign in and out on
    /// every node. Returns the failures.
    pub fn check(&mut self, cluster: &NetnsCluster) -> Vec<String> {
        let mut failures = Vec::new();
        for waiter in &self.waiters {
            waiter.call.audio().clear_samples();
        }
        for waiter in &self.waiters {
            let music = || waiter.call.audio().detects_tone(MUSIC_HZ).then_some(());
            if poll_until(DEADLINE, music).is_none() {
                failures.push(format!("no music: {:?}", waiter.call.view()));
            }
        }
        for node in cluster.numbers() {
            let expected_order: Vec<&str> = self.waiters.iter().map(|waiter| waiter.from.as_str()).collect();
            let mut observed = None;
            let unchanged = poll_until(DEADLINE, || {
                observed = Some((queue_order(cluster, node)?, steady_agents(cluster, node)?));
                let (current_order, current_agents) = observed.as_ref()?;
                (*current_order == expected_order && *current_agents == self.steady).then_some(())
            });
            if unchanged.is_none() {
                let (before, now) = (&self.steady, &observed);
                failures.push(format!("node {node}: {expected_order:?} {before:?}, now {now:?}"));
            }
        }
        for node in cluster.numbers() {
            for (kind, state) in [("agent_sign_out", "signed_out"), ("agent_sign_in", "ready")] {
                failures.extend(command(cluster, node, kind));
                failures.extend(check_agent_state(cluster, BY_COMMAND, state));
            }
        }
        let server = self.servers[self.round % self.servers.len()];
        let (code, state) = [("*11", "ready"), ("*12", "signed_out")][self.round % 2];
        self.round += 1;
        failures.extend(dial(&self.feature_code_phone, server, code));
        failures.extend(check_agent_state(cluster, BY_CODE, state));
        self.register(cluster);
        failures
    }

    /// Registers a phone through every service address.
    pub fn register(&self, cluster: &NetnsCluster) {
        for server in &self.servers {
            let status = self.registering_phone.register(*server, 600);
            let holders = cluster.any_api().list("/v1/nodes");
            assert_eq!(status, Some(200), "via {server}: {holders:#?}");
        }
    }

    /// Signs in an agent, who must serve the waiting callers in order. Returns the failures.
    pub fn serve_waiting_callers(&self, cluster: &NetnsCluster) -> Vec<String> {
        for waiter in &self.waiters {
            waiter.call.audio().watch_for(AGENT_HZ);
        }
        let (code, _, err) = cluster.command(&["agent", "sign-in", "w001"]);
        assert_eq!(code, 0, "{err}");
        let mut failures = Vec::new();
        let mut previous = None;
        for waiter in &self.waiters {
            let served = || waiter.call.audio().watched_at();
            let at = poll_until(DEADLINE, served);
            if at.is_none() || at < previous || waiter.call.ended(DEADLINE).is_none() {
                let view = waiter.call.view();
                failures.push(format!("{} was not served in order: {view:?}", waiter.from));
            }
            previous = at;
        }
        failures
    }

    /// Each caller's number and wait time.
    pub fn wait_times(&self) -> impl Iterator<Item = (&str, Duration)> {
        self.waiters.iter().map(|waiter| {
            let served = waiter.call.audio().watched_at();
            let waited = served.map(|at| at - waiter.queued_at);
            (waiter.from.as_str(), waited.unwrap_or_default())
        })
    }
}

/// The waiting callers in order, as a node reports them.
fn queue_order(cluster: &NetnsCluster, node: u8) -> Option<Vec<String>> {
    let mut calls = cluster.api(node).list("/v1/calls")?;
    calls.retain(|call| call["to"] == UNSTAFFED_QUEUE);
    let entry = |call: &Value| Some((call["position"].as_u64()?, call["from"].as_str()?.to_owned()));
    let mut positions: Vec<(u64, String)> = calls.iter().map(entry).collect::<Option<_>>()?;
    positions.sort();
    let is_contiguous = (1..).zip(&positions).all(|(expected, (position, _))| expected == *position);
    is_contiguous.then(|| positions.into_iter().map(|(_, from)| from).collect())
}

/// The rows of the [`STEADY`] agents, as a node reports them.
fn steady_agents(cluster: &NetnsCluster, node: u8) -> Option<Vec<Value>> {
    let rows = cluster.api(node).list("/v1/agents")?;
    let snapshot = |id: &&str| {
        let row = rows.iter().find(|row| row["id"] == **id)?;
        let fields = ["id", "extension", "state", "reason", "since_at", "queues"];
        Some(fields.iter().map(|name| ((*name).to_owned(), row[*name].clone())).collect())
    };
    STEADY.iter().map(snapshot).collect()
}

/// Sends `node` a command for the [`BY_COMMAND`] agent. Returns an error, if any.
fn command(cluster: &NetnsCluster, node: u8, kind: &str) -> Option<String> {
    let body = json!({ "id": "duty", "type": kind, "agent": BY_COMMAND });
    let response = cluster.api(node).post("/v1/commands", &body);
    let succeeded = response.as_ref().is_ok_and(|response| response.status == 200);
    (!succeeded).then(|| format!("{kind} at node {node}: {response:?}"))
}

/// Checks that every node reports the agent in this state. Returns an error, if any.
fn check_agent_state(cluster: &NetnsCluster, agent: &str, state: &str) -> Option<String> {
    let everywhere = poll_until(DEADLINE, || {
        let mut nodes = cluster.numbers();
        let all_agree = nodes.all(|node| {
            let rows = cluster.api(node).list("/v1/agents").unwrap_or_default();
            rows.iter().any(|row| row["id"] == agent && row["state"] == state)
        });
        all_agree.then_some(())
    });
    everywhere.is_none().then(|| format!("{agent} is not {state} everywhere"))
}
