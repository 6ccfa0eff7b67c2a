//! Caller and connected party names for extensions and customers, including after a transfer. Names are never sent over
//! a trunk.

use std::time::Duration;

use strowger_tests::cluster::Cluster;
use strowger_tests::phone::{Call, Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};

const AT_ONCE: Policy = Policy::Answer { after: Duration::ZERO, talk: None };

fn phone(cluster: &Cluster, user: &str) -> Phone {
    let address = "127.0.0.73".parse().expect("an address");
    let phone = Phone::new(address, user, &cluster.password(user), 440);
    assert_eq!(phone.register(cluster.service(0), 600), Some(200), "{user}");
    phone.set_policy(AT_ONCE);
    phone
}

/// A header of the peer's INVITE or answer, truncated before the host.
fn told(call: &Call, name: &str) -> String {
    let message = call.peer_message();
    let value = message.header(name).unwrap_or_default();
    value.split('@').next().unwrap_or_default().to_owned()
}

#[test]
fn colleagues_see_names_and_learn_of_a_transfer() {
    let cluster = Cluster::single("display.toml");
    let [caller, called, third] = ["1001", "1002", "1003"].map(|user| phone(&cluster, user));
    caller.allow_update();
    let call = caller.call(cluster.service(0), "1002");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    assert_eq!(told(&call, "P-Asserted-Identity"), "\"Bo Li\" <sip:1002");
    assert_eq!(told(&call, "Remote-Party-ID"), "\"Bo Li\" <sip:1002");
    let talk = called.incoming(0, DEADLINE).expect("the callee rings");
    assert_eq!(told(&talk, "From"), "\"陈晓明\" <sip:1001");
    assert_eq!(call.view().connected, None, "no connected party update is needed yet");
    assert_eq!(talk.refer("1003"), Some(202));
    let passed = third.incoming(0, DEADLINE).expect("the target rings");
    assert_eq!(told(&passed, "From"), "\"陈晓明\" <sip:1001");
    let named = eventually(DEADLINE, "the caller gets a connected party update", || call.view().connected);
    assert!(named.starts_with("\"Cy Wu\" <sip:1003@"), "{named}");
    call.hang_up();
    passed.ended(DEADLINE).expect("the target is disconnected");
}

#[test]
fn customers_have_names_inside_and_nobody_has_outside() {
    let cluster = Cluster::single("display.toml");
    let edit = ["customer", "edit", "C1", "--new", "name=Lee", "number=62345678"];
    let (code, _, err) = cluster.command(&edit);
    assert_eq!(code, 0, "{err}");
    let [caller, called] = ["1001", "1002"].map(|user| phone(&cluster, user));
    let town = "127.0.0.71:5070".parse().expect("an address");
    let customer = Phone::at(town, "01062345678", "", 620);
    customer.set_policy(AT_ONCE);
    let call = customer.call(cluster.service(0), "4010");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    assert_eq!(told(&call, "P-Asserted-Identity"), "", "no identity is sent to the trunk");
    let talk = called.incoming(0, DEADLINE).expect("the callee rings");
    let from = told(&talk, "From");
    assert!(from.starts_with("\"Lee\" <sip:"), "{from}");
    call.hang_up();
    talk.ended(DEADLINE).expect("the callee is disconnected");

    let call = caller.call(cluster.service(0), "962345678");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    let shown = told(&call, "P-Asserted-Identity");
    assert_eq!(shown, "\"Lee\" <sip:962345678", "the number as dialled");
    let outside = customer.incoming(1, DEADLINE).expect("the customer's phone rings");
    assert_eq!(told(&outside, "From"), "<sip:1001");
    call.hang_up();
    outside.ended(DEADLINE).expect("the customer is disconnected");
}
