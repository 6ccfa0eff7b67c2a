//! Statistics: queries of the state.

pub mod count;

use strowger_model::call::CallRow;
use strowger_model::ids::{AgentId, CallId, ClientName, QueueName};

use crate::State;

/// A caller who has come to a queue, or was answered there.
#[derive(Clone, Debug)]
pub struct QueueContact {
    pub call: CallId,
    pub queue: QueueName,
    /// The agent who has answered; `None` for a caller who has only come.
    pub agent: Option<AgentId>,
}

impl State {
    /// The client company for which the caller, an extension, has called outside.
    pub fn outbound_client(&self, call: &CallRow) -> Option<ClientName> {
        let caller = call.from.extension.as_ref().filter(|_| call.was_dialled_out())?;
        let spec = self.site(&call.tenant)?.extensions.get(caller)?;
        spec.client.clone()
    }
}
