//! Ten times the call rate that the cluster can serve, on two cores: the three nodes share one, and the phones use the
//! other.

use std::net::SocketAddr;
use std::path::Path;
use std::time::{Duration, Instant};

use strowger_tests::agent_calls::quantile;
use strowger_tests::cluster::Cluster;
use strowger_tests::cores::Cores;
use strowger_tests::phone::Phone;
use strowger_tests::sipp::{Response, Running, Sipp};
use strowger_tests::talks::Talks;

/// The first half of the extensions calls the second half.
const EXTENSIONS: usize = 1_000;
/// Enough concurrent calls to keep the cluster busy without any being rejected.
const TOGETHER: u32 = 50;
/// Calls used to measure the peak rate. They take about as long as the overload, because in a node's first seconds the
/// store has nothing to flush and the rate is not sustainable.
const CALLS: u32 = 12_000;
/// More calls per second than any node can handle.
const RATE_MAX: u32 = 10_000;
/// How long ten times the peak is offered.
const LOAD: Duration = Duration::from_secs(20);
/// The minimum goodput during the overload, as a fraction of the peak.
const GOODPUT_MIN: f64 = 0.8;
/// All calls must be served again this long after the overload.
const BACK: Duration = Duration::from_secs(5);
/// A call answered later than this does not count as goodput, since the caller would have given up.
const ANSWERED_MS: f64 = 4_000.0;
const TALKS: usize = 10;
/// The longest tolerated audio gap on connected calls. Their phones share a core with all the others.
const GAP_MAX_MS: f64 = 500.0;

fn address(text: &str) -> SocketAddr {
    text.parse().expect("an address")
}

fn extension(n: usize) -> String {
    (20_000 + n).to_string()
}

/// A SIPp injection row: an extension and its digest credentials.
fn login(extension: &str) -> String {
    format!("{extension};[authentication username={extension} password=p{extension}]")
}

/// Adds the extensions to the site.
fn write_users(folder: &Path) {
    let rows = (0..EXTENSIONS).map(|n| format!("{0},p{0}\n", extension(n)));
    let text = format!("extension,password\n{}", rows.collect::<String>());
    std::fs::write(folder.join("users.csv"), text).expect("writable temp directory");
    let file = folder.join("takeover.toml");
    let site = std::fs::read_to_string(&file).expect("readable site file");
    let site = format!("{site}\n[[extension]]\nfile = \"users.csv\"\n");
    std::fs::write(file, site).expect("writable temp directory");
}

/// Callers that each call another phone through one service address, and hang up when it answers.
fn callers(server: SocketAddr, port: u16) -> Sipp {
    let half = EXTENSIONS / 2;
    let rows = (0..half).map(|n| format!("{};{}", login(&extension(n)), extension(n + half)));
    // The demo trusts this address, so the per-source rate limit does not apply.
    let local = SocketAddr::new(address("127.0.0.1:1").ip(), port);
    Sipp::new("overload", local).to(server, "0").rows(rows).response_times().timeout(Duration::from_secs(180))
}

/// Registers the second half of the extensions to one SIPp that answers every call.
fn called(server: SocketAddr) -> Running {
    let (phone, half) = (address("127.0.0.1:6090"), EXTENSIONS / 2);
    let rows = (half..EXTENSIONS).map(|n| login(&extension(n)));
    let registering = Sipp::new("register", phone).rows(rows).to(server, "0");
    let number = u32::try_from(half).expect("fits in u32");
    let registered = registering.calls(number, 100).run();
    assert_eq!(registered.successful, u64::from(number), "{registered:?}");
    Sipp::new("stay", phone).calls(1_000_000, 10).together(100_000).timeout(Duration::from_secs(600)).start()
}

/// Calls per second that were answered in time.
fn goodput(responses: &[Response], within: Duration) -> f64 {
    let last_ms = within.as_secs_f64() * 1_000.0;
    let good = responses.iter().filter(|one| one.at_ms <= last_ms && one.took_ms <= ANSWERED_MS);
    let good = u32::try_from(good.count()).expect("fits in u32");
    f64::from(good) / within.as_secs_f64()
}

fn took_ms(responses: &[Response]) -> Vec<f64> {
    responses.iter().map(|one| one.took_ms).collect()
}

/// Measures the cluster's peak calls per second.
fn peak(server: SocketAddr) -> f64 {
    let began = Instant::now();
    let running = callers(server, 6_091).calls(CALLS, RATE_MAX).together(TOGETHER).start();
    let counts = running.wait();
    let took = began.elapsed();
    let served = counts.response_ms.len();
    assert_eq!(served, CALLS as usize, "no call is rejected: {counts:?}");
    f64::from(CALLS) / took.as_secs_f64()
}

/// Times a hold, a resume and a re-registration, in ms.
fn go_on(talks: &Talks, phone: &Phone, server: SocketAddr) -> [f64; 3] {
    let (caller, called) = talks.other_call();
    let timed = |what: &str, act: &dyn Fn() -> Option<u16>| {
        let began = Instant::now();
        assert_eq!(act(), Some(200), "{what}");
        began.elapsed().as_secs_f64() * 1_000.0
    };
    let took = [
        timed("hold", &|| caller.hold()),
        timed("resume", &|| caller.resume()),
        timed("register", &|| phone.register(server, 600)),
    ];
    // Silence during the hold does not count as a gap.
    for end in [caller, called] {
        end.audio().reset();
    }
    took
}

#[test]
#[ignore = "make test-long PART=load"]
fn ten_times_the_load_leaves_most_of_the_goodput() {
    let cores = Cores::of_this_thread();
    if !(cores.keep_to(1) && cores.keep_to(0)) {
        return strowger_tests::prerequisite::missing("two CPU cores");
    }
    let cluster = Cluster::start_with("takeover.toml", write_users);
    assert!(cores.keep_to(1), "core 1 is still available");
    let server = cluster.service(0);
    let _called = called(server);
    let place = address("127.0.0.9:0").ip();
    let [caller, other] = ["1001", "1002"].map(|name| Phone::new(place, name, &cluster.password(name), 440));
    assert_eq!(other.register(server, 600), Some(200));
    let device = Phone::at(address("127.0.0.60:6060"), "all", "", 620);
    let talks = Talks::begin(server, vec![caller], device, 3_001, TALKS);

    let peak = peak(server);
    println!("peak: {peak:.0} calls/s answered");

    talks.ends.iter().for_each(|end| end.audio().reset());
    let rate = (10.0 * peak).round() as u32;
    let seconds = u32::try_from(LOAD.as_secs()).expect("fits in u32");
    let began = Instant::now();
    let flood = callers(server, 6_092).calls(rate * seconds, rate).together(1_000_000).start();
    std::thread::sleep(LOAD / 2);
    let [hold, resume, register] = go_on(&talks, &other, server);
    std::thread::sleep(LOAD.saturating_sub(began.elapsed()));
    let (responses, offered) = (flood.responses(), flood.counts().created);
    drop(flood);
    let ended = Instant::now();
    let gaps = quantile(&talks.gaps(), 1.0);
    let served = goodput(&responses, LOAD);
    println!(
        "offered {} calls/s, answered {served:.0}: {:.0} % of the peak, median latency {:.0} ms",
        offered / LOAD.as_secs(),
        100.0 * served / peak,
        quantile(&took_ms(&responses), 0.5)
    );
    println!(
        "connected calls: longest audio gap {gaps:.0} ms; hold takes {hold:.0} ms, resume {resume:.0} \
         ms, re-registration {register:.0} ms"
    );

    std::thread::sleep(BACK.saturating_sub(ended.elapsed()));
    let usual = (peak / 2.0).round() as u32;
    let counts = callers(server, 6_093).calls(usual * 5, usual).run();
    let answered = counts.response_ms.len();
    println!(
        "{} s later {answered} of {} calls are answered, median latency {:.0} ms",
        BACK.as_secs(),
        usual * 5,
        quantile(&counts.response_ms, 0.5)
    );
    assert_eq!(answered, usual as usize * 5, "{counts:?}");
    assert!(served >= GOODPUT_MIN * peak, "goodput is too low");
    assert!(gaps <= GAP_MAX_MS, "audio gap on connected calls is too long");
    talks.end();
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
