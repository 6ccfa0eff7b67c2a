//! The tables of customers, records and cases.

use strowger_model::crm::case::case_key;
use strowger_model::crm::case_summary::CaseSummaryRow;
use strowger_model::crm::merge::canonical_id;
use strowger_model::crm::ownership::SubjectIdentity;
use strowger_model::crm::segmentation::{ProfileCounts, SegmentationRow, counts_key};
use strowger_model::crm::undo_journal::{ImportRun, JournalEntry};
use strowger_model::crm::{
    Case, Customer, ErasureRow, ImportRow, Interaction, MergedRow, Record, RejectedRow, Version, VersionContent,
    WriteBack, keys,
};
use strowger_model::encoding::decode;
use strowger_model::ids::{CaseId, ErasureId, KindName, TenantKey};
use strowger_model::limits;
use strowger_model::ports::Table;

use super::{Age, Client, Context, Declaration, Erasure, Key, OnRestore, Period, Retention, RowRef, Subject};

register! {
    CUSTOMER,
    CUSTOMER_BY_NUMBER,
    CUSTOMER_BY_NAME,
    CUSTOMER_BY_SEGMENT,
    MERGED,
    INTERACTION,
    RECORD,
    RECORD_BY_CUSTOMER,
    CASE,
    CASE_INDEX,
    CASE_SUMMARY<CaseSummaryRow, TenantKey<KindName>> in case_summaries,
    HISTORY,
    HISTORY_BY_AGE,
    CUSTOMER_IMPORT,
    SEGMENTATION,
    WRITE_BACK,
    ERASURE<ErasureRow, ErasureId> in erasures,
    ERASURE_RECEIPT,
}

pub const CUSTOMER: Declaration<Customer> = Declaration {
    table: Table::Customer,
    level: 1,
    contents: "Customers, including external CRM copies, with segments and values",
    key: Key::Disk(|row| keys::customer(&row.tenant, &row.profile.id)),
    client: Client::Own(|_, row| row.profile.client.clone()),
    subject: Subject::Own(|_, row| SubjectIdentity::new(&row.tenant, Some(&row.profile.id)), Erasure::Redact),
    parent: None,
    retention: Retention::Until("`strowger customer remove`"),
    on_restore: OnRestore::Rewind,
};

pub const CUSTOMER_BY_NUMBER: Declaration<()> =
    Declaration::index(Table::CustomerByNumber, 1, Retention::WithParent, |ctx, _| {
        let number_end = keys::customers(&ctx.site.tenant).len() + size_of::<u64>();
        Some(ctx.customer(&keys::id_after(ctx.key, number_end)?))
    });

pub const CUSTOMER_BY_NAME: Declaration<()> =
    Declaration::index(Table::CustomerByName, 1, Retention::WithParent, customer_of_name_key);

pub const CUSTOMER_BY_SEGMENT: Declaration<()> =
    Declaration::index(Table::CustomerBySegment, 1, Retention::WithParent, customer_of_name_key);

pub const MERGED: Declaration<Option<MergedRow>> = Declaration {
    table: Table::Merged,
    level: 1,
    contents: "Former IDs and numbers of merged customers",
    key: Key::Raw(|_, value| match value {
        [] => Some(None),
        _ => decode(value).ok(),
    }),
    client: Client::Inherited,
    subject: Subject::Derived,
    parent: Some(|ctx, row| Some(ctx.customer(&row.as_ref()?.into))),
    retention: Retention::WithParent,
    on_restore: OnRestore::Rewind,
};

pub const INTERACTION: Declaration<Interaction> = Declaration {
    table: Table::Interaction,
    level: 1,
    contents: "Customers' contact history: outcomes, script answers and notes",
    key: Key::Disk(|row| keys::interaction(&row.tenant, &row.customer, row.at, row.id)),
    client: Client::Inherited,
    subject: Subject::Own(|_, row| SubjectIdentity::new(&row.tenant, Some(&row.customer)), Erasure::Redact),
    parent: Some(|ctx, row| Some(ctx.customer(&row.customer))),
    retention: Retention::WithParent,
    on_restore: OnRestore::Rewind,
};

pub const RECORD: Declaration<Record> = Declaration {
    table: Table::Record,
    level: 1,
    contents: "CRM records and cases, including closed ones",
    key: Key::Disk(|row| keys::record(&row.tenant, &row.content.kind, &row.content.id)),
    client: Client::Own(|_, row| row.content.client.clone()),
    subject: Subject::Own(|_, row| SubjectIdentity::new(&row.tenant, row.content.customer.as_ref()), Erasure::Redact),
    parent: Some(|ctx, row| Some(ctx.customer(row.content.customer.as_ref()?))),
    retention: Retention::Until("deleted, or the customer is removed"),
    on_restore: OnRestore::Rewind,
};

pub const RECORD_BY_CUSTOMER: Declaration<()> =
    Declaration::index(Table::RecordByCustomer, 1, Retention::WithParent, |ctx, _| {
        let (kind, id) = keys::parse_customer_record(ctx.key)?;
        Some((Table::Record, keys::record(&ctx.site.tenant, &kind, &id)))
    });

pub const CASE: Declaration<Case> = Declaration {
    table: Table::Case,
    level: 1,
    contents: "CRM records and cases, including closed ones",
    key: Key::Disk(|row| case_key(&row.tenant, row.id)),
    client: Client::Own(|_, row| row.content.client.clone()),
    subject: Subject::Own(
        |_, row| SubjectIdentity::new(&row.tenant, row.content.customer.as_ref()).with_numbers(row.content.number),
        Erasure::Custom(|scanner, ctx, value| scanner.scan_case(ctx, value)),
    ),
    parent: Some(|ctx, row| Some(ctx.customer(row.content.customer.as_ref()?))),
    retention: Retention::Until("deleted, or the customer is removed"),
    on_restore: OnRestore::Rewind,
};

pub const CASE_INDEX: Declaration<()> = Declaration::index(Table::CaseIndex, 1, Retention::WithParent, |ctx, _| {
    Some((Table::Case, case_key(&ctx.site.tenant, CaseId(ctx.trailing_id()?))))
});

pub const CASE_SUMMARY: Declaration<CaseSummaryRow, TenantKey<KindName>> =
    Declaration::system(Table::CaseSum, 1, Key::memory(|row: &CaseSummaryRow| (row.tenant.clone(), row.kind.clone())));

pub const HISTORY: Declaration<Version> = Declaration {
    table: Table::History,
    level: 1,
    contents: "The last 50 versions of each customer, record and case, with their authors",
    key: Key::External,
    client: Client::Inherited,
    subject: Subject::Inherited(Erasure::Custom(|scanner, _, value| scanner.scan_version(value))),
    parent: Some(version_parent),
    retention: Retention::Rule(VERSIONS),
    on_restore: OnRestore::Rewind,
};

pub const HISTORY_BY_AGE: Declaration<()> = Declaration::index(
    Table::HistoryByAge,
    1,
    Retention::AppendOnly(VERSIONS, |age, _| {
        keys::parse_by_age(age.key).map_or(Age::Unexpired, |(tenant, until, _)| age.since(Some(&tenant), None, until))
    }),
    |ctx, _| Some((Table::History, keys::parse_by_age(ctx.key)?.2.to_vec())),
);

pub const CUSTOMER_IMPORT: Declaration<()> = Declaration {
    table: Table::CustomerImport,
    level: 1,
    contents: "Undo journals and rejected rows of imports",
    key: Key::Raw(|_, value| {
        decode::<ImportRow>(value)
            .map(drop)
            .or_else(|_| decode::<RejectedRow>(value).map(drop))
            .or_else(|_| decode::<JournalEntry>(value).map(drop))
            .or_else(|_| decode::<ImportRun>(value).map(drop))
            .ok()
    }),
    client: Client::None,
    subject: Subject::Mentioned(Erasure::Custom(|scanner, ctx, value| scanner.scan_import(ctx, value))),
    parent: None,
    retention: Retention::Rule(Period::Fixed(limits::IMPORT_UNDO_MS)),
    on_restore: OnRestore::Rewind,
};

pub const SEGMENTATION: Declaration<()> = Declaration {
    table: Table::Segmentation,
    level: 1,
    contents: "Segment counts, and the position of the segmentation run",
    key: Key::Raw(|_, value| {
        (decode::<SegmentationRow>(value).is_ok() || decode::<ProfileCounts>(value).is_ok()).then_some(())
    }),
    client: Client::Own(|ctx, _| {
        ctx.site.clients.keys().find(|name| counts_key(&ctx.site.tenant, Some(name)) == ctx.key).cloned()
    }),
    subject: Subject::Mentioned(Erasure::Custom(|scanner, _, value| scanner.scan_segmentation(value))),
    parent: None,
    retention: Retention::Until("replaced"),
    on_restore: OnRestore::Rewind,
};

pub const WRITE_BACK: Declaration<WriteBack> = Declaration {
    table: Table::WriteBack,
    level: 1,
    contents: "Pending CRM write-backs",
    key: Key::External,
    client: Client::Inherited,
    subject: Subject::Inherited(Erasure::Custom(|scanner, ctx, value| scanner.scan_write_back(ctx, value))),
    parent: Some(|ctx, row| Some(ctx.call(row.call))),
    retention: Retention::Until("delivered, or the CDR is deleted"),
    on_restore: OnRestore::Rewind,
};

pub const ERASURE: Declaration<ErasureRow, ErasureId> = Declaration {
    table: Table::Erasure,
    level: 1,
    contents: "Pending erasures",
    key: Key::memory(|row: &ErasureRow| row.id),
    client: Client::None,
    subject: Subject::Derived,
    parent: None,
    retention: Retention::Until("every node has purged its disk"),
    on_restore: OnRestore::Reapply,
};

pub const ERASURE_RECEIPT: Declaration<ErasureRow> = Declaration {
    table: Table::Erased,
    level: 1,
    contents: "Erasure receipts, with keyed hashes of the person's identifiers",
    key: Key::Disk(|row| keys::completed_erasure(&row.tenant, row.id)),
    client: Client::None,
    subject: Subject::None,
    parent: None,
    retention: Retention::Forever,
    on_restore: OnRestore::Reapply,
};

/// The retention period of history versions, which expire through the `HistoryByAge` index.
const VERSIONS: Period = Period::Records;

fn customer_of_name_key(ctx: &Context<'_>, _: &()) -> Option<RowRef> {
    Some(ctx.customer(&keys::id_from_name_key(ctx.key)?))
}

fn version_parent(ctx: &Context<'_>, row: &Version) -> Option<RowRef> {
    let tenant = &ctx.site.tenant;
    Some(match &row.content {
        VersionContent::Customer(profile) => ctx.customer(&canonical_id(ctx.rows, tenant, profile.id.clone())),
        VersionContent::Record(record) => (Table::Record, keys::record(tenant, &record.kind, &record.id)),
        VersionContent::Case(_) => (Table::Case, case_key(tenant, ctx.name(2)?.parse().ok()?)),
    })
}
