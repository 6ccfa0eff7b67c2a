//! Access to voicemail boxes: PINs that were set by phone, and the MWI of members.

use crate::ids::{Extension, LegId, MailboxName};
use crate::ivr::flow::MenuAnswer;
use crate::ivr::flow::secure_dtmf::SecretDigits;
use crate::security::user::PinHash;
use crate::state::command::{Observation, Rejection, Reply};
use crate::state::{State, TenantKey};
use crate::voicemail::mailbox::VoicemailCounts;
use crate::voicemail::pin::{PIN_LENGTH, PinEntry};

impl State {
    /// The PIN that overrides the site file's.
    pub fn changed_voicemail_pin(&self, key: &TenantKey<MailboxName>) -> Option<&PinHash> {
        let owner = (key.0.clone(), Extension::from(key.1.as_str()));
        self.voicemail_pins.get(&owner).map(|row| &row.hash)
    }

    pub(crate) fn reset_voicemail_pin(&mut self, key: &TenantKey<Extension>) -> Reply {
        if self
            .mailbox_spec(&(key.0.clone(), key.1.as_str().into()))
            .is_none()
        {
            return Reply::Refused(Rejection::NotFound(format!("mailbox {}", key.1)));
        }
        self.voicemail_pins.remove(key);
        if let Some(usage) = self.usage.get_mut(key) {
            usage.wrong_pins = 0;
        }
        self.event("mailbox.pin_reset", &key.1, []);
        Reply::Done
    }

    /// The messages in an extension's own box and in those that it shares.
    pub fn mwi_counts(&self, (tenant, extension): &TenantKey<Extension>) -> VoicemailCounts {
        let own = (tenant.clone(), MailboxName::from(extension.as_str()));
        let mut total =
            self.voicemail_counts_from(&own, self.first_own_voicemail(&own).unwrap_or(0));
        let shared = self
            .site(tenant)
            .map(|site| site.mailboxes.shared_with(extension));
        for mailbox in shared.unwrap_or_default() {
            let counts = self.voicemail_counts(&(tenant.clone(), mailbox));
            total.new += counts.new;
            total.heard += counts.heard;
        }
        total
    }
}

impl PinEntry {
    /// What is committed in place of the digits.
    pub fn observation(&self, leg: LegId, prompt: u32, digits: &SecretDigits) -> Observation {
        let digits = digits.reveal();
        let is_right = match self {
            Self::New(salt) if PIN_LENGTH.contains(&digits.len()) => {
                let hash = PinHash::new(digits, *salt);
                return Observation::NewPin { leg, prompt, hash };
            }
            Self::New(_) => false,
            Self::Verify(hash) => hash.matches(digits),
        };
        let answer = MenuAnswer::Code { is_right };
        Observation::MenuAnswered {
            leg,
            prompt,
            answer,
        }
    }
}
