//! The demo company and the quickstart's walk-through: Anna Meyer complains, and a callback the next day resolves her
//! case.

use std::net::IpAddr;
use std::time::Instant;

use serde_json::{Value, json};
use strowger_tests::cluster::Cluster;
use strowger_tests::phone::{Call, Phone};
use strowger_tests::poll::{DEADLINE, eventually};

const ANNA: &str = "/v1/customers/1234";

/// Reads a resource from a node other than the one that receives the commands.
fn seen(cluster: &Cluster, path: &str) -> Option<Value> {
    let answer = cluster.api(3).get(path).ok()?;
    (answer.status == 200).then_some(answer.json)
}

fn act(cluster: &Cluster, command: Value) {
    let answer = cluster.api(1).post("/v1/commands", &command);
    let answer = answer.expect("the node answers");
    assert_eq!(answer.status, 200, "{command}: {}", answer.text);
}

/// Whether the customer is in the `waits` segment, which means that she is awaiting a response.
fn waits(card: &Value) -> bool {
    let segments = card["standing"]["segments"].as_array();
    segments.is_some_and(|all| all.iter().any(|one| one["name"] == "waits"))
}

/// Waits until the call is connected, then hangs up the agent. Returns the call id from the agent desktop.
fn talk(cluster: &Cluster, agent: &Call, customer: &Call) -> Value {
    assert!(customer.answered(DEADLINE), "{:?}", customer.view());
    let desk = |state: &str| {
        eventually(DEADLINE, &format!("the agent desktop shows {state}"), || {
            let desk = cluster.api(1).get("/v1/desk?agent=a1").ok()?.json;
            (desk["call"]["state"] == state).then_some(desk)
        })
    };
    let talking = desk("talking");
    assert_eq!(talking["card"]["customer"]["name"], "Anna Meyer");
    agent.hang_up();
    desk("wrap_up")["call"]["id"].clone()
}

#[test]
fn complaint_becomes_a_case_that_tomorrows_call_closes() {
    let cluster = Cluster::sample();
    let anna = eventually(DEADLINE, "the customer exists", || seen(&cluster, ANNA));
    assert!(!waits(&anna), "{anna:#}");
    let at = |last: u8| IpAddr::from([127, 0, 0, last]);
    let number = anna["numbers"][0].as_str().expect("a number");
    let town = Phone::at((at(121), 5_060).into(), number, "", 520);
    let phone = Phone::new(at(65), "1001", &cluster.password("1001"), 440);
    assert_eq!(phone.register(cluster.service(1), 600), Some(200));
    let (code, _, err) = cluster.command(&["agent", "sign-in", "a1"]);
    assert_eq!(code, 0, "{err}");

    println!("the customer reports a leak, and the agent promises a callback tomorrow");
    let call = town.call(cluster.service(0), "4008");
    let offer = phone.incoming(0, DEADLINE).expect("the agent is free");
    offer.answer();
    let id = talk(&cluster, &offer, &call);
    act(
        &cluster,
        json!({"id": "1", "type": "end_talk", "call": id, "outcome": "complaint",
            "case": {"kind": "complaint", "subject": "It leaks", "fields": {"product": "WM-7"},
                "call_back": "1 day"}}),
    );
    let written = Instant::now();
    let (case, task) = eventually(DEADLINE, "the segment, case and callback task exist", || {
        let card = seen(&cluster, ANNA).filter(waits)?;
        let offer = card["standing"]["offer"]["text"].as_str()?;
        assert!(offer.starts_with("Apologise"), "{offer}");
        let cases = seen(&cluster, "/v1/cases?customer=1234")?;
        let tasks = seen(&cluster, "/v1/tasks?campaign=follow-up&state=due")?;
        let (case, task) = (cases["cases"].get(0)?, tasks["tasks"].get(0)?);
        assert_eq!(task["due_at"], case["call_back_at"], "{task:#}");
        let id = |one: &Value| one["id"].as_str().map(str::to_owned);
        id(case).zip(id(task))
    });
    println!("visible on another node after {:?}", written.elapsed());
    is_called_back(&cluster, (&phone, &town), (&case, &task));
    everybody_is_there(&cluster);
    assert_eq!(cluster.panics(), Vec::<Value>::new());
}

/// Makes the callback due while the agent is free. The call resolves the case.
fn is_called_back(cluster: &Cluster, (phone, town): (&Phone, &Phone), (case, task): (&str, &str)) {
    println!("the callback is due: the PBX offers it to the agent");
    act(cluster, json!({"id": "2", "type": "wrap_up_done", "agent": "a1"}));
    assert_eq!(phone.calls().len(), 1, "no call before the callback is due");
    let (code, _, err) = cluster.command(&["case", "edit", case, "call_back=now"]);
    assert_eq!(code, 0, "{err}");
    let prompt = phone.incoming(1, DEADLINE).expect("the agent's phone rings");
    prompt.answer();
    let called = town.incoming(1, DEADLINE).expect("the customer is called");
    called.answer();
    let id = talk(cluster, &prompt, &called);
    act(
        cluster,
        json!({"id": "3", "type": "end_talk", "call": id, "outcome": "settled",
            "case": {"case": case, "state": "closed", "note": "It is dry again"}}),
    );
    eventually(DEADLINE, "the case and the task are done", || {
        let case = seen(cluster, &format!("/v1/cases/{case}"))?;
        let task = seen(cluster, &format!("/v1/tasks/{task}"))?;
        let is_over = case["state"] == "closed" && task["state"] == "done";
        (is_over && !waits(&seen(cluster, ANNA)?)).then_some(())
    });
}

/// Asserts that all sample rows were imported, and that the site's rules have been applied to them.
fn everybody_is_there(cluster: &Cluster) {
    let imports = cluster.api(1).list("/v1/imports").expect("a list");
    assert!(imports.len() > 5, "{imports:#?}");
    for import in &imports {
        let fate = (&import["state"], &import["rejected"]);
        assert_eq!(fate, (&json!("ended"), &json!(0)), "{import:#}");
    }
    eventually(DEADLINE, "the heat pump campaign has due tasks", || {
        let campaign = seen(cluster, "/v1/campaigns/heat-pump-check")?;
        campaign["due"].as_u64().filter(|due| *due > 5)
    });
    // Customers who are already on the list count as callable too.
    let tried = seen(cluster, "/v1/campaigns/heat-pump-check/try").expect("a dry run");
    assert_eq!(tried["callable"], tried["found"], "{tried:#}");
    eventually(DEADLINE, "about a fifth of the customers are in the best segment", || {
        let all = seen(cluster, "/v1/segments")?;
        let mut segments = all["segments"].as_array()?.iter();
        let best = segments.find(|one| one["name"] == "best")?;
        let best = best["customers"].as_u64()?;
        (18..=30).contains(&best).then_some(())
    });
}
