//! Measures the extra CPU time per queue call when AMI clients are connected.

use std::fmt::Write as _;
use std::io::{BufRead, BufReader, Write as _};
use std::net::{IpAddr, SocketAddr, TcpStream};
use std::thread::JoinHandle;
use std::time::Duration;

use strowger_tests::bench::{EFFECT_ROUNDS, effect, median, scale_factor};
use strowger_tests::cluster::Cluster;
use strowger_tests::sipp::Sipp;

use crate::{CALL_RATE, assert_successful};

const CLIENTS: usize = 50;

/// Measures and writes the table.
pub fn measure(text: &mut String) {
    let calls = (350.0 * scale_factor()) as u32;
    let cluster = Cluster::start_with_env("queue_figures.toml", |_| {
        vec![("STROWGER__LISTEN__AMI".to_owned(), "5038".to_owned())]
    });
    let _agents = Sipp::new("answer", SocketAddr::from(([127, 0, 0, 60], 6060)))
        .pause(Duration::from_millis(200))
        .calls(calls * 2 * (EFFECT_ROUNDS as u32 + 1), 10)
        .timeout(Duration::from_secs(300))
        .start();
    // Warm-up.
    round(&cluster, calls / 4 + 1, 0);
    let (mut without, mut with) = (Vec::new(), Vec::new());
    for _ in 0..EFFECT_ROUNDS {
        without.push(round(&cluster, calls, 0));
        with.push(round(&cluster, calls, CLIENTS));
    }
    let _ = writeln!(
        text,
        "## AMI clients\n\nQueue calls of 200 ms arrive at 50 per second. Rounds without clients alternate with \
         rounds in which 50 AMI clients, spread over the three nodes, read every event. \
         CPU is the median of {EFFECT_ROUNDS} rounds of {calls} calls each.\n\n\
         | CPU per call without clients, ms | With {CLIENTS} clients | Ratio |\n|---|---|---|\n\
         | {:.2} | {:.2} | {} |\n",
        median(&without),
        median(&with),
        effect(&with, &without)
    );
}

/// Places `calls` queue calls with `clients` AMI clients connected, and returns the CPU time per call in ms.
fn round(cluster: &Cluster, calls: u32, clients: usize) -> f64 {
    let hosts = cluster.sip().iter().cycle().take(clients);
    let readers: Vec<_> = hosts.map(|host| read_events(host.ip(), cluster.token(), calls)).collect();
    let before = cluster.cpu_ms();
    let counts = Sipp::new("call", SocketAddr::from(([127, 0, 0, 1], 6092)))
        .to(cluster.service(0), "4008")
        .rows((1..=calls).map(|n| format!("c{n:05};0")))
        .calls(calls, CALL_RATE)
        .timeout(Duration::from_secs(60))
        .run();
    assert_successful("queue calls", &counts, calls);
    for reader in readers {
        reader.join().expect("every client sees every Hangup");
    }
    (cluster.cpu_ms() - before) / f64::from(calls)
}

/// Logs in, and reads until both channels of every call have hung up.
fn read_events(host: IpAddr, token: &str, calls: u32) -> JoinHandle<()> {
    let mut stream = TcpStream::connect((host, 5038)).expect("AMI listens");
    stream.set_read_timeout(Some(Duration::from_secs(30))).expect("a socket");
    write!(stream, "Action: Login\r\nSecret: {token}\r\n\r\n").expect("connected");
    let (mut reader, mut line) = (BufReader::with_capacity(1 << 16, stream), Vec::<u8>::new());
    let mut read_to = move |expected: &[u8]| loop {
        line.clear();
        assert!(reader.read_until(b'\n', &mut line).expect("events") > 0, "disconnected");
        if line == expected {
            break;
        }
    };
    read_to(b"Event: FullyBooted\r\n");
    std::thread::spawn(move || (0..2 * calls).for_each(|_| read_to(b"Event: Hangup\r\n")))
}
