//! Checks the encodings of all command and row types against the listings recorded in `frozen/`. Unchanged encodings
//! keep mixed-version clusters compatible and older data readable.

use std::path::Path;

use serde::Serialize;
use serde::de::DeserializeOwned;
use strowger_kit::frozen::Listing;
use strowger_model::cluster::meta::MetaRow;
use strowger_model::command::{Command, Reply};
use strowger_model::conversation::{MessageContent, MessageId};
use strowger_model::crm::segmentation::{ProfileCounts, SegmentationRow};
use strowger_model::crm::undo_journal::{ImportRun, JournalEntry};
use strowger_model::crm::{ImportRow, MergedRow, RejectedRow};
use strowger_model::deadline::Deadline;
use strowger_model::encoding::{decode_row, encode_positional, encode_row};
use strowger_model::levels;
use strowger_model::operations::event::EventRow;
use strowger_model::operations::job_cursor::{ClusterJob, JobCursor};
use strowger_model::pbx::registration::{Binding, Register};
use strowger_model::ports::{FEATURE_LEVEL, Table};
use strowger_state::divergence::CompareRow;
use strowger_state::table::RowKey;
use strowger_state::tables::{self, Declaration, Key, Visitor};

/// Adds a table's declared row type to a listing.
struct RowType(Table, Listing);

impl Visitor for RowType {
    fn table<R: Serialize + DeserializeOwned, K: RowKey>(&mut self, table: &'static Declaration<R, K>) {
        if table.table == self.0 && !matches!(table.key, Key::Raw(_)) {
            let name = strowger_kit::frozen::stored_name::<R>();
            self.1 = std::mem::take(&mut self.1).with_type::<R>(&name, encode_row, decode_row);
        }
    }
}

/// Adds the types stored in `table`, as values or as keys, to the listing. The row type normally comes from the table's
/// declaration, so only raw tables and renamed types need their own match arm.
fn add_table_types(listing: Listing, table: Table) -> Listing {
    macro_rules! rows {
        ($($row:ty),*) => {{
            listing$(.with_type::<$row>(&strowger_kit::frozen::stored_name::<$row>(), encode_row, decode_row))*
        }};
    }
    match table {
        Table::Meta => rows!(MetaRow, CompareRow),
        Table::ComposeDraft => listing.with_type::<strowger_model::conversation::ComposeDraftRow>(
            "ComposeDraftRow",
            encode_row,
            decode_row,
        ),
        Table::ChangeLog => listing.with_type::<strowger_model::operations::change_log::ChangeLogRow>(
            "ChangeLogRow",
            encode_row,
            decode_row,
        ),
        Table::Summary => {
            listing.with_type::<strowger_model::transcript::summary::SummaryRow>("SummaryRow", encode_row, decode_row)
        }
        Table::ConversationDraft => listing.with_type::<MessageContent>("Body", encode_row, decode_row),
        Table::ConversationIndex => rows!(MessageId),
        Table::Timer => rows!(Deadline),
        Table::Reply => rows!(Reply),
        Table::Event => rows!(EventRow),
        Table::JobCursor => rows!(ClusterJob, JobCursor),
        Table::CustomerImport => rows!(ImportRow, RejectedRow, ImportRun, JournalEntry),
        Table::Merged => rows!(MergedRow),
        Table::Segmentation => rows!(SegmentationRow, ProfileCounts),
        // These tables share their row type with another table, which already lists it.
        Table::ClosedConversation | Table::Erased => listing,
        _ => {
            let mut visitor = RowType(table, listing);
            tables::visit(&mut visitor);
            visitor.1
        }
    }
}

#[test]
fn command_and_row_encodings_are_frozen() {
    let commands = Listing::default().with_type::<Command>("Command", encode_row, decode_row);
    let listing = Table::ALL.into_iter().fold(commands, add_table_types);
    let listing = listing.with_positional_type::<Register>("RegisterInOrder", 29, encode_positional, decode_row);
    let listing = listing.with_positional_type::<Binding>("BindingInOrder", 25, encode_positional, decode_row);
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/state_machine/encoding/frozen");
    listing.check(&dir, FEATURE_LEVEL);

    let mut recorded = strowger_kit::frozen::recorded_levels(&dir, levels::FIRST_DERIVED);
    // Skip the address types defined in other crates.
    recorded.retain(|name, _| !name.ends_with("::V4") && !name.ends_with("::V6"));
    let declared = levels::DECLARED.keys().copied();
    for name in recorded.keys().map(String::as_str).chain(declared) {
        assert_eq!(
            levels::DECLARED.get(name),
            recorded.get(name),
            "{name}: src/levels/declared.rs (left) must state the level of the listings (right)"
        );
    }
}

#[test]
fn table_numbers_are_frozen() {
    let numbers = Table::ALL.map(|table| (table as u8, table.name()));
    let frozen = [
        (1, "meta"),
        (2, "node"),
        (3, "address"),
        (4, "site"),
        (5, "registration"),
        (6, "call"),
        (7, "agent"),
        (8, "queue"),
        (9, "timer"),
        (10, "reply"),
        (11, "event"),
        (12, "figure"),
        (13, "blob"),
        (14, "secret"),
        (15, "trunk"),
        (47, "breaker"),
        (16, "blocklist"),
        (17, "outage"),
        (24, "leftover"),
        (25, "failing"),
        (28, "place"),
        (29, "callback"),
        (30, "hours"),
        (36, "unreached"),
        (37, "spending"),
        (38, "bill"),
        (39, "ban"),
        (40, "token"),
        (41, "phone"),
        (46, "forwarding"),
        (48, "target"),
        (49, "canary"),
        (50, "subscription"),
        (51, "campaign"),
        (45, "lead_list"),
        (57, "message"),
        (58, "case_sum"),
        (59, "erasure"),
        (62, "progress"),
        (55, "acknowledgement"),
        (54, "alarm"),
        (53, "dead_letter"),
        (52, "removed"),
        (64, "cdr"),
        (65, "cdr_by_call"),
        (66, "customer"),
        (67, "record"),
        (68, "record_by_customer"),
        (70, "customer_by_number"),
        (71, "customer_by_name"),
        (72, "interaction"),
        (73, "customer_import"),
        (74, "history"),
        (75, "history_by_age"),
        (76, "merged"),
        (77, "faq"),
        (79, "owed"),
        (80, "interval"),
        (81, "interval_outcome"),
        (85, "contact"),
        (87, "statement"),
        (89, "case"),
        (90, "explanation"),
        (91, "case_index"),
        (92, "standing"),
        (93, "customer_by_segment"),
        (94, "task"),
        (95, "task_index"),
        (96, "opt_out"),
        (100, "audit"),
        (110, "recording"),
        (112, "erased"),
        (113, "tombstone"),
    ];
    for entry in frozen {
        assert!(numbers.contains(&entry), "{entry:?} is part of keys on disk");
    }
}
