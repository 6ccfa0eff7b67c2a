//! The initial row of a call.

use crate::call::data::CallData;
use crate::call::stage::Stage;
use crate::call::{CallRow, GuestState};
use crate::command::CallArrived;
use crate::desktop::notes::WrapUpSummary;
use crate::ids::CallId;
use crate::recording::Recording;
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
            moved: false,
            receivers: Vec::new(),
            unconfirmed_since: arrived.received_at,
            from: arrived.from,
            to: arrived.to,
            customer: None,
            priority: 0,
            preferred: None,
            callback: None,
            attempt: 0,
            started_at: now,
            stage,
            legs: Vec::new(),
            transfers: Vec::new(),
            forward: None,
            not_forwarded: Vec::new(),
            emergency: None,
            outside: None,
            visit: None,
            greeting: None,
            hold_music: None,
            announcement: None,
            exits: Vec::new(),
            segments: Vec::new(),
            answered_at: None,
            talk_ended_at: None,
            agent: None,
            held_since: None,
            held_ms: 0,
            alone_ms: 0,
            ending: None,
            recorded: false,
            joined: None,
            listeners: Vec::new(),
            recording: Recording::default(),
            menus: Vec::new(),
            prompts: 0,
            return_path: Vec::new(),
            returned_at: TimeMs::default(),
            survey: None,
            data: CallData {
                variables: arrived.data,
                ..CallData::default()
            },
            summary: WrapUpSummary::default(),
            client: None,
            counted: Vec::new(),
            hindrance: None,
            hangup_prompt: None,
            outage: None,
            canaries: Vec::new(),
            last_minute: None,
            training: None,
            sends_fax: false,
            auto_dial: None,
            paced_since: None,
            caller_id: None,
            customer_first: None,
            redirected_to: None,
            dtmf: Vec::new(),
            card: None,
            tier: None,
            task: None,
            case: None,
            stranger: arrived.is_stranger.then_some(GuestState::Silent),
            source: arrived.source.map(source_of),
            ack: arrived.ack,
            placed_by: None,
        }
    }
}
