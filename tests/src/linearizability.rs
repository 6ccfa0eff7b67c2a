//! A linearizability checker (Herlihy and Wing) for histories of a single register. It uses Wing and Gong's search,
//! with Lowe's memoisation of visited states.

use std::collections::BTreeSet;
use std::time::Instant;

/// A client's read or write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Access {
    /// The value written.
    Write(String),
    /// The value read.
    Read(String),
}

/// One operation of a client.
#[derive(Clone, Debug)]
pub struct Operation {
    /// When it was sent.
    pub started: Instant,
    /// When its outcome became known. `None` for an indeterminate write, which may take effect at any later time or
    /// never. Writes that definitely failed are not recorded.
    pub ended: Option<Instant>,
    /// What it read or wrote.
    pub access: Access,
}

/// Checks that the history is linearizable for a register that starts at `initial`.
///
/// # Errors
/// If it is not linearizable. The message lists the operations around the first one that cannot be linearized.
pub fn check(initial: &str, operations: &[Operation]) -> Result<(), String> {
    let mut sorted: Vec<&Operation> = operations.iter().collect();
    sorted.sort_by_key(|operation| operation.started);
    let mut search = Search { operations: &sorted, visited: BTreeSet::new(), furthest: 0 };
    let done = vec![false; sorted.len()];
    if search.linearize(done, initial.to_owned()) {
        return Ok(());
    }
    let from = search.furthest.saturating_sub(6);
    let lines: Vec<String> = sorted[from..].iter().take(20).map(|operation| describe(operation, sorted[0])).collect();
    Err(format!("not linearizable, from operation {from}:\n{}", lines.join("\n")))
}

fn describe(operation: &Operation, first: &Operation) -> String {
    let ms = |at: Instant| at.saturating_duration_since(first.started).as_millis();
    let ended = operation.ended.map_or("?".to_owned(), |at| ms(at).to_string());
    format!("  {:>6} to {ended:>6} ms {:?}", ms(operation.started), operation.access)
}

struct Search<'a> {
    operations: &'a [&'a Operation],
    visited: BTreeSet<(Vec<bool>, String)>,
    furthest: usize,
}

impl Search<'_> {
    /// Depth-first search, since one round's history is short and few of its operations overlap.
    fn linearize(&mut self, mut done: Vec<bool>, mut value: String) -> bool {
        loop {
            let Some(deadline) = self.earliest_end(&done) else {
                return true;
            };
            let mut writes: Vec<usize> = Vec::new();
            let mut read = None;
            for (index, operation) in self.operations.iter().enumerate() {
                if done[index] || operation.started > deadline {
                    continue;
                }
                match &operation.access {
                    Access::Read(observed) if *observed == value => read = read.or(Some(index)),
                    Access::Read(_) => {}
                    Access::Write(_) => writes.push(index),
                }
            }
            // A read of the current value has no effect, so it can always be linearized first.
            if let Some(index) = read {
                done[index] = true;
                continue;
            }
            let count = done.iter().filter(|done| **done).count();
            self.furthest = self.furthest.max(count);
            if !self.visited.insert((done.clone(), value.clone())) {
                return false;
            }
            let Some((last, others)) = writes.split_last() else {
                return false;
            };
            for index in others {
                let mut next = done.clone();
                next[*index] = true;
                if self.linearize(next, self.value_of(*index)) {
                    return true;
                }
            }
            done[*last] = true;
            value = self.value_of(*last);
        }
    }

    fn value_of(&self, index: usize) -> String {
        match &self.operations[index].access {
            Access::Write(value) | Access::Read(value) => value.clone(),
        }
    }

    /// The earliest end time among the operations not yet linearized; the next one to be linearized must have started
    /// by then. `None` once all completed operations are linearized.
    fn earliest_end(&self, done: &[bool]) -> Option<Instant> {
        let pending = self.operations.iter().zip(done).filter(|(_, done)| !**done);
        pending.filter_map(|(operation, _)| operation.ended).min()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn history(rows: &[(u64, u64, &str)]) -> Vec<Operation> {
        let start = Instant::now();
        let at = |ms: u64| start + Duration::from_millis(ms);
        let row = |(started, ended, access): &(u64, u64, &str)| {
            let value = access[1..].to_owned();
            Operation {
                started: at(*started),
                ended: (*ended > 0).then(|| at(*ended)),
                access: if access.starts_with('w') { Access::Write(value) } else { Access::Read(value) },
            }
        };
        rows.iter().map(row).collect()
    }

    #[test]
    fn non_linearizable_histories_are_detected() {
        let good: [&[(u64, u64, &str)]; 5] = [
            &[],
            &[(0, 10, "wa"), (20, 30, "ra"), (5, 40, "r0")],
            // Two concurrent writes, linearized in reverse order.
            &[(0, 50, "wa"), (0, 50, "wb"), (60, 70, "ra"), (60, 70, "ra")],
            // Two indeterminate writes: one took effect late, the other never.
            &[(0, 0, "wa"), (0, 0, "wb"), (5, 10, "wc"), (20, 30, "rc"), (40, 50, "ra")],
            &[(0, 10, "wa"), (5, 15, "ra"), (7, 30, "wb"), (16, 20, "rb"), (21, 25, "rb")],
        ];
        for rows in good {
            assert_eq!(check("0", &history(rows)), Ok(()), "{rows:?}");
        }
        let bad: [&[(u64, u64, &str)]; 5] = [
            // A write was acknowledged and lost.
            &[(0, 10, "wa"), (20, 30, "r0")],
            // A read returned an older value than an earlier read.
            &[(0, 100, "wa"), (10, 20, "ra"), (30, 40, "r0")],
            // Two readers see two writes in different orders.
            &[(0, 10, "wa"), (20, 30, "wb"), (40, 50, "rb"), (60, 70, "ra")],
            // A value that was never written.
            &[(0, 10, "rx")],
            // An indeterminate write cannot take effect before it was sent.
            &[(0, 10, "ra"), (20, 0, "wa")],
        ];
        for rows in bad {
            assert!(check("0", &history(rows)).is_err(), "{rows:?}");
        }
    }

    #[test]
    fn long_history_is_checked_quickly() {
        let mut rows: Vec<(u64, u64, String)> = Vec::new();
        for n in 1..600u64 {
            rows.push((10 * n, 10 * n + 25, format!("w{n}")));
            rows.push((10 * n + 26, 10 * n + 30, format!("r{n}")));
        }
        let rows: Vec<(u64, u64, &str)> = rows.iter().map(|(a, b, c)| (*a, *b, c.as_str())).collect();
        // Each write overlaps the next two writes. Its value is read after it ends and before they do.
        assert!(check("0", &history(&rows)).is_ok());
    }
}
