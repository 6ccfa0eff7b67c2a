//! The restores that a cluster descends from. Each restore starts a timeline, and records its parent.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::time::TimeMs;

/// Log entries per second that a restore sets aside for the first day of history that it has not seen. No cluster
/// sustains this rate.
const BURST_ENTRIES_PER_S: u64 = 4_096;
/// The rate for further days. It keeps ids below 2^53, and so exact as JSON numbers, for over a decade.
const STEADY_ENTRIES_PER_S: u64 = 256;

/// A position in a cluster's log.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogPoint {
    pub cluster: String,
    pub index: u64,
    pub at: TimeMs,
}

/// The default value belongs to a cluster that was never restored.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lineage {
    /// The states that were restored, oldest first.
    pub forks: Vec<LogPoint>,
    /// The clusters whose erasures, do-not-call entries and revocations those restores have already dealt with.
    pub merged: BTreeSet<String>,
    /// The log index at which this timeline starts.
    pub first_index: u64,
}

impl Lineage {
    /// The last entry that two states have in common; `None` if they are unrelated.
    pub fn common_point(
        (ours, our_end): (&Self, &LogPoint),
        (theirs, their_end): (&Self, &LogPoint),
    ) -> Option<LogPoint> {
        let pairs = ours.forks.iter().chain([our_end]).zip(theirs.forks.iter().chain([their_end]));
        let (our, their) = pairs.take_while(|(our, their)| our.cluster == their.cluster).last()?;
        Some(if our.index <= their.index { our } else { their }.clone())
    }
}

impl LogPoint {
    /// A log index that this cluster cannot have reached by `now`; `None` if `now` is not later than the point. Ids
    /// derive from log indexes, so a timeline that starts there repeats none. The bound grows faster than any log, so
    /// two restores that know nothing of each other get distinct ids too.
    pub fn unreached_index(&self, now: TimeMs) -> Option<u64> {
        let elapsed_ms = now.0.checked_sub(self.at.0).filter(|ms| *ms > 0)?;
        let burst_ms = elapsed_ms.min(crate::limits::DAY_MS);
        let entries = (burst_ms * BURST_ENTRIES_PER_S + (elapsed_ms - burst_ms) * STEADY_ENTRIES_PER_S) / 1_000;
        Some(self.index + entries)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn point(cluster: &str, index: u64) -> LogPoint {
        LogPoint { cluster: cluster.to_owned(), index, at: TimeMs(1_000) }
    }

    #[test]
    fn common_point_is_the_earlier_end_in_the_last_shared_cluster() {
        let lineage = |forks: &[LogPoint]| Lineage { forks: forks.to_vec(), ..Lineage::default() };
        let (root, child) = (lineage(&[]), lineage(&[point("a", 50)]));
        let (grandchild, cousin) = (lineage(&[point("a", 50), point("b", 900)]), lineage(&[point("a", 20)]));
        for (ours, theirs, expected) in [
            ((&root, point("a", 30)), (&root, point("a", 70)), Some(point("a", 30))),
            ((&root, point("a", 30)), (&child, point("b", 999)), Some(point("a", 30))),
            ((&root, point("a", 70)), (&child, point("b", 999)), Some(point("a", 50))),
            ((&child, point("b", 950)), (&grandchild, point("c", 2_000)), Some(point("b", 900))),
            ((&child, point("b", 950)), (&cousin, point("d", 2_000)), Some(point("a", 20))),
            ((&root, point("z", 30)), (&child, point("b", 999)), None),
        ] {
            assert_eq!(Lineage::common_point((ours.0, &ours.1), (theirs.0, &theirs.1)), expected);
        }
    }

    #[test]
    fn ids_stay_exact_in_json_after_restoring_a_ten_year_old_backup() {
        let backup = point("a", 1_000_000);
        assert_eq!(backup.unreached_index(TimeMs(1_000)), None);
        assert_eq!(backup.unreached_index(TimeMs(2_000)), Some(1_004_096));
        let index = backup.unreached_index(TimeMs(3_650 * crate::limits::DAY_MS)).expect("later");
        assert!(crate::ids::mint(index, u16::MAX) < 1 << 53);
    }
}
