//! Timeouts of faxes.

pub const FAX_RING_MS: u64 = 60_000;
/// The longest fax call: 100 pages at 9,600 bit/s.
pub const FAX_CALL_MS: u64 = 7_200_000;
/// How often a fax in transmission is checked for a live call. A restored backup has none.
pub const FAX_LEASE_MS: u64 = 60_000;
/// How long after the end of a call the modem's result is awaited.
pub const FAX_RESULT_MS: u64 = 5_000;
