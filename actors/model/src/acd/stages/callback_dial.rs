//! The audio and call state of a callback while the customer is being dialled.

use std::net::IpAddr;

use crate::acd::callback::CallbackRow;
use crate::call::cdr::strip_access_code;
use crate::call::reconcile::{Audio, CallObserved, whisper_to_play};
use crate::call::stage::{CallbackDial, Stage};
use crate::call::stages::StageView;
use crate::call::{CallRow, LegRow};
use crate::call_state::CallState;
use crate::command::CallArrived;
use crate::ids::{CallId, NodeId};
use crate::time::TimeMs;

impl StageView for CallbackDial {
    fn state(&self, _call: &CallRow) -> CallState {
        CallState::Dialling
    }

    fn audio(&self, call: &CallRow, leg: &LegRow, observed: &CallObserved) -> Audio {
        if self.agent_leg == Some(leg.id) {
            // The customer's early media is played to the agent, but not that of the agent's own
            // phone.
            let early = observed.early.filter(|early| *early != leg.id);
            let progress = early.map_or(Audio::Ringing, Audio::Bridge);
            return whisper_to_play(call, observed).map_or(progress, Audio::Whisper);
        }
        let agent_leg = self.agent_leg.filter(|_| observed.early == Some(leg.id));
        agent_leg.map_or(Audio::Silence, Audio::Bridge)
    }

    /// This call is dropped on failover, and the callback is retried.
    fn survives_failover(&self, _call: &CallRow) -> bool {
        false
    }

    fn missing_party(&self, _call: &CallRow) -> Option<&'static str> {
        None
    }
}

/// A service address with its epoch, and the node that holds it.
pub type Anchor = (IpAddr, u32, NodeId);

impl CallRow {
    /// The calling and called numbers, as in
    /// [`CdrRow::calling_and_called`](crate::call::cdr::CdrRow::calling_and_called).
    pub fn calling_and_called(&self) -> (&str, &str) {
        match self.callback {
            Some(_) => (&self.to, &self.from.number),
            None => (&self.from.number, strip_access_code(&self.to, &self.legs)),
        }
    }

    /// A new call to a callback's customer, without legs yet.
    pub fn for_callback(
        row: &CallbackRow,
        id: CallId,
        (address, epoch, owner): Anchor,
        now: TimeMs,
        stage: Stage,
    ) -> Self {
        let (from, to) = (row.from.clone(), row.to.clone());
        let arrived = CallArrived::new(row.tenant.clone(), address, owner, epoch, from, to);
        Self {
            customer: row.customer.clone(),
            priority: row.priority,
            callback: Some(row.id),
            data: row.data.clone(),
            ..Self::new(id, arrived, now, stage)
        }
    }
}
