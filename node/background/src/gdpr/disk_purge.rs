//! Purges erased personal data from this node's disk.
//!
//! An erasure removes the rows on every node immediately, but the data remains in the Raft log, in old row versions in
//! the storage engine's files, and in reports, traces and logs. Each node wipes its own disk, and then publishes the
//! log index that it has wiped up to. A node that was down does so when it returns.
//!
//! After purging its log, a node can catch up a lagging peer only with a full snapshot. So the wipe waits for nodes
//! that are down, within the one-day deadline, and the nodes wipe one at a time.

use std::io;
use std::sync::Arc;

use strowger_audio::recording::catalog;
use strowger_audio::recording::store::Store;
use strowger_cluster::Cluster;
use strowger_model::crm::ErasureRow;
use strowger_model::ids::{NodeId, TenantId};
use strowger_model::ports::Table;
use strowger_model::time::TimeMs;
use strowger_platform::logging;
use strowger_platform::tombstones::{AWAITS_POSTGRES, ErasedSubjects};
use strowger_service::NodeContext;
use strowger_state::State;
use strowger_supervisor::task;
use tokio::fs::{self, File};
use tokio::time::Instant;

use crate::gdpr::limits;
use crate::gdpr::report_files;

/// Runs the wipe loop.
pub async fn run(context: Arc<NodeContext>) {
    let mut ticker = crate::ticker(limits::WIPE_POLL_INTERVAL);
    let (mut last_wipe, mut last_reason) = (Instant::now(), "");
    loop {
        ticker.tick().await;
        if let Err(reason) = release_confirmation(&context).await {
            tracing::warn!(%reason, "cannot confirm erasures in PostgreSQL");
        }
        let now = context.now();
        let local = (NodeId(context.cluster.node()), context.cluster.wiped_index());
        let mut upto = due_index(&context.state.read(), local, now);
        if upto.is_none() && last_wipe.elapsed() >= limits::WIPE_LATE_CHECK_INTERVAL {
            upto = late_erasure_index(&context).await;
            if upto.is_none() {
                last_wipe = Instant::now();
            }
        }
        let Some(upto) = upto else { continue };
        match wipe(&context, upto).await {
            Ok(None) => {
                (last_wipe, last_reason) = (Instant::now(), "");
                tracing::info!(upto, "erased data purged from disk");
            }
            // Retried every minute, but logged only once.
            Ok(Some(reason)) if reason == last_reason => {}
            Ok(Some(reason)) => {
                last_reason = reason;
                tracing::info!(reason, "erased data not yet purged from disk");
            }
            Err(reason) => tracing::warn!(reason, "erased data not yet purged from disk"),
        }
    }
}

/// The log index to wipe up to now; `None` if nothing is due, or this node is waiting for others.
fn due_index(state: &State, (node_id, wiped): (NodeId, u64), now: TimeMs) -> Option<u64> {
    let erased = state.erasures.values().filter(|row| row.index > wiped);
    let erased: Vec<(TimeMs, u64)> = erased.filter_map(|row| Some((row.erased_at?, row.index))).collect();
    let (first, index) = *erased.iter().min()?;
    let waited = now.since(first);
    let is_down = state.nodes.values().any(|node| !node.up);
    let mut predecessors = state.nodes.values().filter(|node| node.up && node.id < node_id);
    let awaits_predecessor = predecessors.any(|node| node.host.wiped < index);
    let delay = match (is_down, awaits_predecessor) {
        (true, true) => limits::WIPE_DOWN_NODE_TIMEOUT_MS + limits::WIPE_STAGGER_TIMEOUT_MS,
        (true, false) => limits::WIPE_DOWN_NODE_TIMEOUT_MS,
        (false, true) => limits::WIPE_STAGGER_TIMEOUT_MS,
        (false, false) => limits::WIPE_DELAY_MS,
    };
    let last = erased.iter().map(|(_, index)| *index).max();
    last.filter(|_| waited >= delay)
}

/// The applied index, if rows were erased since the last wipe, such as a recording whose hold has ended.
async fn late_erasure_index(context: &Arc<NodeContext>) -> Option<u64> {
    let cluster = context.cluster.clone();
    let wiped = cluster.wiped_index();
    // A pending erasure's wipe covers these rows too.
    let is_pending = |row: &ErasureRow| row.index == 0 || row.index > wiped;
    if context.state.read().erasures.values().any(is_pending) {
        return None;
    }
    let check = task::spawn_blocking(move || cluster.has_pending_wipe());
    let has_pending = matches!(check.await, Ok(Ok(true)));
    has_pending.then(|| context.cluster.stats().applied)
}

/// Wipes everything erased up to this log index. Returns the reason if that is not possible yet.
async fn wipe(context: &Arc<NodeContext>, upto: u64) -> Result<Option<&'static str>, String> {
    let context_handle = Arc::clone(context);
    let handle = task::spawn_blocking(move || redact_files(&context_handle));
    if !handle.await.map_err(|reason| reason.to_string())?? {
        return Ok(Some("recording audio is pending deletion"));
    }
    // Must precede the wipe, which deletes the part of the change journal that the reporting databases need for the
    // purge.
    context.analytics.purge(upto).await.map_err(|reason| reason.to_string())?;
    if !context.analytics.wait_for_postgres().await {
        if !context.has_level(3) {
            return Ok(Some("PostgreSQL has not applied the erasure"));
        }
        hold_confirmation(context).await.map_err(|reason| format!("{AWAITS_POSTGRES}: {reason}"))?;
    }
    // The wipe purges the log. Entries that are not archived yet would leave a gap in the recovery window.
    let mut backup = context.continuous_backup.subscribe();
    let archived = backup.wait_for(|progress| progress.as_ref().is_none_or(|progress| progress.index >= upto));
    drop(tokio::time::timeout(limits::WIPE_POLL_INTERVAL, archived).await);
    let collected = context
        .attachments
        .on_disk(|files| files.orphans()?.into_iter().try_for_each(|id| files.delete_if_orphaned(id)));
    collected.await.map_err(|reason| format!("attachments: {reason}"))?;
    let wiped = context.cluster.wipe(upto).await;
    let is_clean = wiped.map_err(|reason| reason.to_string())?;
    Ok((!is_clean).then_some("still in use by a backup or a lagging node"))
}

/// Creates a flag file that withholds the erasure confirmation, so that the wipe can proceed without PostgreSQL, which
/// then needs a backfill. The flag is published in the node's host report.
async fn hold_confirmation(context: &NodeContext) -> io::Result<()> {
    let data = context.cluster.data_dir();
    File::create(data.join(AWAITS_POSTGRES)).await?;
    File::open(data).await?.sync_all().await
}

async fn release_confirmation(context: &NodeContext) -> io::Result<()> {
    let flag = context.cluster.data_dir().join(AWAITS_POSTGRES);
    if fs::try_exists(&flag).await? && context.analytics.wait_for_postgres().await {
        fs::remove_file(flag).await?;
    }
    Ok(())
}

/// Redacts erased subjects from this node's files outside the store. False while the audio of a deleted recording
/// remains. Blocking.
fn redact_files(context: &NodeContext) -> Result<bool, String> {
    let Some(data_dir) = context.facade.data_dir() else {
        return Ok(false);
    };
    // From level 3, each erasure waits for its own archive objects, so a locked one does not delay the wipe.
    let awaits_archive =
        !context.state.read().has_level(3) && !context.cluster.rows().scan(Table::Tombstone, &[], None, 1).is_empty();
    if awaits_archive || !is_audio_purged(&context.cluster, &Store::new(&data_dir)) {
        return Ok(false);
    }
    let (erasures, sites) = {
        let state = context.state.read();
        let erasures: Vec<ErasureRow> = state.erasures.values().cloned().collect();
        (erasures, state.all_sites())
    };
    let rows = context.cluster.rows();
    let site = |tenant: &TenantId| sites.iter().find(|site| site.tenant == *tenant).cloned();
    let erased = ErasedSubjects::from_erasures(erasures.iter(), (&*rows, &context.vault), site);
    let reports = report_files::erase(context, &erased).map_err(|reason| format!("reports: {reason}"))?;
    if reports > 0 {
        tracing::info!(reports, "erased personal data redacted from reports");
    }
    let contains_erased = |text: &str| erased.appears_in(text);
    context.facade.purge_sip_traces(&contains_erased);
    logging::redact_log_numbers(|number| erased.has_number(number)).map_err(|reason| format!("log file: {reason}"))?;
    Ok(true)
}

/// True if no audio of a deleted recording remains on disk. The recording maintenance job deletes it continuously, so
/// the wipe only has to wait.
fn is_audio_purged(cluster: &Cluster, store: &Store) -> bool {
    let (rows, applied) = (cluster.rows(), cluster.stats().applied);
    let dirs = store.dirs().into_iter();
    let mut ids = dirs.flat_map(|dir| Store::list_dir(&dir));
    // The replica of a new recording may arrive before its row.
    let has_orphans = ids.any(|id| id.index() <= applied && !catalog::row_exists(&*rows, id));
    catalog::snapshot_generation(cluster).is_some() && !has_orphans
}

#[cfg(test)]
mod tests {
    use strowger_model::cluster::address::NodeRow;
    use strowger_model::cluster::host::HostReport;
    use strowger_model::crm::erasure::ErasedCounts;
    use strowger_model::ids::ErasureId;

    use super::*;

    /// Three nodes with their wiped indexes, or `None` if down. One subject was erased at time 0 and log index 10, and
    /// another a minute later at index 20.
    fn state(wiped: [Option<u64>; 3]) -> State {
        let mut state = State::default();
        for (number, wiped) in (1..).zip(wiped) {
            state.nodes.insert(NodeRow {
                handover: None,
                id: NodeId(number),
                incarnation: 1,
                address: [192, 0, 2, 1].into(),
                version: String::new(),
                level: 1,
                up: wiped.is_some(),
                draining: false,
                since: TimeMs(0),
                diverged: None,
                witness: false,
                alarms: Vec::new(),
                host: HostReport { wiped: wiped.unwrap_or(0), ..HostReport::default() },
            });
        }
        for (id, erased_at) in [(10, 0), (20, 60_000)] {
            state.erasures.insert(ErasureRow {
                id: ErasureId(id),
                tenant: "t".into(),
                requested_at: TimeMs(0),
                by: String::new(),
                tombstones: Vec::new(),
                subject: None,
                is_customer_deleted: true,
                cursor: None,
                counts: ErasedCounts::default(),
                tables: Default::default(),
                client: None,
                original_id: None,
                manual_actions: Vec::new(),
                archive_objects: Vec::new(),
                held: Vec::new(),
                erased_at: Some(TimeMs(erased_at)),
                index: id,
                confirmed_at: None,
            });
        }
        state
    }

    #[test]
    fn wipes_are_staggered_and_finish_within_a_day() {
        let (delay, stagger, down_timeout) =
            (limits::WIPE_DELAY_MS, limits::WIPE_STAGGER_TIMEOUT_MS, limits::WIPE_DOWN_NODE_TIMEOUT_MS);
        assert!(delay < stagger && stagger < down_timeout && down_timeout * 2 <= strowger_model::limits::DAY_MS);
        for (wiped, node, due_at) in [
            ([Some(0), Some(0), Some(0)], 1, delay),
            ([Some(0), Some(0), Some(0)], 2, stagger),
            ([Some(20), Some(0), Some(0)], 2, delay),
            ([Some(20), Some(0), Some(0)], 3, stagger),
            ([Some(0), Some(0), None], 1, down_timeout),
            ([Some(0), Some(0), None], 2, down_timeout + stagger),
        ] {
            let state = state(wiped);
            let due = |ms: u64| due_index(&state, (NodeId(node), 0), TimeMs(ms));
            assert_eq!((due(due_at - 1), due(due_at)), (None, Some(20)), "{wiped:?}");
        }
        let all_wiped = state([Some(20); 3]);
        assert_eq!(due_index(&all_wiped, (NodeId(1), 20), TimeMs(u64::MAX)), None);
    }
}
