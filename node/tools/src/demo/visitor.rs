//! A simulated web chat visitor, who asks a question every few minutes.

use std::time::Duration;

use futures_util::{SinkExt as _, StreamExt as _};
use serde_json::{Value, json};
use tokio::time::{sleep, timeout};
use tokio_tungstenite::tungstenite::Message;

/// Lets the first callers reach the agents before any chat does.
const START_DELAY: Duration = Duration::from_secs(15);
/// An agent in a chat gets no calls, so chats are short and infrequent.
const CHAT_DURATION: Duration = Duration::from_secs(45);
const PAUSE: Duration = Duration::from_secs(90);
const QUESTIONS: [(&str, &str); 3] = [
    ("Lena Roth", "Can you deliver a washing machine on Saturday?"),
    ("王芳", "热泵的保修期是多久？"),
    ("Jonas Keller", "When will I get the refund for my return?"),
];

/// Starts chats indefinitely, cycling through the nodes at these base URLs.
pub(super) async fn run(nodes: Vec<String>) {
    sleep(START_DELAY).await;
    for (node, question) in nodes.iter().cycle().zip(QUESTIONS.into_iter().cycle()) {
        // The node may be down.
        let _ = timeout(2 * CHAT_DURATION, run_chat(node, question)).await;
        sleep(PAUSE).await;
    }
}

async fn run_chat(node: &str, (name, text): (&str, &str)) -> Option<()> {
    let url = format!("{}/chat/socket", node.replacen("http", "ws", 1));
    let (mut socket, _) = tokio_tungstenite::connect_async(url).await.ok()?;
    let frames: [(Value, Duration); 3] = [
        (json!({"type": "hello", "visitor": format!("{:032x}", rand::random::<u128>())}), Duration::from_secs(1)),
        (json!({"type": "message", "id": "1", "name": name, "text": text}), CHAT_DURATION),
        (json!({"type": "end", "id": "2"}), Duration::from_secs(2)),
    ];
    for (frame, wait) in frames {
        socket.send(Message::text(frame.to_string())).await.ok()?;
        let _ = timeout(wait, async { while let Some(Ok(_)) = socket.next().await {} }).await;
    }
    Some(())
}
