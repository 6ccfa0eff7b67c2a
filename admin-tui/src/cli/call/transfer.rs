//! `strowger call transfer` and `call complete`. Both print "done" only once the target has answered.

use std::time::Duration;

use strowger_api::Action;

use crate::cli::Session;
use crate::error::{Exit, Failure};
use crate::limits;
use crate::render::Output;
use crate::stream::{EventStream, StreamItem};
use crate::transfer::{Transfer, TransferResult};

/// The state of a transfer when the command ends.
enum Known {
    Ended(TransferResult),
    Rings,
    /// The event stream was unavailable or closed.
    Nothing,
}

/// Sends the command and waits for the transfer result, only briefly unless `wait` is set.
pub fn run(session: &Session, action: Action, wait: bool) -> Result<Exit, Failure> {
    let Some(transfer) = Transfer::from_action(&action) else {
        return session.act(action);
    };
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(|error| Failure::terminal(format!("cannot start the async runtime: {error}")))?;
    let client = &session.client;
    let node = client.endpoint(client.attached());
    // Subscribe before sending the command, because a busy phone rejects the call immediately.
    let stream = runtime.block_on(EventStream::open(client.access(), &node, "now"));
    let mut outcome = session.send(action)?;
    let patience = if wait { limits::TRANSFER_AWAITED } else { limits::TRANSFER_GLANCE };
    let known = match stream {
        Ok(stream) => runtime.block_on(follow(stream, &transfer, patience)),
        Err(_) => Known::Nothing,
    };
    let (word, text) = match known {
        Known::Ended(TransferResult::Failed(why)) => return Err(failed(why)),
        Known::Ended(TransferResult::Taken) => ("taken", "done\n"),
        Known::Rings => ("rings", "transfer started: no answer yet\n"),
        Known::Nothing => ("unknown", "transfer started: result unknown; see `strowger call list`\n"),
    };
    if session.output == Output::Table {
        session.print(text)?;
    } else {
        if let Some(fields) = outcome.as_object_mut() {
            fields.insert("transfer".to_owned(), word.into());
        }
        session.outcome(&outcome)?;
    }
    Ok(if wait && word != "taken" { Exit::Unreachable } else { Exit::Done })
}

async fn follow(mut stream: EventStream, transfer: &Transfer, patience: Duration) -> Known {
    let until = tokio::time::Instant::now() + patience;
    loop {
        match tokio::time::timeout_at(until, stream.next()).await {
            Ok(StreamItem::Event(event, _)) => {
                if let Some(ending) = transfer.result(&event) {
                    return Known::Ended(ending);
                }
            }
            Ok(StreamItem::Ended(_) | StreamItem::Refused(_)) => return Known::Nothing,
            Err(_) => return Known::Rings,
        }
    }
}

/// Uses the same error code as the PBX does for a transfer that fails immediately.
fn failed(why: &str) -> Failure {
    let next = "check the call's current parties with `strowger call list`";
    Failure::refused("SW0604", &format!("transfer failed: {why}"), next)
}
