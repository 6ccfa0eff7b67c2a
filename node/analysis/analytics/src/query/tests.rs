//! The sandbox and its views.

use rusqlite::Connection;
use serde_json::json;
use strowger_model::site::PrivacyLevel;
use strowger_platform::operator_error::OperatorError;

use super::*;

fn run(job: &Job) -> Result<Rows, QueryError> {
    let db = Connection::open_in_memory().expect("opened");
    for table in tables() {
        let names: Vec<_> = table.columns.iter().map(|column| column.name).collect();
        db.execute_batch(&format!("CREATE TABLE {} ([{}])", table.name, names.join("], ["))).expect(table.name);
    }
    db.execute_batch(
        r#"CREATE TABLE _feed (is_complete);
        INSERT INTO calls (_id, _queues, from_number, call_data) VALUES
            (1, 'a', '+493011115678', '{"pin":"x"}'), (20, 'b,a', '+493022225678', NULL), (30, 'b', '+493022225678', NULL);
        INSERT INTO outcomes (_id, _queues, _routed_queues, client, queue, customer_id) VALUES
            (40, 'x,y', 'x,y', 'acme', 'x', 'C1'), (40, 'x,y', 'x,y', 'acme', 'y', 'C1'),
            (40, 'x,y', 'x,y', 'acme', NULL, 'C1'), (50, 'y', 'y', 'beta', 'y', 'C2');
        INSERT INTO queue_visits (_id, _queues, _routed_queues, client, queue)
            SELECT _id, _queues, _routed_queues, client, queue FROM outcomes WHERE queue NOT NULL;
        INSERT INTO cases (_id, client, customer_number, _has_own_number) VALUES (60, 'beta', '+491', 0), (70, 'beta', '+492', 1);
        INSERT INTO agent_states (agent, started_at, ended_at) VALUES
            ('a', '1970-01-01 00:00:00.009', '1970-01-01 00:00:00.015'),
            ('a', '1970-01-01 00:00:00.010', '1970-01-01 00:00:00.015')"#,
    )
    .expect("inserted");
    execute_on(db, job)
}

fn rows(viewer: &Viewer, sql: &str) -> Value {
    let job = Job { viewer: viewer.clone(), ..Job::new("", sql) };
    json!(run(&job).expect(sql).rows)
}

#[test]
fn only_one_select_on_documented_tables_is_accepted() {
    for (sql, expected) in [
        (" -- nothing\n;", "empty"),
        ("SELECT ';'; SELECT 2", "line 1, column 13"),
        ("SELECT 1\0 WHERE 0", "NUL"),
        ("SELECT\n'王', agnt FROM calls", "line 2, column 6"),
        ("SELECT * FROM cals", "did you mean calls?"),
        ("SELECT \"nothing\" FROM calls", "no such column"),
        ("SELECT started_at::date FROM calls", "use date(x)"),
        ("SELECT date_trunc('day', 1)", "start of month"),
        ("SELECT ?", "unknown parameter"),
        ("/**/ attach ':memory:' AS x", "read-only"),
        ("VACUUM INTO ':memory:'", "read-only"),
        ("PRAGMA query_only = 0", "read-only"),
        ("WITH x AS (SELECT 1) DELETE FROM calls", "cannot modify"),
        ("SELECT load_extension('')", "not allowed"),
        ("SELECT * FROM pragma_database_list", "not allowed"),
        ("SELECT count(*) FROM dbstat", "not allowed"),
        ("SELECT sql FROM sqlite_temp_schema", "not allowed"),
        ("SELECT * FROM _feed", "no such table"),
        ("SELECT _id FROM calls", "no such column"),
        ("SELECT _mask('+493011115678')", "no such function"),
        ("WITH calls AS (SELECT 1 FROM main.calls) SELECT count(*) FROM calls", "no such table"),
        ("SELECT json('{')", "malformed JSON"),
        ("SELECT randomblob(1e9)", "a value exceeds"),
        ("WITH n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT i FROM n", "the result exceeds"),
    ] {
        let error = OperatorError::from(run(&Job::new("", sql)).expect_err(sql)).to_string();
        assert!(error.contains(expected), "{sql}: {error}");
    }
}

#[test]
fn periods_follow_the_time_zone_and_columns_are_unique() {
    let sql = "\u{feff}SELECT :from a, local_time(:to) a, :last_day, value, x'0a' FROM json_each('[1.5]'); -- end";
    let day = (TimeMs(1_793_462_400_000), TimeMs(1_793_548_800_000));
    let zone = TimeZone::get("Asia/Shanghai").expect("valid time zone");
    let result = run(&Job::new("", sql).with_period(day, day.1, &zone)).expect("valid");
    assert_eq!(result.columns[..2], ["a", "a:2"]);
    assert_eq!(
        json!(result.rows),
        json!([["2026-10-31 16:00:00.000", "2026-11-02 00:00:00", "2026-11-01", 1.5, "0a"]])
    );
}

#[test]
fn reused_name_sees_only_rows_of_its_ownership_period() {
    let mut filter = RowFilter::default();
    filter.queues.add("a", [10, 12], |id| id >= 10);
    filter.agents = filter.queues.clone();
    for (client, calls) in [(None, 1), (Some(NameRanges::default()), 0)] {
        filter.client = client;
        let viewer = Viewer { filters: vec![filter.clone()], ..Viewer::default() };
        let counts: Vec<_> = tables().map(|table| format!("(SELECT count(*) FROM {})", table.name)).collect();
        assert_eq!(rows(&viewer, &format!("SELECT {}", counts.join(" + "))), json!([[calls + 1]]));
    }
}

#[test]
fn masking_applies_before_sql_and_keeps_values_distinct() {
    let masking = Masking { numbers: PrivacyLevel::LastFour, redacts_fields: true, ..Masking::default() };
    let viewer = Viewer { masking, ..Viewer::default() };
    let sql = "SELECT count(*), from_number || 'a', from_number LIKE '+49%', call_data ->> 'pin' FROM calls GROUP BY 2 ORDER BY 1";
    assert_eq!(rows(&viewer, sql), json!([[1, "****5678a", 0, "****"], [2, "****5678a", 0, null]]));
}

#[test]
fn audit_text_omits_literals_and_lists_tables() {
    let sql =
        "SELECT \"name\" -- Anna\nFROM customers WHERE name IN ('Anna', \"Anna\", 王) OR number = +4930123456 LIMIT 10";
    assert_eq!(audit_text(sql), "SELECT \"name\" FROM customers WHERE name IN (?, ?, ?) OR number = +? LIMIT 10");
    let long = audit_text(&format!("SELECT {} 1 FROM customers", "1, ".repeat(200)));
    assert!(long.starts_with("[customers] SELECT") && long.len() == 256, "{long}");
}

#[test]
fn percentiles_interpolate_and_ignore_null() {
    let sql = "SELECT median(value), percentile(value, 75), median(NULL), floor(-1.5), power('2', 3) FROM json_each('[4, null, 1, 2, 3]')";
    assert_eq!(rows(&Viewer::default(), sql), json!([[2.5, 3.25, null, -2.0, 8.0]]));
}

/// The viewer of queue `y`, or of the client that owns it.
fn scoped_viewer(client: Option<&str>) -> Viewer {
    let mut filter = RowFilter::default();
    filter.queues.add("y", [0], |_| true);
    if let Some(name) = client {
        filter.client.get_or_insert_default().add(name, [0], |_| true);
    }
    Viewer { filters: vec![filter], ..Viewer::default() }
}

#[test]
fn transferred_call_segments_count_for_their_own_queue() {
    for client in [None, Some("beta")] {
        for table in ["queue_visits", "outcomes"] {
            let sql = format!("SELECT queue, count(*) FROM {table} GROUP BY 1");
            assert_eq!(rows(&scoped_viewer(client), &sql), json!([["y", 2]]), "{table}");
        }
    }
    assert_eq!(
        rows(&scoped_viewer(Some("beta")), "SELECT client, customer_id FROM outcomes ORDER BY 2"),
        json!([["beta", null], ["beta", "C2"]])
    );
}

#[test]
fn a_client_sees_no_callback_number_from_a_customer_record() {
    let sql = "SELECT customer_number FROM cases ORDER BY 1";
    assert_eq!(rows(&scoped_viewer(Some("beta")), sql), json!([[null], ["+492"]]));
}

#[test]
fn misleading_date_expressions_get_a_warning() {
    for (sql, count) in [
        ("SELECT CAST(min(x) AS Date)", 1),
        ("SELECT x > '2026-12-31T00:00:00'", 1),
        ("SELECT x > datetime('2026-12-31T00:00:00')", 0),
        ("SELECT (SELECT '2026-12-31 00:00' AS date)", 0),
    ] {
        assert_eq!(dialect_warnings(sql).len(), count, "{sql}");
    }
}
