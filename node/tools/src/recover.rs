//! `strowgerd recover`: turns a surviving node into a single-node cluster after a permanent loss of quorum.
//!
//! Without `--force` it prints the consequences and changes nothing. The lost nodes are removed: one that returns with
//! its old data is rejected (SW0404) and fenced. The survivor keeps its whole log, including entries not known to be
//! committed, since any of them may have been acknowledged.

use std::path::Path;

use strowger_cluster::offline::{self, Recovery};
use strowger_model::command::Command;
use strowger_model::command::codec::encode_command;
use strowger_model::ids::NodeId;
use strowger_model::operations::lineage::LogPoint;
use strowger_platform::config::NodeConfig;
use strowger_platform::file_owner::Owner;
use strowger_platform::operator_error::{OperatorError, code};
use strowger_platform::{bootstrap, clock};
use strowger_state::store::is_readable;

/// Prints the consequences of recovering the node configured in `file`, and performs the recovery if `force` is set.
///
/// # Errors
/// [`code::RECOVER_NEEDS_FORCE`] without `force`; otherwise the reason why recovery is impossible. Nothing is changed
/// on error.
pub fn run(file: &Path, force: bool) -> Result<(), OperatorError> {
    let config = NodeConfig::load(file)?;
    bootstrap::load(&config)?;
    let failed = |error: &dyn std::fmt::Display| {
        let next = "run `strowger explain` with this code; `strowgerd doctor --data` checks the data directory";
        let failure = OperatorError::from_error(code::DATA_DIR, error, next);
        let failure = failure.with_node_paths(&config.file, &config.data);
        failure.at(config.data.display().to_string())
    };
    let (state, mut machine) = crate::offline_machine();
    let inspection = offline::inspect_store(&config.data, &mut machine, is_readable);
    let inspection = inspection.map_err(|error| failed(&error))?;
    if let Some(finding) = inspection.findings.first().filter(|_| !inspection.restored) {
        return Err(failed(&format!("{}: {}", finding.location, finding.description)));
    }
    let recovery = offline::preview_recovery(&config.data).map_err(|error| failed(&error))?;
    print!("{}", consequences(&recovery));
    if !force {
        let what = "nothing was changed";
        let next = "rerun with --force if the other nodes are permanently lost";
        return Err(OperatorError::new(code::RECOVER_NEEDS_FORCE, what, next));
    }
    let (node_downs, point) = {
        let state = state.read();
        let others = state.nodes.values().filter(|node| node.up && node.id.0 != recovery.node);
        let downs = others.map(|node| Command::NodeDown { node: node.id, incarnation: node.incarnation });
        let point = LogPoint { index: recovery.last, at: state.meta.now, ..LogPoint::default() };
        (downs.map(|command| encode_command(&command)).collect(), point)
    };
    let unreached = crate::unreached_index(&point, clock::wall());
    let recovered = offline::recover(&config.data, Box::new(machine), unreached, node_downs);
    let recovered = recovered.map_err(|error| failed(&error))?;
    let owner = Owner::for_daemon(&config, None)?;
    owner.map_or(Ok(()), |owner| owner.chown_files(&config))?;
    println!("recovered node={} lost={} entry={}", recovered.node, format_nodes(&recovered.lost), recovered.last);
    Ok(())
}

fn format_nodes(nodes: &[u64]) -> String {
    let names = nodes.iter().map(|node| NodeId(*node).to_string());
    names.collect::<Vec<_>>().join(",")
}

fn consequences(recovery: &Recovery) -> String {
    let (node, lost) = (NodeId(recovery.node), format_nodes(&recovery.lost));
    format!(
        "{node} becomes the only voter of its cluster. This means:\n\
         - The log of {node} is kept, up to entry {last} (term {term}; known to be committed up \
         to {committed}).\n\
         - Data held only by {lost} is lost: recently acknowledged registrations, calls, records \
         and changes not yet replicated to {node}. If any of their disks is still readable, check \
         it with `strowgerd doctor --data` first, and recover the node with the most recent log.\n\
         - {lost} are removed from the voters; run `strowger node remove` for each afterwards to \
         mark their recordings as lost. Never start them with their old data while they cannot \
         reach {node}: two of them could form a second cluster with the same numbers (split \
         brain). If they can reach it, they are rejected (SW0404). Delete their data directories \
         and node files, and rejoin them.\n\
         - Calls on {lost} fail over to {node} if their phones are still sending audio.\n\
         - Until other nodes join, {node} is a single point of failure.\n",
        last = recovery.last,
        term = recovery.term,
        committed = recovery.committed,
    )
}
