//! The load during faults: connected calls, queued callers and the agents who answer them.
//!
//! Loss is measured at the phones: a call is lost if a leg is disconnected although neither party hung up, or if a leg
//! stops receiving audio.

use std::collections::BTreeMap;
use std::fmt;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use strowger_tests::netns_cluster::site::secret;
use strowger_tests::netns_cluster::{NetnsCluster, nth_phone_ip};
use strowger_tests::phone::{Call, Phase, Phone, Policy};
use strowger_tests::poll::{eventually, poll_until};
use strowger_tests::rng::SeededRng;

use super::TIMEOUT;

const CALLER_HZ: u32 = 440;
const CALLEE_HZ: u32 = 620;
pub const AGENT_HZ: u32 = 700;
/// A leg has audio if it received a packet within this time.
const AUDIO_WINDOW: Duration = Duration::from_millis(500);
/// Calls that ended this long ago have been counted and are pruned.
const RETENTION: Duration = Duration::from_secs(60);
/// How long a caller waits for an answer before trying another node.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);
/// An agent hangs up after receiving this many RTP packets, or after `SILENCE_TIMEOUT`.
const SERVED_PACKETS: u64 = 75;
const SILENCE_TIMEOUT: Duration = Duration::from_secs(20);

/// The device behind the called extensions.
pub fn callee_device() -> SocketAddr {
    (nth_phone_ip(0), 6_060).into()
}

/// The device behind all agents' extensions.
pub fn agents_device() -> SocketAddr {
    (nth_phone_ip(1), 6_060).into()
}

/// A call that stays connected until the test hangs up.
pub struct ConnectedCall {
    pub number: String,
    pub legs: [Call; 2],
}

/// A queue caller whose call was answered.
#[derive(Clone)]
pub struct QueueCaller {
    pub from: String,
    /// The caller received an agent's audio, and the call was not dropped.
    pub succeeded: bool,
    pub failure: String,
    /// The start and end of the call.
    pub span: [Instant; 2],
}

/// The totals of a run.
#[derive(Default)]
pub struct Totals {
    pub connected: Vec<String>,
    /// Each call's talk time, as measured by the caller.
    pub talk_times: BTreeMap<String, Duration>,
    pub served: Vec<QueueCaller>,
    pub refused: usize,
}

impl fmt::Display for Totals {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} calls connected, {} callers were answered by the queue, {} were refused or timed out",
            self.connected.len(),
            self.served.len(),
            self.refused
        )
    }
}

pub struct Load {
    servers: Vec<SocketAddr>,
    target_calls: usize,
    rng: SeededRng,
    /// Used round-robin, since an extension is limited to 100 concurrent calls.
    caller_phones: [Phone; 3],
    device: Phone,
    /// Locked while its calls are inspected, so that none is pruned meanwhile.
    agents: Arc<Mutex<Phone>>,
    next_number: usize,
    pub calls: Vec<ConnectedCall>,
    /// Calls hung up during this fault, whose other leg must still be disconnected.
    pub ending: Vec<ConnectedCall>,
    pub totals: Totals,
    /// While set, queue callers do not redial.
    paused: Arc<AtomicBool>,
    stop: Arc<AtomicBool>,
    queue_totals: Arc<Mutex<Totals>>,
    callers: Vec<JoinHandle<()>>,
    /// Stops the agent thread.
    done: Arc<AtomicBool>,
    agent_thread: JoinHandle<()>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Load {
    /// Starts `calls` connected calls, and `callers` threads that call the queue in a loop, through any of `servers`.
    pub fn start(servers: &[SocketAddr], calls: usize, callers: usize, rng: &mut SeededRng) -> Self {
        let answer = |after: u64| Policy::Answer { after: Duration::from_millis(after), talk_time: None };
        let device = Phone::at(callee_device(), "all", "", CALLEE_HZ);
        device.set_policy(answer(0));
        let agents = Phone::at(agents_device(), "agents", "", AGENT_HZ);
        agents.set_policy(answer(150));
        let agents = Arc::new(Mutex::new(agents));
        let [paused, stop] = [(); 2].map(|()| Arc::new(AtomicBool::new(false)));
        let done = Arc::new(AtomicBool::new(false));
        let (thread_agents, thread_done) = (Arc::clone(&agents), Arc::clone(&done));
        let agent_thread = std::thread::spawn(move || run_agents(&thread_agents, &thread_done));
        let queue_totals = Arc::new(Mutex::new(Totals::default()));
        let callers: Vec<JoinHandle<()>> = (0..callers)
            .map(|caller_index| {
                let flags = [&paused, &stop].map(Arc::clone);
                let (queue, rng) = (Arc::clone(&queue_totals), rng.split());
                let servers = servers.to_vec();
                std::thread::spawn(move || run_queue_caller(caller_index, &servers, rng, &flags, &queue))
            })
            .collect();
        let mut load = Self {
            servers: servers.to_vec(),
            target_calls: calls,
            rng: rng.split(),
            caller_phones: ["1001", "1031", "1032"]
                .map(|user| Phone::new(nth_phone_ip(2), user, &secret(user), CALLER_HZ)),
            device,
            agents,
            next_number: 3_001,
            calls: Vec::new(),
            ending: Vec::new(),
            totals: Totals::default(),
            paused,
            stop,
            queue_totals,
            callers,
            done,
            agent_thread,
        };
        load.top_up_calls();
        load
    }

    /// Places calls until the target number is connected.
    pub fn top_up_calls(&mut self) {
        while self.calls.len() < self.target_calls {
            let call = eventually(TIMEOUT, "a new call is answered", || self.place_call());
            self.totals.connected.push(call.number.clone());
            self.calls.push(call);
        }
        for call in &self.calls {
            let has_audio = || call.has_audio().then_some(());
            eventually(TIMEOUT, "both legs of a new call receive audio", has_audio);
        }
        // Do not prune ended calls while calls in `ending` still have to be checked.
        if self.ending.is_empty() {
            let agents = lock(&self.agents);
            for phone in self.caller_phones.iter().chain([&self.device, &*agents]) {
                phone.prune_ended(RETENTION);
            }
        }
    }

    fn place_call(&mut self) -> Option<ConnectedCall> {
        let server = *self.rng.pick(&self.servers);
        self.place_call_via(server)
    }

    fn place_call_via(&mut self, server: SocketAddr) -> Option<ConnectedCall> {
        let number = self.next_number.to_string();
        self.next_number += 1;
        let call = self.caller_phones[self.next_number % self.caller_phones.len()].call(server, &number);
        let callee_leg = call.answered(ANSWER_TIMEOUT).then(|| {
            poll_until(ANSWER_TIMEOUT, || {
                let mut legs = self.device.calls().into_iter().rev();
                legs.find(|leg| called_number(leg) == number)
            })
        });
        if callee_leg.is_none() {
            call.hang_up();
        }
        let legs = [call, callee_leg??];
        Some(ConnectedCall { number, legs })
    }

    /// Tops up the calls and resets gap measurement for the next fault.
    pub fn begin_fault(&mut self) {
        self.top_up_calls();
        self.reset_gaps();
    }

    /// Restarts gap measurement.
    pub fn reset_gaps(&self) {
        for call in &self.calls {
            call.legs.iter().for_each(|leg| leg.audio().reset());
        }
    }

    /// Places a call through each address, checks its audio and hangs up. Returns the failures.
    pub fn probe_new_calls(&mut self) -> Vec<String> {
        let mut failures = Vec::new();
        let mut connected = Vec::new();
        for server in self.servers.clone() {
            match self.place_call_via(server) {
                Some(call) => connected.push(call),
                None => failures.push(format!("a new call via {server} was not answered")),
            }
        }
        connected.iter().for_each(ConnectedCall::clear_samples);
        failures.extend(connected.iter().flat_map(ConnectedCall::audio_failure));
        for (n, call) in connected.into_iter().enumerate() {
            self.totals.connected.push(call.number.clone());
            call.legs[n % 2].hang_up();
            self.ending.push(call);
        }
        failures
    }

    /// A failure message for each connected call without two-way audio.
    pub fn audio_failures(&self) -> Vec<String> {
        self.calls.iter().for_each(ConnectedCall::clear_samples);
        self.calls.iter().flat_map(ConnectedCall::audio_failure).collect()
    }

    /// Waits for `duration`, hanging up a few calls at random meanwhile.
    pub fn run_for(&mut self, duration: Duration) {
        let until = Instant::now() + duration;
        while Instant::now() < until {
            let pause = Duration::from_millis(self.rng.between(100, 900));
            std::thread::sleep(pause.min(until.saturating_duration_since(Instant::now())));
            if self.ending.len() < 3 && self.calls.len() > 2 {
                let last = self.calls.len() as u64 - 1;
                let index = usize::try_from(self.rng.between(0, last)).expect("an index");
                let call = self.calls.swap_remove(index);
                let side = usize::try_from(self.rng.between(0, 1)).expect("0 or 1");
                call.legs[side].hang_up();
                self.ending.push(call);
            }
        }
    }

    /// The longest audio gap on each leg of the connected calls since the fault began, in ms.
    pub fn gaps(&self) -> Vec<f64> {
        let legs = self.calls.iter().flat_map(|call| &call.legs);
        legs.map(|leg| leg.audio().counts().gap_max.as_secs_f64() * 1_000.0).collect()
    }

    /// Reports agents who were connected to two callers at once, among the calls not yet pruned.
    pub fn double_bookings(&self) -> Vec<String> {
        let mut spans_by_agent: BTreeMap<String, Vec<(Instant, Instant)>> = BTreeMap::new();
        let now = Instant::now();
        for leg in lock(&self.agents).calls() {
            let view = leg.view();
            // Count only legs that received audio, which shows that the PBX accepted their answer.
            if let Some(answered) = view.answered
                && leg.audio().counts().received > 10
            {
                let spans = spans_by_agent.entry(called_number(&leg)).or_default();
                spans.push((answered, view.ended.unwrap_or(now)));
            }
        }
        let mut failures = Vec::new();
        for (agent, mut spans) in spans_by_agent {
            spans.sort();
            for pair in spans.windows(2) {
                if pair[1].0 < pair[0].1 {
                    failures.push(format!("agent {agent} had two callers at once"));
                }
            }
        }
        failures
    }

    /// Hangs up all calls and waits until every leg is disconnected. [`Load::resume`] restarts the load.
    pub fn pause(&mut self, cluster: &NetnsCluster) {
        self.paused.store(true, Ordering::Relaxed);
        let calls = std::mem::take(&mut self.calls);
        for (n, call) in calls.iter().enumerate() {
            call.legs[n % 2].hang_up();
        }
        for leg in calls.iter().flat_map(|call| &call.legs) {
            if leg.ended(TIMEOUT).is_none() {
                println!("  a leg was never disconnected: {:?}", leg.view());
            }
        }
        calls.iter().for_each(|call| self.totals.record_talk_time(call));
        // Callers who are already queued are served first, hence the longer timeout.
        eventually(3 * TIMEOUT, "no calls remain", || {
            let calls = cluster.any_api().list("/v1/calls")?;
            calls.is_empty().then_some(())
        });
    }

    /// Restarts the load after a pause.
    pub fn resume(&mut self) {
        self.paused.store(false, Ordering::Relaxed);
        self.top_up_calls();
    }

    /// Hangs up all calls and stops the load.
    pub fn finish(mut self, cluster: &NetnsCluster) -> Totals {
        self.stop.store(true, Ordering::Relaxed);
        self.pause(cluster);
        for thread in std::mem::take(&mut self.callers) {
            thread.join().expect("caller thread does not panic");
        }
        self.done.store(true, Ordering::Relaxed);
        self.agent_thread.join().expect("agent thread does not panic");
        let mut totals = std::mem::take(&mut self.totals);
        let queue = lock(&self.queue_totals);
        totals.served.clone_from(&queue.served);
        totals.refused = queue.refused;
        totals
    }

    /// The queue callers answered so far.
    pub fn served(&self) -> Vec<QueueCaller> {
        let queue = lock(&self.queue_totals);
        queue.served.clone()
    }
}

impl Totals {
    /// Records the talk time of an ended call.
    pub fn record_talk_time(&mut self, call: &ConnectedCall) {
        let view = call.legs[0].view();
        if let (Some(answered), Some(ended)) = (view.answered, view.ended) {
            self.talk_times.insert(call.number.clone(), ended - answered);
        }
    }
}

impl ConnectedCall {
    /// Discards the audio received so far on both legs.
    fn clear_samples(&self) {
        self.legs.iter().for_each(|leg| leg.audio().clear_samples());
    }

    /// A failure message if either leg does not receive the other's tone.
    fn audio_failure(&self) -> Option<String> {
        let receives_tone = |(leg, hz): (&Call, u32)| {
            let detected = || leg.audio().detects_tone(hz).then_some(());
            poll_until(TIMEOUT, detected).is_some()
        };
        let is_two_way = self.legs.iter().zip([CALLEE_HZ, CALLER_HZ]).all(receives_tone);
        (!is_two_way).then(|| {
            let views = self.legs.each_ref().map(Call::view);
            format!("the call to {} has no two-way audio: {views:?}", self.number)
        })
    }

    pub fn has_audio(&self) -> bool {
        self.legs.iter().all(|leg| {
            let last = leg.audio().counts().last;
            leg.view().ended.is_none() && last.is_some_and(|last| last.elapsed() < AUDIO_WINDOW)
        })
    }
}

/// The Request-URI user part of an incoming call.
fn called_number(leg: &Call) -> String {
    let start = leg.peer_message().start_line;
    let user = start.split("sip:").nth(1);
    let user = user.and_then(|rest| rest.split('@').next());
    user.unwrap_or_default().to_owned()
}

/// Hangs up each agent call once its caller has been served.
fn run_agents(agents: &Mutex<Phone>, done: &AtomicBool) {
    while !done.load(Ordering::Relaxed) {
        std::thread::sleep(Duration::from_millis(50));
        let agents = lock(agents);
        let calls = agents.calls().into_iter().map(|leg| (leg.view(), leg));
        for (view, leg) in calls.filter(|(view, _)| view.phase == Phase::Up) {
            let timed_out = view.answered.is_some_and(|at| at.elapsed() > SILENCE_TIMEOUT);
            if timed_out || leg.audio().counts().received >= SERVED_PACKETS {
                leg.hang_up();
            }
        }
    }
}

/// Calls the queue in a loop, each time from a different number.
fn run_queue_caller(
    caller_index: usize,
    servers: &[SocketAddr],
    mut rng: SeededRng,
    [paused, stop]: &[Arc<AtomicBool>; 2],
    totals: &Mutex<Totals>,
) {
    let ip = nth_phone_ip(3 + u8::try_from(caller_index).expect("fits in u8"));
    for n in 0.. {
        while paused.load(Ordering::Relaxed) && !stop.load(Ordering::Relaxed) {
            std::thread::sleep(Duration::from_millis(50));
        }
        if stop.load(Ordering::Relaxed) {
            return;
        }
        let from = format!("55{caller_index:02}{n:05}");
        let phone = Phone::new(ip, &from, "", 440);
        let call = phone.call(*rng.pick(servers), "5008");
        if !call.answered(ANSWER_TIMEOUT) {
            call.hang_up();
            call.ended(ANSWER_TIMEOUT);
            let mut totals = lock(totals);
            totals.refused += 1;
            drop(totals);
            std::thread::sleep(Duration::from_millis(rng.between(100, 500)));
            continue;
        }
        call.audio().watch_for(AGENT_HZ);
        let ended = call.ended(2 * TIMEOUT);
        let reached_agent = call.audio().watched_at().is_some();
        let succeeded = reached_agent && ended.as_ref().is_some_and(|view| view.phase == Phase::Ended);
        let failure = match &ended {
            None => "was neither served nor disconnected".to_owned(),
            Some(_) if !reached_agent => format!("never reached an agent: {:?}", call.view()),
            Some(_) => String::new(),
        };
        call.hang_up();
        let span = [call.view().started, Instant::now()];
        let mut totals = lock(totals);
        totals.served.push(QueueCaller { from, succeeded, failure, span });
        drop(totals);
        std::thread::sleep(Duration::from_millis(rng.between(100, 800)));
    }
}
