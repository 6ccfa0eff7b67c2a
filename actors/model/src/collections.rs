//! Helpers for bounded lists, and for maps that hold no empty entries.

use std::collections::{BTreeMap, BTreeSet};

/// Appends an item, and drops the oldest one if the list already has `max`.
pub(crate) fn push_bounded<T>(list: &mut Vec<T>, max: usize, item: T) {
    if list.len() >= max {
        list.remove(0);
    }
    list.push(item);
}

/// Changes an entry, and removes it if `change` reports that it is now empty.
pub(crate) fn shrink<K: Ord, V>(map: &mut BTreeMap<K, V>, key: &K, change: impl FnOnce(&mut V) -> bool) {
    if map.get_mut(key).is_some_and(change) {
        map.remove(key);
    }
}

/// Removes a member from the set under `key`, and removes the set itself if that leaves it empty.
pub fn remove_member<K: Ord, T: Ord>(map: &mut BTreeMap<K, BTreeSet<T>>, key: &K, member: &T) {
    shrink(map, key, |members| {
        members.remove(member);
        members.is_empty()
    });
}
