//! Campaigns through the API, using the example from the docs: a dry run, a call list, a call and an opt-out.

mod attribution;
mod contact_rules;
mod lead_columns;

use serde_json::{Value, json};

use super::access::STATIC_AGENT;
use super::{Bench, SITE, bench, text_at, upload};

const EXAMPLE: &str = include_str!("../../../docs/examples/campaign.toml");
/// The part of the example's rule that would make the test date-dependent.
const SEASON: &str = " and month(today) in [9, 10]";
const CAMPAIGN: &str = "/v1/campaigns/heat-pump-check";
const NUMBER: &str = "+493012345678";

/// An agent who is always signed in at an extension with a static contact, and an outbound route.
const AGENT_AND_TRUNK: &str = r#"[[extension]]
range = "1050"
contact = "sip:1050@127.0.0.60:6060"
qualify_s = 0
[[agent]]
id = "d1"
extension = "1050"
queues = ["main"]
signed_in = true
[[trunk]]
name = "out"
destinations = ["sip:127.0.0.50:5070"]
sources = ["127.0.0.50/32"]
auth = "ip"
[[route]]
prefix = "9"
strip = 1
trunk = "out"
"#;

async fn put(bench: &Bench, path: &str, request: Value) {
    let (status, _, text) = bench.request("PUT", path, Some(&request)).await;
    assert_eq!(status, 200, "{path}: {text}");
}

/// The documented example site, with one customer who bought a heat pump two years ago and one who bought another
/// product.
async fn campaign_bench() -> Bench {
    campaign_bench_with("").await
}

/// Like [`campaign_bench`], with `extra` appended to the campaign's section.
async fn campaign_bench_with(extra: &str) -> Bench {
    let bench = bench().await;
    assert!(EXAMPLE.contains(SEASON), "{EXAMPLE}");
    // The example's customers are in Germany.
    let base = SITE.replace("[tenant]\n", "[tenant]\ncountries = [\"DE\"]\n");
    let site = format!("{base}{AGENT_AND_TRUNK}{}{extra}", EXAMPLE.replace(SEASON, ""));
    let body = upload(&site, &[], false);
    let (status, _, text) = bench.request("POST", "/v1/site", Some(&body)).await;
    assert_eq!(status, 200, "{text}");
    let day = jiff::ZonedDateTime::now().date() - jiff::Span::new().days(800);
    for (customer, number, product, model) in
        [("C1", NUMBER, "HP-9", "Heat pump 9"), ("C2", "+493012345679", "WM-7", "Washing machine 7")]
    {
        let profile = json!({"name": "Ann", "numbers": [number]});
        put(&bench, &format!("/v1/customers/{customer}"), profile).await;
        let product_record = json!({"fields": {"model": model}});
        put(&bench, &format!("/v1/records/product/{product}"), product_record).await;
        let purchase = json!({"customer": customer,
            "fields": {"product": product, "date": day.to_string()}});
        put(&bench, &format!("/v1/records/purchase/P-{customer}"), purchase).await;
    }
    let open = json!({"id": "h", "type": "hours_override", "hours": "calls", "open": true,
        "for_s": 3_600});
    let (status, _, text) = bench.request("POST", "/v1/commands", Some(&open)).await;
    assert_eq!(status, 200, "{text}");
    bench
}

/// Checks that a dry run matches one of the two customers and creates no task, then imports that customer twice and
/// checks that they are listed once.
async fn fill_list(bench: &Bench) {
    let dry_run = bench.get(&format!("{CAMPAIGN}/try")).await;
    let counts = ["customers", "found", "callable"].map(|name| dry_run[name].as_u64());
    assert_eq!(counts, [Some(2), Some(1), Some(1)], "{dry_run}");
    assert_eq!(text_at(&dry_run, "/people/0/customer"), "C1");
    assert_eq!(bench.get(CAMPAIGN).await["all"], json!(0));
    let rows = json!({"rows": [{"line": 2, "customer": "C1"}, {"line": 3, "number": "hello"},
        {"line": 4, "number": NUMBER}]});
    let path = format!("{CAMPAIGN}/import");
    let (status, imported, text) = bench.request("POST", &path, Some(&rows)).await;
    assert_eq!(status, 200, "{text}");
    assert_eq!((&imported["made"], &imported["known"]), (&json!(1), &json!(1)));
    assert_eq!(imported["rejects"][0]["line"], json!(3), "{imported}");
    let listed = bench.get(CAMPAIGN).await;
    let values = ["/hours", "/state"].map(|pointer| text_at(&listed, pointer));
    assert_eq!(values, ["calls", "calling"], "{listed}");
    assert_eq!(listed["held_up"], Value::Null, "an agent is free: {listed}");
    let tasks = bench.get("/v1/tasks?campaign=heat-pump-check").await;
    assert_eq!(text_at(&tasks, "/tasks/0/name"), "Ann", "{tasks}");
}

/// Agent d1 calls the customer about their own case, and can see a colleague's case during the call.
async fn call_for_case(bench: &Bench, token: &str) {
    let mut cases = Vec::new();
    for owner in ["d1", "a1"] {
        let request = json!({"kind": "complaint", "customer": "C1", "owner": owner});
        let (status, case, text) = bench.request("POST", "/v1/cases", Some(&request)).await;
        assert_eq!(status, 200, "{text}");
        cases.push(text_at(&case, "/id").to_owned());
    }
    let colleague_case = format!("/v1/cases/{}", cases[1]);
    let response = bench.status(token, "GET", &colleague_case, &Value::Null).await;
    assert_eq!(response.0, 404, "not in a call with the customer");
    let callback = json!({"id": "6", "type": "case_call", "case": cases[0]});
    for expected in [200, 409] {
        let response = bench.status(token, "POST", "/v1/commands", &callback).await;
        assert_eq!(response.0, expected, "one call at a time: {}", response.1);
    }
    let response = bench.status(token, "GET", &colleague_case, &Value::Null).await;
    assert_eq!(response.0, 200, "{}", response.1);
}

/// A task due tomorrow is not dialled until a supervisor reschedules it to now.
async fn reschedule_task_to_now(bench: &Bench) {
    let tomorrow = jiff::Timestamp::now() + jiff::SignedDuration::from_hours(24);
    let tomorrow = tomorrow.to_string();
    let request = json!({"campaign": "heat-pump-check", "customer": "C2", "due": tomorrow});
    let (status, task, text) = bench.request("POST", "/v1/tasks", Some(&request)).await;
    assert_eq!(status, 200, "{text}");
    let campaign = bench.get(CAMPAIGN).await;
    let stats = ["due", "later", "left"].map(|name| campaign[name].as_u64());
    assert_eq!(stats, [Some(0), Some(1), Some(1)], "{campaign}");
    let path = format!("/v1/tasks/{}", text_at(&task, "/id"));
    let now = json!({"due": "now"});
    let (status, _, text) = bench.request("PATCH", &path, Some(&now)).await;
    assert_eq!(status, 200, "{text}");
    let moved = bench.get(&path).await;
    assert!(text_at(&moved, "/due_at") < tomorrow.as_str(), "{moved}");
}

#[tokio::test(flavor = "multi_thread")]
async fn campaign_lists_and_dials_customer_who_then_opts_out() {
    let bench = campaign_bench().await;
    fill_list(&bench).await;
    let agent = bench.token(json!({"role": "agent", "agent": "d1"})).await;
    let other_agent = bench.token(json!({"role": "agent", "agent": "a1"})).await;
    let commands = "/v1/commands";
    let next = |id: &str| json!({"id": id, "type": "task_next", "agent": "d1"});
    let (status, code) = bench.status(&other_agent, "POST", commands, &next("1")).await;
    assert_eq!(status, 403, "{code}");
    let request = next("2");
    let pending = bench.request_as(Some(&agent), "POST", commands, Some(&request));
    let (status, started, text) = pending.await;
    assert_eq!(status, 200, "{text}");
    let call = text_at(&started, "/call");
    let (status, code) = bench.status(&agent, "POST", commands, &next("3")).await;
    assert_eq!(status, 409, "the agent has a call: {code}");

    let (_, desk, _) = bench.request_as(Some(&agent), "GET", "/v1/desk", None).await;
    for (pointer, expected) in [
        ("/tasks/task/campaign", "heat-pump-check"),
        ("/tasks/task/attempts/0/call", call),
        ("/card/customer/id", "C1"),
    ] {
        assert_eq!(text_at(&desk, pointer), expected, "{pointer}: {desk}");
    }

    let opt_out = |id: &str| json!({"id": id, "type": "opt_out", "call": call});
    let (status, code) = bench.status(&other_agent, "POST", commands, &opt_out("4")).await;
    assert_eq!(status, 403, "{code}");
    let (status, code) = bench.status(&agent, "POST", commands, &opt_out("5")).await;
    assert_eq!(status, 200, "{code}");
    let numbers = bench.get("/v1/optouts").await;
    assert_eq!(text_at(&numbers, "/0/number"), NUMBER, "{numbers}");
    assert_eq!(text_at(&numbers, "/0/call"), call);
    let campaign = bench.get(CAMPAIGN).await;
    let stats = ["never", "left", "all"].map(|name| campaign[name].as_u64());
    assert_eq!(stats, [Some(1), Some(0), Some(1)], "{campaign}");
    let dry_run = bench.get(&format!("{CAMPAIGN}/try")).await;
    assert_eq!(dry_run["callable"], json!(0), "{dry_run}");
    let request = json!({"campaign": "heat-pump-check", "customer": "C1"});
    let (status, _, text) = bench.request("POST", "/v1/tasks", Some(&request)).await;
    assert!(status == 409 && text.contains("is on the do-not-call list"), "{text}");
    call_for_case(&bench, &agent).await;
    reschedule_task_to_now(&bench).await;
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn agent_without_campaign_can_record_opt_out() {
    let bench = bench().await;
    let others = r#"
[[hours]]
name = "calls"
mon = "09:00-18:00"
[[queue]]
name = "others"
[[campaign]]
name = "check"
queue = "others"
hours = "calls"
"#;
    let site = upload(&format!("{SITE}{STATIC_AGENT}{others}"), &[], false);
    let (status, _, text) = bench.request("POST", "/v1/site", Some(&site)).await;
    assert_eq!(status, 200, "{text}");
    let call = bench.call().await;
    bench.agent_answers(call).await;
    let desk = bench.get("/v1/desk?agent=c1").await;
    assert_eq!(desk["tasks"]["campaigns"], json!([]));
    let allowed = desk["can"].as_array().expect("commands");
    assert!(allowed.contains(&json!("opt_out")), "{allowed:?}");
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn malformed_dnc_entry_blocks_real_number_and_raises_alarm() {
    use strowger_model::command::{CrmChange, NewOptOut, TaskChange};

    let bench = campaign_bench().await;
    let stored = NewOptOut { number: "+4903012345678".parse().expect("digits"), reason: String::new(), call: None };
    let change = CrmChange::Task(TaskChange::OptOut(vec![stored]));
    assert!(strowger_service::crm::customers::propose(&bench.context, None, change).await.is_ok());
    tokio::spawn(strowger_background::outbound::number_audit::run(bench.context.clone()));
    let alarm_raised = async {
        while !bench.get("/v1/alarms").await.to_string().contains("SW0703") {
            tokio::time::sleep(std::time::Duration::from_millis(50)).await;
        }
    };
    tokio::time::timeout(std::time::Duration::from_secs(30), alarm_raised).await.expect("the entry is reported");
    assert!(bench.get("/v1/optouts").await.to_string().contains(NUMBER));
    assert_eq!(bench.get(&format!("{CAMPAIGN}/try")).await["callable"], json!(0));
}
