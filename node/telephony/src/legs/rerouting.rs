//! Legs of this node whose messages went by way of another node that has died.
//!
//! A phone is called from the service address at which it has registered, whichever node has the call. Where no other
//! node can have that address, it dies with its node. The talk goes on, but all that the phone says to us would be lost,
//! also its BYE. So a re-INVITE gives it the address of the call as new Contact (RFC 3261 §12.2).
//!
//! The phone is asked by OPTIONS first. Behind a NAT it may hear nothing from another address, and a re-INVITE without
//! an answer would end its talk.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use strowger_cluster::beat;
use strowger_core::ids::LegId;
use strowger_sip::endpoint::Endpoint;
use strowger_sip::transport::{Flow, Protocol};
use tracing::debug;

use super::super::Shared;
use super::caller_probes::ProbeSchedule;
use super::{LegEntry, LegTable, NodeLegs, log_leg_error};
use crate::signalling::options;

/// How often it is checked whether an address is lost.
const LOOK: Duration = Duration::from_millis(200);
/// Time until the next attempt, if a phone did not answer or its leg was busy.
const AGAIN: Duration = Duration::from_secs(5);

/// True for an established leg whose far end knows where its sound goes.
fn is_settled(entry: &LegEntry) -> bool {
    entry.answered && !entry.ended && entry.moved_at.is_none()
}

impl LegTable {
    /// The settled legs whose messages leave from one of these addresses over UDP.
    fn by_way_of(&self, addresses: &[IpAddr]) -> Vec<LegId> {
        let settled: Vec<_> = {
            let legs = self.legs.lock();
            let settled = legs.iter().filter(|(_, entry)| is_settled(entry));
            let settled = settled.filter_map(|(leg, entry)| Some((*leg, entry.sip.clone()?)));
            settled.collect()
        };
        let is_lost =
            |flow: Flow| flow.protocol == Protocol::Udp && addresses.contains(&flow.local.ip());
        let lost = settled.into_iter();
        let lost = lost.filter(|(_, sip)| sip.flow().is_some_and(is_lost));
        lost.map(|(leg, _)| leg).collect()
    }
}

/// Gives such legs another way, for ever.
pub async fn watch_relayed_legs(shared: Arc<Shared>) {
    let node = NodeLegs::new(Arc::clone(&shared));
    let (mut attempts, mut every) = (ProbeSchedule::default(), beat::aligned_interval(LOOK));
    loop {
        shared.legs.wait_non_empty().await;
        every.tick().await;
        let mut lost: Vec<IpAddr> = {
            let state = shared.state.read();
            let is_lost =
                |one: &IpAddr| !state.is_address_reachable(*one) && state.may_be_barred(*one);
            state.addresses.keys().copied().filter(is_lost).collect()
        };
        lost.retain(|address| !node.is_bound(*address));
        let legs = if lost.is_empty() || shared.endpoint().is_none_or(Endpoint::is_quiet) {
            Vec::new()
        } else {
            shared.legs.by_way_of(&lost)
        };
        for leg in attempts.due(legs.into_iter(), Instant::now(), (Duration::ZERO, AGAIN)) {
            tokio::spawn(lead_here(Arc::clone(&shared), leg));
        }
    }
}

/// Tells a far end to send to the address of its call, if it can be reached from there.
async fn lead_here(shared: Arc<Shared>, leg: LegId) -> Option<()> {
    let known = |entry: &mut LegEntry| Some((entry.address, entry.sip.clone()?));
    let (address, sip) = shared.legs.with_entry(leg, known)??;
    let dialog = sip.dialog()?;
    let flow = NodeLegs::new(Arc::clone(&shared)).flow_after_move(dialog.flow, address, address);
    if flow == dialog.flow {
        return None;
    }
    options::probe_one(&shared, dialog.remote_target, &dialog.route_set, flow).await?;
    let offer = |entry: &mut LegEntry| {
        entry
            .session
            .as_ref()?
            .current_sdp()
            .filter(|_| is_settled(entry))
    };
    let offer = shared.legs.with_entry(leg, offer)??;
    debug!(%leg, "local address lost; moving the leg to another address");
    log_leg_error(leg, sip.reinvite_over(flow, offer));
    Some(())
}
