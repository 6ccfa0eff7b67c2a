//! Walks every operation and event type with acme's credentials, aimed at zeta's data.
//!
//! The walk follows the operations table, the OpenAPI document and the event catalogue, so it includes new routes
//! and events. A new kind of object needs an instance in `populate`.

use serde_json::{Value, json};
use strowger_api::ops::Operation;
use strowger_core::call::{Cause, LegRole};
use strowger_core::ids::CallId;
use strowger_core::operations::event::{self, EventRow};
use strowger_core::operations::event_types::{EVENT_TYPES, fields};
use strowger_core::state::command::Observation;
use strowger_core::time::TimeMs;
use strowger_service::security::access_scope::Watch;
use strowger_service::security::permissions::{self, Permissions};

use crate::access::answered;
use crate::{Bench, text_at};

const NUMBER: &str = "+493099449944";
/// Text that occurs only in zeta's data.
const MARKERS: [&str; 4] = ["zeta", "zelda", "zorro", "99449944"];
/// Zeta's named objects, with their site sections.
const NAMED: [(&str, &str); 11] = [
    ("client", "zeta"),
    ("faq", "zeta"),
    ("queue", "zeta-sales"),
    ("agent", "zelda"),
    ("extension", "1002"),
    ("hours", "zeta-hours"),
    ("campaign", "zeta-campaign"),
    ("script", "zeta-script"),
    ("scorecard", "zeta-scorecard"),
    ("webhook", "zeta-hook"),
    ("outcome", "zeta:zeta-outcome"),
];

struct Walk {
    bench: Bench,
    openapi: Value,
    /// The ids of zeta's objects, starting with a live and an ended call.
    ids: Vec<String>,
}

impl Walk {
    async fn populate() -> Self {
        let files: [(&str, &[u8]); 2] = [
            ("faq.csv", b"question,answer\nzeta-question,zeta-answer\n"),
            ("hook.secret", b"0123456789abcdef0123456789abcdef"),
        ];
        let bench = Bench::for_two(include_str!("zeta.toml"), &files).await;
        let ended = recorded_call(&bench).await;
        let mut ids = vec![
            bench.call_to("994499449").await.to_string(),
            ended.to_string(),
        ];
        bench.caller_leaves(bench.call().await).await;
        let now = bench.context.now();
        for (path, body) in [
            (
                "/v1/customers/zeta-customer",
                json!({"name": "zeta-name", "numbers": [NUMBER], "client": "zeta"}),
            ),
            (
                "/v1/cases",
                json!({"kind": "complaint", "subject": "zeta-subject", "customer": "zeta-customer", "client": "zeta"}),
            ),
            (
                "/v1/tasks",
                json!({"campaign": "zeta-campaign", "number": "+494099449944"}),
            ),
            (
                "/v1/shifts",
                json!({"shifts": [{"agent": "zelda", "start": now.rfc3339(), "end": now.plus(3_600_000).rfc3339()}]}),
            ),
            (
                "/v1/optouts?client=zeta",
                json!({"numbers": [NUMBER], "why": "zeta-reason"}),
            ),
            (
                "/v1/users",
                json!({"name": "zelda", "role": "agent", "client": "zeta"}),
            ),
            (
                "/v1/tokens",
                json!({"name": "zeta-token", "role": "admin", "client": "zeta"}),
            ),
            (
                "/v1/commands",
                json!({"id": "zeta-command", "type": "outcome", "call": ids[1], "outcome": "zeta-outcome"}),
            ),
            (
                "/v1/commands",
                json!({"id": "sign-in", "type": "agent_sign_in", "agent": "a1"}),
            ),
        ] {
            let method = if path.contains("customers") {
                "PUT"
            } else {
                "POST"
            };
            let (status, created, text) = bench.ask(method, path, Some(&body)).await;
            assert!(status < 300, "{path}: {text}");
            ids.extend(
                created["id"]
                    .as_str()
                    .filter(|_| path != "/v1/commands")
                    .map(str::to_owned),
            );
        }
        ids.push(
            bench.get("/v1/recordings").await[0]["id"]
                .as_str()
                .expect("a recording")
                .to_owned(),
        );
        ids.push(scored_review(&bench, ended).await);
        let message = json!({"account": "connector:zeta-bridge", "to": "zeta-visitor", "text": "zeta-message"});
        let (_, sent, text) = bench.ask("POST", "/v1/interactions", Some(&message)).await;
        ids.push(sent["interaction"].as_str().expect(&text).to_owned());
        let openapi = bench.get("/v1/openapi.json").await;
        Self {
            bench,
            openapi,
            ids,
        }
    }

    /// Acme's tokens in every role.
    async fn tokens(&self) -> Vec<String> {
        let mut tokens = Vec::new();
        for role in ["admin", "supervisor", "reader", "agent"] {
            let agent = (role == "agent").then_some("a1");
            tokens.push(
                self.bench
                    .token(json!({"role": role, "client": "acme", "agent": agent}))
                    .await,
            );
        }
        tokens
    }

    fn names(&self) -> impl Iterator<Item = &str> {
        self.ids
            .iter()
            .map(String::as_str)
            .chain(NAMED.map(|(_, name)| name))
            .chain([NUMBER])
    }

    /// The first trace of zeta in a text.
    fn leak(&self, text: &str) -> Option<&str> {
        self.ids
            .iter()
            .map(String::as_str)
            .chain(MARKERS)
            .find(|marker| text.contains(marker))
    }

    /// Values for the fields of requests and events.
    fn values(&self, call: usize) -> Value {
        let mut values = json!({
            "agent": "zelda", "call": self.ids[call], "callback": self.ids[call], "extension": "1002", "at": "1002",
            "to": "1002", "queue": "zeta-sales", "queues": ["zeta-sales"], "client": "zeta", "name": "zeta-sales",
            "campaign": "zeta-campaign", "customer": "zeta-customer", "case": self.ids[3], "task": self.ids[4],
            "hours": "zeta-hours", "outcome": "zeta-outcome", "script": "zeta-script", "question": "zeta-question",
        });
        let others = json!({
            "account": "connector:zeta-bridge", "line": "zeta-fax", "converted": true, "contact": self.ids[1],
            "q": "zeta", "search": "zeta", "number": NUMBER, "reason": "", "by_s": 1, "for_s": 60, "weight": 1, "ms": 1,
            "node": "none", "text": "x", "caller": "none", "trunk": "none", "on": true, "result": "taken", "mark": 1,
            "field": "region", "value": "", "lead": "none", "role": "reader", "kind": "complaint", "due": "2099-01-01",
        });
        for (key, value) in others.as_object().into_iter().flatten() {
            values[key] = value.clone();
        }
        values
    }

    /// The requests that aim an operation at zeta, each with the name that a response may echo.
    fn requests(&self, operation: &Operation) -> Vec<(String, Value, String)> {
        let path = operation.path;
        if let Some(command) = operation.command {
            let request = |call| {
                let mut body = self.values(call);
                (body["id"], body["type"]) = (json!("walk"), json!(command));
                if matches!(command, "call_leg" | "call_connect") {
                    body["leg"] = json!("leg_0000000001A41");
                    body["action"] = json!("hangup");
                    body["consult"] = body["call"].clone();
                }
                if command == "end_talk" {
                    body["case"] = Value::Null;
                }
                (path.to_owned(), body, String::new())
            };
            return vec![request(0), request(1)];
        }
        let described = &self.openapi["paths"][path][operation.method.to_lowercase()];
        let schema = text_at(
            described,
            "/requestBody/content/application~1json/schema/$ref",
        );
        let properties = self
            .openapi
            .pointer(&format!("{}/properties", schema.trim_start_matches('#')));
        let mut values = self.values(0);
        if operation.method != "GET" {
            // Acme may name its own objects as it likes.
            values["name"] = json!("own");
        }
        let mut body = values.clone();
        body.as_object_mut()
            .expect("an object")
            .retain(|key, _| properties.is_some_and(|known| known.get(key).is_some()));
        if path.ends_with("}/commands") {
            body = json!({"type": "close"});
        }
        let parameters = described["parameters"].as_array().into_iter().flatten();
        let required = parameters
            .clone()
            .filter(|one| one["in"] == "query" && one["required"] == true);
        let mut query: String = required
            .filter_map(|one| {
                let key = one["name"].as_str()?;
                Some(format!("{key}={}&", values[key].as_str()?))
            })
            .collect();
        // A workbook would hide its text.
        if path == "/v1/figures/file" {
            query.push_str("format=csv&");
        }
        let request = |path: String, name: &str| (path, body.clone(), name.to_owned());
        if path.contains("{section}") {
            return NAMED
                .map(|(section, name)| {
                    request(fill(&path.replace("{section}", section), name), name)
                })
                .into();
        }
        if path.contains('{') {
            return self
                .names()
                .map(|name| request(format!("{}?{query}", fill(path, name)), name))
                .collect();
        }
        let base = format!("{path}?{query}");
        let filtered = parameters.filter_map(|parameter| {
            let key = parameter["name"].as_str()?;
            let value = values[key].as_str()?;
            Some(request(
                format!("{base}{key}={}", value.replace('+', "%2B")),
                value,
            ))
        });
        filtered.chain([request(base.clone(), "")]).collect()
    }

    /// Sends a request, and retries it as the rate limit asks.
    async fn send(&self, token: &str, method: &str, path: &str, body: &Value) -> (u16, String) {
        loop {
            let (status, _, response) = self
                .bench
                .ask_as(Some(token), method, path, Some(body))
                .await;
            if !response.contains("exceeded the command rate limit") {
                return (status, response);
            }
            tokio::time::sleep(std::time::Duration::from_secs(1)).await;
        }
    }

    /// The violations of one operation by one token.
    async fn attempt(&self, token: &str, operation: &Operation) -> Vec<String> {
        let bearer = self.bench.context.bearer(token).expect("a valid token");
        let is_granted = operation.permits(bearer.role, &bearer.scope);
        let is_aimed = operation.command.is_some()
            || operation.path.contains('{') && !operation.path.ends_with("{section}");
        let mut violations = Vec::new();
        for (path, body, name) in
            self.requests(operation)
                .into_iter()
                .take(if is_granted { usize::MAX } else { 1 })
        {
            let (status, response) = self.send(token, operation.method, &path, &body).await;
            // Errors and search forms repeat the request.
            let sent = body
                .as_object()
                .into_iter()
                .flatten()
                .filter_map(|(_, value)| value.as_str().or(value[0].as_str()));
            let echoes: Vec<&str> = sent
                .chain([name.as_str(), path.as_str()])
                .filter(|_| status >= 400 || !path.starts_with("/v1"))
                .collect();
            let words =
                response.split(|letter: char| !letter.is_alphanumeric() && !"+-_".contains(letter));
            let leak = words
                .filter(|word| !echoes.iter().any(|echo| echo.contains(word)))
                .find(|word| self.leak(word).is_some());
            let is_empty_list = path.contains("/why") && response.ends_with("\r\n\r\n[]");
            let is_malformed = response.contains("missing field") && is_aimed;
            if leak.is_some()
                || is_malformed
                || status >= 500
                || is_aimed && status < 400 && !is_empty_list
                || !is_granted && status != 403
            {
                let text = response.split_once("\r\n\r\n").unwrap_or_default().1;
                violations.push(format!(
                    "{} `{}` {path}: {status} {leak:?} {text:.200}",
                    bearer.role_name(),
                    operation.name
                ));
            }
        }
        violations
    }

    /// The events that a token receives, up to a marker that all of acme's tokens see.
    async fn events(&self, token: &str) -> Vec<Value> {
        let (mut stream, mut events) = (self.bench.events_as(token, "0").await, Vec::new());
        loop {
            let event = stream.event().await;
            if event["type"] == "agent.message" && event["entity"] == "a1" {
                return events;
            }
            events.push(event);
        }
    }

    async fn mark_events(&self) {
        // The walk includes logout, which signs the agent out.
        let sign_in = json!({"id": "again", "type": "agent_sign_in", "agent": "a1"});
        self.bench.ask("POST", "/v1/commands", Some(&sign_in)).await;
        let marker = json!({"id": "end", "type": "message", "agent": "a1", "text": "end"});
        assert!(
            self.bench
                .ask("POST", "/v1/commands", Some(&marker))
                .await
                .0
                < 300
        );
    }
}

/// A finished call to zeta.
pub(super) async fn recorded_call(bench: &Bench) -> CallId {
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
        other_than: None,
    });
    bench.observe(call, ended.into()).await;
    call
}

pub(super) async fn scored_review(bench: &Bench, call: CallId) -> String {
    let (_, review, text) = bench
        .ask(
            "POST",
            "/v1/reviews",
            Some(&json!({"contact": call.to_string()})),
        )
        .await;
    let id = review["id"].as_str().expect(&text);
    let score = json!({"answers": {"zeta-criterion": 1}});
    let (status, _, text) = bench
        .ask(
            "POST",
            &format!("/v1/reviews/{id}/evaluations"),
            Some(&score),
        )
        .await;
    assert_eq!(status, 200, "{text}");
    id.to_owned()
}

fn fill(path: &str, name: &str) -> String {
    let parts = path.split('/').map(|part| match part {
        "{month}" => "now",
        _ if part.starts_with('{') => name,
        _ => part,
    });
    parts.collect::<Vec<_>>().join("/")
}

#[tokio::test(flavor = "multi_thread")]
async fn no_operation_reads_or_changes_another_clients_data() {
    let walk = Walk::populate().await;
    let mut violations = Vec::new();
    for token in walk.tokens().await {
        // Metrics are public on loopback.
        for operation in permissions::all().filter(|one| one.path != "/metrics") {
            violations.extend(walk.attempt(&token, operation).await);
        }
    }
    // The provider's own scoped tokens see shared agents, but cannot command zeta's.
    for access in [
        json!({"role": "supervisor", "queues": ["main"]}),
        json!({"role": "agent", "agent": "a1"}),
    ] {
        let token = walk.bench.token(access).await;
        let is_core = |path: &str| {
            ["agents/", "queues/", "calls/", "cdrs/{", "commands"]
                .iter()
                .any(|kind| path.contains(kind))
        };
        for operation in permissions::all().filter(|one| is_core(one.path)) {
            violations.extend(walk.attempt(&token, operation).await);
        }
    }
    walk.mark_events().await;
    let events = walk.events(&walk.bench.token).await;
    let caused = events
        .iter()
        .map(Value::to_string)
        .filter(|event| event.contains("\"author\"") && !event.contains("\"author\":\"admin\""));
    violations.extend(
        caused.filter(|event| !event.contains("command.outcome") && walk.leak(event).is_some()),
    );
    assert!(violations.is_empty(), "{}", violations.join("\n"));
    walk.bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn no_event_reveals_another_client() {
    let walk = Walk::populate().await;
    let (tokens, values) = (walk.tokens().await, walk.values(0));
    walk.mark_events().await;
    let all = json!(walk.events(&walk.bench.token).await).to_string();
    assert!(all.contains("zeta-outcome"), "the administrator sees zeta");
    for token in tokens {
        for event in walk.events(&token).await {
            assert_eq!(walk.leak(&event.to_string()), None, "{event}");
        }
        let bearer = walk.bench.context.bearer(&token).expect("a valid token");
        let mut watch = Watch::new(bearer.scope, bearer.name, false);
        for (kind, _, list) in EVENT_TYPES {
            for entity in walk.names() {
                let fields = fields(list).map(|(name, _)| {
                    (
                        name.to_owned(),
                        event::Value::from(values[name].as_str().unwrap_or("zeta")),
                    )
                });
                let event = EventRow {
                    at: TimeMs(0),
                    kind: (*kind).to_owned(),
                    entity: entity.to_owned(),
                    fields: fields.collect(),
                };
                assert!(
                    !watch.sees(&walk.bench.context.state.read(), u64::MAX, &event),
                    "{event:?}"
                );
            }
        }
    }
    walk.bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn another_clients_author_is_hidden() {
    let walk = Walk::populate().await;
    let context = &walk.bench.context;
    let bearer = context
        .bearer(&walk.tokens().await[0])
        .expect("a valid token");
    let watch = Watch::new(bearer.scope, bearer.name.clone(), false);
    for (author, shown) in [("zeta-token", 0), ("admin", 1), (bearer.name.as_str(), 1)] {
        let event = EventRow {
            at: TimeMs(0),
            kind: "agent.state".to_owned(),
            entity: "a1".to_owned(),
            fields: vec![("author".to_owned(), author.into())],
        };
        let event = watch.without_foreign_author(&context.state.read(), event);
        assert_eq!(event.fields.len(), shown, "{author}");
    }
    context.stop.cancel();
}
