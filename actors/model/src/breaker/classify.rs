//! Classifies a final response to an INVITE by the party at fault.

use crate::call::Cause;
use crate::trunk::is_carrier_rejection;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SipScope {
    /// A result caused by the callee, not the carrier: busy, no answer or an unknown number. Only a long run of
    /// identical results suggests a carrier fault.
    Callee,
    /// A carrier fault only if it affects several numbers in a row.
    Ambiguous,
    /// A carrier fault, although it may affect only the route to one number.
    Carrier,
    /// An account or connection fault, which is largely independent of the number.
    Account,
}

/// What preceded a final response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SetupPhase {
    /// It arrived immediately, without an 18x.
    Instant,
    /// It arrived after a delay, without an 18x.
    Delayed,
    /// Ringing or early media.
    Alerting,
}

/// Classifies the end of an unanswered leg.
pub fn classify(cause: Cause, phase: SetupPhase, has_retry_after: bool) -> SipScope {
    let is_alerting = phase == SetupPhase::Alerting;
    // Without a Reason header, the Q.850 cause only repeats the status.
    let reason = Some(cause.q850).filter(|q850| *q850 != Cause::from_status(cause.status).q850);
    match (cause.status, reason) {
        _ if cause == Cause::NO_RESPONSE => SipScope::Account,
        (401 | 402 | 407, _) => SipScope::Account,
        // Unallocated, busy, no answer, absent, changed, out of order, invalid format.
        (_, Some(1 | 17..=20 | 22 | 27 | 28)) => SipScope::Callee,
        // Cleared or rejected at the phone.
        (_, Some(16 | 21)) if is_alerting => SipScope::Callee,
        // The Q.850 class "resource unavailable".
        (429 | 503, _) | (_, Some(34..=47)) => SipScope::Carrier,
        (500..=599, _) if has_retry_after => SipScope::Carrier,
        // No route, service unavailable or a protocol error. Carriers also send these for single dead numbers.
        (500 | 502, _) | (_, Some(2 | 3 | 25 | 49..=87 | 95..=101 | 103..=111)) => SipScope::Ambiguous,
        _ if is_alerting => SipScope::Callee,
        (480, _) if phase == SetupPhase::Instant => SipScope::Ambiguous,
        (status, _) if status == 408 || is_carrier_rejection(status) => SipScope::Ambiguous,
        _ => SipScope::Callee,
    }
}
