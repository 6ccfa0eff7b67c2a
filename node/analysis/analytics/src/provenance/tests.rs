//! Staleness of query results after an erasure.

use strowger_model::site::PrivacyLevel;

use super::*;
use crate::query::{Job, execute_on};

fn database(erased: &[&str]) -> Connection {
    let db = Connection::open_in_memory().expect("opened");
    for table in tables() {
        let names: Vec<_> = table.columns.iter().map(|column| column.name).collect();
        let ddl = format!("CREATE TABLE {} ([{}], _source)", table.name, names.join("], ["));
        db.execute_batch(&ddl).expect(table.name);
    }
    db.execute_batch(
        r#"INSERT INTO customers (customer_id, name, tier, fields) VALUES
            ('ann', 'Ann', 'gold', '{"region":"North","street":"Elm Road 4","card":"48213377"}'),
            ('ben', 'Ben', 'silver', '{"region":"North","street":"中山路 9"}');
        INSERT INTO records (kind, record_id, customer_id, fields) VALUES
            ('dealer', 'D1', NULL, '{}'),
            ('purchase', 'P1', 'ann', '{"dealer":"D1","price":"1299","date":"2026-03-01"}')"#,
    )
    .expect("inserted");
    for id in erased {
        for table in ["customers", "records"] {
            db.execute(&format!("DELETE FROM {table} WHERE customer_id = ?"), [*id]).expect("deleted");
        }
    }
    db
}

/// Whether the result is stale after erasing an unrelated person, Ann, Ben, and both.
fn staleness(sql: &str) -> [bool; 4] {
    let mut job = Job::new("", sql);
    job.viewer.masking.numbers = PrivacyLevel::Hidden;
    job.viewer.masking.redacts_names = true;
    let rows = execute_on(database(&[]), &job).expect(sql).rows;
    let traced = trace(&database(&[]), sql, &rows).expect(sql);
    let erasures: [&[&str]; 4] = [&[], &["ann"], &["ben"], &["ann", "ben"]];
    erasures.map(|erased| {
        let mut remaining = traced.clone();
        remaining.retain(&traced.current_fingerprints(&database(erased)).expect(sql));
        remaining.is_stale()
    })
}

#[test]
fn aggregates_survive_any_erasure() {
    for sql in [
        "SELECT fields ->> 'dealer', 'Sales total', sum(fields ->> 'price') FROM records GROUP BY 1",
        "SELECT substr(fields ->> 'date', 1, 7), count(*) FROM records GROUP BY 1",
        "SELECT 'tier ' || tier, count(DISTINCT customer_id) FROM customers GROUP BY 1",
        "SELECT name FROM customers",
    ] {
        assert_eq!(staleness(sql), [false; 4], "{sql}");
    }
}

#[test]
fn result_is_stale_once_its_subject_is_erased() {
    for sql in [
        "select/**/* from [Customers] WHERE tier = 'gold'",
        "SELECT customer_id AS x, count(*) FROM records GROUP BY 1",
        "SELECT 'at ' || upper(fields ->> 'street'), fields ->> 'region' FROM customers WHERE tier = 'gold'",
        "SELECT count(*), group_concat(fields ->> 'street') FROM customers WHERE tier = 'gold'",
        "SELECT 0 + (fields ->> 'price') FROM records",
    ] {
        assert_eq!(staleness(sql), [false, true, false, true], "{sql}");
    }
}

#[test]
fn shared_value_staleness_differs_for_lists_and_aggregates() {
    let list = "SELECT fields ->> 'region' FROM customers";
    assert_eq!(staleness(list), [false, true, true, true]);
    assert_eq!(staleness(&format!("{list} GROUP BY 1")), [false, false, false, true]);
}

#[test]
fn untraceable_text_is_stale_after_any_erasure() {
    assert_eq!(staleness("SELECT hex(fields ->> 'street') FROM customers"), [true; 4]);
}
