//! A trunk that registers with its carrier. The carrier must always have exactly one contact for it, whichever node
//! fails.

use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};

use strowger_tests::cluster::Cluster;
use strowger_tests::latency;
use strowger_tests::phone::carrier::Carrier;
use strowger_tests::phone::{Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};

use crate::failover::node_kill::OUTAGE_MAX;
use crate::failover::reinvite::{assert_tone, auto_answer};

const ACCOUNT: (&str, &str) = ("co1", "geheim");

fn address(text: &str) -> SocketAddr {
    text.parse().expect("an address")
}

/// The carrier's SBC, from which its calls arrive.
pub fn sbc_ip() -> IpAddr {
    address("127.0.0.51:0").ip()
}

fn trunk_state(cluster: &Cluster) -> Option<String> {
    let trunks = cluster.any_api().list("/v1/trunks")?;
    let state = trunks.first()?.get("state")?.as_str()?;
    Some(state.to_owned())
}

/// The carrier's gateway, for sites that name a destination besides the registrar.
fn gateway() -> SocketAddr {
    address("127.0.0.52:5070")
}

/// Starts a cluster, its carrier and an auto-answering phone at 1001. `auth` replaces the trunk's `auth = "register"`
/// line.
pub fn start(expires_s: u64, auth: &str) -> (Cluster, Carrier, Phone) {
    let cluster = Cluster::start_with("carrier.toml", |dir| {
        let path = dir.join("carrier.toml");
        let site = std::fs::read_to_string(&path).expect("readable site file");
        let default_auth = "auth = \"register\"";
        assert!(site.contains(default_auth));
        std::fs::write(path, site.replace(default_auth, auth)).expect("writable site file");
    });
    let carrier = Carrier::start(address("127.0.0.50:5070"), ACCOUNT, expires_s);
    let phone_ip = address("127.0.0.65:0").ip();
    let phone = Phone::new(phone_ip, "1001", &cluster.password("1001"), 440);
    assert_eq!(phone.register(cluster.service(0), 300), Some(200));
    phone.set_policy(Policy::Answer { after: Duration::ZERO, talk_time: None });
    (cluster, carrier, phone)
}

#[test]
fn registered_trunk_carries_calls_in_both_directions() {
    let (cluster, carrier, phone) = start(300, "auth = \"register\"");
    eventually(DEADLINE, "the trunk is registered", || (trunk_state(&cluster)? == "up").then_some(()));
    assert_eq!(carrier.contacts().len(), 1);

    let call = phone.call(cluster.service(1), "030123450");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    let received = carrier.calls();
    assert_eq!(received.len(), 1, "{received:?}");
    assert_eq!(received[0].number, "+4930123450");
    assert_eq!(received[0].from, "sip:co1@127.0.0.50");
    assert_eq!(received[0].identity, "sip:+4930555401001@127.0.0.50");
    call.hang_up();
    eventually(DEADLINE, "the carrier accepts the BYE", || carrier.calls()[0].ended.then_some(()));
    // The presented caller ID routes back to the extension.
    assert_eq!(carrier.call(sbc_ip(), "+4930555401001", DEADLINE), Some(200));

    let args = ["--output", "json", "route", "test", "1001", "030123450"];
    let (code, out, err) = cluster.command(&args);
    assert_eq!(code, 0, "{err}");
    assert!(out.contains("\"+4930123450\"") && out.contains("\"telco\""), "{out}");

    // A changed password triggers a new registration as soon as the site is applied.
    carrier.set_password("neu");
    let dir = cluster.site_dir();
    std::fs::write(dir.join("telco.secret"), "neu\n").expect("writable directory");
    let before = carrier.registrations();
    let site = dir.join("carrier.toml");
    let apply = |site: &std::path::Path| {
        let (code, _, err) = cluster.command(&["site", "apply", &site.display().to_string()]);
        assert_eq!(code, 0, "{err}");
    };
    apply(&site);
    eventually(DEADLINE, "the trunk registers with the new password", || {
        (carrier.registrations() > before).then_some(())
    });
    // Removing the trunk from the site unregisters it.
    let text = std::fs::read_to_string(&site).expect("readable site file");
    let without_trunk = text.split("[[trunk]]").next().unwrap_or_default();
    std::fs::write(&site, without_trunk).expect("writable site file");
    apply(&site);
    eventually(DEADLINE, "the contact is removed", || carrier.contacts().is_empty().then_some(()));
    assert_eq!(carrier.violations(), Vec::<String>::new());
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
fn carrier_keeps_one_contact_when_the_registering_node_dies() {
    let (host, destination) = (gateway().ip(), gateway());
    let auth = format!("auth = \"both\"\ndestinations = [\"sip:{destination}\"]\nsources = [\"{host}/32\"]");
    let (mut cluster, carrier, phone) = start(300, &auth);
    let contact = eventually(DEADLINE, "a contact is registered", || carrier.contacts().pop());
    let registered = address(contact.rsplit('@').next().unwrap_or_default());
    let victim = cluster.holder(registered);
    let far_end = Phone::at(destination, "carrier", "", 620);
    auto_answer(&far_end);
    let outbound = phone.call(registered, "030123450");
    assert!(outbound.answered(DEADLINE), "{:?}", outbound.view());
    let carrier_leg = far_end.incoming(0, DEADLINE).expect("the carrier receives the call");
    assert_tone(&outbound, 620, "the caller");
    assert_tone(&carrier_leg, 440, "the carrier's customer");

    println!("killing the registering node {victim} during a trunk call");
    let before = carrier.registrations();
    let killed_at = cluster.kill(victim);
    assert_eq!(carrier.call(sbc_ip(), "1001", DEADLINE), Some(200));
    eventually(DEADLINE, "the next holder refreshes", || (carrier.registrations() > before).then_some(()));
    let inbound = phone.incoming(1, DEADLINE).expect("the phone rings");
    let refreshed_at = carrier.registered_at().expect("a registration time");
    let since_kill = |at: Instant| at.saturating_duration_since(killed_at);
    for (what, at) in [("call", inbound.view().started), ("REGISTER", refreshed_at)] {
        latency::record(what, since_kill(at), OUTAGE_MAX);
    }
    assert_eq!(carrier.contacts(), [contact]);

    for call in [&outbound, &carrier_leg] {
        call.audio().clear_samples();
    }
    assert_tone(&outbound, 620, "the caller, after failover");
    assert_tone(&carrier_leg, 440, "the customer, after failover");
    outbound.hang_up();
    carrier_leg.ended(DEADLINE).expect("the carrier's leg ends");
    // The carrier is also authenticated by its IP address.
    let call = far_end.call(cluster.service(1), "+4930555401001");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    call.hang_up();
    assert_eq!(carrier.violations(), Vec::<String>::new());
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
