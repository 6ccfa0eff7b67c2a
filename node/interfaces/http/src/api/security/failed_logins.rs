//! Extensions whose phones recently failed authentication, derived from the `login.failed` events of all nodes.

use std::collections::BTreeMap;

use strowger_model::encoding::decode_row;
use strowger_model::operations::event::EventRow;
use strowger_model::ports::{Row, RowsRead, Table};
use strowger_model::time::TimeMs;
use strowger_service::NodeContext;
use strowger_service::reverse_scan::ReverseScan;

use crate::limits;

/// Describes when and from where each extension last sent a wrong password. Scans at most the newest
/// [`limits::LOGIN_PAGES`] pages of events.
pub async fn failures_by_extension(context: &NodeContext) -> BTreeMap<String, String> {
    let (rows, now) = (context.cluster.rows(), context.now());
    let end = context.cluster.stats().applied + 1;
    let scan = strowger_supervisor::blocking(move || latest_failures(&*rows, end, now));
    // An account is an extension, or a phone with several extensions.
    let mut failures = BTreeMap::new();
    let accounts = scan.await;
    let state = context.state.read();
    for (account, description) in accounts {
        let phone = strowger_platform::phone_login::parse_login(&account);
        let phone = phone.and_then(|phone| state.phones.get(&phone));
        let lines = phone.into_iter().flat_map(|row| &row.spec.extensions);
        failures.extend(lines.map(|line| (line.to_string(), description.clone())));
        failures.insert(account, description);
    }
    failures
}

/// The last failure of each account, from the events before log index `end`.
fn latest_failures(rows: &dyn RowsRead, end: u64, now: TimeMs) -> BTreeMap<String, String> {
    let mut pages = ReverseScan::new(Table::Event, end);
    let mut failures = BTreeMap::new();
    for _ in 0..limits::LOGIN_PAGES {
        let page = pages.next_page(rows);
        if page.is_empty() {
            break;
        }
        let decoded = |(_, value): &Row| decode_row::<EventRow>(value);
        let events = page.iter().filter_map(decoded);
        for event in events {
            if now.since(event.at) > limits::FAILED_LOGIN_WINDOW_MS {
                return failures;
            }
            if let Some((account, description)) = parse_failure(&event, now) {
                failures.entry(account).or_insert(description);
            }
        }
    }
    failures
}

/// The account and description of a failed login event.
fn parse_failure(event: &EventRow, now: TimeMs) -> Option<(String, String)> {
    if event.kind != "login.failed" {
        return None;
    }
    let (account, source) = (event.text("account")?, event.text("source")?);
    let seconds = now.since(event.at) / 1_000;
    let description = format!("wrong password {seconds} s ago from {source}");
    Some((account.to_owned(), description))
}

#[cfg(test)]
mod tests {
    use strowger_model::encoding;
    use strowger_model::operations::event::event_key;

    use super::*;

    struct Events(Vec<Row>);

    impl RowsRead for Events {
        fn get(&self, _: Table, _: &[u8]) -> Option<Vec<u8>> {
            None
        }

        fn scan(&self, _: Table, _: &[u8], after: Option<&[u8]>, limit: usize) -> Vec<Row> {
            let rows = self.0.iter();
            let rows = rows.filter(|(key, _)| after.is_none_or(|after| key.as_slice() > after));
            rows.take(limit).cloned().collect()
        }
    }

    #[test]
    fn latest_failure_per_account_is_reported() {
        let failed = |index: u64, kind: &str, account: &str, source: &str| {
            let row = EventRow {
                at: TimeMs(index * 1_000),
                kind: kind.to_owned(),
                entity: "node_1".to_owned(),
                fields: vec![
                    ("source".to_owned(), source.into()),
                    ("account".to_owned(), account.into()),
                    ("count".to_owned(), 1_u64.into()),
                ],
            };
            (event_key(index, 0).to_vec(), encoding::encode(&row))
        };
        let events = Events(vec![
            failed(100, "login.failed", "1001", "192.0.2.1"),
            failed(800, "login.failed", "1002", "192.0.2.1"),
            failed(900, "login.failed", "1002", "192.0.2.2"),
            failed(905, "call.arrived", "1003", "192.0.2.3"),
        ]);
        let found = latest_failures(&events, 906, TimeMs(912_000));
        let description = "wrong password 12 s ago from 192.0.2.2".to_owned();
        assert_eq!(found, BTreeMap::from([("1002".to_owned(), description)]));
    }
}
