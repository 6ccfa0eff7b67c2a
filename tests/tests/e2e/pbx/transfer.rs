//! Blind transfer from a real phone: the caller is connected to the target, and the original call resumes if the target
//! is unreachable.

use std::net::SocketAddr;

use strowger_tests::baresip::{Account, Baresip};
use strowger_tests::cluster::Cluster;
use strowger_tests::poll::{DEADLINE, eventually};

/// The transferor, target and status of each transfer in the CDR of the call from `from`.
fn transfers(cluster: &Cluster, from: &str) -> Vec<(String, String, u64)> {
    let cdr = eventually(DEADLINE, "the CDR is written", || {
        let records = cluster.any_api().cdrs()?;
        let matching: Vec<_> = records.into_iter().filter(|row| row["from"] == from).collect();
        assert!(matching.len() < 2, "duplicate CDRs: {matching:#?}");
        matching.into_iter().next()
    });
    let text = |value: &serde_json::Value| value.as_str().unwrap_or_default().to_owned();
    let rows = cdr["transfers"].as_array().cloned().unwrap_or_default();
    rows.iter().map(|row| (text(&row["by"]), text(&row["to"]), row["status"].as_u64().unwrap_or(0))).collect()
}

#[test]
fn baresip_blind_transfers_a_call() {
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
        auto_answer: false,
    };
    let mut caller = Baresip::start(&account);
    let mut callee = Baresip::start(&Account {
        address: "127.0.0.72".parse().expect("an address"),
        user: "1004",
        password: &secrets[1],
        tone_hz: 620,
        auto_answer: true,
        ..account.clone()
    });
    let mut target = Baresip::start(&Account {
        address: "127.0.0.74".parse().expect("an address"),
        user: "1005",
        password: &secrets[2],
        tone_hz: 880,
        auto_answer: true,
        ..account.clone()
    });
    for phone in [&mut caller, &mut callee, &mut target] {
        assert!(phone.wait_registered(DEADLINE), "{:?}", phone.events());
    }
    caller.dial(&format!("sip:1004@{}", server.ip()));
    assert!(callee.wait_for("CALL_ESTABLISHED", DEADLINE));
    eventually(DEADLINE, "two-way audio", || {
        (caller.tone_windows(620) >= 5 && callee.tone_windows(440) >= 5).then_some(())
    });
    // 1006 is not registered, so the transfer fails and the original call resumes.
    callee.command("transfer", &format!("sip:1006@{}", server.ip()));
    assert!(callee.wait_for("TRANSFER_FAILED", DEADLINE), "{:?}", callee.events());
    let before = caller.tone_windows(620);
    eventually(DEADLINE, "the original call resumes", || (caller.tone_windows(620) >= before + 10).then_some(()));
    callee.command("transfer", &format!("sip:1005@{}", server.ip()));
    assert!(target.wait_for("CALL_ESTABLISHED", DEADLINE), "{:?}", target.events());
    eventually(DEADLINE, "two-way audio between caller and target", || {
        (caller.tone_windows(880) >= 10 && target.tone_windows(440) >= 10).then_some(())
    });
    assert!(callee.wait_for("CALL_CLOSED", DEADLINE), "{:?}", callee.events());
    caller.hang_up();
    assert!(target.wait_for("CALL_CLOSED", DEADLINE), "{:?}", target.events());
    let expected = [("1006", 480), ("1005", 200)];
    let expected = expected.map(|(to, status)| ("1004".to_owned(), to.to_owned(), status));
    assert_eq!(transfers(&cluster, "1003"), expected);
}
