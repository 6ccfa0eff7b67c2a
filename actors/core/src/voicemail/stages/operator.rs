//! Zero-out: 0 takes a caller from a voicemail box to its operator.

use crate::call::CallRow;
use crate::call::stage::{DepositStep, VoicemailDeposit};
use crate::ids::CallId;
use crate::ivr::flow::{ExpectedInput, MenuAnswer};
use crate::site::{Script, Target};
use crate::state::State;

impl State {
    /// The operator, during the greeting and the recording.
    fn deposit_operator(&self, call: &CallRow, deposit: &VoicemailDeposit) -> Option<&Target> {
        let is_offered = deposit.step == DepositStep::Greeted || call.caller_recording().is_some();
        self.site(&call.tenant)?
            .voicemail_operator(&deposit.mailbox)
            .filter(|_| is_offered)
    }

    pub(crate) fn deposit_expected_digits(
        &self,
        call: &CallRow,
        deposit: &VoicemailDeposit,
    ) -> ExpectedInput {
        if call.caller_recording().is_some() && self.deposit_operator(call, deposit).is_some() {
            return ExpectedInput::AnyOf("0#");
        }
        deposit.expected_digits()
    }

    /// Returns false unless the input asks for the operator. What the caller has said so far is delivered.
    pub(crate) fn zero_out(
        &mut self,
        id: CallId,
        deposit: &VoicemailDeposit,
        answer: &MenuAnswer,
    ) -> bool {
        let is_zero = matches!(answer, MenuAnswer::Key(key) if key.as_char() == '0');
        let call = self.calls.get(&id).filter(|_| is_zero);
        let Some(operator) = call
            .and_then(|call| self.deposit_operator(call, deposit))
            .cloned()
        else {
            return false;
        };
        let now = self.meta.now;
        self.stop_mailbox_recording(id);
        self.record_menu_choice(id, "0".to_owned());
        if let Some(call) = self.calls.get_mut(&id) {
            call.track_menu_visit(None, now);
            // One return per digit, so a silent caller cannot loop.
            call.return_path = vec![Script::Mailbox(deposit.mailbox.clone())];
        }
        if self.route_to_target(id, &operator).is_some() {
            // The operator cannot be rung, so the caller may still leave a message.
            self.route_to_ivr(id, Script::Mailbox(deposit.mailbox.clone()));
        }
        true
    }
}
