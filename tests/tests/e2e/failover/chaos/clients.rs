//! HTTP API clients that read and write registers on random nodes and record the history, for linearizability checking.
//!
//! A register is the pause reason of an agent who serves no queue; every write uses a unique value. A node serves reads
//! from its applied state, which may be stale. So a reader first writes a marker to its private register, and counts
//! only reads that also show the marker: those are at least as recent as that write.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use strowger_tests::apart::Apart;
use strowger_tests::api::Api;
use strowger_tests::dice::Dice;
use strowger_tests::history::{self, Did, Operation};
use strowger_tests::poll::{eventually, within_time};

use super::PATIENCE;

/// The registers that all clients write.
const SHARED: [&str; 2] = ["k001", "k002"];
/// The number of clients, each with a private register.
const CLIENTS: usize = 3;
/// How long a reader waits for its marker to appear.
const LOOK: Duration = Duration::from_secs(2);
const PAUSE: Duration = Duration::from_millis(40);
/// The agents who serve the queue, and how many of them sign in and out. The rest stay signed in.
const AGENTS: u64 = 6;
const RESTLESS: u64 = 3;
/// Delay between sign-in and sign-out commands.
const DUTY_PAUSE: Duration = Duration::from_millis(300);

#[derive(Default)]
struct Told {
    operations: [Vec<Operation>; SHARED.len()],
    acknowledged: usize,
    unknown: usize,
    refused: usize,
    /// Values that were definitely not written.
    refusals: BTreeSet<String>,
    reads: usize,
    rounds: usize,
    /// Writes of unknown outcome that took effect in a later round.
    late: usize,
    /// Sign-in and sign-out operations, by agent.
    duty: BTreeMap<String, Vec<Operation>>,
    signings: usize,
}

struct Shared {
    apis: Vec<Api>,
    told: Mutex<Told>,
    rest: AtomicBool,
    resting: Mutex<usize>,
    stop: AtomicBool,
}

pub struct Clients {
    shared: Arc<Shared>,
    threads: Vec<JoinHandle<()>>,
    known: Mutex<[String; SHARED.len()]>,
    /// Writes from earlier rounds whose outcome is unknown and that no read has observed. They may still take effect.
    open: Mutex<[Vec<Operation>; SHARED.len()]>,
    /// Likewise for the previous round's sign-in and sign-out commands.
    late_duty: Mutex<BTreeMap<String, Vec<Operation>>>,
    /// Whether each agent was signed in at the end of the last round.
    on_duty: Mutex<BTreeMap<String, String>>,
}

/// The results of all requests.
pub struct Summary(Told);

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let told = &self.0;
        write!(
            f,
            "{} histories with {} writes acknowledged, {} unknown ({} of them seen late), {} refused, \
             {} reads; agents signed in or out {} times",
            told.rounds, told.acknowledged, told.unknown, told.late, told.refused, told.reads, told.signings
        )
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn own(client: usize) -> String {
    format!("k00{}", 4 + client)
}

impl Clients {
    pub fn start(cluster: &Apart, dice: &mut Dice) -> Self {
        let apis: Vec<Api> = cluster.numbers().map(|number| cluster.api(number)).collect();
        for agent in SHARED.iter().map(|key| (*key).to_owned()).chain((0..CLIENTS).map(own)) {
            eventually(PATIENCE, "a register is ready", || (write(&apis[0], &agent, "w0") == Wrote::Yes).then_some(()));
        }
        let shared = Arc::new(Shared {
            apis,
            told: Mutex::default(),
            rest: AtomicBool::new(true),
            resting: Mutex::new(0),
            stop: AtomicBool::new(false),
        });
        let threads = (0..=CLIENTS)
            .map(|client| {
                let (shared, dice) = (Arc::clone(&shared), dice.split());
                std::thread::spawn(move || match client {
                    CLIENTS => sign_in_and_out(&shared, dice),
                    _ => run(client, &shared, dice),
                })
            })
            .collect();
        Self {
            shared,
            threads,
            known: Mutex::new(SHARED.map(|_| "w0".to_owned())),
            open: Mutex::default(),
            late_duty: Mutex::default(),
            on_duty: Mutex::default(),
        }
    }

    /// Ends a round after the cluster has recovered, and starts the next. The round's history, together with the
    /// current state of all nodes, must be linearizable. Returns the failures.
    pub fn judge(&self, cluster: &Apart) -> Vec<String> {
        self.shared.rest.store(true, Ordering::SeqCst);
        let all_rest = || (*lock(&self.shared.resting) == CLIENTS + 1).then_some(());
        eventually(PATIENCE, "the clients are paused", all_rest);
        let mut wrong = Vec::new();
        let began = Instant::now();
        let seen: Vec<[String; SHARED.len()]> = cluster
            .numbers()
            .map(|number| {
                let api = cluster.api(number);
                let sync = own(CLIENTS);
                eventually(PATIENCE, "the node serves an up-to-date read", || {
                    let word = format!("s{number}-{}", began.elapsed().as_nanos());
                    if write(&api, &sync, &word) != Wrote::Yes {
                        return None;
                    }
                    read(&api, &sync, &word)
                })
            })
            .collect();
        let mut told = lock(&self.shared.told);
        let mut known = lock(&self.known);
        let mut open = lock(&self.open);
        for (n, key) in SHARED.iter().enumerate() {
            let mut operations = std::mem::take(&mut told.operations[n]);
            for values in &seen {
                operations.push(Operation { began, ended: Some(Instant::now()), did: Did::Read(values[n].clone()) });
            }
            let read: BTreeSet<String> = operations
                .iter()
                .filter_map(|one| match &one.did {
                    Did::Read(word) => Some(word.clone()),
                    Did::Wrote(_) => None,
                })
                .collect();
            for word in read.intersection(&told.refusals) {
                wrong.push(format!("{word} was refused, but was read from {key}"));
            }
            let is_read = |one: &Operation| matches!(&one.did, Did::Wrote(word) if read.contains(word));
            let (late, unseen): (Vec<_>, Vec<_>) = std::mem::take(&mut open[n]).into_iter().partition(is_read);
            told.late += late.len();
            open[n] = unseen;
            // An unacknowledged write that no read observed may have happened at any time or never, so it is left out
            // of this round's history.
            operations.retain(|one| {
                let unseen = one.ended.is_none() && !is_read(one);
                if unseen {
                    open[n].push(one.clone());
                }
                !unseen
            });
            // A write of unknown outcome may take effect between the reads from two nodes.
            let is_settled = operations.iter().chain(&late).all(|one| one.ended.is_some());
            operations.extend(late);
            if let Err(why) = history::check(&known[n], &operations) {
                wrong.push(format!("register {key} is not linearizable: {why}"));
            }
            if is_settled && seen.iter().any(|values| values[n] != seen[0][n]) {
                wrong.push(format!("nodes disagree on {key}: {seen:?}"));
            }
            known[n].clone_from(&seen[seen.len() - 1][n]);
            told.rounds += 1;
        }
        let duty = std::mem::take(&mut told.duty);
        drop(told);
        let mut late = lock(&self.late_duty);
        for (agent, mut operations) in duty {
            let open = operations.iter().filter(|one| one.ended.is_none());
            let open: Vec<Operation> = open.cloned().collect();
            operations.extend(late.insert(agent.clone(), open).unwrap_or_default());
            wrong.extend(self.judge_duty(cluster, &agent, &operations));
        }
        self.shared.rest.store(false, Ordering::SeqCst);
        wrong
    }

    /// Every node must reflect the agent's sign-in and sign-out commands. An agent whose sign-out is deferred until the
    /// end of the current call counts as signed out.
    fn judge_duty(&self, cluster: &Apart, agent: &str, told: &[Operation]) -> Option<String> {
        let mut on_duty = lock(&self.on_duty);
        let before = on_duty.get(agent).cloned().unwrap_or(duty_word(true));
        let mut why = None;
        let explained = within_time(PATIENCE, || {
            let began = Instant::now();
            let mut operations = told.to_vec();
            let mut last = String::new();
            for number in cluster.numbers() {
                let agents = cluster.api(number).list("/v1/agents")?;
                let row = agents.iter().find(|row| row["id"] == agent)?;
                last = duty_word(row["state"] != "signed_out" && row["next_sign_out"] != true);
                operations.push(Operation { began, ended: Some(Instant::now()), did: Did::Read(last.clone()) });
            }
            why = history::check(&before, &operations).err();
            why.is_none().then_some(last)
        });
        match explained {
            Some(last) => {
                on_duty.insert(agent.to_owned(), last);
                None
            }
            None => Some(format!("sign-in state of agent {agent} is not linearizable: {why:?}")),
        }
    }

    pub fn finish(self) -> Summary {
        self.shared.stop.store(true, Ordering::SeqCst);
        for thread in self.threads {
            thread.join().expect("client thread does not panic");
        }
        Summary(std::mem::take(&mut *lock(&self.shared.told)))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Wrote {
    Yes,
    /// Definitely not applied: nothing was proposed to the log.
    No,
    Perhaps,
}

fn write(api: &Api, agent: &str, word: &str) -> Wrote {
    let body = json!({ "id": word, "type": "agent_pause", "agent": agent, "reason": word });
    match api.post("/v1/commands", &body) {
        Ok(answer) if answer.status == 200 => Wrote::Yes,
        Ok(answer) if answer.status == 503 => Wrote::No,
        Err(why) if why.contains("refused") => Wrote::No,
        Ok(_) | Err(_) => Wrote::Perhaps,
    }
}

/// Reads the shared registers once the reader's marker is visible; `None` on timeout.
fn read(api: &Api, agent: &str, word: &str) -> Option<[String; SHARED.len()]> {
    within_time(LOOK, || {
        let agents = api.list("/v1/agents")?;
        let of = |id: &str| -> Option<String> {
            let row = agents.iter().find(|row: &&Value| row["id"] == id)?;
            row["reason"].as_str().map(str::to_owned)
        };
        (of(agent)? == word).then_some(())?;
        let mut values = SHARED.map(|_| String::new());
        for (value, key) in values.iter_mut().zip(SHARED) {
            *value = of(key)?;
        }
        Some(values)
    })
}

/// Blocks while the clients are paused, and maintains the count of paused clients. Returns false on shutdown.
fn takes_turn(shared: &Shared, rests: &mut bool) -> bool {
    while !shared.stop.load(Ordering::SeqCst) {
        if !shared.rest.load(Ordering::SeqCst) {
            if std::mem::take(rests) {
                *lock(&shared.resting) -= 1;
            }
            return true;
        }
        if !std::mem::replace(rests, true) {
            *lock(&shared.resting) += 1;
        }
        std::thread::sleep(PAUSE / 4);
    }
    false
}

fn duty_word(signed_in: bool) -> String {
    let word = if signed_in { "in" } else { "out" };
    word.to_owned()
}

/// Signs agents in and out. Some always stay signed in.
fn sign_in_and_out(shared: &Shared, mut dice: Dice) {
    let mut rests = false;
    while takes_turn(shared, &mut rests) {
        std::thread::sleep(DUTY_PAUSE);
        let agent = format!("s{:03}", dice.between(AGENTS - RESTLESS + 1, AGENTS));
        let signs_in = dice.between(0, 1) == 0;
        let kind = if signs_in { "agent_sign_in" } else { "agent_sign_out" };
        let body = json!({ "id": "duty", "type": kind, "agent": agent });
        let began = Instant::now();
        let answer = dice.pick(&shared.apis).post("/v1/commands", &body);
        let ended = match answer.map(|answer| answer.status) {
            Ok(200) => Some(Instant::now()),
            // Refused because the agent is already in that state, or because there is no quorum.
            Ok(409 | 503) => continue,
            Ok(_) | Err(_) => None,
        };
        let mut told = lock(&shared.told);
        told.signings += usize::from(ended.is_some());
        let did = Did::Wrote(duty_word(signs_in));
        let operations = told.duty.entry(agent).or_default();
        operations.push(Operation { began, ended, did });
        drop(told);
    }
}

fn run(client: usize, shared: &Shared, mut dice: Dice) {
    let mut rests = false;
    for n in 1u64.. {
        if !takes_turn(shared, &mut rests) {
            return;
        }
        let (api, word) = (dice.pick(&shared.apis).clone(), format!("c{client}-{n}"));
        let began = Instant::now();
        if dice.between(0, 1) == 0 {
            let key = usize::try_from(dice.between(0, SHARED.len() as u64 - 1)).expect("fits in usize");
            let wrote = write(&api, SHARED[key], &word);
            let ended = (wrote == Wrote::Yes).then(Instant::now);
            let mut told = lock(&shared.told);
            match wrote {
                Wrote::Yes => told.acknowledged += 1,
                Wrote::Perhaps => told.unknown += 1,
                Wrote::No => {
                    told.refused += 1;
                    told.refusals.insert(word.clone());
                }
            }
            if wrote != Wrote::No {
                let did = Did::Wrote(word);
                told.operations[key].push(Operation { began, ended, did });
            }
        } else if write(&api, &own(client), &word) == Wrote::Yes
            && let Some(values) = read(&api, &own(client), &word)
        {
            let ended = Some(Instant::now());
            let mut told = lock(&shared.told);
            told.reads += 1;
            for (key, value) in values.into_iter().enumerate() {
                let did = Did::Read(value);
                told.operations[key].push(Operation { began, ended, did });
            }
        }
        std::thread::sleep(PAUSE);
    }
}
