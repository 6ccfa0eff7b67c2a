//! Reroutes this node's legs whose signalling was relayed through a node that has failed.
//!
//! A phone is called from the service address that it registered with, whichever node owns the call. If no other node
//! can take that address over, it is lost with its node. Media continues, but the phone's requests, including its BYE,
//! would be lost. So a re-INVITE gives it the call's address as the new Contact (RFC 3261 §12.2).
//!
//! The phone is probed with OPTIONS first: a NAT may drop packets from another address, and an unanswered re-INVITE
//! would end the call.
//!
//! For a phone behind NAT or on a connection-oriented transport, the dialog instead moves to the phone's next
//! registration. If its RTP stops before then, the phone is redialled (leg recovery).

use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use strowger_actors::ports::Legs;
use strowger_cluster::ticker;
use strowger_model::call::{Cause, LegRole};
use strowger_model::ids::LegId;
use strowger_sip::endpoint::Endpoint;
use strowger_sip::message::Uri;
use strowger_sip::transport::{Flow, Protocol};
use strowger_supervisor::task;
use tracing::debug;

use super::super::Shared;
use super::caller_probes::ProbeSchedule;
use super::recovery::{self, DialogLoss};
use super::{LegEntry, LegTable, NodeLegs, ended_event, log_leg_error, probe_dialog, report_event, to_sip_flow};
use crate::audio::playback::leg_key;
use crate::registrar::bindings;
use crate::signalling::options;

const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Time until the next attempt, if a phone did not answer or its leg was busy.
const RETRY_DELAY: Duration = Duration::from_secs(5);
/// A phone with neither signalling nor RTP for this long has lost its call.
const RTP_TIMEOUT: Duration = Duration::from_secs(4);

impl LegTable {
    /// The selected legs whose signalling uses one of these local addresses.
    fn routed_via(&self, addresses: &[IpAddr], is_selected: fn(&LegEntry) -> bool) -> Vec<LegId> {
        let selected: Vec<_> = {
            let legs = self.legs.lock();
            let selected = legs.iter().filter(|(_, entry)| is_selected(entry));
            let selected = selected.filter_map(|(leg, entry)| Some((*leg, entry.sip.clone()?)));
            selected.collect()
        };
        let is_lost = |flow: Flow| addresses.contains(&flow.local.ip());
        let lost = selected.into_iter();
        let lost = lost.filter(|(_, sip)| sip.flow().is_some_and(is_lost));
        lost.map(|(leg, _)| leg).collect()
    }
}

pub async fn watch_relayed_legs(shared: Arc<Shared>) {
    let node_legs = NodeLegs::new(Arc::clone(&shared));
    let (mut attempts, mut interval) = (ProbeSchedule::default(), ticker::aligned_interval(POLL_INTERVAL));
    loop {
        shared.legs.wait_non_empty().await;
        interval.tick().await;
        let mut lost: Vec<IpAddr> = {
            let state = shared.state.read();
            let is_lost = |address: &IpAddr| !state.is_address_reachable(*address) && state.is_fixed_address(*address);
            state.addresses.keys().copied().filter(is_lost).collect()
        };
        lost.retain(|address| !node_legs.is_bound(*address));
        let legs = if lost.is_empty() || shared.endpoint().is_none_or(Endpoint::is_fenced) {
            Vec::new()
        } else {
            withdraw_offers(&node_legs, &lost);
            shared.legs.routed_via(&lost, LegEntry::is_settled)
        };
        for leg in attempts.due(legs.into_iter(), Instant::now(), (Duration::ZERO, RETRY_DELAY)) {
            task::spawn(reroute(Arc::clone(&shared), leg));
            task::spawn(await_registration(Arc::clone(&shared), leg));
        }
    }
}

/// Fails the agent offers that are ringing via a lost address. Their answer cannot arrive, and a timeout would count as
/// a missed call.
fn withdraw_offers(node_legs: &NodeLegs, lost: &[IpAddr]) {
    let shared = &node_legs.shared;
    let is_ringing = |entry: &LegEntry| !(entry.incoming || entry.answered || entry.ended) && entry.recovery.is_none();
    for leg in shared.legs.routed_via(lost, is_ringing) {
        let is_offer = shared.with_call(leg, |_, call| Some(matches!(call.leg(leg)?.role, LegRole::Agent(_))));
        if is_offer == Some(true) {
            node_legs.end(leg, Cause::FAILURE);
            report_event(shared, leg, ended_event(Cause::FAILURE));
        }
    }
}

/// Moves a dialog to its call's address by re-INVITE, if the far end is reachable from there.
async fn reroute(shared: Arc<Shared>, leg: LegId) -> Option<()> {
    let read = |entry: &mut LegEntry| Some((entry.address, entry.sip.clone()?));
    let (address, sip) = shared.legs.with_entry(leg, read)??;
    let dialog = sip.dialog()?;
    let flow = NodeLegs::new(Arc::clone(&shared)).flow_after_move(dialog.flow, address, address);
    if flow == dialog.flow || flow.protocol != Protocol::Udp {
        return None;
    }
    options::probe_one(&shared, dialog.remote_target, &dialog.route_set, flow).await?;
    let offer = |entry: &mut LegEntry| entry.session.as_ref()?.current_sdp().filter(|_| entry.is_settled());
    let offer = shared.legs.with_entry(leg, offer)??;
    debug!(%leg, "local address lost; moving the leg to another address");
    log_leg_error(leg, sip.reinvite_over(flow, offer));
    Some(())
}

/// Moves a dialog to its phone's new registration, or starts the leg's recovery after an RTP timeout.
async fn await_registration(shared: Arc<Shared>, leg: LegId) -> Option<()> {
    let (call, sip) = (shared.legs.call_of(leg)?, shared.legs.sip_leg(leg)?);
    let (dialog, started) = (sip.dialog()?, Instant::now());
    let mut packets = None;
    while started.elapsed() < RTP_TIMEOUT {
        tokio::time::sleep(POLL_INTERVAL).await;
        // Stop if the dialog has moved by other means, such as `reroute`.
        sip.flow().filter(|flow| *flow == dialog.flow)?;
        let binding = {
            let state = shared.state.read();
            let candidates = bindings::of_leg(&state, state.calls.get(&call)?, leg).iter();
            bindings::of_dialog(candidates.filter(|binding| bindings::is_reachable(&state, binding)), &dialog).cloned()
        };
        if let Some(binding) = binding {
            let flow = Some(to_sip_flow(&binding.flow)).filter(|flow| *flow != dialog.flow)?;
            sip.move_to(flow, Uri::parse(&binding.contact)?).ok()?;
            // The probe's re-INVITE carries our new Contact.
            shared.legs.with_entry(leg, |entry| entry.last_probe = None);
            probe_dialog(&shared, leg);
            return Some(());
        }
        if packets.is_none() {
            packets = packets_received(&shared, leg).await;
        }
    }
    if packets? == packets_received(&shared, leg).await? {
        recovery::begin(&shared, leg, DialogLoss::Unreachable)?;
    }
    Some(())
}

/// The number of RTP packets received on a leg; `None` if the leg has ended or the engine is overloaded. The query
/// blocks, so it runs on another thread.
pub(super) async fn packets_received(shared: &Arc<Shared>, leg: LegId) -> Option<u64> {
    let shared = Arc::clone(shared);
    let stats = task::spawn_blocking(move || shared.engine.stats(leg_key(leg)));
    Some(stats.await.ok()?.ok()?.packets_received)
}
