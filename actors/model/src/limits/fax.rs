//! Fax timeouts.

pub const FAX_RING_MS: u64 = 60_000;
/// The longest fax call: 100 pages at 9,600 bit/s.
pub const FAX_CALL_MS: u64 = 7_200_000;
/// The interval for checking that a fax in transmission still has a live call. After a restore from backup, it has
/// none.
pub const FAX_LEASE_MS: u64 = 60_000;
/// How long to wait for the modem's result after the call ends.
pub const FAX_RESULT_MS: u64 = 5_000;
