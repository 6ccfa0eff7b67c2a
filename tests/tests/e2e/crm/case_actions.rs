//! The `appliance-repair` site template, from the customer's call to the repair station's scorecard. The leader is
//! killed while a case action is being retried.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use serde_json::{Value, json};
use strowger_tests::cluster::Cluster;
use strowger_tests::mock_server::{Request, Response, serve_http};
use strowger_tests::phone::{Call, Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};

use crate::outbound::agentless::wait_for_task;

const CUSTOMER: &str = "+493062340001";
const BACKEND: &str = "127.0.0.53:8099";

/// Until this is set, the backend accepts the parts order, but its response is lost.
static CONFIRMS_ORDERS: AtomicBool = AtomicBool::new(false);

fn cli(cluster: &Cluster, line: &str) -> String {
    let mut command = cluster.client();
    command.current_dir(cluster.site_dir()).args(shlex::split(line).expect("a command line"));
    let (code, out, error) = strowger_tests::binaries::run(&mut command);
    assert_eq!(code, 0, "{line}: {out}{error}");
    out
}

/// Starts a mock HTTP backend that acts as the stock system, the parts supplier and the SMS gateway.
fn start_backend() -> Receiver<Request> {
    let (sender, requests) = channel();
    serve_http(BACKEND, move |request| {
        let is_lost = request.path == "/orders" && !CONFIRMS_ORDERS.load(Ordering::SeqCst);
        sender.send(request).ok()?;
        (!is_lost).then(|| Response::new(200, r#"{"available": false, "order": "PO-7"}"#))
    });
    requests
}

/// Applies the template with its optional integrations enabled and round-the-clock opening hours.
fn apply_template(cluster: &Cluster) {
    cli(
        cluster,
        "site new own.toml --name demo --domain demo.invalid --template appliance-repair --country DE --number +49305554000 --trunk 127.0.0.52:5070",
    );
    let dir = cluster.site_dir();
    let text = std::fs::read_to_string(dir.join("own.toml")).expect("generated");
    let (start, end) = text.find("## Optional").zip(text.find("\n# A caller who")).expect("the optional part");
    let mut text = [&text[..start], text[start..end].replace("\n# ", "\n").as_str(), &text[end..]].concat();
    let backend = format!("http://{BACKEND}");
    for (from, to) in [
        ("https://erp.example", backend.as_str()),
        ("https://sms.example", backend.as_str()),
        ("events = []", "events = []\ninside = true"),
        ("protocol = \"http\"", "protocol = \"http\"\ninside = true"),
        ("idempotent = false", "idempotent = true"),
        ("\nfri =", "\nsat = \"09:00-17:00\"\nsun = \"09:00-17:00\"\nfri ="),
        ("09:00-17:00", "00:00-24:00"),
        ("remind = \"1 day\"\n", ""),
        ("delay = \"2 hours\"\n", ""),
    ] {
        assert!(text.contains(from), "{from}");
        text = text.replace(from, to);
    }
    for (name, content) in [("own.toml", text.as_str()), ("sms.secret", "gateway-key"), ("parts.secret", "signing-key")]
    {
        std::fs::write(dir.join(name), content).expect("writable");
    }
    cli(cluster, "site apply own.toml --yes");
}

/// Repeats a DTMF digit until the IVR accepts it.
fn send_dtmf_until<T>(call: &Call, digit: &str, mut reaction: impl FnMut(Duration) -> Option<T>) -> T {
    eventually(2 * DEADLINE, "the IVR accepts the digit", || {
        call.audio().send_dtmf(digit);
        reaction(Duration::from_secs(3))
    })
}

/// Places a customer call that the agent wraps up with the outcome `repair`. Returns the id of the case that this
/// outcome opens.
fn place_repair_call(cluster: &Cluster, customer: &Phone) -> String {
    let agent = Phone::new(IpAddr::from([127, 0, 0, 65]), "1001", &cluster.password("1001"), 440);
    assert_eq!(agent.register(cluster.service(0), 600), Some(200));
    cli(cluster, "agent sign-in a1001");
    let call = customer.call(cluster.service(0), "+49305554000");
    assert!(call.answered(2 * DEADLINE), "{:?}", call.view());
    let offer = send_dtmf_until(&call, "1", |wait| agent.incoming(0, wait));
    offer.answer();
    let api = cluster.any_api();
    let desk_call = |state: &str| {
        eventually(2 * DEADLINE, state, || {
            let desk = api.get("/v1/desk?agent=a1001").ok()?.json;
            (desk["call"]["state"] == state).then(|| desk["call"]["id"].clone())
        })
    };
    desk_call("talking");
    offer.hang_up();
    let wrap_up = json!({"id": "1", "type": "end_talk", "call": desk_call("wrap_up"), "outcome": "repair"});
    let response = api.post("/v1/commands", &wrap_up).expect("a response");
    assert_eq!(response.status, 200, "{}", response.text);
    eventually(2 * DEADLINE, "the outcome opens a case", || {
        api.get("/v1/cases").ok()?.json["cases"][0]["id"].as_str().map(str::to_owned)
    })
}

/// Waits until the case's log has exactly these actions and states.
fn wait_for_actions(cluster: &Cluster, id: &str, log: &str) -> Value {
    let mut last = String::new();
    eventually(2 * DEADLINE, log, || {
        let case = cluster.any_api().get(&format!("/v1/cases/{id}")).ok()?.json;
        let runs = case["actions"].as_array()?.iter().map(|run| format!("{}:{}", run["action"], run["state"]));
        let current = runs.collect::<Vec<_>>().join(" ").replace('"', "").replace(":done", "");
        if current != last {
            println!("{}", case["actions"]);
            last = current;
        }
        (last == log).then_some(case)
    })
}

#[test]
#[ignore = "make test-long PART=failover"]
fn repair_runs_each_action_once_across_a_leader_failure() {
    let mut cluster = Cluster::start("case_actions.toml");
    let requests = start_backend();
    let customer = Phone::at(SocketAddr::from(([127, 0, 0, 52], 5_070)), CUSTOMER, "", 520);
    customer.set_policy(Policy::Ring);
    apply_template(&cluster);
    let id = place_repair_call(&cluster, &customer);
    cli(&cluster, &format!("case assign {id} a1001"));
    cli(&cluster, &format!("appointment book {id} central next"));
    assert_eq!(wait_for_actions(&cluster, &id, "dispatch confirm")["step"], "Diagnose");
    cli(&cluster, &format!("case set {id} part=P-12 'due=1 minute'"));
    cli(&cluster, &format!("case step {id} Parts"));
    let case = wait_for_actions(&cluster, &id, "dispatch confirm check-stock order-part:retrying");
    assert_eq!(case["owner"], "agent:a1001");

    cluster.kill(cluster.leader());
    CONFIRMS_ORDERS.store(true, Ordering::SeqCst);
    let log = "dispatch confirm check-stock order-part escalate apologise";
    let case = wait_for_actions(&cluster, &id, log);
    assert_eq!(case["owner"], "queue:main");
    assert_eq!(case["fields"], json!({"station": "central", "part": "P-12", "in_stock": "no", "order": "PO-7"}));

    cli(&cluster, &format!("case step {id} Repair"));
    cli(&cluster, &format!("case close {id}"));
    let survey = customer.incoming(1, 2 * DEADLINE).expect("the survey call");
    survey.answer();
    send_dtmf_until(&survey, "4", |wait| survey.ended(wait));
    wait_for_task(&cluster, CUSTOMER, |task| task["state"] == "done");
    wait_for_actions(&cluster, &id, &format!("{log} survey"));
    eventually(2 * DEADLINE, "the scorecard has one late repair, rated 4", || {
        let (_, report, _) = cluster.command(&["report", "run", "repair-scorecard", "--period", "7d", "-o", "csv"]);
        report.replace('"', "").replace(".0", "").contains("central,1,0,0,1,4").then_some(())
    });

    let requests: Vec<Request> = requests.try_iter().collect();
    let to = |path: &'static str| requests.iter().filter(move |request| request.path == path);
    let orders: BTreeSet<&String> = to("/orders").map(|request| &request.headers["webhook-id"]).collect();
    assert_eq!((to("/stock/P-12").count(), orders.len(), to("/send").count()), (1, 1, 2));
    assert_eq!(customer.calls().len(), 2);
    assert_eq!(cluster.command_list(&["job", "list", "--kind", "case"]), Vec::<Value>::new());
    assert_eq!(cluster.panics(), Vec::<Value>::new());
}
