//! The quickstart's walk-through on the demo data: Anna Meyer complains, and a callback the next day resolves her case.

use std::net::IpAddr;
use std::time::Instant;

use serde_json::{Value, json};
use strowger_tests::cluster::Cluster;
use strowger_tests::phone::{Call, Phone};
use strowger_tests::poll::{DEADLINE, eventually};

const ANNA: &str = "/v1/customers/1234";

/// Reads a resource from a node other than the one that receives the commands.
fn get(cluster: &Cluster, path: &str) -> Option<Value> {
    let response = cluster.api(3).get(path).ok()?;
    (response.status == 200).then_some(response.json)
}

fn send_command(cluster: &Cluster, command: Value) {
    let response = cluster.api(1).post("/v1/commands", &command);
    let response = response.expect("the node answers");
    assert_eq!(response.status, 200, "{command}: {}", response.text);
}

/// Whether the customer is in the `awaits_response` segment, which means that she is awaiting a response.
fn awaits_response(customer: &Value) -> bool {
    let segments = customer["standing"]["segments"].as_array();
    segments.is_some_and(|all| all.iter().any(|segment| segment["name"] == "waits"))
}

/// Waits until the call is connected, then hangs up the agent. Returns the call id from the agent desktop.
fn handle_call(cluster: &Cluster, agent: &Call, customer: &Call) -> Value {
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
fn complaint_opens_a_case_that_a_callback_closes() {
    let cluster = Cluster::sample();
    let anna = eventually(DEADLINE, "the customer exists", || get(&cluster, ANNA));
    assert!(!awaits_response(&anna), "{anna:#}");
    let address = |last_octet: u8| IpAddr::from([127, 0, 0, last_octet]);
    let number = anna["numbers"][0].as_str().expect("a number");
    let customer_phone = Phone::at((address(121), 5_060).into(), number, "", 520);
    let phone = Phone::new(address(65), "1001", &cluster.password("1001"), 440);
    assert_eq!(phone.register(cluster.service(1), 600), Some(200));
    let (code, _, err) = cluster.command(&["agent", "sign-in", "a1"]);
    assert_eq!(code, 0, "{err}");

    println!("the customer reports a leak, and the agent promises a callback tomorrow");
    let call = customer_phone.call(cluster.service(0), "4008");
    let offer = phone.incoming(0, DEADLINE).expect("the agent is free");
    offer.answer();
    let id = handle_call(&cluster, &offer, &call);
    send_command(
        &cluster,
        json!({"id": "1", "type": "end_talk", "call": id, "outcome": "complaint",
            "case": {"kind": "complaint", "subject": "It leaks", "fields": {"product": "WM-7"},
                "call_back": "1 day"}}),
    );
    let submitted_at = Instant::now();
    let (case, task) = eventually(DEADLINE, "the segment, case and callback task exist", || {
        let customer = get(&cluster, ANNA).filter(awaits_response)?;
        let offer = customer["standing"]["offer"]["text"].as_str()?;
        assert!(offer.starts_with("Apologise"), "{offer}");
        let cases = get(&cluster, "/v1/cases?customer=1234")?;
        let tasks = get(&cluster, "/v1/tasks?campaign=follow-up&state=due")?;
        let (case, task) = (cases["cases"].get(0)?, tasks["tasks"].get(0)?);
        assert_eq!(task["due_at"], case["call_back_at"], "{task:#}");
        let id = |value: &Value| value["id"].as_str().map(str::to_owned);
        id(case).zip(id(task))
    });
    println!("visible on another node after {:?}", submitted_at.elapsed());
    call_back(&cluster, (&phone, &customer_phone), (&case, &task));
    assert_sample_loaded(&cluster);
    assert_eq!(cluster.panics(), Vec::<Value>::new());
}

/// Makes the callback due while the agent is free. The call resolves the case.
fn call_back(cluster: &Cluster, (phone, customer_phone): (&Phone, &Phone), (case, task): (&str, &str)) {
    println!("the callback is due: the PBX offers it to the agent");
    send_command(cluster, json!({"id": "2", "type": "wrap_up_done", "agent": "a1"}));
    assert_eq!(phone.calls().len(), 1, "no call before the callback is due");
    let (code, _, err) = cluster.command(&["case", "edit", case, "call_back=now"]);
    assert_eq!(code, 0, "{err}");
    let agent_leg = phone.incoming(1, DEADLINE).expect("the agent's phone rings");
    agent_leg.answer();
    let customer_leg = customer_phone.incoming(1, DEADLINE).expect("the customer is called");
    customer_leg.answer();
    let id = handle_call(cluster, &agent_leg, &customer_leg);
    send_command(
        cluster,
        json!({"id": "3", "type": "end_talk", "call": id, "outcome": "settled",
            "case": {"case": case, "state": "closed", "note": "It is dry again"}}),
    );
    eventually(DEADLINE, "the case and the task are done", || {
        let case = get(cluster, &format!("/v1/cases/{case}"))?;
        let task = get(cluster, &format!("/v1/tasks/{task}"))?;
        let is_done = case["state"] == "closed" && task["state"] == "done";
        (is_done && !awaits_response(&get(cluster, ANNA)?)).then_some(())
    });
}

/// Asserts that all demo data was imported, and that the site's campaign and segment rules have been applied to it.
fn assert_sample_loaded(cluster: &Cluster) {
    let imports = cluster.api(1).list("/v1/imports").expect("a list");
    assert!(imports.len() > 5, "{imports:#?}");
    for import in &imports {
        let result = (&import["state"], &import["rejected"]);
        assert_eq!(result, (&json!("ended"), &json!(0)), "{import:#}");
    }
    eventually(DEADLINE, "the heat pump campaign has due tasks", || {
        let campaign = get(cluster, "/v1/campaigns/heat-pump-check")?;
        campaign["due"].as_u64().filter(|due| *due > 5)
    });
    // Customers who are already on the list count as callable too.
    let dry_run = get(cluster, "/v1/campaigns/heat-pump-check/try").expect("a dry run");
    assert_eq!(dry_run["callable"], dry_run["found"], "{dry_run:#}");
    eventually(DEADLINE, "about a fifth of the customers are in the best segment", || {
        let all = get(cluster, "/v1/segments")?;
        let mut segments = all["segments"].as_array()?.iter();
        let best = segments.find(|segment| segment["name"] == "best")?;
        let best = best["customers"].as_u64()?;
        (18..=30).contains(&best).then_some(())
    });
}
