//! Invalid input yields a clear error and leaves the node running.

use std::collections::BTreeSet;
use std::net::{SocketAddr, UdpSocket};
use std::path::Path;
use std::time::Duration;

use strowger_tests::binaries::{run, strowgerd};
use strowger_tests::cluster::Cluster;
use strowger_tests::phone::Phone;
use strowger_tests::poll::{DEADLINE, eventually, poll_until};
use strowger_tests::torture;

/// Asserts that the command failed with exit code `code` and printed an `SW` error code.
fn assert_rejected(what: &str, output: &(i32, String, String), code: i32) {
    let (actual, out, err) = output;
    assert_eq!(*actual, code, "{what}: exit code; stdout {out:?}, stderr {err:?}");
    let line = err.lines().find(|line| line.contains("SW")).unwrap_or_default();
    let digits = line.split("SW").nth(1).and_then(|rest| rest.get(..4)).unwrap_or_default();
    assert!(digits.parse::<u16>().is_ok(), "{what}: no error code in {err:?}");
    assert!(!err.contains("panicked"), "{what}: {err}");
    println!("{what}: {line}");
}

#[test]
fn node_survives_sip_torture_messages() {
    let cluster = Cluster::single("basic.toml");
    let server = cluster.service(0);
    // The Via headers name hosts that do not exist, so responses go to the source address, at the Via port or its
    // default.
    let socket = UdpSocket::bind("127.0.0.62:5060").expect("the address is free");
    socket.set_read_timeout(Some(Duration::from_millis(150))).expect("a UDP socket");
    let prober = Phone::new("127.0.0.63".parse().expect("an address"), "watch", "", 440);
    let (mut results, mut received) = (Vec::new(), BTreeSet::new());
    for case in torture::cases() {
        let name = case.name;
        socket.send_to(&case.bytes, server).expect("datagram sent");
        let mut statuses = Vec::new();
        let mut buffer = [0u8; 65_535];
        while let Ok((length, _)) = socket.recv_from(&mut buffer) {
            let text = String::from_utf8_lossy(&buffer[..length]).into_owned();
            if !received.insert(text.clone()) {
                // The rejection of an earlier INVITE is retransmitted, because the test sends no ACK.
                continue;
            }
            let status = text.strip_prefix("SIP/2.0 ").and_then(|rest| rest.get(..3)?.parse().ok());
            statuses.extend(status.filter(|status: &u16| *status >= 200));
            if statuses.len() == 1 {
                break;
            }
        }
        if case.is_parsable() {
            assert!(!statuses.contains(&400), "{name} is valid but got 400");
        }
        assert_eq!(prober.options(server), Some(200), "the node responds after {name}");
        results.push(format!("{name}: {}", statuses.first().map_or("-".into(), u16::to_string)));
    }
    println!("{}", results.join(", "));
    let text = cluster.api(1).get("/metrics").expect("a response").text;
    let drops: Vec<&str> =
        text.lines().filter(|line| line.contains("drop") && !line.starts_with('#') && !line.ends_with(" 0")).collect();
    assert!(!drops.is_empty(), "drops are counted with their cause");
    println!("{}", drops.join("\n"));
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
    let health = cluster.api(1).get("/health/live").expect("a response");
    assert_eq!(health.status, 200);
}

#[test]
fn invalid_site_files_and_commands_are_rejected() {
    let cluster = Cluster::single("basic.toml");
    let dir = cluster.site_dir();
    let valid = std::fs::read_to_string(dir.join("basic.toml")).expect("readable site file");
    let apply = |name: &str, text: &str| {
        let path = dir.join(name);
        std::fs::write(&path, text).expect("writable directory");
        cluster.command(&["site", "apply", path.to_str().expect("plain ASCII")])
    };

    let with_unknown_key = format!("{valid}\n[[queue]]\nname = \"second\"\ncolour = \"red\"\n");
    let line = with_unknown_key.lines().position(|line| line.starts_with("colour")).expect("the unknown key") + 1;
    let output = apply("unknown-key.toml", &with_unknown_key);
    assert_rejected("an unknown key in a site file", &output, 5);
    assert!(output.2.contains("unknown-key.toml"), "names the file: {}", output.2);
    assert!(output.2.contains(&format!("{line}")), "names line {line}: {}", output.2);
    assert!(output.2.contains("colour"), "names the key: {}", output.2);

    let output = apply("dangling.toml", &valid.replace("queue:main", "queue:nowhere"));
    assert_rejected("a number routed to a missing queue", &output, 5);

    std::fs::write(dir.join("hold.wav"), b"RIFF\xff\xff\xff\xffWAVEjunk").expect("a file");
    assert_rejected("a corrupt WAV", &apply("corrupt-wav.toml", &valid), 5);
    std::fs::remove_file(dir.join("hold.wav")).expect("written above");
    assert_rejected("a missing WAV", &apply("missing-wav.toml", &valid), 5);

    let (code, _, err) = cluster.command(&["site", "apply", "nowhere.toml"]);
    assert!(code == 3 || code == 5, "a missing site file: {code} {err}");
    let (code, _, _) = cluster.command(&["queue", "show", "nowhere"]);
    assert_eq!(code, 3, "a missing queue is reported as not found");
    let (code, _, _) = cluster.command(&["conquer"]);
    assert_eq!(code, 2, "an unknown subcommand is a usage error");
    let unauthenticated = cluster.api(1).with_token("not the token");
    assert_eq!(unauthenticated.get("/v1/calls").expect("a response").status, 401);
}

#[test]
fn second_daemon_and_invalid_node_files_are_rejected() {
    let cluster = Cluster::single("basic.toml");
    let file = cluster.dir().join("n1/node.toml");
    let run_with = |path: &Path| {
        let mut command = strowgerd();
        command.arg("run").arg("--config").arg(path);
        run(&mut command)
    };
    assert_rejected("a second daemon on the same data directory", &run_with(&file), 1);

    let text = std::fs::read_to_string(&file).expect("readable node file");
    let invalid = cluster.dir().join("n1/odd.toml");
    std::fs::write(&invalid, text.replacen("[listen]", "[listen]\ncolour = \"red\"", 1)).expect("writable directory");
    let output = run_with(&invalid);
    assert_rejected("an unknown key in a node file", &output, 5);
    assert!(output.2.contains("odd.toml") && output.2.contains("colour"), "{}", output.2);

    let output = run_with(&cluster.dir().join("n1/nowhere.toml"));
    assert!(matches!(output.0, 3 | 5), "a missing node file: {output:?}");

    let ready =
        poll_until(DEADLINE, || cluster.api(1).get("/health/ready").ok().filter(|response| response.status == 200));
    assert!(ready.is_some(), "the first daemon keeps serving");
}

#[test]
fn rtp_port_exhaustion_rejects_calls_and_recovers() {
    let mut cluster = Cluster::start("basic.toml");
    let number = 2;
    cluster.terminate(number);
    let path = cluster.dir().join("n2/node.toml");
    let text = std::fs::read_to_string(&path).expect("readable node file");
    let small: String = text
        .lines()
        .map(|line| match line.trim_start().starts_with("rtp") {
            true => "rtp = \"20000-20007\"\n".to_owned(),
            false => format!("{line}\n"),
        })
        .collect();
    std::fs::write(&path, small).expect("writable node file");
    cluster.restart(number);
    let server: SocketAddr = eventually(DEADLINE, "node 2 holds an address again", || {
        cluster.sip().iter().copied().find(|&address| cluster.holder(address) == number)
    });
    let phone = Phone::new("127.0.0.64".parse().expect("an address"), "5550002", "", 440);
    let mut calls = Vec::new();
    let rejected_status = (0..12).find_map(|_| {
        let call = phone.call(server, "4008");
        if call.answered(DEADLINE) {
            calls.push(call);
            return None;
        }
        call.view().status
    });
    assert_eq!(rejected_status, Some(503), "after {} calls", calls.len());
    println!("{} calls fit, the next got 503", calls.len());
    for call in &calls {
        call.hang_up();
    }
    let try_call = || {
        let call = phone.call(server, "4008");
        let answered = call.answered(DEADLINE);
        call.hang_up();
        answered.then_some(())
    };
    eventually(DEADLINE, "the ports are released", try_call);

    // One extension is limited to a quarter of the ports, even on a trusted network. Here that is one call.
    let trusted = "127.0.0.1".parse().expect("an address");
    let extension = Phone::new(trusted, "1003", &cluster.password("1003"), 500);
    let first = extension.call(server, "4008");
    assert!(first.answered(DEADLINE), "{:?}", first.view());
    let second = extension.call(server, "4008").ended(DEADLINE);
    assert_eq!(second.and_then(|view| view.status), Some(403));
    eventually(DEADLINE, "other callers still get ports", try_call);
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
