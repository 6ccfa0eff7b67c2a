//! Simulates a predictive dialer campaign in virtual time, with the production pacing algorithm and state machine, and
//! simulated phones.
//!
//! Answered and abandoned calls are counted from the callee's side, independently of the dialer's own counters. The
//! simulation panics if an abandoned call plays no message, or if its number is redialled without an agent.

use std::collections::{BTreeMap, BTreeSet};

use strowger_model::call::reconcile::Audio;
use strowger_model::call::{CallRow, Cause, DesiredLegState, LegRole, LegRow};
use strowger_model::command::{Action, Command, CrmChange, Reply, SiteApply, TaskBatch, TaskChange};
use strowger_model::ids::{AgentId, CallId, CampaignName, LegId, NodeId, TenantKey};
use strowger_model::limits::{DAY_MS, TASKS_PER_COMMAND};
use strowger_model::number::E164;
use strowger_model::outbound::compliance::read_compliance;
use strowger_model::outbound::task::NewTask;
use strowger_model::pbx::business_hours::{HoursSpec, OpenTimes};
use strowger_model::ports::Table;
use strowger_model::site::{CampaignSpec, DiallingMode, ExtensionSpec};
use strowger_model::time::TimeMs;
use strowger_state::{State, Wake};

use crate::world::{START_MS, World, agent_spec, answered, ended, site, tenant};

pub const MINUTE: u64 = 60_000;
/// The interval of the queue actor's pacer.
const TICK_MS: u64 = 500;
const WRAP_MS: u64 = 15_000;
/// The time that a phone takes to auto-answer or to hang up.
const PHONE_MS: u64 = 100;
/// The end of the first compliance period.
const PERIOD_END: u64 = (START_MS / DAY_MS + 30) * DAY_MS;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Event {
    Answer,
    /// Checks for abandonment two seconds after the callee answers.
    CheckAbandoned,
    End(u16),
    /// The far end confirms a CANCEL or BYE.
    Release,
    /// Marks a conversation whose end is scheduled.
    Conversation,
}

pub struct Simulation {
    world: World,
    campaigns: Vec<CampaignName>,
    agents: u32,
    rng_state: u64,
    events: BTreeSet<(u64, CallId, LegId, Event)>,
    handled: BTreeMap<CallId, BTreeSet<(LegId, Event)>>,
    leads: u64,
    abandoned_numbers: BTreeSet<E164>,
    /// Start and end of each conversation with its wrap-up.
    work: Vec<(u64, u64)>,
    answer_rate: f64,
    /// How long agents take to answer, ms.
    pickup_ms: u64,
    /// Replaces the pacer with one that requests far too many calls.
    is_greedy: bool,
    /// Answered and abandoned calls in the two compliance periods, by answer time.
    periods: [(u32, u32); 2],
    peak_percent: f64,
}

impl Simulation {
    pub fn new(agents: u32, limit_percent: u32, seed: u64) -> Self {
        Self::with_second_campaign(agents, limit_percent, seed, None)
    }

    /// `second` is the mode and weight of another campaign on the same agents.
    pub fn with_second_campaign(
        agents: u32,
        limit_percent: u32,
        seed: u64,
        second: Option<(DiallingMode, u32)>,
    ) -> Self {
        let mut site = site();
        site.agents.clear();
        for n in 0..agents {
            let extension = (2_000 + n).to_string();
            let phone = ExtensionSpec {
                contact: Some(format!("sip:{extension}@127.0.0.90")),
                qualify_s: Some(0),
                calls_out: None,
                ..ExtensionSpec::default()
            };
            site.extensions.insert(extension.as_str().into(), phone);
            site.agents.insert(agent(n), agent_spec(Some(&extension), &["support"], true));
        }
        for trunk in site.trunks.values_mut() {
            trunk.channels = 10 * agents;
        }
        let mut spec = CampaignSpec {
            queue: Some("support".into()),
            hours: "always".into(),
            dialling_mode: DiallingMode::Predictive,
            wrap_ms: WRAP_MS,
            pause_ms: 5 * MINUTE,
            calls_per_customer: 3,
            ..CampaignSpec::default()
        };
        spec.dialer.abandon_max_percent = limit_percent;
        if let Some((mode, weight)) = second {
            site.records.campaigns.insert(
                "second".into(),
                CampaignSpec { dialling_mode: mode, weight: Some(weight), position: 1, ..spec.clone() },
            );
        }
        site.records.campaigns.insert(campaign().1, spec);
        let campaigns = site.records.campaigns.keys().cloned().collect();
        site.hours.insert("always".into(), HoursSpec::default());
        let until = TimeMs(START_MS + 60 * DAY_MS);
        let mut world = World::new();
        world.check_every = 0;
        let reply = world.propose(Command::SiteApply(SiteApply {
            site: site.into(),
            text: String::new(),
            base: 1,
            secrets: Vec::new(),
            times: vec![OpenTimes { name: "always".into(), until, open: vec![(TimeMs(START_MS), until)] }],
        }));
        assert_eq!(reply, Reply::Site { version: 2 });
        Self {
            world,
            campaigns,
            agents,
            rng_state: seed,
            events: BTreeSet::new(),
            handled: BTreeMap::new(),
            leads: 0,
            abandoned_numbers: BTreeSet::new(),
            work: Vec::new(),
            answer_rate: 0.3,
            pickup_ms: PHONE_MS,
            is_greedy: false,
            periods: [(0, 0); 2],
            peak_percent: 0.0,
        }
    }

    /// Dials for `minutes`.
    pub fn run(&mut self, minutes: u64) {
        for minute in 1..=minutes {
            for _ in 0..MINUTE / TICK_MS {
                self.run_pacing();
                self.advance(TICK_MS);
            }
            self.world.log.clear();
            if minute.is_multiple_of(60) {
                self.world.replica.rows.truncate(&[Table::Cdr, Table::CdrByCall, Table::Event]);
            }
        }
        assert_eq!(self.world.state(State::check_invariants), Vec::<String>::new());
    }

    /// Dials for `minutes`, injecting a random fault or load change every minute. The first compliance period ends
    /// three quarters of the way through.
    pub fn run_with_faults(&mut self, minutes: u64, is_greedy: bool) {
        self.is_greedy = is_greedy;
        self.run_pacing();
        self.advance(30 * MINUTE);
        self.world.now = PERIOD_END - minutes * MINUTE * 3 / 4;
        self.world.propose(Command::Tick);
        for _ in 0..minutes {
            self.inject_random_fault();
            self.run(1);
            for period in read_compliance(&self.world.replica.rows, &campaign())
                .chunk_by(|compliance, next| compliance.period == next.period)
            {
                let answered: u64 = period.iter().map(|day| day.answered).sum();
                let abandoned: u64 = period.iter().map(|day| day.abandoned).sum();
                self.peak_percent = self.peak_percent.max(100.0 * abandoned as f64 / answered.max(1) as f64);
            }
        }
    }

    /// Talk and wrap-up time as a proportion of the agents' time.
    pub fn occupancy_percent(&self) -> f64 {
        let now = self.world.now;
        let busy: u64 = self.work.iter().map(|(from, to)| now.min(*to) - from).sum();
        100.0 * busy as f64 / ((now - START_MS) * u64::from(self.agents)) as f64
    }

    /// Today's dials of each campaign.
    pub fn dials(&self) -> Vec<u32> {
        self.world.state(|state| state.campaigns.values().map(|row| row.calls).collect())
    }

    /// Answered and abandoned calls, as callees experienced them.
    pub fn calls(&self) -> (u32, u32) {
        let [first, second] = self.periods;
        (first.0 + second.0, first.1 + second.1)
    }

    /// The highest abandon rate that any compliance period reached, as counted either on the callees' side or by the
    /// compliance report.
    pub fn peak_percent(&self) -> f64 {
        self.peak_percent
    }

    fn inject_random_fault(&mut self) {
        (self.answer_rate, self.pickup_ms) = (0.3, PHONE_MS);
        let kind = (self.uniform() * 12.0) as u32;
        for n in 0..self.agents {
            let key = (tenant(), agent(n));
            let is_away =
                self.world.state(|state| !state.agents[&key].signed_in || state.agents[&key].paused.is_some());
            let agent = key.1;
            match kind {
                0 => self.world.act(Action::Pause { agent, reason: String::new() }),
                1 => self.world.act(Action::SignOut { agent }),
                _ if is_away => self.world.sign_in(agent.as_str()),
                2 if n < 5 => self.world.invite_at(1, "+4930123456", "4008"),
                _ => continue,
            };
        }
        match kind {
            3 | 4 => self.answer_rate = 1.0,
            5 => self.answer_rate = 0.05,
            6 => self.pickup_ms = 4_000,
            7 => {
                let node = 1 + (self.uniform() * 3.0) as u64;
                let incarnation = self.world.state(|state| state.nodes[&NodeId(node)].incarnation);
                self.world.node_down(node, incarnation);
                self.world.node_up(node, incarnation + 1);
            }
            _ => {}
        }
    }

    fn run_pacing(&mut self) {
        let keys: Vec<_> = self.campaigns.iter().map(|name| (tenant(), name.clone())).collect();
        for key in &keys {
            if self.world.state(|state| state.campaigns.get(key).is_none_or(|row| row.counts.due < 100)) {
                self.add_leads(&key.1);
            }
        }
        for key in &keys {
            self.pace_campaign(key);
        }
    }

    fn pace_campaign(&mut self, key: &TenantKey<CampaignName>) {
        let now = TimeMs(self.world.now);
        if let Some(mut plan) = self.world.state(|state| state.plan_pacing(key, now)) {
            if self.is_greedy {
                plan.overdial = usize::MAX;
            }
            self.propose(TaskChange::Pacing(plan));
        }
    }

    fn add_leads(&mut self, name: &CampaignName) {
        let lead = |n: u64| NewTask {
            campaign: name.clone(),
            customer: None,
            number: format!("+86138{n:08}").parse().ok(),
            due: None,
            case: None,
            agent: None,
            reason: String::new(),
            data: Default::default(),
        };
        let tasks = (self.leads..).take(TASKS_PER_COMMAND).map(lead).collect();
        self.leads += TASKS_PER_COMMAND as u64;
        self.propose(TaskChange::List(TaskBatch { campaign: name.clone(), tasks, scan: None, skip_reached: false }));
    }

    fn propose(&mut self, change: TaskChange) {
        self.world.propose(Command::Crm { id: String::new(), tenant: tenant(), change: CrmChange::Task(change) });
    }

    fn advance(&mut self, ms: u64) {
        let end = self.world.now + ms;
        loop {
            self.react();
            let tick = self.world.state(State::next_tick).map_or(u64::MAX, |due| due.0);
            let event = self.events.first().map_or(u64::MAX, |event| event.0);
            self.world.now = self.world.now.max(tick.min(event).min(end));
            if tick.min(event) > end {
                return;
            } else if tick < event {
                self.world.propose(Command::Tick);
            } else if let Some((_, call, leg, event)) = self.events.pop_first() {
                self.fire(call, leg, event);
            }
        }
    }

    /// Schedules the phones' reactions to the calls that have changed.
    fn react(&mut self) {
        let shared = self.world.replica.state.clone();
        let state = shared.read();
        for wake in self.world.replica.wakes.take() {
            let Wake::Call(id) = wake else { continue };
            let Some(call) = state.calls.get(&id) else {
                self.handled.remove(&id);
                continue;
            };
            for leg in call.legs.iter().filter(|leg| leg.is_live()) {
                let pending = match leg.desired {
                    DesiredLegState::End(_) => Event::Release,
                    _ if leg.answered_at.is_none() => Event::Answer,
                    _ if call.answered_at.is_some() && State::trunk_of(call, leg).is_some() => Event::Conversation,
                    _ => continue,
                };
                if self.handled.entry(id).or_default().insert((leg.id, pending)) {
                    let (after_ms, event) = self.reaction(call, leg, pending);
                    self.events.insert((self.world.now + after_ms, id, leg.id, event));
                }
            }
        }
    }

    fn reaction(&mut self, call: &CallRow, leg: &LegRow, pending: Event) -> (u64, Event) {
        match (pending, &leg.role) {
            (Event::Answer, LegRole::Trunk(..)) => {
                let task = call.task.as_ref().expect("a campaign call");
                assert!(task.has_agent() || !self.abandoned_numbers.contains(&task.number), "a redial needs an agent");
                if self.uniform() < self.answer_rate {
                    (5_000 + (self.uniform() * 15_000.0) as u64, Event::Answer)
                } else {
                    (25_000, Event::End(480))
                }
            }
            (Event::Answer, _) => (self.pickup_ms, Event::Answer),
            (Event::Conversation, _) => {
                // Lognormal, with mean and standard deviation 120 s.
                let variance = 2f64.ln();
                let normal = (-2.0 * self.uniform().ln()).sqrt() * (std::f64::consts::TAU * self.uniform()).cos();
                let talk_ms = (120_000.0 * (normal * variance.sqrt() - variance / 2.0).exp()) as u64;
                self.work.push((self.world.now, self.world.now + talk_ms + WRAP_MS));
                (talk_ms.max(2_000), Event::End(200))
            }
            _ => (PHONE_MS, Event::Release),
        }
    }

    fn fire(&mut self, id: CallId, leg: LegId, event: Event) {
        let role =
            self.world.state(|state| Some(state.calls.get(&id)?.leg(leg).filter(|leg| leg.is_live())?.role.clone()));
        let observation = match event {
            Event::CheckAbandoned => return self.check_abandoned(id, leg),
            _ if role.is_none() => return,
            Event::Answer => answered(leg),
            Event::End(status) => ended(leg, Cause::from_status(status)),
            Event::Release | Event::Conversation => ended(leg, Cause::NORMAL),
        };
        if event == Event::Answer && matches!(role, Some(LegRole::Trunk(..))) {
            self.events.insert((self.world.now + 2_000, id, leg, Event::CheckAbandoned));
        }
        self.world.observe(id, vec![observation]);
    }

    fn check_abandoned(&mut self, id: CallId, leg: LegId) {
        let call = self.world.row(id);
        let audio = call.steady_audio(call.leg(leg).expect("the callee"));
        let period = &mut self.periods[usize::from(self.world.now - 2_000 >= PERIOD_END)];
        period.0 += 1;
        if !matches!(audio, Audio::Bridge(_)) {
            assert!(matches!(audio, Audio::Say(..)), "{id} plays {audio:?}");
            period.1 += 1;
            self.peak_percent = self.peak_percent.max(100.0 * f64::from(period.1) / f64::from(period.0));
            self.abandoned_numbers.extend(call.task.map(|task| task.number));
            self.events.insert((self.world.now + 8_000, id, leg, Event::End(200)));
        }
    }

    /// SplitMix64, scaled to between 0 and 1.
    fn uniform(&mut self) -> f64 {
        self.rng_state = self.rng_state.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut bits = (self.rng_state ^ (self.rng_state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (((bits ^ (bits >> 31)) >> 12) as f64 + 0.5) / (1u64 << 52) as f64
    }
}

fn campaign() -> TenantKey<CampaignName> {
    (tenant(), "offer".into())
}

fn agent(n: u32) -> AgentId {
    AgentId::from(format!("agent{n}"))
}
