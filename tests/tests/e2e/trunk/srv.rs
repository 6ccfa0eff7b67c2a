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
const PASSED_OVER: Duration = Duration::from_secs(4);
/// The site's login name, which differs from the account number.
const LOGIN: (&str, &str) = ("co1", "geheim");
/// In seconds.
const TTL: u32 = 1;

fn address(text: &str) -> SocketAddr {
    text.parse().expect("an address")
}

/// Places a call and returns how long it took to reach the carrier.
fn call(phone: &Phone, server: SocketAddr, carrier: &Carrier) -> Duration {
    let (before, begun) = (carrier.calls().len(), Instant::now());
    let call = phone.call(server, "030123450");
    eventually(DEADLINE, "the carrier receives the call", || (carrier.calls().len() > before).then_some(()));
    let took = begun.elapsed();
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    call.hang_up();
    took
}

/// Waits until every node has resolved the carrier to this address.
fn is_called_at(cluster: &Cluster, address: &str) {
    eventually(DEADLINE, &format!("every node resolves {address}"), || {
        let mut all = cluster.apis().into_iter();
        let knows = all.all(|api| {
            let trunks = api.list("/v1/trunks").unwrap_or_default();
            format!("{trunks:?}").contains(address)
        });
        knows.then_some(())
    });
}

#[test]
fn carrier_is_found_by_name_and_dead_servers_are_passed_over() {
    let mut started = None;
    let cluster = Cluster::sized_in(1, "names.toml", |_| {
        let names = NameServer::start(address("127.0.0.53:5353"));
        let servers = [(10, 0, 5_070, "dead.telco.test"), (20, 0, 5_070, "live.telco.test")];
        names.service("_sip._udp.telco.test", TTL, &servers);
        names.host("dead.telco.test", TTL, &["127.0.0.52"]);
        names.host("live.telco.test", TTL, &["2001:db8::50", "127.0.0.50"]);
        let variable = format!("[\"{}\"]", names.address());
        started = Some(names);
        vec![("STROWGER__NODE__NAME_SERVERS".to_owned(), variable)]
    });
    let names = started.expect("name server started");
    let carrier = Carrier::start(address("127.0.0.50:5070"), LOGIN, 300);
    eventually(DEADLINE, "registered at the live server", || carrier.contacts().pop());
    // DNS fails from here on, and the cached results remain in use.
    is_called_at(&cluster, "127.0.0.50:5070/udp");
    names.be_broken(true);
    let before = names.questions();
    let phone = Phone::new(address("127.0.0.65:0").ip(), "1001", &cluster.password("1001"), 440);
    assert_eq!(phone.register(cluster.service(0), 300), Some(200));
    for index in 0..3 {
        let took = call(&phone, cluster.service(index), &carrier);
        latency::record("the carrier receives the call", took, PASSED_OVER);
    }
    eventually(DEADLINE, "the nodes have retried DNS", || (names.questions() > before + 12).then_some(()));
    call(&phone, cluster.service(0), &carrier);
    names.be_broken(false);

    let (code, out, err) = cluster.command(&["trunk", "show", "telco"]);
    assert_eq!(code, 0, "{err}");
    assert!(out.contains("127.0.0.50:5070/udp"), "{out}");
    let (code, out, err) = cluster.command(&["route", "test", "1001", "030123450"]);
    assert_eq!(code, 0, "{err}");
    assert!(out.contains("127.0.0.50:5070/udp"), "{out}");
    eventually(DEADLINE, "an alarm names the unresolvable host", || {
        let (_, alarms, _) = cluster.command(&["alarm", "list"]);
        let is_told = alarms.contains("ghost.test") && alarms.contains("SW0632");
        is_told.then_some(())
    });

    // The carrier moves to another machine.
    let next = Carrier::start(address("127.0.0.51:5070"), LOGIN, 300);
    names.host("live.telco.test", TTL, &["127.0.0.51"]);
    is_called_at(&cluster, "127.0.0.51:5070/udp");
    call(&phone, cluster.service(1), &next);
    assert_eq!(carrier.wrong(), Vec::<String>::new());
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
