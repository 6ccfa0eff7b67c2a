//! The agent desktop through the API: a call from ringing to wrap-up, and help requests.

mod cti;
mod lists;

use serde_json::{Value, json};
use strowger_model::call::{Cause, LegRole, LegRow};
use strowger_model::command::Observation;
use strowger_model::ids::LegId;

use super::access::{STATIC_AGENT, answered};
use super::{Bench, SITE, bench, text_at, upload};

/// The queue's settings.
const QUEUE: &str = r#"name = "main"
outcome = "forced"
client = "acme"
script = "order"
pop = "https://crm.example/{customer}?n={number}"
"#;

/// The configuration that the desktop displays.
const DESKTOP_CONFIG: &str = r#"[[client]]
name = "acme"
title = "Acme"
[[outcome]]
name = "order"
[[outcome]]
name = "complaint/late delivery"
[[script]]
name = "order"
steps = [{id = "hello", say = "Hello.", choices = [{label = "new", go = "end"}]},
  {id = "end", say = "Bye."}]
[[faq]]
file = "faq.csv"
[[extension]]
range = "1900-1900"
contact = "sip:{id}@127.0.0.61:5080"
"#;

const FAQ: &str = "question,answer\nHow long is the guarantee?,Two years: call +49 30 12345678.\n保修期多长？,两年。\n";

async fn desk_bench() -> Bench {
    let bench = bench().await;
    let site = format!("{SITE}{STATIC_AGENT}{DESKTOP_CONFIG}").replace("name = \"main\"\n", QUEUE);
    let body = upload(&site, &[("faq.csv", FAQ.as_bytes())], false);
    let (status, _, text) = bench.request("POST", "/v1/site", Some(&body)).await;
    assert_eq!(status, 200, "{text}");
    bench
}

/// Sends a command and returns the HTTP status.
async fn send_command(bench: &Bench, token: &str, mut command: Value) -> u16 {
    command["id"] = json!("x");
    let path = "/v1/commands";
    let response = bench.request_as(Some(token), "POST", path, Some(&command));
    response.await.0
}

async fn get_as(bench: &Bench, token: &str, path: &str) -> Value {
    let (status, value, text) = bench.request_as(Some(token), "GET", path, None).await;
    assert_eq!(status, 200, "{path}: {text}");
    value
}

pub(super) fn ended(leg: LegId) -> Observation {
    Observation::LegEnded {
        leg,
        quality: None,
        sip_call_id: "y".to_owned(),
        cause: Cause::NORMAL,
        forward: Vec::new(),
        failed_address: None,
    }
}

/// While ringing, an agent may mark the caller as unknown, but cannot link a customer with another number. An
/// administrator can.
async fn assert_customer_linking(bench: &Bench, agent_token: &str, call: &str) {
    let link = |id: Value| json!({"type": "call_customer", "call": call, "customer": id});
    assert_eq!(send_command(bench, agent_token, link(Value::Null)).await, 200);
    assert_eq!(send_command(bench, agent_token, link(json!("C1"))).await, 403);
    assert_eq!(send_command(bench, &bench.token, link(json!("C1"))).await, 200);
}

/// A pause requested during a call is deferred until it ends, as the response indicates. It can be cancelled.
async fn assert_pause_is_deferred(bench: &Bench, agent_token: &str) {
    let pause = json!({"id": "x", "type": "agent_pause", "agent": "c1", "reason": ""});
    let (_, paused, text) = bench.request("POST", "/v1/commands", Some(&pause)).await;
    assert_eq!(paused["later"], json!(true), "{text}");
    let ready = json!({"type": "agent_ready", "agent": "c1"});
    assert_eq!(send_command(bench, agent_token, ready).await, 200);
}

#[tokio::test(flavor = "multi_thread")]
async fn desk_tracks_call_from_ring_to_outcome() {
    let bench = desk_bench().await;
    let agent_token = bench.token(json!({"role": "agent", "agent": "c1"})).await;
    let other_token = bench.token(json!({"role": "agent", "agent": "a1"})).await;
    let ann = json!({"name": "Ann"});
    let put = bench.request("PUT", "/v1/customers/C1", Some(&ann)).await;
    assert_eq!(put.0, 200, "{}", put.2);
    let id = bench.call().await;
    let call = id.to_string();
    assert_customer_linking(&bench, &agent_token, &call).await;

    let desk = get_as(&bench, &agent_token, "/v1/desk").await;
    assert_eq!(desk["voice_only"], true);
    for (pointer, expected) in [
        ("/call/state", "offered"),
        ("/call/with", "1003"),
        ("/call/client/title", "Acme"),
        ("/card/customer/name", "Ann"),
        ("/pop", "https://crm.example/C1?n=1003"),
        ("/script/steps/0/say", "Hello."),
        ("/outcomes/tree/1/children/0/name", "late delivery"),
        ("/can/3", "answer"),
    ] {
        assert_eq!(text_at(&desk, pointer), expected, "{pointer}: {desk}");
    }

    // Answering from the desktop re-rings the phone with auto-answer.
    let ringing_leg = bench.leg(id, |role| matches!(role, LegRole::Agent(_)));
    let answer = json!({"type": "answer", "call": call});
    let decline = json!({"type": "decline", "call": call});
    for command in [&answer, &decline] {
        assert_eq!(send_command(&bench, &other_token, command.clone()).await, 403);
    }
    assert_eq!(send_command(&bench, &agent_token, answer).await, 200);
    let new_leg = {
        let state = bench.context.state.read();
        let mut legs = state.calls[&id].legs.iter();
        let is_auto_answer = |leg: &&LegRow| leg.auto_answer;
        legs.find(is_auto_answer).expect("a new auto-answer leg").id
    };
    let caller = bench.leg(id, |role| *role == LegRole::Caller);
    bench.observe(id, vec![ended(ringing_leg)]).await;
    bench.observe(id, vec![answered(new_leg), answered(caller)]).await;
    let desk = get_as(&bench, &agent_token, "/v1/desk").await;
    assert_eq!(text_at(&desk, "/call/state"), "talking", "{desk}");
    assert_pause_is_deferred(&bench, &agent_token).await;
    let note = json!({"type": "note", "call": call, "text": "wants"});
    assert_eq!(send_command(&bench, &agent_token, note).await, 200);
    let script_path = json!({"type": "script", "call": call, "script": "order", "answers": ["new"]});
    assert_eq!(send_command(&bench, &other_token, script_path.clone()).await, 403);
    assert_eq!(send_command(&bench, &agent_token, script_path).await, 200);
    let hang_up = json!({"type": "call_hangup", "call": call});
    assert_eq!(send_command(&bench, &agent_token, hang_up).await, 200);
    bench.observe(id, vec![ended(new_leg), ended(caller)]).await;

    let desk = get_as(&bench, &agent_token, "/v1/desk").await;
    assert_eq!(text_at(&desk, "/call/state"), "wrap_up", "{desk}");
    assert_eq!(text_at(&desk, "/call/note"), "wants");
    assert_eq!(text_at(&desk, "/call/scripts/0/answers/0"), "new");
    assert_eq!(text_at(&desk, "/call/from"), "1003");
    assert_eq!(desk["wrap_up"]["awaits_outcome"], json!(true));
    assert_eq!(text_at(&desk, "/wrap_up/note"), "wants");
    let done = json!({"type": "wrap_up_done", "agent": "c1"});
    assert_eq!(send_command(&bench, &agent_token, done).await, 409, "no outcome yet");
    let outcome = json!({"type": "outcome", "call": call, "note": "wants it today",
        "outcome": "complaint/late delivery"});
    assert_eq!(send_command(&bench, &other_token, outcome.clone()).await, 403);
    assert_eq!(send_command(&bench, &agent_token, outcome).await, 200);

    let record = bench.get(&format!("/v1/cdrs/{call}")).await;
    let customer = bench.get("/v1/customers/C1").await;
    for view in [&record, &customer["interactions"][0]] {
        assert_eq!(text_at(view, "/outcome"), "complaint/late delivery");
        assert_eq!(text_at(view, "/note"), "wants it today");
        assert_eq!(text_at(view, "/script"), "order: new");
    }
    assert_eq!(text_at(&record, "/outcomes/0/agent"), "c1");
    assert_eq!(text_at(&record, "/notes/0/agent"), "c1");
    let with_ann = bench.get("/v1/cdrs/page?customer=ann").await;
    assert_eq!(text_at(&with_ann, "/records/0/call"), call, "{with_ann}");
    let unknown = bench.request("GET", "/v1/cdrs/page?customer=bob", None).await;
    assert_eq!(unknown.0, 404, "{}", unknown.2);
    let trail = bench.get("/v1/audit?last=1").await;
    assert_eq!(text_at(&trail, "/0/what"), "call outcome");
    assert_eq!(text_at(&trail, "/0/on"), call);
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn desk_shows_new_party_after_caller_transfers() {
    let bench = desk_bench().await;
    let agent_token = bench.token(json!({"role": "agent", "agent": "c1"})).await;
    let id = bench.call().await;
    let agent = bench.leg(id, |role| matches!(role, LegRole::Agent(_)));
    let caller = bench.leg(id, |role| *role == LegRole::Caller);
    let both = vec![answered(agent), answered(caller)];
    bench.observe(id, both).await;
    let transfer = json!({"type": "call_transfer", "call": id.to_string(), "to": "1900", "by": "1003"});
    assert_eq!(send_command(&bench, &bench.token, transfer).await, 200);
    let target_leg = bench.leg(id, |role| matches!(role, LegRole::Extension(_)));
    bench.observe(id, vec![answered(target_leg)]).await;
    let desk = get_as(&bench, &agent_token, "/v1/desk").await;
    assert_eq!(text_at(&desk, "/call/with"), "1900", "{desk}");
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn help_alarm_clears_when_supervisor_replies() {
    let bench = desk_bench().await;
    let agent_token = bench.token(json!({"role": "agent", "agent": "c1"})).await;
    let request = json!({"role": "supervisor", "queues": ["main"], "name": "sue"});
    let supervisor = bench.token(request).await;
    let help = json!({"type": "help", "agent": "c1", "text": "please come"});
    assert_eq!(send_command(&bench, &agent_token, help).await, 200);
    let has_help_alarm = |alarms: &Value| {
        let mut alarms = alarms.as_array().into_iter().flatten();
        alarms.any(|alarm| text_at(alarm, "/code") == "SW0670" && text_at(alarm, "/what").contains("please come"))
    };
    let alarms = get_as(&bench, &supervisor, "/v1/alarms").await;
    assert!(has_help_alarm(&alarms), "{alarms}");

    let message = json!({"type": "message", "agent": "c1", "text": "I am coming"});
    assert_eq!(send_command(&bench, &agent_token, message.clone()).await, 403);
    assert_eq!(send_command(&bench, &supervisor, message).await, 200);
    let alarms = get_as(&bench, &supervisor, "/v1/alarms").await;
    assert!(!has_help_alarm(&alarms), "{alarms}");
    let desk = get_as(&bench, &supervisor, "/v1/desk?agent=c1").await;
    assert_eq!(text_at(&desk, "/messages/0/text"), "I am coming");
    assert_eq!(text_at(&desk, "/messages/0/from"), "sue");
    assert_eq!(desk["help"], Value::Null);
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn customers_are_found_by_any_word_of_their_name() {
    let bench = desk_bench().await;
    for (id, name) in [("C1", "Anna Meyer"), ("C2", "Meyer Meyer"), ("C3", "李娜娜")] {
        let path = format!("/v1/customers/{id}");
        let put = bench.request("PUT", &path, Some(&json!({ "name": name }))).await;
        assert_eq!(put.0, 200, "{}", put.2);
    }
    // The percent-encoded query is 娜娜.
    for (query, expected) in [
        ("name=meyer", &["C1", "C2"][..]),
        ("name=meyer&limit=1", &["C1"]),
        ("name=meyer&limit=1&after=C1", &["C2"]),
        ("name=meyer&after=C2", &[]),
        ("name=%E5%A8%9C%E5%A8%9C", &["C3"]),
        ("name=eyer", &[]),
    ] {
        let found = bench.get(&format!("/v1/customers?{query}")).await;
        let found = found.as_array().expect("a list").iter();
        let ids: Vec<&str> = found.map(|customer| text_at(customer, "/id")).collect();
        assert_eq!(ids, expected, "{query}");
    }
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn faq_search_supports_latin_and_cjk() {
    let bench = desk_bench().await;
    let agent_token = bench.token(json!({"role": "agent", "agent": "c1"})).await;
    // The percent-encoded query is 保修.
    for (query, expected) in [
        // The company's own number in an answer is meant for callers, so it is not masked.
        ("guarantee&numbers=last4", "Two years: call +49 30 12345678."),
        ("%E4%BF%9D%E4%BF%AE", "两年。"),
    ] {
        let found = get_as(&bench, &agent_token, &format!("/v1/faq?q={query}")).await;
        assert_eq!(text_at(&found, "/0/answer"), expected, "{found}");
    }
    let opened = |question: &str| json!({"type": "faq_opened", "question": question});
    for (question, expected) in
        [("How long is the guarantee?", 200), ("How long is the guarantee?", 200), ("How long is it?", 400)]
    {
        assert_eq!(send_command(&bench, &agent_token, opened(question)).await, expected);
    }
    let first = get_as(&bench, &agent_token, "/v1/faq?limit=1").await;
    assert_eq!(first.as_array().map(Vec::len), Some(1));
    assert_eq!(first[0]["opened"], json!(2), "{first}");
    let rest = get_as(&bench, &agent_token, "/v1/faq?limit=1000&skip=1").await;
    assert_eq!(rest.as_array().map(Vec::len), Some(1), "{rest}");
    assert_eq!(rest[0]["opened"], json!(0), "{rest}");
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn agent_desktop_gets_softphone_credentials() {
    let bench = desk_bench().await;
    let agent_token = bench.token(json!({"role": "agent", "agent": "a1"})).await;
    let static_agent_token = bench.token(json!({"role": "agent", "agent": "c1"})).await;
    let path = "/v1/desk/phone";
    let (status, phone, text) = bench.request_as(Some(&agent_token), "POST", path, None).await;
    assert_eq!(status, 200, "{text}");
    assert_eq!(text_at(&phone, "/extension"), "1001");
    assert_eq!(text_at(&phone, "/domain"), "demo.invalid");
    assert_eq!(phone["servers"], json!(["ws://127.0.0.1:5080"]));
    assert!(text_at(&phone, "/login").starts_with("page-tok_"), "{text}");
    assert_eq!(text_at(&phone, "/password").len(), 20);
    // An administrator is not an agent, and c1 has a static contact instead of an extension.
    for (token, expected) in [(&bench.token, 400), (&static_agent_token, 409)] {
        let response = bench.request_as(Some(token), "POST", path, None).await;
        assert_eq!(response.0, expected, "{}", response.2);
    }
    bench.context.stop.cancel();
}
