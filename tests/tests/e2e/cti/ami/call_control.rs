//! Originate, Redirect, ChanSpy and DTMF with real phones, by AMI, REST and the CLI.

use serde_json::{Value, json};
use strowger_tests::api::Api;
use strowger_tests::cluster::Cluster;
use strowger_tests::phone::{Call, Phone};
use strowger_tests::poll::{DEADLINE, eventually};

use super::client::Client;
use super::{Phones, login_as, start};
use crate::media::mixed_audio::assert_only_tones;

const DID: &str = "+4930555010";

#[test]
#[ignore = "make test-long PART=scenarios"]
fn connectors_place_and_control_calls() {
    let cluster = start();
    let phones = Phones::of(&cluster);
    let api = cluster.api(cluster.holder(phones.server));
    let (mut crm, token) = login_as(&api, phones.server.ip(), &json!({"role": "supervisor", "name": "crm"}));
    let api = api.with_token(&token);
    check_originate_and_chanspy(&cluster, &phones, &mut crm);
    wait_for_idle(&api, &mut crm);
    check_customer_first_originate_and_redirect(&phones, &mut crm);
    wait_for_idle(&api, &mut crm);
    check_rest_call_control(&cluster, &phones, &api);
    wait_for_idle(&api, &mut crm);
    crm.send("Originate Channel=PJSIP/1001 Exten=4000");
    crm.send("Logoff");
    phones.wait_for_ringing("1001").answer();
    assert_eq!([(); 2].map(|()| crm.response()["response"].clone()), ["Success", "Goodbye"]);
    assert!(cluster.panics().is_empty());
}

fn wait_for_idle(api: &Api, crm: &mut Client) {
    eventually(DEADLINE, "all calls have ended", || api.list("/v1/calls").filter(Vec::is_empty));
    crm.ok("Ping");
    crm.take_log();
}

fn wait_for_digits(call: &Call, digits: &str) {
    eventually(DEADLINE, digits, || (call.audio().counts().digits == digits).then_some(()));
}

fn check_originate_and_chanspy(cluster: &Cluster, phones: &Phones, crm: &mut Client) {
    let originate = "Originate Channel=PJSIP/1001 Application=Dial Data=PJSIP/030123456@carrier,30 Async=true \
        ChannelId=crm-1 Account=lead-17 CallerID=<+15550100> Variable=caller=1002,DEADLINE(absolute)=600,broken \
        Variable=PJSIP_HEADER(add,Call-Info)=<sip:x>;answer-after=0";
    crm.ok(originate);
    let agent = phones.wait_for_ringing("1001");
    assert_eq!(agent.peer_message().header("Call-Info"), None);
    crm.event("Newchannel uniqueid=crm-1 accountcode=lead-17");
    crm.fails(originate, "ChannelId");
    agent.answer();
    crm.event("OriginateResponse response=Success uniqueid=crm-1 application=Dial");
    let position = |name: &str, value: &str| {
        crm.log
            .iter()
            .position(|event| {
                event.get("uniqueid").is_some_and(|id| id == "crm-1")
                    && event.get(name).is_some_and(|actual| actual == value)
            })
            .expect(value)
    };
    assert!(position("channelstatedesc", "Up") < position("event", "OriginateResponse"));
    let dial = phones.answer(crm, "carrier");
    let customer = phones.carrier.calls().pop().expect("a call");
    assert_eq!(customer.peer_message().user("From"), "1001");
    crm.ok(&format!("PlayDTMF Channel={} Digit=5", dial["destchannel"]));
    crm.ok("PlayDTMF Channel=crm-1 Digit=6 Receive=true");
    wait_for_digits(&customer, "56");
    let supervisor = Phone::new([127, 0, 0, 83].into(), "1003", &cluster.password("1003"), 800);
    assert_eq!(supervisor.register(phones.server, 600), Some(200));
    crm.ok("Originate Channel=PJSIP/1003 Application=ChanSpy Data=PJSIP/1001,q Async=true");
    let spy = supervisor.incoming(0, DEADLINE).expect("the supervisor's phone rings");
    spy.answer();
    crm.event("OriginateResponse response=Success application=ChanSpy");
    assert_only_tones(&spy, &[440, 620], &[800]);
    crm.ok("Originate Channel=PJSIP/1003 Application=ChanSpy Data=PJSIP/1001,qw");
    assert_only_tones(&agent, &[440, 800], &[620]);
    assert_only_tones(&customer, &[620], &[800]);
    crm.ok("Ping");
    crm.take_log();
    crm.ok("Originate Channel=PJSIP/1003 Application=ChanSpy Data=PJSIP/1001,qB");
    assert!(!crm.event("DialBegin destchannel=PJSIP/1003").contains_key("channel"));
    assert_eq!(crm.ok("Getvar Channel=crm-1 Variable=DIALSTATUS")["value"], "ANSWER");
    crm.fails("MixMonitorMute Channel=crm-1 Direction=both State=0", "Cannot set mute flag");
    agent.hang_up();
    customer.hang_up();
    assert!(spy.ended(DEADLINE).is_some());
}

fn check_customer_first_originate_and_redirect(phones: &Phones, crm: &mut Client) {
    crm.ok("Originate Channel=PJSIP/030123456@carrier Exten=1001 Async=true");
    phones.wait_for_ringing("carrier").reject(486);
    crm.event("OriginateResponse response=Failure reason=5");
    crm.ok(&format!(
        "Originate Channel=Local/030123456@from-internal Application=Queue Data=main Async=true CallerID={DID}"
    ));
    let customer = phones.wait_for_ringing("carrier");
    assert_eq!(customer.peer_message().user("From"), DID);
    customer.answer();
    let channel = crm.event("OriginateResponse response=Success channel=PJSIP/carrier")["channel"].clone();
    crm.event("QueueCallerJoin");
    crm.ok(&format!("Redirect Channel={channel} Exten=1001"));
    let first = phones.wait_for_ringing("1001");
    crm.ok(&format!("Redirect Channel={channel} Exten=1002"));
    assert!(first.ended(DEADLINE).is_some());
    phones.answer(crm, "1002");
    eventually(DEADLINE, "audio flows", || customer.audio().detects_tone(620).then_some(()));
    customer.hang_up();
}

fn check_rest_call_control(cluster: &Cluster, phones: &Phones, api: &Api) {
    let post = |path: &str, body: Value, status| {
        let response = api.post(&format!("/v1/calls{path}"), &body).expect("a response");
        assert_eq!(response.status, status, "{path}: {}", response.json);
        response.json
    };
    let dial =
        |caller_id: &str| json!({"from": "1001", "to": "030123456", "customer_first": true, "caller_id": caller_id});
    post("", dial("+15550100"), 400);
    let created = post("", dial(DID), 200);
    let id = created["call"].as_str().expect("an id");
    let customer = phones.wait_for_ringing("carrier");
    assert_eq!(customer.peer_message().user("From"), DID);
    customer.answer();
    let agent = phones.wait_for_ringing("1001");
    agent.answer();
    eventually(DEADLINE, "audio flows both ways", || {
        (customer.audio().detects_tone(620) && agent.audio().detects_tone(440)).then_some(())
    });
    post(&format!("/{id}/dtmf"), json!({"digits": "1x"}), 400);
    post(&format!("/{id}/dtmf"), json!({"digits": "11w#"}), 200);
    let (code, _, stderr) = cluster.command(&["call", "dtmf", id, "9"]);
    assert_eq!(code, 0, "{stderr}");
    wait_for_digits(&customer, "11#9");
    post(&format!("/{id}/hold"), json!({}), 200);
    post(&format!("/{id}/resume"), json!({}), 200);
    post(&format!("/{id}/transfer"), json!({"to": "1002"}), 200);
    phones.wait_for_ringing("1002").answer();
    assert!(agent.ended(DEADLINE).is_some());
    post(&format!("/{id}/hangup"), json!({}), 200);
    assert!(customer.ended(DEADLINE).is_some());
}
