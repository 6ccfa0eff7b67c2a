//! Everything that phones can do to a call, against one exchange that runs all the time.
//!
//! The examples of RFC 5359, as far as an exchange takes part in them:
//!
//! | Section | Where |
//! |---|---|
//! | 2.1 Call Hold, 2.3 Music on Hold | `services` (one side, and both) |
//! | 2.2 Consultation Hold | `services` |
//! | 2.4 Transfer - Unattended | `transfers`, `refused`; with real phones `transfer`, `makers` |
//! | 2.5 Transfer - Attended | `transfers`, `refused`; with real phones `makers`; with one line `asked`; a call that is over `pbx::attended_transfer` |
//! | 2.6 Transfer - Instant Messaging | none: the exchange has no instant messages |
//! | 2.7 Call Forwarding Unconditional | `services`, set at the exchange and at the phone |
//! | 2.8 Busy, 2.9 No Answer | `services`; one call at a time `pbx::forwarding` |
//! | 2.10, 2.11 3-Way Conference | phones mix by themselves; the exchange does in `several` |
//! | 2.12 Find-Me | a ring group: `services` (in turn), `transfers` (all at once) |
//! | 2.13 Incoming Call Screening | not by caller; do not disturb: `services` |
//! | 2.14 Outgoing Call Screening | `services` |
//! | 2.15 Call Park | `transfers`; parked by command, and back after a while `pbx::attended_transfer` |
//! | 2.16 Call Pickup | `services`; of a group `pbx::attended_transfer`, by a key with a lamp `pbx::blf` |
//! | 2.17 Automatic Redial | `services`: the phone is told when the talk is over |
//! | 2.18 Click to Dial | `services` |
//!
//! Those of RFC 3665:
//!
//! | Section | Where |
//! |---|---|
//! | 2.1 New Registration, 2.5 Unsuccessful Registration | `basic` |
//! | 2.2 to 2.4 Update, list and end of contacts | `basic`; one contact ends `basic_calls` |
//! | 3.1 Session Establishment | `transfers`: without a challenge over a trunk, with one inside |
//! | 3.2 Through Two Proxies | `basic_calls` (two nodes), `trunk::transit` (two exchanges) |
//! | 3.3 Multiple Proxy Authentication | `carrier`: phone and exchange are challenged |
//! | 3.4 Proxy Failure | `failover`; of a carrier `trunk::srv` |
//! | 3.5 Through a SIP ALG | `failover::floating_addresses`: behind a NAT |
//! | 3.6 Redirect, with SDP in ACK | `services` (302), `basic` (SDP in ACK) |
//! | 3.7 re-INVITE (IP Address Change) | `basic` |
//! | 3.8 No Answer, and CANCEL | `basic`, also an answer that crosses it |
//! | 3.9 Busy | `basic` |
//! | 3.10 No Response, 3.11 Temporarily Unavailable | `basic` |
//!
//! `transfers` also has the 24 ways to pass on a customer who came through a queue.

mod asked;
mod basic;
mod house;
mod makers;
mod recorded;
mod refused;
mod services;
mod several;
mod site;
mod transfers;

use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::Instant;

use self::house::House;

/// How many flows are played at the same time: so few that a small machine still keeps time.
const AT_ONCE: usize = 12;

/// Phones that do something to calls, and check the outcome. Each flow has extensions of its own.
struct Flow {
    name: String,
    play: Box<dyn Fn(&House) + Send + Sync>,
}

impl Flow {
    fn new(name: &str, play: impl Fn(&House) + Send + Sync + 'static) -> Self {
        Self { name: name.to_owned(), play: Box::new(play) }
    }
}

/// Plays all flows, the first ones first. Returns the names of those that failed.
fn play<'f>(house: &House, flows: &'f [Flow]) -> Vec<&'f str> {
    let next = &AtomicUsize::new(0);
    thread::scope(|scope| {
        let player = move || {
            let mut failed = Vec::new();
            while let Some(flow) = flows.get(next.fetch_add(1, Ordering::Relaxed)) {
                let begun = Instant::now();
                // In a thread of its own, so that each message of a failure names the flow.
                let own = thread::Builder::new().name(flow.name.clone());
                let played = own.spawn_scoped(scope, move || (flow.play)(house));
                let played = played.expect("the system has threads").join();
                println!("  {:>6} ms  {}", begun.elapsed().as_millis(), flow.name);
                if played.is_err() {
                    failed.push(&*flow.name);
                }
            }
            failed
        };
        let players: Vec<_> = (0..AT_ONCE).map(|_| scope.spawn(player)).collect();
        let failed = players.into_iter().map(|player| player.join());
        failed.flat_map(|failed| failed.expect("flows fail in threads of their own")).collect()
    })
}

#[test]
fn phones_can_do_everything_to_a_call() {
    let house = House::open();
    // Those that wait for a timer of the exchange come first.
    let flows = [
        refused::flows(),
        basic::flows(),
        services::flows(),
        asked::flows(),
        several::flows(),
        recorded::flows(),
        transfers::flows(),
    ];
    let flows: Vec<Flow> = flows.into_iter().flatten().collect();
    let failed = play(&house, &flows);
    assert!(failed.is_empty(), "see above: {failed:#?}");
    several::supervisor_hears_agent_soon(&house);
    house.is_in_order();
}
