//! The tables of calls, and of their recordings and reviews.

use strowger_model::acd::explanation::RoutingExplanation;
use strowger_model::call::cdr::{CdrRow, read_cdr};
use strowger_model::call::{CallRow, LegRole};
use strowger_model::cluster::orphaned_leg::OrphanedLegRow;
use strowger_model::crm::ownership::SubjectIdentity;
use strowger_model::ids::{CallId, Extension, InteractionId, LegId, RecordingId};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::quality::score::ScoreRow;
use strowger_model::quality::store::{SamplingQuotaRow, review_key, reviews_of};
use strowger_model::quality::{Contact, ReviewRow};
use strowger_model::recording::RecordingRow;
use strowger_model::recording::archive::TombstoneRow;
use strowger_model::scan::scan_all;
use strowger_model::security::spending::BillRow;
use strowger_model::training::TrainingRow;
use strowger_model::transcript::TranscriptRow;
use strowger_model::transcript::summary::SummaryRow;

use super::{Client, Context, Declaration, Erasure, Key, OnRestore, Period, Retention, Subject};

register! {
    CALL<CallRow, CallId> in calls,
    ORPHANED_LEG<OrphanedLegRow, LegId> in orphaned_legs,
    BILL<BillRow, LegId> in bills,
    CDR,
    CDR_BY_CALL,
    EXPLANATION,
    RECORDING,
    TRANSCRIPT,
    TRANSCRIPT_QUEUE,
    SUMMARY,
    TOMBSTONE,
    REVIEW,
    REVIEW_INDEX,
    QUALITY_SCORE,
    SAMPLING_QUOTA,
    TRAINING,
}

pub const CALL: Declaration<CallRow, CallId> = Declaration {
    table: Table::Call,
    level: 1,
    contents: "Live calls",
    key: Key::memory(|row: &CallRow| row.id),
    client: Client::Own(|ctx, row| {
        let caller = row.from.extension.as_ref().filter(|_| row.was_dialled_out());
        row.client.clone().or_else(|| ctx.extension_client(caller?))
    }),
    subject: Subject::Derived,
    parent: None,
    retention: Retention::Until("the call ends"),
    on_restore: OnRestore::Rewind,
};

pub const ORPHANED_LEG: Declaration<OrphanedLegRow, LegId> = Declaration {
    table: Table::OrphanedLeg,
    level: 1,
    contents: "Live calls",
    key: Key::memory(|row: &OrphanedLegRow| row.leg),
    client: Client::Inherited,
    subject: Subject::Derived,
    parent: Some(|ctx, row| Some(ctx.call(row.call))),
    retention: Retention::Until("the call ends"),
    on_restore: OnRestore::Rewind,
};

pub const BILL: Declaration<BillRow, LegId> = Declaration {
    table: Table::Bill,
    level: 1,
    contents: "Live calls",
    key: Key::memory(|row: &BillRow| row.leg),
    client: Client::Inherited,
    subject: Subject::Derived,
    parent: Some(|ctx, row| Some(ctx.call(row.call))),
    retention: Retention::Until("the call ends"),
    on_restore: OnRestore::Rewind,
};

pub const CDR: Declaration<CdrRow> = Declaration {
    table: Table::Cdr,
    level: 1,
    contents: "CDRs: numbers, times, agents, phone addresses, answers, outcomes and notes",
    key: Key::Disk(|row| row.id.0.to_be_bytes().to_vec()),
    client: Client::Own(|_, row| row.client.clone()),
    subject: Subject::Own(
        |_, row| cdr_identity(row),
        Erasure::Custom(|scanner, ctx, value| scanner.scan_cdr(ctx, value)),
    ),
    parent: None,
    retention: Retention::AppendOnly(Period::Records, |age, row| {
        age.since(Some(&row.tenant), Some(row.id.0), row.ended_at)
    }),
    on_restore: OnRestore::Rewind,
};

pub const CDR_BY_CALL: Declaration<[u8; 8]> = Declaration {
    table: Table::CdrByCall,
    level: 1,
    contents: "Indexes",
    key: Key::Raw(|_, value| value.try_into().ok()),
    client: Client::Inherited,
    subject: Subject::Derived,
    parent: Some(|_, key| Some((Table::Cdr, key.to_vec()))),
    retention: Retention::Cascade(&[(Table::Cdr, |rows, key| Vec::from_iter(call_key(rows, key)))]),
    on_restore: OnRestore::Rewind,
};

pub const EXPLANATION: Declaration<RoutingExplanation> = Declaration {
    table: Table::Explanation,
    level: 1,
    contents: "Routing explanations of CDRs and conversations",
    key: Key::Disk(RoutingExplanation::key),
    client: Client::Own(|ctx, row| ctx.queue_client(&row.queue)),
    subject: Subject::None,
    parent: Some(|ctx, row| {
        [ctx.call(row.call), ctx.conversation(InteractionId(row.call.0))]
            .into_iter()
            .find(|(table, key)| ctx.rows.get(*table, key).is_some())
    }),
    retention: Retention::Cascade(&[
        (Table::Cdr, |rows, key| call_key(rows, key).map_or_else(Vec::new, |call| explanations(rows, &call))),
        (Table::Conversation, explanations),
    ]),
    on_restore: OnRestore::Rewind,
};

pub const RECORDING: Declaration<RecordingRow> = Declaration {
    table: Table::Recording,
    level: 1,
    contents: "Call and IVR recordings, with marks and comments, unless on legal hold",
    key: Key::Disk(|row| row.id.0.to_be_bytes().to_vec()),
    client: Client::Own(|_, row| row.client.clone()),
    subject: Subject::Own(
        recording_identity,
        Erasure::Custom(|scanner, ctx, value| scanner.scan_recording(ctx, value)),
    ),
    parent: None,
    retention: Retention::AppendOnly(Period::Recordings, |age, row| {
        // Voicemail expires with its mailbox row.
        age.since(Some(&row.tenant), Some(row.id.0), row.started_at).unless(row.is_held || row.is_message)
    }),
    on_restore: OnRestore::Rewind,
};

pub const TRANSCRIPT: Declaration<TranscriptRow> = Declaration {
    table: Table::Transcript,
    level: 2,
    contents: "Transcripts of recordings",
    key: Key::Disk(|row| row.recording.0.to_be_bytes().to_vec()),
    client: Client::Inherited,
    subject: Subject::Inherited(Erasure::Custom(|scanner, ctx, value| scanner.scan_transcript(ctx, value))),
    parent: Some(|ctx, _| Some((Table::Recording, ctx.key.to_vec()))),
    retention: Retention::Cascade(&[(Table::Recording, |rows, key| {
        Vec::from_iter(rows.get(Table::Transcript, key).map(|_| key.to_vec()))
    })]),
    on_restore: OnRestore::Rewind,
};

pub const TRANSCRIPT_QUEUE: Declaration<()> = Declaration::index(
    Table::TranscriptQueue,
    2,
    Retention::Cascade(&[(Table::Transcript, |rows, key| {
        Vec::from_iter(TRANSCRIPT.read(rows, key).and_then(|row| row.queue_key()))
    })]),
    |ctx, _| Some((Table::Transcript, ctx.key.last_chunk::<8>()?.to_vec())),
);

pub const SUMMARY: Declaration<SummaryRow> = Declaration {
    table: Table::Summary,
    level: 4,
    contents: "Generated summaries and draft reviews of transcripts and conversations",
    key: Key::Disk(|row| row.contact.number().to_be_bytes().to_vec()),
    client: Client::Inherited,
    subject: Subject::Inherited(Erasure::Redact),
    parent: Some(|ctx, row| {
        Some(match row.recording {
            Some(id) => (Table::Recording, id.0.to_be_bytes().to_vec()),
            None => ctx.conversation(InteractionId(row.contact.number())),
        })
    }),
    retention: Retention::Cascade(&[
        (Table::Transcript, |rows, key| Vec::from_iter(summary_of_recording(rows, key))),
        (Table::Conversation, |rows, key| Vec::from_iter(rows.get(Table::Summary, key).map(|_| key.to_vec()))),
    ]),
    on_restore: OnRestore::Rewind,
};

pub const TOMBSTONE: Declaration<TombstoneRow> =
    Declaration::system(Table::Tombstone, 2, Key::Disk(|row| row.name.clone().into_bytes()));

pub const REVIEW: Declaration<ReviewRow> = Declaration {
    table: Table::Review,
    level: 2,
    contents: "Quality reviews of CDRs, conversations and training recordings",
    key: Key::Disk(|row| review_key(row.id).to_vec()),
    client: Client::Own(|_, row| row.work.client.clone()),
    subject: Subject::Inherited(Erasure::Redact),
    parent: Some(|ctx, row| {
        Some(match row.work.contact {
            Contact::Call(id) => ctx.call(id),
            Contact::Conversation(id) => ctx.conversation(id),
            Contact::Training(id) => (Table::Recording, id.0.to_be_bytes().to_vec()),
        })
    }),
    retention: Retention::Cascade(&[
        (Table::CdrByCall, |rows, key| reviews(rows, key, |id| Contact::Call(CallId(id)))),
        (Table::Recording, |rows, key| reviews(rows, key, |id| Contact::Training(RecordingId(id)))),
        (Table::Conversation, |rows, key| reviews(rows, key, |id| Contact::Conversation(InteractionId(id)))),
    ]),
    on_restore: OnRestore::Rewind,
};

pub const REVIEW_INDEX: Declaration<()> = Declaration::index(
    Table::ReviewIndex,
    2,
    Retention::Cascade(&[(Table::Review, |rows, key| {
        REVIEW.read(rows, key).map_or_else(Vec::new, |row| row.index_keys().into())
    })]),
    |ctx, _| Some((Table::Review, ctx.key.last_chunk::<8>()?.to_vec())),
);

pub const QUALITY_SCORE: Declaration<ScoreRow> = Declaration {
    table: Table::QualityScore,
    level: 2,
    contents: "Quality statistics: scores by agent and reviewer",
    key: Key::Disk(ScoreRow::key),
    client: Client::Own(|_, row| row.client.clone()),
    subject: Subject::None,
    parent: None,
    retention: Retention::Forever,
    on_restore: OnRestore::Rewind,
};

pub const SAMPLING_QUOTA: Declaration<SamplingQuotaRow> = Declaration::system(Table::SamplingQuota, 2, Key::External);

pub const TRAINING: Declaration<TrainingRow> = Declaration {
    table: Table::Training,
    level: 2,
    contents: "Training calls: trainee, scenario and score",
    key: Key::Disk(|row| row.call.0.to_be_bytes().to_vec()),
    client: Client::None,
    subject: Subject::None,
    parent: None,
    retention: Retention::Swept(Period::Records, |age, row| age.since_level_3(Some(row.call.0), row.started_at)),
    on_restore: OnRestore::Rewind,
};

fn cdr_identity(row: &CdrRow) -> SubjectIdentity {
    let dialled = row.legs.iter().filter_map(|leg| match &leg.role {
        LegRole::Trunk(_, number) => Some(number),
        LegRole::Caller | LegRole::Extension(_) | LegRole::Agent(_) | LegRole::Supervisor(_) => None,
    });
    SubjectIdentity::new(&row.tenant, row.customer.as_ref()).with_numbers([row.external_number()]).with_numbers(dialled)
}

/// The identity from the recording's CDR, or from the recording's own numbers if the CDR has expired.
fn recording_identity(ctx: &Context<'_>, row: &RecordingRow) -> SubjectIdentity {
    let is_external = |number: &&String| !ctx.site.extensions.contains_key(&Extension::from(number.as_str()));
    match read_cdr(ctx.rows, row.call) {
        Some(cdr) => cdr_identity(&cdr),
        None => {
            SubjectIdentity::new(&row.tenant, None).with_numbers([&row.from, &row.to].into_iter().filter(is_external))
        }
    }
}

fn call_key(rows: &dyn RowsRead, cdr: &[u8]) -> Option<Vec<u8>> {
    Some(CDR.read(rows, cdr)?.call.0.to_be_bytes().to_vec())
}

fn summary_of_recording(rows: &dyn RowsRead, key: &[u8]) -> Option<Vec<u8>> {
    let recording = RECORDING.read(rows, key)?;
    let summary = SummaryRow::read(rows, recording.call.0).filter(|row| row.recording == Some(recording.id))?;
    SUMMARY.key_of(&summary)
}

fn explanations(rows: &dyn RowsRead, call: &[u8]) -> Vec<Vec<u8>> {
    scan_all(rows, Table::Explanation, call.to_vec(), None).map(|(key, _)| key).collect()
}

fn reviews(rows: &dyn RowsRead, key: &[u8], contact: fn(u64) -> Contact) -> Vec<Vec<u8>> {
    let id = key.first_chunk().copied().map(u64::from_be_bytes);
    let found = id.into_iter().flat_map(|id| reviews_of(rows, contact(id)));
    found.map(|row| review_key(row.id).to_vec()).collect()
}
