//! `strowger call transfer` and `call complete`. Both print "done" only once the target has answered.

use std::time::Duration;

use strowger_api::Action;

use crate::cli::Session;
use crate::error::{Exit, Failure};
use crate::event_stream::{EventStream, StreamItem};
use crate::limits;
use crate::render::Output;
use crate::transfer::{Transfer, TransferResult};

/// The state of a transfer when the command ends.
enum TransferStatus {
    Ended(TransferResult),
    Ringing,
    /// The event stream was unavailable or closed.
    Unknown,
}

/// Sends the command and waits for the transfer result, only briefly unless `wait` is set.
pub fn run(session: &Session, action: Action, wait: bool) -> Result<Exit, Failure> {
    let Some(transfer) = Transfer::from_action(&action) else {
        return session.run_action(action);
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
    let timeout = if wait { limits::TRANSFER_WAIT_TIMEOUT } else { limits::TRANSFER_TIMEOUT };
    let status = match stream {
        Ok(stream) => runtime.block_on(await_result(stream, &transfer, timeout)),
        Err(_) => TransferStatus::Unknown,
    };
    let (label, text) = match status {
        TransferStatus::Ended(TransferResult::Failed(reason)) => return Err(transfer_failure(reason)),
        TransferStatus::Ended(TransferResult::Completed) => ("taken", "done\n"),
        TransferStatus::Ringing => ("rings", "transfer started: no answer yet\n"),
        TransferStatus::Unknown => ("unknown", "transfer started: result unknown; see `strowger call list`\n"),
    };
    if session.output == Output::Table {
        session.print(text)?;
    } else {
        if let Some(fields) = outcome.as_object_mut() {
            fields.insert("transfer".to_owned(), label.into());
        }
        session.print_outcome(&outcome)?;
    }
    Ok(if wait && label != "taken" { Exit::Unreachable } else { Exit::Done })
}

async fn await_result(mut stream: EventStream, transfer: &Transfer, timeout: Duration) -> TransferStatus {
    let deadline = tokio::time::Instant::now() + timeout;
    loop {
        match tokio::time::timeout_at(deadline, stream.next()).await {
            Ok(StreamItem::Event(event, _)) => {
                if let Some(result) = transfer.result(&event) {
                    return TransferStatus::Ended(result);
                }
            }
            Ok(StreamItem::Ended(_) | StreamItem::Refused(_)) => return TransferStatus::Unknown,
            Err(_) => return TransferStatus::Ringing,
        }
    }
}

/// Builds the error for a failed transfer, with the same code that the PBX returns when a transfer fails immediately.
fn transfer_failure(reason: &str) -> Failure {
    let next = "check the call's current parties with `strowger call list`";
    Failure::refused("SW0604", &format!("transfer failed: {reason}"), next)
}
