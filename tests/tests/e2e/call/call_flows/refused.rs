//! Failed transfers must not drop the transferee.

use strowger_tests::cluster::MUSIC_HZ;
use strowger_tests::phone::{Call, Phase, Policy};
use strowger_tests::poll::DEADLINE;

use super::Flow;
use super::house::{CALLER_HZ, FIRST_HZ, House, ends, hear_each_other, outsider, talk};
use crate::failover::reinvite::{answers, hears};

pub(super) fn flows() -> Vec<Flow> {
    vec![
        Flow::new("recall from an unresponsive target", back_from_dead_phone),
        Flow::new("call resumes after each failed transfer", back_after_each_refusal),
        Flow::new("semi-attended transfer is declined", back_from_party_asked),
        Flow::new("transferee hangs up while the target rings", given_up_while_it_rings),
        Flow::new("recall to the agent, then to the queue", back_to_the_queue),
    ]
}

/// Waits for the final status of a REFER, skipping `before` earlier reports.
fn outcome(own: &Call, before: usize) -> u16 {
    let told = own.wait(DEADLINE, |view| {
        let mut new = view.reports.values().skip(before);
        new.any(|status| *status >= 200)
    });
    let told = told.expect("a final NOTIFY arrives").reports;
    told.into_values().next_back().expect("a status")
}

/// The callee tries every kind of unreachable transfer target, and the call continues after each.
fn back_after_each_refusal(house: &House) {
    let [caller, called, third] = house.three(["1400", "1401", "1402"]);
    // The only member of ring group 600, who does not answer.
    let _away = house.phone("1403", FIRST_HZ);
    let [parked, parks] = talk(&third, &called, house.at(0));
    assert_eq!(parks.refer("7190"), Some(202));
    parks.hang_up();
    hears(&parked, MUSIC_HZ, "the parked party");
    third.set_policy(Policy::Refuse(603));
    let [call, own] = talk(&caller, &called, house.at(1));
    let refusals = [
        // Declined internally, declined externally, an occupied parking slot, an unanswered ring group, an unregistered
        // extension, an unknown number, and a party to this call.
        ("1402", 486),
        ("95552001", 486),
        ("7190", 486),
        ("600", 480),
        ("1459", 480),
        ("1999", 404),
        ("1400", 482),
    ];
    for (number, status) in refusals {
        let before = own.view().reports.len();
        assert_eq!(own.refer(number), Some(202), "{number}");
        if number == "95552001" {
            house.rings_outside("5552001", 0).hang_up();
        }
        assert_eq!(outcome(&own, before), status, "{number}");
        hear_each_other([(&call, CALLER_HZ), (&own, FIRST_HZ)]);
    }
    // The caller hangs up, because a transferor who hung up right after a transfer attempt would be recalled.
    ends(&call, &own);
    parked.hang_up();
    let record = house.record("1400", "1401");
    let transfers = record["transfers"].as_array().into_iter().flatten();
    let told: Vec<_> = transfers.map(|one| &one["status"]).collect();
    assert_eq!(told, refusals.map(|(_, status)| status), "{record:#}");
}

/// The callee transfers the caller and hangs up. The target has lost power, so the transferor is recalled.
fn back_from_dead_phone(house: &House) {
    let [caller, called, third] = house.three(["1404", "1405", "1406"]);
    let [call, own] = talk(&caller, &called, house.at(2));
    third.set_policy(Policy::Silent);
    answers(&called);
    assert_eq!(own.refer("1406"), Some(202));
    own.hang_up();
    hears(&call, MUSIC_HZ, "the caller");
    let back = called.incoming(1, DEADLINE);
    let back = back.expect("the transferor is recalled");
    let invite = back.peer_message();
    let shown = invite.header("From").unwrap_or_default();
    assert!(shown.contains("Back: 1404"), "{shown}");
    hear_each_other([(&call, CALLER_HZ), (&back, FIRST_HZ)]);
    ends(&back, &call);
    let record = house.record("1404", "1405");
    assert_eq!(record["transfers"][0]["status"], 480, "{record:#}");
}

/// An agent transfers a customer to an unregistered extension and hangs up. The agent is recalled and declines, so the
/// customer returns to the queue.
fn back_to_the_queue(house: &House) {
    let agent = house.phone("1448", FIRST_HZ);
    let customer = outsider("5551448");
    let call = customer.call(house.at(1), "4190");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    let own = agent.incoming(0, DEADLINE).expect("the customer is offered");
    own.answer();
    hear_each_other([(&call, CALLER_HZ), (&own, FIRST_HZ)]);
    assert_eq!(own.refer("1459"), Some(202));
    own.hang_up();
    let back = agent.incoming(1, DEADLINE).expect("the agent's phone rings");
    back.hang_up();
    let offer = agent.incoming(2, DEADLINE).expect("the queue offers the customer");
    offer.answer();
    hear_each_other([(&call, CALLER_HZ), (&offer, FIRST_HZ)]);
    ends(&offer, &call);
}

/// The callee completes a transfer to a colleague whose phone is still ringing, and who then declines.
fn back_from_party_asked(house: &House) {
    let [caller, called, third] = house.three(["1407", "1408", "1409"]);
    let [call, own] = talk(&caller, &called, house.at(3));
    assert_eq!(own.hold(), Some(200));
    let consult = called.call(house.at(3), "1409");
    consult.wait(DEADLINE, |view| view.phase == Phase::Ringing).expect("it rings");
    assert_eq!(own.refer_to(&consult), Some(202));
    consult.ended(DEADLINE).expect("the consultation call ends");
    let rings = third.incoming(0, DEADLINE).expect("the target keeps ringing for the caller");
    rings.hang_up();
    assert_eq!(outcome(&own, 0), 486);
    assert_eq!(own.resume(), Some(200));
    hear_each_other([(&call, CALLER_HZ), (&own, FIRST_HZ)]);
    ends(&call, &own);
}

/// While the target rings, the caller holds and resumes, still hears music, and hangs up.
fn given_up_while_it_rings(house: &House) {
    let [caller, called, third] = house.three(["1410", "1411", "1412"]);
    let [call, own] = talk(&caller, &called, house.at(5));
    assert_eq!(own.refer("1412"), Some(202));
    let rings = third.incoming(0, DEADLINE).expect("the target rings");
    assert_eq!((call.hold(), call.resume()), (Some(200), Some(200)));
    call.audio().forget();
    hears(&call, MUSIC_HZ, "the caller after a hold");
    ends(&call, &rings);
    own.ended(DEADLINE).expect("the transferor is released");
    let record = house.record("1410", "1411");
    assert_eq!(record["transfers"][0]["status"], 487, "{record:#}");
    assert_eq!(record["disposition"], "answered", "{record:#}");
}
