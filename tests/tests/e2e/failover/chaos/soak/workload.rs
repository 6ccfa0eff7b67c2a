//! Runs each workload on its own thread, one contact at a time.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use serde_json::Value;
use strowger_tests::apart::Apart;
use strowger_tests::api::Api;
use strowger_tests::poll::{DEADLINE, within_time};

use super::SURVIVOR;
use super::stored::Stored;

/// The shortest time between two contacts of a workload.
const INTERVAL: Duration = Duration::from_secs(2);

pub trait Workload: Send {
    fn name(&self) -> &'static str;

    fn site_sections(&self) -> String;

    /// Makes contact number `n`. A panic fails the test, but only at its end.
    fn contact(&mut self, n: usize, nodes: &Nodes);

    /// Waits for work that outlasts its contact.
    fn drain(&mut self, _nodes: &Nodes) {}

    /// Compares the far end's record with the cluster's, and returns a summary.
    fn verify(&mut self, stored: &Stored, audit: &mut Audit) -> String;
}

pub struct Nodes(Vec<Api>);

impl Nodes {
    pub fn survivor(&self) -> &Api {
        &self.0[usize::from(SURVIVOR) - 1]
    }

    /// Tries the nodes in turn. The first one rotates with `n`.
    #[track_caller]
    pub fn retry<T>(&self, n: usize, mut request: impl FnMut(&Api) -> Result<T, String>) -> T {
        let (mut rotation, mut error) = (self.0.iter().cycle().skip(n), String::new());
        match within_time(2 * DEADLINE, || request(rotation.next()?).map_err(|last| error = last).ok()) {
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
    pub fn check(&mut self, holds: bool, failure: impl FnOnce() -> String) {
        if !holds {
            let failure = failure();
            println!("  FAILED {failure}");
            self.failures.push(failure);
        }
    }

    /// The documented failover limits apply only to work that was in flight at a kill.
    pub fn was_interrupted(&self, [start, end]: [Instant; 2]) -> bool {
        // Allows for failure detection, and for the commit of a result.
        let margin = Duration::from_secs(2);
        self.kills.iter().any(|kill| (start - margin..end + margin).contains(kill))
    }
}

struct Lane {
    workload: Box<dyn Workload>,
    contacts: usize,
    panics: usize,
}

impl Lane {
    fn run(&mut self, nodes: &Nodes, stop: &AtomicBool) {
        while !stop.load(Ordering::Relaxed) {
            let (start, n) = (Instant::now(), self.contacts);
            self.contacts += 1;
            self.guard(|workload| workload.contact(n, nodes));
            std::thread::sleep(INTERVAL.saturating_sub(start.elapsed()));
        }
        self.guard(|workload| workload.drain(nodes));
    }

    fn guard(&mut self, step: impl FnOnce(&mut dyn Workload)) {
        let result = catch_unwind(AssertUnwindSafe(|| step(self.workload.as_mut())));
        self.panics += usize::from(result.is_err());
    }
}

pub struct Traffic {
    nodes: Nodes,
    lanes: Vec<Lane>,
}

impl Traffic {
    pub fn new(cluster: &Apart, workloads: Vec<Box<dyn Workload>>) -> Self {
        let lane = |workload| Lane { workload, contacts: 0, panics: 0 };
        Self {
            nodes: Nodes(cluster.numbers().map(|node| cluster.api(node)).collect()),
            lanes: workloads.into_iter().map(lane).collect(),
        }
    }

    /// Runs the workloads until `action` returns, and lets them complete their contacts.
    pub fn during<T>(&mut self, action: impl FnOnce() -> T) -> T {
        let stop = AtomicBool::new(false);
        std::thread::scope(|scope| {
            for lane in &mut self.lanes {
                let thread = std::thread::Builder::new().name(lane.workload.name().to_owned());
                thread.spawn_scoped(scope, || lane.run(&self.nodes, &stop)).expect("a thread");
            }
            let result = catch_unwind(AssertUnwindSafe(action));
            stop.store(true, Ordering::Relaxed);
            result.unwrap_or_else(|panic| resume_unwind(panic))
        })
    }

    pub fn verify(self, stored: &Stored, audit: &mut Audit) {
        for Lane { mut workload, contacts, panics } in self.lanes {
            let name = workload.name();
            audit.check(panics == 0, || format!("{name}: {panics} of {contacts} contacts failed; see their panics"));
            println!("  {name}: {}", workload.verify(stored, audit));
        }
    }
}
