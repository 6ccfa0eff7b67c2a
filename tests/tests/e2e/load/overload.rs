//! Offers ten times the call rate that the cluster can serve. The test runs on two cores: the three nodes share one,
//! and the phones use the other.

use std::net::SocketAddr;
use std::path::Path;
use std::time::{Duration, Instant};

use strowger_tests::affinity::AffinityGuard;
use strowger_tests::agent_calls::quantile;
use strowger_tests::cluster::Cluster;
use strowger_tests::concurrent_calls::ConcurrentCalls;
use strowger_tests::phone::Phone;
use strowger_tests::sipp::{ResponseTime, Running, Sipp};

/// The first half of the extensions calls the second half.
const EXTENSIONS: usize = 1_000;
/// Enough concurrent calls to keep the cluster busy without any being rejected.
const PEAK_CONCURRENCY: u32 = 50;
/// The number of calls used to measure the peak rate. They take about as long as the overload phase, since a shorter
/// measurement would give an unsustainable rate: in a node's first seconds, the store has nothing to flush.
const PEAK_CALLS: u32 = 12_000;
/// More calls per second than any node can handle.
const RATE_MAX: u32 = 10_000;
/// How long the overload of ten times the peak rate lasts.
const OVERLOAD_DURATION: Duration = Duration::from_secs(20);
/// The minimum goodput during the overload, as a fraction of the peak.
const GOODPUT_MIN: f64 = 0.8;
/// All calls must be served again this long after the overload.
const RECOVERY_TIME: Duration = Duration::from_secs(5);
/// A call answered later than this does not count as goodput, since the caller would have given up.
const ANSWER_TIME_MAX_MS: f64 = 4_000.0;
const ACTIVE_CALLS: usize = 10;
/// The longest tolerated audio gap on connected calls. It is generous because all the phones share one core.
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
fn write_users(dir: &Path) {
    let rows = (0..EXTENSIONS).map(|n| format!("{0},p{0}\n", extension(n)));
    let text = format!("extension,password\n{}", rows.collect::<String>());
    std::fs::write(dir.join("users.csv"), text).expect("writable temp directory");
    let file = dir.join("takeover.toml");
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
fn start_callees(server: SocketAddr) -> Running {
    let (phone, half) = (address("127.0.0.1:6090"), EXTENSIONS / 2);
    let rows = (half..EXTENSIONS).map(|n| login(&extension(n)));
    let registering = Sipp::new("register", phone).rows(rows).to(server, "0");
    let count = u32::try_from(half).expect("fits in u32");
    let registered = registering.calls(count, 100).run();
    assert_eq!(registered.successful, u64::from(count), "{registered:?}");
    Sipp::new("answer_until_bye", phone)
        .calls(1_000_000, 10)
        .max_concurrent(100_000)
        .timeout(Duration::from_secs(600))
        .start()
}

/// Calls per second that were answered in time.
fn goodput(responses: &[ResponseTime], within: Duration) -> f64 {
    let last_ms = within.as_secs_f64() * 1_000.0;
    let good =
        responses.iter().filter(|response| response.at_ms <= last_ms && response.duration_ms <= ANSWER_TIME_MAX_MS);
    let good = u32::try_from(good.count()).expect("fits in u32");
    f64::from(good) / within.as_secs_f64()
}

fn latencies_ms(responses: &[ResponseTime]) -> Vec<f64> {
    responses.iter().map(|response| response.duration_ms).collect()
}

/// Measures the cluster's peak calls per second.
fn measure_peak_rate(server: SocketAddr) -> f64 {
    let started = Instant::now();
    let running = callers(server, 6_091).calls(PEAK_CALLS, RATE_MAX).max_concurrent(PEAK_CONCURRENCY).start();
    let counts = running.wait();
    let elapsed = started.elapsed();
    let served = counts.response_ms.len();
    assert_eq!(served, PEAK_CALLS as usize, "no call is rejected: {counts:?}");
    f64::from(PEAK_CALLS) / elapsed.as_secs_f64()
}

/// Times a hold, a resume and a re-registration, in ms.
fn time_priority_requests(active_calls: &ConcurrentCalls, phone: &Phone, server: SocketAddr) -> [f64; 3] {
    let (caller, callee) = active_calls.active_legs();
    let timed = |label: &str, action: &dyn Fn() -> Option<u16>| {
        let started = Instant::now();
        assert_eq!(action(), Some(200), "{label}");
        started.elapsed().as_secs_f64() * 1_000.0
    };
    let latencies = [
        timed("hold", &|| caller.hold()),
        timed("resume", &|| caller.resume()),
        timed("register", &|| phone.register(server, 600)),
    ];
    // Silence during the hold does not count as a gap.
    for leg in [caller, callee] {
        leg.audio().reset();
    }
    latencies
}

#[test]
#[ignore = "make test-long PART=load"]
fn goodput_holds_under_tenfold_overload() {
    let cores = AffinityGuard::current();
    if !(cores.pin_to(1) && cores.pin_to(0)) {
        return strowger_tests::prerequisite::missing("two CPU cores");
    }
    let cluster = Cluster::start_with("takeover.toml", write_users);
    assert!(cores.pin_to(1), "core 1 is still available");
    let server = cluster.service(0);
    let _callees = start_callees(server);
    let phone_ip = address("127.0.0.9:0").ip();
    let [caller, other] = ["1001", "1002"].map(|name| Phone::new(phone_ip, name, &cluster.password(name), 440));
    assert_eq!(other.register(server, 600), Some(200));
    let device = Phone::at(address("127.0.0.60:6060"), "all", "", 620);
    let active_calls = ConcurrentCalls::establish(server, vec![caller], device, 3_001, ACTIVE_CALLS);

    let peak = measure_peak_rate(server);
    println!("peak: {peak:.0} calls/s answered");

    active_calls.legs.iter().for_each(|leg| leg.audio().reset());
    let rate = (10.0 * peak).round() as u32;
    let seconds = u32::try_from(OVERLOAD_DURATION.as_secs()).expect("fits in u32");
    let started = Instant::now();
    let flood = callers(server, 6_092).calls(rate * seconds, rate).max_concurrent(1_000_000).start();
    std::thread::sleep(OVERLOAD_DURATION / 2);
    let [hold, resume, register] = time_priority_requests(&active_calls, &other, server);
    std::thread::sleep(OVERLOAD_DURATION.saturating_sub(started.elapsed()));
    let (responses, offered) = (flood.responses(), flood.counts().created);
    drop(flood);
    let ended = Instant::now();
    let max_gap = quantile(&active_calls.gaps(), 1.0);
    let served = goodput(&responses, OVERLOAD_DURATION);
    println!(
        "offered {} calls/s, answered {served:.0}: {:.0} % of the peak, median latency {:.0} ms",
        offered / OVERLOAD_DURATION.as_secs(),
        100.0 * served / peak,
        quantile(&latencies_ms(&responses), 0.5)
    );
    println!(
        "connected calls: longest audio gap {max_gap:.0} ms; hold takes {hold:.0} ms, resume {resume:.0} \
         ms, re-registration {register:.0} ms"
    );

    std::thread::sleep(RECOVERY_TIME.saturating_sub(ended.elapsed()));
    let normal_rate = (peak / 2.0).round() as u32;
    let counts = callers(server, 6_093).calls(normal_rate * 5, normal_rate).run();
    let answered = counts.response_ms.len();
    println!(
        "{} s later {answered} of {} calls are answered, median latency {:.0} ms",
        RECOVERY_TIME.as_secs(),
        normal_rate * 5,
        quantile(&counts.response_ms, 0.5)
    );
    assert_eq!(answered, normal_rate as usize * 5, "{counts:?}");
    assert!(served >= GOODPUT_MIN * peak, "goodput is too low");
    assert!(max_gap <= GAP_MAX_MS, "audio gap on connected calls is too long");
    active_calls.hang_up_all();
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
