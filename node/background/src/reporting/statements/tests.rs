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
use strowger_model::statistics::statement::StatementFigure;
use strowger_model::statistics::tally::{StatsCounters, Subject, interval_key};

use super::*;

const MINUTE: u64 = 60_000;
const DAY: u64 = 24 * 60 * MINUTE;

#[derive(Default)]
struct Kept(BTreeMap<(Table, Vec<u8>), Vec<u8>>);

impl RowsRead for Kept {
    fn get(&self, table: Table, key: &[u8]) -> Option<Vec<u8>> {
        self.0.get(&(table, key.to_vec())).cloned()
    }

    fn scan(&self, table: Table, prefix: &[u8], after: Option<&[u8]>, limit: usize) -> Vec<Row> {
        let from = (table, after.unwrap_or(prefix).to_vec());
        let own = self.0.range(from..);
        let own = own.take_while(|((of, key), _)| *of == table && key.starts_with(prefix));
        let rest = own.filter(|((_, key), _)| after.is_none_or(|after| key.as_slice() > after));
        let row = |((_, key), value): (&(Table, Vec<u8>), &Vec<u8>)| (key.clone(), value.clone());
        rest.take(limit).map(row).collect()
    }
}

/// A site in which Acme pays this price per call.
fn site(call: &str) -> Site {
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
    let text = text.replace("CALL", call);
    let read = strowger_site::read("site.toml", &text, &BTreeMap::new());
    read.expect("a valid site").site
}

/// The events of a call that ended at `ended_at`, for one of nine scenarios.
fn facts(course: u64, ended_at: u64) -> Value {
    let fact = |ago: u64, fact: Value| json!({ "at": ended_at - ago, "queue": "main", "fact": fact });
    let entered = fact(2 * MINUTE, json!("Entered"));
    let answered = |wait_ms: u64| {
        let answered = json!({ "Answered": { "wait_ms": wait_ms, "in_target": true } });
        fact(2 * MINUTE - wait_ms, answered)
    };
    let wrapped = fact(0, json!({ "Wrapped": 7_000 }));
    let left = |short: bool| json!({ "Abandoned": { "in_target": true, "short": short } });
    match course {
        0 => json!([entered, answered(3_000), wrapped]),
        1 => json!([entered, answered(50_000), wrapped]),
        2 => json!([entered, fact(2 * MINUTE - 2_000, left(true))]),
        3 => json!([entered, fact(0, left(false))]),
        4 => json!([entered, fact(0, json!("Overflowed"))]),
        5 => json!([entered, fact(0, json!("CallbackTaken"))]),
        6 => json!([fact(0, json!("Closed"))]),
        7 => json!([
            entered,
            fact(2 * MINUTE, json!("CalledAgain")),
            answered(0),
            fact(0, json!({ "Surveyed": { "satisfied": true } })),
        ]),
        _ => json!([]),
    }
}

/// Nine calls a day from mid-October to mid-December, every seventh for another client. The price per call rises during
/// November.
fn exchange() -> (Kept, BillingMonth) {
    let zone = TimeZone::UTC;
    let day = |text: &str| strowger_analytics::statistics::parse_time(text, &zone).expect("a day");
    let mut rows = Kept::default();
    let versions = [("0.80", TimeMs(0)), ("0.90", day("2026-11-20"))];
    for (version, (call, applied_at)) in (1..).zip(versions) {
        let row = SiteRow {
            version,
            applied_at,
            site: Arc::new(site(call)),
            text: String::new(),
            tenures: Arc::default(),
            delegated_routes: [].into(),
        };
        let key = (Table::Site, site_key(&"t".into(), version));
        rows.0.insert(key, encode_row(&row));
    }
    for n in 0..60 * 9_u64 {
        let ended_at = day("2026-10-15").0 + n * DAY / 9;
        let course = n % 9;
        let is_answered = [0, 1, 7].contains(&course);
        let outcomes = match course {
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
            "summary": { "outcomes": outcomes }, "counted": facts(course, ended_at),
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
fn listed(rows: &Kept, month: &BillingMonth, figure: StatementFigure, outcome: Option<&str>) -> Vec<CdrRow> {
    let filter = CdrSearchFilter {
        client: Some("acme".to_owned()),
        outcome: outcome.map(str::to_owned),
        statement: Some(Arc::new(StatementCalls::read(rows, month, Some(figure)))),
        ..CdrSearchFilter::default()
    };
    let mut search = CdrScan::begin(filter, Order::OldestFirst(None), rows);
    let found = search.next_batch(rows, limits::PAGE_MAX);
    assert_eq!(search.next_cursor(), None);
    found.into_iter().map(|(_, row)| row).collect()
}

fn count(rows: &[CdrRow]) -> u64 {
    u64::try_from(rows.len()).expect("fits in u64")
}

#[test]
fn every_figure_equals_the_records_behind_it() {
    let (rows, month) = exchange();
    let sums = reckon(&rows, &Tenures::default(), StatementCalls::read(&rows, &month, None));
    for figure in StatementFigure::ALL {
        let calls = listed(&rows, &month, figure, None);
        assert_eq!(sums.count(figure), count(&calls), "{}", figure.as_str());
    }
    let contacts = listed(&rows, &month, StatementFigure::Contacts, None);
    let orders = listed(&rows, &month, StatementFigure::Contacts, Some("order"));
    assert!(!orders.is_empty() && orders.len() < contacts.len());
    assert_eq!(sums.outcomes["order"], count(&orders));
    let talk_ms: u64 = contacts.iter().map(|row| row.talk_ms).sum();
    assert_eq!(sums.talk_ms, talk_ms);

    let minutes = contacts.iter().map(|row| row.talk_ms.div_ceil(MINUTE));
    let spent_ms = talk_ms + sums.wrap_ms;
    let later = strowger_analytics::statistics::parse_time("2026-11-20", &month.zone).expect("a day");
    let early = contacts.iter().filter(|row| row.ended_at < later);
    let early = u64::try_from(early.count()).expect("fits in u64");
    let wanted = [
        (PricedUnit::Call, 800_000, early),
        (PricedUnit::Call, 900_000, count(&contacts) - early),
        (PricedUnit::Minute, 35_000, minutes.sum::<u64>()),
        (PricedUnit::Outcome("order".to_owned()), 5_000_000, count(&orders)),
        (PricedUnit::Month, 500_000_000, 1),
        (PricedUnit::AgentMinute, 400_000, spent_ms.div_ceil(MINUTE)),
    ];
    let charges = sums.charges.iter();
    let charges = charges.map(|one| (one.per.clone(), one.price, one.units));
    assert_eq!(charges.collect::<Vec<_>>(), wanted);
    let offered = sums.count(StatementFigure::Offered);
    let left = [
        StatementFigure::Answered,
        StatementFigure::Abandoned,
        StatementFigure::Overflowed,
        StatementFigure::CallbackTaken,
        StatementFigure::NodeLost,
    ];
    assert_eq!(left.map(|one| sums.count(one)).iter().sum::<u64>(), offered);
}

/// November's statement, generated at `at`.
fn november(at: &str) -> GeneratedStatement {
    let (rows, month) = exchange();
    let at = strowger_analytics::statistics::parse_time(at, &month.zone).expect("a time");
    let sums = reckon(&rows, &Tenures::default(), StatementCalls::read(&rows, &month, None));
    GeneratedStatement {
        title: "Acme <Ltd>".to_owned(),
        site: Arc::new(Site { issuer: vec!["Example Ltd".to_owned(), "1 High Street".to_owned()], ..Site::default() }),
        now: Some((at, sums)),
        deleted_to: None,
        sent: None,
        month,
    }
}

const HOUSE: StatementAudience = StatementAudience { language: Language::En, sees_costs: true };

#[test]
fn a_statement_says_what_has_changed_since_it_was_sent() {
    let mut made = november("2026-12-05 09:00");
    let (made_at, mut before) = made.now.clone().expect("current totals");
    *before.outcomes.get_mut("order").expect("an order outcome") -= 1;
    let row = |statement: &Statement| StatementRow {
        tenant: "t".into(),
        client: "acme".into(),
        from: made.month.from,
        made_at,
        node: NodeId(1),
        statement: statement.clone(),
    };
    let (same, other) = (row(&made.now.clone().expect("current totals").1), row(&before));
    made.sent = Some(same);
    assert_eq!(made.view(HOUSE).changes, []);
    made.sent = Some(other);
    let changes = made.view(HOUSE).changes;
    let titles: Vec<&str> = changes.iter().map(|one| one.title.as_str()).collect();
    assert_eq!(titles, ["order"]);

    // Without CDRs, the statement falls back to the sent totals, or else has none.
    (made.now, made.deleted_to) = (None, Some(made.month.from));
    assert!(made.counted().is_err(), "a partial month must not be billed");
    let shown = made.view(HOUSE);
    let is_there = |one: &api::StatementFigure| one.value.is_some() && one.calls.is_none();
    assert!(shown.outcomes.iter().all(is_there));
    made.sent = None;
    let shown = made.view(HOUSE);
    assert!(shown.figures.is_empty() && shown.total.is_none());
    assert!(shown.deleted_to_at.is_some());
}

#[test]
fn the_page_and_the_sheet_have_the_same_numbers() {
    let folder = tempfile::tempdir().expect("temporary directory");
    let made = november("2026-11-30 12:00");
    for language in Language::ALL {
        for sees_costs in [true, false] {
            let reader = StatementAudience { language, sees_costs };
            let shown = made.view(reader);
            assert!(!shown.is_over);
            assert_eq!(shown.cost.is_some(), sees_costs);
            let path = folder.path().join("page");
            made.write(StatementFileFormat::Page, reader, &path).expect("written");
            let page = std::fs::read_to_string(&path).expect("readable file");
            let total = shown.total.expect("the statement has prices");
            for wanted in ["Acme &lt;Ltd&gt;", "2026-11-acme", "1 High Street", "A4", total.as_str()] {
                assert!(page.contains(wanted), "{wanted}: {page}");
            }
            for line in &shown.figures {
                let told = shown::format_value(line.value, &line.unit);
                let cell = format!(">{told}</td>");
                assert!(page.contains(&cell), "{}: {page}", line.name);
            }
            made.write(StatementFileFormat::Sheet, reader, &path).expect("written");
            let sheet = std::fs::read(&path).expect("readable file");
            assert!(sheet.starts_with(b"PK"), "a workbook is a ZIP archive");
        }
    }
}

#[test]
fn a_month_is_named_by_the_clock_of_the_site() {
    let mut state = State::default();
    let mut site = site("1");
    site.timezone = "Asia/Shanghai".to_owned();
    let row = SiteRow {
        version: 1,
        applied_at: TimeMs(0),
        site: Arc::new(site),
        text: String::new(),
        tenures: Arc::default(),
        delegated_routes: [].into(),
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
fn a_move_below_level_3_is_billed_the_same_after_a_later_one() {
    let (mut rows, month) = exchange();
    let subject = Subject::ChannelQueue(Medium::Sms, "main".into());
    for (day, handled) in [(1, 1), (25, 10)] {
        let key = interval_key(&month.tenant, &subject, month.from.plus(day * DAY));
        let tally = StatsCounters { handled, ..StatsCounters::default() };
        rows.0.insert((Table::Interval, key), encode_row(&tally));
    }
    // Version 2 moved the queue to zeta; ownership periods are recorded only from version 3.
    let mut excerpt = StatementCalls::read(&rows, &month, None);
    excerpt.terms[1].client.queues.clear();
    let owners = json!({"since_version": 3, "periods": [[0, ["zeta", 0]], [9, ["acme", 0]]]});
    let moved = json!({"names": {}, "queue_owners": {"main": owners}});
    for tenures in [Tenures::default(), serde_json::from_value(moved).expect("valid")] {
        let statement = reckon(&rows, &tenures, excerpt.clone());
        assert_eq!(statement.channels[&Medium::Sms].handled, 1);
    }
}
