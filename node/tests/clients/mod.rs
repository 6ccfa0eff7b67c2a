//! Multi-client sites: agents serve two clients, and a token is scoped to one of them.

mod billing;
mod campaigns;
mod edit_sequences;
mod handovers;
mod users;

use serde_json::{Value, json};
use strowger_background::reporting::statements::{self, StatementAudience};
use strowger_model::ids::{CallId, ClientName};
use strowger_model::ivr::speech::Language;
use strowger_service::clients::billing::BillingMonth;

use super::{Bench, SITE, bench, text_at, upload};

/// Queue `main` belongs to acme and another queue to zeta. Agent `zorro` serves both.
fn site() -> String {
    let own = SITE.replace("name = \"main\"", "name = \"main\"\nclient = \"acme\"");
    let more = r#"[[client]]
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
    format!("{own}{more}")
}

impl Bench {
    /// A bench with two clients, and `extra` appended to the site.
    pub(super) async fn for_two(more: &str, files: &[(&str, &[u8])]) -> Self {
        let bench = bench().await;
        let applied = upload(&format!("{}{more}", site()), files, false);
        let (status, _, text) = bench.ask("POST", "/v1/site", Some(&applied)).await;
        assert_eq!(status, 200, "{text}");
        bench
    }

    /// Asserts that other clients' calls and queues get the same responses as nonexistent ones.
    async fn hides(&self, token: &str, foreign: [CallId; 2]) {
        let answer = async |path: &str, name: &str| {
            let path = path.replace("NAME", name);
            let (status, answer, _) = self.ask_as(Some(token), "GET", &path, None).await;
            (status, text_at(&answer, "/error/what").replace(name, "NAME"))
        };
        for path in ["/v1/calls/NAME", "/v1/calls/NAME/why", "/v1/calls/NAME/sentence", "/v1/cdrs/NAME"] {
            let wanted = answer(path, &CallId(u64::MAX).to_string()).await;
            assert_eq!(wanted.0, 404, "{path}");
            for call in foreign {
                assert_eq!(answer(path, &call.to_string()).await, wanted, "{path}");
            }
        }
        let path = "/v1/figures/intervals?name=NAME";
        let wanted = answer(path, "nowhere").await;
        assert_eq!(answer(path, "zeta-sales").await, wanted);
    }

    /// Asserts that acme's statement links to its calls, and reports changes since it was sent. Ends the `live` call.
    async fn tells_the_month(&self, token: &str, [live, over]: [CallId; 2]) {
        let ask = async |path: &str| self.ask_as(Some(token), "GET", path, None).await;
        let path = "/v1/clients/acme/statements/now";
        let (status, statement, text) = ask(path).await;
        assert_eq!((status, &statement["is_over"]), (200, &json!(false)), "{text}");
        assert_eq!(statement["costs"], json!([]), "costs are hidden from the client");
        let wallboard = self.token(json!({"role": "reader"})).await;
        let (_, seen, text) = self.ask_as(Some(&wallboard), "GET", path, None).await;
        assert_eq!(seen["costs"], json!([]), "costs are hidden from wallboards: {text}");
        let house = self.get(path).await;
        assert_eq!(text_at(&house, "/costs/0/price"), "0.40", "{house}");
        let figures = statement["figures"].as_array().into_iter().flatten();
        let mut abandoned = figures.filter(|one| text_at(one, "/name") == "abandoned");
        let abandoned = abandoned.next().expect("abandoned is listed");
        assert_eq!(abandoned["value"], json!(1));
        // Use the paged endpoint, which returns the same list unchunked. Other responses mask numbers for a reader
        // token.
        let calls = text_at(abandoned, "/calls").replace("/cdrs?", "/cdrs/page?");
        let (_, behind, text) = ask(&calls).await;
        assert_eq!(text_at(&behind, "/records/0/call"), over.to_string(), "{text}");
        assert_eq!(behind["records"].as_array().map(Vec::len), Some(1));

        let month = {
            let state = self.context.state.read();
            BillingMonth::containing(&state, &ClientName::from("acme"), state.meta.now)
        };
        let month = month.expect("site applied");
        let sent = async || {
            let sending = statements::finalise(&self.context, month.clone()).await;
            let reader = StatementAudience { language: Language::En, sees_costs: false };
            sending.expect("statement stored").view(reader)
        };
        let first = sent().await;
        self.caller_leaves(live).await;
        assert_eq!(sent().await, first, "a retry sends the same statement");
        let (_, later, text) = ask(path).await;
        let changes = later["changes"].as_array().into_iter().flatten();
        let mut changes = changes.map(|one| [text_at(one, "/sent"), text_at(one, "/now")]);
        assert!(changes.any(|change| change == ["1", "2"]), "{text}");
        for foreign in ["zeta", "nobody"] {
            let path = path.replace("acme", foreign);
            assert_eq!(ask(&path).await.0, 404, "{foreign}");
        }
        let (status, _, page) = ask(&format!("{path}/file")).await;
        assert!(status == 200 && page.contains("<!doctype html>"), "{page}");
    }

    /// Creates one live and one abandoned call per client, zeta's first.
    async fn calls_of_two(&self) -> [[CallId; 2]; 2] {
        let mut calls = Vec::new();
        for number in ["994499449", "4008"] {
            let [live, over] = [self.call_to(number).await, self.call_to(number).await];
            self.caller_leaves(over).await;
            calls.push([live, over]);
        }
        calls.try_into().expect("two clients")
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn another_clients_calls_look_nonexistent() {
    let bench = Bench::for_two("", &[]).await;
    let [foreign, _] = bench.calls_of_two().await;
    let token = bench.token(json!({"role": "reader", "client": "acme"})).await;
    bench.hides(&token, foreign).await;
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_sees_its_own_figures_calls_and_records() {
    let bench = Bench::for_two("", &[]).await;
    let [_, [live, over]] = bench.calls_of_two().await;
    let token = bench.token(json!({"role": "reader", "client": "acme"})).await;
    let list = async |path: &str| {
        let (status, list, text) = bench.ask_as(Some(&token), "GET", path, None).await;
        assert_eq!(status, 200, "{path}: {text}");
        list
    };
    let calls = list("/v1/calls").await;
    assert_eq!(text_at(&calls, "/0/id"), live.to_string());
    assert_eq!(text_at(&calls, "/0/client"), "acme");
    let records = list("/v1/cdrs/page").await;
    assert_eq!(text_at(&records, "/records/0/call"), over.to_string());
    assert_eq!(records["records"].as_array().map(Vec::len), Some(1));
    // Live and today's statistics are equal here, because the cluster was created today.
    let since = "/v1/figures/intervals?by=whole&from=today";
    for of in ["queue", "client"] {
        let live = list(&format!("/v1/figures?of={of}")).await;
        let today = list(&format!("{since}&of={of}")).await;
        for (field, wanted) in [("offered", 2), ("abandoned", 1), ("waiting", 1)] {
            for figures in [&live, &today] {
                let value = figures[0].get(field).and_then(Value::as_u64);
                assert_eq!(value, Some(wanted), "{of} {field}: {figures}");
            }
        }
    }
    let behind = "/v1/cdrs/page?queue=main&counted=abandoned";
    assert_eq!(text_at(&list(behind).await, "/records/0/call"), over.to_string());
    bench.tells_the_month(&token, [live, over]).await;
    bench.context.stop.cancel();
}
