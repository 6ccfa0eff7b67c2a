//! Fills the operational lists of the sample site: users, a token, a ban, a phone, an outage, a callback and a failed job.

use std::io;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use strowger_api::{AbandonedCaller, User, ops};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{sleep, timeout};

use super::http::{DemoClient, DemoClientError};
use super::{screen, town};
use crate::limits::REQUEST_TIMEOUT;

/// The port of the sample's webhook.
const WEBHOOK_PORT: u16 = 8099;
const WEEK_S: u64 = 7 * 86_400;
const POLL: Duration = Duration::from_secs(2);
/// Its presence shows that an earlier start has filled the lists.
const SUPERVISOR: &str = "sabine";

/// Fills the lists on the first start, and receives the webhook for ever.
pub(super) async fn run(api: DemoClient) {
    let users = api.get::<Vec<User>>(ops::user_list::OPERATION.path).await;
    let is_new = users.is_ok_and(|users| users.iter().all(|user| user.name != SUPERVISOR));
    let receiving = async {
        match TcpListener::bind((town::ADDRESS, WEBHOOK_PORT)).await {
            Ok(listener) => receive_webhook(listener, is_new).await,
            Err(error) => screen::print_note(&format!("cannot receive the webhook: {error}")),
        }
    };
    let seeding = async {
        // The console may own the terminal by now, and the user may have killed this node.
        if is_new && let Err(error) = seed(&api).await {
            tracing::debug!(%error, "cannot fill the operational lists");
        }
    };
    tokio::join!(receiving, seeding);
}

async fn seed(api: &DemoClient) -> Result<(), DemoClientError> {
    // A text would need a TTS engine.
    let audio = STANDARD.encode(include_bytes!("../../../demo/hello.wav"));
    let notice = json!({ "name": "hello.wav", "base64": audio });
    for (operation, body) in [
        (
            ops::user_add::OPERATION,
            json!({ "name": SUPERVISOR, "role": "supervisor", "queues": ["main"] }),
        ),
        (
            ops::user_add::OPERATION,
            json!({ "name": "planning", "role": "reader" }),
        ),
        (
            ops::token_create::OPERATION,
            json!({ "name": "lobby-wallboard", "role": "reader" }),
        ),
        (
            ops::ban_add::OPERATION,
            json!({ "source": "198.51.100.66", "reason": "SIP scanner", "for_s": WEEK_S }),
        ),
        (
            ops::outage_start::OPERATION,
            json!({ "file": notice, "callers": ["+49351*"], "for_s": WEEK_S }),
        ),
        (
            ops::phone_add::OPERATION,
            json!({ "mac": "00005e005301", "extensions": ["1020"], "model": "yealink-t4x", "label": "Lobby" }),
        ),
    ] {
        api.post::<Value>(operation.path, &body, REQUEST_TIMEOUT)
            .await?;
    }
    loop {
        sleep(POLL).await;
        let callers: Vec<AbandonedCaller> = api
            .get(ops::callback_unreached::OPERATION.path)
            .await
            .unwrap_or_default();
        if let Some(caller) = callers.iter().find(|one| one.from == town::BUSY_CALLER) {
            let command =
                json!({ "id": "demo-callback", "type": "callback_take", "caller": caller.id });
            return api
                .post::<Value>(ops::command::OPERATION.path, &command, REQUEST_TIMEOUT)
                .await
                .map(drop);
        }
    }
}

/// A rejected delivery becomes a failed job, whose retry succeeds.
async fn receive_webhook(listener: TcpListener, mut rejects_next: bool) {
    while let Ok((stream, _)) = listener.accept().await {
        let status = if std::mem::take(&mut rejects_next) {
            "422 Unprocessable Content"
        } else {
            "200 OK"
        };
        // The sender retries after a broken connection.
        let _ = timeout(REQUEST_TIMEOUT, respond(stream, status)).await;
    }
}

async fn respond(mut stream: TcpStream, status: &str) -> io::Result<u64> {
    stream.read_u8().await?;
    let response = format!("HTTP/1.1 {status}\r\nContent-Length: 0\r\nConnection: close\r\n\r\n");
    stream.write_all(response.as_bytes()).await?;
    stream.shutdown().await?;
    // Closing with unread data would reset the connection.
    tokio::io::copy(&mut stream, &mut tokio::io::sink()).await
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    #[tokio::test]
    async fn the_webhook_rejects_only_its_first_delivery() {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("bind");
        let sender = DemoClient::new(listener.local_addr().expect("bound"), Path::new(""));
        tokio::spawn(receive_webhook(listener, true));
        for is_accepted in [false, true, true] {
            assert_eq!(sender.responds_ok("/events").await, is_accepted);
        }
    }
}
