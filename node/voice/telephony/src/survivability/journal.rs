//! An on-disk journal of calls connected without quorum. Each call has one file, which is kept until its CDR is
//! committed.
//!
//! Calls never wait for the journal. If the disk is full, the CDR is committed from memory.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use strowger_actors::limits::PROPOSE_TIMEOUT;
use strowger_model::call::cdr::CdrRow;
use strowger_model::command::{Command, Reply};
use strowger_model::crm::Direction;
use strowger_model::encoding::{decode_row, encode_row};
use strowger_model::ids::CallId;
use strowger_platform::atomic_file;
use strowger_platform::operator_error::code;
use tokio::task::spawn_blocking;
use tracing::{error, info};

use super::log::LocalLog;
use crate::Shared;

const DIRECTORY: &str = "emergency";

/// How often the entries of live calls are refreshed, and commits retried.
const INTERVAL: Duration = Duration::from_secs(1);

pub(super) async fn run(shared: Arc<Shared>, log: Arc<LocalLog>) {
    let directory = shared.disk.dir().join(DIRECTORY);
    let read_from = directory.clone();
    // Each CDR, and whether it is final. Those left by an earlier process always are.
    let mut entries = spawn_blocking(move || read(&read_from)).await.unwrap_or_default();
    loop {
        for entry in log.cdrs() {
            let call = entry.0.call;
            if entries.get(&call) == Some(&entry) {
                continue;
            }
            raise_alarm(&shared, &entry.0);
            let (path, bytes) = (directory.join(call.to_string()), encode_row(&entry.0));
            if let Ok(Err(reason)) = spawn_blocking(move || atomic_file::write(&path, &bytes)).await {
                error!(%call, %reason, "cannot journal an emergency call");
            }
            entries.insert(call, entry);
        }
        while shared.cluster.lease_valid()
            && let Some((cdr, _)) = entries.values().find(|(_, is_final)| *is_final)
            && commit(&shared, cdr).await
        {
            let (call, path) = (cdr.call, directory.join(cdr.call.to_string()));
            info!(%call, "committed the CDR of a call connected without quorum");
            shared.alarms.clear(code::EMERGENCY_CALL, &cdr.from);
            // If the file stays, it is proposed again after a restart, without effect.
            let _ = spawn_blocking(move || std::fs::remove_file(path)).await;
            log.forget(call);
            entries.remove(&call);
        }
        tokio::select! {
            () = log.changed.notified() => {}
            () = tokio::time::sleep(INTERVAL), if !entries.is_empty() => {}
        }
    }
}

async fn commit(shared: &Shared, cdr: &CdrRow) -> bool {
    let command = Command::LocalCallEnded(Box::new(cdr.clone()));
    let is_readable = shared.state.read().has_level(command.feature_level());
    is_readable && shared.commands.propose(&command, PROPOSE_TIMEOUT).await == Ok(Reply::Done)
}

/// The replicated state cannot raise the call's alarm before the CDR is committed, so it is raised locally.
fn raise_alarm(shared: &Shared, cdr: &CdrRow) {
    if cdr.direction == Direction::Out {
        let what = format!("extension {} called {} while there was no quorum", cdr.from, cdr.to);
        let next = "send someone to that phone, and someone to meet the responders";
        shared.alarms.critical(code::EMERGENCY_CALL, &cdr.from, what, next);
    }
}

fn read(directory: &Path) -> BTreeMap<CallId, (CdrRow, bool)> {
    let files = std::fs::read_dir(directory).into_iter().flatten().flatten();
    let complete = files.map(|file| file.path()).filter(|path| path.extension().is_none());
    let cdrs = complete.filter_map(|path| {
        let cdr = std::fs::read(&path).ok().and_then(|bytes| decode_row::<CdrRow>(&bytes));
        if cdr.is_none() {
            error!(path = %path.display(), "cannot read the journal entry of an emergency call");
        }
        cdr
    });
    cdrs.map(|cdr| (cdr.call, (cdr, true))).collect()
}
