//! IVR queries.

mod secure_dtmf;

use strowger_model::call::CallRow;
use strowger_model::call::stage::Stage;
use strowger_model::ivr::flow::ExpectedInput;

use crate::State;

impl State {
    /// The DTMF input currently expected by a menu, flow, mailbox or secure capture.
    pub fn expected_input(&self, call: &CallRow) -> Option<ExpectedInput> {
        let Some(guided) = call.ivr() else {
            let secret = self.expected_secure_dtmf(call);
            return secret.or_else(|| self.mailbox_expects(call));
        };
        // DTMF is sent to the bot, even if the flow has changed.
        if guided.bot.is_some() {
            return Some(ExpectedInput::Only(None));
        }
        let site = self.site(&call.tenant)?;
        Some(if guided.is_present(site) { guided.run.expected_input(site) } else { ExpectedInput::Outdated })
    }

    fn mailbox_expects(&self, call: &CallRow) -> Option<ExpectedInput> {
        match &call.stage {
            Stage::VoicemailDeposit(leaving) => Some(self.deposit_expected_digits(call, leaving)),
            Stage::VoicemailRetrieval(collecting) => Some(self.retrieval_expected_digits(call, collecting)),
            _ => None,
        }
    }
}
