//! Tests of ad hoc SQL queries, the child process that runs them, and saved reports on the report page.

use std::path::Path;
use std::time::Duration;

use serde_json::json;
use strowger_analytics::query::{Job, QueryError, process};

use crate::Bench;

const REPORTS: &str = r#"[[saved_report]]
name = "broken"
sql = "SELECT json('{')"
[[saved_report]]
name = "chart"
title_zh = "净推荐值"
chart = "bar"
sql = "SELECT '<b>' || :last_day AS day, -40 AS nps"
[[saved_report]]
name = "private"
client = "zeta"
sql = "SELECT queue FROM queues"
"#;

async fn bench() -> Bench {
    let bench = Bench::with_two_clients(REPORTS, &[]).await;
    bench.context.analytics.catch_up(Duration::from_secs(60)).expect("feed caught up");
    bench
}

#[tokio::test(flavor = "multi_thread")]
async fn a_query_is_audited_and_needs_an_unrestricted_login() {
    let bench = bench().await;
    let query = json!({"sql": "SELECT count(*) AS n FROM customers WHERE name = 'Anna'"});
    let (_, result, text) = bench.request("POST", "/v1/query", Some(&query)).await;
    assert_eq!(result, json!({"columns": ["n"], "rows": [[0]], "complete": true, "warnings": []}), "{text}");
    let audit = bench.get("/v1/audit").await.to_string();
    assert!(audit.contains("FROM customers WHERE name = ?") && !audit.contains("Anna"), "{audit}");
    let bad = json!({"sql": "SELECT agnt FROM calls"});
    bench.request("POST", "/v1/query", Some(&bad)).await;
    let audit = bench.get("/v1/audit?last=2").await;
    let outcome = |index: usize| json!(["what", "outcome", "error"].map(|field| audit[index][field].clone()));
    assert_eq!(outcome(0), json!(["query", "failed", "SW1155"]));
    assert_eq!(outcome(1), json!(["query", "done", null]));
    for (access, status) in [
        (json!({"role": "supervisor"}), 200),
        (json!({"role": "reader"}), 403),
        (json!({"role": "admin", "client": "zeta", "name": "z"}), 403),
    ] {
        let token = bench.token(access).await;
        assert_eq!(bench.status(&token, "POST", "/v1/query", &query).await.0, status);
    }
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reader_cannot_filter_calls_by_a_masked_customer_id() {
    let bench = bench().await;
    let reader = bench.token(json!({"role": "reader"})).await;
    for (path, status) in [("/v1/cdrs", 200), ("/v1/cdrs?customer=C1", 403)] {
        assert_eq!(bench.request_as(Some(&reader), "GET", path, None).await.0, status, "{path}");
    }
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn failing_report_does_not_break_report_page() {
    let bench = bench().await;
    let (status, _, page) = bench.request("GET", "/reports?period=2026-02&language=zh", None).await;
    assert_eq!(status, 200, "{page}");
    for part in ["malformed JSON (SW1155)", "<h2>净推荐值", "&lt;b&gt;2026-02-28\nNPS: -40", "<h2>private"] {
        assert!(page.contains(part), "{part}");
    }
    assert_eq!(bench.get("/v1/saved-reports/private").await["rows"], json!([["zeta-sales"]]));
    let acme = bench.token(json!({"role": "reader", "client": "acme"})).await;
    assert_eq!(bench.request_as(Some(&acme), "GET", "/v1/saved-reports/private", None).await.0, 404);
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn the_child_process_enforces_time_and_memory_limits() {
    let bench = bench().await;
    let run = |sql: &str, seconds| {
        let job = Job { timeout: Duration::from_secs(seconds), ..Job::new(bench.context.analytics.path(), sql) };
        process::run_in(Path::new(env!("CARGO_BIN_EXE_strowgerd")), &job, &|| false).map(|result| json!(result.rows))
    };
    assert_eq!(run("SELECT count(*) FROM site", 120), Ok(json!([[1]])));
    let uninterruptible = "SELECT instr(hex(zeroblob(2000000)), hex(zeroblob(1000000)) || 'x')";
    assert_eq!(run(uninterruptible, 1), Err(QueryError::Timeout(1)));
    let sort = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT zeroblob(1000000), i FROM n ORDER BY 1, 2";
    assert_eq!(run(sort, 120), Err(QueryError::Memory));
    bench.context.stop.cancel();
}
