//! Decides which builds may run in the same cluster.
//!
//! A sealed (released) feature level is defined identically in every build. An open (unreleased) level can differ
//! between builds, so it is identified by a fingerprint.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;
use strowger_port::{FEATURE_LEVEL, NodeNumber};

use crate::core::Core;
use crate::event::FenceReason;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
pub struct Build {
    /// As `--version` prints it.
    #[default(env!("CARGO_PKG_VERSION").to_owned())]
    pub version: String,
    /// The highest feature level that it supports. All lower ones are sealed.
    #[default(FEATURE_LEVEL)]
    pub level: u32,
    /// The fingerprint of that level; `None` if it is sealed.
    pub fingerprint: Option<String>,
}

impl Build {
    /// True if the two builds have the same definition of the highest feature level that both support.
    pub fn is_compatible(&self, other: &Self) -> bool {
        let shared = self.level.min(other.level);
        self.fingerprint_of(shared) == other.fingerprint_of(shared)
    }

    fn fingerprint_of(&self, level: u32) -> Option<&str> {
        // A build that has a higher level has sealed this one, so it has no fingerprint for it.
        self.fingerprint.as_deref().filter(|_| level == self.level)
    }
}

impl fmt::Display for Build {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.version)
    }
}

impl Core {
    /// The reason, if any, why this starting node must exit: a node with an incompatible build holds a lease, or fewer
    /// than `needed` of the other `voters` are compatible. A node that is already running never exits for this reason.
    pub fn build_conflict(&self, voters: &BTreeSet<NodeNumber>, needed: usize) -> Option<FenceReason> {
        let refused = self.transport.incompatible();
        let remaining = voters.iter().filter(|node| !refused.contains_key(node));
        let is_outvoted = remaining.count() < needed;
        let (node, peer) = refused.into_iter().find(|(_, peer)| peer.has_lease || is_outvoted)?;
        Some(FenceReason::Incompatible {
            node,
            ours: self.config.build.version.clone(),
            theirs: peer.build.version,
            level: peer.build.level.min(self.config.build.level),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn builds_must_agree_on_their_highest_shared_level() {
        let build = |(level, fingerprint): (u32, Option<&str>)| Build {
            level,
            fingerprint: fingerprint.map(str::to_owned),
            ..Build::default()
        };
        for (left, right, is_compatible) in [
            ((3, Some("a")), (3, Some("a")), true),
            ((3, Some("a")), (3, Some("b")), false),
            ((3, Some("a")), (2, None), true),
            ((3, Some("a")), (3, None), false),
            ((3, Some("a")), (4, Some("a")), false),
            ((3, None), (4, Some("a")), true),
            ((3, None), (4, None), true),
        ] {
            let (left, right) = (build(left), build(right));
            assert_eq!(left.is_compatible(&right), is_compatible, "{left:?} {right:?}");
            assert_eq!(right.is_compatible(&left), is_compatible, "{left:?} {right:?}");
        }
    }
}
