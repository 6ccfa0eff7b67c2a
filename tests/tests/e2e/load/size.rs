//! Long runs at full scale. Each run has ten phases, and prints the nodes' resource usage and the response times after
//! each.
//!
//! A run fails if anything is lost or leaked. It does not check latencies, which depend on the machine that the phones
//! share with the nodes. All sizes can be set in the environment.

mod crowd;
mod nodes;

use std::net::{Ipv4Addr, SocketAddr};
use std::ops::Range;
use std::path::Path;
use std::time::{Duration, Instant};

use strowger_tests::agent_calls::quantile;
use strowger_tests::cluster::Cluster;
use strowger_tests::light_talks::{LightTalks, Pair};
use strowger_tests::phone::Login;
use strowger_tests::sipp::{Sipp, authentication};

use self::crowd::Crowd;
use self::nodes::Nodes;

const PARTS: u32 = 10;
/// The static device that answers new calls and all agents' calls.
const DEVICE: &str = "127.0.0.60:5160";
/// Extensions per CSV file of the site.
const FILE_ROWS: u32 = 10_000;
/// The maximum RTP packet loss.
const LOST_PER_MILLE: u64 = 1;
/// The fraction of their time that agents spend on calls.
const OCCUPANCY: f64 = 0.9;
/// If the machine cannot sustain the rate, at most this many callers queue, and the rest are delayed.
const WAITING_MAX: u32 = 150;
/// Calls per second before and after the compressed day. In an eight-hour shift, 500 agents get three or four per
/// second.
const CALM_RATE: u32 = 15;
/// The time for a burst's SIP transactions to expire: 64 · T1.
const RUSH_ENDS: Duration = Duration::from_secs(32);
/// The test stops SIPp, so its call and time limits are set out of reach.
const ENDLESS: u32 = 1_000_000_000;
const WEEK: Duration = Duration::from_secs(7 * 86_400);

#[test]
#[ignore = "make test-long PART=size; MINUTES, TALKS and RATE set the size"]
fn a_thousand_talks_and_fifty_new_calls_a_second() {
    let (calls, rate) = (asked("TALKS", 1_000_u32), asked("RATE", 50_u32));
    let time = Duration::from_secs_f64(asked("MINUTES", 30.0_f64) * 60.0);
    println!("{calls} calls stay connected for {time:?}, plus {rate} new calls per second");
    let device = format!("[[extension]]\nrange = \"3001-3100\"\ncontact = \"sip:{{id}}@{DEVICE}\"\n");
    let cluster = start(2 * calls + 300, &device);
    let servers = servers(&cluster);
    let mut nodes = Nodes::of(&cluster);
    let pair =
        |n: u32| Pair { server: servers[n as usize % servers.len()], caller: login(n), called: login(calls + n) };
    let talks = LightTalks::begin(&(0..calls).map(pair).collect::<Vec<_>>());
    let _device = answering("stay").start();
    let mut callers = Crowd::start("calls", &servers, rate, |node, rate| {
        let first = 2 * calls + 100 * node;
        let rows = (0..100).map(|n| format!("{};{}", row(first + n), 3_001 + n));
        sipp("call_auth", 5_170 + node, servers[node as usize], "0")
            .rows(rows)
            .key("talk_ms", "500")
            .calls((f64::from(rate) * time.as_secs_f64()) as u32, rate)
    });
    let (mut packets, mut lost, mut wrong) = (0, 0, Vec::new());
    nodes.begin();
    let began = Instant::now();
    for part in 1..=PARTS {
        std::thread::sleep((time * part / PARTS).saturating_sub(began.elapsed()));
        let heard = talks.heard();
        let pause = |share| quantile(&heard.pauses_ms, share);
        nodes.report(part);
        callers.report();
        println!(
            "  RTP: {} legs with audio, {} packets, {} lost; longest gap per leg p50 {:.0}, p99 {:.0}, max {:.0} ms; the phones lagged by up to {} ms",
            heard.pauses_ms.len(),
            heard.packets,
            heard.lost,
            pause(0.5),
            pause(0.99),
            pause(1.0),
            heard.late.as_millis()
        );
        if heard.pauses_ms.len() != 2 * calls as usize {
            wrong.push(format!("phase {part}: some legs received no audio"));
        }
        (packets, lost) = (packets + heard.packets, lost + heard.lost);
    }
    println!("{lost} packets lost, {packets} received");
    if lost * 1_000 > packets * LOST_PER_MILLE {
        wrong.push(format!("{lost} packets were lost"));
    }
    let made = callers.finish(&mut wrong);
    let ended = talks.ended();
    assert_eq!(ended, 0, "legs of connected calls were dropped; {wrong:#?}");
    talks.end();
    nodes.finish(made + u64::from(calls), &mut wrong);
    assert!(wrong.is_empty(), "{wrong:#?}");
}

/// A typical day, compressed in time: each of 500 agents answers 200 queue calls. The calls are back to back, and
/// shortened by the same factor as their rate is raised. Phones re-register at their normal interval.
///
/// Latencies during such a burst mostly reflect the machine's load. So a hundredth as many calls are placed at a low
/// rate before and after it; their latencies show whether the day has slowed the cluster down.
#[test]
#[ignore = "make test-long PART=size; AGENTS, CALLS, RATE, PHONES and REFRESH_S set the size"]
fn a_day_of_500_agents_beside_50_000_phones() {
    let (agents, phones) = (asked("AGENTS", 500_u32), asked("PHONES", 50_000_u32));
    let (calls, rate) = (asked("CALLS", 200 * agents), asked("RATE", 150_u32));
    let refresh_s = asked("REFRESH_S", 300_u32);
    let talk = Duration::from_secs_f64(OCCUPANCY * f64::from(agents) / f64::from(rate));
    println!(
        "{agents} agents answer {calls} calls, {rate} per second, with {talk:.1?} talk time each; \
         {phones} phones register every {refresh_s} s"
    );
    let cluster = start(phones, &centre(agents));
    let servers = servers(&cluster);
    let mut nodes = Nodes::of(&cluster);
    let mut wrong = Vec::new();
    let registering = |node: u32| {
        let own = share(phones, node);
        sipp("register", 5_180 + node, servers[node as usize], "0").rows(own.map(row))
    };
    let at_first = Crowd::start("first registrations", &servers, 3_000, |node, rate| {
        let count = share(phones, node).len() as u32;
        registering(node).calls(count, rate).together(20)
    });
    at_first.finish(&mut wrong);
    let each_second = phones.div_ceil(refresh_s).max(3);
    let mut refreshes = Crowd::start("registrations", &servers, each_second, |node, rate| {
        registering(node).calls(ENDLESS, rate).together(50)
    });
    let _agents = answering("answer").pause(talk).start();
    let calling = |name, calls, rate| {
        Crowd::start(name, &servers, rate, |node, rate| {
            let own = share(calls, node);
            sipp("call", 5_170 + node, servers[node as usize], "4008")
                .calls(own.len() as u32, rate)
                .rows(own.map(|n| format!("c{n:06};0")))
                .together((agents + WAITING_MAX) / 3)
        })
    };
    let calm = |name, refreshes: &mut Crowd, wrong: &mut Vec<String>| {
        std::thread::sleep(RUSH_ENDS);
        refreshes.new_waits();
        let count = (calls / 100).max(CALM_RATE);
        let mut callers = calling(name, count, CALM_RATE.min(rate));
        callers.wait_for(count.into());
        println!("{name}:");
        callers.report();
        refreshes.report();
        callers.finish(wrong)
    };
    let mut made = calm("baseline calls before the day", &mut refreshes, &mut wrong);
    let mut callers = calling("calls", calls, rate);
    nodes.begin();
    for part in 1..=PARTS {
        callers.wait_for(u64::from(calls) * u64::from(part) / u64::from(PARTS));
        nodes.report(part);
        callers.report();
        refreshes.report();
    }
    made += callers.finish(&mut wrong);
    made += calm("baseline calls after the day", &mut refreshes, &mut wrong);
    refreshes.stop(&mut wrong);
    let api = cluster.api(1);
    let registered = api.metric("strowger_registrations", &[]);
    let registered = registered.unwrap_or_default();
    nodes.finish(made, &mut wrong);
    let listed = api.list("/v1/agents").unwrap_or_default();
    let ready = listed.iter().filter(|one| one["state"] == "ready").count();
    println!("{registered} phones are registered, and {ready} agents are ready");
    assert!(wrong.is_empty(), "{wrong:#?}");
    assert_eq!((registered as u32, ready), (phones, agents as usize));
}

fn asked<T: std::str::FromStr>(name: &str, usual: T) -> T {
    let Ok(text) = std::env::var(name) else {
        return usual;
    };
    let number = text.parse().ok();
    number.unwrap_or_else(|| panic!("{name}={text} is not a valid number"))
}

/// Starts three nodes with this many extensions, and `text` appended to the site config.
fn start(extensions: u32, text: &str) -> Cluster {
    Cluster::start_with("figures.toml", |folder: &Path| {
        let write = |name: &str, text: String| {
            std::fs::write(folder.join(name), text).expect("writable temp directory");
        };
        let site = std::fs::read_to_string(folder.join("figures.toml"));
        let mut site = site.expect("readable site file");
        for first in (0..extensions).step_by(FILE_ROWS as usize) {
            let logins = (first..extensions.min(first + FILE_ROWS)).map(login);
            let rows = logins.map(|one| format!("{},{}\n", one.name, one.password));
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
fn centre(agents: u32) -> String {
    format!(
        "[[number]]\nnumber = \"4008\"\ntarget = \"queue:main\"\npublic = true\n\n\
         [[queue]]\nname = \"main\"\nstrategy = \"longest-idle\"\nring_s = 15\nwrap_s = 0\nmissed_max = 0\n\n\
         [[agent]]\nrange = \"s0001-s{agents:04}\"\ncontact = \"sip:{{id}}@{DEVICE}\"\nqueues = [\"main\"]\n\
         signed_in = true\nqualify_s = 0\n"
    )
}

/// One service address of each node.
fn servers(cluster: &Cluster) -> Vec<SocketAddr> {
    let of_node = |node: u64| {
        let mut all = cluster.sip().iter().copied();
        let own = all.find(|address| cluster.holder(*address) == node);
        own.expect("each node holds an address")
    };
    (1..=3).map(of_node).collect()
}

/// A node's third of `count` items; nodes are numbered from 0.
fn share(count: u32, node: u32) -> Range<u32> {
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

/// Phones that send to one server. The demo trusts their address.
fn sipp(scenario: &str, port: u32, server: SocketAddr, number: &str) -> Sipp {
    let local = SocketAddr::from((Ipv4Addr::LOCALHOST, port as u16));
    let sipp = Sipp::new(scenario, local).to(server, number);
    sipp.response_times().timeout(WEEK)
}

fn answering(scenario: &str) -> Sipp {
    let sipp = Sipp::new(scenario, DEVICE.parse().expect("an address"));
    sipp.calls(ENDLESS, 10).together(100_000).timeout(WEEK)
}
