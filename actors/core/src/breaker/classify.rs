//! Whose fault the final response to an INVITE is.

use crate::call::Cause;
use crate::trunk::is_carrier_rejection;

/// The scope of a failed call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SipScope {
    /// The carrier did its job: busy, no answer, an unknown number.
    Callee,
    /// The carrier's only if it hits several numbers in a row.
    Ambiguous,
    /// The carrier's, although it may concern only the route to one number.
    Carrier,
    /// The account or the connection, which hardly depend on the number.
    Account,
}

/// Classifies the end of a leg that has not rung. `is_instant`: it came at once, without any 18x.
pub fn classify(cause: Cause, is_instant: bool, has_retry_after: bool) -> SipScope {
    // Without a Reason header, the Q.850 cause only repeats the status.
    let reason = Some(cause.q850).filter(|q850| *q850 != Cause::from_status(cause.status).q850);
    match (cause.status, reason) {
        _ if cause == Cause::SILENCE => SipScope::Account,
        (401 | 402 | 407, _) => SipScope::Account,
        // Unallocated, busy, no answer, absent, changed, out of order, invalid format.
        (_, Some(1 | 17..=20 | 22 | 27 | 28)) => SipScope::Callee,
        // The Q.850 class "resource unavailable".
        (429 | 503, _) | (_, Some(34..=47)) => SipScope::Carrier,
        (500..=599, _) if has_retry_after => SipScope::Carrier,
        (480 | 603, _) if is_instant => SipScope::Ambiguous,
        (status, _) if status == 408 || is_carrier_rejection(status) => SipScope::Ambiguous,
        _ => SipScope::Callee,
    }
}
