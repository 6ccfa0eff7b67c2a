//! Screen pop.
//!
//! The customer's card is on an agent's screen before the phone rings.
//!
//! The screen learns of the offer from the same commit as this node, but may be connected to another node, and has to
//! fetch the card. So the INVITE waits a moment. It does not wait for a word from the screen: a screen that is closed or
//! slow must not hold up a caller.

use std::time::Duration;

use strowger_model::call::{CallRow, LegRole};
use strowger_model::ids::LegId;
use strowger_supervisor::task;

use super::NodeLegs;

/// How long the card is ahead of the INVITE. Another node learns of a commit within 50 ms.
const CARD_AHEAD: Duration = Duration::from_millis(150);

impl NodeLegs {
    /// True if this leg rings an agent who may have a desktop open. An agent who has pressed the
    /// key to answer has seen the card.
    pub(super) fn needs_screen_pop(&self, call: &CallRow, leg: LegId) -> bool {
        let row = call.leg(leg).filter(|row| !row.answers);
        let Some(LegRole::Agent(agent)) = row.map(|row| &row.role) else {
            return false;
        };
        let agent = (call.tenant.clone(), agent.clone());
        self.shared.actors().is_some_and(|host| host.context.may_have_desktop(&agent))
            && self.shared.state.read().agent_has_token(&agent)
    }

    /// Sends the INVITE when the screen has had its time.
    pub(super) fn invite_after_screen_pop(&self, call: &CallRow, leg: LegId) {
        self.shared.legs.insert_placeholder(call, leg);
        let (own, call) = (self.clone(), call.clone());
        task::spawn(async move {
            tokio::time::sleep(CARD_AHEAD).await;
            if own.is_invite_pending(&call, leg) {
                own.invite_when_connected(&call, leg);
            }
        });
    }
}
