//! Extends the synthetic history into the past. Running a call through the state machine costs a millisecond, so only
//! the latest period is generated that way. Each earlier period is a copy of its rows with different ids, dates, phone
//! numbers and customers.

use strowger_model::ports::Table;

use crate::traffic::span_ms;

/// CDRs per period. Generating them must take fewer than 2^16 log entries.
pub const CDRS: u64 = 300_000;
/// The number of the latest period, the only one that runs through the state machine. A period's number is the fourth
/// byte of its ids, and appears in octal in its phone numbers.
pub const LATEST: u8 = 0o76;
const QUARTER_HOUR_MS: u64 = 900_000;
/// The MessagePack marker for 64-bit integers, which covers all ids and timestamps.
const UINT64: u8 = 0xcf;

/// The numbers of the periods before [`LATEST`] in a store with `cdrs` CDRs.
pub fn earlier(cdrs: u64) -> std::ops::Range<u8> {
    let count = cdrs.div_ceil(CDRS);
    assert!(
        (count == 1 || cdrs.is_multiple_of(CDRS)) && count <= u64::from(LATEST),
        "a store of more than {CDRS} CDRs must have 2 to {LATEST} times as many"
    );
    LATEST + 1 - count as u8..LATEST
}

/// Copies a history row into an earlier period. Returns `None` for other tables.
pub fn copy_row(period: u8, table: Table, key: &[u8], value: &[u8]) -> Option<(Vec<u8>, Vec<u8>)> {
    let (mut key, end) = (key.to_vec(), key.len());
    match table {
        Table::Cdr | Table::CdrByCall | Table::ConversationMessage => key[3] = period,
        Table::Explanation => (key[3], key[11]) = (period, period),
        Table::ClosedConversation => key[3] = !period,
        Table::Interval | Table::IntervalOutcome => shift(&mut key[end - 8..], -age_ms(period)),
        // Timelines are sorted newest first.
        Table::Interaction => {
            rewrite(period, &mut key[..end - 16]);
            shift(&mut key[end - 16..], age_ms(period));
            key[end - 5] = !period;
        }
        // `a`: an alias, ending in a hash; `b`: aliases by conversation; `r`: the expiry index.
        Table::ConversationIndex => match key[0] {
            b'a' => key[end - 1] ^= period,
            b'b' => (key[4], key[end - 1]) = (period, key[end - 1] ^ period),
            b'r' => {
                shift(&mut key[end - 16..], -age_ms(period));
                key[end - 5] = period;
            }
            _ => return None,
        },
        _ => return None,
    }
    let mut value = value.to_vec();
    if table == Table::CdrByCall {
        value[3] = period;
    } else if rewrite(period, &mut value) {
        // Only data subjects may have abandoned calls in the billing queue, so the copy moves to another queue.
        while let Some(at) = value.windows(7).position(|name| name == b"billing") {
            value[at..at + 7].copy_from_slice(b"support");
        }
    }
    Some((key, value))
}

/// Rewrites ids, timestamps, phone numbers and customer ids in place for `period`. Returns true if the row belonged to
/// a data subject, whose number is replaced by an ordinary caller's.
fn rewrite(period: u8, bytes: &mut [u8]) -> bool {
    let octal = [b'0' + period / 8, b'0' + period % 8];
    let (mut at, mut had_subject) = (0, false);
    while at < bytes.len() {
        match &mut bytes[at..] {
            [UINT64, number @ ..] if number.starts_with(&[0, 0]) => {
                match number[2..4] {
                    [0, LATEST] => number[3] = period,
                    [1, _] => shift(number, -age_ms(period)),
                    _ => {}
                }
                at += 8;
            }
            [b'+', b'4', b'9', b'1', digits @ ..] => {
                if digits.starts_with(b"60") {
                    digits[6..9].fill(b'0');
                    had_subject = true;
                }
                digits[..2].copy_from_slice(&octal);
            }
            [b'C', tag @ ..] if tag.starts_with(b"76-") => tag[..2].copy_from_slice(&octal),
            [b' ', b'z', tag @ ..] if tag.starts_with(b"yx") => tag[..2].copy_from_slice(&octal),
            _ => {}
        }
        at += 1;
    }
    had_subject
}

/// How far back in time a period is shifted. It is a whole number of statistics intervals, so that no two periods share
/// an interval.
fn age_ms(period: u8) -> i64 {
    i64::from(LATEST - period) * (span_ms(CDRS).next_multiple_of(QUARTER_HOUR_MS) + QUARTER_HOUR_MS) as i64
}

fn shift(bytes: &mut [u8], by_ms: i64) {
    let time = bytes.first_chunk_mut().expect("a time");
    *time = (i64::from_be_bytes(*time) + by_ms).to_be_bytes();
}
