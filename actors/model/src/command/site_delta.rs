//! A site change expressed as a delta from the active version. Calls have to wait while a command is replicated and
//! decoded, so the delta omits the unchanged parts of the source text and of the sections that grow with the site.
//!
//! The receiving node parses, validates and diffs the site outside the state lock. The first version and rollbacks are
//! committed whole, and every version is stored whole.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{Rejection, SiteApply};
use crate::ids::{AgentId, Extension, QueueName, TenantId};
use crate::site::preview::SitePreview;
use crate::site::row::SiteRow;

/// A [`SiteApply`] from which the parts that equal its base version have been removed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SiteDelta {
    /// Has only the added and changed agents, extensions, numbers and queues, and the changed span of the text.
    changed: SiteApply,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    removed_agents: BTreeSet<AgentId>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    removed_extensions: BTreeSet<Extension>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    removed_numbers: BTreeSet<String>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    removed_queues: BTreeSet<QueueName>,
    /// Byte offset of the replaced span in the base text.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    text_start: usize,
    /// Byte offset of the span's end.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    text_end: usize,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub preview: Option<Arc<SitePreview>>,
}

impl SiteDelta {
    /// Reduces `apply` to its difference from `base`, which must be the version that it names.
    pub fn new(base: &SiteRow, mut apply: SiteApply) -> Self {
        let text_start = common_bytes(base.text.chars(), apply.text.chars());
        apply.text.replace_range(..text_start, "");
        let (_, rest) = base.text.split_at(text_start);
        let suffix = common_bytes(rest.chars().rev(), apply.text.chars().rev());
        apply.text.truncate(apply.text.len() - suffix);
        let site = Arc::make_mut(&mut apply.site);
        Self {
            removed_agents: subtract(&mut site.agents, &base.site.agents),
            removed_extensions: subtract(&mut site.extensions, &base.site.extensions),
            removed_numbers: subtract(&mut site.numbers, &base.site.numbers),
            removed_queues: subtract(&mut site.queues, &base.site.queues),
            text_start,
            text_end: base.text.len() - suffix,
            changed: apply,
            preview: None,
        }
    }

    /// Rebuilds the whole site, if its base version is still active.
    pub fn into_site_apply(self, active: &BTreeMap<TenantId, Arc<SiteRow>>) -> Result<SiteApply, Rejection> {
        let mut apply = self.changed;
        let base = active.get(&apply.site.tenant);
        let base = base.filter(|row| row.version == apply.base).ok_or(Rejection::Stale)?;
        let unchanged = base.text.get(..self.text_start).zip(base.text.get(self.text_end..));
        let (prefix, suffix) = unchanged.ok_or(Rejection::Unreadable)?;
        apply.text = [prefix, apply.text.as_str(), suffix].concat();
        let (site, old) = (Arc::make_mut(&mut apply.site), &base.site);
        inherit(&mut site.agents, &old.agents, &self.removed_agents);
        inherit(&mut site.extensions, &old.extensions, &self.removed_extensions);
        inherit(&mut site.numbers, &old.numbers, &self.removed_numbers);
        inherit(&mut site.queues, &old.queues, &self.removed_queues);
        Ok(apply)
    }
}

fn common_bytes(old: impl Iterator<Item = char>, new: impl Iterator<Item = char>) -> usize {
    let common = old.zip(new).take_while(|(old, new)| old == new);
    common.map(|(old, _)| old.len_utf8()).sum()
}

/// Drops the entries that equal those of `base`, and returns the keys that only `base` has.
fn subtract<K: Clone + Ord, V: PartialEq>(section: &mut BTreeMap<K, V>, base: &BTreeMap<K, V>) -> BTreeSet<K> {
    let removed = base.keys().filter(|key| !section.contains_key(*key)).cloned().collect();
    section.retain(|key, value| base.get(key) != Some(&*value));
    removed
}

/// The inverse of [`subtract`].
fn inherit<K: Clone + Ord, V: Clone>(section: &mut BTreeMap<K, V>, base: &BTreeMap<K, V>, removed: &BTreeSet<K>) {
    let changed = std::mem::replace(section, base.clone());
    for key in removed {
        section.remove(key);
    }
    section.extend(changed);
}
