//! Invariants that must hold after every fault and at the end of a run.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;
use strowger_tests::netns_cluster::NetnsCluster;
use strowger_tests::poll::poll_until;

use super::TIMEOUT;
use super::clients::Clients;
use super::load::{ConnectedCall, Load, Totals};

/// The accumulated results of the invariant checks.
#[derive(Default)]
pub struct Checks {
    pub failures: Vec<String>,
    pub lost_calls: usize,
    pub lost_cdrs: usize,
    pub duplicate_cdrs: usize,
    /// The IDs of the most recently read CDRs, in order.
    cdr_ids: Vec<String>,
    stats: BTreeMap<String, u64>,
    checked_callers: usize,
    double_bookings: BTreeSet<String>,
}

impl Checks {
    /// Checks all invariants after the cluster has recovered from a fault.
    pub fn after_fault(&mut self, cluster: &NetnsCluster, load: &mut Load, clients: &Clients, label: &str) {
        self.check_all(cluster, load, || clients.check_round(cluster), label);
    }

    /// Checks all invariants, and adds the failures that `extra_checks` returns.
    pub fn check_all(
        &mut self,
        cluster: &NetnsCluster,
        load: &mut Load,
        extra_checks: impl FnOnce() -> Vec<String>,
        label: &str,
    ) {
        let before = self.failures.len();
        self.check_calls(load);
        self.failures.extend(extra_checks());
        self.check_cdrs(cluster);
        self.check_stats(cluster);
        self.check_agents(cluster);
        for number in cluster.numbers() {
            let violations = cluster.api(number).metric("strowger_invariant_breaches_total", &[]);
            if violations != Some(0.0) {
                let failure = format!("node {number}: {violations:?} invariant violations");
                self.failures.push(failure);
            }
        }
        for booking in load.double_bookings() {
            if self.double_bookings.insert(booking.clone()) {
                self.failures.push(booking);
            }
        }
        for failure in &mut self.failures[before..] {
            *failure = format!("{label}: {failure}");
            println!("  FAILED {failure}");
        }
    }

    fn check_calls(&mut self, load: &mut Load) {
        let (alive, lost): (Vec<ConnectedCall>, Vec<ConnectedCall>) = std::mem::take(&mut load.calls)
            .into_iter()
            .partition(|call| poll_until(TIMEOUT, || call.has_audio().then_some(())).is_some());
        load.calls = alive;
        self.lost_calls += lost.len();
        for call in lost {
            let views = call.legs.each_ref().map(strowger_tests::phone::Call::view);
            self.failures.push(format!("call to {} was lost: {views:?}", call.number));
            call.legs.iter().for_each(strowger_tests::phone::Call::hang_up);
        }
        for call in std::mem::take(&mut load.ending) {
            for leg in &call.legs {
                if leg.ended(TIMEOUT).is_none() {
                    let view = leg.view();
                    self.failures
                        .push(format!("a leg of the call to {} was never disconnected: {view:?}", call.number));
                    leg.hang_up();
                }
            }
            let byes = call.legs.iter().map(|leg| leg.view().byes).max();
            if byes > Some(1) {
                self.failures.push(format!("{byes:?} BYEs in {}", call.number));
            }
            load.totals.record_talk_time(&call);
        }
        let served = load.served();
        for caller in served.iter().skip(self.checked_callers).filter(|served| !served.succeeded) {
            self.lost_calls += 1;
            self.failures.push(format!("queue caller {} {}", caller.from, caller.failure));
        }
        self.checked_callers = served.len();
    }

    /// CDRs are append-only, and all nodes have them in the same order.
    fn check_cdrs(&mut self, cluster: &NetnsCluster) {
        for number in cluster.numbers() {
            let Some(rows) = cluster.api(number).cdrs() else {
                self.failures.push(format!("node {number} did not return its CDRs"));
                continue;
            };
            let ids: Vec<String> = rows.iter().map(|row| row["id"].to_string()).collect();
            let common = ids.len().min(self.cdr_ids.len());
            if ids[..common] != self.cdr_ids[..common] {
                self.failures.push(format!("node {number}'s CDRs differ from those read earlier"));
            }
            if ids.len() > self.cdr_ids.len() {
                self.cdr_ids = ids;
            }
        }
    }

    /// Checks that each queue's outcome counters sum to `offered`, and that counters never decrease.
    fn check_stats(&mut self, cluster: &NetnsCluster) {
        let Some(rows) = cluster.any_api().list("/v1/figures") else {
            return self.failures.push("no queue stats".to_owned());
        };
        for row in rows {
            let count = |name: &str| row[name].as_u64().unwrap_or(0);
            let parts = ["answered", "abandoned", "overflowed", "callback_taken", "node_lost", "waiting"];
            let sum: u64 = parts.iter().map(|part| count(part)).sum();
            if count("offered") != sum {
                self.failures.push(format!("stats do not add up: {row}"));
            }
            for name in ["offered", "answered", "abandoned", "node_lost"] {
                let key = format!("{} {} {name}", row["queue"], row["name"]);
                let before = self.stats.insert(key, count(name)).unwrap_or(0);
                if count(name) < before {
                    self.failures.push(format!("{name} decreased from {before}: {row}"));
                } else if name == "node_lost" && count(name) > before {
                    self.failures.push(format!("callers were lost with their node: {row}"));
                }
            }
        }
    }

    /// No agent is stuck on a call that has ended.
    fn check_agents(&mut self, cluster: &NetnsCluster) {
        let mut stuck = Vec::new();
        let cleared = poll_until(TIMEOUT, || {
            let api = cluster.any_api();
            let agents = api.list("/v1/agents")?;
            let calls = api.list("/v1/calls")?;
            let has_call = |id: &Value| calls.iter().any(|call| call["agent"] == *id);
            let is_stuck = |row: &&Value| {
                let state = row["state"].as_str().unwrap_or_default();
                matches!(state, "talking" | "held") && !has_call(&row["id"])
            };
            stuck = agents.iter().filter(is_stuck).map(Value::to_string).collect();
            stuck.is_empty().then_some(())
        });
        if cleared.is_none() {
            self.failures.push(format!("agents are stuck: {stuck:?}"));
        }
    }

    /// After all calls have ended, each has exactly one CDR.
    pub fn check_final(&mut self, cluster: &NetnsCluster, totals: &Totals) {
        let rows = cluster.any_api().cdrs().unwrap_or_default();
        let mut cdrs_per_call: BTreeMap<String, usize> = BTreeMap::new();
        let mut by_number: BTreeMap<&str, Vec<&Value>> = BTreeMap::new();
        for row in &rows {
            *cdrs_per_call.entry(row["call"].to_string()).or_default() += 1;
            for key in ["to", "from"] {
                by_number.entry(row[key].as_str().unwrap_or_default()).or_default().push(row);
            }
        }
        self.duplicate_cdrs += cdrs_per_call.values().filter(|count| **count > 1).count();
        let served = totals.served.iter().map(|served| &served.from);
        for number in totals.connected.iter().chain(served) {
            let cdrs = by_number.get(number.as_str()).map_or(&[][..], Vec::as_slice);
            match cdrs {
                [row] if row["disposition"] == "answered" => {}
                [] => {
                    self.lost_cdrs += 1;
                    self.failures.push(format!("no CDR for {number}"));
                }
                rows => {
                    self.duplicate_cdrs += usize::from(rows.len() > 1);
                    self.failures.push(format!("unexpected CDRs for {number}: {rows:?}"));
                }
            }
        }
        for number in cluster.numbers() {
            for event in cluster.log(number) {
                let code = event["fields"]["code"].as_str().unwrap_or_default();
                if matches!(code, "SW0403" | "SW0404" | "SW0405") {
                    self.failures.push(format!("node {number} self-fenced: {event}"));
                }
            }
        }
    }
}
