//! Shortens a new leader's search for the end of a follower's log.
//!
//! openraft bisects the whole log, at one round trip per probe, and commits nothing meanwhile. Between distant sites
//! that would dominate a failover. One request confirms instead that the follower has a recent committed entry. By
//! Raft's log matching property it then has all earlier ones, so probes up to there are answered locally.

/// The progress of that search for one follower.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProbeShortcut {
    /// No entries have been sent yet.
    Untried,
    /// The follower has the entries from `next` to `last`, which no probe has covered yet.
    Confirmed { next: u64, last: u64 },
    /// Every request goes to the follower.
    Done,
}

impl ProbeShortcut {
    /// Whether the probe at `index` needs no request. The first that does ends the shortcut.
    pub fn skips(&mut self, index: u64) -> bool {
        *self = match *self {
            Self::Confirmed { next, last } if (next..=last).contains(&index) => Self::Confirmed {
                next: index + 1,
                last,
            },
            Self::Untried | Self::Confirmed { .. } | Self::Done => Self::Done,
        };
        *self != Self::Done
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_advancing_probes_of_confirmed_entries_are_skipped() {
        for (probes, skipped) in [
            ([50, 100, 101], [true, true, false]),
            ([50, 50, 75], [true, false, false]),
            ([101, 50, 75], [false; 3]),
        ] {
            let mut shortcut = ProbeShortcut::Confirmed { next: 0, last: 100 };
            assert_eq!(probes.map(|index| shortcut.skips(index)), skipped);
        }
    }
}
