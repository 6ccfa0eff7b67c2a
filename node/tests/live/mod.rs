//! Tests that incremental list updates converge on the full lists, carry only changes, and respect the token's scope.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use super::{Bench, SITE, bench, text_at, upload};

/// A client's copy of a list.
#[derive(Default)]
struct LiveList {
    token: String,
    list: &'static str,
    cursor: String,
    rows: BTreeMap<String, Value>,
}

impl LiveList {
    fn new(token: &str, list: &'static str) -> Self {
        Self { token: token.to_owned(), list, ..Self::default() }
    }

    async fn get(&self, bench: &Bench, path: &str) -> Value {
        let (status, body, text) = bench.request_as(Some(&self.token), "GET", path, None).await;
        assert_eq!(status, 200, "{text}");
        body
    }

    /// Polls until the server's data is at least as recent as the start of polling, asserts that the copy equals the
    /// full list, and returns the IDs received.
    async fn catch_up(&mut self, bench: &Bench) -> Vec<String> {
        let (field, key) = match self.list {
            "board" => ("queues", "/name"),
            list => (list, "/id"),
        };
        let (started, mut received) = (Instant::now(), Vec::new());
        loop {
            let waited = started.elapsed();
            let changes = self.get(bench, &format!("/v1/live?list={}&since={}", self.list, self.cursor)).await;
            let typed: strowger_api::LiveChanges = serde_json::from_value(changes.clone()).expect("the declared type");
            self.rows.retain(|id, _| !typed.is_full && typed.removed.iter().all(|row| row.id != *id));
            let rows = by_key(&changes[field], key);
            received.extend(typed.removed.into_iter().map(|row| row.id));
            received.extend(rows.keys().cloned());
            self.rows.extend(rows);
            self.cursor = typed.cursor;
            if Duration::from_millis(typed.age_ms) <= waited {
                break;
            }
            assert!(waited < Duration::from_secs(10), "the list was never refreshed");
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        let full = self.get(bench, &format!("/v1/{}", self.list)).await;
        assert_eq!(self.rows, by_key(full.get(field).unwrap_or(&full), key));
        received.dedup();
        received
    }
}

/// Indexes rows by `key`, dropping the fields that depend on the request time.
fn by_key(list: &Value, key: &str) -> BTreeMap<String, Value> {
    let rows = list.as_array().expect("a list").iter().cloned();
    rows.map(|mut row| {
        for field in ["times", "at_work_ms", "wait_ms", "needed_next_hour"] {
            row[field].take();
        }
        (text_at(&row, key).to_owned(), row)
    })
    .collect()
}

async fn post(bench: &Bench, path: &str, body: Value) {
    let (status, _, text) = bench.request("POST", path, Some(&body)).await;
    assert_eq!(status, 200, "{text}");
}

/// Applies a site with agents `s001` to `last_agent`, which may be more agents than one refresh covers.
async fn apply(bench: &Bench, last_agent: &str) {
    let site = format!(
        "{SITE}[[queue]]\nname = 'sales'\n[[agent]]\nrange = 's001-{last_agent}'\ncontact = 'sip:{{id}}@127.0.0.60:6060'\nqueues = ['sales']\n"
    );
    post(bench, "/v1/site", upload(&site, &[], false)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn live_agent_list_tracks_changes_within_scope() {
    let bench = bench().await;
    apply(&bench, "s600").await;
    let token = bench.token(json!({"role": "supervisor", "queues": ["main"]})).await;
    let (mut unscoped, mut scoped) = (LiveList::new(&bench.token, "agents"), LiveList::new(&token, "agents"));
    assert_eq!(unscoped.catch_up(&bench).await.len(), 601);
    scoped.cursor.clone_from(&unscoped.cursor);
    assert_eq!(scoped.catch_up(&bench).await, ["a1"]);
    post(&bench, "/v1/commands", json!({"id": "c1", "type": "agent_sign_in", "agent": "s590"})).await;
    assert_eq!(unscoped.catch_up(&bench).await, ["s590"]);
    assert!(scoped.catch_up(&bench).await.is_empty());
    post(&bench, "/v1/loans", json!({"queue": "main", "agent": "s590", "for_s": 600})).await;
    assert_eq!(scoped.catch_up(&bench).await, ["s590"]);
    assert_eq!(bench.request("DELETE", "/v1/loans/main/s590", None).await.0, 200);
    assert_eq!(scoped.catch_up(&bench).await, ["s590"]);
    assert_eq!(scoped.rows.len(), 1);
    apply(&bench, "s599").await;
    unscoped.catch_up(&bench).await;
    assert_eq!(unscoped.rows.len(), 600);
}

#[tokio::test(flavor = "multi_thread")]
async fn call_updates_only_live_lists_of_its_queue_and_scope() {
    let bench = bench().await;
    apply(&bench, "s002").await;
    let token = bench.token(json!({"role": "supervisor", "queues": ["sales"]})).await;
    let mut lists = [(&bench.token, "calls"), (&bench.token, "board"), (&token, "calls"), (&token, "board")]
        .map(|(token, list)| LiveList::new(token, list));
    for list in &mut lists {
        list.catch_up(&bench).await;
    }
    let call = bench.call().await.to_string();
    for (list, expected) in lists.iter_mut().zip([call.as_str(), "main", "", ""]) {
        assert_eq!(list.catch_up(&bench).await.concat(), expected);
    }
}
