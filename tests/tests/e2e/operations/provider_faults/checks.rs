//! Checks for the expected result of each combination of work kind and provider fault.

use super::kinds::{CASE_ONCE, ITEMS, Protocol};
use super::mocks;
use super::provider::{Fault, Outage, Provider, RETRY_AFTER, Reply};
use super::snapshot::State::{Done, Failed, Pending, Unknown};
use super::snapshot::{Item, Snapshot, State};

pub type Check = Result<(), String>;

macro_rules! ensure {
    ($condition:expr, $($message:tt)+) => {
        let holds: bool = $condition;
        if !holds {
            return Err(format!($($message)+));
        }
    };
}

/// Checks that during an outage the work stays queued without using up retry attempts, and that exactly one alarm
/// quotes the provider's error.
pub fn paused(cell: &Provider, outage: Outage, snapshot: &Snapshot) -> Check {
    let items = snapshot.items(cell);
    // For a non-idempotent case action, HTTP 500 leaves the outcome unknown, so there may be no pending action left to
    // pause.
    if cell.kind.name == CASE_ONCE && outage == Outage::InternalError {
        ensure!(items.values().any(|item| item.state == Unknown), "nothing is unknown: {items:?}");
        return Ok(());
    }
    ensure!(items.values().any(|item| item.state == Pending), "nothing is listed as pending: {items:?}");
    for (name, item) in &items {
        ensure!(item.spent_attempts == 0, "{name} has spent an attempt: {}", item.row);
        if item.state != Pending {
            check_outcome(cell, name, item)?;
        }
    }
    let (alarms, quote) = (snapshot.alarms(cell.kind), mocks::quote(cell.kind.protocol, outage));
    ensure!(matches!(&alarms[..], [alarm] if alarm.contains(&quote)), "expected one alarm with {quote:?}: {alarms:?}");
    Ok(())
}

/// Checks that every item has reached a final state that agrees with the provider's log, and that the alarm has
/// cleared.
pub fn settled(cell: &Provider, snapshot: &Snapshot) -> Check {
    let items = snapshot.items(cell);
    for (name, item) in &items {
        check_outcome(cell, name, item)?;
    }
    // An interrupted and redialled fax may be stored twice.
    let has_extra_fax = cell.kind.name == "fax" && items.len() > usize::from(ITEMS);
    ensure!(items.len() == usize::from(ITEMS) || has_extra_fax, "expected {ITEMS} items: {:?}", items.keys());
    let alarms = snapshot.alarms(cell.kind);
    // One failed bot session does not open the circuit breaker, so its alarm stays raised until a later session
    // succeeds.
    let may_linger =
        cell.kind.protocol == Protocol::Bot && matches!(cell.fault, Fault::Stall | Fault::LostReply | Fault::BadItem);
    ensure!(alarms.is_empty() || may_linger, "the alarm has not cleared: {alarms:?}");
    check_total_order(cell)?;
    check_retry_after(cell)
}

fn check_outcome(cell: &Provider, name: &str, Item { state, row, .. }: &Item) -> Check {
    let allowed = allowed_states(cell, name);
    ensure!(allowed.contains(state), "{name} is {state:?}, not {allowed:?}: {row}");
    let deliveries = cell.deliveries(name);
    let is_interrupted = cell.kind.protocol == Protocol::Bot && matches!(cell.fault, Fault::Stall | Fault::LostReply);
    ensure!(
        is_interrupted && deliveries == 1 || matches!((state, deliveries), (Done | Unknown, 1) | (Failed | Unknown, 0)),
        "{name} is {state:?} after {deliveries} deliveries: {row}"
    );
    Ok(())
}

fn allowed_states(cell: &Provider, item: &str) -> &'static [State] {
    use Protocol::{Bot, Sip, Smpp, Smtp, Twilio};
    let is_at_most_once = cell.kind.name == CASE_ONCE;
    match (cell.fault, cell.kind.protocol) {
        // A node kill may also interrupt items other than the one that the provider stalled.
        (Fault::NodeKill, Smtp | Smpp | Twilio | Sip | Bot) => &[Done, Unknown],
        (Fault::NodeKill | Fault::Outage(Outage::InternalError), _) if is_at_most_once => &[Done, Unknown],
        // HTTP 500 leaves it unknown whether the SMS was queued.
        (Fault::Outage(Outage::InternalError), Twilio) => &[Done, Unknown],
        _ if cell.victim().as_deref() != Some(item) => &[Done],
        (Fault::BadItem, _) if !cell.has_recovered() => &[Failed],
        (Fault::LostReply, Smtp | Smpp | Twilio) | (Fault::EmptySuccess, Twilio) => &[Unknown],
        (Fault::LostReply | Fault::Stall, _) if is_at_most_once => &[Unknown],
        // A session that disconnects early has not reached its callee.
        (Fault::LostReply, Bot) => &[Failed],
        (Fault::Stall, Smtp | Smpp | Twilio) => &[Done, Unknown],
        // The callee's phone rang, so the call may count as an attempt.
        (Fault::EmptySuccess, Sip) | (Fault::Stall, Bot) => &[Done, Failed],
        _ => &[Done],
    }
}

/// Checks that the ordered webhook received its events in order, which is ascending because the workload fills the
/// voicemail boxes in that order. `BadItem` is exempt, since a retried dead letter arrives late by design.
fn check_total_order(cell: &Provider) -> Check {
    let attempts = cell.attempts();
    let delivered = attempts.iter().filter(|attempt| cell.delivers(attempt.reply));
    let is_exempt = cell.kind.name != "ordered" || cell.fault == Fault::BadItem;
    ensure!(is_exempt || delivered.is_sorted_by_key(|attempt| &attempt.item), "the events are out of order");
    Ok(())
}

fn check_retry_after(cell: &Provider) -> Check {
    if matches!(cell.kind.protocol, Protocol::Smtp | Protocol::Smpp) {
        return Ok(());
    }
    let attempts = cell.attempts();
    for (index, attempt) in attempts.iter().enumerate() {
        if attempt.reply == Reply::Refuse(Outage::Throttled)
            && let Some(retry) = attempts[index + 1..].iter().find(|retry| retry.item == attempt.item)
        {
            let delay = retry.at - attempt.at;
            // Cluster time may be slewing.
            ensure!(delay >= RETRY_AFTER.mul_f32(0.95), "{} ignored Retry-After: {delay:?}", attempt.item);
        }
    }
    Ok(())
}
