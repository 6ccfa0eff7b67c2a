//! Event stream readers that switch between nodes, resuming from a cursor. They must never miss an event or receive a
//! duplicate, and all nodes must send the same events.

use std::collections::hash_map::DefaultHasher;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use serde_json::Value;
use strowger_tests::api::Api;
use strowger_tests::netns_cluster::NetnsCluster;
use strowger_tests::rng::SeededRng;

use super::TIMEOUT;

const READERS: usize = 3;
/// A cursor before the oldest event.
const OLDEST: &str = "0";
/// Backoff after a failed connection attempt.
const RETRY_DELAY: Duration = Duration::from_millis(20);
/// The longest time that a reader stays connected to one node, in ms.
const MAX_CONNECTION_MS: u64 = 4_000;

/// The events that a reader has received.
#[derive(Default)]
struct EventLog {
    /// The position of each event, and a hash of its contents.
    events: Vec<((u64, u32), u64)>,
    cursor: Option<String>,
    connections: usize,
    failures: Vec<String>,
}

impl EventLog {
    fn record(&mut self, event: &Value) {
        let cursor = event["cursor"].as_str();
        let position = cursor.and_then(|cursor| {
            let (index, n) = cursor.split_once('.')?;
            Some((index.parse().ok()?, n.parse().ok()?))
        });
        let Some((cursor, position)) = cursor.zip(position) else {
            return self.failures.push(format!("event without a valid cursor: {event}"));
        };
        if self.events.last().is_some_and(|last| last.0 >= position) {
            let last = self.cursor.as_deref().unwrap_or(OLDEST);
            self.failures.push(format!("{cursor} came after {last}"));
        }
        let mut hash = DefaultHasher::new();
        event.to_string().hash(&mut hash);
        self.events.push((position, hash.finish()));
        self.cursor = Some(cursor.to_owned());
    }

    /// Reads from one node until `should_stop` returns true or the stream ends.
    fn read(&mut self, api: &Api, mut should_stop: impl FnMut(&Self, Option<&Value>) -> bool) {
        let from = self.cursor.clone().unwrap_or_else(|| OLDEST.to_owned());
        let Ok(mut stream) = api.events(&from) else {
            // The node is down.
            return std::thread::sleep(RETRY_DELAY);
        };
        self.connections += 1;
        while let Ok(event) = stream.poll() {
            if let Some(event) = &event {
                self.record(event);
            }
            if should_stop(self, event.as_ref()) {
                return;
            }
        }
    }
}

impl EventLog {
    /// Reads up to the event at position `last`.
    fn read_to(&mut self, api: &Api, last: (u64, u32)) {
        let started = Instant::now();
        let has_reached = |log: &Self| log.events.last().is_some_and(|log| log.0 >= last);
        while !has_reached(self) && started.elapsed() < TIMEOUT {
            self.read(api, |log, event| has_reached(log) || event.is_none() && started.elapsed() > TIMEOUT);
        }
        if !has_reached(self) {
            self.failures.push(format!("event {last:?} never arrived"));
        }
    }
}

pub struct Readers {
    stop: Arc<AtomicBool>,
    threads: Vec<JoinHandle<EventLog>>,
}

/// The totals of all readers.
pub struct Summary {
    events: usize,
    connections: usize,
    pub failures: Vec<String>,
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} events read by each of {READERS} readers over {} connections", self.events, self.connections)
    }
}

impl Readers {
    pub fn start(cluster: &NetnsCluster, rng: &mut SeededRng) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let threads = (0..READERS)
            .map(|_| {
                let apis: Vec<Api> = cluster.numbers().map(|number| cluster.api(number)).collect();
                let (stop, mut rng) = (Arc::clone(&stop), rng.split());
                std::thread::spawn(move || {
                    let mut log = EventLog::default();
                    while !stop.load(Ordering::Relaxed) {
                        let until = Instant::now() + Duration::from_millis(rng.between(0, MAX_CONNECTION_MS));
                        let is_done = || Instant::now() > until || stop.load(Ordering::Relaxed);
                        log.read(rng.pick(&apis), |_, _| is_done());
                    }
                    log
                })
            })
            .collect();
        Self { stop, threads }
    }

    /// Lets all readers catch up, and compares their events with each node's full stream.
    pub fn finish(self, cluster: &NetnsCluster) -> Summary {
        self.stop.store(true, Ordering::Relaxed);
        let readers = self.threads.into_iter();
        let mut readers: Vec<EventLog> =
            readers.map(|thread| thread.join().expect("reader thread does not panic")).collect();
        let furthest = readers.iter().filter_map(|received| received.events.last());
        let Some(furthest) = furthest.map(|last| last.0).max() else {
            return Summary { events: 0, connections: 0, failures: vec!["no reader received an event".to_owned()] };
        };
        for received in &mut readers {
            received.read_to(&cluster.any_api(), furthest);
        }
        let mut failures: Vec<String> = readers.iter().flat_map(|received| received.failures.clone()).collect();
        for number in cluster.numbers() {
            let mut sent = EventLog::default();
            sent.read_to(&cluster.api(number), furthest);
            failures.append(&mut sent.failures);
            for (reader, received) in readers.iter().enumerate() {
                let mut pairs = sent.events.iter().zip(&received.events);
                if let Some((sent, received)) = pairs.find(|(sent, received)| sent != received) {
                    let (sent, received) = (sent.0, received.0);
                    failures.push(format!("reader {reader} received {received:?} where node {number} sends {sent:?}"));
                }
                let (sent_count, received_count) = (sent.events.len(), received.events.len());
                if sent_count != received_count {
                    failures.push(format!(
                        "node {number} sends {sent_count} events, reader {reader} received {received_count}"
                    ));
                }
            }
        }
        Summary {
            events: readers.iter().map(|log| log.events.len()).min().unwrap_or(0),
            connections: readers.iter().map(|log| log.connections).sum(),
            failures,
        }
    }
}
