//! Tests the call actor against a real state machine and fake legs. They check which requests the actor sends to the
//! legs, in which order, and which commits it waits for first.

mod admission;
mod agent_hangup;
mod dtmf_routing;
pub mod fake_legs;
mod guests;
mod menus;

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use fake_legs::{END_COMMITTED, FakeLegs};
use strowger_actors::call::CallContext;
use strowger_actors::call_limiter::CallLimiter;
use strowger_actors::call_registry::CallRegistry;
use strowger_actors::command_client::CommandClient;
use strowger_actors::ports::{LegAnswer, LegEvent};
use strowger_actors::wake::WakeHub;
use strowger_actors::wake_dispatcher::WakeDispatcher;
use strowger_kit::rows::Replica;
use strowger_kit::site;
use strowger_model::call::cdr::CdrRow;
use strowger_model::call::join::OtherLeg;
use strowger_model::call::reconcile::Audio;
use strowger_model::call::{Caller, Cause, Codec, Disposition};
use strowger_model::command::{Action, CallArrived, Command, Reply, SiteApply};
use strowger_model::encoding::decode_row;
use strowger_model::ids::{AgentId, BlobId, CallId, Extension, LegId, NodeId, QueueName};
use strowger_model::ivr::announcement::DtmfDigit;
use strowger_model::ports::{EntryMeta, Outcome, Proposal, ProposeFuture, Proposer, RequestId, RowsRead, Table};
use strowger_model::time::TimeMs;
use strowger_state::{SharedState, Wake, WakeSink};
use tokio::sync::mpsc;

/// Commits immediately, unless the test simulates a loss of quorum.
struct FakeCluster {
    replica: Mutex<(Replica, u64)>,
    no_quorum: AtomicBool,
    /// Proposals refused for lack of quorum.
    refused: AtomicU64,
}

impl FakeCluster {
    fn commit(&self, command: Vec<u8>) -> Vec<u8> {
        let mut guard = self.replica.lock().expect("lock not poisoned");
        let (replica, index) = &mut *guard;
        *index += 1;
        let request = RequestId { node: 1, incarnation: 1, sequence: *index };
        let meta = EntryMeta { index: *index, stamp_ms: 1_000_000 + *index * 10 };
        let mut replies = replica.apply(meta, &[Proposal { request, command }]);
        replies.pop().expect("one proposal has one reply")
    }

    fn state(&self) -> SharedState {
        let guard = self.replica.lock().expect("lock not poisoned");
        guard.0.state.clone()
    }

    fn cdrs(&self) -> Vec<CdrRow> {
        let guard = self.replica.lock().expect("lock not poisoned");
        let rows = guard.0.rows.scan(Table::Cdr, &[], None, 10);
        rows.iter().filter_map(|(_, value)| decode_row(value)).collect()
    }
}

struct FakeProposer(Arc<FakeCluster>);

impl Proposer for FakeProposer {
    fn propose(&self, command: Vec<u8>, _deadline: Duration) -> ProposeFuture<'_> {
        Box::pin(async move {
            if self.0.no_quorum.load(Ordering::Acquire) {
                self.0.refused.fetch_add(1, Ordering::AcqRel);
                return Outcome::NoQuorum;
            }
            Outcome::Committed(self.0.commit(command))
        })
    }

    fn retry_proposal(&self, _request: RequestId, command: Vec<u8>, deadline: Duration) -> ProposeFuture<'_> {
        // Outcomes are never unknown here, so a retry is just a new proposal.
        self.propose(command, deadline)
    }
}

struct Fixture {
    cluster: Arc<FakeCluster>,
    call_registry: CallRegistry,
    requests: mpsc::UnboundedReceiver<String>,
    limiter: CallLimiter,
    received_at: Option<TimeMs>,
}

impl Fixture {
    async fn new() -> Self {
        Self::with(site::site()).await
    }

    async fn with(site: strowger_model::site::Site) -> Self {
        let cluster = Arc::new(FakeCluster {
            replica: Mutex::new((Replica::new(), 0)),
            no_quorum: AtomicBool::new(false),
            refused: AtomicU64::new(0),
        });
        let (sender, requests) = mpsc::unbounded_channel();
        let context = CallContext {
            state: cluster.state(),
            commands: CommandClient::new(Arc::new(FakeProposer(Arc::clone(&cluster)))),
            legs: Arc::new(FakeLegs(sender)),
            node: NodeId(1),
        };
        let call_registry = CallRegistry::start(NodeId(1), context).await.expect("the call registry starts");
        let fixture = Self { cluster, call_registry, requests, limiter: CallLimiter::new(4), received_at: None };
        fixture.node_up(1);
        fixture.commit(&Command::SiteApply(SiteApply {
            site: Arc::new(site),
            text: String::new(),
            base: 0,
            times: Vec::new(),
            secrets: Vec::new(),
        }));
        fixture
    }

    fn commit(&self, command: &Command) -> Reply {
        let encoded = strowger_model::command::codec::encode_command(command);
        let reply = self.cluster.commit(encoded);
        strowger_model::command::codec::decode_reply(&reply).expect("decodable reply")
    }

    /// Commits the arrival of a call from extension 1001, and starts its actor.
    async fn call(&self, to: &str) -> (CallId, LegId) {
        let (call, leg) = self.arrive(to);
        let permit = self.limiter.try_acquire().expect("a free permit");
        self.call_registry.admit(call, leg, permit).await;
        (call, leg)
    }

    /// Commits the arrival of a call from extension 1001, without starting an actor.
    fn arrive(&self, to: &str) -> (CallId, LegId) {
        self.arrive_from(Caller::from_extension(Extension::from("1001")), to)
    }

    fn arrive_from(&self, from: Caller, to: &str) -> (CallId, LegId) {
        // The call arrives at node 2, if a test has started it.
        let state = self.cluster.state();
        let on_node_2 = state
            .read()
            .addresses
            .values()
            .find(|row| row.holder == Some(NodeId(2)))
            .map(|row| (row.address, NodeId(2)));
        let (address, node) = on_node_2.unwrap_or((site::address(1), NodeId(1)));
        let epoch = state.read().addresses[&address].epoch;
        let reply = self.commit(&Command::CallArrived(CallArrived {
            tenant: site::tenant(),
            address,
            node,
            epoch,
            data: Default::default(),
            is_guest: !from.is_authenticated(),
            received_at: self.received_at,
            source: None,
            ack: Default::default(),
            from,
            to: to.to_owned(),
            sip_call_id: String::from("caller"),
            remote: None,
            called: None,
            checkpoint: Some(b"invite".to_vec()),
            replaces: None,
            external_numbers: Vec::new(),
        }));
        let Reply::Call { call, leg } = reply else {
            panic!("not admitted: {reply:?}");
        };
        (call, leg)
    }

    fn sign_in(&self, agent: &str) {
        self.commit(&Command::Act {
            id: String::new(),
            tenant: site::tenant(),
            action: Action::SignIn { agent: AgentId::from(agent), extension: None },
        });
    }

    /// Sets up a queued call in which the caller hears the greeting while agent Eve's phone rings.
    async fn queued(&mut self) -> (CallId, LegId, LegId) {
        self.sign_in("eve");
        let (call, caller) = self.call("4008").await;
        let far = self.far_leg(call);
        let (c, f) = (caller.n(), far.n());
        self.expect(&[&format!("build_answer {c}"), &format!("invite {f}")]).await;
        self.event(call, caller, answer());
        self.expect(&[&format!("answer {c}"), &format!("hear {c} prompt")]).await;
        self.event(call, far, LegEvent::Alerting { early_media: false });
        (call, caller, far)
    }

    /// Sets up a call that is bridged to a statically configured device.
    async fn bridged(&mut self) -> (CallId, LegId, LegId) {
        let (call, caller) = self.call("1090").await;
        let far = self.far_leg(call);
        let (c, f) = (caller.n(), far.n());
        self.expect(&[&format!("invite {f}")]).await;
        self.event(call, far, answer());
        self.expect(&[&format!("build_answer {c}")]).await;
        self.event(call, caller, answer());
        let expected =
            [format!("confirm {f}"), format!("answer {c}"), format!("hear {f} bridge"), format!("hear {c} bridge")];
        self.expect(&expected.each_ref().map(String::as_str)).await;
        (call, caller, far)
    }

    /// Restarts the node, which keeps its calls under a new epoch, and wakes this call's actor.
    fn restart_node(&self, call: CallId) {
        self.node_up(2);
        self.call_registry.wake(&Wake::Call(call));
    }

    fn node_up(&self, incarnation: u64) {
        self.commit(&Command::NodeUp {
            node: NodeId(1),
            incarnation,
            address: site::address(1),
            version: String::from("1"),
            level: strowger_model::ports::FEATURE_LEVEL,
            witness: false,
        });
    }

    fn event(&self, call: CallId, leg: LegId, event: LegEvent) {
        assert!(self.call_registry.send_leg_event(call, leg, event), "the call has an actor");
    }

    /// Asserts the next requests to the legs, in any order.
    async fn expect(&mut self, expected: &[&str]) {
        let mut received: Vec<String> = Vec::new();
        while received.len() < expected.len() {
            let next = tokio::time::timeout(Duration::from_secs(10), self.requests.recv()).await;
            let next = next.ok().flatten().unwrap_or_else(|| {
                panic!("expected {expected:?}, got only {received:?}");
            });
            if !fake_legs::is_routine(&next) || expected.contains(&next.as_str()) {
                received.push(next);
            }
        }
        let mut expected: Vec<&str> = expected.to_vec();
        expected.sort_unstable();
        received.sort_unstable();
        assert_eq!(received, expected);
    }

    /// Entries committed so far.
    fn commits(&self) -> u64 {
        let guard = self.cluster.replica.lock();
        guard.expect("lock not poisoned").1
    }

    /// Waits until the call's end is committed.
    async fn wait_for_end(&self, call: CallId) {
        while self.cluster.state().read().calls.contains_key(&call) {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    }

    fn far_leg(&self, call: CallId) -> LegId {
        let state = self.cluster.state();
        let state = state.read();
        state.calls[&call].legs.last().expect("a call has legs").id
    }
}

fn answer() -> LegEvent {
    LegEvent::Answered(LegAnswer {
        sip_call_id: String::from("far"),
        remote: None,
        codec: Codec::Pcmu,
        checkpoint: vec![1],
        is_secure: false,
    })
}

fn ended(cause: Cause) -> LegEvent {
    LegEvent::Ended { sip_call_id: String::from("x"), cause, forward: Vec::new(), failed_address: None, quality: None }
}

#[tokio::test]
async fn call_to_a_fixed_device_rings_bridges_and_writes_a_cdr() {
    let mut fixture = Fixture::new().await;
    let (call, caller) = fixture.call("1090").await;
    let far = fixture.far_leg(call);
    let (c, f) = (caller.n(), far.n());
    fixture.expect(&[&format!("invite {f}")]).await;
    fixture.event(call, far, LegEvent::Alerting { early_media: false });
    fixture.expect(&[&format!("alert {c}")]).await;
    fixture.event(call, far, answer());
    fixture.expect(&[&format!("build_answer {c}")]).await;
    let before = fixture.commits();
    fixture.event(call, caller, answer());
    let expected =
        [format!("confirm {f}"), format!("answer {c}"), format!("hear {f} bridge"), format!("hear {c} bridge")];
    fixture.expect(&expected.each_ref().map(String::as_str)).await;
    assert_eq!(fixture.commits(), before + 1, "both answers are one commit");
    fixture.event(call, caller, ended(Cause::NORMAL));
    let expected = [format!("forget {c}"), format!("end {f} 200")];
    fixture.expect(&expected.each_ref().map(String::as_str)).await;
    fixture.event(call, far, ended(Cause::NORMAL));
    fixture.expect(&[&format!("forget {f}")]).await;
    fixture.wait_for_end(call).await;
    assert_eq!(fixture.commits(), before + 2, "both ends are one commit");
    let cdrs = fixture.cluster.cdrs();
    assert_eq!(cdrs.len(), 1);
    assert_eq!(cdrs[0].disposition, Disposition::Answered);
}

#[tokio::test]
async fn answer_is_held_back_until_quorum_returns() {
    let mut fixture = Fixture::new().await;
    let (call, caller) = fixture.call("1090").await;
    let far = fixture.far_leg(call);
    fixture.expect(&[&format!("invite {}", far.n())]).await;
    fixture.cluster.no_quorum.store(true, Ordering::Release);
    fixture.event(call, far, answer());
    let (c, f) = (caller.n(), far.n());
    fixture.expect(&[&format!("build_answer {c}")]).await;
    fixture.event(call, caller, answer());
    // Long enough for the proposal to have failed more than once.
    tokio::time::sleep(strowger_actors::limits::RETRY_DELAY * 3).await;
    assert!(fixture.requests.try_recv().is_err(), "an answer was confirmed without its commit");
    fixture.cluster.no_quorum.store(false, Ordering::Release);
    let expected =
        [format!("confirm {f}"), format!("answer {c}"), format!("hear {f} bridge"), format!("hear {c} bridge")];
    fixture.expect(&expected.each_ref().map(String::as_str)).await;
}

#[tokio::test]
async fn bye_is_answered_only_after_end_is_committed() {
    let mut fixture = Fixture::new().await;
    let (call, caller, far) = fixture.bridged().await;
    let (c, f) = (caller.n(), far.n());
    fixture.cluster.no_quorum.store(true, Ordering::Release);
    fixture.event(call, caller, ended(Cause::NORMAL));
    let expected = [format!("forget {c}"), format!("end {f} 200")];
    fixture.expect(&expected.each_ref().map(String::as_str)).await;
    // Long enough for the proposal to have failed more than once.
    tokio::time::sleep(strowger_actors::limits::RETRY_DELAY * 3).await;
    assert!(fixture.requests.try_recv().is_err(), "the BYE was answered before its commit");
    fixture.cluster.no_quorum.store(false, Ordering::Release);
    fixture.expect(&[&format!("{END_COMMITTED} {c}")]).await;
}

#[tokio::test]
async fn joined_leg_moves_to_the_other_calls_actor() {
    let mut fixture = Fixture::new().await;
    let (call, caller, far) = fixture.bridged().await;
    let (other, leg, consulted) = fixture.bridged().await;
    let (c, f, a) = (caller.n(), far.n(), consulted.n());
    let referred = LegEvent::Referred { request: 5, to: String::new(), replaces: Some(OtherLeg { call: other, leg }) };
    fixture.event(call, caller, referred);
    let expected = [
        format!("hear {f} bridge"),
        format!("report {c} 200"),
        format!("hear {c} silence"),
        format!("resume {a}"),
        format!("hear {a} bridge"),
    ];
    fixture.expect(&expected.each_ref().map(String::as_str)).await;
    // Nothing is sent for the leg that has left.
    fixture.call_registry.wake(&Wake::Call(other));
    let expected = [format!("hear {c} silence"), format!("end {c} 200")];
    fixture.expect(&expected.each_ref().map(String::as_str)).await;
    fixture.event(other, leg, ended(Cause::NORMAL));
    fixture.expect(&[&format!("forget {c}")]).await;
    fixture.wait_for_end(other).await;
}

#[tokio::test]
async fn transferee_survives_an_immediate_transferor_hangup() {
    let mut fixture = Fixture::new().await;
    let (call, caller, far) = fixture.bridged().await;
    let (request, to) = (5, String::from("1090"));
    let replaces = None;
    fixture.event(call, far, LegEvent::Referred { request, to, replaces });
    fixture.event(call, far, ended(Cause::NORMAL));
    fixture.expect(&[&format!("forget {}", far.n())]).await;
    let next = fixture.requests.recv().await;
    assert_ne!(next, Some(format!("end {} 200", caller.n())));
}

#[tokio::test]
async fn slow_far_end_does_not_delay_end_of_call() {
    let mut fixture = Fixture::new().await;
    let (call, caller, far) = fixture.bridged().await;
    let (c, f) = (caller.n(), far.n());
    let before = fixture.commits();
    fixture.event(call, caller, ended(Cause::NORMAL));
    let expected = [format!("forget {c}"), format!("end {f} 200")];
    fixture.expect(&expected.each_ref().map(String::as_str)).await;
    // The caller's end is committed although the far end does not respond.
    while fixture.commits() == before {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    fixture.event(call, far, ended(Cause::NORMAL));
    fixture.expect(&[&format!("forget {f}")]).await;
    fixture.wait_for_end(call).await;
    assert_eq!(fixture.cluster.cdrs().len(), 1);
}

#[tokio::test]
async fn hangup_during_answer_writes_one_cdr() {
    let mut fixture = Fixture::new().await;
    let (call, caller) = fixture.call("1090").await;
    let far = fixture.far_leg(call);
    let (c, f) = (caller.n(), far.n());
    fixture.expect(&[&format!("invite {f}")]).await;
    fixture.event(call, far, answer());
    fixture.expect(&[&format!("build_answer {c}")]).await;
    // The caller cancels while the answer is in progress.
    fixture.event(call, caller, ended(Cause::CANCELLED));
    fixture.expect(&[&format!("forget {c}"), &format!("end {f} 200")]).await;
    fixture.event(call, far, ended(Cause::NORMAL));
    fixture.expect(&[&format!("forget {f}")]).await;
    fixture.wait_for_end(call).await;
    let cdrs = fixture.cluster.cdrs();
    assert_eq!(cdrs.len(), 1);
    assert_eq!(cdrs[0].disposition, Disposition::Abandoned);
}

#[tokio::test]
async fn legs_of_call_lost_with_node_are_dropped_silently() {
    let mut fixture = Fixture::new().await;
    let (call, caller) = fixture.call("1090").await;
    let far = fixture.far_leg(call);
    fixture.expect(&[&format!("invite {}", far.n())]).await;
    fixture.commit(&Command::NodeDown { node: NodeId(1), incarnation: 1 });
    fixture.call_registry.wake(&Wake::Call(call));
    // The new holder of the service address now handles SIP for these legs. A message from this node could contradict
    // it.
    let discarded = [caller, far].map(|leg| format!("forget {}", leg.n()));
    fixture.expect(&discarded.each_ref().map(String::as_str)).await;
    let orphans: Vec<LegId> = fixture.cluster.state().read().orphaned_legs.keys().copied().collect();
    assert_eq!(orphans, [caller, far], "the legs are ended as orphans");
    let cdrs = fixture.cluster.cdrs();
    assert_eq!(cdrs.len(), 1);
    assert_eq!(cdrs[0].disposition, Disposition::NodeLost);
}

#[tokio::test]
async fn caller_is_released_if_the_call_ends_before_admission() {
    let mut fixture = Fixture::new().await;
    let address = site::address(1);
    let (call, caller) = fixture.arrive("1090");
    fixture.commit(&Command::Act { id: String::new(), tenant: site::tenant(), action: Action::Hangup { call } });
    fixture.commit(&Command::NodeDown { node: NodeId(1), incarnation: 1 });
    assert_eq!(fixture.cluster.state().read().holder(address), None);
    let permit = fixture.limiter.try_acquire().expect("a free permit");
    fixture.call_registry.admit(call, caller, permit).await;
    fixture.expect(&[&format!("end {} 200", caller.n())]).await;
    fixture.event(call, caller, ended(Cause::NORMAL));
    fixture.expect(&[&format!("forget {}", caller.n())]).await;
}

#[tokio::test]
async fn unadmitted_call_fails_without_ringing() {
    let mut fixture = Fixture::new().await;
    let (call, caller) = fixture.arrive("1090");
    // `WakeDispatcher::sweep` has found the call without an actor.
    fixture.call_registry.ensure_actor(call, fixture.limiter.try_acquire()).await;
    fixture.expect(&[&format!("end {} 503", caller.n())]).await;
    fixture.wait_for_end(call).await;
    let cdrs = fixture.cluster.cdrs();
    assert_eq!(cdrs.len(), 1);
    assert_eq!(cdrs[0].disposition, Disposition::Failed);
    while let Ok(request) = fixture.requests.try_recv() {
        assert!(!request.starts_with("invite"), "{request}");
    }
}

#[tokio::test]
async fn bridged_legs_are_discarded_and_resumed_after_epoch_change() {
    let mut fixture = Fixture::new().await;
    let (call, caller, far) = fixture.bridged().await;
    let (c, f) = (caller.n(), far.n());
    fixture.restart_node(call);
    fixture.expect(&[&format!("forget {c}"), &format!("forget {f}")]).await;
    let resumed =
        [format!("resume {c}"), format!("resume {f}"), format!("hear {c} bridge"), format!("hear {f} bridge")];
    let resumed: Vec<&str> = resumed.iter().map(String::as_str).collect();
    fixture.expect(&resumed).await;
    fixture.event(call, far, ended(Cause::NORMAL));
    fixture.expect(&[&format!("forget {f}"), &format!("end {c} 200")]).await;
    fixture.event(call, caller, ended(Cause::NORMAL));
    fixture.expect(&[&format!("forget {c}")]).await;
    fixture.wait_for_end(call).await;
    let cdrs = fixture.cluster.cdrs();
    assert_eq!(cdrs.len(), 1);
    assert_eq!(cdrs[0].disposition, Disposition::Answered);
}

#[tokio::test(start_paused = true)]
async fn restarted_node_resumes_no_call_until_its_node_up_commits() {
    let mut fixture = Fixture::new().await;
    let (call, caller) = fixture.arrive("1090");
    fixture.restart_node(call);
    let dispatcher = WakeDispatcher {
        node: NodeId(1),
        incarnation: 3,
        state: fixture.cluster.state(),
        call_registry: fixture.call_registry.clone(),
        limiter: fixture.limiter.clone(),
    };
    let mut wakes = WakeHub::default();
    tokio::spawn(dispatcher.clone().dispatch(wakes.clone()));
    tokio::spawn(dispatcher.sweep());
    // The node is in its third incarnation, but has applied only the second's `NodeUp`. Log entries that it has not
    // applied yet may reassign the call to another node.
    wakes.wake(vec![Wake::Call(call)]);
    tokio::time::sleep(Duration::from_secs(10)).await;
    assert!(!fixture.call_registry.contains(call), "sweeps skip the call");
    fixture.node_up(3);
    wakes.wake(vec![Wake::Call(call)]);
    let far = fixture.far_leg(call);
    let expected = [format!("resume {}", caller.n()), format!("invite {}", far.n())];
    fixture.expect(&expected.each_ref().map(String::as_str)).await;
}

#[tokio::test]
async fn former_owner_retries_leg_end_until_committed() {
    let mut fixture = Fixture::new().await;
    let (call, caller, far) = fixture.bridged().await;
    let (c, f) = (caller.n(), far.n());
    fixture.cluster.no_quorum.store(true, Ordering::Release);
    fixture.event(call, caller, ended(Cause::NORMAL));
    let hung_up = [format!("forget {c}"), format!("end {f} 200")];
    fixture.expect(&hung_up.each_ref().map(String::as_str)).await;
    fixture.restart_node(call);
    let resumed = [
        format!("forget {c}"),
        format!("forget {f}"),
        format!("resume {c}"),
        format!("resume {f}"),
        format!("hear {c} bridge"),
        format!("hear {f} bridge"),
    ];
    fixture.expect(&resumed.each_ref().map(String::as_str)).await;
    let refused = || fixture.cluster.refused.load(Ordering::Acquire);
    let before = refused();
    let retried = async {
        while refused() == before {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    let retried = tokio::time::timeout(Duration::from_secs(10), retried).await;
    retried.expect("the observation is proposed again");
    fixture.cluster.no_quorum.store(false, Ordering::Release);
    let clearing = [format!("hear {c} silence"), format!("end {f} 200"), format!("hear {f} silence")];
    fixture.expect(&clearing.each_ref().map(String::as_str)).await;
    fixture.event(call, far, ended(Cause::NORMAL));
    let teardown = [format!("forget {f}"), format!("end {c} 200"), format!("forget {f}")];
    fixture.expect(&teardown.each_ref().map(String::as_str)).await;
    fixture.event(call, caller, ended(Cause::NORMAL));
    fixture.expect(&[&format!("forget {c}")]).await;
    assert_eq!(fixture.cluster.cdrs().len(), 1);
}

#[tokio::test]
async fn reinvite_is_answered_after_its_commit() {
    let mut fixture = Fixture::new().await;
    let (call, _) = fixture.call("1090").await;
    let far = fixture.far_leg(call);
    fixture.expect(&[&format!("invite {}", far.n())]).await;
    let reinvite = LegEvent::Reinvited { held: true, codec: None, checkpoint: vec![2] };
    fixture.event(call, far, reinvite);
    fixture.expect(&[&format!("agree {} true", far.n())]).await;
    let state = fixture.cluster.state();
    assert!(state.read().calls[&call].leg(far).is_some_and(|leg| leg.held));
}

#[tokio::test]
async fn phones_are_cancelled_before_callers_end_is_committed() {
    let mut fixture = Fixture::new().await;
    let (call, caller, far) = fixture.queued().await;
    let (c, f) = (caller.n(), far.n());
    fixture.cluster.no_quorum.store(true, Ordering::Release);
    fixture.event(call, caller, ended(Cause::NORMAL));
    fixture.expect(&[&format!("forget {c}"), &format!("end {f} 200")]).await;
    // The phone's answer crosses the CANCEL.
    fixture.event(call, far, answer());
    fixture.cluster.no_quorum.store(false, Ordering::Release);
    while fixture.cluster.cdrs().is_empty() {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    let state = fixture.cluster.state();
    let dialog = state.read().calls[&call].leg(far).map(|leg| leg.checkpoint.clone());
    assert_eq!(dialog, Some(Some(vec![1])), "a new owner could end the leg");
    fixture.event(call, far, ended(Cause::NORMAL));
    fixture.expect(&[&format!("forget {f}")]).await;
    fixture.wait_for_end(call).await;
    let cdrs = fixture.cluster.cdrs();
    assert_eq!(cdrs.len(), 1);
    assert_eq!(cdrs[0].disposition, Disposition::Abandoned);
    let eve = (site::tenant(), AgentId::from("eve"));
    assert_eq!(state.read().agents[&eve].missed, 0);
}

#[tokio::test]
async fn agent_whisper_plays_before_the_bridge() {
    for skips_by_dtmf in [false, true] {
        let mut config = site::site();
        let blob = BlobId([8; 32]);
        let spec = config.queues.get_mut(&QueueName::from("support"));
        spec.expect("configured queue").agent_announcement = Some(blob);
        let mut fixture = Fixture::with(config).await;
        let (call, caller, far) = fixture.queued().await;
        let (c, f) = (caller.n(), far.n());
        fixture.event(call, far, answer());
        fixture.expect(&[&format!("confirm {f}"), &format!("hear {f} whisper")]).await;
        // The greeting is over: the caller hears music, not yet the agent.
        fixture.event(call, caller, LegEvent::Played(Audio::Prompt(BlobId([1; 32]))));
        fixture.expect(&[&format!("hear {c} music")]).await;
        let before = fixture.commits();
        let digit = DtmfDigit::parse('#').expect("valid DTMF digit");
        let whisper_end = if skips_by_dtmf { LegEvent::Dtmf(digit) } else { LegEvent::Played(Audio::Whisper(blob)) };
        fixture.event(call, far, whisper_end);
        fixture.expect(&[&format!("hear {f} bridge"), &format!("hear {c} bridge")]).await;
        // The actor bridges the legs before it commits the end of the whisper, so wait for that commit.
        while fixture.commits() == before {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        let state = fixture.cluster.state();
        assert_eq!(state.read().calls[&call].whisper_leg(), None);
    }
}

#[tokio::test]
async fn offer_of_an_abandoned_call_neither_rings_nor_counts_as_missed() {
    let mut fixture = Fixture::new().await;
    let (call, caller) = fixture.call("4008").await;
    let c = caller.n();
    fixture.expect(&[&format!("build_answer {c}")]).await;
    fixture.event(call, caller, answer());
    fixture.expect(&[&format!("answer {c}"), &format!("hear {c} prompt")]).await;
    // The offer is committed, and the caller hangs up before the actor reconciles.
    fixture.sign_in("eve");
    let far = fixture.far_leg(call);
    assert_ne!(far, caller);
    fixture.event(call, caller, ended(Cause::NORMAL));
    fixture.expect(&[&format!("forget {c}"), &format!("end {} 200", far.n())]).await;
    fixture.wait_for_end(call).await;
    assert_eq!(fixture.cluster.cdrs()[0].disposition, Disposition::Abandoned);
    let state = fixture.cluster.state();
    let eve = (site::tenant(), AgentId::from("eve"));
    assert_eq!(state.read().agents[&eve].missed, 0);
}
