//! The encodings of everything a log or a row may hold, recorded in `frozen/`. They keep nodes of
//! two versions able to understand each other, and each node able to read its older data.

use std::path::Path;

use strowger_core::acd::abandoned::UnreachedRow;
use strowger_core::acd::agent::AgentRow;
use strowger_core::acd::callback::CallbackRow;
use strowger_core::acd::explanation::Explanation;
use strowger_core::acd::last_contact::ContactRow;
use strowger_core::acd::outage::OutageRow;
use strowger_core::acd::saved_position::PlaceRow;
use strowger_core::acd::shift::ShiftRow;
use strowger_core::acd::web_callback::WebCallbackLog;
use strowger_core::call::CallRow;
use strowger_core::call::cdr::CdrRow;
use strowger_core::clients::storage::ClientStorageRow;
use strowger_core::cluster::address::{AddressRow, NodeRow};
use strowger_core::cluster::meta::MetaRow;
use strowger_core::cluster::orphaned_leg::OrphanedLegRow;
use strowger_core::conversation::sms::SmsPartsRow;
use strowger_core::conversation::{
    AccountRow, AttachmentRow, Content as Body, ConversationRow, Message, MessageId,
};
use strowger_core::crm::case_sum::CaseSumRow;
use strowger_core::crm::journal::{ImportRun, JournalEntry};
use strowger_core::crm::segmentation::{SortingRow, StandingCounts};
use strowger_core::crm::{
    Case, Customer, ErasureRow, ImportRow, Interaction, MergedRow, Owed, Record, Reject, Version,
};
use strowger_core::desktop::faq::FaqRow;
use strowger_core::encoding::encode_in_order;
use strowger_core::fax::FaxMailRow;
use strowger_core::levels;
use strowger_core::operations::alarm::AcknowledgementRow;
use strowger_core::operations::condition::Condition;
use strowger_core::operations::dead_letter::DeadLetterRow;
use strowger_core::operations::event::EventRow;
use strowger_core::operations::progress::{Duty, ProgressRow};
use strowger_core::operations::quarantine::QuarantineRow;
use strowger_core::operations::removed::RemovedRow;
use strowger_core::outbound::campaign::CampaignRow;
use strowger_core::outbound::compliance::ComplianceRow;
use strowger_core::outbound::task::{OptOut, Task};
use strowger_core::pbx::blocklist::BlockRow;
use strowger_core::pbx::business_hours::HoursRow;
use strowger_core::pbx::forwarding::ForwardingRow;
use strowger_core::pbx::phone::FailingRow;
use strowger_core::pbx::provisioning::PhoneRow;
use strowger_core::pbx::registration::{Binding, Register, RegistrationRow};
use strowger_core::pbx::subscription::SubscriptionRow;
use strowger_core::ports::Table;
use strowger_core::quality::ReviewRow;
use strowger_core::quality::score::ScoreRow;
use strowger_core::quality::store::SamplingQuotaRow;
use strowger_core::recording::RecordingRow;
use strowger_core::recording::archive::TombstoneRow;
use strowger_core::security::access::{AuditRow, TokenRow};
use strowger_core::security::ban::BanRow;
use strowger_core::security::spending::{BillRow, SpendingRow};
use strowger_core::security::usage::UsageRow;
use strowger_core::security::user::UserRow;
use strowger_core::state::command::{Command, Reply};
use strowger_core::state::engine::compare::CompareRow;
use strowger_core::state::{Deadline, FEATURE_LEVEL, SiteRow, decode_row, encode_row};
use strowger_core::statistics::counted::OutcomeTally;
use strowger_core::statistics::statement::StatementRow;
use strowger_core::statistics::tally::{FigureRow, Tally};
use strowger_core::targets::TargetRow;
use strowger_core::targets::canary::CanaryRow;
use strowger_core::training::TrainingRow;
use strowger_core::transcript::TranscriptRow;
use strowger_core::trunk::TrunkRow;
use strowger_core::voicemail::mailbox::MessageRow;
use strowger_frozen::Listing;

/// Adds the types of a table's values, or of its keys.
fn table(listing: Listing, table: Table) -> Listing {
    macro_rules! rows {
        ($($row:ty),*) => {{
            listing$(.of::<$row>(stringify!($row), encode_row, decode_row))*
        }};
    }
    match table {
        Table::Meta => rows!(MetaRow, CompareRow),
        Table::Node => rows!(NodeRow),
        Table::Address => rows!(AddressRow),
        Table::Site => rows!(SiteRow),
        Table::Registration => rows!(RegistrationRow),
        Table::Call => rows!(CallRow),
        Table::Conversation => rows!(ConversationRow),
        Table::SmsParts => rows!(SmsPartsRow),
        Table::Account => rows!(AccountRow),
        Table::ConversationMessage => rows!(Message),
        Table::ConversationDraft => rows!(Body),
        Table::ConversationIndex => rows!(MessageId),
        Table::Attachment => rows!(AttachmentRow),
        Table::ClosedConversation | Table::AttachmentChunk => listing,
        Table::Agent => rows!(AgentRow),
        // In the key.
        Table::Timer => rows!(Deadline),
        Table::Reply => rows!(Reply),
        Table::Event => rows!(EventRow),
        Table::Figure => rows!(FigureRow),
        Table::Trunk => rows!(TrunkRow),
        Table::Usage => rows!(UsageRow),
        Table::Spending => rows!(SpendingRow),
        Table::Bill => rows!(BillRow),
        Table::Ban => rows!(BanRow),
        Table::Leftover => rows!(OrphanedLegRow),
        Table::Failing => rows!(FailingRow),
        Table::Place => rows!(PlaceRow),
        Table::Hours => rows!(HoursRow),
        Table::Callback => rows!(CallbackRow),
        Table::Unreached => rows!(UnreachedRow),
        Table::Token => rows!(TokenRow),
        Table::User => rows!(UserRow),
        Table::Phone => rows!(PhoneRow),
        Table::Forwarding => rows!(ForwardingRow),
        Table::Subscription => rows!(SubscriptionRow),
        Table::Message => rows!(MessageRow),
        Table::Campaign => rows!(CampaignRow),
        Table::Task => rows!(Task),
        Table::Compliance => rows!(ComplianceRow),
        Table::Shift => rows!(ShiftRow),
        Table::OptOut => rows!(OptOut),
        Table::ClientStorage => rows!(ClientStorageRow),
        Table::Progress => rows!(Duty, ProgressRow),
        Table::Erasure => rows!(ErasureRow),
        Table::Contact => rows!(ContactRow),
        Table::Statement => rows!(StatementRow),
        Table::Review => rows!(ReviewRow),
        Table::QualityScore => rows!(ScoreRow),
        Table::SamplingQuota => rows!(SamplingQuotaRow),
        Table::Audit => rows!(AuditRow),
        Table::Recording => rows!(RecordingRow),
        Table::Cdr => rows!(CdrRow),
        Table::Customer => rows!(Customer),
        Table::Interaction => rows!(Interaction),
        Table::CustomerImport => rows!(ImportRow, Reject, ImportRun, JournalEntry),
        Table::Owed => rows!(Owed),
        Table::Record => rows!(Record),
        Table::Case => rows!(Case),
        Table::CaseSum => rows!(CaseSumRow),
        Table::History => rows!(Version),
        Table::Merged => rows!(MergedRow),
        Table::WebCallback => rows!(WebCallbackLog),
        Table::Faq => rows!(FaqRow),
        Table::Blocklist => rows!(BlockRow),
        Table::Outage => rows!(OutageRow),
        Table::Target => rows!(TargetRow),
        Table::Canary => rows!(CanaryRow),
        Table::FaxMail => rows!(FaxMailRow),
        Table::Interval => rows!(Tally),
        Table::IntervalOutcome => rows!(OutcomeTally),
        Table::Explanation => rows!(Explanation),
        Table::Removed => rows!(RemovedRow),
        Table::DeadLetter => rows!(DeadLetterRow),
        Table::Quarantine => rows!(QuarantineRow),
        Table::Alarm => rows!(Condition),
        Table::Acknowledgement => rows!(AcknowledgementRow),
        Table::Tombstone => rows!(TombstoneRow),
        Table::Transcript => rows!(TranscriptRow),
        Table::Training => rows!(TrainingRow),
        Table::Standing => rows!(SortingRow, StandingCounts),
        // Keys, empty values, rows of a type that another table has, and bytes of other crates.
        Table::Erased
        | Table::Queue
        | Table::Blob
        | Table::Secret
        | Table::CdrByCall
        | Table::CustomerByNumber
        | Table::CustomerByName
        | Table::RecordByCustomer
        | Table::CaseIndex
        | Table::ReviewIndex
        | Table::TranscriptQueue
        | Table::TaskIndex
        | Table::HistoryByAge
        | Table::CustomerBySegment => listing,
    }
}

#[test]
fn commands_and_rows_keep_their_encodings() {
    let commands = Listing::default().of::<Command>("Command", encode_row, decode_row);
    let all = Table::ALL.into_iter().fold(commands, table);
    let all = all.in_order::<Register>("RegisterInOrder", 27, encode_in_order, decode_row);
    let all = all.in_order::<Binding>("BindingInOrder", 23, encode_in_order, decode_row);
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/centre/frozen");
    all.check(&folder, FEATURE_LEVEL);

    let mut recorded = strowger_frozen::recorded_levels(&folder, levels::FIRST_DERIVED);
    // The address types of other crates.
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
fn tables_keep_their_numbers() {
    let numbers = Table::ALL.map(|table| (table as u8, table.name()));
    let kept = [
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
    for one in kept {
        assert!(numbers.contains(&one), "{one:?} is in keys on disk");
    }
}
