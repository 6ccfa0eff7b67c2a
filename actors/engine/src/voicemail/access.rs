//! Access to voicemail boxes: PINs that were set by phone, and the MWI of members.

use strowger_model::command::{Rejection, Reply};
use strowger_model::ids::{Extension, TenantKey};

use crate::Engine;

impl Engine {
    pub(crate) fn reset_voicemail_pin(&mut self, key: &TenantKey<Extension>) -> Reply {
        if self
            .mailbox_spec(&(key.0.clone(), key.1.as_str().into()))
            .is_none()
        {
            return Reply::Refused(Rejection::NotFound(format!("mailbox {}", key.1)));
        }
        self.state.voicemail_pins.remove(key);
        if let Some(usage) = self.state.usage.get_mut(key) {
            usage.wrong_pins = 0;
        }
        self.event("mailbox.pin_reset", &key.1, []);
        Reply::Done
    }
}
