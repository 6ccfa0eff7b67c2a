//! Multi-client sites: agents serve two clients, and a token is scoped to one of them.

mod billing;
mod campaigns;
mod edit_sequences;
mod handovers;
mod users;

use serde_json::{Value, json};
use strowger_background::reporting::statements::{self, StatementAudience};
use strowger_model::ids::{CallId, ClientName};
use strowger_model::ivr::announcement::Language;
use strowger_service::clients::billing::BillingMonth;

use super::{Bench, SITE, bench, text_at, upload};

/// Queue `main` belongs to acme and another queue to zeta. Agent `zorro` serves both.
fn site() -> String {
    let base = SITE.replace("name = \"main\"", "name = \"main\"\nclient = \"acme\"");
    let extra = r#"[[client]]
name = "acme"
agent_minute = "0.40"
[[client]]
name = "zeta"
[[queue]]
name = "zeta-sales"
client = "zeta"
ring_s = 600
wrap_s = 600
[[number]]
number = "994499449"
target = "queue:zeta-sales"
[[agent]]
id = "zelda"
extension = "1002"
queues = ["zeta-sales"]
[[agent]]
id = "zorro"
extension = "1003"
queues = ["main", "zeta-sales"]
"#;
    format!("{base}{extra}")
}

impl Bench {
    /// A bench with two clients, and `extra` appended to the site.
    pub(super) async fn with_two_clients(extra: &str, files: &[(&str, &[u8])]) -> Self {
        let bench = bench().await;
        let body = upload(&format!("{}{extra}", site()), files, false);
        let (status, _, text) = bench.request("POST", "/v1/site", Some(&body)).await;
        assert_eq!(status, 200, "{text}");
        bench
    }

    /// Asserts that other clients' calls and queues get the same responses as nonexistent ones.
    async fn assert_hidden(&self, token: &str, foreign: [CallId; 2]) {
        let get_error = async |path: &str, name: &str| {
            let path = path.replace("NAME", name);
            let (status, response, _) = self.request_as(Some(token), "GET", &path, None).await;
            (status, text_at(&response, "/error/what").replace(name, "NAME"))
        };
        for path in ["/v1/calls/NAME", "/v1/calls/NAME/why", "/v1/calls/NAME/sentence", "/v1/cdrs/NAME"] {
            let expected = get_error(path, &CallId(u64::MAX).to_string()).await;
            assert_eq!(expected.0, 404, "{path}");
            for call in foreign {
                assert_eq!(get_error(path, &call.to_string()).await, expected, "{path}");
            }
        }
        let path = "/v1/figures/intervals?name=NAME";
        let expected = get_error(path, "nowhere").await;
        assert_eq!(get_error(path, "zeta-sales").await, expected);
    }

    /// Asserts that acme's statement links to its calls, and reports changes since it was sent. Ends the `live` call.
    async fn assert_monthly_statement(&self, token: &str, [live, ended]: [CallId; 2]) {
        let get = async |path: &str| self.request_as(Some(token), "GET", path, None).await;
        let path = "/v1/clients/acme/statements/now";
        let (status, statement, text) = get(path).await;
        assert_eq!((status, &statement["is_over"]), (200, &json!(false)), "{text}");
        assert_eq!(statement["costs"], json!([]), "costs are hidden from the client");
        let wallboard = self.token(json!({"role": "reader"})).await;
        let (_, wallboard_view, text) = self.request_as(Some(&wallboard), "GET", path, None).await;
        assert_eq!(wallboard_view["costs"], json!([]), "costs are hidden from wallboards: {text}");
        let admin_view = self.get(path).await;
        assert_eq!(text_at(&admin_view, "/costs/0/price"), "0.40", "{admin_view}");
        let stats = statement["figures"].as_array().into_iter().flatten();
        let mut abandoned = stats.filter(|metric| text_at(metric, "/name") == "abandoned");
        let abandoned = abandoned.next().expect("abandoned is listed");
        assert_eq!(abandoned["value"], json!(1));
        // Use the paged endpoint, which returns the same list unchunked. Other responses mask numbers for a reader
        // token.
        let calls = text_at(abandoned, "/calls").replace("/cdrs?", "/cdrs/page?");
        let (_, drill_down, text) = get(&calls).await;
        assert_eq!(text_at(&drill_down, "/records/0/call"), ended.to_string(), "{text}");
        assert_eq!(drill_down["records"].as_array().map(Vec::len), Some(1));

        let month = {
            let state = self.context.state.read();
            BillingMonth::containing(&state, &ClientName::from("acme"), state.meta.now)
        };
        let month = month.expect("site applied");
        let finalise = async || {
            let finalised = statements::finalise(&self.context, month.clone()).await;
            let audience = StatementAudience { language: Language::En, include_costs: false };
            finalised.expect("statement stored").view(audience)
        };
        let first = finalise().await;
        self.caller_cancels(live).await;
        assert_eq!(finalise().await, first, "a retry sends the same statement");
        let (_, updated, text) = get(path).await;
        let changes = updated["changes"].as_array().into_iter().flatten();
        let mut changes = changes.map(|change| [text_at(change, "/sent"), text_at(change, "/now")]);
        assert!(changes.any(|change| change == ["1", "2"]), "{text}");
        for foreign in ["zeta", "nobody"] {
            let path = path.replace("acme", foreign);
            assert_eq!(get(&path).await.0, 404, "{foreign}");
        }
        let (status, _, page) = get(&format!("{path}/file")).await;
        assert!(status == 200 && page.contains("<!doctype html>"), "{page}");
    }

    /// Creates one live and one abandoned call per client, zeta's first.
    async fn call_both_clients(&self) -> [[CallId; 2]; 2] {
        let mut calls = Vec::new();
        for number in ["994499449", "4008"] {
            let [live, ended] = [self.call_to(number).await, self.call_to(number).await];
            self.caller_cancels(ended).await;
            calls.push([live, ended]);
        }
        calls.try_into().expect("two clients")
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn another_clients_calls_look_nonexistent() {
    let bench = Bench::with_two_clients("", &[]).await;
    let [foreign, _] = bench.call_both_clients().await;
    let token = bench.token(json!({"role": "reader", "client": "acme"})).await;
    bench.assert_hidden(&token, foreign).await;
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn client_sees_its_own_stats_calls_and_cdrs() {
    let bench = Bench::with_two_clients("", &[]).await;
    let [_, [live, ended]] = bench.call_both_clients().await;
    let token = bench.token(json!({"role": "reader", "client": "acme"})).await;
    let list = async |path: &str| {
        let (status, list, text) = bench.request_as(Some(&token), "GET", path, None).await;
        assert_eq!(status, 200, "{path}: {text}");
        list
    };
    let calls = list("/v1/calls").await;
    assert_eq!(text_at(&calls, "/0/id"), live.to_string());
    assert_eq!(text_at(&calls, "/0/client"), "acme");
    let records = list("/v1/cdrs/page").await;
    assert_eq!(text_at(&records, "/records/0/call"), ended.to_string());
    assert_eq!(records["records"].as_array().map(Vec::len), Some(1));
    // Live and today's statistics are equal here, because the cluster was created today.
    let since = "/v1/figures/intervals?by=whole&from=today";
    for grouping in ["queue", "client"] {
        let live = list(&format!("/v1/figures?of={grouping}")).await;
        let today = list(&format!("{since}&of={grouping}")).await;
        for (field, expected) in [("offered", 2), ("abandoned", 1), ("waiting", 1)] {
            for stats in [&live, &today] {
                let value = stats[0].get(field).and_then(Value::as_u64);
                assert_eq!(value, Some(expected), "{grouping} {field}: {stats}");
            }
        }
    }
    let drill_down = "/v1/cdrs/page?queue=main&counted=abandoned";
    assert_eq!(text_at(&list(drill_down).await, "/records/0/call"), ended.to_string());
    bench.assert_monthly_statement(&token, [live, ended]).await;
    bench.context.stop.cancel();
}
