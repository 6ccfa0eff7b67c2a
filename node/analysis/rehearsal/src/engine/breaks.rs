//! Models shrinkage as unplanned breaks. A break that falls due during a call starts when the call ends and still takes
//! its full length, so a busy agent loses the same fraction of time as an idle one.

use std::collections::BTreeMap;

use strowger_model::acd::agent::AgentState;
use strowger_model::command::Action;
use strowger_model::ids::AgentId;

use super::{Engine, Event};
use crate::time::MINUTE;

const BREAK_MS: u64 = 5 * MINUTE;
/// Poll interval while an agent who is due for a break finishes a call.
const POLL_MS: u64 = 2_000;

pub(super) enum BreakStep {
    /// The break of this cycle is due.
    Due(u64),
    /// Checks whether the agent's call or break has ended.
    Check,
}

#[derive(Default)]
pub(super) struct Breaks<'r> {
    run: usize,
    /// Remaining break time of each agent who is on a break or about to start one.
    remaining_ms: BTreeMap<&'r AgentId, u64>,
}

impl<'r> Engine<'r> {
    pub(super) fn start_breaks(&mut self, run: usize) {
        self.breaks.run = run;
        let site = self.site;
        if self.rehearsal.shrinkage > 0.0 && !self.centre.is_recorded {
            for agent in site.agents.keys() {
                self.schedule_break(agent, 0);
            }
        }
    }

    /// An agent has one break per cycle, at a random point that is the same in every scenario.
    fn schedule_break(&mut self, agent: &'r AgentId, cycle: u64) {
        let (rehearsal, run) = (self.rehearsal, self.breaks.run);
        let hash = blake3::hash(format!("{} {run} {agent} {cycle}", rehearsal.options.seed).as_bytes());
        let [high, low, ..] = *hash.as_bytes();
        let cycles = cycle as f64 + f64::from(u16::from_be_bytes([high, low])) / 65_536.0;
        let offset = (cycles * BREAK_MS as f64 / rehearsal.shrinkage) as u64;
        let at = rehearsal.traffic.start.saturating_add(offset);
        if at < rehearsal.traffic.end {
            self.events.add(at, Event::Break(agent, BreakStep::Due(cycle)));
        }
    }

    pub(super) fn advance_break(&mut self, agent: &'r AgentId, step: BreakStep) {
        if let BreakStep::Due(cycle) = step {
            self.schedule_break(agent, cycle + 1);
            if let Some(remaining) = self.breaks.remaining_ms.get_mut(agent) {
                *remaining += BREAK_MS;
                return;
            }
        }
        let remaining = self.breaks.remaining_ms.remove(agent).unwrap_or(BREAK_MS);
        let row = self.state.agents.get(&(self.site.tenant.clone(), agent.clone()));
        let Some(row) = row.filter(|row| row.signed_in) else {
            return;
        };
        let (is_requested, has_begun) = (row.paused.is_some(), self.state.agent_state(row) == AgentState::Paused);
        let (wait_ms, next_remaining_ms) = match (remaining, is_requested) {
            (0, false) => return,
            (0, true) => {
                return self.handle(Event::Act(Action::Ready { agent: agent.clone() }));
            }
            (_, false) => {
                self.handle(Event::Act(Action::Pause { agent: agent.clone(), reason: String::new() }));
                (1, remaining)
            }
            (_, true) if has_begun => (remaining, 0),
            (_, true) => (POLL_MS, remaining),
        };
        self.breaks.remaining_ms.insert(agent, next_remaining_ms);
        self.events.add(self.now + wait_ms, Event::Break(agent, BreakStep::Check));
    }
}
