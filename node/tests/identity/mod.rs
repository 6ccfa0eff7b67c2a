//! SCIM provisioning and the audit log's hash chain.

use serde_json::{Value, json};
use strowger_api::AuditRecord;

use super::{Bench, text_at};

const USERS: &str = "/scim/v2/Users";

fn patch(operations: &Value) -> Value {
    json!({"schemas": ["urn:ietf:params:scim:api:messages:2.0:PatchOp"], "Operations": operations})
}

async fn expect(bench: &Bench, method: &str, path: &str, body: Option<&Value>, expected: u16) -> Value {
    let (status, response, text) = bench.request(method, path, body).await;
    assert_eq!(status, expected, "{method} {path}: {text}");
    response
}

async fn search(bench: &Bench, attribute: &str, value: &str) -> Value {
    bench.get(&format!("{USERS}?filter={attribute}+eq+%22{value}%22&startIndex=1&count=100")).await
}

#[tokio::test(flavor = "multi_thread")]
async fn scim_accepts_the_dialects_of_entra_id_and_okta() {
    let bench = Bench::with_site().await;
    let none = search(&bench, "userName", "A1@example.com").await;
    assert_eq!((&none["totalResults"], &none["Resources"]), (&json!(0), &json!([])));
    let new = json!({
        "schemas": ["urn:ietf:params:scim:schemas:core:2.0:User"], "externalId": "0a21", "userName": "A1@example.com",
        "active": true, "name": {"givenName": "Amy"}, "emails": [{"primary": true, "value": "amy@example.com"}], "roles": [],
        "password": "placeholder", "groups": [], "meta": {"resourceType": "User"},
    });
    assert_eq!(text_at(&bench.get("/scim/v2/Schemas").await, "/Resources/0/attributes/0/name"), "userName");
    let probe = json!({"userName": "Test_User_1f0e9c52-77aa-4b0c-9d11-5c2e8e3a6b40"});
    assert_eq!(expect(&bench, "POST", USERS, Some(&probe), 201).await["userName"], probe["userName"]);
    let created = expect(&bench, "POST", USERS, Some(&new), 201).await;
    assert_eq!(expect(&bench, "POST", USERS, Some(&new), 409).await["scimType"], "uniqueness");
    let path = format!("{USERS}/{}", text_at(&created, "/id"));
    assert_eq!(search(&bench, "userName", "a1@EXAMPLE.com").await["Resources"], json!([created]));
    assert_eq!(search(&bench, "externalId", "0a21").await["Resources"], json!([created]));
    let user = || bench.context.state.read().users["a1@example.com"].clone();
    assert_eq!((user().access.agent, user().invitation), (Some("a1".into()), None));

    for (operations, is_active) in [
        (json!([{"op": "Replace", "path": "active", "value": "False"}]), false),
        (json!([{"op": "replace", "value": {"active": true}}]), true),
        (json!([{"op": "Replace", "path": "emails[type eq \"work\"].value", "value": "x@example.com"}]), true),
        (json!([{"op": "replace", "path": "active", "value": false}]), false),
    ] {
        let changed = expect(&bench, "PATCH", &path, Some(&patch(&operations)), 200).await;
        assert_eq!((&changed["active"], user().is_disabled), (&json!(is_active), !is_active), "{operations}");
    }
    let unclear = patch(&json!([{"op": "replace", "path": "active", "value": "no"}]));
    assert_eq!(expect(&bench, "PATCH", &path, Some(&unclear), 400).await["scimType"], "invalidValue");
    let replaced =
        expect(&bench, "PUT", &path, Some(&json!({"userName": "amy@example.com", "active": true})), 200).await;
    assert_eq!((text_at(&replaced, "/userName"), &replaced["active"]), ("amy@example.com", &json!(true)));

    expect(&bench, "DELETE", &path, None, 204).await;
    assert_eq!(expect(&bench, "GET", &path, None, 404).await["status"], "404");
    let supervisor = bench.token(json!({"role": "supervisor"})).await;
    assert_eq!(bench.request_as(Some(&supervisor), "POST", USERS, Some(&new)).await.0, 403);
}

#[tokio::test(flavor = "multi_thread")]
async fn leaver_loses_the_tokens_of_her_agent_and_those_that_she_created() {
    let bench = Bench::with_site().await;
    let mut paths = Vec::new();
    for name in ["a1@example.com", "o'brien_x.com#EXT#@example.com"] {
        let created = expect(&bench, "POST", USERS, Some(&json!({"userName": name})), 201).await;
        paths.push(format!("{USERS}/{}", text_at(&created, "/id")));
    }
    let boss = expect(&bench, "POST", "/v1/users", Some(&json!({"name": "boss", "role": "admin"})), 200).await;
    assert!(boss.to_string().contains("boss"));
    paths.push(format!("{USERS}/{}", text_at(&search(&bench, "userName", "boss").await, "/Resources/0/id")));
    let create = async |by: &str, request: Value| {
        text_at(&bench.request_as(Some(by), "POST", "/v1/tokens", Some(&request)).await.1, "/token").to_owned()
    };
    // A token with the user's name is recorded as the creator, as her session would be.
    let as_boss = create(&bench.token, json!({"role": "admin", "name": "boss"})).await;
    let spare = create(&as_boss, json!({"role": "admin", "name": "spare"})).await;
    let tokens = [
        create(&bench.token, json!({"role": "agent", "agent": "a1"})).await,
        create(&spare, json!({"role": "reader"})).await,
        spare,
        as_boss,
        create(&bench.token, json!({"role": "reader"})).await,
    ];
    let valid = || tokens.each_ref().map(|token| bench.context.authenticate(token).is_some());
    assert_eq!(valid(), [true; 5]);
    expect(&bench, "PUT", &paths[0], Some(&json!({"active": false})), 200).await;
    assert_eq!(valid(), [false, true, true, true, true]);
    expect(&bench, "DELETE", &paths[2], None, 204).await;
    assert_eq!(valid(), [false, false, false, false, true]);
}

#[tokio::test(flavor = "multi_thread")]
async fn namesake_of_a_leaver_gets_the_agent_only_once_it_is_recreated() {
    let bench = Bench::with_site().await;
    let agent = json!({"name": "jsmith", "values": {"queues": ["main"]}});
    let user = json!({"userName": "jsmith@example.com"});
    expect(&bench, "POST", "/v1/site/objects/agent", Some(&agent), 200).await;
    let leaver = expect(&bench, "POST", USERS, Some(&user), 201).await;
    expect(&bench, "DELETE", &format!("{USERS}/{}", text_at(&leaver, "/id")), None, 204).await;
    let refusal = expect(&bench, "POST", USERS, Some(&user), 409).await;
    assert!(text_at(&refusal, "/detail").contains("agent jsmith has the history of a removed user"), "{refusal}");

    let returning = json!({"name": "jo", "role": "agent", "agent": "jsmith"});
    expect(&bench, "POST", "/v1/users", Some(&returning), 200).await;
    expect(&bench, "DELETE", "/v1/site/objects/agent/jsmith", None, 200).await;
    expect(&bench, "POST", "/v1/site/objects/agent", Some(&agent), 200).await;
    expect(&bench, "POST", USERS, Some(&user), 201).await;
    assert_eq!(bench.context.state.read().users["jsmith@example.com"].access.agent, Some("jsmith".into()));
}

#[tokio::test(flavor = "multi_thread")]
async fn audit_chain_survives_an_erasure_and_exposes_changes() {
    let bench = Bench::with_site().await;
    let profile = json!({"name": "Ann Quill", "numbers": ["+8613800138000"]});
    expect(&bench, "PUT", "/v1/customers/quill-4711", Some(&profile), 200).await;
    let export =
        async || serde_json::from_value::<Vec<AuditRecord>>(bench.get("/v1/audit/export").await).expect("records");
    let before = export().await;
    bench.erase_customer("quill-4711").await;
    let after = export().await;
    assert!(after.len() > before.len() && after.iter().all(AuditRecord::is_intact), "{after:?}");
    assert!(after.windows(2).all(|pair| pair[1].previous == pair[0].hash), "{after:?}");
    assert!(before.iter().zip(&after).all(|(old, new)| old.hash == new.hash));
    let at = before.iter().position(|record| record.on.contains("quill-4711")).expect("the edit");
    assert_eq!((after[at].on.contains("quill"), &after[at].salt), (false, &None));

    let record = &before[at];
    assert!(!AuditRecord { by: "sue".to_owned(), ..record.clone() }.is_intact());
    assert!(!AuditRecord { on: "other".to_owned(), ..record.clone() }.is_intact());
}
