//! A bounded list of recently changed keys, so that a cache can follow a table without scanning it.
//!
//! The list is local to a node: it is neither stored nor hashed, and the state machine's logic never reads it.

use std::collections::VecDeque;

/// Enough for several seconds in a busy contact centre. A reader that falls further behind scans the table.
const CAPACITY: usize = 4_096;

/// The latest changed keys, oldest first, with duplicates.
#[derive(Debug)]
pub struct Journal<K> {
    keys: VecDeque<K>,
    position: u64,
}

impl<K> Journal<K> {
    pub fn push(&mut self, key: K) {
        if self.keys.len() == CAPACITY {
            self.keys.pop_front();
        }
        self.keys.push_back(key);
        self.position += 1;
    }

    /// The number of changes so far.
    pub fn position(&self) -> u64 {
        self.position
    }

    /// The changes after a position; `None` if they are no longer all known.
    pub fn since(&self, position: u64) -> Option<impl Iterator<Item = &K>> {
        let count = usize::try_from(self.position.checked_sub(position)?).ok()?;
        Some(self.keys.range(self.keys.len().checked_sub(count)?..))
    }
}

impl<K> Default for Journal<K> {
    fn default() -> Self {
        Self { keys: VecDeque::new(), position: 0 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn position_outside_the_journal_yields_none() {
        let mut journal = Journal::default();
        (0..=CAPACITY).for_each(|key| journal.push(key));
        let end = journal.position();
        let counts = [0, 1, end, end + 1].map(|position| journal.since(position).map(Iterator::count));
        assert_eq!(counts, [None, Some(CAPACITY), Some(0), None]);
    }
}
