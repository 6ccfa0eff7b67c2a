//! Failed transfers must not drop the transferee.

use strowger_tests::cluster::MUSIC_HZ;
use strowger_tests::phone::{Call, Phase, Policy};
use strowger_tests::poll::DEADLINE;

use super::Flow;
use super::fixture::{CALLER_HZ, FIRST_HZ, Pbx, assert_two_way_audio, connect, external_phone, hang_up};
use crate::failover::reinvite::{assert_tone, auto_answer};

pub(super) fn flows() -> Vec<Flow> {
    vec![
        Flow::new("recall from an unresponsive target", recall_from_unresponsive_target),
        Flow::new("call resumes after each failed transfer", resumes_after_each_failure),
        Flow::new("semi-attended transfer is declined", semi_attended_declined),
        Flow::new("transferee hangs up while the target rings", abandoned_while_ringing),
        Flow::new("recall to the agent, then to the queue", recall_to_queue),
    ]
}

/// Waits for the final status of a REFER, skipping `before` earlier reports.
fn refer_status(transferor: &Call, before: usize) -> u16 {
    let notified = transferor.wait(DEADLINE, |view| {
        let mut new = view.refer_statuses.values().skip(before);
        new.any(|status| *status >= 200)
    });
    let notified = notified.expect("a final NOTIFY arrives").refer_statuses;
    notified.into_values().next_back().expect("a status")
}

/// The callee tries every kind of unreachable transfer target, and the call continues after each.
fn resumes_after_each_failure(pbx: &Pbx) {
    let [caller, callee, third] = pbx.three_phones(["1400", "1401", "1402"]);
    // The only member of ring group 600, who does not answer.
    let _away = pbx.phone("1403", FIRST_HZ);
    let [parked, parker] = connect(&third, &callee, pbx.service(0));
    assert_eq!(parker.refer("7190"), Some(202));
    parker.hang_up();
    assert_tone(&parked, MUSIC_HZ, "the parked party");
    third.set_policy(Policy::Reject(603));
    let [call, transferor] = connect(&caller, &callee, pbx.service(1));
    let failures = [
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
    for (number, status) in failures {
        let before = transferor.view().refer_statuses.len();
        assert_eq!(transferor.refer(number), Some(202), "{number}");
        if number == "95552001" {
            pbx.outbound_call("5552001", 0).hang_up();
        }
        assert_eq!(refer_status(&transferor, before), status, "{number}");
        assert_two_way_audio([(&call, CALLER_HZ), (&transferor, FIRST_HZ)]);
    }
    // The caller hangs up, because a transferor who hung up right after a transfer attempt would be recalled.
    hang_up(&call, &transferor);
    parked.hang_up();
    let record = pbx.cdr("1400", "1401");
    let transfers = record["transfers"].as_array().into_iter().flatten();
    let statuses: Vec<_> = transfers.map(|transfer| &transfer["status"]).collect();
    assert_eq!(statuses, failures.map(|(_, status)| status), "{record:#}");
}

/// The callee transfers the caller and hangs up. The target has lost power, so the transferor is recalled.
fn recall_from_unresponsive_target(pbx: &Pbx) {
    let [caller, callee, third] = pbx.three_phones(["1404", "1405", "1406"]);
    let [call, transferor] = connect(&caller, &callee, pbx.service(2));
    third.set_policy(Policy::Silent);
    auto_answer(&callee);
    assert_eq!(transferor.refer("1406"), Some(202));
    transferor.hang_up();
    assert_tone(&call, MUSIC_HZ, "the caller");
    let recall = callee.incoming(1, DEADLINE);
    let recall = recall.expect("the transferor is recalled");
    let invite = recall.peer_message();
    let from = invite.header("From").unwrap_or_default();
    assert!(from.contains("Back: 1404"), "{from}");
    assert_two_way_audio([(&call, CALLER_HZ), (&recall, FIRST_HZ)]);
    hang_up(&recall, &call);
    let record = pbx.cdr("1404", "1405");
    assert_eq!(record["transfers"][0]["status"], 480, "{record:#}");
}

/// An agent transfers a customer to an unregistered extension and hangs up. The agent is recalled and declines, so the
/// customer returns to the queue.
fn recall_to_queue(pbx: &Pbx) {
    let agent = pbx.phone("1448", FIRST_HZ);
    let customer = external_phone("5551448");
    let call = customer.call(pbx.service(1), "4190");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    let transferor = agent.incoming(0, DEADLINE).expect("the customer is offered");
    transferor.answer();
    assert_two_way_audio([(&call, CALLER_HZ), (&transferor, FIRST_HZ)]);
    assert_eq!(transferor.refer("1459"), Some(202));
    transferor.hang_up();
    let recall = agent.incoming(1, DEADLINE).expect("the agent's phone rings");
    recall.hang_up();
    let offer = agent.incoming(2, DEADLINE).expect("the queue offers the customer");
    offer.answer();
    assert_two_way_audio([(&call, CALLER_HZ), (&offer, FIRST_HZ)]);
    hang_up(&offer, &call);
}

/// The callee completes a transfer to a colleague whose phone is still ringing, and who then declines.
fn semi_attended_declined(pbx: &Pbx) {
    let [caller, callee, third] = pbx.three_phones(["1407", "1408", "1409"]);
    let [call, transferor] = connect(&caller, &callee, pbx.service(3));
    assert_eq!(transferor.hold(), Some(200));
    let consult = callee.call(pbx.service(3), "1409");
    consult.wait(DEADLINE, |view| view.phase == Phase::Ringing).expect("it rings");
    assert_eq!(transferor.refer_replacing(&consult), Some(202));
    consult.ended(DEADLINE).expect("the consultation call ends");
    let ringing = third.incoming(0, DEADLINE).expect("the target keeps ringing for the caller");
    ringing.hang_up();
    assert_eq!(refer_status(&transferor, 0), 486);
    assert_eq!(transferor.resume(), Some(200));
    assert_two_way_audio([(&call, CALLER_HZ), (&transferor, FIRST_HZ)]);
    hang_up(&call, &transferor);
}

/// While the target rings, the caller holds and resumes, still hears music, and hangs up.
fn abandoned_while_ringing(pbx: &Pbx) {
    let [caller, callee, third] = pbx.three_phones(["1410", "1411", "1412"]);
    let [call, transferor] = connect(&caller, &callee, pbx.service(5));
    assert_eq!(transferor.refer("1412"), Some(202));
    let ringing = third.incoming(0, DEADLINE).expect("the target rings");
    assert_eq!((call.hold(), call.resume()), (Some(200), Some(200)));
    call.audio().clear_samples();
    assert_tone(&call, MUSIC_HZ, "the caller after a hold");
    hang_up(&call, &ringing);
    transferor.ended(DEADLINE).expect("the transferor is released");
    let record = pbx.cdr("1410", "1411");
    assert_eq!(record["transfers"][0]["status"], 487, "{record:#}");
    assert_eq!(record["disposition"], "answered", "{record:#}");
}
