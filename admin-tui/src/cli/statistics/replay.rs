//! `strowger replay`: queue and agent states at a point in time.

use serde_json::{Value, json};
use strowger_api::{Replay, ReplayContact, ops};

use crate::cli::Session;
use crate::console::historical::replay::describe_gap;
use crate::error::{Exit, Failure};
use crate::render::{self, Output, shape};
use crate::text;

/// Selects an instant.
#[derive(Debug, clap::Args)]
pub struct ReplayArgs {
    /// Such as 14:30, yesterday 14:30:15, 2026-03-01 14:30 or 10m ago; by default now
    time: Vec<String>,
    /// Instead of a time, the instant before this call was abandoned or answered
    #[arg(long, value_name = "ID", conflicts_with = "time")]
    call: Option<String>,
    /// Only this queue and its agents
    #[arg(long, value_name = "NAME")]
    queue: Option<String>,
}

/// Prints the waiting contacts, then the agents.
pub fn run(session: &Session, args: ReplayArgs) -> Result<Exit, Failure> {
    let at = (!args.time.is_empty()).then(|| args.time.join(" "));
    let request = ops::floor_replay().params(&[("at", at), ("call", args.call), ("queue", args.queue)]);
    if session.output == Output::Json {
        return session.print(&render::json(&session.client.call(request.json())?));
    }
    let replay = session.client.call(request)?;
    for gap in &replay.gaps {
        eprintln!("warning: the replay may be incomplete: {}", text::sanitise(describe_gap(gap)));
    }
    let list = render::list(session.output, &shape::REPLAY, &rows(&replay));
    if session.output == Output::Csv {
        return session.print(&list);
    }
    let (at, waiting, agents) =
        (text::format_local_time(&replay.at, &session.zone()), replay.waiting.len(), replay.agents.len());
    session.print(&format!("{}: {waiting} waiting, {agents} signed in\n\n{list}", text::sanitise(&at)))
}

fn rows(replay: &Replay) -> Vec<Value> {
    let customer = |contact: &ReplayContact| contact.name.clone().or_else(|| contact.number.clone());
    let waiting = replay.waiting.iter().map(|wait| {
        json!({
            "state": "waiting", "state_ms": wait.wait_ms, "total_ms": wait.total_ms, "detail": wait.result,
            "queue": wait.contact.queue, "party": customer(&wait.contact), "contact": wait.contact.id,
        })
    });
    let agents = replay.agents.iter().map(|agent| {
        let contact = agent.contact.as_ref();
        let id = format!("{}{}", agent.id, if agent.former { " (former)" } else { "" });
        json!({
            "agent": id, "name": agent.name, "state": agent.state, "state_ms": agent.state_ms,
            "total_ms": agent.total_ms, "detail": agent.reason, "queue": contact.map(|contact| &contact.queue),
            "party": contact.and_then(customer), "contact": contact.map(|contact| &contact.id),
        })
    });
    waiting.chain(agents).collect()
}
