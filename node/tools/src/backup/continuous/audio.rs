//! Archives the audio that the log references but does not contain: the site's audio files, voicemail and finished
//! recordings.
//!
//! Recordings are uploaded newest first, so that the initial upload of old recordings does not delay new ones.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use strowger_audio::recording::assembly::Layout;
use strowger_audio::recording::chunk;
use strowger_model::encoding::decode_row;
use strowger_model::ids::{BlobId, RecordingId};
use strowger_model::ports::Table;
use strowger_model::recording::RecordingRow;
use strowger_platform::operator_error::code;
use strowger_service::NodeContext;

use super::monitor::{REMEDY, lag_max};
use super::repository::{Repository, name_fields};
use crate::backup::limits;

pub(super) const ALARM: &str = "audio";
const PAGE: usize = 256;

/// The archived audio of a recording. It is superseded if a longer copy appears, for example from a node that was down.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Audio {
    pub(super) id: RecordingId,
    pub(super) samples: u64,
    pub(super) parts: u64,
}

impl Audio {
    /// The object name of a part. Parts are numbered from 1.
    pub(super) fn part(self, part: u64) -> String {
        format!("audio/{}-{}-{}-{part}", self.id.0, self.samples, self.parts)
    }

    /// The longest copy of each recording that has all its parts.
    pub(super) fn list(timeline: &Repository) -> io::Result<BTreeMap<RecordingId, Self>> {
        let mut found: BTreeMap<[u64; 3], u64> = BTreeMap::new();
        for [id, samples, parts, _] in timeline.list("audio")?.iter().filter_map(|name| name_fields::<4>(name)) {
            *found.entry([id, samples, parts]).or_default() += 1;
        }
        let mut longest = BTreeMap::new();
        for ([id, samples, parts], count) in found {
            if count >= parts {
                let id = RecordingId(id);
                longest.insert(id, Self { id, samples, parts });
            }
        }
        Ok(longest)
    }
}

pub(super) fn blob_name(id: BlobId) -> String {
    format!("blobs/{id}")
}

pub(super) fn list_blobs(timeline: &Repository) -> io::Result<BTreeSet<BlobId>> {
    Ok(timeline.list("blobs")?.iter().filter_map(|name| name.parse().ok()).collect())
}

/// Uploads audio continuously. Runs only on the node that writes the archive.
pub(super) async fn run(context: Arc<NodeContext>, timeline: Repository, interval: Duration) {
    let mut uploader = Uploader {
        context: &context,
        timeline,
        listed_at: None,
        blobs: BTreeSet::new(),
        cursor: None,
        pending: BTreeMap::new(),
    };
    let mut caught_up_at = Instant::now();
    loop {
        let needed = context.referenced_blobs();
        let result = uploader.round(&needed, interval).await;
        let failure = match &result {
            Ok(0) => None,
            Ok(remaining) => Some(format!("{remaining} files await upload")),
            Err(error) => Some(error.to_string()),
        };
        match failure {
            Some(error) if caught_up_at.elapsed() >= lag_max(interval) => {
                let what = format!("continuous backup of audio is behind: {error}");
                context.alarms.warning(code::BACKUP_LAGS, ALARM, what, REMEDY);
            }
            Some(_) => {}
            None => {
                caught_up_at = Instant::now();
                context.alarms.clear(code::BACKUP_LAGS, ALARM);
            }
        }
        if matches!(result, Ok(0) | Err(_)) {
            let _ = tokio::time::timeout(interval, context.until(|state| state.needed_blobs() != needed)).await;
        }
    }
}

struct Uploader<'a> {
    context: &'a NodeContext,
    timeline: Repository,
    /// When all rows were last compared with the archive.
    listed_at: Option<Instant>,
    blobs: BTreeSet<BlobId>,
    /// The key of the last recording that was scanned.
    cursor: Option<Vec<u8>>,
    /// Recordings to upload, and the earliest time of the next attempt.
    pending: BTreeMap<RecordingId, Instant>,
}

impl Uploader<'_> {
    /// Uploads for about one interval. Returns the number of due recordings remaining.
    async fn round(&mut self, needed: &BTreeSet<BlobId>, interval: Duration) -> io::Result<usize> {
        let mut archived = BTreeMap::new();
        if self.listed_at.is_none_or(|at| at.elapsed() >= limits::AUDIO_RESCAN) {
            self.blobs = self.timeline.run(list_blobs).await?;
            archived = self.timeline.run(Audio::list).await?;
            (self.listed_at, self.cursor) = (Some(Instant::now()), None);
        }
        while self.scan(&archived) {
            tokio::task::yield_now().await;
        }
        let mut result = Ok(0);
        for id in needed - &self.blobs {
            let Some(content) = self.context.blobs.store().get(id).await else {
                result = Err(io::Error::other(format!("{id} is missing on this node")));
                continue;
            };
            self.timeline.run(move |timeline| timeline.put(&blob_name(id), &content)).await?;
            self.blobs.insert(id);
        }
        let started = Instant::now();
        let mut due: Vec<RecordingId> =
            self.pending.iter().filter(|(_, at)| **at <= started).map(|(id, _)| *id).collect();
        while started.elapsed() < interval
            && let Some(id) = due.pop()
        {
            match self.context.recordings().row(id).filter(|row| self.has_audio(row)) {
                Some(row) if row.ended_at.is_none() || row.samples == 0 => {}
                // The recording's replicas are down, which raises a separate alarm. Retry later.
                Some(row) if !self.upload(&row).await? => {
                    self.pending.insert(id, started + lag_max(interval));
                }
                Some(_) | None => {
                    self.pending.remove(&id);
                }
            }
        }
        result.map(|_: usize| due.len())
    }

    /// True if the nodes hold audio for the recording, or may still report some.
    fn has_audio(&self, row: &RecordingRow) -> bool {
        let is_recent =
            row.ended_at.is_none_or(|end| self.context.now().since(end) < limits::RECORDING_REPLICATION_GRACE_MS);
        row.archived().is_none() && (is_recent || row.samples > 0 && !row.replicas.is_empty())
    }

    /// Reads the next page of recordings, in id (creation) order. Returns true if more may follow.
    fn scan(&mut self, archived: &BTreeMap<RecordingId, Audio>) -> bool {
        let page = self.context.cluster.rows().scan(Table::Recording, &[], self.cursor.as_deref(), PAGE);
        let is_full = page.len() == PAGE;
        for (key, value) in page {
            if let Some(row) = decode_row::<RecordingRow>(&value)
                && archived.get(&row.id).is_none_or(|audio| audio.samples < row.samples)
                && self.has_audio(&row)
            {
                self.pending.insert(row.id, Instant::now());
            }
            self.cursor = Some(key);
        }
        is_full
    }

    /// Returns false if the reachable replicas do not have the complete audio.
    async fn upload(&self, row: &RecordingRow) -> io::Result<bool> {
        let (cluster, id) = (&self.context.cluster, row.id);
        let layout = Layout::find(cluster, id).await;
        let groups = layout.chunks.chunks(limits::PART_BYTES / chunk::MAX_BYTES);
        let audio =
            Audio { id, samples: layout.chunks.iter().map(|part| part.samples).sum(), parts: groups.len() as u64 };
        if audio.samples < row.samples {
            return Ok(false);
        }
        for (number, group) in (1..).zip(groups) {
            let mut content = Vec::new();
            for part in group {
                let fetched = part.fetch(cluster, id).await;
                match fetched.chunk {
                    Some(bytes) => {
                        content.resize(content.len().next_multiple_of(chunk::MAX_BYTES), 0);
                        content.extend(bytes);
                    }
                    None if fetched.has_unreachable_replica => return Ok(false),
                    // The chunk is corrupt on every node. A restore reports the recording as incomplete.
                    None => {}
                }
            }
            self.timeline.run(move |timeline| timeline.put(&audio.part(number), &content)).await?;
        }
        Ok(true)
    }
}
