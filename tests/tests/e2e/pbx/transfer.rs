//! Blind transfer from a real phone: the caller is connected to the target, and the original call resumes if the target
//! is unreachable.

use std::net::SocketAddr;

use strowger_tests::baresip::{Account, Baresip};
use strowger_tests::cluster::Cluster;
use strowger_tests::poll::{DEADLINE, eventually};

/// The transferor, target and status of each transfer in the CDR of the call from `from`.
fn transfers(cluster: &Cluster, from: &str) -> Vec<(String, String, u64)> {
    let record = eventually(DEADLINE, "the CDR is written", || {
        let records = cluster.any_api().cdrs()?;
        let own: Vec<_> = records.into_iter().filter(|row| row["from"] == from).collect();
        assert!(own.len() < 2, "duplicate CDRs: {own:#?}");
        own.into_iter().next()
    });
    let text = |value: &serde_json::Value| value.as_str().unwrap_or_default().to_owned();
    let rows = record["transfers"].as_array().cloned().unwrap_or_default();
    rows.iter().map(|row| (text(&row["by"]), text(&row["to"]), row["status"].as_u64().unwrap_or(0))).collect()
}

#[test]
fn baresip_passes_its_caller_on() {
    let cluster = Cluster::single("basic.toml");
    let server: SocketAddr = cluster.service(0);
    let secrets = ["1003", "1004", "1005"].map(|user| cluster.password(user));
    let account = Account {
        address: "127.0.0.71".parse().expect("an address"),
        port: 0,
        server: Some(server),
        user: "1003",
        password: &secrets[0],
        transport: "udp",
        tone_hz: 440,
        answers: false,
    };
    let mut caller = Baresip::start(&account);
    let mut called = Baresip::start(&Account {
        address: "127.0.0.72".parse().expect("an address"),
        user: "1004",
        password: &secrets[1],
        tone_hz: 620,
        answers: true,
        ..account.clone()
    });
    let mut third = Baresip::start(&Account {
        address: "127.0.0.74".parse().expect("an address"),
        user: "1005",
        password: &secrets[2],
        tone_hz: 880,
        answers: true,
        ..account.clone()
    });
    for phone in [&mut caller, &mut called, &mut third] {
        assert!(phone.registers(DEADLINE), "{:?}", phone.events());
    }
    caller.dial(&format!("sip:1004@{}", server.ip()));
    assert!(called.wait_for("CALL_ESTABLISHED", DEADLINE));
    eventually(DEADLINE, "two-way audio", || (caller.tenths_of(620) >= 5 && called.tenths_of(440) >= 5).then_some(()));
    // 1006 is not registered, so the transfer fails and the original call resumes.
    called.command("transfer", &format!("sip:1006@{}", server.ip()));
    assert!(called.wait_for("TRANSFER_FAILED", DEADLINE), "{:?}", called.events());
    let before = caller.tenths_of(620);
    eventually(DEADLINE, "the original call resumes", || (caller.tenths_of(620) >= before + 10).then_some(()));
    called.command("transfer", &format!("sip:1005@{}", server.ip()));
    assert!(third.wait_for("CALL_ESTABLISHED", DEADLINE), "{:?}", third.events());
    eventually(DEADLINE, "two-way audio between caller and target", || {
        (caller.tenths_of(880) >= 10 && third.tenths_of(440) >= 10).then_some(())
    });
    assert!(called.wait_for("CALL_CLOSED", DEADLINE), "{:?}", called.events());
    caller.hang_up();
    assert!(third.wait_for("CALL_CLOSED", DEADLINE), "{:?}", third.events());
    let passed = [("1006", 480), ("1005", 200)];
    let passed = passed.map(|(to, status)| ("1004".to_owned(), to.to_owned(), status));
    assert_eq!(transfers(&cluster, "1003"), passed);
}
