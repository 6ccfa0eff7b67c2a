//! Tests that saved reports, on every reporting table, expose exactly the rows that the API's scoped reader does.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::time::Duration;

use serde_json::{Value, json};
use strowger_analytics::cdr_summary::{self, CallDigest};
use strowger_analytics::query::{columns, tables};
use strowger_model::call::cdr::{CdrRow, read_cdr};
use strowger_model::conversation::ConversationRow;
use strowger_model::crm::Case;
use strowger_model::ids::CallId;
use strowger_model::outbound::task::Task;
use strowger_model::quality::score::ScoreRow;
use strowger_model::time::TimeMs;
use strowger_service::reader::Reader;
use strowger_service::security::principal::{AuditedAction, with_principal};

use super::PEOPLE;
use super::fixture::Fixture;

const IDS: &str = "SELECT call_id FROM calls UNION SELECT conversation_id FROM conversations \
    UNION SELECT case_id FROM cases UNION SELECT lead_id FROM leads UNION SELECT review_id FROM reviews";

async fn run_saved_report(fixture: &Fixture, token: &str, report: &str) -> Vec<String> {
    let path = format!("/v1/saved-reports/{report}");
    let (status, result, text) = fixture.bench.request_as(Some(token), "GET", &path, None).await;
    assert_eq!(status, 200, "{text}");
    let rows: Vec<Vec<String>> = serde_json::from_value(result["rows"].clone()).expect(&text);
    rows.concat()
}

fn team_lead(fixture: &Fixture, person: usize) -> Value {
    let team = format!("{}-team", fixture.variables[person].get("agent"));
    json!({"role": "team_lead", "name": team, "teams": [team]})
}

/// Asserts that the saved report and the scoped reader return the same IDs for a token. Returns their number.
async fn assert_same_rows(fixture: &Fixture, token: &str) -> usize {
    let context = &fixture.bench.context;
    let principal = context.authenticate(token).expect("a valid token");
    let reader = with_principal(principal, AuditedAction::default(), async { Reader::new(context.clone()) });
    let reader = reader.await.expect("a principal");
    let mut ids = BTreeSet::new();
    ids.extend(reader.scan(vec![], None).map(|row: CdrRow| row.call.to_string()));
    ids.extend(reader.scan(vec![], None).chain(reader.list()).map(|row: ConversationRow| row.id.to_string()));
    ids.extend(reader.scan(vec![], None).map(|row: Case| row.id.to_string()));
    ids.extend(reader.scan(vec![], None).map(|row: Task| row.id.to_string()));
    ids.extend(reader.scan(vec![], None).map(|row: ScoreRow| row.review.to_string()));
    assert_eq!(BTreeSet::from_iter(run_saved_report(fixture, token, "ids").await), ids);
    ids.len()
}

/// Every value that a login can see through SQL. The query replaces each 9 with 九 so that the response filter cannot
/// mask phone numbers, leaving only the SQL views' masking under test.
async fn dump(fixture: &Fixture, access: Value) -> String {
    let token = fixture.bench.token(access).await;
    run_saved_report(fixture, &token, "dump").await.join("\n").replace('九', "9")
}

/// Asserts that the stored call digests are readable and match the CDRs. If they were unreadable, the HTML report would
/// silently fall back to the CDRs.
fn assert_digests_match_cdrs(fixture: &Fixture) {
    let context = &fixture.bench.context;
    let (db, rows) = (context.analytics.read().expect("open"), context.cluster.rows());
    let mut calls = 0;
    cdr_summary::scan(&db, TimeMs(0)..context.now(), |stored| {
        let cdr = read_cdr(&*rows, CallId(stored.call)).expect("a CDR");
        let derived = CallDigest::new(&cdr, || stored.customer.clone());
        assert_eq!(json!(stored), json!(derived));
        calls += 1;
        ControlFlow::Continue(())
    })
    .expect("readable");
    assert!(calls >= 3);
    let with_records = cdr_summary::calls_with_records(&db, CallId(0), CallId(u64::MAX));
    assert!(!with_records.expect("readable").is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn saved_reports_obey_scope_and_masking() {
    let selects = tables().map(|table| {
        let names: Vec<_> = columns(table).map(|column| column.name).collect();
        format!("SELECT replace(concat_ws('|', [{}]), '9', '九') FROM {}", names.join("], ["), table.name)
    });
    let all = selects.collect::<Vec<_>>().join(" UNION ALL ");
    let site =
        format!("[[saved_report]]\nname = 'ids'\nsql = '{IDS}'\n[[saved_report]]\nname = 'dump'\nsql = \"{all}\"\n");
    let fixture = Fixture::seed(&site).await;
    fixture.end_live_calls().await;
    fixture.bench.context.analytics.catch_up(Duration::from_secs(60)).expect("feed caught up");
    assert_digests_match_cdrs(&fixture);
    let [zeta_queue, acme_queue] = [0, 2].map(|person| fixture.variables[person].get("queue"));

    let full = dump(&fixture, json!({"role": "supervisor"})).await;
    let masked = dump(&fixture, json!({"role": "reader"})).await;
    for secret in PEOPLE.iter().flat_map(|person| [person.marker, person.subscriber_number()]) {
        assert!(full.contains(secret), "{secret}");
        assert_eq!(masked.lines().find(|line| line.contains(secret)), None);
    }
    let supervisor = |name: &str, key: &str, value: Value| json!({"role": "supervisor", "name": name, key: value});
    for access in [
        supervisor("a", "client", json!("acme")),
        supervisor("b", "queues", json!([acme_queue])),
        team_lead(&fixture, 2),
    ] {
        let visible = dump(&fixture, access).await;
        assert!(visible.contains(&acme_queue));
        for marker in fixture.first_client_markers() {
            assert_eq!(visible.lines().find(|line| line.contains(&marker)), None);
        }
    }

    let mut tokens = Vec::new();
    for access in [
        supervisor("c", "client", json!("zeta")),
        supervisor("d", "queues", json!([zeta_queue])),
        team_lead(&fixture, 0),
    ] {
        let token = fixture.bench.token(access).await;
        assert!(assert_same_rows(&fixture, &token).await >= 5);
        tokens.push(token);
    }
    let agent = fixture.variables[0].get("agent");
    let without = fixture.site.replace(&agent, "zeta1-replacement");
    fixture.apply(&without).await;
    fixture
        .apply(&format!("{without}[[agent]]\nid = '{agent}'\nextension = '1900'\nqueues = ['{acme_queue}']\n"))
        .await;
    tokens.push(fixture.bench.token(supervisor("e", "queues", json!([acme_queue]))).await);
    for token in &tokens {
        assert_same_rows(&fixture, token).await;
    }
}
