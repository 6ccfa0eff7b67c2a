//! `strowgerd doctor --data DIR`: checks the data directory of a stopped node.
//!
//! Verifies the checksum of every value, the whole log, and the hash of every audio file and attachment, then loads the
//! state and checks its invariants. Read-only. `strowger doctor` is the counterpart for a running cluster.

use std::path::Path;

use serde_json::{Value, json};
use strowger_cluster::offline::{self, AsOf, RawStore, Replay, StoreInspection, TableSize};
use strowger_engine::ExchangeMachine;
use strowger_model::conversation::AttachmentFile;
use strowger_model::ports::{FEATURE_LEVEL, Table};
use strowger_state::SharedState;
use strowger_state::store::is_readable;

use strowger_platform::blobs::BlobStore;
use strowger_platform::fault::{OperatorError, code, printable};
use strowger_platform::runtime::Output;

/// The remedy for damaged rows and log entries.
const REJOIN: &str = "keep a copy of the data directory for analysis, remove the node from the cluster, delete its \
 data directory and node file, and rejoin: it resyncs from its peers";

#[derive(Debug, Default)]
struct BlobsFound {
    files: u64,
    bytes: u64,
}

/// Checks the data directory `data`, and prints its contents and any problems. `has_attachment` verifies a file.
///
/// # Errors
/// [`code::DATA_INTEGRITY`] if there are problems; other codes if a daemon is using the directory, or it has no data.
pub fn run(data: &Path, output: Output, has_attachment: impl Fn(&AttachmentFile) -> bool) -> Result<(), OperatorError> {
    let (state, mut machine) = crate::offline_machine();
    let surveyed = offline::inspect_store(data, &mut machine, is_readable);
    let mut survey = surveyed
        .map_err(|error| OperatorError::from_error(code::DATA_FOLDER, &error, REJOIN).at(data.display().to_string()))?;
    // Skipped for a corrupt store, whose damage would only be reported twice.
    if survey.restored
        && survey.wrong == 0
        && let Err(why) = examine_attachments(&mut survey, machine, data, has_attachment)
    {
        survey.add_finding("attachments", why);
    }
    let blobs = examine_state(&mut survey, &state, data);
    let text = match output {
        Output::Table => table(&survey, &state, &blobs),
        Output::Json => as_json(&survey, &state, &blobs).to_string() + "\n",
    };
    // If standard output is closed, the exit code still gives the result.
    let _ = std::io::Write::write_all(&mut std::io::stdout(), text.as_bytes());
    match survey.wrong {
        0 => Ok(()),
        wrong => {
            let what = format!("problems found in the data directory: {wrong}");
            Err(OperatorError::new(code::DATA_UNWELL, what, REJOIN).at(data.display().to_string()))
        }
    }
}

/// Checks the state's invariants, and the audio files that its sites reference.
fn examine_state(survey: &mut StoreInspection, state: &SharedState, data: &Path) -> BlobsFound {
    let state = state.read();
    if survey.restored {
        for broken in state.check_invariants() {
            survey.add_finding("state", broken);
        }
        if state.meta.feature_level > FEATURE_LEVEL {
            let what = format!(
                "the data is at feature level {}, but this version supports up to {FEATURE_LEVEL}",
                state.meta.feature_level
            );
            survey.add_finding("state", what);
        }
        if let Some(applied) = survey.applied
            && state.meta.index > applied
        {
            let what = format!("the state is at entry {}, ahead of applied index {applied}", state.meta.index);
            survey.add_finding("state", what);
        }
    }
    let mut found = BlobsFound::default();
    let store = BlobStore::new(data.join("blobs"));
    match store.verify_all() {
        Err(error) => survey.add_finding("blobs", error.to_string()),
        Ok(files) => {
            for file in files {
                found.files += 1;
                match file.content {
                    Ok(bytes) => found.bytes += bytes,
                    Err(why) => survey.add_finding(file.path.display().to_string(), why),
                }
            }
        }
    }
    for id in &state.needed_blobs() {
        if !store.path(*id).exists() {
            let what = "a configured audio file is missing; the node fetches it once started";
            survey.add_finding(format!("blob {id}"), what);
        }
    }
    found
}

fn examine_attachments(
    survey: &mut StoreInspection,
    machine: ExchangeMachine,
    data: &Path,
    has_attachment: impl Fn(&AttachmentFile) -> bool,
) -> Result<(), String> {
    let store = RawStore::open(data).map_err(|why| why.to_string())?;
    let rows = Replay::stopped(&store, Box::new(machine));
    rows.for_each(AsOf::Committed, &[Table::Attachment], |_, _, row| {
        if let Some(file) = AttachmentFile::from_row(&row).filter(|file| !has_attachment(file)) {
            let what = "the attachment is missing or corrupt; the node fetches it once started";
            survey.add_finding(file.id.to_string(), what);
        }
        Ok(())
    })
}

fn mean(size: &TableSize) -> u64 {
    size.value_bytes.checked_div(size.rows).unwrap_or(0)
}

fn or_none(index: Option<u64>) -> String {
    index.map_or_else(|| "none".to_owned(), |index| index.to_string())
}

fn table(survey: &StoreInspection, state: &SharedState, blobs: &BlobsFound) -> String {
    let mut lines = vec![
        format!("node {} cluster {} incarnation {}", survey.node, survey.cluster, survey.incarnation),
        format!(
            "log {} purged {} committed {} applied {} vote {}",
            survey.log.map_or_else(|| "empty".to_owned(), |(first, last)| format!("{first}-{last}")),
            or_none(survey.purged),
            or_none(survey.committed),
            or_none(survey.applied),
            survey.vote.map_or_else(|| "none".to_owned(), |(term, node)| format!("{term}/{node}")),
        ),
    ];
    if survey.restored {
        let meta = &state.read().meta;
        let (hash, level) = (hex::encode(meta.hash), meta.feature_level);
        let (index, rows) = (meta.index, hex::encode(survey.rows_hash));
        lines.push(format!("state hash {hash} entry {index} level {level} rows {rows}"));
    }
    for (name, size) in &survey.tables {
        lines.push(format!(
            "table {name} rows {} keys {} values {} mean {} largest {}",
            size.rows,
            size.key_bytes,
            size.value_bytes,
            mean(size),
            size.largest
        ));
    }
    lines.push(format!("blobs {} bytes {}", blobs.files, blobs.bytes));
    for finding in &survey.findings {
        let (place, what) = (printable(&finding.place), printable(&finding.what));
        lines.push(format!("wrong {place}: {what}"));
    }
    lines.push(match survey.wrong {
        0 => "fine".to_owned(),
        wrong => format!("found {wrong}"),
    });
    lines.join("\n") + "\n"
}

fn as_json(survey: &StoreInspection, state: &SharedState, blobs: &BlobsFound) -> Value {
    let tables = survey.tables.iter().map(|(name, size)| {
        let of = json!({
            "rows": size.rows, "key_bytes": size.key_bytes, "value_bytes": size.value_bytes,
            "mean": mean(size), "largest": size.largest,
        });
        ((*name).to_owned(), of)
    });
    let state = survey.restored.then(|| {
        let meta = &state.read().meta;
        json!({
            "hash": hex::encode(meta.hash), "index": meta.index,
            "feature_level": meta.feature_level, "rows_hash": hex::encode(survey.rows_hash),
        })
    });
    let findings = survey.findings.iter();
    let findings = findings.map(|one| json!({ "where": one.place, "what": one.what }));
    json!({
        "node": format!("node_{}", survey.node),
        "cluster": survey.cluster.to_string(),
        "incarnation": survey.incarnation,
        "vote": survey.vote.map(|(term, node)| json!({ "term": term, "node": node })),
        "log": survey.log.map(|(first, last)| json!({ "first": first, "last": last })),
        "purged": survey.purged,
        "committed": survey.committed,
        "applied": survey.applied,
        "voters": survey.voters,
        "state": state,
        "tables": serde_json::Map::from_iter(tables),
        "blobs": { "files": blobs.files, "bytes": blobs.bytes },
        "wrong": survey.wrong,
        "findings": findings.collect::<Vec<_>>(),
    })
}
