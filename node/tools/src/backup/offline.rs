//! Takes a backup from the data directory of a stopped node. The store is not modified; unapplied log entries are
//! applied in memory.

use std::path::Path;

use strowger_audio::recording::attachments::AttachmentStore;
use strowger_audio::recording::chunk;
use strowger_audio::recording::store::Store;
use strowger_cluster::identity::Identity;
use strowger_cluster::offline::{AsOf, RawStore, Replay};
use strowger_model::cluster::meta::MetaRow;
use strowger_model::conversation::AttachmentFile;
use strowger_model::encoding::decode_row;
use strowger_model::ids::{NodeId, RecordingId};
use strowger_model::ports::Table;
use strowger_model::recording::RecordingRow;
use strowger_platform::blobs::BlobStore;
use strowger_service::operations::backup_stream::{ReferencedAudio, attachment_header};

use crate::backup::create::{BackupFiles, Encryption, OmittedFiles, WriteTarget};
use crate::backup::encryption::BackupKey;
use crate::backup::{FileHash, Manifest, export};

/// Writes the backup into `dir`, except for the manifest.
pub(crate) fn write(
    node: &RawStore,
    (data, identity): (&Path, &Identity),
    dir: &Path,
    with_recordings: bool,
    encryption: &Encryption,
) -> Result<(Manifest, OmittedFiles), String> {
    let to_message = |error: std::io::Error| error.to_string();
    let (replay, meta) = catch_up(node, NodeId(identity.node))?;
    let key = encryption.key_for(meta.feature_level, meta.key_saved);
    let exported = export::write_rows(&replay, AsOf::Applied, &dir.join("rows"), key.map(|key| key.seal("rows")))?;
    let mut files = BackupFiles::new(dir, key).map_err(to_message)?;
    files.completed.push(FileHash::compute(dir, "rows").map_err(to_message)?);
    for id in &exported.blobs {
        // Read the file directly, because `BlobStore::read` would delete it if it is corrupt.
        let content = std::fs::read(BlobStore::new(data.join("blobs")).path(*id)).ok();
        let content = content.filter(|content| *blake3::hash(content).as_bytes() == id.0);
        files.begin(format!("blobs/{}", hex::encode(id.0))).map_err(to_message)?;
        files.add(&content.ok_or_else(|| format!("audio file {id} is missing or corrupt on this node"))?)?;
        files.end().map_err(to_message)?;
    }
    let mut audio = ReferencedAudio::default();
    let mut attachment_files = Vec::new();
    replay.for_each(AsOf::Applied, &Table::ALL, |table, _, value| {
        audio.visit_row(table, &value);
        if table == Table::Attachment {
            attachment_files.extend(AttachmentFile::from_row(&value));
        }
        Ok(())
    })?;
    let attachments = copy_attachments(data, &attachment_files, &mut files)?;
    if with_recordings {
        audio.messages.append(&mut audio.recordings);
    }
    let (store, mut incomplete) = (Store::new(data), 0);
    for id in audio.messages {
        let row = replay.rows(AsOf::Applied).get(Table::Recording, &id.0.to_be_bytes());
        if let Some(row) = row.and_then(|row| decode_row::<RecordingRow>(&row)) {
            incomplete += u64::from(copy_audio(&store, id, &mut files)? < row.samples.max(1));
            files.end().map_err(to_message)?;
        }
    }
    files.sync().map_err(to_message)?;
    eprintln!(
        "the node is stopped: this backup has its data as of {}; other nodes may have newer data",
        exported.meta.now
    );
    let omitted = OmittedFiles {
        attachments,
        recordings: audio.recordings.len() as u64,
        incomplete,
        skipped_no_space: files.skipped_no_space,
    };
    let manifest = exported.manifest(&identity.cluster.to_string(), &identity.name, identity.node);
    Ok((Manifest { files: files.completed, key_id: key.map(BackupKey::id), ..manifest }, omitted))
}

/// Applies the rest of the log, up to the first entry that cannot be applied.
pub(super) fn catch_up(node: &RawStore, id: NodeId) -> Result<(Replay, MetaRow), String> {
    let entries = node.unapplied().map_err(|error| error.to_string())?;
    let (state, machine) = export::machine();
    let mut replay = Replay::from_stopped_node(node, machine);
    replay.load()?;
    let failure = entries.iter().enumerate().find_map(|(at, entry)| Some((at, replay.apply(entry).err()?)));
    if let Some((applied, reason)) = failure {
        replay.load()?;
        entries[..applied].iter().try_for_each(|entry| replay.apply(entry))?;
        eprintln!("{reason}: the last {} log entries are not in this backup", entries.len() - applied);
    }
    if let Some(index) = state.read().diverged_at(id) {
        return Err(format!("this node's state diverged from the cluster's at entry {index}"));
    }
    let meta = state.read().meta.clone();
    Ok((replay, meta))
}

/// Copies the attachments into the pack file. Returns the number that are missing or corrupt.
fn copy_attachments(
    data: &Path,
    attachment_files: &[AttachmentFile],
    files: &mut BackupFiles<'_>,
) -> Result<u64, String> {
    if !attachment_files.is_empty() {
        files.begin_attachments().map_err(|error| error.to_string())?;
    }
    let (store, mut missing) = (AttachmentStore::new(data), 0);
    for file in attachment_files {
        match store.get(file) {
            Some(content) => {
                files.add(&attachment_header(file))?;
                files.add(&content)?;
            }
            None => missing += 1,
        }
    }
    files.end().map_err(|error| error.to_string())?;
    Ok(missing)
}

/// Copies the intact chunks of a recording. Returns the number of samples copied.
fn copy_audio(store: &Store, id: RecordingId, files: &mut BackupFiles<'_>) -> Result<u64, String> {
    files.target = WriteTarget::Message(id);
    let (mut samples, mut padding) = (0, 0);
    for (number, header) in store.chunks(id) {
        let stored = store.read_chunk(id, number).unwrap_or_default();
        if let Some(bytes) = chunk::verified_bytes(id, &stored) {
            files.add(&vec![0; padding])?;
            files.add(bytes)?;
            padding = chunk::MAX_BYTES - bytes.len();
            samples += u64::from(header.samples);
        }
    }
    Ok(samples)
}
