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
        (
            "↓tagent001\n",
            "int_2",
            json!({ "type": "transfer", "queue": null, "agent": "agent001" }),
        ),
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
        let Some(Effect::Do(deed)) = desk.keys(keys).pop() else {
            panic!("{keys} does nothing")
        };
        assert_eq!(
            deed.order,
            WriteRequest::Request("POST", format!("/v1/interactions/{id}/commands"), command)
        );
    }
}
