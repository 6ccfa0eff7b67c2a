//! Long runs at full scale. Each run has ten phases, and prints the nodes' resource usage and the response times after
//! each.
//!
//! A run fails if anything is lost or leaked. It does not check latencies, which depend on the machine that the phones
//! share with the nodes. All sizes can be set in the environment.

mod resource_usage;
mod sipp_pool;

use std::net::{Ipv4Addr, SocketAddr};
use std::ops::Range;
use std::path::Path;
use std::time::{Duration, Instant};

use strowger_tests::agent_calls::quantile;
use strowger_tests::call_load::{CallLoad, Pair};
use strowger_tests::cluster::Cluster;
use strowger_tests::phone::Login;
use strowger_tests::sipp::{Sipp, authentication};

use self::resource_usage::Nodes;
use self::sipp_pool::SippPool;

const PHASES: u32 = 10;
/// The static device that answers new calls and all agents' calls.
const DEVICE: &str = "127.0.0.60:5160";
/// Extensions per CSV file of the site.
const FILE_ROWS: u32 = 10_000;
/// The maximum RTP packet loss.
const LOST_PER_MILLE: u64 = 1;
/// The fraction of their time that agents spend on calls.
const OCCUPANCY: f64 = 0.9;
/// The maximum number of queued callers. If the machine cannot sustain the call rate, further calls are delayed.
const WAITING_MAX: u32 = 150;
/// Calls per second before and after the compressed day. In an eight-hour shift, 500 agents get three or four per
/// second.
const BASELINE_RATE: u32 = 15;
/// The time for a burst's SIP transactions to expire: 64 · T1.
const TRANSACTION_TIMEOUT: Duration = Duration::from_secs(32);
/// The test stops SIPp itself, so SIPp's call and time limits are set too high to be reached.
const UNLIMITED_CALLS: u32 = 1_000_000_000;
const WEEK: Duration = Duration::from_secs(7 * 86_400);

#[test]
#[ignore = "make test-long PART=size; MINUTES, TALKS and RATE set the size"]
fn sustains_thousand_calls_and_fifty_cps() {
    let (calls, rate) = (env_or("TALKS", 1_000_u32), env_or("RATE", 50_u32));
    let duration = Duration::from_secs_f64(env_or("MINUTES", 30.0_f64) * 60.0);
    println!("{calls} calls stay connected for {duration:?}, plus {rate} new calls per second");
    let device = format!("[[extension]]\nrange = \"3001-3100\"\ncontact = \"sip:{{id}}@{DEVICE}\"\n");
    let cluster = start(2 * calls + 300, &device);
    let servers = servers(&cluster);
    let mut nodes = Nodes::new(&cluster);
    let pair =
        |n: u32| Pair { server: servers[n as usize % servers.len()], caller: login(n), callee: login(calls + n) };
    let active_calls = CallLoad::establish(&(0..calls).map(pair).collect::<Vec<_>>());
    let _device = answering_sipp("answer_until_bye").start();
    let mut callers = SippPool::start("calls", &servers, rate, |node, rate| {
        let first = 2 * calls + 100 * node;
        let rows = (0..100).map(|n| format!("{};{}", row(first + n), 3_001 + n));
        sipp("call_auth", 5_170 + node, servers[node as usize], "0")
            .rows(rows)
            .key("talk_ms", "500")
            .calls((f64::from(rate) * duration.as_secs_f64()) as u32, rate)
    });
    let (mut packets, mut lost, mut failures) = (0, 0, Vec::new());
    nodes.begin();
    let started = Instant::now();
    for phase in 1..=PHASES {
        std::thread::sleep((duration * phase / PHASES).saturating_sub(started.elapsed()));
        let stats = active_calls.take_stats();
        let gap_quantile = |q| quantile(&stats.gaps_ms, q);
        nodes.report(phase);
        callers.report();
        println!(
            "  RTP: {} legs with audio, {} packets, {} lost; longest gap per leg p50 {:.0}, p99 {:.0}, max {:.0} ms; the phones lagged by up to {} ms",
            stats.gaps_ms.len(),
            stats.packets,
            stats.lost,
            gap_quantile(0.5),
            gap_quantile(0.99),
            gap_quantile(1.0),
            stats.lag.as_millis()
        );
        if stats.gaps_ms.len() != 2 * calls as usize {
            failures.push(format!("phase {phase}: some legs received no audio"));
        }
        (packets, lost) = (packets + stats.packets, lost + stats.lost);
    }
    println!("{lost} packets lost, {packets} received");
    if lost * 1_000 > packets * LOST_PER_MILLE {
        failures.push(format!("{lost} packets were lost"));
    }
    let placed = callers.finish(&mut failures);
    let ended = active_calls.ended();
    assert_eq!(ended, 0, "legs of connected calls were dropped; {failures:#?}");
    active_calls.hang_up_all();
    nodes.finish(placed + u64::from(calls), &mut failures);
    assert!(failures.is_empty(), "{failures:#?}");
}

/// A typical day, compressed in time: each of 500 agents answers 200 queue calls back to back. Talk time is shortened
/// by the same factor as the call rate is raised. Phones re-register at their normal interval.
///
/// Latencies during such a burst mostly reflect the machine's load. The test therefore also places a hundredth as many
/// calls at a low rate, before and after the burst. Their latencies show whether the day's traffic has slowed the
/// cluster down.
#[test]
#[ignore = "make test-long PART=size; AGENTS, CALLS, RATE, PHONES and REFRESH_S set the size"]
fn sustains_a_day_of_500_agents_with_50_000_phones() {
    let (agents, phones) = (env_or("AGENTS", 500_u32), env_or("PHONES", 50_000_u32));
    let (calls, rate) = (env_or("CALLS", 200 * agents), env_or("RATE", 150_u32));
    let refresh_s = env_or("REFRESH_S", 300_u32);
    let talk_time = Duration::from_secs_f64(OCCUPANCY * f64::from(agents) / f64::from(rate));
    println!(
        "{agents} agents answer {calls} calls, {rate} per second, with {talk_time:.1?} talk time each; \
         {phones} phones register every {refresh_s} s"
    );
    let cluster = start(phones, &queue_config(agents));
    let servers = servers(&cluster);
    let mut nodes = Nodes::new(&cluster);
    let mut failures = Vec::new();
    let registering = |node: u32| {
        let range = node_range(phones, node);
        sipp("register", 5_180 + node, servers[node as usize], "0").rows(range.map(row))
    };
    let initial = SippPool::start("first registrations", &servers, 3_000, |node, rate| {
        let count = node_range(phones, node).len() as u32;
        registering(node).calls(count, rate).max_concurrent(20)
    });
    initial.finish(&mut failures);
    let refresh_rate = phones.div_ceil(refresh_s).max(3);
    let mut refreshes = SippPool::start("registrations", &servers, refresh_rate, |node, rate| {
        registering(node).calls(UNLIMITED_CALLS, rate).max_concurrent(50)
    });
    let _agents = answering_sipp("answer").pause(talk_time).start();
    let start_callers = |name, calls, rate| {
        SippPool::start(name, &servers, rate, |node, rate| {
            let range = node_range(calls, node);
            sipp("call", 5_170 + node, servers[node as usize], "4008")
                .calls(range.len() as u32, rate)
                .rows(range.map(|n| format!("c{n:06};0")))
                .max_concurrent((agents + WAITING_MAX) / 3)
        })
    };
    let run_baseline = |name, refreshes: &mut SippPool, failures: &mut Vec<String>| {
        std::thread::sleep(TRANSACTION_TIMEOUT);
        refreshes.take_response_times();
        let count = (calls / 100).max(BASELINE_RATE);
        let mut callers = start_callers(name, count, BASELINE_RATE.min(rate));
        callers.wait_for(count.into());
        println!("{name}:");
        callers.report();
        refreshes.report();
        callers.finish(failures)
    };
    let mut placed = run_baseline("baseline calls before the day", &mut refreshes, &mut failures);
    let mut callers = start_callers("calls", calls, rate);
    nodes.begin();
    for phase in 1..=PHASES {
        callers.wait_for(u64::from(calls) * u64::from(phase) / u64::from(PHASES));
        nodes.report(phase);
        callers.report();
        refreshes.report();
    }
    placed += callers.finish(&mut failures);
    placed += run_baseline("baseline calls after the day", &mut refreshes, &mut failures);
    refreshes.stop(&mut failures);
    let api = cluster.api(1);
    let registered = api.metric("strowger_registrations", &[]);
    let registered = registered.unwrap_or_default();
    nodes.finish(placed, &mut failures);
    let listed = api.list("/v1/agents").unwrap_or_default();
    let ready = listed.iter().filter(|agent| agent["state"] == "ready").count();
    println!("{registered} phones are registered, and {ready} agents are ready");
    assert!(failures.is_empty(), "{failures:#?}");
    assert_eq!((registered as u32, ready), (phones, agents as usize));
}

fn env_or<T: std::str::FromStr>(name: &str, default: T) -> T {
    let Ok(text) = std::env::var(name) else {
        return default;
    };
    let number = text.parse().ok();
    number.unwrap_or_else(|| panic!("{name}={text} is not a valid number"))
}

/// Starts three nodes with this many extensions, and `text` appended to the site config.
fn start(extensions: u32, text: &str) -> Cluster {
    Cluster::start_with("figures.toml", |dir: &Path| {
        let write = |name: &str, text: String| {
            std::fs::write(dir.join(name), text).expect("writable temp directory");
        };
        let site = std::fs::read_to_string(dir.join("figures.toml"));
        let mut site = site.expect("readable site file");
        for first in (0..extensions).step_by(FILE_ROWS as usize) {
            let logins = (first..extensions.min(first + FILE_ROWS)).map(login);
            let rows = logins.map(|login| format!("{},{}\n", login.name, login.password));
            // The site config already references the first file.
            let mut name = "users.csv".to_owned();
            if first > 0 {
                name = format!("users-{first}.csv");
                site += &format!("\n[[extension]]\nfile = \"{name}\"\n");
            }
            let rows: String = rows.collect();
            write(&name, format!("extension,password\n{rows}"));
        }
        write("figures.toml", format!("{site}\n{text}"));
    })
}

/// The site config for a queue and its agents.
fn queue_config(agents: u32) -> String {
    format!(
        "[[number]]\nnumber = \"4008\"\ntarget = \"queue:main\"\npublic = true\n\n\
         [[queue]]\nname = \"main\"\nstrategy = \"longest-idle\"\nring_s = 15\nwrap_s = 0\nmissed_max = 0\n\n\
         [[agent]]\nrange = \"s0001-s{agents:04}\"\ncontact = \"sip:{{id}}@{DEVICE}\"\nqueues = [\"main\"]\n\
         signed_in = true\nqualify_s = 0\n"
    )
}

/// One service address of each node.
fn servers(cluster: &Cluster) -> Vec<SocketAddr> {
    let address_of = |node: u64| {
        let mut all = cluster.sip().iter().copied();
        let address = all.find(|address| cluster.holder(*address) == node);
        address.expect("each node holds an address")
    };
    (1..=3).map(address_of).collect()
}

/// The third of `0..count` that is assigned to `node`. Nodes are numbered from 0.
fn node_range(count: u32, node: u32) -> Range<u32> {
    count * node / 3..count * (node + 1) / 3
}

fn login(n: u32) -> Login {
    let extension = 200_000 + n;
    Login::new(&extension.to_string(), &format!("p{extension}"))
}

/// A SIPp injection row: an extension and its digest credentials.
fn row(n: u32) -> String {
    let Login { name, password } = login(n);
    format!("{name};{}", authentication(&name, &password))
}

/// A SIPp instance that sends to `server` from localhost, an address that the demo trusts.
fn sipp(scenario: &str, port: u32, server: SocketAddr, number: &str) -> Sipp {
    let local = SocketAddr::from((Ipv4Addr::LOCALHOST, port as u16));
    let sipp = Sipp::new(scenario, local).to(server, number);
    sipp.response_times().timeout(WEEK)
}

fn answering_sipp(scenario: &str) -> Sipp {
    let sipp = Sipp::new(scenario, DEVICE.parse().expect("an address"));
    sipp.calls(UNLIMITED_CALLS, 10).max_concurrent(100_000).timeout(WEEK)
}
