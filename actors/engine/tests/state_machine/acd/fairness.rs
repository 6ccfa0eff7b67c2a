//! Each strategy preserves its order over thousands of assignments in a random day, and the fair ones spread equal
//! calls evenly. The test keeps an independent model of each agent, derived from the calls; it does not read the
//! engine's agent rows.

use std::collections::{BTreeMap, BTreeSet};

use strowger_model::ids::{AgentId, CallId};
use strowger_model::site::Strategy;

use crate::machine::simulated_day::{Line, Rehearsal, Spread, agent_name};

const AGENTS: usize = 8;
const TALK_MS: f64 = 120_000.0;
const WRAP_S: u64 = 15;

/// An agent's state in the model.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Doing {
    Nothing,
    Offered(CallId),
    Talking(CallId, u64),
    WrapUp(u64),
}

#[derive(Clone, Debug)]
struct Book {
    doing: Doing,
    idle_since: u64,
    last_offer: u64,
    calls: u64,
    talk_ms: u64,
    place: u64,
}

/// The reference model of all agents, and the results.
struct Books {
    strategy: Strategy,
    all: BTreeMap<AgentId, Book>,
    offers: u64,
    /// Assignments, and those with several eligible agents.
    assigned: usize,
    choices: usize,
    /// Offers that skipped an agent who ranked higher.
    inversions: Vec<String>,
    /// Callers served ahead of an earlier arrival.
    overtaken: usize,
    /// The largest difference in handled calls between two agents at any time.
    spread: u64,
    /// For the random strategy: each agent's draws, with their expected value and variance.
    drawn: BTreeMap<AgentId, (f64, f64, f64)>,
}

impl Books {
    fn new(strategy: Strategy, now: u64) -> Self {
        let book = |n: usize| {
            let book = Book {
                doing: Doing::Nothing,
                idle_since: now,
                last_offer: 0,
                calls: 0,
                talk_ms: 0,
                place: (AGENTS - n) as u64,
            };
            (AgentId::from(agent_name(n)), book)
        };
        Self {
            strategy,
            all: (0..AGENTS).map(book).collect(),
            offers: 0,
            assigned: 0,
            choices: 0,
            inversions: Vec::new(),
            overtaken: 0,
            spread: 0,
            drawn: BTreeMap::new(),
        }
    }

    /// The lowest rank is offered first; ties are broken by name.
    fn turn(&self, book: &Book) -> (u64, u64) {
        match self.strategy {
            Strategy::LongestIdle => (book.idle_since, 0),
            Strategy::RoundRobin => (book.last_offer, book.idle_since),
            Strategy::FewestCalls => (book.calls, book.idle_since),
            Strategy::LeastTalk => (book.talk_ms, book.idle_since),
            Strategy::Linear => (book.place, 0),
            Strategy::Random | Strategy::RingAll => (0, 0),
        }
    }

    fn free(&self) -> Vec<(AgentId, Book)> {
        let free = self.all.iter();
        free.filter(|(_, book)| book.doing == Doing::Nothing)
            .map(|(agent, book)| (agent.clone(), book.clone()))
            .collect()
    }

    /// Updates the model with answers, hangups and expired wrap-ups, then with new offers.
    fn keep(&mut self, centre: &Rehearsal) {
        let now = centre.world.now;
        for (agent, book) in &mut self.all {
            match book.doing {
                Doing::Offered(call) => {
                    let told = &centre.calls[&call];
                    if told.agent.as_ref() == Some(agent) {
                        book.doing = Doing::Talking(call, told.entered + told.waited_ms.unwrap_or(0));
                        book.calls += 1;
                    } else if told.agent.is_some() {
                        // Another agent answered first, so nothing is counted for this one.
                        book.doing = Doing::Nothing;
                    }
                }
                Doing::Talking(call, since) if !centre.world.is_live(call) => {
                    book.talk_ms += now - since;
                    book.doing = Doing::WrapUp(now + WRAP_S * 1_000);
                }
                Doing::WrapUp(until) if until <= now => {
                    book.doing = Doing::Nothing;
                    book.idle_since = until;
                }
                _ => {}
            }
        }
        let counts = self.all.values().map(|book| book.calls);
        let (least, most) = (counts.clone().min(), counts.max());
        self.spread = self.spread.max(most.unwrap_or(0) - least.unwrap_or(0));
        self.keep_offers(centre);
    }

    /// Checks calls in arrival order, since simultaneous offers are made to the earlier caller first.
    fn keep_offers(&mut self, centre: &Rehearsal) {
        let mut passed = false;
        for call in &centre.live {
            if centre.calls[call].agent.is_some() || !centre.world.is_live(*call) {
                continue;
            }
            let offered: BTreeSet<AgentId> =
                centre.world.offered_to_all(*call).iter().map(|name| AgentId::from(name.as_str())).collect();
            let is_new = |agent: &&AgentId| self.all[*agent].doing != Doing::Offered(*call);
            if offered.is_empty() {
                passed = true;
            } else if offered.iter().any(|agent| is_new(&agent)) {
                self.overtaken += usize::from(passed);
                self.offer(*call, &offered);
            }
        }
        assert!(!passed || self.free().is_empty(), "a caller is waiting while an agent is free");
    }

    fn offer(&mut self, call: CallId, offered: &BTreeSet<AgentId>) {
        let free = self.free();
        self.assigned += 1;
        self.choices += usize::from(free.len() > 1);
        let names: BTreeSet<AgentId> = free.iter().map(|(agent, _)| agent.clone()).collect();
        let first = free.iter().min_by_key(|(agent, book)| (self.turn(book), agent.clone()));
        let right = match self.strategy {
            Strategy::RingAll => *offered == names,
            Strategy::Random => offered.len() == 1 && offered.is_subset(&names),
            _ => first.is_some_and(|(agent, _)| offered.iter().eq([agent])),
        };
        if !right {
            let what = format!("{call} went to {offered:?} of {free:?}");
            self.inversions.push(what);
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
            let book = self.all.get_mut(agent).expect("a known agent");
            book.doing = Doing::Offered(call);
            book.last_offer = self.offers;
        }
    }
}

/// Simulates a day with one strategy until `assigned` calls have been assigned.
fn play(strategy: Strategy, talk: Spread, load: f64, assigned: usize, seed: u64) -> Books {
    let cycle = TALK_MS + WRAP_S as f64 * 1_000.0;
    let line = Line {
        strategy,
        arrivals: Spread::Exponential(cycle / AGENTS as f64 / load),
        talk,
        wrap_s: WRAP_S,
        patience: None,
    };
    let ring = match strategy {
        // Long enough for new callers to arrive while others are ringing.
        Strategy::RingAll => Spread::Constant(3_000.0),
        _ => Spread::Constant(0.0),
    };
    let own: &[usize] = &[0];
    let mut centre = Rehearsal::new(seed, &[line], &[own; AGENTS], ring);
    let mut books = Books::new(strategy, centre.world.now);
    while books.assigned < assigned {
        let due = centre.world.state(|state| state.next_deadline());
        match due.filter(|due| due.0 <= centre.next_at()) {
            Some(due) => centre.pass_to(due.0),
            None => centre.step(),
        }
        books.keep(&centre);
    }
    books
}

fn every_strategy_holds_its_order(assigned: usize, seed: u64) {
    for strategy in Strategy::ALL {
        let mut choices = 0;
        // A load at which agents are often free, and one at which callers often wait.
        for load in [0.6, 0.95] {
            let talk = Spread::Lognormal(TALK_MS, 0.7);
            let books = play(strategy, talk, load, assigned / 2, seed);
            println!(
                "seed {seed}, {strategy:?}, load {load}: {} assignments, {} among several \
                 agents, {} inversions",
                books.assigned,
                books.choices,
                books.inversions.len()
            );
            let first = books.inversions.first();
            assert_eq!(first, None, "seed {seed} {strategy:?}");
            assert_eq!(books.overtaken, 0, "seed {seed} {strategy:?}: callers in order");
            choices += books.choices;
            if strategy != Strategy::Random {
                continue;
            }
            for (agent, (drawn, mean, variance)) in &books.drawn {
                let off = (drawn - mean) / variance.sqrt();
                // Five standard deviations: exceeded by chance once in two million draws.
                assert!(off.abs() < 5.0, "seed {seed}: {agent} {drawn} times, not {mean:.0}");
            }
        }
        assert!(choices > assigned / 4, "too few assignments had several eligible agents");
    }
}

fn equal_calls_are_spread_evenly(assigned: usize, seed: u64) {
    for strategy in [Strategy::LongestIdle, Strategy::RoundRobin, Strategy::FewestCalls, Strategy::LeastTalk] {
        for load in [0.6, 0.95] {
            let books = play(strategy, Spread::Constant(TALK_MS), load, assigned / 2, seed);
            let counts: Vec<u64> = books.all.values().map(|book| book.calls).collect();
            println!(
                "seed {seed}, {strategy:?}, load {load}: handled {counts:?}, largest spread at \
                 any time {}",
                books.spread
            );
            assert!(books.spread <= 2, "seed {seed} {strategy:?} {counts:?}");
        }
    }
}

#[test]
fn no_strategy_departs_from_its_order() {
    every_strategy_holds_its_order(200, 1);
}

#[test]
#[ignore = "make test-long PART=core"]
fn with_equal_calls_nobody_handles_more_than_two_beyond_another() {
    equal_calls_are_spread_evenly(200, 1);
}

#[test]
#[ignore = "make test-long PART=core"]
fn no_strategy_departs_from_its_order_in_a_long_run() {
    every_strategy_holds_its_order(10_000, 2);
    equal_calls_are_spread_evenly(10_000, 2);
}
