//! HTTP API clients that read and write registers on random nodes and record the history, for linearizability checking.
//!
//! Each register is stored as the pause reason of an agent who serves no queue, and every write uses a unique value.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use strowger_tests::api::Api;
use strowger_tests::linearizability::{self, Access, Operation};
use strowger_tests::netns_cluster::NetnsCluster;
use strowger_tests::poll::{eventually, poll_until};
use strowger_tests::rng::SeededRng;

use super::TIMEOUT;

/// The registers that all clients write.
const SHARED_REGISTERS: [&str; 2] = ["k001", "k002"];
const CLIENTS: usize = 3;
const REQUEST_INTERVAL: Duration = Duration::from_millis(40);
/// The agents who serve the queue, and how many of them sign in and out. The rest stay signed in.
const AGENTS: u64 = 6;
const CHURNING_AGENTS: u64 = 3;
/// Delay between sign-in and sign-out commands.
const SIGN_IN_INTERVAL: Duration = Duration::from_millis(300);

#[derive(Default)]
struct History {
    operations: [Vec<Operation>; SHARED_REGISTERS.len()],
    acknowledged: usize,
    unknown: usize,
    refused: usize,
    /// Values that were definitely not written.
    refused_values: BTreeSet<String>,
    reads: usize,
    rounds: usize,
    /// Writes of unknown outcome that took effect in a later round.
    late: usize,
    /// Sign-in and sign-out operations, by agent.
    sign_in_ops: BTreeMap<String, Vec<Operation>>,
    sign_in_changes: usize,
}

struct Shared {
    apis: Vec<Api>,
    history: Mutex<History>,
    paused: AtomicBool,
    paused_clients: Mutex<usize>,
    stop: AtomicBool,
}

pub struct Clients {
    shared: Arc<Shared>,
    threads: Vec<JoinHandle<()>>,
    last_values: Mutex<[String; SHARED_REGISTERS.len()]>,
    /// Writes from earlier rounds whose outcome is unknown and that no read has observed. They may still take effect.
    pending_writes: Mutex<[Vec<Operation>; SHARED_REGISTERS.len()]>,
    /// The previous round's sign-in and sign-out commands whose outcome is unknown. They may still take effect.
    pending_sign_ins: Mutex<BTreeMap<String, Vec<Operation>>>,
    /// Whether each agent was signed in at the end of the last round.
    sign_in_states: Mutex<BTreeMap<String, String>>,
}

/// The results of all requests.
pub struct Summary(History);

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let history = &self.0;
        write!(
            f,
            "{} histories with {} writes acknowledged, {} unknown ({} of them seen late), {} refused, \
             {} reads; agents signed in or out {} times",
            history.rounds,
            history.acknowledged,
            history.unknown,
            history.late,
            history.refused,
            history.reads,
            history.sign_in_changes
        )
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Clients {
    pub fn start(cluster: &NetnsCluster, rng: &mut SeededRng) -> Self {
        let apis: Vec<Api> = cluster.numbers().map(|number| cluster.api(number)).collect();
        for agent in SHARED_REGISTERS {
            eventually(TIMEOUT, "a register is ready", || {
                (write(&apis[0], agent, "w0") == WriteOutcome::Acknowledged).then_some(())
            });
        }
        let shared = Arc::new(Shared {
            apis,
            history: Mutex::default(),
            paused: AtomicBool::new(true),
            paused_clients: Mutex::new(0),
            stop: AtomicBool::new(false),
        });
        let threads = (0..=CLIENTS)
            .map(|client| {
                let (shared, rng) = (Arc::clone(&shared), rng.split());
                std::thread::spawn(move || match client {
                    CLIENTS => sign_in_and_out(&shared, rng),
                    _ => run(client, &shared, rng),
                })
            })
            .collect();
        Self {
            shared,
            threads,
            last_values: Mutex::new(SHARED_REGISTERS.map(|_| "w0".to_owned())),
            pending_writes: Mutex::default(),
            pending_sign_ins: Mutex::default(),
            sign_in_states: Mutex::default(),
        }
    }

    /// Ends a round after the cluster has recovered, and starts the next. The round's history, together with the
    /// current state of all nodes, must be linearizable. Returns the failures.
    pub fn check_round(&self, cluster: &NetnsCluster) -> Vec<String> {
        self.shared.paused.store(true, Ordering::SeqCst);
        let all_paused = || (*lock(&self.shared.paused_clients) == CLIENTS + 1).then_some(());
        eventually(TIMEOUT, "the clients are paused", all_paused);
        let mut failures = Vec::new();
        let started = Instant::now();
        let node_values: Vec<[String; SHARED_REGISTERS.len()]> = cluster
            .numbers()
            .map(|number| eventually(TIMEOUT, "the node serves a read", || read(&cluster.api(number))))
            .collect();
        let mut history = lock(&self.shared.history);
        let mut last_values = lock(&self.last_values);
        let mut pending = lock(&self.pending_writes);
        for (n, key) in SHARED_REGISTERS.iter().enumerate() {
            let mut operations = std::mem::take(&mut history.operations[n]);
            for values in &node_values {
                operations.push(Operation {
                    started,
                    ended: Some(Instant::now()),
                    access: Access::Read(values[n].clone()),
                });
            }
            let read: BTreeSet<String> = operations
                .iter()
                .filter_map(|operation| match &operation.access {
                    Access::Read(value) => Some(value.clone()),
                    Access::Write(_) => None,
                })
                .collect();
            for value in read.intersection(&history.refused_values) {
                failures.push(format!("{value} was refused, but was read from {key}"));
            }
            let is_read =
                |operation: &Operation| matches!(&operation.access, Access::Write(value) if read.contains(value));
            let (late, unseen): (Vec<_>, Vec<_>) = std::mem::take(&mut pending[n]).into_iter().partition(is_read);
            history.late += late.len();
            pending[n] = unseen;
            // An unacknowledged write that no read observed may have happened at any time or never, so it is left out
            // of this round's history.
            operations.retain(|operation| {
                let unseen = operation.ended.is_none() && !is_read(operation);
                if unseen {
                    pending[n].push(operation.clone());
                }
                !unseen
            });
            // A write of unknown outcome may take effect between the reads from two nodes.
            let is_settled = operations.iter().chain(&late).all(|operation| operation.ended.is_some());
            operations.extend(late);
            if let Err(error) = linearizability::check(&last_values[n], &operations) {
                failures.push(format!("register {key} is not linearizable: {error}"));
            }
            if is_settled && node_values.iter().any(|values| values[n] != node_values[0][n]) {
                failures.push(format!("nodes disagree on {key}: {node_values:?}"));
            }
            last_values[n].clone_from(&node_values[node_values.len() - 1][n]);
            history.rounds += 1;
        }
        let sign_in_ops = std::mem::take(&mut history.sign_in_ops);
        drop(history);
        let mut pending_sign_ins = lock(&self.pending_sign_ins);
        for (agent, mut operations) in sign_in_ops {
            let pending = operations.iter().filter(|operation| operation.ended.is_none());
            let pending: Vec<Operation> = pending.cloned().collect();
            operations.extend(pending_sign_ins.insert(agent.clone(), pending).unwrap_or_default());
            failures.extend(self.check_sign_in_state(cluster, &agent, &operations));
        }
        self.shared.paused.store(false, Ordering::SeqCst);
        failures
    }

    /// Every node must reflect the agent's sign-in and sign-out commands. An agent whose sign-out is deferred until the
    /// end of the current call counts as signed out.
    fn check_sign_in_state(&self, cluster: &NetnsCluster, agent: &str, history: &[Operation]) -> Option<String> {
        let mut states = lock(&self.sign_in_states);
        let before = states.get(agent).cloned().unwrap_or(sign_in_value(true));
        let mut reason = None;
        let consistent = poll_until(TIMEOUT, || {
            let started = Instant::now();
            let mut operations = history.to_vec();
            let mut last = String::new();
            for number in cluster.numbers() {
                let agents = cluster.api(number).list("/v1/agents")?;
                let row = agents.iter().find(|row| row["id"] == agent)?;
                last = sign_in_value(row["state"] != "signed_out" && row["next_sign_out"] != true);
                operations.push(Operation { started, ended: Some(Instant::now()), access: Access::Read(last.clone()) });
            }
            reason = linearizability::check(&before, &operations).err();
            reason.is_none().then_some(last)
        });
        match consistent {
            Some(last) => {
                states.insert(agent.to_owned(), last);
                None
            }
            None => Some(format!("sign-in state of agent {agent} is not linearizable: {reason:?}")),
        }
    }

    pub fn finish(self) -> Summary {
        self.shared.stop.store(true, Ordering::SeqCst);
        for thread in self.threads {
            thread.join().expect("client thread does not panic");
        }
        Summary(std::mem::take(&mut *lock(&self.shared.history)))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum WriteOutcome {
    Acknowledged,
    /// Definitely not applied: nothing was proposed to the log.
    Refused,
    Unknown,
}

fn write(api: &Api, agent: &str, value: &str) -> WriteOutcome {
    let body = json!({ "id": value, "type": "agent_pause", "agent": agent, "reason": value });
    match api.post("/v1/commands", &body) {
        Ok(response) if response.status == 200 => WriteOutcome::Acknowledged,
        Ok(response) if response.status == 503 => WriteOutcome::Refused,
        Err(error) if error.contains("refused") => WriteOutcome::Refused,
        Ok(_) | Err(_) => WriteOutcome::Unknown,
    }
}

fn read(api: &Api) -> Option<[String; SHARED_REGISTERS.len()]> {
    let agents = api.list("/v1/agents")?;
    let values = SHARED_REGISTERS
        .iter()
        .map(|id| Some(agents.iter().find(|row: &&Value| row["id"] == *id)?["reason"].as_str()?.to_owned()));
    values.collect::<Option<Vec<String>>>()?.try_into().ok()
}

/// Blocks while the clients are paused, and maintains the count of paused clients. Returns false on shutdown.
fn wait_while_paused(shared: &Shared, is_paused: &mut bool) -> bool {
    while !shared.stop.load(Ordering::SeqCst) {
        if !shared.paused.load(Ordering::SeqCst) {
            if std::mem::take(is_paused) {
                *lock(&shared.paused_clients) -= 1;
            }
            return true;
        }
        if !std::mem::replace(is_paused, true) {
            *lock(&shared.paused_clients) += 1;
        }
        std::thread::sleep(REQUEST_INTERVAL / 4);
    }
    false
}

fn sign_in_value(signed_in: bool) -> String {
    let value = if signed_in { "in" } else { "out" };
    value.to_owned()
}

/// Signs agents in and out. Some always stay signed in.
fn sign_in_and_out(shared: &Shared, mut rng: SeededRng) {
    let mut is_paused = false;
    while wait_while_paused(shared, &mut is_paused) {
        std::thread::sleep(SIGN_IN_INTERVAL);
        let agent = format!("s{:03}", rng.between(AGENTS - CHURNING_AGENTS + 1, AGENTS));
        let signs_in = rng.between(0, 1) == 0;
        let kind = if signs_in { "agent_sign_in" } else { "agent_sign_out" };
        let body = json!({ "id": "duty", "type": kind, "agent": agent });
        let started = Instant::now();
        let response = rng.pick(&shared.apis).post("/v1/commands", &body);
        let ended = match response.map(|response| response.status) {
            Ok(200) => Some(Instant::now()),
            // Refused because the agent is already in that state, or because there is no quorum.
            Ok(409 | 503) => continue,
            Ok(_) | Err(_) => None,
        };
        let mut history = lock(&shared.history);
        history.sign_in_changes += usize::from(ended.is_some());
        let access = Access::Write(sign_in_value(signs_in));
        let operations = history.sign_in_ops.entry(agent).or_default();
        operations.push(Operation { started, ended, access });
        drop(history);
    }
}

fn run(client: usize, shared: &Shared, mut rng: SeededRng) {
    let mut is_paused = false;
    for n in 1u64.. {
        if !wait_while_paused(shared, &mut is_paused) {
            return;
        }
        let (api, value) = (rng.pick(&shared.apis).clone(), format!("c{client}-{n}"));
        let started = Instant::now();
        if rng.between(0, 1) == 0 {
            let key = usize::try_from(rng.between(0, SHARED_REGISTERS.len() as u64 - 1)).expect("fits in usize");
            let outcome = write(&api, SHARED_REGISTERS[key], &value);
            let ended = (outcome == WriteOutcome::Acknowledged).then(Instant::now);
            let mut history = lock(&shared.history);
            match outcome {
                WriteOutcome::Acknowledged => history.acknowledged += 1,
                WriteOutcome::Unknown => history.unknown += 1,
                WriteOutcome::Refused => {
                    history.refused += 1;
                    history.refused_values.insert(value.clone());
                }
            }
            if outcome != WriteOutcome::Refused {
                let access = Access::Write(value);
                history.operations[key].push(Operation { started, ended, access });
            }
        } else if let Some(values) = read(&api) {
            let ended = Some(Instant::now());
            let mut history = lock(&shared.history);
            history.reads += 1;
            for (key, value) in values.into_iter().enumerate() {
                let access = Access::Read(value);
                history.operations[key].push(Operation { started, ended, access });
            }
        }
        std::thread::sleep(REQUEST_INTERVAL);
    }
}
