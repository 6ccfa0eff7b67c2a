//! The client that a call is being handled for. After a transfer to another client's queue, this differs from the
//! client that the call is billed to.

use strowger_model::acd::agent::AgentActivity;
use strowger_model::attribution::Attribution;
use strowger_model::call::CallRow;
use strowger_model::call::cdr::{CdrRow, read_cdr};
use strowger_model::desktop::session::LastCall;
use strowger_model::ids::{AgentId, CallId, ClientName, QueueName, TenantId};
use strowger_model::ports::RowsRead;
use strowger_model::recording::RecordingRow;
use strowger_model::time::TimeMs;

use crate::State;

impl State {
    /// A live call's attribution, used to decide who may supervise it. Beyond the call's own queues, it includes the
    /// queue of a callback being dialled, the queue reached by an outage notice, and the campaign's configured queue if
    /// the call stores none.
    pub fn live_attribution<'s>(&'s self, call: &'s CallRow) -> Attribution<'s> {
        let mut attribution = call.attribution();
        let callback = call.callback.and_then(|id| self.callbacks.get(&id));
        attribution.last_queue =
            attribution.last_queue.or(callback.map(|row| &row.queue)).or(attribution.reached_queue);
        let campaign = attribution.campaign.filter(|_| self.has_level(2));
        let configured = || self.site(&call.tenant)?.campaign(campaign?)?.queue.as_ref();
        attribution.campaign_queue = attribution.campaign_queue.or_else(configured);
        attribution
    }

    /// Builds the row of a call's recording, attributed to the same client and agents as the call's CDR.
    pub fn attributed_recording(&self, call: &CallRow, ended_at: Option<TimeMs>) -> Option<RecordingRow> {
        let mut row = RecordingRow::for_call(call, ended_at)?;
        // The first participant's queue, agent and client must not gain access to a whole conference.
        if let Some(room) = &call.recording.room {
            return Some(RecordingRow {
                from: row.from,
                to: room.name.clone(),
                ended_at,
                paused_epochs: row.paused_epochs,
                is_silent: row.is_silent,
                ..RecordingRow::empty(row.id, row.call, row.tenant, row.started_at)
            });
        }
        if self.has_level(3) {
            row.agents.extend(call.attribution().agents().cloned());
            row.client = self.client_in_queue(call, None);
        }
        Some(row)
    }

    /// The client of an agent's part of a call, or of the whole call, which may have ended.
    pub fn client_of_call(
        &self,
        rows: &(impl RowsRead + ?Sized),
        tenant: &TenantId,
        (id, agent): (CallId, Option<&AgentId>),
    ) -> Option<ClientName> {
        let row = agent.and_then(|agent| self.agents.get(&(tenant.clone(), agent.clone())));
        let row = row.filter(|agent| agent.activity != AgentActivity::Talking(id));
        let last = row.and_then(|agent| agent.desktop.last.as_ref());
        if let Some(last) = last.filter(|last| last.call == id) {
            return self.last_call_client(tenant, last);
        }
        if let Some(call) = self.calls.get(&id) {
            // An agent can still be on the call after transferring it to another queue, so use the queue that the agent
            // answered for.
            let agent_queue = agent.and_then(|agent| call.period_of(agent, self.meta.now).queue);
            return match agent_queue {
                Some(queue) => self.client_in_queue(call, Some(&queue)),
                None => self.served_client(call),
            };
        }
        let cdr = self.ended_call_cdr(rows, id)?;
        let queue = cdr.queue.as_ref().filter(|_| cdr.answered_at.is_some());
        self.queue_client(tenant, queue).or(cdr.client)
    }

    /// The DNC list to which an opt-out made in this call is added; `None` is the global list. The global list is also
    /// used if the call involves two clients. A campaign call always uses the list of the campaign's client.
    pub fn dnc_list_of_call(
        &self,
        rows: &(impl RowsRead + ?Sized),
        tenant: &TenantId,
        call: CallId,
    ) -> Option<ClientName> {
        let campaign_client = || match self.calls.get(&call) {
            Some(live) => live.task.as_ref().and(live.client.clone()),
            None => self.ended_call_cdr(rows, call).and_then(|cdr| cdr.task.and(cdr.client)),
        };
        let client = self.has_level(3).then(campaign_client).flatten();
        let client = client.or_else(|| self.client_of_call(rows, tenant, (call, None)));
        let list = self.site(tenant)?.dnc_list(client.as_ref())?;
        let billed = match self.calls.get(&call) {
            Some(live) => live.client.clone(),
            None => self.ended_call_cdr(rows, call)?.client,
        };
        billed.is_none_or(|billed| billed == *list).then(|| list.clone())
    }

    pub fn ended_call_cdr(&self, rows: &(impl RowsRead + ?Sized), id: CallId) -> Option<CdrRow> {
        let pending = self.batch.cdrs.iter().find(|cdr| cdr.call == id);
        pending.cloned().or_else(|| read_cdr(rows, id))
    }

    pub fn served_client(&self, call: &CallRow) -> Option<ClientName> {
        self.client_in_queue(call, call.attribution().queue())
    }

    pub fn client_in_queue(&self, call: &CallRow, queue: Option<&QueueName>) -> Option<ClientName> {
        self.queue_client(&call.tenant, queue).or_else(|| call.client.clone()).or_else(|| self.outbound_client(call))
    }

    pub fn last_call_client(&self, tenant: &TenantId, last: &LastCall) -> Option<ClientName> {
        last.client.clone().or_else(|| self.queue_client(tenant, last.queue.as_ref()))
    }

    fn queue_client(&self, tenant: &TenantId, queue: Option<&QueueName>) -> Option<ClientName> {
        self.site(tenant)?.client_of_queue(queue?).cloned()
    }
}
