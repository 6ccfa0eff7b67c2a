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
pub const HEARTBEAT: u64 = 50;

/// The result of one proposal attempt, as the cluster crate reports it.
#[derive(Clone, Debug)]
pub enum Answer {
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
    pub life: u64,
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
    Answered(Origin, Answer),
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
        life: u64,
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
    /// The leader of this term learns how long ago, in ms, any node of a majority last confirmed another leader.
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
    pub have: u64,
    /// The highest term seen.
    pub term: u64,
    /// The last known leader.
    pub leader: Option<u64>,
    /// The last known commit index.
    pub commit: u64,
    /// The first index of the last term in which this node was leader.
    led_from: u64,
}

/// The log and the current leader.
pub struct Agreement {
    /// The actual leader, regardless of what the nodes believe.
    pub leader: Option<u64>,
    /// Its term.
    pub term: u64,
    log: VecDeque<Entry>,
    /// The index before the oldest retained entry.
    base: u64,
    /// Entries up to this index are compacted: a node that lacks them gets a snapshot.
    cut: u64,
    /// The actual commit index.
    pub commit: u64,
    /// Each node's view.
    pub members: BTreeMap<u64, Member>,
    /// Each follower's match index, as known to the leader.
    matched: BTreeMap<u64, u64>,
    gathered: Vec<(Origin, Proposal)>,
    /// When the leader failed or lost its quorum.
    sick_since: Option<u64>,
    patience: u64,
    /// The state hash after each entry, from the first node to apply it.
    hashes: BTreeMap<u64, [u8; 16]>,
    /// Elections held.
    pub elections: u64,
}

impl Agreement {
    /// An empty log for this many nodes.
    pub fn new(nodes: u64) -> Self {
        Self {
            leader: None,
            term: 0,
            log: VecDeque::new(),
            base: 0,
            cut: 0,
            commit: 0,
            members: (1..=nodes).map(|n| (n, Member::default())).collect(),
            matched: BTreeMap::new(),
            gathered: Vec::new(),
            sick_since: None,
            patience: 0,
            hashes: BTreeMap::new(),
            elections: 0,
        }
    }

    /// Index of the last entry.
    pub fn last(&self) -> u64 {
        self.base + u64::try_from(self.log.len()).unwrap_or(0)
    }

    fn entry(&self, index: u64) -> Option<&Entry> {
        let at = index.checked_sub(self.base + 1)?;
        self.log.get(usize::try_from(at).ok()?)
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
            member.have = member.have.min(last);
        }
    }
}

impl World {
    /// True while a node's process exists.
    pub fn is_alive(&self, node: u64) -> bool {
        self.nodes.get(&node).is_some_and(|node| node.life.is_some())
    }

    /// True while a node's process is suspended.
    pub fn is_frozen(&self, node: u64) -> bool {
        self.nodes.get(&node).is_some_and(|node| node.frozen)
    }

    /// True while a node's process is alive and not suspended.
    pub fn is_well(&self, node: u64) -> bool {
        self.is_alive(node) && !self.is_frozen(node)
    }

    /// The monotonic time used for leases.
    pub fn boot_time(&self) -> BootTime {
        boot_time(self.now())
    }

    /// True while a node believes it is the leader.
    pub fn leads(&self, node: u64) -> bool {
        let member = self.agreement.members.get(&node);
        member.is_some_and(|member| member.leader == Some(node))
    }

    /// True while a node believes it is the leader and has applied an entry of its own term.
    pub fn leads_up_to_date(&self, node: u64) -> bool {
        let applied = self.nodes.get(&node).map_or(0, |node| node.disk.applied);
        let member = self.agreement.members.get(&node);
        self.leads(node) && member.is_some_and(|member| applied >= member.led_from)
    }

    /// Handles a Raft message at a node.
    pub fn agreement_message(&mut self, node: u64, message: Message) {
        let Some(own) = self.nodes.get_mut(&node) else {
            return;
        };
        if own.life.is_none() {
            return;
        }
        if own.frozen {
            own.held.push(Event::Agreement(node, message));
            return;
        }
        match message {
            Message::Propose(origin, proposal) => self.propose(node, origin, proposal),
            Message::Forwarded(origin, proposal) => {
                if self.leads(node) {
                    self.take_in(node, origin, proposal);
                } else {
                    self.answer(node, origin, Answer::NotAppended);
                }
            }
            Message::Answered(origin, answer) => self.attempt_over(origin, answer),
            Message::Append(term) => self.append(node, term),
            Message::Entries { from, term, upto, commit } => self.entries(node, from, term, (upto, commit)),
            Message::Synced { life, term, upto } => self.synced(node, life, term, upto),
            Message::Acknowledged { from, term, upto } => {
                self.acknowledged(node, from, term, upto);
            }
            Message::Confirmed(term, sent) => {
                if term == self.agreement.term && self.agreement.leader == Some(node) {
                    self.with_leases(node, |leases| leases.confirm(boot_time(sent)));
                }
            }
            Message::OtherLeader(term, ago) => {
                if term == self.agreement.term && self.agreement.leader == Some(node) {
                    // Measured from the response's arrival, so that the result errs on the late side.
                    let at = self.boot_time().minus(Duration::from_millis(ago));
                    self.with_leases(node, |leases| leases.bound_previous_leases(node, at));
                }
            }
            Message::Granted { sent, remaining, length } => self.with_leases(node, |leases| {
                let span = Duration::from_millis;
                leases.on_granted(boot_time(sent), span(remaining), 0);
                leases.observe_length(span(length));
            }),
        }
    }

    fn with_leases(&self, node: u64, act: impl FnOnce(&strowger_lease::Leases)) {
        let life = self.nodes.get(&node).and_then(|node| node.life.as_ref());
        if let Some(life) = life {
            act(&life.leases);
        }
    }

    fn propose(&mut self, node: u64, origin: Origin, proposal: Proposal) {
        let leader = self.agreement.members.get(&node).and_then(|m| m.leader);
        match leader {
            None => self.answer(node, origin, Answer::NotAppended),
            Some(leader) if leader == node => self.take_in(node, origin, proposal),
            // The leader's process has exited.
            Some(leader) if !self.is_alive(leader) => {
                if self.is_linked(node, leader) {
                    self.answer(node, origin, Answer::NotAppended);
                }
            }
            Some(leader) => {
                if self.is_open(node, leader) {
                    let travel = self.travel();
                    let message = Message::Forwarded(origin, proposal);
                    self.after(travel, Event::Agreement(leader, message));
                }
            }
        }
    }

    /// Queues a proposal at a leader. A deposed leader that has not noticed accepts it too, and the proposal is lost.
    fn take_in(&mut self, node: u64, origin: Origin, proposal: Proposal) {
        let now = self.boot_time();
        let life = self.nodes.get(&node).and_then(|node| node.life.as_ref());
        let may = life.is_some_and(|life| life.clock.is_synced() && !life.leases.confirmed_remaining(now).is_zero());
        if !may {
            return self.answer(node, origin, Answer::NotAppended);
        }
        if self.agreement.leader != Some(node) {
            return;
        }
        self.agreement.gathered.push((origin, proposal));
        if self.agreement.gathered.len() == 1 {
            let term = self.agreement.term;
            let gather = self.chance.within(0, 1);
            self.after(gather, Event::Agreement(node, Message::Append(term)));
        }
    }

    fn append(&mut self, node: u64, term: u64) {
        if self.agreement.leader != Some(node) || self.agreement.term != term {
            return;
        }
        let gathered = std::mem::take(&mut self.agreement.gathered);
        let (origins, batch) = gathered.into_iter().unzip();
        self.push_entry(node, batch, origins);
    }

    /// The leader appends an entry.
    pub fn push_entry(&mut self, node: u64, batch: Vec<Proposal>, origins: Vec<Origin>) {
        let entry = Entry {
            term: self.agreement.term,
            // The no-op entry at the start of a term has no timestamp.
            stamp_ms: self
                .cluster_clock(node)
                .filter(|_| !batch.is_empty())
                .map_or(0, |clock| clock.stamp_ms(self.boot_time())),
            batch,
            origins,
        };
        self.agreement.log.push_back(entry);
        let upto = self.agreement.last();
        self.sync(node, self.agreement.term, upto);
        self.replicate(node);
    }

    /// Starts a disk sync, which completes after a delay.
    fn sync(&mut self, node: u64, term: u64, upto: u64) {
        let Some(own) = self.nodes.get(&node) else {
            return;
        };
        let Some(life) = own.life.as_ref().map(|life| life.incarnation) else {
            return;
        };
        let slow = own.slow_until > self.now();
        let took = if slow { self.chance.within(50, 900) } else { self.chance.within(1, 4) };
        let message = Message::Synced { life, term, upto };
        self.after(took, Event::Agreement(node, message));
    }

    /// Sends the leader's log to all followers.
    fn replicate(&mut self, leader: u64) {
        let others: Vec<u64> = self.agreement.members.keys().copied().collect();
        for node in others.into_iter().filter(|node| *node != leader) {
            if self.is_open(leader, node) {
                let message = Message::Entries {
                    from: leader,
                    term: self.agreement.term,
                    upto: self.agreement.last(),
                    commit: self.agreement.commit,
                };
                let travel = self.travel();
                self.after(travel, Event::Agreement(node, message));
            }
        }
    }

    fn entries(&mut self, node: u64, from: u64, term: u64, (upto, commit): (u64, u64)) {
        let (current, now) = (self.agreement.term, self.boot_time());
        self.with_leases(node, |leases| leases.observe_leader(from, now));
        let Some(member) = self.agreement.members.get_mut(&node) else {
            return;
        };
        if term < member.term {
            return;
        }
        member.term = term;
        member.leader = Some(from);
        self.with_leases(node, |leases| leases.set_leading(false, now));
        if term != current {
            return;
        }
        let Some(member) = self.agreement.members.get_mut(&node) else {
            return;
        };
        member.commit = member.commit.max(commit);
        let behind = member.have < self.agreement.cut;
        let upto = upto.min(self.agreement.last());
        if behind {
            return self.install(node);
        }
        let Some(member) = self.agreement.members.get(&node) else {
            return;
        };
        if upto > member.have {
            self.sync(node, term, upto);
        } else {
            self.acknowledge(node, from, term, upto);
        }
        self.apply(node);
    }

    fn acknowledge(&mut self, node: u64, leader: u64, term: u64, upto: u64) {
        if self.is_open(node, leader) {
            let message = Message::Acknowledged { from: node, term, upto };
            let travel = self.travel();
            self.after(travel, Event::Agreement(leader, message));
        }
    }

    fn synced(&mut self, node: u64, life: u64, term: u64, upto: u64) {
        let lives = self.nodes.get(&node).and_then(|node| node.life.as_ref());
        if lives.is_none_or(|lives| lives.incarnation != life) || term != self.agreement.term {
            return;
        }
        let Some(member) = self.agreement.members.get_mut(&node) else {
            return;
        };
        member.have = member.have.max(upto);
        if self.agreement.leader == Some(node) {
            self.acknowledged(node, node, term, upto);
            // The followers may have committed these entries first.
            self.apply(node);
        } else if let Some(leader) = member.leader {
            self.acknowledge(node, leader, term, upto);
            self.apply(node);
        }
    }

    fn acknowledged(&mut self, leader: u64, from: u64, term: u64, upto: u64) {
        if self.agreement.leader != Some(leader) || term != self.agreement.term {
            return;
        }
        let known = self.agreement.matched.entry(from).or_default();
        *known = (*known).max(upto);
        let mut matched: Vec<u64> = self.agreement.matched.values().copied().collect();
        matched.sort_unstable_by(|a, b| b.cmp(a));
        let safe = matched.get(self.agreement.majority() - 1).copied().unwrap_or(0);
        let own_term = self.agreement.entry(safe).map(|entry| entry.term) == Some(term);
        if safe > self.agreement.commit && own_term {
            self.agreement.commit = safe;
            if let Some(member) = self.agreement.members.get_mut(&leader) {
                member.commit = safe;
            }
            self.apply(leader);
            self.replicate(leader);
        }
    }

    /// Applies the entries that a node has synced and knows to be committed.
    fn apply(&mut self, node: u64) {
        let Some(member) = self.agreement.members.get(&node) else {
            return;
        };
        let upto = member.commit.min(member.have);
        let Some(applied) = self.nodes.get(&node).map(|node| node.disk.applied) else {
            return;
        };
        for index in applied + 1..=upto {
            let Some(entry) = self.agreement.entry(index).cloned() else {
                return;
            };
            self.apply_entry(node, index, &entry);
        }
    }

    fn apply_entry(&mut self, number: u64, index: u64, entry: &Entry) {
        let meta = EntryMeta { index, stamp_ms: entry.stamp_ms };
        let first = !self.agreement.hashes.contains_key(&index);
        let Some((replies, writes)) = self.apply_with_faults(number, (meta, &entry.batch), first) else {
            return;
        };
        let Some(node) = self.nodes.get_mut(&number) else {
            return;
        };
        let Some(life) = node.life.as_mut() else {
            return;
        };
        let records = writes.iter().filter(|((table, _), _)| *table == Table::Cdr);
        let records: Vec<CdrRow> = records.filter_map(|(_, value)| decode_row(value.as_ref()?)).collect();
        node.disk.write(index, writes);
        life.machine.on_published(index);
        let hash = life.machine.state_hash();
        let state = life.state.clone();
        let is_sound = !self.apply_faults.is_damaged(number);
        if is_sound && *self.agreement.hashes.entry(index).or_insert(hash) != hash {
            self.broken("state-hash", format!("node {number} differs at entry {index}"));
        }
        self.clock_applied(number);
        if first && is_sound {
            self.check_time(&state.read(), &records);
            self.applied_first(index, entry, &replies, &state);
            self.keep_books((&entry.batch, &replies), &records, &state.read());
            for record in records {
                let how = record.disposition.as_str();
                self.note(&format!("CDR for {}: {how}", record.call));
            }
        }
        if self.agreement.leader == Some(number) {
            for (origin, reply) in entry.origins.iter().zip(replies) {
                self.answer(number, *origin, Answer::Applied(reply));
            }
        }
    }

    /// Runs when the first node applies an entry: tracks its commands and checks the resulting state.
    fn applied_first(&mut self, index: u64, entry: &Entry, replies: &[Vec<u8>], state: &strowger_state::SharedState) {
        let hash = state.read().meta.hash;
        if self.plan.whole_log {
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
            self.note(&format!("entry {index} of {from:?}: {text} -> {reply:?}"));
            if let Some(command) = &command {
                self.note_command(command);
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
        self.note(&format!("entry {index} has state hash {:02x}{:02x}", hash[0], hash[1]));
        self.check_state(index, &state.read());
        let kept = self.agreement.hashes.len();
        if kept > 20_000 {
            self.agreement.hashes.pop_first();
        }
    }

    /// Sends a proposal's result back to its origin.
    fn answer(&mut self, from: u64, origin: Origin, answer: Answer) {
        let travel = if from == origin.node {
            0
        } else if self.is_open(from, origin.node) {
            self.travel()
        } else {
            return;
        };
        let message = Message::Answered(origin, answer);
        self.after(travel, Event::Agreement(origin.node, message));
    }

    /// Installs the leader's snapshot on a node that is too far behind.
    fn install(&mut self, number: u64) {
        let leader = self.agreement.leader.filter(|leader| *leader != number);
        let Some(leader) = leader.filter(|leader| self.is_linked(*leader, number)) else {
            return;
        };
        let Some(source) = self.nodes.get(&leader).map(|node| node.disk.clone()) else {
            return;
        };
        if source.applied < self.agreement.cut {
            return;
        }
        self.note(&format!("node {number} installs a snapshot at {}", source.applied));
        if let Some(node) = self.nodes.get_mut(&number)
            && let Some(life) = node.life.as_mut()
        {
            node.disk.install(&source);
            life.machine.restore(&node.disk);
            life.machine.on_published(source.applied);
        }
        self.clock_applied(number);
        if let Some(member) = self.agreement.members.get_mut(&number) {
            member.have = member.have.max(source.applied);
        }
    }

    /// Drives heartbeats, leases, elections and log compaction.
    pub fn heartbeat(&mut self) {
        self.after(HEARTBEAT, Event::Heartbeat);
        self.pulse();
        self.elect();
        let now = self.now();
        let Some(leader) = self.agreement.leader.filter(|leader| self.is_well(*leader)) else {
            return;
        };
        // Most of a run is idle time after the faults, in which these messages would change nothing.
        if !(self.calm && self.is_replicated(leader)) {
            self.replicate(leader);
        }
        let term = self.agreement.term;
        let linked = self.reached_by(leader);
        if linked.len() >= self.agreement.majority() {
            // Each voter remembers when it confirmed a leader.
            for voter in linked.iter().filter(|voter| **voter != leader) {
                self.with_leases(*voter, |leases| leases.observe_leader(leader, boot_time(now)));
            }
            let message = Message::Confirmed(term, now);
            let travel = self.travel() + self.travel();
            self.after(travel, Event::Agreement(leader, message));
            self.ask_voters(leader, &linked);
            self.steer_clock(leader);
        }
        // Every node renews its lease on every second heartbeat, that is every 100 ms.
        if (now / HEARTBEAT).is_multiple_of(2) {
            for node in linked.into_iter().filter(|node| *node != leader) {
                self.renew(leader, node, now);
            }
        }
        let cut = self.agreement.commit.saturating_sub(self.plan.log_kept);
        self.agreement.cut = self.agreement.cut.max(cut);
        self.drop_old_entries();
    }

    /// True if all nodes follow this leader, and have applied its whole log.
    fn is_replicated(&self, leader: u64) -> bool {
        let mut members = self.agreement.members.values();
        self.agreement.commit == self.agreement.last()
            && members.all(|member| member.leader == Some(leader))
            && self.is_level()
    }

    /// Deletes old entries, unless a node still has to apply them from its own log.
    fn drop_old_entries(&mut self) {
        while self.agreement.base < self.agreement.cut {
            let index = self.agreement.base + 1;
            let needed = self.nodes.iter().any(|(number, node)| {
                let have = self.agreement.members.get(number).map_or(0, |m| m.have);
                node.disk.synced() < index && index <= have
            });
            if needed {
                return;
            }
            self.agreement.log.pop_front();
            self.agreement.base = index;
        }
    }

    /// The running nodes with two-way connectivity to `node`, including itself.
    pub fn reached_by(&self, node: u64) -> Vec<u64> {
        let members = self.agreement.members.keys().copied();
        members
            .filter(|other| self.is_well(*other))
            .filter(|other| *other == node || self.is_linked(*other, node))
            .collect()
    }

    /// Elects a new leader if the current one has failed or lost its quorum.
    fn elect(&mut self) {
        let leader = self.agreement.leader;
        let leads = leader
            .is_some_and(|leader| self.is_well(leader) && self.reached_by(leader).len() >= self.agreement.majority());
        if leads {
            self.agreement.sick_since = None;
            return;
        }
        let now = self.now();
        match self.agreement.sick_since {
            None => {
                self.agreement.sick_since = Some(now);
                let certain = leader.is_none_or(|leader| !self.is_alive(leader));
                self.agreement.patience =
                    if certain { self.chance.within(30, 120) } else { self.chance.within(600, 1_300) };
            }
            Some(since) if now >= since + self.agreement.patience || self.is_leader_reported() => {
                let all: Vec<u64> = self.agreement.members.keys().copied().collect();
                let able: Vec<u64> = all.into_iter().filter(|node| self.is_electable(*node)).collect();
                if let Some(heir) = self.chance.pick(&able).copied() {
                    self.lead(heir);
                }
            }
            Some(_) => {}
        }
    }

    /// True when a majority would vote for a node.
    pub fn is_electable(&self, node: u64) -> bool {
        let has = |node: &u64| self.agreement.members.get(node).map_or(0, |m| m.have);
        let voters = self.reached_by(node);
        self.is_well(node)
            && voters.iter().filter(|voter| has(voter) <= has(&node)).count() >= self.agreement.majority()
    }

    /// Makes a node the leader of a new term.
    pub fn lead(&mut self, heir: u64) {
        let have = self.agreement.members.get(&heir).map_or(0, |m| m.have);
        self.agreement.truncate(have);
        self.agreement.term += 1;
        self.agreement.elections += 1;
        self.agreement.leader = Some(heir);
        self.agreement.sick_since = None;
        self.agreement.gathered.clear();
        self.agreement.matched.clear();
        let term = self.agreement.term;
        self.note(&format!("node {heir} becomes leader of term {term} at entry {have}"));
        if let Some(member) = self.agreement.members.get_mut(&heir) {
            member.term = term;
            member.leader = Some(heir);
            member.led_from = have + 1;
        }
        let now = self.boot_time();
        self.with_leases(heir, |leases| {
            leases.set_leading(false, now);
            leases.set_leading(true, now);
        });
        self.push_entry(heir, Vec::new(), Vec::new());
    }
}
