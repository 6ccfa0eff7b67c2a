//! Supervisor consoles on a large site under load: their cost to the nodes, and key-to-redraw latency.

use std::fmt::Write as _;
use std::net::SocketAddr;
use std::process::Command;
use std::thread::sleep;
use std::time::{Duration, Instant};

use strowger_tests::bench::{EFFECT_ROUNDS, effect, median, numeric_setting, percentile, scale_factor};
use strowger_tests::cluster::Cluster;
use strowger_tests::poll::eventually;
use strowger_tests::sipp::{Running, Sipp};
use strowger_tests::terminal::Terminal;

use crate::CALL_RATE;

pub const AGENTS_PER_QUEUE: u32 = 10;
const TALK_TIME: Duration = Duration::from_secs(10);
const TIMEOUT: Duration = Duration::from_secs(60);

/// A key, and the text that appears on screen when it is pressed.
type Step = (&'static str, &'static str);

const OVERVIEW: Step = ("1", "worst first");
const QUEUES: Step = ("2", "AHT");
const AGENTS: Step = ("3", "TEAM");
const CALLS: Step = ("4", "POS");
const VIEWS: [Step; 10] = [OVERVIEW, OVERVIEW, OVERVIEW, OVERVIEW, QUEUES, AGENTS, AGENTS, AGENTS, CALLS, CALLS];
const KEYS: [Step; 6] = [AGENTS, ("G", "zz-last"), ("g", "a001x01"), QUEUES, CALLS, OVERVIEW];

/// Runs the benchmark and appends its table. `SCALE` shrinks the site, the call rate and the duration.
pub fn measure(text: &mut String) {
    let scaled = |full: u32| (f64::from(full) * scale_factor()).ceil() as u32;
    let (queues, rate, rounds) = (scaled(30) * 10, scaled(CALL_RATE), numeric_setting("ROUNDS", EFFECT_ROUNDS));
    let window = Duration::from_secs(scaled(30).max(5).into());
    let cluster = Cluster::start_with("large.toml", |dir| {
        std::fs::write(dir.join("large.toml"), site(queues)).expect("a temporary directory");
    });
    let groups = [0, queues / 10].map(|queues_each| supervisors(&cluster, queues_each));
    let (_agents, callers) = start_calls(&cluster, queues, rate);
    let mut min_rate = f64::from(rate);
    let mut cpu_per_call = || {
        let (ms, achieved) = measure_window(&cluster, &callers, rate, window);
        min_rate = min_rate.min(achieved);
        ms
    };
    let keys = key_latencies(&groups[0][0], scaled(1_200));
    set_session_niceness(-10);
    let mut before = cpu_per_call();
    let mut windows: [(Vec<f64>, Vec<f64>); 2] = Default::default();
    for _ in 0..rounds {
        for (group, (with, without)) in groups.iter().zip(&mut windows) {
            let consoles: Vec<Terminal> = group.iter().zip(VIEWS).map(|(command, view)| open(command, view)).collect();
            with.push(cpu_per_call());
            for console in consoles {
                assert!(console.wait(TIMEOUT, |text| !text.contains("STALE")).is_some(), "{}", console.text());
            }
            let after = cpu_per_call();
            without.push(f64::midpoint(before, after));
            before = after;
        }
    }
    set_session_niceness(0);
    let failed = callers.counts().failed;
    let _ = writeln!(
        text,
        "## Supervisor consoles\n\n{} agents, each in two of {queues} queues, answer {rate} calls/s of {} s without RTP. Ten \
         consoles at 160×45 start on one node: four show the overview, three agents, two calls and one queues. Each CPU figure \
         is the median of {rounds} windows of {} s, compared with the windows without consoles before and after. The \
         slowest window completed {min_rate:.0} calls/s, and {failed} calls failed. If the consoles saturate the machine, \
         they poll less often and the leader batches more, so the ratio understates their cost and can fall below 1.\n\n\
         | Consoles | Node CPU per call without them, ms | With them | Ratio |\n|---|---|---|---|",
        queues * AGENTS_PER_QUEUE,
        TALK_TIME.as_secs(),
        window.as_secs(),
    );
    for (name, (with, without)) in ["unscoped", "each scoped to a tenth of the queues"].iter().zip(&windows) {
        let _ = writeln!(text, "| {name} | {:.2} | {:.2} | {} |", median(without), median(with), effect(with, without));
    }
    let _ = writeln!(
        text,
        "\nKey-to-redraw latency on one console's pseudo-terminal, over {} keys that switch views or jump through all \
         agents, in ms: p50 {:.1}, p99 {:.1}.\n",
        keys.len(),
        percentile(&keys, 50),
        percentile(&keys, 99)
    );
}

pub fn site(queues: u32) -> String {
    let (common, _) = include_str!("../../sites/queue_figures.toml").split_once("[[number]]").expect("a number");
    let mut site = format!("{common}[[agent]]\nid = 'zz-last'\nextension = '1001'\nqueues = ['q001']\n");
    for n in 1..=queues {
        let next = n % queues + 1;
        let _ = write!(
            site,
            "[[queue]]\nname = 'q{n:03}'\nwrap_s = 2\nmissed_max = 0\n\
             [[number]]\nnumber = '4{n:03}'\ntarget = 'queue:q{n:03}'\npublic = true\n\
             [[agent]]\nrange = 'a{n:03}x01-a{n:03}x{AGENTS_PER_QUEUE}'\ncontact = 'sip:{{id}}@127.0.0.60:6060'\n\
             queues = ['q{n:03}', 'q{next:03}']\nteam = 't{n}'\nsigned_in = true\nqualify_s = 0\n"
        );
    }
    site + "[[trunk]]\nname = 'town'\ndestinations = ['sip:127.0.0.61:6061']\nsources = ['127.0.0.61/32']\n\
            auth = 'ip'\nchannels = 2000\nqualify_s = 0\n"
}

/// Console commands for ten supervisors, each scoped to `queues_each` queues, or unscoped if that is 0.
fn supervisors(cluster: &Cluster, queues_each: u32) -> Vec<Command> {
    let supervisor = |index: u32| {
        let queues: Vec<String> =
            (1..=queues_each).map(|n| format!("--queue=q{:03}", index * queues_each + n)).collect();
        let mut options = vec!["--role=supervisor"];
        options.extend(queues.iter().map(String::as_str));
        let mut command = cluster.client_as(&format!("s{queues_each}-{index}"), &options);
        command.args(["console", "--language", "en"]);
        command
    };
    (0..10).map(supervisor).collect()
}

/// Starts the agents' phones and the callers, and waits for steady state. They run until dropped.
fn start_calls(cluster: &Cluster, queues: u32, rate: u32) -> (Running, Running) {
    const RUN_S: u32 = 3_600;
    let address = |text: &str| -> SocketAddr { text.parse().expect("an address") };
    let start = |sipp: Sipp| {
        sipp.calls(rate * RUN_S, rate).max_concurrent(2_000).timeout(Duration::from_secs(RUN_S.into())).start()
    };
    let agents = start(Sipp::new("answer", address("127.0.0.60:6060")).pause(TALK_TIME));
    let rows = (0..queues * 100).map(|n| format!("c{n:05};4{:03}", n % queues + 1));
    let callers =
        start(Sipp::new("call_numbers", address("127.0.0.61:6061")).to(cluster.service(0), "unused").rows(rows));
    eventually(TIMEOUT, "calls complete", || (callers.counts().successful >= u64::from(5 * rate)).then_some(()));
    (agents, callers)
}

/// Sets the scheduling priority of this session, which includes the nodes. With autogroup scheduling, each console's
/// terminal session would otherwise get as much CPU as the whole cluster.
fn set_session_niceness(nice: i8) {
    if let Err(error) = std::fs::write("/proc/self/autogroup", nice.to_string()) {
        eprintln!("cannot prioritise the nodes over the consoles: {error}");
    }
}

/// Returns the nodes' CPU time per call in ms, and the achieved call rate. SIPp updates its counts only once a second,
/// so the offered number of calls is used unless those counts show an overload.
fn measure_window(cluster: &Cluster, callers: &Running, rate: u32, window: Duration) -> (f64, f64) {
    let (calls, cpu_ms, started) = (callers.counts().successful, cluster.cpu_ms(), Instant::now());
    sleep(window);
    let (used_ms, offered) = (cluster.cpu_ms() - cpu_ms, started.elapsed().as_secs_f64() * f64::from(rate));
    let completed = (callers.counts().successful - calls) as f64;
    let is_overloaded = completed < offered - f64::from(3 * rate);
    let handled = if is_overloaded { completed } else { offered };
    (used_ms / handled, f64::from(rate) * handled / offered)
}

fn open(command: &Command, (key, text): Step) -> Terminal {
    let mut console = Terminal::start(command, 45, 160);
    for (key, text) in [("", OVERVIEW.1), (key, text)] {
        console.send(key);
        assert!(console.wait(TIMEOUT, |screen| screen.contains(text)).is_some(), "no {text}:\n{}", console.text());
    }
    console
}

/// Measures key-to-redraw latencies in ms. The first pass through `KEYS` loads the lists, so it is not counted.
fn key_latencies(command: &Command, count: u32) -> Vec<f64> {
    let mut console = open(command, OVERVIEW);
    let mut latencies = Vec::new();
    for (key, text) in KEYS.into_iter().cycle().take(KEYS.len() + count as usize) {
        // Chosen not to align with the console's timers.
        sleep(Duration::from_millis(73));
        assert!(console.wait(TIMEOUT, |screen| !screen.contains(text)).is_some(), "{text} precedes its key");
        let pressed = Instant::now();
        console.send(key);
        while !console.text().contains(text) {
            assert!(pressed.elapsed() < TIMEOUT, "no {text}:\n{}", console.text());
            sleep(Duration::from_millis(1));
        }
        latencies.push(pressed.elapsed().as_secs_f64() * 1_000.0);
    }
    latencies.split_off(KEYS.len())
}
