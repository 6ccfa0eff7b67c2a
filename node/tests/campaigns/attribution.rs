//! Who sees a campaign call, and where its outcome counts.

use serde_json::json;
use strowger_core::call::{Cause, LegRole};
use strowger_core::ids::CallId;
use strowger_core::state::command::Observation;

use super::exchange_with;
use crate::access::answered;
use crate::text_at;

/// Acme's campaign is staffed by `main`, which has no client.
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

#[tokio::test(flavor = "multi_thread")]
async fn a_campaign_call_reaches_its_supervisors_and_client() {
    let bench = exchange_with(CLIENTS).await;
    let task = json!({"campaign": "heat-pump-check", "number": "+493012345600"});
    let (status, _, text) = bench.ask("POST", "/v1/tasks", Some(&task)).await;
    assert_eq!(status, 200, "{text}");
    let next = json!({"id": "1", "type": "task_next", "agent": "d1"});
    let (_, begun, text) = bench.ask("POST", "/v1/commands", Some(&next)).await;
    let call: CallId = text_at(&begun, "/call").parse().expect(&text);
    let agent = bench.leg(call, |_| true);
    bench.observe(call, vec![answered(agent)]).await;
    let customer = bench.leg(call, |role| matches!(role, LegRole::Trunk(..)));
    bench.observe(call, vec![answered(customer)]).await;

    let supervisor = bench
        .token(json!({"role": "supervisor", "name": "main", "queues": ["main"]}))
        .await;
    let outcome =
        json!({"id": "2", "type": "outcome", "call": call.to_string(), "outcome": "appointment"});
    let (status, code) = bench
        .status(&supervisor, "POST", "/v1/commands", &outcome)
        .await;
    assert_eq!(status, 200, "{code}");
    let ends = [customer, agent].map(|leg| Observation::LegEnded {
        leg,
        sip_call_id: "x".to_owned(),
        cause: Cause::NORMAL,
        forward: Vec::new(),
        other_than: None,
        quality: None,
    });
    bench.observe(call, ends.into()).await;

    for (mut scope, is_seen) in [
        (json!({"name": "a", "queues": ["main"]}), true),
        (json!({"name": "b", "queues": ["sales"]}), false),
        (json!({"name": "c", "client": "acme"}), true),
        (json!({"name": "d", "client": "zeta"}), false),
    ] {
        scope["role"] = json!("supervisor");
        let token = bench.token(scope.clone()).await;
        for path in ["/v1/cdrs", "/v1/recordings"] {
            let (status, _, text) = bench.ask_as(Some(&token), "GET", path, None).await;
            assert_eq!(
                (status, text.contains(&call.to_string())),
                (200, is_seen),
                "{scope} {path}: {text}"
            );
        }
    }
    for path in [
        "/v1/cdrs?queue=main",
        "/v1/cdrs?client=acme&counted=outcomes",
        "/v1/figures/intervals?of=client&name=acme",
    ] {
        let (_, _, found) = bench.ask("GET", path, None).await;
        assert!(found.contains("appointment"), "{path}: {found}");
    }
    bench.context.stop.cancel();
}
