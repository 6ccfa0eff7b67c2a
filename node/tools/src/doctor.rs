//! `strowgerd doctor --data DIR`: checks the data directory of a stopped node.
//!
//! Verifies the checksum of every value, the whole log, and the hash of every audio file and attachment, then loads the
//! state and checks its invariants. Read-only. `strowger doctor` is the counterpart for a running cluster.

use std::path::Path;

use serde_json::{Value, json};
use strowger_cluster::offline::{self, AsOf, RawStore, Replay, StoreInspection, TableSize};
use strowger_engine::PbxMachine;
use strowger_model::conversation::AttachmentFile;
use strowger_model::ports::{FEATURE_LEVEL, Table};
use strowger_state::SharedState;
use strowger_state::store::is_readable;

use strowger_platform::blobs::BlobStore;
use strowger_platform::operator_error::{OperatorError, code, printable};
use strowger_platform::runtime::Output;

/// The remedy for damaged rows and log entries.
const REJOIN: &str = "keep a copy of the data directory for analysis, remove the node from the cluster, delete its \
 data directory and node file, and rejoin: it resyncs from its peers";

#[derive(Debug, Default)]
struct BlobStats {
    files: u64,
    bytes: u64,
}

/// Checks the data directory `data`, and prints its contents and any problems. `has_attachment` reports whether an
/// attachment file is present and intact.
///
/// # Errors
/// [`code::DATA_INTEGRITY`] if there are problems; other codes if a daemon is using the directory, or it has no data.
pub fn run(data: &Path, output: Output, has_attachment: impl Fn(&AttachmentFile) -> bool) -> Result<(), OperatorError> {
    let (state, mut machine) = crate::offline_machine();
    let result = offline::inspect_store(data, &mut machine, is_readable);
    let mut inspection = result
        .map_err(|error| OperatorError::from_error(code::DATA_DIR, &error, REJOIN).at(data.display().to_string()))?;
    // Skip the attachment check if the store is corrupt, since it would only report the same damage again.
    if inspection.restored
        && inspection.finding_count == 0
        && let Err(reason) = check_attachments(&mut inspection, machine, data, has_attachment)
    {
        inspection.add_finding("attachments", reason);
    }
    let blobs = check_state(&mut inspection, &state, data);
    let text = match output {
        Output::Table => format_table(&inspection, &state, &blobs),
        Output::Json => as_json(&inspection, &state, &blobs).to_string() + "\n",
    };
    // If standard output is closed, the exit code still gives the result.
    let _ = std::io::Write::write_all(&mut std::io::stdout(), text.as_bytes());
    match inspection.finding_count {
        0 => Ok(()),
        count => {
            let what = format!("problems found in the data directory: {count}");
            Err(OperatorError::new(code::DATA_INTEGRITY, what, REJOIN).at(data.display().to_string()))
        }
    }
}

/// Checks the state's invariants, and the audio files that its sites reference.
fn check_state(inspection: &mut StoreInspection, state: &SharedState, data: &Path) -> BlobStats {
    let state = state.read();
    if inspection.restored {
        for violation in state.check_invariants() {
            inspection.add_finding("state", violation);
        }
        if state.meta.feature_level > FEATURE_LEVEL {
            let what = format!(
                "the data is at feature level {}, but this version supports up to {FEATURE_LEVEL}",
                state.meta.feature_level
            );
            inspection.add_finding("state", what);
        }
        if let Some(applied) = inspection.applied
            && state.meta.index > applied
        {
            let what = format!("the state is at entry {}, ahead of applied index {applied}", state.meta.index);
            inspection.add_finding("state", what);
        }
    }
    let mut stats = BlobStats::default();
    let store = BlobStore::new(data.join("blobs"));
    match store.verify_all() {
        Err(error) => inspection.add_finding("blobs", error.to_string()),
        Ok(files) => {
            for file in files {
                stats.files += 1;
                match file.content {
                    Ok(bytes) => stats.bytes += bytes,
                    Err(reason) => inspection.add_finding(file.path.display().to_string(), reason),
                }
            }
        }
    }
    for id in &state.needed_blobs() {
        if !store.path(*id).exists() {
            let what = "a configured audio file is missing; the node fetches it once started";
            inspection.add_finding(format!("blob {id}"), what);
        }
    }
    stats
}

fn check_attachments(
    inspection: &mut StoreInspection,
    machine: PbxMachine,
    data: &Path,
    has_attachment: impl Fn(&AttachmentFile) -> bool,
) -> Result<(), String> {
    let store = RawStore::open(data).map_err(|error| error.to_string())?;
    let rows = Replay::from_stopped_node(&store, Box::new(machine));
    rows.for_each(AsOf::Committed, &[Table::Attachment], |_, _, row| {
        if let Some(file) = AttachmentFile::from_row(&row).filter(|file| !has_attachment(file)) {
            let what = "the attachment is missing or corrupt; the node fetches it once started";
            inspection.add_finding(file.id.to_string(), what);
        }
        Ok(())
    })
}

fn mean_value_bytes(size: &TableSize) -> u64 {
    size.value_bytes.checked_div(size.rows).unwrap_or(0)
}

fn or_none(index: Option<u64>) -> String {
    index.map_or_else(|| "none".to_owned(), |index| index.to_string())
}

fn format_table(inspection: &StoreInspection, state: &SharedState, blobs: &BlobStats) -> String {
    let mut lines = vec![
        format!("node {} cluster {} incarnation {}", inspection.node, inspection.cluster, inspection.incarnation),
        format!(
            "log {} purged {} committed {} applied {} vote {}",
            inspection.log.map_or_else(|| "empty".to_owned(), |(first, last)| format!("{first}-{last}")),
            or_none(inspection.purged),
            or_none(inspection.committed),
            or_none(inspection.applied),
            inspection.vote.map_or_else(|| "none".to_owned(), |(term, node)| format!("{term}/{node}")),
        ),
    ];
    if inspection.restored {
        let meta = &state.read().meta;
        let (hash, level) = (hex::encode(meta.hash), meta.feature_level);
        let (index, rows) = (meta.index, hex::encode(inspection.rows_hash));
        lines.push(format!("state hash {hash} entry {index} level {level} rows {rows}"));
    }
    for (name, size) in &inspection.tables {
        lines.push(format!(
            "table {name} rows {} keys {} values {} mean {} largest {}",
            size.rows,
            size.key_bytes,
            size.value_bytes,
            mean_value_bytes(size),
            size.largest
        ));
    }
    lines.push(format!("blobs {} bytes {}", blobs.files, blobs.bytes));
    for finding in &inspection.findings {
        let (location, what) = (printable(&finding.location), printable(&finding.description));
        lines.push(format!("wrong {location}: {what}"));
    }
    lines.push(match inspection.finding_count {
        0 => "fine".to_owned(),
        count => format!("found {count}"),
    });
    lines.join("\n") + "\n"
}

fn as_json(inspection: &StoreInspection, state: &SharedState, blobs: &BlobStats) -> Value {
    let tables = inspection.tables.iter().map(|(name, size)| {
        let stats = json!({
            "rows": size.rows, "key_bytes": size.key_bytes, "value_bytes": size.value_bytes,
            "mean": mean_value_bytes(size), "largest": size.largest,
        });
        ((*name).to_owned(), stats)
    });
    let state = inspection.restored.then(|| {
        let meta = &state.read().meta;
        json!({
            "hash": hex::encode(meta.hash), "index": meta.index,
            "feature_level": meta.feature_level, "rows_hash": hex::encode(inspection.rows_hash),
        })
    });
    let findings = inspection.findings.iter();
    let findings = findings.map(|finding| json!({ "where": finding.location, "what": finding.description }));
    json!({
        "node": format!("node_{}", inspection.node),
        "cluster": inspection.cluster.to_string(),
        "incarnation": inspection.incarnation,
        "vote": inspection.vote.map(|(term, node)| json!({ "term": term, "node": node })),
        "log": inspection.log.map(|(first, last)| json!({ "first": first, "last": last })),
        "purged": inspection.purged,
        "committed": inspection.committed,
        "applied": inspection.applied,
        "voters": inspection.voters,
        "state": state,
        "tables": serde_json::Map::from_iter(tables),
        "blobs": { "files": blobs.files, "bytes": blobs.bytes },
        "wrong": inspection.finding_count,
        "findings": findings.collect::<Vec<_>>(),
    })
}
