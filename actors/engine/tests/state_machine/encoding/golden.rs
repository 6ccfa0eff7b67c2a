//! Golden log tests: the state machine's behaviour at a sealed (released) feature level must never change.
//!
//! Each level's golden log contains command sequences ("runs") that start from an empty state, each followed by the
//! state hash that the release produced. `make record WHAT=golden` selects the runs from logs captured from this test
//! suite.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use strowger_kit::frozen::{hex, releases};
use strowger_kit::log_text;
use strowger_model::command::Reply;
use strowger_model::command::codec::{decode_command, decode_reply};
use strowger_model::encoding::names::visit_names;
use strowger_model::levels::DECLARED;
use strowger_model::ports::{FEATURE_LEVEL, Machine};

use crate::rows::Replica;

/// Name suffixes of the enums whose variants are commands or subcommands.
const COMMAND_ENUMS: [&str; 4] = ["Command::", "Action::", "Change::", "Observation::"];
/// Enums with those suffixes that are row data, not commands.
const ROW_ENUMS: [&str; 4] = ["ImportedChange::", "LeadChange::", "ManualAction::", "SweepAction::"];

fn read(level: u32) -> io::Result<String> {
    let path = releases::golden_log(level);
    let file = File::open(&path)?;
    if path.extension().is_some_and(|suffix| suffix == "gz") {
        io::read_to_string(GzDecoder::new(file))
    } else {
        io::read_to_string(file)
    }
}

fn write(level: u32, text: &str) -> io::Result<()> {
    let file = File::create(releases::golden_log(level))?;
    let mut encoder = GzEncoder::new(file, Compression::best());
    encoder.write_all(text.as_bytes())?;
    encoder.try_finish()
}

/// Applies one log entry. Returns the names of the variants and fields used by the commands that were accepted.
fn apply(replica: &mut Replica, line: &str) -> BTreeSet<String> {
    let (meta, batch) = log_text::parse(line);
    let mut names = BTreeSet::new();
    for (proposal, reply) in batch.iter().zip(replica.apply(meta, &batch)) {
        if !matches!(decode_reply(&reply), Some(Reply::Refused(_))) {
            let command = decode_command(&proposal.command);
            visit_names(&command, &mut |name| names.extend([name.to_string()]));
        }
    }
    names
}

/// Replays a golden log and checks its state hashes. Also checks that every command introduced at `level` succeeds at
/// least once in the log.
fn verify(text: &str, level: u32) {
    let (mut replica, mut covered, mut title) = (Replica::new(), BTreeSet::new(), "the first run");
    assert!(text.lines().last().is_some_and(|line| line.starts_with("hash ")));
    for line in text.lines() {
        if let Some(name) = line.strip_prefix("run ") {
            (replica, title) = (Replica::new(), name);
        } else if let Some(golden) = line.strip_prefix("hash ") {
            crate::encoding::tables::assert_as_declared(&replica, title);
            assert_eq!(replica.state.read().meta.feature_level, level, "{title}");
            assert_eq!(
                hex(&replica.machine.state_hash()),
                golden,
                "a decision of level {level} has changed in {title}: gate it with has_level({FEATURE_LEVEL})"
            );
        } else {
            covered.extend(apply(&mut replica, line));
        }
    }
    let added = DECLARED.iter().filter(|(_, since)| level > 1 && **since == level);
    let missing: Vec<&str> = added
        .map(|(name, _)| *name)
        .filter(|name| !ROW_ENUMS.iter().any(|kind| name.starts_with(kind)))
        .filter(|name| COMMAND_ENUMS.iter().any(|kind| name.contains(kind)) && !covered.contains(*name))
        .collect();
    assert!(missing.is_empty(), "no core test succeeds with {missing:?}");
}

#[test]
fn sealed_levels_replay_to_their_golden_hashes() {
    for level in 1..=releases::sealed_level() {
        let text = read(level).expect("a release has a golden log");
        verify(&text, level);
    }
}

#[test]
fn ignored_dtmf_digit_keeps_its_level_2_hash() {
    let (text, mut replica) = (include_str!("ignored-dtmf.log"), Replica::new());
    for line in text.lines().filter(|line| line.starts_with("entry ")) {
        apply(&mut replica, line);
    }
    let hash = format!("hash {}", hex(&replica.machine.state_hash()));
    assert_eq!(text.lines().last(), Some(hash.as_str()));
}

/// A command sequence captured from a test, formatted for a golden log.
struct Run {
    text: String,
    /// What the run covers: the variant and field names in its accepted commands, and the module of the test that
    /// produced it.
    covers: BTreeSet<String>,
}

fn captured_runs(path: &Path, level: u32) -> Vec<Run> {
    let test = path.file_name().expect("a file").to_string_lossy();
    let module = test.splitn(3, "::").take(2).collect::<Vec<_>>().join("::");
    let text = std::fs::read_to_string(path).expect("a captured log");
    let lines: Vec<&str> = text.lines().collect();
    let runs = lines.chunk_by(|line, next| log_text::parse(line).0.index < log_text::parse(next).0.index);
    runs.filter(|lines| lines[0].starts_with("entry 1 "))
        .filter_map(|lines| {
            let mut replica = Replica::new();
            let names = lines.iter().flat_map(|line| apply(&mut replica, line));
            let covers = names.chain([module.clone()]).collect();
            let hash = hex(&replica.machine.state_hash());
            let text = format!("run {test}\n{}\nhash {hash}\n", lines.join("\n"));
            (replica.state.read().meta.feature_level == level).then_some(Run { text, covers })
        })
        .collect()
}

#[test]
#[ignore = "make record WHAT=golden"]
fn record_the_open_level() {
    let level = releases::sealed_level() + 1;
    let directory = std::env::var_os(log_text::CAPTURE).expect("captured logs");
    let entries = std::fs::read_dir(directory).expect("a directory");
    let paths: BTreeSet<PathBuf> = entries.flatten().map(|entry| entry.path()).collect();
    let mut runs: Vec<Run> = paths.iter().flat_map(|path| captured_runs(path, level)).collect();
    // Greedy set cover: repeatedly pick the run that covers the most new names per byte.
    let mut text = String::new();
    let gain = |run: &&Run| (run.covers.len() << 32) / run.text.len();
    while let Some(best) = runs.iter().max_by_key(gain) {
        text += &best.text;
        let covered = best.covers.clone();
        runs.retain_mut(|run| {
            run.covers.retain(|name| !covered.contains(name));
            !run.covers.is_empty()
        });
    }
    verify(&text, level);
    write(level, &text).expect("the sources are writable");
}
