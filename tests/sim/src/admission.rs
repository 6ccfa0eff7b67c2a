//! Turns a caller's INVITE into a committed call with an actor, or rejects it. Mirrors the daemon's admission, without
//! SIP.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use strowger_actors::command_client::CommandError;
use strowger_actors::ports::LegEvent;
use strowger_actors::withdrawal::Withdrawal;
use strowger_model::call::{Caller, Cause};
use strowger_model::command::{CallArrived, Command, Reply};
use strowger_model::ids::{Extension, NodeId};
use strowger_model::number::E164;
use strowger_model::time::TimeMs;

use crate::customers;
use crate::legs::{FromPbx, Leg, checkpoint};
use crate::node::{NodeHandle, RejectedInvite};
use crate::site;
use crate::world::{Sim, World};

/// Delay before 100 Trying, as in the daemon. Without a response, the caller would soon retransmit the INVITE.
const TRYING_AFTER: Duration = Duration::from_millis(150);

impl World {
    /// Queues an INVITE for admission at a node incarnation.
    pub fn admit(&mut self, node: u64, incarnation: u64, far: u64) {
        if !self.has_lease(node) {
            return self.reply(node, incarnation, far, FromPbx::Final(503));
        }
        if let Some(process) = self.process_mut(node, incarnation) {
            process.admitting.insert(far);
        }
        self.admissions.push_back((node, incarnation, far));
    }
}

/// Spawns a task for each queued admission.
pub fn spawn_pending(sim: &Sim) {
    loop {
        let next = sim.world().admissions.pop_front();
        let Some((node, incarnation, far)) = next else {
            return;
        };
        let handle = NodeHandle { sim: sim.clone(), node, incarnation };
        tokio::spawn(admit(handle, far));
    }
}

async fn admit(handle: NodeHandle, far: u64) {
    let admission = {
        let mut world = handle.sim.world();
        let Some(caller) = world.far_ends.get(&far).cloned() else {
            return;
        };
        let Some(process) = world.process_mut(handle.node, handle.incarnation) else {
            return;
        };
        let owned_epoch = {
            let state = process.state.read();
            let row = state.addresses.get(&caller.address);
            let row = row.filter(|row| row.holder == Some(NodeId(handle.node)));
            row.map(|row| row.epoch)
        };
        let permit = process.limiter.try_acquire();
        let ready = owned_epoch.zip(permit).zip(process.call_registry.clone());
        ready.map(|((epoch, permit), registry)| (caller, epoch, permit, registry, process.commands.clone()))
    };
    let Some((caller, epoch, permit, registry, commands)) = admission else {
        return reject(&handle, far, 503);
    };
    let is_extension = caller.phone.starts_with("10");
    // Only customers have an E.164 caller ID.
    let number: Option<E164> = caller.phone.parse().ok();
    let now = TimeMs(handle.sim.world().clock(handle.node));
    let received_at = handle.with(|process| process.state.read().has_level(3).then_some(now)).flatten();
    let command = Command::CallArrived(CallArrived {
        tenant: site::tenant(),
        address: caller.address,
        node: NodeId(handle.node),
        epoch,
        from: Caller {
            number: caller.phone.clone(),
            display: String::new(),
            extension: is_extension.then(|| Extension::from(caller.phone.as_str())),
            trunk: number.map(|_| customers::site::INBOUND_TRUNK.into()),
            e164: number,
            hidden: false,
        },
        to: caller.to.clone(),
        sip_call_id: format!("far-{far}"),
        remote: None,
        called: None,
        checkpoint: Some(checkpoint(far)),
        replaces: None,
        external_numbers: Vec::new(),
        data: Default::default(),
        is_guest: false,
        received_at,
        source: None,
        ack: Default::default(),
    });
    let proposal = commands.propose_with_retry(&command, strowger_actors::limits::ARRIVAL_TIMEOUT);
    tokio::pin!(proposal);
    let reply = tokio::select! {
        biased;
        reply = &mut proposal => reply,
        () = tokio::time::sleep(TRYING_AFTER) => {
            respond(&handle, far, FromPbx::Trying);
            proposal.await
        }
    };
    match reply {
        Ok(Reply::Call { call, leg }) => {
            {
                let mut world = handle.sim.world();
                let is_cancelled = world.far_ends.get_mut(&far).is_none_or(|far| {
                    far.leg = Some(leg);
                    far.cancelled_early
                });
                let Some(process) = world.process_mut(handle.node, handle.incarnation) else {
                    return;
                };
                process.admitting.remove(&far);
                let far_end = (!is_cancelled).then_some(far);
                process.legs.insert(leg, Leg::new(call, far_end, epoch, true));
                if is_cancelled {
                    // The caller hung up before the leg was created.
                    let cancelled = LegEvent::Ended {
                        sip_call_id: String::new(),
                        cause: Cause::CANCELLED,
                        forward: Vec::new(),
                        failed_address: None,
                        quality: None,
                    };
                    world.report(handle.node, handle.incarnation, leg, cancelled);
                }
            }
            respond(&handle, far, FromPbx::Trying);
            registry.admit(call, leg, permit).await;
            handle.sim.world().flush_backlog(handle.node, handle.incarnation, leg);
        }
        Ok(Reply::CallRefused(cause)) => reject(&handle, far, cause.status),
        Err(CommandError::Unknown(request)) => {
            let rejection_acked = Arc::<AtomicBool>::default();
            reject_tracking_ack(&handle, far, 503, Arc::clone(&rejection_acked));
            let shared = handle.with(|process| (process.state.clone(), process.limiter.clone()));
            let Some((state, limiter)) = shared else { return };
            let withdrawal = Withdrawal { commands: commands.clone(), state, request, rejection_acked, permit };
            if let Some(call) = withdrawal.run().await {
                registry.ensure_actor(call, limiter.try_acquire()).await;
            }
        }
        Ok(_) | Err(CommandError::NoQuorum) => reject(&handle, far, 503),
        Err(_) => reject(&handle, far, 500),
    }
}

fn respond(handle: &NodeHandle, far: u64, message: FromPbx) {
    let mut world = handle.sim.world();
    world.reply(handle.node, handle.incarnation, far, message);
    drop(world);
    handle.sim.event_added.notify_one();
}

fn reject(handle: &NodeHandle, far: u64, status: u16) {
    reject_tracking_ack(handle, far, status, Arc::default());
}

/// Rejects a caller. `is_acked` is set once the far end has acknowledged the rejection.
fn reject_tracking_ack(handle: &NodeHandle, far: u64, status: u16, is_acked: Arc<AtomicBool>) {
    let mut world = handle.sim.world();
    if world.process_mut(handle.node, handle.incarnation).is_some() {
        let (invite, now) = ((far, (handle.node, handle.incarnation)), world.now());
        world.checks.rejections.rejected.insert(invite, now);
    }
    drop(world);
    handle.with(|process| {
        process.admitting.remove(&far);
        process.rejected.insert(far, RejectedInvite { status, is_acked });
    });
    respond(handle, far, FromPbx::Final(status));
}
