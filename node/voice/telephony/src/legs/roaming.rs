//! Handles phones that change their address during a call.
//!
//! The SIP leg already switches to the new address when it receives an in-dialog request from there. This module also
//! handles a phone that only re-registers. In both cases it updates the allowed RTP source and the checkpoint.
//!
//! A phone is recognised by the Call-ID of its registration, which it keeps until it restarts (RFC 3261 §10.2.4). Its
//! extension, Contact and even `+sip.instance` may be shared with another phone.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use strowger_cluster::ticker;
use strowger_model::ids::LegId;
use strowger_model::pbx::registration::Binding;
use strowger_sip::message::Uri;
use strowger_sip::transport::Flow;
use tracing::debug;

use super::{LegEntry, log_leg_error, report_event, to_sip_flow};
use crate::Shared;
use crate::audio::allowed_hosts::FarEndTrust;
use crate::registrar::bindings;

/// The poll interval for registrations, which any node may commit. It is also the minimum time between two checkpoints
/// of a leg's moves, so that a flapping phone cannot fill the log.
const INTERVAL: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct Roaming {
    registration: Option<Registration>,
    needs_checkpoint: bool,
    checkpointed_at: Option<Instant>,
}

/// The phone's registration while its dialog was at `remote`.
#[derive(Clone)]
struct Registration {
    call_id: String,
    cseq: u32,
    remote: SocketAddr,
}

impl LegEntry {
    /// Trunks, static devices and guests are identified by their address, so they may not change it.
    pub(crate) fn may_roam(&self) -> bool {
        self.far_end.trust == FarEndTrust::Digest && !self.ended
    }
}

/// Moves dialogs to their phones' new registrations, and commits deferred checkpoints.
pub async fn watch_roaming(shared: Arc<Shared>) {
    let mut interval = ticker::aligned_interval(INTERVAL);
    loop {
        shared.legs.wait_non_empty().await;
        interval.tick().await;
        let phones: Vec<LegId> = {
            let legs = shared.legs.legs.lock();
            let phones = legs.iter().filter(|(_, entry)| entry.answered && entry.may_roam());
            phones.map(|(leg, _)| *leg).collect()
        };
        for leg in phones {
            follow_registration(&shared, leg);
            checkpoint_move(&shared, leg);
        }
    }
}

pub(super) fn on_moved(shared: &Shared, leg: LegId) {
    debug!(%leg, "phone changed its address");
    shared.legs.with_entry(leg, |entry| {
        entry.update_routability(entry.far_end.routability, &shared.engine);
        entry.roaming.needs_checkpoint = true;
    });
    checkpoint_move(shared, leg);
    follow_registration(shared, leg);
}

/// Tracks the registration of the leg's phone, and moves the dialog if it was refreshed from another address.
pub(super) fn follow_registration(shared: &Shared, leg: LegId) -> Option<()> {
    let (call, sip, mut known) = shared.legs.with_entry(leg, |entry| {
        let sip = entry.sip.clone().filter(|_| entry.may_roam())?;
        Some((entry.call, sip, entry.roaming.registration.clone()))
    })??;
    let flow = sip.flow()?;
    let moved = {
        let state = shared.state.read();
        let phone = bindings::leg_extension(&state, state.calls.get(&call)?, leg)?;
        let row = state.registrations.get(&phone)?;
        moved_binding(&mut known, &row.bindings, flow).cloned()
    };
    shared.legs.with_entry(leg, |entry| entry.roaming.registration = known);
    if let Some(binding) = moved {
        let target = Uri::parse(&binding.contact)?;
        log_leg_error(leg, sip.move_to(to_sip_flow(&binding.flow), target));
    }
    Some(())
}

/// Updates `known`, and returns the binding to which the phone at `flow` has moved since the last update.
fn moved_binding<'b>(known: &mut Option<Registration>, bindings: &'b [Binding], flow: Flow) -> Option<&'b Binding> {
    // An additional registration at a backup server is not a move, but a browser has only one connection.
    let direct = bindings.iter().filter(|binding| {
        (flow.protocol.is_websocket() || binding.flow.local.ip() == flow.local.ip()) && binding.flow.path.is_empty()
    });
    let is_on_flow =
        |binding: &&Binding| binding.flow.remote == flow.remote && to_sip_flow(&binding.flow).protocol == flow.protocol;
    let latest = |call_id: &str| {
        let same_phone = direct.clone().filter(|binding| binding.call_id == call_id);
        same_phone.max_by_key(|binding| (binding.cseq, is_on_flow(binding)))
    };
    // The dialog has moved on its own, and a refresh from its old address must not move it back.
    known.take_if(|known| known.remote != flow.remote);
    if let Some(known) = known.as_mut()
        && let Some(binding) =
            latest(&known.call_id).filter(|binding| binding.cseq > known.cseq && !is_on_flow(binding))
    {
        known.cseq = binding.cseq;
        return Some(binding);
    }
    let current = direct.clone().filter(is_on_flow).max_by_key(|binding| binding.seen_at)?;
    *known =
        // Start from the phone's highest CSeq on any flow, so that a binding that already exists is not taken for a
        // move.
        Some(Registration { call_id: current.call_id.clone(), cseq: latest(&current.call_id)?.cseq, remote: flow.remote });
    None
}

fn checkpoint_move(shared: &Shared, leg: LegId) {
    let event = shared.legs.with_entry(leg, |entry| {
        let roaming = &entry.roaming;
        let is_due = roaming.needs_checkpoint && roaming.checkpointed_at.is_none_or(|at| at.elapsed() >= INTERVAL);
        if !is_due || !entry.is_negotiated() || entry.moved_at.is_some() {
            return None;
        }
        // The stored INVITE names the old address.
        entry.stored_invite = None;
        let event = entry.checkpoint_event(&shared.vault)?;
        entry.roaming.needs_checkpoint = false;
        entry.roaming.checkpointed_at = Some(Instant::now());
        Some(event)
    });
    if let Some(event) = event.flatten() {
        report_event(shared, leg, event);
    }
}

#[cfg(test)]
mod tests {
    use strowger_model::call::{FlowRef, Transport};
    use strowger_model::ids::NodeId;
    use strowger_model::time::TimeMs;

    use super::*;

    fn binding(host: u8, call_id: &str, cseq: u32) -> Binding {
        Binding {
            contact: "sip:1001@192.168.1.5".into(),
            flow: FlowRef {
                transport: Transport::Udp,
                local: ([192, 0, 2, 1], 5060).into(),
                remote: ([198, 51, 100, host], 5060).into(),
                connection: None,
                node: NodeId(1),
                path: Vec::new(),
            },
            call_id: call_id.into(),
            cseq,
            expires_at: TimeMs::default(),
            q: 1_000,
            instance: None,
            seen_at: TimeMs::default(),
            is_unresponsive: false,
            server: None,
            token: None,
            user_agent: None,
        }
    }

    #[test]
    fn only_a_later_register_of_the_same_phone_moves_its_call() {
        let current = binding(1, "a", 5);
        let mut backup = binding(2, "a", 8);
        backup.flow.local = ([192, 0, 2, 2], 5060).into();
        let before = [current.clone(), binding(3, "a", 7)];
        for (case, after, moves) in [
            ("replaced", vec![binding(2, "a", 8)], true),
            ("added", vec![current.clone(), binding(2, "a", 8)], true),
            ("older than the call", before.to_vec(), false),
            ("refreshed", vec![binding(1, "a", 8)], false),
            ("second phone", vec![binding(2, "b", 8)], false),
            ("backup server", vec![current.clone(), backup], false),
        ] {
            let (mut known, flow) = (None, to_sip_flow(&current.flow));
            assert_eq!(moved_binding(&mut known, &before, flow), None);
            assert_eq!(moved_binding(&mut known, &after, flow), after.last().filter(|_| moves), "{case}");
        }
    }

    #[test]
    fn refresh_from_the_old_address_does_not_undo_a_move() {
        let (old, new) = (binding(1, "a", 5), binding(2, "a", 5));
        let mut known = None;
        moved_binding(&mut known, std::slice::from_ref(&old), to_sip_flow(&old.flow));
        let refreshed = [binding(1, "a", 6)];
        assert_eq!(moved_binding(&mut known, &refreshed, to_sip_flow(&new.flow)), None);
    }
}
