//! In-call DTMF: feature codes such as transfer and join, the number to consult, and PINs.
//!
//! Digits are collected here and committed as a whole. After a failover in the middle of a number, it has to be dialled
//! again.
//!
//! Digits that are not a feature code are relayed to the other party. Each digit's destination, the PBX or the other
//! party, is passed to the media layer as soon as it is known.

use ractor::ActorRef;
use strowger_model::call::stage::InCallDtmfMode;
use strowger_model::command::Observation;
use strowger_model::ids::LegId;
use strowger_model::ivr::announcement::DtmfDigit;
use tokio::time::Instant;

use super::{CallMessage, CallState};
use crate::limits;
use crate::ports::DtmfRecipient;

/// Ends a number without waiting for the inter-digit timeout.
const TERMINATOR: char = '#';

/// Whether input in this mode ends with the terminator or the inter-digit timeout.
fn is_free_form(mode: &InCallDtmfMode) -> bool {
    match mode {
        InCallDtmfMode::Number
        | InCallDtmfMode::Pin(_)
        | InCallDtmfMode::RoomPins { .. }
        | InCallDtmfMode::AgentPin(_) => true,
        InCallDtmfMode::Codes(_) => false,
    }
}

/// Digits collected so far.
#[derive(Debug, Default)]
pub(super) struct DigitBuffer {
    leg: LegId,
    digits: String,
    /// When the last digit arrived.
    last_digit_at: Option<Instant>,
    /// Incremented per digit, so that only the last digit's timeout ends a number.
    sequence: u32,
    /// Digits whose recipient is not yet known, and the leg they came from.
    unrouted: String,
    unrouted_leg: LegId,
}

impl DigitBuffer {
    /// Adds a digit. Returns the whole input once it is complete.
    fn push(&mut self, leg: LegId, digit: DtmfDigit, mode: &InCallDtmfMode, now: Instant) -> Option<String> {
        let digit = digit.as_char();
        // A code counts only after a pause, since the digits may be meant for a far-end IVR.
        let is_expired = |at: Instant| now.saturating_duration_since(at) >= limits::INTER_DIGIT_TIMEOUT;
        if self.leg != leg || self.last_digit_at.is_none_or(is_expired) {
            self.digits.clear();
        }
        (self.leg, self.last_digit_at) = (leg, Some(now));
        self.sequence = self.sequence.wrapping_add(1);
        if digit == TERMINATOR && is_free_form(mode) {
            return Some(std::mem::take(&mut self.digits));
        }
        if self.digits.len() < limits::DIALLED_DIGITS_MAX {
            self.digits.push(digit);
        }
        let is_complete = match mode {
            InCallDtmfMode::Number | InCallDtmfMode::AgentPin(_) => false,
            InCallDtmfMode::Codes(codes) => codes.contains(&self.digits),
            InCallDtmfMode::Pin(pin) => self.digits.len() >= pin.len(),
            InCallDtmfMode::RoomPins { participant, moderator } => [participant, moderator].contains(&&self.digits),
        };
        is_complete.then(|| std::mem::take(&mut self.digits))
    }

    /// Whether the digits so far are a prefix of one of these codes.
    fn is_prefix_of(&self, codes: &[String]) -> bool {
        codes.iter().any(|code| code.starts_with(&self.digits))
    }
}

impl CallState {
    /// How DTMF from this leg is currently interpreted.
    fn dtmf_mode(&self, leg: LegId) -> Option<InCallDtmfMode> {
        let state = self.context.state.read();
        let row = state.calls.get(&self.call)?;
        state.in_call_dial_mode(row, leg)
    }

    pub(super) fn handle_in_call_dtmf(&mut self, leg: LegId, digit: DtmfDigit, myself: &ActorRef<CallMessage>) {
        if self.digit_buffer.unrouted_leg != leg {
            self.route_pending_digits(DtmfRecipient::OtherParty);
            self.digit_buffer.unrouted_leg = leg;
        }
        self.digit_buffer.unrouted.push(digit.as_char());
        let has_capacity = self.outbox.pending_digits() < limits::PENDING_DTMF_MAX;
        let Some(mode) = self.dtmf_mode(leg).filter(|_| has_capacity) else {
            return self.route_pending_digits(DtmfRecipient::OtherParty);
        };
        if let Some(digits) = self.digit_buffer.push(leg, digit, &mode, Instant::now()) {
            self.route_pending_digits(DtmfRecipient::Pbx);
            return self.report_input(leg, digits, &mode);
        }
        let timeout = match &mode {
            InCallDtmfMode::Number
            | InCallDtmfMode::Pin(_)
            | InCallDtmfMode::RoomPins { .. }
            | InCallDtmfMode::AgentPin(_) => {
                self.route_pending_digits(DtmfRecipient::Pbx);
                limits::INTER_DIGIT_TIMEOUT
            }
            InCallDtmfMode::Codes(codes) if self.digit_buffer.is_prefix_of(codes) => limits::FEATURE_DIGIT_TIMEOUT,
            InCallDtmfMode::Codes(_) => return self.route_pending_digits(DtmfRecipient::OtherParty),
        };
        let sequence = self.digit_buffer.sequence;
        myself.send_after(timeout, move || CallMessage::InterDigitTimeout(sequence));
    }

    fn route_pending_digits(&mut self, recipient: DtmfRecipient) {
        let digits = std::mem::take(&mut self.digit_buffer.unrouted);
        if !digits.is_empty() {
            let leg = self.digit_buffer.unrouted_leg;
            self.context.legs.route_dtmf(leg, &digits, recipient);
        }
    }

    /// Handles the inter-digit timeout. If no digit has followed, the number is complete, or the digits are not a code.
    pub(super) fn inter_digit_timeout(&mut self, sequence: u32) {
        if self.digit_buffer.sequence != sequence {
            return;
        }
        if self.digit_buffer.unrouted.is_empty() {
            self.dial_collected_digits(self.digit_buffer.leg);
        } else {
            // The rest of a code may still follow, so the buffer is retained.
            self.route_pending_digits(DtmfRecipient::OtherParty);
        }
    }

    /// Dials the digits collected so far, after a timeout or on hangup.
    pub(super) fn dial_collected_digits(&mut self, leg: LegId) {
        if self.digit_buffer.leg != leg || self.digit_buffer.digits.is_empty() {
            return;
        }
        let digits = std::mem::take(&mut self.digit_buffer.digits);
        if let Some(mode) = self.dtmf_mode(leg).filter(is_free_form) {
            self.report_input(leg, digits, &mode);
        }
    }

    fn report_input(&mut self, leg: LegId, input: String, mode: &InCallDtmfMode) {
        let digits = match mode {
            InCallDtmfMode::Codes(_) => input,
            InCallDtmfMode::Number => self.context.legs.normalize_dialled(leg, input),
            // Many users press # after the last digit.
            InCallDtmfMode::Pin(_) | InCallDtmfMode::AgentPin(_) if input.is_empty() => return,
            InCallDtmfMode::RoomPins { moderator, .. } if input == *moderator => {
                return self.outbox.push(Observation::ModeratorPinEntered { leg });
            }
            InCallDtmfMode::RoomPins { participant, .. } => {
                let is_correct = input == *participant;
                if is_correct || !input.is_empty() {
                    self.outbox.push(Observation::PinEntered { leg, is_correct });
                }
                return;
            }
            InCallDtmfMode::AgentPin(pin) => {
                let is_correct = pin.matches(&input);
                return self.outbox.push(Observation::PinEntered { leg, is_correct });
            }
            InCallDtmfMode::Pin(pin) => {
                let is_correct = input == *pin;
                return self.outbox.push(Observation::PinEntered { leg, is_correct });
            }
        };
        self.outbox.push(Observation::Dialled { leg, digits });
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    /// Sends each digit after its delay in seconds, and returns the completed inputs.
    fn press(buffer: &mut DigitBuffer, digits: &[(u64, char)], mode: &InCallDtmfMode) -> Vec<String> {
        let mut now = buffer.last_digit_at.unwrap_or_else(Instant::now);
        let mut dialled = Vec::new();
        for (pause_s, digit) in digits {
            now += Duration::from_secs(*pause_s);
            let digit = DtmfDigit::parse(*digit).expect("a DTMF digit");
            dialled.extend(buffer.push(LegId(1), digit, mode, now));
        }
        dialled
    }

    #[test]
    fn feature_code_requires_a_preceding_pause() {
        let code = InCallDtmfMode::Codes(vec!["*2".to_owned(), "*3".to_owned()]);
        let mut buffer = DigitBuffer::default();
        assert_eq!(press(&mut buffer, &[(0, '*'), (1, '2')], &code), ["*2"]);
        // The user is navigating a far-end IVR.
        let menu = [(9, '1'), (1, '*'), (0, '2'), (1, '#')];
        assert!(press(&mut buffer, &menu, &code).is_empty());
        assert_eq!(press(&mut buffer, &[(9, '*'), (0, '3')], &code), ["*3"]);
    }

    #[test]
    fn pin_completes_on_its_last_digit() {
        let pin = InCallDtmfMode::Pin("1234".to_owned());
        let mut buffer = DigitBuffer::default();
        let digits = [(0, '1'), (1, '2'), (1, '3'), (1, '4'), (1, '9'), (1, '#')];
        assert_eq!(press(&mut buffer, &digits, &pin), ["1234", "9"]);
    }

    #[test]
    fn moderated_room_pins_may_differ_in_length() {
        let pins = InCallDtmfMode::RoomPins { participant: "12".into(), moderator: "987".into() };
        let digits: Vec<_> = "987125555#".chars().map(|digit| (0, digit)).collect();
        assert_eq!(press(&mut DigitBuffer::default(), &digits, &pins), ["987", "12", "5555"]);
    }

    #[test]
    fn number_is_collected_until_the_terminator() {
        let mut buffer = DigitBuffer::default();
        let digits = [(0, '1'), (1, '0'), (0, '0'), (1, '3'), (1, '#'), (0, '#')];
        let dialled = press(&mut buffer, &digits, &InCallDtmfMode::Number);
        assert_eq!(dialled, ["1003", ""], "an empty number retrieves the held caller");
        let overlong = [(0, '7'); 100];
        assert!(press(&mut buffer, &overlong, &InCallDtmfMode::Number).is_empty());
        assert_eq!(buffer.digits.len(), limits::DIALLED_DIGITS_MAX);
    }
}
