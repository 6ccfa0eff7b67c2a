//! Makes utoipa describe typed ids and timestamps as the plain strings that they are in JSON.

use utoipa_config::Config;

/// The types of `strowger_types::wire`. One that is missing here fails to compile in a schema.
///
/// A build dependency on that crate would give the host's `serde_json` other features in test builds, and everything
/// that depends on utoipa would be compiled twice.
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
