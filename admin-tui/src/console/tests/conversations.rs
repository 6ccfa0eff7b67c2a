//! The conversations view.

use serde_json::json;
use strowger_api::{Conversation, MessageProblem};

use super::Desk;
use crate::console::act::WriteRequest;
use crate::console::app::Effect;
use crate::console::model::TopicResponse;

#[test]
fn a_supervisor_sees_why_a_chat_waits_and_resolves_problems() {
    for (keys, id, command) in [
        ("ry", "int_1", json!({ "type": "retry", "seq": 3 })),
        ("dy", "int_1", json!({ "type": "dismiss", "seq": 3 })),
        ("↓py", "int_2", json!({ "type": "pending" })),
        ("↓ry", "int_2", json!({ "type": "resume" })),
        ("↓dy", "int_2", json!({ "type": "spam" })),
        ("↓tagent001\n", "int_2", json!({ "type": "transfer", "queue": null, "agent": "agent001" })),
    ] {
        let mut desk = Desk::new();
        desk.answer(TopicResponse::MessageProblems(vec![MessageProblem {
            interaction: "int_1".into(),
            seq: 3,
            account: "sms:main".into(),
            status: "unknown".into(),
            ..MessageProblem::default()
        }]));
        desk.answer(TopicResponse::Conversations(vec![Conversation {
            id: "int_2".into(),
            channel: "chat".into(),
            name: "李娜".into(),
            state: "waiting".into(),
            waits_for: Some("skills".into()),
            ..Conversation::default()
        }]));
        desk.keys("X");
        let screen = desk.screen((100, 24));
        for text in ["delivery unknown", "李娜", "no ready agent has the skills"] {
            assert!(screen.contains(text), "{screen}");
        }
        let Some(Effect::Do(deed)) = desk.keys(keys).pop() else { panic!("{keys} does nothing") };
        assert_eq!(deed.order, WriteRequest::Request("POST", format!("/v1/interactions/{id}/commands"), command));
    }
}

#[test]
fn agents_are_shown_as_chatting_or_without_an_inbox() {
    let mut agents =
        [("agent001", "talking"), ("agent002", "ready")].map(|(id, state)| super::agent(id, "Li Na", state, None));
    (agents[0].chats, agents[1].inbox_connected) = (2, Some(false));
    let mut desk = Desk::new();
    desk.answer(TopicResponse::Agents(agents.to_vec()));
    desk.keys("3");
    let screen = desk.screen((100, 24));
    for text in ["chatting", "chats: 2", "inbox offline"] {
        assert!(screen.contains(text), "{screen}");
    }
}
