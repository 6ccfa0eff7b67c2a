//! Checks that each ring strategy picks agents in the correct order over thousands of assignments in a simulated day,
//! and that the fair strategies spread equal-length calls evenly. The test keeps an independent model of each agent,
//! derived from the calls; it does not read the engine's agent rows.

use std::collections::{BTreeMap, BTreeSet};

use strowger_model::ids::{AgentId, CallId};
use strowger_model::site::Strategy;

use crate::machine::simulated_day::{Distribution, Rehearsal, SimulatedQueue, agent_name};

const AGENTS: usize = 8;
const TALK_MS: f64 = 120_000.0;
const WRAP_S: u64 = 15;

/// An agent's state in the model.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Activity {
    Idle,
    Offered(CallId),
    Talking(CallId, u64),
    WrapUp(u64),
}

#[derive(Clone, Debug)]
struct AgentModel {
    activity: Activity,
    idle_since: u64,
    last_offer: u64,
    calls: u64,
    talk_ms: u64,
    position: u64,
}

/// The reference model of all agents, and the results.
struct Model {
    strategy: Strategy,
    agents: BTreeMap<AgentId, AgentModel>,
    offers: u64,
    /// `assigned` counts all assignments, and `contested` those with more than one eligible agent.
    assigned: usize,
    contested: usize,
    /// Offers that skipped an agent who ranked higher.
    inversions: Vec<String>,
    /// Callers served ahead of an earlier arrival.
    overtaken: usize,
    /// The largest difference in handled calls between two agents at any time.
    spread: u64,
    /// For the random strategy: how often each agent was picked, with the expected count and its variance.
    drawn: BTreeMap<AgentId, (f64, f64, f64)>,
}

impl Model {
    fn new(strategy: Strategy, now: u64) -> Self {
        let new_agent = |n: usize| {
            let entry = AgentModel {
                activity: Activity::Idle,
                idle_since: now,
                last_offer: 0,
                calls: 0,
                talk_ms: 0,
                position: (AGENTS - n) as u64,
            };
            (AgentId::from(agent_name(n)), entry)
        };
        Self {
            strategy,
            agents: (0..AGENTS).map(new_agent).collect(),
            offers: 0,
            assigned: 0,
            contested: 0,
            inversions: Vec::new(),
            overtaken: 0,
            spread: 0,
            drawn: BTreeMap::new(),
        }
    }

    /// The lowest rank is offered first; ties are broken by name.
    fn rank(&self, entry: &AgentModel) -> (u64, u64) {
        match self.strategy {
            Strategy::LongestIdle => (entry.idle_since, 0),
            Strategy::RoundRobin => (entry.last_offer, entry.idle_since),
            Strategy::FewestCalls => (entry.calls, entry.idle_since),
            Strategy::LeastTalk => (entry.talk_ms, entry.idle_since),
            Strategy::Linear => (entry.position, 0),
            Strategy::Random | Strategy::RingAll => (0, 0),
        }
    }

    fn idle_agents(&self) -> Vec<(AgentId, AgentModel)> {
        let free = self.agents.iter();
        free.filter(|(_, entry)| entry.activity == Activity::Idle)
            .map(|(agent, entry)| (agent.clone(), entry.clone()))
            .collect()
    }

    /// Updates the model with answers, hangups and expired wrap-ups, then with new offers.
    fn update(&mut self, rehearsal: &Rehearsal) {
        let now = rehearsal.world.now;
        for (agent, entry) in &mut self.agents {
            match entry.activity {
                Activity::Offered(call) => {
                    let record = &rehearsal.calls[&call];
                    if record.agent.as_ref() == Some(agent) {
                        entry.activity = Activity::Talking(call, record.entered + record.waited_ms.unwrap_or(0));
                        entry.calls += 1;
                    } else if record.agent.is_some() {
                        // Another agent answered first, so nothing is counted for this one.
                        entry.activity = Activity::Idle;
                    }
                }
                Activity::Talking(call, since) if !rehearsal.world.is_live(call) => {
                    entry.talk_ms += now - since;
                    entry.activity = Activity::WrapUp(now + WRAP_S * 1_000);
                }
                Activity::WrapUp(until) if until <= now => {
                    entry.activity = Activity::Idle;
                    entry.idle_since = until;
                }
                _ => {}
            }
        }
        let counts = self.agents.values().map(|entry| entry.calls);
        let (min, max) = (counts.clone().min(), counts.max());
        self.spread = self.spread.max(max.unwrap_or(0) - min.unwrap_or(0));
        self.update_offers(rehearsal);
    }

    /// Checks calls in arrival order, since simultaneous offers are made to the earlier caller first.
    fn update_offers(&mut self, rehearsal: &Rehearsal) {
        let mut has_waiting = false;
        for call in &rehearsal.live {
            if rehearsal.calls[call].agent.is_some() || !rehearsal.world.is_live(*call) {
                continue;
            }
            let offered: BTreeSet<AgentId> =
                rehearsal.world.offered_to_all(*call).iter().map(|name| AgentId::from(name.as_str())).collect();
            let is_new = |agent: &&AgentId| self.agents[*agent].activity != Activity::Offered(*call);
            if offered.is_empty() {
                has_waiting = true;
            } else if offered.iter().any(|agent| is_new(&agent)) {
                self.overtaken += usize::from(has_waiting);
                self.offer(*call, &offered);
            }
        }
        assert!(!has_waiting || self.idle_agents().is_empty(), "a caller is waiting while an agent is free");
    }

    fn offer(&mut self, call: CallId, offered: &BTreeSet<AgentId>) {
        let free = self.idle_agents();
        self.assigned += 1;
        self.contested += usize::from(free.len() > 1);
        let names: BTreeSet<AgentId> = free.iter().map(|(agent, _)| agent.clone()).collect();
        let first = free.iter().min_by_key(|(agent, entry)| (self.rank(entry), agent.clone()));
        let is_correct = match self.strategy {
            Strategy::RingAll => *offered == names,
            Strategy::Random => offered.len() == 1 && offered.is_subset(&names),
            _ => first.is_some_and(|(agent, _)| offered.iter().eq([agent])),
        };
        if !is_correct {
            let inversion = format!("{call} went to {offered:?} of {free:?}");
            self.inversions.push(inversion);
        }
        for agent in &names {
            let share = 1.0 / names.len() as f64;
            let (drawn, mean, variance) = self.drawn.entry(agent.clone()).or_default();
            *drawn += f64::from(u8::from(offered.contains(agent)));
            *mean += share;
            *variance += share * (1.0 - share);
        }
        self.offers += 1;
        for agent in offered {
            let entry = self.agents.get_mut(agent).expect("a known agent");
            entry.activity = Activity::Offered(call);
            entry.last_offer = self.offers;
        }
    }
}

/// Simulates a day with one strategy until `assigned` calls have been assigned.
fn simulate(strategy: Strategy, talk_time: Distribution, load: f64, assigned: usize, seed: u64) -> Model {
    let cycle = TALK_MS + WRAP_S as f64 * 1_000.0;
    let queue_spec = SimulatedQueue {
        strategy,
        arrivals: Distribution::Exponential(cycle / AGENTS as f64 / load),
        talk_time,
        wrap_s: WRAP_S,
        patience: None,
    };
    let ring = match strategy {
        // Long enough for new callers to arrive while others are ringing.
        Strategy::RingAll => Distribution::Constant(3_000.0),
        _ => Distribution::Constant(0.0),
    };
    let queues: &[usize] = &[0];
    let mut rehearsal = Rehearsal::new(seed, &[queue_spec], &[queues; AGENTS], ring);
    let mut model = Model::new(strategy, rehearsal.world.now);
    while model.assigned < assigned {
        let due = rehearsal.world.state(|state| state.next_deadline());
        match due.filter(|due| due.0 <= rehearsal.next_at()) {
            Some(due) => rehearsal.advance_to(due.0),
            None => rehearsal.step(),
        }
        model.update(&rehearsal);
    }
    model
}

fn check_strategy_order(assigned: usize, seed: u64) {
    for strategy in Strategy::ALL {
        let mut contested = 0;
        // A load at which agents are often free, and one at which callers often wait.
        for load in [0.6, 0.95] {
            let talk = Distribution::Lognormal(TALK_MS, 0.7);
            let model = simulate(strategy, talk, load, assigned / 2, seed);
            println!(
                "seed {seed}, {strategy:?}, load {load}: {} assignments, {} among several \
                 agents, {} inversions",
                model.assigned,
                model.contested,
                model.inversions.len()
            );
            let first = model.inversions.first();
            assert_eq!(first, None, "seed {seed} {strategy:?}");
            assert_eq!(model.overtaken, 0, "seed {seed} {strategy:?}: callers in order");
            contested += model.contested;
            if strategy != Strategy::Random {
                continue;
            }
            for (agent, (drawn, mean, variance)) in &model.drawn {
                let z_score = (drawn - mean) / variance.sqrt();
                // Five standard deviations: exceeded by chance once in two million draws.
                assert!(z_score.abs() < 5.0, "seed {seed}: {agent} {drawn} times, not {mean:.0}");
            }
        }
        assert!(contested > assigned / 4, "too few assignments had several eligible agents");
    }
}

fn check_even_spread(assigned: usize, seed: u64) {
    for strategy in [Strategy::LongestIdle, Strategy::RoundRobin, Strategy::FewestCalls, Strategy::LeastTalk] {
        for load in [0.6, 0.95] {
            let model = simulate(strategy, Distribution::Constant(TALK_MS), load, assigned / 2, seed);
            let counts: Vec<u64> = model.agents.values().map(|entry| entry.calls).collect();
            println!(
                "seed {seed}, {strategy:?}, load {load}: handled {counts:?}, largest spread at \
                 any time {}",
                model.spread
            );
            assert!(model.spread <= 2, "seed {seed} {strategy:?} {counts:?}");
        }
    }
}

#[test]
fn every_strategy_picks_agents_in_order() {
    check_strategy_order(200, 1);
}

#[test]
#[ignore = "make test-long PART=core"]
fn fair_strategies_keep_call_counts_within_two() {
    check_even_spread(200, 1);
}

#[test]
#[ignore = "make test-long PART=core"]
fn every_strategy_picks_agents_in_order_in_a_long_run() {
    check_strategy_order(10_000, 2);
    check_even_spread(10_000, 2);
}
