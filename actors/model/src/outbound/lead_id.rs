//! Matches leads by the client's own ID. Files from different sources may reuse IDs, so a matching ID counts only if
//! the name, number or list agrees too.

use std::collections::BTreeSet;

use crate::outbound::lead::Lead;
use crate::outbound::personalisation::stable_hash;
use crate::outbound::task::Task;

/// Whether two leads are the same person, judging by their IDs and names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum IdMatch {
    Different,
    Ambiguous,
    Same,
}

fn words(name: &str) -> BTreeSet<String> {
    name.split(|c: char| !c.is_alphanumeric()).filter(|word| !word.is_empty()).map(str::to_lowercase).collect()
}

/// Hashes a full name, ignoring case and word order. A single word is a full name only in CJK scripts.
pub(super) fn full_name_hash(name: &str) -> Option<u64> {
    let parts = Vec::from_iter(words(name));
    (parts.len() > 1 || name.chars().any(|c| c >= '\u{2e80}')).then(|| stable_hash(&parts.join(" ")))
}

/// True if each word of `short` is a prefix of a word of `long`.
fn abbreviates(short: &BTreeSet<String>, long: &BTreeSet<String>) -> bool {
    short.iter().all(|part| long.iter().any(|word| word.starts_with(part.as_str())))
}

impl Lead {
    /// The best match of this row with a stored lead's row on any list, disregarding numbers.
    pub fn id_match(&self, stored: &Self) -> IdMatch {
        let shared = stored
            .memberships
            .iter()
            .map(|membership| (membership.id_hash, Some(membership.list), &membership.name, None));
        shared
            .chain([(stored.id_hash, stored.list, &stored.name, stored.name_hash)])
            .filter(|(id, ..)| id.is_some() && *id == self.id_hash)
            .map(|(_, list, name, hash)| self.name_match(name, hash, list.is_some() && list == self.list))
            .max()
            .unwrap_or(IdMatch::Different)
    }

    fn name_match(&self, name: &str, hash: Option<u64>, is_same_list: bool) -> IdMatch {
        let hashes = full_name_hash(&self.name).zip(full_name_hash(name).or(hash));
        let (ours, theirs) = (words(&self.name), words(name));
        // For a deleted name, only the hash can be compared.
        let is_compatible = if theirs.is_empty() {
            hashes.is_none()
        } else {
            abbreviates(&ours, &theirs) || abbreviates(&theirs, &ours)
        };
        if hashes.is_some_and(|(left, right)| left == right) || is_same_list && is_compatible {
            IdMatch::Same
        } else if is_compatible || is_same_list && !ours.is_disjoint(&theirs) {
            IdMatch::Ambiguous
        } else {
            IdMatch::Different
        }
    }

    /// Its IDs on all its lists.
    pub(super) fn id_hashes(&self) -> BTreeSet<u64> {
        self.memberships.iter().filter_map(|membership| membership.id_hash).chain(self.id_hash).collect()
    }
}

impl Task {
    /// True if the client's own IDs say that a stored lead is a separate account, even at the same number. An ID that
    /// was deleted or made from a row number counts only if the names differ too.
    pub fn is_other_account(&self, stored: &Self, level: u32) -> bool {
        let (ours, theirs) = (&self.lead, &stored.lead);
        let has_other_name = || ours.full_name_hash().zip(theirs.full_name_hash()).is_some_and(|(a, b)| a != b);
        level >= 4
            && !ours.external_id.is_empty()
            && theirs.id_hash.is_some()
            && ours.id_hashes().is_disjoint(&theirs.id_hashes())
            && (!theirs.external_id.is_empty() || has_other_name())
    }

    /// True if a stored lead has this row's ID, and a number, the name or the list corroborates it.
    pub fn has_same_id(&self, stored: &Self) -> bool {
        let known = stored.known_numbers();
        match self.lead.id_match(&stored.lead) {
            IdMatch::Same => true,
            IdMatch::Ambiguous => self.known_numbers().iter().any(|number| known.contains(number)),
            IdMatch::Different => {
                known.contains(&self.number)
                    && self.lead.id_hash.is_some_and(|id| stored.lead.id_hashes().contains(&id))
            }
        }
    }
}
