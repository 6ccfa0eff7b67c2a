//! Detects files that a backup's rows refer to but that the backup does not contain. A restore proceeds without them
//! only with `--allow-missing`.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;

use strowger_cluster::online_copy::RowsFile;
use strowger_model::conversation::AttachmentFile;
use strowger_model::encoding::decode_row;
use strowger_model::ports::Table;
use strowger_model::voicemail::mailbox::VoicemailRow;
use strowger_platform::operator_error::OperatorError;

use super::RestoreOptions;
use crate::backup::{Manifest, attachments};

/// The maximum number of losses listed in an error. The rest are only counted.
const LISTED_LOSSES_MAX: usize = 20;

/// Describes the attachments and voicemail that are missing from a verified snapshot backup. Call recordings are not
/// checked, because they are optional in a snapshot.
pub(super) fn in_snapshot(manifest: &Manifest, from: &Path) -> io::Result<Vec<String>> {
    let packed = attachments::list(manifest, from)?;
    let audio: BTreeSet<&String> = manifest.voicemails().map(|file| &file.path).collect();
    let mut losses = Vec::new();
    RowsFile::read(&from.join("rows"), |table, _, value| {
        if table == Table::Attachment
            && let Some(file) = AttachmentFile::from_row(value)
            && !packed.contains(&file.id)
        {
            losses.push(format!("attachment {}", file.id));
        } else if table == Table::Voicemail
            && let Some(row) = decode_row::<VoicemailRow>(value)
            && row.is_message()
            && !row.is_lost
            && !audio.contains(&format!("messages/{}", row.id))
        {
            losses.push(format!("voicemail {}", row.id));
        }
    })?;
    Ok(losses)
}

/// Fails with `code` if any file is missing. With `--allow-missing`, prints a warning for each one instead.
pub(super) fn accept(options: &RestoreOptions, code: &'static str, losses: &[String]) -> Result<(), OperatorError> {
    if options.allow_missing {
        for loss in losses {
            eprintln!("warning: not in this backup: {loss}");
        }
    } else if let Some(listed) = losses.chunks(LISTED_LOSSES_MAX).next() {
        let what = format!("the backup has missing or corrupt files ({}): {}", losses.len(), listed.join(", "));
        let next = "use another backup, or add --allow-missing to restore all records without these files";
        return Err(OperatorError::new(code, what, next));
    }
    Ok(())
}
