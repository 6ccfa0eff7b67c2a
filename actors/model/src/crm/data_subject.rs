//! Data subjects: the customer id, name and numbers by which rows may identify a person. Also redacts those numbers and
//! ids in free text, however they are formatted.

use serde::{Deserialize, Serialize};

use super::Customer;
use super::merge::merged_into;
use super::ownership::SubjectScope;
use crate::acd::abandoned::is_same_number;
use crate::call::{CallRow, Caller, LegRole};
use crate::conversation::read::emails;
use crate::crm::customer::customers_by_number;
use crate::ids::CustomerId;
use crate::number::{DIGITS_MIN, E164};
use crate::ports::RowsRead;

/// The placeholder for redacted text.
pub const REDACTED: &str = "[erased]";

/// Separators that may appear within a phone number.
const SEPARATORS: &[u8] = b" -/().";
/// The longest run of separators, as in `+49 (0) 30`.
const MAX_SEPARATOR_RUN: usize = 3;
/// The most digit groups in one number, as in `+49 30 12 34 56 78`.
const MAX_GROUPS: usize = 8;
/// The most letters that may directly precede a number, as in `tel13800138000`.
const MAX_PREFIX_LETTERS: usize = 5;
/// Digits of the longest country code.
const COUNTRY_DIGITS: usize = 3;

/// The identifiers of an external person.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Person")]
pub struct DataSubject {
    /// `None` for a subject who is not a customer.
    pub customer: Option<CustomerId>,
    /// The ids of customers merged into this one, which old rows still refer to.
    #[serde(rename = "former", default, skip_serializing_if = "crate::encoding::is_default")]
    pub former_ids: Vec<CustomerId>,
    /// The name of the customer; may be empty.
    pub name: String,
    /// The numbers that no other customer has.
    pub numbers: Vec<E164>,
    /// Numbers shared with another customer, such as a family landline. They match only in rows linked to this
    /// customer, or where the scope makes them unambiguous.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub shared: Vec<E164>,
    /// E-mail addresses, in lower case.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub emails: Vec<String>,
    /// `None` selects the matching rules of feature levels 1 and 2.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub scope: Option<SubjectScope>,
}

impl DataSubject {
    pub fn from_customer(rows: &(impl RowsRead + ?Sized), customer: &Customer) -> Self {
        let (tenant, profile) = (&customer.tenant, &customer.profile);
        let is_shared = |number: &E164| {
            let owners = customers_by_number(rows, tenant, *number);
            owners.iter().any(|owner| owner.profile.id != profile.id)
        };
        let numbers = profile.numbers.iter().copied();
        let (shared, numbers): (Vec<E164>, Vec<E164>) = numbers.partition(is_shared);
        let former = merged_into(rows, tenant, &profile.id);
        Self {
            customer: Some(profile.id.clone()),
            former_ids: former.into_iter().map(|row| row.from).collect(),
            name: profile.name.clone(),
            numbers,
            shared,
            emails: emails(profile).into_iter().collect(),
            scope: None,
        }
    }

    pub fn from_number(number: E164) -> Self {
        Self { numbers: vec![number], ..Self::default() }
    }

    pub fn from_email(address: &str) -> Self {
        Self { emails: vec![address.to_lowercase()], ..Self::default() }
    }

    /// The subject's current and former customer ids.
    pub fn ids(&self) -> impl Iterator<Item = &CustomerId> {
        self.customer.iter().chain(&self.former_ids)
    }

    /// True if the customer has this id, or had it before.
    pub fn is_customer(&self, id: Option<&CustomerId>) -> bool {
        id.is_some_and(|id| self.ids().any(|candidate| candidate == id))
    }

    /// True if the number belongs exclusively to the subject.
    pub fn owns_number(&self, number: &str) -> bool {
        let mut numbers = self.numbers.iter();
        numbers.any(|candidate| is_same_number(&candidate.to_string(), number))
    }

    /// True if the row is linked to the subject, or the caller has one of the subject's exclusive numbers.
    pub fn matches_caller(&self, customer: Option<&CustomerId>, from: &Caller) -> bool {
        let e164 = from.e164.as_ref();
        let is_customer = self.is_customer(customer);
        is_customer || e164.is_some_and(|number| self.numbers.contains(number)) || self.owns_number(&from.number)
    }

    /// True if the subject is a party to a live call. The dialled number counts only for calls from an extension, since
    /// an inbound caller dials one of our own numbers.
    pub fn is_in_call(&self, call: &CallRow) -> bool {
        let is_outbound = call.from.extension.is_some();
        let is_subject_number = |number: &str| {
            self.owns_number(number) || self.matches_shared_number(number, call.customer.as_ref(), call.client.as_ref())
        };
        let is_called = |role: &LegRole| role.trunk().is_some_and(|(_, number)| is_subject_number(number));
        self.matches_caller(call.customer.as_ref(), &call.from)
            || is_subject_number(&call.from.number)
            || (is_outbound && is_subject_number(&call.to))
            || call.legs.iter().any(|leg| is_called(&leg.role))
    }

    /// Redacts the subject's numbers; `None` if the text has none.
    pub fn redact(&self, text: &str) -> Option<String> {
        let is_own = |number: &str| {
            let mut numbers = self.numbers.iter();
            numbers.any(|candidate| matches_number(&candidate.to_string(), number))
        };
        redact_numbers(text, is_own)
    }

    /// True if a text contains one of the subject's ids or numbers.
    pub fn is_mentioned_in(&self, text: &str) -> bool {
        let has_id = self.ids().any(|id| redact_word(text, id.as_str()).is_some());
        has_id || self.redact(text).is_some()
    }
}

/// True if the digits `candidate` from a text match the E.164 number `number`. Only the country code may be missing,
/// since many order and serial numbers happen to be a suffix of a phone number.
pub fn matches_number(number: &str, candidate: &str) -> bool {
    let digits = candidate.trim_start_matches(['+', '0']).len();
    let full_length = number.trim_start_matches('+').len();
    digits + COUNTRY_DIGITS >= full_length && is_same_number(number, candidate)
}

/// Redacts the numbers that satisfy `predicate`; `None` if there are none. `predicate` receives the digits with any
/// leading `+`. A text that consists only of such a number becomes empty.
pub fn redact_numbers(text: &str, predicate: impl Fn(&str) -> bool) -> Option<String> {
    if text.len() < DIGITS_MIN {
        return None;
    }
    let bytes = text.as_bytes();
    let (mut out, mut copied, mut at) = (String::new(), 0, 0);
    while at < bytes.len() {
        if !is_number_start(bytes, at) {
            at += 1;
            continue;
        }
        let ends = group_ends(bytes, at);
        let is_match = |end: &&usize| {
            // Most candidates are parts of IP addresses, so reject short ones without allocating.
            let candidate = &text[at..**end];
            let significant = candidate.bytes().filter(|byte| matches!(byte, b'0'..=b'9' | b'+'));
            if significant.count() < DIGITS_MIN {
                return false;
            }
            let number = strip_formatting(candidate);
            number.len() >= DIGITS_MIN && predicate(&number)
        };
        // Try the longest first: a shorter match may be the prefix of another number.
        if let Some(end) = ends.iter().rev().find(is_match) {
            out.push_str(&text[copied..at]);
            out.push_str(REDACTED);
            (copied, at) = (*end, *end);
        } else {
            at = ends.first().copied().unwrap_or(at + 1);
        }
    }
    if copied == 0 {
        return None;
    }
    out.push_str(&text[copied..]);
    Some(if out.trim() == REDACTED { String::new() } else { out })
}

/// Redacts whole-word occurrences of `word`, such as an id; `None` if there are none.
pub fn redact_word(text: &str, word: &str) -> Option<String> {
    redact_matches(text, text, word)
}

/// Like [`redact_word`], ignoring ASCII case. Unicode case mapping may differ between two nodes' builds.
pub fn redact_word_ignore_case(text: &str, word: &str) -> Option<String> {
    redact_matches(text, &text.to_ascii_lowercase(), &word.to_ascii_lowercase())
}

fn redact_matches(text: &str, haystack: &str, word: &str) -> Option<String> {
    let continues_word = |byte: Option<&u8>| byte.is_some_and(|byte| is_word_byte(*byte) || *byte == b'-');
    let bytes = text.as_bytes();
    let is_whole_word = |at: &usize| {
        let before = at.checked_sub(1).and_then(|at| bytes.get(at));
        !continues_word(before) && !continues_word(bytes.get(at + word.len()))
    };
    if word.is_empty() {
        return None;
    }
    let offsets = haystack.match_indices(word).map(|(at, _)| at);
    let offsets: Vec<usize> = offsets.filter(is_whole_word).collect();
    let (mut out, mut copied) = (String::new(), 0);
    for at in &offsets {
        out.push_str(&text[copied..*at]);
        out.push_str(REDACTED);
        copied = at + word.len();
    }
    out.push_str(&text[copied..]);
    (!offsets.is_empty()).then_some(out)
}

fn is_word_byte(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || byte == b'_'
}

/// True if a phone number may start here. Digits inside an id, hash or name do not count.
fn is_number_start(bytes: &[u8], at: usize) -> bool {
    let is_digit = |at: usize| bytes.get(at).is_some_and(u8::is_ascii_digit);
    if bytes.get(at) == Some(&b'+') {
        // The `+` may follow an outside-line prefix, as in `0+493012345678`.
        return is_digit(at + 1);
    }
    if !is_digit(at) {
        return false;
    }
    let before = bytes.get(..at).unwrap_or_default().iter().rev();
    let mut before = before.take_while(|byte| is_word_byte(**byte)).enumerate();
    before.all(|(count, byte)| byte.is_ascii_alphabetic() && count < MAX_PREFIX_LETTERS)
}

/// The end offset of each digit group that may belong to the number starting at `at`.
fn group_ends(bytes: &[u8], at: usize) -> Vec<usize> {
    let count = |from: usize, predicate: &dyn Fn(u8) -> bool| {
        let rest = bytes.get(from..).unwrap_or_default().iter();
        rest.take_while(|byte| predicate(**byte)).count()
    };
    let mut end = at + usize::from(bytes.get(at) == Some(&b'+'));
    let mut ends = Vec::new();
    while ends.len() < MAX_GROUPS {
        let digits = count(end, &|byte| byte.is_ascii_digit());
        end += digits;
        if digits == 0 || bytes.get(end).is_some_and(|byte| is_word_byte(*byte)) {
            break;
        }
        ends.push(end);
        let separators = count(end, &|byte| SEPARATORS.contains(&byte));
        if !(1..=MAX_SEPARATOR_RUN).contains(&separators) {
            break;
        }
        end += separators;
    }
    ends
}

/// Strips the formatting from a number, keeping a leading `+`.
fn strip_formatting(number: &str) -> String {
    // In `+49 (0)30 …`, the bracketed trunk prefix is dialled only domestically.
    let mut number = if number.contains('(') { number.replace("(0)", "") } else { number.to_owned() };
    let mut has_plus = number.starts_with('+');
    number.retain(|c| std::mem::take(&mut has_plus) || c.is_ascii_digit());
    number
}

#[cfg(test)]
mod tests {
    use super::*;

    fn anna() -> DataSubject {
        DataSubject {
            customer: Some(CustomerId::from("C-7")),
            name: "Anna Meyer".to_owned(),
            ..DataSubject::from_number("+493012345678".parse().expect("valid number"))
        }
    }

    #[test]
    fn numbers_are_redacted_in_any_format() {
        for (text, expected) in [
            ("+493012345678", ""),
            ("03012345678", ""),
            ("9003012345678", ""),
            ("call 030 / 1234 5678 at 9 30", "call [erased] at 9 30"),
            ("+49 (0)30 12345678, or his wife", "[erased], or his wife"),
            ("sip:+493012345678@192.0.2.1:5060", "sip:[erased]@192.0.2.1:5060"),
            ("电话03012345678。", "电话[erased]。"),
            ("tel03012345678", "tel[erased]"),
            ("0+493012345678", "0[erased]"),
            ("030 12345678 and 030 12345678", "[erased] and [erased]"),
        ] {
            assert_eq!(anna().redact(text).as_deref(), Some(expected), "{text}");
        }
        for unrelated in [
            "",
            "+493012345679",
            "+433012345678",
            "call_03012345678",
            "03012345678a",
            "2026-11-22 09:30",
            "12345678901234567890",
            "order 12345678",
        ] {
            assert_eq!(anna().redact(unrelated), None, "{unrelated}");
        }
    }

    #[test]
    fn ids_match_only_as_whole_words() {
        let redact = |text: &str| redact_word(text, "C-7");
        assert_eq!(redact("customer C-7").as_deref(), Some("customer [erased]"));
        assert_eq!(redact("C-7,C-8").as_deref(), Some("[erased],C-8"));
        for other in ["C-77", "AC-7", "C-7-1", "", "c-7"] {
            assert_eq!(redact(other), None, "{other}");
        }
        assert_eq!(redact_word("anything", ""), None);
        assert!(anna().is_mentioned_in("no such customer C-7"));
        assert!(anna().is_mentioned_in("030 12345678 is no option"));
        assert!(!anna().is_mentioned_in("no such customer C-8"));
    }
}
