//! A deterministic Raft model: one log with leaders, terms, quorums, disks and a network between the nodes.
//!
//! It reproduces all Raft behaviour that the PBX can observe. Entries reach the nodes at different times, and late. A
//! leader may crash with entries that its successor does or does not have. A proposer may never learn the outcome of
//! its proposal, and a request may appear in the log twice. Followers lag, are partitioned in one or both directions,
//! and install snapshots. Leases use the cluster crate's real code. Not simulated: election messages, conflicting logs
//! (a new leader's log takes effect on all nodes at once), and membership changes.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use strowger_lease::BootTime;
use strowger_model::call::cdr::CdrRow;
use strowger_model::command::codec::{decode_command, decode_reply};
use strowger_model::command::{Command, Reply};
use strowger_model::encoding::decode_row;
use strowger_model::ports::{EntryMeta, Machine, Proposal, Table};

use crate::liveness::boot_time;
use crate::world::{Event, World};

/// Heartbeat interval, in ms.
pub const HEARTBEAT_MS: u64 = 50;

/// The result of one proposal attempt, as the cluster crate reports it.
#[derive(Clone, Debug)]
pub enum ProposalResult {
    /// Applied, with this reply.
    Applied(Vec<u8>),
    /// Definitely not appended.
    NotAppended,
}

/// Identifies the task that awaits a proposal's reply.
#[derive(Clone, Copy, Debug)]
pub struct Origin {
    /// The proposing node.
    pub node: u64,
    /// Its incarnation.
    pub incarnation: u64,
    /// Identifies the attempt.
    pub token: u64,
}

/// A message to a node, or a local event on it.
#[derive(Clone, Debug)]
pub enum Message {
    /// A proposal from a local task.
    Propose(Origin, Proposal),
    /// A proposal forwarded to the leader.
    Forwarded(Origin, Proposal),
    /// The result of a local proposal attempt.
    ProposalDone(Origin, ProposalResult),
    /// The leader of this term appends the pending proposals.
    Append(u64),
    /// The leader replicates its log up to an index.
    Entries {
        /// The leader.
        from: u64,
        /// Its term.
        term: u64,
        /// The last index sent.
        upto: u64,
        /// The leader's commit index.
        commit: u64,
    },
    /// The local disk has synced up to an index.
    Synced {
        /// The incarnation that started the sync.
        incarnation: u64,
        /// The term in which the entries arrived.
        term: u64,
        /// The last index synced.
        upto: u64,
    },
    /// A follower has synced up to an index.
    Acknowledged {
        /// The follower.
        from: u64,
        /// Its term.
        term: u64,
        /// The last index synced.
        upto: u64,
    },
    /// A majority confirmed leadership of this term, in response to requests sent at this time.
    Confirmed(u64, u64),
    /// Tells the leader of this term how long ago, in ms, any node in its majority last acknowledged a different
    /// leader.
    OtherLeader(u64, u64),
    /// A lease was granted.
    Granted {
        /// When the request was sent.
        sent: u64,
        /// Remaining lease time, in ms.
        remaining: u64,
        /// The leader's lease duration, in ms.
        length: u64,
    },
}

/// A log entry.
#[derive(Clone)]
pub struct Entry {
    term: u64,
    stamp_ms: u64,
    batch: Vec<Proposal>,
    origins: Vec<Origin>,
}

/// A node's view of Raft. Synced state survives a crash.
#[derive(Clone, Default)]
pub struct Member {
    /// The last synced log index.
    pub synced: u64,
    /// The highest term seen.
    pub term: u64,
    /// The last known leader.
    pub leader: Option<u64>,
    /// The last known commit index.
    pub commit: u64,
    /// The first index of the last term in which this node was leader.
    term_start: u64,
}

/// The log and the current leader.
pub struct Raft {
    /// The actual leader, regardless of what the nodes believe.
    pub leader: Option<u64>,
    /// Its term.
    pub term: u64,
    log: VecDeque<Entry>,
    /// The index before the oldest retained entry.
    base: u64,
    /// Entries up to this index are compacted: a node that lacks them gets a snapshot.
    compacted: u64,
    /// The actual commit index.
    pub commit: u64,
    /// Each node's view.
    pub members: BTreeMap<u64, Member>,
    /// Each follower's match index, as known to the leader.
    matched: BTreeMap<u64, u64>,
    pending: Vec<(Origin, Proposal)>,
    /// When the leader failed or lost its quorum.
    leaderless_since: Option<u64>,
    election_timeout_ms: u64,
    /// The state hash after each entry, from the first node to apply it.
    hashes: BTreeMap<u64, [u8; 16]>,
    /// Elections held.
    pub elections: u64,
}

impl Raft {
    /// An empty log for this many nodes.
    pub fn new(nodes: u64) -> Self {
        Self {
            leader: None,
            term: 0,
            log: VecDeque::new(),
            base: 0,
            compacted: 0,
            commit: 0,
            members: (1..=nodes).map(|n| (n, Member::default())).collect(),
            matched: BTreeMap::new(),
            pending: Vec::new(),
            leaderless_since: None,
            election_timeout_ms: 0,
            hashes: BTreeMap::new(),
            elections: 0,
        }
    }

    /// Index of the last entry.
    pub fn last(&self) -> u64 {
        self.base + u64::try_from(self.log.len()).unwrap_or(0)
    }

    fn entry(&self, index: u64) -> Option<&Entry> {
        let offset = index.checked_sub(self.base + 1)?;
        self.log.get(usize::try_from(offset).ok()?)
    }

    /// The size of a majority.
    pub fn majority(&self) -> usize {
        self.members.len() / 2 + 1
    }

    /// Drops the log suffix that the new leader does not have.
    fn truncate(&mut self, last: u64) {
        let keep = last.saturating_sub(self.base);
        self.log.truncate(usize::try_from(keep).unwrap_or(usize::MAX));
        for member in self.members.values_mut() {
            member.synced = member.synced.min(last);
        }
    }
}

impl World {
    /// True while a node's process exists.
    pub fn is_alive(&self, node: u64) -> bool {
        self.nodes.get(&node).is_some_and(|node| node.process.is_some())
    }

    /// True while a node's process is suspended.
    pub fn is_frozen(&self, node: u64) -> bool {
        self.nodes.get(&node).is_some_and(|node| node.frozen)
    }

    /// True while a node's process is alive and not suspended.
    pub fn is_running(&self, node: u64) -> bool {
        self.is_alive(node) && !self.is_frozen(node)
    }

    /// The monotonic time used for leases.
    pub fn boot_time(&self) -> BootTime {
        boot_time(self.now())
    }

    /// True while a node believes it is the leader.
    pub fn is_leader(&self, node: u64) -> bool {
        let member = self.raft.members.get(&node);
        member.is_some_and(|member| member.leader == Some(node))
    }

    /// True while a node believes it is the leader and has applied an entry of its own term.
    pub fn is_caught_up_leader(&self, node: u64) -> bool {
        let applied = self.nodes.get(&node).map_or(0, |node| node.disk.applied);
        let member = self.raft.members.get(&node);
        self.is_leader(node) && member.is_some_and(|member| applied >= member.term_start)
    }

    /// Handles a Raft message at a node.
    pub fn handle_raft_message(&mut self, node: u64, message: Message) {
        let Some(target) = self.nodes.get_mut(&node) else {
            return;
        };
        if target.process.is_none() {
            return;
        }
        if target.frozen {
            target.deferred.push(Event::Raft(node, message));
            return;
        }
        match message {
            Message::Propose(origin, proposal) => self.propose(node, origin, proposal),
            Message::Forwarded(origin, proposal) => {
                if self.is_leader(node) {
                    self.accept_proposal(node, origin, proposal);
                } else {
                    self.send_result(node, origin, ProposalResult::NotAppended);
                }
            }
            Message::ProposalDone(origin, result) => self.complete_attempt(origin, result),
            Message::Append(term) => self.append(node, term),
            Message::Entries { from, term, upto, commit } => self.on_entries(node, from, term, (upto, commit)),
            Message::Synced { incarnation, term, upto } => self.on_synced(node, incarnation, term, upto),
            Message::Acknowledged { from, term, upto } => {
                self.on_acknowledged(node, from, term, upto);
            }
            Message::Confirmed(term, sent) => {
                if term == self.raft.term && self.raft.leader == Some(node) {
                    self.with_leases(node, |leases| leases.confirm(boot_time(sent)));
                }
            }
            Message::OtherLeader(term, ago) => {
                if term == self.raft.term && self.raft.leader == Some(node) {
                    // Counted back from the response's arrival, so that network delay can only make the estimate later,
                    // which is the safe direction.
                    let at = self.boot_time().minus(Duration::from_millis(ago));
                    self.with_leases(node, |leases| leases.bound_previous_leases(node, at));
                }
            }
            Message::Granted { sent, remaining, length } => self.with_leases(node, |leases| {
                let millis = Duration::from_millis;
                leases.on_granted(boot_time(sent), millis(remaining), 0);
                leases.observe_length(millis(length));
            }),
        }
    }

    fn with_leases(&self, node: u64, action: impl FnOnce(&strowger_lease::Leases)) {
        let process = self.nodes.get(&node).and_then(|node| node.process.as_ref());
        if let Some(process) = process {
            action(&process.leases);
        }
    }

    fn propose(&mut self, node: u64, origin: Origin, proposal: Proposal) {
        let leader = self.raft.members.get(&node).and_then(|m| m.leader);
        match leader {
            None => self.send_result(node, origin, ProposalResult::NotAppended),
            Some(leader) if leader == node => self.accept_proposal(node, origin, proposal),
            // The leader's process has exited.
            Some(leader) if !self.is_alive(leader) => {
                if self.is_linked(node, leader) {
                    self.send_result(node, origin, ProposalResult::NotAppended);
                }
            }
            Some(leader) => {
                if self.can_reach(node, leader) {
                    let delay = self.link_delay();
                    let message = Message::Forwarded(origin, proposal);
                    self.schedule(delay, Event::Raft(leader, message));
                }
            }
        }
    }

    /// Queues a proposal at a leader. A deposed leader that has not noticed accepts it too, and the proposal is lost.
    fn accept_proposal(&mut self, node: u64, origin: Origin, proposal: Proposal) {
        let now = self.boot_time();
        let process = self.nodes.get(&node).and_then(|node| node.process.as_ref());
        let can_accept = process
            .is_some_and(|process| process.clock.is_synced() && !process.leases.confirmed_remaining(now).is_zero());
        if !can_accept {
            return self.send_result(node, origin, ProposalResult::NotAppended);
        }
        if self.raft.leader != Some(node) {
            return;
        }
        self.raft.pending.push((origin, proposal));
        if self.raft.pending.len() == 1 {
            let term = self.raft.term;
            let batch_delay = self.rng.range(0, 1);
            self.schedule(batch_delay, Event::Raft(node, Message::Append(term)));
        }
    }

    fn append(&mut self, node: u64, term: u64) {
        if self.raft.leader != Some(node) || self.raft.term != term {
            return;
        }
        let pending = std::mem::take(&mut self.raft.pending);
        let (origins, batch) = pending.into_iter().unzip();
        self.push_entry(node, batch, origins);
    }

    /// The leader appends an entry.
    pub fn push_entry(&mut self, node: u64, batch: Vec<Proposal>, origins: Vec<Origin>) {
        let entry = Entry {
            term: self.raft.term,
            // The no-op entry at the start of a term has no timestamp.
            stamp_ms: self
                .cluster_clock(node)
                .filter(|_| !batch.is_empty())
                .map_or(0, |clock| clock.stamp_ms(self.boot_time())),
            batch,
            origins,
        };
        self.raft.log.push_back(entry);
        let upto = self.raft.last();
        self.sync(node, self.raft.term, upto);
        self.replicate(node);
    }

    /// Starts a disk sync, which completes after a delay.
    fn sync(&mut self, node: u64, term: u64, upto: u64) {
        let Some(target) = self.nodes.get(&node) else {
            return;
        };
        let Some(incarnation) = target.process.as_ref().map(|incarnation| incarnation.incarnation) else {
            return;
        };
        let is_slow = target.slow_until > self.now();
        let delay = if is_slow { self.rng.range(50, 900) } else { self.rng.range(1, 4) };
        let message = Message::Synced { incarnation, term, upto };
        self.schedule(delay, Event::Raft(node, message));
    }

    /// Sends the leader's log to all followers.
    fn replicate(&mut self, leader: u64) {
        let others: Vec<u64> = self.raft.members.keys().copied().collect();
        for node in others.into_iter().filter(|node| *node != leader) {
            if self.can_reach(leader, node) {
                let message = Message::Entries {
                    from: leader,
                    term: self.raft.term,
                    upto: self.raft.last(),
                    commit: self.raft.commit,
                };
                let delay = self.link_delay();
                self.schedule(delay, Event::Raft(node, message));
            }
        }
    }

    fn on_entries(&mut self, node: u64, from: u64, term: u64, (upto, commit): (u64, u64)) {
        let (current_term, now) = (self.raft.term, self.boot_time());
        self.with_leases(node, |leases| leases.observe_leader(from, now));
        let Some(member) = self.raft.members.get_mut(&node) else {
            return;
        };
        if term < member.term {
            return;
        }
        member.term = term;
        member.leader = Some(from);
        self.with_leases(node, |leases| leases.set_leading(false, now));
        if term != current_term {
            return;
        }
        let Some(member) = self.raft.members.get_mut(&node) else {
            return;
        };
        member.commit = member.commit.max(commit);
        let needs_snapshot = member.synced < self.raft.compacted;
        let upto = upto.min(self.raft.last());
        if needs_snapshot {
            return self.install_snapshot(node);
        }
        let Some(member) = self.raft.members.get(&node) else {
            return;
        };
        if upto > member.synced {
            self.sync(node, term, upto);
        } else {
            self.acknowledge(node, from, term, upto);
        }
        self.apply(node);
    }

    fn acknowledge(&mut self, node: u64, leader: u64, term: u64, upto: u64) {
        if self.can_reach(node, leader) {
            let message = Message::Acknowledged { from: node, term, upto };
            let delay = self.link_delay();
            self.schedule(delay, Event::Raft(leader, message));
        }
    }

    fn on_synced(&mut self, node: u64, incarnation: u64, term: u64, upto: u64) {
        let process = self.nodes.get(&node).and_then(|node| node.process.as_ref());
        if process.is_none_or(|process| process.incarnation != incarnation) || term != self.raft.term {
            return;
        }
        let Some(member) = self.raft.members.get_mut(&node) else {
            return;
        };
        member.synced = member.synced.max(upto);
        if self.raft.leader == Some(node) {
            self.on_acknowledged(node, node, term, upto);
            // The followers may have committed these entries first.
            self.apply(node);
        } else if let Some(leader) = member.leader {
            self.acknowledge(node, leader, term, upto);
            self.apply(node);
        }
    }

    fn on_acknowledged(&mut self, leader: u64, from: u64, term: u64, upto: u64) {
        if self.raft.leader != Some(leader) || term != self.raft.term {
            return;
        }
        let match_index = self.raft.matched.entry(from).or_default();
        *match_index = (*match_index).max(upto);
        let mut matched: Vec<u64> = self.raft.matched.values().copied().collect();
        matched.sort_unstable_by(|a, b| b.cmp(a));
        let quorum_index = matched.get(self.raft.majority() - 1).copied().unwrap_or(0);
        let is_current_term = self.raft.entry(quorum_index).map(|entry| entry.term) == Some(term);
        if quorum_index > self.raft.commit && is_current_term {
            self.raft.commit = quorum_index;
            if let Some(member) = self.raft.members.get_mut(&leader) {
                member.commit = quorum_index;
            }
            self.apply(leader);
            self.replicate(leader);
        }
    }

    /// Applies the entries that a node has synced and knows to be committed.
    fn apply(&mut self, node: u64) {
        let Some(member) = self.raft.members.get(&node) else {
            return;
        };
        let upto = member.commit.min(member.synced);
        let Some(applied) = self.nodes.get(&node).map(|node| node.disk.applied) else {
            return;
        };
        for index in applied + 1..=upto {
            let Some(entry) = self.raft.entry(index).cloned() else {
                return;
            };
            self.apply_entry(node, index, &entry);
        }
    }

    fn apply_entry(&mut self, number: u64, index: u64, entry: &Entry) {
        let meta = EntryMeta { index, stamp_ms: entry.stamp_ms };
        let is_first = !self.raft.hashes.contains_key(&index);
        let Some((replies, writes)) = self.apply_with_faults(number, (meta, &entry.batch), is_first) else {
            return;
        };
        let Some(node) = self.nodes.get_mut(&number) else {
            return;
        };
        let Some(process) = node.process.as_mut() else {
            return;
        };
        let cdrs = writes.iter().filter(|((table, _), _)| *table == Table::Cdr);
        let cdrs: Vec<CdrRow> = cdrs.filter_map(|(_, value)| decode_row(value.as_ref()?)).collect();
        node.disk.write(index, writes);
        process.machine.on_published(index);
        let hash = process.machine.state_hash();
        let state = process.state.clone();
        let is_healthy = !self.apply_faults.is_corrupt(number);
        if is_healthy && *self.raft.hashes.entry(index).or_insert(hash) != hash {
            self.record_violation("state-hash", format!("node {number} differs at entry {index}"));
        }
        self.clock_applied(number);
        if is_first && is_healthy {
            self.check_time(&state.read(), &cdrs);
            self.on_first_apply(index, entry, &replies, &state);
            self.update_oracle((&entry.batch, &replies), &cdrs, &state.read());
            for cdr in cdrs {
                let disposition = cdr.disposition.as_str();
                self.add_trace(&format!("CDR for {}: {disposition}", cdr.call));
            }
        }
        if self.raft.leader == Some(number) {
            for (origin, reply) in entry.origins.iter().zip(replies) {
                self.send_result(number, *origin, ProposalResult::Applied(reply));
            }
        }
    }

    /// Runs when the first node applies an entry: tracks its commands and checks the resulting state.
    fn on_first_apply(&mut self, index: u64, entry: &Entry, replies: &[Vec<u8>], state: &strowger_state::SharedState) {
        let hash = state.read().meta.hash;
        if self.plan.full_log {
            let meta = EntryMeta { index, stamp_ms: entry.stamp_ms };
            self.log.push((meta, entry.batch.clone()));
        }
        for (proposal, reply) in entry.batch.iter().zip(replies) {
            let command = decode_command(&proposal.command);
            let reply = decode_reply(reply);
            let from = (proposal.request.node, proposal.request.incarnation);
            let text = match &command {
                // A site is too long for the trace.
                Some(Command::SiteApply(_)) => String::from("SiteApply"),
                Some(Command::SiteDelta(_)) => String::from("SiteDelta"),
                command => format!("{command:?}"),
            };
            self.add_trace(&format!("entry {index} of {from:?}: {text} -> {reply:?}"));
            if let Some(command) = &command {
                self.track_command(command);
            }
            if let Some((command, reply)) = command.as_ref().zip(reply.as_ref()) {
                self.track_admission(from, command, reply);
                self.track_delivery(command, reply);
                self.track_erasures((command, &proposal.command), reply, &state.read());
            }
            if let Some(Reply::Call { call, .. }) = reply {
                self.arrived.insert(call, index);
            }
        }
        self.add_trace(&format!("entry {index} has state hash {:02x}{:02x}", hash[0], hash[1]));
        self.check_state(index, &state.read());
        let retained = self.raft.hashes.len();
        if retained > 20_000 {
            self.raft.hashes.pop_first();
        }
    }

    /// Sends a proposal's result back to its origin.
    fn send_result(&mut self, from: u64, origin: Origin, result: ProposalResult) {
        let delay = if from == origin.node {
            0
        } else if self.can_reach(from, origin.node) {
            self.link_delay()
        } else {
            return;
        };
        let message = Message::ProposalDone(origin, result);
        self.schedule(delay, Event::Raft(origin.node, message));
    }

    /// Installs the leader's snapshot on a node that is too far behind.
    fn install_snapshot(&mut self, number: u64) {
        let leader = self.raft.leader.filter(|leader| *leader != number);
        let Some(leader) = leader.filter(|leader| self.is_linked(*leader, number)) else {
            return;
        };
        let Some(source) = self.nodes.get(&leader).map(|node| node.disk.clone()) else {
            return;
        };
        if source.applied < self.raft.compacted {
            return;
        }
        self.add_trace(&format!("node {number} installs a snapshot at {}", source.applied));
        if let Some(node) = self.nodes.get_mut(&number)
            && let Some(process) = node.process.as_mut()
        {
            node.disk.install(&source);
            process.machine.restore(&node.disk);
            process.machine.on_published(source.applied);
        }
        self.clock_applied(number);
        if let Some(member) = self.raft.members.get_mut(&number) {
            member.synced = member.synced.max(source.applied);
        }
    }

    /// Drives heartbeats, leases, elections and log compaction.
    pub fn heartbeat(&mut self) {
        self.schedule(HEARTBEAT_MS, Event::Heartbeat);
        self.exchange_heartbeats();
        self.elect();
        self.judge_nodes();
        let now = self.now();
        let Some(leader) = self.raft.leader.filter(|leader| self.is_running(*leader)) else {
            return;
        };
        // Most of a run is idle time after the faults, in which these messages would change nothing.
        if !(self.is_settling && self.is_replicated(leader)) {
            self.replicate(leader);
        }
        let term = self.raft.term;
        let connected = self.connected_to(leader);
        if connected.len() >= self.raft.majority() {
            // Each voter remembers when it confirmed a leader.
            for voter in connected.iter().filter(|voter| **voter != leader) {
                self.with_leases(*voter, |leases| leases.observe_leader(leader, boot_time(now)));
            }
            let message = Message::Confirmed(term, now);
            let delay = self.link_delay() + self.link_delay();
            self.schedule(delay, Event::Raft(leader, message));
            self.poll_voters(leader, &connected);
            self.steer_clock(leader);
        }
        // Every node renews its lease on every second heartbeat, that is every 100 ms.
        if (now / HEARTBEAT_MS).is_multiple_of(2) {
            for node in connected.into_iter().filter(|node| *node != leader) {
                self.renew_lease(leader, node, now);
            }
        }
        let compacted = self.raft.commit.saturating_sub(self.plan.log_retention);
        self.raft.compacted = self.raft.compacted.max(compacted);
        self.drop_old_entries();
    }

    /// True if all nodes follow this leader, and have applied its whole log.
    fn is_replicated(&self, leader: u64) -> bool {
        let mut members = self.raft.members.values();
        self.raft.commit == self.raft.last()
            && members.all(|member| member.leader == Some(leader))
            && self.all_caught_up()
    }

    /// Deletes old entries, unless a node still has to apply them from its own log.
    fn drop_old_entries(&mut self) {
        while self.raft.base < self.raft.compacted {
            let index = self.raft.base + 1;
            let needed = self.nodes.iter().any(|(number, node)| {
                let synced = self.raft.members.get(number).map_or(0, |m| m.synced);
                node.disk.synced() < index && index <= synced
            });
            if needed {
                return;
            }
            self.raft.log.pop_front();
            self.raft.base = index;
        }
    }

    /// The running nodes with two-way connectivity to `node`, including itself.
    pub fn connected_to(&self, node: u64) -> Vec<u64> {
        let members = self.raft.members.keys().copied();
        members
            .filter(|other| self.is_running(*other))
            .filter(|other| *other == node || self.is_linked(*other, node))
            .collect()
    }

    /// Elects a new leader if the current one has failed or lost its quorum.
    fn elect(&mut self) {
        let leader = self.raft.leader;
        let has_quorum = leader
            .is_some_and(|leader| self.is_running(leader) && self.connected_to(leader).len() >= self.raft.majority());
        if has_quorum {
            self.raft.leaderless_since = None;
            return;
        }
        let now = self.now();
        match self.raft.leaderless_since {
            None => {
                self.raft.leaderless_since = Some(now);
                let is_leader_dead = leader.is_none_or(|leader| !self.is_alive(leader));
                self.raft.election_timeout_ms =
                    if is_leader_dead { self.rng.range(30, 120) } else { self.rng.range(600, 1_300) };
            }
            Some(since) if now >= since + self.raft.election_timeout_ms || self.is_leader_reported() => {
                let all: Vec<u64> = self.raft.members.keys().copied().collect();
                let candidates: Vec<u64> = all.into_iter().filter(|node| self.is_electable(*node)).collect();
                if let Some(new_leader) = self.rng.pick(&candidates).copied() {
                    self.make_leader(new_leader);
                }
            }
            Some(_) => {}
        }
    }

    /// True when a majority would vote for a node.
    pub fn is_electable(&self, node: u64) -> bool {
        let last_index = |node: &u64| self.raft.members.get(node).map_or(0, |m| m.synced);
        let voters = self.connected_to(node);
        self.is_running(node)
            && voters.iter().filter(|voter| last_index(voter) <= last_index(&node)).count() >= self.raft.majority()
    }

    /// Makes a node the leader of a new term.
    pub fn make_leader(&mut self, new_leader: u64) {
        let synced = self.raft.members.get(&new_leader).map_or(0, |m| m.synced);
        self.raft.truncate(synced);
        self.raft.term += 1;
        self.raft.elections += 1;
        self.raft.leader = Some(new_leader);
        self.raft.leaderless_since = None;
        self.raft.pending.clear();
        self.raft.matched.clear();
        let term = self.raft.term;
        self.add_trace(&format!("node {new_leader} becomes leader of term {term} at entry {synced}"));
        if let Some(member) = self.raft.members.get_mut(&new_leader) {
            member.term = term;
            member.leader = Some(new_leader);
            member.term_start = synced + 1;
        }
        let now = self.boot_time();
        self.with_leases(new_leader, |leases| {
            leases.set_leading(false, now);
            leases.set_leading(true, now);
        });
        self.push_entry(new_leader, Vec::new(), Vec::new());
    }
}
