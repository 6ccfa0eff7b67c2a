//! State queries for voicemail.

mod direct;
pub mod mailbox;

use strowger_model::call::CallRow;
use strowger_model::call::stage::{DepositStep, RetrievalStep, VoicemailDeposit, VoicemailRetrieval};
use strowger_model::ids::{Extension, MailboxName, TenantKey};
use strowger_model::ivr::flow::ExpectedInput;
use strowger_model::limits;
use strowger_model::security::user::PinHash;
use strowger_model::site::Target;
use strowger_model::voicemail::mailbox::VoicemailCounts;
use strowger_model::voicemail::pin::PinEntry;

use crate::State;

impl State {
    /// The PIN that overrides the site file's.
    pub fn changed_voicemail_pin(&self, key: &TenantKey<MailboxName>) -> Option<&PinHash> {
        let owner = (key.0.clone(), Extension::from(key.1.as_str()));
        self.voicemail_pins.get(&owner).map(|row| &row.hash)
    }

    /// The messages in an extension's own box and in those that it shares.
    pub fn mwi_counts(&self, (tenant, extension): &TenantKey<Extension>) -> VoicemailCounts {
        let own_mailbox = (tenant.clone(), MailboxName::from(extension.as_str()));
        let mut total =
            self.voicemail_counts_from(&own_mailbox, self.first_visible_voicemail_id(&own_mailbox).unwrap_or(0));
        let shared = self.site(tenant).map(|site| site.mailboxes.shared_with(extension));
        for mailbox in shared.unwrap_or_default() {
            let counts = self.voicemail_counts(&(tenant.clone(), mailbox));
            total.new += counts.new;
            total.old += counts.old;
        }
        total
    }

    /// The operator target, which is available during the greeting and the recording.
    pub fn deposit_operator(&self, call: &CallRow, deposit: &VoicemailDeposit) -> Option<&Target> {
        let is_offered = deposit.step == DepositStep::Greeting || call.caller_recording().is_some();
        self.site(&call.tenant)?.voicemail_operator(&deposit.mailbox).filter(|_| is_offered)
    }

    pub(crate) fn deposit_expected_digits(&self, call: &CallRow, deposit: &VoicemailDeposit) -> ExpectedInput {
        if call.caller_recording().is_some() && self.deposit_operator(call, deposit).is_some() {
            return ExpectedInput::AnyOf("0#");
        }
        deposit.expected_digits()
    }

    /// The DTMF input that the current prompt expects.
    pub(crate) fn retrieval_expected_digits(&self, call: &CallRow, retrieval: &VoicemailRetrieval) -> ExpectedInput {
        match retrieval.step {
            RetrievalStep::Pin => {
                let key = (call.tenant.clone(), retrieval.mailbox.clone());
                if let Some(hash) = self.changed_voicemail_pin(&key) {
                    return ExpectedInput::Pin(PinEntry::Verify(hash.clone()));
                }
                let pin = self.mailbox_spec(&key).and_then(|spec| spec.pin.clone());
                pin.map_or(ExpectedInput::Outdated, ExpectedInput::Code)
            }
            RetrievalStep::NewPin => ExpectedInput::Pin(match retrieval.new_pin.as_deref() {
                Some(first) => PinEntry::Verify(first.clone()),
                None => PinEntry::New(pin_salt(call)),
            }),
            RetrievalStep::ForwardTarget => ExpectedInput::Digits(limits::MAILBOX_DIGITS),
            RetrievalStep::Recording(capture) => capture.expected_digits(),
            _ => ExpectedInput::Digit,
        }
    }
}

/// Derives a PIN salt from the call. A salt has to be unique, but need not be secret.
fn pin_salt(call: &CallRow) -> [u8; 32] {
    let unique = [call.id.0, call.started_at.0, call.prompts.into()].map(u64::to_be_bytes);
    blake3::derive_key("strowger voicemail PIN salt", unique.as_flattened())
}
