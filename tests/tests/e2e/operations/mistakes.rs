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
use strowger_tests::apart::machine::Disk;
use strowger_tests::apart::site::{Site, Takeover, passwords, secret};
use strowger_tests::apart::{Apart, moving, phones, phones_at, service};
use strowger_tests::latency;
use strowger_tests::lone::{Lone, OWN};
use strowger_tests::phone::{Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};

/// An error must be reported within this time.
const TOLD: Duration = Duration::from_secs(5);

fn site() -> Site {
    Site::new(Takeover::Address, (1..=3).map(moving))
}

/// The host of the node that holds a service address, according to `node`.
fn holder(cluster: &Apart, asked: u8, address: u8) -> Option<u8> {
    let wanted = moving(address).ip().to_string();
    let about = cluster.api(asked).get("/v1/cluster").ok()?.json;
    let rows = about["service_addresses"].as_array()?.clone();
    let row = rows.into_iter().find(|row| row["address"] == *wanted)?;
    let id = row["node"].as_str()?.strip_prefix("node_")?.parse().ok()?;
    cluster.machine(id)
}

fn alarms(cluster: &Apart, asked: u8) -> Vec<Value> {
    let overview = cluster.api(asked).get("/v1/overview").ok();
    let alarms = overview.and_then(|answer| answer.json["alarms"].as_array().cloned());
    alarms.unwrap_or_default()
}

fn alarm(cluster: &Apart, asked: u8, code: &str) -> String {
    latency::measure(TOLD, code, || {
        let alarms = alarms(cluster, asked);
        let alarm = alarms.into_iter().find(|alarm| alarm["code"] == code)?;
        Some(alarm["what"].as_str()?.to_owned())
    })
}

fn registered(at: u8, user: &str) -> Phone {
    let phone = Phone::new(phones(), user, &secret(user), 440);
    eventually(DEADLINE, "the phone is registered", || (phone.register(moving(at), 600) == Some(200)).then_some(()));
    phone.set_policy(Policy::Answer { after: Duration::ZERO, talk: None });
    phone
}

/// Calls through a service address. Returns the call, or its final status if it is not
/// answered.
fn calls(phone: &Phone, at: u8, to: &str) -> Result<strowger_tests::phone::Call, Option<u16>> {
    let call = phone.call(moving(at), to);
    if call.answered(DEADLINE) {
        return Ok(call);
    }
    Err(call.view().status)
}

#[test]
fn a_wrong_service_address_is_refused_before_it_does_harm() {
    let Some(cluster) = Apart::start(site().text(), &passwords()) else {
        return;
    };
    let router = phones().to_string();
    let table = [
        (service(2).ip().to_string(), "is the host address of node_2"),
        ("198.51.100.7".to_owned(), "is outside the nodes' subnets"),
        (router.clone(), "IP address conflict with another host"),
    ];
    for (address, why) in table {
        let wrong = SocketAddr::new(address.parse().expect("an address"), 5060);
        let wrong = Site::new(Takeover::Address, [moving(1), wrong]);
        let file = cluster.file("wrong.toml");
        std::fs::write(&file, wrong.text()).expect("writable directory");
        let file = file.to_str().expect("plain ASCII");
        for dry_run in [true, false] {
            let words = ["site", "apply", file, "--dry-run"];
            let (code, _, err) = cluster.command(&words[..if dry_run { 4 } else { 3 }]);
            println!("{}", err.trim());
            assert_eq!(code, 5, "{err}");
            assert!(err.contains("SW0119") && err.contains(why), "{err}");
        }
    }
    for number in cluster.numbers() {
        let has = cluster.addresses(number).contains(&phones());
        assert!(!has, "node {number} took {router}");
    }
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
fn node_without_rights_gives_up_its_addresses_and_says_why() {
    let Some(mut cluster) = Apart::start(site().text(), &passwords()) else {
        return;
    };
    let victim = cluster.leader() % 3 + 1;
    let other = victim % 3 + 1;
    let are_all_up = |cluster: &Apart| {
        let nodes = cluster.api(other).list("/v1/nodes")?;
        Some(nodes.iter().all(|node| node["state"] == "up"))
    };
    cluster.end(victim);
    // Otherwise the previous incarnation could be mistaken for the new one, and startup time would count towards the
    // alarm latency.
    eventually(DEADLINE, "the node is down", || (!are_all_up(&cluster)?).then_some(()));
    cluster.run_unprivileged(victim);
    eventually(DEADLINE, "the node is up", || are_all_up(&cluster)?.then_some(()));
    println!("{}", alarm(&cluster, other, "SW0120"));
    let began = Instant::now();
    latency::measure(TOLD, "the other nodes hold every address", || {
        let held = (1..=3).all(|at| {
            let holder = holder(&cluster, other, at);
            holder.is_some_and(|holder| holder != victim && cluster.addresses(holder).contains(&moving(at).ip()))
        });
        held.then_some(())
    });
    println!("addresses failed over after {:?}", began.elapsed());
    latency::measure(TOLD, "the readiness check reports the cause", || {
        let ready = cluster.api(victim).get("/health/ready").ok()?;
        assert_eq!(ready.status, 503, "{}", ready.text);
        ready.text.contains("CAP_NET_ADMIN").then_some(())
    });
    let (code, out, err) = cluster.command(&["doctor"]);
    assert_eq!(code, 0, "only a warning, because its addresses can fail over: {out}{err}");
    assert!(out.contains("CAP_NET_ADMIN"), "{out}");
    let told = cluster.log(victim);
    let told = told.iter().any(|line| line.to_string().contains("CAP_NET_ADMIN"));
    assert!(told, "the cause is logged");
    let (one, _two) = (registered(1, "1001"), registered(2, "1002"));
    assert!(calls(&one, 3, "1002").is_ok());

    println!("restarting the node with privileges");
    cluster.end(victim);
    cluster.run(victim);
    cluster.wait_at_home();
    latency::measure(TOLD, "all alarms clear", || alarms(&cluster, other).is_empty().then_some(()));
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
fn firewall_that_drops_sip_at_one_node_is_an_alarm() {
    let Some(cluster) = Apart::start(site().text(), &passwords()) else {
        return;
    };
    let closed = eventually(DEADLINE, "the address is held", || holder(&cluster, 1, 2));
    let firewall = |rules: &str| {
        let done = cluster.on_machine(closed, || Command::new("nft").arg(rules).status());
        assert!(done.is_ok_and(|status| status.success()), "nft {rules}");
    };
    firewall(
        "add table inet wall; add chain inet wall in { type filter hook input priority 0; }; \
         add rule inet wall in udp dport 5060 drop",
    );
    let raised = || {
        let alarms = alarms(&cluster, closed).into_iter();
        let raised = alarms.filter(|alarm| alarm["code"] == "SW0654");
        raised.map(|alarm| alarm["what"].to_string()).collect()
    };
    let told: Vec<String> =
        eventually(DEADLINE, "an alarm", || Some(raised()).filter(|told: &Vec<String>| !told.is_empty()));
    let address = moving(2).ip().to_string();
    assert!(told.len() == 1 && told[0].contains(&address), "{told:?}");
    let (code, out, _) = cluster.command(&["doctor"]);
    assert!(code == 1 && out.contains("is not responding to SIP"), "{out}");
    firewall("delete table inet wall");
    eventually(DEADLINE, "the alarm clears", || raised().is_empty().then_some(()));
}

#[test]
#[ignore = "make test-long PART=failover"]
fn machine_without_a_route_to_the_carrier_is_an_alarm() {
    let carrier = phones_at(7);
    let site = site().and(&format!(
        "[[trunk]]\nname = \"carrier\"\ndestinations = [\"sip:{carrier}:5070\"]\n\
         sources = [\"{carrier}/32\"]\nauth = \"ip\"\nqualify_s = 0\n"
    ));
    let Some(cluster) = Apart::start(site.text(), &passwords()) else {
        return;
    };
    let lacking = eventually(DEADLINE, "the address is held", || holder(&cluster, 1, 2));
    let route = |verb: &str| {
        let words = ["route", verb, "blackhole", &carrier.to_string()];
        let done = cluster.on_machine(lacking, || Command::new("ip").args(words).status());
        assert!(done.is_ok_and(|status| status.success()), "ip {words:?}");
    };
    let is_raised = || alarms(&cluster, lacking).iter().any(|alarm| alarm["code"] == "SW0655");
    route("add");
    let caller = Phone::at((carrier, 5_070).into(), "4930123", "", 440);
    let _call = caller.call(moving(2), "1001");
    eventually(DEADLINE, "an alarm", || is_raised().then_some(()));
    let (code, out, _) = cluster.command(&["doctor"]);
    assert!(code == 1 && out.contains("has no return route"), "{out}");
    route("del");
    eventually(DEADLINE, "the alarm clears", || (!is_raised()).then_some(()));
}

#[test]
#[ignore = "make test-long PART=failover"]
fn a_full_disk_drains_its_node_and_room_brings_it_back() {
    let Some(mut cluster) = Apart::start(site().text(), &passwords()) else {
        return;
    };
    let victim = cluster.leader() % 3 + 1;
    let other = victim % 3 + 1;
    let folder = cluster.file("disk");
    let Some(disk) = Disk::mount(&folder, 160) else {
        return;
    };
    cluster.end(victim);
    cluster.move_data(victim, &folder.join("data"));
    cluster.run(victim);
    cluster.wait_at_home();
    let at = latency::measure(TOLD, "each node holds an address", || {
        (1..=3).find(|at| holder(&cluster, other, *at) == Some(victim))
    });
    let (caller, _called) = (registered(at, "1001"), registered(at, "1002"));
    let talking = calls(&caller, at, "1002").expect("answered");

    disk.fill_but(30);
    println!("{}", alarm(&cluster, other, "SW0122"));
    assert_eq!(holder(&cluster, other, at), Some(victim), "low disk space only raises an alarm");
    // The disk fills so fast that the store may fail before the node reports it, in which case the node exits.
    let told = latency::measure(TOLD, "the other nodes report the failure", || {
        disk.fill();
        let alarms = alarms(&cluster, other);
        let codes = ["SW0126", "SW0614"];
        alarms.into_iter().find(|alarm| codes.iter().any(|code| alarm["code"] == *code))
    });
    println!("{}", told["what"]);
    latency::measure(TOLD, "the address fails over", || {
        let new = holder(&cluster, other, at)?;
        (new != victim).then_some(())
    });
    talking.audio().forget();
    let goes_on = talking.wait(DEADLINE, |_| talking.audio().hears(440));
    assert!(goes_on.is_some(), "the call survives");
    talking.hang_up();
    let again = calls(&caller, at, "1002").expect("the other nodes accept new calls");
    again.hang_up();

    // If the node exited, restart it as a process supervisor would.
    if let Some(code) = cluster.exit_code(victim, TOLD) {
        assert_eq!(code, 4);
        cluster.start_again(victim);
    }
    println!("freeing disk space");
    disk.clear();
    cluster.wait_at_home();
    eventually(DEADLINE, "all alarms clear", || alarms(&cluster, other).is_empty().then_some(()));
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
    cluster.end(victim);
}

#[test]
fn nodes_on_full_disk_keep_calls_and_recover_with_room() {
    let Some(mut cluster) = Apart::start(site().text(), &passwords()) else {
        return;
    };
    let folder = cluster.file("disk");
    let Some(disk) = Disk::mount(&folder, 400) else {
        return;
    };
    for number in 1..=3 {
        cluster.end(number);
        cluster.move_data(number, &folder.join(format!("n{number}")));
    }
    cluster.run_all(&[1, 2, 3]);
    cluster.wait_at_home();
    let (caller, _called) = (registered(1, "1001"), registered(2, "1002"));
    let talking = calls(&caller, 1, "1002").expect("answered");

    latency::measure(TOLD, "an alarm reports that new calls are rejected", || {
        disk.fill();
        let alarms = alarms(&cluster, 1);
        let said = |what: &str| what.contains("new calls") && what.contains("are rejected");
        let mut all = alarms.iter().filter_map(|alarm| alarm["what"].as_str());
        all.any(said).then_some(())
    });
    assert_eq!(calls(&caller, 1, "1002").err(), Some(Some(503)));
    let list = cluster.file("more.csv");
    std::fs::write(&list, "extension,password\n4001,secret\n").expect("the file is on another disk");
    let list = list.to_str().expect("plain ASCII");
    let (code, _, err) = cluster.command(&["extension", "import", list]);
    assert_ne!(code, 0);
    assert!(err.contains("SW0126"), "{err}");
    talking.audio().forget();
    let goes_on = talking.wait(DEADLINE, |_| talking.audio().hears(440));
    assert!(goes_on.is_some(), "the call survives");

    println!("freeing disk space");
    disk.clear();
    for number in 1..=3 {
        if let Some(code) = cluster.exit_code(number, Duration::from_secs(1)) {
            assert_eq!(code, 4);
            cluster.start_again(number);
        }
    }
    eventually(DEADLINE, "new calls are accepted", || {
        let call = calls(&caller, 1, "1002").ok()?;
        call.hang_up();
        Some(())
    });
    talking.hang_up();
    let records = eventually(DEADLINE, "each call has a CDR", || {
        let records = cluster.any_api().cdrs()?;
        (records.len() >= 2).then_some(records)
    });
    let lost = records.iter().find(|row| row["disposition"] != "answered");
    assert_eq!(lost, None);
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
    for number in 1..=3 {
        cluster.end(number);
    }
}

#[test]
fn a_log_moved_away_is_opened_anew_and_commands_need_no_flags() {
    let Some(mut cluster) = Apart::start(site().text(), &passwords()) else {
        return;
    };
    let log = cluster.log_file(2);
    let moved = log.with_extension("old");
    std::fs::rename(&log, &moved).expect("moved");
    cluster.hang_up(2);
    latency::measure(TOLD, "the log is reopened", || {
        let text = std::fs::read_to_string(&log).ok()?;
        text.contains("log file reopened").then_some(())
    });
    eventually(DEADLINE, "the node is still ready", || {
        let ready = cluster.api(2).get("/health/ready").ok()?;
        (ready.status == 200).then_some(())
    });

    // Like real nodes, these do not have the address 127.0.0.1.
    let url = format!("http://{}:8080", service(2).ip());
    let (code, out, err) = cluster.command_there(2, &["--api", &url, "node", "invite"]);
    assert_eq!(code, 0, "{err}");
    assert!(out.contains("swj1."), "{out}");

    // The CLI has never run on this host before its node stops.
    let data = cluster.log_file(3).with_file_name("../data");
    eventually(DEADLINE, "the daemon writes the node list", || {
        let nodes = std::fs::read_to_string(data.join("admin.token.nodes")).ok()?;
        (nodes.lines().count() == 3).then_some(())
    });
    cluster.end(3);
    let [token, ca] = ["admin.token", "ca.pem"].map(|name| data.join(name).display().to_string());
    let list = ["--token-file", &token, "--ca-file", &ca, "node", "list"];
    let (code, _, err) = cluster.command_there(3, &list);
    assert_eq!(code, 0, "{err}");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

/// Runs the documented quick start on a host with a non-loopback address.
#[test]
fn the_next_command_after_init_and_run_works_without_flags() {
    let Some(mut machine) = Lone::make() else {
        return;
    };
    let file = machine.path("node.toml");
    let (code, out, err) = machine.run("strowgerd", &["init", "--config", &file]);
    assert_eq!(code, 0, "{out}{err}");
    for name in ["data/admin.token", "data/ca.pem"] {
        assert!(Path::new(&machine.path(name)).is_file(), "{name}");
    }
    machine.start();
    let token = eventually(DEADLINE, "an invitation", || {
        let (code, out, err) = machine.run("strowger", &["node", "invite"]);
        println!("{}", err.trim());
        (code == 0).then(|| out.trim().to_owned())
    });
    assert!(token.contains("swj1."), "{token}");
    let url = format!("https://{OWN}:8080");
    let (code, _, err) = machine.run("strowger", &["--api", &url, "node", "list"]);
    assert_eq!(code, 0, "the CA certificate is found for the host's own address: {err}");

    println!("checking invalid service addresses and a downed interface");
    let site = machine.path("site.toml");
    let site_at = |address: &str| {
        let text = format!(
            "[cluster]\nservice_addresses = [\"{address}\"]\n\
             [tenant]\nname = \"one\"\ndomain = \"one.invalid\"\n"
        );
        std::fs::write(&site, text).expect("writable directory");
        machine.run("strowger", &["site", "apply", &site])
    };
    for (address, why) in [(OWN, "host address"), ("10.99.0.5", "outside the nodes' subnets")] {
        let (code, _, err) = site_at(address);
        assert_eq!(code, 5, "{err}");
        assert!(err.contains("SW0119") && err.contains(why), "{err}");
    }
    assert!(site_at(OWN).2.contains("takeover = \"reinvite\""));
    let (code, _, err) = site_at("192.0.2.50");
    assert_eq!(code, 0, "{err}");
    let doctor = || machine.run("strowger", &["doctor"]);
    latency::measure(TOLD, "doctor passes", || (doctor().0 == 0).then_some(()));
    machine.ip("link set lan down");
    latency::measure(TOLD, "doctor reports that the interface is down", || {
        let (code, out, _) = doctor();
        (code == 1 && out.contains("interface")).then_some(())
    });
    machine.ip("link set lan up");
    latency::measure(TOLD, "doctor passes again", || (doctor().0 == 0).then_some(()));
}
