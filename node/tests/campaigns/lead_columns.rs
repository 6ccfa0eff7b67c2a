//! A lead's columns on the desktop, in the agent script and in the screen pop URL.

use serde_json::{Value, json};
use strowger_model::call::LegRole;

use super::attribution::{connect_to, hang_up};
use super::campaign_bench_with;
use crate::access::answered;
use crate::{Bench, text_at};

const EXTRA_CONFIG: &str = r#"client = "acme"
script = "pitch"
fields = ["plan"]
pop = "https://crm.example/{external_id}?n={first_name}&p={phone}"
[[script]]
name = "pitch"
steps = [{id = "hello", say = "{first_name}: {plan}{title} {smile}"}]
[[client]]
name = "acme"
[[client]]
name = "zeta"
"#;

fn lead() -> Value {
    let columns = json!({"First Name": "Ann & {plan}", "phone": "30.123.456.00", "plan": "gold\nplus"});
    json!({"campaign": "heat-pump-check", "number": "+493012345600",
        "lead": {"name": "Ann Lee", "external_id": "V/7", "columns": columns}})
}

async fn desk(bench: &Bench, token: &str) -> Value {
    let (status, desk, text) = bench.request_as(Some(token), "GET", "/v1/desk", None).await;
    assert_eq!(status, 200, "{text}");
    desk
}

#[tokio::test(flavor = "multi_thread")]
async fn columns_are_escaped_and_masked() {
    let bench = campaign_bench_with(&EXTRA_CONFIG.replace("[\"plan\"]", "[\"plan\", \"title\"]")).await;
    let token = bench.token(json!({"role": "agent", "agent": "d1"})).await;
    let (call, legs) = connect_to(&bench, &lead()).await;
    let view = desk(&bench, &token).await;
    assert_eq!(
        ["/tasks/lead/name", "/tasks/lead/columns/0/title", "/script/steps/0/say", "/pop"]
            .map(|pointer| text_at(&view, pointer)),
        [
            "Ann Lee",
            "plan",
            "Ann & {plan}: gold plus {smile}",
            "https://crm.example/V%2F7?n=Ann%20%26%20%7Bplan%7D&p=30.123.456.00"
        ]
    );
    assert_eq!(view["card"]["standing"]["missing"], json!([]));
    hang_up(&bench, call, legs).await;
    for (level, name, hidden) in [("last 4", "Ann Lee", "123.456"), ("none", "****", "gold")] {
        let edit = json!({"edits": [{"op": "update", "section": "privacy", "name": "", "values": {"agent": level}}]});
        let (status, _, text) = bench.request("POST", "/v1/site/edits", Some(&edit)).await;
        assert_eq!(status, 200, "{text}");
        let view = desk(&bench, &token).await;
        assert_eq!(text_at(&view, "/tasks/lead/name"), name);
        assert!(!view.to_string().contains(hidden), "{view}");
    }
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn lead_follows_transfer_only_within_its_client() {
    for client in ["acme", "zeta"] {
        let bench = campaign_bench_with(&format!(
            "{EXTRA_CONFIG}[[queue]]\nname = \"closers\"\nclient = \"{client}\"\n[[number]]\nnumber = \"4077\"\ntarget = \"queue:closers\"\n\
            [[agent]]\nid = \"d2\"\ncontact = \"sip:d2@127.0.0.60:6060\"\nqualify_s = 0\nqueues = [\"closers\"]\nsigned_in = true\n"
        ))
        .await;
        let (call, _) = connect_to(&bench, &lead()).await;
        let opener = bench.token(json!({"role": "agent", "agent": "d1"})).await;
        let transfer = json!({"id": "t", "type": "call_transfer", "call": call.to_string(), "to": "4077"});
        let (status, _, text) = bench.request_as(Some(&opener), "POST", "/v1/commands", Some(&transfer)).await;
        assert_eq!(status, 200, "{text}");
        let leg = bench.leg(call, |role| *role == LegRole::Agent("d2".into()));
        bench.observe(call, vec![answered(leg)]).await;
        let view = desk(&bench, &bench.token(json!({"role": "agent", "agent": "d2"})).await).await;
        assert_eq!(text_at(&view, "/call/queue"), "closers");
        assert_eq!(view.to_string().contains("Ann Lee"), client == "acme", "{view}");
        bench.context.stop.cancel();
    }
}
