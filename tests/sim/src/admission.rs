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
use crate::exchange::{Entry, FromExchange, checkpoint};
use crate::node::{Lived, Refusal};
use crate::site;
use crate::world::{Sim, World};

/// Delay before 100 Trying, as in the daemon. Without a response, the caller would soon retransmit the INVITE.
const TRYING_AFTER: Duration = Duration::from_millis(150);

impl World {
    /// Queues an INVITE for admission at a node incarnation.
    pub fn admit(&mut self, node: u64, life: u64, far: u64) {
        if !self.has_lease(node) {
            return self.reply(node, life, far, FromExchange::Final(503));
        }
        if let Some(own) = self.life(node, life) {
            own.admitting.insert(far);
        }
        self.admissions.push_back((node, life, far));
    }
}

/// Spawns a task for each queued admission.
pub fn begin(sim: &Sim) {
    loop {
        let next = sim.world().admissions.pop_front();
        let Some((node, life, far)) = next else {
            return;
        };
        let lived = Lived { sim: sim.clone(), node, life };
        tokio::spawn(admit(lived, far));
    }
}

async fn admit(lived: Lived, far: u64) {
    let asked = {
        let mut world = lived.sim.world();
        let Some(caller) = world.fars.get(&far).cloned() else {
            return;
        };
        let Some(own) = world.life(lived.node, lived.life) else {
            return;
        };
        let held = {
            let state = own.state.read();
            let row = state.addresses.get(&caller.address);
            let row = row.filter(|row| row.holder == Some(NodeId(lived.node)));
            row.map(|row| row.epoch)
        };
        let permit = own.limiter.try_acquire();
        let ready = held.zip(permit).zip(own.call_registry.clone());
        ready.map(|((epoch, permit), board)| (caller, epoch, permit, board, own.commands.clone()))
    };
    let Some((caller, epoch, permit, board, commands)) = asked else {
        return refuse(&lived, far, 503);
    };
    let line = caller.phone.starts_with("10");
    // Only customers have an E.164 caller ID.
    let number: Option<E164> = caller.phone.parse().ok();
    let now = TimeMs(lived.sim.world().clock(lived.node));
    let received_at = lived.with(|life| life.state.read().has_level(3).then_some(now)).flatten();
    let command = Command::CallArrived(CallArrived {
        tenant: site::tenant(),
        address: caller.address,
        node: NodeId(lived.node),
        epoch,
        from: Caller {
            number: caller.phone.clone(),
            display: String::new(),
            extension: line.then(|| Extension::from(caller.phone.as_str())),
            trunk: number.map(|_| customers::site::TOWN.into()),
            e164: number,
            hidden: false,
        },
        to: caller.to.clone(),
        sip_call_id: format!("far-{far}"),
        remote: None,
        called: None,
        checkpoint: Some(checkpoint(far)),
        replaces: None,
        known_as: Vec::new(),
        data: Default::default(),
        is_stranger: false,
        received_at,
        source: None,
        ack: Default::default(),
    });
    let proposal = commands.propose_with_retry(&command, strowger_actors::limits::ARRIVAL);
    tokio::pin!(proposal);
    let reply = tokio::select! {
        biased;
        reply = &mut proposal => reply,
        () = tokio::time::sleep(TRYING_AFTER) => {
            say(&lived, far, FromExchange::Trying);
            proposal.await
        }
    };
    match reply {
        Ok(Reply::Call { call, leg }) => {
            {
                let mut world = lived.sim.world();
                let withdrawn = world.fars.get_mut(&far).is_none_or(|far| {
                    far.leg = Some(leg);
                    far.withdrawn
                });
                let Some(own) = world.life(lived.node, lived.life) else {
                    return;
                };
                own.admitting.remove(&far);
                let known = Some(far).filter(|_| !withdrawn);
                own.legs.insert(leg, Entry::new(call, known, epoch, true));
                if withdrawn {
                    // The caller hung up before the leg was created.
                    let gone = LegEvent::Ended {
                        sip_call_id: String::new(),
                        cause: Cause::CANCELLED,
                        forward: Vec::new(),
                        other_than: None,
                        quality: None,
                    };
                    world.report(lived.node, lived.life, leg, gone);
                }
            }
            say(&lived, far, FromExchange::Trying);
            board.admit(call, leg, permit).await;
            lived.sim.world().opened(lived.node, lived.life, leg);
        }
        Ok(Reply::CallRefused(cause)) => refuse(&lived, far, cause.status),
        Err(CommandError::Unknown(request)) => {
            let refusal_known = Arc::<AtomicBool>::default();
            refuse_noting(&lived, far, 503, Arc::clone(&refusal_known));
            let own = lived.with(|life| (life.state.clone(), life.limiter.clone()));
            let Some((state, limiter)) = own else { return };
            let withdrawal = Withdrawal { commands: commands.clone(), state, request, refusal_known, permit };
            if let Some(call) = withdrawal.run().await {
                board.ensure_actor(call, limiter.try_acquire()).await;
            }
        }
        Ok(_) | Err(CommandError::NoQuorum) => refuse(&lived, far, 503),
        Err(_) => refuse(&lived, far, 500),
    }
}

fn say(lived: &Lived, far: u64, message: FromExchange) {
    let mut world = lived.sim.world();
    world.reply(lived.node, lived.life, far, message);
    drop(world);
    lived.sim.stirred.notify_one();
}

fn refuse(lived: &Lived, far: u64, status: u16) {
    refuse_noting(lived, far, status, Arc::default());
}

/// Rejects a caller. `is_acked` is set once the far end has acknowledged the rejection.
fn refuse_noting(lived: &Lived, far: u64, status: u16, known: Arc<AtomicBool>) {
    let mut world = lived.sim.world();
    if world.life(lived.node, lived.life).is_some() {
        let (invite, now) = ((far, (lived.node, lived.life)), world.now());
        world.checks.rejections.rejected.insert(invite, now);
    }
    drop(world);
    lived.with(|life| {
        life.admitting.remove(&far);
        life.refused.insert(far, Refusal { status, known });
    });
    say(lived, far, FromExchange::Final(status));
}
