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

use crate::beat;
use crate::core::Core;
use crate::error::{CallError, StoreError};
use crate::event::FenceReason;
use crate::limits;
use crate::raft::{LogId, Vote};
use crate::store::{Family, Store, encode, keys};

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
    seen: HighWaterMark,
    /// The last entry of its log.
    last: Option<LogId>,
    /// True when the node is starting and waits for this check.
    starts: bool,
    /// The sender's high-water mark for the receiver.
    of_you: Option<HighWaterMark>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "AmnesiaAnswer")]
pub enum AmnesiaResponse {
    /// Nothing is missing. Carries the responder's own position.
    Fine(HighWaterMark),
    /// The node has lost data: it is behind its high-water mark.
    Forgot {
        /// The incarnation in which it was seen.
        incarnation: IncarnationNumber,
        /// Index of the last entry that it had acknowledged.
        index: u64,
    },
}

impl HighWaterMark {
    /// Whether a node at position `current`, whose log ends at `last`, lacks something that it reported earlier.
    fn missing(&self, now: &Self, last: Option<LogId>) -> bool {
        // A running process does not lose data, but its reports may arrive out of order.
        if (self.incarnation, self.process) == (now.incarnation, now.process) {
            return false;
        }
        // Compared with the end of the log, because the commit index is persisted lazily and may go back in a crash
        // without any loss.
        self.incarnation >= now.incarnation || self.vote > now.vote || self.committed > last
    }

    fn forgot(&self) -> AmnesiaResponse {
        AmnesiaResponse::Forgot { incarnation: self.incarnation, index: self.committed.map_or(0, |id| id.index) }
    }
}

/// The stored high-water mark for `node`.
fn stored_position(store: &Store, node: NodeNumber) -> Result<Option<HighWaterMark>, StoreError> {
    store.load(Family::Local, &keys::peer_position(node), "last known peer state")
}

/// The highest incarnation and vote of `node` that this node has seen.
pub(crate) fn last_seen(store: &Store, node: NodeNumber) -> Result<(IncarnationNumber, Option<Vote>), StoreError> {
    Ok(stored_position(store, node)?.map_or((0, None), |seen| (seen.incarnation, seen.vote)))
}

/// The fence reason, if peers detected data loss in an earlier incarnation.
pub fn stored_fence(store: &Store) -> Result<Option<FenceReason>, StoreError> {
    let marker = store.load(Family::Local, keys::FORGOT, "data loss marker")?;
    Ok(marker.map(|(incarnation, index)| FenceReason::Forgot { incarnation, index }))
}

impl Core {
    fn report(&self, starts: bool, of: NodeNumber) -> AmnesiaReport {
        let (vote, committed, last) = self.log.positions();
        AmnesiaReport {
            seen: HighWaterMark { incarnation: self.incarnation, process: self.process, vote, committed },
            last,
            starts,
            of_you: stored_position(&self.store, of).unwrap_or_default(),
        }
    }

    /// Compares a reported position with the stored high-water mark and advances the mark. Blocks on disk I/O.
    pub fn answer_amnesia_check(
        self: &Arc<Self>,
        from: NodeNumber,
        report: &AmnesiaReport,
    ) -> Result<AmnesiaResponse, String> {
        self.compare_with_peer(from, report.of_you.as_ref());
        let said = |error: StoreError| error.to_string();
        // If the disk hangs, the requesters time out after the same interval.
        let turn = self.peer_position_lock.try_lock_for(limits::AMNESIA_TIMEOUT);
        let _turn = turn.ok_or("disk write timed out")?;
        let known = stored_position(&self.store, from).map_err(said)?;
        let now = report.seen;
        if let Some(known) = known
            && known.missing(&now, report.last)
        {
            if self.peers_with_lost_data.lock().insert(from) {
                tracing::error!(node = from, ?known, ?report, "SW0407: a node has lost acknowledged data");
            }
            return Ok(known.forgot());
        }
        self.peers_with_lost_data.lock().remove(&from);
        // A new incarnation that passed the check supersedes what the previous one reported about its availability.
        if known.is_none_or(|known| known.incarnation < now.incarnation) {
            self.availability.record(from, None);
        }
        // A starting node's mark is synced, because the node begins to vote on the strength of this response.
        self.store_highest(from, known, now, report.starts).map_err(said)?;
        Ok(AmnesiaResponse::Fine(self.report(false, from).seen))
    }

    /// Stores the field-wise maximum of the known and the current position.
    fn store_highest(
        &self,
        node: NodeNumber,
        known: Option<HighWaterMark>,
        now: HighWaterMark,
        sync: bool,
    ) -> Result<(), StoreError> {
        let furthest = HighWaterMark {
            vote: known.and_then(|known| known.vote).filter(|vote| Some(*vote) > now.vote).or(now.vote),
            committed: now.committed.max(known.and_then(|known| known.committed)),
            ..now
        };
        if known == Some(furthest) {
            return Ok(());
        }
        self.store.write_local(&keys::peer_position(node), &encode(&furthest), sync)
    }

    /// Stores the position from a peer's response. A newly joined node has no other record of it.
    fn note_peer(&self, node: NodeNumber, seen: HighWaterMark) {
        let _turn = self.peer_position_lock.lock();
        let kept = stored_position(&self.store, node).and_then(|known| {
            let older = known.is_some_and(|known| known.missing(&seen, seen.committed));
            if older {
                // This response arrived after a newer report. Real data loss is detected when the peer reports.
                return Ok(());
            }
            self.store_highest(node, known, seen, false)
        });
        if let Err(error) = kept {
            self.store.error_latch().raise(&error);
        }
    }

    /// Compares the high-water mark that `peer` holds for this node with the actual position. If nothing is missing,
    /// that counts as a confirmation by `peer`. This matters when all voters known to this node have since been
    /// replaced: the new ones confirm it here.
    fn compare_with_peer(self: &Arc<Self>, peer: NodeNumber, of_us: Option<&HighWaterMark>) {
        let now = self.report(false, self.node);
        match of_us.filter(|of_us| of_us.missing(&now.seen, now.last)) {
            Some(of_us) => self.forgotten(of_us.forgot()),
            None => {
                self.confirmed_by.lock().insert(peer);
            }
        }
    }

    fn forgotten(self: &Arc<Self>, answer: AmnesiaResponse) {
        let AmnesiaResponse::Forgot { incarnation, index } = answer else {
            return;
        };
        if self.has_lost_data.swap(true, Ordering::AcqRel) {
            return;
        }
        let core = self.clone();
        task::spawn(async move {
            let store = core.store.clone();
            // Persist the marker first, because the daemon exits once the node is fenced.
            let kept =
                task::spawn_blocking(move || store.write_local(keys::FORGOT, &encode(&(incarnation, index)), true));
            if let Ok(Ok(Err(error))) = tokio::time::timeout(limits::AMNESIA_TIMEOUT, kept).await {
                tracing::error!(%error, "cannot persist the data loss marker");
            }
            core.fence_off(FenceReason::Forgot { incarnation, index });
            core.report_loss().await;
        });
    }

    /// Reports this node's position to every peer, so that all of them raise the alarm and not
    /// only the one that noticed the loss.
    async fn report_loss(self: Arc<Self>) {
        let (mut peers, _) = self.checkers();
        peers.extend(self.identity.seeds.iter().map(|(node, _)| *node));
        peers.remove(&self.node);
        let told = peers.into_iter().map(|node| {
            let core = self.clone();
            // Errors are ignored: this node is fenced either way.
            async move { drop(core.report_to(node, false).await) }
        });
        futures_util::future::join_all(told).await;
    }

    /// Reports this node's position to one peer, which checks it for data loss.
    async fn report_to(&self, node: NodeNumber, starts: bool) -> Result<AmnesiaResponse, CallError> {
        let report = self.report(starts, node);
        let timeout = limits::AMNESIA_TIMEOUT;
        let asked = self.transport.rpc(node, StreamKind::Amnesia, &report, timeout);
        asked.await
    }

    /// Decides whether this node may respond to `from` as a voter.
    pub fn check_participation(self: &Arc<Self>, from: NodeNumber) -> Result<(), String> {
        if !self.is_amnesia_checked() {
            return Err("no peer has checked this node yet".to_owned());
        }
        if self.votes_alone() {
            // No other node can lead a cluster whose only voter is this one. If one tries, this node has probably lost
            // its membership, and the entries it has written since must not be merged with the others' log.
            task::spawn(self.clone().ask_unknown_voter(from));
            return Err("this node knows of no other voter".to_owned());
        }
        Ok(())
    }

    fn votes_alone(&self) -> bool {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let membership = metrics.membership_config.membership();
        membership.voter_ids().eq([self.node])
    }

    /// Runs the amnesia check against a peer that is not a known voter.
    async fn ask_unknown_voter(self: Arc<Self>, peer: NodeNumber) {
        if let Ok(answer) = self.report_to(peer, false).await {
            self.forgotten(answer);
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
        // A majority, less this node. At least one peer must confirm, unless there is none.
        let needed = (count / 2).max(1).min(checkers.len());
        (checkers, needed)
    }
}

/// Polls peers until enough have confirmed that nothing is missing, then enables participation in Raft.
pub async fn check(core: Arc<Core>) {
    let began = Instant::now();
    let mut told = false;
    let mut pause = tokio::time::interval(limits::AMNESIA_PAUSE);
    while core.next_tick(&mut pause).await {
        let (checkers, needed) = core.checkers();
        let answers = checkers.iter().map(|node| {
            let (core, node) = (core.clone(), *node);
            async move { (node, core.report_to(node, true).await) }
        });
        // Wait for every response, not just a majority: only one peer may hold the mark that shows the loss.
        for (node, answer) in futures_util::future::join_all(answers).await {
            match answer {
                Ok(AmnesiaResponse::Fine(seen)) => {
                    tokio::task::block_in_place(|| core.note_peer(node, seen));
                    core.confirmed_by.lock().insert(node);
                }
                Ok(forgot) => {
                    core.forgotten(forgot);
                    return;
                }
                Err(error) => tracing::debug!(node, %error, "no response from peer yet"),
            }
        }
        if let Some(why) = core.build_conflict(&checkers, needed) {
            return core.fence_off(why);
        }
        let confirmed_by = core.confirmed_by.lock().clone();
        if confirmed_by.len() >= needed {
            core.amnesia_checked.store(true, Ordering::Release);
            core.raft.runtime_config().elect(true);
            tracing::info!(?confirmed_by, took = ?began.elapsed(), "data loss check passed; participating in Raft");
            return;
        }
        if !told && began.elapsed() > Duration::from_secs(5) {
            told = true;
            tracing::warn!(needed, "waiting for peers to check this node for data loss before participating in Raft");
        }
    }
}

/// Periodically reports this node's position to the other members, and fences it if one detects data loss.
pub async fn report_regularly(core: Arc<Core>) {
    let mut pause = beat::aligned_interval(limits::AMNESIA_REPORT);
    while core.next_tick(&mut pause).await {
        let members: BTreeSet<NodeNumber> = core.members().iter().map(|member| member.node).collect();
        core.peers_with_lost_data.lock().retain(|node| members.contains(node));
        let others = members.into_iter().filter(|node| *node != core.node);
        let answers = others.map(|node| {
            let core = core.clone();
            async move { core.report_to(node, false).await }
        });
        let answers = futures_util::future::join_all(answers).await;
        for answer in answers.into_iter().flatten() {
            core.forgotten(answer);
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
    fn lack_of_incarnation_vote_or_entry_is_a_loss() {
        let seen = HighWaterMark { incarnation: 3, process: 7, vote: Some(Vote::new(4, 1)), committed: id(4, 100) };
        let now = |incarnation, process, term| HighWaterMark {
            incarnation,
            process,
            vote: Some(Vote::new(term, 1)),
            committed: None,
        };
        let table = [
            (now(3, 7, 4), id(4, 100), false, "the same process"),
            (now(3, 7, 3), id(4, 90), false, "a stale report from the same process"),
            (now(4, 9, 4), id(4, 100), false, "its next incarnation"),
            (now(4, 9, 4), id(5, 90), false, "a newer term may have truncated the log"),
            (now(2, 7, 4), id(4, 100), true, "an older incarnation"),
            (now(3, 8, 4), id(4, 100), true, "a reused incarnation number"),
            (now(4, 9, 3), id(4, 100), true, "an older vote"),
            (now(4, 9, 4), id(4, 99), true, "an entry is missing"),
            (now(4, 9, 4), None, true, "an empty log"),
        ];
        for (now, last, missing, what) in table {
            assert_eq!(seen.missing(&now, last), missing, "{what}");
        }
    }
}
