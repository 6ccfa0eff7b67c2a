//! Retry rules by dial result, and the rotation over a lead's numbers.

use crate::limits::DAY_MS;
use crate::number::E164;
use crate::outbound::dial_result::DialResult;
use crate::outbound::task::Task;
use crate::site::{CampaignSpec, Retry};

/// The default retry delay after a busy signal. It is short, because a busy callee is near the phone and likely to
/// answer soon.
const BUSY_DELAY_MS: u64 = 15 * 60_000;

impl CampaignSpec {
    /// The retry rule after an unsuccessful call. For an invalid number, `Done` retires only that number.
    pub fn redial_after(&self, result: DialResult) -> Retry {
        self.redial.get(&result).copied().unwrap_or(match result {
            DialResult::InvalidNumber => Retry::Done,
            DialResult::Busy if self.has_default_delays => Retry::After(BUSY_DELAY_MS),
            DialResult::Machine | DialResult::Rejected if self.has_default_delays => Retry::After(DAY_MS),
            _ => Retry::After(self.pause_ms),
        })
    }
}

impl Task {
    /// The delay before the next call, ms; `None` if the last result closes the task.
    pub fn redial_delay_ms(&self, spec: &CampaignSpec) -> Option<u64> {
        let Some(result) = self.attempts.last().and_then(|last| last.result) else {
            return Some(spec.pause_ms);
        };
        match spec.redial_after(result) {
            Retry::After(delay_ms) => Some(delay_ms),
            // No phone has rung, so the next number need not wait.
            _ if result == DialResult::InvalidNumber && self.has_valid_number() => Some(0),
            Retry::Done | Retry::Never => None,
        }
    }

    /// The numbers for its next call, best first: the one at which the person has just answered, or else the next.
    pub fn dial_order(&self, spec: &CampaignSpec) -> Vec<E164> {
        let mut numbers = self.numbers();
        if let Some(last) = self.attempts.last()
            && let Some(position) = numbers.iter().position(|number| *number == last.number)
        {
            let has_answered = matches!(last.result, Some(DialResult::Answered | DialResult::Abandoned));
            numbers.rotate_left(position + usize::from(!has_answered));
        }
        // Without a valid number, the task is open only because it was rescheduled.
        if spec.redial_after(DialResult::InvalidNumber) == Retry::Done && self.has_valid_number() {
            numbers.retain(|number| !self.is_invalid(*number));
        }
        numbers
    }

    /// The number whose calling hours it waits for.
    pub fn next_number(&self, spec: &CampaignSpec) -> E164 {
        self.dial_order(spec).first().copied().unwrap_or(self.number)
    }

    pub fn has_valid_number(&self) -> bool {
        self.numbers().into_iter().any(|number| !self.is_invalid(number))
    }

    pub fn is_invalid(&self, number: E164) -> bool {
        let latest = self.attempts.iter().skip(self.lead.recycled_attempts).rfind(|attempt| attempt.number == number);
        latest.is_some_and(|attempt| attempt.result == Some(DialResult::InvalidNumber))
    }
}
