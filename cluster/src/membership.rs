//! Membership: a new node joins as a learner, catches up and is promoted to voter; a removed node may never return.
//!
//! The leader makes all changes; other nodes forward requests or wait.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use openraft::ChangeMembers;
use openraft::errors::{ChangeMembershipError, ClientWriteError, RaftError};
use openraft::type_config::async_runtime::watch::WatchReceiver;
use serde::{Deserialize, Serialize};
use strowger_port::{IncarnationNumber, NodeNumber};

use crate::core::Core;
use crate::error::{CallError, MemberError};
use crate::event::{FenceReason, Liveness, Member, Role};
use crate::limits;
use crate::raft::{InternalCommand, Peer};
use crate::ticker;
use crate::transport::wire::StreamKind;

/// A node's startup announcement.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Hello {
    /// The address at which other nodes dial it.
    pub address: String,
    pub incarnation: IncarnationNumber,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename = "HelloAnswer")]
pub enum HelloResponse {
    /// The node is a member with this address, or will be in a moment.
    Known,
    /// Redirects to the leader.
    Leader(NodeNumber, String),
    NoLeader,
    Removed,
}

const HELLO_TIMEOUT: Duration = Duration::from_secs(2);
const CHANGE_TIMEOUT: Duration = Duration::from_secs(10);
const CHANGE_POLL_INTERVAL: Duration = Duration::from_millis(20);
const PROMOTION_INTERVAL: Duration = Duration::from_millis(200);
const HELLO_INTERVAL: Duration = Duration::from_millis(200);

impl Core {
    pub fn members(&self) -> Vec<Member> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let membership = metrics.membership_config.membership();
        let configs = membership.get_joint_config();
        // During joint consensus, a node counts as a voter only if it is in both sets.
        let is_voter = |node: &NodeNumber| configs.iter().all(|config| config.contains(node));
        let last = metrics.last_log_index.unwrap_or(0);
        let lag = |node: NodeNumber| {
            let progress = metrics.replication.as_ref()?.get(&node)?;
            Some(last.saturating_sub(progress.as_ref().map_or(0, |id| id.index)))
        };
        let member = |(node, peer): (&NodeNumber, &Peer)| Member {
            node: *node,
            address: peer.address.clone(),
            role: if is_voter(node) { Role::Voter } else { Role::Learner },
            leader: self.newer_leader(&metrics.vote).or(metrics.current_leader) == Some(*node),
            liveness: self.liveness(*node),
            lag: lag(*node),
        };
        membership.nodes().map(member).collect()
    }

    /// Addresses of the members, this node first.
    pub fn member_addresses(&self) -> Vec<(NodeNumber, String)> {
        let members = self.members().into_iter().map(|member| (member.node, member.address));
        let mut members: Vec<_> = members.filter(|(node, _)| *node != self.node).collect();
        members.insert(0, (self.node, self.config.advertise.to_string()));
        members
    }

    pub async fn handle_hello(&self, from: NodeNumber, hello: Hello) -> Result<HelloResponse, String> {
        if self.is_removed_node(from) {
            return Ok(HelloResponse::Removed);
        }
        if self.fence_reason().is_some() {
            return Ok(HelloResponse::NoLeader);
        }
        self.transport.set_address(from, &hello.address);
        match self.leader() {
            Some(leader) if leader != self.node => {
                let address = self.transport.address(leader).unwrap_or_default();
                return Ok(HelloResponse::Leader(leader, address));
            }
            None => return Ok(HelloResponse::NoLeader),
            Some(_) => {}
        }
        let stored_address = self.address_in_membership(from);
        if stored_address.as_deref() == Some(hello.address.as_str()) {
            return Ok(HelloResponse::Known);
        }
        if stored_address.is_none() && self.members().len() >= limits::MEMBERS_MAX {
            return Err(format!("the cluster is at its limit of {} members", limits::MEMBERS_MAX));
        }
        let peer = Peer { address: hello.address };
        let change = if stored_address.is_some() {
            ChangeMembers::SetNodes(BTreeMap::from([(from, peer)]))
        } else {
            tracing::info!(node = from, "node joining as learner");
            ChangeMembers::AddNodes(BTreeMap::from([(from, peer)]))
        };
        self.change_membership(change, true).await.map_err(|error| error.to_string())?;
        Ok(HelloResponse::Known)
    }

    fn address_in_membership(&self, node: NodeNumber) -> Option<String> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let mut nodes = metrics.membership_config.membership().nodes();
        nodes.find(|(member, _)| **member == node).map(|(_, peer)| peer.address.clone())
    }

    fn config_is_joint(&self) -> bool {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        metrics.membership_config.membership().get_joint_config().len() > 1
    }

    /// True while the latest membership change has not been applied yet.
    fn is_change_in_progress(&self) -> bool {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let newest = metrics.membership_config.log_id().as_ref().map(|id| id.index);
        newest > metrics.last_applied.as_ref().map(|id| id.index)
    }

    /// Commits a membership change, after any change in progress.
    async fn change_membership(
        &self,
        change: ChangeMembers<NodeNumber, Peer>,
        retain: bool,
    ) -> Result<(), MemberError> {
        let changing = async {
            let _guard = self.membership_lock.lock().await;
            loop {
                if self.is_change_in_progress() {
                    // Raft allows one membership change at a time, and an earlier leader's may still be pending despite
                    // the lock.
                    tokio::time::sleep(CHANGE_POLL_INTERVAL).await;
                    continue;
                }
                let changed = self.raft.change_membership(change.clone(), retain).await;
                match changed {
                    Ok(_) => return Ok(()),
                    Err(RaftError::APIError(ClientWriteError::ForwardToLeader(_))) => {
                        return Err(MemberError::NoQuorum);
                    }
                    Err(RaftError::APIError(ClientWriteError::ChangeMembershipError(
                        ChangeMembershipError::InProgress(_),
                    ))) => tokio::time::sleep(CHANGE_POLL_INTERVAL).await,
                    Err(error) => return Err(MemberError::Refused(error.to_string())),
                }
            }
        };
        let changed = tokio::time::timeout(CHANGE_TIMEOUT, changing).await;
        changed.unwrap_or(Err(MemberError::NoQuorum))
    }

    /// Removes `node`, forwarding to the leader if necessary.
    pub async fn remove(self: &Arc<Self>, node: NodeNumber) -> Result<(), MemberError> {
        match self.leader() {
            None => Err(MemberError::NoQuorum),
            Some(leader) if leader == self.node => self.remove_as_leader(node).await,
            Some(leader) => self.forward_removal(leader, node).await,
        }
    }

    async fn forward_removal(&self, leader: NodeNumber, node: NodeNumber) -> Result<(), MemberError> {
        let kind = StreamKind::Remove;
        let rpc = self.transport.rpc::<_, ()>(leader, kind, &node, CHANGE_TIMEOUT);
        rpc.await.map_err(|error| match error {
            CallError::Refused { reason, .. } => MemberError::Refused(reason),
            _ => MemberError::NoQuorum,
        })
    }

    /// Removes `node`; called on the leader.
    pub async fn remove_as_leader(&self, node: NodeNumber) -> Result<(), MemberError> {
        let members = self.members();
        let member = members.iter().find(|member| member.node == node);
        let member = member.ok_or(MemberError::Unknown(node))?;
        let voters = members.iter().filter(|member| member.role == Role::Voter).count();
        if member.role == Role::Voter && voters == 1 {
            return Err(MemberError::LastVoter(node));
        }
        if node == self.node {
            return self.leave().await;
        }
        let change = match member.role {
            Role::Voter => ChangeMembers::RemoveVoters(BTreeSet::from([node])),
            Role::Learner => ChangeMembers::RemoveNodes(BTreeSet::from([node])),
        };
        self.change_membership(change, false).await?;
        // Record the removal only after the membership change: recording it disconnects the node, and the change may
        // need that node's vote.
        let recorded = self.propose_internal_as_leader(InternalCommand::Remove { node }).await;
        recorded.ok_or(MemberError::NoQuorum)?;
        tracing::info!(node, "node removed");
        Ok(())
    }

    /// Removes the leader itself by transferring leadership and forwarding the removal. The change needs a majority
    /// that includes the leader, and a removed node can no longer respond.
    async fn leave(&self) -> Result<(), MemberError> {
        let successor = self.pick_successor(|_| true).ok_or(MemberError::NoQuorum)?;
        let transfer = self.raft.trigger().transfer_leader(successor).await;
        transfer.map_err(|error| MemberError::Refused(error.to_string()))?;
        let new_leader = async {
            loop {
                match self.leader() {
                    Some(leader) if leader != self.node => return leader,
                    _ => tokio::time::sleep(CHANGE_POLL_INTERVAL).await,
                }
            }
        };
        let leader = tokio::time::timeout(CHANGE_TIMEOUT, new_leader).await;
        let leader = leader.map_err(|_| MemberError::NoQuorum)?;
        let result = self.forward_removal(leader, self.node).await;
        // A removed node is disconnected, possibly before it gets the response.
        let removed = matches!(*self.fenced_off.lock(), Some(FenceReason::Removed));
        result.or_else(|error| if removed { Ok(()) } else { Err(error) })
    }

    /// The leadership transfer target: the eligible live voter, other than this node, with the most complete log.
    pub fn pick_successor(&self, is_eligible: impl Fn(NodeNumber) -> bool) -> Option<NodeNumber> {
        let others = self.members().into_iter().filter(|member| {
            let alive = matches!(member.liveness, Liveness::Alive { .. });
            member.node != self.node && member.role == Role::Voter && alive && is_eligible(member.node)
        });
        let successor = others.min_by_key(|member| member.lag.unwrap_or(u64::MAX));
        successor.map(|member| member.node)
    }

    pub fn is_removed_node(&self, node: NodeNumber) -> bool {
        crate::admission::is_removed(&self.store, self.group, node).unwrap_or_else(|error| {
            // A read error fences this node. Return false, because true would make the peer shut down.
            self.store.error_latch().raise(&error);
            false
        })
    }
}

pub async fn promote_learners(core: Arc<Core>) {
    let mut ticks = ticker::aligned_interval(PROMOTION_INTERVAL);
    while core.next_tick_even_if_fenced(&mut ticks).await {
        core.transport.close_removed(|node| core.is_removed_node(node));
        if core.leader() != Some(core.node) || !core.config.promote {
            continue;
        }
        if core.config_is_joint() {
            // An earlier leader failed during a membership change. An empty change completes it.
            let finish = ChangeMembers::AddVoterIds(BTreeSet::new());
            if let Err(error) = core.change_membership(finish, true).await {
                tracing::debug!(%error, "cannot complete the pending membership change yet");
            }
            continue;
        }
        let members = core.members();
        let voters = members.iter().filter(|member| member.role == Role::Voter).count();
        let ready = members.iter().find(|member| {
            member.role == Role::Learner
                && matches!(member.liveness, Liveness::Alive { .. })
                && member.lag.is_some_and(|lag| lag <= limits::CATCH_UP_LAG_MAX)
        });
        if let Some(ready) = ready
            && voters < limits::VOTERS_MAX
        {
            let change = ChangeMembers::AddVoterIds(BTreeSet::from([ready.node]));
            match core.change_membership(change, true).await {
                Ok(()) => tracing::info!(node = ready.node, "learner caught up; promoted to voter"),
                Err(error) => {
                    tracing::info!(node = ready.node, %error, "cannot promote learner yet");
                }
            }
        }
    }
}

/// Sends `Hello` to the leader whenever the membership lacks this node or lists an outdated address for it.
pub async fn announce_self(core: Arc<Core>) {
    let mut hint = None;
    let mut ticks = ticker::aligned_interval(HELLO_INTERVAL);
    let mut events = core.events.subscribe();
    let mut attempt = 0_usize;
    while core.next_tick_even_if_fenced(&mut ticks).await {
        let address = core.config.advertise.to_string();
        if core.address_in_membership(core.node).as_ref() == Some(&address) {
            // Every membership change emits an event.
            core.next_event(&mut events).await;
            continue;
        }
        let hello = Hello { address, incarnation: core.incarnation };
        if core.leader() == Some(core.node) {
            if let Err(error) = core.handle_hello(core.node, hello).await {
                tracing::warn!(error, "cannot commit the leader's new address");
            }
            continue;
        }
        attempt = attempt.wrapping_add(1);
        let Some(target) = hint.take().or_else(|| next_seed(&core, attempt)) else {
            continue;
        };
        let rpc = core.transport.rpc::<_, HelloResponse>(target, StreamKind::Hello, &hello, HELLO_TIMEOUT);
        match rpc.await {
            Ok(HelloResponse::Leader(leader, address)) => {
                core.transport.set_address(leader, &address);
                hint = Some(leader);
            }
            Ok(HelloResponse::Removed) => return core.fence_off(FenceReason::Removed),
            Ok(HelloResponse::Known | HelloResponse::NoLeader) => {}
            Err(error) => tracing::debug!(target, %error, "no response to hello"),
        }
    }
}

fn next_seed(core: &Core, attempt: usize) -> Option<NodeNumber> {
    let members = core.members().into_iter().map(|member| member.node);
    let seeds = core.identity.seeds.iter().map(|(node, _)| *node);
    let others: BTreeSet<NodeNumber> = members.chain(seeds).filter(|node| *node != core.node).collect();
    others.iter().nth(attempt % others.len().max(1)).copied()
}
