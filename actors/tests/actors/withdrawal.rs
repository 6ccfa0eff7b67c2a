//! Withdrawal of a call whose caller was rejected because the outcome of the `CallArrived` proposal was unknown. If
//! that proposal commits later, no phone may ring for the call.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use strowger_actors::call_limiter::CallLimiter;
use strowger_actors::command_client::{CommandClient, CommandError};
use strowger_actors::limits::ARRIVAL_TIMEOUT;
use strowger_actors::withdrawal::Withdrawal;
use strowger_kit::rows::Replica;
use strowger_kit::site;
use strowger_model::call::cdr::CdrRow;
use strowger_model::call::{Caller, DesiredLegState, LegRow, ObservedLegState};
use strowger_model::command::codec::decode_reply;
use strowger_model::command::{CallArrived, Command, Reply, SiteApply};
use strowger_model::encoding::decode_row;
use strowger_model::ids::{CallId, Extension, NodeId};
use strowger_model::ports::{EntryMeta, Outcome, Proposal, ProposeFuture, Proposer, RequestId, RowsRead, Table};
use strowger_state::SharedState;

/// The state machine, and the proposals in flight to its log.
struct Log(Mutex<LogState>);

struct LogState {
    replica: Replica,
    index: u64,
    sequence: u64,
    /// While `Some`, proposals are buffered here with an unknown outcome, and may commit later.
    in_flight: Option<Vec<Proposal>>,
}

impl LogState {
    fn write(&mut self, proposal: Proposal) -> Vec<u8> {
        self.index += 1;
        let meta = EntryMeta { index: self.index, stamp_ms: 1_000_000 + self.index * 10 };
        let mut replies = self.replica.apply(meta, &[proposal]);
        replies.pop().expect("one proposal has one reply")
    }

    fn propose(&mut self, proposal: Proposal) -> Outcome {
        let request = proposal.request;
        match &mut self.in_flight {
            Some(in_flight) => {
                in_flight.push(proposal);
                Outcome::Unknown(request)
            }
            None => Outcome::Committed(self.write(proposal)),
        }
    }
}

impl Log {
    fn with<T>(&self, f: impl FnOnce(&mut LogState) -> T) -> T {
        f(&mut self.0.lock().expect("lock not poisoned"))
    }

    fn state(&self) -> SharedState {
        self.with(|log| log.replica.state.clone())
    }

    /// Commits the in-flight proposals. Later proposals commit immediately.
    fn flush(&self) -> Vec<Reply> {
        self.with(|log| {
            let in_flight = log.in_flight.take().unwrap_or_default();
            let replies = in_flight.into_iter().map(|proposal| log.write(proposal));
            let replies = replies.map(|reply| decode_reply(&reply));
            replies.map(|reply| reply.expect("decodable reply")).collect()
        })
    }

    fn cdrs(&self) -> Vec<CdrRow> {
        self.with(|log| {
            let rows = log.replica.rows.scan(Table::Cdr, &[], None, 10);
            rows.iter().filter_map(|(_, row)| decode_row(row)).collect()
        })
    }
}

struct FakeProposer(Arc<Log>);

impl Proposer for FakeProposer {
    fn propose(&self, command: Vec<u8>, _deadline: Duration) -> ProposeFuture<'_> {
        Box::pin(async move {
            self.0.with(|log| {
                log.sequence += 1;
                let request = RequestId { node: 1, incarnation: 1, sequence: log.sequence };
                log.propose(Proposal { request, command })
            })
        })
    }

    fn retry_proposal(&self, request: RequestId, command: Vec<u8>, _deadline: Duration) -> ProposeFuture<'_> {
        let proposal = Proposal { request, command };
        Box::pin(async move { self.0.with(|log| log.propose(proposal)) })
    }
}

/// A proposer that never learns the outcome.
struct TimingOutProposer;

impl Proposer for TimingOutProposer {
    fn propose(&self, command: Vec<u8>, deadline: Duration) -> ProposeFuture<'_> {
        let request = RequestId { node: 1, incarnation: 1, sequence: 1 };
        self.retry_proposal(request, command, deadline)
    }

    fn retry_proposal(&self, request: RequestId, _command: Vec<u8>, deadline: Duration) -> ProposeFuture<'_> {
        Box::pin(async move {
            tokio::time::sleep(deadline).await;
            Outcome::Unknown(request)
        })
    }
}

#[tokio::test(start_paused = true)]
async fn retry_shares_the_original_deadline() {
    let started = tokio::time::Instant::now();
    let commands = CommandClient::new(Arc::new(TimingOutProposer));
    let outcome = commands.propose_with_retry(&Command::Tick, ARRIVAL_TIMEOUT).await;
    assert!(matches!(outcome, Err(CommandError::Unknown(_))), "{outcome:?}");
    // Timers have millisecond resolution.
    assert!(started.elapsed() < ARRIVAL_TIMEOUT + Duration::from_millis(5));
}

/// A log with a site, and a call from 1001 whose commit outcome is unknown.
async fn refused_call() -> (Arc<Log>, Withdrawal, CallLimiter) {
    let log = Arc::new(Log(Mutex::new(LogState { replica: Replica::new(), index: 0, sequence: 0, in_flight: None })));
    let commands = CommandClient::new(Arc::new(FakeProposer(Arc::clone(&log))));
    let up = Command::NodeUp {
        node: NodeId(1),
        incarnation: 1,
        address: site::address(1),
        version: String::from("1"),
        level: strowger_model::ports::FEATURE_LEVEL,
        witness: false,
    };
    let apply = Command::SiteApply(SiteApply {
        site: Arc::new(site::site()),
        text: String::new(),
        base: 0,
        times: Vec::new(),
        secrets: Vec::new(),
    });
    for command in [up, apply] {
        commands.propose(&command, ARRIVAL_TIMEOUT).await.expect("committed");
    }
    let address = site::address(1);
    let arrived = Command::CallArrived(CallArrived {
        tenant: site::tenant(),
        address,
        node: NodeId(1),
        epoch: log.state().read().addresses[&address].epoch,
        from: Caller {
            number: String::from("1001"),
            display: String::new(),
            extension: Some(Extension::from("1001")),
            trunk: None,
            e164: None,
            hidden: false,
        },
        to: String::from("1090"),
        sip_call_id: String::from("caller"),
        remote: None,
        called: None,
        checkpoint: Some(b"invite".to_vec()),
        replaces: None,
        external_numbers: Vec::new(),
        data: Default::default(),
        is_guest: false,
        received_at: None,
        source: None,
        ack: Default::default(),
    });
    log.with(|log| log.in_flight = Some(Vec::new()));
    let Err(CommandError::Unknown(request)) = commands.propose(&arrived, ARRIVAL_TIMEOUT).await else {
        panic!("expected an unknown outcome");
    };
    let limiter = CallLimiter::new(1);
    let withdrawal = Withdrawal {
        commands,
        state: log.state(),
        request,
        rejection_acked: Arc::new(AtomicBool::new(true)),
        permit: limiter.try_acquire().expect("a free permit"),
    };
    (log, withdrawal, limiter)
}

/// Asserts that every leg of the call has ended or is being ended.
fn assert_ending(log: &Log, call: Option<CallId>) {
    let state = log.state();
    let state = state.read();
    let row = call.and_then(|call| state.calls.get(&call));
    let row = row.expect("the call remains until its owner ends the other leg");
    let is_ending =
        |leg: &LegRow| leg.observed == ObservedLegState::Ended || matches!(leg.desired, DesiredLegState::End(_));
    assert!(row.legs.iter().all(is_ending), "{row:?}");
}

#[tokio::test(start_paused = true)]
async fn late_committed_call_is_ended() {
    let (log, withdrawal, limiter) = refused_call().await;
    let withdrawn = tokio::spawn(withdrawal.run());
    tokio::time::sleep(Duration::from_secs(60)).await;
    assert!(!withdrawn.is_finished(), "the outcome is still unknown");
    assert_eq!(limiter.in_use(), 1, "the permit is still held");

    let replies = log.flush();
    assert!(matches!(replies[0], Reply::Call { .. }), "{replies:?}");
    assert!(replies.len() > 1, "the request was retried meanwhile");
    assert!(replies.iter().all(|reply| *reply == replies[0]));
    let call = withdrawn.await.expect("no panic");
    assert_eq!(limiter.in_use(), 0);
    assert_ending(&log, call);
}

#[tokio::test(start_paused = true)]
async fn withdrawal_prevents_an_uncommitted_call() {
    let (log, withdrawal, _limiter) = refused_call().await;
    let delayed = log.with(|log| log.in_flight.take()).expect("in-flight proposals");
    assert_eq!(withdrawal.run().await, None);
    log.with(|log| log.in_flight = Some(delayed));
    assert_eq!(log.flush(), [Reply::Done], "the request ID is already used");
    assert_eq!(log.state().read().calls.len(), 0);
    assert_eq!(log.cdrs(), []);
}

/// Runs a withdrawal after the call has committed and failed over to another node.
async fn withdraw_after_failover(is_acked: bool) {
    let (log, withdrawal, _limiter) = refused_call().await;
    log.flush();
    let down = Command::NodeDown { node: NodeId(1), incarnation: 1 };
    let other = Command::NodeUp {
        node: NodeId(2),
        incarnation: 1,
        address: site::address(2),
        version: String::from("1"),
        level: strowger_model::ports::FEATURE_LEVEL,
        witness: false,
    };
    for command in [other, down] {
        let reply = withdrawal.commands.propose(&command, ARRIVAL_TIMEOUT).await;
        reply.expect("committed");
    }
    let state = log.state();
    let owner = state.read().calls.values().map(|call| call.owner).next();
    assert_eq!(owner, Some(NodeId(2)));
    // Without an ACK, the caller may have missed the rejection, and the new owner may have answered the call by now.
    withdrawal.rejection_acked.store(is_acked, Ordering::Release);
    let call = withdrawal.run().await;
    if is_acked {
        assert_ending(&log, call);
    } else {
        assert_eq!(call, None);
        assert_eq!(state.read().calls.len(), 1, "the call continues");
    }
}

#[tokio::test(start_paused = true)]
async fn failed_over_call_ends_only_if_the_refusal_was_acked() {
    withdraw_after_failover(true).await;
    withdraw_after_failover(false).await;
}
