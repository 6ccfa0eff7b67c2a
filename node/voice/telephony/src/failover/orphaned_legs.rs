//! Orphaned legs: the far ends of calls that were lost with their node, or were ringing when it failed. The node
//! selected by `State::orphaned_leg_owner` tears them down and reports their final responses.
//!
//! Level-triggered: the rows list the legs that still need a teardown. A duplicate, from another node or after a
//! restart, is harmless: the far end responds with 481.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use strowger_actors::wake::WakeHub;
use strowger_model::call::{CallRow, Cause, LegRow};
use strowger_model::cluster::orphaned_leg::OrphanedLegRow;
use strowger_model::command::Command;
use strowger_model::ids::LegId;
use strowger_sip::credentials::Credentials;
use strowger_sip::endpoint::{OrphanedInvite, RestoredInvite, StartError};
use strowger_sip::message::{HeaderName, NameAddr, ReasonValue, Uri};
use strowger_sip::token::LegToken;
use strowger_sip::transport::Flow;
use strowger_supervisor::Inbox;
use strowger_supervisor::task;
use tokio::sync::mpsc;
use tracing::{debug, info, warn};

use super::checkpoint::{Checkpoint, StoredInvite};
use crate::Shared;
use crate::legs::{NodeLegs, route_set, to_sip_flow};
use crate::signalling::{caller_id, leg_events};
use crate::trunk::carrier::{self, InviteRoute};
use crate::trunk::routing;

/// The poll interval without a wake-up.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The poll interval while an address is still being bound.
const FAST_POLL_INTERVAL: Duration = Duration::from_millis(20);
/// Legs torn down per batch. The rest follow after [`FAST_POLL_INTERVAL`], which leaves capacity for the responses.
const TEARDOWN_BATCH: usize = 256;
/// Responses that arrive within this window are reported together.
const COALESCE_WINDOW: Duration = Duration::from_millis(10);
/// Maximum legs per report.
const REPORT_BATCH: usize = 1_024;
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(1);
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// Continuously tears down the orphaned legs assigned to this node.
pub async fn run(shared: Arc<Shared>, wakes: WakeHub) {
    let mut changed = wakes.cluster();
    loop {
        let has_more = end_due_legs(&shared);
        let has_any = !shared.signalled_orphans.lock().is_empty() || !shared.state.read().orphaned_legs.is_empty();
        tokio::select! {
            _ = changed.changed() => {}
            () = tokio::time::sleep(if has_more { FAST_POLL_INTERVAL } else { POLL_INTERVAL }), if has_any => {}
            () = shared.cluster.wait_until(|| !shared.state.read().orphaned_legs.is_empty()), if !has_any => {}
        }
    }
}

/// Tears down the orphaned legs that are due. True if more are due soon.
pub fn end_due_legs(shared: &Arc<Shared>) -> bool {
    let mut signalled = shared.signalled_orphans.lock();
    if signalled.is_empty() && shared.state.read().orphaned_legs.is_empty() {
        return false;
    }
    let Some(endpoint) = shared.endpoint() else {
        return true;
    };
    let bound = endpoint.bound_addresses();
    let mut has_more = false;
    let rows: Vec<(OrphanedLegRow, IpAddr)> = {
        let state = shared.state.read();
        signalled.retain(|leg| state.orphaned_legs.contains_key(leg));
        let pending = state.orphaned_legs.values();
        let pending = pending.filter(|row| !signalled.contains(&row.leg));
        let assigned = pending.filter_map(|row| {
            let (owner, address) = state.orphaned_leg_owner(row)?;
            (owner == shared.node).then_some((row, address))
        });
        let mut rows = Vec::new();
        for (row, address) in assigned {
            let is_bound = bound.contains(&address)
                && state
                    .group_members(address)
                    .all(|member| bound.contains(&member.address) || member.holder_error.is_some());
            if is_bound && rows.len() < TEARDOWN_BATCH {
                rows.push((row.clone(), address));
            } else {
                has_more = true;
            }
        }
        rows
    };
    if !rows.is_empty() {
        info!(legs = rows.len(), "tearing down orphaned legs");
    }
    for (row, address) in rows {
        signalled.insert(row.leg);
        tear_down(shared, row, address);
    }
    has_more
}

fn tear_down(shared: &Arc<Shared>, row: OrphanedLegRow, address: IpAddr) {
    let checkpoint = row.checkpoint.as_deref();
    let checkpoint = checkpoint.and_then(|bytes| Checkpoint::decode(bytes, &shared.vault));
    if let Some(Checkpoint::Invite(stored)) = &checkpoint
        && stored.answer.is_none()
    {
        return reject(shared, &row, stored, address);
    }
    let endpoint = shared.endpoint();
    let dialog = checkpoint.zip(endpoint).and_then(|(checkpoint, endpoint)| checkpoint.into_dialog(endpoint, row.leg));
    match dialog {
        Some(mut dialog) => {
            let legs = NodeLegs::new(Arc::clone(shared));
            let sent_by = dialog.flow.local;
            dialog.flow = legs.flow_after_move(dialog.flow, row.address, address);
            let shared = Arc::clone(shared);
            task::spawn(async move {
                let Some(endpoint) = shared.endpoint() else {
                    return;
                };
                let trunk = row.trunk.clone().map(|name| (row.tenant.clone(), name));
                dialog.flow = dialog.request_flow(routing::router(&shared, trunk.as_ref()).as_ref());
                let credentials = trunk.and_then(|trunk| carrier::credentials(&shared, &trunk));
                // The next epoch gives the BYE a CSeq above any that the failed node may have used.
                let (epoch, q850) = (row.epoch + 1, row.cause.q850);
                let moved = (dialog, sent_by);
                let ended = endpoint.end_moved_dialog(moved, epoch, q850, credentials.as_ref());
                match ended.await {
                    Ok(_) => on_ended(&shared, row.leg),
                    Err(reason) => debug!(leg = %row.leg, %reason, "cannot tear down orphaned leg"),
                }
            });
        }
        None => cancel(shared, &row, address, None),
    }
}

/// Rejects a caller whose node failed before answering.
fn reject(shared: &Arc<Shared>, row: &OrphanedLegRow, stored: &StoredInvite, address: IpAddr) {
    let Some(endpoint) = shared.endpoint() else {
        return;
    };
    let flow = NodeLegs::new(Arc::clone(shared)).flow_after_move(stored.flow, row.address, address);
    let epoch = row.epoch + 1;
    let token = LegToken { index: row.leg.index(), n: row.leg.n(), epoch };
    let sink = leg_events::sink(shared, row.leg);
    let invite = RestoredInvite::parse(&stored.raw, flow).ok_or(StartError::Gone);
    let restored = invite.and_then(|invite| endpoint.restore_invite(invite, (token, epoch), sink));
    let headers = [(HeaderName::Reason, ReasonValue::q850(row.cause.q850))];
    match restored.map(|leg| leg.reject(480, "", &headers)) {
        Ok(Ok(())) => {}
        Ok(Err(reason)) => debug!(leg = %row.leg, %reason, "too late to reject orphaned INVITE"),
        Err(reason) => debug!(leg = %row.leg, %reason, "cannot reject orphaned INVITE"),
    }
    on_ended(shared, row.leg);
}

/// Cancels any INVITE still ringing at the contact `uri`, over its phone's new connection. The first CANCEL was lost
/// with the old connection, and a phone that keeps ringing may reject the next INVITE as busy.
pub fn resend_cancel(shared: &Arc<Shared>, uri: &str, connection: Flow) {
    let rows: Vec<OrphanedLegRow> = {
        let state = shared.state.read();
        let is_ringing = |row: &&OrphanedLegRow| {
            row.checkpoint.is_none() && row.target.as_ref().is_some_and(|target| target.uri == uri)
        };
        state.orphaned_legs.values().filter(is_ringing).cloned().collect()
    };
    for row in rows {
        cancel(shared, &row, row.address, Some(connection));
    }
}

/// Cancels a previous owner's INVITE that this node failed to resume.
pub fn cancel_inherited(shared: &Arc<Shared>, call: &CallRow, leg: &LegRow) {
    let row = shared.state.read().orphaned_leg_row(call, leg, Cause::NODE_LOST);
    cancel(shared, &row, call.address, None);
}

/// Cancels an unanswered INVITE, along its original route or over a new `connection`. Its final response is reported
/// when it arrives.
fn cancel(shared: &Arc<Shared>, row: &OrphanedLegRow, address: IpAddr, connection: Option<Flow>) {
    let Some((endpoint, target)) = shared.endpoint().zip(row.target.as_ref()) else {
        // The caller's INVITE was too large to store, so there is nothing to respond to.
        return;
    };
    let Some(uri) = Uri::parse(&target.uri) else {
        return;
    };
    let legs = NodeLegs::new(Arc::clone(shared));
    let trunk = row.trunk.clone().map(|name| (row.tenant.clone(), name));
    let srv_seed = carrier::srv_seed(shared, trunk.as_ref(), row.call);
    let route_from = |anchor: IpAddr| {
        let flows = match target.flow.as_ref().filter(|_| connection.is_some()) {
            Some(registered) => vec![to_sip_flow(registered)],
            None => legs.flows((anchor, trunk.as_ref()), target, &uri, srv_seed),
        };
        let advertised = shared.advertised_address_over(&flows, anchor);
        let route = InviteRoute::new(uri.clone(), flows, route_set(target), advertised);
        match &trunk {
            Some(trunk) => route.via_trunk(shared, trunk, anchor, srv_seed),
            None => route,
        }
    };
    // The survivors try a dead node's addresses one by one, so the leg's group may have come apart. This node's group
    // shows which network faces the far end, and thereby which of those addresses sent the INVITE.
    let facing = route_from(address).flows.first().map(|flow| flow.local.ip());
    let origin = facing.and_then(|via| shared.planned_member_beside(row.address, via)).unwrap_or(row.address);
    let route = route_from(origin);
    let caller_id = match &trunk {
        Some(trunk) => carrier::trunk_caller_id(shared, trunk, row.from.clone()),
        None => row.from.clone(),
    };
    // The flow on which the INVITE was sent. Its node may have skipped an unresponsive first address, so the others are
    // tried too.
    let Some((flow, alternates)) = route.flows.split_first() else {
        warn!(leg = %row.leg, "cannot cancel orphaned INVITE: no route to its destination");
        return;
    };
    // A node that lacked the address on the far end's network sent the INVITE from the call's own.
    let mut sent_by = flow.local;
    if sent_by.is_ipv4() == row.address.is_ipv4() && shared.was_unassigned_at_failure(sent_by.ip(), row.address) {
        sent_by.set_ip(row.address);
    }
    let mut to = route.uri.clone();
    to.params.clear();
    to.headers.clear();
    endpoint.cancel_orphaned(&OrphanedInvite {
        // The INVITE's own epoch, because a CANCEL must match its Call-ID, tag and branch (RFC 3261 §9.1).
        token: LegToken { index: row.leg.index(), n: row.leg.n(), epoch: row.epoch },
        target: route.uri,
        route: route.route,
        sent_by,
        flow: connection.unwrap_or_else(|| legs.flow_after_move(*flow, origin, address)),
        alternates: alternates.iter().map(|flow| flow.remote).collect(),
        from: caller_id::outbound_from_header(&caller_id, &route.host, route.account.as_deref()),
        to: NameAddr::new(to),
        q850: row.cause.q850,
        // A carrier that challenges the first INVITE gets a second one.
        attempts_max: if route.credentials.is_some() { 2 } else { 1 },
    });
}

/// The credentials for the carrier at the far end of an orphaned leg.
pub fn credentials(shared: &Shared, leg: LegId) -> Option<Credentials> {
    let trunk = {
        let state = shared.state.read();
        let row = state.orphaned_legs.get(&leg)?;
        (row.tenant.clone(), row.trunk.clone()?)
    };
    carrier::credentials(shared, &trunk)
}

/// Handles the final response from the far end of an orphaned leg.
pub fn on_ended(shared: &Shared, leg: LegId) {
    if shared.state.read().orphaned_legs.contains_key(&leg) {
        // If the channel is full, the far end's next retransmission is reported, or the row expires at its deadline.
        // The far end may retransmit while there is no quorum to commit the report.
        let _ = shared.released.try_send(leg);
    }
}

/// Commits the final responses in batches.
pub async fn report_ended(shared: Arc<Shared>, mut released: Inbox<mpsc::Receiver<LegId>>) {
    while let Some(first) = released.recv().await {
        tokio::time::sleep(COALESCE_WINDOW).await;
        let mut legs = vec![first];
        while legs.len() < REPORT_BATCH
            && let Ok(leg) = released.try_recv()
        {
            legs.push(leg);
        }
        let command = Command::Released { legs: legs.clone() };
        loop {
            // Without quorum the report cannot commit, and the rows expire at their deadlines instead.
            let is_pending = {
                let state = shared.state.read();
                legs.iter().any(|leg| state.orphaned_legs.contains_key(leg))
            };
            if !is_pending || shared.commands.propose(&command, PROPOSE_TIMEOUT).await.is_ok() {
                break;
            }
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }
}
