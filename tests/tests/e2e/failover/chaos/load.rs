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

use strowger_tests::apart::site::secret;
use strowger_tests::apart::{Apart, phones_at};
use strowger_tests::dice::Dice;
use strowger_tests::phone::{Call, Phase, Phone, Policy};
use strowger_tests::poll::{eventually, within_time};

use super::PATIENCE;

const CALLER_HZ: u32 = 440;
const TALK_HZ: u32 = 620;
pub const AGENT_HZ: u32 = 700;
/// A leg has audio if it received a packet within this time.
const HEARD: Duration = Duration::from_millis(500);
/// Calls that ended this long ago have been counted and are pruned.
const KEPT: Duration = Duration::from_secs(60);
/// How long a caller waits for an answer before trying another node.
const ANSWER: Duration = Duration::from_secs(3);
/// An agent hangs up after receiving this many RTP packets, or after `SILENCE_TIMEOUT`.
const SERVED_PACKETS: u64 = 75;
const SILENT: Duration = Duration::from_secs(20);

/// The device behind the called extensions.
pub fn talk_device() -> SocketAddr {
    (phones_at(0), 6_060).into()
}

/// The device behind all agents' extensions.
pub fn agents_device() -> SocketAddr {
    (phones_at(1), 6_060).into()
}

/// A call that stays connected until the test hangs up.
pub struct Talk {
    pub number: String,
    pub ends: [Call; 2],
}

/// A queue caller whose call was answered.
#[derive(Clone)]
pub struct Served {
    pub from: String,
    /// The caller received an agent's audio, and the call was not dropped.
    pub well: bool,
    pub what: String,
    /// The start and end of the call.
    pub span: [Instant; 2],
}

/// The totals of a run.
#[derive(Default)]
pub struct Sums {
    pub talked: Vec<String>,
    /// Each call's talk time, as measured by the caller.
    pub lasted: BTreeMap<String, Duration>,
    pub served: Vec<Served>,
    pub refused: usize,
}

impl fmt::Display for Sums {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} calls connected, {} callers were answered by the queue, {} were refused or timed out",
            self.talked.len(),
            self.served.len(),
            self.refused
        )
    }
}

pub struct Load {
    servers: Vec<SocketAddr>,
    wanted: usize,
    dice: Dice,
    /// Used round-robin, since an extension is limited to 100 concurrent calls.
    talkers: [Phone; 3],
    device: Phone,
    /// Locked while its calls are inspected, so that none is pruned meanwhile.
    agents: Arc<Mutex<Phone>>,
    next: usize,
    pub talks: Vec<Talk>,
    /// Calls hung up during this fault, whose other leg must still be disconnected.
    pub leaving: Vec<Talk>,
    pub sums: Sums,
    /// While set, queue callers do not redial.
    resting: Arc<AtomicBool>,
    stop: Arc<AtomicBool>,
    queue: Arc<Mutex<Sums>>,
    callers: Vec<JoinHandle<()>>,
    /// Stops the agent thread.
    done: Arc<AtomicBool>,
    server: JoinHandle<()>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Load {
    /// Starts `calls` connected calls, and `callers` threads that call the queue in a loop, through any of `servers`.
    pub fn start(servers: &[SocketAddr], calls: usize, callers: usize, dice: &mut Dice) -> Self {
        let answer = |after: u64| Policy::Answer { after: Duration::from_millis(after), talk: None };
        let device = Phone::at(talk_device(), "all", "", TALK_HZ);
        device.set_policy(answer(0));
        let agents = Phone::at(agents_device(), "agents", "", AGENT_HZ);
        agents.set_policy(answer(150));
        let agents = Arc::new(Mutex::new(agents));
        let [resting, stop] = [(); 2].map(|()| Arc::new(AtomicBool::new(false)));
        let done = Arc::new(AtomicBool::new(false));
        let (serving, over) = (Arc::clone(&agents), Arc::clone(&done));
        let server = std::thread::spawn(move || serve(&serving, &over));
        let queue = Arc::new(Mutex::new(Sums::default()));
        let callers: Vec<JoinHandle<()>> = (0..callers)
            .map(|lane| {
                let when = [&resting, &stop].map(Arc::clone);
                let (queue, dice) = (Arc::clone(&queue), dice.split());
                let servers = servers.to_vec();
                std::thread::spawn(move || call_the_queue(lane, &servers, dice, &when, &queue))
            })
            .collect();
        let mut load = Self {
            servers: servers.to_vec(),
            wanted: calls,
            dice: dice.split(),
            talkers: ["1001", "1031", "1032"].map(|user| Phone::new(phones_at(2), user, &secret(user), CALLER_HZ)),
            device,
            agents,
            next: 3_001,
            talks: Vec::new(),
            leaving: Vec::new(),
            sums: Sums::default(),
            resting,
            stop,
            queue,
            callers,
            done,
            server,
        };
        load.fill();
        load
    }

    /// Places calls until the target number is connected.
    pub fn fill(&mut self) {
        while self.talks.len() < self.wanted {
            let talk = eventually(PATIENCE, "a new call is answered", || self.call());
            self.sums.talked.push(talk.number.clone());
            self.talks.push(talk);
        }
        for talk in &self.talks {
            let heard = || talk.is_heard().then_some(());
            eventually(PATIENCE, "both legs of a new call receive audio", heard);
        }
        // Do not prune while ending calls are still unchecked.
        if self.leaving.is_empty() {
            let agents = lock(&self.agents);
            for phone in self.talkers.iter().chain([&self.device, &*agents]) {
                phone.forget_ended(KEPT);
            }
        }
    }

    fn call(&mut self) -> Option<Talk> {
        let server = *self.dice.pick(&self.servers);
        self.call_by_way_of(server)
    }

    fn call_by_way_of(&mut self, server: SocketAddr) -> Option<Talk> {
        let number = self.next.to_string();
        self.next += 1;
        let call = self.talkers[self.next % self.talkers.len()].call(server, &number);
        let other = call.answered(ANSWER).then(|| {
            within_time(ANSWER, || {
                let mut ends = self.device.calls().into_iter().rev();
                ends.find(|end| called(end) == number)
            })
        });
        if other.is_none() {
            call.hang_up();
        }
        let ends = [call, other??];
        Some(Talk { number, ends })
    }

    /// Tops up the calls and resets gap measurement for the next fault.
    pub fn begin_fault(&mut self) {
        self.fill();
        self.count_anew();
    }

    /// Restarts gap measurement.
    pub fn count_anew(&self) {
        for talk in &self.talks {
            talk.ends.iter().for_each(|end| end.audio().reset());
        }
    }

    /// Places a call through each address, checks its audio and hangs up. Returns the failures.
    pub fn come_and_go(&mut self) -> Vec<String> {
        let mut wrong = Vec::new();
        let mut came = Vec::new();
        for server in self.servers.clone() {
            match self.call_by_way_of(server) {
                Some(talk) => came.push(talk),
                None => wrong.push(format!("a new call via {server} was not answered")),
            }
        }
        came.iter().for_each(Talk::forget);
        wrong.extend(came.iter().flat_map(Talk::misses));
        for (n, talk) in came.into_iter().enumerate() {
            self.sums.talked.push(talk.number.clone());
            talk.ends[n % 2].hang_up();
            self.leaving.push(talk);
        }
        wrong
    }

    /// A failure message for each connected call without two-way audio.
    pub fn misses(&self) -> Vec<String> {
        self.talks.iter().for_each(Talk::forget);
        self.talks.iter().flat_map(Talk::misses).collect()
    }

    /// Waits for `duration`, hanging up a few calls at random meanwhile.
    pub fn goes_on(&mut self, lasts: Duration) {
        let until = Instant::now() + lasts;
        while Instant::now() < until {
            let pause = Duration::from_millis(self.dice.between(100, 900));
            std::thread::sleep(pause.min(until.saturating_duration_since(Instant::now())));
            if self.leaving.len() < 3 && self.talks.len() > 2 {
                let last = self.talks.len() as u64 - 1;
                let index = usize::try_from(self.dice.between(0, last)).expect("an index");
                let talk = self.talks.swap_remove(index);
                let side = usize::try_from(self.dice.between(0, 1)).expect("0 or 1");
                talk.ends[side].hang_up();
                self.leaving.push(talk);
            }
        }
    }

    /// The longest audio gap on each leg of the connected calls since the fault began, in ms.
    pub fn gaps(&self) -> Vec<f64> {
        let ends = self.talks.iter().flat_map(|talk| &talk.ends);
        ends.map(|end| end.audio().counts().gap_max.as_secs_f64() * 1_000.0).collect()
    }

    /// Reports agents who were connected to two callers at once, among the calls not yet pruned.
    pub fn doubles(&self) -> Vec<String> {
        let mut of_agent: BTreeMap<String, Vec<(Instant, Instant)>> = BTreeMap::new();
        let now = Instant::now();
        for end in lock(&self.agents).calls() {
            let view = end.view();
            // Only calls whose answer was accepted get audio.
            if let Some(answered) = view.answered
                && end.audio().counts().received > 10
            {
                let talks = of_agent.entry(called(&end)).or_default();
                talks.push((answered, view.ended.unwrap_or(now)));
            }
        }
        let mut doubles = Vec::new();
        for (agent, mut talks) in of_agent {
            talks.sort();
            for pair in talks.windows(2) {
                if pair[1].0 < pair[0].1 {
                    doubles.push(format!("agent {agent} had two callers at once"));
                }
            }
        }
        doubles
    }

    /// Hangs up all calls and waits until every leg is disconnected. [`Load::resume`] restarts the load.
    pub fn rest(&mut self, cluster: &Apart) {
        self.resting.store(true, Ordering::Relaxed);
        let talks = std::mem::take(&mut self.talks);
        for (n, talk) in talks.iter().enumerate() {
            talk.ends[n % 2].hang_up();
        }
        for end in talks.iter().flat_map(|talk| &talk.ends) {
            if end.ended(PATIENCE).is_none() {
                println!("  a leg was never disconnected: {:?}", end.view());
            }
        }
        talks.iter().for_each(|talk| self.sums.note(talk));
        // Callers who are already queued are served first, hence the longer timeout.
        eventually(3 * PATIENCE, "no calls remain", || {
            let calls = cluster.any_api().list("/v1/calls")?;
            calls.is_empty().then_some(())
        });
    }

    /// Restarts the load after a pause.
    pub fn go_on(&mut self) {
        self.resting.store(false, Ordering::Relaxed);
        self.fill();
    }

    /// Hangs up all calls and stops the load.
    pub fn finish(mut self, cluster: &Apart) -> Sums {
        self.stop.store(true, Ordering::Relaxed);
        self.rest(cluster);
        for lane in std::mem::take(&mut self.callers) {
            lane.join().expect("caller thread does not panic");
        }
        self.done.store(true, Ordering::Relaxed);
        self.server.join().expect("agent thread does not panic");
        let mut sums = std::mem::take(&mut self.sums);
        let queue = lock(&self.queue);
        sums.served.clone_from(&queue.served);
        sums.refused = queue.refused;
        sums
    }

    /// The queue callers answered so far.
    pub fn served(&self) -> Vec<Served> {
        let queue = lock(&self.queue);
        queue.served.clone()
    }
}

impl Sums {
    /// Records the talk time of an ended call.
    pub fn note(&mut self, talk: &Talk) {
        let view = talk.ends[0].view();
        if let (Some(answered), Some(ended)) = (view.answered, view.ended) {
            self.lasted.insert(talk.number.clone(), ended - answered);
        }
    }
}

impl Talk {
    /// Discards the audio received so far on both legs.
    fn forget(&self) {
        self.ends.iter().for_each(|end| end.audio().forget());
    }

    /// A failure message if either leg does not receive the other's tone.
    fn misses(&self) -> Option<String> {
        let hears = |(end, hz): (&Call, u32)| {
            let heard = || end.audio().hears(hz).then_some(());
            within_time(PATIENCE, heard).is_some()
        };
        let all = self.ends.iter().zip([TALK_HZ, CALLER_HZ]).all(hears);
        (!all).then(|| {
            let views = self.ends.each_ref().map(Call::view);
            format!("the call to {} has no two-way audio: {views:?}", self.number)
        })
    }

    pub fn is_heard(&self) -> bool {
        self.ends.iter().all(|end| {
            let last = end.audio().counts().last;
            end.view().ended.is_none() && last.is_some_and(|last| last.elapsed() < HEARD)
        })
    }
}

/// The Request-URI user part of an incoming call.
fn called(end: &Call) -> String {
    let start = end.peer_message().start;
    let user = start.split("sip:").nth(1);
    let user = user.and_then(|rest| rest.split('@').next());
    user.unwrap_or_default().to_owned()
}

/// Hangs up each agent call once its caller has been served.
fn serve(agents: &Mutex<Phone>, done: &AtomicBool) {
    while !done.load(Ordering::Relaxed) {
        std::thread::sleep(Duration::from_millis(50));
        let agents = lock(agents);
        let calls = agents.calls().into_iter().map(|end| (end.view(), end));
        for (view, end) in calls.filter(|(view, _)| view.phase == Phase::Up) {
            let silent = view.answered.is_some_and(|at| at.elapsed() > SILENT);
            if silent || end.audio().counts().received >= SERVED_PACKETS {
                end.hang_up();
            }
        }
    }
}

/// Calls the queue in a loop, each time from a different number.
fn call_the_queue(
    lane: usize,
    servers: &[SocketAddr],
    mut dice: Dice,
    [resting, stop]: &[Arc<AtomicBool>; 2],
    sums: &Mutex<Sums>,
) {
    let at = phones_at(3 + u8::try_from(lane).expect("fits in u8"));
    for n in 0.. {
        while resting.load(Ordering::Relaxed) && !stop.load(Ordering::Relaxed) {
            std::thread::sleep(Duration::from_millis(50));
        }
        if stop.load(Ordering::Relaxed) {
            return;
        }
        let from = format!("55{lane:02}{n:05}");
        let phone = Phone::new(at, &from, "", 440);
        let call = phone.call(*dice.pick(servers), "5008");
        if !call.answered(ANSWER) {
            call.hang_up();
            call.ended(ANSWER);
            let mut sums = lock(sums);
            sums.refused += 1;
            drop(sums);
            std::thread::sleep(Duration::from_millis(dice.between(100, 500)));
            continue;
        }
        call.audio().watch_for(AGENT_HZ);
        let ended = call.ended(2 * PATIENCE);
        let heard = call.audio().watched_at().is_some();
        let well = heard && ended.as_ref().is_some_and(|view| view.phase == Phase::Ended);
        let what = match &ended {
            None => "was neither served nor disconnected".to_owned(),
            Some(_) if !heard => format!("never reached an agent: {:?}", call.view()),
            Some(_) => String::new(),
        };
        call.hang_up();
        let span = [call.view().began, Instant::now()];
        let mut sums = lock(sums);
        sums.served.push(Served { from, well, what, span });
        drop(sums);
        std::thread::sleep(Duration::from_millis(dice.between(100, 800)));
    }
}
