//! The measured requests. Each checks its result, so that a fast but wrong response fails.

use std::process::Command;
use std::time::{Duration, Instant};

use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};
use strowger_tests::single_node::timed;

use crate::node::{Node, TIMEOUT};
use crate::people::{BILLING_ABANDONERS, CALLS_PER_SUBJECT, Subject};

type Request = fn(&Node, Subject);

/// The read-only requests.
pub const READS: [(&str, Request); 6] = [
    ("calls of a number", calls_of_number),
    ("calls by part of a number", |node, subject| {
        assert_eq!(count_calls(node, &format!("search={}", subject.digits())), CALLS_PER_SUBJECT);
    }),
    ("abandoned calls of a queue", |node, _| {
        assert_eq!(count_calls(node, "gave_up=true&queue=billing"), BILLING_ABANDONERS * CALLS_PER_SUBJECT);
    }),
    ("search for a rare word", |node, subject| {
        assert_eq!(count_hits(node, &subject.rare_word(), "conversation"), 1);
    }),
    ("search for part of a number", |node, subject| {
        assert_eq!(count_hits(node, &subject.digits(), "call"), CALLS_PER_SUBJECT);
    }),
    ("access request", access_request),
];

pub fn calls_of_number(node: &Node, subject: Subject) {
    assert_eq!(count_calls(node, &number_query(subject)), CALLS_PER_SUBJECT);
}

/// Returns once the subject's rows are deleted.
pub fn erase(node: &Node, subject: Subject) {
    let response = node.api.post("/v1/erasures", &json!({"number": subject.number(), "sure": true}));
    let (mut erasure, started) = (response.expect("a response").json, Instant::now());
    while erasure["gone_at"].is_null() {
        assert!(erasure["id"].is_string() && started.elapsed() < TIMEOUT, "{erasure}");
        std::thread::sleep(Duration::from_millis(20));
        erasure = node.get("/v1/erasures")[0].take();
    }
    assert_eq!(erasure["calls"], CALLS_PER_SUBJECT, "{erasure}");
}

/// A saved report that aggregates 30 days of calls by day and queue. The unary `+` in its `GROUP BY` stops SQLite from
/// scanning the whole date index.
pub struct MonthReport(String);

impl MonthReport {
    pub fn install(node: &Node) -> Self {
        let [from, to] = [30, 0]
            .map(|days| (Timestamp::now() - SignedDuration::from_hours(24 * days)).strftime("%F %T").to_string());
        let sql = format!(
            "SELECT local_date, queue, count(*) AS offered, sum(disposition = 'abandoned') AS abandoned, \
             sum(wait_s <= 20) AS in_target, CAST(avg(talk_s) AS INTEGER) AS mean_talk_s, count(DISTINCT agent) AS agents \
             FROM calls WHERE started_at >= '{from}' AND started_at < '{to}' GROUP BY +local_date, queue ORDER BY 1, 2"
        );
        node.configure(&format!("[[saved_report]]\nname = 'month'\nsql = \"{sql}\"\n"));
        let report = Self(sql);
        let (ours, theirs) = (Self::run(node), report.run_in_sqlite3(node));
        let line = |row: &Value| row.to_string().replace(['[', ']', '"'], "");
        let ours: Vec<String> = ours.as_array().expect("rows").iter().map(line).collect();
        assert!(!ours.is_empty());
        assert_eq!(ours, Vec::from_iter(theirs.lines()));
        report
    }

    pub fn run(node: &Node) -> Value {
        node.get("/v1/saved-reports/month?period=31d")["rows"].take()
    }

    pub fn run_in_sqlite3(&self, node: &Node) -> String {
        sqlite3(node, &self.0)
    }
}

/// The built-in report over 30 days.
pub fn html_report(node: &Node) {
    let html = node.api.download("/v1/reports/html?period=30d&language=en");
    let html = String::from_utf8(html.expect("a report")).expect("UTF-8");
    for name in ["billing", "s001", "complaint", "carrier"] {
        assert!(html.contains(name), "the report lacks {name}");
    }
}

/// Computes the HTML report's call totals directly in `sqlite3`, for comparison. Omits staffing, segments and peak
/// channels.
pub fn html_aggregates_in_sqlite3(node: &Node) {
    let statements = ["local_date", "queue", "agent", "outcome", "inbound_trunk"].map(|group| {
        format!(
            "SELECT {group}, count(*), sum(disposition = 'abandoned'), sum(wait_s <= 20), avg(wait_s), avg(talk_s) \
             FROM calls WHERE started_at >= date('now', '-29 days') GROUP BY +{group};"
        )
    });
    assert!(sqlite3(node, &statements.concat()).contains("carrier"));
}

fn sqlite3(node: &Node, sql: &str) -> String {
    let file = node.data().join("reporting/reporting.db");
    timed(Command::new("sqlite3").args(["-readonly", "-csv"]).arg(file).arg(sql)).0
}

fn access_request(node: &Node, subject: Subject) {
    let archive = node.api.download(&format!("/v1/person/data?{}", number_query(subject)));
    let mut archive = zip::ZipArchive::new(std::io::Cursor::new(archive.expect("an export"))).expect("a ZIP file");
    let data = std::io::read_to_string(archive.by_name("data.json").expect("the data")).expect("UTF-8");
    assert!(data.contains(&subject.rare_word()), "{data}");
    let data: Value = serde_json::from_str(&data).expect("JSON");
    assert_eq!(data["calls"].as_array().map(Vec::len), Some(CALLS_PER_SUBJECT as usize));
}

fn number_query(subject: Subject) -> String {
    format!("number={}", subject.number().replace('+', "%2B"))
}

/// Pages through all results, like `strowger cdr list`.
fn count_calls(node: &Node, filter: &str) -> u64 {
    let (mut count, mut cursor) = (0, String::new());
    loop {
        let page = node.get(&format!("/v1/cdrs/page?last=100&{filter}{cursor}"));
        count += page["records"].as_array().expect("CDRs").len() as u64;
        match page["next"].as_str() {
            Some(next) => cursor = format!("&before={next}"),
            None => return count,
        }
    }
}

fn count_hits(node: &Node, query: &str, kind: &str) -> u64 {
    let result = node.get(&format!("/v1/search?q={query}"));
    assert_eq!(result["indexed"], true, "{result}");
    result["hits"].as_array().expect("hits").iter().filter(|hit| hit["kind"] == kind).count() as u64
}
