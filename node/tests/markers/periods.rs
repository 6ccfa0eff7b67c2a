//! Historical lists are selected by `from` and an exclusive `to`.

use serde_json::Value;

use super::fixture::Fixture;

#[tokio::test(flavor = "multi_thread")]
async fn from_and_to_filter_histories_and_tasks() {
    let fixture = Fixture::seed("").await;
    let (bench, vars) = (&fixture.bench, &fixture.variables[0]);
    for (path, field) in [
        ("/v1/site/history?".to_owned(), "applied_at"),
        (format!("/v1/customers/{}/history?", vars.get("customer")), "from_at"),
        (format!("/v1/cases/{}/history?", vars.get("case")), "from_at"),
        (format!("/v1/tasks?campaign={}&", vars.get("campaign")), "made_at"),
    ] {
        let times = async |query: &str| -> Vec<String> {
            let body = bench.get(&format!("{path}{query}")).await;
            let rows = body.get("tasks").unwrap_or(&body).as_array().expect("rows");
            rows.iter().map(|row: &Value| row[field].as_str().expect("a time").to_owned()).collect()
        };
        let all = times("").await;
        assert!(!all.is_empty() && times("from=2999-01-01").await.is_empty(), "{path}");
        for at in &all {
            let older = Vec::from_iter(all.iter().filter(|time| *time < at).cloned());
            assert_eq!(times(&format!("to={at}")).await, older, "{path}");
            assert!(times(&format!("from={at}")).await.contains(at), "{path}");
        }
        assert_eq!(bench.request("GET", &format!("{path}from=soon"), None).await.0, 400);
    }
}
