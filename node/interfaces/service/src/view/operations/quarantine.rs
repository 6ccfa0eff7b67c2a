//! The alarm for quarantined commands and deadlines.

use strowger_model::operations::quarantine::{Panics, QUARANTINE_ALARM};
use strowger_state::State;

use super::alarms::Finding;

/// One finding per kind.
pub(crate) fn findings(state: &State) -> impl Iterator<Item = Finding> {
    state.quarantine.values().map(|row| {
        let (kind, Panics { count, index, at }) = (&row.kind, row.total);
        let what = format!("{kind} is quarantined after panic {count}, at log index {index} ({at})");
        let next = "report the bug with the `panic` line of a node's log, then clear the quarantine with \
            `strowger alarm acknowledge SW0455`";
        Finding::new(QUARANTINE_ALARM, kind, what, next).since(row.since)
    })
}
