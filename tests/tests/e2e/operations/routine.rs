//! Routine operations on a running cluster: digest algorithms, imports, environment overrides and node removal.

use std::fmt::Write as _;
use std::net::IpAddr;
use std::time::Instant;

use strowger_tests::baresip::{Account, Baresip};
use strowger_tests::cluster::{Cluster, GREETING_HZ};
use strowger_tests::phone::Phone;
use strowger_tests::poll::{DEADLINE, eventually};

fn loopback(octet: u8) -> IpAddr {
    IpAddr::from([127, 0, 0, octet])
}

/// Applies the site with these digest algorithms.
fn set_digest_algorithms(cluster: &Cluster, algorithms: &str) {
    let dir = cluster.site_dir();
    let text = std::fs::read_to_string(dir.join("basic.toml")).expect("readable site file");
    let text = text.replace("digest = [\"MD5\"]", &format!("digest = [{algorithms}]"));
    let file = dir.join("digest.toml");
    std::fs::write(&file, text).expect("writable directory");
    let file = file.to_str().expect("plain ASCII");
    let (code, _, err) = cluster.command(&["site", "apply", file]);
    assert_eq!(code, 0, "{err}");
}

/// Calls 4008 and asserts that the greeting plays.
fn assert_greeting(cluster: &Cluster, phone: &Phone) {
    let call = phone.call(cluster.service(4), "4008");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    call.wait(DEADLINE, |_| call.audio().detects_tone(GREETING_HZ)).expect("the greeting plays");
    call.hang_up();
}

#[test]
fn phones_authenticate_with_configured_digest_algorithms() {
    let cluster = Cluster::single("basic.toml");
    let secret = cluster.password("1003");
    let mut baresip = Baresip::start(&Account {
        address: loopback(81),
        port: 0,
        server: Some(cluster.service(0)),
        user: "1003",
        password: &secret,
        transport: "udp",
        tone_hz: 440,
        auto_answer: false,
    });
    baresip.dial(&format!("sip:4008@{}", cluster.service(0).ip()));
    assert!(baresip.wait_for("CALL_ESTABLISHED", DEADLINE), "{:?}", baresip.events());
    eventually(DEADLINE, "baresip receives the greeting", || (baresip.tone_windows(GREETING_HZ) >= 5).then_some(()));
    baresip.hang_up();
    println!("MD5: baresip registered, called 4008 and received the greeting");

    let phone = |user: &str| Phone::new(loopback(82), user, &cluster.password(user), 440);
    let (modern, legacy) = (phone("1005"), phone("1006"));
    legacy.use_md5_only();
    let register = |phone: &Phone| phone.register(cluster.service(2), 120);
    set_digest_algorithms(&cluster, "\"SHA-256\", \"MD5\"");
    eventually(DEADLINE, "the phone registers with SHA-256, offered first", || {
        (register(&modern) == Some(200)).then_some(())
    });
    assert_eq!(register(&legacy), Some(200), "MD5, offered second");
    assert_greeting(&cluster, &modern);
    assert_greeting(&cluster, &legacy);
    println!("SHA-256, MD5: phones with either algorithm register and call");

    set_digest_algorithms(&cluster, "\"SHA-256\"");
    eventually(DEADLINE, "MD5 is no longer offered", || {
        // The phone gets no challenge that it can answer, and gives up without a final status.
        register(&legacy).is_none().then_some(())
    });
    assert_eq!(register(&modern), Some(200));
    assert_greeting(&cluster, &modern);
    let impostor = Phone::new(loopback(82), "1005", "a wrong secret", 440);
    assert_eq!(register(&impostor), Some(401));
    println!("SHA-256: the phone registers and calls 4008; a wrong password is rejected");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
fn bulk_import_env_overrides_and_node_removal() {
    let mut cluster = Cluster::start("basic.toml");
    let mut csv = String::from("extension,password\n");
    for n in 0..10_000 {
        writeln!(csv, "{},secret-{n}", 20_000 + n).expect("a string");
    }
    let file = cluster.site_dir().join("users.csv");
    std::fs::write(&file, csv).expect("writable directory");
    let file = file.to_str().expect("plain ASCII").to_owned();
    let started = Instant::now();
    let (code, out, err) = cluster.command(&["extension", "import", &file]);
    let elapsed = started.elapsed();
    assert_eq!(code, 0, "{err}");
    assert!(out.contains("10000 added"), "{out}");
    println!("10,000 extensions imported in {elapsed:?}: {}", out.trim());
    std::fs::write(&file, "extension,password\n20000,a\n4008,b\n").expect("writable directory");
    let (code, _, err) = cluster.command(&["extension", "import", &file]);
    assert_eq!(code, 5, "{err}");
    assert!(err.contains("SW0209") && err.contains("users.csv:3"), "{err}");
    let rejected = format!("{file}.rejected.csv");
    let text = std::fs::read_to_string(&rejected).expect("a reject file");
    std::fs::write(&rejected, text.replace("4008,b", "4777,b")).expect("writable directory");
    let (_, out, err) = cluster.command(&["extension", "import", "--dry-run", &rejected]);
    assert!(out.contains("1 added, 1 updated"), "{out}{err}");

    cluster.terminate(2);
    cluster.restart(2);
    set_digest_algorithms(&cluster, "\"MD5\", \"SHA-256\"");
    let address_of = |node: u64| {
        let addresses = cluster.sip().iter().copied();
        addresses.into_iter().find(|address| cluster.holder(*address) == node)
    };
    let node2_address = eventually(DEADLINE, "node 2 holds an address again", || address_of(2));
    let phone = Phone::new(loopback(83), "29999", "secret-9999", 440);
    assert_eq!(phone.register(node2_address, 120), Some(200), "after restart and site apply");
    println!("29999 registers on the restarted node after another site apply");

    let prober = Phone::new(loopback(84), "watch", "", 440);
    let node3_address = eventually(DEADLINE, "node 3 holds an address", || address_of(3));
    let is_rate_limited = |cluster: &Cluster| {
        let labels = [("protocol", "sip"), ("cause", "rate_limited")];
        let api = cluster.api(3);
        api.metric("strowger_dropped_total", &labels).unwrap_or(0.0) > 0.5
    };
    for _ in 0..60 {
        assert_eq!(prober.options(node3_address), Some(200));
    }
    assert!(!is_rate_limited(&cluster), "60 requests are within the node file's limit");
    cluster.terminate(3);
    let misspelled = [("STROWGER__LIMITS__PER_SOURCE_RSP", "1")];
    let (code, _, err) = cluster.run_until_exit(3, &misspelled);
    assert!(code != 0 && code != 124, "{code}: {err}");
    assert!(err.contains("SW0103") && err.contains(misspelled[0].0), "{err}");
    println!("{}", err.trim());
    cluster.restart_with(3, &[("STROWGER__LIMITS__PER_SOURCE_RPS", "1")]);
    let node3_address = eventually(DEADLINE, "node 3 holds an address again", || {
        let mut addresses = cluster.sip().iter().copied();
        addresses.find(|address| cluster.holder(*address) == 3)
    });
    let socket = std::net::UdpSocket::bind("127.0.0.84:0").expect("a free port");
    eventually(DEADLINE, "the daemon enforces the overridden limit", || {
        // The holder may not have bound the address yet.
        for _ in 0..20 {
            socket.send_to(b"OPTIONS sip:x SIP/2.0\r\n\r\n", node3_address).expect("loopback");
        }
        is_rate_limited(&cluster).then_some(())
    });

    cluster.terminate(3);
    eventually(DEADLINE, "node 3 is reported down", || {
        let nodes = cluster.api(1).list("/v1/nodes")?;
        let down = |node: &serde_json::Value| node["id"] == "node_3" && node["state"] == "down";
        nodes.iter().any(down).then_some(())
    });
    let (code, _, err) = cluster.command(&["node", "remove", "3"]);
    assert_eq!(code, 0, "{err}");
    let (code, _, err) = cluster.run_until_exit(3, &[]);
    assert_eq!(code, 1, "{err}");
    assert!(err.contains("SW0404"), "{err}");
    println!("the removed node exits: {}", err.trim());
    assert_eq!(phone.register(node2_address, 120), Some(200), "the remaining nodes keep serving");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
