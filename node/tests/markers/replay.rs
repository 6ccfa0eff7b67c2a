//! A replay matches the past live state of agents and queues, within the reader's scope.

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::{Value, json};
use strowger_api::{Agent, Call, Conversation, Replay};

use super::SUBJECT;
use super::fixture::Fixture;
use super::requests::Request;

#[tokio::test(flavor = "multi_thread")]
async fn replay_matches_past_live_state() {
    let fixture = Fixture::seed("[privacy]\nsupervisor = 'last 4'\n").await;
    let (vars, admin) = (&fixture.variables[0], &fixture.bench.token);
    let mut snapshots = vec![live_snapshot(&fixture).await];
    for (person, call) in [(0, "waiting"), (1, "call")] {
        let call = fixture.variables[person].get(call).parse().expect("a call");
        fixture.signal(call, "HANGUP", "").await;
        snapshots.push(live_snapshot(&fixture).await);
    }
    assert!(snapshots[0].1.iter().any(|row| row.starts_with(&vars.get("waiting"))));
    assert_replays(&fixture, &snapshots).await;
    fixture.end_live_calls().await;
    snapshots.push(live_snapshot(&fixture).await);
    assert_replays(&fixture, &snapshots).await;

    let abandon = replay(&fixture, admin, &format!("call={}&queue={}", vars.get("waiting"), vars.get("queue"))).await;
    let wait = abandon.waiting.iter().find(|wait| wait.contact.id == vars.get("waiting")).expect("the caller");
    assert_eq!((wait.result.as_deref(), wait.total_ms), (Some("abandoned"), Some(wait.wait_ms + 1)));
    assert_eq!(Vec::from_iter(abandon.agents.iter().map(|agent| agent.id.clone())), [vars.get("agent")]);
    for (query, status) in [("at=2999-01-01", 400), ("at=noon", 400), ("queue=none", 404), ("call=x", 404)] {
        assert_eq!(fixture.bench.request("GET", &format!("/v1/replay?{query}"), None).await.0, status, "{query}");
    }
    assert!(replay(&fixture, admin, "at=1990-01-01").await.gaps.contains(&"expired".to_owned()));
    assert_privacy(&fixture, &snapshots[0].0).await;
}

async fn replay(fixture: &Fixture, token: &str, query: &str) -> Replay {
    let (status, body) = fixture.send(token, &Request::new("GET", &format!("/v1/replay?{query}"), Value::Null)).await;
    assert_eq!(status, 200, "{query}: {body}");
    serde_json::from_str(&body).expect("a replay")
}

/// Captures the current instant: returns its replay query, and the agents and waiting contacts in the live lists.
async fn live_snapshot(fixture: &Fixture) -> (String, BTreeSet<String>) {
    let (bench, context) = (&fixture.bench, &fixture.bench.context);
    loop {
        let index = context.state.read().meta.index;
        let at = context.now();
        let agents: Vec<Agent> = serde_json::from_value(bench.get("/v1/agents").await).expect("agents");
        let calls: Vec<Call> = serde_json::from_value(bench.get("/v1/calls").await).expect("calls");
        let chats: Vec<Conversation> =
            serde_json::from_value(bench.get("/v1/interactions").await).expect("conversations");
        if context.now() == at || context.state.read().meta.index != index {
            continue;
        }
        let agents = agents.iter().filter(|agent| agent.state != "signed_out");
        let calls = calls.iter().filter(|call| matches!(call.state.as_str(), "queued" | "offered"));
        let chats = chats.iter().filter(|conversation| {
            conversation.channel == "chat" && matches!(conversation.state.as_str(), "waiting" | "offered")
        });
        let rows = agents
            .map(|agent| format!("{} {} {:?}", agent.id, agent.state, agent.call.as_deref()))
            .chain(calls.map(|call| format!("{} {:?}", call.id, call.queue)))
            .chain(chats.map(|conversation| format!("{} {:?}", conversation.id, Some(&conversation.queue))));
        return (format!("at={}", at.rfc3339()), rows.collect());
    }
}

async fn assert_replays(fixture: &Fixture, snapshots: &[(String, BTreeSet<String>)]) {
    let progress = fixture.bench.context.analytics.catch_up(Duration::from_secs(60));
    assert!(progress.expect("the feed").is_complete());
    for (query, live) in snapshots {
        let past = replay(fixture, &fixture.bench.token, query).await;
        let agents = past.agents.iter().map(|agent| {
            let call = agent.contact.as_ref().filter(|contact| contact.channel == "voice");
            format!("{} {} {:?}", agent.id, agent.state, call.map(|call| &call.id))
        });
        let waiting = past.waiting.iter().map(|wait| format!("{} {:?}", wait.contact.id, wait.contact.queue));
        assert_eq!(&agents.chain(waiting).collect::<BTreeSet<_>>(), live, "{query}");
        assert!(past.gaps.is_empty(), "{:?}", past.gaps);
    }
}

async fn assert_privacy(fixture: &Fixture, query: &str) {
    let (bench, number) = (&fixture.bench, SUBJECT.subscriber_number());
    let queue_query = format!("{query}&queue={}", fixture.variables[0].get("queue"));
    let body = json!(replay(fixture, &bench.token, &queue_query).await).to_string();
    assert!(body.contains(number) && body.contains(SUBJECT.marker), "{body}");
    for (login, hidden) in [
        (json!({"role": "supervisor", "name": "masked"}), vec![number.to_owned()]),
        (json!({"role": "reader", "name": "wall"}), vec![SUBJECT.marker.to_owned()]),
        (json!({"role": "admin", "name": "other", "client": "acme"}), fixture.first_client_markers()),
        (json!({"role": "supervisor", "name": "scoped", "queues": ["acme3-sales"]}), fixture.first_client_markers()),
    ] {
        let body = json!(replay(fixture, &bench.token(login).await, query).await).to_string();
        assert!(body.contains("acme3-agent") && !hidden.iter().any(|text| body.contains(text)), "{body}");
    }
    super::gdpr::erase(fixture).await;
    let body = json!(replay(fixture, &bench.token, &queue_query).await).to_string();
    assert!(!body.contains(number) && !body.contains(SUBJECT.marker), "{body}");
}
