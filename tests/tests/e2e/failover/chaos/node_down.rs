//! Checks that every node-down declaration is explained by the injected fault.

use std::collections::BTreeSet;

use serde_json::Value;
use strowger_tests::cluster::node_number;
use strowger_tests::netns_cluster::NetnsCluster;

use super::faults::Expected;

/// A leader logs this before it proposes `NodeDown`.
const NODE_DOWN_MESSAGE: &str = "declaring a node down";

/// Tracks the node-down declarations seen in the logs so far.
#[derive(Default)]
pub struct NodeDownChecker {
    /// Log lines already checked.
    checked_lines: BTreeSet<String>,
    pub declared: usize,
    /// Declarations of nodes that the fault affected only briefly or not at all.
    pub false_positives: usize,
}

impl NodeDownChecker {
    /// Checks the declarations since the last call. Returns the failures.
    pub fn check(&mut self, cluster: &NetnsCluster, expected: &Expected) -> Vec<String> {
        let mut down_nodes = BTreeSet::new();
        let mut failures = Vec::new();
        for line in declarations(cluster) {
            if !self.checked_lines.insert(line.clone()) {
                continue;
            }
            let event: Value = serde_json::from_str(&line).expect("a complete log line is JSON");
            let node = node_number(&event["fields"]["node"]).expect("the line names a node");
            if down_nodes.insert(node) && !expected.may_be_down.contains(&node) {
                self.false_positives += 1;
                failures.push(format!("node {node} was wrongly declared down: {line}"));
            }
        }
        self.declared += down_nodes.len();
        let missed = expected.must_be_down.difference(&down_nodes);
        failures.extend(missed.map(|node| format!("node {node} was never declared down")));
        failures
    }
}

/// The complete log lines, from all nodes, that declare a node down.
fn declarations(cluster: &NetnsCluster) -> Vec<String> {
    let mut lines = Vec::new();
    for number in cluster.numbers() {
        let log = cluster.log_file(number);
        // The log may have been rotated during the fault.
        for file in [log.clone(), log.with_extension("log.1")] {
            let text = std::fs::read_to_string(file).unwrap_or_default();
            let raw_lines = text.split_inclusive('\n');
            let declarations = raw_lines.filter_map(|line| line.strip_suffix('\n'));
            let declarations = declarations.filter(|line| line.contains(NODE_DOWN_MESSAGE));
            lines.extend(declarations.map(str::to_owned));
        }
    }
    lines
}
