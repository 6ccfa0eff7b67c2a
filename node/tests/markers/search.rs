//! Indexed search matches a full scan, and returns only what a login may read.

use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};
use strowger_analytics::search::{Query, SearchIndex, SubjectRows};
use strowger_analytics::sqlite::backfill;
use strowger_api::ops::percent_encode;
use strowger_kit::rows::MemRows;
use strowger_model::call::cdr::CdrRow;
use strowger_model::crm::{Customer, DataSubject};
use strowger_model::encoding::{decode_row, encode_row, rewrite_strings};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::scan::scan_all;
use strowger_model::statistics::counted_event::DrillDownStat;
use strowger_platform::masking::Mask;
use strowger_service::call::cdr_search::facets::{Facets, terms};
use strowger_service::call::cdr_search::{CdrScan, CdrSearchFilter, Order};
use strowger_state::crm::personal_data::{ErasureAction, SubjectScanner};
use strowger_state::tables;

use super::fixture::Fixture;
use super::requests::Request;
use super::snapshot::Snapshot;
use super::{SUBJECT, THIRD_PARTY};

#[tokio::test(flavor = "multi_thread")]
async fn indexed_search_matches_full_scan() {
    let fixture = Fixture::seed("[privacy]\nsupervisor = 'last 4'\n").await;
    fixture.end_live_calls().await;
    let progress = fixture.bench.context.analytics.catch_up(Duration::from_secs(60));
    assert!(progress.expect("the feed").is_complete());
    assert_kinds_and_masking(&fixture).await;
    assert_paging_and_fresh_writes(&fixture).await;
    let stored = fixture.snapshot();
    assert_call_filters(&fixture, &stored);
    for seed in 0..3 {
        assert_index_finds_all_subject_rows(&stored, seed);
    }
}

async fn search(fixture: &Fixture, token: &str, text: &str, options: &str) -> (u16, Value) {
    let path = format!("/v1/search?q={}{options}", percent_encode(text));
    let (status, body) = fixture.send(token, &Request::new("GET", &path, Value::Null)).await;
    (status, serde_json::from_str(&body).expect("JSON"))
}

/// The kinds of all results, in alphabetical order.
async fn kinds(fixture: &Fixture, token: &str, text: &str) -> String {
    let (status, page) = search(fixture, token, text, "").await;
    assert_eq!(status, 200, "{text}: {page}");
    let hits = page["hits"].as_array().expect("a list").iter();
    let kinds: BTreeSet<&str> = hits.filter_map(|hit| hit["kind"].as_str()).collect();
    Vec::from_iter(kinds).join(" ")
}

async fn assert_kinds_and_masking(fixture: &Fixture) {
    let admin = &fixture.bench.token;
    let masked = &fixture.bench.token(json!({"role": "supervisor", "name": "masked"})).await;
    let wallboard = &fixture.bench.token(json!({"role": "reader", "name": "wall"})).await;
    let other_client_token = &fixture.bench.token(json!({"role": "admin", "name": "other", "client": "acme"})).await;
    let everywhere = "call case conversation note transcript";
    for (token, text, expected) in [
        (admin, "quill-note-x", "note"),
        (admin, "\"QUILL casenote\"", "case"),
        (admin, "\"casenote quill\"", ""),
        (admin, "formersubject", ""),
        (admin, "closedmess*", "conversation"),
        (admin, "opensubject reply", "conversation"),
        (admin, "quill-address-x@a.example", "conversation"),
        (admin, "quill-transcript-x", "transcript"),
        (admin, "quill-name-x", "call"),
        (admin, "quill-leadid-x", "lead"),
        (admin, "944994", everywhere),
        (admin, "+49 30 9944 9944", everywhere),
        (masked, "944994", ""),
        (masked, "4930994*", ""),
        (masked, "9944", "call case conversation note"),
        (masked, "quill-address-x@a.example", ""),
        (wallboard, "quill", ""),
        (other_client_token, "quill", ""),
        (other_client_token, "orrin-casenote-x", "case"),
    ] {
        assert_eq!(kinds(fixture, token, text).await, expected, "{text}");
    }
    for (token, text, options, status) in [
        (admin, "\"* ()", "", 400),
        (admin, "a", "&kind=fax", 400),
        (admin, "a", "&before=1", 400),
        (wallboard, "a", "&kind=case", 403),
    ] {
        assert_eq!(search(fixture, token, text, options).await.0, status, "{text}{options}");
    }
}

async fn assert_paging_and_fresh_writes(fixture: &Fixture) {
    let admin = &fixture.bench.token;
    let (_, unpaged) = search(fixture, admin, "quill", "").await;
    let (mut hits, mut cursor) = (Vec::new(), Some(String::new()));
    while let Some(before) = cursor {
        let (_, page) = search(fixture, admin, "quill", &format!("&last=3&before={before}")).await;
        hits.extend(page["hits"].as_array().expect("a list").clone());
        cursor = page["cursor"].as_str().map(str::to_owned);
    }
    assert_eq!(json!(hits), unpaged["hits"]);
    assert!(hits.len() > 6 && hits.is_sorted_by(|new, old| new["at"].as_str() >= old["at"].as_str()), "{unpaged}");

    let path = format!("/v1/cases/{}", fixture.variables[0].get("case"));
    let note = Request::new("PATCH", &path, json!({"note": "客户要求退款"}));
    assert_eq!(fixture.send(admin, &note).await.0, 200);
    for (text, expected) in [("退", "case"), ("退款", "case"), ("要求退款", "case"), ("款退", "")] {
        assert_eq!(kinds(fixture, admin, text).await, expected, "{text}");
    }
    assert_eq!(search(fixture, admin, "退款", "").await.1["hits"][0]["snippet"], "客户要求退款");
    assert_eq!(search(fixture, admin, "退款", "&to=yesterday").await.1["hits"], json!([]));
}

fn assert_call_filters(fixture: &Fixture, stored: &Snapshot) {
    let index = SearchIndex::new(&fixture.bench.context.analytics);
    let compare = |configure: &dyn Fn(&mut CdrSearchFilter, &mut Facets)| {
        let [indexed, scanned] = [&index, &SearchIndex::default()].map(|index| {
            let (mut filter, mut facets) = (CdrSearchFilter::default(), Facets::new(stored.site.clone(), true));
            configure(&mut filter, &mut facets);
            filter.facets = Some(facets);
            let found = CdrScan::begin(filter, Order::OldestFirst(None), stored).next_indexed(
                stored,
                index,
                Query::Everything,
                1_000,
            );
            Vec::from_iter(found.into_iter().map(|(_, row)| row.call))
        });
        assert_eq!(indexed, scanned);
        !scanned.is_empty()
    };
    let planted = |name| Some(fixture.variables[0].get(name));
    assert!(compare(&|filter, _| filter.queue = planted("queue")));
    assert!(compare(&|filter, _| filter.agent = planted("agent")));
    assert!(compare(&|filter, _| filter.customer = planted("customer").map(Into::into)));
    assert!(compare(&|filter, _| filter.client = planted("client")));
    assert!(compare(&|filter, _| filter.trunk = Some("out".into())));
    assert!(compare(&|filter, _| filter.outcome = Some("zeta1-outcome".into())));
    let answered = Some(strowger_model::call::Disposition::Answered);
    assert!(compare(&|filter, _| filter.disposition = answered));
    assert!(compare(&|filter, _| filter.abandoned = true));
    assert!(compare(&|_, facets| facets.campaign = planted("campaign")));
    for stat in DrillDownStat::ALL {
        compare(&|filter, _| (filter.counted, filter.queue) = (Some(stat), planted("queue")));
    }
    for term in ["ill-na", "an", "a1-sal", "outc", "aband", "733", "03077337733", &fixture.variables[0].get("ended")] {
        assert!(compare(&|_, facets| facets.terms = terms(&[term], &stored.site, &Mask::default())), "{term}");
    }
    assert!(index.is_available());
}

/// A copy of the fixture's rows. With a seed other than 0, random texts are changed to mention the subject, and random
/// CDRs are dropped or marked as erased.
fn randomised_rows(stored: &Snapshot, seed: u64) -> MemRows {
    const MENTIONS: [&str; 7] = [
        "+49 (0)30 9944-99 44",
        "电话03099449944。",
        "tel903099449944, 12",
        "030 / 99.44.99.44 12",
        "ÄANN QUILL-NAME-X",
        "quill-id2-x",
        "Quill-Address-X@a.example",
    ];
    let (mut random, mut rows) = (StdRng::seed_from_u64(seed), MemRows::default());
    for row in stored.all() {
        let declared = tables::declaration(row.table);
        let mut value = row.value.to_vec();
        if seed != 0 && declared.is_searched() {
            let changed = rewrite_strings(&value, |field, _| {
                let is_text = ["text", "note", "on", "why", "subject", "from", "serial", "claimed"].contains(&field);
                (is_text && random.random_bool(0.3))
                    .then(|| MENTIONS[random.random_range(0..MENTIONS.len())].to_owned())
            });
            value = changed.filter(|new| declared.is_readable(row.key, new)).unwrap_or(value);
            match (row.table, random.random_range(0..4)) {
                (Table::Cdr, 0) => continue,
                (Table::Cdr, 1) => {
                    value = encode_row(&CdrRow { is_erased: true, ..decode_row(&value).expect("a CDR") })
                }
                _ => {}
            }
        }
        rows.replace(row.table, row.key, value);
    }
    rows
}

/// Asserts that the index never skips a row that belongs to the person or that their erasure would change.
fn assert_index_finds_all_subject_rows(stored: &Snapshot, seed: u64) {
    let (rows, site) = (randomised_rows(stored, seed), &*stored.site);
    let db = Rc::new(backfill(&rows, site).expect("backfilled database"));
    let mut customers = stored.rows(Table::Customer).filter_map(|row| decode_row::<Customer>(row.value));
    let customer = customers.find(|customer| customer.profile.name.contains(SUBJECT.marker)).expect("the subject");
    for person in [
        DataSubject::scoped(&rows, &customer, Default::default()),
        DataSubject::from_number(THIRD_PARTY.number.parse().expect("a number")),
        DataSubject::unlinked(SUBJECT.number, None),
        DataSubject::unlinked("orrin-address-x@a.example", None),
    ] {
        let scanner = SubjectScanner::new(&site.tenant, site, &person);
        let narrowed = SubjectRows::new(&rows, SearchIndex::from_connection(Rc::clone(&db)), &site.tenant, &person);
        let mut skipped = 0;
        for declared in tables::all() {
            let table = declared.table();
            let candidates = narrowed.scan(table, &[], None, usize::MAX);
            for (key, value) in scan_all(&rows, table, Vec::new(), None) {
                if candidates.binary_search_by(|(candidate, _)| candidate.cmp(&key)).is_ok() {
                    continue;
                }
                let belongs_to_person = declared.belongs_to(&scanner, &scanner.context(&rows, &key), &value)
                    || scanner.action_for(&rows, table, &key, &value) != ErasureAction::Keep;
                assert!(
                    !belongs_to_person,
                    "seed {seed}: {person:?} misses {table:?} {}",
                    String::from_utf8_lossy(&value)
                );
                skipped += 1;
            }
        }
        assert!(skipped > 50, "seed {seed}: the index was not used");
    }
}
