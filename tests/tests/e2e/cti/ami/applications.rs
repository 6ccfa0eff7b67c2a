//! AMI features that Java clients, queue panels and exporters rely on: MD5 login, status queries, per-queue actions and
//! user events.

use std::net::IpAddr;

use md5::{Digest, Md5};
use serde_json::json;
use strowger_tests::api::Api;
use strowger_tests::poll::DEADLINE;

use super::client::Client;
use super::{Phones, login_as, start};

#[test]
#[ignore = "make test-long PART=scenarios"]
fn queue_panels_and_exporters_are_supported() {
    let cluster = start();
    let phones = Phones::of(&cluster);
    let (host, api) = (phones.server.ip(), cluster.api(cluster.holder(phones.server)));
    let (mut panel, ami_token) = login_as(&api, host, &json!({"role": "supervisor", "name": "crm", "ami": true}));
    let (mut reader, plain_token) = login_as(&api, host, &json!({"role": "reader", "name": "board"}));
    let (mut zeta, _) = login_as(&api, host, &json!({"role": "supervisor", "client": "zeta"}));
    check_md5_login(&api, host, &ami_token, &plain_token);
    check_status_queries(&mut reader, &mut zeta);

    let mut remote = Client::login(cluster.service(1).ip(), cluster.token());
    panel.ok("UserEvent UserEvent=Pop Ticket=17");
    remote.event("UserEvent userevent=Pop ticket=17 privilege=user");
    reader.event("UserEvent userevent=Pop ticket=****");
    panel.fails("UserEvent UserEvent=Pop Event=Hangup", "invalid header");
    zeta.fails("UserEvent UserEvent=Pop", "Permission denied");
    assert!(!format!("{:?}", zeta.log).contains("Pop"));

    check_queue_actions(&phones, &mut panel);
    check_rtcp_events(&phones, &mut remote, &mut reader, &mut zeta);
    let log = String::from_utf8(api.download("/v1/queue-log").expect("permitted")).expect("text");
    let other: Vec<&str> =
        log.lines().filter(|line| line.contains("|other|")).filter_map(|line| line.split('|').nth(4)).collect();
    assert_eq!(other, ["ADDMEMBER"], "{log}");
    check_auto_answer_permission(&api, host, &phones, &ami_token);
    assert!(cluster.panics().is_empty());
}

fn check_md5_login(api: &Api, host: IpAddr, token: &str, plain_token: &str) {
    let answer_challenge = |user: &str, secret: &str| {
        let mut client = Client::connect(host);
        let challenge = client.ok("Challenge AuthType=MD5")["challenge"].clone();
        let key = u128::from_be_bytes(Md5::digest(challenge + secret).into());
        (client, format!("Login AuthType=md5 Username={user} Key={key:032x}"))
    };
    for user in ["crm", "crm+freepbx", "other"] {
        let (mut client, login) = answer_challenge(user, token);
        client.ok(&login);
        client.event(&format!("SuccessfulAuth service=AMI accountid={user}"));
        answer_challenge(user, token).0.fails(&login, "Authentication failed");
    }
    let (mut client, login) = answer_challenge("board", plain_token);
    client.fails(&login, "--ami");
    let listed = format!("{:?}", api.list("/v1/tokens").expect("tokens"));
    assert!(!listed.contains(token.split_once('.').expect("a secret").1));
}

fn check_status_queries(reader: &mut Client, zeta: &mut Client) {
    assert!(reader.ok("Command Command=core\tshow\tversion")["output"].starts_with("Asterisk 22."));
    assert_eq!(reader.ok("CoreStatus")["corecurrentcalls"], "0");
    reader.fails("Command Command=reload", "Command output follows");
    assert!(reader.list("Agents").is_empty());
    let contacts = "PJSIPShowRegistrationInboundContactStatuses";
    assert_eq!(reader.list(contacts).len(), 2);
    let details = reader.list("PJSIPShowEndpoint Endpoint=1001");
    assert_eq!(
        Vec::from_iter(details.iter().map(|item| item["event"].as_str())),
        ["EndpointDetail", "AorDetail", "ContactStatusDetail"]
    );
    assert_eq!(details[2]["useragent"], "test phone");
    zeta.fails(contacts, "Permission denied");
    zeta.fails("PJSIPShowEndpoint Endpoint=1001", "Unable to retrieve");
    assert_eq!(zeta.ok("Command Command=queue\tshow\tmain")["output"], "No such queue: main.");
}

fn check_queue_actions(phones: &Phones, panel: &mut Client) {
    const LOCAL: &str = "Local/1001@from-internal/n";
    let call = phones.carrier.call(phones.server, "4000");
    panel.event("QueueCallerJoin");
    panel.ok(&format!("QueueAdd Queue=main Interface={LOCAL} MemberName=安 Paused=true Penalty=2"));
    panel.event(&format!("QueueMemberAdded interface={LOCAL} membername=安 paused=1 penalty=2"));
    panel.ok("QueueAdd Queue=other Interface=PJSIP/1001");
    panel.event("QueueMemberAdded queue=other paused=0");
    panel.ok(&format!("QueuePenalty Queue=MAIN Interface={LOCAL} Penalty=5"));
    panel.event("QueueMemberPenalty queue=main penalty=5");
    assert_eq!(panel.list("CoreShowChannels").len(), 1, "a paused member must not ring");
    panel.ok(&format!("QueuePause Queue=main Interface={LOCAL} Paused=false"));
    let dial = phones.answer(panel, "1001");
    assert!(panel.list("Status").iter().all(|item| item["dnid"] == "4000"));
    panel.ok(&format!("Setvar Channel={} Variable=CDR(accountcode) Value=7", dial["channel"]));
    panel.event("VarSet variable=CDR(accountcode) value=7");
    call.hang_up();
    panel.event(&format!("AgentComplete interface={LOCAL} membername=安"));
    panel.event("Hangup channel=PJSIP/1001");
    for (queue, expected) in [("other", "1"), ("main", "0")] {
        panel.ok(&format!("QueueReset Queue={queue}"));
        let status = panel.list("QueueStatus Queue=main");
        assert_eq!([status[0]["completed"].as_str(), status[1]["callstaken"].as_str()], [expected; 2]);
    }
    let remove = format!("QueueRemove Queue=main Interface={LOCAL}");
    panel.ok(&remove);
    panel.fails(&remove, "Not there");
    let queues = panel.list("QueueSummary");
    assert_eq!(Vec::from_iter(queues.iter().map(|queue| queue["loggedin"].as_str())), ["0", "1"]);
}

/// RTCP events reach AMI clients on other nodes, mask the caller ID for readers, and are hidden from out-of-scope
/// tokens.
fn check_rtcp_events(phones: &Phones, remote: &mut Client, reader: &mut Client, zeta: &mut Client) {
    let call = phones.carrier.call(phones.server, "4000");
    let report = remote.event("RTCPSent privilege=reporting channel=PJSIP/carrier");
    assert_eq!(report["report0cumulativelost"], "0");
    reader.event("RTCPSent calleridnum=****5777");
    zeta.ok("Ping");
    assert!(!format!("{:?}", zeta.log).contains("RTCP"));
    call.hang_up();
    reader.event("QueueCallerAbandon");
}

fn check_auto_answer_permission(api: &Api, host: IpAddr, phones: &Phones, plain_token: &str) {
    let (_, granted) = login_as(api, host, &json!({"role": "supervisor", "auto_answer": true}));
    let (_, scoped) = login_as(api, host, &json!({"role": "supervisor", "client": "acme", "auto_answer": true}));
    let call = phones.desks[0].call(phones.server, "1002");
    phones.wait_for_ringing("1002");
    let active_call = api.list("/v1/calls").expect("calls").pop().expect("a call");
    let answer = json!({"id": "a", "type": "call_leg", "call": active_call["id"], "leg": active_call["legs"][1]["id"], "action": "answer"});
    let dial = json!({"id": "d", "type": "call_dial", "extension": "1002", "to": "4000", "auto_answer": true});
    let check = |command: &serde_json::Value| {
        for (token, expected) in [(plain_token, 403), (scoped.as_str(), 403), (granted.as_str(), 200)] {
            let response = api.with_token(token).post("/v1/commands", command).expect("a response");
            assert_eq!(response.status, expected, "{command}: {}", response.json);
        }
    };
    check(&answer);
    call.hang_up();
    assert!(call.ended(DEADLINE).is_some());
    check(&dial);
}
