//! Event stream readers that switch between nodes with a cursor. They never miss an event or see a duplicate, and all
//! nodes serve the same events.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};

use strowger_model::crm::ErasureMatch;
use strowger_model::ports::{RowsRead, Table};

use crate::chance::Chance;
use crate::disk::Disk;
use crate::world::World;

const READERS: u64 = 2;
/// Probability per mille that a reader switches nodes before a read.
const WANDERS: u64 = 150;
/// Events per read.
const PAGE: usize = 1_024;

#[derive(Debug)]
struct Reader {
    /// A separate RNG, so that the readers do not affect the rest of the run.
    chance: Chance,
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
        let reader = |n| Reader { chance: Chance::new(seed ^ (0xE7E7 + n)), node: 1, seen: Vec::new() };
        Self { all: (0..READERS).map(reader).collect(), redacted: BTreeSet::new() }
    }

    /// An erasure rewrites these rows.
    pub fn expect_redaction(&mut self, rows: &[ErasureMatch]) {
        let events = rows.iter().filter(|row| row.table == Table::Event as u8);
        self.redacted.extend(events.map(|row| row.key.clone()));
    }

    /// The number of events that every reader has read.
    pub fn read(&self) -> usize {
        let counts = self.all.iter().map(|reader| reader.seen.len());
        counts.min().unwrap_or(0)
    }
}

impl Reader {
    /// Reads this node's events after the cursor.
    fn read(&mut self, disk: &Disk) {
        loop {
            let last = self.seen.last().map(|(key, _)| key.as_slice());
            let page = disk.scan(Table::Event, &[], last, PAGE);
            let whole = page.len() < PAGE;
            let rows = page.into_iter();
            self.seen.extend(rows.map(|(key, value)| (key, hash(&value))));
            if whole {
                return;
            }
        }
    }

    /// Describes how the events read differ from those that a node serves to a new reader starting at the oldest event.
    fn differs(&self, told: &[(Vec<u8>, u64)]) -> Option<String> {
        let (oldest, _) = told.first()?;
        let from = self.seen.partition_point(|(key, _)| key < oldest);
        let seen = self.seen.get(from..).unwrap_or_default();
        if let Some((told, seen)) = told.iter().zip(seen).find(|(told, seen)| told != seen) {
            return Some(format!("read {:?}, but the node serves {:?}", seen.0, told.0));
        }
        (told.len() != seen.len()).then(|| format!("read {} events, but the node serves {}", seen.len(), told.len()))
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
            if reader.chance.once_in(WANDERS) {
                reader.node = *reader.chance.pick(&numbers).unwrap_or(&1);
            }
            let node = self.nodes.get(&reader.node);
            let serves = node.filter(|node| node.life.is_some() && !node.frozen);
            if let Some(node) = serves.filter(|_| !self.apply_faults.is_damaged(reader.node)) {
                reader.read(&node.disk);
            }
        }
    }

    /// Reads all streams to the end and compares them.
    pub fn check_events(&mut self) {
        let mut wrong = None;
        for (number, node) in &self.nodes {
            let rows = node.disk.scan(Table::Event, &[], None, usize::MAX).into_iter();
            let told: Vec<_> = rows.map(|(key, value)| (key, hash(&value))).collect();
            for (n, reader) in self.readers.all.iter_mut().enumerate() {
                reader.read(&node.disk);
                for (key, seen) in &mut reader.seen {
                    if self.readers.redacted.contains(key) {
                        *seen = hash(&node.disk.get(Table::Event, key).unwrap_or_default());
                    }
                }
                let differs = reader.differs(&told);
                wrong = wrong.or(differs.map(|why| format!("reader {n}, node {number}: {why}")));
            }
        }
        if let Some(why) = wrong {
            self.broken("events", why);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn told(of: std::ops::Range<u8>) -> Vec<(Vec<u8>, u64)> {
        of.map(|n| (vec![n], u64::from(n))).collect()
    }

    #[test]
    fn missing_doubled_and_different_events_are_found() {
        let mut reader = Reader { chance: Chance::new(1), node: 1, seen: told(0..9) };
        assert_eq!(reader.differs(&told(0..9)), None);
        assert_eq!(reader.differs(&told(4..9)), None, "older events have expired");
        assert!(reader.differs(&told(0..10)).is_some(), "the last is missing");
        assert!(reader.differs(&told(0..8)).is_some(), "one too many");
        reader.seen[5].1 = 77;
        assert!(reader.differs(&told(0..9)).is_some(), "one event differs");
        reader.seen.remove(5);
        assert!(reader.differs(&told(0..9)).is_some(), "one is missing");
    }
}
