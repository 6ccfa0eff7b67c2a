//! A node renews its HTTPS certificate without a restart.

use std::path::Path;
use std::process::Stdio;

use serde_json::Value;
use strowger_tests::binaries;
use strowger_tests::clock::FakeClock;
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::standalone_host::{HOST_ADDRESS, StandaloneHost};

const FORTY_DAYS_H: usize = 40 * 24;

/// Runs the CLI over HTTPS, optionally with a fake clock.
fn run_cli(host: &StandaloneHost, clock: Option<&FakeClock>, args: &[&str]) -> (i32, String, String) {
    let mut command = host.command(&binaries::path("strowger"), args);
    command
        .env("STROWGER_API", format!("https://{HOST_ADDRESS}:8080"))
        .env("STROWGER_TOKEN_FILE", host.path("data/admin.token"))
        .env("STROWGER_CA_FILE", host.path("data/ca.pem"))
        .envs(clock.map(FakeClock::environment).into_iter().flatten());
    binaries::run(&mut command)
}

/// The expiry time of the node's certificate.
fn certificate_expiry(host: &StandaloneHost, clock: Option<&FakeClock>) -> Option<String> {
    let (_, nodes, _) = run_cli(host, clock, &["node", "list", "--output", "json"]);
    let nodes: Value = serde_json::from_str(&nodes).ok()?;
    Some(nodes[0]["certificate_ends_at"].as_str()?.to_owned())
}

/// Established client connections to the node: both endpoints, without the queue sizes.
fn connections(host: &StandaloneHost) -> String {
    let args = ["-tnH", "state", "established", "dport", "=", ":8080"];
    let lines = binaries::run(&mut host.command(Path::new("ss"), &args)).1;
    let endpoints = |line: &str| line.split_whitespace().skip(2).collect::<Vec<_>>().join(" ");
    lines.lines().map(endpoints).collect::<Vec<_>>().join("\n")
}

#[test]
fn certificate_renewal_keeps_open_connections() {
    let Some(mut host) = StandaloneHost::create() else {
        return;
    };
    let file = host.path("node.toml");
    let (code, _, err) = host.run("strowgerd", &["init", "--config", &file]);
    assert_eq!(code, 0, "{err}");
    let dir = tempfile::tempdir().expect("temp dir");
    let clock = FakeClock::real(dir.path());
    let daemon = host.start_with(&clock.environment());
    let first = eventually(DEADLINE, "the node reports its certificate expiry", || certificate_expiry(&host, None));
    println!("the certificate expires at {first}");
    let follow = ["events", "--output", "json"];
    let mut follower = host.command(&binaries::path("strowger"), &follow);
    let mut follower = follower
        .env("STROWGER_API", format!("https://{HOST_ADDRESS}:8080"))
        .env("STROWGER_TOKEN_FILE", host.path("data/admin.token"))
        .env("STROWGER_CA_FILE", host.path("data/ca.pem"))
        .stdout(Stdio::null())
        .spawn()
        .expect("the CLI starts");
    let established = eventually(DEADLINE, "a client is connected", || {
        Some(connections(&host)).filter(|established| !established.is_empty())
    });

    clock.jump(daemon, FORTY_DAYS_H);
    let later = clock.set_to(clock.now().plus(40 * 86_400));
    let second = eventually(DEADLINE, "the certificate is renewed", || {
        certificate_expiry(&host, Some(&later)).filter(|expiry| *expiry != first)
    });
    println!("forty days later it expires at {second}");
    assert!(second > first);
    let still_open = connections(&host);
    assert!(still_open.contains(established.trim()), "{established} became {still_open}");
    // A client whose clock was not advanced reports clock skew.
    let (code, _, err) = run_cli(&host, None, &["node", "list"]);
    assert_eq!(code, 4);
    assert!(err.contains("clock skew: local time is"), "{err}");
    println!("{err}");
    let _ = follower.kill();
    let _ = follower.wait();
}
