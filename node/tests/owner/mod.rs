//! Follows the CRM tutorial step by step, importing its tables and applying its site snippets, and checks the results
//! that it promises.

use serde_json::{Value, json};
use strowger_api::Kind;
use strowger_background::crm::segmentation;
use strowger_formats::table::{Options, Table, crm};

use super::{Bench, SITE, bench, text_at, upload};

const PAGE: &str = include_str!("../../../docs/getting-started/crm.md");

/// The TOML snippet of each step.
fn steps() -> Vec<&'static str> {
    let blocks = PAGE.split("```toml\n").skip(1);
    blocks.filter_map(|block| block.split("```").next()).collect()
}

/// The rows of the Markdown table that starts with `prefix`, including its header.
fn table(beginning: &str) -> Vec<Vec<&'static str>> {
    let lines = PAGE.lines();
    let lines = lines.skip_while(|line| !line.starts_with(beginning));
    let rows = lines.take_while(|line| line.starts_with('|'));
    let rows = rows.filter(|line| !line.starts_with("|---"));
    rows.map(|line| line.trim_matches('|').split('|').map(str::trim).collect()).collect()
}

/// The rows of a table as the CLI uploads them.
fn lines(kind: &Kind, table: &[Vec<&str>]) -> Vec<Value> {
    let text: String = table.iter().map(|row| row.join("\t") + "\n").collect();
    let is_customer = kind.name == "customer";
    let schema = if is_customer { crm::customer_schema(kind) } else { crm::record_schema(kind) };
    let options = Options::default();
    let table = Table::open(&text.as_bytes().into(), &schema, &options).expect("a table");
    let columns = crm::CustomerColumns::from_table(&table, &options.locale);
    let rows = table.rows().map(|row| row.expect("readable"));
    rows.map(|row| match is_customer {
        true => json!(columns.line(&row).expect("a customer")),
        false => json!(crm::record_line(&table, &row).expect("a record")),
    })
    .collect()
}

async fn import(bench: &Bench, kind: &str, path: &str, table: &[Vec<&str>]) {
    let kinds = bench.get("/v1/kinds").await;
    let kinds: Vec<Kind> = serde_json::from_value(kinds).expect("kinds");
    let known = kinds.iter().find(|one| one.name == kind);
    let rows = lines(known.expect(kind), table);
    let count = rows.len();
    let table = json!({"import": kind, "offset": 0, "restart": true, "last": true, "rows": rows});
    let (status, taken, text) = bench.ask("POST", path, Some(&table)).await;
    assert_eq!((status, &taken["created"]), (200, &json!(count)), "{text}");
}

/// Applies the first `count` steps to the site, and re-segments the customers.
async fn apply(bench: &Bench, count: usize) {
    let steps = steps()[..count].concat();
    let country = "digest = [\"MD5\"]\ncountry = \"49\"\ntimezone = \"Europe/Berlin\"";
    let site = SITE.replace("digest = [\"MD5\"]", country);
    let applied = upload(&format!("{site}{steps}"), &[], false);
    let (status, _, text) = bench.ask("POST", "/v1/site", Some(&applied)).await;
    assert_eq!(status, 200, "{text}");
    for _ in 0..2 {
        segmentation::run_once(&bench.context).await;
    }
}

/// The customers of a segment.
async fn members(bench: &Bench, segment: &str) -> Vec<String> {
    let found = bench.get(&format!("/v1/customers?segment={segment}")).await;
    let found = found.as_array().expect("a list").iter();
    found.map(|one| text_at(one, "/id").to_owned()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_page_for_owners_leads_to_a_working_loop() {
    assert_eq!(steps().len(), 3, "one TOML snippet per step");
    let bench = bench().await;
    apply(&bench, 1).await;
    let (customers, purchases) = (table("| id | name |"), table("| id | customer |"));
    import(&bench, "customer", "/v1/customers/import", &customers).await;
    import(&bench, "purchase", "/v1/records/purchase/import", &purchases).await;
    let known = bench.get("/v1/steps").await;
    let counts = ["customers", "effective"].map(|name| known[name].as_u64());
    assert_eq!(counts, [Some(5), Some(4)], "one customer has no city: {known}");

    apply(&bench, 2).await;
    assert_eq!(members(&bench, "best").await, ["1002"]);
    let dormant = members(&bench, "dormant").await;
    assert!(dormant.contains(&"1001".to_owned()), "{dormant:?}");
    assert!(!dormant.contains(&"1005".to_owned()), "a customer without purchases is not dormant");

    apply(&bench, 3).await;
    let tried = bench.get("/v1/campaigns/old-machines/try").await;
    assert_eq!(text_at(&tried, "/people/0/customer"), "1001", "{tried}");
    let case = json!({"kind": "complaint", "subject": "It leaks", "customer": "1001",
        "call_back": "1 day"});
    let (status, opened, text) = bench.ask("POST", "/v1/cases", Some(&case)).await;
    assert_eq!(status, 200, "{text}");
    assert_eq!(members(&bench, "unresolved").await, ["1001"]);
    let promised = bench.get("/v1/tasks?campaign=callbacks").await;
    assert_eq!(text_at(&promised, "/tasks/0/customer"), "1001", "{promised}");
    let (path, now) = (format!("/v1/cases/{}", text_at(&opened, "/id")), json!({"call_back": "now"}));
    let (status, edited, text) = bench.ask("PATCH", &path, Some(&now)).await;
    assert_eq!(status, 200, "{text}");
    let at = |case: &Value| text_at(case, "/call_back_at").to_owned();
    assert!(at(&edited) < at(&opened), "a day earlier: {edited}");
    bench.context.stop.cancel();
}
