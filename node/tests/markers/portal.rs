//! A portal user sees only their extension's calls and voicemail, and nothing from its previous owner.

use serde_json::{Value, json};
use strowger_kit::world::caller;
use strowger_model::call::Caller;
use strowger_model::command::Reply;
use strowger_model::ids::CallId;

use super::SUBJECT;
use super::fixture::Fixture;
use super::requests::Request;
use crate::privacy::propose_arrival;

pub(super) async fn send(fixture: &Fixture, token: &str, line: &str, body: Value) -> (u16, Value) {
    let (method, path) = line.split_once(' ').expect("a method and a path");
    let (status, text) = fixture.send(token, &Request::new(method, path, body)).await;
    (status, serde_json::from_str(&text).unwrap_or_default())
}

pub(super) async fn get(fixture: &Fixture, token: &str, path: &str) -> Value {
    let (status, body) = send(fixture, token, &format!("GET {path}"), Value::Null).await;
    assert_eq!(status, 200, "{path}: {body}");
    body
}

async fn send_as_admin(fixture: &Fixture, line: &str, body: Value) -> Value {
    let (status, body) = send(fixture, &fixture.bench.token, line, body).await;
    assert_eq!(status, 200, "{line}: {body}");
    body
}

async fn place_call(fixture: &Fixture, from: Caller, to: &str) -> CallId {
    let Reply::Call { call, .. } = propose_arrival(&fixture.bench, from, to).await else {
        panic!("the call to {to} was rejected");
    };
    // First the callee, then the caller.
    for _ in 0..2 {
        fixture.signal(call, "ANSWER", "").await;
    }
    call
}

#[tokio::test(flavor = "multi_thread")]
async fn portal_user_sees_only_data_from_own_ownership_period() {
    let fixture = &Fixture::seed("[[mailbox]]\nextension = '1903'\n").await;
    let access = |name: &str| json!({"name": name, "role": "user", "extension": "1903"});
    let forward = format!("POST /v1/messages/{}/forward", fixture.variables[0].get("message"));
    send_as_admin(fixture, &forward, json!({"to": "1903"})).await;
    send_as_admin(fixture, "POST /v1/users", access("anna")).await;
    let anna = &fixture.bench.token(access("anna")).await;
    let message = get(fixture, anna, "/v1/mailboxes/1903").await[0].take();
    assert_eq!(message["from"], SUBJECT.number);
    assert!(message["customer"].is_null());

    let withheld = Caller { hidden: true, ..caller("+493055510000") };
    let call = place_call(fixture, withheld, "1903").await;
    let live = get(fixture, anna, "/v1/portal").await["calls"][0].take();
    assert_eq!((&live["state"], &live["number"]), (&json!("talking"), &Value::Null));
    let other = fixture.bench.get(&format!("/v1/calls/{call}")).await["legs"][0]["id"].take();
    for (leg, status) in [(&other, 403), (&live["leg"], 200)] {
        let hold = json!({"id": "h", "type": "call_leg", "call": live["id"], "leg": leg, "action": "hold"});
        let (code, body) = send(fixture, anna, "POST /v1/commands", hold).await;
        assert_eq!(code, status, "{body}");
    }
    // An external caller spoofs Anna's number.
    let spoofed = Caller { number: "1903".to_owned(), ..caller("+493055510000") };
    place_call(fixture, spoofed, "4012").await;
    fixture.end_live_calls().await;
    let history = get(fixture, anna, "/v1/desk/history").await["calls"].take();
    assert_eq!(history.as_array().map(Vec::len), Some(1), "{history}");
    assert_eq!((&history[0]["kind"], &history[0]["number"]), (&json!("in"), &Value::Null));

    send_as_admin(fixture, "DELETE /v1/users/anna", Value::Null).await;
    assert_eq!(send(fixture, anna, "GET /v1/portal", Value::Null).await.0, 401);
    assert!(send_as_admin(fixture, "POST /v1/users", access("ben")).await["warning"].is_string());
    let ben = &fixture.bench.token(access("ben")).await;
    assert_eq!(get(fixture, ben, "/v1/desk/history").await["calls"], json!([]));
    assert_eq!(get(fixture, ben, "/v1/mailboxes/1903").await, json!([]));
    assert_eq!(get(fixture, ben, "/v1/portal").await["mailboxes"][0]["new"], 0);
    let audio = format!("GET /v1/messages/{}/sound", crate::text_at(&message, "/id"));
    assert_eq!(send(fixture, ben, &audio, Value::Null).await.0, 404);
}
