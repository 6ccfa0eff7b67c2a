//! The state machine that Raft drives: decodes entries, deduplicates retried requests through the reply window, and
//! shares the state with readers on the same node.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;

use ref_cast::RefCast;
use strowger_model::call::{CallRow, Cause, Disposition};
use strowger_model::command::codec::{created_id, decode_command, decode_reply, encode_reply, requested_level};
use strowger_model::command::{Action, AuthoredCommand, Command, DelayedObservation, Rejection, Reply};
use strowger_model::crm::DataSubject;
use strowger_model::deadline::Deadline;
use strowger_model::ids::{AgentId, CallId, Extension, NodeId, TenantKey};
use strowger_model::limits;
use strowger_model::operations::event::EventRow;
use strowger_model::ports::time::LogTime;
use strowger_model::ports::{
    EntryMeta, FEATURE_LEVEL, IncarnationNumber, Machine, NodeNumber, Proposal, Rows, RowsRead, Table,
};
use strowger_model::security::access::{AuditRow, Author};
use strowger_model::statistics::counters::Subject;
use strowger_state::step::{CALL_TEARDOWN, ENTRY_FINISH, ENTRY_START, Failpoint, Step};
use strowger_state::store::truncate_for_audit;
use strowger_state::wake::{Changes, Observer};
use strowger_state::{SharedState, State, Wake, WakeSink};

use crate::Engine;
use crate::cluster::nodes::RemovalMode;
use crate::panic_isolation::isolate;

/// The keys changed by a log entry, from which [`Changes`] is built. They are collected first so that the observer is
/// notified only once the entry can no longer panic.
struct ChangedKeys {
    calls: Vec<CallId>,
    closed: Vec<CallRow>,
    agents: Vec<TenantKey<AgentId>>,
    extensions: Vec<TenantKey<Extension>>,
    events: Vec<EventRow>,
    user_events: Vec<Vec<(String, String)>>,
    has_site: bool,
    has_tokens: bool,
}

impl ChangedKeys {
    fn report(&self, observer: &dyn Observer, state: &State) {
        let calls = self.calls.iter().filter_map(|id| state.calls.get(id));
        let changes = Changes {
            calls: calls.collect(),
            closed: &self.closed,
            agents: self.agents.iter().collect(),
            extensions: self.extensions.iter().collect(),
            events: &self.events,
            user_events: &self.user_events,
            has_site: self.has_site,
            has_tokens: self.has_tokens,
        };
        if catch_unwind(AssertUnwindSafe(|| observer.applied(state, &changes))).is_err() {
            resynchronise(observer, state);
        }
    }
}

/// Resynchronises an observer with the state, ignoring any panic, which the panic hook logs. Observers are read-only
/// and may run on a single node, so they must not affect the log entry.
fn resynchronise(observer: &dyn Observer, state: &State) {
    let _ = catch_unwind(AssertUnwindSafe(|| observer.restored(state)));
}

struct Applied {
    replies: Vec<Vec<u8>>,
    wakes: Vec<Wake>,
    changes: Option<ChangedKeys>,
}

/// Cached replies to one incarnation of one proposer.
#[derive(Default)]
struct ReplyWindow {
    incarnation: IncarnationNumber,
    replies: BTreeMap<u64, Vec<u8>>,
}

pub struct PbxMachine {
    state: SharedState,
    windows: BTreeMap<NodeNumber, ReplyWindow>,
    sink: Box<dyn WakeSink>,
    observer: Option<Arc<dyn Observer>>,
    wakes: Vec<Wake>,
    concerned: Vec<NodeNumber>,
    level: u32,
    /// If set, call wake-ups are filtered to those that concern this node.
    node: Option<NodeId>,
    failpoint: Option<Failpoint>,
}

impl PbxMachine {
    /// An empty machine that shares `state` with readers.
    pub fn new(state: SharedState, sink: Box<dyn WakeSink>) -> Self {
        Self {
            state,
            windows: BTreeMap::new(),
            sink,
            observer: None,
            wakes: Vec::new(),
            concerned: Vec::new(),
            level: FEATURE_LEVEL,
            node: None,
            failpoint: None,
        }
    }

    /// Limits call wake-ups to calls that `node` owns or may have owned, and to those that have ended.
    #[must_use]
    pub fn for_node(mut self, node: NodeId) -> Self {
        self.node = Some(node);
        self
    }

    #[must_use]
    pub fn with_observer(mut self, observer: Arc<dyn Observer>) -> Self {
        self.observer = Some(observer);
        self
    }

    fn active_observer(&self) -> Option<&Arc<dyn Observer>> {
        self.observer.as_ref().filter(|observer| observer.is_active())
    }

    #[must_use]
    pub fn with_feature_level(mut self, level: u32) -> Self {
        self.level = level;
        self
    }

    /// Sets or removes the failpoint. Release builds of the daemon never call this.
    pub fn set_failpoint(&mut self, failpoint: Option<Failpoint>) {
        self.failpoint = failpoint;
    }

    pub fn has_failpoint(&self) -> bool {
        self.failpoint.is_some()
    }

    /// Applies an entry without the steps that panic. The caller holds the write lock, so readers see no failed attempt.
    fn apply_isolated(
        &mut self,
        engine: &mut Engine,
        rows: &mut dyn Rows,
        meta: EntryMeta,
        batch: &[Proposal],
    ) -> Applied {
        rows.savepoint();
        let mut panic = match self.attempt(engine, rows, meta, batch) {
            Ok(applied) => return applied,
            Err(panic) => panic,
        };
        // Proposals from node 0 belong to a restore or recovery. They must not be quarantined, because their erasures
        // and holds would never be retried.
        let is_bootstrap = batch.last().is_some_and(|proposal| proposal.request.node == 0);
        // Quarantine requires feature level 3. Below it, a node on an older release may have applied this entry in
        // full, and cannot skip quarantined steps.
        if self.roll_back(engine, rows) && engine.has_level(3) && !is_bootstrap {
            let mut is_dirty = false;
            let result = isolate(|trial| {
                if std::mem::replace(&mut is_dirty, true) {
                    self.roll_back(engine, rows);
                }
                engine.state.isolation.trial = Some(trial);
                let result = self.attempt(engine, rows, meta, batch);
                (result, engine.state.isolation.trial.take().unwrap_or_default())
            });
            panic = match result {
                Ok(applied) => return applied,
                Err(panic) => panic,
            };
            self.roll_back(engine, rows);
        }
        resume_unwind(panic)
    }

    fn attempt(
        &mut self,
        engine: &mut Engine,
        rows: &mut dyn Rows,
        meta: EntryMeta,
        batch: &[Proposal],
    ) -> std::thread::Result<Applied> {
        engine.state.isolation.failpoint.clone_from(&self.failpoint);
        catch_unwind(AssertUnwindSafe(|| {
            engine.begin_entry(rows, meta);
            for (call, is_forced) in engine.quarantine_culprits() {
                engine.tear_down(rows, call, is_forced);
            }
            let replies = batch.iter().map(|proposal| self.reply_to(engine, rows, proposal)).collect();
            let changes = self.active_observer().map(|_| engine.entry_changes());
            let wakes = engine.finish(rows);
            if let Some(failpoint) = &self.failpoint {
                failpoint(&Step::new(ENTRY_FINISH, &()));
            }
            Applied { replies, wakes, changes }
        }))
    }

    fn reply_to(&mut self, engine: &mut Engine, rows: &mut dyn Rows, proposal: &Proposal) -> Vec<u8> {
        if let Some(reply) = self.cached_reply(proposal) {
            return reply;
        }
        let reply = engine.apply_encoded(rows, &proposal.command);
        // Stored replies may still name a person whose last row was just erased.
        if let Some(subject) = engine.state.batch.erased_subject.take() {
            self.scrub_replies(rows, &subject);
        }
        let reply = encode_reply(&reply);
        self.cache_reply(rows, proposal, &reply);
        reply
    }

    /// Rolls back to the start of the entry. Unpublished wake-ups of earlier entries are retained.
    fn roll_back(&mut self, engine: &mut Engine, rows: &mut dyn Rows) -> bool {
        if !rows.rollback() {
            return false;
        }
        *engine = Engine::load(&*rows);
        self.load_windows(&*rows);
        true
    }

    fn load_windows(&mut self, rows: &dyn RowsRead) {
        self.windows.clear();
        let mut after: Option<Vec<u8>> = None;
        loop {
            let page = rows.scan(Table::Reply, &[], after.as_deref(), 1_024);
            let Some((last, _)) = page.last() else { break };
            after = Some(last.clone());
            for (key, reply) in page {
                let Some((node, incarnation, sequence)) = read_reply_key(&key) else {
                    continue;
                };
                let window = self.windows.entry(node).or_default();
                if incarnation > window.incarnation {
                    *window = ReplyWindow { incarnation, replies: BTreeMap::new() };
                }
                window.replies.insert(sequence, reply);
            }
        }
    }

    /// The cached reply to a duplicate request, or a rejection if it has left the window.
    fn cached_reply(&self, proposal: &Proposal) -> Option<Vec<u8>> {
        let window = self.windows.get(&proposal.request.node)?;
        if proposal.request.incarnation < window.incarnation {
            return Some(encode_reply(&Reply::Refused(Rejection::Stale)));
        }
        if proposal.request.incarnation > window.incarnation {
            return None;
        }
        if let Some(reply) = window.replies.get(&proposal.request.sequence) {
            return Some(reply.clone());
        }
        let full = window.replies.len() >= limits::REPLIES_PER_PROPOSER;
        let oldest = window.replies.keys().next().copied().unwrap_or(0);
        (full && proposal.request.sequence < oldest).then(|| encode_reply(&Reply::Refused(Rejection::ReplyExpired)))
    }

    /// Caches a reply, in memory and as a row.
    fn cache_reply(&mut self, rows: &mut dyn Rows, proposal: &Proposal, reply: &[u8]) {
        let request = proposal.request;
        let window = self.windows.entry(request.node).or_default();
        if request.incarnation > window.incarnation {
            for sequence in window.replies.keys() {
                rows.delete(Table::Reply, &reply_key(request.node, window.incarnation, *sequence));
            }
            *window = ReplyWindow { incarnation: request.incarnation, replies: BTreeMap::new() };
        }
        let key = reply_key(request.node, request.incarnation, request.sequence);
        rows.put_new(Table::Reply, &key, reply.to_vec());
        window.replies.insert(request.sequence, reply.to_vec());
        if window.replies.len() > limits::REPLIES_PER_PROPOSER
            && let Some((sequence, _)) = window.replies.pop_first()
        {
            rows.delete(Table::Reply, &reply_key(request.node, request.incarnation, sequence));
        }
    }

    /// Scrubs an erased data subject from the cached replies. Those requests were answered long ago.
    fn scrub_replies(&mut self, rows: &mut dyn Rows, subject: &DataSubject) {
        for (node, window) in &mut self.windows {
            let ReplyWindow { incarnation, replies } = window;
            for (sequence, cached) in replies.iter_mut() {
                if decode_reply(cached).is_some_and(|reply| reply.mentions(subject)) {
                    *cached = encode_reply(&Reply::Done);
                    let key = reply_key(*node, *incarnation, *sequence);
                    rows.put(Table::Reply, &key, cached.clone());
                }
            }
        }
    }
}

impl Machine for PbxMachine {
    fn unsupported_level(&self, batch: &[Proposal]) -> Option<u32> {
        let raised = batch.iter().filter_map(|proposal| requested_level(&proposal.command));
        let level = self.state.read().meta.feature_level;
        raised.chain([level]).max().filter(|level| *level > self.level)
    }

    fn apply(&mut self, rows: &mut dyn Rows, meta: EntryMeta, batch: &[Proposal]) -> Vec<Vec<u8>> {
        let shared = self.state.clone();
        let mut state = shared.write();
        let Applied { replies, wakes, changes } =
            self.apply_isolated(Engine::ref_cast_mut(&mut state), rows, meta, batch);
        if let Some((changes, observer)) = changes.zip(self.observer.as_deref()) {
            changes.report(observer, &state);
        }
        let node = self.node;
        let is_relevant = |wake: &Wake| {
            let Wake::Call(call) = wake else { return true };
            let row = state.calls.get(call);
            let is_local = |node: NodeId| row.is_none_or(|row| row.owner == node || row.moved);
            node.is_none_or(is_local)
        };
        let urgent = node.map(|node| Engine::ref_cast(&state).failover_wakes(node, &wakes));
        for other in state.nodes.keys().filter(|other| node.is_some_and(|node| node != **other)) {
            let is_concerned = |wake: &Wake| match wake {
                Wake::Call(call) => state.calls.get(call).is_some_and(|row| row.owner == *other),
                wake => *wake == Wake::Cluster,
            };
            if !self.concerned.contains(&other.0) && wakes.iter().any(is_concerned) {
                self.concerned.push(other.0);
            }
        }
        self.wakes.extend(wakes.into_iter().filter(is_relevant));
        drop(state);
        if let Some(urgent) = urgent.filter(|urgent| !urgent.is_empty()) {
            self.sink.wake(urgent);
        }
        replies
    }

    fn restore(&mut self, rows: &dyn RowsRead) {
        let loaded = Engine::load(rows).state;
        *self.state.write() = loaded;
        if let Some(observer) = self.active_observer() {
            resynchronise(&**observer, &self.state.read());
        }
        self.load_windows(rows);
        self.wakes.clear();
        self.sink.wake(vec![Wake::All]);
    }

    fn on_published(&mut self, _index: u64) {
        if !self.wakes.is_empty() {
            self.sink.wake(std::mem::take(&mut self.wakes));
        }
    }

    fn take_concerned_nodes(&mut self) -> Vec<NodeNumber> {
        std::mem::take(&mut self.concerned)
    }

    fn time(&self) -> LogTime {
        let state = self.state.read();
        LogTime {
            stamp_ms: state.meta.clock.stamp_of(state.meta.now),
            offset_ms: state.meta.clock.offset_ms,
            can_step: state.has_level(3),
        }
    }

    fn state_hash(&self) -> [u8; 16] {
        self.state.read().meta.hash
    }
}

impl Engine {
    pub(crate) fn begin_entry(&mut self, rows: &mut dyn Rows, meta: EntryMeta) {
        self.state.meta.index = meta.index;
        let before = self.state.meta.now;
        self.advance_clock(meta.stamp_ms);
        if let Ok(step) = self.enter_step(|| Step::new(ENTRY_START, &())) {
            self.exclude_downtime(before);
            self.complete_wrap_ups(rows);
            self.leave_step(step);
        }
    }

    fn entry_changes(&mut self) -> ChangedKeys {
        let extensions = self.state.registrations.changed().chain(self.state.forwarding.changed());
        ChangedKeys {
            calls: self.state.calls.changed().copied().collect(),
            closed: std::mem::take(&mut self.state.batch.closed_calls),
            agents: self.state.agents.changed().cloned().collect(),
            extensions: extensions.cloned().collect(),
            events: self.state.batch.events.clone(),
            user_events: std::mem::take(&mut self.state.batch.user_events),
            has_site: self.state.sites.changed().next().is_some(),
            has_tokens: self.state.tokens.changed().next().is_some()
                || self.state.batch.events.iter().any(|event| event.kind.starts_with("token.")),
        }
    }

    /// Finishes an entry: writes the changed rows and returns the wake-ups.
    fn finish(&mut self, rows: &mut dyn Rows) -> Vec<Wake> {
        let calls = self.state.calls.changed().copied();
        self.state.batch.wakes.extend(calls.map(Wake::Call));
        self.wake_actors();
        self.wake_all_watchers();
        if !self.state.batch.events.is_empty() {
            self.state.batch.wakes.push(Wake::Events);
        }
        if !self.state.batch.deadlines.is_empty() {
            self.state.batch.wakes.push(Wake::Deadline);
        }
        self.flush(rows)
    }

    fn wake_actors(&mut self) {
        let mut wakes = std::mem::take(&mut self.state.batch.wakes);
        wakes.extend(self.state.agents.changed().cloned().map(Wake::Agent));
        for (tenant, subject) in self.state.stats.changed() {
            if let Subject::Queue(name) = subject {
                wakes.push(Wake::Queue((tenant.clone(), name.clone())));
            }
        }
        for key in self.state.registrations.changed() {
            let agents = self.state.stations.get(key).into_iter().flatten();
            wakes.extend(agents.map(|agent| Wake::Agent((key.0.clone(), agent.clone()))));
            let mut bindings = self.state.registrations.get(key).into_iter().flat_map(|row| &row.bindings);
            if bindings.any(|binding| binding.is_unresponsive) || self.has_qualify(key) {
                wakes.push(Wake::Phone(key.clone()));
            }
        }
        self.state.batch.wakes = wakes;
    }

    /// The wake-ups for calls that this entry fails over to `node`, if any. They are sent before the rows are written,
    /// because the parties have no audio in the meantime and failover starts from in-memory state. They are sent again
    /// with the regular wake-ups.
    fn failover_wakes(&self, node: NodeId, wakes: &[Wake]) -> Vec<Wake> {
        if !wakes.contains(&Wake::Cluster) {
            return Vec::new();
        }
        let is_moved_here = |wake: &&Wake| {
            let Wake::Call(call) = wake else { return false };
            let row = self.state.calls.get(call);
            row.is_some_and(|row| row.moved && row.owner == node)
        };
        let mut urgent: Vec<Wake> = wakes.iter().filter(is_moved_here).cloned().collect();
        if !urgent.is_empty() {
            urgent.push(Wake::Cluster);
        }
        urgent
    }

    /// Hangs up a call that keeps panicking. If that has not helped, closes it without waiting for its legs.
    fn tear_down(&mut self, rows: &mut dyn Rows, call: CallId, is_forced: bool) {
        if let Some(tenant) = self.state.calls.get(&call).map(|row| row.tenant.clone())
            && let Ok(step) = self.enter_step(|| Step::new(CALL_TEARDOWN, &(call, is_forced)))
        {
            if is_forced {
                self.close_call(call, (Disposition::Failed, Cause::FAILURE));
            }
            // For a closed call, this only runs the follow-up rules.
            let (id, action) = (String::new(), Action::Hangup { call });
            self.apply(rows, Command::Act { id, tenant, action });
            self.leave_step(step);
        }
    }

    /// Applies the command of a proposal, unless it is quarantined.
    fn apply_encoded(&mut self, rows: &mut dyn Rows, bytes: &[u8]) -> Reply {
        // A decoder panic is resumed inside the step.
        let decoded = catch_unwind(|| decode_command(bytes));
        let command = decoded.as_ref().ok().and_then(Option::as_ref);
        let step = match self.enter_step(|| Step::for_command(command, bytes)) {
            Ok(step) => step,
            Err(panics) => {
                return match decoded {
                    // Run hash checks even when quarantined. They need no follow-up rules, and must be able to fence a
                    // node on which those rules always panic.
                    Ok(Some(command @ (Command::CompareHashes | Command::HashReport { .. }))) => {
                        self.execute(rows, command)
                    }
                    _ => Reply::Refused(Rejection::Quarantined(panics.index)),
                };
            }
        };
        let reply = match decoded {
            Ok(Some(command)) if command.is_allowed_at(self.state.meta.feature_level) => self.apply(rows, command),
            Ok(_) => Reply::Refused(Rejection::Unreadable),
            Err(panic) => resume_unwind(panic),
        };
        self.leave_step(step);
        reply
    }

    /// Applies one command and runs the follow-up rules.
    pub(crate) fn apply(&mut self, rows: &mut dyn Rows, command: Command) -> Reply {
        self.update_hours_state();
        let reply = self.execute(rows, command);
        self.redate_rows(rows);
        self.sweep_lists(rows);
        self.update_respondents(rows);
        self.process_task_requests(rows);
        self.rebalance();
        self.dial_pending_emergencies();
        self.match_callees(rows);
        self.identify_customers(rows);
        self.request_screen_pops(rows);
        self.settle_required_fields(rows);
        self.review_conversations(rows);
        self.assign_calls();
        if self.assign_silent_guests() {
            self.assign_calls();
        }
        // Calls are assigned before conversations, because a chat takes its agent out of the call pools.
        for _ in 0..limits::CONVERSATION_ROUNDS {
            let reviewed = self.review_conversations(rows);
            if !self.route_conversations(rows) && !reviewed {
                break;
            }
            self.assign_calls();
        }
        // Assignments can end calls too.
        if self.settle_required_fields(rows) {
            self.assign_calls();
        }
        self.enrich_callback_calls(rows);
        self.track_repeat_callers(rows);
        // Must run after the rules that may end calls.
        self.record_contacts(rows);
        self.advance_tasks(rows);
        self.update_cdr_summaries(rows);
        // A do-not-call outcome may end a call that another agent is placing to the same customer.
        self.record_contacts(rows);
        self.advance_tasks(rows);
        self.process_pending_cases(rows);
        self.run_case_actions(rows);
        self.continue_merges(rows);
        self.continue_undos(rows);
        self.dispatch_faxes(rows);
        self.finish_conversations(rows);
        // Must run after every rule that affects segmentation.
        self.segment_dirty_customers(rows);
        self.emit_agent_states();
        self.complete_wrap_ups(rows);
        self.queue_write_backs(rows);
        self.process_review_intake(rows);
        self.confirm_erasures(rows);
        self.state.batch.author = None;
        self.state.batch.role = None;
        self.state.batch.token = None;
        self.state.batch.is_continued = false;
        reply
    }

    /// Executes one command, without the follow-up rules.
    pub(crate) fn execute(&mut self, rows: &mut dyn Rows, command: Command) -> Reply {
        match command {
            Command::Tick => {
                self.expire();
                Reply::Done
            }
            Command::NodeUp { node, incarnation, address, version, level, witness } => {
                self.node_up(node, incarnation, address, (version, level, witness))
            }
            Command::NodeDown { node, incarnation } => self.node_down(node, incarnation),
            Command::SiteApply(site) => self.apply_site(rows, (site, None), RemovalMode::Purge, None),
            Command::SiteDelta(mut delta) => match (delta.preview.take(), delta.into_site_apply(&self.state.sites)) {
                (preview, Ok(site)) => self.apply_site(rows, (site, preview), RemovalMode::Purge, None),
                (_, Err(rejection)) => Reply::Refused(rejection),
            },
            Command::SiteRevert(site) => self.apply_site(rows, (site, None), RemovalMode::Retain, None),
            Command::SiteRollback { site, version } => {
                self.apply_site(rows, (site, None), RemovalMode::Retain, Some(version))
            }
            Command::AgentTemporaryAssignment { tenant, agent, queue, for_ms } => {
                self.set_temporary_assignment(&(tenant, agent), queue, for_ms)
            }
            Command::Register(register) => self.register(&register),
            Command::CallArrived(arrived) => self.call_arrived(rows, arrived),
            Command::CallObserved { call, epoch, observations } => {
                let undelayed = |observation| DelayedObservation { age_ms: 0, observation };
                self.call_observed(call, epoch, observations.into_iter().map(undelayed).collect())
            }
            Command::CallObservedLate { call, epoch, observations } => self.call_observed(call, epoch, observations),
            Command::Act { id, tenant, action } => self.apply_action(rows, id, &tenant, action),
            Command::Crm { id, tenant, change } => self.change_crm(rows, id, &tenant, change),
            Command::Conversation { tenant, change } => {
                self.change_conversation(rows, tenant, *change).map_or_else(Reply::Refused, Reply::Conversation)
            }
            Command::Released { legs } => self.orphaned_legs_released(&legs),
            Command::CompareHashes => self.start_hash_comparison(),
            Command::NodeRepair { node } => self.node_repair(node),
            Command::HashReport { node, incarnation, index, hash } => self.record_hash(node, incarnation, index, hash),
            Command::PhoneStatus(result) => self.update_phone_reachability(result),
            Command::HoursSet { tenant, site_version, times } => self.extend_open_times(&tenant, site_version, times),
            Command::Restored => {
                self.mark_outboxes_unknown(rows);
                self.reset_after_restore(rows)
            }
            Command::RestoreHold(change) => self.change_restore_hold(change),
            Command::AddressBarred { node, incarnation, address, reason } => {
                self.address_barred((node, incarnation), address, reason)
            }
            Command::AddressUnbarred { node, incarnation, address } => {
                self.address_unbarred((node, incarnation), address)
            }
            Command::HostStatus { node, incarnation, host } => self.host_reported((node, incarnation), host),
            Command::ClockStep(step) => self.step_clock(rows, step),
            Command::SipPasswordReset { tenant, extension, sealed, former } => {
                self.reset_sip_password(&(tenant, extension), sealed, former)
            }
            Command::ConfirmDate(date) => self.confirm_date(date),
            Command::RaiseLevel { level } => self.raise_level(level),
            Command::NodeAlarms { node, incarnation, alarms } => self.node_alarms_reported(node, incarnation, alarms),
            Command::BotRecovered(tenant, bot) => self.bot_recovered(tenant, bot),
            Command::DestinationStatus(result) => self.record_destination_probe(result),
            Command::LoginsFailed { node, failed } => self.logins_failed(node, &failed),
            Command::RegistrarStatus(report) => self.update_trunk_registration(report),
            Command::Authored(authored) => self.execute_authored(rows, authored),
            Command::CompleteRequest(request) => self.complete_keyed_request(rows, *request),
            Command::TokenCreate { spec, ttl_ms, options } => self.create_token(spec, ttl_ms, options),
            Command::TokenRevoke { token } => self.revoke_token(token),
            Command::AdminRenew => self.rotate_admin_token(),
            Command::UserAdd(new) => self.add_user(*new),
            Command::UserChange { name, revision, change } => self.change_user(rows, &name, revision, change),
            Command::PhonesAdd { phones, replace } => self.add_phones(phones, replace),
            Command::PhoneRemove { phone } => self.remove_phone(phone),
            Command::PhoneRenew { phone } => self.renew_phone_password(phone),
            Command::PhoneFetch { phone, from, secret } => self.provision_phone(rows, phone, from, secret),
            Command::Subscribe(subscribe) => self.subscribe(subscribe),
            Command::SubscriptionLost { tenant, by, tag, renewed } => {
                self.subscription_lost(&(tenant, by, tag), renewed)
            }
            Command::Dial { id, tenant, request } => self.dial(rows, id, tenant, request),
            Command::Recording { tenant, recording, change } => self.change_recording(rows, &tenant, recording, change),
            Command::RecordingKeys { keys } => self.set_recording_keys(rows, keys),
            Command::RecordingCopies { node, copies } => self.record_replicas(rows, node, &copies),
            Command::Voicemail { tenant, message, change } => self.change_voicemail_by_id(&tenant, message, change),
            Command::VoicemailPinReset { tenant, extension } => self.reset_voicemail_pin(&(tenant, extension)),
            Command::VoicemailSilenceChecked { message, is_silent } => {
                self.voicemail_silence_checked(rows, message, is_silent)
            }
            Command::JobProgress(row) => self.advance_job(rows, row),
            Command::Suspects { node, suspects } => self.ban_suspects(node, suspects),
            Command::BanAdd(new) => self.add_ban(new),
            Command::BanLift { source } => self.lift_ban(source),
            Command::Block(entries) => self.block_callers(entries),
            Command::Unblock(tenant, pattern) => self.unblock_caller(&tenant, &pattern),
            Command::Shifts(days) => self.replace_shifts(rows, &days),
            Command::OutageStart(row) => self.start_outage(*row),
            Command::WebCallback(request) => self.request_web_callback(rows, &request),
            Command::OutageEnd(id) => self.end_outage(&id),
            Command::Target(tenant, name, change) => self.change_target((tenant, name), *change),
            Command::SyntheticDay(day) => self.load_synthetic_day(rows, *day),
            Command::Fax(tenant, change) => self.change_fax(rows, tenant, change).unwrap_or_else(Reply::Refused),
            Command::Statement(row) => self.store_statement(rows, &row),
            Command::Review(change) => self.change_review(rows, change),
            Command::RecordingArchived { recording, object } => self.archive_recording(rows, recording, object),
            Command::Transcript(recording, change) => {
                self.change_transcript(rows, recording, change).unwrap_or_else(Reply::Refused)
            }
            Command::Summary(contact, change) => {
                self.change_summary(rows, contact, change).unwrap_or_else(Reply::Refused)
            }
            Command::TrainingCall(tenant, agent, scenario) => {
                self.start_training(rows, (tenant, agent), scenario).unwrap_or_else(Reply::Refused)
            }
            Command::ArchivePurged(names) => self.archive_purged(rows, &names),
            Command::Alarms { node, raised, cleared } => self.change_alarms(node, raised, &cleared),
            Command::Acknowledge(row) => self.acknowledge_alarms(row),
            Command::SecretSet { tenant, name, sealed } => {
                self.state.batch.secrets.push(((tenant, name), sealed));
                Reply::Done
            }
            Command::Jobs(queue, change) => self.change_jobs(rows, &queue, change),
            Command::DeadLetters(change) => self.change_dead_letters(rows, change),
            Command::LocalCallEnded(cdr) => self.local_call_ended(rows, *cdr),
        }
    }

    /// Fires due deadlines, at most [`limits::EXPIRED_PER_TICK`].
    fn expire(&mut self) {
        for _ in 0..limits::EXPIRED_PER_TICK {
            match self.state.deadlines.first() {
                Some((due, _)) if *due <= self.state.meta.now => {}
                _ => break,
            }
            let Some((due, deadline)) = self.state.deadlines.pop_first() else {
                break;
            };
            self.state.batch.deadlines.push((due, deadline.clone(), false));
            match self.enter_step(|| Step::for_deadline(&deadline)) {
                Ok(step) => {
                    self.fire_deadline(deadline);
                    self.leave_step(step);
                }
                // Reschedule a quarantined deadline, because dropping it would stop a periodic job permanently.
                Err(panics) => self.state.set_deadline(panics.retry_at(), deadline),
            }
        }
    }

    fn fire_deadline(&mut self, deadline: Deadline) {
        match deadline {
            Deadline::Call(call) => self.on_call_deadline(call),
            Deadline::Agent(tenant, agent) => self.on_agent_deadline(&(tenant, agent)),
            Deadline::Registration(tenant, extension) => {
                self.on_registration_deadline(&(tenant, extension));
            }
            Deadline::ImportUndo(tenant, run) => self.state.batch.undos.push((tenant, run)),
            Deadline::Voicemail(message) => self.finish_silence_check(message, false),
            Deadline::TemporaryAssignments => self.expire_temporary_assignments(),
            Deadline::Conversation(id) => self.state.batch.conversations.review.extend([id]),
            Deadline::SmsParts(id) => self.expire_sms_parts(id),
            Deadline::ConversationRouting => self.mark_channel_pools_dirty(),
            Deadline::ConversationRetention => self.state.batch.conversations.prune = true,
            Deadline::EmailIndex(tenant) => self.state.batch.conversations.backfill.extend([tenant]),
            Deadline::Wait(call) => self.on_wait_deadline(call),
            Deadline::Clearing(call) => self.on_clearing_deadline(call),
            // The flush that prunes expired rows schedules the next sweep.
            Deadline::LeadLists => self.state.batch.tasks.sweeps_lists = true,
            Deadline::Events => {
                self.state.batch.tasks.sweeps_lists = true;
                self.state.batch.prune = true;
                self.state.batch.conversations.prune = true;
                self.expire_in_memory();
            }
            Deadline::OrphanedLeg(leg) => self.on_orphaned_leg_deadline(leg),
            Deadline::SavedPosition(tenant, queue, number) => {
                self.on_saved_position_deadline((tenant, queue, number));
            }
            Deadline::Callback(id) => self.on_callback_deadline(id),
            Deadline::Usage(tenant, extension) => self.on_usage_deadline(&(tenant, extension)),
            // These are evaluated on every command.
            Deadline::Hours(..) | Deadline::Failback | Deadline::Handover | Deadline::RedateSweep => {}
            Deadline::Token(id) => self.on_token_deadline(id),
            Deadline::Subscription(tenant, by, tag) => {
                self.on_subscription_deadline((tenant, by, tag));
            }
            Deadline::BilledMinute(leg) => self.on_minute_deadline(leg),
            Deadline::DurationWarning(call, leg) => self.on_duration_warning_deadline(call, leg),
            Deadline::Duration(call, leg) => self.on_duration_deadline(call, leg),
            Deadline::Fax => self.state.batch.fax_due = true,
            Deadline::Outage(id) => {
                self.end_outage(&id);
            }
            Deadline::Ban(source, account) => self.on_ban_deadline(&(source, account)),
            // Cases are stored on disk, so they are read at the end of the command.
            Deadline::Case(tenant, kind) => {
                self.state.batch.cases.due.insert((tenant, kind));
            }
            Deadline::OrphanedCases(tenant, owner) => {
                self.state.batch.cases.removed_owners.insert((tenant, owner));
            }
            Deadline::Merge(tenant, from) => {
                self.state.batch.merges.insert((tenant, from));
            }
        }
    }

    fn execute_authored(&mut self, rows: &mut dyn Rows, authored: AuthoredCommand) -> Reply {
        // Only nodes raise the feature level, and binaries recognise that command by its first bytes, so it cannot be
        // wrapped.
        if matches!(*authored.command, Command::Authored(_) | Command::RaiseLevel { .. }) {
            return Reply::Refused(Rejection::Unreadable);
        }
        let Some(author) = self.author_name(authored.author) else {
            return Reply::Refused(Rejection::Unauthorized);
        };
        if let Some(step) = &authored.idempotency
            && let Some(reply) = self.replay_keyed_step(&*rows, step)
        {
            return reply;
        }
        self.state.batch.author = Some(author.clone());
        self.state.batch.role = self.role_of(authored.author);
        let token = match authored.author {
            Author::Admin { .. } => None,
            Author::Token(id) => Some(id),
        };
        self.state.batch.token = token;
        let reply = self.execute(rows, *authored.command);
        if let Some(step) = authored.idempotency {
            self.journal_keyed_step(rows, authored.author, *step, &reply);
        }
        if self.is_audited(&reply) {
            let refused = match &reply {
                Reply::Refused(rejection) => Some(truncate_for_audit(rejection.to_string())),
                _ => None,
            };
            let target = if authored.target.is_empty() { created_id(&reply) } else { authored.target };
            let row = AuditRow {
                at: self.state.meta.now,
                by: author,
                token,
                operation: truncate_for_audit(authored.operation),
                target: truncate_for_audit(target),
                refused,
                reason: authored.reason.map(truncate_for_audit),
                link: None,
            };
            self.write_audit(rows, row);
        }
        reply
    }
}

fn reply_key(node: NodeNumber, incarnation: IncarnationNumber, sequence: u64) -> [u8; 24] {
    let mut key = [0; 24];
    let parts = [node, incarnation, sequence].map(u64::to_be_bytes);
    key.copy_from_slice(parts.as_flattened());
    key
}

fn read_reply_key(key: &[u8]) -> Option<(NodeNumber, IncarnationNumber, u64)> {
    let mut parts = key.as_chunks::<8>().0.iter().copied().map(u64::from_be_bytes);
    Some((parts.next()?, parts.next()?, parts.next()?))
}
