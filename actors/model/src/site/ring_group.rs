//! Ring groups: extensions that ring simultaneously or sequentially for one number.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;
use strowger_types::named_enum;

use super::{RecordRule, Target};
use crate::ids::{Extension, GroupName};
use crate::limits;

named_enum! {
    /// The order in which the members of a ring group ring.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
    pub enum RingOrder {
        /// Ring all; the first to answer wins.
        #[default]
        All = "all",
        /// Hunt in configuration order.
        #[serde(rename = "InTurn")]
        Sequential = "in_turn",
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
pub struct RingGroupSpec {
    /// The member extensions, in configuration order.
    pub members: Vec<Extension>,
    pub ring: RingOrder,
    /// The ring timeout in ms; per member when ringing sequentially.
    #[default(limits::GROUP_RING_MS)]
    pub ring_ms: u64,
    /// The no-answer target; `None` ends the call.
    pub otherwise: Option<Target>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub record: Option<RecordRule>,
    /// External members, each with its position among all members, in ascending order.
    #[serde(rename = "outside", default, skip_serializing_if = "crate::encoding::is_default")]
    pub external: Vec<(usize, String)>,
    /// External members must confirm their answer.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub confirm: bool,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub alerting: super::Alerting,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GroupMember<'a> {
    Extension(&'a Extension),
    /// An external number, with the route's prefix.
    External(&'a str),
}

impl std::fmt::Display for GroupMember<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Extension(extension) => write!(f, "{extension}"),
            Self::External(number) => write!(f, "outside:{number}"),
        }
    }
}

impl RingGroupSpec {
    /// All members, in configuration order.
    pub fn ring_order(&self) -> Vec<GroupMember<'_>> {
        let mut members: Vec<_> = self.members.iter().map(GroupMember::Extension).collect();
        for (position, number) in &self.external {
            members.insert(members.len().min(*position), GroupMember::External(number));
        }
        members
    }
}

/// Finds the first chain of ring groups that exceeds the per-call hop limit, which includes any cycle.
pub fn find_group_loop(groups: &BTreeMap<GroupName, RingGroupSpec>) -> Option<Vec<GroupName>> {
    groups.keys().find_map(|first| {
        let next = |name: &GroupName| match &groups.get(name)?.otherwise {
            Some(Target::Group(next)) => Some(next.clone()),
            Some(Target::Queue(_) | Target::Extension(_) | Target::External(_) | Target::Script(_)) | None => None,
        };
        let chain = std::iter::successors(Some(first.clone()), next);
        let chain: Vec<GroupName> = chain.take(limits::RING_GROUPS_PER_CALL + 1).collect();
        (chain.len() > limits::RING_GROUPS_PER_CALL).then_some(chain)
    })
}
