//! Two days of outbound campaigns, run by a client's supervisor and checked against the carrier's log.

use std::collections::BTreeMap;
use std::fs::File;
use std::path::PathBuf;
use std::time::Duration;

use serde_json::{Value, json};
use strowger_tests::api::Api;
use strowger_tests::binaries;
use strowger_tests::cluster::{Cluster, node_number};
use strowger_tests::phone::{Call, Phone};
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::rtp::RtpPump;

use super::{CARRIER, number, phone};

/// Each campaign's name, pacing mode and first lead number.
const CAMPAIGNS: [(&str, &str, usize); 2] = [("renewals", "progressive", 100), ("winback", "predictive", 200)];
/// Lead statuses that forbid a call. They are assigned to the first leads of each file.
const BARRED: [&str; 5] = ["DNC", "Do Not Call", "SALE", "NI", "DC"];
/// The number of leads per campaign in the first day's file, and in the second day's file, which repeats the first
/// day's leads.
const LEADS: [usize; 2] = [25, 32];
/// Leads that did not answer on day one, with the status that closes them in the second day's file.
const WITHDRAWN: [(usize, &str); 2] = [(17, "dnc"), (22, "SALE")];
const AGENTS: [u8; 4] = [1, 2, 3, 4];

struct Floor {
    cluster: Cluster,
    carrier: Phone,
    supervisor: Api,
    agents: [String; 4],
}

#[test]
#[ignore = "make test-long PART=failover"]
fn supervisor_campaigns_survive_node_kill() {
    let cluster = Cluster::start("outbound-floor.toml");
    let pump = RtpPump::start();
    let _phones = AGENTS.map(|n| phone(&cluster, n).with_rtp_pump(&pump));
    let supervisor = token(&cluster, &json!({"role": "supervisor", "client": "acme"}));
    let mut floor = Floor {
        carrier: Phone::at(CARRIER, "carrier", "", 880).with_rtp_pump(&pump),
        supervisor: cluster.any_api().with_token(&supervisor),
        agents: AGENTS.map(|n| token(&cluster, &json!({"role": "agent", "agent": format!("a{n}")}))),
        cluster,
    };
    std::fs::write(floor.path("supervisor.token"), &supervisor).expect("a temporary directory");
    for (name, mode, _) in CAMPAIGNS {
        floor.run(&format!(
            "campaign add {name} queue=main hours=always pace={mode} script=pitch conversion=sale wrap_s=0 ring_s=60"
        ));
    }
    floor.import(0, "--paused");
    floor.for_each_campaign("list resume NAME day0");

    // Wait until every agent's call is ringing, so that the kill cannot hit an INVITE that is committed but not yet
    // sent.
    eventually(2 * DEADLINE, "every agent's call rings", || {
        floor.step(12);
        (floor.carrier.calls().len() == 12 + AGENTS.len()).then_some(())
    });
    let first: Vec<usize> = floor.carrier.calls().iter().map(lead_of).collect();
    let renewals = first.iter().filter(|lead| **lead < 200).count();
    assert!((5..=11).contains(&renewals), "the agents are shared: {first:?}");
    floor.kill_dialling_node(&supervisor);
    floor.run_until_idle();

    let first_day = floor.carrier.calls().len();
    floor.import(1, "");
    floor.run_until_idle();
    let mut added: Vec<usize> = floor.carrier.calls()[first_day..].iter().map(lead_of).collect();
    added.sort_unstable();
    assert_eq!(
        added,
        Vec::from_iter((125..132).chain(225..232)),
        "only new leads are called: {:?}",
        CAMPAIGNS.map(|(name, ..)| floor.run(&format!("--json task list {name} --limit 7")))
    );
    floor.for_each_campaign("list recycle NAME day0 --result no_answer");
    floor.run_until_idle();

    let mut log: BTreeMap<usize, Vec<u16>> = BTreeMap::new();
    for call in floor.carrier.calls() {
        log.entry(lead_of(&call)).or_default().push(status(&call));
    }
    println!("{log:?}");
    floor.check_exports(&log);
    floor.check_bill(&log.into_values().flatten().collect::<Vec<_>>());
    assert_eq!(floor.cluster.panics(), Vec::<Value>::new());
}

impl Floor {
    fn path(&self, name: &str) -> PathBuf {
        self.cluster.site_dir().join(name)
    }

    /// Runs a command as the supervisor.
    fn run(&self, line: &str) -> String {
        let mut command = self.cluster.client();
        command.env("STROWGER_TOKEN_FILE", self.path("supervisor.token")).current_dir(self.cluster.site_dir());
        let (code, output, error) = binaries::run(command.args(line.split_whitespace()));
        assert_eq!(code, 0, "{line}: {output}{error}");
        output
    }

    fn for_each_campaign(&self, line: &str) {
        for (name, ..) in CAMPAIGNS {
            self.run(&line.replace("NAME", name));
        }
    }

    fn get(&self, path: &str) -> Value {
        eventually(DEADLINE, path, || self.supervisor.get(path).ok().filter(|response| response.status == 200)).json
    }

    /// Imports tab-separated lead files. The first lead is repeated with the status `NEW`.
    fn import(&self, day: usize, options: &str) {
        for (name, _, first) in CAMPAIGNS {
            let mut lines = vec![
                "lead_id status vendor_lead_code list_id phone_code phone_number first_name last_name city"
                    .replace(' ', "\t"),
            ];
            for (row, n) in (0..LEADS[day]).chain([0]).enumerate() {
                let withdrawn = WITHDRAWN.iter().find(|(at, _)| day == 1 && *at == n).map(|(_, status)| status);
                let (lead, status) = (first + n, BARRED.get(row).or(withdrawn).unwrap_or(&"NEW"));
                lines.push(format!(
                    "{lead}\t{status}\tV{lead}\t101\t49\t{}\tAnn{lead}\tLee\tBerlin",
                    &number(lead)[3..]
                ));
            }
            std::fs::write(self.path("leads.txt"), lines.join("\r\n")).expect("a temporary directory");
            self.run(&format!("list import {name} leads.txt --name day{day} {options}"));
        }
    }

    /// Simulates the callees of the first `limit` calls, and completes the agents' wrap-up.
    fn step(&self, limit: usize) {
        let calls = self.carrier.calls();
        for (n, call) in calls.iter().enumerate().take(limit) {
            let (view, lead) = (call.view(), lead_of(call));
            let is_recycled = || calls[..n].iter().any(|other| lead_of(other) == lead && status(other) == 480);
            match (view.answered, first_response(lead)) {
                _ if view.ended.is_some() => {}
                (Some(at), _) if at.elapsed() > Duration::from_secs(1) => call.hang_up(),
                (Some(_), _) => {}
                (None, response) if response == 200 || is_recycled() => call.answer(),
                (None, response) => call.reject(response),
            }
        }
        for token in &self.agents {
            let api = self.supervisor.with_token(token);
            let desk = api.get("/v1/desk").map(|response| response.json).unwrap_or_default();
            if desk["wrap_up"]["awaits_outcome"] == true {
                let lead = parse_lead(desk["tasks"]["task"]["attempts"][0]["number"].as_str().expect("a task"));
                assert_eq!(desk["tasks"]["lead"]["name"], format!("Ann{lead} Lee"), "{desk}");
                assert_eq!(desk["script"]["steps"][0]["say"], format!("Hello Ann{lead}"));
                let call = &desk["wrap_up"]["call"];
                // A failure is retried in the next round.
                let _ =
                    api.post("/v1/commands", &json!({"id": call, "type": "outcome", "call": call, "outcome": "sale"}));
            }
        }
    }

    /// Kills a node that has ringing calls, and waits until the surviving nodes have cancelled them. A callee's
    /// response before then would be lost.
    fn kill_dialling_node(&mut self, token: &str) {
        let calls = eventually(DEADLINE, "only the ringing calls are live", || {
            self.supervisor.list("/v1/calls").filter(|calls| calls.len() == AGENTS.len())
        });
        let owner = &calls[0]["node"];
        let lost = calls.iter().filter(|call| call["node"] == *owner).count();
        let node = node_number(owner).expect("a node");
        self.supervisor = self.cluster.api(node % 3 + 1).with_token(token);
        self.cluster.kill(node);
        eventually(DEADLINE, "the lost calls are cancelled", || {
            let cancelled = self.carrier.calls().into_iter().filter(|call| status(call) == 487);
            (cancelled.count() == lost).then_some(())
        });
    }

    /// Repeats `step` until no task is due and every agent is ready.
    fn run_until_idle(&self) {
        eventually(2 * DEADLINE, "the lists are exhausted", || {
            self.step(usize::MAX);
            let soon = (jiff::Timestamp::now() + Duration::from_secs(120)).to_string();
            let is_done = |name: &str| {
                let page = self.get(&format!("/v1/tasks?campaign={name}&limit=100"));
                page["tasks"].as_array().expect("tasks").iter().all(|task| {
                    task["state"] == "done" || task["state"] == "never" || task["due_at"].as_str() > Some(soon.as_str())
                })
            };
            let is_idle = CAMPAIGNS.iter().all(|(name, ..)| is_done(name))
                && self.supervisor.list("/v1/agents")?.iter().all(|agent| agent["state"] == "ready");
            is_idle.then_some(())
        });
    }

    /// Checks that each lead is exported, with the expected calls and result.
    fn check_exports(&self, log: &BTreeMap<usize, Vec<u16>>) {
        let mut rows: Vec<BTreeMap<String, String>> = Vec::new();
        for (name, ..) in CAMPAIGNS {
            for list in ["day0", "day1"] {
                self.run(&format!("list export {name} {list} results.csv --separator comma"));
                let file = csv::Reader::from_path(self.path("results.csv")).expect("an export");
                rows.extend(file.into_deserialize::<BTreeMap<String, String>>().map(|row| row.expect("a row")));
            }
        }
        // A lead that was still open on the second day is on both lists.
        let tasks: std::collections::BTreeSet<_> = rows.iter().map(|row| row["task"].clone()).collect();
        assert_eq!(tasks.len(), 2 * LEADS[1]);
        for row in rows {
            let lead = parse_lead(&row["phone_number"]);
            assert_eq!((&row["external_id"], row["city"].as_str()), (&format!("V{lead}"), "Berlin"));
            let calls = log.get(&lead).map_or(&[][..], Vec::as_slice);
            let (expected, result): (&[u16], &str) = match (lead % 100, first_response(lead)) {
                (0..=1, _) => (&[], "dnc"),
                (2..=4, _) => (&[], "finished"),
                (17, _) => (&[480], "dnc"),
                (22, _) => (&[480], "finished"),
                _ if calls.contains(&487) => (&[487], "failed"),
                (n, 480) if n < LEADS[0] => (&[480, 200], "answered"),
                (_, 480) => (&[480], "no_answer"),
                (_, 486) => (&[486], "busy"),
                (_, 404) => (&[404], "invalid_number"),
                _ => (&[200], "answered"),
            };
            assert_eq!((calls, row["result"].as_str()), (expected, result), "{row:?}");
            assert_eq!(row["outcome"] == "sale", result == "answered", "{row:?}");
        }
    }

    /// Checks that the report and the statement match the carrier's log.
    fn check_bill(&self, statuses: &[u16]) {
        let count = |expected: u16| statuses.iter().filter(|status| **status == expected).count();
        let html = self.supervisor.download("/v1/reports/html?period=2d&language=en").expect("the report");
        let html = String::from_utf8_lossy(&html);
        for (tile, value) in [("Dials", statuses.len()), ("Contacts", count(200)), ("Conversions", count(200))] {
            assert!(html.contains(&format!("<dt>{tile}</dt><dd>{value}<")), "{tile} {value}: {html}");
        }
        let cells: Vec<&str> = html
            .split('<')
            .filter_map(|tag| Some(tag.split_once('>')?.1.trim()))
            .filter(|text| !text.is_empty())
            .collect();
        assert!(cells.join("|").contains("winback|day1|7|7|100.0%|3|3|3"), "list penetration: {cells:?}");

        let statement = self.get("/v1/clients/acme/statements/now");
        let line = |per: &str| {
            statement["prices"].as_array().into_iter().flatten().find(|line| line["per"] == per).expect(per)
        };
        assert_eq!(line("dial")["units"], statuses.len());
        assert_eq!(line("outcome")["units"], count(200));
        let hours = line("agent_hour")["hours"].as_str().expect("a quantity");
        self.run("statement export acme bill.html");
        self.run("statement export acme bill.xlsx");
        let mut workbook =
            zip::ZipArchive::new(File::open(self.path("bill.xlsx")).expect("an export")).expect("a workbook");
        let sheet =
            std::io::read_to_string(workbook.by_name("xl/worksheets/sheet1.xml").expect("a sheet")).expect("XML");
        assert!(sheet.contains(&format!("<v>{}</v>", hours.trim_end_matches('0'))), "{hours}: {sheet}");
        for text in [
            self.run("statement show acme"),
            self.run("--output csv statement show acme"),
            std::fs::read_to_string(self.path("bill.html")).expect("an export"),
        ] {
            assert!(text.contains(hours), "{hours}: {text}");
        }
    }
}

fn token(cluster: &Cluster, request: &Value) -> String {
    let created = cluster.any_api().post("/v1/tokens", request).expect("a response").json;
    created["token"].as_str().expect("a token").to_owned()
}

fn first_response(lead: usize) -> u16 {
    [200, 486, 480, 404, 200][lead % 5]
}

/// The carrier's final response; 0 while it rings.
fn status(call: &Call) -> u16 {
    let view = call.view();
    view.answered.map(|_| 200).or(view.status).unwrap_or(0)
}

fn lead_of(call: &Call) -> usize {
    parse_lead(&call.peer_message().user("To"))
}

fn parse_lead(number: &str) -> usize {
    number[number.len() - 4..].parse().expect("a lead's number")
}
