//! Callers who abandoned a queue and have not been reached since.

use std::fmt::Display;

use serde::{Deserialize, Serialize};

use crate::call::Caller;
use crate::ids::{CallId, ClientName, CustomerId, QueueName, TenantId};
use crate::time::TimeMs;

/// The minimum number of trailing digits that two numbers must share to count as the same number with different
/// prefixes.
const SUFFIX_DIGITS_MIN: usize = 7;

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
    /// True if a connected call for this client and queue counts as having reached the caller. Calls that we originate
    /// have no client, and count for the abandoned callers of every client.
    pub fn is_resolved_by(&self, client: Option<&ClientName>, queue: Option<&QueueName>) -> bool {
        client.is_none() || self.client.as_ref() == client || Some(&self.queue) == queue
    }

    pub fn matches_caller(&self, customer: Option<&CustomerId>, numbers: &[String]) -> bool {
        let is_customer = customer.is_some() && self.customer.as_ref() == customer;
        is_customer || numbers.iter().any(|number| self.has_number(number))
    }

    fn has_number(&self, number: &str) -> bool {
        if !number.ends_with(|last: char| last.is_ascii_digit()) {
            // A name, such as an agent's, can never match an E.164 number, so skip formatting that number.
            return is_same_number(&self.from.number, number);
        }
        // Every ended call is compared with all rows, so check the last digits first: most differ there.
        suffixes_match(&self.from.number, number)
            && (numbers_match(&self.from.number, number)
                || self.from.e164.is_some_and(|e164| numbers_match(&e164.to_string(), number)))
    }

    pub fn not_found_message(id: impl Display) -> String {
        format!("caller {id} who gave up: perhaps somebody has talked since")
    }
}

/// True if two dial strings denote the same number, in any format.
pub fn is_same_number(number: &str, other: &str) -> bool {
    suffixes_match(number, other) && numbers_match(number, other)
}

/// A cheap prefilter: false if the last digits differ.
fn suffixes_match(number: &str, other: &str) -> bool {
    let [suffix, other] = [number, other].map(|number| {
        let digits = number.bytes().rev().filter(u8::is_ascii_digit);
        digits.take(SUFFIX_DIGITS_MIN)
    });
    suffix.zip(other).all(|(byte, other)| byte == other)
}

/// Compares two numbers without a national numbering plan: `+861062345678` matches `01062345678`, and `901062345678`
/// with an outside line access code.
fn numbers_match(number: &str, other: &str) -> bool {
    if number == other {
        return !number.is_empty();
    }
    match (number.strip_prefix('+'), other.strip_prefix('+')) {
        (Some(_), Some(_)) => false,
        (Some(e164), None) => dials_e164(e164, other),
        (None, Some(e164)) => dials_e164(e164, number),
        (None, None) => ends_with(number, other) || ends_with(other, number),
    }
}

/// True if `dialled` reaches `e164`, which is given without the `+`.
fn dials_e164(e164: &str, dialled: &str) -> bool {
    // In national format, a 0 replaces the country code of one to three digits.
    let national = (1..=3).filter_map(|country| e164.get(country..));
    let mut national = national.filter(|digits| digits.len() >= SUFFIX_DIGITS_MIN);
    ends_with(e164, dialled)
        || ends_with(dialled, e164)
        || national.any(|digits| {
            let prefix = dialled.strip_suffix(digits);
            prefix.is_some_and(|prefix| prefix.ends_with('0'))
        })
}

fn ends_with(long: &str, short: &str) -> bool {
    let short = short.trim_start_matches('0');
    short.len() >= SUFFIX_DIGITS_MIN && long.ends_with(short)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_match_across_dial_formats() {
        for (number, other, is_same) in [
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
            assert_eq!(numbers_match(number, other), is_same, "{number} {other}");
            assert_eq!(numbers_match(other, number), is_same, "{other} {number}");
            assert!(suffixes_match(number, other) || !is_same, "{number} {other}");
        }
    }
}
