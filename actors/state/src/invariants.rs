//! State invariants, checked after every entry in tests and periodically in the daemon.

use strowger_model::acd::agent::{AgentActivity, AgentState};
use strowger_model::acd::callback::{CallbackIndex, CallbackState};
use strowger_model::call::stage::Stage;
use strowger_model::call::{DesiredLegState, LegRole};

use crate::State;

impl State {
    /// Returns a description of each violated invariant.
    pub fn check_invariants(&self) -> Vec<String> {
        let mut violations = Vec::new();
        for agent in self.agents.values() {
            let (call, offered) = match &agent.activity {
                AgentActivity::Offered(call) => (call, true),
                AgentActivity::Talking(call) => (call, false),
                AgentActivity::Idle | AgentActivity::WrapUp(_) => continue,
            };
            let Some(row) = self.calls.get(call) else {
                violations.push(format!("agent {} is assigned to {call}, which has ended", agent.id));
                continue;
            };
            let has_leg = row
                .legs
                .iter()
                .any(|leg| leg.is_live() && leg.role == strowger_model::call::LegRole::Agent(agent.id.clone()));
            let is_dialling = matches!(row.stage, Stage::Dialling { .. });
            if !has_leg && !is_dialling {
                violations.push(format!("agent {} is assigned to {call} without a leg", agent.id));
            }
            if !offered && row.is_waiting() && !row.was_transferred_by(&agent.id) {
                violations.push(format!("agent {} is connected to {call}, which is still queued", agent.id));
            }
        }
        violations.extend(self.check_stats());
        for call in self.calls.values() {
            if !self.nodes.get(&call.owner).is_some_and(|node| node.up) {
                violations.push(format!("{} belongs to {}, which is down", call.id, call.owner));
            }
            let row = self.addresses.get(&call.address);
            let is_held_by_owner =
                row.is_some_and(|row| row.holder == Some(call.owner) && row.epoch == call.address_epoch);
            if !is_held_by_owner {
                violations.push(format!("{} is at an address its owner does not hold", call.id));
            }
            // An API-originated call may have no phone to ring after a failover. It ends at its deadline.
            let had_caller = call.legs.iter().any(|leg| leg.role == LegRole::Caller);
            let may_be_empty = call.moved && call.stage == Stage::Clearing && !had_caller;
            if call.legs.iter().all(|leg| !leg.is_live()) && !may_be_empty {
                violations.push(format!("{} has no live leg", call.id));
            }
            if let Some(party) = call.stage.view().missing_party(call) {
                violations.push(format!("{} continues without its {party}", call.id));
            }
            let is_ending = |leg: &strowger_model::call::LegRow| !leg.is_live() || leg.has_answered_late();
            if call.is_cdr_written && !(call.stage == Stage::Clearing && call.legs.iter().all(is_ending)) {
                violations.push(format!("{} is still active after its CDR was written", call.id));
            }
            if matches!(call.stage, Stage::Waiting) != self.queue_position(call).is_some() {
                violations.push(format!("{} has a stage that does not match its queue position", call.id));
            }
        }
        for row in self.addresses.values() {
            if row.holder.is_some_and(|holder| row.barred.contains_key(&holder)) {
                violations.push(format!("{} is held by a barred node", row.address));
            }
            if let Some(lead) = row.follows
                && row.holder.is_some()
                && row.holder != self.holder(lead)
            {
                violations.push(format!("{} is not on the same node as its lead {lead}", row.address));
            }
        }
        self.check_channels(&mut violations);
        self.check_outbound_calls(&mut violations);
        self.check_bills(&mut violations);
        if self.watchers != self.build_watcher_index() {
            violations.push(String::from("the watcher index differs from the rows"));
        }
        self.check_indexes(&mut violations);
        self.check_saved_positions(&mut violations);
        self.check_callbacks(&mut violations);
        self.check_offers(&mut violations);
        self.check_conversations(&mut violations);
        self.check_times(&mut violations);
        if self.dispatch != self.derived_dispatch() {
            violations.push(String::from("the pools differ from the rows"));
        }
        violations
    }

    /// A callback that is being dialled or offered, and its call, must refer to each other.
    fn check_callbacks(&self, violations: &mut Vec<String>) {
        for row in self.callbacks.values() {
            let (Some(id), Some(agent)) = (row.state.call(), row.state.agent()) else {
                continue;
            };
            let key = (row.tenant.clone(), agent.clone());
            let agent = self.agents.get(&key).map(|agent| &agent.activity);
            let (offered, talking) = (AgentActivity::Offered(id), AgentActivity::Talking(id));
            let stage = self.calls.get(&id).map(|call| &call.stage);
            let is_consistent = match (&row.state, stage) {
                (CallbackState::Offered { .. }, Some(Stage::Offering(offering))) => {
                    offering.agent == key.1 && agent == Some(&offered)
                }
                (CallbackState::Dialling { .. }, Some(Stage::Dialling(dialling))) => {
                    let has_agent_leg = dialling.agent_leg.is_some();
                    agent == Some(if has_agent_leg { &talking } else { &offered })
                }
                (CallbackState::Offered { .. }, Some(Stage::VoicemailPreview(preview))) => {
                    preview.agent == key.1 && agent == Some(&talking)
                }
                _ => false,
            };
            if !is_consistent {
                violations.push(format!("callback {} has no matching call", row.id));
            }
        }
        for row in self.messages.values().filter(|row| row.awaits_silence_check) {
            let deadline = strowger_model::deadline::Deadline::Voicemail(row.id);
            if !self.deadlines.iter().any(|(_, due)| *due == deadline) {
                violations.push(format!("voicemail {} awaits its silence check but has no deadline", row.id));
            }
        }
        if self.callback_index != CallbackIndex::from_rows(self.callbacks.values()) {
            violations.push(String::from("the callback index differs from the rows"));
        }
        for call in self.calls.values() {
            let origin = call.callback.and_then(|origin| self.callbacks.get(&origin));
            let is_linked = origin.is_some_and(|row| row.state.call() == Some(call.id));
            let (started, offering) = match &call.stage {
                Stage::Dialling(dialling) => {
                    let live = dialling.agent_leg.is_none_or(|agent_leg| {
                        let leg = call.leg(agent_leg);
                        leg.is_some_and(|leg| leg.is_live() && leg.desired == DesiredLegState::Answer)
                    });
                    (live, false)
                }
                Stage::Offering { .. } | Stage::VoicemailPreview { .. } => (false, true),
                _ => (false, false),
            };
            if (started || offering) != is_linked || started && call.attempt == 0 {
                violations.push(format!("{} is dialling without a matching callback", call.id));
            }
            let customers =
                call.legs.iter().filter(|leg| matches!(leg.role, LegRole::Extension(_) | LegRole::Trunk(..)));
            if offering && (call.attempt > 0 || customers.count() > 0) {
                violations.push(format!("{} dials before the agent has answered", call.id));
            }
        }
    }

    /// An offer and its agent must refer to each other, and concurrent offers must belong to one round.
    fn check_offers(&self, violations: &mut Vec<String>) {
        for call in self.calls.values() {
            let Some(queue_entry) = &call.queue_entry else { continue };
            // Ring-all offers share a deadline. Check that rather than the queue's strategy, which may have changed
            // since.
            let until = queue_entry.offers.first().map(|offer| offer.until);
            if queue_entry.offers.iter().any(|offer| Some(offer.until) != until) {
                violations.push(format!("{} is offered to several agents", call.id));
            }
            if !queue_entry.offers.is_empty() && !call.is_waiting() {
                violations.push(format!("{} is offered but not waiting", call.id));
            }
            for offer in &queue_entry.offers {
                let key = (call.tenant.clone(), offer.agent.clone());
                let agent = self.agents.get(&key);
                if !agent.is_some_and(|agent| agent.activity == AgentActivity::Offered(call.id)) {
                    violations.push(format!("agent {} is not in the offered state for {}", offer.agent, call.id));
                }
            }
        }
        // No caller may be waiting while an eligible agent is ready.
        for (call, request) in self.dispatch.routing_requests() {
            let pool = match &request.search {
                strowger_model::acd::dispatch::AgentSearch::Pool(pool) => self.dispatch.pool(*pool),
                strowger_model::acd::dispatch::AgentSearch::Agent(_) => None,
            };
            if let Some(pool) = pool
                && let Some(agent) = self.eligible_agents(pool, call).next()
            {
                violations.push(format!("{call} waits while {agent} is ready"));
            }
        }
    }

    /// An agent's per-state times must sum to the logged-in time.
    fn check_times(&self, violations: &mut Vec<String>) {
        let now = self.meta.now;
        for agent in self.agents.values() {
            let sum: u64 = agent.times_at(now).iter().sum();
            if sum != agent.work_ms_at(now) {
                violations.push(format!("the state times of agent {} do not sum to the logged-in time", agent.id));
            }
            let is_signed_out = agent.reported_state == AgentState::SignedOut;
            if is_signed_out == agent.signed_in_since.is_some() {
                violations.push(format!("agent {} has an inconsistent sign-in state", agent.id));
            }
        }
    }
}
