//! Three days of a collections campaign over SIP: the carrier sees exactly the permitted calls, and the statement
//! matches its log.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

use serde_json::{Value, json};
use strowger_tests::api::Api;
use strowger_tests::clock::{FakeClock, UtcTime};
use strowger_tests::cluster::Cluster;
use strowger_tests::phone::{Call, Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};

use self::Callee::{Answers, Rejects};
use crate::cluster::wrong_clock::confirm_date;
use crate::crm::imports::import;

/// Accounts 704 and 705 share a number.
const MONDAY: &str = "account_number,name,phone,alt_phone,status
701,Ann Abel,030 5550101,030 5550111,NEW
702,Bob Berg,030 5550102,,NEW
703,Cy Cole,030 5550103,,NEW
704,Di Dorn,030 5550104,,NEW
705,Ed Dorn,030 5550104,,NEW
706,Flo Falk,030 5550106,,NEW
707,Gus Graf,030 5550107,,NEW
";
const BUSY: Callee = Rejects(486);

#[derive(Clone, Copy)]
enum Callee {
    /// The agent then chooses this outcome.
    Answers(&'static str),
    Rejects(u16),
}

struct Campaign {
    cluster: Cluster,
    api: Api,
    carrier: Phone,
    /// The carrier's INVITEs that have been handled, in both directions.
    handled: usize,
}

impl Campaign {
    fn import(&self, list: &str, file: &str) -> String {
        import(&self.cluster, &format!("list import arrears --name {list}"), file).1
    }

    fn run(&self, arguments: &[&str]) -> String {
        let (code, out, error) = self.cluster.command(arguments);
        assert_eq!(code, 0, "{arguments:?}: {out}{error}");
        out
    }

    /// Dials until no lead is due. The carrier must get exactly these calls, each given by its last three digits.
    fn dial(&mut self, expected: &[(&str, Callee)]) {
        let mut remaining = expected.to_vec();
        self.run(&["campaign", "resume", "arrears"]);
        loop {
            let next = eventually(DEADLINE, "a call arrives, or no lead is due", || {
                let is_idle = remaining.is_empty() && self.is_idle();
                let call = self.carrier.calls().into_iter().filter(|call| call.view().incoming).nth(self.handled);
                (is_idle || call.is_some()).then_some(call)
            });
            let Some(call) = next else { break };
            self.handled += 1;
            let callee = call.peer_message().user("To");
            let index = remaining.iter().position(|(digits, _)| callee.ends_with(digits));
            match remaining.remove(index.unwrap_or_else(|| panic!("forbidden call to {callee}"))).1 {
                Rejects(status) => call.reject(status),
                Answers(outcome) => {
                    call.answer();
                    self.talk(&call, outcome);
                }
            }
        }
        self.run(&["campaign", "pause", "arrears"]);
    }

    fn is_idle(&self) -> bool {
        let page = self.api.get("/v1/tasks?campaign=arrears").expect("a response").json;
        page["tasks"].as_array().expect("the tasks").iter().all(|task| {
            let path = format!("/v1/tasks/{}/decision", task["id"].as_str().expect("an ID"));
            let decision = self.api.get(&path).expect("a response").json["decision"].clone();
            ["wait", "closed", "dnc"].iter().any(|idle| decision == *idle)
        })
    }

    fn talk(&self, call: &Call, outcome: &str) {
        let id = eventually(DEADLINE, "the agent is connected", || {
            let calls = self.api.list("/v1/calls")?;
            Some(calls.iter().find(|call| call["state"] == "bridged")?["id"].clone())
        });
        // Long enough for truncation to whole seconds to show in the totals.
        std::thread::sleep(Duration::from_millis(700));
        let command = json!({"id": id, "type": "outcome", "call": id, "agent": "amy", "outcome": outcome});
        assert_eq!(self.api.post("/v1/commands", &command).expect("a response").status, 200);
        call.hang_up();
        eventually(DEADLINE, "the call ends", || {
            self.api.list("/v1/calls")?.iter().all(|call| call["id"] != id).then_some(())
        });
    }

    fn call_back(&self, from: &str, outcome: &str) {
        let caller = [("P-Asserted-Identity", format!("<sip:{from}@127.0.0.52>"))];
        let headers = caller.each_ref().map(|(name, value)| (*name, value.as_str()));
        let call = self.carrier.call_with_headers(self.cluster.service(0), "+49305559001", &headers);
        assert!(call.answered(DEADLINE));
        eventually(DEADLINE, "the desktop shows the open lead", || {
            self.api
                .get("/v1/desk?agent=amy")
                .ok()?
                .json
                .pointer("/tasks/open_in")
                .filter(|lead| !lead.is_null())
                .cloned()
        });
        self.talk(&call, outcome);
    }
}

#[test]
fn three_days_make_no_forbidden_call_and_bill_what_the_carrier_saw() {
    let mut clock = None;
    let cluster =
        Cluster::sized_with_env(1, "arrears.toml", |dir| clock.insert(FakeClock::real(dir)).environment().to_vec());
    let agent = Phone::at(SocketAddr::from(([127, 0, 0, 60], 6060)), "1001", "", 440);
    agent.set_policy(Policy::Answer { after: Duration::ZERO, talk_time: None });
    let carrier = Phone::at(SocketAddr::from(([127, 0, 0, 52], 5070)), "carrier", "", 660);
    carrier.set_policy(Policy::Ring);
    let mut campaign = Campaign { api: cluster.api(1), cluster, carrier, handled: 0 };
    let (clock, mut months) = (clock.expect("created during startup"), BTreeSet::new());
    let mut begin_day = |campaign: &Campaign, day: u8| {
        let ahead_s = u64::from(day) * 86_400;
        months.extend([0, 600].map(|s| UtcTime::now().plus(ahead_s + s).date()[..7].to_owned()));
        if day > 0 {
            clock.jump(campaign.cluster.pid(1), 24 * usize::from(day));
            confirm_date(&campaign.cluster, ahead_s);
        }
    };

    begin_day(&campaign, 0);
    campaign.run(&["campaign", "pause", "arrears"]);
    assert!(campaign.import("monday", MONDAY).contains("7 new leads"));
    let (paid, promise) = (Answers("paid"), Answers("promise"));
    campaign.dial(&[
        ("101", BUSY),
        ("102", BUSY),
        ("103", Rejects(404)),
        ("104", paid),
        ("106", promise),
        ("107", BUSY),
    ]);
    campaign.call_back("+49305550111", "do not call");
    campaign.call_back("+49305550102", "paid");
    campaign.run(&["customer", "erase", "--number", "+49305550106", "--yes"]);

    begin_day(&campaign, 1);
    let tuesday = MONDAY.replace("5550103", "5550113");
    assert!(campaign.import("tuesday", &tuesday).contains("was erased"));
    campaign.import("wrong", "account_number,name,phone,status\n707,Gus Graf,030 5550107,DNC\n");
    campaign.run(&["list", "undo", "arrears", "wrong", "--yes"]);
    campaign.dial(&[("113", paid), ("104", BUSY), ("107", BUSY)]);

    begin_day(&campaign, 2);
    campaign.import("wednesday", &tuesday.replace("5550107,,NEW", "5550107,,SALE"));
    campaign.dial(&[("104", promise)]);

    let log = campaign.carrier.calls();
    let shown = |own: &str| log.iter().filter(|call| call.view().incoming && call.view().peer.ends_with(own)).count();
    let (dials, talks) = (campaign.handled, Vec::from_iter(log.iter().filter_map(talk_time)));
    assert_eq!((dials, talks.len(), shown("9001") + shown("9002")), (10, 6, 10));
    let total = |month: &String| {
        let statement = campaign.run(&["--output", "json", "statement", "show", "bank", "--period", month]);
        let statement: Value = serde_json::from_str(&statement).expect("JSON");
        statement["total"].as_str().expect("a total").replace('.', "").parse::<usize>().expect("cents")
    };
    assert_eq!(months.iter().map(total).sum::<usize>(), dials + 100 * talks.len() + 10_000 * 3);
    let cdrs = campaign.api.cdrs().expect("the CDRs");
    let billed = Duration::from_millis(cdrs.iter().filter_map(|cdr| cdr["trunk_ms"].as_u64()).sum());
    // Each end of a call is timed by the node and by the carrier, a message's transit apart.
    assert!(billed.abs_diff(talks.iter().sum()) < talks.iter().sum::<Duration>() / 2, "{billed:?} for {talks:?}");
}

fn talk_time(call: &Call) -> Option<Duration> {
    let view = call.view();
    Some(view.ended? - view.answered?)
}
