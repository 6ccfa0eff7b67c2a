//! CRM jobs: case actions, table sync, the external CRM connector and segmentation.

pub mod case_actions;
pub mod connector;
pub mod limits;
pub mod segmentation;
pub mod sync;

use std::time::{Duration, Instant};

use strowger_actors::command_client::CommandError;
use strowger_model::command::{Command, Reply};
use strowger_service::NodeContext;

/// Proposes one batch of a bulk change, then pauses so that calls are committed between batches.
async fn propose_paced(context: &NodeContext, command: &Command, deadline: Duration) -> Result<Reply, CommandError> {
    let _permit = context.imports.acquire().await;
    context.yield_to_compaction().await;
    let started = Instant::now();
    let reply = context.commands.propose(command, deadline).await;
    let pause = started.elapsed() / limits::IMPORT_PAUSE_DIVISOR;
    tokio::time::sleep(pause.min(limits::IMPORT_PAUSE_MAX)).await;
    reply
}
