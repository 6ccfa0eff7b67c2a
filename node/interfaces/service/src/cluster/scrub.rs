//! Background scrubbing: slowly verifies the integrity of this node's store and recordings, after each start and then
//! daily.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use strowger_audio::recording::scrub::{throttle, verify};
use strowger_audio::recording::writer::Recordings;
use strowger_cluster::scrub::Scrub;
use strowger_model::ids::RecordingId;
use strowger_model::ports::Table;
use strowger_platform::atomic_file;
use strowger_platform::operator_error::code;
use strowger_state::store::is_readable;
use strowger_supervisor::blocking;
use tokio::time::sleep;

use super::availability::UNDECODABLE_NEXT;
use crate::NodeContext;

/// Delays the first scrub, so that the node can first catch up and acquire its service addresses.
pub(crate) const START_DELAY: Duration = Duration::from_secs(15);
pub(crate) const INTERVAL: Duration = Duration::from_secs(24 * 3_600);
/// How often damaged data is rechecked, since a node with an intact replica may have come back.
const RETRY: Duration = Duration::from_secs(60);
/// The number of recordings verified between checkpoints.
const PAGE: usize = 256;
/// Maximum number of damaged recordings listed in the alarm.
const LISTED_MAX: usize = 3;

/// Persisted across restarts. The position in the store is omitted, because keys contain personal data.
#[derive(Default, Serialize, Deserialize)]
struct Checkpoint {
    completed_ms: Option<u64>,
    /// The key of the last recording verified in the current pass.
    after: Option<Vec<u8>>,
    damaged: BTreeSet<u64>,
}

struct Scrubber {
    context: Arc<NodeContext>,
    recordings: Arc<Recordings>,
    file: PathBuf,
    checkpoint: Checkpoint,
}

/// Runs on every node. `data` is its data directory.
pub async fn run(context: Arc<NodeContext>, recordings: Arc<Recordings>, data: PathBuf) {
    let file = data.join("scrub.json");
    // Without a valid checkpoint, the pass starts from the beginning.
    let saved = tokio::fs::read(&file).await.unwrap_or_default();
    let checkpoint: Checkpoint = serde_json::from_slice(&saved).unwrap_or_default();
    context.cluster.set_scrubbed_ms(checkpoint.completed_ms);
    let mut scrubber = Scrubber { context, recordings, file, checkpoint };
    sleep(START_DELAY).await;
    loop {
        scrubber.verify_store().await;
        scrubber.verify_recordings().await;
        scrubber.checkpoint.completed_ms = Some(scrubber.context.now().0);
        scrubber.context.cluster.set_scrubbed_ms(scrubber.checkpoint.completed_ms);
        scrubber.save().await;
        tracing::info!("scrub completed");
        let next = Instant::now() + INTERVAL;
        while !scrubber.checkpoint.damaged.is_empty() && Instant::now() < next {
            sleep(RETRY).await;
            scrubber.verify_each(scrubber.checkpoint.damaged.clone()).await;
        }
        sleep(next.saturating_duration_since(Instant::now())).await;
    }
}

impl Scrubber {
    /// Returns only once the whole store has been read.
    async fn verify_store(&self) {
        let alarms = &self.context.alarms;
        let mut scrub = Scrub::default();
        loop {
            let (cluster, started) = (self.context.cluster.clone(), Instant::now());
            let step;
            (step, scrub) = blocking(move || (scrub.step(&cluster, is_readable), scrub)).await;
            match step {
                Ok(true) => throttle(started).await,
                Ok(false) => break,
                Err(error) => {
                    tracing::error!(%error, "scrub failed");
                    let what = if error.is_corruption() {
                        "the store is corrupt, but the node stays in service because quorum depends on it"
                    } else {
                        "part of the store cannot be read"
                    };
                    let next = "check the disk and the log; see `strowger explain SW0465`";
                    alarms.critical(code::SCRUB_STORE, "", what, next);
                    sleep(RETRY).await;
                }
            }
        }
        alarms.clear(code::SCRUB_STORE, "");
        let tables = scrub.undecodable.iter().map(|(table, rows)| format!("{rows} in {}", table.name()));
        let tables: Vec<String> = tables.collect();
        if tables.is_empty() {
            return alarms.clear(code::UNDECODABLE, "");
        }
        let what = format!("undecodable rows: {}", tables.join(", "));
        alarms.warning(code::UNDECODABLE, "", what, UNDECODABLE_NEXT);
    }

    async fn verify_recordings(&mut self) {
        loop {
            let (rows, after, started) = (self.context.cluster.rows(), self.checkpoint.after.clone(), Instant::now());
            let page = blocking(move || rows.scan(Table::Recording, &[], after.as_deref(), PAGE)).await;
            throttle(started).await;
            self.checkpoint.after = page.last().map(|(key, _)| key.clone());
            let mut ids = BTreeSet::new();
            // Undecodable rows have their own alarm.
            for (key, _) in page.iter().filter(|(key, row)| is_readable(Table::Recording, key, row)) {
                ids.extend(key.first_chunk().copied().map(u64::from_be_bytes));
            }
            self.verify_each(ids).await;
            if page.is_empty() {
                return;
            }
        }
    }

    async fn verify_each(&mut self, ids: BTreeSet<u64>) {
        let (catalog, damaged) = (self.context.recordings(), &mut self.checkpoint.damaged);
        for id in ids {
            if verify(&catalog, &self.recordings, RecordingId(id)).await {
                damaged.remove(&id);
            } else {
                damaged.insert(id);
            }
        }
        let alarms = &self.context.alarms;
        // One alarm per node, since each names its own recordings.
        let key = self.context.cluster.node().to_string();
        if damaged.is_empty() {
            alarms.clear(code::SCRUB_RECORDINGS, &key);
        } else {
            let listed: Vec<String> = damaged.iter().take(LISTED_MAX).map(|id| RecordingId(*id).to_string()).collect();
            let what =
                format!("damaged recordings without an intact replica: {} ({})", damaged.len(), listed.join(", "));
            let next = "start any node that is down, and check the disk; see `strowger explain SW0466`";
            alarms.warning(code::SCRUB_RECORDINGS, &key, what, next);
        }
        self.save().await;
    }

    async fn save(&self) {
        let (file, bytes) = (self.file.clone(), serde_json::to_vec(&self.checkpoint));
        let saved = blocking(move || -> std::io::Result<()> { atomic_file::write(&file, &bytes?) });
        if let Err(error) = saved.await {
            tracing::warn!(%error, "cannot save the scrub checkpoint");
        }
    }
}
