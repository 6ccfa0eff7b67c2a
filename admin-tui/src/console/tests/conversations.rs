//! The conversations view.

use serde_json::json;
use strowger_api::{Conversation, MessageProblem};

use super::TestConsole;
use crate::console::action::WriteRequest;
use crate::console::app::Effect;
use crate::console::model::TopicResponse;

#[test]
fn conversations_show_wait_reason_and_accept_actions() {
    for (keys, id, command) in [
        ("ry", "int_1", json!({ "type": "retry", "seq": 3 })),
        ("dy", "int_1", json!({ "type": "dismiss", "seq": 3 })),
        ("↓py", "int_2", json!({ "type": "pending" })),
        ("↓ry", "int_2", json!({ "type": "resume" })),
        ("↓dy", "int_2", json!({ "type": "spam" })),
        ("↓tagent001\n", "int_2", json!({ "type": "transfer", "queue": null, "agent": "agent001" })),
    ] {
        let mut console = TestConsole::new();
        console.respond(TopicResponse::MessageProblems(vec![MessageProblem {
            interaction: "int_1".into(),
            seq: 3,
            account: "sms:main".into(),
            status: "unknown".into(),
            ..MessageProblem::default()
        }]));
        console.respond(TopicResponse::Conversations(vec![Conversation {
            id: "int_2".into(),
            channel: "chat".into(),
            name: "李娜".into(),
            state: "waiting".into(),
            wait_reason: Some("skills".into()),
            ..Conversation::default()
        }]));
        console.keys("X");
        let screen = console.screen((100, 24));
        for text in ["delivery unknown", "李娜", "no ready agent has the skills"] {
            assert!(screen.contains(text), "{screen}");
        }
        let Some(Effect::Execute(action)) = console.keys(keys).pop() else { panic!("{keys} does nothing") };
        assert_eq!(action.request, WriteRequest::Request("POST", format!("/v1/interactions/{id}/commands"), command));
    }
}

#[test]
fn agent_list_shows_chatting_and_inbox_offline() {
    let mut agents =
        [("agent001", "talking"), ("agent002", "ready")].map(|(id, state)| super::agent(id, "Li Na", state, None));
    (agents[0].chats, agents[1].inbox_connected) = (2, Some(false));
    let mut console = TestConsole::new();
    console.respond(TopicResponse::Agents(agents.to_vec()));
    console.keys("3");
    let screen = console.screen((100, 24));
    for text in ["chatting", "chats: 2", "inbox offline"] {
        assert!(screen.contains(text), "{screen}");
    }
}
