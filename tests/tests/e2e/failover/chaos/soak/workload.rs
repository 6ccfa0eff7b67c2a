//! Runs each workload on its own thread, one contact at a time.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use serde_json::Value;
use strowger_tests::api::Api;
use strowger_tests::netns_cluster::NetnsCluster;
use strowger_tests::poll::{DEADLINE, poll_until};

use super::SURVIVOR;
use super::stored_data::Stored;

/// The shortest time between two contacts of a workload.
const INTERVAL: Duration = Duration::from_secs(2);

pub trait Workload: Send {
    fn name(&self) -> &'static str;

    fn site_sections(&self) -> String;

    /// Runs the `n`th contact, such as a call, fax or conversation. A panic is caught, and fails the test at the end of
    /// the run.
    fn contact(&mut self, n: usize, nodes: &Nodes);

    /// Waits for work that is still in progress after `contact` has returned.
    fn drain(&mut self, _nodes: &Nodes) {}

    /// Compares what the far end recorded with what the cluster stored, and returns a summary.
    fn verify(&mut self, stored: &Stored, audit: &mut Audit) -> String;
}

pub struct Nodes(Vec<Api>);

impl Nodes {
    pub fn survivor(&self) -> &Api {
        &self.0[usize::from(SURVIVOR) - 1]
    }

    /// Retries a request on each node in turn, starting at a node chosen by `n`.
    #[track_caller]
    pub fn retry<T>(&self, n: usize, mut request: impl FnMut(&Api) -> Result<T, String>) -> T {
        let (mut rotation, mut error) = (self.0.iter().cycle().skip(n), String::new());
        match poll_until(2 * DEADLINE, || request(rotation.next()?).map_err(|last| error = last).ok()) {
            Some(value) => value,
            None => panic!("contact {n} timed out: {error}"),
        }
    }

    /// Posts with an idempotency key until a node acknowledges it.
    #[track_caller]
    pub fn post(&self, n: usize, path: &str, body: &Value) {
        self.retry(n, |api| {
            let response = api.post_with_key(path, &format!("{path}/{n}"), body)?;
            (response.status < 300).then_some(()).ok_or(response.text)
        });
    }
}

pub struct Audit {
    pub kills: Vec<Instant>,
    pub failures: Vec<String>,
}

impl Audit {
    pub fn check(&mut self, condition: bool, failure: impl FnOnce() -> String) {
        if !condition {
            let failure = failure();
            println!("  FAILED {failure}");
            self.failures.push(failure);
        }
    }

    /// Whether a node was killed during this time span. The documented failover losses are allowed only for such work.
    pub fn was_interrupted(&self, [start, end]: [Instant; 2]) -> bool {
        // Allows for failure detection, and for the commit of a result.
        let margin = Duration::from_secs(2);
        self.kills.iter().any(|kill| (start - margin..end + margin).contains(kill))
    }
}

struct Worker {
    workload: Box<dyn Workload>,
    contacts: usize,
    panics: usize,
}

impl Worker {
    fn run(&mut self, nodes: &Nodes, stop: &AtomicBool) {
        while !stop.load(Ordering::Relaxed) {
            let (start, n) = (Instant::now(), self.contacts);
            self.contacts += 1;
            self.catch_panic(|workload| workload.contact(n, nodes));
            std::thread::sleep(INTERVAL.saturating_sub(start.elapsed()));
        }
        self.catch_panic(|workload| workload.drain(nodes));
    }

    fn catch_panic(&mut self, step: impl FnOnce(&mut dyn Workload)) {
        let result = catch_unwind(AssertUnwindSafe(|| step(self.workload.as_mut())));
        self.panics += usize::from(result.is_err());
    }
}

pub struct Traffic {
    nodes: Nodes,
    workers: Vec<Worker>,
}

impl Traffic {
    pub fn new(cluster: &NetnsCluster, workloads: Vec<Box<dyn Workload>>) -> Self {
        let worker = |workload| Worker { workload, contacts: 0, panics: 0 };
        Self {
            nodes: Nodes(cluster.numbers().map(|node| cluster.api(node)).collect()),
            workers: workloads.into_iter().map(worker).collect(),
        }
    }

    /// Runs the workloads until `action` returns, and lets them complete their contacts.
    pub fn run_during<T>(&mut self, action: impl FnOnce() -> T) -> T {
        let stop = AtomicBool::new(false);
        std::thread::scope(|scope| {
            for worker in &mut self.workers {
                let thread = std::thread::Builder::new().name(worker.workload.name().to_owned());
                thread.spawn_scoped(scope, || worker.run(&self.nodes, &stop)).expect("a thread");
            }
            let result = catch_unwind(AssertUnwindSafe(action));
            stop.store(true, Ordering::Relaxed);
            result.unwrap_or_else(|panic| resume_unwind(panic))
        })
    }

    pub fn verify(self, stored: &Stored, audit: &mut Audit) {
        for Worker { mut workload, contacts, panics } in self.workers {
            let name = workload.name();
            audit.check(panics == 0, || format!("{name}: {panics} of {contacts} contacts failed; see their panics"));
            println!("  {name}: {}", workload.verify(stored, audit));
        }
    }
}
