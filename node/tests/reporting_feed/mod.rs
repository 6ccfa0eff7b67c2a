//! Tests that the incrementally updated SQLite reporting database always equals a fresh backfill, even after restarts
//! or damage to its file.

use std::collections::BTreeSet;
use std::os::unix::fs::PermissionsExt;
use std::sync::Arc;
use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use rusqlite::Connection;
use serde_json::{Value, json};
use strowger_analytics::{Analytics, sqlite, tables};
use strowger_service::NodeContext;
use strowger_tests::poll::DEADLINE;

use super::{Bench, SITE, bench, upload};

/// Every row, with an occurrence index so that duplicates stay distinct.
fn dump(db: &Connection) -> BTreeSet<(String, usize)> {
    let mut all = BTreeSet::new();
    for table in tables::ALL {
        let mut select = db.prepare(&format!("SELECT * FROM \"{}\"", table.name)).expect("a table");
        let mut rows = select.query(()).expect("readable");
        while let Some(row) = rows.next().expect("readable") {
            let cells: Vec<rusqlite::types::Value> =
                (0..=table.columns.len()).map(|column| row.get_unwrap(column)).collect();
            let mut occurrence = 0;
            while !all.insert((format!("{} {cells:?}", table.name), occurrence)) {
                occurrence += 1;
            }
        }
    }
    all
}

pub fn assert_matches_backfill(context: &NodeContext, analytics: &Analytics, when: &str) {
    let (view, incremental) = loop {
        let view = context.cluster.journal().expect("readable");
        let progress = analytics.catch_up(DEADLINE).expect("feed caught up");
        assert!(progress.is_complete(), "{when}: {progress:?}");
        if progress.index == view.position().index {
            break (view, dump(&analytics.read().expect("readable")));
        }
    };
    let site = context.state.read().sites.values().next().cloned().expect("a site");
    let fresh = dump(&sqlite::backfill(&view, &site.site).expect("built"));
    let (stale, missing) = (&incremental - &fresh, &fresh - &incremental);
    assert!(!fresh.is_empty() && incremental == fresh, "{when}: stale {stale:#?}, missing {missing:#?}");
}

pub fn is_on_disk(analytics: &Analytics, text: &str) -> bool {
    // Search in a child process, because closing the database files in this process would release SQLite's POSIX locks.
    let mut grep = std::process::Command::new("grep");
    grep.args(["-rqiF", text]).arg(analytics.path().parent().expect("a directory"));
    grep.status().expect("grep runs").success()
}

async fn send(bench: &Bench, method: &str, path: &str, body: Value) -> Value {
    let (status, response, text) = bench.request(method, path, Some(&body)).await;
    assert_eq!(status, 200, "{path}: {text}");
    response
}

async fn bench_with_customers(count: usize) -> Bench {
    let bench = bench().await;
    send(&bench, "POST", "/v1/site", upload(SITE, &[], false)).await;
    import_customers(&bench, count).await;
    bench
}

async fn import_customers(bench: &Bench, count: usize) {
    for offset in (0..count).step_by(100) {
        let row = |id| json!({"line": id + 2, "id": format!("C{id:04}"), "name": "Ann", "tags": [], "fields": {}, "numbers": [format!("+861380013{id:04}")]});
        let rows: Vec<Value> = (offset..count).take(100).map(row).collect();
        let file =
            json!({"import": "file", "offset": offset, "last": offset + 100 >= count, "rows": rows, "rejects": []});
        send(bench, "POST", "/v1/customers/import", file).await;
    }
}

fn restart_analytics(bench: &Bench) -> Arc<Analytics> {
    Analytics::new(&bench.context.cluster, &bench.context.state)
}

#[tokio::test(flavor = "multi_thread")]
async fn incremental_feed_equals_fresh_backfill() {
    let bench = bench_with_customers(12).await;
    let (mut analytics, mut accepted) = (restart_analytics(&bench), 0);
    for seed in 0..12 {
        let mut rng = StdRng::seed_from_u64(seed);
        for step in 0..12 {
            let [id, other] = [(); 2].map(|()| format!("C{:04}", rng.random_range(0..12)));
            let (customer, record) = (format!("/v1/customers/{id}"), format!("/v1/records/purchase/P{id}"));
            let (method, path, body) = match rng.random_range(0..12) {
                0..4 => ("PUT", customer, json!({"name": format!("王 {seed} {step}")})),
                4..8 => ("PUT", record, json!({"customer": other})),
                8 => ("POST", format!("{customer}/merge"), json!({"into": other})),
                9 => ("DELETE", customer, json!({})),
                10 => ("DELETE", record, json!({})),
                _ => (
                    "POST",
                    "/v1/site".to_owned(),
                    upload(&format!("{SITE}[[queue]]\nname = 'q{step}x{seed}'\n"), &[], false),
                ),
            };
            accepted += usize::from(bench.request(method, &path, Some(&body)).await.0 == 200);
            match rng.random_range(0..16) {
                0 => analytics = restart_analytics(&bench),
                1..4 => drop(analytics.catch_up(Duration::ZERO).expect("feed caught up")),
                4..8 => {
                    drop(analytics.catch_up_for_query("SELECT * FROM calls", Duration::ZERO).expect("feed caught up"))
                }
                _ => {}
            }
        }
        assert_matches_backfill(&bench.context, &analytics, &format!("seed {seed}"));
    }
    assert!(accepted > 60, "only {accepted} changes");
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn backfill_resumes_with_changes_on_both_sides_of_cursor() {
    let bench = bench_with_customers(1_200).await;
    let first = restart_analytics(&bench).catch_up(Duration::ZERO).expect("feed caught up");
    assert!(first.pending.contains(&"customer") && !first.is_complete(), "{first:?}");
    for (method, id) in [("DELETE", 1), ("PUT", 2), ("DELETE", 1_198), ("PUT", 1_199)] {
        send(&bench, method, &format!("/v1/customers/C{id:04}"), json!({"name": "Bob"})).await;
    }
    let analytics = restart_analytics(&bench);
    let second = analytics.catch_up(Duration::ZERO).expect("feed caught up");
    assert!(second.rows > first.rows, "{first:?}, then {second:?}");
    assert_matches_backfill(&bench.context, &analytics, "resumed");
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn only_readers_of_imported_rows_wait_for_them() {
    let bench = bench_with_customers(0).await;
    let analytics = restart_analytics(&bench);
    assert_matches_backfill(&bench.context, &analytics, "empty");
    import_customers(&bench, 300).await;
    send(&bench, "POST", "/v1/site", upload(&format!("{SITE}[[queue]]\nname = 'later'\n"), &[], false)).await;
    let count = |sql: &str| {
        assert!(analytics.catch_up_for_query(sql, DEADLINE).expect("feed caught up").is_complete(), "{sql}");
        analytics.read().expect("readable").query_row(sql, (), |row| row.get::<_, u32>(0)).expect("a count")
    };
    assert_eq!(count("SELECT count(*) FROM queues WHERE queue = 'later'"), 1);
    assert!(!analytics.progress().is_current, "the customers are still to come");
    assert_eq!(count("SELECT count(*) FROM \"Customers\""), 300);
    assert_matches_backfill(&bench.context, &analytics, "imported");
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn lost_or_damaged_file_is_rebuilt() {
    let bench = bench_with_customers(3).await;
    let (context, path) = (&bench.context, bench.context.analytics.path());
    for is_running in [true, false] {
        for content in [None, Some(Vec::new()), Some(vec![7; 9_000])] {
            let mut analytics = restart_analytics(&bench);
            analytics.catch_up(DEADLINE).expect("feed caught up");
            if !is_running {
                analytics = restart_analytics(&bench);
            }
            match content {
                Some(bytes) => std::fs::write(path, bytes),
                None => std::fs::remove_dir_all(path.parent().expect("a directory")),
            }
            .expect("writable");
            assert_matches_backfill(context, &analytics, "damaged");
        }
    }
    // Purge a change from the journal before the reporting database has applied it.
    send(&bench, "DELETE", "/v1/customers/C0001", json!({})).await;
    let applied = *context.cluster.applied().borrow();
    while !context.cluster.wipe(applied).await.expect("writable") {}
    assert_matches_backfill(context, &context.analytics, "after a gap");

    let started = send(&bench, "POST", "/v1/reporting/rebuild", json!({})).await;
    assert!(started[0]["state"] == "backfilling" && !path.exists(), "{started}");
    assert_matches_backfill(context, &context.analytics, "rebuilt");
    assert_eq!(bench.get("/v1/reporting").await[0]["state"], "current");
    for file in [path.to_owned(), path.with_extension("db-wal")] {
        assert_eq!(file.metadata().expect("a file").permissions().mode() & 0o077, 0);
    }
    context.stop.cancel();
}
