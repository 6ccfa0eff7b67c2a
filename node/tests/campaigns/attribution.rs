//! The visibility of campaign calls, and the attribution of their outcomes.

use serde_json::{Value, json};
use strowger_model::call::{Cause, LegRole};
use strowger_model::command::Observation;
use strowger_model::ids::{CallId, LegId};

use super::campaign_bench_with;
use crate::access::answered;
use crate::{Bench, text_at};

/// Assigns the campaign to the client acme. Its agents come from the queue `main`, which belongs to no client.
const CLIENTS: &str = r#"client = "acme"
record = "always"
[[client]]
name = "acme"
[[client]]
name = "zeta"
[[queue]]
name = "acme-q"
client = "acme"
[[queue]]
name = "sales"
client = "zeta"
"#;

/// Connects agent d1 to a campaign call. Returns the call, the customer's leg and the agent's leg.
async fn connect(bench: &Bench) -> (CallId, [LegId; 2]) {
    let task = json!({"campaign": "heat-pump-check", "number": "+493012345600", "list": "autumn"});
    connect_to(bench, &task).await
}

pub(super) async fn connect_to(bench: &Bench, task: &Value) -> (CallId, [LegId; 2]) {
    let (status, _, text) = bench.request("POST", "/v1/tasks", Some(task)).await;
    assert_eq!(status, 200, "{text}");
    let next = json!({"id": "1", "type": "task_next", "agent": "d1"});
    let (_, started, text) = bench.request("POST", "/v1/commands", Some(&next)).await;
    let call: CallId = text_at(&started, "/call").parse().expect(&text);
    let agent = bench.leg(call, |_| true);
    bench.observe(call, vec![answered(agent)]).await;
    let customer = bench.leg(call, |role| matches!(role, LegRole::Trunk(..)));
    bench.observe(call, vec![answered(customer)]).await;
    (call, [customer, agent])
}

pub(super) async fn hang_up<const N: usize>(bench: &Bench, call: CallId, legs: [LegId; N]) {
    let ends = legs.map(|leg| Observation::LegEnded {
        leg,
        sip_call_id: "x".to_owned(),
        cause: Cause::NORMAL,
        forward: Vec::new(),
        failed_address: None,
        quality: None,
    });
    bench.observe(call, ends.into()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn campaign_call_is_visible_to_its_supervisors_and_client() {
    let bench = campaign_bench_with(CLIENTS).await;
    let (call, legs) = connect(&bench).await;

    let supervisor = bench.token(json!({"role": "supervisor", "name": "main", "queues": ["main"]})).await;
    let outcome = json!({"id": "2", "type": "outcome", "call": call.to_string(), "outcome": "appointment"});
    let (status, code) = bench.status(&supervisor, "POST", "/v1/commands", &outcome).await;
    assert_eq!(status, 200, "{code}");
    hang_up(&bench, call, legs).await;

    for (mut scope, is_visible) in [
        (json!({"name": "a", "queues": ["main"]}), true),
        (json!({"name": "b", "queues": ["sales"]}), false),
        (json!({"name": "c", "client": "acme"}), true),
        (json!({"name": "d", "client": "zeta"}), false),
    ] {
        scope["role"] = json!("supervisor");
        let token = bench.token(scope.clone()).await;
        for path in ["/v1/cdrs", "/v1/recordings"] {
            let (status, _, text) = bench.request_as(Some(&token), "GET", path, None).await;
            assert_eq!((status, text.contains(&call.to_string())), (200, is_visible), "{scope} {path}: {text}");
        }
    }
    for path in
        ["/v1/cdrs?queue=main", "/v1/cdrs?client=acme&counted=outcomes", "/v1/figures/intervals?of=client&name=acme"]
    {
        let (_, _, body) = bench.request("GET", path, None).await;
        assert!(body.contains("appointment"), "{path}: {body}");
    }
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn outbound_report_is_scoped_and_matches_statement() {
    let priced = CLIENTS.replace(
        "name = \"acme\"\n",
        "name = \"acme\"\nprice = [{per = \"dial\", amount = \"0.05\"}, {per = \"agent_hour\", amount = \"30\"}]\n",
    );
    let bench = campaign_bench_with(&format!("conversion = [\"appointment\"]\n{priced}")).await;
    let (call, legs) = connect(&bench).await;
    let outcome = json!({"id": "2", "type": "outcome", "call": call.to_string(), "outcome": "appointment"});
    let (status, _, text) = bench.request("POST", "/v1/commands", Some(&outcome)).await;
    assert_eq!(status, 200, "{text}");
    hang_up(&bench, call, legs).await;
    for (mut scope, is_visible) in [
        (json!({"name": "a", "queues": ["main"]}), true),
        (json!({"name": "b", "queues": ["sales"]}), false),
        (json!({"name": "c", "client": "acme"}), true),
        (json!({"name": "d", "client": "zeta"}), false),
    ] {
        scope["role"] = json!("supervisor");
        let token = bench.token(scope.clone()).await;
        let (status, _, html) =
            bench.request_as(Some(&token), "GET", "/v1/reports/html?period=2d&language=en", None).await;
        assert_eq!(status, 200, "{html}");
        for part in
            ["<dt>Dials</dt><dd>1<", "<dt>Conversions</dt><dd>1<", "Contact rate by hour", "autumn", "heat-pump-check"]
        {
            assert_eq!(html.contains(part), is_visible, "{scope} {part}: {html}");
        }
        assert_eq!(html.contains("<dt>Answered</dt>"), !is_visible, "{scope}");
    }
    let statement = bench.get("/v1/clients/acme/statements/now").await;
    assert_eq!(text_at(&statement, "/prices/0/sum"), "0.05", "{statement}");
    assert!(text_at(&statement, "/prices/1/hours").starts_with("0.0"), "{statement}");
    bench.context.stop.cancel();
}

const COLLEAGUE: &str = r#"[[extension]]
range = "1051"
contact = "sip:1051@127.0.0.60:6060"
qualify_s = 0
[[agent]]
id = "d2"
extension = "1051"
queues = ["main"]
signed_in = true
"#;

#[tokio::test(flavor = "multi_thread")]
async fn transfer_target_history_shows_customer_number() {
    let bench = campaign_bench_with(COLLEAGUE).await;
    let (call, [customer, agent]) = connect(&bench).await;
    let caller = bench.token(json!({"role": "agent", "agent": "d1"})).await;
    let transfer = json!({"id": "2", "type": "call_transfer", "call": call.to_string(), "to": "1051"});
    let (status, code) = bench.status(&caller, "POST", "/v1/commands", &transfer).await;
    assert_eq!(status, 200, "{code}");
    let leg =
        bench.leg(call, |role| *role == LegRole::Extension("1051".into()) || *role == LegRole::Agent("d2".into()));
    bench.observe(call, vec![answered(leg)]).await;
    hang_up(&bench, call, [agent, customer, leg]).await;
    let receiver = bench.token(json!({"role": "agent", "agent": "d2"})).await;
    let (_, history, text) = bench.request_as(Some(&receiver), "GET", "/v1/desk/history", None).await;
    assert!(text_at(&history, "/calls/0/number").ends_with("5600"), "{text}");
    bench.context.stop.cancel();
}
