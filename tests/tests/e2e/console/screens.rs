//! The console on a real terminal: all screens, the key bindings and node failure, plus the agent screen.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use nix::sys::resource::{UsageWho, getrusage};
use nix::sys::time::TimeValLike;
use strowger_tests::binaries;
use strowger_tests::cluster::Cluster;
use strowger_tests::latency;
use strowger_tests::phone::{Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::sipp::Sipp;
use strowger_tests::terminal::Terminal;
use unicode_width::UnicodeWidthStr;

/// The console must show changes within this time; `SLACK` allows for a busy machine.
const UPDATE_LATENCY_MAX: Duration = Duration::from_millis(500);
const SLACK: Duration = Duration::from_millis(500);
/// After its node fails, the console must show another node's view within this time.
const REATTACH_MAX: Duration = Duration::from_secs(1);

fn console(cluster: &Cluster, rows: u16, columns: u16) -> Terminal {
    let mut command = cluster.client();
    command.args(["console", "--language", "en"]);
    Terminal::start(&command, rows, columns)
}

#[test]
fn every_screen_is_live_and_usable_at_80_by_24() {
    let cluster = Cluster::single("basic.toml");
    let mut screen = console(&cluster, 24, 80);
    let text = screen.wait(DEADLINE, |text| text.contains("main"));
    println!("{}", text.unwrap_or_else(|| panic!("the overview:\n{}", screen.text())));
    screen.send("?");
    screen.wait(DEADLINE, |text| text.to_lowercase().contains("help")).expect("? shows help");
    screen.send("\u{1b}");

    let address = "127.0.0.67".parse().expect("an address");
    let a = Phone::new(address, "1001", &cluster.password("1001"), 440);
    let b = Phone::new(address, "1002", &cluster.password("1002"), 620);
    assert_eq!(a.register(cluster.service(0), 60), Some(200));
    assert_eq!(b.register(cluster.service(0), 60), Some(200));
    b.set_policy(Policy::Answer { after: Duration::ZERO, talk_time: None });
    for (key, expected) in [("2", "main"), ("3", "a1"), ("5", "1002"), ("6", "leader")] {
        screen.send(key);
        let text = screen.wait(DEADLINE, |text| text.contains(expected));
        assert!(text.is_some(), "screen {key} shows {expected}:\n{}", screen.text());
    }
    screen.send("4");
    screen.wait(DEADLINE, |text| !text.contains("1002")).expect("the empty call list is shown");
    let call = a.call(cluster.service(0), "1002");
    assert!(call.answered(DEADLINE));
    let answered = call.view().answered.expect("it was answered");
    let shown = screen.wait(DEADLINE, |text| text.contains("talking"));
    assert!(shown.is_some(), "the call is live:\n{}", screen.text());
    latency::record("the console shows the call", answered.elapsed(), UPDATE_LATENCY_MAX + SLACK);
    println!("the answered call appeared after {} ms", answered.elapsed().as_millis());
    println!("{}", screen.text());
    call.hang_up();

    let abandoned = a.call(cluster.service(0), "4008");
    let queued = screen.wait(DEADLINE, |text| text.contains("waiting"));
    assert!(queued.is_some(), "a caller waits:\n{}", screen.text());
    abandoned.hang_up();
    screen.send("9");
    let is_listed = |text: &str| {
        let mut lines = text.lines();
        lines.any(|line| line.contains("1001") && line.contains("main"))
    };
    let listed = screen.wait(DEADLINE, is_listed);
    assert!(listed.is_some(), "the abandoned caller is listed:\n{}", screen.text());
    a.set_policy(Policy::Answer { after: Duration::ZERO, talk_time: None });
    let return_call = b.call(cluster.service(0), "1001");
    assert!(return_call.answered(DEADLINE));
    return_call.hang_up();
    let unlisted = screen.wait(DEADLINE, |text| !is_listed(text));
    assert!(unlisted.is_some(), "the caller is unlisted once reached:\n{}", screen.text());
    agent_signs_in_by_key(&cluster, &mut screen);
    screen.send("q");
    assert_eq!(screen.wait_exit(DEADLINE), Some(0), "q quits the console");
}

/// A key press on the agent screen signs the agent in, and the console shows it.
fn agent_signs_in_by_key(cluster: &Cluster, console: &mut Terminal) {
    let args = ["token", "create", "--role", "agent", "--agent", "a1"];
    let (code, token, err) = cluster.command(&args);
    assert_eq!(code, 0, "{err}");
    let file = cluster.dir().join("a1.token");
    std::fs::write(&file, token).expect("writable directory");
    let mut command = cluster.client();
    command.env("STROWGER_TOKEN_FILE", &file).arg("agent");
    let mut desk = Terminal::start(&command, 24, 80);
    let shown = desk.wait(DEADLINE, |text| text.contains("SIGNED OUT"));
    assert!(shown.is_some(), "the agent's screen:\n{}", desk.text());
    console.send("3");
    desk.send("i");
    let shown = desk.wait(DEADLINE, |text| text.contains("READY"));
    assert!(shown.is_some(), "the agent is signed in:\n{}", desk.text());
    println!("{}", desk.text());
    let is_ready = |text: &str| {
        let mut lines = text.lines();
        lines.any(|line| line.contains("a1") && line.contains("ready") && !line.contains("not ready"))
    };
    let shown = console.wait(DEADLINE, is_ready);
    assert!(shown.is_some(), "the console shows the agent as ready:\n{}", console.text());
    desk.send("q");
    assert_eq!(desk.wait_exit(DEADLINE), Some(0), "q quits the agent screen");
}

/// The column of the first digit after `name` in its line.
fn column_after(text: &str, name: &str) -> Option<usize> {
    let line = text.lines().find(|line| line.contains(name))?;
    let start = line.find(name)? + name.len();
    let digit = start + line.get(start..)?.find(|c: char| c.is_ascii_digit())?;
    line.get(..digit).map(UnicodeWidthStr::width)
}

#[test]
fn columns_align_with_double_width_names() {
    let cluster = Cluster::single_with("basic.toml", |dir| {
        let file = dir.join("basic.toml");
        let text = std::fs::read_to_string(&file).expect("readable site file");
        let more = "\n[[queue]]\nname = \"客服专线\"\nstrategy = \"longest-idle\"\n";
        std::fs::write(&file, text + more).expect("writable directory");
    });
    let mut screen = console(&cluster, 24, 80);
    screen.send("2");
    let text = screen.wait(DEADLINE, |text| text.contains("客服专线") && text.contains("main"));
    let text = text.unwrap_or_else(|| panic!("both queues:\n{}", screen.text()));
    println!("{text}");
    let columns = ["main", "客服专线"].map(|name| column_after(&text, name));
    assert!(columns[0].is_some() && columns[0] == columns[1], "{columns:?}");
    screen.send("q");
    assert_eq!(screen.wait_exit(DEADLINE), Some(0), "q quits the console");
}

#[test]
fn console_reattaches_when_its_node_fails() {
    let mut cluster = Cluster::start("basic.toml");
    // One node is enough: the console discovers the others from it.
    let seed = cluster.api(1).base().to_owned();
    let mut command = cluster.client();
    command.env("STROWGER_API", &seed);
    let mut screen = Terminal::start(command.args(["console", "--language", "en"]), 30, 110);
    let node_cache = cluster.dir().join("admin.token.nodes");
    eventually(DEADLINE, "the other nodes are cached", || {
        let nodes = std::fs::read_to_string(&node_cache).ok()?;
        (nodes.lines().count() == 3).then_some(())
    });
    screen.send("6");
    screen.wait(DEADLINE, |text| text.contains("leader")).expect("the nodes are shown");
    cluster.kill(1);
    let killed_at = Instant::now();
    let text = screen.wait(DEADLINE, |text| text.to_lowercase().contains("down"));
    let elapsed = killed_at.elapsed();
    println!("{}", text.unwrap_or_else(|| panic!("node 1 is down:\n{}", screen.text())));
    latency::record("another node's view", elapsed, REATTACH_MAX + SLACK);
    screen.send("q");
    assert_eq!(screen.wait_exit(DEADLINE), Some(0), "q quits the console");
    let mut command = cluster.client();
    command.env("STROWGER_API", &seed).args(["agent", "list"]);
    let (code, _, err) = binaries::run(&mut command);
    assert_eq!(code, 0, "the next command uses the cached nodes: {err}");
}

/// Checks that the console shows a new call just as quickly with a hundred others in progress.
fn check_latency_under_load(cluster: &Cluster, screen: &mut Terminal) {
    let address = "127.0.0.67".parse().expect("an address");
    let [a, b] = ["1001", "1002"].map(|user| {
        let phone = Phone::new(address, user, &cluster.password(user), 440);
        assert_eq!(phone.register(cluster.service(0), 60), Some(200));
        phone
    });
    b.set_policy(Policy::Answer { after: Duration::ZERO, talk_time: None });
    screen.send("4/1001\r");
    let filtered = screen.wait(DEADLINE, |text| !text.contains("talking"));
    assert!(filtered.is_some(), "the filter hides the other calls:\n{}", screen.text());
    let call = a.call(cluster.service(0), "1002");
    assert!(call.answered(DEADLINE));
    let answered = call.view().answered.expect("it was answered");
    let shown = screen.wait(DEADLINE, |text| text.contains("talking"));
    assert!(shown.is_some(), "the call is live:\n{}", screen.text());
    latency::record("the console shows the call", answered.elapsed(), UPDATE_LATENCY_MAX + SLACK);
    println!("among a hundred calls, the answered call appeared after {} ms", answered.elapsed().as_millis());
    call.hang_up();
}

/// CPU time of the child processes that have exited.
fn children_cpu_time() -> Duration {
    let usage = getrusage(UsageWho::RUSAGE_CHILDREN).expect("getrusage succeeds");
    let used = usage.user_time() + usage.system_time();
    Duration::from_micros(used.num_microseconds().unsigned_abs())
}

#[test]
#[ignore = "make test-long PART=load"]
fn console_stays_live_with_five_hundred_agents() {
    const CALLS: u32 = 600;
    let cluster = Cluster::start_with("crowd.toml", |dir| {
        let file = dir.join("crowd.toml");
        let text = std::fs::read_to_string(&file).expect("readable site file");
        let text = text.replace("s001-s005", "s001-s500");
        let text = text.replace("channels = 100", "channels = 200");
        std::fs::write(&file, text).expect("writable directory");
    });
    let address = |text: &str| -> SocketAddr { text.parse().expect("an address") };
    let agents = Phone::at(address("127.0.0.60:6060"), "agents", "", 620);
    agents.set_policy(Policy::Answer { after: Duration::from_millis(50), talk_time: Some(Duration::from_secs(10)) });
    // Ten calls per second, each lasting ten seconds: a hundred concurrent calls.
    let callers = Sipp::new("call", address("127.0.0.61:6061"))
        .to(cluster.service(1), "4008")
        .rows((1..=CALLS).map(|n| format!("c{n:04};0")))
        .calls(CALLS, 10)
        .timeout(Duration::from_secs(120))
        .start();
    let before = children_cpu_time();
    let mut screen = console(&cluster, 30, 120);
    let started = Instant::now();
    // The first screen, and the longest list.
    for view in ["1", "3"] {
        screen.send(view);
        std::thread::sleep(Duration::from_secs(20));
        println!("{}", screen.text());
    }
    check_latency_under_load(&cluster, &mut screen);
    screen.send("q");
    assert_eq!(screen.wait_exit(DEADLINE), Some(0), "q quits the console");
    let used = children_cpu_time().saturating_sub(before);
    let cpu_ratio = used.as_secs_f64() / started.elapsed().as_secs_f64();
    println!("the console used {:.1} % of a core", 100.0 * cpu_ratio);
    let counts = callers.wait();
    println!("{} calls were served", counts.successful);
}
