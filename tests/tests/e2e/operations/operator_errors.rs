//! Common operator errors: a wrong address, missing privileges, a full disk, a rotated log. Each is either harmless or
//! reported within seconds.
//!
//! Three nodes run in network namespaces on one bridge, with small disks. The tests are skipped without the necessary
//! privileges.

use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use serde_json::Value;
use strowger_tests::latency;
use strowger_tests::netns_cluster::host_faults::Disk;
use strowger_tests::netns_cluster::site::{FailoverMode, Site, passwords, secret};
use strowger_tests::netns_cluster::{NetnsCluster, floating, nth_phone_ip, phone_ip, service};
use strowger_tests::phone::{Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::standalone_host::{HOST_ADDRESS, StandaloneHost};

/// An error must be reported within this time.
const REPORT_DEADLINE: Duration = Duration::from_secs(5);

fn site() -> Site {
    Site::new(FailoverMode::Address, (1..=3).map(floating))
}

/// The host that holds a service address, as reported by `node`.
fn holder(cluster: &NetnsCluster, node: u8, address: u8) -> Option<u8> {
    let expected = floating(address).ip().to_string();
    let status = cluster.api(node).get("/v1/cluster").ok()?.json;
    let rows = status["service_addresses"].as_array()?.clone();
    let row = rows.into_iter().find(|row| row["address"] == *expected)?;
    let id = row["node"].as_str()?.strip_prefix("node_")?.parse().ok()?;
    cluster.machine(id)
}

fn alarms(cluster: &NetnsCluster, node: u8) -> Vec<Value> {
    let overview = cluster.api(node).get("/v1/overview").ok();
    let alarms = overview.and_then(|response| response.json["alarms"].as_array().cloned());
    alarms.unwrap_or_default()
}

fn wait_for_alarm(cluster: &NetnsCluster, node: u8, code: &str) -> String {
    latency::measure(REPORT_DEADLINE, code, || {
        let alarms = alarms(cluster, node);
        let alarm = alarms.into_iter().find(|alarm| alarm["code"] == code)?;
        Some(alarm["what"].as_str()?.to_owned())
    })
}

fn registered_phone(address_index: u8, user: &str) -> Phone {
    let phone = Phone::new(phone_ip(), user, &secret(user), 440);
    eventually(DEADLINE, "the phone is registered", || {
        (phone.register(floating(address_index), 600) == Some(200)).then_some(())
    });
    phone.set_policy(Policy::Answer { after: Duration::ZERO, talk_time: None });
    phone
}

/// Calls through a service address. Returns the call, or its final status if it is not
/// answered.
fn place_call(phone: &Phone, address_index: u8, to: &str) -> Result<strowger_tests::phone::Call, Option<u16>> {
    let call = phone.call(floating(address_index), to);
    if call.answered(DEADLINE) {
        return Ok(call);
    }
    Err(call.view().status)
}

#[test]
fn invalid_service_address_is_rejected_on_apply() {
    let Some(cluster) = NetnsCluster::start(site().text(), &passwords()) else {
        return;
    };
    let router = phone_ip().to_string();
    let cases = [
        (service(2).ip().to_string(), "is the host address of node_2"),
        ("198.51.100.7".to_owned(), "is outside the nodes' subnets"),
        (router.clone(), "IP address conflict with another host"),
    ];
    for (address, reason) in cases {
        let invalid = SocketAddr::new(address.parse().expect("an address"), 5060);
        let invalid = Site::new(FailoverMode::Address, [floating(1), invalid]);
        let file = cluster.file("wrong.toml");
        std::fs::write(&file, invalid.text()).expect("writable directory");
        let file = file.to_str().expect("plain ASCII");
        for dry_run in [true, false] {
            let args = ["site", "apply", file, "--dry-run"];
            let (code, _, err) = cluster.command(&args[..if dry_run { 4 } else { 3 }]);
            println!("{}", err.trim());
            assert_eq!(code, 5, "{err}");
            assert!(err.contains("SW0119") && err.contains(reason), "{err}");
        }
    }
    for number in cluster.numbers() {
        let has_address = cluster.addresses(number).contains(&phone_ip());
        assert!(!has_address, "node {number} took {router}");
    }
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
fn unprivileged_node_releases_its_addresses_and_reports_why() {
    let Some(mut cluster) = NetnsCluster::start(site().text(), &passwords()) else {
        return;
    };
    let victim = cluster.leader() % 3 + 1;
    let other = victim % 3 + 1;
    let are_all_up = |cluster: &NetnsCluster| {
        let nodes = cluster.api(other).list("/v1/nodes")?;
        Some(nodes.iter().all(|node| node["state"] == "up"))
    };
    cluster.terminate(victim);
    // Otherwise the previous incarnation could be mistaken for the new one, and startup time would count towards the
    // alarm latency.
    eventually(DEADLINE, "the node is down", || (!are_all_up(&cluster)?).then_some(()));
    cluster.run_unprivileged(victim);
    eventually(DEADLINE, "the node is up", || are_all_up(&cluster)?.then_some(()));
    println!("{}", wait_for_alarm(&cluster, other, "SW0120"));
    let started = Instant::now();
    latency::measure(REPORT_DEADLINE, "the other nodes hold every address", || {
        let held = (1..=3).all(|address_index| {
            let holder = holder(&cluster, other, address_index);
            holder.is_some_and(|holder| {
                holder != victim && cluster.addresses(holder).contains(&floating(address_index).ip())
            })
        });
        held.then_some(())
    });
    println!("addresses failed over after {:?}", started.elapsed());
    latency::measure(REPORT_DEADLINE, "the readiness check reports the cause", || {
        let ready = cluster.api(victim).get("/health/ready").ok()?;
        assert_eq!(ready.status, 503, "{}", ready.text);
        ready.text.contains("CAP_NET_ADMIN").then_some(())
    });
    let (code, out, err) = cluster.command(&["doctor"]);
    assert_eq!(code, 0, "only a warning, because its addresses can fail over: {out}{err}");
    assert!(out.contains("CAP_NET_ADMIN"), "{out}");
    let log = cluster.log(victim);
    let is_logged = log.iter().any(|line| line.to_string().contains("CAP_NET_ADMIN"));
    assert!(is_logged, "the cause is logged");
    let (phone, _callee) = (registered_phone(1, "1001"), registered_phone(2, "1002"));
    assert!(place_call(&phone, 3, "1002").is_ok());

    println!("restarting the node with privileges");
    cluster.terminate(victim);
    cluster.run(victim);
    cluster.wait_for_addresses();
    latency::measure(REPORT_DEADLINE, "all alarms clear", || alarms(&cluster, other).is_empty().then_some(()));
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
fn firewall_dropping_sip_raises_an_alarm() {
    let Some(cluster) = NetnsCluster::start(site().text(), &passwords()) else {
        return;
    };
    let blocked = eventually(DEADLINE, "the address is held", || holder(&cluster, 1, 2));
    let firewall = |rules: &str| {
        let result = cluster.on_machine(blocked, || Command::new("nft").arg(rules).status());
        assert!(result.is_ok_and(|status| status.success()), "nft {rules}");
    };
    firewall(
        "add table inet wall; add chain inet wall in { type filter hook input priority 0; }; \
         add rule inet wall in udp dport 5060 drop",
    );
    let raised = || {
        let alarms = alarms(&cluster, blocked).into_iter();
        let raised = alarms.filter(|alarm| alarm["code"] == "SW0654");
        raised.map(|alarm| alarm["what"].to_string()).collect()
    };
    let messages: Vec<String> =
        eventually(DEADLINE, "an alarm", || Some(raised()).filter(|messages: &Vec<String>| !messages.is_empty()));
    let address = floating(2).ip().to_string();
    assert!(messages.len() == 1 && messages[0].contains(&address), "{messages:?}");
    let (code, out, _) = cluster.command(&["doctor"]);
    assert!(code == 1 && out.contains("is not responding to SIP"), "{out}");
    firewall("delete table inet wall");
    eventually(DEADLINE, "the alarm clears", || raised().is_empty().then_some(()));
}

#[test]
#[ignore = "make test-long PART=failover"]
fn missing_route_to_carrier_raises_an_alarm() {
    let carrier = nth_phone_ip(7);
    let site = site().append(&format!(
        "[[trunk]]\nname = \"carrier\"\ndestinations = [\"sip:{carrier}:5070\"]\n\
         sources = [\"{carrier}/32\"]\nauth = \"ip\"\nqualify_s = 0\n"
    ));
    let Some(cluster) = NetnsCluster::start(site.text(), &passwords()) else {
        return;
    };
    let victim = eventually(DEADLINE, "the address is held", || holder(&cluster, 1, 2));
    let route = |verb: &str| {
        let args = ["route", verb, "blackhole", &carrier.to_string()];
        let result = cluster.on_machine(victim, || Command::new("ip").args(args).status());
        assert!(result.is_ok_and(|status| status.success()), "ip {args:?}");
    };
    let is_raised = || alarms(&cluster, victim).iter().any(|alarm| alarm["code"] == "SW0655");
    route("add");
    let caller = Phone::at((carrier, 5_070).into(), "4930123", "", 440);
    let _call = caller.call(floating(2), "1001");
    eventually(DEADLINE, "an alarm", || is_raised().then_some(()));
    let (code, out, _) = cluster.command(&["doctor"]);
    assert!(code == 1 && out.contains("has no return route"), "{out}");
    route("del");
    eventually(DEADLINE, "the alarm clears", || (!is_raised()).then_some(()));
}

#[test]
#[ignore = "make test-long PART=failover"]
fn full_disk_drains_node_until_space_is_freed() {
    let Some(mut cluster) = NetnsCluster::start(site().text(), &passwords()) else {
        return;
    };
    let victim = cluster.leader() % 3 + 1;
    let other = victim % 3 + 1;
    let dir = cluster.file("disk");
    let Some(disk) = Disk::mount(&dir, 160) else {
        return;
    };
    cluster.terminate(victim);
    cluster.move_data(victim, &dir.join("data"));
    cluster.run(victim);
    cluster.wait_for_addresses();
    let address_index = latency::measure(REPORT_DEADLINE, "each node holds an address", || {
        (1..=3).find(|address_index| holder(&cluster, other, *address_index) == Some(victim))
    });
    let (caller, _callee) = (registered_phone(address_index, "1001"), registered_phone(address_index, "1002"));
    let active_call = place_call(&caller, address_index, "1002").expect("answered");

    disk.fill_leaving(30);
    println!("{}", wait_for_alarm(&cluster, other, "SW0122"));
    assert_eq!(holder(&cluster, other, address_index), Some(victim), "low disk space only raises an alarm");
    // The disk fills so fast that the store may fail before the node reports it, in which case the node exits.
    let raised = latency::measure(REPORT_DEADLINE, "the other nodes report the failure", || {
        disk.fill();
        let alarms = alarms(&cluster, other);
        let codes = ["SW0126", "SW0614"];
        alarms.into_iter().find(|alarm| codes.iter().any(|code| alarm["code"] == *code))
    });
    println!("{}", raised["what"]);
    latency::measure(REPORT_DEADLINE, "the address fails over", || {
        let new_holder = holder(&cluster, other, address_index)?;
        (new_holder != victim).then_some(())
    });
    active_call.audio().clear_samples();
    let audio = active_call.wait(DEADLINE, |_| active_call.audio().detects_tone(440));
    assert!(audio.is_some(), "the call survives");
    active_call.hang_up();
    let new_call = place_call(&caller, address_index, "1002").expect("the other nodes accept new calls");
    new_call.hang_up();

    // If the node exited, restart it as a process supervisor would.
    if let Some(code) = cluster.exit_code(victim, REPORT_DEADLINE) {
        assert_eq!(code, 4);
        cluster.spawn(victim);
    }
    println!("freeing disk space");
    disk.clear();
    cluster.wait_for_addresses();
    eventually(DEADLINE, "all alarms clear", || alarms(&cluster, other).is_empty().then_some(()));
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
    cluster.terminate(victim);
}

#[test]
fn calls_survive_full_disks_on_all_nodes() {
    let Some(mut cluster) = NetnsCluster::start(site().text(), &passwords()) else {
        return;
    };
    let dir = cluster.file("disk");
    let Some(disk) = Disk::mount(&dir, 400) else {
        return;
    };
    for number in 1..=3 {
        cluster.terminate(number);
        cluster.move_data(number, &dir.join(format!("n{number}")));
    }
    cluster.run_all(&[1, 2, 3]);
    cluster.wait_for_addresses();
    let (caller, _callee) = (registered_phone(1, "1001"), registered_phone(2, "1002"));
    let active_call = place_call(&caller, 1, "1002").expect("answered");

    latency::measure(REPORT_DEADLINE, "an alarm reports that new calls are rejected", || {
        disk.fill();
        let alarms = alarms(&cluster, 1);
        let reports_rejection = |what: &str| what.contains("new calls") && what.contains("are rejected");
        let mut messages = alarms.iter().filter_map(|alarm| alarm["what"].as_str());
        messages.any(reports_rejection).then_some(())
    });
    assert_eq!(place_call(&caller, 1, "1002").err(), Some(Some(503)));
    let csv = cluster.file("more.csv");
    std::fs::write(&csv, "extension,password\n4001,secret\n").expect("the file is on another disk");
    let csv = csv.to_str().expect("plain ASCII");
    let (code, _, err) = cluster.command(&["extension", "import", csv]);
    assert_ne!(code, 0);
    assert!(err.contains("SW0126"), "{err}");
    active_call.audio().clear_samples();
    let audio = active_call.wait(DEADLINE, |_| active_call.audio().detects_tone(440));
    assert!(audio.is_some(), "the call survives");

    println!("freeing disk space");
    disk.clear();
    for number in 1..=3 {
        if let Some(code) = cluster.exit_code(number, Duration::from_secs(1)) {
            assert_eq!(code, 4);
            cluster.spawn(number);
        }
    }
    eventually(DEADLINE, "new calls are accepted", || {
        let call = place_call(&caller, 1, "1002").ok()?;
        call.hang_up();
        Some(())
    });
    active_call.hang_up();
    let records = eventually(DEADLINE, "each call has a CDR", || {
        let records = cluster.any_api().cdrs()?;
        (records.len() >= 2).then_some(records)
    });
    let unanswered = records.iter().find(|row| row["disposition"] != "answered");
    assert_eq!(unanswered, None);
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
    for number in 1..=3 {
        cluster.terminate(number);
    }
}

#[test]
fn sighup_reopens_log_and_local_cli_needs_no_setup() {
    let Some(mut cluster) = NetnsCluster::start(site().text(), &passwords()) else {
        return;
    };
    let log = cluster.log_file(2);
    let moved = log.with_extension("old");
    std::fs::rename(&log, &moved).expect("moved");
    cluster.sighup(2);
    latency::measure(REPORT_DEADLINE, "the log is reopened", || {
        let text = std::fs::read_to_string(&log).ok()?;
        text.contains("log file reopened").then_some(())
    });
    eventually(DEADLINE, "the node is still ready", || {
        let ready = cluster.api(2).get("/health/ready").ok()?;
        (ready.status == 200).then_some(())
    });

    // Use the node's own address: as in production, these nodes are not reachable at 127.0.0.1.
    let url = format!("http://{}:8080", service(2).ip());
    let (code, out, err) = cluster.local_command(2, &["--api", &url, "node", "invite"]);
    assert_eq!(code, 0, "{err}");
    assert!(out.contains("swj1."), "{out}");

    // The CLI must reach the other nodes even if it first runs on this host after the local node has stopped.
    let data = cluster.log_file(3).with_file_name("../data");
    eventually(DEADLINE, "the daemon writes the node list", || {
        let nodes = std::fs::read_to_string(data.join("admin.token.nodes")).ok()?;
        (nodes.lines().count() == 3).then_some(())
    });
    cluster.terminate(3);
    let [token, ca] = ["admin.token", "ca.pem"].map(|name| data.join(name).display().to_string());
    let list = ["--token-file", &token, "--ca-file", &ca, "node", "list"];
    let (code, _, err) = cluster.local_command(3, &list);
    assert_eq!(code, 0, "{err}");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

/// Runs the documented quick start on a host with a non-loopback address.
#[test]
fn cli_works_without_flags_after_init_and_run() {
    let Some(mut host) = StandaloneHost::create() else {
        return;
    };
    let file = host.path("node.toml");
    let (code, out, err) = host.run("strowgerd", &["init", "--config", &file]);
    assert_eq!(code, 0, "{out}{err}");
    for name in ["data/admin.token", "data/ca.pem"] {
        assert!(Path::new(&host.path(name)).is_file(), "{name}");
    }
    host.start();
    let token = eventually(DEADLINE, "an invitation", || {
        let (code, out, err) = host.run("strowger", &["node", "invite"]);
        println!("{}", err.trim());
        (code == 0).then(|| out.trim().to_owned())
    });
    assert!(token.contains("swj1."), "{token}");
    let url = format!("https://{HOST_ADDRESS}:8080");
    let (code, _, err) = host.run("strowger", &["--api", &url, "node", "list"]);
    assert_eq!(code, 0, "the CA certificate is found for the host's own address: {err}");

    println!("checking invalid service addresses and a downed interface");
    let site = host.path("site.toml");
    let apply_with_address = |address: &str| {
        let text = format!(
            "[cluster]\nservice_addresses = [\"{address}\"]\n\
             [tenant]\nname = \"one\"\ndomain = \"one.invalid\"\n"
        );
        std::fs::write(&site, text).expect("writable directory");
        host.run("strowger", &["site", "apply", &site])
    };
    for (address, reason) in [(HOST_ADDRESS, "host address"), ("10.99.0.5", "outside the nodes' subnets")] {
        let (code, _, err) = apply_with_address(address);
        assert_eq!(code, 5, "{err}");
        assert!(err.contains("SW0119") && err.contains(reason), "{err}");
    }
    assert!(apply_with_address(HOST_ADDRESS).2.contains("takeover = \"reinvite\""));
    let (code, _, err) = apply_with_address("192.0.2.50");
    assert_eq!(code, 0, "{err}");
    let doctor = || host.run("strowger", &["doctor"]);
    latency::measure(REPORT_DEADLINE, "doctor passes", || (doctor().0 == 0).then_some(()));
    host.ip("link set lan down");
    latency::measure(REPORT_DEADLINE, "doctor reports that the interface is down", || {
        let (code, out, _) = doctor();
        (code == 1 && out.contains("interface")).then_some(())
    });
    host.ip("link set lan up");
    latency::measure(REPORT_DEADLINE, "doctor passes again", || (doctor().0 == 0).then_some(()));
}
