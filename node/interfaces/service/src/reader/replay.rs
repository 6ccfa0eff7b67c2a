//! Replay: the state of the contact centre at a past instant. The reporting database only locates the rows. They are
//! read from the store and the live state, so scope, masking and erasure apply as usual.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use strowger_analytics::periods::RowsInProgress;
use strowger_api as api;
use strowger_model::acd::agent::{AgentRow, AgentState};
use strowger_model::acd::agent_span::AgentSpanRow;
use strowger_model::call::cdr::{CdrDirection, CdrRow};
use strowger_model::call::{Cause, Disposition};
use strowger_model::conversation::{ConversationRow, Medium};
use strowger_model::encoding::decode_row;
use strowger_model::ids::{AgentId, CdrId, QueueName};
use strowger_model::ports::Table;
use strowger_model::quality::review::VOICE;
use strowger_model::security::ownership::NameKind;
use strowger_model::site::Site;
use strowger_model::time::TimeMs;
use strowger_platform::operator_error::OperatorError;
use strowger_state::State;

use super::Reader;
use crate::conversation::wait_readable;
use crate::error::ApiError;
use crate::security::access_scope::ScopedResource;
use crate::statistics::timeline::{self, QueueWait};

/// The end time of anything still in progress.
const OPEN: TimeMs = TimeMs(1 << 47);

/// The calls, chats and agent states that were in progress at an instant.
struct FloorRows {
    calls: Vec<CdrRow>,
    chats: Vec<ConversationRow>,
    spans: BTreeMap<AgentId, AgentSpanRow>,
    /// True if any agent's state has changed since that instant.
    needs_spans: bool,
}

impl Reader {
    /// The instant at which to replay a finished call: just before it left its last queue.
    pub fn replay_instant(&self, call: &str) -> Result<TimeMs, ApiError> {
        Ok(timeline::last_waiting_instant(&self.find::<CdrRow>(call)?))
    }

    /// Replays the contact centre's state at an instant.
    pub async fn replay(&self, at: TimeMs) -> Result<api::Replay, ApiError> {
        let site = self.site()?;
        // Read the live state before the store, so that a call or chat that ends in between is found twice rather than
        // missed.
        let (live, index, applied_to) = {
            let state = self.state();
            (self.live_rows_at(&state, at), state.meta.index, state.meta.now)
        };
        let is_partitioned = applied_to < at && self.require_quorum().await.is_err();
        wait_readable(&self.context, index).await;
        self.blocking(move |reader| -> Result<api::Replay, ApiError> {
            let found = reader.context.analytics.in_progress_at(at).map_err(OperatorError::from)?;
            let gaps = [
                ("catching_up", !found.is_complete),
                ("no_quorum", is_partitioned),
                ("expired", reader.is_beyond_retention(&site, at)),
                ("agent_states", live.needs_spans && reader.predates_spans(&found, at)),
            ];
            Ok(api::Replay {
                gaps: gaps.iter().filter(|(_, applies)| *applies).map(|(gap, _)| (*gap).to_owned()).collect(),
                ..reader.render_replay(&reader.with_finished_rows(live, &found), at)
            })
        })
        .await?
    }

    fn live_rows_at(&self, state: &State, at: TimeMs) -> FloorRows {
        let calls = state
            .calls
            .values()
            .filter(|call| call.started_at <= at && !call.is_cdr_written && call.training.is_none());
        let calls = calls.map(|call| CdrRow::from_call(CdrId(0), call, OPEN, (Disposition::Answered, Cause::NORMAL)));
        let chats = state.conversations.values().filter(|row| row.medium() == Medium::Chat && row.started_at <= at);
        let agents = state.agents.values().filter(|row| row.since <= at && row.reported_state != AgentState::SignedOut);
        FloorRows {
            calls: calls.filter(|cdr| self.scope.can_view_cdr(cdr)).collect(),
            chats: chats.filter(|row| self.scope.can_view_conversation(row)).cloned().collect(),
            spans: agents.map(|row| (row.id.clone(), open_span(row))).collect(),
            needs_spans: state.agents.values().any(|row| row.since > at),
        }
    }

    fn with_finished_rows(&self, mut floor: FloorRows, found: &RowsInProgress) -> FloorRows {
        let live: BTreeSet<_> = floor.calls.iter().map(|cdr| cdr.call).collect();
        let calls = found.calls.iter().filter_map(|key| self.row_by_key::<CdrRow>(key));
        floor.calls.extend(calls.filter(|cdr| !live.contains(&cdr.call)));
        let live: BTreeSet<_> = floor.chats.iter().map(|row| row.id).collect();
        let chats = found.chats.iter().filter_map(|key| self.row_by_key::<ConversationRow>(key));
        floor.chats.extend(chats.filter(|row| !live.contains(&row.id)));
        let spans = found.agent_states.iter().filter_map(|key| self.stored_span(key));
        floor.spans.extend(spans.map(|span| (span.agent.clone(), span)));
        floor
    }

    fn stored_span(&self, key: &[u8]) -> Option<AgentSpanRow> {
        decode_row(&self.rows().get(Table::AgentSpan, key)?)
    }

    fn render_replay(&self, floor: &FloorRows, at: TimeMs) -> api::Replay {
        let (mut waiting, mut contacts) = (Vec::new(), BTreeMap::new());
        let chats = floor.chats.iter().map(|row| {
            let agents = Vec::from_iter(timeline::chat_agent(row, at));
            (row.id.0, self.replay_chat(row), timeline::chat_waits(row), agents)
        });
        let calls = floor
            .calls
            .iter()
            .map(|cdr| (cdr.call.0, self.replay_call(cdr), timeline::call_waits(cdr), timeline::call_agents(cdr, at)));
        // Calls come last, so that an agent who has both a call and a chat is shown with the call.
        for (id, mut contact, waits, agents) in chats.chain(calls) {
            let wait = waits.into_iter().filter(|wait| wait.from <= at).max_by_key(|wait| wait.from);
            let wait = wait.filter(|wait| self.scope.had_queue(wait.queue, id));
            contact.queue = wait.map(|wait| wait.queue.to_string());
            contacts.extend(agents.into_iter().map(|agent| (agent, contact.clone())));
            waiting.extend(wait.and_then(|wait| render_wait(contact, wait, at)));
        }
        waiting.sort_by_key(|wait: &api::ReplayWait| Reverse(wait.wait_ms));
        let state = self.state();
        let agents = floor.spans.values().filter_map(|span| {
            let is_busy = matches!(span.state, AgentState::Offered | AgentState::Talking | AgentState::Held);
            Some(api::ReplayAgent {
                contact: contacts.remove(&span.agent).filter(|_| is_busy),
                ..self.replay_agent(&state, span, at)?
            })
        });
        api::Replay { at: at.into(), agents: agents.collect(), waiting, ..api::Replay::default() }
    }

    fn replay_call(&self, cdr: &CdrRow) -> api::ReplayContact {
        let (from, to) = cdr.calling_and_called();
        let number = if cdr.direction() == CdrDirection::Out { to } else { from };
        self.scope.withheld_in_cdr(cdr).redact(api::ReplayContact {
            id: cdr.call.to_string(),
            channel: VOICE.to_owned(),
            queue: None,
            number: (!cdr.is_erased && !number.is_empty()).then(|| number.to_owned()),
            name: self.customer_name(&cdr.tenant, cdr.customer.as_ref()),
        })
    }

    fn replay_chat(&self, row: &ConversationRow) -> api::ReplayContact {
        api::ReplayContact {
            id: row.id.to_string(),
            channel: Medium::Chat.as_str().to_owned(),
            name: Some(row.party.name.clone()).filter(|name| !name.is_empty() && self.can_view_names()),
            ..api::ReplayContact::default()
        }
    }

    /// `None` if the agent is out of scope now, or was out of scope at the replayed time.
    fn replay_agent(&self, state: &State, span: &AgentSpanRow, at: TimeMs) -> Option<api::ReplayAgent> {
        let (kind, id, active) = (NameKind::Agent, span.agent.as_str(), state.first_site()?);
        if !self.scope.can_view(state, ScopedResource::Agent(id)) || !self.scope.can_view_name_at_time(kind, id, at) {
            return None;
        }
        let is_predecessor = active.ownership_history.periods(kind, id).iter().any(|term| {
            term.entity_id != active.ownership_history.entity_id_of(kind, id)
                && term.date_range(&state.meta.clock.reversals).contains(&at)
        });
        let spec = active.site.agents.get(&span.agent).filter(|_| !is_predecessor);
        let queues = spec.into_iter().flat_map(|spec| &spec.queues);
        Some(api::ReplayAgent {
            id: id.to_owned(),
            former: spec.is_none(),
            name: spec.and_then(|_| active.site.agent_name(&span.agent)),
            team: spec.and_then(|spec| spec.team.as_ref()).map(ToString::to_string),
            queues: queues.filter(|queue| self.scope.has_queue(queue)).map(QueueName::to_string).collect(),
            state: span.state.as_str().to_owned(),
            reason: span.reason.clone(),
            state_ms: at.since(span.from),
            total_ms: (span.to != OPEN).then(|| span.to.since(span.from)),
            contact: None,
        })
    }

    fn is_beyond_retention(&self, site: &Site, at: TimeMs) -> bool {
        let clients = site.clients.keys().filter(|name| self.scope.client().is_none_or(|client| client == *name));
        let mut days = clients.map(Some).chain([None]).map(|client| u64::from(site.records_days_of(client)));
        days.any(|days| days > 0 && self.now().since(at) > days * 86_400_000)
    }

    /// True if `at` is from before agent states were recorded. The date of that upgrade is not stored, so it is
    /// inferred from CDRs that are older than the earliest agent state.
    fn predates_spans(&self, found: &RowsInProgress, at: TimeMs) -> bool {
        let first = |table| self.rows().scan(table, &[], None, 1).pop();
        let keys = first(Table::AgentSpan).map(|(key, _)| key).into_iter().chain(found.first_agent_state.clone());
        let start = keys.filter_map(|key| Some(self.stored_span(&key)?.to)).min().unwrap_or(OPEN);
        let first_call = first(Table::Cdr).and_then(|(_, row)| decode_row::<CdrRow>(&row));
        !self.has_level(3) || at < start && first_call.is_some_and(|cdr| cdr.ended_at < start)
    }
}

fn open_span(row: &AgentRow) -> AgentSpanRow {
    AgentSpanRow {
        id: 0,
        tenant: row.tenant.clone(),
        agent: row.id.clone(),
        state: row.reported_state,
        from: row.since,
        to: OPEN,
        reason: row.counted_pause.clone(),
        is_productive: row.productive,
        queue: None,
    }
}

/// `None` if the wait had ended.
fn render_wait(contact: api::ReplayContact, wait: QueueWait<'_>, at: TimeMs) -> Option<api::ReplayWait> {
    wait.end.is_none_or(|(end, _)| at < end).then(|| api::ReplayWait {
        contact,
        wait_ms: at.since(wait.from),
        total_ms: wait.end.map(|(end, _)| end.since(wait.from)),
        result: wait.end.map(|(_, result)| result.as_str().to_owned()),
    })
}
