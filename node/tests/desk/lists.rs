//! The desktop's directory, customer search, consult and call history over the REST API.

use serde_json::{Value, json};
use strowger_model::call::LegRole;
use strowger_model::ids::CallId;

use super::super::access::{STATIC_AGENT, answered};
use super::super::{Bench, SITE, bench, text_at, upload};
use super::{ended, get_as, send_command};

const EXTRA_CONFIG: &str = r#"[[client]]
name = "acme"
[[client]]
name = "zeta"
[[queue]]
name = "billing"
client = "zeta"
[[extension]]
range = "1900"
name = "Jürgen Weiß"
contact = "sip:1900@127.0.0.61:5080"
qualify_s = 0
[[agent]]
id = "jw"
extension = "1900"
queues = ["billing"]
"#;

/// Agent c1 on a call for the client acme, with the tokens of c1 and jw.
async fn bench_with_connected_call() -> (Bench, CallId, String, String) {
    let bench = bench().await;
    let site = format!("{SITE}{STATIC_AGENT}{EXTRA_CONFIG}")
        .replace("name = \"main\"\n", "name = \"main\"\nclient = \"acme\"\n");
    let (status, _, text) = bench.request("POST", "/v1/site", Some(&upload(&site, &[], false))).await;
    assert_eq!(status, 200, "{text}");
    let agent_token = bench.token(json!({"role": "agent", "agent": "c1"})).await;
    let colleague = bench.token(json!({"role": "agent", "agent": "jw"})).await;
    assert_eq!(send_command(&bench, &colleague, json!({"type": "agent_sign_in", "agent": "jw"})).await, 200);
    let id = bench.call().await;
    let agent = bench.leg(id, |role| matches!(role, LegRole::Agent(_)));
    let caller = bench.leg(id, |role| *role == LegRole::Caller);
    bench.observe(id, vec![answered(agent), answered(caller)]).await;
    (bench, id, agent_token, colleague)
}

fn ids(found: &Value) -> Vec<&str> {
    let customers = found["customers"].as_array().expect("a list");
    customers.iter().map(|customer| text_at(customer, "/id")).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn customer_search_is_audited_and_limited_to_the_client() {
    let (bench, id, agent_token, colleague) = bench_with_connected_call().await;
    for (id, client) in [("C1", Some("acme")), ("C2", Some("zeta")), ("C3", None)] {
        let profile = json!({"name": "Ann Lee", "client": client});
        let put = bench.request("PUT", &format!("/v1/customers/{id}"), Some(&profile)).await;
        assert_eq!(put.0, 200, "{}", put.2);
    }
    let path = "/v1/desk/customers?q=lee";
    assert_eq!(ids(&get_as(&bench, &colleague, path).await), ["C2", "C3"]);
    assert!(ids(&get_as(&bench, &agent_token, "/v1/desk/customers?q=C2").await).is_empty());
    assert_eq!(ids(&get_as(&bench, &agent_token, path).await), ["C1", "C3"]);
    let audit = bench.get("/v1/audit?last=1").await;
    assert_eq!(text_at(&audit, "/0/what"), "customer search");
    assert_eq!(text_at(&audit, "/0/on"), "C1 C3");

    let assignment = json!({"queue": "main", "agent": "jw", "for_s": 600});
    let (status, _, text) = bench.request("POST", "/v1/loans", Some(&assignment)).await;
    assert_eq!(status, 200, "{text}");
    assert_eq!(ids(&get_as(&bench, &colleague, path).await), ["C1", "C2", "C3"]);

    let signed_out = bench.token(json!({"role": "agent", "agent": "a1"})).await;
    assert_eq!(bench.request_as(Some(&signed_out), "GET", path, None).await.0, 403);
    for text in ["a".to_owned(), "a".repeat(101)] {
        let path = format!("/v1/desk/customers?q={text}");
        assert_eq!(bench.request_as(Some(&agent_token), "GET", &path, None).await.0, 400);
    }
    for (customer, status) in [("C2", 403), ("C1", 200)] {
        let attach = json!({"type": "call_customer", "call": id.to_string(), "customer": customer});
        assert_eq!(send_command(&bench, &agent_token, attach).await, status, "{customer}");
    }
    assert_eq!(get_as(&bench, &agent_token, "/v1/desk").await["card"]["customer"]["id"], "C1");
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn consult_is_shown_until_the_transfer_completes() {
    let (bench, id, agent_token, colleague) = bench_with_connected_call().await;
    let (call, directory) = (id.to_string(), "/v1/desk/directory?q=jurgen");
    let found = get_as(&bench, &agent_token, directory).await;
    assert_eq!(found["total"], 1, "{found}");
    assert_eq!(found["entries"][0]["presence"], "ready");
    let to = &found["entries"][0]["to"];
    let consult = json!({"type": "call_transfer", "call": call, "to": to, "consult": true});
    assert_eq!(send_command(&bench, &agent_token, consult).await, 200);
    let desk = get_as(&bench, &colleague, "/v1/desk").await;
    assert_eq!(desk["call"]["consult"], json!({"incoming": true, "with": "c1", "answered": false}));

    let first = bench.leg(id, |role| matches!(role, LegRole::Agent(_)));
    let second = bench.leg(id, |role| matches!(role, LegRole::Extension(_)));
    bench.observe(id, vec![answered(second)]).await;
    let desk = get_as(&bench, &agent_token, "/v1/desk").await;
    assert_eq!(desk["call"]["consult"], json!({"incoming": false, "with": "Jürgen Weiß", "answered": true}));
    assert_eq!(desk["call"]["with"], "1003");
    assert_eq!(get_as(&bench, &agent_token, directory).await["entries"][0]["presence"], "talking");

    assert_eq!(send_command(&bench, &agent_token, json!({"type": "call_complete", "call": call})).await, 200);
    let desk = get_as(&bench, &colleague, "/v1/desk").await;
    assert_eq!(desk["call"]["consult"], Value::Null);
    assert_eq!(desk["call"]["transferred_by"], "c1");

    let caller = bench.leg(id, |role| *role == LegRole::Caller);
    bench.observe(id, vec![ended(first), ended(caller), ended(second)]).await;
    let uninvolved = bench.token(json!({"role": "agent", "agent": "a1"})).await;
    assert_eq!(get_as(&bench, &uninvolved, "/v1/desk/history").await["calls"], json!([]));
    for token in [&agent_token, &colleague] {
        let history = get_as(&bench, token, "/v1/desk/history").await;
        assert_eq!(history["calls"][0]["kind"], "in", "{history}");
        assert_eq!(history["calls"][0]["number"], "1003");
    }
    bench.context.stop.cancel();
}
