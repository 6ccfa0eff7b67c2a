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
use super::{Bench, Reader, SITE, bench, text_at, upload};

/// A second queue with its own agent.
const MORE: &str = r#"[[queue]]
name = "sales"
[[agent]]
id = "b1"
extension = "1002"
queues = ["sales"]
"#;

/// An agent who is always signed in, with a static contact.
pub(super) const AT_WORK: &str = r#"[[agent]]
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
    async fn with_site() -> Self {
        Self::with_agent("").await
    }

    async fn with_agent(agent: &str) -> Self {
        let bench = bench().await;
        let site = format!("{SITE}{MORE}{agent}");
        let applied = upload(&site, &[], false);
        let (status, _, text) = bench.ask("POST", "/v1/site", Some(&applied)).await;
        assert_eq!(status, 200, "{text}");
        bench
    }

    /// Creates a token.
    pub(super) async fn token(&self, wish: Value) -> String {
        let (status, made, text) = self.ask("POST", "/v1/tokens", Some(&wish)).await;
        assert_eq!(status, 200, "{wish}: {text}");
        text_at(&made, "/token").to_owned()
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
            known_as: Vec::new(),
            data: Default::default(),
            is_stranger: false,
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
    pub(super) fn leg(&self, call: CallId, is_meant: impl Fn(&LegRole) -> bool) -> LegId {
        let legs = self.context.state.read().calls[&call].legs.clone();
        let found = legs.iter().find(|leg| is_meant(&leg.role));
        found.expect("matching leg").id
    }

    /// The caller cancels an unanswered call.
    pub(super) async fn caller_leaves(&self, call: CallId) {
        let hangs_up = Observation::LegEnded {
            leg: self.leg(call, |role| *role == LegRole::Caller),
            sip_call_id: "x".to_owned(),
            cause: Cause::CANCELLED,
            forward: Vec::new(),
            other_than: None,
            quality: None,
        };
        self.observe(call, vec![hangs_up]).await;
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
        let answer = self.ask_as(Some(token), method, path, Some(body)).await;
        (answer.0, text_at(&answer.1, "/error/code").to_owned())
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

/// A request that reaches an operation without changing anything but agent a1.
fn request(values: &Values, operation: &'static Operation) -> (String, Value) {
    // Each section has its own policy.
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
async fn every_role_may_use_what_the_table_says() {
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
        let known =
            json!({"agent": "a1", "queue": "main", "extension": "1001", "lent_agent": "a1", "spare_queue": "main"});
        known[name].as_str().unwrap_or("nothing").to_owned()
    });
    let mut refused = 0;
    for (wish, role, scope) in tokens {
        let token = bench.token(wish.clone()).await;
        // Skip the backup, whose response is binary.
        let is_text = |one: &&Operation| role != Role::Admin || one.name != "backup";
        for operation in permissions::all().filter(is_text) {
            // Metrics are public on loopback. The customer is not on a live call, so scoped tokens cannot see it.
            let is_open = operation.path == "/metrics";
            let is_hidden =
                ["customer show", "customer visit"].contains(&operation.name) && scope != AccessScope::Everything;
            let (path, body) = request(&values, operation);
            let (status, code) = bench.status(&token, operation.method, &path, &body).await;
            let permitted = is_open || (operation.permits(role, &scope) && !is_hidden);
            let what = format!("{wish} {} {path} {:?}", operation.method, operation.command);
            if permitted {
                assert!(![401, 403].contains(&status), "{what}: {status} {code}");
            } else {
                assert_eq!((status, code.as_str()), (403, "SW0650"), "{what}");
                refused += 1;
            }
        }
    }
    for operation in permissions::all().filter(|one| one.path != "/metrics") {
        let (path, body) = request(&values, operation);
        let (status, code) = bench.status("wrong", operation.method, &path, &body).await;
        assert_eq!((status, code.as_str()), (401, "SW0601"), "{path}");
    }
    let metrics = bench.ask("GET", "/metrics", None).await.2;
    let counted = metrics.lines().filter_map(|line| {
        let rest = line.strip_prefix("strowger_forbidden_total{")?;
        rest.split_once(' ')?.1.parse::<u64>().ok()
    });
    assert_eq!(counted.sum::<u64>(), refused);
    bench.context.stop.cancel();
}

#[test]
fn only_agents_have_grants_of_their_own() {
    for one in permissions::all() {
        for role in [Role::Supervisor, Role::Reader] {
            assert_ne!(one.grant(role), Grant::Own, "{one:?}");
        }
        let agent = one.grant(Role::Agent);
        assert!([Grant::No, Grant::Yes, Grant::Own].contains(&agent), "{one:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn limited_tokens_see_and_change_only_their_part() {
    let bench = Bench::with_site().await;
    let names = |list: &Value, field: &str| -> Vec<String> {
        let list = list.as_array().into_iter().flatten();
        list.map(|one| text_at(one, field).to_owned()).collect()
    };
    let agent = bench.token(json!({"role": "agent", "agent": "a1"})).await;
    let wish = json!({"role": "supervisor", "queues": ["sales"]});
    let leader = bench.token(wish).await;
    for (token, own, other) in [(&agent, "a1", "b1"), (&leader, "b1", "a1")] {
        let (_, agents, _) = bench.ask_as(Some(token), "GET", "/v1/agents", None).await;
        assert_eq!(names(&agents, "/id"), [own]);
        for (who, wanted) in [(own, 200), (other, 403)] {
            let path = format!("/v1/agents/{who}");
            assert_eq!(bench.status(token, "GET", &path, &Value::Null).await.0, wanted);
            let sign_in = json!({"id": "x", "type": "agent_sign_in", "agent": who});
            let given = bench.status(token, "POST", "/v1/commands", &sign_in).await;
            assert_eq!(given.0, wanted, "{who}");
        }
    }
    let (_, queues, _) = bench.ask_as(Some(&leader), "GET", "/v1/queues", None).await;
    assert_eq!(names(&queues, "/name"), ["sales"]);
    let (_, overview, _) = bench.ask_as(Some(&leader), "GET", "/v1/overview", None).await;
    assert_eq!(names(&overview["figures"], "/name"), ["sales"]);
    let agents = overview["agents"].as_object().expect("by state").values();
    assert_eq!(agents.filter_map(Value::as_u64).sum::<u64>(), 1);
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn calls_and_customers_are_seen_by_those_concerned() {
    let bench = Bench::with_agent(AT_WORK).await;
    let own = bench.token(json!({"role": "agent", "agent": "c1"})).await;
    let other = bench.token(json!({"role": "agent", "agent": "a1"})).await;
    let wish = |queue: &str| json!({"role": "supervisor", "queues": [queue]});
    let leader = bench.token(wish("main")).await;
    let stranger = bench.token(wish("sales")).await;
    let call = bench.call().await;
    let known = json!({"name": "Ann"});
    assert_eq!(bench.ask("PUT", "/v1/customers/C1", Some(&known)).await.0, 200);
    let with = json!({"id": "x", "type": "call_customer", "call": call.to_string(),
        "customer": "C1"});
    assert_eq!(bench.ask("POST", "/v1/commands", Some(&with)).await.0, 200);

    let null = Value::Null;
    let card = "/v1/customers/C1";
    assert_eq!(bench.status(&own, "GET", card, &null).await.0, 403, "hidden while the call is ringing");
    bench.agent_answers(call).await;
    let hang_up = json!({"id": "x", "type": "call_hangup", "call": call.to_string()});
    for (token, sees) in [(&other, false), (&stranger, false), (&leader, true), (&own, true)] {
        let (_, calls, text) = bench.ask_as(Some(token), "GET", "/v1/calls", None).await;
        assert_eq!(calls.as_array().map(Vec::len), Some(usize::from(sees)), "{text}");
        let wanted = if sees { 200 } else { 403 };
        let path = format!("/v1/calls/{call}");
        assert_eq!(bench.status(token, "GET", &path, &null).await.0, wanted);
        assert_eq!(bench.status(token, "GET", card, &null).await.0, wanted);
    }
    let ended = bench.status(&other, "POST", "/v1/commands", &hang_up).await;
    assert_eq!(ended.0, 403);
    let ended = bench.status(&own, "POST", "/v1/commands", &hang_up).await;
    assert_eq!(ended.0, 200);
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn mailboxes_are_open_to_those_who_may_hear_them() {
    let bench = Bench::with_agent(MAILBOXES).await;
    let leader = |queue: &str| json!({"role": "supervisor", "queues": [queue]});
    let agent = |id: &str| json!({"role": "agent", "agent": id});
    for (wish, wanted) in [
        (agent("a1"), vec!["1001"]),
        (agent("b1"), vec![]),
        (leader("main"), vec!["main"]),
        (leader("sales"), vec![]),
        (json!({"role": "supervisor"}), vec!["main"]),
        // Last, since it renews the admin token.
        (json!({"role": "admin"}), vec!["1001", "main"]),
    ] {
        let token = bench.token(wish.clone()).await;
        let (_, listed, text) = bench.ask_as(Some(&token), "GET", "/v1/mailboxes", None).await;
        let listed = listed.as_array().expect("a list").iter();
        let names: Vec<&str> = listed.map(|one| text_at(one, "/name")).collect();
        assert_eq!(names, wanted, "{wish}: {text}");
        for name in ["1001", "main"] {
            let path = format!("/v1/mailboxes/{name}");
            let (status, _) = bench.status(&token, "GET", &path, &Value::Null).await;
            let is_open = wanted.contains(&name);
            assert_eq!(status, if is_open { 200 } else { 404 }, "{wish}: {name}");
        }
    }
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_record_is_shown_to_those_concerned() {
    let bench = Bench::with_site().await;
    let wish = |queue: &str| json!({"role": "reader", "queues": [queue]});
    let reader = bench.token(wish("main")).await;
    let stranger = bench.token(wish("sales")).await;
    let call = bench.call().await;
    let path = format!("/v1/cdrs/{call}");
    let (status, _, text) = bench.ask("GET", &path, None).await;
    assert!(status == 404 && text.contains("the call is in progress"), "{text}");
    bench.caller_leaves(call).await;

    let (status, record, text) = bench.ask_as(Some(&reader), "GET", &path, None).await;
    assert_eq!(status, 200, "{text}");
    assert_eq!(text_at(&record, "/call"), call.to_string());
    assert_eq!(text_at(&record, "/segments/0/kind"), "queue");
    let by_itself = format!("/v1/cdrs/{}", text_at(&record, "/id"));
    assert_eq!(bench.ask("GET", &by_itself, None).await.1, record);
    for (token, path) in [(&stranger, &*path), (&reader, "/v1/cdrs/nothing")] {
        let (status, code) = bench.status(token, "GET", path, &Value::Null).await;
        assert_eq!((status, code.as_str()), (404, "SW0602"), "{path}");
    }
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn agents_take_back_only_callers_whom_they_hold() {
    let bench = Bench::with_agent(AT_WORK).await;
    let own = bench.token(json!({"role": "agent", "agent": "c1"})).await;
    let call = bench.call().await;
    bench.agent_answers(call).await;
    let caller = bench.leg(call, |role| *role == LegRole::Caller);
    let agent = bench.leg(call, |role| matches!(role, LegRole::Agent(_)));
    let dials = |leg: LegId, digits: &str| Observation::Dialled { leg, digits: digits.to_owned() };
    let back = json!({"id": "x", "type": "call_reconnect", "call": call.to_string()});
    // First the caller puts the agent on hold, then vice versa.
    let first = vec![answered(caller), dials(caller, "*2")];
    let second = vec![dials(caller, ""), dials(agent, "*2")];
    for (seen, why) in [
        (first, "another party started the consult"),
        // The number is still being dialled.
        (second, "no consult is in progress"),
    ] {
        bench.observe(call, seen).await;
        let (status, _, text) = bench.ask_as(Some(&own), "POST", "/v1/commands", Some(&back)).await;
        assert!(status == 409 && text.contains(why), "{text}");
    }
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn supervisors_listen_only_in_their_queues() {
    for (word, is_shown) in [("shown", true), ("hidden", false)] {
        let bench = bench().await;
        let site = format!("{SITE}{MORE}{AT_WORK}{PHONE}");
        let site = site.replace("[tenant]\n", &format!("[tenant]\nlistening = \"{word}\"\n"));
        let applied = upload(&site, &[], false);
        let (status, _, text) = bench.ask("POST", "/v1/site", Some(&applied)).await;
        assert_eq!(status, 200, "{text}");
        let wish = |queue: &str| json!({"role": "supervisor", "queues": [queue]});
        let leader = bench.token(wish("main")).await;
        let stranger = bench.token(wish("sales")).await;
        let own = bench.token(json!({"role": "agent", "agent": "c1"})).await;
        let call = bench.call().await;
        bench.agent_answers(call).await;
        let listen = json!({"id": "x", "type": "call_listen", "call": call.to_string(),
            "at": "1050", "mode": "whisper"});
        for (token, wanted) in [(&stranger, 403), (&own, 403), (&leader, 200)] {
            let given = bench.status(token, "POST", "/v1/commands", &listen).await;
            assert_eq!(given.0, wanted, "{given:?}");
        }
        let last = bench.get("/v1/audit?last=1").await;
        assert_eq!(text_at(&last, "/0/what"), "call listen");
        let on = format!("{call} with c1, whisper at 1050");
        assert_eq!(text_at(&last, "/0/on"), on);
        let path = format!("/v1/calls/{call}");
        for (token, sees) in [(&leader, true), (&own, is_shown)] {
            let (_, seen, text) = bench.ask_as(Some(token), "GET", &path, None).await;
            assert_eq!(text_at(&seen, "/listeners/0/mode") == "whisper", sees, "{text}");
            assert_eq!(text.contains("1050"), sees, "{text}");
        }
        bench.context.stop.cancel();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_administrators_let_phones_of_others_answer() {
    let bench = bench().await;
    let other = PHONE.replace("1050", "1051");
    let site = format!("{SITE}{AT_WORK}{PHONE}{other}");
    let site = site.replace("id = \"a1\"\n", "id = \"a1\"\nauto_answer = true\n");
    let applied = upload(&site, &[], false);
    let (status, _, text) = bench.ask("POST", "/v1/site", Some(&applied)).await;
    assert_eq!(status, 200, "{text}");
    let leader = bench.token(json!({"role": "supervisor"})).await;
    let call = bench.call().await;
    bench.agent_answers(call).await;
    let is_asked = |role: LegRole| {
        let state = bench.context.state.read();
        let headers = auto_answer::headers(&state, &state.calls[&call], &role, "host");
        !headers.is_empty()
    };
    for (token, at, wanted) in [(&leader, "1050", false), (&bench.token, "1051", true)] {
        let listen = json!({"id": "x", "type": "call_listen", "call": call.to_string(), "at": at});
        let given = bench.status(token, "POST", "/v1/commands", &listen).await;
        assert_eq!(given.0, 200, "{given:?}");
        assert_eq!(is_asked(LegRole::Supervisor(at.into())), wanted, "{at}");
    }
    // Agent a1's configured extension is 1001. Any other phone may belong to a different user.
    for (token, at, wanted) in [(&leader, "1002", false), (&leader, "1001", true), (&bench.token, "1002", true)] {
        let sign_in = json!({"id": "x", "type": "agent_sign_in", "agent": "a1", "extension": at});
        let given = bench.status(token, "POST", "/v1/commands", &sign_in).await;
        assert_eq!(given.0, 200, "{given:?}");
        assert_eq!(is_asked(LegRole::Agent("a1".into())), wanted, "{at}");
    }
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn revoked_token_is_refused_and_its_stream_closed() {
    let bench = Bench::with_site().await;
    let token = bench.token(json!({"role": "agent", "agent": "a1", "name": "amy"})).await;
    let mut events = bench.events_as(&token, "now").await;
    let pause = json!({"id": "own", "type": "agent_sign_in", "agent": "a1"});
    assert_eq!(bench.status(&token, "POST", "/v1/commands", &pause).await.0, 200);
    let outcome = events.until("command.outcome").await;
    assert_eq!(text_at(&outcome, "/author"), "amy");
    let listed = bench.get("/v1/tokens").await;
    assert_eq!(text_at(&listed, "/0/name"), "amy");
    assert!(!listed.to_string().contains(&token), "the listing must not expose the secret");
    assert_eq!(bench.ask("DELETE", "/v1/tokens/amy", None).await.0, 200);
    assert_eq!(bench.status(&token, "GET", "/v1/agents", &Value::Null).await.0, 401);
    assert_eq!(events.closed().await, 4001);
    assert_eq!(bench.ask("DELETE", "/v1/tokens/amy", None).await.0, 404);

    let trail = bench.get("/v1/audit").await;
    let shown: Vec<[&str; 4]> = trail
        .as_array()
        .into_iter()
        .flatten()
        .map(|entry| ["/by", "/what", "/on", "/outcome"].map(|field| text_at(entry, field)))
        .collect();
    assert_eq!(shown[0], ["admin", "token revoke", "amy", "done"]);
    assert_eq!(shown[1], ["amy", "agent sign-in", "a1", "done"]);
    assert_eq!(shown[2][..2], ["admin", "token create"]);
    assert_eq!(shown[3], ["admin", "site apply", "version 1", "done"]);
    let own = bench.get("/v1/audit?by=amy&last=5").await;
    assert_eq!(own.as_array().map(Vec::len), Some(1));
    let later = bench.get("/v1/audit?from=2100-01-01").await;
    assert_eq!(later, json!([]));
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_token_and_its_stream_end_in_time() {
    let bench = Bench::with_site().await;
    let token = bench.token(json!({"role": "reader", "days": 1})).await;
    let mut rows: Vec<_> = bench.context.state.read().tokens.values().cloned().collect();
    let mut spec = rows.pop().expect("the new token").spec;
    spec.name = "short".to_owned();
    let create = Command::TokenCreate { spec, lasts_ms: Some(700), options: Default::default() };
    let given = Command::Given(AuthoredCommand {
        author: Author::Admin { renewals: 0 },
        what: String::new(),
        on: String::new(),
        command: Box::new(create),
        reason: None,
        idempotency: None,
    });
    let made = bench.context.commands.propose(&given, DEADLINE).await;
    let Ok(Reply::Token { token: id, .. }) = made else {
        panic!("no token: {made:?}");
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
async fn wishes_for_tokens_are_checked() {
    let bench = Bench::with_site().await;
    for (wish, status) in [
        (json!({"role": "boss"}), 400),
        (json!({"role": "agent"}), 400),
        (json!({"role": "reader", "agent": "a1"}), 400),
        (json!({"role": "reader", "days": 0}), 400),
        (json!({"role": "reader", "days": 1_000_000}), 400),
        (json!({"role": "agent", "agent": "nobody"}), 404),
        (json!({"role": "reader", "queues": ["nowhere"]}), 404),
    ] {
        let (found, body, _) = bench.ask("POST", "/v1/tokens", Some(&wish)).await;
        assert_eq!(found, status, "{wish}: {body}");
    }
    let (status, new, text) = bench.ask("POST", "/v1/tokens/renew-admin", None).await;
    assert_eq!((status, &new["was_used"]), (200, &json!(true)), "{text}");
    assert_eq!(bench.ask("GET", "/v1/tokens", None).await.0, 401);
    let new = text_at(&new, "/token");
    assert_eq!(bench.status(new, "GET", "/v1/tokens", &Value::Null).await.0, 200);
    bench.context.stop.cancel();
}

impl Reader {
    /// Waits for the close frame and returns its code.
    async fn closed(&mut self) -> u16 {
        loop {
            if let Message::Close(Some(frame)) = self.next().await {
                return frame.code.into();
            }
        }
    }
}
