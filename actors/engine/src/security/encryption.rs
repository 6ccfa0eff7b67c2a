//! Records whether a leg's media is encrypted.

use strowger_model::ids::{CallId, LegId};
use strowger_model::srtp::MediaKind;

use crate::Engine;

impl Engine {
    pub(crate) fn set_media_kind(&mut self, id: CallId, leg: LegId, media: MediaKind) {
        let leg = self.state.calls.leg_mut(id, leg);
        if let Some(leg) = leg.filter(|leg| leg.is_live()) {
            leg.media = media;
        }
    }
}
