//! The numbering plan of a country code: possible lengths, allocated ranges and premium rates.

use strowger_model::number::E164;

use super::metadata::PLANS;

/// A numbering plan. Prefixes and lengths are those of the national significant number.
pub struct Plan {
    pub code: u16,
    /// Dialled before national numbers; may be empty.
    pub trunk_prefix: &'static str,
    /// The length of a typical fixed-line or mobile number, whichever is shorter.
    pub(super) typical_length: usize,
    /// The valid lengths of fixed-line and mobile numbers. Each has a bit set in which bit `n` is set if a number of
    /// that length can start with the two digits `n`.
    pub(super) subscribers: &'static [(usize, u128)],
    /// Prefix and length of the service numbers that `subscribers` does not cover, because they have a different length
    /// or start with 0.
    pub(super) services: &'static [(&'static str, usize)],
    /// Premium-rate prefixes, each with a maximum number length (0 for no limit). The limit excludes longer, ordinary
    /// numbers with the same prefix.
    pub premium: &'static [(&'static str, usize)],
}

/// All numbering plans, by country code.
pub fn plans() -> &'static [Plan] {
    PLANS
}

/// Splits international digits into their plan and the national number.
pub(super) fn split(digits: &str) -> Option<(&'static Plan, &str)> {
    if digits.starts_with('0') {
        return None;
    }
    (1..=3).find_map(|length| {
        let (code, national) = digits.split_at_checked(length)?;
        let code: u16 = code.parse().ok()?;
        let index = PLANS.binary_search_by_key(&code, |plan| plan.code).ok()?;
        Some((PLANS.get(index)?, national))
    })
}

impl Plan {
    /// True if the length is possible, whether or not the range is allocated.
    pub(super) fn is_possible(&self, national: &str) -> bool {
        let (mut subscribers, mut services) = (self.subscribers.iter(), self.services.iter());
        // Bits 0 to 9 are the ranges with a significant leading zero, as in Italy.
        let has_valid_start = |starts: u128| !national.starts_with('0') || starts & 0x3ff != 0;
        subscribers.any(|&(length, starts)| length == national.len() && has_valid_start(starts))
            || services.any(|&(prefix, length)| length == national.len() && national.starts_with(prefix))
    }

    /// True for a full-length number in an allocated fixed-line or mobile range. This stricter check applies wherever
    /// the parser has to guess what was meant.
    pub(super) fn is_plausible(&self, national: &str) -> bool {
        let Some(start) = national.get(..2).and_then(|start| start.parse::<u32>().ok()) else {
            return false;
        };
        let mut subscribers = self.subscribers.iter();
        national.len() >= self.typical_length
            && subscribers.any(|&(length, starts)| length == national.len() && (starts >> start) & 1 == 1)
    }

    /// The rest of a national number that starts with the trunk prefix.
    pub(super) fn strip_trunk_prefix<'n>(&self, national: &'n str) -> Option<&'n str> {
        national.strip_prefix(self.trunk_prefix).filter(|_| !self.trunk_prefix.is_empty())
    }

    /// The international form of a national number.
    pub(super) fn number(&self, national: &str) -> Option<E164> {
        E164::from_digits(&format!("{}{national}", self.code))
    }
}
