//! Operations for customers, records, cases and imports.

use serde::Deserialize;
use utoipa::IntoParams;

use crate::*;

operations! {
    /// Searches products for a lead.
    product_search(): GET "/v1/desk/products" query(ProductQuery) -> [DeskProduct],
        "products for a lead" [Internal, No, Own], Standard, errors [403, 404], ui [Hidden];
    /// Lists the customers that match all filters.
    customer_list(): GET "/v1/customers" query(CustomerQuery) -> [Customer],
        "customer list" [All, No, No], Standard,
        ui [Title("Customer list"), Fields("id name numbers tier tags owner last_contact_at")];
    /// Lists the customers, cases and conversations that have changed or been deleted, oldest change first.
    ///
    /// Changes are retained for 30 days, from the activation of feature level 4. A cursor works on every node. If it is
    /// older, or predates a restore, the response is 410: start again with `since=now`, and reload the full lists. An
    /// object is listed for each change, but once per page, and also if only a derived value has changed.
    change_list(): GET "/v1/changes" query(ChangeQuery) -> ChangePage,
        "customer changes" [All, No, No], Standard, errors [400, 409, 410], ui [Hidden];
    /// Returns a customer with recent contacts, newest first. The id of a merged customer resolves to the surviving
    /// one.
    customer_show(id): GET "/v1/customers/{id}" query(PageQuery) -> CustomerDetails,
        "customer show" [Internal, No, Own], Standard, errors [404];
    /// Records an on-site visit in a customer's contact history.
    customer_visit(id): POST "/v1/customers/{id}/visits" body(NewVisit) -> Interaction,
        "customer visit" [All, No, Own], Standard, errors [400, 404, 409];
    /// Creates a customer with a generated id.
    customer_create(): POST "/v1/customers" body(CustomerProfile) -> Customer,
        "customer create" [All, No, No], Standard, errors [400],
        ui [Title("customer add"), Fields("name numbers tier tags fields")];
    /// Creates or replaces a customer.
    customer_replace(id): PUT "/v1/customers/{id}" body(CustomerProfile) -> Customer,
        "customer edit" [All, No, No], Standard, errors [400, 409], ui [Hidden];
    /// Partially updates a customer.
    customer_edit(id): PATCH "/v1/customers/{id}" body(CustomerPatch) -> Customer,
        "customer edit" [All, No, No], Standard, errors [400, 404, 409], ui [Fields("name numbers tier tags fields")];
    /// Deletes a customer with their timeline, records, cases, conversations and history. CDRs are retained.
    customer_remove(id): DELETE "/v1/customers/{id}" -> _,
        "customer remove" [All, No, No], Untimed, errors [404];
    /// Merges a customer into another, moving numbers, contacts, records, cases, campaign tasks and history. The
    /// target's field values take precedence; the source fills empty fields.
    customer_merge(id): POST "/v1/customers/{id}/merge" body(MergeRequest) -> CustomerMerge,
        "customer merge" [All, No, No], Standard, errors [400, 404, 409], ui [Destructive];
    /// Imports a batch of customers.
    customer_import(): POST "/v1/customers/import" body(CustomerUpload) -> CustomerImport,
        "customer import" [All, No, No], Import, errors [400, 409, 503], ui [Hidden];
    /// Validates rows without storing them, and returns the invalid ones.
    import_check(): POST "/v1/imports/check" body(ImportCheck) -> [CustomerReject],
        "import check" [Queues, No, No], Import + Repeatable, errors [400], ui [Hidden];
    /// Lists running and finished imports.
    import_batch_list(): GET "/v1/imports" -> [CustomerImport],
        "imports of customers" [All, No, No], Standard,
        ui [Fields("id state rows created updated rejected began_at")];
    /// Returns an import's progress.
    import_batch_show(id): GET "/v1/imports/{id}" -> CustomerImport,
        "imports of customers" [All, No, No], Standard, errors [404], ui [Title("import status")];
    /// Lists an import's rejected rows in file order.
    import_rejects(id): GET "/v1/imports/{id}/rejects" query(PageQuery) -> [CustomerReject],
        "imports of customers" [All, No, No], Standard, ui [Title("Rejected rows")];
    /// Lists the imports of the last 30 days that changed something, oldest first.
    import_list(): GET "/v1/import-runs" query(ImportRunQuery) -> [ImportRun],
        "import list" [All, No, No], Standard, errors [400], ui [Fields("import state began_at created updated by")];
    /// Returns a run, with the progress of its undo. The id of an upload selects its latest run.
    import_show(id): GET "/v1/import-runs/{id}" -> ImportRun,
        "import show" [All, No, No], Standard, errors [404];
    /// Lists the rows that the undo of a run has skipped so far, in import order.
    import_skipped(id): GET "/v1/import-runs/{id}/spared" query(ImportRunQuery) -> [SkippedRow],
        "import spared" [All, No, No], Standard, errors [400, 404],
        ui [Title("Rows kept by undo"), Fields("kind id number reason")];
    /// Starts undoing a run in the background; poll it until its state is `undone`. Repeating the request retries the
    /// skipped rows.
    import_undo(id): POST "/v1/import-runs/{id}/undo" -> ImportRun,
        "import undo" [All, No, No], Standard, errors [404, 503], ui [Destructive];
    /// Looks up a phone number in an external CRM from this node. Stores nothing.
    customer_fetch(): GET "/v1/card" query(ScreenPopQuery) -> ScreenPopTest,
        "customer fetch" [No, No, No], Standard, errors [400, 404];
    /// Lists calls pending write-back to an external CRM, oldest first. The list is truncated per CRM.
    write_back_list(): GET "/v1/unwritten" -> [PendingWriteBack],
        "calls not written yet" [All, No, No], Standard,
        ui [Title("CRM write-backs"), Key("crm call"), Fields("crm name number since_at agent")];
    /// Returns a customer's retained history, newest first. Versions of merged customers follow, unless `at` is set.
    customer_history(id): GET "/v1/customers/{id}/history" query(VersionQuery) -> [HistoricalVersion],
        "customer history" [All, No, No], Standard, errors [404],
        ui [Title("Customer history"), Fields("version from_at by texts")];
    /// Lists the configured segments and computed values with their customer counts.
    segment_list(): GET "/v1/segments" -> CustomerSegments,
        "segment list" [All, All, No], Standard,
        ui [Title("Segment list"), Rows("segments"), Fields("name title customers tier when")];
    /// Previews a formula by scanning for matching customers for a few seconds. Saves nothing.
    segment_preview(): GET "/v1/segments/try" query(SegmentTestQuery) -> SegmentPreview,
        "segment try" [All, No, No], Standard, errors [400, 404];
    /// Returns the sales funnel counts.
    sales_funnel(): GET "/v1/steps" query(FunnelQuery) -> SalesFunnel,
        "customer steps" [All, All, No], Standard, errors [400];
    /// Lists record types and their fields, starting with the customer fields.
    record_kinds(): GET "/v1/kinds" -> [Kind],
        "record kinds" [Internal, Internal, Yes], Standard, ui [Title("Record types"), Item("/v1/records/{name}")];
    /// Lists records of one type, by id or by customer.
    ///
    /// The type `contact` lists all customers' contacts, with the fields used for import.
    record_list(kind): GET "/v1/records/{kind}" query(RecordQuery) -> [Record],
        "record list" [Internal, No, Own], Standard, errors [400, 404], ui [Fields("id customer fields updated_at")];
    /// Returns a record.
    record_show(kind, id): GET "/v1/records/{kind}/{id}" -> Record,
        "record show" [Internal, No, Own], Standard, errors [404];
    /// Creates a record with a generated id.
    record_create(kind): POST "/v1/records/{kind}" body(RecordRequest) -> Record,
        "record create" [All, No, No], Standard, errors [400, 404];
    /// Creates or replaces a record.
    record_replace(kind, id): PUT "/v1/records/{kind}/{id}" body(RecordRequest) -> Record,
        "record set" [All, No, No], Standard, errors [400, 404, 409], ui [Hidden];
    /// Partially updates a record.
    record_set(kind, id): PATCH "/v1/records/{kind}/{id}" body(RecordPatch) -> Record,
        "record set" [All, No, No], Standard, errors [400, 404, 409];
    /// Deletes a record and its history.
    record_delete(kind, id): DELETE "/v1/records/{kind}/{id}" -> _,
        "record delete" [All, No, No], Standard, errors [404];
    /// Imports a batch of records.
    ///
    /// The type `contact` imports contact history, with the fields `date`, `direction`, `channel`, `disposition`,
    /// `seconds`, `agent`, `outcome` and `note`.
    record_import(kind): POST "/v1/records/{kind}/import" body(RecordUpload) -> CustomerImport,
        "record import" [All, No, No], Import, errors [400, 404, 409, 503], ui [Hidden];
    /// Returns a record's retained history, newest first.
    record_history(kind, id): GET "/v1/records/{kind}/{id}/history" query(VersionQuery) -> [HistoricalVersion],
        "record history" [All, No, No], Standard, errors [404],
        ui [Title("Record history"), Fields("version from_at by texts")];
    /// Lists open cases by due date, then closed cases, newest first.
    case_list(): GET "/v1/cases" query(CaseQuery) -> CasePage,
        "case list" [Queues, Client, Own], Standard, errors [400, 404],
        ui [Fields("subject kind state owner due_at name")];
    /// Returns a case with its notes.
    case_show(id): GET "/v1/cases/{id}" -> Case,
        "case show" [Queues, Client, Own], Standard, errors [404];
    /// Opens a case.
    case_open(): POST "/v1/cases" body(CaseRequest) -> Case,
        "case open" [Internal, No, Own], Standard, errors [400, 404, 409], ui [Fields("kind subject customer")];
    /// Updates a case's owner, step, due date or state, or adds a note.
    case_edit(id): PATCH "/v1/cases/{id}" body(CaseRequest) -> Case,
        "case edit" [Internal, No, Own], Standard, errors [400, 404, 409], ui [Fields("subject note state owner due")];
    /// Deletes a case and its history.
    case_delete(id): DELETE "/v1/cases/{id}" -> _,
        "case delete" [No, No, No], Standard, errors [404];
    /// Returns a case's retained history, newest first.
    case_history(id): GET "/v1/cases/{id}/history" query(VersionQuery) -> [HistoricalVersion],
        "case history" [All, No, No], Standard, errors [404],
        ui [Title("Case history"), Fields("version from_at by texts")];
    /// Counts open cases, and cases opened and closed per day, by type, product, owner or client.
    case_count(): GET "/v1/cases/count" query(CaseCountQuery) -> CaseCounts,
        "case count" [Queues, Queues, No], Standard, errors [400];
    /// Lists the configured case types.
    case_kinds(): GET "/v1/cases/kinds" -> [CaseKind],
        "case kinds" [Internal, Internal, Yes], Standard, ui [Title("Case types"), Fields("name title due owner campaign")];
    /// Exports a person's data (GDPR access request) as a ZIP file: a readable page, a machine-readable copy,
    /// recordings and voicemail.
    customer_data(): GET "/v1/person/data" query(PersonQuery) -> ("application/zip"),
        "customer data" [All, No, No], Untimed, errors [400, 404, 503];
    /// Erases a person (GDPR): immediately from the database, indexes, events, audit log, recordings and voicemail, and
    /// within a day from all nodes' disks. CDRs are anonymised.
    ///
    /// Only administrators may erase. A client's customer matches another client's rows only if they are linked. A
    /// request by number or address, or for a customer without a client, covers all clients. A row that is linked to
    /// another client's customer also matches the customer of its own client who has the number or address, and the
    /// other customer's contact history keeps its entry. Logs and scheduled report files lose an unshared number
    /// whatever the client, and keep a shared one.
    ///
    /// - The customer, history, records, cases, tasks, contacts, conversations, voicemail, callbacks and queue
    ///   positions go immediately, or within minutes in large tables. So do identifiers in events, the audit log, help
    ///   requests, alarms, dead letters and rejected import rows, and the number, name and notes in CDRs. An active
    ///   call is erased when it ends.
    /// - Quality reviews are deleted, but their scores stay in the statistics.
    /// - Recordings and attachments are unreadable immediately, and deleted within ten and five minutes. Archived
    ///   recordings go as soon as the store allows it; until then the erasure lists them, and is not `confirmed`.
    /// - The reporting database and search index follow within 10 s, and the receipt shows a PostgreSQL outage.
    /// - Disk remnants, CDR reports, logs with full numbers, and files of saved reports that show the person's data go
    ///   within a day. An offline node catches up when it returns.
    /// - In another customer's conversation, a participant's messages are blanked, their address is redacted, and their
    ///   attachments and the originals that name them are deleted. Where others have quoted them, the words and name
    ///   remain.
    ///
    /// These remain: recordings on legal hold; DNC and blocklist entries; a number without its area code in another
    /// customer's notes; e-mail addresses quoted in other people's messages; a case without a customer or number,
    /// unless one of the person's conversations opened it; the name in other customers' notes and in log files; a part
    /// of the name in any free text; and unsent text in an agent's browser tab, until logout. If the person calls
    /// again, they are a new caller.
    ///
    /// To repeat erasures after a restore, and to reject the person's rows in imports, Strowger keeps hashes of the
    /// numbers, addresses and ID, which identify nobody without the cluster key. A restore also repeats deletions of
    /// conversations. A repeated erasure keeps its requester, date and scope, and shows its former ID as `original_id`.
    /// It goes by the restored links, so a row that was linked only after the backup counts as unlinked.
    customer_erase(): POST "/v1/erasures" body(ErasureRequest) -> Erasure,
        "customer erase" [No, No, No], Standard, errors [400, 404, 409, 503],
        ui [Aliases("forget gdpr"), Fields("customer number"), Destructive];
    /// Counts what an erasure would change, by table.
    ///
    /// Rows are counted as deleted, redacted or retained, without index entries. The receipt counts in the same way,
    /// plus the erasure's own events. Requests find their rows through the search index. While the reporting
    /// database is incomplete, they scan all personal data instead, which may take minutes.
    customer_erasure_preview(): GET "/v1/erasures/preview" query(PersonQuery) -> ErasurePreview,
        "customer erase preview" [No, No, No], Untimed, errors [400, 404, 503];
    /// Lists erasures, newest first: all that await a node's confirmation, and the last 100 others.
    ///
    /// A receipt keeps its "manual action required" lines, without the addresses, even after you have acted. It gives
    /// the expiry of scheduled backups, but not that of a continuous backup, which keeps the data for `retain_days`
    /// plus one day of running time.
    customer_erasures(): GET "/v1/erasures" -> [Erasure],
        "customer erasures" [All, No, No], Standard, ui [Fields("asked_at by state calls recordings messages")];
    /// Lists CRM syncs.
    crm_sync_list(): GET "/v1/copies" -> [CustomerSync],
        "customer copies" [All, No, No], Standard,
        ui [Title("CRM syncs"), Fields("name state rows rejected next_at why")];
    /// Starts a full CRM sync.
    crm_sync_run(name): POST "/v1/copies/{name}/run" -> _,
        "customer copy" [All, No, No], Standard, errors [404], ui [Title("customer sync")];
}

/// Case filters.
#[derive(Debug, Default, Deserialize, IntoParams)]
pub struct CaseQuery {
    /// Only cases assigned to the token's agent, or to that agent's team or queues.
    pub mine: Option<bool>,
    /// Filter by owner: `agent:ID`, `team:NAME`, `queue:NAME`, an agent's name, or `nobody`.
    pub owner: Option<String>,
    /// Filter by case type.
    pub kind: Option<String>,
    /// `open`, `waiting`, `closed` or `all`. Defaults to all but closed cases.
    pub state: Option<String>,
    /// Filter by customer id, number or name.
    pub customer: Option<String>,
    /// Filter by external ID.
    pub external_id: Option<String>,
    /// Only overdue cases.
    pub overdue: Option<bool>,
    /// Filter by client.
    pub client: Option<String>,
    /// Cursor: `next` from the previous page.
    pub after: Option<String>,
    /// Page size, at most 1,000.
    pub limit: Option<usize>,
}

/// Case statistics parameters.
#[derive(Debug, Default, Deserialize, IntoParams)]
pub struct CaseCountQuery {
    /// Group by `kind` (default), `product`, `owner` or `client`.
    pub by: Option<String>,
    /// Start time: RFC 3339, or a date or time in the tenant's time zone. Defaults to the last 30 days.
    pub from: Option<String>,
    /// End time. Defaults to now.
    pub to: Option<String>,
}

/// External CRM lookup parameters.
#[derive(Debug, Deserialize, IntoParams)]
pub struct ScreenPopQuery {
    /// Phone number in national or international format.
    pub number: String,
    /// Name of the external CRM. Required if several are configured.
    pub crm: Option<String>,
}

/// Customer filters.
#[derive(Debug, Deserialize, IntoParams)]
pub struct CustomerQuery {
    /// Phone number in national or international format. Must not be empty.
    /// Finds up to 16 customers. Lookups by `phone` or `email` need an admin or unscoped supervisor token that sees
    /// unmasked numbers, and answer an invalid value with 400.
    pub phone: Option<String>,
    /// E-mail address in a field such as `email` or `work_email`, ignoring case. Must not be empty.
    /// A field such as `dealer_email` does not count. While a node rebuilds its search index, this scans all customers.
    pub email: Option<String>,
    /// As `phone`, but ignored if empty.
    pub number: Option<String>,
    /// Prefix of the name or of any word in it; any substring for Chinese names.
    pub name: Option<String>,
    /// Fuzzy search: also matches `name` or `number` against customer ids, and ignores word order and umlaut
    /// spelling. Results are not paginated.
    #[serde(rename = "loose")]
    pub fuzzy: Option<bool>,
    /// Filter by segment.
    pub segment: Option<String>,
    /// Cursor: id of the last customer on the previous page.
    pub after: Option<String>,
    /// Page size, at most 1,000.
    pub limit: Option<usize>,
}

/// Pagination parameters.
#[derive(Debug, Deserialize, IntoParams)]
pub struct PageQuery {
    /// Cursor or line number of the last item on the previous page.
    pub after: Option<String>,
    /// Page size, at most 1,000.
    pub limit: Option<usize>,
}

/// The data subject.
#[derive(Debug, Deserialize, IntoParams)]
pub struct PersonQuery {
    /// Customer id.
    pub customer: Option<String>,
    /// Phone number or e-mail address of a person without a customer record.
    pub number: Option<String>,
    /// Covers only the rows of `number` that are linked to no customer, even if a customer has it.
    pub unlinked: Option<bool>,
    /// Confines `unlinked` to one client's rows.
    pub client: Option<String>,
}

/// Pagination.
#[derive(Debug, Deserialize, IntoParams)]
pub struct ImportRunQuery {
    /// The id of the last run, or the cursor of the last skipped row, on the previous page.
    pub after: Option<String>,
    /// Page size, at most 1,000.
    pub limit: Option<usize>,
}

/// Product search parameters.
#[derive(Debug, Deserialize, IntoParams)]
pub struct ProductQuery {
    /// The call that the lead belongs to, live or ended.
    pub call: String,
    /// Search terms, matched against product ids and fields. If omitted, the first products are listed.
    pub q: Option<String>,
    /// Number of results, at most 20.
    pub limit: Option<usize>,
}

/// Record filters.
#[derive(Debug, Deserialize, IntoParams)]
pub struct RecordQuery {
    /// Only this customer's records, newest first.
    pub customer: Option<String>,
    /// Cursor: id of the last record on the previous page.
    pub after: Option<String>,
    /// Page size, at most 1,000.
    pub limit: Option<usize>,
}

/// Point-in-time query parameters.
#[derive(Debug, Deserialize, IntoParams)]
pub struct VersionQuery {
    /// Only the version current at this time: RFC 3339, or a date or time in the tenant's time zone.
    pub at: Option<String>,
    /// Only versions written from this time.
    pub from: Option<String>,
    /// End time, exclusive.
    pub to: Option<String>,
}

/// Customer count filters.
#[derive(Debug, Deserialize, IntoParams)]
pub struct FunnelQuery {
    /// Filter by client.
    pub client: Option<String>,
}

/// Segment preview parameters.
#[derive(Debug, Deserialize, IntoParams)]
pub struct SegmentTestQuery {
    /// A formula, as in a segment's `when`.
    pub when: Option<String>,
    /// A configured segment, instead of a formula.
    pub name: Option<String>,
    /// Filter by client.
    pub client: Option<String>,
    /// Cursor from the previous response.
    pub after: Option<String>,
    /// Number of matching customers to return with reasons. Default 20, maximum 100.
    pub show: Option<usize>,
}

/// A selection from the change log.
#[derive(Debug, Deserialize, IntoParams)]
pub struct ChangeQuery {
    /// Only `customer`, `case` or `interaction`.
    pub kind: Option<String>,
    /// Start at this time, or `now`. The default is the oldest retained change.
    pub since: Option<String>,
    /// `next` or `resume` from an earlier response. It overrides `since`.
    pub cursor: Option<String>,
    /// Page size, at most 1,000.
    pub limit: Option<usize>,
}
