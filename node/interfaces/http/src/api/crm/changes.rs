//! Reads the change log.

use std::collections::BTreeSet;

use axum::Json;
use axum::extract::Query;
use strowger_api as api;
use strowger_api::ops::ChangeQuery;
use strowger_model::cluster::meta::{META_KEY, MetaRow};
use strowger_model::conversation::ConversationRow;
use strowger_model::crm::Case;
use strowger_model::crm::customer::read_customer;
use strowger_model::encoding::decode_row;
use strowger_model::limits::CHANGE_LOG_MS;
use strowger_model::operations::change_log::{ChangeLogRow, Changed};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::scan::scan_all;
use strowger_model::site::Site;
use strowger_model::time::TimeMs;
use strowger_platform::operator_error::code;
use strowger_service::crm::customers::{non_blank, page_limit};
use strowger_service::error::ApiError;
use strowger_service::reader::{Reader, Unscoped};
use strowger_service::view;

use crate::api::call::cdrs::parse_time;

const KINDS: [&str; 3] = ["customer", "case", "interaction"];
/// Bounds a request for a rare kind. Its page may then be empty.
const SCANNED_MAX: usize = 50_000;

/// The next change to read: number `n` of the first entry from `index`.
#[derive(Clone, Copy)]
struct Cursor {
    /// A restore reuses log indexes.
    timeline: u64,
    index: u64,
    n: u64,
    /// No unread change is older, so the cursor is valid until a change of this time would expire.
    at: TimeMs,
}

impl Cursor {
    /// The prefix keeps it from being masked as a phone number.
    fn encode(self) -> String {
        format!("chg{}", hex::encode([self.timeline, self.index, self.n, self.at.0].map(u64::to_be_bytes).concat()))
    }

    fn decode(text: &str) -> Option<Self> {
        let bytes = hex::decode(text.strip_prefix("chg")?).ok()?;
        let (&[timeline, index, n, at], []) = bytes.as_chunks() else { return None };
        let [timeline, index, n, at] = [timeline, index, n, at].map(u64::from_be_bytes);
        Some(Self { timeline, index, n, at: TimeMs(at) })
    }
}

pub async fn list(
    Unscoped(context): Unscoped,
    Query(query): Query<ChangeQuery>,
) -> Result<Json<api::ChangePage>, ApiError> {
    let reader = Reader::new(context.clone())?;
    reader.require_level(4, "the change log")?;
    let kind = non_blank(query.kind);
    if let Some(kind) = kind.as_deref().filter(|kind| !KINDS.contains(kind)) {
        return Err(ApiError::invalid_choice(format!("invalid `kind` \"{kind:.40}\""), &KINDS));
    }
    // The state in memory may be ahead of the stored rows.
    let meta: MetaRow =
        context.cluster.rows().get(Table::Meta, META_KEY).and_then(|row| decode_row(&row)).unwrap_or_default();
    let timeline = meta.lineage.first_index ^ meta.restored_at.map_or(0, |at| at.0);
    let end = Cursor { timeline, index: meta.index + 1, n: 0, at: meta.now };
    let (cursor, since) = (non_blank(query.cursor), non_blank(query.since));
    let invalid = || ApiError::bad_request("invalid `cursor`", "use `next` or `resume` from an earlier response");
    let cursor = cursor.map(|text| Cursor::decode(&text).ok_or_else(invalid)).transpose()?;
    let cursor = cursor.or((since.as_deref() == Some("now")).then_some(end));
    let since = parse_time(since.as_deref().filter(|_| cursor.is_none()), &reader.zone())?;
    let is_expired = cursor.map(|cursor| cursor.at).or(since).is_some_and(|at| end.at.since(at) > CHANGE_LOG_MS);
    if is_expired || cursor.is_some_and(|cursor| cursor.timeline != timeline) {
        let what = "changes from that point are no longer retained, or the cluster was restored";
        return Err(ApiError::new(code::RESYNC, what, "start again with since=now, and reload the full lists"));
    }
    let (site, limit) = (reader.site()?, page_limit(query.limit));
    let page = reader.blocking(move |reader| {
        let rows = context.cluster.rows();
        let start =
            cursor.map_or_else(|| (since.map_or(0, |at| first_at(&*rows, at, end.index)), 0), |at| (at.index, at.n));
        let changes = entries(&*rows, start.0).take_while(|(index, _)| *index < end.index).flat_map(|(index, row)| {
            (0..).zip(row.changed).map(move |(n, changed)| (Cursor { index, n, at: row.at, ..end }, changed))
        });
        let (mut listed, mut seen, mut next) = (Vec::new(), BTreeSet::new(), None);
        for (scanned, (at, changed)) in changes.skip_while(|(at, _)| (at.index, at.n) < start).enumerate() {
            if listed.len() == limit || scanned == SCANNED_MAX {
                next = Some(at);
                break;
            }
            if kind.as_deref().is_none_or(|kind| kind == kind_of(&changed)) && seen.insert(changed.clone()) {
                listed.push(describe(reader, &*rows, &site, &changed, at.at));
            }
        }
        // The cursor may come from a node that was further ahead.
        let resume = next.or(cursor.filter(|cursor| cursor.index >= end.index)).unwrap_or(end);
        api::ChangePage { changes: listed, next: next.map(Cursor::encode), resume: resume.encode() }
    });
    page.await.map(Json)
}

fn entries(rows: &dyn RowsRead, from: u64) -> impl Iterator<Item = (u64, ChangeLogRow)> {
    let after = from.checked_sub(1).map(|index| index.to_be_bytes().to_vec());
    scan_all(rows, Table::ChangeLog, Vec::new(), after)
        .filter_map(|(key, value)| Some((u64::from_be_bytes(*key.first_chunk()?), decode_row(&value)?)))
}

/// The log index from which changes are at or after a time, by bisection.
fn first_at(rows: &dyn RowsRead, at: TimeMs, end: u64) -> u64 {
    let (mut low, mut high) = (0, end);
    while low < high {
        let middle = u64::midpoint(low, high);
        match entries(rows, middle).next() {
            Some((index, row)) if row.at < at => low = index + 1,
            _ => high = middle,
        }
    }
    low
}

fn kind_of(changed: &Changed) -> &'static str {
    match changed {
        Changed::Customer(_) | Changed::ErasedCustomer(_) => "customer",
        Changed::Case(_) => "case",
        Changed::Conversation(_) => "interaction",
    }
}

fn describe(reader: &Reader, rows: &dyn RowsRead, site: &Site, changed: &Changed, at: TimeMs) -> api::ChangedObject {
    let (mut id, mut id_sha256, mut customer, mut case, mut interaction) = (None, None, None, None, None);
    match changed {
        Changed::Customer(key) => {
            id = Some(key.to_string());
            let row = read_customer(rows, &site.tenant, key);
            customer = row.map(|row| reader.mask.redact_customer(view::crm::customer(&row)));
        }
        Changed::ErasedCustomer(hash) => id_sha256 = Some(hex::encode(hash)),
        Changed::Case(key) => {
            id = Some(key.to_string());
            case = reader.row::<Case>(*key).map(|row| reader.render_case(site, &row));
        }
        Changed::Conversation(key) => {
            id = Some(key.to_string());
            interaction = reader.row::<ConversationRow>(*key).map(|row| reader.conversation(&row));
        }
    }
    let deleted = customer.is_none() && case.is_none() && interaction.is_none();
    let kind = kind_of(changed).to_owned();
    api::ChangedObject { kind, id, id_sha256, at: at.into(), deleted, customer, case, interaction }
}
