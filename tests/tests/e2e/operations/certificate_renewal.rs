//! A node renews its HTTPS certificate without a restart.

use std::path::Path;
use std::process::Stdio;

use serde_json::Value;
use strowger_tests::clock::Clock;
use strowger_tests::lone::{Lone, OWN};
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::programs;

const FORTY_DAYS_H: usize = 40 * 24;

/// Runs the CLI over HTTPS, optionally with a fake clock.
fn ask(machine: &Lone, clock: Option<&Clock>, words: &[&str]) -> (i32, String, String) {
    let mut command = machine.command(&programs::path("strowger"), words);
    command
        .env("STROWGER_API", format!("https://{OWN}:8080"))
        .env("STROWGER_TOKEN_FILE", machine.path("data/admin.token"))
        .env("STROWGER_CA_FILE", machine.path("data/ca.pem"))
        .envs(clock.map(Clock::environment).into_iter().flatten());
    programs::run(&mut command)
}

/// The expiry time of the node's certificate.
fn end(machine: &Lone, clock: Option<&Clock>) -> Option<String> {
    let (_, nodes, _) = ask(machine, clock, &["node", "list", "--output", "json"]);
    let nodes: Value = serde_json::from_str(&nodes).ok()?;
    Some(nodes[0]["certificate_ends_at"].as_str()?.to_owned())
}

/// Established client connections to the node: both endpoints, without the queue sizes.
fn connections(machine: &Lone) -> String {
    let words = ["-tnH", "state", "established", "dport", "=", ":8080"];
    let lines = programs::run(&mut machine.command(Path::new("ss"), &words)).1;
    let ends = |line: &str| line.split_whitespace().skip(2).collect::<Vec<_>>().join(" ");
    lines.lines().map(ends).collect::<Vec<_>>().join("\n")
}

#[test]
fn certificate_is_renewed_under_open_connections() {
    let Some(mut machine) = Lone::make() else {
        return;
    };
    let file = machine.path("node.toml");
    let (code, _, err) = machine.run("strowgerd", &["init", "--config", &file]);
    assert_eq!(code, 0, "{err}");
    let folder = tempfile::tempdir().expect("temp dir");
    let clock = Clock::real(folder.path());
    let daemon = machine.start_with(&clock.environment());
    let first = eventually(DEADLINE, "the node reports its certificate expiry", || end(&machine, None));
    println!("the certificate expires at {first}");
    let follow = ["events", "--output", "json"];
    let mut follower = machine.command(&programs::path("strowger"), &follow);
    let mut follower = follower
        .env("STROWGER_API", format!("https://{OWN}:8080"))
        .env("STROWGER_TOKEN_FILE", machine.path("data/admin.token"))
        .env("STROWGER_CA_FILE", machine.path("data/ca.pem"))
        .stdout(Stdio::null())
        .spawn()
        .expect("the CLI starts");
    let open =
        eventually(DEADLINE, "a client is connected", || Some(connections(&machine)).filter(|open| !open.is_empty()));

    clock.leap(daemon, FORTY_DAYS_H);
    let later = clock.moved_to(clock.now().plus(40 * 86_400));
    let second =
        eventually(DEADLINE, "the certificate is renewed", || end(&machine, Some(&later)).filter(|end| *end != first));
    println!("forty days later it expires at {second}");
    assert!(second > first);
    let still = connections(&machine);
    assert!(still.contains(open.trim()), "{open} became {still}");
    // A client whose clock was not advanced reports clock skew.
    let (code, _, err) = ask(&machine, None, &["node", "list"]);
    assert_eq!(code, 4);
    assert!(err.contains("clock skew: local time is"), "{err}");
    println!("{err}");
    let _ = follower.kill();
    let _ = follower.wait();
}
