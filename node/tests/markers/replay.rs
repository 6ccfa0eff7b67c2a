//! A replay matches the past live state of agents and queues, within the reader's scope.

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::{Value, json};
use strowger_api::{Agent, Call, Conversation, Replay};

use super::SUBJECT;
use super::fixture::Fixture;
use super::requests::Request;

#[tokio::test(flavor = "multi_thread")]
async fn a_replay_shows_what_the_live_floor_showed() {
    let fixture = Fixture::plant("[privacy]\nsupervisor = 'last 4'\n").await;
    let (own, admin) = (&fixture.variables[0], &fixture.bench.token);
    let mut floors = vec![live_floor(&fixture).await];
    for (person, call) in [(0, "waiting"), (1, "call")] {
        let call = fixture.variables[person].get(call).parse().expect("a call");
        fixture.signal(call, "HANGUP", "").await;
        floors.push(live_floor(&fixture).await);
    }
    assert!(floors[0].1.iter().any(|row| row.starts_with(&own.get("waiting"))));
    assert_replays(&fixture, &floors).await;
    fixture.end_live_calls().await;
    floors.push(live_floor(&fixture).await);
    assert_replays(&fixture, &floors).await;

    let abandon = replay(&fixture, admin, &format!("call={}&queue={}", own.get("waiting"), own.get("queue"))).await;
    let wait = abandon.waiting.iter().find(|wait| wait.contact.id == own.get("waiting")).expect("the caller");
    assert_eq!((wait.result.as_deref(), wait.total_ms), (Some("abandoned"), Some(wait.wait_ms + 1)));
    assert_eq!(Vec::from_iter(abandon.agents.iter().map(|agent| agent.id.clone())), [own.get("agent")]);
    for (query, status) in [("at=2999-01-01", 400), ("at=noon", 400), ("queue=none", 404), ("call=x", 404)] {
        assert_eq!(fixture.bench.ask("GET", &format!("/v1/replay?{query}"), None).await.0, status, "{query}");
    }
    assert!(replay(&fixture, admin, "at=1990-01-01").await.gaps.contains(&"expired".to_owned()));
    assert_privacy(&fixture, &floors[0].0).await;
}

async fn replay(fixture: &Fixture, token: &str, query: &str) -> Replay {
    let (status, body) = fixture.send(token, &Request::new("GET", &format!("/v1/replay?{query}"), Value::Null)).await;
    assert_eq!(status, 200, "{query}: {body}");
    serde_json::from_str(&body).expect("a replay")
}

/// The replay query for this instant, and the agents and waiting contacts according to the live lists.
async fn live_floor(fixture: &Fixture) -> (String, BTreeSet<String>) {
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
        let agents = agents.iter().filter(|one| one.state != "signed_out");
        let calls = calls.iter().filter(|one| matches!(one.state.as_str(), "queued" | "offered"));
        let chats =
            chats.iter().filter(|one| one.channel == "chat" && matches!(one.state.as_str(), "waiting" | "offered"));
        let rows = agents
            .map(|one| format!("{} {} {:?}", one.id, one.state, one.call.as_deref()))
            .chain(calls.map(|one| format!("{} {:?}", one.id, one.queue)))
            .chain(chats.map(|one| format!("{} {:?}", one.id, Some(&one.queue))));
        return (format!("at={}", at.rfc3339()), rows.collect());
    }
}

async fn assert_replays(fixture: &Fixture, floors: &[(String, BTreeSet<String>)]) {
    let fed = fixture.bench.context.analytics.catch_up(Duration::from_secs(60));
    assert!(fed.expect("the feed").is_complete());
    for (query, live) in floors {
        let past = replay(fixture, &fixture.bench.token, query).await;
        let agents = past.agents.iter().map(|one| {
            let call = one.contact.as_ref().filter(|contact| contact.channel == "voice");
            format!("{} {} {:?}", one.id, one.state, call.map(|call| &call.id))
        });
        let waiting = past.waiting.iter().map(|one| format!("{} {:?}", one.contact.id, one.contact.queue));
        assert_eq!(&agents.chain(waiting).collect::<BTreeSet<_>>(), live, "{query}");
        assert!(past.gaps.is_empty(), "{:?}", past.gaps);
    }
}

async fn assert_privacy(fixture: &Fixture, query: &str) {
    let (bench, number) = (&fixture.bench, SUBJECT.subscriber_number());
    let own = format!("{query}&queue={}", fixture.variables[0].get("queue"));
    let shown = json!(replay(fixture, &bench.token, &own).await).to_string();
    assert!(shown.contains(number) && shown.contains(SUBJECT.marker), "{shown}");
    for (login, hidden) in [
        (json!({"role": "supervisor", "name": "masked"}), vec![number.to_owned()]),
        (json!({"role": "reader", "name": "wall"}), vec![SUBJECT.marker.to_owned()]),
        (json!({"role": "admin", "name": "other", "client": "acme"}), fixture.first_client_markers()),
        (json!({"role": "supervisor", "name": "scoped", "queues": ["acme3-sales"]}), fixture.first_client_markers()),
    ] {
        let shown = json!(replay(fixture, &bench.token(login).await, query).await).to_string();
        assert!(shown.contains("acme3-agent") && !hidden.iter().any(|text| shown.contains(text)), "{shown}");
    }
    super::gdpr::erase(fixture).await;
    let shown = json!(replay(fixture, &bench.token, &own).await).to_string();
    assert!(!shown.contains(number) && !shown.contains(SUBJECT.marker), "{shown}");
}
