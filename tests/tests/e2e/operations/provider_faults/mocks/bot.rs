//! A mock voice bot. An item counts as delivered when the bot plays audio to the callee.

use std::io::{self, BufReader};
use std::net::TcpStream;

use strowger_tests::bot::Bot;
use strowger_tests::mock_server::Request;
use tokio_tungstenite::tungstenite::protocol::CloseFrame;
use tokio_tungstenite::tungstenite::protocol::frame::coding::CloseCode;

use super::http;
use crate::operations::provider_faults::kinds::{Protocol, recipient_in};
use crate::operations::provider_faults::provider::{Provider, Reply};

pub fn session(stream: &TcpStream, cell: &Provider) -> io::Result<()> {
    if let Some(outage) = cell.outage() {
        Request::read(&mut BufReader::new(stream))?;
        return http::refusal(Protocol::Bot, outage).write(stream);
    }
    let mut bot = Bot::accept(stream);
    // A probe has no callee. A session that resumes after a failover keeps its `callSid`.
    let callee = recipient_in(&bot.start["customParameters"].to_string());
    let reply = callee.as_ref().map_or(Reply::Accept, |callee| cell.accept(callee, bot.start["callSid"].as_str()));
    if cell.delivers(reply) {
        bot.play_tone(440, 1);
        cell.stall(&callee.unwrap_or_default());
    }
    let code = match reply {
        Reply::Accept | Reply::Empty => CloseCode::Normal,
        Reply::Refuse(_) | Reply::Reject => CloseCode::Error,
        Reply::Lose => {
            // The connection breaks after the audio has been played.
            bot.send("mark", serde_json::json!({"name": "end"}));
            bot.read_until("mark");
            return Ok(());
        }
    };
    bot.socket.close(Some(CloseFrame { code, reason: "".into() })).map_err(io::Error::other)?;
    while bot.receive().is_some() {}
    Ok(())
}
