//! Voice bots under load: the delay and loss between RTP and the WebSocket, in each direction.

use std::fmt::Write as _;
use std::net::{IpAddr, Ipv4Addr, TcpListener, UdpSocket};
use std::sync::LazyLock;
use std::thread::{sleep, spawn};
use std::time::{Duration, Instant};

use strowger_tests::bench::{percentile, scale_factor};
use strowger_tests::bot::{Bot, incoming, payload};
use strowger_tests::cluster::Cluster;
use strowger_tests::phone::Phone;
use strowger_tests::rtp::RtpPump;

use crate::{extension, write_users};

const CALLERS: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 0, 0, 82));
const PTIME: Duration = Duration::from_millis(20);
/// Frames of silence sent while the node latches onto the measuring socket.
const WARM_UP: u16 = 100;
/// Audio frames per conversational turn. The bot speaks during the first `REPLY` frames of each turn.
const TURN: usize = 125;
const REPLY: usize = 100;
const TURNS: usize = 12;
const SITE: &str = "[[bot]]\nname = 'echo'\nurl = 'ws://127.0.0.1:8765'\nfirst_audio_s = 0\n\
    [[flow]]\nname = 'bot'\nsteps = [{bot = 'echo', otherwise = 'hang_up'}, {go = 'hang_up'}]\n\
    [[number]]\nnumber = '4001'\ntarget = 'flow:bot'\n";
const METHOD: &str = "G.711 calls on one node, for 30 s over `ws`. Callers send continuously; bots send 2 s of every \
    2.5 s, in real time. Each 20 ms frame carries its send time, and counts as lost unless every sample arrives \
    unchanged. Delays include the playout buffer and the load generator's scheduling. A bot that stalls and then sends \
    a burst delays its own audio.\n\n\
    | Direction | p50, ms | p99, ms | Frames | Lost |\n|---|---|---|---|---|";

static EPOCH: LazyLock<Instant> = LazyLock::new(Instant::now);

/// Runs the benchmark and appends its section.
pub fn measure(text: &mut String) {
    let count = (100.0 * scale_factor()).ceil() as usize;
    let cluster = Cluster::start_with("figures.toml", |directory| {
        write_users(directory);
        let site = include_str!("../../sites/figures.toml").to_owned() + SITE;
        std::fs::write(directory.join("figures.toml"), site).expect("a temporary directory");
    });
    let (server, pump) = (TcpListener::bind("127.0.0.1:8765").expect("a free port"), RtpPump::start());
    let (mut calls, mut sockets, mut bots) = (Vec::new(), Vec::new(), Vec::new());
    for user in (0..).map(extension).take(count) {
        let phone = Phone::new(CALLERS, &user, &format!("p{user}"), 440).with_rtp_pump(&pump);
        let call = phone.call(cluster.service(0), "4001");
        call.audio().set_muted(true);
        assert!(call.answered(Duration::from_secs(30)), "{:?}", call.view());
        let bot = Bot::accept(incoming(&server));
        bots.push(spawn(move || run_bot(bot)));
        let socket = UdpSocket::bind((CALLERS, 0)).expect("a free port");
        socket.connect(call.view().peer_audio.expect("an SDP answer")).expect("loopback");
        sockets.push(socket);
        calls.push((phone, call));
    }
    let clones = sockets.iter().map(|socket| socket.try_clone().expect("a descriptor"));
    let callers: Vec<_> = clones.map(|socket| spawn(move || receive_delays(&socket))).collect();
    let (cpu_ms, started) = (cluster.cpu_ms(), Instant::now());
    send_rtp(&sockets);
    let percent = (cluster.cpu_ms() - cpu_ms) / started.elapsed().as_secs_f64() / 10.0;
    sleep(Duration::from_secs(1));
    calls.iter().for_each(|(_, call)| call.hang_up());
    let _ = writeln!(text, "## Voice bots\n\n{count} {METHOD}");
    let inbound: Vec<f64> = bots.into_iter().flat_map(|bot| bot.join().expect("no panic")).collect();
    let outbound: Vec<f64> = callers.into_iter().flat_map(|caller| caller.join().expect("no panic")).collect();
    for (name, ms, per_turn) in [("Caller to bot", inbound, TURN), ("Bot to caller", outbound, REPLY)] {
        let (sent, p50, p99) = (count * TURNS * per_turn, percentile(&ms, 50), percentile(&ms, 99));
        let _ = writeln!(text, "| {name} | {p50:.1} | {p99:.1} | {sent} | {} |", sent - ms.len());
    }
    let _ = writeln!(text, "\nThe nodes use {percent:.0} % of a core.\n");
}

/// A frame whose payload encodes the current time.
fn timestamped_frame() -> Vec<u8> {
    format!("{:016}", EPOCH.elapsed().as_micros()).repeat(10).into_bytes()
}

/// The time in ms since a timestamped frame was created, or `None` if its payload has been altered.
fn age_ms(frame: &[u8]) -> Option<f64> {
    let stamp = frame.get(..16).filter(|stamp| stamp.repeat(10) == frame)?;
    let micros: f64 = std::str::from_utf8(stamp).ok()?.parse().ok()?;
    Some(EPOCH.elapsed().as_secs_f64() * 1e3 - micros / 1e3)
}

/// Sends the RTP of all callers, spread evenly over each 20 ms.
fn send_rtp(sockets: &[UdpSocket]) {
    let mut due = Instant::now();
    for n in 0..WARM_UP + (TURNS * TURN) as u16 {
        for socket in sockets {
            due += PTIME / sockets.len() as u32;
            sleep(due.saturating_duration_since(Instant::now()));
            let frame = if n < WARM_UP { vec![0xff; 160] } else { timestamped_frame() };
            let packet =
                [&[0x80, 0][..], &n.to_be_bytes(), &(u32::from(n) * 160).to_be_bytes(), &[7; 4], &frame].concat();
            socket.send(&packet).expect("the call is up");
        }
    }
}

/// Returns the delay of each received frame, in ms.
fn receive_delays(socket: &UdpSocket) -> Vec<f64> {
    socket.set_read_timeout(Some(Duration::from_secs(3))).expect("a socket");
    let (mut packet, mut delays) = ([0; 1_500], Vec::new());
    while let Ok(length) = socket.recv(&mut packet) {
        delays.extend(age_ms(&packet[12..length]));
    }
    delays
}

fn run_bot(mut bot: Bot) -> Vec<f64> {
    let mut delays = Vec::new();
    while let Some(message) = bot.receive().filter(|message| message["event"] == "media") {
        if let Some(ms) = age_ms(&payload(&message["media"])) {
            if delays.len() % TURN < REPLY {
                bot.play(&timestamped_frame());
            }
            delays.push(ms);
        }
    }
    delays
}
