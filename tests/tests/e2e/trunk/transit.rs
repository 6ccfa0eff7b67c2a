//! Transit calls between a legacy PBX's trunk and a carrier's, in both directions.

use std::net::SocketAddr;
use std::time::Duration;

use strowger_tests::cluster::Cluster;
use strowger_tests::phone::{Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};

use crate::failover::reinvite::hears;

/// The far end of a trunk, which answers every call.
fn far_end(address: &str, number: &str, tone_hz: u32) -> Phone {
    let address: SocketAddr = address.parse().expect("an address");
    let phone = Phone::at(address, number, "", tone_hz);
    phone.set_policy(Policy::Answer { after: Duration::ZERO, talk: None });
    phone
}

/// `from` calls `number`, and `to` answers. Returns the called number, caller ID and Max-Forwards that `to` received.
fn talk(cluster: &Cluster, from: (&Phone, u32), number: &str, to: (&Phone, u32)) -> [String; 3] {
    let before = to.0.calls().len();
    let call = from.0.call(cluster.service(0), number);
    assert!(call.answered(DEADLINE), "{number}: {:?}", call.view());
    let taken = to.0.incoming(before, DEADLINE).expect("the far end rings");
    hears(&call, to.1, "the far end");
    hears(&taken, from.1, "the caller");
    let invite = taken.peer_message();
    call.hang_up();
    taken.ended(DEADLINE).expect("the far end is disconnected");
    let user = |uri: &str| {
        let user = uri.split("sip:").nth(1).and_then(|uri| uri.split('@').next());
        user.unwrap_or_default().to_owned()
    };
    let header = |name| invite.header(name).unwrap_or_default();
    [user(&invite.start), user(header("From")), header("Max-Forwards").to_owned()]
}

#[test]
fn calls_pass_from_one_trunk_to_the_other_and_back() {
    let cluster = Cluster::single("beside.toml");
    let old = far_end("127.0.0.50:5070", "1005", 440);
    let telco = far_end("127.0.0.51:5070", "+4930123450", 620);
    let (old, telco) = ((&old, 440), (&telco, 620));

    let sent = talk(&cluster, telco, "+4930551005", old);
    assert_eq!(sent, ["1005", "+4930123450", "69"]);
    let sent = talk(&cluster, old, "030123450", telco);
    assert_eq!(sent, ["+4930123450", "+4930551005", "69"]);

    // The legacy PBX owns this number itself, and the carrier's callers may not dial out.
    for (phone, number, status) in [(old.0, "1006", 404), (telco.0, "030999999", 404)] {
        let refused = phone.call(cluster.service(1), number);
        let view = refused.ended(DEADLINE).expect("the call is rejected");
        assert_eq!(view.status, Some(status), "{number}");
    }
    let records = eventually(DEADLINE, "the rejected call has a CDR", || {
        cluster.any_api().cdrs().filter(|records| records.len() > 2)
    });
    let mut dialled: Vec<_> = records.iter().map(|row| row["to"].clone()).collect();
    dialled.sort_by_key(ToString::to_string);
    assert_eq!(dialled, ["030123450", "030999999", "1005"]);
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
