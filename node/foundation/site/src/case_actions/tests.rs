//! Validation tests for case actions.

use std::collections::BTreeMap;

const SITE: &str = r#"
[cluster]
service_addresses = ["192.0.2.1"]
[tenant]
name = "t"
domain = "t.example"
[[queue]]
name = "main"
[[look_up]]
name = "stock"
url = "https://erp.example/{key}"
fields = ["count"]
[[case]]
name = "repair"
steps = [{title = "A", due = "1 day"}, {title = "B"}]
fields = [{name = "paid", form = "yes"}]
"#;

/// One test case per line, as `actions => expected`. Actions are separated by `|` and named `a0`, `a1` and so on.
/// `expected` is a substring of the error, or `valid`.
const CASES: &str = r#"
on="step", when={step="A"}, step="B" => valid
on="overdue", state="waiting" | on="waiting", assign="queue:main" => valid
on="step", when={step="A"}, step="B" | on="step", when={step="B"}, step="A" => loop: a0 -> a1 -> a0
on="step_late", step="B" | after="a0", step="A" => loop: a0 -> a1 -> a0
on="waiting", state="open" | on="resumed", state="waiting" => loop: a0 -> a1 -> a0
on="assigned", assign="queue:main" => loop: a0 -> a0
on="step", look_up="stock", key="{id}", store={fault="count"} | after="a0", step="B" => loop
on="closed", state="open" => could loop
on="late", state="open" => a case trigger
state="open" => exactly one trigger
on="opened", state="open", step="A" => exactly one effect
on="opened", step="C" => unknown step
after="b", step="A" => unknown action
on="opened", assign="team:x" => unknown team
on="opened", sms="x", text="Hi" => unknown sms
on="opened", email="x", text="Hi" => requires `subject`
on="opened", webhook="x" => unknown webhook
on="opened", step="B", text="Hi" => applies only to
on="opened", when={paid="true"}, step="B" => yes or no
on="opened", look_up="stock", key="{prt}", store={fault="count"} => unknown variable
on="opened", look_up="stock", key="{id}", store={fault="n"} => unknown lookup field
on="opened", look_up="stock", key="{id}", store={n="count"} => unknown case field
"#;

#[test]
fn invalid_and_looping_case_actions_are_rejected() {
    for (actions, expected) in CASES.lines().filter_map(|line| line.split_once(" => ")) {
        let tables: Vec<String> =
            actions.split('|').enumerate().map(|(index, keys)| format!("{{name=\"a{index}\", {keys}}}")).collect();
        let text = format!("{SITE}actions = [{}]", tables.join(","));
        match crate::read("site.toml", &text, &BTreeMap::new()).map_err(|error| error.to_string()) {
            Ok(_) => assert_eq!(expected, "valid", "{actions}"),
            Err(error) => assert!(
                expected != "valid" && error.contains(expected) && error.contains("site.toml:17"),
                "{actions}: {error}"
            ),
        }
    }
}
