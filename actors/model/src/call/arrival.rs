//! The initial row of a call.

use crate::call::data::CallData;
use crate::call::stage::Stage;
use crate::call::{CallRow, GuestState};
use crate::command::CallArrived;
use crate::ids::CallId;
use crate::security::ban::source_of;
use crate::time::TimeMs;

impl CallRow {
    /// A call without legs.
    pub fn new(id: CallId, arrived: CallArrived, now: TimeMs, stage: Stage) -> Self {
        Self {
            id,
            tenant: arrived.tenant,
            address: arrived.address,
            address_epoch: arrived.epoch,
            epoch: arrived.epoch,
            owner: arrived.node,
            unconfirmed_since: arrived.received_at,
            from: arrived.from,
            to: arrived.to,
            started_at: now,
            stage,
            data: CallData { variables: arrived.data, ..CallData::default() },
            guest: arrived.is_guest.then_some(GuestState::Silent),
            source: arrived.source.map(source_of),
            ack: arrived.ack,
            ..Self::default()
        }
    }
}
