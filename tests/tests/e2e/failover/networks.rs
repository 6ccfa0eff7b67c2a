//! Failover of nodes with three NICs, on the cluster network, the carrier network (10.1.1.0/24) and the phone network
//! (10.1.2.0/24). There is no route between the carrier and phone networks.

use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::time::Duration;

use strowger_tests::binaries::ip;
use strowger_tests::cluster::node_number;
use strowger_tests::name_server::NameServer;
use strowger_tests::netns_cluster::site::{FailoverMode, Site, passwords, secret};
use strowger_tests::netns_cluster::{NetnsCluster, phone_ip, service};
use strowger_tests::phone::carrier::Carrier;
use strowger_tests::phone::{Call, Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};

const CARRIER: u8 = 1;
const PHONES: u8 = 2;
/// The carrier's SBC, which is behind a gateway on the carrier network.
const SBC: &str = "10.9.0.5";

fn sip_address(network: u8, host: u8) -> SocketAddr {
    SocketAddr::from(([10, 1, network, host], 5_060))
}

fn run_ip(args: &str) {
    ip(args).expect("the test's own namespace");
}

fn start() -> Option<NetnsCluster> {
    let site = Site::new(FailoverMode::Reinvite, (1..=3).map(service));
    let cluster = NetnsCluster::start(site.text(), &passwords())?;
    for net in [CARRIER, PHONES] {
        run_ip(&format!("link add net{net} up type bridge"));
        run_ip(&format!("address add 10.1.{net}.100/24 dev net{net}"));
        for node in cluster.numbers() {
            let pid = cluster.pid(node);
            run_ip(&format!("link add net{net}n{node} type veth peer name net{net} netns {pid}"));
            run_ip(&format!("link set net{net}n{node} master net{net} up"));
            cluster.on_machine(node, || {
                run_ip(&format!("address add 10.1.{net}.{node}/24 dev net{net}"));
                run_ip(&format!("link set net{net} up"));
            });
        }
    }
    run_ip(&format!("address add {SBC}/32 dev net1"));
    for node in cluster.numbers() {
        cluster.on_machine(node, || run_ip("route add 10.9.0.0/16 via 10.1.1.100"));
    }
    for (from, to) in [(SBC, PHONES), ("10.1.1.100", PHONES), ("10.1.2.100", CARRIER)] {
        run_ip(&format!("rule add from {from} to 10.1.{to}.0/24 prohibit"));
    }
    Some(cluster)
}

fn trunk(host: &str, keys: &str) -> String {
    format!(
        "[[trunk]]\nname = 'telco'\ndestinations = ['sip:{host}:5070']\nauth = 'ip'\n\
         sources = ['{SBC}', '10.1.1.100']\n{keys}\n\
         [[route]]\nprefix = '9'\nstrip = 1\ntrunk = 'telco'\n\
         [[number]]\nnumber = '4001'\ntarget = 'extension:1001'\npublic = true\n"
    )
}

/// Applies the site, and returns the output of `site apply`.
fn apply(cluster: &NetnsCluster, site: &Site) -> String {
    let file = cluster.file("site.toml");
    std::fs::write(&file, site.text().replace("[tenant]\n", "[tenant]\nemergency = ['112']\n")).expect("writable");
    // `site apply` is refused until the nodes have reported their new subnets.
    eventually(DEADLINE, "the site is applied", || {
        let (code, out, err) = cluster.command(&["site", "apply", file.to_str()?]);
        assert!(code == 0 || err.contains("SW0119"), "{err}");
        (code == 0).then(|| out + &err)
    })
}

/// Waits until one node holds all these addresses.
fn holder(cluster: &NetnsCluster, group: &[SocketAddr]) -> u8 {
    eventually(DEADLINE, "one node holds the group", || {
        let nodes = cluster.any_api().list("/v1/nodes")?;
        let node = nodes.iter().find(|node| {
            let held = node["service_addresses"].as_array();
            held.is_some_and(|held| group.iter().all(|address| held.contains(&address.ip().to_string().into())))
        })?;
        cluster.machine(node_number(&node["id"])?)
    })
}

/// Waits until each of these nodes has reported that it cannot hold the address.
fn wait_until_barred(cluster: &NetnsCluster, nodes: &[u8], address: &str) {
    let is_report = |line: &serde_json::Value| {
        line["fields"]["message"] == "service address reported as unavailable on this node"
            && line["fields"]["address"] == address
    };
    eventually(DEADLINE, "the nodes have tried the address", || {
        nodes.iter().all(|node| cluster.log(*node).iter().any(is_report)).then_some(())
    });
}

struct Parties {
    phone: Phone,
    carrier: Phone,
    /// The carrier's and the phone's leg of each call.
    calls: Vec<(Call, Call)>,
}

impl Parties {
    fn new(carrier: &str, registrar: SocketAddr) -> Self {
        let carrier: IpAddr = carrier.parse().expect("an address");
        let carrier = Phone::at(SocketAddr::new(carrier, 5_070), "5550001", "", 620);
        let phone = Phone::new(sip_address(PHONES, 100).ip(), "1001", &secret("1001"), 440);
        for party in [&carrier, &phone] {
            party.set_policy(Policy::Answer { after: Duration::ZERO, talk_time: None });
        }
        eventually(DEADLINE, "the phone registers", || (phone.register(registrar, 600) == Some(200)).then_some(()));
        eventually(DEADLINE, "the trunk is probed", || (carrier.options_count() > 0).then_some(()));
        Self { phone, carrier, calls: Vec::new() }
    }

    fn dial(&mut self, server: SocketAddr, number: &str) {
        let is_inbound = number == "4001";
        let (from, to) = if is_inbound { (&self.carrier, &self.phone) } else { (&self.phone, &self.carrier) };
        eventually(DEADLINE, "the address answers OPTIONS", || from.options(server));
        let before = to.calls().len();
        let caller = from.call(server, number);
        assert!(caller.answered(DEADLINE), "{number} at {server}: {:?}", caller.view());
        let callee = to.incoming(before, DEADLINE).expect("the callee received the call");
        let legs = if is_inbound { (caller, callee) } else { (callee, caller) };
        for (leg, foreign) in [(&legs.0, "10.1.2."), (&legs.1, "10.1.1.")] {
            let message = String::from_utf8(leg.peer_message().bytes()).expect("text");
            assert!(!message.contains(foreign), "{message}");
        }
        self.calls.push(legs);
        self.assert_audio();
    }

    fn assert_audio(&self) {
        for (carrier, phone) in &self.calls {
            for (leg, hz) in [(carrier, 440), (phone, 620)] {
                leg.audio().clear_samples();
                assert!(leg.wait(DEADLINE, |_| leg.audio().detects_tone(hz)).is_some(), "{:?}", leg.view());
            }
        }
    }

    fn reinvites(&self) -> usize {
        self.phone.reinvite_count() + self.carrier.reinvite_count()
    }

    fn hang_up(&mut self) {
        for (carrier, phone) in self.calls.drain(..) {
            phone.hang_up();
            let view = carrier.ended(DEADLINE).expect("the carrier gets the BYE");
            assert!(view.byes_from[0].1.to_string().starts_with("10.1.1."), "{view:?}");
        }
    }
}

#[test]
#[ignore = "make test-long PART=failover"]
fn inferred_networks_survive_a_link_and_a_node_failure() {
    let Some(mut cluster) = start() else { return };
    let all = [CARRIER, PHONES].into_iter().flat_map(|net| (21..=23).map(move |host| sip_address(net, host)));
    apply(&cluster, &Site::new(FailoverMode::Address, all).append(&trunk("10.1.1.100", "")));
    let mut parties = Parties::new("10.1.1.100", sip_address(PHONES, 21));
    for host in 21..=23 {
        parties.dial(sip_address(CARRIER, host), "4001");
    }
    parties.dial(sip_address(PHONES, 21), "95550001");

    let group = [sip_address(CARRIER, 21), sip_address(PHONES, 21)];
    for net in [PHONES, CARRIER] {
        let unplugged = holder(&cluster, &group);
        run_ip(&format!("link set net{net}n{unplugged} down"));
        eventually(DEADLINE, "the address group fails over", || (holder(&cluster, &group) != unplugged).then_some(()));
        parties.assert_audio();
        run_ip(&format!("link set net{net}n{unplugged} up"));
    }
    cluster.kill(holder(&cluster, &group));
    parties.assert_audio();
    assert_eq!(parties.reinvites(), 0);

    let (carrier, phone) = &parties.calls[0];
    assert_eq!(carrier.offer_fax(), Some(200));
    carrier.audio().send_fax(vec![vec![0, 1, 1, 2, 0, 0]; 20]);
    eventually(DEADLINE, "T.38 crosses the networks", || phone.audio().fax().pop());
    parties.hang_up();
    eventually(DEADLINE, "one CDR per call", || cluster.any_api().cdrs().filter(|rows| rows.len() == 4));
}

#[test]
#[ignore = "make test-long PART=failover"]
fn double_link_fault_ends_only_the_unacknowledged_call() {
    let Some(cluster) = start() else { return };
    let group = [sip_address(PHONES, 21), sip_address(CARRIER, 21)];
    apply(&cluster, &Site::new(FailoverMode::Address, group).append(&trunk("10.1.1.100", "")));
    let mut parties = Parties::new("10.1.1.100", sip_address(PHONES, 21));
    let unplugged = holder(&cluster, &group);

    // A UAC stops acknowledging retransmissions 32 s after the first 200.
    let gateway = Phone::new(sip_address(CARRIER, 100).ip(), "5550002", "", 620);
    let established = gateway.call(sip_address(CARRIER, 21), "4001");
    assert!(established.answered(DEADLINE), "{:?}", established.view());
    // The first 20 s after startup are treated as post-outage recovery.
    assert!(established.ended(Duration::from_secs(20)).is_none());
    gateway.withhold_acks(true);
    let callee = parties.phone.incoming(0, DEADLINE).expect("the callee received the call");
    parties.calls.push((established, callee));
    parties.dial(sip_address(CARRIER, 21), "4001");
    let unacknowledged = gateway.call(sip_address(CARRIER, 21), "4001");
    assert!(unacknowledged.answered(DEADLINE), "{:?}", unacknowledged.view());

    for node in cluster.numbers() {
        run_ip(&format!("link set net{CARRIER}n{node} nomaster"));
    }
    run_ip(&format!("link set net{PHONES}n{unplugged} down"));
    eventually(DEADLINE, "the address group fails over", || (holder(&cluster, &group) != unplugged).then_some(()));
    let ended = parties.calls[1].1.ended(Duration::from_secs(8));
    assert!(ended.is_none(), "{ended:?}");
    for node in cluster.numbers() {
        run_ip(&format!("link set net{CARRIER}n{node} master net{CARRIER}"));
    }
    // The carrier missed the gratuitous ARP.
    run_ip(&format!("neighbour flush dev net{CARRIER}"));
    parties.assert_audio();

    unacknowledged.ended(DEADLINE).expect("its ACK times out");
    parties.assert_audio();
    assert_eq!(cluster.log_count("ACK timeout; ending the leg"), 1);
    parties.hang_up();
}

#[test]
#[ignore = "make test-long PART=failover"]
fn single_carrier_address_serves_all_calls_as_address_groups_change() {
    let Some(mut cluster) = start() else { return };
    let dns = NameServer::start(SocketAddr::new(phone_ip(), 53));
    dns.set_host("sbc.telco.test", 300, &[SBC]);
    for node in cluster.numbers() {
        let file = cluster.file(&format!("n{node}/node.toml"));
        let text = std::fs::read_to_string(&file).expect("the node file");
        let servers = format!("[node]\nname_servers = ['{}']\n", phone_ip());
        std::fs::write(file, text.replace("[node]\n", &servers)).expect("writable");
        cluster.terminate(node);
        cluster.run(node);
    }
    let site = |hosts: &[u8]| {
        let all =
            (21..=23).map(|host| sip_address(PHONES, host)).chain(hosts.iter().map(|host| sip_address(CARRIER, *host)));
        Site::new(FailoverMode::Address, all).append(&trunk("sbc.telco.test", ""))
    };
    let doctor_warns =
        |cluster: &NetnsCluster| cluster.command(&["doctor", "--output", "json"]).1.contains("reaches trunk telco");
    apply(&cluster, &site(&[]));
    eventually(DEADLINE, "doctor warns", || doctor_warns(&cluster).then_some(()));
    apply(&cluster, &site(&[21]));
    let mut parties = Parties::new(SBC, sip_address(PHONES, 22));
    assert!(!doctor_warns(&cluster));
    for host in 21..=23 {
        parties.dial(sip_address(PHONES, host), "95550001");
    }
    apply(&cluster, &site(&[23, 22, 21]));
    parties.dial(sip_address(CARRIER, 22), "4001");
    cluster.kill(holder(&cluster, &[sip_address(CARRIER, 21)]));
    parties.assert_audio();
    assert_eq!(parties.reinvites(), 0);
    parties.hang_up();

    parties.dial(sip_address(PHONES, 22), "95550001");
    parties.hang_up();
    let survivor = holder(&cluster, &[sip_address(PHONES, 22), sip_address(CARRIER, 22)]);
    let other = cluster.running().find(|node| *node != survivor);
    cluster.kill(other.expect("two running nodes"));
    parties.dial(sip_address(PHONES, 22), "112");
    parties.hang_up();
}

#[test]
#[ignore = "make test-long PART=failover"]
fn reinvite_failover_keeps_each_leg_on_its_network() {
    let Some(mut cluster) = start() else { return };
    let registrar = Carrier::start(SocketAddr::new(sip_address(CARRIER, 100).ip(), 5_080), ("acme", "secret"), 600);
    std::fs::write(cluster.file("account.secret"), "secret\n").expect("writable");
    let all = [PHONES, CARRIER].into_iter().flat_map(|net| (1..=3).map(move |host| sip_address(net, host)));
    let site = Site::new(FailoverMode::Reinvite, all)
        .append("[[network]]\nname = 'carrier'\naddresses = ['10.1.1.3', '10.1.1.1', '10.1.1.2']")
        .append("[public]\naddress = '203.0.113.5'")
        .append(&trunk(SBC, "network = 'carrier'").replace(", '10.1.1.100'", ""))
        .append(
            "[[trunk]]\nname = 'account'\nauth = 'register'\nregistrar = 'sip:10.1.1.100:5080'\n\
             user = 'acme'\npassword_file = 'account.secret'",
        );
    // The other nodes learn that they cannot hold node 1's carrier address. When it dies, they try only its phone
    // address, which splits its group.
    cluster.on_machine(1, || run_ip("address del 10.1.1.1/24 dev net1"));
    apply(&cluster, &site);
    wait_until_barred(&cluster, &[2, 3], "10.1.1.1");
    cluster.on_machine(1, || {
        run_ip("address add 10.1.1.1/24 dev net1");
        run_ip("route add 10.9.0.0/16 via 10.1.1.100");
    });
    let file = cluster.file("site.toml");
    eventually(DEADLINE, "each node has reported both addresses", || {
        let (code, out, err) = cluster.command(&["site", "check", file.to_str()?]);
        (code == 0 && !(out + &err).contains("reaches trunk")).then_some(())
    });
    let mut parties = Parties::new(SBC, sip_address(PHONES, 1));
    let contact = eventually(DEADLINE, "the trunk registers", || registrar.contacts().pop());
    assert!(contact.contains("@10.1.1."), "{contact}");
    parties.dial(sip_address(CARRIER, 1), "4001");
    parties.dial(sip_address(PHONES, 1), "95550001");

    parties.carrier.set_policy(Policy::Ring);
    let _caller = parties.phone.call(sip_address(PHONES, 1), "95550002");
    let orphan = parties.carrier.incoming(2, DEADLINE).expect("the carrier rings");
    parties.phone.set_policy(Policy::Ring);
    let _inbound = parties.carrier.call(sip_address(CARRIER, 1), "4001");
    let ringing = parties.phone.incoming(3, DEADLINE).expect("the phone rings");
    cluster.kill(1);
    assert!(orphan.ended(DEADLINE).is_some(), "the carrier's orphaned leg is cancelled");
    assert!(ringing.ended(DEADLINE).is_some(), "the phone's orphaned leg is cancelled");
    eventually(DEADLINE, "each leg is re-INVITEd", || (parties.reinvites() >= 4).then_some(()));
    parties.assert_audio();
    parties.hang_up();
}

#[test]
#[ignore = "make test-long PART=failover"]
fn leg_sent_from_another_network_is_cancelled_after_failover() {
    let Some(mut cluster) = start() else { return };
    run_ip(&format!("rule del from {SBC} to 10.1.{PHONES}.0/24 prohibit"));
    let _other_program = cluster.on_machine(1, || UdpSocket::bind(sip_address(CARRIER, 1)).expect("a free port"));
    let all = [PHONES, CARRIER].into_iter().flat_map(|net| (1..=3).map(move |host| sip_address(net, host)));
    let site = Site::new(FailoverMode::Reinvite, all)
        .append("[[network]]\nname = 'carrier'\naddresses = ['10.1.1.1', '10.1.1.2', '10.1.1.3']")
        .append(&trunk(SBC, ""));
    apply(&cluster, &site);
    wait_until_barred(&cluster, &[1], "10.1.1.1");
    let parties = Parties::new(SBC, sip_address(PHONES, 1));
    parties.carrier.set_policy(Policy::Ring);
    let _caller = parties.phone.call(sip_address(PHONES, 1), "95550001");
    let orphan = parties.carrier.incoming(0, DEADLINE).expect("the carrier rings");
    let invite = orphan.peer_message();
    assert!(invite.header("Via").is_some_and(|via| via.contains("10.1.2.1:")), "{:?}", invite.header("Via"));
    cluster.kill(1);
    assert!(orphan.ended(DEADLINE).is_some(), "the orphaned leg is cancelled");
}
