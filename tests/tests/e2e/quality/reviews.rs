//! Quality reviews end to end: a conversation through the CLI, and a recorded call in the browser.

use std::fs;

use serde_json::{Value, json};
use strowger_tests::api::Api;
use strowger_tests::browser::{self, Browser};
use strowger_tests::cluster::Cluster;
use strowger_tests::daemon::{Daemon, node_file, run_subcommand};
use strowger_tests::phone::Phone;
use strowger_tests::poll::{DEADLINE, eventually};

pub(super) const SECRET: &str = "0123456789abcdef0123";
const SITE: &str = r#"
[[client]]
name = "acme"
[[queue]]
name = "sales"
[[connector]]
name = "im"
queue = "main"
url = "http://127.0.0.1:4790/"
inside = true
secret_file = "im.secret"
[[scorecard]]
name = "service"
title = "Customer service"
client = "acme"
criteria = [
  {name = "greeting", title = "Greets the customer"},
  {name = "solution", title = "Solves the problem", weight = 3, scale = 5},
  {name = "hold", title = "Asks before holding", optional = true},
  {name = "identity", title = "Verifies identity", weight = 0, critical = true},
]
[[sampling]]
name = "all"
scorecard = "service"
"#;

fn start(nodes: u8) -> Cluster {
    start_with(nodes, "")
}

pub(super) fn start_with(nodes: u8, sections: &str) -> Cluster {
    Cluster::sized_with(nodes, "customers.toml", |directory| {
        let file = directory.join("customers.toml");
        let site = fs::read_to_string(&file).expect("readable");
        let site = site.replace("name = \"main\"", "name = \"main\"\nrecord = \"always\"\nclient = \"acme\"");
        fs::write(file, site + SITE + sections).expect("writable");
        fs::write(directory.join("im.secret"), SECRET).expect("writable");
    })
}

pub(super) fn cli(cluster: &Cluster, line: &str) -> String {
    let (code, out, error) = cluster.command(&line.split(' ').collect::<Vec<_>>());
    assert_eq!(code, 0, "{line}: {error}");
    out.trim().to_owned()
}

pub(super) fn token(cluster: &Cluster, role: &str) -> String {
    cli(cluster, &format!("token create --role {role}"))
}

pub(super) fn get(api: &Api, path: &str) -> Value {
    eventually(DEADLINE, path, || api.get(path).ok().filter(|response| response.status == 200)).json
}

pub(super) fn post(api: &Api, path: &str, body: &Value) -> Value {
    eventually(DEADLINE, path, || api.post(path, body).ok().filter(|response| response.status == 200)).json
}

pub(super) fn newest_review(api: &Api, state: &str) -> String {
    eventually(DEADLINE, state, || get(api, &format!("/v1/reviews?state={state}"))[0]["id"].as_str().map(str::to_owned))
}

/// Handles a conversation as the agent, and returns the id of the review that sampling creates for it.
fn sampled_conversation(cluster: &Cluster, agent: &Api) -> String {
    let message = json!({"id": "1", "from": "anna@example.org", "text": "我的订单呢? <b>"});
    let received = post(&agent.with_token(SECRET), "/connectors/im/messages", &message);
    let commands = format!("/v1/interactions/{}/commands", received["interaction"].as_str().expect("an id"));
    post(agent, &commands, &json!({"type": "accept"}));
    post(agent, &commands, &json!({"type": "close"}));
    newest_review(&cluster.api(1), "pending")
}

#[test]
fn conversation_is_sampled_scored_disputed_reported_and_erased() {
    let cluster = start(1);
    let admin = cluster.api(1);
    let [agent, client, sales] = ["agent --agent a1", "reader --client acme", "supervisor --queue sales"]
        .map(|role| admin.with_token(&token(&cluster, role)));
    cli(&cluster, "agent sign-in a1");
    let id = sampled_conversation(&cluster, &agent);
    let path = format!("/v1/reviews/{id}");
    let statuses = || [&agent, &client, &sales].map(|api| api.get(&path).expect("a response").status);
    assert_eq!(statuses(), [404; 3]);
    for comment in [
        json!({"text": " "}),
        json!({"text": "长".repeat(2_001)}),
        json!({"text": "x", "message": 9}),
        json!({"text": "x", "at_ms": 0}),
    ] {
        assert_eq!(admin.post(&format!("{path}/comments"), &comment).expect("a response").status, 400);
    }
    assert!(cli(&cluster, &format!("review comment {id} 没有回复 --message 1")).contains("[#1] 没有回复"));
    assert!(
        cli(&cluster, &format!("review score {id} greeting=no solution=4 hold=na identity=yes"))
            .contains("admin scored 60.0%")
    );
    assert_eq!(newest_review(&agent, "scored"), id);
    assert_eq!(statuses(), [200, 200, 404]);
    assert_eq!(get(&agent, "/v1/desk")["unread_reviews"], 1);

    let disputed = post(&agent, &format!("{path}/replies"), &json!({"text": "I did greet.", "dispute": true}));
    assert_eq!(disputed["state"], "disputed");
    assert_eq!(get(&client, &path)["replies"], json!([]));
    cli(&cluster, &format!("review score {id} greeting=yes --revise"));
    newest_review(&admin, "scored");

    let month = &disputed["scored_at"].as_str().expect("a time")[..7];
    let statement = get(&client, &format!("/v1/clients/acme/statements/{month}"));
    let mut stats = statement["figures"].as_array().into_iter().flatten();
    assert_eq!(stats.find(|stat| stat["name"] == "quality_permille").expect("listed")["value"], 850);
    let report = client.get("/reports?period=2d&language=en").expect("a response").text;
    assert!(report.contains("Quality by criterion") && report.contains("85.0%"));
    let intervals = admin.list("/v1/figures/intervals?of=agent&by=day&from=yesterday").expect("a list");
    assert!(intervals.iter().any(|interval| interval["quality_permille"] == 850));
    assert_eq!(get(&sales, "/v1/quality/scores"), json!([]));

    post(&admin, "/v1/erasures", &json!({"number": "anna@example.org"}));
    eventually(DEADLINE, "the review is erased", || (statuses() == [404; 3]).then_some(()));
    assert!(cli(&cluster, "review scores --output csv").ends_with("a1,1,850,1000,0"));
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn review_survives_node_failure_and_restore() {
    let mut cluster = start(3);
    let agent = cluster.api(1).with_token(&token(&cluster, "agent --agent a1"));
    cli(&cluster, "agent sign-in a1");
    let path = format!("/v1/reviews/{}", sampled_conversation(&cluster, &agent));
    let score = json!({"answers": {"greeting": 1, "solution": 4, "hold": null, "identity": 1}});
    post(&cluster.api(2), &format!("{path}/evaluations"), &score);
    cluster.kill(2);
    post(&agent, &format!("{path}/replies"), &json!({"text": "谢谢"}));
    let review = get(&cluster.api(1), &path);

    let directory = tempfile::tempdir().expect("a temporary directory");
    let [backup, key] = ["backup", "key"].map(|name| directory.path().join(name).display().to_string());
    let (code, _, error) = run_subcommand("backup", &cluster.node_file(1), &["--to", &backup, "--key-to", &key]);
    assert_eq!(code, 0, "{error}");
    cluster.stop();
    let file = node_file(&directory.path().join("n1"), 1);
    let (code, _, error) = run_subcommand("restore", &file, &["--from", &backup, "--key", &key]);
    assert_eq!(code, 0, "{error}");
    let restored = Daemon::run(&file, 1);
    assert_eq!(get(&restored.api(), &path), review);
    assert_eq!(get(&restored.api(), "/v1/quality/scores")[0]["score_permille"], 850);
}

/// Records a short call, and returns the id of the review that sampling creates for it.
fn sampled_call(cluster: &Cluster, phone: &Phone) -> String {
    let (api, server) = (cluster.api(1), cluster.service(1));
    assert_eq!(phone.register(server, 600), Some(200));
    cli(cluster, "agent sign-in a1");
    let customer = Phone::at("127.0.0.71:5070".parse().expect("an address"), "01020000010", "", 620);
    let call = customer.call(server, "4008");
    let offer = phone.incoming(0, DEADLINE).expect("offered");
    offer.answer();
    eventually(DEADLINE, "recorded audio", || {
        let id = get(&api, "/v1/recordings")[0]["id"].as_str()?.to_owned();
        get(&api, &format!("/v1/recordings/{id}"))["length_ms"].as_u64().filter(|ms| *ms >= 2_500)
    });
    call.hang_up();
    newest_review(&api, "pending")
}

fn fill_scorecard(page: &mut Browser) {
    for (name, rating) in [("greeting", "1"), ("solution", "4"), ("hold", "null"), ("identity", "1")] {
        page.click(&format!("[name=rate-{name}][value='{rating}']"));
    }
}

#[test]
fn call_is_reviewed_calibrated_and_acknowledged_in_browser() {
    let Some(program) = browser::install() else {
        return;
    };
    browser::axe_source();
    let cluster = start(1);
    let phone = Phone::new([127, 0, 0, 67].into(), "1001", &cluster.password("1001"), 440);
    let (api, id) = (cluster.api(1), sampled_call(&cluster, &phone));
    let [sue, agent] = ["supervisor --name sue --queue main", "agent --agent a1"].map(|role| token(&cluster, role));
    let mut page = Browser::start(&program, (1366, 768));
    page.open(&format!("{}/review#token={sue}", api.base()));
    page.click("#list .item");
    page.click("#waveform input");
    page.fill("#comment", "<b>语速太快</b>");
    page.click("#add-comment");
    page.wait_for_text_in(DEADLINE, "#comments ul", "<b>语速太快</b>");
    assert!(get(&api, &format!("/v1/reviews/{id}"))["comments"][0]["at_ms"].as_u64() > Some(1_000));
    fill_scorecard(&mut page);
    page.reload();
    page.wait_for_text_in(DEADLINE, "#total", "85%");
    page.click("#play");
    eventually(DEADLINE, "playback", || {
        (page.eval("document.querySelector('#waveform input').value > 0") == true).then_some(())
    });
    page.assert_accessible("review");
    page.click("#submit-score");
    page.wait_for_text_in(DEADLINE, "#heading", "Scored");

    page.click("#calibrate");
    page.wait_for_text_in(DEADLINE, "#heading", "Calibrating");
    let calibration = format!("/v1/reviews/{}", newest_review(&api, "calibrating"));
    post(
        &api,
        &format!("{calibration}/evaluations"),
        &json!({"answers": {"greeting": 1, "solution": 2, "hold": null, "identity": 1}}),
    );
    assert_eq!(get(&api.with_token(&sue), &calibration)["evaluations"], json!([]));
    fill_scorecard(&mut page);
    page.click("#submit-score");
    page.click("#close-calibration");
    page.wait_for_text(DEADLINE, "≠ Solves the problem");
    assert_eq!(get(&api, &calibration)["calibration"]["deviations_permille"], json!({"admin": -150, "sue": 150}));
    page.assert_accessible("review-calibration");

    let chat = sampled_conversation(&cluster, &api.with_token(&agent));
    page.open(&format!("{}/review/{chat}", api.base()));
    page.click("#message-1 button");
    page.type_text("No reply");
    page.click("#add-comment");
    page.wait_for_text_in(DEADLINE, "#message-1", "No reply");
    page.assert_accessible("review-conversation");

    page.eval("sessionStorage.clear()");
    page.open(&format!("{}/review#token={agent}", api.base()));
    page.wait_for_text_in(DEADLINE, ".tiles", "85%");
    assert_eq!(get(&api.with_token(&agent), "/v1/reviews").as_array().map(Vec::len), Some(1));
    page.assert_accessible("review-scores");
    page.click("#list .item");
    page.click("#play");
    page.click("#acknowledge");
    assert_eq!(newest_review(&api, "acknowledged"), id);
}
