//! Recovering from mistakes with customers through the CLI: import undo, and the confirmation of `customer remove`.

use serde_json::{Value, json};
use strowger_tests::cluster::Cluster;
use strowger_tests::poll::DEADLINE;
use strowger_tests::terminal::Terminal;

use crate::conversation::email::{field, post};
use crate::crm::imports::{import, stored_values};

fn run(cluster: &Cluster, command: &str) -> String {
    let (code, out, err) = cluster.command(&Vec::from_iter(command.split(' ')));
    assert_eq!(code, 0, "{command}: {out}{err}");
    out + &err
}

#[test]
fn import_is_undone_by_the_command_it_prints() {
    let cluster = Cluster::single("actors.toml");
    import(&cluster, "customer import", "id,name,number\nC0,Ann,030 5550101\nC1,Bob,030 5550102\n");
    run(&cluster, "dnc add 0305550101");
    let rows: Vec<String> = (0..600).map(|n| format!("C{n},Wrong,040 555{n:04},{}", n != 1)).collect();
    let (code, output) =
        import(&cluster, "customer import", &format!("id,name,number,do_not_call\n{}", rows.join("\n")));
    assert_eq!(code, 0, "{output}");
    let undo = output.lines().find_map(|line| line.strip_prefix("to undo this import: strowger ")).expect(&output);
    run(&cluster, "customer edit C1 name=Edited");
    run(&cluster, "dnc add 0405550599");

    let listed = cluster.command_list(&["import", "list"]);
    let id = field(&listed[1], "id");
    run(&cluster, "site add client acme");
    for access in [
        json!({"role": "reader"}),
        json!({"role": "supervisor", "queues": ["main"]}),
        json!({"role": "admin", "client": "acme"}),
    ] {
        let api = cluster.api(1).with_token(field(&post(&cluster, "/v1/tokens", &access), "token"));
        let refused = api.post(&format!("/v1/import-runs/{id}/undo"), &Value::Null);
        assert_eq!(refused.expect("a response").status, 403, "{access}");
    }

    for _ in 0..2 {
        let output = run(&cluster, undo);
        for expected in ["598 rows removed, 1 restored, 598 DNC entries removed, 2 skipped", "C1", "+49405550599"] {
            assert!(output.contains(expected), "{output}");
        }
    }
    assert_eq!(stored_values(&cluster, "customer list", "name"), "Ann Edited");
    assert_eq!(stored_values(&cluster, "dnc list", "number"), "+49305550101 +49405550599");
    assert_eq!(stored_values(&cluster, "import list", "state"), "imported undone");
    assert_eq!(stored_values(&cluster, &format!("import spared {id}"), "reason"), "confirmed edited");
    assert!(run(&cluster, "audit").lines().any(|line| line.contains("import undo") && line.contains(id)));
    assert_eq!(cluster.command(&["import", "undo", "unknown"]).0, 3);
}

#[test]
fn customer_remove_prompts_before_deleting_open_cases() {
    let cluster = Cluster::single("actors.toml");
    for id in ["C1", "C2"] {
        run(&cluster, &format!("customer edit {id} --new name=Ann"));
        post(&cluster, "/v1/cases", &json!({"kind": "complaint", "subject": "Broken lamp", "customer": id}));
    }
    for (answer, code, remaining) in [("no\n", 1, "C1 C2"), ("yes\n", 0, "C2")] {
        let mut terminal = Terminal::start(cluster.client().args(["customer", "remove", "C1"]), 24, 100);
        let prompt = terminal.wait(DEADLINE, |screen| screen.contains("Broken lamp") && screen.contains("[yes/no]"));
        assert!(prompt.is_some(), "{}", terminal.text());
        terminal.send(answer);
        assert_eq!(terminal.wait_exit(DEADLINE), Some(code));
        assert_eq!(stored_values(&cluster, "customer list", "id"), remaining);
    }
    assert!(run(&cluster, "customer remove C2").contains("Broken lamp"));
}
