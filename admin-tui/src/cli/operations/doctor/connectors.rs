//! Checks e-mail, SMS and messenger connectors.

use strowger_api::{Actor, Alarm, ops};

use super::{Check, Failure, Outcome, Session, check};

const NAME: &str = "connectors";

/// `None` if there are no connectors, or the token may not list actors.
pub(super) fn run(session: &Session, alarms: &[Alarm]) -> Result<Option<Check>, Failure> {
    let mut actors: Vec<Actor> = match session.client.call(ops::actor_list()) {
        // Versions without this route have no connectors either.
        Err(failure) if matches!(failure.status(), Some(403 | 404)) => return Ok(None),
        other => other?,
    };
    actors.retain(|actor| actor.kind == "connector");
    if actors.is_empty() {
        return Ok(None);
    }
    let failing = alarms.iter().filter(|alarm| alarm.code == "SW0810");
    let failing: Vec<String> = failing.map(|alarm| alarm.what.clone()).collect();
    if !failing.is_empty() {
        return Ok(Some(check(NAME, &failing, String::new())));
    }
    let pending = actors.iter().filter(|actor| actor.state != "running");
    let pending: Vec<String> = pending.map(|actor| format!("{} is {}", actor.id, actor.state)).collect();
    let ok_detail = format!("{} running, no failures reported", actors.len());
    Ok(Some(check(NAME, &pending, ok_detail).with_severity(Outcome::Unknown).needs_quorum(alarms)))
}
