//! Caller and connected party names for extensions and customers, including after a transfer. Names are never sent over
//! a trunk.

use std::time::Duration;

use strowger_tests::cluster::Cluster;
use strowger_tests::phone::{Call, Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};

const AUTO_ANSWER: Policy = Policy::Answer { after: Duration::ZERO, talk_time: None };

fn phone(cluster: &Cluster, user: &str) -> Phone {
    let address = "127.0.0.73".parse().expect("an address");
    let phone = Phone::new(address, user, &cluster.password(user), 440);
    assert_eq!(phone.register(cluster.service(0), 600), Some(200), "{user}");
    phone.set_policy(AUTO_ANSWER);
    phone
}

/// A header of the peer's INVITE or answer, truncated before the host.
fn peer_header(call: &Call, name: &str) -> String {
    let message = call.peer_message();
    let value = message.header(name).unwrap_or_default();
    value.split('@').next().unwrap_or_default().to_owned()
}

#[test]
fn display_names_are_sent_and_updated_on_transfer() {
    let cluster = Cluster::single("display.toml");
    let [caller, callee, target] = ["1001", "1002", "1003"].map(|user| phone(&cluster, user));
    caller.allow_update();
    let call = caller.call(cluster.service(0), "1002");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    assert_eq!(peer_header(&call, "P-Asserted-Identity"), "\"Bo Li\" <sip:1002");
    assert_eq!(peer_header(&call, "Remote-Party-ID"), "\"Bo Li\" <sip:1002");
    let incoming = callee.incoming(0, DEADLINE).expect("the callee rings");
    assert_eq!(peer_header(&incoming, "From"), "\"陈晓明\" <sip:1001");
    assert_eq!(call.view().connected_party, None, "no connected party update is needed yet");
    assert_eq!(incoming.refer("1003"), Some(202));
    let transferred = target.incoming(0, DEADLINE).expect("the target rings");
    assert_eq!(peer_header(&transferred, "From"), "\"陈晓明\" <sip:1001");
    let connected_party =
        eventually(DEADLINE, "the caller gets a connected party update", || call.view().connected_party);
    assert!(connected_party.starts_with("\"Cy Wu\" <sip:1003@"), "{connected_party}");
    call.hang_up();
    transferred.ended(DEADLINE).expect("the target is disconnected");
}

#[test]
fn names_are_shown_internally_but_not_sent_to_trunks() {
    let cluster = Cluster::single("display.toml");
    let edit = ["customer", "edit", "C1", "--new", "name=Lee", "number=62345678"];
    let (code, _, err) = cluster.command(&edit);
    assert_eq!(code, 0, "{err}");
    let [caller, callee] = ["1001", "1002"].map(|user| phone(&cluster, user));
    let gateway = "127.0.0.71:5070".parse().expect("an address");
    let customer = Phone::at(gateway, "01062345678", "", 620);
    customer.set_policy(AUTO_ANSWER);
    let call = customer.call(cluster.service(0), "4010");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    assert_eq!(peer_header(&call, "P-Asserted-Identity"), "", "no identity is sent to the trunk");
    let incoming = callee.incoming(0, DEADLINE).expect("the callee rings");
    let from = peer_header(&incoming, "From");
    assert!(from.starts_with("\"Lee\" <sip:"), "{from}");
    call.hang_up();
    incoming.ended(DEADLINE).expect("the callee is disconnected");

    let call = caller.call(cluster.service(0), "962345678");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    let identity = peer_header(&call, "P-Asserted-Identity");
    assert_eq!(identity, "\"Lee\" <sip:962345678", "the number as dialled");
    let outbound = customer.incoming(1, DEADLINE).expect("the customer's phone rings");
    assert_eq!(peer_header(&outbound, "From"), "<sip:1001");
    call.hang_up();
    outbound.ended(DEADLINE).expect("the customer is disconnected");
}
