//! A fault matrix that runs every kind of job and campaign against the same faults of external providers.
//!
//! Each test is one row of the matrix: it injects one fault into all [`KINDS`] concurrently, each with its own mock
//! provider, and reports every combination (cell) that fails. Each work item must end up delivered exactly once or
//! visibly failed. Its state may be unknown only where the protocol leaves the outcome ambiguous.

mod checks;
mod kinds;
pub mod mocks;
mod provider;
mod snapshot;
mod workload;

use std::sync::Arc;
use std::thread::sleep;
use std::time::{Duration, Instant};

use self::kinds::{CASE, KINDS, Kind};
use self::provider::{Fault, Outage, Provider};
use self::snapshot::Snapshot;
use self::workload::Workload;

/// Long enough for several retries of every kind.
const OUTAGE: Duration = Duration::from_secs(8);
/// Longer than the timeouts of webhooks, S3 and SMS.
const STALL: Duration = Duration::from_secs(25);
/// Time for a late duplicate to arrive.
const GRACE: Duration = Duration::from_secs(3);
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The timeout for each phase of a test. An SMPP rebind, or the redial of a call that was lost with its node, takes up
/// to a minute, and a call that a bot rejects may be redialled twice.
const PHASE_TIMEOUT: Duration = Duration::from_secs(180);

#[test]
#[ignore = "make test-long PART=providers"]
fn survives_provider_outage() {
    run_outage(Outage::Down);
}

#[test]
#[ignore = "make test-long PART=providers"]
fn survives_throttling() {
    run_outage(Outage::Throttled);
}

#[test]
#[ignore = "make test-long PART=providers"]
fn survives_quota_exhaustion() {
    run_outage(Outage::OverQuota);
}

#[test]
#[ignore = "make test-long PART=providers"]
fn survives_expired_credentials() {
    run_outage(Outage::ExpiredCredentials);
}

#[test]
#[ignore = "make test-long PART=providers"]
fn survives_internal_errors() {
    run_outage(Outage::InternalError);
}

#[test]
#[ignore = "make test-long PART=providers"]
fn survives_slow_responses() {
    Row::start(Fault::Slow, 1).finish();
}

#[test]
#[ignore = "make test-long PART=providers"]
fn survives_response_timeouts() {
    interrupt(Fault::Stall, 1, |_| sleep(STALL));
}

#[test]
#[ignore = "make test-long PART=providers"]
fn bad_item_does_not_block_others() {
    let mut row = Row::start(Fault::BadItem, 1);
    row.expect("before `job retry`", checks::settled);
    // Exclude voice campaigns: a rejected call is recorded as its task's result, so there is no dead letter to retry.
    row.cells.retain(|cell| !cell.kind.is_voice());
    row.recover();
    let (code, _, error) = row.workload.cluster.command(&["job", "retry", "--all"]);
    assert_eq!(code, 0, "{error}");
    row.finish();
}

#[test]
#[ignore = "make test-long PART=providers"]
fn survives_empty_success_response() {
    Row::start(Fault::EmptySuccess, 1).finish();
}

#[test]
fn survives_lost_reply() {
    Row::short(Fault::LostReply).finish();
}

#[test]
#[ignore = "make test-long PART=providers"]
fn case_actions_survive_lost_reply() {
    Row::start(Fault::LostReply, 1).finish();
}

/// A single node runs every kind, so the kill interrupts them all.
#[test]
#[ignore = "make test-long PART=providers"]
fn survives_node_kill_and_restart() {
    interrupt(Fault::NodeKill, 1, |workload| {
        workload.cluster.kill(1);
        workload.restart(1);
    });
}

#[test]
#[ignore = "make test-long PART=providers"]
fn survives_leader_failover() {
    interrupt(Fault::NodeKill, 3, |workload| {
        workload.cluster.kill(workload.cluster.leader());
    });
}

/// Runs an outage row. Each provider recovers as soon as its alarm has been seen, because the alarm list merges more
/// than five alarms with the same code.
fn run_outage(outage: Outage) {
    let mut row = Row::start(Fault::Outage(outage), 1);
    let since = Instant::now();
    row.expect("during the outage", |cell, snapshot| {
        checks::paused(cell, outage, snapshot)?;
        if since.elapsed() < OUTAGE {
            return Err("the outage has just begun".to_owned());
        }
        cell.recover();
        Ok(())
    });
    row.recover();
    row.finish();
}

/// Runs `action` at a point where each provider has accepted an item but is still withholding its confirmation.
fn interrupt(fault: Fault, nodes: u8, action: impl FnOnce(&mut Workload)) {
    let mut row = Row::start(fault, nodes);
    row.expect("before the fault", |cell, _| cell.victim().map(drop).ok_or_else(|| "nothing was sent".to_owned()));
    // Allow time for the answer of each call to be committed.
    sleep(GRACE);
    action(&mut row.workload);
    row.recover();
    row.finish();
}

struct Row {
    workload: Workload,
    cells: Vec<Arc<Provider>>,
    failures: Vec<String>,
}

impl Row {
    fn start(fault: Fault, nodes: u8) -> Self {
        Self::with_kinds(KINDS.iter(), fault, nodes)
    }

    /// A shorter row for `make test`, which omits case actions.
    fn short(fault: Fault) -> Self {
        Self::with_kinds(KINDS.iter().filter(|kind| kind.source != CASE), fault, 1)
    }

    fn with_kinds(kinds: impl Iterator<Item = &'static Kind>, fault: Fault, nodes: u8) -> Self {
        let cell = |kind: &'static Kind| Arc::new(Provider::new(kind, fault));
        let cells: Vec<_> = kinds.map(cell).collect();
        let workload = Workload::start(&cells, nodes);
        Self { workload, cells, failures: Vec::new() }
    }

    fn recover(&self) {
        self.cells.iter().for_each(|cell| cell.recover());
    }

    /// Waits until each cell has passed `check`, and records those that do not.
    fn expect(&mut self, phase: &str, check: impl Fn(&Provider, &Snapshot) -> checks::Check) {
        let (start, mut waiting) = (Instant::now(), self.cells.clone());
        while !waiting.is_empty() {
            sleep(POLL_INTERVAL);
            let snapshot = Snapshot::take(&self.workload.cluster);
            self.workload.request_previews(&snapshot);
            waiting.retain(|cell| {
                let name = cell.kind.name;
                match check(cell, &snapshot) {
                    Ok(()) => println!("{name} {phase}: passed after {:.0?}", start.elapsed()),
                    Err(_) if start.elapsed() < PHASE_TIMEOUT => return true,
                    Err(error) => self.failures.push(format!("{name} {phase}: {error}\n    {}", cell.history())),
                }
                false
            });
        }
    }

    fn finish(mut self) {
        self.expect("at the end", checks::settled);
        if self.failures.is_empty() {
            sleep(GRACE);
            self.expect("afterwards", checks::settled);
        }
        self.failures.extend(self.workload.cluster.panics().iter().map(ToString::to_string));
        assert!(self.failures.is_empty(), "\n{}", self.failures.join("\n"));
    }
}
