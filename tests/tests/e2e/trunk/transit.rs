//! Transit calls between a legacy PBX's trunk and a carrier's, in both directions.

use std::net::SocketAddr;
use std::time::Duration;

use strowger_tests::cluster::Cluster;
use strowger_tests::phone::{Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};

use crate::failover::reinvite::assert_tone;

/// The far end of a trunk, which answers every call.
fn far_end(address: &str, number: &str, tone_hz: u32) -> Phone {
    let address: SocketAddr = address.parse().expect("an address");
    let phone = Phone::at(address, number, "", tone_hz);
    phone.set_policy(Policy::Answer { after: Duration::ZERO, talk_time: None });
    phone
}

/// `from` calls `number`, and `to` answers. Returns the called number, caller ID and Max-Forwards that `to` received.
fn transit_call(cluster: &Cluster, from: (&Phone, u32), number: &str, to: (&Phone, u32)) -> [String; 3] {
    let before = to.0.calls().len();
    let call = from.0.call(cluster.service(0), number);
    assert!(call.answered(DEADLINE), "{number}: {:?}", call.view());
    let incoming = to.0.incoming(before, DEADLINE).expect("the far end rings");
    assert_tone(&call, to.1, "the far end");
    assert_tone(&incoming, from.1, "the caller");
    let invite = incoming.peer_message();
    call.hang_up();
    incoming.ended(DEADLINE).expect("the far end is disconnected");
    let user = |uri: &str| {
        let user = uri.split("sip:").nth(1).and_then(|uri| uri.split('@').next());
        user.unwrap_or_default().to_owned()
    };
    let header = |name| invite.header(name).unwrap_or_default();
    [user(&invite.start_line), user(header("From")), header("Max-Forwards").to_owned()]
}

#[test]
fn calls_transit_between_trunks_in_both_directions() {
    let cluster = Cluster::single("beside.toml");
    let legacy = far_end("127.0.0.50:5070", "1005", 440);
    let telco = far_end("127.0.0.51:5070", "+4930123450", 620);
    let (legacy, telco) = ((&legacy, 440), (&telco, 620));

    let sent = transit_call(&cluster, telco, "+4930551005", legacy);
    assert_eq!(sent, ["1005", "+4930123450", "69"]);
    let sent = transit_call(&cluster, legacy, "030123450", telco);
    assert_eq!(sent, ["+4930123450", "+4930551005", "69"]);

    // The legacy PBX owns this number itself, and the carrier's callers may not dial out.
    for (phone, number, status) in [(legacy.0, "1006", 404), (telco.0, "030999999", 404)] {
        let call = phone.call(cluster.service(1), number);
        let view = call.ended(DEADLINE).expect("the call is rejected");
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
