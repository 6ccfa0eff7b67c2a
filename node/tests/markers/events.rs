//! The event stream, and every event type in the catalogue.

use serde_json::{Value, json};
use strowger_model::operations::event::EventRow;
use strowger_model::operations::event_types::{EVENT_TYPES, fields};
use strowger_model::time::TimeMs;
use strowger_service::security::access_scope::EventScopeFilter;

use super::fixture::Fixture;
use super::{SUBJECT, THIRD_PARTY};

/// All stored events that a token receives. A message to an agent in its scope marks their end.
pub(super) async fn replay(fixture: &Fixture, token: &str, agent: &str) -> Vec<Value> {
    let bench = &fixture.bench;
    let mut live = bench.events("now").await;
    for kind in ["agent_sign_in", "message"] {
        let command = json!({"id": "end", "type": kind, "agent": agent, "text": "end"});
        bench.request("POST", "/v1/commands", Some(&command)).await;
    }
    let last = live.wait_for("agent.message").await;
    let (mut stream, mut events) = (bench.events_as(token, "0").await, Vec::new());
    loop {
        let event = stream.event().await;
        if event["cursor"] == last["cursor"] {
            return events;
        }
        events.push(event);
    }
}

/// Asserts that no event type exposes an entity or author of the first client to the second.
pub(super) async fn assert_catalogue_is_scoped(fixture: &Fixture) {
    let (bench, foreign, agent) = (&fixture.bench, &fixture.variables[0], fixture.variables[2].get("agent"));
    let all = json!(replay(fixture, &bench.token, &agent).await).to_string();
    for marker in ["zeta1-outcome", SUBJECT.marker, THIRD_PARTY.number] {
        assert!(all.contains(marker), "the administrator sees {marker}");
    }
    let event = |kind: &str, entity: &str, fields| EventRow {
        at: TimeMs(0),
        kind: kind.to_owned(),
        entity: entity.to_owned(),
        fields,
    };
    for role in ["admin", "supervisor", "reader", "agent"] {
        let access = json!({"role": role, "client": "acme", "agent": (role == "agent").then_some(&agent)});
        let principal = bench.context.authenticate(&bench.token(access).await).expect("a valid token");
        let mut filter = EventScopeFilter::new(principal.scope, principal.name.clone(), false);
        let state = bench.context.state.read();
        for (kind, _, list) in EVENT_TYPES {
            for entity in foreign.values() {
                let fields = fields(list)
                    .map(|(name, _)| (name.to_owned(), foreign.find(name).unwrap_or(SUBJECT.client).into()));
                let event = event(kind, entity, fields.collect());
                assert!(!filter.can_view(&state, u64::MAX, &event), "{role}: {event:?}");
            }
        }
        for (author, expected_fields) in [("zeta1-token", 0), ("admin", 1), (principal.name.as_str(), 1)] {
            let event = event("agent.state", &agent, vec![("author".to_owned(), author.into())]);
            assert_eq!(filter.without_foreign_author(&state, event).fields.len(), expected_fields, "{role}: {author}");
        }
    }
}
