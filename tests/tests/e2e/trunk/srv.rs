//! A carrier configured by domain name, whose servers come from SRV records.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use strowger_tests::cluster::Cluster;
use strowger_tests::latency;
use strowger_tests::name_server::NameServer;
use strowger_tests::phone::Phone;
use strowger_tests::phone::carrier::Carrier;
use strowger_tests::poll::{DEADLINE, eventually};

/// A call must fail over from a dead server to the next within this time.
const SRV_FAILOVER_MAX: Duration = Duration::from_secs(4);
/// The trunk's login name and password. The login name differs from the account number.
const LOGIN: (&str, &str) = ("co1", "geheim");
/// The TTL of the DNS records, in seconds.
const TTL: u32 = 1;

fn address(text: &str) -> SocketAddr {
    text.parse().expect("an address")
}

/// Places a call and returns how long it took to reach the carrier.
fn call(phone: &Phone, server: SocketAddr, carrier: &Carrier) -> Duration {
    let (before, started) = (carrier.calls().len(), Instant::now());
    let call = phone.call(server, "030123450");
    eventually(DEADLINE, "the carrier receives the call", || (carrier.calls().len() > before).then_some(()));
    let elapsed = started.elapsed();
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    call.hang_up();
    elapsed
}

/// Waits until every node has resolved the carrier to this address.
fn wait_for_destination(cluster: &Cluster, address: &str) {
    eventually(DEADLINE, &format!("every node resolves {address}"), || {
        let mut apis = cluster.apis().into_iter();
        let is_resolved = apis.all(|api| {
            let trunks = api.list("/v1/trunks").unwrap_or_default();
            format!("{trunks:?}").contains(address)
        });
        is_resolved.then_some(())
    });
}

#[test]
fn carrier_is_resolved_by_srv_and_dead_servers_are_skipped() {
    let mut started = None;
    let cluster = Cluster::sized_with_env(1, "names.toml", |_| {
        let dns = NameServer::start(address("127.0.0.53:5353"));
        let servers = [(10, 0, 5_070, "dead.telco.test"), (20, 0, 5_070, "live.telco.test")];
        dns.set_srv("_sip._udp.telco.test", TTL, &servers);
        dns.set_host("dead.telco.test", TTL, &["127.0.0.52"]);
        dns.set_host("live.telco.test", TTL, &["2001:db8::50", "127.0.0.50"]);
        let variable = format!("[\"{}\"]", dns.address());
        started = Some(dns);
        vec![("STROWGER__NODE__NAME_SERVERS".to_owned(), variable)]
    });
    let dns = started.expect("name server started");
    let carrier = Carrier::start(address("127.0.0.50:5070"), LOGIN, 300);
    eventually(DEADLINE, "registered at the live server", || carrier.contacts().pop());
    // DNS fails from here on, and the cached results remain in use.
    wait_for_destination(&cluster, "127.0.0.50:5070/udp");
    dns.set_failing(true);
    let before = dns.query_count();
    let phone = Phone::new(address("127.0.0.65:0").ip(), "1001", &cluster.password("1001"), 440);
    assert_eq!(phone.register(cluster.service(0), 300), Some(200));
    for index in 0..3 {
        let elapsed = call(&phone, cluster.service(index), &carrier);
        latency::record("the carrier receives the call", elapsed, SRV_FAILOVER_MAX);
    }
    eventually(DEADLINE, "the nodes have retried DNS", || (dns.query_count() > before + 12).then_some(()));
    call(&phone, cluster.service(0), &carrier);
    dns.set_failing(false);

    let (code, out, err) = cluster.command(&["trunk", "show", "telco"]);
    assert_eq!(code, 0, "{err}");
    assert!(out.contains("127.0.0.50:5070/udp"), "{out}");
    let (code, out, err) = cluster.command(&["route", "test", "1001", "030123450"]);
    assert_eq!(code, 0, "{err}");
    assert!(out.contains("127.0.0.50:5070/udp"), "{out}");
    eventually(DEADLINE, "an alarm names the unresolvable host", || {
        let (_, alarms, _) = cluster.command(&["alarm", "list"]);
        let is_raised = alarms.contains("ghost.test") && alarms.contains("SW0632");
        is_raised.then_some(())
    });

    // The carrier moves to another machine.
    let new_carrier = Carrier::start(address("127.0.0.51:5070"), LOGIN, 300);
    dns.set_host("live.telco.test", TTL, &["127.0.0.51"]);
    wait_for_destination(&cluster, "127.0.0.51:5070/udp");
    call(&phone, cluster.service(1), &new_carrier);
    assert_eq!(carrier.violations(), Vec::<String>::new());
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
