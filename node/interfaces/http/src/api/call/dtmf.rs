//! Validates the DTMF in a command.

use std::ops::RangeInclusive;

use strowger_model::call::control::{DTMF_PAUSE, DtmfSequence};
use strowger_model::ivr::announcement::DtmfDigit;
use strowger_service::error::ApiError;

const DIGITS: RangeInclusive<usize> = 1..=64;
/// Receivers may miss a digit shorter than 40 ms (ITU-T Q.24).
const DURATION_MS: RangeInclusive<u32> = 40..=2_000;
const DEFAULT_DURATION_MS: u32 = 100;

/// Validates a DTMF sequence. Errors do not quote the digits, which may be a PIN.
pub(crate) fn sequence(digits: String, duration_ms: Option<u32>, is_received: bool) -> Result<DtmfSequence, ApiError> {
    let is_valid = |digit| digit == DTMF_PAUSE || DtmfDigit::parse(digit).is_some();
    if !DIGITS.contains(&digits.len()) || !digits.chars().all(is_valid) {
        return Err(ApiError::bad_request("invalid DTMF digits", "use 1 to 64 of 0-9, *, #, A-D, and w for a pause"));
    }
    let duration_ms = duration_ms.unwrap_or(DEFAULT_DURATION_MS);
    if !DURATION_MS.contains(&duration_ms) {
        return Err(ApiError::bad_request(format!("invalid DTMF duration of {duration_ms} ms"), "use 40 to 2000"));
    }
    Ok(DtmfSequence { digits, duration_ms, is_received, sealed: Vec::new() })
}
