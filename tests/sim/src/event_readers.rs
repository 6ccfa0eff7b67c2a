//! Event stream readers that switch between nodes with a cursor. They never miss an event or see a duplicate, and all
//! nodes serve the same events.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};

use strowger_model::crm::ErasureMatch;
use strowger_model::ports::{RowsRead, Table};

use crate::disk::Disk;
use crate::rng::Rng;
use crate::world::World;

const READERS: u64 = 2;
/// Probability per mille that a reader switches nodes before a read.
const SWITCH_PER_MILLE: u64 = 150;
/// Events per read.
const PAGE_SIZE: usize = 1_024;

#[derive(Debug)]
struct Reader {
    /// A separate RNG, so that the readers do not affect the rest of the run.
    rng: Rng,
    node: u64,
    /// The key of each event and a hash of its contents.
    seen: Vec<(Vec<u8>, u64)>,
}

/// All readers of a run.
#[derive(Debug)]
pub struct Readers {
    all: Vec<Reader>,
    /// The keys of events that an erasure has redacted. A reader may have seen either version.
    redacted: BTreeSet<Vec<u8>>,
}

impl Readers {
    /// Creates the readers for this seed.
    pub fn new(seed: u64) -> Self {
        let reader = |n| Reader { rng: Rng::new(seed ^ (0xE7E7 + n)), node: 1, seen: Vec::new() };
        Self { all: (0..READERS).map(reader).collect(), redacted: BTreeSet::new() }
    }

    /// Notes the events among `rows`, which an erasure is about to redact.
    pub fn expect_redaction(&mut self, rows: &[ErasureMatch]) {
        let events = rows.iter().filter(|row| row.table == Table::Event as u8);
        self.redacted.extend(events.map(|row| row.key.clone()));
    }

    /// The number of events that every reader has read.
    pub fn events_read(&self) -> usize {
        let counts = self.all.iter().map(|reader| reader.seen.len());
        counts.min().unwrap_or(0)
    }
}

impl Reader {
    /// Reads this node's events after the cursor.
    fn read(&mut self, disk: &Disk) {
        loop {
            let last = self.seen.last().map(|(key, _)| key.as_slice());
            let page = disk.scan(Table::Event, &[], last, PAGE_SIZE);
            let is_last_page = page.len() < PAGE_SIZE;
            let rows = page.into_iter();
            self.seen.extend(rows.map(|(key, value)| (key, hash(&value))));
            if is_last_page {
                return;
            }
        }
    }

    /// Describes how the events read differ from those that a node serves to a new reader starting at the oldest event.
    fn mismatch(&self, served: &[(Vec<u8>, u64)]) -> Option<String> {
        let (oldest, _) = served.first()?;
        let from = self.seen.partition_point(|(key, _)| key < oldest);
        let seen = self.seen.get(from..).unwrap_or_default();
        if let Some((served, seen)) = served.iter().zip(seen).find(|(served, seen)| served != seen) {
            return Some(format!("read {:?}, but the node serves {:?}", seen.0, served.0));
        }
        (served.len() != seen.len())
            .then(|| format!("read {} events, but the node serves {}", seen.len(), served.len()))
    }
}

fn hash(value: &[u8]) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

impl World {
    /// Advances each reader, on the same node or another one.
    pub fn read_events(&mut self) {
        let numbers: Vec<u64> = self.nodes.keys().copied().collect();
        for reader in &mut self.readers.all {
            if reader.rng.chance_per_mille(SWITCH_PER_MILLE) {
                reader.node = *reader.rng.pick(&numbers).unwrap_or(&1);
            }
            let node = self.nodes.get(&reader.node);
            let serving = node.filter(|node| node.process.is_some() && !node.frozen);
            if let Some(node) = serving.filter(|_| !self.apply_faults.is_corrupt(reader.node)) {
                reader.read(&node.disk);
            }
        }
    }

    /// Reads all streams to the end and compares them.
    pub fn check_events(&mut self) {
        let mut violation = None;
        for (number, node) in &self.nodes {
            let rows = node.disk.scan(Table::Event, &[], None, usize::MAX).into_iter();
            let served: Vec<_> = rows.map(|(key, value)| (key, hash(&value))).collect();
            for (n, reader) in self.readers.all.iter_mut().enumerate() {
                reader.read(&node.disk);
                for (key, seen) in &mut reader.seen {
                    if self.readers.redacted.contains(key) {
                        *seen = hash(&node.disk.get(Table::Event, key).unwrap_or_default());
                    }
                }
                let mismatch = reader.mismatch(&served);
                violation = violation.or(mismatch.map(|reason| format!("reader {n}, node {number}: {reason}")));
            }
        }
        if let Some(reason) = violation {
            self.record_violation("events", reason);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn events(range: std::ops::Range<u8>) -> Vec<(Vec<u8>, u64)> {
        range.map(|n| (vec![n], u64::from(n))).collect()
    }

    #[test]
    fn detects_missing_extra_and_altered_events() {
        let mut reader = Reader { rng: Rng::new(1), node: 1, seen: events(0..9) };
        assert_eq!(reader.mismatch(&events(0..9)), None);
        assert_eq!(reader.mismatch(&events(4..9)), None, "older events have expired");
        assert!(reader.mismatch(&events(0..10)).is_some(), "the last is missing");
        assert!(reader.mismatch(&events(0..8)).is_some(), "one too many");
        reader.seen[5].1 = 77;
        assert!(reader.mismatch(&events(0..9)).is_some(), "one event differs");
        reader.seen.remove(5);
        assert!(reader.mismatch(&events(0..9)).is_some(), "one is missing");
    }
}
