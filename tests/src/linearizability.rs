//! Checks histories of a single register for linearizability, with the Wing-Gong-Lowe checker of `todc-utils`.

use std::time::Instant;

use todc_utils::linearizability::WGLChecker;
use todc_utils::linearizability::history::{Action, History};
use todc_utils::specifications::Specification;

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

struct Register;

impl Specification for Register {
    type State = String;
    type Operation = Access;

    fn init() -> String {
        String::new()
    }

    fn apply(access: &Access, state: &String) -> (bool, String) {
        match access {
            Access::Write(value) => (true, value.clone()),
            Access::Read(value) => (value == state, state.clone()),
        }
    }
}

/// Checks that the history is linearizable for a register that starts at `initial`.
///
/// # Errors
/// If it is not. The message lists the history.
pub fn check(initial: &str, operations: &[Operation]) -> Result<(), String> {
    let (setup, now) = (Access::Write(initial.to_owned()), Instant::now());
    let never = operations.iter().map(|operation| operation.ended.unwrap_or(operation.started)).fold(now, Instant::max);
    // Each operation is its own process. Calls come first and the sort is stable, so operations that touch overlap.
    let numbered = || (1..).zip(operations);
    let calls = numbered().map(|(process, op)| (op.started, process, Action::Call(op.access.clone())));
    let responses =
        numbered().map(|(process, op)| (op.ended.unwrap_or(never), process, Action::Response(op.access.clone())));
    let mut events: Vec<_> = calls.chain(responses).collect();
    events.sort_by_key(|(at, ..)| *at);
    let mut actions = vec![(0, Action::Call(setup.clone())), (0, Action::Response(setup))];
    actions.extend(events.iter().map(|(_, process, action)| (*process, action.clone())));
    if WGLChecker::<Register>::is_linearizable(History::from_actions(actions)) {
        return Ok(());
    }
    let lines = events.iter().map(|(at, process, action)| format!("\n  {:?} #{process} {action:?}", *at - events[0].0));
    Err(format!("not linearizable:{}", String::from_iter(lines)))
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
