//! Whether a party may start a consultation call.

use strowger_model::call::CallRow;
use strowger_model::call::stage::InCallDtmfMode;
use strowger_model::ids::LegId;

use crate::State;

impl State {
    /// True if this phone can start a consultation by DTMF. A fixed device cannot, since anyone can reach the keypad of
    /// a door phone.
    pub fn can_consult(&self, call: &CallRow, leg: LegId) -> bool {
        let party = call.leg(leg).map(|leg| self.party_at(call, leg));
        let extension = party.and_then(|party| party.extension);
        let is_device = |number| self.is_fixed_device(&(call.tenant.clone(), number));
        // An external phone is unauthenticated, and must not get dial tone.
        let is_external = call.leg(leg).is_some_and(|leg| leg.external.is_some());
        !is_external && self.can_transfer(call, leg) && !extension.is_some_and(is_device)
    }

    /// How a leg's DTMF is currently interpreted; `None` if it is only passed through.
    pub fn in_call_dial_mode(&self, call: &CallRow, leg: LegId) -> Option<InCallDtmfMode> {
        if call.is_dialling_consult(leg) {
            return Some(InCallDtmfMode::Number);
        }
        if let Some(pin) = self.hot_desk_pin(call, leg) {
            return Some(InCallDtmfMode::AgentPin(pin.clone()));
        }
        if let Some(mode) = self.conference_pin_mode(call, leg) {
            return Some(mode);
        }
        let codes = &self.site(&call.tenant)?.codes;
        let is_consulting = call.consulting_leg() == Some(leg);
        let can_cancel = is_consulting || call.transferor_leg() == Some(leg);
        let enabled = [
            (&codes.transfer, can_cancel || self.can_consult(call, leg)),
            (&codes.join, is_consulting),
            (&codes.record, self.can_toggle_recording(call, leg)),
        ];
        let enabled = enabled.into_iter().filter(|(code, is_allowed)| *is_allowed && !code.is_empty());
        let enabled = enabled.map(|(code, _)| code.clone());
        let controls = call.moderation().into_iter().flat_map(|room| room.controls(leg));
        let enabled = enabled.chain(controls.map(|code| (*code).to_owned()));
        let enabled = enabled.chain(self.room_opt_out_digit(call, leg));
        let enabled: Vec<String> = enabled.chain(self.secure_dtmf_codes(call, leg)).collect();
        (!enabled.is_empty()).then_some(InCallDtmfMode::Codes(enabled))
    }
}
