//! Sending DTMF by command. The digits are queued in the call row, and the call's owner plays them.

use strowger_model::call::control::{ControlError, DtmfSequence, QueuedDtmf};
use strowger_model::call::{CallRow, DesiredLegState, LegRow, ObservedLegState};
use strowger_model::command::Rejection;
use strowger_model::ids::{AgentId, CallId, LegId, TenantId};
use strowger_model::limits;

use crate::Engine;

impl Engine {
    /// Queues a sequence behind the call's earlier ones.
    pub(crate) fn queue_dtmf(
        &mut self,
        tenant: &TenantId,
        (id, leg): (CallId, Option<LegId>),
        sequence: DtmfSequence,
        agent: Option<&AgentId>,
    ) -> Result<(), Rejection> {
        let now = self.state.meta.now;
        let (call, agent) = self.call_and_agent(tenant, id, agent)?;
        let agent_leg = agent.map(|agent| self.live_agent_leg(call, agent));
        let candidates = call.legs.iter().filter(|row| {
            accepts_dtmf(call, row)
                && leg.is_none_or(|leg| leg == row.id)
                && agent_leg
                    .is_none_or(|agent_leg| agent_leg.is_some_and(|agent_leg| is_peer(call, agent_leg.id, row.id)))
        });
        // Prefer the consulted party, then an external one, then the one called last.
        let consulted = call.consulting_leg().and_then(|leg| call.consult_peer(leg));
        let remote = candidates.max_by_key(|row| {
            (consulted.is_some_and(|leg| leg.id == row.id), self.party_at(call, row).extension.is_none())
        });
        let leg = remote.ok_or(Rejection::CallControl(ControlError::NoDtmfLeg))?.id;
        let epoch = call.epoch;
        // After a failover, the new owner skips sequences from earlier epochs, so they do not count towards the
        // backlog.
        let last = call.dtmf.last().filter(|last| last.epoch == epoch);
        let start = last.map_or(now, |last| last.until.max(now));
        let until = start.plus(sequence.steps().map(|(_, ms)| ms).sum());
        if until.since(now) > limits::DTMF_BACKLOG_MS {
            return Err(Rejection::CallControl(ControlError::DtmfBacklog));
        }
        let serial = self.mint_id();
        if let Some(call) = self.state.calls.get_mut(&id) {
            call.dtmf.retain(|dtmf| dtmf.until.plus(limits::DTMF_RETENTION_MS) > now);
            call.dtmf.push(QueuedDtmf { serial, epoch, leg, sequence, until });
        }
        Ok(())
    }
}

fn accepts_dtmf(call: &CallRow, leg: &LegRow) -> bool {
    leg.observed == ObservedLegState::Answered
        && leg.desired == DesiredLegState::Answer
        && !leg.is_monitor()
        && call.emergency.is_none()
        && call.secure_dtmf_requester().is_none()
}

fn is_peer(call: &CallRow, leg: LegId, other: LegId) -> bool {
    call.peers(leg).chain(call.consult_peer(leg)).any(|peer| peer.id == other)
}
