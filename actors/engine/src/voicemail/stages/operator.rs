//! Zero-out: 0 takes a caller from a voicemail box to its operator.

use strowger_model::call::stage::VoicemailDeposit;
use strowger_model::ids::CallId;
use strowger_model::ivr::flow::IvrInput;
use strowger_model::site::Script;

use crate::Engine;

impl Engine {
    /// Routes the caller to the operator if they pressed 0, delivering any partial message. Returns false for other
    /// input, or if the mailbox has no operator.
    pub(crate) fn zero_out(&mut self, id: CallId, deposit: &VoicemailDeposit, input: &IvrInput) -> bool {
        let is_zero = matches!(input, IvrInput::Digit(digit) if digit.as_char() == '0');
        let call = self.state.calls.get(&id).filter(|_| is_zero);
        let Some(operator) = call.and_then(|call| self.deposit_operator(call, deposit)).cloned() else {
            return false;
        };
        let now = self.state.meta.now;
        self.stop_mailbox_recording(id);
        self.record_menu_choice(id, "0".to_owned());
        if let Some(call) = self.state.calls.get_mut(&id) {
            call.track_ivr_session(None, now);
            // The mailbox can be returned to only once per digit pressed, so that a silent caller cannot loop between
            // it and the operator.
            call.return_path = vec![Script::Mailbox(deposit.mailbox.clone())];
        }
        if self.route_to_target(id, &operator).is_some() {
            // The operator cannot be rung, so the caller may still leave a message.
            self.route_to_ivr(id, Script::Mailbox(deposit.mailbox.clone()));
        }
        true
    }
}
