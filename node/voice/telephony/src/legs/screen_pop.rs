//! Screen pop: the customer record appears on the agent's desktop before the phone rings.
//!
//! The desktop learns of the offer from the same commit as this node, but it may be connected to another node, and has
//! to fetch the record. So the INVITE is delayed briefly. It does not wait for an acknowledgement, because a closed or
//! slow desktop must not delay a caller.

use std::time::Duration;

use strowger_model::call::{CallRow, LegRole};
use strowger_model::ids::LegId;
use strowger_supervisor::task;

use super::NodeLegs;

/// The screen pop's head start on the INVITE. Other nodes learn of a commit within 50 ms.
const SCREEN_POP_LEAD: Duration = Duration::from_millis(150);

impl NodeLegs {
    /// Whether this leg rings an agent who may have a desktop open. An agent who answered from the desktop has already
    /// seen the screen pop.
    pub(super) fn needs_screen_pop(&self, call: &CallRow, leg: LegId) -> bool {
        let row = call.leg(leg).filter(|row| !row.auto_answer);
        let Some(LegRole::Agent(agent)) = row.map(|row| &row.role) else {
            return false;
        };
        let agent = (call.tenant.clone(), agent.clone());
        self.shared.actors().is_some_and(|host| host.context.may_have_desktop(&agent))
            && self.shared.state.read().agent_has_token(&agent)
    }

    /// Sends the INVITE after [`SCREEN_POP_LEAD`].
    pub(super) fn invite_after_screen_pop(&self, call: &CallRow, leg: LegId) {
        self.shared.legs.insert_placeholder(call, leg);
        let (this, call) = (self.clone(), call.clone());
        task::spawn(async move {
            tokio::time::sleep(SCREEN_POP_LEAD).await;
            if this.is_invite_pending(&call, leg) {
                this.invite_when_connected(&call, leg);
            }
        });
    }
}
