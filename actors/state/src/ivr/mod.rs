//! IVR queries.

mod secure_dtmf;

use strowger_model::call::CallRow;
use strowger_model::call::stage::Stage;
use strowger_model::ivr::flow::ExpectedInput;

use crate::State;

impl State {
    /// The DTMF input currently expected by a menu, flow, mailbox or secure capture.
    pub fn expected_input(&self, call: &CallRow) -> Option<ExpectedInput> {
        let Some(ivr) = call.ivr() else {
            let secure_dtmf = self.expected_secure_dtmf(call);
            return secure_dtmf.or_else(|| self.voicemail_expected_input(call));
        };
        // DTMF is sent to the bot, even if the flow has changed.
        if ivr.bot.is_some() {
            return Some(ExpectedInput::Only(None));
        }
        let site = self.site(&call.tenant)?;
        Some(if ivr.matches_site(site) { ivr.run.expected_input(site) } else { ExpectedInput::Outdated })
    }

    fn voicemail_expected_input(&self, call: &CallRow) -> Option<ExpectedInput> {
        match &call.stage {
            Stage::VoicemailDeposit(deposit) => Some(self.deposit_expected_digits(call, deposit)),
            Stage::VoicemailRetrieval(retrieval) => Some(self.retrieval_expected_digits(call, retrieval)),
            _ => None,
        }
    }
}
