//! The format in which a node sends a backup: frames of kind (1 byte), length (4 bytes, big
//! endian) and content, with a last frame that marks the end.

use std::sync::Arc;

use axum::body::{Body, Bytes};
use serde::{Deserialize, Serialize};
use strowger_audio::recording::assembly::Layout;
use strowger_audio::recording::{catalog, chunk};
use strowger_cluster::online_copy::{CopiedRows, CopyPosition};
use strowger_model::cluster::meta::MetaRow;
use strowger_model::conversation::AttachmentFile;
use strowger_model::encoding::decode_row;
use strowger_model::ids::{BlobId, RecordingId};
use strowger_model::operations::lineage::Lineage;
use strowger_model::ports::Table;
use strowger_model::recording::RecordingRow;
use strowger_model::voicemail::mailbox::VoicemailRow;
use strowger_platform::operator_error::{OperatorError, code};
use strowger_supervisor::task;
use tokio::sync::mpsc;

use crate::{NodeContext, limits};

/// The audio that copied rows refer to.
#[derive(Debug, Default)]
pub struct ReferencedAudio {
    /// Messages and greetings that are complete.
    pub messages: Vec<RecordingId>,
    /// Finished call recordings that have audio and are not archived.
    pub recordings: Vec<RecordingId>,
}

impl ReferencedAudio {
    pub fn visit_rows(&mut self, batch: &CopiedRows) {
        for table in [Table::Voicemail, Table::Recording] {
            batch.values(table).for_each(|value| self.visit_row(table, value));
        }
    }

    pub fn visit_row(&mut self, table: Table, value: &[u8]) {
        if table == Table::Voicemail {
            let ended = decode_row::<VoicemailRow>(value).filter(|row| row.ended_at.is_some());
            self.messages.extend(ended.map(|row| row.id));
        } else if table == Table::Recording {
            let local = decode_row::<RecordingRow>(value).filter(|row| !row.is_message && row.archived().is_none());
            let finished = local.filter(|row| row.ended_at.is_some() && !row.key.is_empty());
            self.recordings.extend(finished.map(|row| row.id));
        }
    }
}

/// The header of an attachment in a backup: its id and length, as big-endian 64-bit integers.
pub fn attachment_header(file: &AttachmentFile) -> Vec<u8> {
    [file.id.0.to_be_bytes(), file.bytes.to_be_bytes()].concat()
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum BackupFrameKind {
    /// A [`BackupHeader`]; the first frame.
    Head = 1,
    /// Encoded rows.
    Rows = 2,
    /// The id of the audio file that starts here.
    Blob = 3,
    /// A chunk of the current audio file or voicemail message.
    Chunk = 4,
    /// A [`BackupTrailer`]; the last frame.
    End = 5,
    /// The id of a voicemail message. Its audio follows, if any.
    Message = 6,
    /// Start of the attachments section.
    Attachments = 7,
}

impl BackupFrameKind {
    pub fn from_byte(byte: u8) -> Option<Self> {
        let all = [Self::Head, Self::Rows, Self::Blob, Self::Chunk, Self::End, Self::Message, Self::Attachments];
        all.into_iter().find(|kind| *kind as u8 == byte)
    }
}

/// Identifies the cluster and log position of a backup.
#[derive(Debug, Serialize, Deserialize)]
pub struct BackupHeader {
    pub cluster: String,
    pub name: String,
    pub node: u64,
    pub taken: CopyPosition,
    pub version: String,
    pub taken_at: String,
    #[serde(default)]
    pub feature_level: u32,
    #[serde(default)]
    pub key_saved: bool,
    #[serde(default)]
    pub lineage: Lineage,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct BackupTrailer {
    pub rows: u64,
    pub state_hash: String,
    pub feature_level: u32,
    /// BLAKE3 of all frames before this one, hexadecimal.
    pub blake3: String,
    /// Call recordings whose audio is omitted.
    #[serde(default)]
    pub recordings: u64,
    /// Messages whose audio is incomplete on the reachable nodes.
    #[serde(rename = "silent", default)]
    pub incomplete_messages: u64,
    /// Attachments that no reachable node has.
    #[serde(default)]
    pub missing_attachments: u64,
}

/// Streams a backup of this node's rows, audio files, voicemail and attachments as a response body. Only one runs at a
/// time. The stream ends without its trailer if a row is damaged or the reader is too slow.
///
/// # Errors
/// [`code::BUSY`] while another backup is in progress, [`code::REFUSED`] if the node is fenced or has applied nothing.
pub async fn stream(context: &Arc<NodeContext>, with_recordings: bool) -> Result<Body, OperatorError> {
    let permit = Arc::clone(&context.backups).try_acquire_owned();
    let permit = permit.map_err(|_| {
        let next = "wait for it to finish";
        OperatorError::new(code::BUSY, "a backup of this node is already in progress", next)
    })?;
    if let Some(reason) = context.cluster.fence_reason() {
        let next = "use a healthy node";
        return Err(OperatorError::from_error(code::REFUSED, &reason, next));
    }
    let blobs = context.referenced_blobs();
    let copy = context.cluster.copy_rows().await;
    let copy = copy.map_err(|error| OperatorError::from_error(code::REFUSED, &error, "try another node"))?;
    let (tx, mut rx) = mpsc::channel::<Result<Bytes, std::io::Error>>(4);
    let context = Arc::clone(context);
    task::spawn(async move {
        let mut sender = Sender { tx, hasher: blake3::Hasher::new() };
        let sent = tokio::select! {
            sent = send(&context, copy, blobs, with_recordings, &mut sender) => sent,
            () = context.stop.cancelled() => Err("the node is shutting down".to_owned()),
        };
        if let Err(reason) = sent {
            tracing::warn!(reason, "backup aborted");
            let error = std::io::Error::other(reason);
            let _ = sender.tx.try_send(Err(error));
        }
        drop(permit);
    });
    let frames = futures_util::stream::poll_fn(move |cx| rx.poll_recv(cx));
    Ok(Body::from_stream(frames))
}

struct Sender {
    tx: mpsc::Sender<Result<Bytes, std::io::Error>>,
    hasher: blake3::Hasher,
}

impl Sender {
    async fn send_frame(&mut self, kind: BackupFrameKind, content: &[u8]) -> Result<(), String> {
        let length = u32::try_from(content.len()).map_err(|error| error.to_string())?;
        let mut frame = Vec::with_capacity(5 + content.len());
        frame.push(kind as u8);
        frame.extend_from_slice(&length.to_be_bytes());
        frame.extend_from_slice(content);
        self.hasher.update(&frame);
        let sending = self.tx.send(Ok(frame.into()));
        let sent = tokio::time::timeout(limits::BACKUP_STALL_MAX, sending).await;
        sent.map_err(|_| "the client stalled".to_owned())?.map_err(|_| "the client disconnected".to_owned())
    }

    async fn send_json(&mut self, kind: BackupFrameKind, content: &impl Serialize) -> Result<(), String> {
        let text = serde_json::to_vec(content).map_err(|error| error.to_string())?;
        self.send_frame(kind, &text).await
    }
}

async fn send(
    context: &NodeContext,
    mut copy: strowger_cluster::online_copy::RowsCopy,
    mut blobs: std::collections::BTreeSet<BlobId>,
    with_recordings: bool,
    sender: &mut Sender,
) -> Result<(), String> {
    let MetaRow { feature_level, key_saved, lineage, .. } = context.state.read().meta.clone();
    let head = BackupHeader {
        feature_level,
        key_saved,
        lineage,
        cluster: context.cluster.cluster_id().to_string(),
        name: context.cluster.name().to_owned(),
        node: context.cluster.node(),
        taken: copy.position(),
        version: context.cluster.build().to_string(),
        taken_at: context.now().rfc3339(),
    };
    sender.send_json(BackupFrameKind::Head, &head).await?;
    let mut rows = 0;
    let mut meta: Option<MetaRow> = None;
    let mut attachments = Vec::new();
    let mut audio = ReferencedAudio::default();
    while let Some(batch) = copy.next().await.map_err(|error| error.to_string())? {
        rows += batch.rows();
        if let Some(found) = batch.find(Table::Meta, strowger_model::cluster::meta::META_KEY) {
            meta = decode_row(found);
        }
        audio.visit_rows(&batch);
        attachments.extend(batch.values(Table::Attachment).filter_map(AttachmentFile::from_row));
        sender.send_frame(BackupFrameKind::Rows, &batch.encoded()).await?;
    }
    drop(copy);
    let meta = meta.ok_or("the cluster state is not initialised yet")?;
    // Add the audio files of any site version applied since the copy began; extra files are harmless. The files of the
    // versions that it replaced are already in `blobs`.
    blobs.extend(context.referenced_blobs());
    for id in blobs {
        let bytes = context.blobs.store().get(id).await;
        let bytes = bytes.ok_or_else(|| format!("audio file {id} is missing on this node"))?;
        sender.send_frame(BackupFrameKind::Blob, &id.0).await?;
        for chunk in bytes.chunks(limits::BLOB_CHUNK_BYTES) {
            sender.send_frame(BackupFrameKind::Chunk, chunk).await?;
        }
    }
    let missing_attachments = send_attachments(context, attachments, sender).await?;
    if with_recordings {
        audio.messages.append(&mut audio.recordings);
    }
    let incomplete = send_messages(context, &audio.messages, sender).await?;
    let end = BackupTrailer {
        rows,
        state_hash: hex::encode(meta.hash),
        feature_level: meta.feature_level,
        blake3: sender.hasher.finalize().to_hex().to_string(),
        recordings: audio.recordings.len() as u64,
        incomplete_messages: incomplete,
        missing_attachments,
    };
    sender.send_json(BackupFrameKind::End, &end).await
}

/// Returns the number of attachments that no reachable node has.
async fn send_attachments(
    context: &NodeContext,
    files: Vec<AttachmentFile>,
    sender: &mut Sender,
) -> Result<u64, String> {
    if !files.is_empty() {
        sender.send_frame(BackupFrameKind::Attachments, &[]).await?;
    }
    let mut missing = 0;
    for file in files {
        let Ok(content) = context.attachments.read_file(file).await else {
            missing += u64::from(!context.attachments.is_deleted(file.id));
            // Keeps the reader's stall timeout from expiring.
            sender.send_frame(BackupFrameKind::Chunk, &[]).await?;
            continue;
        };
        sender.send_frame(BackupFrameKind::Chunk, &attachment_header(&file)).await?;
        for chunk in content.chunks(limits::BLOB_CHUNK_BYTES) {
            sender.send_frame(BackupFrameKind::Chunk, chunk).await?;
        }
    }
    Ok(missing)
}

/// Streams the audio of these messages chunk by chunk, since it may total gigabytes. Returns how many are incomplete on
/// the reachable nodes.
async fn send_messages(context: &NodeContext, ids: &[RecordingId], sender: &mut Sender) -> Result<u64, String> {
    let cluster = &context.cluster;
    let mut incomplete = 0;
    for id in ids {
        if !catalog::row_exists(&*cluster.rows(), *id) {
            // Deleted since the copy. Erased data must not appear in a new backup.
            continue;
        }
        // Sent even if no audio follows, so that the reader does not time out while we wait for an unresponsive node.
        sender.send_frame(BackupFrameKind::Message, &id.0.to_be_bytes()).await?;
        let layout = Layout::find(cluster, *id).await;
        let (mut sent, count) = (0, layout.chunks.len());
        for part in &layout.chunks {
            let fetched = part.fetch(cluster, *id).await;
            let Some(mut audio) = fetched.chunk else {
                if fetched.has_unreachable_replica {
                    // Every remaining chunk would wait for that node too.
                    break;
                }
                continue;
            };
            sent += 1;
            if sent < count {
                audio.resize(chunk::MAX_BYTES, 0);
            }
            sender.send_frame(BackupFrameKind::Chunk, &audio).await?;
        }
        incomplete += u64::from(count == 0 || sent < count || layout.damaged_ms() > 0);
    }
    Ok(incomplete)
}
