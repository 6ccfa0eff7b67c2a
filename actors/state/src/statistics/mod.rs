//! State queries for statistics.

pub mod intervals;

use strowger_model::call::CallRow;
use strowger_model::ids::{AgentId, CallId, ClientName, QueueName};

use crate::State;

/// A call that has entered a queue, or was answered in it.
#[derive(Clone, Debug)]
pub struct QueueContact {
    pub call: CallId,
    pub queue: QueueName,
    /// The answering agent; `None` on queue entry.
    pub agent: Option<AgentId>,
}

impl State {
    /// The client on whose behalf an extension placed this outbound call.
    pub fn outbound_client(&self, call: &CallRow) -> Option<ClientName> {
        let caller = call.from.extension.as_ref().filter(|_| call.was_dialled_out())?;
        let spec = self.site(&call.tenant)?.extensions.get(caller)?;
        spec.client.clone()
    }
}
