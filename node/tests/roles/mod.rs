//! Tests of the team lead and auditor roles.

use serde_json::json;

use super::access::STATIC_AGENT;
use super::{Bench, SITE, bench, upload};

/// Applies a site in which agents a1 and c1 share a queue and belong to the given teams.
async fn apply_teams(bench: &Bench, a1: &str, c1: &str) {
    let mailbox = "[[mailbox]]\nextension = '1001'\npin = '739152'\n";
    let text = format!("{SITE}team = '{a1}'\n{STATIC_AGENT}team = '{c1}'\n{mailbox}");
    let site = upload(&text, &[], false);
    let (status, _, text) = bench.request("POST", "/v1/site", Some(&site)).await;
    assert_eq!(status, 200, "{text}");
}

async fn read(bench: &Bench, token: &str, path: &str) -> String {
    let (status, _, text) = bench.request_as(Some(token), "GET", path, None).await;
    assert_eq!(status, 200, "{path}: {text}");
    text.split_once("\r\n\r\n").expect("a body").1.to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn team_lead_supervises_only_the_team_in_a_shared_queue() {
    let bench = bench().await;
    apply_teams(&bench, "day", "night").await;
    let day = bench.token(json!({"role": "team_lead", "teams": ["day"]})).await;
    let night = bench.token(json!({"role": "team_lead", "teams": ["night"]})).await;
    let call = bench.call().await;
    bench.agent_answers(call).await;
    let repair = json!({"kind": "repair", "owner": "agent:c1"});
    bench.request("POST", "/v1/cases", Some(&repair)).await;
    for path in ["/v1/agents", "/v1/calls", "/v1/cases"] {
        assert!(read(&bench, &night, path).await.contains("c1\""), "{path}");
        assert!(!read(&bench, &day, path).await.contains("c1\""), "{path}");
    }
    for (token, talking) in [(&day, 0), (&night, 1)] {
        let (_, dashboard, _) = bench.request_as(Some(token), "GET", "/v1/board", None).await;
        assert_eq!(dashboard["agents"]["talking"].as_u64().unwrap_or(0), talking, "{dashboard}");
    }
    for path in ["/v1/queues", "/v1/queues/main", "/v1/board", "/v1/reports/html"] {
        let text = read(&bench, &day, path).await;
        assert!(text.contains("main") && !text.contains("\"c1\"") && !text.contains(">c1<"), "{path}: {text}");
    }
    let enquiry = json!({"kind": "enquiry"});
    let (_, case, text) = bench.request_as(Some(&day), "POST", "/v1/cases", Some(&enquiry)).await;
    assert_eq!(case["owner"], "team:day", "{text}");
    let pause = json!({"id": "x", "type": "agent_pause", "agent": "c1", "reason": ""});
    for (token, expected) in [(&day, 403), (&night, 200)] {
        assert_eq!(bench.status(token, "POST", "/v1/commands", &pause).await.0, expected);
    }
    apply_teams(&bench, "day", "day").await;
    assert!(read(&bench, &day, "/v1/agents").await.contains("c1\""));
    apply_teams(&bench, "day", "night").await;
    assert_eq!(read(&bench, &night, "/v1/agents").await, "[]", "the name was reused");
}

#[tokio::test(flavor = "multi_thread")]
async fn auditor_reads_without_secrets_and_changes_nothing() {
    let bench = bench().await;
    apply_teams(&bench, "day", "night").await;
    let ann = json!({"name": "Ann"});
    bench.request("PUT", "/v1/customers/C1", Some(&ann)).await;
    let auditor = bench.token(json!({"role": "auditor"})).await;
    for (path, expected) in [
        ("/v1/audit", "site apply"),
        ("/v1/site", "night"),
        ("/v1/site/history?diff=true", "night"),
        ("/v1/tokens", "auditor"),
        ("/v1/customers/C1", "Ann"),
    ] {
        let text = read(&bench, &auditor, path).await;
        assert!(text.contains(expected) && !text.contains("739152"), "{path}: {text}");
    }
    for (method, path) in [("PUT", "/v1/customers/C1"), ("POST", "/v1/commands"), ("GET", "/v1/backup")] {
        assert_eq!(bench.status(&auditor, method, path, &ann).await.0, 403, "{path}");
    }
}
