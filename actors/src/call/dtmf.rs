//! In-call DTMF: feature codes such as transfer and join, the number to consult, and PINs.
//!
//! Digits are collected here and committed as a whole. After a failover in the middle of a number, it has to be dialled
//! again.
//!
//! Digits that are not a feature code are relayed to the other party. Each digit's recipient is passed to the legs as
//! soon as it is known.

use ractor::ActorRef;
use strowger_model::call::stage::InCallDtmfMode;
use strowger_model::command::Observation;
use strowger_model::ids::LegId;
use strowger_model::ivr::speech::DtmfDigit;
use tokio::time::Instant;

use super::{CallMessage, CallState};
use crate::limits;
use crate::ports::DtmfRecipient;

/// Ends a number without waiting for the inter-digit timeout.
const COMPLETE: char = '#';

/// Whether input in this mode ends with the terminator or the inter-digit timeout.
fn is_typed(meaning: &InCallDtmfMode) -> bool {
    match meaning {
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
    keys: String,
    /// When the last digit arrived.
    at: Option<Instant>,
    /// Incremented per digit, so that only the last digit's timeout ends a number.
    count: u32,
    /// Digits whose recipient is not yet known, and the leg they came from.
    open: String,
    open_at: LegId,
}

impl DigitBuffer {
    /// Adds a digit. Returns the whole input once it is complete.
    fn take(&mut self, leg: LegId, key: DtmfDigit, meaning: &InCallDtmfMode, now: Instant) -> Option<String> {
        let key = key.as_char();
        // A code counts only after a pause, since the digits may be meant for a far-end IVR.
        let is_old = |at: Instant| now.saturating_duration_since(at) >= limits::DIALLING_PAUSE;
        if self.leg != leg || self.at.is_none_or(is_old) {
            self.keys.clear();
        }
        (self.leg, self.at) = (leg, Some(now));
        self.count = self.count.wrapping_add(1);
        if key == COMPLETE && is_typed(meaning) {
            return Some(std::mem::take(&mut self.keys));
        }
        if self.keys.len() < limits::DIALLED_MAX {
            self.keys.push(key);
        }
        let is_complete = match meaning {
            InCallDtmfMode::Number | InCallDtmfMode::AgentPin(_) => false,
            InCallDtmfMode::Codes(codes) => codes.contains(&self.keys),
            InCallDtmfMode::Pin(pin) => self.keys.len() >= pin.len(),
            InCallDtmfMode::RoomPins { participant, moderator } => [participant, moderator].contains(&&self.keys),
        };
        is_complete.then(|| std::mem::take(&mut self.keys))
    }

    /// Whether the digits so far are a prefix of one of these codes.
    fn begins(&self, codes: &[String]) -> bool {
        codes.iter().any(|code| code.starts_with(&self.keys))
    }
}

impl CallState {
    /// How DTMF from this leg is currently interpreted.
    fn dials(&self, leg: LegId) -> Option<InCallDtmfMode> {
        let state = self.context.state.read();
        let row = state.calls.get(&self.call)?;
        state.in_call_dial_mode(row, leg)
    }

    pub(super) fn handle_in_call_dtmf(&mut self, leg: LegId, key: DtmfDigit, myself: &ActorRef<CallMessage>) {
        if self.typed.open_at != leg {
            self.settle_keys(DtmfRecipient::OtherParty);
            self.typed.open_at = leg;
        }
        self.typed.open.push(key.as_char());
        let has_room = self.outbox.pending_digits() < limits::KEYS_WAITING_MAX;
        let Some(meaning) = self.dials(leg).filter(|_| has_room) else {
            return self.settle_keys(DtmfRecipient::OtherParty);
        };
        if let Some(keys) = self.typed.take(leg, key, &meaning, Instant::now()) {
            self.settle_keys(DtmfRecipient::Exchange);
            return self.has_dialled(leg, keys, &meaning);
        }
        let pause = match &meaning {
            InCallDtmfMode::Number
            | InCallDtmfMode::Pin(_)
            | InCallDtmfMode::RoomPins { .. }
            | InCallDtmfMode::AgentPin(_) => {
                self.settle_keys(DtmfRecipient::Exchange);
                limits::DIALLING_PAUSE
            }
            InCallDtmfMode::Codes(codes) if self.typed.begins(codes) => limits::CODE_AWAITED,
            InCallDtmfMode::Codes(_) => return self.settle_keys(DtmfRecipient::OtherParty),
        };
        let count = self.typed.count;
        myself.send_after(pause, move || CallMessage::Typed(count));
    }

    fn settle_keys(&mut self, party: DtmfRecipient) {
        let keys = std::mem::take(&mut self.typed.open);
        if !keys.is_empty() {
            let leg = self.typed.open_at;
            self.context.legs.route_dtmf(leg, &keys, party);
        }
    }

    /// Handles the inter-digit timeout. If no digit has followed, the number is complete, or the digits are not a code.
    pub(super) fn inter_digit_timeout(&mut self, count: u32) {
        if self.typed.count != count {
            return;
        }
        if self.typed.open.is_empty() {
            self.dial_collected_digits(self.typed.leg);
        } else {
            // The rest of a code may still follow, so the buffer is retained.
            self.settle_keys(DtmfRecipient::OtherParty);
        }
    }

    /// Dials the digits collected so far, after a timeout or on hangup.
    pub(super) fn dial_collected_digits(&mut self, leg: LegId) {
        if self.typed.leg != leg || self.typed.keys.is_empty() {
            return;
        }
        let keys = std::mem::take(&mut self.typed.keys);
        if let Some(meaning) = self.dials(leg).filter(is_typed) {
            self.has_dialled(leg, keys, &meaning);
        }
    }

    fn has_dialled(&mut self, leg: LegId, keys: String, meaning: &InCallDtmfMode) {
        let digits = match meaning {
            InCallDtmfMode::Codes(_) => keys,
            InCallDtmfMode::Number => self.context.legs.normalize_dialled(leg, keys),
            // Many users press # after the last digit.
            InCallDtmfMode::Pin(_) | InCallDtmfMode::AgentPin(_) if keys.is_empty() => return,
            InCallDtmfMode::RoomPins { moderator, .. } if keys == *moderator => {
                return self.outbox.push(Observation::ModeratorPinTyped { leg });
            }
            InCallDtmfMode::RoomPins { participant, .. } => {
                let is_right = keys == *participant;
                if is_right || !keys.is_empty() {
                    self.outbox.push(Observation::PinTyped { leg, is_right });
                }
                return;
            }
            InCallDtmfMode::AgentPin(pin) => {
                let is_right = pin.matches(&keys);
                return self.outbox.push(Observation::PinTyped { leg, is_right });
            }
            InCallDtmfMode::Pin(pin) => {
                let is_right = keys == *pin;
                return self.outbox.push(Observation::PinTyped { leg, is_right });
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
    fn press(typed: &mut DigitBuffer, keys: &[(u64, char)], meaning: &InCallDtmfMode) -> Vec<String> {
        let mut now = typed.at.unwrap_or_else(Instant::now);
        let mut dialled = Vec::new();
        for (pause_s, key) in keys {
            now += Duration::from_secs(*pause_s);
            let key = DtmfDigit::parse(*key).expect("a DTMF digit");
            dialled.extend(typed.take(LegId(1), key, meaning, now));
        }
        dialled
    }

    #[test]
    fn a_code_counts_only_after_a_pause() {
        let code = InCallDtmfMode::Codes(vec!["*2".to_owned(), "*3".to_owned()]);
        let mut typed = DigitBuffer::default();
        assert_eq!(press(&mut typed, &[(0, '*'), (1, '2')], &code), ["*2"]);
        // The user is navigating a far-end IVR.
        let menu = [(9, '1'), (1, '*'), (0, '2'), (1, '#')];
        assert!(press(&mut typed, &menu, &code).is_empty());
        assert_eq!(press(&mut typed, &[(9, '*'), (0, '3')], &code), ["*3"]);
    }

    #[test]
    fn a_pin_is_complete_with_its_last_key() {
        let pin = InCallDtmfMode::Pin("1234".to_owned());
        let mut typed = DigitBuffer::default();
        let keys = [(0, '1'), (1, '2'), (1, '3'), (1, '4'), (1, '9'), (1, '#')];
        assert_eq!(press(&mut typed, &keys, &pin), ["1234", "9"]);
    }

    #[test]
    fn the_pins_of_a_moderated_room_may_differ_in_length() {
        let pins = InCallDtmfMode::RoomPins { participant: "12".into(), moderator: "987".into() };
        let keys: Vec<_> = "987125555#".chars().map(|key| (0, key)).collect();
        assert_eq!(press(&mut DigitBuffer::default(), &keys, &pins), ["987", "12", "5555"]);
    }

    #[test]
    fn a_number_goes_on_to_its_last_key() {
        let mut typed = DigitBuffer::default();
        let keys = [(0, '1'), (1, '0'), (0, '0'), (1, '3'), (1, '#'), (0, '#')];
        let dialled = press(&mut typed, &keys, &InCallDtmfMode::Number);
        assert_eq!(dialled, ["1003", ""], "an empty number retrieves the held caller");
        let endless = [(0, '7'); 100];
        assert!(press(&mut typed, &endless, &InCallDtmfMode::Number).is_empty());
        assert_eq!(typed.keys.len(), limits::DIALLED_MAX);
    }
}
