//! Checks that every node-down declaration is explained by the injected fault.

use std::collections::BTreeSet;

use serde_json::Value;
use strowger_tests::apart::Apart;
use strowger_tests::cluster::node_number;

use super::faults::Expected;

/// A leader logs this before it proposes `NodeDown`.
const DECLARING: &str = "declaring a node down";

/// The node-down declarations so far.
#[derive(Default)]
pub struct Deaths {
    /// Log lines already checked.
    judged: BTreeSet<String>,
    pub declared: usize,
    /// Declarations of nodes that the fault affected only briefly or not at all.
    pub false_deaths: usize,
}

impl Deaths {
    /// Checks the declarations since the last call. Returns the failures.
    pub fn judge(&mut self, cluster: &Apart, expected: &Expected) -> Vec<String> {
        let mut dead = BTreeSet::new();
        let mut wrong = Vec::new();
        for line in declarations(cluster) {
            if !self.judged.insert(line.clone()) {
                continue;
            }
            let event: Value = serde_json::from_str(&line).expect("a complete log line is JSON");
            let node = node_number(&event["fields"]["node"]).expect("the line names a node");
            if dead.insert(node) && !expected.may_die.contains(&node) {
                self.false_deaths += 1;
                wrong.push(format!("node {node} was wrongly declared down: {line}"));
            }
        }
        self.declared += dead.len();
        let missed = expected.must_die.difference(&dead);
        wrong.extend(missed.map(|node| format!("node {node} was never declared down")));
        wrong
    }
}

/// The complete log lines, from all nodes, that declare a node down.
fn declarations(cluster: &Apart) -> Vec<String> {
    let mut lines = Vec::new();
    for number in cluster.numbers() {
        let log = cluster.log_file(number);
        // The log may have been rotated during the fault.
        for file in [log.clone(), log.with_extension("log.1")] {
            let text = std::fs::read_to_string(file).unwrap_or_default();
            let whole = text.split_inclusive('\n');
            let found = whole.filter_map(|line| line.strip_suffix('\n'));
            let found = found.filter(|line| line.contains(DECLARING));
            lines.extend(found.map(str::to_owned));
        }
    }
    lines
}
