//! The amnesia check: a starting node participates in Raft only after peers have confirmed that it lost no data.
//!
//! When a stale copy of a data directory is restored, or a disk loses synced writes, the node has lost votes it cast
//! and entries it acknowledged. It could then help elect a leader that lacks acknowledged entries. So every node
//! periodically reports its position to its peers: its incarnation, its vote, and its last durable committed entry. The
//! peers store the high-water mark. A starting node neither votes nor accepts entries until enough peers have compared
//! its position with that mark and found nothing missing.
//!
//! "Enough" is a majority, counting the node itself; without one nothing can be committed anyway. The node waits for
//! every peer to respond or time out, because only one of them may be able to detect the loss. A node that has lost
//! data persists a marker and stays fenced until it is repaired, because the incarnation increases with each start and
//! would mask the loss.
//!
//! Invariant: the compared values never decrease on a disk that honours fsync. Committed entries are never removed, and
//! votes and incarnations only increase.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use openraft::type_config::async_runtime::watch::WatchReceiver;
use serde::{Deserialize, Serialize};
use strowger_port::{IncarnationNumber, NodeNumber};
use strowger_supervisor::task;

use crate::core::Core;
use crate::error::{CallError, StoreError};
use crate::event::FenceReason;
use crate::limits;
use crate::raft::{LogId, Vote};
use crate::store::{Family, Store, encode, keys};
use crate::ticker;

use crate::transport::wire::StreamKind;

/// The highest position that a node has reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Seen")]
pub struct HighWaterMark {
    incarnation: IncarnationNumber,
    /// A random per-process ID, which detects reuse of an incarnation number.
    process: u64,
    vote: Option<Vote>,
    /// The last durable entry known to be committed.
    committed: Option<LogId>,
}

/// A node's report of its position.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct AmnesiaReport {
    #[serde(rename = "seen")]
    position: HighWaterMark,
    /// The last entry of its log.
    last: Option<LogId>,
    /// True when the node is starting and waits for this check.
    #[serde(rename = "starts")]
    is_starting: bool,
    /// The sender's high-water mark for the receiver.
    #[serde(rename = "of_you")]
    receiver_mark: Option<HighWaterMark>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "AmnesiaAnswer")]
pub enum AmnesiaResponse {
    /// Nothing is missing. Carries the responder's own position.
    #[serde(rename = "Fine")]
    Intact(HighWaterMark),
    /// The node has lost data: it is behind its high-water mark.
    #[serde(rename = "Forgot")]
    DataLost {
        /// The incarnation in which it was seen.
        incarnation: IncarnationNumber,
        /// Index of the last entry that it had acknowledged.
        index: u64,
    },
}

impl HighWaterMark {
    /// Whether a node at position `current`, whose log ends at `last`, lacks something that it reported earlier.
    fn shows_loss(&self, current: &Self, last: Option<LogId>) -> bool {
        // A running process does not lose data, but its reports may arrive out of order.
        if (self.incarnation, self.process) == (current.incarnation, current.process) {
            return false;
        }
        // Compared with the end of the log, because the commit index is persisted lazily and may go back in a crash
        // without any loss.
        self.incarnation >= current.incarnation || self.vote > current.vote || self.committed > last
    }

    fn data_lost_response(&self) -> AmnesiaResponse {
        AmnesiaResponse::DataLost { incarnation: self.incarnation, index: self.committed.map_or(0, |id| id.index) }
    }
}

/// The stored high-water mark for `node`.
fn stored_position(store: &Store, node: NodeNumber) -> Result<Option<HighWaterMark>, StoreError> {
    store.load(Family::Local, &keys::peer_position(node), "last known peer state")
}

/// The highest incarnation and vote of `node` that this node has seen.
pub(crate) fn last_seen(store: &Store, node: NodeNumber) -> Result<(IncarnationNumber, Option<Vote>), StoreError> {
    Ok(stored_position(store, node)?.map_or((0, None), |mark| (mark.incarnation, mark.vote)))
}

/// The fence reason, if peers detected data loss in an earlier incarnation.
pub fn stored_fence(store: &Store) -> Result<Option<FenceReason>, StoreError> {
    let marker = store.load(Family::Local, keys::DATA_LOST, "data loss marker")?;
    Ok(marker.map(|(incarnation, index)| FenceReason::DataLost { incarnation, index }))
}

impl Core {
    fn report(&self, is_starting: bool, peer: NodeNumber) -> AmnesiaReport {
        let (vote, committed, last) = self.log.positions();
        AmnesiaReport {
            position: HighWaterMark { incarnation: self.incarnation, process: self.process, vote, committed },
            last,
            is_starting,
            receiver_mark: stored_position(&self.store, peer).unwrap_or_default(),
        }
    }

    /// Compares a reported position with the stored high-water mark and advances the mark. Blocks on disk I/O.
    pub fn handle_amnesia_check(
        self: &Arc<Self>,
        from: NodeNumber,
        report: &AmnesiaReport,
    ) -> Result<AmnesiaResponse, String> {
        self.compare_with_peer(from, report.receiver_mark.as_ref());
        let to_message = |error: StoreError| error.to_string();
        // If the disk hangs, the requesters time out after the same interval.
        let guard = self.peer_position_lock.try_lock_for(limits::AMNESIA_TIMEOUT);
        let _guard = guard.ok_or("disk write timed out")?;
        let known = stored_position(&self.store, from).map_err(to_message)?;
        let current = report.position;
        if let Some(known) = known
            && known.shows_loss(&current, report.last)
        {
            if self.peers_with_lost_data.lock().insert(from) {
                tracing::error!(node = from, ?known, ?report, "SW0407: a node has lost acknowledged data");
            }
            return Ok(known.data_lost_response());
        }
        self.peers_with_lost_data.lock().remove(&from);
        // Once a new incarnation has passed the check, the previous one's availability report is obsolete.
        if known.is_none_or(|known| known.incarnation < current.incarnation) {
            self.availability.record(from, None);
        }
        // For a starting node, sync the mark to disk, because that node begins to vote once it gets this response.
        self.store_highest(from, known, current, report.is_starting).map_err(to_message)?;
        Ok(AmnesiaResponse::Intact(self.report(false, from).position))
    }

    /// Stores the field-wise maximum of the known and the current position.
    fn store_highest(
        &self,
        node: NodeNumber,
        known: Option<HighWaterMark>,
        current: HighWaterMark,
        sync: bool,
    ) -> Result<(), StoreError> {
        let mark = HighWaterMark {
            vote: known.and_then(|known| known.vote).filter(|vote| Some(*vote) > current.vote).or(current.vote),
            committed: current.committed.max(known.and_then(|known| known.committed)),
            ..current
        };
        if known == Some(mark) {
            return Ok(());
        }
        self.store.write_local(&keys::peer_position(node), &encode(&mark), sync)
    }

    /// Stores the position from a peer's response. A newly joined node has no other record of it.
    fn record_peer_position(&self, node: NodeNumber, position: HighWaterMark) {
        let _guard = self.peer_position_lock.lock();
        let stored = stored_position(&self.store, node).and_then(|known| {
            let is_stale = known.is_some_and(|known| known.shows_loss(&position, position.committed));
            if is_stale {
                // This response arrived after a newer report. Real data loss is detected when the peer reports.
                return Ok(());
            }
            self.store_highest(node, known, position, false)
        });
        if let Err(error) = stored {
            self.store.error_latch().raise(&error);
        }
    }

    /// Compares the high-water mark that `peer` holds for this node with this node's actual position. If nothing is
    /// missing, that counts as a confirmation by `peer`. This lets a node pass the check even if all the voters it
    /// knows have been replaced, since the new ones contact it.
    fn compare_with_peer(self: &Arc<Self>, peer: NodeNumber, mark: Option<&HighWaterMark>) {
        let current = self.report(false, self.node);
        match mark.filter(|mark| mark.shows_loss(&current.position, current.last)) {
            Some(mark) => self.fence_if_data_lost(mark.data_lost_response()),
            None => {
                self.confirmed_by.lock().insert(peer);
            }
        }
    }

    fn fence_if_data_lost(self: &Arc<Self>, response: AmnesiaResponse) {
        let AmnesiaResponse::DataLost { incarnation, index } = response else {
            return;
        };
        if self.has_lost_data.swap(true, Ordering::AcqRel) {
            return;
        }
        let core = self.clone();
        task::spawn(async move {
            let store = core.store.clone();
            // Persist the marker first, because the daemon exits once the node is fenced.
            let write =
                task::spawn_blocking(move || store.write_local(keys::DATA_LOST, &encode(&(incarnation, index)), true));
            if let Ok(Ok(Err(error))) = tokio::time::timeout(limits::AMNESIA_TIMEOUT, write).await {
                tracing::error!(%error, "cannot persist the data loss marker");
            }
            core.fence_off(FenceReason::DataLost { incarnation, index });
            core.report_loss().await;
        });
    }

    /// Reports this node's position to every peer, so that all of them raise the alarm and not
    /// only the one that noticed the loss.
    async fn report_loss(self: Arc<Self>) {
        let (mut peers, _) = self.checkers();
        peers.extend(self.identity.seeds.iter().map(|(node, _)| *node));
        peers.remove(&self.node);
        let reports = peers.into_iter().map(|node| {
            let core = self.clone();
            // Errors are ignored: this node is fenced either way.
            async move { drop(core.report_to(node, false).await) }
        });
        futures_util::future::join_all(reports).await;
    }

    /// Reports this node's position to one peer, which checks it for data loss.
    async fn report_to(&self, node: NodeNumber, is_starting: bool) -> Result<AmnesiaResponse, CallError> {
        let report = self.report(is_starting, node);
        let timeout = limits::AMNESIA_TIMEOUT;
        let rpc = self.transport.rpc(node, StreamKind::Amnesia, &report, timeout);
        rpc.await
    }

    /// Decides whether this node may respond to `from` as a voter.
    pub fn check_participation(self: &Arc<Self>, from: NodeNumber) -> Result<(), String> {
        if !self.is_amnesia_checked() {
            return Err("no peer has checked this node yet".to_owned());
        }
        if self.is_sole_voter() {
            // If this node is the only voter, no other node can be the leader. If one claims to be, this node has
            // probably lost its record of the membership, and the entries that it has written since must not be merged
            // with the other nodes' log.
            task::spawn(self.clone().check_with_unknown_voter(from));
            return Err("no other voters are known to this node".to_owned());
        }
        Ok(())
    }

    fn is_sole_voter(&self) -> bool {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let membership = metrics.membership_config.membership();
        membership.voter_ids().eq([self.node])
    }

    /// Runs the amnesia check against a peer that is not a known voter.
    async fn check_with_unknown_voter(self: Arc<Self>, peer: NodeNumber) {
        if let Ok(response) = self.report_to(peer, false).await {
            self.fence_if_data_lost(response);
        }
    }

    /// True once enough peers have confirmed this incarnation, and none has found a loss.
    pub fn is_amnesia_checked(&self) -> bool {
        self.amnesia_checked.load(Ordering::Acquire) && !self.has_lost_data.load(Ordering::Acquire)
    }

    /// The peers to query, and how many confirmations are required. These are the other voters or, if none are known,
    /// the seeds from the join.
    fn checkers(&self) -> (BTreeSet<NodeNumber>, usize) {
        let mut checkers = self.voter_set();
        let count = checkers.len();
        if checkers.is_empty() {
            checkers.extend(self.identity.seeds.iter().map(|(node, _)| *node));
        }
        checkers.remove(&self.node);
        // A majority of the voters, not counting this node. At least one peer must confirm, unless there are no peers.
        let needed = (count / 2).max(1).min(checkers.len());
        (checkers, needed)
    }
}

/// Polls peers until enough have confirmed that nothing is missing, then enables participation in Raft.
pub async fn check(core: Arc<Core>) {
    let started = Instant::now();
    let mut warned = false;
    let mut ticks = tokio::time::interval(limits::AMNESIA_RETRY_INTERVAL);
    while core.next_tick(&mut ticks).await {
        let (checkers, needed) = core.checkers();
        let responses = checkers.iter().map(|node| {
            let (core, node) = (core.clone(), *node);
            async move { (node, core.report_to(node, true).await) }
        });
        // Wait for every response, not just a majority: only one peer may hold the mark that shows the loss.
        for (node, response) in futures_util::future::join_all(responses).await {
            match response {
                Ok(AmnesiaResponse::Intact(position)) => {
                    tokio::task::block_in_place(|| core.record_peer_position(node, position));
                    core.confirmed_by.lock().insert(node);
                }
                Ok(data_lost) => {
                    core.fence_if_data_lost(data_lost);
                    return;
                }
                Err(error) => tracing::debug!(node, %error, "no response from peer yet"),
            }
        }
        if let Some(reason) = core.build_conflict(&checkers, needed) {
            return core.fence_off(reason);
        }
        let mut confirmed_by = core.confirmed_by.lock().clone();
        // A learner is outside the majority that stored this node's previous incarnation.
        for member in core.members().iter().filter(|member| !checkers.contains(&member.node)) {
            confirmed_by.remove(&member.node);
        }
        if confirmed_by.len() >= needed {
            core.amnesia_checked.store(true, Ordering::Release);
            core.raft.runtime_config().elect(true);
            tracing::info!(?confirmed_by, took = ?started.elapsed(), "data loss check passed; participating in Raft");
            return;
        }
        if !warned && started.elapsed() > Duration::from_secs(5) {
            warned = true;
            tracing::warn!(needed, "waiting for peers to check this node for data loss before participating in Raft");
        }
    }
}

/// Periodically reports this node's position to the other members, and fences it if one detects data loss.
pub async fn report_periodically(core: Arc<Core>) {
    let mut ticks = ticker::aligned_interval(limits::AMNESIA_REPORT_INTERVAL);
    while core.next_tick(&mut ticks).await {
        let members: BTreeSet<NodeNumber> = core.members().iter().map(|member| member.node).collect();
        core.peers_with_lost_data.lock().retain(|node| members.contains(node));
        let others = members.into_iter().filter(|node| *node != core.node);
        let responses = others.map(|node| {
            let core = core.clone();
            async move { core.report_to(node, false).await }
        });
        let responses = futures_util::future::join_all(responses).await;
        for response in responses.into_iter().flatten() {
            core.fence_if_data_lost(response);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::LeaderId;

    fn id(term: u64, index: u64) -> Option<LogId> {
        Some(LogId::new(LeaderId { term, node_id: 1 }, index))
    }

    #[test]
    fn missing_incarnation_vote_or_entry_is_data_loss() {
        let mark = HighWaterMark { incarnation: 3, process: 7, vote: Some(Vote::new(4, 1)), committed: id(4, 100) };
        let current = |incarnation, process, term| HighWaterMark {
            incarnation,
            process,
            vote: Some(Vote::new(term, 1)),
            committed: None,
        };
        let table = [
            (current(3, 7, 4), id(4, 100), false, "the same process"),
            (current(3, 7, 3), id(4, 90), false, "a stale report from the same process"),
            (current(4, 9, 4), id(4, 100), false, "its next incarnation"),
            (current(4, 9, 4), id(5, 90), false, "a newer term may have truncated the log"),
            (current(2, 7, 4), id(4, 100), true, "an older incarnation"),
            (current(3, 8, 4), id(4, 100), true, "a reused incarnation number"),
            (current(4, 9, 3), id(4, 100), true, "an older vote"),
            (current(4, 9, 4), id(4, 99), true, "an entry is missing"),
            (current(4, 9, 4), None, true, "an empty log"),
        ];
        for (current, last, is_loss, case) in table {
            assert_eq!(mark.shows_loss(&current, last), is_loss, "{case}");
        }
    }
}
