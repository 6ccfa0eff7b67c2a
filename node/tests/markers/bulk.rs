//! Tests that a bulk request checks the scope of each item. The generated requests cannot cover this, because they do
//! not build nested items.

use serde_json::json;

use super::fixture::Fixture;
use super::portal::{get, send};

#[tokio::test(flavor = "multi_thread")]
async fn bulk_request_changes_only_conversations_in_scope() {
    let fixture = &Fixture::seed("").await;
    let (in_scope, other) = (&fixture.variables[0], &fixture.variables[1]);
    let (id, foreign) = (in_scope.get("interaction"), other.get("interaction"));
    let token = &in_scope.get("agent_token");
    let items = json!({"items": [
        {"id": foreign, "command": {"type": "spam"}},
        {"id": id, "command": {"type": "merge", "into": foreign}},
        {"id": id, "command": {"type": "pending"}},
    ]});
    let (status, results) = send(fixture, token, "POST /v1/interaction-commands", items).await;
    assert_eq!(status, 200, "{results}");
    assert_eq!([&results[0]["code"], &results[1]["code"], &results[2]["state"]], ["SW0602", "SW0602", "pending"]);
    let inbox = get(fixture, token, &format!("/v1/agents/{}/inbox", in_scope.get("agent"))).await;
    assert_eq!(inbox["owned"][0]["id"], json!(id));
    let desk = format!("/v1/desk?agent={}", in_scope.get("agent"));
    assert_eq!(get(fixture, token, &desk).await["voice_only"], false);
}
