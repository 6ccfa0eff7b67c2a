//! DMCC registrations: call-type monitors, routing and system status.

use std::time::Duration;

use serde_json::json;
use strowger_tests::cluster::Cluster;
use strowger_tests::phone::Policy;
use strowger_tests::poll::DEADLINE;

use super::client::{Client, connection, login, monitor, tag, text};
use super::{phone, start, token};

fn session(cluster: &Cluster, token: &str) -> Client {
    let mut client = Client::connect(cluster.service(0).ip(), None);
    client.ok("StartApplicationSession", &login(token));
    client
}

fn set_state(client: &mut Client, device: &str, state: &str) -> String {
    client.ok("SetAgentState", &(tag("device", device) + &tag("requestedAgentState", state)))
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn call_monitors_follow_a_queue_call_to_its_end() {
    let cluster = start(1);
    let [_agent, caller] = [1, 3].map(|number| phone(&cluster, number));
    let mut client = session(&cluster, cluster.token());
    client.ok("MonitorStart", &(monitor("4008") + &tag("monitorType", "call")));
    set_state(&mut client, "1001", "loggedOn");
    set_state(&mut client, "1001", "workingAfterCall");
    let state = client.ok("GetAgentState", &tag("device", "1001"));
    assert_eq!(text(&state, "agentState"), "agentWorkingAfterCall");
    let outgoing = caller.call(cluster.service(0), "4008");
    client.expect_events("Queued queue:acme");
    set_state(&mut client, "1001", "ready");
    let delivered = client.expect_events("Delivered 1001");
    assert_eq!(text(&delivered, "numberDialed"), "queue:acme");
    assert_eq!(text(&delivered, "acdGroup"), "queue:acme");
    client.expect_events("Established 1001, Diverted queue:acme");

    let agent_connection = |name| connection(name, text(&delivered, "callID"), "1001");
    let linkage = client.ok("GetCallLinkageData", &agent_connection("call"));
    assert!(linkage.contains("<callLinkageData><globalCallData xmlns=\"http://www.ecma"));
    for queue in ["4009", "queue:zeta"] {
        let consult = agent_connection("existingCall") + &tag("consultedDevice", queue);
        client.fails("ConsultationCall", &consult, "requestIncompatibleWithCalledDevice");
    }
    let pending = set_state(&mut client, "1001", "workingAfterCall");
    assert_eq!(text(&pending, "pendingAgentState"), "agentWorkingAfterCall");

    let mut call_monitor = session(&cluster, cluster.token());
    call_monitor.ok("MonitorStart", &tag("monitorObject", &agent_connection("callObject")));
    client.ok("HoldCall", &agent_connection("callToBeHeld"));
    outgoing.hang_up();
    for client in [&mut client, &mut call_monitor] {
        client.expect_events("Held 1001, ConnectionCleared 1003, ConnectionCleared 1001, CallCleared");
    }
    call_monitor.expect_events("MonitorStop");
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn application_routes_queue_calls() {
    let cluster = start(1);
    let [agent, caller, expert] = [2, 3, 4].map(|number| phone(&cluster, number));
    agent.set_policy(Policy::Ring);
    let register = tag("routeingDevice", "4009");
    for (spec, error) in [
        (json!({"role": "reader"}), "privilegeViolationSpecifiedDevice"),
        (json!({"role": "supervisor", "client": "acme"}), "invalidDeviceID"),
    ] {
        session(&cluster, &token(&cluster, spec)).fails("RouteRegister", &register, error);
    }
    let mut client = session(&cluster, &token(&cluster, json!({"role": "supervisor"})));
    set_state(&mut client, "1002", "loggedOn");
    let registered = client.ok("RouteRegister", &register);
    let request = |client: &mut Client| {
        let call = caller.call(cluster.service(0), "4009");
        let request = client.expect_events("RouteRequest 4009");
        (call, tag("crossRefIdentifier", text(&request, "crossRefIdentifier")))
    };

    let (call, dialog) = request(&mut client);
    let select = |to| dialog.clone() + &tag("routeSelected", to) + &tag("routeUsedReq", "true");
    client.fails("RouteSelect", &select("5555"), "invalidObjectState");
    client.notify("RouteSelect", &select("1004"));
    client.expect_events("RouteUsed 1004, RouteEnd");
    expert.incoming(0, DEADLINE).expect("the routed call");
    client.fails("RouteSelect", &select("1004"), "invalidRouteingCrossRefID");
    call.hang_up();

    request(&mut client).0.hang_up();
    client.expect_events("RouteEnd");
    assert!(agent.calls().is_empty());

    let (_call, dialog) = request(&mut client);
    client.notify("RouteEnd", &dialog);
    agent.incoming(0, Duration::from_secs(15)).expect("an offer before the timeout");
    let id = tag("routeRegisterReqID", text(&registered, "routeRegisterReqID"));
    client.ok("RouteRegisterCancel", &id);
    client.fails("RouteRegisterCancel", &id, "invalidRouteRegistrationCrossRefID");
}

#[test]
#[ignore = "make test-long PART=failover"]
fn system_status_follows_the_quorum() {
    let mut cluster = start(3);
    let mut client = session(&cluster, cluster.token());
    let registered = client.ok("SystemRegister", &tag("requestTypes", &tag("systemStatus", "true")));
    let connected_node = cluster.holder(cluster.service(0));
    let others = [connected_node % 3 + 1, (connected_node + 1) % 3 + 1];
    for node in others {
        cluster.kill(node);
    }
    assert_eq!(text(&client.expect_events("SystemStatus"), "systemStatus"), "disabled");
    client.notify("SystemStatusResponse", "");
    cluster.restart(others[0]);
    assert_eq!(text(&client.expect_events("SystemStatus"), "systemStatus"), "normal");
    client.ok("SystemRegisterCancel", &tag("sysStatRegisterID", text(&registered, "sysStatRegisterID")));
}
