//! Replicated time: milliseconds since 1970 UTC, as stamped on log entries by the leader. Nothing here reads a clock.

use std::cell::Cell;
use std::fmt;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize, Serializer};
use strowger_types::api_ids::Timestamp;

use crate::encoding::{decode_row, encode_row};

/// An instant, ms since 1970-01-01T00:00:00Z.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Deserialize)]
#[serde(transparent)]
pub struct TimeMs(pub u64);

impl TimeMs {
    pub fn plus(self, ms: u64) -> Self {
        Self(self.0.saturating_add(ms))
    }

    pub fn before(self, ms: u64) -> Self {
        Self(self.0.saturating_sub(ms))
    }

    /// Milliseconds since `earlier`, saturating at zero.
    pub fn since(self, earlier: Self) -> u64 {
        self.0.saturating_sub(earlier.0)
    }

    /// The absolute difference in ms. A cache that measures age this way also expires when the wall clock steps back.
    pub fn distance(self, other: Self) -> u64 {
        self.0.abs_diff(other.0)
    }

    /// This instant for calendar arithmetic; `None` beyond the year 9999.
    pub fn timestamp(self) -> Option<jiff::Timestamp> {
        jiff::Timestamp::from_millisecond(i64::try_from(self.0).ok()?).ok()
    }

    /// RFC 3339 in UTC with milliseconds, as every `…_at` field shows it.
    pub fn rfc3339(self) -> String {
        match self.timestamp() {
            Some(stamp) => format!("{stamp:.3}"),
            None => String::from("9999-12-31T23:59:59.999Z"),
        }
    }
}

/// Shifts instants by a wall-clock step, preserving their distance from the present.
#[derive(Clone, Copy, Debug)]
pub struct TimeShift {
    pub by_ms: i64,
    /// Instants up to this one are not shifted, nor is 0, which means "never".
    pub after: TimeMs,
}

thread_local! {
    /// Set only during [`TimeShift::row`].
    static SHIFT: Cell<Option<TimeShift>> = const { Cell::new(None) };
}

impl TimeShift {
    pub fn instant(self, at: TimeMs) -> TimeMs {
        if at <= self.after || at.0 == u64::MAX {
            return at;
        }
        TimeMs(at.0.saturating_add_signed(self.by_ms))
    }

    /// A copy of the row with every [`TimeMs`] shifted. The shift is applied during serialisation, so a newly added
    /// field cannot be missed.
    pub fn row<R: Serialize + DeserializeOwned>(self, row: &R) -> R {
        /// A guard that clears the shift, even if serialisation panics.
        struct Reset;
        impl Drop for Reset {
            fn drop(&mut self) {
                SHIFT.set(None);
            }
        }
        let _reset = Reset;
        SHIFT.set(Some(self));
        decode_row(&encode_row(row)).expect("a row decodes from its own encoding")
    }
}

impl Serialize for TimeMs {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        out.serialize_u64(shifted(*self).0)
    }
}

fn shifted(at: TimeMs) -> TimeMs {
    SHIFT.get().map_or(at, |shift| shift.instant(at))
}

impl From<TimeMs> for Timestamp {
    fn from(at: TimeMs) -> Self {
        Self(at.rfc3339())
    }
}

impl fmt::Display for TimeMs {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.rfc3339())
    }
}

impl fmt::Debug for TimeMs {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}ms", self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prints_utc_with_milliseconds() {
        assert_eq!(TimeMs(0).rfc3339(), "1970-01-01T00:00:00.000Z");
        assert_eq!(TimeMs(1_790_000_000_042).rfc3339(), "2026-09-21T14:13:20.042Z");
    }
}
