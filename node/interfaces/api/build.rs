//! Makes utoipa describe typed ids and timestamps as the plain strings that they are in JSON.

use utoipa_config::Config;

/// The types in `strowger_types::wire`. A schema that uses a type missing from this list fails to compile.
///
/// The names are repeated here rather than imported. A build dependency on that crate would enable different
/// `serde_json` features for the host in test builds, so everything that depends on utoipa would be compiled twice.
const WIRE_STRINGS: &[&str] = &[
    "Timestamp",
    "AttachmentId",
    "CallId",
    "CaseId",
    "CdrId",
    "CustomerId",
    "ErasureId",
    "ImportRunId",
    "InteractionId",
    "LegId",
    "ListId",
    "NodeId",
    "RecordingId",
    "ReviewId",
    "TaskId",
    "TokenId",
];

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    WIRE_STRINGS.iter().fold(Config::new(), |config, name| config.alias_for(name, "String")).write_to_file();
}
