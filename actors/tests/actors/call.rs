//! The call actor, against a real state machine and fake legs: which requests the legs get, in which order, and after
//! which commit.

mod admission;
mod keys;
mod menus;
mod strangers;
mod talks;
pub mod told;

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use strowger_actors::call::CallContext;
use strowger_actors::call_limiter::CallLimiter;
use strowger_actors::call_registry::CallRegistry;
use strowger_actors::command_client::CommandClient;
use strowger_actors::ports::{LegAnswer, LegEvent};
use strowger_actors::wake::WakeHub;
use strowger_actors::wake_dispatcher::WakeDispatcher;
use strowger_kit::rows::Copy;
use strowger_kit::site;
use strowger_model::call::cdr::CdrRow;
use strowger_model::call::join::OtherLeg;
use strowger_model::call::reconcile::Audio;
use strowger_model::call::{Caller, Cause, Codec, Disposition};
use strowger_model::command::{Action, CallArrived, Command, Reply, SiteApply};
use strowger_model::encoding::decode_row;
use strowger_model::ids::{AgentId, BlobId, CallId, Extension, LegId, NodeId, QueueName};
use strowger_model::ivr::speech::DtmfDigit;
use strowger_model::ports::{EntryMeta, Outcome, Proposal, ProposeFuture, Proposer, RequestId, RowsRead, Table};
use strowger_model::time::TimeMs;
use strowger_state::{SharedState, Wake, WakeSink};
use tokio::sync::mpsc;
use told::{KNOWN, Told};

/// Commits immediately, unless the test simulates a loss of quorum.
struct Exchange {
    copy: Mutex<(Copy, u64)>,
    cut_off: AtomicBool,
    /// Proposals refused for lack of quorum.
    refused: AtomicU64,
}

impl Exchange {
    fn commit(&self, command: Vec<u8>) -> Vec<u8> {
        let mut guard = self.copy.lock().expect("lock not poisoned");
        let (copy, index) = &mut *guard;
        *index += 1;
        let request = RequestId { node: 1, incarnation: 1, sequence: *index };
        let meta = EntryMeta { index: *index, stamp_ms: 1_000_000 + *index * 10 };
        let mut replies = copy.apply(meta, &[Proposal { request, command }]);
        replies.pop().expect("one proposal has one reply")
    }

    fn state(&self) -> SharedState {
        let guard = self.copy.lock().expect("lock not poisoned");
        guard.0.state.clone()
    }

    fn records(&self) -> Vec<CdrRow> {
        let guard = self.copy.lock().expect("lock not poisoned");
        let rows = guard.0.rows.scan(Table::Cdr, &[], None, 10);
        rows.iter().filter_map(|(_, value)| decode_row(value)).collect()
    }
}

struct Door(Arc<Exchange>);

impl Proposer for Door {
    fn propose(&self, command: Vec<u8>, _deadline: Duration) -> ProposeFuture<'_> {
        Box::pin(async move {
            if self.0.cut_off.load(Ordering::Acquire) {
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

struct Bench {
    exchange: Arc<Exchange>,
    call_registry: CallRegistry,
    told: mpsc::UnboundedReceiver<String>,
    limiter: CallLimiter,
    received_at: Option<TimeMs>,
}

impl Bench {
    async fn new() -> Self {
        Self::with(site::site()).await
    }

    async fn with(site: strowger_model::site::Site) -> Self {
        let exchange = Arc::new(Exchange {
            copy: Mutex::new((Copy::new(), 0)),
            cut_off: AtomicBool::new(false),
            refused: AtomicU64::new(0),
        });
        let (sender, told) = mpsc::unbounded_channel();
        let context = CallContext {
            state: exchange.state(),
            commands: CommandClient::new(Arc::new(Door(Arc::clone(&exchange)))),
            legs: Arc::new(Told(sender)),
            node: NodeId(1),
        };
        let call_registry =
            CallRegistry::start(NodeId(1), context).await.expect("the call registry starts");
        let bench = Self { exchange, call_registry, told, limiter: CallLimiter::new(4), received_at: None };
        bench.begin_life(1);
        bench.commit(&Command::SiteApply(SiteApply {
            site: Arc::new(site),
            text: String::new(),
            base: 0,
            times: Vec::new(),
            secrets: Vec::new(),
        }));
        bench
    }

    fn commit(&self, command: &Command) -> Reply {
        let encoded = strowger_model::command::codec::encode_command(command);
        let reply = self.exchange.commit(encoded);
        strowger_model::command::codec::decode_reply(&reply).expect("decodable reply")
    }

    /// A call from extension 1001, with an actor.
    async fn call(&self, to: &str) -> (CallId, LegId) {
        let (call, leg) = self.arrive(to);
        let permit = self.limiter.try_acquire().expect("a free permit");
        self.call_registry.admit(call, leg, permit).await;
        (call, leg)
    }

    /// A call from extension 1001.
    fn arrive(&self, to: &str) -> (CallId, LegId) {
        self.arrive_from(Caller::from_extension(Extension::from("1001")), to)
    }

    fn arrive_from(&self, from: Caller, to: &str) -> (CallId, LegId) {
        // The call arrives at node 2, if a test has started it.
        let state = self.exchange.state();
        let elsewhere = state
            .read()
            .addresses
            .values()
            .find(|row| row.holder == Some(NodeId(2)))
            .map(|row| (row.address, NodeId(2)));
        let (address, node) = elsewhere.unwrap_or((site::address(1), NodeId(1)));
        let epoch = state.read().addresses[&address].epoch;
        let reply = self.commit(&Command::CallArrived(CallArrived {
            tenant: site::tenant(),
            address,
            node,
            epoch,
            data: Default::default(),
            is_stranger: !from.is_authenticated(),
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
            known_as: Vec::new(),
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

    /// A queued caller to whom the greeting is playing, while Eve's phone rings.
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

    /// A caller bridged to a fixed device.
    async fn bridged(&mut self) -> (CallId, LegId, LegId) {
        let (call, caller) = self.call("1090").await;
        let far = self.far_leg(call);
        let (c, f) = (caller.n(), far.n());
        self.expect(&[&format!("invite {f}")]).await;
        self.event(call, far, answer());
        self.expect(&[&format!("build_answer {c}")]).await;
        self.event(call, caller, answer());
        let wanted =
            [format!("confirm {f}"), format!("answer {c}"), format!("hear {f} bridge"), format!("hear {c} bridge")];
        self.expect(&wanted.each_ref().map(String::as_str)).await;
        (call, caller, far)
    }

    /// Restarts the node, which keeps its calls under a new epoch, and wakes this call's actor.
    fn live_anew(&self, call: CallId) {
        self.begin_life(2);
        self.call_registry.wake(&Wake::Call(call));
    }

    fn begin_life(&self, incarnation: u64) {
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
    async fn expect(&mut self, wanted: &[&str]) {
        let mut seen: Vec<String> = Vec::new();
        while seen.len() < wanted.len() {
            let next = tokio::time::timeout(Duration::from_secs(10), self.told.recv()).await;
            let next = next.ok().flatten().unwrap_or_else(|| {
                panic!("expected {wanted:?}, got only {seen:?}");
            });
            if !told::is_common(&next) || wanted.contains(&next.as_str()) {
                seen.push(next);
            }
        }
        let mut wanted: Vec<&str> = wanted.to_vec();
        wanted.sort_unstable();
        seen.sort_unstable();
        assert_eq!(seen, wanted);
    }

    /// Entries committed so far.
    fn commits(&self) -> u64 {
        let guard = self.exchange.copy.lock();
        guard.expect("lock not poisoned").1
    }

    /// Waits until the call's end is committed.
    async fn over(&self, call: CallId) {
        while self.exchange.state().read().calls.contains_key(&call) {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    }

    fn far_leg(&self, call: CallId) -> LegId {
        let state = self.exchange.state();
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
    LegEvent::Ended { sip_call_id: String::from("x"), cause, forward: Vec::new(), other_than: None, quality: None }
}

#[tokio::test]
async fn a_call_to_a_fixed_device_from_ringing_to_its_record() {
    let mut bench = Bench::new().await;
    let (call, caller) = bench.call("1090").await;
    let far = bench.far_leg(call);
    let (c, f) = (caller.n(), far.n());
    bench.expect(&[&format!("invite {f}")]).await;
    bench.event(call, far, LegEvent::Alerting { early_media: false });
    bench.expect(&[&format!("alert {c}")]).await;
    bench.event(call, far, answer());
    bench.expect(&[&format!("build_answer {c}")]).await;
    let before = bench.commits();
    bench.event(call, caller, answer());
    let wanted =
        [format!("confirm {f}"), format!("answer {c}"), format!("hear {f} bridge"), format!("hear {c} bridge")];
    bench.expect(&wanted.each_ref().map(String::as_str)).await;
    assert_eq!(bench.commits(), before + 1, "both answers are one commit");
    bench.event(call, caller, ended(Cause::NORMAL));
    let wanted = [format!("forget {c}"), format!("end {f} 200")];
    bench.expect(&wanted.each_ref().map(String::as_str)).await;
    bench.event(call, far, ended(Cause::NORMAL));
    bench.expect(&[&format!("forget {f}")]).await;
    bench.over(call).await;
    assert_eq!(bench.commits(), before + 2, "both ends are one commit");
    let records = bench.exchange.records();
    assert_eq!(records.len(), 1);
    assert_eq!(records[0].disposition, Disposition::Answered);
}

#[tokio::test]
async fn without_a_majority_nothing_is_confirmed_and_nothing_is_lost() {
    let mut bench = Bench::new().await;
    let (call, caller) = bench.call("1090").await;
    let far = bench.far_leg(call);
    bench.expect(&[&format!("invite {}", far.n())]).await;
    bench.exchange.cut_off.store(true, Ordering::Release);
    bench.event(call, far, answer());
    let (c, f) = (caller.n(), far.n());
    bench.expect(&[&format!("build_answer {c}")]).await;
    bench.event(call, caller, answer());
    // Long enough for the proposal to have failed more than once.
    tokio::time::sleep(strowger_actors::limits::RETRY * 3).await;
    assert!(bench.told.try_recv().is_err(), "an answer was confirmed without its commit");
    bench.exchange.cut_off.store(false, Ordering::Release);
    let wanted =
        [format!("confirm {f}"), format!("answer {c}"), format!("hear {f} bridge"), format!("hear {c} bridge")];
    bench.expect(&wanted.each_ref().map(String::as_str)).await;
}

#[tokio::test]
async fn bye_is_answered_only_after_end_is_committed() {
    let mut bench = Bench::new().await;
    let (call, caller, far) = bench.bridged().await;
    let (c, f) = (caller.n(), far.n());
    bench.exchange.cut_off.store(true, Ordering::Release);
    bench.event(call, caller, ended(Cause::NORMAL));
    let wanted = [format!("forget {c}"), format!("end {f} 200")];
    bench.expect(&wanted.each_ref().map(String::as_str)).await;
    // Long enough for the proposal to have failed more than once.
    tokio::time::sleep(strowger_actors::limits::RETRY * 3).await;
    assert!(bench.told.try_recv().is_err(), "the BYE was answered before its commit");
    bench.exchange.cut_off.store(false, Ordering::Release);
    bench.expect(&[&format!("{KNOWN} {c}")]).await;
}

#[tokio::test]
async fn leg_that_joins_another_call_goes_to_its_actor() {
    let mut bench = Bench::new().await;
    let (call, caller, far) = bench.bridged().await;
    let (other, leg, asked) = bench.bridged().await;
    let (c, f, a) = (caller.n(), far.n(), asked.n());
    let referred = LegEvent::Referred { request: 5, to: String::new(), joins: Some(OtherLeg { call: other, leg }) };
    bench.event(call, caller, referred);
    let wanted = [
        format!("hear {f} bridge"),
        format!("report {c} 200"),
        format!("hear {c} silence"),
        format!("resume {a}"),
        format!("hear {a} bridge"),
    ];
    bench.expect(&wanted.each_ref().map(String::as_str)).await;
    // Nothing is sent for the leg that has left.
    bench.call_registry.wake(&Wake::Call(other));
    let wanted = [format!("hear {c} silence"), format!("end {c} 200")];
    bench.expect(&wanted.each_ref().map(String::as_str)).await;
    bench.event(other, leg, ended(Cause::NORMAL));
    bench.expect(&[&format!("forget {c}")]).await;
    bench.over(other).await;
}

#[tokio::test]
async fn party_passed_on_by_phone_that_hangs_up_at_once_stays() {
    let mut bench = Bench::new().await;
    let (call, caller, far) = bench.bridged().await;
    let (request, to) = (5, String::from("1090"));
    let joins = None;
    bench.event(call, far, LegEvent::Referred { request, to, joins });
    bench.event(call, far, ended(Cause::NORMAL));
    bench.expect(&[&format!("forget {}", far.n())]).await;
    let next = bench.told.recv().await;
    assert_ne!(next, Some(format!("end {} 200", caller.n())));
}

#[tokio::test]
async fn slow_far_end_does_not_delay_end_of_call() {
    let mut bench = Bench::new().await;
    let (call, caller, far) = bench.bridged().await;
    let (c, f) = (caller.n(), far.n());
    let before = bench.commits();
    bench.event(call, caller, ended(Cause::NORMAL));
    let wanted = [format!("forget {c}"), format!("end {f} 200")];
    bench.expect(&wanted.each_ref().map(String::as_str)).await;
    // The caller's end is committed although the far end does not respond.
    while bench.commits() == before {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    bench.event(call, far, ended(Cause::NORMAL));
    bench.expect(&[&format!("forget {f}")]).await;
    bench.over(call).await;
    assert_eq!(bench.exchange.records().len(), 1);
}

#[tokio::test]
async fn caller_leaving_during_answer_leaves_one_record() {
    let mut bench = Bench::new().await;
    let (call, caller) = bench.call("1090").await;
    let far = bench.far_leg(call);
    let (c, f) = (caller.n(), far.n());
    bench.expect(&[&format!("invite {f}")]).await;
    bench.event(call, far, answer());
    bench.expect(&[&format!("build_answer {c}")]).await;
    // The caller cancels while the answer is in progress.
    bench.event(call, caller, ended(Cause::CANCELLED));
    bench.expect(&[&format!("forget {c}"), &format!("end {f} 200")]).await;
    bench.event(call, far, ended(Cause::NORMAL));
    bench.expect(&[&format!("forget {f}")]).await;
    bench.over(call).await;
    let records = bench.exchange.records();
    assert_eq!(records.len(), 1);
    assert_eq!(records[0].disposition, Disposition::Abandoned);
}

#[tokio::test]
async fn legs_of_call_lost_with_node_are_dropped_silently() {
    let mut bench = Bench::new().await;
    let (call, caller) = bench.call("1090").await;
    let far = bench.far_leg(call);
    bench.expect(&[&format!("invite {}", far.n())]).await;
    bench.commit(&Command::NodeDown { node: NodeId(1), incarnation: 1 });
    bench.call_registry.wake(&Wake::Call(call));
    // The holder of the address signals for these legs: a message from here could contradict it.
    let let_go = [caller, far].map(|leg| format!("forget {}", leg.n()));
    bench.expect(&let_go.each_ref().map(String::as_str)).await;
    let left: Vec<LegId> = bench.exchange.state().read().orphaned_legs.keys().copied().collect();
    assert_eq!(left, [caller, far], "the legs are ended as orphans");
    let records = bench.exchange.records();
    assert_eq!(records.len(), 1);
    assert_eq!(records[0].disposition, Disposition::NodeLost);
}

#[tokio::test]
async fn caller_is_refused_when_call_ends_before_actor_looks() {
    let mut bench = Bench::new().await;
    let address = site::address(1);
    let (call, caller) = bench.arrive("1090");
    bench.commit(&Command::Act { id: String::new(), tenant: site::tenant(), action: Action::Hangup { call } });
    bench.commit(&Command::NodeDown { node: NodeId(1), incarnation: 1 });
    assert_eq!(bench.exchange.state().read().holder(address), None);
    let permit = bench.limiter.try_acquire().expect("a free permit");
    bench.call_registry.admit(call, caller, permit).await;
    bench.expect(&[&format!("end {} 200", caller.n())]).await;
    bench.event(call, caller, ended(Cause::NORMAL));
    bench.expect(&[&format!("forget {}", caller.n())]).await;
}

#[tokio::test]
async fn call_of_refused_caller_rings_nobody() {
    let mut bench = Bench::new().await;
    let (call, caller) = bench.arrive("1090");
    // `WakeDispatcher::sweep` has found the call without an actor.
    bench.call_registry.ensure_actor(call, bench.limiter.try_acquire()).await;
    bench.expect(&[&format!("end {} 503", caller.n())]).await;
    bench.over(call).await;
    let records = bench.exchange.records();
    assert_eq!(records.len(), 1);
    assert_eq!(records[0].disposition, Disposition::Failed);
    while let Ok(asked) = bench.told.try_recv() {
        assert!(!asked.starts_with("invite"), "{asked}");
    }
}

#[tokio::test]
async fn bridge_under_new_epoch_is_dropped_silently_and_resumed() {
    let mut bench = Bench::new().await;
    let (call, caller, far) = bench.bridged().await;
    let (c, f) = (caller.n(), far.n());
    bench.live_anew(call);
    bench.expect(&[&format!("forget {c}"), &format!("forget {f}")]).await;
    let again = [format!("resume {c}"), format!("resume {f}"), format!("hear {c} bridge"), format!("hear {f} bridge")];
    let again: Vec<&str> = again.iter().map(String::as_str).collect();
    bench.expect(&again).await;
    bench.event(call, far, ended(Cause::NORMAL));
    bench.expect(&[&format!("forget {f}"), &format!("end {c} 200")]).await;
    bench.event(call, caller, ended(Cause::NORMAL));
    bench.expect(&[&format!("forget {c}")]).await;
    bench.over(call).await;
    let records = bench.exchange.records();
    assert_eq!(records.len(), 1);
    assert_eq!(records[0].disposition, Disposition::Answered);
}

#[tokio::test(start_paused = true)]
async fn unannounced_incarnation_resumes_no_older_call() {
    let mut bench = Bench::new().await;
    let (call, caller) = bench.arrive("1090");
    bench.live_anew(call);
    let dispatcher = WakeDispatcher {
        node: NodeId(1),
        incarnation: 3,
        state: bench.exchange.state(),
        call_registry: bench.call_registry.clone(),
        limiter: bench.limiter.clone(),
    };
    let mut wakes = WakeHub::default();
    tokio::spawn(dispatcher.clone().dispatch(wakes.clone()));
    tokio::spawn(dispatcher.sweep());
    // Entries still to come may give the second incarnation's calls to another node.
    wakes.wake(vec![Wake::Call(call)]);
    tokio::time::sleep(Duration::from_secs(10)).await;
    assert!(!bench.call_registry.contains(call), "sweeps skip the call");
    bench.begin_life(3);
    wakes.wake(vec![Wake::Call(call)]);
    let far = bench.far_leg(call);
    let taken = [format!("resume {}", caller.n()), format!("invite {}", far.n())];
    bench.expect(&taken.each_ref().map(String::as_str)).await;
}

#[tokio::test]
async fn former_owner_repeats_leg_end_until_committed() {
    let mut bench = Bench::new().await;
    let (call, caller, far) = bench.bridged().await;
    let (c, f) = (caller.n(), far.n());
    bench.exchange.cut_off.store(true, Ordering::Release);
    bench.event(call, caller, ended(Cause::NORMAL));
    let hung_up = [format!("forget {c}"), format!("end {f} 200")];
    bench.expect(&hung_up.each_ref().map(String::as_str)).await;
    bench.live_anew(call);
    let anew = [
        format!("forget {c}"),
        format!("forget {f}"),
        format!("resume {c}"),
        format!("resume {f}"),
        format!("hear {c} bridge"),
        format!("hear {f} bridge"),
    ];
    bench.expect(&anew.each_ref().map(String::as_str)).await;
    let refused = || bench.exchange.refused.load(Ordering::Acquire);
    let before = refused();
    let again = async {
        while refused() == before {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    let again = tokio::time::timeout(Duration::from_secs(10), again).await;
    again.expect("the observation is proposed again");
    bench.exchange.cut_off.store(false, Ordering::Release);
    let clearing = [format!("hear {c} silence"), format!("end {f} 200"), format!("hear {f} silence")];
    bench.expect(&clearing.each_ref().map(String::as_str)).await;
    bench.event(call, far, ended(Cause::NORMAL));
    let over = [format!("forget {f}"), format!("end {c} 200"), format!("forget {f}")];
    bench.expect(&over.each_ref().map(String::as_str)).await;
    bench.event(call, caller, ended(Cause::NORMAL));
    bench.expect(&[&format!("forget {c}")]).await;
    assert_eq!(bench.exchange.records().len(), 1);
}

#[tokio::test]
async fn a_change_of_session_is_agreed_after_its_commit() {
    let mut bench = Bench::new().await;
    let (call, _) = bench.call("1090").await;
    let far = bench.far_leg(call);
    bench.expect(&[&format!("invite {}", far.n())]).await;
    let change = LegEvent::Changed { held: true, codec: None, checkpoint: vec![2] };
    bench.event(call, far, change);
    bench.expect(&[&format!("agree {} true", far.n())]).await;
    let state = bench.exchange.state();
    assert!(state.read().calls[&call].leg(far).is_some_and(|leg| leg.held));
}

#[tokio::test]
async fn phones_are_cancelled_before_callers_end_is_committed() {
    let mut bench = Bench::new().await;
    let (call, caller, far) = bench.queued().await;
    let (c, f) = (caller.n(), far.n());
    bench.exchange.cut_off.store(true, Ordering::Release);
    bench.event(call, caller, ended(Cause::NORMAL));
    bench.expect(&[&format!("forget {c}"), &format!("end {f} 200")]).await;
    // The phone's answer crosses the CANCEL.
    bench.event(call, far, answer());
    bench.exchange.cut_off.store(false, Ordering::Release);
    while bench.exchange.records().is_empty() {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    let state = bench.exchange.state();
    let dialog = state.read().calls[&call].leg(far).map(|leg| leg.checkpoint.clone());
    assert_eq!(dialog, Some(Some(vec![1])), "a new owner could end the leg");
    bench.event(call, far, ended(Cause::NORMAL));
    bench.expect(&[&format!("forget {f}")]).await;
    bench.over(call).await;
    let records = bench.exchange.records();
    assert_eq!(records.len(), 1);
    assert_eq!(records[0].disposition, Disposition::Abandoned);
    let eve = (site::tenant(), AgentId::from("eve"));
    assert_eq!(state.read().agents[&eve].missed, 0);
}

#[tokio::test]
async fn an_agent_hears_the_announcement_and_then_both_are_bridged() {
    for by_key in [false, true] {
        let mut told = site::site();
        let blob = BlobId([8; 32]);
        let spec = told.queues.get_mut(&QueueName::from("support"));
        spec.expect("configured queue").agent_announcement = Some(blob);
        let mut bench = Bench::with(told).await;
        let (call, caller, far) = bench.queued().await;
        let (c, f) = (caller.n(), far.n());
        bench.event(call, far, answer());
        bench.expect(&[&format!("confirm {f}"), &format!("hear {f} whisper")]).await;
        // The greeting is over: the caller hears music, not yet the agent.
        bench.event(call, caller, LegEvent::Played(Audio::Prompt(BlobId([1; 32]))));
        bench.expect(&[&format!("hear {c} music")]).await;
        let before = bench.commits();
        let key = DtmfDigit::parse('#').expect("valid DTMF digit");
        let over = if by_key { LegEvent::Key(key) } else { LegEvent::Played(Audio::Whisper(blob)) };
        bench.event(call, far, over);
        bench.expect(&[&format!("hear {f} bridge"), &format!("hear {c} bridge")]).await;
        // The bridge does not wait for its commit.
        while bench.commits() == before {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        let state = bench.exchange.state();
        assert_eq!(state.read().calls[&call].whisper_leg(), None);
    }
}

#[tokio::test]
async fn agent_offered_leaving_caller_is_not_rung_and_is_free() {
    let mut bench = Bench::new().await;
    let (call, caller) = bench.call("4008").await;
    let c = caller.n();
    bench.expect(&[&format!("build_answer {c}")]).await;
    bench.event(call, caller, answer());
    bench.expect(&[&format!("answer {c}"), &format!("hear {c} prompt")]).await;
    // The offer is committed, and the caller hangs up before the actor reconciles.
    bench.sign_in("eve");
    let far = bench.far_leg(call);
    assert_ne!(far, caller);
    bench.event(call, caller, ended(Cause::NORMAL));
    bench.expect(&[&format!("forget {c}"), &format!("end {} 200", far.n())]).await;
    bench.over(call).await;
    assert_eq!(bench.exchange.records()[0].disposition, Disposition::Abandoned);
    let state = bench.exchange.state();
    let eve = (site::tenant(), AgentId::from("eve"));
    assert_eq!(state.read().agents[&eve].missed, 0);
}
