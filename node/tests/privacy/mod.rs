//! Number masking: what tokens with a privacy restriction see of external parties.

use std::net::IpAddr;
use std::time::Duration;

use serde_json::{Value, json};
use strowger_model::call::{Caller, LegRole};
use strowger_model::command::{CallArrived, Command, Reply};
use strowger_model::ids::{CallId, NodeId};
use strowger_platform::masking::Mask;
use strowger_service::security::permissions;

use super::access::{STATIC_AGENT, answered};
use super::desk::ended;
use super::{Bench, SITE, bench, text_at, upload};

const NUMBER: &str = "+8613800138000";
/// Fragments of the number that must not appear in any format.
const HIDDEN: [&str; 3] = ["3800138", "138 0013", "0013 8000"];

const EXTRA_CONFIG: &str = r#"[[script]]
name = "moved"
steps = [{id = "where", say = "Where?", choices = [{label = "at 139 0013 9000", go = "where"}]}]
[[trunk]]
name = "out"
destinations = ["sip:127.0.0.50:5070"]
sources = ["127.0.0.50/32"]
auth = "ip"
[[route]]
prefix = "9"
strip = 1
trunk = "out"
[[extension]]
range = "1060"
numbers_closed = ["+8613"]
minutes_per_month = 1000000000
[privacy]
supervisor = "last 4"
agent = "last 4"
"#;

/// An agent who is always signed in at an extension with a static contact.
const EXTENSION_AGENT: &str = r#"[[extension]]
range = "1050"
contact = "sip:1050@127.0.0.60:6060"
qualify_s = 0
[[agent]]
id = "d1"
extension = "1050"
queues = ["main"]
signed_in = true
"#;

pub(super) async fn propose(bench: &Bench, command: Command) -> Reply {
    let reply = bench.context.commands.propose(&command, Duration::from_secs(5));
    reply.await.expect("committed")
}

pub(super) async fn propose_arrival(bench: &Bench, from: Caller, to: &str) -> Reply {
    let address = IpAddr::from([127, 0, 0, 1]);
    let epoch = bench.context.state.read().addresses[&address].epoch;
    let arrived = Command::CallArrived(CallArrived {
        tenant: "demo".into(),
        address,
        node: NodeId(1),
        epoch,
        remote: Some(format!("sip:{}@127.0.0.50", from.number)),
        from,
        to: to.to_owned(),
        sip_call_id: "x".to_owned(),
        called: None,
        checkpoint: None,
        replaces: None,
        external_numbers: Vec::new(),
        data: Default::default(),
        is_guest: false,
        received_at: None,
        source: None,
        ack: Default::default(),
    });
    propose(bench, arrived).await
}

/// An inbound call to the queue main.
async fn call(bench: &Bench) -> CallId {
    call_to(bench, "4008").await
}

/// An inbound call over the trunk `out`.
pub(super) async fn call_to(bench: &Bench, number: &str) -> CallId {
    let from = Caller {
        number: NUMBER.to_owned(),
        display: NUMBER.to_owned(),
        extension: None,
        trunk: Some("out".into()),
        e164: NUMBER.parse().ok(),
        hidden: false,
    };
    match propose_arrival(bench, from, number).await {
        Reply::Call { call, .. } => call,
        other => panic!("not admitted: {other:?}"),
    }
}

/// Extension 1060 is barred from calling the customer.
async fn place_barred_call(bench: &Bench) {
    let (from, to) = (Caller::from_extension("1060".into()), format!("9{NUMBER}"));
    let reply = propose_arrival(bench, from, &to).await;
    assert!(matches!(reply, Reply::CallRefused(_)), "{reply:?}");
}

/// A customer with one connected call and one abandoned call. A note on the first contains their number.
async fn bench_with_calls() -> (Bench, [CallId; 2]) {
    let bench = bench().await;
    let site = upload(&format!("{SITE}{STATIC_AGENT}{EXTRA_CONFIG}"), &[], false);
    let (status, _, text) = bench.request("POST", "/v1/site", Some(&site)).await;
    assert_eq!(status, 200, "{text}");
    let ann = json!({"name": "Ann", "numbers": [NUMBER], "tags": ["order 20231234567"],
        "fields": {"home": "138 0013 8000"}});
    let put = bench.request("PUT", "/v1/customers/C1", Some(&ann)).await;
    assert_eq!(put.0, 200, "{}", put.2);
    let live = call(&bench).await;
    let caller = bench.leg(live, |role| *role == LegRole::Caller);
    let agent = bench.leg(live, |role| matches!(role, LegRole::Agent(_)));
    bench.observe(live, vec![answered(caller), answered(agent)]).await;
    let abandoned = call(&bench).await;
    bench.caller_cancels(abandoned).await;
    let note = json!({"id": "x", "type": "note", "call": live.to_string(),
        "text": "home:\n138 0013 8000"});
    let response = bench.request("POST", "/v1/commands", Some(&note)).await;
    assert_eq!(response.0, 200, "{}", response.2);
    place_barred_call(&bench).await;
    (bench, [live, abandoned])
}

fn path_to(path: &str, [live, abandoned]: [CallId; 2]) -> String {
    let id = match path.split('/').nth(2) {
        Some("agents") => "c1".to_owned(),
        Some("calls") => live.to_string(),
        Some("cdrs") => abandoned.to_string(),
        Some("customers") => "C1".to_owned(),
        Some("limits") => "extension:1060".to_owned(),
        _ => "nothing".to_owned(),
    };
    let path = path.replace("{id}", &id).replace("{of}", &id);
    let path = path.replace("{name}", "main");
    match path.as_str() {
        "/v1/figures/file" => format!("{path}?format=csv"),
        "/v1/desk" => format!("{path}?agent=c1"),
        _ => path.replace(['{', '}'], ""),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn request_can_opt_in_to_number_masking() {
    let (bench, _) = bench_with_calls().await;
    let leaks = |text: &str| HIDDEN.iter().any(|part| text.contains(part));
    let path = "/v1/limits/extension:1060?numbers=last4";
    let limits = bench.get(path).await;
    assert_eq!(text_at(&limits, "/calls/0/to"), "****8000", "{limits}");
    let amounts = limits["limits"].to_string();
    assert!(amounts.contains("1000000000"), "amounts must not be masked as phone numbers: {limits}");
    let (.., masked) = bench.request("GET", "/v1/calls?numbers=last4", None).await;
    assert!(masked.contains("****8000") && !leaks(&masked), "{masked}");
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn searches_and_call_summaries_leak_no_masked_data() {
    let (bench, [live, _]) = bench_with_calls().await;
    let reader = bench.token(json!({"role": "reader"})).await;
    let summary = format!("/v1/calls/{live}/sentence");
    let lists = ["/v1/calls", "/v1/agents", "/v1/cdrs?last=5"];
    for path in lists.into_iter().chain([summary.as_str()]) {
        let (.., unmasked) = bench.request("GET", path, None).await;
        assert!(unmasked.contains("Ann"), "{path}: {unmasked}");
        let (.., masked) = bench.request_as(Some(&reader), "GET", path, None).await;
        assert!(masked.contains("****8000"), "{path}: {masked}");
        assert!(!masked.contains("Ann"), "{path}: {masked}");
    }
    for (number, is_found) in [("****8000", true), ("13999998000", true), ("13800138001", false)] {
        let path = format!("/v1/cdrs/page?number={number}");
        let (_, page, text) = bench.request_as(Some(&reader), "GET", &path, None).await;
        let found = page["records"].as_array().expect("a list");
        assert_eq!(!found.is_empty(), is_found, "{number}: {text}");
    }
    let supervisor = bench.token(json!({"role": "supervisor"})).await;
    for list in ["customers", "tasks", "optouts"] {
        let path = format!("/v1/{list}?number=%2B8613800138000");
        let (status, _, text) = bench.request_as(Some(&supervisor), "GET", &path, None).await;
        assert_eq!(status, 403, "{text}");
    }
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn writing_back_masked_values_preserves_originals() {
    let (bench, [live, _]) = bench_with_calls().await;
    let supervisor = bench.token(json!({"role": "supervisor"})).await;
    // A masked script answer still matches the original choice.
    let script_path = json!({"id": "x", "type": "script", "call": live.to_string(), "script": "moved",
        "answers": ["at ****9000"]});
    let response = bench.request_as(Some(&supervisor), "POST", "/v1/commands", Some(&script_path));
    assert_eq!(response.await.0, 200);
    let path = "/v1/customers/C1";
    let (_, mut customer, text) = bench.request_as(Some(&supervisor), "GET", path, None).await;
    assert_eq!(text_at(&customer, "/numbers/0"), "****8000", "{text}");
    customer["name"] = json!("Ann Lee");
    // Likewise for a row of a previously exported file.
    let mut row = customer.clone();
    (row["line"], row["name"]) = (json!(2), json!("Ann Li"));
    let file = json!({"import": "x", "offset": 0, "last": true, "rows": [row]});
    let import = "/v1/customers/import";
    for (method, to, body, name) in [("PUT", path, customer, "Ann Lee"), ("POST", import, file, "Ann Li")] {
        let written = bench.request_as(Some(&supervisor), method, to, Some(&body)).await;
        assert_eq!(written.0, 200, "{}", written.2);
        let stored: Value = bench.get(path).await;
        for (pointer, expected) in [
            ("/name", name),
            ("/numbers/0", NUMBER),
            ("/fields/home", "138 0013 8000"),
            ("/tags/0", "order 20231234567"),
        ] {
            assert_eq!(text_at(&stored, pointer), expected, "{stored}");
        }
    }
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn callback_to_last_caller_masks_number_on_phone() {
    let bench = bench().await;
    let site = upload(&format!("{SITE}{EXTENSION_AGENT}{EXTRA_CONFIG}"), &[], false);
    let (status, _, text) = bench.request("POST", "/v1/site", Some(&site)).await;
    assert_eq!(status, 200, "{text}");
    let id = call(&bench).await;
    let legs =
        [bench.leg(id, |role| matches!(role, LegRole::Agent(_))), bench.leg(id, |role| *role == LegRole::Caller)];
    bench.observe(id, legs.map(answered).to_vec()).await;
    let mut row = bench.context.state.read().calls[&id].clone();
    bench.observe(id, legs.map(ended).to_vec()).await;
    row.from = Caller::from_extension("1050".into());
    let state = bench.context.state.read();
    let other = "+8613800138001";
    for (to, expected) in [(NUMBER, "****8000"), (other, other)] {
        row.to = to.to_owned();
        let mask = Mask::for_phone(&state, &row, &LegRole::Caller);
        assert_eq!(mask.redact_text(to), expected);
    }
    drop(state);
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn agent_never_sees_a_withheld_number() {
    let bench = bench().await;
    let site = format!("{SITE}{STATIC_AGENT}{EXTRA_CONFIG}").replace("agent = \"last 4\"\n", "");
    assert_eq!(bench.request("POST", "/v1/site", Some(&upload(&site, &[], false))).await.0, 200);
    let token = bench.token(json!({"role": "agent", "agent": "c1"})).await;
    let from = Caller {
        number: NUMBER.to_owned(),
        display: NUMBER.to_owned(),
        extension: None,
        trunk: Some("out".into()),
        e164: NUMBER.parse().ok(),
        hidden: true,
    };
    let Reply::Call { call, .. } = propose_arrival(&bench, from, "4008").await else { panic!("not admitted") };
    let mut events = bench.events_as(&token, "0").await;
    let legs =
        [bench.leg(call, |role| *role == LegRole::Caller), bench.leg(call, |role| matches!(role, LegRole::Agent(_)))];
    let mut redacted = 0;
    for step in [legs.map(answered), legs.map(ended)] {
        bench.observe(call, step.into()).await;
        for operation in
            permissions::all().filter(|operation| operation.method == "GET" && operation.path != "/v1/events")
        {
            let path = path_to(operation.path, [call; 2]);
            let (.., text) = bench.request_as(Some(&token), "GET", &path, None).await;
            assert!(!text.contains(HIDDEN[0]), "{path}: {text}");
            redacted += usize::from(text.contains("\"anonymous\""));
        }
    }
    assert!(redacted >= 2, "{redacted}");
    assert!(bench.request("GET", "/v1/cdrs", None).await.2.contains(NUMBER));
    loop {
        let event = events.event().await;
        assert!(!event.to_string().contains(HIDDEN[0]), "{event}");
        if event["type"] == "call.ended" {
            break;
        }
    }
    bench.context.stop.cancel();
}
