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
use strowger_platform::erasure_marks::{AWAITS_POSTGRES, ErasedSubjects};
use strowger_platform::logging;
use strowger_service::NodeContext;
use strowger_state::State;
use strowger_supervisor::task;
use tokio::fs::{self, File};
use tokio::time::Instant;

use crate::gdpr::limits;
use crate::gdpr::report_files;

/// Runs the wipe loop.
pub async fn run(context: Arc<NodeContext>) {
    let mut every = crate::ticker(limits::WIPE_EVERY);
    let (mut cleaned, mut told) = (Instant::now(), "");
    loop {
        every.tick().await;
        if let Err(why) = release_confirmation(&context).await {
            tracing::warn!(%why, "cannot confirm erasures in PostgreSQL");
        }
        let now = context.now();
        let own = (NodeId(context.cluster.node()), context.cluster.wiped_index());
        let mut upto = due(&context.state.read(), own, now);
        if upto.is_none() && cleaned.elapsed() >= limits::WIPE_LATE {
            upto = late(&context).await;
            if upto.is_none() {
                cleaned = Instant::now();
            }
        }
        let Some(upto) = upto else { continue };
        match clean(&context, upto).await {
            Ok(None) => {
                (cleaned, told) = (Instant::now(), "");
                tracing::info!(upto, "erased data purged from disk");
            }
            // Retried every minute, but logged only once.
            Ok(Some(why)) if why == told => {}
            Ok(Some(why)) => {
                told = why;
                tracing::info!(why, "erased data not yet purged from disk");
            }
            Err(why) => tracing::warn!(why, "erased data not yet purged from disk"),
        }
    }
}

/// The log index to wipe up to now; `None` if nothing is due, or this node is waiting for others.
fn due(state: &State, (own, wiped): (NodeId, u64), now: TimeMs) -> Option<u64> {
    let gone = state.erasures.values().filter(|row| row.index > wiped);
    let gone: Vec<(TimeMs, u64)> = gone.filter_map(|row| Some((row.gone_at?, row.index))).collect();
    let (first, index) = *gone.iter().min()?;
    let waits = now.since(first);
    let is_down = state.nodes.values().any(|node| !node.up);
    let mut before = state.nodes.values().filter(|node| node.up && node.id < own);
    let is_others_turn = before.any(|node| node.host.wiped < index);
    let least = match (is_down, is_others_turn) {
        (true, true) => limits::WIPE_DOWN_MS + limits::WIPE_TURN_MS,
        (true, false) => limits::WIPE_DOWN_MS,
        (false, true) => limits::WIPE_TURN_MS,
        (false, false) => limits::WIPE_AFTER_MS,
    };
    let last = gone.iter().map(|(_, index)| *index).max();
    last.filter(|_| waits >= least)
}

/// The applied index, if rows were erased since the last wipe, such as a recording whose hold has ended.
async fn late(context: &Arc<NodeContext>) -> Option<u64> {
    let cluster = context.cluster.clone();
    let wiped = cluster.wiped_index();
    // A pending erasure's wipe covers these rows too.
    let is_next = |row: &ErasureRow| row.index == 0 || row.index > wiped;
    if context.state.read().erasures.values().any(is_next) {
        return None;
    }
    let looking = task::spawn_blocking(move || cluster.has_pending_wipe());
    let has_remains = matches!(looking.await, Ok(Ok(true)));
    has_remains.then(|| context.cluster.stats().applied)
}

/// Wipes everything erased up to this log index. Returns the reason if that is not possible yet.
async fn clean(context: &Arc<NodeContext>, upto: u64) -> Result<Option<&'static str>, String> {
    let own = Arc::clone(context);
    let cleaning = task::spawn_blocking(move || clean_files(&own));
    if !cleaning.await.map_err(|why| why.to_string())?? {
        return Ok(Some("recording audio is pending deletion"));
    }
    // Must precede the wipe, which deletes the part of the change journal that the reporting databases need for the
    // purge.
    context.analytics.purge(upto).await.map_err(|why| why.to_string())?;
    if !context.analytics.wait_for_postgres().await {
        if !context.has_level(3) {
            return Ok(Some("PostgreSQL has not applied the erasure"));
        }
        hold_confirmation(context).await.map_err(|why| format!("{AWAITS_POSTGRES}: {why}"))?;
    }
    // The wipe purges the log. Entries that are not archived yet would leave a gap in the recovery window.
    let mut backup = context.continuous_backup.subscribe();
    let archived = backup.wait_for(|progress| progress.as_ref().is_none_or(|own| own.index >= upto));
    drop(tokio::time::timeout(limits::WIPE_EVERY, archived).await);
    let collected =
        context.attachments.on_disk(|files| files.orphans()?.into_iter().try_for_each(|id| files.collect(id)));
    collected.await.map_err(|why| format!("attachments: {why}"))?;
    let wiped = context.cluster.wipe(upto).await;
    let is_clean = wiped.map_err(|why| why.to_string())?;
    Ok((!is_clean).then_some("still in use by a backup or a lagging node"))
}

/// Lets the wipe proceed without PostgreSQL, which then needs a backfill. The host report carries the flag.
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
fn clean_files(context: &NodeContext) -> Result<bool, String> {
    let Some(data) = context.gauges.data_dir() else {
        return Ok(false);
    };
    // From level 3, each erasure waits for its own archive objects, so a locked one does not delay the wipe.
    let awaits_archive =
        !context.state.read().has_level(3) && !context.cluster.rows().scan(Table::Tombstone, &[], None, 1).is_empty();
    if awaits_archive || !is_silent(&context.cluster, &Store::new(&data)) {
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
    let reports = report_files::erase(context, &erased).map_err(|why| format!("reports: {why}"))?;
    if reports > 0 {
        tracing::info!(reports, "erased personal data redacted from reports");
    }
    let is_written = |text: &str| erased.appears_in(text);
    context.gauges.purge_sip_traces(&is_written);
    logging::redact_log_numbers(|number| erased.has_number(number)).map_err(|why| format!("log file: {why}"))?;
    Ok(true)
}

/// True if no audio of a deleted recording remains on disk. The recording maintenance job deletes it continuously, so
/// the wipe only has to wait.
fn is_silent(cluster: &Cluster, store: &Store) -> bool {
    let (rows, applied) = (cluster.rows(), cluster.stats().applied);
    let folders = store.dirs().into_iter();
    let mut all = folders.flat_map(|folder| Store::list_dir(&folder));
    // The replica of a new recording may arrive before its row.
    let is_left = all.any(|id| id.index() <= applied && !catalog::row_exists(&*rows, id));
    catalog::snapshot_generation(cluster).is_some() && !is_left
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
                conditions: Vec::new(),
                host: HostReport { wiped: wiped.unwrap_or(0), ..HostReport::default() },
            });
        }
        for (id, gone_at) in [(10, 0), (20, 60_000)] {
            state.erasures.insert(ErasureRow {
                id: ErasureId(id),
                tenant: "t".into(),
                asked_at: TimeMs(0),
                by: String::new(),
                marks: Vec::new(),
                person: None,
                is_card_gone: true,
                searched: None,
                counts: ErasedCounts::default(),
                tables: Default::default(),
                client: None,
                original_id: None,
                manual_actions: Vec::new(),
                archive_objects: Vec::new(),
                held: Vec::new(),
                gone_at: Some(TimeMs(gone_at)),
                index: id,
                confirmed_at: None,
            });
        }
        state
    }

    #[test]
    fn nodes_clean_up_one_after_the_other_within_a_day() {
        let (soon, turn, day) = (limits::WIPE_AFTER_MS, limits::WIPE_TURN_MS, limits::WIPE_DOWN_MS);
        assert!(soon < turn && turn < day && day * 2 <= strowger_model::limits::DAY_MS);
        for (wiped, own, from) in [
            ([Some(0), Some(0), Some(0)], 1, soon),
            ([Some(0), Some(0), Some(0)], 2, turn),
            ([Some(20), Some(0), Some(0)], 2, soon),
            ([Some(20), Some(0), Some(0)], 3, turn),
            ([Some(0), Some(0), None], 1, day),
            ([Some(0), Some(0), None], 2, day + turn),
        ] {
            let state = state(wiped);
            let due = |ms: u64| due(&state, (NodeId(own), 0), TimeMs(ms));
            assert_eq!((due(from - 1), due(from)), (None, Some(20)), "{wiped:?}");
        }
        let all = state([Some(20); 3]);
        assert_eq!(due(&all, (NodeId(1), 20), TimeMs(u64::MAX)), None);
    }
}
