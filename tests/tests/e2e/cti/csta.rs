//! CSTA end to end: sessions, call control with phones, agents, access control and failover.

mod client;
mod registrations;

use std::net::IpAddr;
use std::time::Duration;

use serde_json::{Value, json};
use strowger_tests::baresip::{Account, Baresip};
use strowger_tests::cluster::Cluster;
use strowger_tests::phone::{Call, Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};

use self::client::{Client, connection, login, monitor, tag, text};

const PORTS: [(&str, &str); 2] = [("STROWGER__LISTEN__CSTA", "4721"), ("STROWGER__LISTEN__CSTA_TLS", "4722")];

fn start(nodes: u8) -> Cluster {
    let ports = PORTS.map(|(key, port)| (key.to_owned(), port.to_owned()));
    Cluster::sized_with_env(nodes, "csta.toml", |_| ports.to_vec())
}

#[test]
fn csta_holds_conferences_and_transfers_calls() {
    let cluster = start(1);
    let phones = [3, 4].map(|number| phone(&cluster, number));
    let mut third = Baresip::start(&Account {
        address: [127, 0, 0, 75].into(),
        port: 0,
        server: Some(cluster.service(0)),
        user: "1005",
        password: &cluster.password("1005"),
        transport: "udp",
        tone_hz: 880,
        auto_answer: true,
    });
    assert!(third.wait_registered(DEADLINE));
    let mut client = Client::monitoring(cluster.service(0).ip(), cluster.token(), "1003");
    check_hold_and_conference(&mut client, &phones);
    check_transfer_and_conference_to_ringing_phone(&mut client, &phones[1], &phone(&cluster, 6));
    check_transfers(&mut client, &phones);
    assert!(cluster.panics().is_empty());
}

fn check_hold_and_conference(client: &mut Client, phones: &[Phone; 2]) {
    let call = make_call(client, "1004");
    let far = phones[1].calls().pop().expect("a call");
    client.fails("AnswerCall", &connection("callToBeAnswered", &call, "1003"), "noCallToAnswer");
    client.ok("HoldCall", &connection("callToBeHeld", &call, "1003"));
    client.expect_events("Held 1003 hold");
    client.ok("RetrieveCall", &connection("callToBeRetrieved", &call, "1003"));
    client.expect_events("Retrieved 1003 connected");

    let call_pair = consult(client, &call);
    let snapshot = client.ok("SnapshotDevice", &tag("snapshotObject", "1003"));
    assert_eq!(snapshot.matches("<callID>").count(), 2);
    assert_eq!(text(&snapshot, "localConnectionState"), "hold");
    client.ok("ReconnectCall", &call_pair);
    client.expect_events("ConnectionCleared 1005 connected, ConnectionCleared 1003 null, Retrieved 1003 connected");

    let call_pair = consult(client, &call);
    client.ok("ConferenceCall", &call_pair);
    assert_eq!(client.expect_events("Conferenced 1003 connected").matches("<newConnection>").count(), 3);
    wait_for_tone(&far, 880);
    client.ok("ClearConnection", &connection("connectionToBeCleared", &call, "1005"));
    client.expect_events("ConnectionCleared 1005 connected");
    client.ok("ClearConnection", &connection("connectionToBeCleared", &call, "1004"));
    client.expect_events("ConnectionCleared 1004 connected, ConnectionCleared 1003 null");
    assert!(far.ended(DEADLINE).is_some());
}

fn check_transfer_and_conference_to_ringing_phone(client: &mut Client, far: &Phone, target: &Phone) {
    target.set_policy(Policy::Ring);
    let call = make_call(client, "1004");
    let active = connection("activeCall", &call, "1003");
    client.ok("SingleStepTransferCall", &(active.clone() + &tag("transferredTo", "1006")));
    client.expect_events("Transfered 1003 null");
    let declined = target.incoming(0, DEADLINE).expect("the transfer");
    client.ok("ClearConnection", &connection("connectionToBeCleared", &call, "1006"));
    assert_eq!(text(&client.expect_events("Established 1003 connected"), "cause"), "recall");
    assert!(declined.ended(DEADLINE).is_some());

    client.ok("SingleStepConferenceCall", &(active + &tag("deviceToJoin", "1006")));
    client.expect_events("Conferenced 1003 connected, Delivered 1006 connected");
    target.incoming(1, DEADLINE).expect("the invitation");
    client.ok("AnswerCall", &connection("callToBeAnswered", &call, "1006"));
    let added = target.incoming(2, DEADLINE).expect("the auto-answer INVITE");
    added.answer();
    client.expect_events("Established 1006 connected");
    client.ok("ClearConnection", &connection("connectionToBeCleared", &call, "1003"));
    client.expect_events("ConnectionCleared 1003 null");
    wait_for_tone(&added, far.tone_hz());
    added.hang_up();
}

fn check_transfers(client: &mut Client, phones: &[Phone; 2]) {
    for mode in ["blind", "consult", "second call"] {
        let call = make_call(client, "1004");
        let far = phones[1].calls().pop().expect("a call");
        let (service, body) = match mode {
            "blind" => {
                ("SingleStepTransferCall", connection("activeCall", &call, "1003") + &tag("transferredTo", "1005"))
            }
            "consult" => ("TransferCall", consult(client, &call)),
            _ => {
                client.ok("HoldCall", &connection("callToBeHeld", &call, "1003"));
                client.expect_events("Held 1003 hold");
                ("TransferCall", held_and_active(&call, &make_call(client, "1005")))
            }
        };
        client.ok(service, &body);
        let event = client.expect_events("Transfered 1003 null");
        assert_eq!(text(&event, "transferredToDevice"), tag("deviceIdentifier", "1005"));
        assert_eq!(event.contains("<secondaryOldCall>"), mode != "blind");
        wait_for_tone(&far, 880);
        client.ok("ClearCall", &tag("callToBeCleared", &tag("callID", &call)));
        assert!(far.ended(DEADLINE).is_some());
    }
    phones[1].set_policy(Policy::Reject(486));
    client.ok("MakeCall", &dial("1003", "1004"));
    client.expect_events("ServiceInitiated 1003 initiated, Originated 1003 connected, Delivered 1004 connected");
    let failed = client.expect_events("Failed 1004 connected");
    assert_eq!(text(&failed, "cause"), "busy");
    client.expect_events("ConnectionCleared 1004 connected");
    // The busy announcement is still playing to the caller.
    client.ok("ClearCall", &tag("callToBeCleared", &tag("callID", text(&failed, "callID"))));
    client.expect_events("ConnectionCleared 1003 null");
}

#[test]
fn csta_sessions_agent_states_and_access_control() {
    let cluster = start(1);
    check_sessions(&cluster);
    let host = cluster.service(0).ip();
    let desk = phone(&cluster, 1);
    desk.set_policy(Policy::Ring);
    let mut agent = Client::monitoring(host, &token(&cluster, json!({"role": "agent", "agent": "ann"})), "1001");
    let mut reader = Client::monitoring(host, &token(&cluster, json!({"role": "reader"})), "queue:acme");
    let state = |state| tag("device", "1001") + &tag("requestedAgentState", state);
    agent.ok("SetAgentState", &state("loggedOn"));
    agent.ok("SetAgentState", &(state("notReady") + &tag("reasonCode", "午休 &lt;x&gt;")));
    assert_not_ready_reason(&mut agent);
    for client in [&mut agent, &mut reader] {
        client.expect_events("AgentLoggedOn 1001, AgentReady 1001, AgentNotReady 1001");
    }
    let customer = Phone::new([127, 0, 0, 80].into(), "+493012345678", "", 800);
    let inbound = customer.call(cluster.service(0), "4008");
    let queued = reader.expect_events("Queued queue:acme queued");
    assert!(queued.contains("*5678<") && !queued.contains("12345678"));
    let call = text(&queued, "callID");
    agent.ok("SetAgentState", &state("ready"));
    assert!(agent.expect_events("Delivered 1001 alerting, AgentBusy 1001").contains(">+493012345678<"));
    let answer = connection("callToBeAnswered", call, "1001");
    check_access_control(&cluster, host, &mut reader, &answer);
    agent.fails("MonitorStart", &monitor("1002"), "invalidDeviceID");
    desk.incoming(0, DEADLINE).expect("the offer");
    agent.ok("AnswerCall", &answer);
    let auto_answered = desk.incoming(1, DEADLINE).expect("the auto-answer INVITE");
    assert!(auto_answered.peer_message().header("Call-Info").is_some_and(|info| info.contains("answer-after=0")));
    auto_answered.answer();
    agent.expect_events("Established 1001 connected");
    reader.expect_events("Delivered 1001 queued, AgentBusy 1001, Established 1001 queued, Diverted queue:acme null");
    let snapshot = reader.ok("SnapshotCall", &connection("snapshotObject", call, "1001"));
    assert_eq!(snapshot.matches(">connected<").count(), 2);
    agent.fails("ClearConnection", &connection("connectionToBeCleared", call, "+493012345678"), "invalidObjectState");
    agent.ok("ClearConnection", &connection("connectionToBeCleared", call, "1001"));
    agent.expect_events("ConnectionCleared 1001 null, AgentWorkingAfterCall 1001");
    assert!(inbound.ended(DEADLINE).is_some());
    agent.ok("SetAgentState", &state("loggedOff"));
    agent.expect_events("AgentLoggedOff 1001");
}

fn assert_not_ready_reason(agent: &mut Client) {
    let current = agent.ok("GetAgentState", &tag("device", "1001"));
    assert_eq!(text(&current, "agentState"), "agentNotReady");
    assert!(current.contains(">午休 &lt;x&gt;</reasonCode>"));
}

fn check_access_control(cluster: &Cluster, host: IpAddr, reader: &mut Client, answer: &str) {
    let mut zeta = Client::monitoring(host, &token(cluster, json!({"role": "supervisor", "client": "zeta"})), "1002");
    let mut acme = Client::monitoring(host, &token(cluster, json!({"role": "supervisor", "client": "acme"})), "1001");
    reader.fails("MakeCall", &dial("1001", "1002"), "privilegeViolationSpecifiedDevice");
    acme.fails("AnswerCall", answer, "privilegeViolationSpecifiedDevice");
    zeta.fails("AnswerCall", answer, "invalidCallID");
    zeta.fails("MonitorStart", &monitor("1001"), "invalidDeviceID");
    zeta.fails("MonitorStart", &monitor("queue:acme"), "invalidDeviceID");
}

fn check_sessions(cluster: &Cluster) {
    let host = cluster.service(0).ip();
    let mut client = Client::connect(host, Some(&cluster.dir().join("n1/data/ca.pem")));
    client.fails("MonitorStart", &monitor("1001"), "securityViolation");
    client.fails("StartApplicationSession", &login("wrong"), "invalidApplicationInfo");
    let valid = login(cluster.token());
    client.fails("StartApplicationSession", &valid.replace("/ed3", "/ed1"), "requestedProtocolVersionNotSupported");
    let session = tag("sessionID", text(&client.ok("StartApplicationSession", &valid), "sessionID"));
    for invalid in ["", "<a>", "<a></b>", "<a/><a/>", "<a>&x;</a>", "<!DOCTYPE a><a/>", &"<a>".repeat(20_000)] {
        assert_eq!(text(&client.send(invalid), "operation"), "generic");
    }
    client.fails("ParkCall", "", "serviceNotSupported");
    client.fails("MakeCall", &tag("callingDevice", "1003"), "invalidParameterValue");
    assert!(client.ok("GetCSTAFeatures", "").contains("<singleStepTransfer>"));
    check_monitor_filters_and_session_expiry(&mut client, session);

    let mut unframed = Client::connect(host, None);
    unframed.stream.write_all(b"<MakeCall/>").expect("connected");
    assert_eq!(unframed.stream.read(&mut [0]).ok(), Some(0));
}

fn check_monitor_filters_and_session_expiry(client: &mut Client, session: String) {
    let filtered =
        monitor("1002") + &tag("requestedMonitorFilter", &tag("logicalDeviceFeature", &tag("agentLoggedOn", "true")));
    client.ok("MonitorStart", &filtered);
    client.ok("MonitorStart", &(filtered + &tag("extensions", &tag("invertFilter", "true"))));
    client.ok("SetAgentState", &(tag("device", "1002") + &tag("requestedAgentState", "loggedOn")));
    assert_eq!(text(&client.expect_events("AgentLoggedOn 1002"), "monitorCrossRefID"), "2");
    assert_eq!(text(&client.expect_events("AgentNotReady 1002"), "monitorCrossRefID"), "1");
    client.ok("MonitorStop", &tag("monitorCrossRefID", "1"));
    client.fails("MonitorStop", &tag("monitorCrossRefID", "1"), "invalidMonitorCrossRefID");
    client.fails("StopApplicationSession", &tag("sessionID", "other"), "invalidSessionID");
    client.ok("ResetApplicationSessionTimer", &(session + &tag("requestedSessionDuration", "1")));
    assert_eq!(text(&client.expect_events("ApplicationSessionTerminated"), "definedTermReason"), "sessionTimerExpired");
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn consultation_keeps_its_call_ids_across_failover() {
    let mut cluster = start(3);
    let phones = [3, 4, 5].map(|number| phone(&cluster, number));
    let host = cluster.service(0).ip();
    let mut client = Client::monitoring(host, cluster.token(), "1003");
    let call = make_call(&mut client, "1004");
    let call_pair = consult(&mut client, &call);
    let before = client.ok("SnapshotDevice", &tag("snapshotObject", "1003"));
    wait_for_tone(&phones[0].calls()[0], phones[2].tone_hz());
    let victim = cluster.holder(cluster.service(0));
    cluster.kill(victim);
    eventually(DEADLINE, "the service address fails over", || {
        (cluster.holder(cluster.service(0)) != victim).then_some(())
    });
    let _ = client.stream.read_to_end(&mut Vec::new());

    let mut client = Client::monitoring(host, cluster.token(), "1004");
    assert_eq!(client.ok("SnapshotDevice", &tag("snapshotObject", "1003")), before);
    client.ok("TransferCall", &call_pair);
    client.expect_events("Transfered 1003 connected");
    wait_for_tone(&phones[1].calls()[0], phones[2].tone_hz());
    phones[2].calls()[0].hang_up();
    assert_eq!(
        text(&client.expect_events("ConnectionCleared 1005 connected, ConnectionCleared 1004 null"), "callID"),
        call
    );
}

/// An auto-answering phone at extension 100`number`.
fn phone(cluster: &Cluster, number: u8) -> Phone {
    let extension = format!("100{number}");
    let phone = Phone::new(
        [127, 0, 0, 70 + number].into(),
        &extension,
        &cluster.password(&extension),
        260 + 90 * u32::from(number),
    );
    assert_eq!(phone.register(cluster.service(0), 600), Some(200));
    phone.set_policy(Policy::Answer { after: Duration::ZERO, talk_time: None });
    phone
}

fn token(cluster: &Cluster, spec: Value) -> String {
    let created = cluster.any_api().post("/v1/tokens", &spec).expect("a response");
    let token = created.json["token"].as_str().expect(&created.text);
    token.to_owned()
}

fn dial(from: &str, to: &str) -> String {
    tag("callingDevice", from) + &tag("calledDirectoryNumber", to)
}

/// Connects 1003 with `to`, and returns the call ID.
fn make_call(client: &mut Client, to: &str) -> String {
    let data = tag("variable", &(tag("name", "ticket") + &tag("value", "&lt;/value&gt; &amp; 李")));
    let response = client.ok("MakeCall", &(dial("1003", to) + &tag("extensions", &tag("callData", &data))));
    client.expect_events("ServiceInitiated 1003 initiated, Originated 1003 connected");
    let events = client.expect_events(&format!("Delivered {to} connected, Established {to} connected"));
    assert!(events.contains(&data), "{events}");
    assert_eq!(text(&events, "callID"), text(&response, "callID"));
    text(&response, "callID").to_owned()
}

/// Starts a consultation from 1003 to 1005, and returns the parameters that identify both calls.
fn consult(client: &mut Client, call: &str) -> String {
    let response =
        client.ok("ConsultationCall", &(connection("existingCall", call, "1003") + &tag("consultedDevice", "1005")));
    client.expect_events("Held 1003 hold");
    let events =
        client.expect_events("Originated 1003 connected, Delivered 1005 connected, Established 1005 connected");
    assert_eq!(text(&events, "callID"), text(&response, "callID"));
    held_and_active(call, text(&response, "callID"))
}

fn held_and_active(held: &str, active: &str) -> String {
    connection("heldCall", held, "1003") + &connection("activeCall", active, "1003")
}

fn wait_for_tone(call: &Call, hz: u32) {
    eventually(DEADLINE, "the tone is detected", || call.audio().detects_tone(hz).then_some(()));
}
