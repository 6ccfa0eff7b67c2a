//! Discrete-event simulation of a contact centre, with random arrival, ring and talk times drawn from a single seed.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap};

use strowger_model::call::LegRole;
use strowger_model::command::Reply;
use strowger_model::ids::{AgentId, CallId, LegId, QueueName};
use strowger_model::site::{NumberSpec, QueueSpec, Site, Strategy, Target};

use crate::harness::{World, agent_spec, site};

/// Seeded PRNG (splitmix64).
pub struct SplitMix64(u64);

impl SplitMix64 {
    pub fn new(seed: u64) -> Self {
        Self(seed)
    }

    fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        z ^ (z >> 31)
    }

    /// Uniform in (0, 1].
    fn unit(&mut self) -> f64 {
        ((self.next() >> 11) + 1) as f64 / (1u64 << 53) as f64
    }

    /// Samples a duration, in ms.
    pub fn sample_ms(&mut self, distribution: Distribution) -> u64 {
        let ms = match distribution {
            Distribution::Constant(mean) => mean,
            Distribution::Exponential(mean) => -mean * self.unit().ln(),
            Distribution::Lognormal(mean, variation) => {
                let sigma2 = (1.0 + variation * variation).ln();
                let (a, b) = (self.unit(), self.unit());
                let normal = (-2.0 * a.ln()).sqrt() * (std::f64::consts::TAU * b).cos();
                mean * (sigma2.sqrt() * normal - sigma2 / 2.0).exp()
            }
        };
        ms.round() as u64
    }
}

/// A distribution of durations, given by its mean in ms.
#[derive(Clone, Copy, Debug)]
pub enum Distribution {
    Constant(f64),
    Exponential(f64),
    /// Mean and coefficient of variation.
    Lognormal(f64, f64),
}

/// A scheduled event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Event {
    Arrival(usize),
    Answer(CallId, LegId),
    /// The caller abandons, or hangs up after the conversation.
    End(CallId),
}

/// Configuration and traffic of a simulated queue.
#[derive(Clone, Copy, Debug)]
pub struct SimulatedQueue {
    pub strategy: Strategy,
    /// Inter-arrival time.
    pub arrivals: Distribution,
    pub talk_time: Distribution,
    pub wrap_s: u64,
    /// How long callers wait before abandoning; unlimited if `None`.
    pub patience: Option<Distribution>,
}

/// For each agent, the indexes of the queues served.
pub type Staff<'s> = &'s [&'s [usize]];

#[derive(Clone, Debug)]
pub struct SimulatedCall {
    pub queue: usize,
    pub entered: u64,
    /// Queue position on entry.
    pub position: u64,
    /// Estimated wait on entry.
    pub expected_ms: Option<u64>,
    /// Actual wait, if the call was answered.
    pub waited_ms: Option<u64>,
    /// The agent who answered.
    pub agent: Option<AgentId>,
}

/// A `World` driven by an event queue.
pub struct Rehearsal {
    pub world: World,
    pub rng: SplitMix64,
    queues: Vec<SimulatedQueue>,
    ring: Distribution,
    due: BinaryHeap<Reverse<(u64, u64, Event)>>,
    sequence: u64,
    scheduled: BTreeSet<LegId>,
    /// Live calls, in arrival order.
    pub live: BTreeSet<CallId>,
    pub calls: BTreeMap<CallId, SimulatedCall>,
}

fn queue_name(n: usize) -> String {
    format!("q{n}")
}

pub fn agent_name(n: usize) -> String {
    format!("a{n:02}")
}

pub fn rehearsal_site(queue_models: &[SimulatedQueue], staff: Staff<'_>) -> Site {
    let mut site = site();
    site.queues.clear();
    site.numbers.clear();
    for (n, model) in queue_models.iter().enumerate() {
        let queue = QueueName::from(queue_name(n));
        let spec = QueueSpec::basic(model.strategy, 60_000, model.wrap_s * 1_000, 0);
        site.queues.insert(queue.clone(), spec);
        let number = NumberSpec {
            target: Target::Queue(queue),
            public: true,
            greeting: None,
            hours: None,
            record: None,
            alerting: Default::default(),
        };
        site.numbers.insert(format!("40{n}"), number);
    }
    site.agents.clear();
    for ((index, queue_indexes), n) in (0u32..).zip(staff).zip(0..) {
        let queues: Vec<String> = queue_indexes.iter().map(|n| queue_name(*n)).collect();
        let queues: Vec<&str> = queues.iter().map(String::as_str).collect();
        let name = agent_name(n);
        let mut spec = agent_spec(None, &queues, true);
        spec.contact = Some(format!("sip:{name}@127.0.0.91"));
        // The position order is the reverse of the name order, so the tests detect code that breaks ties by name.
        spec.position = staff.len() as u32 - index;
        site.agents.insert(AgentId::from(name), spec);
    }
    site
}

impl Rehearsal {
    /// `ring` is how long agents take to answer.
    pub fn new(seed: u64, queue_models: &[SimulatedQueue], staff: Staff<'_>, ring: Distribution) -> Self {
        let mut rng = SplitMix64::new(seed);
        let world = World::with_site_unchecked(rehearsal_site(queue_models, staff));
        let mut due = BinaryHeap::new();
        for (n, model) in queue_models.iter().enumerate() {
            let at = world.now + rng.sample_ms(model.arrivals);
            due.push(Reverse((at, n as u64, Event::Arrival(n))));
        }
        Self {
            world,
            rng,
            queues: queue_models.to_vec(),
            ring,
            due,
            sequence: queue_models.len() as u64,
            scheduled: BTreeSet::new(),
            live: BTreeSet::new(),
            calls: BTreeMap::new(),
        }
    }

    fn schedule(&mut self, at: u64, event: Event) {
        self.sequence += 1;
        self.due.push(Reverse((at, self.sequence, event)));
    }

    /// Time of the next event, ignoring the engine's own deadlines.
    pub fn next_at(&self) -> u64 {
        self.due.peek().map_or(self.world.now, |Reverse((at, ..))| *at)
    }

    /// Changes a queue's inter-arrival distribution.
    pub fn set_arrivals(&mut self, queue: usize, arrivals: Distribution) {
        self.queues[queue].arrivals = arrivals;
    }

    /// Processes the next event.
    pub fn step(&mut self) {
        let Some(Reverse((at, _, event))) = self.due.pop() else {
            return;
        };
        self.advance_to(at);
        match event {
            Event::Arrival(queue) => self.arrive(queue),
            Event::Answer(call, leg) => self.answer(call, leg),
            Event::End(call) => {
                if self.world.is_live(call) {
                    self.world.caller_hangs_up(call);
                }
            }
        }
        self.poll_calls();
        self.world.log.clear();
    }

    /// Advances to `at`, polling the calls after each engine deadline.
    pub fn advance_to(&mut self, at: u64) {
        while let Some(due) = self.world.state(|state| state.next_deadline()) {
            if due.0 > at {
                break;
            }
            let ms = due.0.saturating_sub(self.world.now);
            self.world.advance(ms);
            self.poll_calls();
        }
        self.world.advance(at.saturating_sub(self.world.now));
    }

    fn arrive(&mut self, queue: usize) {
        let model = self.queues[queue];
        let next = self.world.now + self.rng.sample_ms(model.arrivals);
        self.schedule(next, Event::Arrival(queue));
        let reply = self.world.invite_at(1, "anonymous", &format!("40{queue}"));
        let Reply::Call { call, .. } = reply else {
            panic!("not admitted: {reply:?}");
        };
        let row = self.world.row(call);
        let simulated = SimulatedCall {
            queue,
            entered: self.world.now,
            position: self.world.state(|state| state.queue_position(&row)).unwrap_or_default(),
            expected_ms: row.queue_entry.and_then(|entry| entry.expected_ms),
            waited_ms: None,
            agent: None,
        };
        self.world.run();
        self.calls.insert(call, simulated);
        self.live.insert(call);
        if let Some(patience) = model.patience {
            let at = self.world.now + self.rng.sample_ms(patience);
            self.schedule(at, Event::End(call));
        }
    }

    fn answer(&mut self, call: CallId, leg: LegId) {
        let live = self.world.is_live(call) && self.world.row(call).leg(leg).is_some_and(|leg| leg.is_live());
        if !live {
            return;
        }
        self.world.answer_leg(call, leg);
        let row = self.world.row(call);
        let now = self.world.now;
        let Some(simulated) = self.calls.get_mut(&call) else {
            return;
        };
        simulated.waited_ms = Some(now - simulated.entered);
        simulated.agent = row.agent.clone();
        let talk_time = self.queues[simulated.queue].talk_time;
        // Replace the pending abandonment with a hangup after the talk time.
        self.due.retain(|Reverse((_, _, event))| *event != Event::End(call));
        let ends_at = now + self.rng.sample_ms(talk_time);
        self.schedule(ends_at, Event::End(call));
    }

    /// Schedules answers for new offers and drops ended calls.
    fn poll_calls(&mut self) {
        let live: Vec<CallId> = self.live.iter().copied().collect();
        for call in live {
            if !self.world.is_live(call) {
                self.live.remove(&call);
                continue;
            }
            let row = self.world.row(call);
            if row.queue_entry.is_none() || row.agent.is_some() {
                continue;
            }
            let ringing: Vec<LegId> = row
                .legs
                .iter()
                .filter(|leg| leg.is_live() && matches!(leg.role, LegRole::Agent(_)))
                .map(|leg| leg.id)
                .collect();
            for leg in ringing {
                if self.scheduled.insert(leg) {
                    let at = self.world.now + self.rng.sample_ms(self.ring);
                    self.schedule(at, Event::Answer(call, leg));
                }
            }
        }
    }
}
