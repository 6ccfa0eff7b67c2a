//! Archives attachment files before the log segment or base backup that refers to them, so that attachments can be
//! restored for every point in the recovery window. All functions do blocking I/O.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;

use strowger_audio::recording::attachments::AttachmentStore;
use strowger_cluster::log_copy::LogEntry;
use strowger_model::command::Command;
use strowger_model::command::codec::decode_command;
use strowger_model::conversation::{AttachmentFile, ConversationChange};
use strowger_model::ports::Table;
use strowger_model::scan::scan_all;
use strowger_platform::operator_error::OperatorError;
use strowger_service::NodeContext;
use tokio::runtime::Handle;

use super::catalog::read_error;
use super::repository::{Repository, is_damage, name_fields};
use crate::backup::restore::restore_error;

pub(super) const DIRECTORY: &str = "attachments";
/// MessagePack prefixes of the commands that can complete an upload, so that other commands need not be decoded.
const PREFIXES: [&[u8]; 2] = [b"\x81\xacConversation", b"\x81\xa5Given"];
/// If a segment completes more uploads than this, as after an outage, the archive is listed first, so that a retry
/// skips the files that are already archived.
const UNLISTED_MAX: usize = 32;

/// Archives the uploads that these entries complete.
pub(super) fn archive_logged(context: &NodeContext, timeline: &Repository, entries: &[LogEntry]) -> io::Result<()> {
    let files: Vec<AttachmentFile> = entries
        .iter()
        .flat_map(|entry| &entry.proposals)
        .filter(|proposal| PREFIXES.iter().any(|prefix| proposal.command.starts_with(prefix)))
        .filter_map(|proposal| completed_upload(&decode_command(&proposal.command)?))
        .collect();
    if files.len() > UNLISTED_MAX {
        return archive_missing(context, timeline, files);
    }
    files.into_iter().try_for_each(|file| archive(context, timeline, file))
}

/// Archives the stored attachments that the archive has lost, or that were unavailable before.
pub(super) fn audit(context: &NodeContext, timeline: &Repository) -> io::Result<()> {
    let rows = context.cluster.rows();
    let stored = scan_all(&*rows, Table::Attachment, Vec::new(), None);
    let files = stored.filter_map(|(_, row)| AttachmentFile::from_row(&row)).collect();
    archive_missing(context, timeline, files)
}

pub(super) fn archive_missing(
    context: &NodeContext,
    timeline: &Repository,
    files: Vec<AttachmentFile>,
) -> io::Result<()> {
    if files.is_empty() {
        return Ok(());
    }
    let names = timeline.list(DIRECTORY)?;
    let archived: BTreeSet<[u64; 1]> = names.iter().filter_map(|name| name_fields(name)).collect();
    files
        .into_iter()
        .filter(|file| !archived.contains(&[file.id.0]))
        .try_for_each(|file| archive(context, timeline, file))
}

/// Fetches the files into the data directory `data`, or only verifies them. Returns a description of each loss.
pub(super) fn restore(
    timeline: &Repository,
    files: &[AttachmentFile],
    data: Option<&Path>,
) -> Result<Vec<String>, OperatorError> {
    let (store, mut losses) = (data.map(AttachmentStore::new), Vec::new());
    for file in files {
        match timeline.get(&object_name(file)) {
            Ok(content) if file.matches(&content) => {
                if let Some(store) = &store {
                    store.put(file.id, &content).map_err(restore_error)?;
                }
            }
            Ok(_) => losses.push(format!("{}: checksum mismatch", file.id)),
            Err(error) if is_damage(&error) => losses.push(format!("{}: {error}", file.id)),
            Err(error) => return Err(read_error(error)),
        }
    }
    Ok(losses)
}

fn archive(context: &NodeContext, timeline: &Repository, file: AttachmentFile) -> io::Result<()> {
    if context.stop.is_cancelled() {
        return Err(io::Error::other("the node is shutting down"));
    }
    match Handle::current().block_on(context.attachments.read_file(file)) {
        Ok(content) => timeline.put(&object_name(&file), &content),
        // An unreadable attachment raises its own alarm, and must not stall the rest of the backup. `audit` retries it
        // later.
        Err(error) => {
            tracing::warn!(error = error.what, "attachment not archived");
            Ok(())
        }
    }
}

fn completed_upload(command: &Command) -> Option<AttachmentFile> {
    if let Command::Authored(authored) = command {
        completed_upload(&authored.command)
    } else if let Command::Conversation { change, .. } = command
        && let ConversationChange::CompleteUpload { file, hash, .. } = &**change
    {
        Some(file.content_file(*hash))
    } else {
        None
    }
}

fn object_name(file: &AttachmentFile) -> String {
    format!("{DIRECTORY}/{}", file.id.0)
}
