//! Campaigns through the API, using the example from the docs: a dry run, a call list, a call and an opt-out.

mod attribution;
mod lead_columns;

use serde_json::{Value, json};

use super::access::AT_WORK;
use super::{Bench, SITE, bench, text_at, upload};

const PAGE: &str = include_str!("../../../docs/supervisors/campaigns.md");
/// The part of the example's rule that would make the test date-dependent.
const SEASON: &str = " and month(today) in [9, 10]";
const CAMPAIGN: &str = "/v1/campaigns/heat-pump-check";
const NUMBER: &str = "+493012345678";

/// An agent who is always signed in at an extension with a static contact, and an outbound route.
const AT_PHONE: &str = r#"[[extension]]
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

async fn put(bench: &Bench, path: &str, wish: Value) {
    let (status, _, text) = bench.ask("PUT", path, Some(&wish)).await;
    assert_eq!(status, 200, "{path}: {text}");
}

/// The documented example site, with one customer who bought a heat pump two years ago and one who bought another
/// product.
async fn exchange() -> Bench {
    exchange_with("").await
}

/// Like [`campaign_bench`], with `extra` appended to the campaign's section.
async fn exchange_with(more: &str) -> Bench {
    let bench = bench().await;
    let (_, example) = PAGE.split_once("```toml\n").expect("the page has an example");
    let (example, _) = example.split_once("```").expect("the code block is closed");
    assert!(example.contains(SEASON), "{example}");
    // The example's customers are in Germany.
    let own = SITE.replace("[tenant]\n", "[tenant]\ncountries = [\"DE\"]\n");
    let site = format!("{own}{AT_PHONE}{}{more}", example.replace(SEASON, ""));
    let applied = upload(&site, &[], false);
    let (status, _, text) = bench.ask("POST", "/v1/site", Some(&applied)).await;
    assert_eq!(status, 200, "{text}");
    let day = jiff::Zoned::now().date() - jiff::Span::new().days(800);
    for (customer, number, product, model) in
        [("C1", NUMBER, "HP-9", "Heat pump 9"), ("C2", "+493012345679", "WM-7", "Washing machine 7")]
    {
        let person = json!({"name": "Ann", "numbers": [number]});
        put(&bench, &format!("/v1/customers/{customer}"), person).await;
        let thing = json!({"fields": {"model": model}});
        put(&bench, &format!("/v1/records/product/{product}"), thing).await;
        let bought = json!({"customer": customer,
            "fields": {"product": product, "date": day.to_string()}});
        put(&bench, &format!("/v1/records/purchase/P-{customer}"), bought).await;
    }
    let open = json!({"id": "h", "type": "hours_override", "hours": "calls", "open": true,
        "for_s": 3_600});
    let (status, _, text) = bench.ask("POST", "/v1/commands", Some(&open)).await;
    assert_eq!(status, 200, "{text}");
    bench
}

/// A dry run matches one of two customers and creates nothing. An import then lists that customer once.
async fn fill_list(bench: &Bench) {
    let tried = bench.get(&format!("{CAMPAIGN}/try")).await;
    let counts = ["customers", "found", "callable"].map(|name| tried[name].as_u64());
    assert_eq!(counts, [Some(2), Some(1), Some(1)], "{tried}");
    assert_eq!(text_at(&tried, "/people/0/customer"), "C1");
    assert_eq!(bench.get(CAMPAIGN).await["all"], json!(0));
    let rows = json!({"rows": [{"line": 2, "customer": "C1"}, {"line": 3, "number": "hello"},
        {"line": 4, "number": NUMBER}]});
    let path = format!("{CAMPAIGN}/import");
    let (status, taken, text) = bench.ask("POST", &path, Some(&rows)).await;
    assert_eq!(status, 200, "{text}");
    assert_eq!((&taken["made"], &taken["known"]), (&json!(1), &json!(1)));
    assert_eq!(taken["rejects"][0]["line"], json!(3), "{taken}");
    let listed = bench.get(CAMPAIGN).await;
    let told = ["/hours", "/state"].map(|place| text_at(&listed, place));
    assert_eq!(told, ["calls", "calling"], "{listed}");
    assert_eq!(listed["held_up"], Value::Null, "an agent is free: {listed}");
    let tasks = bench.get("/v1/tasks?campaign=heat-pump-check").await;
    assert_eq!(text_at(&tasks, "/tasks/0/name"), "Ann", "{tasks}");
}

/// Agent d1 calls the customer about their own case, and can see a colleague's case during the call.
async fn call_for_case(bench: &Bench, own: &str) {
    let mut cases = Vec::new();
    for owner in ["d1", "a1"] {
        let wish = json!({"kind": "complaint", "customer": "C1", "owner": owner});
        let (status, case, text) = bench.ask("POST", "/v1/cases", Some(&wish)).await;
        assert_eq!(status, 200, "{text}");
        cases.push(text_at(&case, "/id").to_owned());
    }
    let others = format!("/v1/cases/{}", cases[1]);
    let seen = bench.status(own, "GET", &others, &Value::Null).await;
    assert_eq!(seen.0, 404, "not in a call with the customer");
    let back = json!({"id": "6", "type": "case_call", "case": cases[0]});
    for wanted in [200, 409] {
        let given = bench.status(own, "POST", "/v1/commands", &back).await;
        assert_eq!(given.0, wanted, "one call at a time: {}", given.1);
    }
    let seen = bench.status(own, "GET", &others, &Value::Null).await;
    assert_eq!(seen.0, 200, "{}", seen.1);
}

/// A task due tomorrow is not dialled until a supervisor reschedules it to now.
async fn make_tomorrow_now(bench: &Bench) {
    let tomorrow = jiff::Timestamp::now() + jiff::SignedDuration::from_hours(24);
    let tomorrow = tomorrow.to_string();
    let wish = json!({"campaign": "heat-pump-check", "customer": "C2", "due": tomorrow});
    let (status, task, text) = bench.ask("POST", "/v1/tasks", Some(&wish)).await;
    assert_eq!(status, 200, "{text}");
    let campaign = bench.get(CAMPAIGN).await;
    let figures = ["due", "later", "left"].map(|name| campaign[name].as_u64());
    assert_eq!(figures, [Some(0), Some(1), Some(1)], "{campaign}");
    let path = format!("/v1/tasks/{}", text_at(&task, "/id"));
    let now = json!({"due": "now"});
    let (status, _, text) = bench.ask("PATCH", &path, Some(&now)).await;
    assert_eq!(status, 200, "{text}");
    let moved = bench.get(&path).await;
    assert!(text_at(&moved, "/due_at") < tomorrow.as_str(), "{moved}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_customer_is_listed_called_and_says_no() {
    let bench = exchange().await;
    fill_list(&bench).await;
    let own = bench.token(json!({"role": "agent", "agent": "d1"})).await;
    let other = bench.token(json!({"role": "agent", "agent": "a1"})).await;
    let commands = "/v1/commands";
    let next = |id: &str| json!({"id": id, "type": "task_next", "agent": "d1"});
    let (status, code) = bench.status(&other, "POST", commands, &next("1")).await;
    assert_eq!(status, 403, "{code}");
    let second = next("2");
    let taken = bench.ask_as(Some(&own), "POST", commands, Some(&second));
    let (status, begun, text) = taken.await;
    assert_eq!(status, 200, "{text}");
    let call = text_at(&begun, "/call");
    let (status, code) = bench.status(&own, "POST", commands, &next("3")).await;
    assert_eq!(status, 409, "the agent has a call: {code}");

    let (_, desk, _) = bench.ask_as(Some(&own), "GET", "/v1/desk", None).await;
    for (place, wanted) in [
        ("/tasks/task/campaign", "heat-pump-check"),
        ("/tasks/task/attempts/0/call", call),
        ("/card/customer/id", "C1"),
    ] {
        assert_eq!(text_at(&desk, place), wanted, "{place}: {desk}");
    }

    let no = |id: &str| json!({"id": id, "type": "opt_out", "call": call});
    let (status, code) = bench.status(&other, "POST", commands, &no("4")).await;
    assert_eq!(status, 403, "{code}");
    let (status, code) = bench.status(&own, "POST", commands, &no("5")).await;
    assert_eq!(status, 200, "{code}");
    let numbers = bench.get("/v1/optouts").await;
    assert_eq!(text_at(&numbers, "/0/number"), NUMBER, "{numbers}");
    assert_eq!(text_at(&numbers, "/0/call"), call);
    let campaign = bench.get(CAMPAIGN).await;
    let figures = ["never", "left", "all"].map(|name| campaign[name].as_u64());
    assert_eq!(figures, [Some(1), Some(0), Some(1)], "{campaign}");
    let tried = bench.get(&format!("{CAMPAIGN}/try")).await;
    assert_eq!(tried["callable"], json!(0), "{tried}");
    let wish = json!({"campaign": "heat-pump-check", "customer": "C1"});
    let (status, _, text) = bench.ask("POST", "/v1/tasks", Some(&wish)).await;
    assert!(status == 409 && text.contains("is on the do-not-call list"), "{text}");
    call_for_case(&bench, &own).await;
    make_tomorrow_now(&bench).await;
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn agent_without_a_campaign_can_note_an_opt_out() {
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
    let site = upload(&format!("{SITE}{AT_WORK}{others}"), &[], false);
    let (status, _, text) = bench.ask("POST", "/v1/site", Some(&site)).await;
    assert_eq!(status, 200, "{text}");
    let call = bench.call().await;
    bench.agent_answers(call).await;
    let desk = bench.get("/v1/desk?agent=c1").await;
    assert_eq!(desk["tasks"]["campaigns"], json!([]));
    let can = desk["can"].as_array().expect("commands");
    assert!(can.contains(&json!("opt_out")), "{can:?}");
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn impossible_dnc_entry_blocks_the_real_number_and_raises_an_alarm() {
    use strowger_model::command::{CrmChange, NewOptOut, TaskChange};

    let bench = exchange().await;
    let stored = NewOptOut { number: "+4903012345678".parse().expect("digits"), why: String::new(), call: None };
    let change = CrmChange::Task(TaskChange::OptOut(vec![stored]));
    assert!(strowger_service::crm::customers::propose(&bench.context, None, change).await.is_ok());
    tokio::spawn(strowger_background::outbound::number_audit::run(bench.context.clone()));
    let alarmed = async {
        while !bench.get("/v1/alarms").await.to_string().contains("SW0703") {
            tokio::time::sleep(std::time::Duration::from_millis(50)).await;
        }
    };
    tokio::time::timeout(std::time::Duration::from_secs(30), alarmed).await.expect("the entry is reported");
    assert!(bench.get("/v1/optouts").await.to_string().contains(NUMBER));
    assert_eq!(bench.get(&format!("{CAMPAIGN}/try")).await["callable"], json!(0));
}
