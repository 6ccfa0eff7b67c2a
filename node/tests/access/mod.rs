//! Access control through the real API: every operation with every role, token expiry and revocation, and the audit
//! trail.

use std::net::IpAddr;

use serde_json::{Value, json};
use strowger_api::ops::{Grant, Operation};
use strowger_model::call::{Caller, Cause, Codec, LegRole};
use strowger_model::command::{AuthoredCommand, CallArrived, Command, Observation, Reply};
use strowger_model::ids::{CallId, LegId, NodeId, QueueName};
use strowger_model::security::access::{Author, Role};
use strowger_service::security::access_scope::AccessScope;
use strowger_service::security::permissions::{self, Permissions};
use strowger_telephony::signalling::auto_answer;
use strowger_tests::poll::DEADLINE;
use tokio_tungstenite::tungstenite::Message;

use super::markers::requests::Values;
use super::{Bench, EventStream, SITE, bench, text_at, upload};

/// A second queue with its own agent.
const SALES_QUEUE: &str = r#"[[queue]]
name = "sales"
[[agent]]
id = "b1"
extension = "1002"
queues = ["sales"]
"#;

/// An agent who is always signed in, with a static contact.
pub(super) const STATIC_AGENT: &str = r#"[[agent]]
id = "c1"
contact = "sip:c1@127.0.0.60:6060"
queues = ["main"]
signed_in = true
qualify_s = 0
"#;

/// A mailbox for agent a1, and one for the queue main.
const MAILBOXES: &str = r#"[[mailbox]]
extension = "1001"
[[mailbox]]
queue = "main"
"#;

/// An extension with a static contact.
const PHONE: &str = r#"[[extension]]
range = "1050"
contact = "sip:1050@127.0.0.60:6060"
qualify_s = 0
"#;

impl Bench {
    pub(super) async fn with_site() -> Self {
        Self::with_extra_config("").await
    }

    async fn with_extra_config(extra: &str) -> Self {
        let bench = bench().await;
        let site = format!("{SITE}{SALES_QUEUE}{extra}");
        let body = upload(&site, &[], false);
        let (status, _, text) = bench.request("POST", "/v1/site", Some(&body)).await;
        assert_eq!(status, 200, "{text}");
        bench
    }

    /// Creates a token.
    pub(super) async fn token(&self, request: Value) -> String {
        let (status, created, text) = self.request("POST", "/v1/tokens", Some(&request)).await;
        assert_eq!(status, 200, "{request}: {text}");
        text_at(&created, "/token").to_owned()
    }

    /// A call from extension 1003 to the queue main.
    pub(super) async fn call(&self) -> CallId {
        self.call_to("4008").await
    }

    /// A call from extension 1003 to a number.
    pub(super) async fn call_to(&self, number: &str) -> CallId {
        let address = IpAddr::from([127, 0, 0, 1]);
        let epoch = self.context.state.read().addresses[&address].epoch;
        let arrived = Command::CallArrived(CallArrived {
            tenant: "demo".into(),
            address,
            node: NodeId(1),
            epoch,
            from: Caller::from_extension("1003".into()),
            to: number.to_owned(),
            sip_call_id: "x".to_owned(),
            remote: None,
            called: None,
            checkpoint: None,
            replaces: None,
            external_numbers: Vec::new(),
            data: Default::default(),
            is_guest: false,
            received_at: None,
            source: None,
            ack: Default::default(),
        });
        match self.context.commands.propose(&arrived, DEADLINE).await {
            Ok(Reply::Call { call, .. }) => call,
            other => panic!("not admitted: {other:?}"),
        }
    }

    /// Answers the ringing agent leg.
    pub(super) async fn agent_answers(&self, call: CallId) {
        let leg = self.leg(call, |role| matches!(role, LegRole::Agent(_)));
        self.observe(call, vec![answered(leg)]).await;
    }

    /// The first leg whose role matches `predicate`.
    pub(super) fn leg(&self, call: CallId, predicate: impl Fn(&LegRole) -> bool) -> LegId {
        let legs = self.context.state.read().calls[&call].legs.clone();
        let found = legs.iter().find(|leg| predicate(&leg.role));
        found.expect("matching leg").id
    }

    /// The caller cancels an unanswered call.
    pub(super) async fn caller_cancels(&self, call: CallId) {
        let hangup = Observation::LegEnded {
            leg: self.leg(call, |role| *role == LegRole::Caller),
            sip_call_id: "x".to_owned(),
            cause: Cause::CANCELLED,
            forward: Vec::new(),
            failed_address: None,
            quality: None,
        };
        self.observe(call, vec![hangup]).await;
    }

    /// Proposes observations for a call.
    pub(super) async fn observe(&self, call: CallId, observations: Vec<Observation>) {
        let epoch = self.context.state.read().calls[&call].epoch;
        let observed = Command::CallObserved { call, epoch, observations };
        let reply = self.context.commands.propose(&observed, DEADLINE).await;
        assert_eq!(reply, Ok(Reply::Done));
    }

    /// The HTTP status and error code of a request made with `token`.
    pub(super) async fn status(&self, token: &str, method: &str, path: &str, body: &Value) -> (u16, String) {
        let response = self.request_as(Some(token), method, path, Some(body)).await;
        (response.0, text_at(&response.1, "/error/code").to_owned())
    }
}

pub(super) fn answered(leg: LegId) -> Observation {
    Observation::LegAnswered {
        leg,
        sip_call_id: "y".to_owned(),
        remote: None,
        codec: Codec::Pcma,
        checkpoint: vec![1],
        is_secure: false,
    }
}

/// Builds a path and body that reach an operation's handler without changing anything except agent a1.
fn harmless_request(values: &Values, operation: &'static Operation) -> (String, Value) {
    // Each site section has its own access policy, so use a name that is not a section.
    if operation.path.contains("{section}") {
        return (operation.path.replace(['{', '}'], ""), json!({}));
    }
    let request = values.templates(operation)[0].minimal();
    let body = operation.command.map_or(json!({}), |_| request.body);
    // Drop the query so that it names no other objects. Request CSV, because a workbook is binary.
    let path = request.path.split('?').next().unwrap_or_default();
    (path.replace("/figures/file", "/figures/file?format=csv"), body)
}

#[tokio::test(flavor = "multi_thread")]
async fn permission_table_is_enforced_for_every_role() {
    let bench = Bench::with_site().await;
    let limited = AccessScope::Queues([QueueName::from("main")].into(), std::sync::Arc::default());
    let tokens = [
        (json!({"role": "supervisor"}), Role::Supervisor, AccessScope::Everything),
        (json!({"role": "supervisor", "queues": ["main"]}), Role::Supervisor, limited.clone()),
        (json!({"role": "reader"}), Role::Reader, AccessScope::Everything),
        (json!({"role": "reader", "queues": ["main"]}), Role::Reader, limited),
        (
            json!({"role": "agent", "agent": "a1"}),
            Role::Agent,
            AccessScope::Agent("a1".into(), std::sync::Arc::default()),
        ),
        // Last, since it renews the admin token.
        (json!({"role": "admin"}), Role::Admin, AccessScope::Everything),
    ];
    let values = Values::new(|name| {
        let fixtures =
            json!({"agent": "a1", "queue": "main", "extension": "1001", "lent_agent": "a1", "spare_queue": "main"});
        fixtures[name].as_str().unwrap_or("nothing").to_owned()
    });
    let mut forbidden = 0;
    for (params, role, scope) in tokens {
        let token = bench.token(params.clone()).await;
        // Skip the backup, whose response is binary.
        let is_text = |operation: &&Operation| role != Role::Admin || operation.name != "backup";
        for operation in permissions::all().filter(is_text) {
            // Metrics are public on loopback. The customer is not on a live call, so scoped tokens cannot see it.
            let is_open = operation.path == "/metrics";
            let is_hidden =
                ["customer show", "customer visit"].contains(&operation.name) && scope != AccessScope::Everything;
            let (path, body) = harmless_request(&values, operation);
            let (status, code) = bench.status(&token, operation.method, &path, &body).await;
            let permitted = is_open || (operation.permits(role, &scope) && !is_hidden);
            let label = format!("{params} {} {path} {:?}", operation.method, operation.command);
            if permitted {
                assert!(![401, 403].contains(&status), "{label}: {status} {code}");
            } else {
                assert_eq!((status, code.as_str()), (403, "SW0650"), "{label}");
                forbidden += 1;
            }
        }
    }
    for operation in permissions::all().filter(|operation| operation.path != "/metrics") {
        let (path, body) = harmless_request(&values, operation);
        let (status, code) = bench.status("wrong", operation.method, &path, &body).await;
        assert_eq!((status, code.as_str()), (401, "SW0601"), "{path}");
    }
    let metrics = bench.request("GET", "/metrics", None).await.2;
    let counts = metrics.lines().filter_map(|line| {
        let rest = line.strip_prefix("strowger_forbidden_total{")?;
        rest.split_once(' ')?.1.parse::<u64>().ok()
    });
    assert_eq!(counts.sum::<u64>(), forbidden);
    bench.context.stop.cancel();
}

#[test]
fn only_agent_role_has_self_scoped_grants() {
    for operation in permissions::all() {
        for role in [Role::Supervisor, Role::Reader] {
            assert_ne!(operation.grant(role), Grant::Own, "{operation:?}");
        }
        let agent = operation.grant(Role::Agent);
        assert!([Grant::No, Grant::Yes, Grant::Own].contains(&agent), "{operation:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn scoped_tokens_only_access_their_scope() {
    let bench = Bench::with_site().await;
    let names = |list: &Value, field: &str| -> Vec<String> {
        let list = list.as_array().into_iter().flatten();
        list.map(|entry| text_at(entry, field).to_owned()).collect()
    };
    let agent = bench.token(json!({"role": "agent", "agent": "a1"})).await;
    let request = json!({"role": "supervisor", "queues": ["sales"]});
    let supervisor = bench.token(request).await;
    for (token, in_scope, out_of_scope) in [(&agent, "a1", "b1"), (&supervisor, "b1", "a1")] {
        let (_, agents, _) = bench.request_as(Some(token), "GET", "/v1/agents", None).await;
        assert_eq!(names(&agents, "/id"), [in_scope]);
        for (agent_id, expected) in [(in_scope, 200), (out_of_scope, 403)] {
            let path = format!("/v1/agents/{agent_id}");
            assert_eq!(bench.status(token, "GET", &path, &Value::Null).await.0, expected);
            let sign_in = json!({"id": "x", "type": "agent_sign_in", "agent": agent_id});
            let response = bench.status(token, "POST", "/v1/commands", &sign_in).await;
            assert_eq!(response.0, expected, "{agent_id}");
        }
    }
    let (_, queues, _) = bench.request_as(Some(&supervisor), "GET", "/v1/queues", None).await;
    assert_eq!(names(&queues, "/name"), ["sales"]);
    let (_, overview, _) = bench.request_as(Some(&supervisor), "GET", "/v1/overview", None).await;
    assert_eq!(names(&overview["figures"], "/name"), ["sales"]);
    let agents = overview["agents"].as_object().expect("by state").values();
    assert_eq!(agents.filter_map(Value::as_u64).sum::<u64>(), 1);
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn calls_and_customers_are_visible_only_in_scope() {
    let bench = Bench::with_extra_config(STATIC_AGENT).await;
    let agent = bench.token(json!({"role": "agent", "agent": "c1"})).await;
    let other_agent = bench.token(json!({"role": "agent", "agent": "a1"})).await;
    let request = |queue: &str| json!({"role": "supervisor", "queues": [queue]});
    let supervisor = bench.token(request("main")).await;
    let out_of_scope = bench.token(request("sales")).await;
    let call = bench.call().await;
    let customer = json!({"name": "Ann"});
    assert_eq!(bench.request("PUT", "/v1/customers/C1", Some(&customer)).await.0, 200);
    let link = json!({"id": "x", "type": "call_customer", "call": call.to_string(),
        "customer": "C1"});
    assert_eq!(bench.request("POST", "/v1/commands", Some(&link)).await.0, 200);

    let null = Value::Null;
    let customer_path = "/v1/customers/C1";
    assert_eq!(bench.status(&agent, "GET", customer_path, &null).await.0, 403, "hidden while the call is ringing");
    bench.agent_answers(call).await;
    let hang_up = json!({"id": "x", "type": "call_hangup", "call": call.to_string()});
    for (token, is_visible) in [(&other_agent, false), (&out_of_scope, false), (&supervisor, true), (&agent, true)] {
        let (_, calls, text) = bench.request_as(Some(token), "GET", "/v1/calls", None).await;
        assert_eq!(calls.as_array().map(Vec::len), Some(usize::from(is_visible)), "{text}");
        let expected = if is_visible { 200 } else { 403 };
        let path = format!("/v1/calls/{call}");
        assert_eq!(bench.status(token, "GET", &path, &null).await.0, expected);
        assert_eq!(bench.status(token, "GET", customer_path, &null).await.0, expected);
    }
    let response = bench.status(&other_agent, "POST", "/v1/commands", &hang_up).await;
    assert_eq!(response.0, 403);
    let response = bench.status(&agent, "POST", "/v1/commands", &hang_up).await;
    assert_eq!(response.0, 200);
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn mailbox_access_follows_token_scope() {
    let bench = Bench::with_extra_config(MAILBOXES).await;
    let supervisor = |queue: &str| json!({"role": "supervisor", "queues": [queue]});
    let agent = |id: &str| json!({"role": "agent", "agent": id});
    for (request, expected) in [
        (agent("a1"), vec!["1001"]),
        (agent("b1"), vec![]),
        (supervisor("main"), vec!["main"]),
        (supervisor("sales"), vec![]),
        (json!({"role": "supervisor"}), vec!["main"]),
        // Last, since it renews the admin token.
        (json!({"role": "admin"}), vec!["1001", "main"]),
    ] {
        let token = bench.token(request.clone()).await;
        let (_, listed, text) = bench.request_as(Some(&token), "GET", "/v1/mailboxes", None).await;
        let listed = listed.as_array().expect("a list").iter();
        let names: Vec<&str> = listed.map(|mailbox| text_at(mailbox, "/name")).collect();
        assert_eq!(names, expected, "{request}: {text}");
        for name in ["1001", "main"] {
            let path = format!("/v1/mailboxes/{name}");
            let (status, _) = bench.status(&token, "GET", &path, &Value::Null).await;
            let is_visible = expected.contains(&name);
            assert_eq!(status, if is_visible { 200 } else { 404 }, "{request}: {name}");
        }
    }
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn cdr_is_visible_only_in_scope() {
    let bench = Bench::with_site().await;
    let request = |queue: &str| json!({"role": "reader", "queues": [queue]});
    let reader = bench.token(request("main")).await;
    let out_of_scope = bench.token(request("sales")).await;
    let call = bench.call().await;
    let path = format!("/v1/cdrs/{call}");
    let (status, _, text) = bench.request("GET", &path, None).await;
    assert!(status == 404 && text.contains("the call is in progress"), "{text}");
    bench.caller_cancels(call).await;

    let (status, record, text) = bench.request_as(Some(&reader), "GET", &path, None).await;
    assert_eq!(status, 200, "{text}");
    assert_eq!(text_at(&record, "/call"), call.to_string());
    assert_eq!(text_at(&record, "/segments/0/kind"), "queue");
    let by_cdr_id = format!("/v1/cdrs/{}", text_at(&record, "/id"));
    assert_eq!(bench.request("GET", &by_cdr_id, None).await.1, record);
    for (token, path) in [(&out_of_scope, &*path), (&reader, "/v1/cdrs/nothing")] {
        let (status, code) = bench.status(token, "GET", path, &Value::Null).await;
        assert_eq!((status, code.as_str()), (404, "SW0602"), "{path}");
    }
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn agent_can_reconnect_only_own_consultation() {
    let bench = Bench::with_extra_config(STATIC_AGENT).await;
    let token = bench.token(json!({"role": "agent", "agent": "c1"})).await;
    let call = bench.call().await;
    bench.agent_answers(call).await;
    let caller = bench.leg(call, |role| *role == LegRole::Caller);
    let agent = bench.leg(call, |role| matches!(role, LegRole::Agent(_)));
    let dial = |leg: LegId, digits: &str| Observation::Dialled { leg, digits: digits.to_owned() };
    let reconnect = json!({"id": "x", "type": "call_reconnect", "call": call.to_string()});
    // First the caller puts the agent on hold, then vice versa.
    let first = vec![answered(caller), dial(caller, "*2")];
    let second = vec![dial(caller, ""), dial(agent, "*2")];
    for (observations, reason) in [
        (first, "another party started the consult"),
        // The number is still being dialled.
        (second, "no consult is in progress"),
    ] {
        bench.observe(call, observations).await;
        let (status, _, text) = bench.request_as(Some(&token), "POST", "/v1/commands", Some(&reconnect)).await;
        assert!(status == 409 && text.contains(reason), "{text}");
    }
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn supervisors_monitor_only_their_queues() {
    for (setting, agent_sees_monitor) in [("shown", true), ("hidden", false)] {
        let bench = bench().await;
        let site = format!("{SITE}{SALES_QUEUE}{STATIC_AGENT}{PHONE}");
        let site = site.replace("[tenant]\n", &format!("[tenant]\nlistening = \"{setting}\"\n"));
        let body = upload(&site, &[], false);
        let (status, _, text) = bench.request("POST", "/v1/site", Some(&body)).await;
        assert_eq!(status, 200, "{text}");
        let request = |queue: &str| json!({"role": "supervisor", "queues": [queue]});
        let supervisor = bench.token(request("main")).await;
        let out_of_scope = bench.token(request("sales")).await;
        let agent = bench.token(json!({"role": "agent", "agent": "c1"})).await;
        let call = bench.call().await;
        bench.agent_answers(call).await;
        let monitor = json!({"id": "x", "type": "call_listen", "call": call.to_string(),
            "at": "1050", "mode": "whisper"});
        for (token, expected) in [(&out_of_scope, 403), (&agent, 403), (&supervisor, 200)] {
            let response = bench.status(token, "POST", "/v1/commands", &monitor).await;
            assert_eq!(response.0, expected, "{response:?}");
        }
        let last = bench.get("/v1/audit?last=1").await;
        assert_eq!(text_at(&last, "/0/what"), "call listen");
        let target = format!("{call} with c1, whisper at 1050");
        assert_eq!(text_at(&last, "/0/on"), target);
        let path = format!("/v1/calls/{call}");
        for (token, is_visible) in [(&supervisor, true), (&agent, agent_sees_monitor)] {
            let (_, view, text) = bench.request_as(Some(token), "GET", &path, None).await;
            assert_eq!(text_at(&view, "/listeners/0/mode") == "whisper", is_visible, "{text}");
            assert_eq!(text.contains("1050"), is_visible, "{text}");
        }
        bench.context.stop.cancel();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_admins_trigger_auto_answer_on_other_phones() {
    let bench = bench().await;
    let other = PHONE.replace("1050", "1051");
    let site = format!("{SITE}{STATIC_AGENT}{PHONE}{other}");
    let site = site.replace("id = \"a1\"\n", "id = \"a1\"\nauto_answer = true\n");
    let body = upload(&site, &[], false);
    let (status, _, text) = bench.request("POST", "/v1/site", Some(&body)).await;
    assert_eq!(status, 200, "{text}");
    let supervisor = bench.token(json!({"role": "supervisor"})).await;
    let call = bench.call().await;
    bench.agent_answers(call).await;
    let requests_auto_answer = |role: LegRole| {
        let state = bench.context.state.read();
        let headers = auto_answer::headers(&state, &state.calls[&call], &role, "host");
        !headers.is_empty()
    };
    for (token, extension, expected) in [(&supervisor, "1050", false), (&bench.token, "1051", true)] {
        let monitor = json!({"id": "x", "type": "call_listen", "call": call.to_string(), "at": extension});
        let response = bench.status(token, "POST", "/v1/commands", &monitor).await;
        assert_eq!(response.0, 200, "{response:?}");
        assert_eq!(requests_auto_answer(LegRole::Supervisor(extension.into())), expected, "{extension}");
    }
    // Agent a1's configured extension is 1001. Any other phone may belong to a different user.
    for (token, extension, expected) in
        [(&supervisor, "1002", false), (&supervisor, "1001", true), (&bench.token, "1002", true)]
    {
        let sign_in = json!({"id": "x", "type": "agent_sign_in", "agent": "a1", "extension": extension});
        let response = bench.status(token, "POST", "/v1/commands", &sign_in).await;
        assert_eq!(response.0, 200, "{response:?}");
        assert_eq!(requests_auto_answer(LegRole::Agent("a1".into())), expected, "{extension}");
    }
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn revoked_token_is_rejected_and_stream_closed() {
    let bench = Bench::with_site().await;
    let token = bench.token(json!({"role": "agent", "agent": "a1", "name": "amy"})).await;
    let mut events = bench.events_as(&token, "now").await;
    let sign_in = json!({"id": "own", "type": "agent_sign_in", "agent": "a1"});
    assert_eq!(bench.status(&token, "POST", "/v1/commands", &sign_in).await.0, 200);
    let outcome = events.wait_for("command.outcome").await;
    assert_eq!(text_at(&outcome, "/author"), "amy");
    let listed = bench.get("/v1/tokens").await;
    assert_eq!(text_at(&listed, "/0/name"), "amy");
    assert!(!listed.to_string().contains(&token), "the listing must not expose the secret");
    assert_eq!(bench.request("DELETE", "/v1/tokens/amy", None).await.0, 200);
    assert_eq!(bench.status(&token, "GET", "/v1/agents", &Value::Null).await.0, 401);
    assert_eq!(events.closed().await, 4001);
    assert_eq!(bench.request("DELETE", "/v1/tokens/amy", None).await.0, 404);

    let trail = bench.get("/v1/audit").await;
    let entries: Vec<[&str; 4]> = trail
        .as_array()
        .into_iter()
        .flatten()
        .map(|entry| ["/by", "/what", "/on", "/outcome"].map(|field| text_at(entry, field)))
        .collect();
    assert_eq!(entries[0], ["admin", "token revoke", "amy", "done"]);
    assert_eq!(entries[1], ["amy", "agent sign-in", "a1", "done"]);
    assert_eq!(entries[2][..2], ["admin", "token create"]);
    assert_eq!(entries[3], ["admin", "site apply", "version 1", "done"]);
    let by_amy = bench.get("/v1/audit?by=amy&last=5").await;
    assert_eq!(by_amy.as_array().map(Vec::len), Some(1));
    let future = bench.get("/v1/audit?from=2100-01-01").await;
    assert_eq!(future, json!([]));
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn expired_token_is_rejected_and_stream_closed() {
    let bench = Bench::with_site().await;
    let token = bench.token(json!({"role": "reader", "days": 1})).await;
    let mut rows: Vec<_> = bench.context.state.read().tokens.values().cloned().collect();
    let mut spec = rows.pop().expect("the new token").spec;
    spec.name = "short".to_owned();
    let create = Command::TokenCreate { spec, ttl_ms: Some(700), options: Default::default() };
    let command = Command::Authored(AuthoredCommand {
        author: Author::Admin { renewals: 0 },
        operation: String::new(),
        target: String::new(),
        command: Box::new(create),
        reason: None,
        idempotency: None,
    });
    let reply = bench.context.commands.propose(&command, DEADLINE).await;
    let Ok(Reply::Token { token: id, .. }) = reply else {
        panic!("no token: {reply:?}");
    };
    // The cloned spec shares the first token's secret.
    let secret = token.split_once('.').expect("id and secret").1;
    let short = format!("{id}.{secret}");
    let mut events = bench.events_as(&short, "now").await;
    assert_eq!(bench.status(&short, "GET", "/v1/agents", &Value::Null).await.0, 200);
    assert_eq!(events.closed().await, 4001);
    assert_eq!(bench.status(&short, "GET", "/v1/agents", &Value::Null).await.0, 401);
    assert_eq!(bench.status(&token, "GET", "/v1/agents", &Value::Null).await.0, 200);
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn token_requests_are_validated() {
    let bench = Bench::with_site().await;
    for (request, status) in [
        (json!({"role": "boss"}), 400),
        (json!({"role": "agent"}), 400),
        (json!({"role": "reader", "agent": "a1"}), 400),
        (json!({"role": "reader", "days": 0}), 400),
        (json!({"role": "reader", "days": 1_000_000}), 400),
        (json!({"role": "agent", "agent": "nobody"}), 404),
        (json!({"role": "reader", "queues": ["nowhere"]}), 404),
    ] {
        let (actual, body, _) = bench.request("POST", "/v1/tokens", Some(&request)).await;
        assert_eq!(actual, status, "{request}: {body}");
    }
    let (status, renewed, text) = bench.request("POST", "/v1/tokens/renew-admin", None).await;
    assert_eq!((status, &renewed["was_used"]), (200, &json!(true)), "{text}");
    assert_eq!(bench.request("GET", "/v1/tokens", None).await.0, 401);
    let renewed = text_at(&renewed, "/token");
    assert_eq!(bench.status(renewed, "GET", "/v1/tokens", &Value::Null).await.0, 200);
    bench.context.stop.cancel();
}

impl EventStream {
    /// Waits for the close frame and returns its code.
    async fn closed(&mut self) -> u16 {
        loop {
            if let Message::Close(Some(frame)) = self.next().await {
                return frame.code.into();
            }
        }
    }
}
