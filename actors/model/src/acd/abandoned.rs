//! Callers who abandoned a queue and have not been reached since.

use std::fmt::Display;

use serde::{Deserialize, Serialize};

use crate::call::Caller;
use crate::ids::{CallId, ClientName, CustomerId, QueueName, TenantId};
use crate::time::TimeMs;

/// The minimum common suffix of two numbers that differ only by a prefix.
const DIGITS_ALIKE_MIN: usize = 7;

/// A caller with one or more abandoned calls. There is one row per customer and client.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "UnreachedRow")]
pub struct AbandonedCallerRow {
    /// The first abandoned call, whose id is the row's key.
    pub id: CallId,
    pub tenant: TenantId,
    /// The queue of the latest abandoned call.
    pub queue: QueueName,
    /// The caller ID of the latest abandoned call.
    pub from: Caller,
    /// The dialled number, which is presented as the caller ID of a callback.
    pub to: String,
    pub customer: Option<CustomerId>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub client: Option<ClientName>,
    /// The number of abandoned calls.
    pub times: u32,
    /// The total wait across those calls.
    pub waited_ms: u64,
    /// The time of the first abandonment.
    pub since: TimeMs,
    /// The time of the latest abandonment.
    pub last_at: TimeMs,
    /// The latest abandoned call of a repeat caller.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub last_call: Option<CallId>,
}

impl AbandonedCallerRow {
    /// True if a connected call of this client and queue resolves the row. Calls that we originate have no client, and
    /// resolve the rows of every client.
    pub fn is_resolved_by(&self, client: Option<&ClientName>, queue: Option<&QueueName>) -> bool {
        client.is_none() || self.client.as_ref() == client || Some(&self.queue) == queue
    }

    pub fn matches_caller(&self, customer: Option<&CustomerId>, numbers: &[String]) -> bool {
        let is_customer = customer.is_some() && self.customer.as_ref() == customer;
        is_customer || numbers.iter().any(|number| self.has_number(number))
    }

    fn has_number(&self, number: &str) -> bool {
        if !number.ends_with(|last: char| last.is_ascii_digit()) {
            // A name, such as an agent's, matches no E.164 number, so none needs formatting.
            return is_same_number(&self.from.number, number);
        }
        // Every ended call is compared with all rows, so check the last digits first: most differ there.
        may_be_same(&self.from.number, number)
            && (are_same(&self.from.number, number)
                || self.from.e164.is_some_and(|own| are_same(&own.to_string(), number)))
    }

    pub fn not_found_message(id: impl Display) -> String {
        format!("caller {id} who gave up: perhaps somebody has talked since")
    }
}

/// True if two dial strings denote the same number, in any format.
pub fn is_same_number(one: &str, other: &str) -> bool {
    may_be_same(one, other) && are_same(one, other)
}

/// A cheap prefilter: false if the last digits differ.
fn may_be_same(one: &str, other: &str) -> bool {
    let [one, other] = [one, other].map(|number| {
        let digits = number.bytes().rev().filter(u8::is_ascii_digit);
        digits.take(DIGITS_ALIKE_MIN)
    });
    one.zip(other).all(|(one, other)| one == other)
}

/// Compares two numbers without a national numbering plan: `+861062345678` matches `01062345678`, and `901062345678`
/// with an outside line access code.
fn are_same(one: &str, other: &str) -> bool {
    if one == other {
        return !one.is_empty();
    }
    match (one.strip_prefix('+'), other.strip_prefix('+')) {
        (Some(_), Some(_)) => false,
        (Some(complete), None) => is_dialled(complete, other),
        (None, Some(complete)) => is_dialled(complete, one),
        (None, None) => ends_with(one, other) || ends_with(other, one),
    }
}

/// True if `dialled` reaches `e164`, which is given without the `+`.
fn is_dialled(complete: &str, dialled: &str) -> bool {
    // In national format, a 0 replaces the country code of one to three digits.
    let national = (1..=3).filter_map(|country| complete.get(country..));
    let mut national = national.filter(|digits| digits.len() >= DIGITS_ALIKE_MIN);
    ends_with(complete, dialled)
        || ends_with(dialled, complete)
        || national.any(|digits| {
            let before = dialled.strip_suffix(digits);
            before.is_some_and(|before| before.ends_with('0'))
        })
}

fn ends_with(long: &str, short: &str) -> bool {
    let short = short.trim_start_matches('0');
    short.len() >= DIGITS_ALIKE_MIN && long.ends_with(short)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn number_is_the_same_however_it_was_dialled() {
        for (one, other, is_same) in [
            ("+861062345678", "01062345678", true),
            ("+861062345678", "901062345678", true),
            ("+861062345678", "62345678", true),
            ("+861062345678", "00861062345678", true),
            ("+861062345678", "01062345679", false),
            ("+861062345678", "+861162345678", false),
            ("+12025550100", "2125550100", false),
            ("01062345678", "901062345678", true),
            ("1005", "1005", true),
            ("1005", "91005", false),
            ("", "", false),
        ] {
            assert_eq!(are_same(one, other), is_same, "{one} {other}");
            assert_eq!(are_same(other, one), is_same, "{other} {one}");
            assert!(may_be_same(one, other) || !is_same, "{one} {other}");
        }
    }
}
