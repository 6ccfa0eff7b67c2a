//! What a write makes ring, display or store, and what campaigns link, when two clients know the same number.

use serde_json::{Value, json};
use strowger_model::call::{CallRow, LegRole};

use super::fixture::Fixture;
use super::operations::templates;
use super::requests::Request;
use super::{SUBJECT, assert_none};

/// The phone of the first client's agent.
const FOREIGN_PHONE: &str = "1011";
/// The inputs that name the phone from which a call is made, or on which audio is played.
const PHONE_INPUTS: [&str; 3] = ["at", "from", "extension"];

fn calls(fixture: &Fixture) -> Vec<CallRow> {
    fixture.bench.context.state.read().calls.values().cloned().collect()
}

/// The second client's writes, with the first client's phone in place of each of their own.
fn writes_at_foreign_phone(fixture: &Fixture) -> Vec<Request> {
    let requests = templates(fixture, 2).into_iter().flat_map(|template| template.requests());
    let variants = requests.filter(|request| request.method == "POST").flat_map(|request| {
        let is_phone = |input: &&str| request.body[*input].as_str().is_some_and(|value| value.len() == 4);
        Vec::from_iter(PHONE_INPUTS.into_iter().filter(is_phone).map(|input| {
            let mut request = request.clone();
            request.body[input] = FOREIGN_PHONE.into();
            request
        }))
    });
    variants.collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn no_write_rings_a_phone_outside_the_scope() {
    let fixture = Fixture::seed("").await;
    let [queue, agent] = ["queue", "agent"].map(|name| fixture.variables[2].get(name));
    let ringing = || {
        let legs = calls(&fixture).into_iter().flat_map(|call| call.legs);
        legs.filter(|leg| leg.target.is_some() && format!("{:?}", leg.role).contains(FOREIGN_PHONE)).count()
    };
    let (requests, mut errors) = (writes_at_foreign_phone(&fixture), Vec::new());
    let scopes = [
        json!({"name": "a", "role": "admin", "client": "acme"}),
        json!({"name": "b", "role": "supervisor", "client": "acme"}),
        json!({"name": "c", "role": "supervisor", "queues": [queue]}),
        json!({"name": "d", "role": "agent", "agent": agent}),
        json!({"name": "e", "role": "user", "extension": "1032"}),
        json!({"name": "f", "role": "admin"}),
    ];
    for access in scopes {
        let (token, mut rang) = (fixture.bench.token(access.clone()).await, Vec::new());
        for request in &requests {
            let before = ringing();
            fixture.send(&token, request).await;
            rang.extend((ringing() > before).then(|| format!("{access} {request} rings {FOREIGN_PHONE}")));
        }
        // The unscoped administrator shows that the requests do ring it.
        match access["name"] == "f" {
            true => assert!(rang.len() >= 3, "{rang:?}"),
            false => errors.extend(rang),
        }
    }
    assert_none(errors);
}

#[tokio::test(flavor = "multi_thread")]
async fn outbound_calls_show_no_customer_of_another_client() {
    let fixture = Fixture::seed("").await;
    let variable = |name: &str| fixture.variables[2].get(name);
    let post = async |token: &str, path: &str, body: Value| {
        let (status, response) = fixture.send(token, &Request::new("POST", path, body)).await;
        assert!(status < 300, "{path}: {response}");
    };
    let admin = fixture.bench.token(json!({"name": "root", "role": "admin"})).await;
    let agent = fixture
        .bench
        .token(json!({"name": "own", "role": "agent", "agent": variable("agent"), "client": "acme"}))
        .await;
    // Only the first client has a customer at this number.
    let number = "+493055667788";
    let customer =
        json!({"id": "quill-second", "name": "Bo quill-second-x", "numbers": [number], "client": SUBJECT.client});
    post(&admin, "/v1/customers", customer).await;
    let drop = Request::new("DELETE", &format!("/v1/tasks/{}", variable("task")), Value::Null);
    assert!(fixture.send(&admin, &drop).await.0 < 300);
    post(&admin, "/v1/tasks", json!({"campaign": variable("campaign"), "number": number})).await;
    let dial =
        json!({"id": "1", "type": "call_dial", "extension": variable("extension"), "to": number.replace('+', "00")});
    let next = json!({"id": "2", "type": "task_next", "agent": variable("agent")});
    for command in [next, dial] {
        fixture.end_live_calls().await;
        let done = json!({"id": command["type"], "type": "wrap_up_done", "agent": variable("agent")});
        fixture.send(&admin, &Request::new("POST", "/v1/commands", done)).await;
        post(&agent, "/v1/commands", command.clone()).await;
        let is_own =
            |call: &CallRow| call.legs.iter().any(|leg| leg.role == LegRole::Extension(variable("extension").into()));
        let call = calls(&fixture).into_iter().rfind(is_own).expect("the agent's phone rings");
        let (_, desk) = fixture.send(&agent, &Request::new("GET", "/v1/desk", Value::Null)).await;
        assert!(desk.contains("55667788"), "{desk}");
        assert!(!format!("{call:?} {desk}").contains(SUBJECT.marker), "{command}: {call:?} {desk}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn dtmf_sent_by_api_reaches_no_file_in_clear_text() {
    const DIGITS: &str = "4111222233334444";
    let fixture = Fixture::seed("").await;
    let (bench, call) = (&fixture.bench, fixture.variables[0].get("call"));
    let command = json!({"id": "1", "type": "call_dtmf", "call": call, "digits": DIGITS});
    let note = json!({"id": "2", "type": "note", "call": call, "text": "control-marker"});
    for (path, body) in [
        (&*format!("/v1/calls/{call}/dtmf"), json!({"digits": DIGITS})),
        ("/v1/commands", command),
        ("/v1/commands", note),
    ] {
        let (status, _, text) = bench.request("POST", path, Some(&body)).await;
        assert_eq!(status, 200, "{text}");
    }
    let is_stored = |text: &str| {
        let search = std::process::Command::new("grep").args(["-rqF", text]).arg(bench._dir.path()).status();
        search.expect("grep runs").success()
    };
    assert!(is_stored("control-marker") && !is_stored(DIGITS));
    assert!(!format!("{:?}", calls(&fixture)).contains(DIGITS));
}
