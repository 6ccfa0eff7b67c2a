//! Statements over in-memory CDRs, checked against their drill-down lists.

use std::collections::BTreeMap;

use jiff::tz::TimeZone;
use serde_json::{Value, json};
use strowger_model::call::cdr::CdrRow;
use strowger_model::conversation::Medium;
use strowger_model::encoding::encode_row;
use strowger_model::keys::site_key;
use strowger_model::ports::Row;
use strowger_model::site::row::SiteRow;
use strowger_model::site::{PricedUnit, Site};
use strowger_model::statistics::counters::{StatsCounters, Subject, interval_key};
use strowger_model::statistics::statement::StatementStat;

use super::*;

const MINUTE: u64 = 60_000;
const DAY: u64 = 24 * 60 * MINUTE;

#[derive(Default)]
struct MemoryRows(BTreeMap<(Table, Vec<u8>), Vec<u8>>);

impl RowsRead for MemoryRows {
    fn get(&self, table: Table, key: &[u8]) -> Option<Vec<u8>> {
        self.0.get(&(table, key.to_vec())).cloned()
    }

    fn scan(&self, table: Table, prefix: &[u8], after: Option<&[u8]>, limit: usize) -> Vec<Row> {
        let from = (table, after.unwrap_or(prefix).to_vec());
        let range = self.0.range(from..);
        let range = range.take_while(|((row_table, key), _)| *row_table == table && key.starts_with(prefix));
        let rest = range.filter(|((_, key), _)| after.is_none_or(|after| key.as_slice() > after));
        let row = |((_, key), value): (&(Table, Vec<u8>), &Vec<u8>)| (key.clone(), value.clone());
        rest.take(limit).map(row).collect()
    }
}

/// A site in which Acme pays this price per call.
fn site(call_price: &str) -> Site {
    let text = r#"[cluster]
service_addresses = ["192.0.2.1"]
[tenant]
name = "t"
domain = "t.example"
currency = "CNY"
[[outcome]]
name = "order"
[[client]]
name = "acme"
title = "Acme <Ltd>"
sl_percent = 80
agent_minute = "0.40"
price = [
  { per = "call", amount = "CALL" },
  { per = "minute", amount = "0.035" },
  { per = "outcome", name = "order", amount = "5" },
  { per = "month", amount = "500" },
]
[[queue]]
name = "main"
client = "acme"
"#;
    let text = text.replace("CALL", call_price);
    let parsed = strowger_site::read("site.toml", &text, &BTreeMap::new());
    parsed.expect("a valid site").site
}

/// The events of a call that ended at `ended_at`, for one of nine scenarios.
fn counted_events(scenario: u64, ended_at: u64) -> Value {
    let event = |ago: u64, event: Value| json!({ "at": ended_at - ago, "queue": "main", "fact": event });
    let entered = event(2 * MINUTE, json!("Entered"));
    let answered = |wait_ms: u64| {
        let answered = json!({ "Answered": { "wait_ms": wait_ms, "in_target": true } });
        event(2 * MINUTE - wait_ms, answered)
    };
    let wrapped = event(0, json!({ "Wrapped": 7_000 }));
    let abandoned = |short: bool| json!({ "Abandoned": { "in_target": true, "short": short } });
    match scenario {
        0 => json!([entered, answered(3_000), wrapped]),
        1 => json!([entered, answered(50_000), wrapped]),
        2 => json!([entered, event(2 * MINUTE - 2_000, abandoned(true))]),
        3 => json!([entered, event(0, abandoned(false))]),
        4 => json!([entered, event(0, json!("Overflowed"))]),
        5 => json!([entered, event(0, json!("CallbackTaken"))]),
        6 => json!([event(0, json!("Closed"))]),
        7 => json!([
            entered,
            event(2 * MINUTE, json!("CalledAgain")),
            answered(0),
            event(0, json!({ "Surveyed": { "satisfied": true } })),
        ]),
        _ => json!([]),
    }
}

/// Nine calls a day from mid-October to mid-December, every seventh for another client. The price per call rises during
/// November.
fn fixture() -> (MemoryRows, BillingMonth) {
    let zone = TimeZone::UTC;
    let day = |text: &str| strowger_analytics::statistics::parse_time(text, &zone).expect("a day");
    let mut rows = MemoryRows::default();
    let versions = [("0.80", TimeMs(0)), ("0.90", day("2026-11-20"))];
    for (version, (call, applied_at)) in (1..).zip(versions) {
        let row = SiteRow {
            version,
            applied_at,
            site: Arc::new(site(call)),
            text: String::new(),
            ownership_history: Arc::default(),
            delegated_routes: [].into(),
            preview: None,
        };
        let key = (Table::Site, site_key(&"t".into(), version));
        rows.0.insert(key, encode_row(&row));
    }
    for n in 0..60 * 9_u64 {
        let ended_at = day("2026-10-15").0 + n * DAY / 9;
        let scenario = n % 9;
        let is_answered = [0, 1, 7].contains(&scenario);
        let outcomes = match scenario {
            0 => json!([{ "name": "order", "agent": "a1", "by": "a1", "at": ended_at }]),
            _ => json!([]),
        };
        let record = json!({
            "id": n, "call": n, "tenant": "t", "from": "", "to": "4008", "direction": "In",
            "started_at": ended_at - 2 * MINUTE, "ended_at": ended_at, "node": 1,
            "talk_ms": if is_answered { n * 1_000 } else { 0 },
            "answered_at": is_answered.then_some(ended_at - MINUTE),
            "disposition": if is_answered { "Answered" } else { "Abandoned" },
            "cause": { "status": 200, "q850": 16 }, "exits": [], "transfers": [], "legs": [],
            "client": if n % 7 == 0 { "zeta" } else { "acme" },
            "queue": if n % 11 == 0 { "other" } else { "main" },
            "summary": { "outcomes": outcomes }, "counted": counted_events(scenario, ended_at),
        });
        let key = (Table::Cdr, n.to_be_bytes().to_vec());
        rows.0.insert(key, encode_row(&record));
    }
    let month = BillingMonth {
        tenant: "t".into(),
        client: "acme".into(),
        version: 2,
        from: day("2026-11-01"),
        to: day("2026-12-01"),
        zone,
    };
    (rows, month)
}

/// The CDRs in a metric's drill-down list.
fn drill_down(rows: &MemoryRows, month: &BillingMonth, stat: StatementStat, outcome: Option<&str>) -> Vec<CdrRow> {
    let filter = CdrSearchFilter {
        client: Some("acme".to_owned()),
        outcome: outcome.map(str::to_owned),
        statement: Some(Arc::new(StatementCalls::read(rows, month, Some(stat)))),
        ..CdrSearchFilter::default()
    };
    let mut scan = CdrScan::begin(filter, Order::OldestFirst(None), rows);
    let found = scan.next_batch(rows, limits::PAGE_MAX);
    assert_eq!(scan.next_cursor(), None);
    found.into_iter().map(|(_, row)| row).collect()
}

fn count(rows: &[CdrRow]) -> u64 {
    u64::try_from(rows.len()).expect("fits in u64")
}

#[test]
fn every_metric_matches_its_drill_down() {
    let (rows, month) = fixture();
    let totals = aggregate(&rows, &OwnershipHistory::default(), StatementCalls::read(&rows, &month, None));
    for stat in StatementStat::ALL {
        let calls = drill_down(&rows, &month, stat, None);
        assert_eq!(totals.count(stat), count(&calls), "{}", stat.as_str());
    }
    let contacts = drill_down(&rows, &month, StatementStat::Contacts, None);
    let orders = drill_down(&rows, &month, StatementStat::Contacts, Some("order"));
    assert!(!orders.is_empty() && orders.len() < contacts.len());
    assert_eq!(totals.outcomes["order"], count(&orders));
    let talk_ms: u64 = contacts.iter().map(|row| row.talk_ms).sum();
    assert_eq!(totals.talk_ms, talk_ms);

    let minutes = contacts.iter().map(|row| row.talk_ms.div_ceil(MINUTE));
    let spent_ms = talk_ms + totals.wrap_ms;
    let price_change = strowger_analytics::statistics::parse_time("2026-11-20", &month.zone).expect("a day");
    let early = contacts.iter().filter(|row| row.ended_at < price_change);
    let early = u64::try_from(early.count()).expect("fits in u64");
    let expected = [
        (PricedUnit::Call, 800_000, early),
        (PricedUnit::Call, 900_000, count(&contacts) - early),
        (PricedUnit::Minute, 35_000, minutes.sum::<u64>()),
        (PricedUnit::Outcome("order".to_owned()), 5_000_000, count(&orders)),
        (PricedUnit::Month, 500_000_000, 1),
        (PricedUnit::AgentMinute, 400_000, spent_ms.div_ceil(MINUTE)),
    ];
    let charges = totals.charges.iter();
    let charges = charges.map(|charge| (charge.per.clone(), charge.price, charge.units));
    assert_eq!(charges.collect::<Vec<_>>(), expected);
    let offered = totals.count(StatementStat::Offered);
    let exits = [
        StatementStat::Answered,
        StatementStat::Abandoned,
        StatementStat::Overflowed,
        StatementStat::CallbackTaken,
        StatementStat::NodeLost,
    ];
    assert_eq!(exits.map(|stat| totals.count(stat)).iter().sum::<u64>(), offered);
}

/// November's statement, generated at `at`.
fn november_statement(at: &str) -> GeneratedStatement {
    let (rows, month) = fixture();
    let at = strowger_analytics::statistics::parse_time(at, &month.zone).expect("a time");
    let totals = aggregate(&rows, &OwnershipHistory::default(), StatementCalls::read(&rows, &month, None));
    GeneratedStatement {
        title: "Acme <Ltd>".to_owned(),
        site: Arc::new(Site { issuer: vec!["Example Ltd".to_owned(), "1 High Street".to_owned()], ..Site::default() }),
        current: Some((at, totals)),
        deleted_to: None,
        sent: None,
        month,
    }
}

const INTERNAL: StatementAudience = StatementAudience { language: Language::En, include_costs: true };

#[test]
fn statement_lists_changes_since_it_was_sent() {
    let mut generated = november_statement("2026-12-05 09:00");
    let (created_at, mut before) = generated.current.clone().expect("current totals");
    *before.outcomes.get_mut("order").expect("an order outcome") -= 1;
    let row = |statement: &Statement| StatementRow {
        tenant: "t".into(),
        client: "acme".into(),
        from: generated.month.from,
        created_at,
        node: NodeId(1),
        statement: statement.clone(),
    };
    let (same, other) = (row(&generated.current.clone().expect("current totals").1), row(&before));
    generated.sent = Some(same);
    assert_eq!(generated.view(INTERNAL).changes, []);
    generated.sent = Some(other);
    let changes = generated.view(INTERNAL).changes;
    let titles: Vec<&str> = changes.iter().map(|change| change.title.as_str()).collect();
    assert_eq!(titles, ["order"]);

    // Without CDRs, the statement falls back to the sent totals, or else has none.
    (generated.current, generated.deleted_to) = (None, Some(generated.month.from));
    assert!(generated.totals().is_err(), "a partial month must not be billed");
    let view = generated.view(INTERNAL);
    let is_unlinked = |metric: &api::StatementMetric| metric.value.is_some() && metric.calls.is_none();
    assert!(view.outcomes.iter().all(is_unlinked));
    generated.sent = None;
    let view = generated.view(INTERNAL);
    assert!(view.metrics.is_empty() && view.total.is_none());
    assert!(view.deleted_to_at.is_some());
}

#[test]
fn html_and_xlsx_render_for_every_audience() {
    let dir = tempfile::tempdir().expect("temporary directory");
    let generated = november_statement("2026-11-30 12:00");
    for language in Language::ALL {
        for include_costs in [true, false] {
            let audience = StatementAudience { language, include_costs };
            let view = generated.view(audience);
            assert!(!view.is_complete);
            assert_eq!(view.cost.is_some(), include_costs);
            let path = dir.path().join("page");
            generated.write(StatementFileFormat::Html, audience, &path).expect("written");
            let page = std::fs::read_to_string(&path).expect("readable file");
            let total = view.total.expect("the statement has prices");
            for expected in ["Acme &lt;Ltd&gt;", "2026-11-acme", "1 High Street", "A4", total.as_str()] {
                assert!(page.contains(expected), "{expected}: {page}");
            }
            for line in &view.metrics {
                let formatted = view::format_value(line.value, &line.unit);
                let cell = format!(">{formatted}</td>");
                assert!(page.contains(&cell), "{}: {page}", line.name);
            }
            generated.write(StatementFileFormat::Xlsx, audience, &path).expect("written");
            let sheet = std::fs::read(&path).expect("readable file");
            assert!(sheet.starts_with(b"PK"), "a workbook is a ZIP archive");
        }
    }
}

#[test]
fn billing_month_uses_the_site_time_zone() {
    let mut state = State::default();
    let mut site = site("1");
    site.timezone = "Asia/Shanghai".to_owned();
    let row = SiteRow {
        version: 1,
        applied_at: TimeMs(0),
        site: Arc::new(site),
        text: String::new(),
        ownership_history: Arc::default(),
        delegated_routes: [].into(),
        preview: None,
    };
    state.sites.insert(Arc::new(row));
    let now = TimeMs(1_793_462_400_000);
    let month = |text: &str| BillingMonth::parse(&state, &"acme".into(), text, now);
    // 2026-11-01, local midnight.
    for text in ["now", "2026-11"] {
        let found = month(text).expect(text);
        assert_eq!((found.from, found.name()), (now, "2026-11".to_owned()));
    }
    for text in ["", "2026", "2026-13", "2026-1", "2026-11-01", "last", "+026-11"] {
        assert!(month(text).is_none(), "{text}");
    }
}

#[test]
fn queue_move_below_level_3_is_billed_consistently() {
    let (mut rows, month) = fixture();
    let subject = Subject::ChannelQueue(Medium::Sms, "main".into());
    for (day, handled) in [(1, 1), (25, 10)] {
        let key = interval_key(&month.tenant, &subject, month.from.plus(day * DAY));
        let counters = StatsCounters { handled, ..StatsCounters::default() };
        rows.0.insert((Table::Interval, key), encode_row(&counters));
    }
    // Version 2 moved the queue to zeta; ownership periods are recorded only from version 3.
    let mut calls = StatementCalls::read(&rows, &month, None);
    calls.terms[1].client.queues.clear();
    let owners = json!({"since_version": 3, "periods": [[0, ["zeta", 0]], [9, ["acme", 0]]]});
    let moved = json!({"names": {}, "queue_owners": {"main": owners}});
    for ownership_history in [OwnershipHistory::default(), serde_json::from_value(moved).expect("valid")] {
        let statement = aggregate(&rows, &ownership_history, calls.clone());
        assert_eq!(statement.channels[&Medium::Sms].handled, 1);
    }
}
