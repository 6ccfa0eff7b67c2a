//! API tests of data isolation when an agent, queue or campaign name is reused or moves to another client, and when
//! users are offboarded.

use serde_json::{Value, json};
use strowger_api::ops;
use strowger_model::call::{Cause, LegRole};
use strowger_model::command::Observation;
use strowger_model::ids::CallId;
use strowger_platform::secrets::Credentials;

use super::site;
use crate::access::answered;
use crate::{Bench, text_at, upload};

/// Adds agent g1, who answers recorded calls for the client zeta.
const EXTRA_CONFIG: &str = r#"[[agent]]
id = "g1"
contact = "sip:g1@127.0.0.60:6060"
queues = ["zeta-sales"]
record = "always"
signed_in = true
qualify_s = 0
wrap_s = 0
[[scorecard]]
name = "card"
criteria = [{name = "zeta-criterion"}]
[[saved_report]]
name = "ids"
sql = "SELECT call_id FROM calls UNION SELECT review_id FROM reviews UNION SELECT case_id FROM cases"
[[hours]]
name = "office"
mon = "09:00-17:00"
[[trunk]]
name = "out"
destinations = ["sip:127.0.0.50:5070"]
sources = ["127.0.0.50/32"]
auth = "ip"
qualify_s = 0
[[route]]
prefix = "0"
strip = 1
trunk = "out"
"#;
const PASSWORD: &str = "correct horse battery";

struct Centre {
    bench: Bench,
    /// The ids of g1's call, review, recording and closed case.
    ids: Vec<String>,
}

impl Drop for Centre {
    fn drop(&mut self) {
        self.bench.context.stop.cancel();
    }
}

impl Centre {
    async fn new() -> Self {
        let bench = Bench::with_two_clients(EXTRA_CONFIG, &[]).await;
        let call = recorded_call(&bench).await;
        let recording = text_at(&bench.get("/v1/recordings").await, "/0/id").to_owned();
        let ids = vec![call.to_string(), scored_review(&bench, call).await, recording];
        let mut centre = Self { bench, ids };
        let case = json!({"kind": "complaint", "subject": "late", "client": "zeta", "owner": "agent:g1"});
        let case = text_at(&centre.post("/v1/cases", case).await, "/id").to_owned();
        let closed = json!({"state": "closed"});
        let (status, _, text) = centre.bench.request("PATCH", &format!("/v1/cases/{case}"), Some(&closed)).await;
        assert_eq!(status, 200, "{text}");
        centre.ids.push(case);
        centre
    }

    async fn get(&self, token: &str, path: &str) -> Value {
        let (status, response, text) = self.bench.request_as(Some(token), "GET", path, None).await;
        assert_eq!(status, 200, "{path}: {text}");
        response
    }

    async fn post(&self, path: &str, body: Value) -> Value {
        let (status, response, text) = self.bench.request("POST", path, Some(&body)).await;
        assert!(status < 300, "{path} {body}: {text}");
        response
    }

    /// Applies the initial site with one text replacement.
    async fn apply(&self, old: &str, new: &str) -> Value {
        self.post("/v1/site", edited_site(old, new)).await
    }

    async fn try_post(&self, token: &str, path: &str, body: Value) -> (u16, String) {
        self.bench.status(token, "POST", path, &body).await
    }

    /// Invites a user for g1, and returns the session.
    async fn invite(&self, inviter: &str) -> String {
        let user = json!({"name": "gil", "role": "agent", "agent": "g1"});
        self.enrol(inviter, user).await
    }

    async fn enrol(&self, inviter: &str, user: Value) -> String {
        let (_, invited, text) = self.bench.request_as(Some(inviter), "POST", "/v1/users", Some(&user)).await;
        let (_, secret) = text_at(&invited, "/link").split_once('#').expect(&text);
        let session = self.post("/v1/login/invitation", json!({"invitation": secret, "password": PASSWORD})).await;
        text_at(&session, "/token").to_owned()
    }

    /// The read operations and events that expose any of g1's work to a token.
    async fn data_leaks(&self, token: &str) -> Vec<String> {
        let reads = ops::all().filter(|operation| operation.method == "GET" && operation.path.starts_with("/v1"));
        let mut paths: Vec<String> =
            reads.flat_map(|operation| self.ids.iter().map(move |id| operation.path.replace("{id}", id))).collect();
        // Skip binary downloads, which are subject to the same access checks as their rows.
        paths.retain(|path| !["{", "openapi", "/file", "/sound", "/audio"].iter().any(|part| path.contains(part)));
        paths.dedup();
        for grouping in ["agent", "client"] {
            paths.extend([format!("/v1/figures?of={grouping}"), format!("/v1/figures/intervals?of={grouping}")]);
        }
        let counts = ["\"answered\":1", "\"calls\":1", "reviews\":1", "\"last_caller\":{"];
        let exposes_history =
            |text: &str| self.ids.iter().map(String::as_str).chain(counts).any(|marker| text.contains(marker));
        let mut found = Vec::new();
        for path in paths {
            let (status, _, text) = self.bench.request_as(Some(token), "GET", &path, None).await;
            // The `Link` header of a deprecated path repeats the requested ID.
            let mut lines = text.lines().filter(|line| !line.starts_with("link: "));
            if status == 200 && lines.any(exposes_history) {
                found.push(path);
            }
        }
        self.assert_saved_report_agrees(token).await;
        let sign_out = json!({"id": token.split('.').next(), "type": "agent_sign_out", "agent": "g1"});
        assert_eq!(self.try_post(token, "/v1/commands", sign_out).await.0, 200);
        let mut events = self.bench.events_as(token, "0").await;
        loop {
            let event = events.event().await;
            if event["type"] == "command.outcome" {
                return found;
            }
            found.extend(exposes_history(&event.to_string()).then(|| text_at(&event, "/type").to_owned()));
        }
    }

    /// The saved report includes g1's call, review and case exactly when their REST routes expose them.
    async fn assert_saved_report_agrees(&self, token: &str) {
        let get = async |path: &str| self.bench.request_as(Some(token), "GET", path, None).await;
        let (status, _, report) = get("/v1/saved-reports/ids").await;
        // Agents have no reports.
        if status == 403 {
            return;
        }
        assert_eq!(status, 200, "{report}");
        for (route, index) in [("cdrs", 0), ("reviews", 1), ("cases", 3)] {
            let id = &self.ids[index];
            assert_eq!(report.contains(id), get(&format!("/v1/{route}/{id}")).await.0 == 200, "{id}");
        }
    }

    async fn assert_no_history(&self, token: &str) {
        assert_eq!(self.data_leaks(token).await, [""; 0]);
    }

    async fn assert_history(&self, token: &str, paths: &[&str]) {
        let leaks = self.data_leaks(token).await;
        for path in ["/v1/cdrs/page", "/v1/recordings", "/v1/reviews", "/v1/cases/case", "call."].iter().chain(paths) {
            assert!(leaks.iter().any(|exposure| exposure.starts_with(path)), "{path}: {leaks:?}");
        }
    }

    async fn supervisor(&self, mut scope: Value) -> String {
        scope["role"] = json!("supervisor");
        self.bench.token(scope).await
    }
}

/// A finished call to zeta.
async fn recorded_call(bench: &Bench) -> CallId {
    let call = bench.call_to("994499449").await;
    let caller = bench.leg(call, |role| *role == LegRole::Caller);
    let agent = bench.leg(call, |role| *role != LegRole::Caller);
    bench.agent_answers(call).await;
    bench.observe(call, vec![answered(caller)]).await;
    let ended = [caller, agent].map(|leg| Observation::LegEnded {
        leg,
        quality: None,
        sip_call_id: "y".to_owned(),
        cause: Cause::NORMAL,
        forward: Vec::new(),
        failed_address: None,
    });
    bench.observe(call, ended.into()).await;
    call
}

async fn scored_review(bench: &Bench, call: CallId) -> String {
    let (_, review, text) = bench.request("POST", "/v1/reviews", Some(&json!({"contact": call.to_string()}))).await;
    let id = review["id"].as_str().expect(&text);
    let score = json!({"answers": {"zeta-criterion": 1}});
    let (status, _, text) = bench.request("POST", &format!("/v1/reviews/{id}/evaluations"), Some(&score)).await;
    assert_eq!(status, 200, "{text}");
    id.to_owned()
}

fn edited_site(old: &str, new: &str) -> Value {
    let text = format!("{}{EXTRA_CONFIG}", site());
    assert!(text.contains(old), "{old}");
    upload(&text.replace(old, new), &[], false)
}

#[tokio::test(flavor = "multi_thread")]
async fn reused_agent_id_has_no_history_until_rollback() {
    let centre = Centre::new().await;
    let original = centre.bench.token(json!({"role": "agent", "agent": "g1"})).await;
    centre.apply("\"g1\"", "\"g2\"").await;
    let acme = centre.supervisor(json!({"client": "acme"})).await;
    let agent = json!({"name": "g1", "values": {"extension": "1050", "queues": ["main"]}});
    assert_eq!(centre.try_post(&acme, "/v1/site/objects/agent", agent).await.0, 200);
    let successor = centre.bench.token(json!({"role": "agent", "agent": "g1"})).await;
    for token in [&centre.invite(&acme).await, &acme, &successor] {
        centre.assert_no_history(token).await;
    }
    assert!(centre.bench.context.authenticate(&original).is_none());
    centre.post("/v1/site/rollback", json!({"version": 1})).await;
    assert!(centre.bench.context.authenticate(&successor).is_none());
    centre.assert_history(&original, &["/v1/desk/history"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn queue_moves_to_another_client_without_history() {
    let centre = Centre::new().await;
    let original = centre.bench.token(json!({"role": "agent", "agent": "g1"})).await;
    centre.apply("client = \"zeta\"", "client = \"acme\"").await;
    let acme = centre.supervisor(json!({"client": "acme"})).await;
    let newcomer = centre.supervisor(json!({"queues": ["zeta-sales"]})).await;
    for token in [&centre.invite(&acme).await, &acme, &newcomer] {
        centre.assert_no_history(token).await;
    }
    centre.assert_history(&original, &[]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn tokens_for_reused_queue_name_see_only_their_ownership_period() {
    let centre = Centre::new().await;
    let original = centre.supervisor(json!({"queues": ["zeta-sales"]})).await;
    centre.apply("zeta-sales", "interim").await;
    let change = centre.apply("ring_s = 600", "ring_s = 60").await;
    for (name, key, value) in [("new", "queues", json!(["zeta-sales"])), ("own", "client", json!("zeta"))] {
        centre.assert_saved_report_agrees(&centre.supervisor(json!({"name": name, key: value})).await).await;
    }
    assert!(change["warnings"].to_string().contains("queue zeta-sales does not inherit"));
    let successor = centre.supervisor(json!({"queues": ["zeta-sales"]})).await;
    // The agent is the same person, and keeps their own statistics and cases, which the saved report lists.
    let leaks = centre.data_leaks(&successor).await;
    assert!(
        leaks.iter().all(|exposure| exposure.ends_with("of=agent")
            || exposure == "/v1/agents"
            || exposure == "/v1/reports/html"
            || exposure.contains("case")
            || exposure.starts_with("agent.")),
        "{leaks:?}"
    );
    let call = centre.bench.call_to("994499449").await;
    centre.bench.caller_cancels(call).await;
    let path = format!("/v1/cdrs/{call}");
    let status = async |token: &str| centre.bench.request_as(Some(token), "GET", &path, None).await.0;
    assert_eq!([status(&original).await, status(&successor).await], [404, 200]);
    let (_, stats, _) = centre.bench.request_as(Some(&successor), "GET", "/v1/figures", None).await;
    assert_eq!(stats[0]["offered"], 1);
    centre.post("/v1/site/rollback", json!({"version": 1})).await;
    assert_eq!(status(&original).await, 404);
    centre.assert_history(&original, &["/v1/overview"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn invitation_exposes_no_calls_outside_inviters_queues() {
    let centre = Centre::new().await;
    centre.apply("queues = [\"zeta-sales\"]\nrecord", "record").await;
    centre.post("/v1/site/objects/queue", json!({"name": "desk", "values": {}})).await;
    let supervisor = centre.supervisor(json!({"queues": ["desk"]})).await;
    let assignment = json!({"queues": ["desk"]});
    assert_eq!(centre.bench.status(&supervisor, "PATCH", "/v1/site/objects/agent/g1", &assignment).await.0, 200);
    // These paths expose only the agent's totals, which the supervisor can see anyway.
    let leaks = centre.data_leaks(&centre.invite(&supervisor).await).await;
    assert!(leaks.iter().all(|exposure| exposure == "/v1/desk" || exposure == "/v1/agents"), "{leaks:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn client_or_campaign_name_with_data_cannot_be_reassigned() {
    let centre = Centre::new().await;
    let (admin, conflict) = (&centre.bench.token, (409, "SW0490".to_owned()));
    let campaign = |queue: &str| {
        edited_site(
            "[[hours]]",
            &format!("[[campaign]]\nname = \"spring\"\nqueue = \"{queue}\"\nhours = \"office\"\n[[hours]]"),
        )
    };
    centre.post("/v1/site", campaign("zeta-sales")).await;
    centre.post("/v1/tasks", json!({"campaign": "spring", "number": "+494099449944"})).await;
    assert_eq!(centre.try_post(admin, "/v1/site", campaign("main")).await, conflict);
    centre.apply("\"acme\"", "\"other\"").await;
    assert_eq!(centre.try_post(admin, "/v1/site", campaign("main")).await, conflict);
    // This succeeds because acme has no data and the campaign returns to its original queue.
    centre.post("/v1/site", campaign("zeta-sales")).await;
    let zeta = centre.supervisor(json!({"client": "zeta"})).await;
    let (_, _, tasks) = centre.bench.request_as(Some(&zeta), "GET", "/v1/tasks?campaign=spring", None).await;
    assert!(tasks.contains("99449944"), "{tasks}");
    centre.apply("\"zeta\"", "\"other\"").await;
    assert_eq!(centre.try_post(admin, "/v1/site", edited_site("ring_s = 600", "ring_s = 60")).await, conflict);
    centre.post("/v1/site/rollback", json!({})).await;
    centre.assert_history(&zeta, &[]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn supervisor_cannot_combine_overflow_and_external_forwarding() {
    let centre = Centre::new().await;
    let acme = centre.supervisor(json!({"client": "acme"})).await;
    let forward = async |to: &str| {
        let command = json!({"id": "forward", "type": "extension_forward", "extension": "1001", "always": to});
        centre.try_post(&acme, "/v1/commands", command).await.0
    };
    let target = json!({"no_agents": "extension:1001"});
    let overflow = async || centre.bench.status(&acme, "PATCH", "/v1/site/objects/queue/main", &target).await.0;
    assert_eq!([forward("0151234567").await, overflow().await], [200, 403]);
    assert_eq!([forward("").await, overflow().await, forward("0151234567").await], [200, 200, 403]);
}

#[tokio::test(flavor = "multi_thread")]
async fn disabling_user_closes_stream_and_rejects_logins() {
    let centre = Centre::new().await;
    let session = centre.invite(&centre.bench.token).await;
    let mut events = centre.bench.events_as(&session, "now").await;
    centre.post("/v1/users/gil/disable", json!({})).await;
    while !events.next().await.is_close() {}
    assert_eq!(centre.bench.get("/v1/users").await[0]["disabled"], true);
    let login = json!({"user": "gil", "password": PASSWORD});
    assert_eq!(centre.try_post("", "/v1/login", login.clone()).await, (403, "SW0491".to_owned()));
    centre.post("/v1/users/gil/enable", json!({})).await;
    centre.post("/v1/login", login).await;
    assert!(centre.bench.context.authenticate(&session).is_none());
}

#[tokio::test(flavor = "multi_thread")]
async fn rollback_neither_reverts_nor_reuses_sip_passwords() {
    let centre = Centre::new().await;
    centre.apply("1001-1003", "1001-1004").await;
    let reset = centre.post("/v1/extensions/1001/reset-password", json!({})).await;
    centre.post("/v1/site/rollback", json!({})).await;
    let change = centre.apply("1001-1003", "1001-1005").await;
    assert_eq!(text_at(&change, "/generated/0/extension"), "1004");
    let (context, tenant, extension) = (&centre.bench.context, "demo".into(), "1001".into());
    let rows = context.cluster.rows();
    let expected = Credentials::from_password("1001", "demo.invalid", text_at(&reset, "/password"));
    assert!(context.vault.credentials(&*rows, &tenant, &extension).is_some_and(|stored| *stored == expected));
    assert_eq!(context.vault.former_credentials(&*rows, &tenant, &extension).len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn change_of_a_trunk_counts_the_calls_on_it() {
    let centre = Centre::new().await;
    centre.bench.call_to("0123456").await;
    assert_eq!(centre.apply("127.0.0.50:5070", "127.0.0.50:5072").await["calls_affected"], 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn site_apply_does_not_restore_a_password_that_was_reset() {
    let centre = Centre::new().await;
    let apply = async |password: &str| {
        let text = format!("{}{EXTRA_CONFIG}[[extension]]\nfile = 'people.csv'\n", site());
        let people = format!("extension,password\n1500,{password}\n");
        centre.post("/v1/site", upload(&text, &[("people.csv", people.as_bytes())], false)).await
    };
    let is_active = |password: &str| {
        let context = &centre.bench.context;
        let stored = context.vault.credentials(&*context.cluster.rows(), &"demo".into(), &"1500".into());
        *stored.expect("a password") == Credentials::from_password("1500", "demo.invalid", password)
    };
    apply("leaked-8Gq2xT").await;
    for _ in 0..3 {
        let reset = centre.post("/v1/extensions/1500/reset-password", json!({})).await;
        assert!(apply("leaked-8Gq2xT").await["warnings"].to_string().contains("1500 was reset"));
        assert!(is_active(text_at(&reset, "/password")));
    }
    apply("another-5Hw7zK").await;
    assert!(is_active("another-5Hw7zK"));
}

#[tokio::test(flavor = "multi_thread")]
async fn extension_loses_its_previous_holders_settings_until_rollback() {
    let centre = Centre::new().await;
    let context = &centre.bench.context;
    let apply = async |agent: &str, email: &str| {
        let extra = format!(
            "[[extension]]\nrange = \"1500\"\n[[mailbox]]\nextension = \"1500\"\npin = \"471182\"\nemail = \"{email}\"\n\
             {agent}[[hours]]"
        );
        centre.apply("[[hours]]", &extra).await
    };
    let agent = |id: &str| format!("[[agent]]\nid = \"{id}\"\nextension = \"1500\"\nqueues = [\"main\"]\n");
    let settings = || {
        let spec = context.state.read().mailbox_spec(&("demo".into(), "1500".into())).cloned().expect("a mailbox");
        let credentials = context.vault.credentials(&*context.cluster.rows(), &"demo".into(), &"1500".into());
        (spec.pin, spec.email, credentials.expect("a password").ha1.clone())
    };
    apply(&agent("amy"), "amy@example.org").await;
    let amy = settings();
    assert!(amy.0.is_some() && amy.1.is_some());

    let change = apply(&agent("bob"), "amy@example.org").await;
    assert_eq!(text_at(&change, "/generated/0/extension"), "1500");
    assert!(change["warnings"].to_string().contains("(SIP password, voicemail PIN, e-mail address)"), "{change}");
    let bob = settings();
    assert!(bob.0.is_none() && bob.1.is_none() && bob.2 != amy.2);
    centre.post("/v1/site/rollback", json!({})).await;
    assert_eq!(settings(), amy);
    let import = json!({"file": "phones.csv", "text": "extension,password\n1500,amys-own-password\n"});
    centre.post("/v1/extensions/import", import.clone()).await;
    let amy = settings();

    apply("", "amy@example.org").await;
    apply(&agent("cat"), "cat@example.org").await;
    let cat = settings();
    assert!(cat.0.is_none() && cat.1.as_deref() == Some("cat@example.org") && cat.2 != amy.2);
    let imported = centre.post("/v1/extensions/import", import).await;
    assert!(imported["warnings"].to_string().contains("(SIP password)"), "{imported}");
    apply("", "cat@example.org").await;
    assert_eq!(settings(), cat, "the file still lists the first holder's PIN");

    let invitation = centre.post("/v1/users", json!({"name": "dan", "role": "user", "extension": "1500"})).await;
    assert!(text_at(&invitation, "/warning").contains("(SIP password, e-mail address)"), "{invitation}");
    let dan = settings();
    assert!(dan.0.is_none() && dan.1.is_none() && dan.2 != cat.2);
    apply("", "cat@example.org").await;
    assert_eq!(settings(), dan);
}

#[tokio::test(flavor = "multi_thread")]
async fn late_review_is_not_credited_to_reused_agent_id() {
    let bench = Bench::with_two_clients(EXTRA_CONFIG, &[]).await;
    let call = recorded_call(&bench).await;
    let centre = Centre { bench, ids: Vec::new() };
    let agent = json!({"role": "agent", "agent": "g1"});
    let original = centre.bench.token(agent.clone()).await;
    centre.apply("\"g1\"", "\"g2\"").await;
    centre.apply("ring_s = 600", "ring_s = 60").await;
    scored_review(&centre.bench, call).await;
    let successor = centre.bench.token(agent).await;
    assert_eq!(centre.get(&successor, "/v1/quality/scores").await, json!([]));
    centre.post("/v1/site/rollback", json!({"version": 1})).await;
    assert_eq!(centre.get(&original, "/v1/quality/scores").await[0]["reviews"], 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn targets_hide_the_previous_queue_with_the_same_name() {
    let centre = Centre::new().await;
    centre.apply("zeta-sales", "interim").await;
    let metrics = ["abandonment", "quality"];
    let targets = metrics.map(|name| {
        format!(
            "[[target]]\nname = '{name}'\nmetric = '{name}'\npercent = 8\n\
             owner = 'Sales'\nqueues = ['zeta-sales']\n"
        )
    });
    centre.apply("[[hours]]", &(targets.concat() + "[[hours]]")).await;
    let successor = centre.supervisor(json!({"queues": ["zeta-sales"]})).await;
    for name in metrics {
        for (token, has_sample) in [(&centre.bench.token, true), (&successor, false)] {
            let days = centre.get(token, &format!("/v1/targets/{name}/days")).await;
            let mut days = days.as_array().expect("a list").iter();
            assert_eq!(days.any(|day| day["sample"] != 0), has_sample, "{name}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn agent_cannot_assign_case_to_another_client() {
    let centre = Centre::new().await;
    let login = json!({"role": "agent", "agent": "g1", "client": "zeta"});
    let agent = centre.bench.token(login).await;
    for (client, owner, status) in [
        ("zeta", "queue:main", 403),
        ("acme", "agent:g1", 403),
        ("zeta", "agent:zorro", 200),
        ("zeta", "queue:zeta-sales", 200),
    ] {
        let case = json!({"kind": "complaint", "subject": "late", "client": client, "owner": owner});
        assert_eq!(centre.try_post(&agent, "/v1/cases", case).await.0, status, "{client} {owner}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn wallboard_hides_help_request_text() {
    let centre = Centre::new().await;
    let help = json!({"id": "help", "type": "help", "agent": "g1", "text": "Ann Orrin is upset"});
    centre.post("/v1/commands", help).await;
    let reader = centre.bench.token(json!({"role": "reader"})).await;
    for path in ["/v1/alarms", "/v1/overview", "/v1/board"] {
        for (token, has_text) in [(&centre.bench.token, true), (&reader, false)] {
            let text = centre.get(token, path).await.to_string();
            assert!(text.contains("requests help"), "{path}: {text}");
            assert_eq!(text.contains("Orrin"), has_text, "{path}: {text}");
        }
    }
    let agents = centre.get(&reader, "/v1/agents").await.to_string();
    assert!(!agents.contains("Orrin"), "{agents}");
}

impl Centre {
    /// Checks the answered calls of acme and zeta, for an administrator and for their own logins.
    async fn assert_answered(&self, logins: &[String; 2], expected: [u64; 2]) {
        for ((client, login), expected) in ["acme", "zeta"].iter().zip(logins).zip(expected) {
            let live = format!("/v1/figures?of=client&name={client}");
            let intervals = format!("/v1/figures/intervals?of=client&name={client}");
            for (token, path) in [
                (&self.bench.token, live.as_str()),
                (&self.bench.token, intervals.as_str()),
                (login, live.as_str()),
                (login, intervals.as_str()),
                (login, "/v1/figures/intervals?of=queue"),
            ] {
                let list = self.get(token, path).await;
                let rows = list.as_array().expect("a list").iter();
                let sum: u64 = rows.filter_map(|stats| stats["answered"].as_u64()).sum();
                assert_eq!(sum, expected, "{client} {path}");
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn statistics_stay_with_the_client_that_owned_the_queue() {
    let centre = Centre::new().await;
    let logins = [
        centre.supervisor(json!({"name": "a", "client": "acme"})).await,
        centre.supervisor(json!({"name": "z", "client": "zeta"})).await,
    ];
    let (to_acme, rename) = (("client = \"zeta\"", "client = \"acme\""), ("zeta-sales", "renamed"));
    let mut expected = [0, 1];
    // Make more ownership changes than are stored per name. After each rename, the next move reuses the original queue
    // name.
    for ((old, new), owner) in [(to_acme, 0), (rename, 1), (to_acme, 0)].repeat(6) {
        centre.apply(old, new).await;
        recorded_call(&centre.bench).await;
        expected[owner] += 1;
        centre.assert_answered(&logins, expected).await;
        if expected[0] % 2 == 0 {
            centre.post("/v1/site/rollback", json!({"version": 1})).await;
            centre.assert_answered(&logins, expected).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn new_role_and_queues_apply_from_next_login() {
    let centre = Centre::new().await;
    let (bench, admin) = (&centre.bench, &centre.bench.token);
    let session = centre.enrol(admin, json!({"name": "sue", "role": "supervisor", "queues": ["main"]})).await;
    centre.invite(admin).await;
    let version = bench.get("/v1/users/sue").await["version"].clone();
    let acme = bench.token(json!({"role": "admin", "client": "acme"})).await;
    centre.apply("zeta-sales", "interim").await;
    centre.apply("ring_s = 600", "ring_s = 60").await;
    let pinned = format!("sue?version={version}");
    for (token, user, edit, status) in [
        (&session, "sue", json!({"role": "admin"}), 403),
        (&acme, "sue", json!({"role": "admin"}), 404),
        (admin, "gil", json!({"queues": ["main"]}), 400),
        (admin, "sue", json!({"queues": ["none"]}), 404),
        (admin, pinned.as_str(), json!({"queues": ["zeta-sales"]}), 200),
        (admin, pinned.as_str(), json!({"role": "admin"}), 409),
        (admin, "sue", json!({"role": "reader"}), 200),
    ] {
        let response = bench.status(token, "PATCH", &format!("/v1/users/{user}"), &edit).await;
        assert_eq!(response.0, status, "{edit}");
    }
    assert_eq!(bench.request("DELETE", &format!("/v1/users/sue?version={version}"), None).await.0, 409);
    assert!(bench.context.authenticate(&session).is_none());
    let login = centre.post("/v1/login", json!({"user": "sue", "password": PASSWORD})).await;
    let session = text_at(&login, "/token");
    assert_eq!(centre.get(session, "/v1/session").await["role"], "reader");
    let queues = centre.get(session, "/v1/queues").await;
    assert!(queues[0]["name"] == "zeta-sales" && queues[1].is_null(), "{queues}");
    let (status, _, cdrs) = bench.request_as(Some(session), "GET", "/v1/cdrs", None).await;
    assert!(status == 200 && !cdrs.contains(&centre.ids[0]), "{cdrs}");
}

#[tokio::test(flavor = "multi_thread")]
async fn replay_distinguishes_owners_of_reused_agent_id() {
    let centre = Centre::new().await;
    let context = &centre.bench.context;
    let path = format!("/v1/replay?at={}", context.now().rfc3339());
    let replayed = async |token: &str| {
        context.analytics.catch_up(std::time::Duration::from_secs(60)).expect("the feed");
        let snapshot = centre.get(token, &path).await;
        let agent = snapshot["agents"].as_array()?.iter().find(|agent| agent["id"] == "g1")?;
        Some(json!([agent["former"], agent["name"], agent["queues"]]))
    };
    let before = replayed(&centre.bench.token).await;
    assert_eq!(before, Some(json!([false, null, ["zeta-sales"]])));
    centre.apply("\"g1\"", "\"g2\"").await;
    let values = json!({"name": "Successor", "extension": "1050", "queues": ["main"], "signed_in": true});
    centre.post("/v1/site/objects/agent", json!({"name": "g1", "values": values})).await;
    assert_eq!(replayed(&centre.bench.token).await, Some(json!([true, null, []])));
    for scope in [json!({"client": "acme"}), json!({"queues": ["main"]})] {
        assert_eq!(replayed(&centre.supervisor(scope).await).await, None);
    }
    centre.post("/v1/site/rollback", json!({"version": 1})).await;
    assert_eq!(replayed(&centre.bench.token).await, before);
}
