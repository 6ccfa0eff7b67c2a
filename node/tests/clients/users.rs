//! Changes to a user's role and scope.

use serde_json::{Value, json};

use super::site;
use crate::{Bench, text_at, upload};

const PASSWORD: &str = "correct horse battery";

/// Adds a user, and returns the request that accepts the invitation.
async fn invite(bench: &Bench, user: Value) -> Value {
    let (_, invited, text) = bench.request("POST", "/v1/users", Some(&user)).await;
    let (_, secret) = text_at(&invited, "/link").split_once('#').expect(&text);
    json!({"invitation": secret, "password": PASSWORD})
}

async fn session(bench: &Bench, path: &str, body: Value) -> String {
    let (status, session, text) = bench.request("POST", path, Some(&body)).await;
    assert_eq!(status, 200, "{text}");
    text_at(&session, "/token").to_owned()
}

async fn enrol(bench: &Bench, user: Value) -> String {
    session(bench, "/v1/login/invitation", invite(bench, user).await).await
}

async fn patch_user(bench: &Bench, token: &str, name: &str, edit: Value) -> u16 {
    bench.status(token, "PATCH", &format!("/v1/users/{name}"), &edit).await.0
}

/// The queues that user `sue` sees after a new login.
async fn queues(bench: &Bench) -> Vec<Value> {
    let sue = session(bench, "/v1/login", json!({"user": "sue", "password": PASSWORD})).await;
    let (_, list, text) = bench.request_as(Some(&sue), "GET", "/v1/queues", None).await;
    list.as_array().expect(&text).iter().map(|queue| queue["name"].clone()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn scope_change_ends_sessions_and_keeps_password() {
    let bench = &Bench::with_two_clients("", &[]).await;
    let admin = &bench.token;
    let sue = enrol(bench, json!({"name": "sue", "role": "supervisor", "queues": ["main"]})).await;
    let mut events = bench.events_as(&sue, "now").await;
    assert_eq!(patch_user(bench, admin, "sue", json!({"queues": ["none"]})).await, 404);
    assert_eq!(patch_user(bench, admin, "sue", json!({"queues": ["main"]})).await, 200);
    assert_eq!(patch_user(bench, &sue, "sue", json!({"queues": []})).await, 403);
    assert_eq!(patch_user(bench, admin, "Sue", json!({"role": "reader"})).await, 200);
    while !events.next().await.is_close() {}
    assert!(bench.context.authenticate(&sue).is_none());
    assert_eq!(bench.get("/v1/audit").await[0]["on"], "sue (reader queue:main; was supervisor queue:main)");
    assert_eq!(queues(bench).await, ["main"]);
    assert_eq!(patch_user(bench, admin, "sue", json!({"client": "zeta"})).await, 200);
    assert_eq!(queues(bench).await, ["zeta-sales"]);
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn reused_queue_name_requires_explicit_grant() {
    let spare = "[[queue]]\nname = \"spare\"\n";
    let bench = &Bench::with_two_clients(spare, &[]).await;
    enrol(bench, json!({"name": "sue", "role": "reader", "queues": ["spare"]})).await;
    for extra in ["", spare] {
        let body = upload(&format!("{}{extra}", site()), &[], false);
        assert_eq!(bench.request("POST", "/v1/site", Some(&body)).await.0, 200);
    }
    assert_eq!(patch_user(bench, &bench.token, "sue", json!({"role": "supervisor"})).await, 409);
    assert!(queues(bench).await.is_empty());
    assert_eq!(patch_user(bench, &bench.token, "sue", json!({"queues": ["spare"]})).await, 200);
    assert_eq!(queues(bench).await, ["spare"]);
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn user_edit_cannot_escalate_or_cross_clients() {
    let bench = &Bench::with_two_clients("", &[]).await;
    let ada = enrol(bench, json!({"name": "ada", "role": "admin", "client": "acme"})).await;
    invite(bench, json!({"name": "bob", "role": "reader", "client": "acme"})).await;
    let link = invite(bench, json!({"name": "zelda", "role": "agent"})).await;
    for (name, edit, status) in [
        ("zelda", json!({"client": "acme"}), 404),
        ("bob", json!({"client": "zeta"}), 403),
        ("bob", json!({"role": "agent", "agent": "zorro"}), 403),
        ("bob", json!({"client": "", "queues": ["zeta-sales"]}), 400),
        ("bob", json!({"client": "", "role": "admin"}), 200),
        ("ada", json!({"role": "reader"}), 409),
    ] {
        assert_eq!(patch_user(bench, &ada, name, edit.clone()).await, status, "{edit}");
    }
    assert_eq!(bench.get("/v1/users/bob").await["client"], "acme");
    assert_eq!(patch_user(bench, &bench.token, "zelda", json!({"role": "admin"})).await, 200);
    assert_eq!(bench.request("POST", "/v1/login/invitation", Some(&link)).await.0, 404);
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn last_admin_and_recreated_user_are_protected() {
    let bench = &Bench::with_two_clients("", &[]).await;
    invite(bench, json!({"name": "sue", "role": "reader"})).await;
    let version = bench.get("/v1/users/sue").await["version"].take();
    bench.request("DELETE", "/v1/users/sue", None).await;
    let sue = enrol(bench, json!({"name": "sue", "role": "admin"})).await;
    let edit = json!({"role": "reader"});
    for (method, verb) in [("PATCH", ""), ("DELETE", ""), ("POST", "/disable")] {
        let path = format!("/v1/users/sue{verb}");
        assert_eq!(bench.status(&sue, method, &path, &edit).await.1, "SW1266");
        let path = format!("{path}?version={version}");
        assert_eq!(bench.status(&bench.token, method, &path, &edit).await.1, "SW1265");
    }
    enrol(bench, json!({"name": "ada", "role": "admin"})).await;
    assert_eq!(patch_user(bench, &sue, "sue", edit).await, 200);
    bench.context.stop.cancel();
}
