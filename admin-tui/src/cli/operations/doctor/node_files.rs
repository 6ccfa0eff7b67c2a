//! Finds settings that only some node files have, as after `strowgerd join` has written a fresh one.

use std::collections::BTreeSet;

use strowger_api::Node;

use super::{Check, Outcome, check, unknown};

const NAME: &str = "node files";

/// `None` for a single node, or if no node has such a setting.
pub(super) fn run(nodes: &[Node]) -> Option<Check> {
    let settings: BTreeSet<&String> = nodes.iter().filter_map(|node| node.shared_settings.as_ref()).flatten().collect();
    if nodes.len() < 2 || settings.is_empty() {
        return None;
    }
    let gaps: Vec<String> = nodes.iter().filter_map(|node| describe_gaps(node, &settings)).collect();
    if !gaps.is_empty() {
        let finding = format!("{}; copy that from another node file, and restart the node", gaps.join("; "));
        return Some(check(NAME, &[finding], String::new()).with_severity(Outcome::Warning));
    }
    if let Some(node) = nodes.iter().find(|node| node.shared_settings.is_none()) {
        return Some(unknown(NAME, format!("{} does not report its settings", node.id)));
    }
    let settings: Vec<&str> = settings.into_iter().map(String::as_str).collect();
    Some(check(NAME, &[], format!("no node lacks {}; values are not compared", settings.join(", "))))
}

fn describe_gaps(node: &Node, settings: &BTreeSet<&String>) -> Option<String> {
    let present = node.shared_settings.as_ref()?;
    let missing = settings.iter().filter(|setting| !present.contains(setting)).map(|setting| setting.as_str());
    // A witness holds no service address, so it serves neither SIP nor CTI.
    let is_exempt = |setting: &str| node.witness && (setting == "[tls]" || setting.starts_with("[listen]"));
    let missing: Vec<&str> = missing.filter(|setting| !is_exempt(setting)).collect();
    (!missing.is_empty()).then(|| format!("{} lacks {}", node.id, missing.join(", ")))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(id: &str, settings: &[&str]) -> Node {
        let shared_settings = Some(settings.iter().map(ToString::to_string).collect());
        Node { shared_settings, ..super::super::tests::node(id, 1, "aa") }
    }

    #[test]
    fn settings_of_other_nodes_are_required() {
        let mut nodes = [node("node_1", &["[backup]", "[tls]"]), node("node_2", &[]), node("node_3", &[])];
        nodes[2].witness = true;
        let result = run(&nodes).expect("a check");
        assert_eq!(result.outcome, Outcome::Warning);
        assert!(result.detail.starts_with("node_2 lacks [backup], [tls]; node_3 lacks [backup];"), "{}", result.detail);

        let mut nodes = [node("node_1", &["[mail]"]), node("node_2", &["[mail]"])];
        assert_eq!(run(&nodes).expect("a check").outcome, Outcome::Passed);
        nodes[1].shared_settings = None;
        assert_eq!(run(&nodes).expect("a check").outcome, Outcome::Unknown);
        assert!(run(&[node("node_1", &[]), node("node_2", &[])]).is_none());
    }
}
