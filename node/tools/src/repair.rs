//! `strowgerd repair`: replaces this node's store with the leader's. Its identity, recordings and audio files are kept.

use std::cell::Cell;
use std::path::Path;
use std::time::{Duration, Instant};

use strowger_cluster::ClusterConfig;
use strowger_cluster::repair::{Progress, Repair};
use strowger_model::command::Command;
use strowger_model::command::codec::encode_command;
use strowger_model::ids::NodeId;
use strowger_model::ports::{Machine, RowsRead};
use strowger_platform::config::NodeConfig;
use strowger_platform::file_owner::Owner;
use strowger_platform::operator_error::{OperatorError, code};
use strowger_platform::{bootstrap, runtime};

const PROGRESS_INTERVAL: Duration = Duration::from_secs(1);

/// Repairs the node configured in `file`, with progress on standard error.
///
/// # Errors
/// Fails if a healthy daemon is running, no quorum has the data, or the transfer fails.
pub fn run(file: &Path, settings: fn(&NodeConfig) -> ClusterConfig) -> Result<(), OperatorError> {
    let config = NodeConfig::load(file)?;
    bootstrap::load(&config)?;
    // Root-owned files, even from an interrupted run, would prevent the daemon from starting.
    Owner::switch_to_owner(&config.data)?;
    let node = NodeId(config.id);
    let next_report_at = Cell::new(Instant::now());
    let progress = |Progress { source, rows, total, .. }: Progress| {
        if Instant::now() >= next_report_at.get() {
            next_report_at.set(Instant::now() + PROGRESS_INTERVAL);
            eprintln!("copied {rows} of about {total} rows from {}", NodeId(source));
        }
    };
    let repair = Repair {
        barrier: encode_command(&Command::NodeRepair { node }),
        check: &|rows| check(rows, node),
        progress: &progress,
    };
    eprintln!("repairing {node} from its peers");
    runtime::run(async {
        let repaired = repair.run(&settings(&config)).await.map_err(|error| {
            OperatorError::from_error(code::DATA_DIR, &error, "run `strowger explain` with this code")
                .with_node_paths(&config.file, &config.data)
        })?;
        println!(
            "repaired node={} from={} entry={} rows={}",
            config.id, repaired.source, repaired.index, repaired.rows
        );
        eprintln!("the old store was deleted; start the node, unless its service manager restarts it");
        Ok(())
    })
}

/// Checks that the node can start from the copied rows, and that a majority agrees on their state hash.
fn check(rows: &dyn RowsRead, node: NodeId) -> Result<(), String> {
    let (state, mut machine) = crate::offline_machine();
    machine.restore(rows);
    if let Some(level) = machine.unsupported_level(&[]) {
        return Err(format!("they are at feature level {level}, so upgrade this node first"));
    }
    let state = state.read();
    if state.compare.undecided {
        return Err("their states differ, and none has a majority (SW0406)".to_owned());
    }
    if state.diverged_at(node).is_some() {
        return Err("below feature level 3, a diverged node must be removed and rejoined".to_owned());
    }
    Ok(())
}
