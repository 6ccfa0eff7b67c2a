//! Device states, DTMF, recording, parking, conferences and voicemail counts.

use strowger_tests::poll::{DEADLINE, eventually};

use super::client::{Client, Message};
use super::{CALLER, Phones, follower_address, start};

/// Runs on Asterisk too.
pub fn exercise(client: &mut Client, phones: &Phones) -> Vec<Message> {
    let call = phones.carrier.call(phones.server, "1001");
    let dial = phones.answer(client, "1001");
    let (caller, desk) = (&dial["channel"], &dial["destchannel"]);
    client.event("DeviceStateChange device=PJSIP/1001 state=RINGING");
    client.event("DeviceStateChange device=PJSIP/1001 state=INUSE");
    let states = client.list("DeviceStateList");
    assert!(states.iter().any(|item| item["device"] == "PJSIP/1001" && item["state"] == "INUSE"), "{states:?}");

    assert!(call.answered(DEADLINE));
    call.audio().send_dtmf("5");
    client.event(&format!("DTMFBegin channel={caller} digit=5 direction=Received"));
    client.event(&format!("DTMFEnd channel={desk} digit=5 direction=Sent"));

    client.ok(&format!("Park Channel={caller} TimeoutChannel={desk} ParkingSpace=705"));
    client.event(&format!("ParkedCall parkeechannel={caller} parkingspace=705"));
    let parked = client.list("ParkedCalls");
    assert_eq!(Vec::from_iter(parked.iter().map(|item| item["parkeecalleridnum"].as_str())), [CALLER]);
    call.hang_up();
    client.event("ParkedCallGiveUp parkingspace=705");

    client.fails("ConfbridgeList Conference=7000", "No active conferences.");
    let member = phones.desks[1].call(phones.server, "7000");
    assert!(member.answered(DEADLINE));
    eventually(DEADLINE, "the room is open", || {
        client.send("ConfbridgeList Conference=7001");
        (client.response()["message"] == "No Conference by that name found.").then_some(())
    });
    let parties = eventually(DEADLINE, "a party", || client.list("ConfbridgeList Conference=7000").pop());
    assert_eq!((parties["calleridnum"].as_str(), parties["admin"].as_str()), ("1002", "No"));
    member.hang_up();
    client.event("DeviceStateChange device=PJSIP/1002 state=NOT_INUSE");

    let count = client.ok("MailboxCount Mailbox=1001@default");
    assert_eq!(["newmessages", "oldmessages", "urgmessages"].map(|name| count[name].as_str()), ["0"; 3]);
    client.take_log()
}

#[test]
fn mix_monitor_records_and_secure_digits_stay_hidden() {
    let cluster = start();
    let phones = Phones::of(&cluster);
    let mut client = Client::login(follower_address(&cluster), cluster.token());
    client.ok("QueueAdd Queue=main Interface=PJSIP/1001");
    let call = phones.carrier.call(phones.server, "4000");
    let channel = phones.answer(&mut client, "1001")["channel"].clone();
    let id = client.event("VarSet variable=STROWGER_CALL")["value"].clone();
    let await_call = |field: &str, value: &str| {
        for api in cluster.apis() {
            eventually(DEADLINE, value, || api.list("/v1/calls")?.pop().filter(|call| call[field] == value));
        }
    };
    for (action, state) in [("StopMixMonitor", "paused"), ("MixMonitor File=ignored.wav", "on")] {
        client.ok(&format!("{action} Channel={channel}"));
        await_call("recording", state);
    }

    assert_eq!(cluster.command(&["call", "secret", &id, "card"]).0, 0);
    await_call("state", "held");
    call.audio().send_dtmf("4440");
    let agent = phones.desks[0].calls().pop().expect("a call");
    eventually(DEADLINE, "the parties are connected again", || {
        agent.audio().send_dtmf("9");
        call.audio().counts().digits.contains('9').then_some(())
    });
    client.event("DTMFEnd digit=9");
    assert!(client.log.iter().all(|event| event.get("digit").is_none_or(|digit| digit != "4")), "{:?}", client.log);
}
