//! Routine operations on a running cluster: digest algorithms, imports, environment overrides and node removal.

use std::fmt::Write as _;
use std::net::IpAddr;
use std::time::Instant;

use strowger_tests::baresip::{Account, Baresip};
use strowger_tests::cluster::{Cluster, GREETING_HZ};
use strowger_tests::phone::Phone;
use strowger_tests::poll::{DEADLINE, eventually};

fn local(last: u8) -> IpAddr {
    IpAddr::from([127, 0, 0, last])
}

/// Applies the site with these digest algorithms.
fn offer(cluster: &Cluster, algorithms: &str) {
    let folder = cluster.site_folder();
    let text = std::fs::read_to_string(folder.join("basic.toml")).expect("readable site file");
    let text = text.replace("digest = [\"MD5\"]", &format!("digest = [{algorithms}]"));
    let file = folder.join("digest.toml");
    std::fs::write(&file, text).expect("writable directory");
    let file = file.to_str().expect("plain ASCII");
    let (code, _, err) = cluster.command(&["site", "apply", file]);
    assert_eq!(code, 0, "{err}");
}

/// Calls 4008 and asserts that the greeting plays.
fn is_greeted(cluster: &Cluster, phone: &Phone) {
    let call = phone.call(cluster.service(4), "4008");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    call.wait(DEADLINE, |_| call.audio().hears(GREETING_HZ)).expect("the greeting plays");
    call.hang_up();
}

#[test]
fn phones_authenticate_with_the_algorithms_of_the_site() {
    let cluster = Cluster::single("basic.toml");
    let secret = cluster.password("1003");
    let mut baresip = Baresip::start(&Account {
        address: local(81),
        port: 0,
        server: Some(cluster.service(0)),
        user: "1003",
        password: &secret,
        transport: "udp",
        tone_hz: 440,
        answers: false,
    });
    baresip.dial(&format!("sip:4008@{}", cluster.service(0).ip()));
    assert!(baresip.wait_for("CALL_ESTABLISHED", DEADLINE), "{:?}", baresip.events());
    eventually(DEADLINE, "baresip receives the greeting", || (baresip.tenths_of(GREETING_HZ) >= 5).then_some(()));
    baresip.hang_up();
    println!("MD5: baresip registered, called 4008 and received the greeting");

    let phone = |user: &str| Phone::new(local(82), user, &cluster.password(user), 440);
    let (new, old) = (phone("1005"), phone("1006"));
    old.speak_md5_only();
    let registers = |phone: &Phone| phone.register(cluster.service(2), 120);
    offer(&cluster, "\"SHA-256\", \"MD5\"");
    eventually(DEADLINE, "the phone registers with SHA-256, offered first", || {
        (registers(&new) == Some(200)).then_some(())
    });
    assert_eq!(registers(&old), Some(200), "MD5, offered second");
    is_greeted(&cluster, &new);
    is_greeted(&cluster, &old);
    println!("SHA-256, MD5: phones with either algorithm register and call");

    offer(&cluster, "\"SHA-256\"");
    eventually(DEADLINE, "MD5 is no longer offered", || {
        // The phone gets no challenge that it can answer, and gives up without a final status.
        registers(&old).is_none().then_some(())
    });
    assert_eq!(registers(&new), Some(200));
    is_greeted(&cluster, &new);
    let stranger = Phone::new(local(82), "1005", "a wrong secret", 440);
    assert_eq!(registers(&stranger), Some(401));
    println!("SHA-256: the phone registers and calls 4008; a wrong password is rejected");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
fn imports_settings_and_removal_of_a_node() {
    let mut cluster = Cluster::start("basic.toml");
    let mut csv = String::from("extension,password\n");
    for n in 0..10_000 {
        writeln!(csv, "{},secret-{n}", 20_000 + n).expect("a string");
    }
    let file = cluster.site_folder().join("users.csv");
    std::fs::write(&file, csv).expect("writable directory");
    let file = file.to_str().expect("plain ASCII").to_owned();
    let begun = Instant::now();
    let (code, out, err) = cluster.command(&["extension", "import", &file]);
    let took = begun.elapsed();
    assert_eq!(code, 0, "{err}");
    assert!(out.contains("10000 added"), "{out}");
    println!("10,000 extensions imported in {took:?}: {}", out.trim());
    std::fs::write(&file, "extension,password\n20000,a\n4008,b\n").expect("writable directory");
    let (code, _, err) = cluster.command(&["extension", "import", &file]);
    assert_eq!(code, 5, "{err}");
    assert!(err.contains("SW0209") && err.contains("users.csv:3"), "{err}");
    let rejected = format!("{file}.rejected.csv");
    let text = std::fs::read_to_string(&rejected).expect("a reject file");
    std::fs::write(&rejected, text.replace("4008,b", "4777,b")).expect("writable directory");
    let (_, out, err) = cluster.command(&["extension", "import", "--dry-run", &rejected]);
    assert!(out.contains("1 added, 1 updated"), "{out}{err}");

    cluster.end(2);
    cluster.restart(2);
    offer(&cluster, "\"MD5\", \"SHA-256\"");
    let held = |node: u64| {
        let held = cluster.sip().iter().copied();
        held.into_iter().find(|one| cluster.holder(*one) == node)
    };
    let at_two = eventually(DEADLINE, "node 2 holds an address again", || held(2));
    let phone = Phone::new(local(83), "29999", "secret-9999", 440);
    assert_eq!(phone.register(at_two, 120), Some(200), "after restart and site apply");
    println!("29999 registers on the restarted node after another site apply");

    let watcher = Phone::new(local(84), "watch", "", 440);
    let at_three = eventually(DEADLINE, "node 3 holds an address", || held(3));
    let limited = |cluster: &Cluster| {
        let labels = [("protocol", "sip"), ("cause", "rate_limited")];
        let api = cluster.api(3);
        api.metric("strowger_dropped_total", &labels).unwrap_or(0.0) > 0.5
    };
    for _ in 0..60 {
        assert_eq!(watcher.options(at_three), Some(200));
    }
    assert!(!limited(&cluster), "60 requests are within the node file's limit");
    cluster.end(3);
    let wrong = [("STROWGER__LIMITS__PER_SOURCE_RSP", "1")];
    let (code, _, err) = cluster.run_to_its_end(3, &wrong);
    assert!(code != 0 && code != 124, "{code}: {err}");
    assert!(err.contains("SW0103") && err.contains(wrong[0].0), "{err}");
    println!("{}", err.trim());
    cluster.restart_with(3, &[("STROWGER__LIMITS__PER_SOURCE_RPS", "1")]);
    let at_three = eventually(DEADLINE, "node 3 holds an address again", || {
        let mut held = cluster.sip().iter().copied();
        held.find(|one| cluster.holder(*one) == 3)
    });
    let socket = std::net::UdpSocket::bind("127.0.0.84:0").expect("a free port");
    eventually(DEADLINE, "the daemon enforces the overridden limit", || {
        // The holder may not have bound the address yet.
        for _ in 0..20 {
            socket.send_to(b"OPTIONS sip:x SIP/2.0\r\n\r\n", at_three).expect("loopback");
        }
        limited(&cluster).then_some(())
    });

    cluster.end(3);
    eventually(DEADLINE, "node 3 is reported down", || {
        let nodes = cluster.api(1).list("/v1/nodes")?;
        let down = |node: &serde_json::Value| node["id"] == "node_3" && node["state"] == "down";
        nodes.iter().any(down).then_some(())
    });
    let (code, _, err) = cluster.command(&["node", "remove", "3"]);
    assert_eq!(code, 0, "{err}");
    let (code, _, err) = cluster.run_to_its_end(3, &[]);
    assert_eq!(code, 1, "{err}");
    assert!(err.contains("SW0404"), "{err}");
    println!("the removed node exits: {}", err.trim());
    assert_eq!(phone.register(at_two, 120), Some(200), "the remaining nodes keep serving");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
