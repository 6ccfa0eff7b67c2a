//! Emergency calls from an isolated site, where only the carrier link is still up.

use std::net::{IpAddr, Ipv4Addr};

use super::traffic::{CALLER_HZ, PHONE_HZ, SBC, assert_tone};
use super::{NORTH, SOUTH, TwoSites, carrier_address, office_address};
use crate::netns_cluster::site::secret;
use crate::phone::{Call, Phone};
use crate::poll::{DEADLINE, eventually};

const DESK: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 75, 1, 2));
/// The north node's own address on the carrier network.
const FALLBACK: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 76, 1, 1));

/// Isolates the north site, and asserts that an emergency call and its callback have two-way audio.
pub fn call_emergency_service() {
    let Some(sites) = TwoSites::start() else {
        return;
    };
    sites.await_routes(NORTH);
    let office = office_address(NORTH);
    let desk = sites.on("desk", || Phone::new(DESK, "1002", &secret("1002"), PHONE_HZ));
    let psap = sites.on("sbc", || Phone::at((SBC, 5060).into(), "030555010", "", CALLER_HZ));
    eventually(DEADLINE, "the phone registers", || (desk.register(office, 600) == Some(200)).then_some(()));

    sites.run_script(&["north-uplink", "down"]);
    sites.run_script(&["north-witness", "down"]);
    sites.run_script(&["link", "down"]);
    sites.run_script(&["await-release", &carrier_address(NORTH).ip().to_string()]);
    eventually(DEADLINE, "the north rejects ordinary calls", || {
        let call = sites.on("desk", || desk.call(office, "777"));
        (call.ended(DEADLINE)?.status == Some(503)).then_some(())
    });

    let call = sites.on("desk", || desk.call(office, "112"));
    let received = psap.incoming(0, DEADLINE).expect("the emergency call");
    let invite = received.peer_message();
    let contact = invite.header("Contact").expect("a Contact");
    assert!(contact.contains(&FALLBACK.to_string()), "{contact}");
    received.answer();
    assert_audio_and_hang_up(&call, &received);

    let before = desk.calls().len();
    let callback = sites.on("sbc", || psap.call((FALLBACK, 5060).into(), "1002"));
    let ringing = desk.incoming(before, DEADLINE).expect("the callback");
    ringing.answer();
    assert_audio_and_hang_up(&ringing, &callback);

    // North still has no quorum, but the office router now also has a route to the address's new owner in the south.
    sites.run_script(&["north-uplink", "up"]);
    sites.run_script(&["await-release", &office.ip().to_string()]);
    sites.await_routes(SOUTH);

    // The office router loses its route to the new owner, so the north node restores the address.
    sites.run_script(&["south-session", "disable"]);
    sites.run_script(&["await-route", "router", &office.ip().to_string(), "1"]);
    let before = psap.calls().len();
    let call = sites.on("desk", || desk.call(office, "112"));
    let received = psap.incoming(before, DEADLINE).expect("the second emergency call");
    received.answer();
    assert_audio_and_hang_up(&call, &received);

    // The new owner takes precedence again as soon as it is reachable.
    sites.run_script(&["south-session", "enable"]);
    sites.run_script(&["await-release", &office.ip().to_string()]);
    sites.await_routes(SOUTH);

    sites.run_script(&["north-witness", "up"]);
    sites.run_script(&["link", "up"]);
    sites.await_routes(NORTH);
    eventually(DEADLINE, "the emergency call has a CDR", || {
        let cdrs = sites.api().cdrs()?;
        cdrs.iter().any(|cdr| cdr["to"] == "112").then_some(())
    });
    eventually(DEADLINE, "the fallback address is released", || {
        (sites.cluster.log_count("fallback address released") == 1).then_some(())
    });
    assert!(sites.cluster.panics().is_empty());
}

#[track_caller]
fn assert_audio_and_hang_up(desk: &Call, psap: &Call) {
    assert_tone(desk, CALLER_HZ);
    assert_tone(psap, PHONE_HZ);
    psap.hang_up();
    assert!(desk.ended(DEADLINE).is_some(), "the phone gets the BYE");
}
