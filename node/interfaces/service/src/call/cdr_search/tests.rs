//! CDR searches over in-memory rows.

use std::cell::Cell;
use std::collections::BTreeMap;

use serde_json::json;
use strowger_model::call::cdr::CdrDirection;
use strowger_model::encoding::encode_row;

use super::*;

const MINUTE: u64 = 60_000;

/// An in-memory row store that counts the rows read.
#[derive(Default)]
struct CountingRows {
    rows: BTreeMap<Vec<u8>, Vec<u8>>,
    read: Cell<usize>,
}

impl RowsRead for CountingRows {
    fn get(&self, _: Table, key: &[u8]) -> Option<Vec<u8>> {
        self.rows.get(key).cloned()
    }

    fn scan(&self, _: Table, _: &[u8], after: Option<&[u8]>, limit: usize) -> Vec<Row> {
        let start = after.map_or(std::ops::Bound::Unbounded, |after| std::ops::Bound::Excluded(after.to_vec()));
        let rows = self.rows.range((start, std::ops::Bound::Unbounded));
        let row = |(key, value): (&Vec<u8>, &Vec<u8>)| (key.clone(), value.clone());
        let page: Vec<Row> = rows.take(limit).map(row).collect();
        self.read.set(self.read.get() + page.len());
        page
    }
}

/// Encodes a minimal CDR. It still decodes when the row gains a field.
fn record(id: u64, from: &str, started: u64, ended: u64, disposition: &str) -> Vec<u8> {
    encode_row(&json!({
        "id": id, "call": id, "tenant": "t", "from": from, "to": "4008", "direction": "In",
        "started_at": started, "ended_at": ended, "talk_ms": 0, "node": 1,
        "disposition": disposition, "cause": { "status": 200, "q850": 16 },
        "exits": [], "transfers": [], "legs": [],
    }))
}

/// One call per minute, each a minute long. Every tenth is abandoned.
fn calls(count: u64) -> CountingRows {
    let row = |n: u64| {
        let disposition = if n.is_multiple_of(10) { "Abandoned" } else { "Answered" };
        let (started, from) = (n * MINUTE, format!("caller{n}"));
        let value = record(n * 7, &from, started, started + MINUTE, disposition);
        ((n * 7).to_be_bytes().to_vec(), value)
    };
    CountingRows { rows: (1..=count).map(row).collect(), ..CountingRows::default() }
}

/// Pages through a search; returns the call numbers and the page count.
fn search_all(
    store: &CountingRows,
    filter: impl Fn() -> CdrSearchFilter,
    order: Order,
    limit: usize,
) -> (Vec<u64>, usize) {
    let (mut found, mut pages, mut order) = (Vec::new(), 0, order);
    loop {
        let mut search = CdrScan::begin(filter(), order, store);
        let page = search.next_batch(store, limit);
        assert!(page.len() <= limit);
        found.extend(page.iter().map(|(_, row)| row.id.0 / 7));
        pages += 1;
        order = match (order, search.next_cursor()) {
            (_, None) => return (found, pages),
            (Order::OldestFirst(_), Some(next)) => Order::OldestFirst(Some(next)),
            (Order::NewestFirst(_), Some(next)) => Order::NewestFirst(next),
        };
    }
}

#[test]
fn reverse_scan_handles_sparse_and_dense_keys() {
    let sparse = (0..2_500_u64).map(|n| n * 3 + 1);
    let dense = (0..2_500_u64).map(|n| (1 << 40) + n);
    let late = [u64::MAX - 5, u64::MAX - 1];
    let keys = sparse.chain(dense).chain(late);
    let store = CountingRows {
        rows: keys.map(|key| (key.to_be_bytes().to_vec(), Vec::new())).collect(),
        ..CountingRows::default()
    };
    let order = Order::NewestFirst(u64::MAX);
    let mut search = CdrScan::begin(CdrSearchFilter::default(), order, &store);
    let mut found = Vec::new();
    while !search.remaining.is_empty() {
        let page = search.page(&store);
        assert!(page.rows.len() <= limits::PAGE_MAX);
        found.extend(page.rows.into_iter().map(|(key, _)| key));
        search.remaining = page.remaining;
    }
    let expected: Vec<Vec<u8>> = store.rows.keys().rev().cloned().collect();
    assert!(found == expected, "{} of {}", found.len(), expected.len());
}

#[test]
fn pagination_has_no_gaps_or_duplicates() {
    let store = calls(3_000);
    let forward: Vec<u64> = (1..=3_000).collect();
    let reversed: Vec<u64> = forward.iter().rev().copied().collect();
    for limit in [1_000, 999, 700] {
        let (found, pages) = search_all(&store, CdrSearchFilter::default, Order::OldestFirst(None), limit);
        assert!(found == forward, "{limit}: {}", found.len());
        assert_eq!(pages, 3_000_usize.div_ceil(limit), "no empty page at the end");
        let (found, pages) = search_all(&store, CdrSearchFilter::default, Order::NewestFirst(u64::MAX), limit);
        assert!(found == reversed, "{limit}: {}", found.len());
        assert_eq!(pages, 3_000_usize.div_ceil(limit));
    }
    let empty = CountingRows::default();
    let order = Order::OldestFirst(Some(u64::MAX));
    assert_eq!(search_all(&empty, CdrSearchFilter::default, order, 5), (Vec::new(), 1));
}

#[test]
fn time_range_search_skips_earlier_rows() {
    let store = calls(60_000);
    let filter = || CdrSearchFilter {
        from: Some(TimeMs(30_000 * MINUTE)),
        to: Some(TimeMs(30_010 * MINUTE)),
        ..CdrSearchFilter::default()
    };
    let expected: Vec<u64> = (30_000..30_010).collect();
    let order = Order::OldestFirst(None);
    assert_eq!(search_all(&store, filter, order, 100).0, expected);
    let reversed: Vec<u64> = expected.iter().rev().copied().collect();
    let order = Order::NewestFirst(u64::MAX);
    assert_eq!(search_all(&store, filter, order, 100).0, reversed);
    // The scan may extend one day past the range, which is 1,440 of these calls.
    assert!(store.read.get() < 8_000, "{} rows read", store.read.get());
}

#[test]
fn rare_record_is_found_in_bounded_batches() {
    let batch_size = u64::try_from(limits::CDRS_PER_BATCH).expect("small");
    let store = calls(3 * batch_size);
    let filter = || CdrSearchFilter { number: Some(NumberFilter::new(None, "caller5")), ..CdrSearchFilter::default() };
    // Start just above the highest key, as a node does based on its log index.
    let order = Order::NewestFirst(3 * batch_size * 7 + 1);
    let mut search = CdrScan::begin(filter(), order, &store);
    assert!(search.next_batch(&store, 10).is_empty());
    let bound = 2 * limits::CDRS_PER_BATCH;
    assert!(store.read.get() <= bound, "{} rows read", store.read.get());
    assert!(search.next_cursor().is_some(), "there is more to read");
    let (found, pages) = search_all(&store, filter, order, 10);
    assert_eq!(found, [5]);
    assert!((3..=4).contains(&pages), "{pages} pages");
}

/// The CDR of a trunk call or a callback attempt.
fn trunk_cdr(n: u64, overrides: &serde_json::Value) -> (Vec<u8>, Vec<u8>) {
    let started = n * MINUTE;
    let mut row = json!({
        "id": n * 7, "call": n, "tenant": "t", "from": "+4930555", "to": "4008", "direction": "In",
        "started_at": started, "ended_at": started + 1, "talk_ms": 0, "node": 1,
        "disposition": "Abandoned", "cause": { "status": 487, "q850": 16 },
        "exits": [], "transfers": [], "legs": [], "trunk": "telco",
    });
    let overrides = overrides.as_object().expect("fields").clone();
    row.as_object_mut().expect("fields").extend(overrides);
    ((n * 7).to_be_bytes().to_vec(), encode_row(&row))
}

#[test]
fn abandoned_filter_lists_abandoned_calls() {
    let filter = || CdrSearchFilter { abandoned: true, ..CdrSearchFilter::default() };
    let (found, _) = search_all(&calls(45), filter, Order::OldestFirst(None), 100);
    assert_eq!(found, [10, 20, 30, 40]);
}

#[test]
fn calls_over_a_trunk_are_found_in_both_directions() {
    let out = json!({ "direction": "Out", "callback": 9, "disposition": "NoAnswer" });
    let rows = [trunk_cdr(1, &json!({})), trunk_cdr(2, &out), trunk_cdr(3, &json!({ "trunk": "other" }))];
    let store = CountingRows { rows: rows.into(), ..CountingRows::default() };
    let filter = || CdrSearchFilter { trunk: Some("telco".to_owned()), ..CdrSearchFilter::default() };
    let (found, _) = search_all(&store, filter, Order::OldestFirst(None), 100);
    assert_eq!(found, [1, 2]);
}

#[test]
fn call_is_transit_unless_answered_internally() {
    let direction_of = |disposition: &str, answered_at: Option<u64>| {
        let mobile = json!([{ "id": 1, "role": { "Trunk": ["mobile", "0171555"] }, "target": null,
            "want": "Alert", "seen": "Ended", "sip_call_id": "", "remote": null, "codec": null,
            "held": false, "started_at": 1, "answered_at": answered_at, "ended_at": 2,
            "cause": null, "late": false, "checkpoint": null, "forwarded": null }]);
        let overrides = json!({ "disposition": disposition, "legs": mobile });
        let (_, row) = trunk_cdr(1, &overrides);
        let row: CdrRow = decode_row(&row).expect("a record");
        let trunk = row.outbound_trunk().or(row.trunk.as_ref());
        (row.direction(), trunk.map(ToString::to_string))
    };
    let expected = |direction, trunk: &str| (direction, Some(trunk.to_owned()));
    // A mobile rings in parallel with the desk phones.
    assert_eq!(direction_of("Answered", None), expected(CdrDirection::In, "telco"));
    let through = expected(CdrDirection::Through, "mobile");
    assert_eq!(direction_of("Answered", Some(1)), through);
    assert_eq!(direction_of("Abandoned", None), through);
}

#[test]
fn number_matches_in_any_format() {
    let text = r#"[cluster]
service_addresses = ["192.0.2.1"]
[tenant]
name = "t"
domain = "t.example"
country = "49"
area = "30"
[[extension]]
range = "1001-1002"
[[queue]]
name = "main"
[[number]]
number = "4008"
target = "queue:main"
[[trunk]]
name = "carrier"
destinations = ["sip:192.0.2.50"]
sources = ["192.0.2.50/32"]
[[route]]
prefix = "9"
strip = 1
trunk = "carrier"
"#;
    let read = strowger_site::read("site.toml", text, &BTreeMap::new());
    let site = Arc::new(read.expect("a valid site").site);
    for (stored, query, is_match) in [
        ("1001", "1001", true),
        ("1001", "001", false),
        ("+4930123450", "030123450", true),
        ("004930123450", "+49 30 123450", true),
        ("030123450", "+4930123450", true),
        ("030123450", "030123451", false),
        ("0302270", "+49302270", true),
        ("0891234567", "1234567", false),
        ("0301234567", "1234567", true),
        ("4008", "+49304008", true),
        ("+49304008", "4008", true),
        ("anonymous", "1001", false),
        ("90305550199", "0305550199", true),
        ("90305550199", "+49305550199", true),
        ("90305550199", "0305550198", false),
    ] {
        let number = NumberFilter::new(Some(Arc::clone(&site)), query);
        assert_eq!(number.matches(stored), is_match, "{stored} {query}");
    }
}

#[test]
fn masked_numbers_match_only_by_visible_digits() {
    let mask = Mask::new(strowger_model::site::PrivacyLevel::LastFour, None);
    for (stored, query, is_found) in [
        ("+4930123459106", "****9106", true),
        ("+4930123459106", "+4930123459106", true),
        // Numbers with the same visible digits are indistinguishable.
        ("+4930123459106", "+4930999999106", true),
        ("+4930123459106", "+4930123459107", false),
        ("1001", "1001", true),
        ("1001", "1002", false),
    ] {
        let number = NumberFilter::new(None, query).with_mask(mask.clone());
        assert_eq!(number.matches(stored), is_found, "{stored} {query}");
    }
}

#[test]
fn statistic_drills_down_to_its_calls() {
    // Each call began a minute before it was answered.
    let answered = |id: u64, queue: &str, in_target: bool| {
        let at = id * MINUTE;
        let event = json!({ "Answered": { "wait_ms": MINUTE, "in_target": in_target } });
        let value = encode_row(&json!({
            "id": id, "call": id, "tenant": "t", "from": "", "to": "4008", "direction": "In",
            "started_at": at - MINUTE, "ended_at": at + MINUTE, "talk_ms": 0, "node": 1,
            "disposition": "Answered", "cause": { "status": 200, "q850": 16 },
            "exits": [], "transfers": [], "legs": [],
            "counted": [
                { "at": at - MINUTE, "queue": queue, "fact": "Entered" },
                { "at": at, "queue": queue, "agent": "a1", "fact": event },
            ],
        }));
        (id.to_be_bytes().to_vec(), value)
    };
    let rows = [(7, "main", true), (14, "main", false), (21, "main", false), (28, "other", false)];
    let store = CountingRows {
        rows: rows.map(|(id, queue, in_target)| answered(id, queue, in_target)).into(),
        ..CountingRows::default()
    };
    let found = |stat: &str, queue: Option<&str>, from: u64| {
        let filter = || CdrSearchFilter {
            counted: DrillDownStat::from_name(stat),
            queue: queue.map(str::to_owned),
            from: Some(TimeMs(from * MINUTE)),
            ..CdrSearchFilter::default()
        };
        search_all(&store, filter, Order::OldestFirst(None), 10).0
    };
    assert_eq!(found("answered", Some("main"), 0), [1, 2, 3]);
    assert_eq!(found("answered_late", Some("main"), 0), [2, 3]);
    assert_eq!(found("answered_late", None, 15), [3, 4]);
    // It was offered before the interval and answered within it.
    assert_eq!(found("answered", Some("main"), 21), [3]);
    assert!(found("offered", Some("main"), 21).is_empty());
    assert!(found("abandoned", None, 0).is_empty());
}

#[test]
fn outcome_drills_down_to_counted_calls() {
    let answered_call = |id: u64, agent: &str, outcome: &str| {
        let at = id * MINUTE;
        let chosen = json!({ "name": outcome, "agent": agent, "by": agent, "at": at });
        let value = encode_row(&json!({
            "id": id, "call": id, "tenant": "t", "from": "", "to": "4008", "direction": "In",
            "started_at": at - MINUTE, "answered_at": at - MINUTE, "ended_at": at, "talk_ms": MINUTE,
            "node": 1, "queue": "main", "agent": agent, "disposition": "Answered",
            "cause": { "status": 200, "q850": 16 }, "exits": [], "transfers": [], "legs": [],
            "summary": { "outcomes": [chosen] },
        }));
        (id.to_be_bytes().to_vec(), value)
    };
    let store = CountingRows {
        rows: [
            answered_call(7, "a1", "complaint/late"),
            answered_call(14, "a2", "complaint/broken"),
            answered_call(21, "a3", "complaints"),
            answered_call(28, "a1", "order"),
        ]
        .into(),
        ..CountingRows::default()
    };
    let found = |outcome: &str, customise: fn(&mut CdrSearchFilter)| {
        let filter = || {
            let mut filter = CdrSearchFilter {
                counted: Some(DrillDownStat::Outcomes),
                outcome: Some(outcome.to_owned()),
                ..CdrSearchFilter::default()
            };
            customise(&mut filter);
            filter
        };
        search_all(&store, filter, Order::OldestFirst(None), 10).0
    };
    assert_eq!(found("complaint", |_| {}), [1, 2]);
    assert_eq!(found("complaint/late", |_| {}), [1]);
    let by_team = |filter: &mut CdrSearchFilter| filter.team = Some(["a2", "a3"].map(AgentId::from).into());
    assert_eq!(found("complaint", by_team), [2]);
    assert_eq!(found("order", |filter| filter.queue = Some("main".into())), [4]);
    assert!(found("order", |filter| filter.agent = Some("a2".into())).is_empty());
    // An outcome counts at the end of the call.
    assert_eq!(found("order", |filter| filter.from = Some(TimeMs(28 * MINUTE))), [4]);
    assert!(found("order", |filter| filter.to = Some(TimeMs(28 * MINUTE))).is_empty());
}

#[test]
fn index_finds_every_number_format() {
    use strowger_model::site::{Numbering, PrivacyLevel, RouteSpec};

    let route = |prefix: &str, prepend: &str| RouteSpec {
        prefix: prefix.into(),
        strip: prefix.len(),
        prepend: prepend.into(),
        ..RouteSpec::default()
    };
    let site = Arc::new(Site {
        numbering: Numbering {
            country: "49".into(),
            area: "30".into(),
            trunk_prefix: "0".into(),
            international_prefix: "00".into(),
        },
        routes: vec![route("9", ""), route("7", "+49895550")],
        ..Site::default()
    });
    let numbers = [
        "+493012345678",
        "03012345678",
        "903012345678",
        "12345678",
        "00493012345678",
        "54321",
        "954321",
        "+493054321",
        "7123",
        "0895550123",
        "1001",
        "91001",
        "110",
        "*97",
        "anonymous",
        "+12025555678",
        "****5678",
        "",
    ];
    let mut rows = strowger_kit::rows::MemRows::default();
    for (id, number) in (1_u64..).zip(numbers) {
        rows.replace(Table::Cdr, &id.to_be_bytes(), record(id, number, 0, 0, "Answered"));
    }
    let db = strowger_analytics::sqlite::backfill(&rows, &site).expect("backfill succeeds");
    let indexes = [SearchIndex::from_connection(db.into()), SearchIndex::default()];
    for level in [PrivacyLevel::Full, PrivacyLevel::LastFour, PrivacyLevel::Hidden] {
        for (number, order) in
            numbers.into_iter().zip([Order::OldestFirst(None), Order::NewestFirst(99)].into_iter().cycle())
        {
            let [indexed, scanned] = indexes.each_ref().map(|index| {
                let number = NumberFilter::new(Some(site.clone()), number).with_mask(Mask::new(level, None));
                let filter = CdrSearchFilter { number: Some(number), ..CdrSearchFilter::default() };
                let (mut search, mut found) = (CdrScan::begin(filter, order, &rows), Vec::new());
                while !search.remaining.is_empty() {
                    found.extend(
                        search.next_indexed(&rows, index, Query::Everything, 2).into_iter().map(|(_, row)| row.from),
                    );
                }
                found
            });
            assert!(!scanned.is_empty());
            assert_eq!(indexed, scanned, "{number} {level:?}");
        }
    }
    assert!(indexes[0].is_available());
}
