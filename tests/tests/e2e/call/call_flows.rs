//! Call flows between phones, all run against one shared cluster.
//!
//! Coverage of the RFC 5359 examples that involve a PBX:
//!
//! | Section | Covered in |
//! |---|---|
//! | 2.1 Call Hold, 2.3 Music on Hold | `supplementary_services` (one side and both sides) |
//! | 2.2 Consultation Hold | `supplementary_services` |
//! | 2.4 Transfer - Unattended | `transfers`, `failed_transfers`; real phones: `pbx::transfer`, `softphones` |
//! | 2.5 Transfer - Attended | `transfers`, `failed_transfers`; real phones: `softphones`; single line: `consultation`; ended call: `pbx::attended_transfer` |
//! | 2.6 Transfer - Instant Messaging | Not covered: the PBX has no instant messaging |
//! | 2.7 Call Forwarding Unconditional | `supplementary_services`, configured on the PBX and on the phone |
//! | 2.8 Busy, 2.9 No Answer | `supplementary_services`; one call at a time: `pbx::forwarding` |
//! | 2.10, 2.11 3-Way Conference | Phones mix locally; PBX mixing: `multi_party` |
//! | 2.12 Find-Me | Ring groups: `supplementary_services` (sequential), `transfers` (simultaneous) |
//! | 2.13 Incoming Call Screening | Not per caller; do not disturb: `supplementary_services` |
//! | 2.14 Outgoing Call Screening | `supplementary_services` |
//! | 2.15 Call Park | `transfers`; park by command and timeout recall: `pbx::attended_transfer` |
//! | 2.16 Call Pickup | `supplementary_services`; group pickup: `pbx::attended_transfer`; BLF pickup: `pbx::blf` |
//! | 2.17 Automatic Redial | `supplementary_services`: the phone is notified when the call ends |
//! | 2.18 Click to Dial | `supplementary_services` |
//!
//! Coverage of the RFC 3665 examples:
//!
//! | Section | Covered in |
//! |---|---|
//! | 2.1 New Registration, 2.5 Unsuccessful Registration | `basic` |
//! | 2.2 to 2.4 Updating, listing and removing contacts | `basic`; removing one contact: `basic_calls` |
//! | 3.1 Session Establishment | `transfers`: unchallenged over a trunk, challenged internally |
//! | 3.2 Through Two Proxies | `basic_calls` (two nodes), `trunk::transit` (two PBXs) |
//! | 3.3 Multiple Proxy Authentication | `trunk::carrier_interop`: both the phone and the PBX are challenged |
//! | 3.4 Proxy Failure | `failover`; carrier failure: `trunk::srv` |
//! | 3.5 Through a SIP ALG | `failover::floating_addresses`: behind a NAT |
//! | 3.6 Redirect, with SDP in ACK | `supplementary_services` (302), `basic` (SDP in ACK) |
//! | 3.7 re-INVITE (IP Address Change) | `basic` |
//! | 3.8 No Answer, and CANCEL | `basic`, including a 200 that crosses the CANCEL |
//! | 3.9 Busy | `basic` |
//! | 3.10 No Response, 3.11 Temporarily Unavailable | `basic` |
//!
//! `transfers` also covers the 24 variants of transferring a queue call.

mod basic;
mod consultation;
mod failed_transfers;
mod fixture;
mod multi_party;
mod recording;
mod site;
mod softphones;
mod supplementary_services;
mod transfers;

use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::Instant;

use self::fixture::Pbx;

/// Flows that run concurrently; low enough for a small machine to keep up with real time.
const CONCURRENCY: usize = 12;

/// A call scenario with its assertions. Each flow uses its own extensions.
struct Flow {
    name: String,
    run: Box<dyn Fn(&Pbx) + Send + Sync>,
}

impl Flow {
    fn new(name: &str, run: impl Fn(&Pbx) + Send + Sync + 'static) -> Self {
        Self { name: name.to_owned(), run: Box::new(run) }
    }
}

/// Runs all flows, starting them in order, and returns the names of those that failed.
fn run_flows<'f>(pbx: &Pbx, flows: &'f [Flow]) -> Vec<&'f str> {
    let next = &AtomicUsize::new(0);
    thread::scope(|scope| {
        let worker = move || {
            let mut failed = Vec::new();
            while let Some(flow) = flows.get(next.fetch_add(1, Ordering::Relaxed)) {
                let started = Instant::now();
                // A named thread per flow, so that panic messages identify the flow.
                let builder = thread::Builder::new().name(flow.name.clone());
                let result = builder.spawn_scoped(scope, move || (flow.run)(pbx));
                let result = result.expect("thread spawns").join();
                println!("  {:>6} ms  {}", started.elapsed().as_millis(), flow.name);
                if result.is_err() {
                    failed.push(&*flow.name);
                }
            }
            failed
        };
        let workers: Vec<_> = (0..CONCURRENCY).map(|_| scope.spawn(worker)).collect();
        let failed = workers.into_iter().map(|worker| worker.join());
        failed.flat_map(|failed| failed.expect("workers do not panic")).collect()
    })
}

#[test]
fn all_call_flows_pass_on_one_cluster() {
    let pbx = Pbx::start();
    // Flows that wait for a PBX timer start first.
    let flows = [
        failed_transfers::flows(),
        basic::flows(),
        supplementary_services::flows(),
        consultation::flows(),
        multi_party::flows(),
        recording::flows(),
        transfers::flows(),
    ];
    let flows: Vec<Flow> = flows.into_iter().flatten().collect();
    let failed = run_flows(&pbx, &flows);
    assert!(failed.is_empty(), "see above: {failed:#?}");
    multi_party::check_monitor_latency(&pbx);
    pbx.assert_clean();
}
