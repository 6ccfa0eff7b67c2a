//! Previews of site changes, against calls that the state machine has recorded.

use serde_json::{Value, json};
use strowger_kit::world::ended;
use strowger_model::call::Cause;
use strowger_model::command::Observation;
use strowger_model::ids::CallId;
use strowger_model::ivr::announcement::DtmfDigit;
use strowger_model::ivr::flow::IvrInput;

use super::access::STATIC_AGENT;
use super::{Bench, SITE, bench, text_at, upload};

const IVR: &str = r#"[[queue]]
name = "gold"
[[number]]
number = "4000"
target = "menu:main"
[[menu]]
name = "main"
play = "hello.wav"
keys = {1 = "queue:main", 2 = "flow:account", 3 = "flow:balance"}
fallback = "hang_up"
[[lookup]]
name = "accounts"
url = "https://crm.invalid/{key}"
fields = ["plan"]
[[flow]]
name = "balance"
steps = [{play = "hello.wav", secure = true, check_digit = true, digits = "4", tries = 1, fallback = "hang_up"}, {play = "hello.wav"}, {goto = "hang_up"}]
[[flow]]
name = "account"
steps = [
  {play = "hello.wav", digits = "6", variable = "account", fallback = "hang_up"},
  {lookup = "accounts", key = "{account}", fallback = "queue:main"},
  {when = "plan", equals = "gold", goto = "queue:gold"},
  {goto = "queue:main"},
]
"#;

impl Bench {
    /// Uploads the site with one replacement. Repeats the request while its preview runs.
    async fn post_changed(&self, (from, to): (&str, &str), dry_run: bool, preview: bool) -> Value {
        let site = format!("{SITE}{STATIC_AGENT}{IVR}").replace(from, to);
        let mut body = upload(&site, &[("hello.wav", include_bytes!("../../demo/hello.wav"))], dry_run);
        body["preview"] = json!(preview);
        self.until_previewed(&self.token, "/v1/site", &body).await
    }

    async fn until_previewed(&self, token: &str, path: &str, body: &Value) -> Value {
        loop {
            let (status, change, text) = self.request_as(Some(token), "POST", path, Some(body)).await;
            if change["error"]["code"] != "SW0232" {
                assert_eq!(status, 200, "{text}");
                return change;
            }
        }
    }

    async fn call_ivr(&self, answers: Vec<IvrInput>) -> CallId {
        let call = self.call_to("4000").await;
        for answer in answers {
            let row = self.context.state.read().calls[&call].clone();
            let answered = Observation::MenuAnswered { leg: row.legs[0].id, prompt: row.prompts, answer };
            self.observe(call, vec![answered]).await;
        }
        let row = self.context.state.read().calls.get(&call).cloned();
        for leg in row.iter().flat_map(|row| &row.legs).filter(|leg| leg.is_live()) {
            self.observe(call, vec![ended(leg.id, Cause::NORMAL)]).await;
        }
        super::jobs::poll_until(async || {
            (self.request("GET", &format!("/v1/cdrs/{call}"), None).await.0 == 200).then_some(())
        })
        .await;
        call
    }
}

fn reroutes(change: &Value) -> Value {
    let reroutes = change["preview"]["reroutes"].as_array().expect("a preview").iter();
    reroutes
        .map(|reroute| json!([reroute["options"], reroute["before"], reroute["after"], reroute["calls"][0]["call"]]))
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn preview_names_the_callers_that_a_change_would_reroute() {
    let bench = bench().await;
    let same = ("ring_s", "ring_s");
    assert_eq!(bench.post_changed(same, false, true).await["preview"]["replayed"], 0);
    let key = |key| IvrInput::Digit(DtmfDigit::parse(key).expect("a digit"));
    let account = |answer| vec![key('2'), IvrInput::Digits("471100".to_owned()), answer];
    let direct = bench.call_ivr(vec![key('1')]).await.to_string();
    let gold =
        bench.call_ivr(account(IvrInput::Found([("plan".to_owned(), "gold".to_owned())].into()))).await.to_string();
    let unknown = bench.call_ivr(account(IvrInput::NotFound)).await.to_string();
    bench.call_ivr(Vec::new()).await;

    let typo = ("equals = \"gold\"", "equals = \"Gold\"");
    let asks_more =
        ("steps = [", "steps = [{play = 'hello.wav', digits = '2', variable = 'new', fallback = 'hang_up'},");
    for (change, expected) in [
        (same, json!([])),
        (asks_more, json!([])),
        (("1 = \"queue:main\", ", ""), json!([["1", "queue:main", "hang-up in menu:main", direct]])),
        (
            ("fallback = \"queue:main\"", "fallback = \"extension:1002\""),
            json!([["2", "queue:main", "extension:1002", unknown]]),
        ),
        (typo, json!([["2", "queue:gold", "queue:main", gold]])),
    ] {
        let previewed = bench.post_changed(change, true, true).await;
        assert_eq!((reroutes(&previewed), &previewed["preview"]["replayed"]), (expected, &json!(4)), "{change:?}");
        assert!(!previewed.to_string().contains("471100"), "{previewed}");
    }
    assert_eq!(bench.post_changed(("\"4000\"", "\"4001\""), true, true).await["preview"]["rerouted"], 4);

    let canary = "[[menu]]\nname = 'next'\nplay = 'hello.wav'\nkeys = {1 = 'queue:gold', 2 = 'queue:gold', 3 = 'flow:balance'}\nfallback = 'hang_up'\n\
        [[canary]]\nname = 'test'\nbaseline = 'menu:main'\ncandidate = 'menu:next'\npercent = 50\ntargets = ['lost']\n\
        [[target]]\nname = 'lost'\nmetric = 'abandonment'\npercent = 8\nmin_sample = 50\nowner = 'Ann'\n[[lookup]]";
    let split = bench.post_changed(("[[lookup]]", canary), true, true).await;
    let variants = split["preview"]["variants"].as_array().expect("a list").iter();
    let variants: Value = variants.map(|variant| json!([variant["script"], variant["offered"]])).collect();
    assert_eq!(variants, json!([["menu:main", 2], ["menu:next", 2]]));

    let lead = bench.token(json!({"role": "supervisor", "queues": ["gold"]})).await;
    let edit = json!({"op": "update", "section": "queue", "name": "gold", "values": {"ring_s": 20}});
    let scoped = bench
        .until_previewed(&lead, "/v1/site/edits", &json!({"edits": [edit], "dry_run": true, "preview": true}))
        .await;
    assert_eq!(
        (&scoped["preview"]["replayed"], scoped["preview"]["queues"].as_array().map(Vec::len)),
        (&json!(1), Some(1))
    );

    assert_eq!(bench.post_changed(typo, false, false).await["version"], 2);
    let stored = &bench.get("/v1/site/history?diff=true&limit=1").await[0];
    assert_eq!(reroutes(stored), json!([["2", "queue:gold", "queue:main", gold]]));
    assert_eq!(
        (text_at(stored, "/preview/queues/0/name"), &stored["preview"]["queues"][0]["after"]["offered"]),
        ("gold", &json!(0))
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn preview_follows_self_service_callers_and_admits_what_it_cannot_check() {
    let bench = bench().await;
    bench.post_changed(("ring_s", "ring_s"), false, false).await;
    let pin = |is_valid| vec![IvrInput::Digit(DtmfDigit::parse('3').expect("a digit")), IvrInput::Code { is_valid }];
    let (right, wrong) = (bench.call_ivr(pin(true)).await.to_string(), bench.call_ivr(pin(false)).await.to_string());
    let (served, failed) = ("hang-up in flow:balance", "failed input in flow:balance");
    for (change, expected, has_note) in [
        (("digits = \"4\"", "digits = \"6\""), json!([["3", served, failed, right]]), true),
        (
            ("tries = 1, fallback = \"hang_up\"", "tries = 1, fallback = \"queue:main\""),
            json!([["3", failed, "queue:main", wrong]]),
            false,
        ),
        (("key = \"{account}\"", "key = \"{caller}\""), json!([]), true),
    ] {
        let previewed = bench.post_changed(change, true, true).await;
        assert_eq!(reroutes(&previewed), expected, "{change:?}");
        assert_eq!(previewed["preview"]["notes"].to_string().contains("not checked"), has_note, "{change:?}");
    }
    let removed = bench.post_changed(("3 = \"flow:balance\"", "4 = \"flow:balance\""), true, true).await;
    assert_eq!(removed["preview"]["rerouted"], 2);
}
