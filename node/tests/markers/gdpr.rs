//! Tests that the table declarations match the stored rows, and that the subject access export and erasure cover every
//! declared table.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value, json};
use strowger_model::command::Command;
use strowger_model::crm;
use strowger_model::ids::NodeId;
use strowger_model::limits::EVENTS_PRUNE_INTERVAL_MS;
use strowger_model::ports::{RowsRead, Table};
use strowger_state::crm::personal_data::SubjectScanner;
use strowger_state::tables::{self, PersonalData};

use super::fixture::Fixture;
use super::requests::Request;
use super::snapshot::{RawRow, Snapshot};
use super::{PEOPLE, Person, SAME_NUMBER_CALLER, SUBJECT, THIRD_PARTY, assert_none};

#[tokio::test(flavor = "multi_thread")]
async fn stored_rows_match_table_declarations() {
    let fixture = Fixture::seed("").await;
    let (planted, context) = (fixture.snapshot(), &fixture.bench.context);
    // Some rows exist only during a failover or an erasure, or after a retention sweep.
    let down = Command::NodeDown { node: NodeId(1), incarnation: context.cluster.incarnation() };
    let failed_over = planted.after([(context.now().0, down)]);
    let swept = planted.after([(context.now().0 + EVENTS_PRUNE_INTERVAL_MS, Command::Tick)]);
    start_erasure(&fixture).await;
    let subject =
        crm::DataSubject { customer: Some(fixture.variables[0].get("customer").as_str().into()), ..Default::default() };
    let site = Arc::clone(&planted.site);
    let scanner = SubjectScanner::new(&site.tenant, &site, &subject);
    let snapshots = [planted, failed_over, swept, fixture.snapshot()];
    let mut errors = Vec::new();
    for declared in tables::all() {
        let table = declared.table();
        let rows = || snapshots.iter().flat_map(|snapshot| snapshot.rows(table));
        let has_client = rows().any(|row| row.belongs_to(SUBJECT.client));
        if declared.has_client() && !has_client {
            errors.push(format!("{table:?} has no row of the client: extend plant.txt"));
        }
        match (declared.personal_data(), rows().find(|row| row.identifies(&SUBJECT))) {
            (PersonalData::None, Some(row)) => errors.push(format!("undeclared personal data in {row}")),
            (PersonalData::None, None) | (_, Some(_)) => {}
            // A row that holds only IDs or hashes cannot contain a marker; it is enough that it references a seeded
            // parent.
            (PersonalData::Derived, None) if has_client => {}
            // These rows are encrypted; the idempotency tests cover their erasure.
            (PersonalData::Derived, None) if table == Table::Idempotency => {}
            // These hashes span clients and outlive their tasks, so they have no parent.
            (PersonalData::Derived, None) if table == Table::AttemptLog && rows().next().is_some() => {}
            (_, None) if rows().any(|row| declared.belongs_to(&scanner, &row.context(), row.value)) => {}
            (_, None) => errors.push(format!("{table:?} has no marked row: extend plant.txt")),
        }
        for (person, other) in [(SUBJECT, SAME_NUMBER_CALLER), (SAME_NUMBER_CALLER, SUBJECT)] {
            let crossed = rows().find(|row| row.text().contains(person.marker) && row.belongs_to(other.client));
            errors.extend(crossed.map(|row| format!("{} is in {}'s {row}", person.marker, other.client)));
        }
    }
    assert_none(errors);
}

#[tokio::test(flavor = "multi_thread")]
async fn export_expiry_and_erasure_follow_the_declarations() {
    let fixture = Fixture::seed("").await;
    fixture.end_live_calls().await;
    assert_export(&fixture).await;
    super::expiry::assert_expiry(&fixture);
    assert_erasure(&fixture).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn export_omits_a_case_actions_text_to_staff() {
    let fixture = Fixture::seed(
        "[[case]]\nname = 'repair'\nactions = [\n\
         {name = 'staff', on = 'opened', sms = 'zeta1-sms', to = '+491715550001', text = 'door-code-x'},\n\
         {name = 'customer', on = 'opened', sms = 'zeta1-sms', text = 'receipt-x'}]\n",
    )
    .await;
    let (token, customer) = (&fixture.bench.token, fixture.variables[1].get("customer"));
    // The seeded opt-out would suppress the customer's text.
    let opt_in = format!("/v1/optouts/{}?client=zeta", THIRD_PARTY.number.replace('+', "%2B"));
    let case = serde_json::json!({"kind": "repair", "customer": customer, "client": "zeta"});
    for request in [Request::new("DELETE", &opt_in, Value::Null), Request::new("POST", "/v1/cases", case)] {
        let (status, response) = fixture.send(token, &request).await;
        assert!(status < 300, "{request}: {response}");
    }
    let read = async |path: &str| fixture.send(token, &Request::new("GET", path, Value::Null)).await.1;
    assert!(read("/v1/interactions?state=all").await.contains("1715550001"));
    let export = read(&format!("/v1/person/data?customer={customer}")).await;
    assert!(export.contains("receipt-x") && !export.contains("door-code-x") && !export.contains("1715550001"));
}

#[tokio::test(flavor = "multi_thread")]
async fn erasure_and_merge_reach_the_reporting_database() {
    use crate::reporting_feed::{assert_matches_backfill, is_on_disk};
    let fixture = Fixture::seed("").await;
    let (context, analytics) = (&fixture.bench.context, &fixture.bench.context.analytics);
    assert_matches_backfill(context, analytics, "planted");
    fixture.end_live_calls().await;
    let [customer, unit] = ["customer", "unit"].map(|name| fixture.variables[2].get(name));
    let (path, body) = (format!("/v1/customers/{customer}/merge"), json!({"into": format!("{unit}-other")}));
    let (status, _, text) = fixture.bench.request("POST", &path, Some(&body)).await;
    assert_eq!(status, 200, "{text}");
    assert_matches_backfill(context, analytics, "merged");
    assert!(is_on_disk(analytics, SUBJECT.marker));
    erase(&fixture).await;
    let applied = *context.cluster.applied().borrow();
    analytics.purge(applied).await.expect("purged");
    assert!(!is_on_disk(analytics, SUBJECT.marker) && is_on_disk(analytics, THIRD_PARTY.marker));
    assert_matches_backfill(context, analytics, "erased");
}

/// The export has all of the subject's markers, and no other person's.
async fn assert_export(fixture: &Fixture) {
    let stored = fixture.snapshot();
    let path = format!("/v1/person/data?customer={}", fixture.variables[0].get("customer"));
    let (status, export) = fixture.send(&fixture.bench.token, &Request::new("GET", &path, Value::Null)).await;
    assert_eq!(status, 200, "{export}");
    let mut errors = Vec::new();
    for row in stored.all() {
        let missing = markers(&row.text(), &SUBJECT).into_iter().filter(|marker| !export.contains(marker));
        errors.extend(missing.map(|marker| format!("the export lacks {marker} of {row}")));
    }
    let foreign = [
        THIRD_PARTY.marker,
        THIRD_PARTY.mention,
        THIRD_PARTY.subscriber_number(),
        SAME_NUMBER_CALLER.marker,
        SAME_NUMBER_CALLER.mention,
        SAME_NUMBER_CALLER.client,
    ];
    for marker in foreign {
        let lines = export.lines().filter(|line| line.contains(marker)).take(5);
        errors.extend(lines.map(|line| format!("the export discloses {marker}: {line:.600}")));
    }
    // Rows that hold only the number have no marker, so check that no section is empty.
    let start = export.find("{\"made_at\"").expect("data.json");
    let data: Value =
        serde_json::Deserializer::from_str(&export[start..]).into_iter().next().expect("a value").expect("JSON");
    let empty = data.as_object().expect("sections").iter().filter(|(_, section)| **section == json!([]));
    errors.extend(empty.map(|(name, _)| format!("the export's section `{name}` is empty")));
    assert_none(errors);
}

/// An erasure removes all of the subject's markers and no other person's, and its receipt counts the rows.
async fn assert_erasure(fixture: &Fixture) {
    let before = fixture.snapshot();
    erase(fixture).await;
    let (receipts, after) = (fixture.bench.get("/v1/erasures").await, fixture.snapshot());

    let is_retained = |row: &RawRow<'_>| tables::declaration(row.table).personal_data() == PersonalData::Retained;
    let belongs_to_same_number_caller = |row: &RawRow<'_>| {
        !row.text().contains(SUBJECT.marker)
            && (row.belongs_to(SAME_NUMBER_CALLER.client) || row.text().contains(SAME_NUMBER_CALLER.client))
    };
    let remaining =
        after.all().filter(|row| row.identifies(&SUBJECT) && !is_retained(row) && !belongs_to_same_number_caller(row));
    let mut errors: Vec<_> = remaining.map(|row| format!("not erased: {row}")).collect();
    // The reply cache drops its oldest rows with every command.
    for table in Table::ALL.into_iter().filter(|table| *table != Table::Reply) {
        for row in before.difference(&after, table) {
            let new = after.rows(table).find(|new| new.key == row.key);
            let text = new.map(|new| new.text()).unwrap_or_default();
            let lost_marker = PEOPLE[1..].iter().any(|other| markers(&row.text(), other) != markers(&text, other));
            let count = |text: &str, person: &Person| text.matches(person.subscriber_number()).count();
            let lost_number = |person| {
                count(&text, person) < count(&row.text(), person)
                    || row.identifies(person) && !new.is_some_and(|new| new.identifies(person))
            };
            if is_retained(&row)
                || lost_marker
                || lost_number(&THIRD_PARTY)
                || row.belongs_to(SAME_NUMBER_CALLER.client) && lost_number(&SAME_NUMBER_CALLER)
            {
                errors.push(format!("wrongly erased: {row}"));
            }
        }
    }
    errors.extend(super::expiry::orphans(&before, &after));
    errors.extend(receipt_mismatches(&receipts[0]["tables"], &before, &after));
    assert_none(errors);
}

pub(super) async fn erase(fixture: &Fixture) {
    let context = &fixture.bench.context;
    start_erasure(fixture).await;
    let job = tokio::spawn(strowger_background::gdpr::erasure::run(Arc::clone(context)));
    let done = context.until(|state| state.erasures.values().all(|row| row.erased_at.is_some()));
    tokio::time::timeout(Duration::from_secs(60), done).await.expect("the erasure completes");
    job.abort();
    crate::privacy::propose(&fixture.bench, Command::Tick).await;
}

async fn start_erasure(fixture: &Fixture) {
    let request = json!({"customer": fixture.variables[0].get("customer"), "sure": true});
    let (status, _, text) = fixture.bench.request("POST", "/v1/erasures", Some(&request)).await;
    assert_eq!(status, 200, "{text}");
}

/// The tables for which a receipt differs from the rows that changed.
fn receipt_mismatches(receipt: &Value, before: &Snapshot, after: &Snapshot) -> Vec<String> {
    let counted = tables::all()
        .filter(|declaration| matches!(declaration.personal_data(), PersonalData::Owned | PersonalData::Mentioned));
    let mismatches = counted.filter_map(|declared| {
        let (table, mut changed) = (declared.table(), [0, 0]);
        for row in before.difference(after, table) {
            match after.get(table, row.key) {
                // Unrelated alarms may clear meanwhile.
                None if table == Table::Alarm && !row.identifies(&SUBJECT) => {}
                None => changed[0] += 1,
                // Counters change too, but are not personal data.
                Some(_) => changed[1] += u64::from(row.identifies(&SUBJECT)),
            }
        }
        let line = receipt.as_array().expect("a list").iter().find(|line| line["table"] == table.name());
        let reported = ["deleted", "redacted"].map(|field| line.and_then(|line| line[field].as_u64()).unwrap_or(0));
        // The erasure also redacts the events and audit entries that it causes.
        let added = after.rows(table).filter(|row| before.get(table, row.key).is_none()).count() as u64;
        let is_match = reported[0] == changed[0] && (changed[1]..=changed[1] + added).contains(&reported[1]);
        (!is_match).then(|| {
            format!("{table:?}: {changed:?} rows were deleted and redacted, but the receipt says {reported:?}")
        })
    });
    mismatches.collect()
}

/// A person's markers in a text, such as `quill-note-x`. The suffix separates them from the bytes that follow.
fn markers(text: &str, person: &Person) -> BTreeSet<String> {
    let starts = text.match_indices(person.marker).chain(text.match_indices(person.mention));
    let found = starts.filter_map(|(start, _)| text[start..].split(' ').next()?.split_once("-x"));
    found.map(|(marker, _)| format!("{marker}-x")).collect()
}
