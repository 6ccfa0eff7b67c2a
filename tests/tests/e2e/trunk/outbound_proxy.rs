//! A trunk that registers at Asterisk through Kamailio as its outbound proxy. Kamailio also decodes our HEP packets.

use std::net::SocketAddr;

use strowger_tests::asterisk::Asterisk;
use strowger_tests::binaries::fixture;
use strowger_tests::cluster::Cluster;
use strowger_tests::deb_package::DebPackage;
use strowger_tests::kamailio::Kamailio;
use strowger_tests::phone::{Call, Phone};
use strowger_tests::poll::{DEADLINE, eventually};

use crate::failover::reinvite::{assert_tone, auto_answer};
use crate::trunk::carrier_interop::{account, start, wait_for_output};

const DIALPLAN: &str = "[from-customer]\nexten => _X.,1,Dial(PJSIP/desk)\n\
                        [from-desk]\nexten => _X.,1,Dial(PJSIP/${EXTEN}@co1)\n";

fn kamailio(package: &DebPackage, cluster: &Cluster) -> Kamailio {
    let directory = cluster.site_dir();
    std::fs::copy(fixture("machines/outbound-proxy.cfg"), directory.join("proxy.cfg")).expect("a temporary directory");
    Kamailio::start_with_config(package, &directory, ([127, 0, 0, 41], 5_060).into())
}

/// The service address that last registered through the proxy, and the number of REGISTERs that the proxy has logged.
fn registration(proxy: &Kamailio) -> Option<(SocketAddr, usize)> {
    let log = proxy.log();
    let source = log.rsplit_once("registered ")?.1.lines().next()?;
    Some((SocketAddr::new(source.trim().parse().ok()?, 5_060), log.matches("registered ").count()))
}

/// Connects a call. Returns the caller's and the callee's legs, each with the tone that it should receive.
fn connect(from: &Phone, (server, number): (SocketAddr, &str), to: &Phone) -> [(Call, u32); 2] {
    let before = to.calls().len();
    let call = from.call(server, number);
    assert!(call.answered(DEADLINE), "{number}: {:?}", call.view());
    [(call, to.tone_hz()), (to.incoming(before, DEADLINE).expect("the callee rings"), from.tone_hz())]
}

fn verify_and_hang_up(legs: &[(Call, u32); 2], hangup_side: usize) {
    for (call, tone) in legs {
        call.audio().clear_samples();
        assert_tone(call, *tone, "audio in both directions");
    }
    legs[hangup_side].0.hang_up();
    legs[1 - hangup_side].0.ended(DEADLINE).expect("the BYE arrives");
}

fn check_calls_across_node_kill(transport: &str) {
    let Some((asterisk, package)) =
        DebPackage::new("asterisk").zip(DebPackage::from_release("kamailio-tls-modules", "bookworm"))
    else {
        return;
    };
    let proxy = format!("outbound_proxy = 'sip:127.0.0.41;transport={transport}'\nqualify_s = 1\n");
    let (mut cluster, phone) = start(3, &(account("telco", "co1", "sip:telco.invalid") + &proxy));
    let pjsip = std::fs::read_to_string(fixture("machines/registrar.conf")).expect("readable fixture");
    let files = [("pjsip.conf", pjsip), ("extensions.conf", DIALPLAN.to_owned()), ("queues.conf", String::new())];
    let _asterisk = Asterisk::start(asterisk, &files);
    let proxy = kamailio(&package, &cluster);
    let desk = Phone::at(([127, 0, 0, 86], 5_060).into(), "030123450", "", 620);
    auto_answer(&desk);
    auto_answer(&phone);
    let (service, count) = eventually(DEADLINE, "the trunk registers", || registration(&proxy));
    wait_for_output(&cluster, "trunk list", " up ");
    let trace = wait_for_output(&cluster, "trunk trace telco --full", "OPTIONS sip:telco.invalid");
    for line in ["REGISTER sip:telco.invalid", "To: <sip:co1@telco.invalid>", "SIP/2.0 401", "Authorization: …"] {
        assert!(trace.contains(line), "{line}: {trace}");
    }

    let carrier = SocketAddr::from(([127, 0, 0, 40], 5_060));
    let call_both_ways = || [connect(&phone, (service, "030123450"), &desk), connect(&desk, (carrier, "1001"), &phone)];
    let established = [call_both_ways(), call_both_ways()];
    cluster.kill(cluster.holder(service));
    eventually(DEADLINE, "the new holder registers the same address", || {
        registration(&proxy).filter(|current| current.0 == service && current.1 > count)
    });
    for (hangup_side, calls) in established.iter().enumerate() {
        calls.iter().for_each(|legs| verify_and_hang_up(legs, hangup_side));
    }
    call_both_ways().iter().for_each(|legs| verify_and_hang_up(legs, 0));
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
#[ignore = "make test-long PART=interop"]
fn tcp_trunk_calls_both_ways_across_a_node_kill() {
    check_calls_across_node_kill("tcp");
}

#[test]
#[ignore = "make test-long PART=interop"]
fn udp_trunk_calls_both_ways_across_a_node_kill() {
    check_calls_across_node_kill("udp");
}

#[test]
#[ignore = "make test-long PART=interop"]
fn kamailio_decodes_hep_packets() {
    let Some(package) = DebPackage::from_release("kamailio-tls-modules", "bookworm") else {
        return;
    };
    let mut cluster = Cluster::start("basic.toml");
    let directory = cluster.site_dir();
    std::fs::copy(fixture("machines/hep.cfg"), directory.join("proxy.cfg")).expect("a temporary directory");
    let collector = Kamailio::start_with_config(&package, &directory, ([127, 0, 0, 41], 9_060).into());
    for node in 1..=3 {
        cluster.kill(node);
        let file = std::fs::read_to_string(cluster.node_file(node)).expect("readable node file");
        let file = file.replace("hep = \"\"", "").replace("[log]", "[log]\nhep = '127.0.0.41'");
        std::fs::write(cluster.node_file(node), file).expect("a temporary directory");
    }
    cluster.restart_all_with(&[]);
    let phone = Phone::new([127, 0, 0, 65].into(), "1001", &cluster.password("1001"), 440);
    let (phone_address, service) = (phone.address(), cluster.service(0));
    eventually(DEADLINE, "the phone registers", || phone.register(service, 300).filter(|status| *status == 200));
    for line in [format!("REGISTER from {phone_address} auth …"), format!("200 from {service}")] {
        eventually(DEADLINE, &line, || collector.log().contains(&line).then_some(()));
    }
}
