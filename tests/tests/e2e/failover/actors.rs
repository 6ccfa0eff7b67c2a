//! Call, agent, queue and trunk actors under panics, kill -9 and draining, while calls are up and a campaign dials.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use serde_json::{Value, json};
use strowger_tests::cluster::{Cluster, node_number};
use strowger_tests::phone::carrier::Carrier;
use strowger_tests::phone::{Call, Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};

use crate::failover::reinvite::{assert_tone, auto_answer};

const ENTITIES: [(&str, &str); 4] = [("trunk", "telco"), ("queue", "main"), ("agent", "amy"), ("agent", "bob")];

/// The test fixture: a caller is connected to agent amy, while agent bob handles the campaign's calls.
struct ContactCentre {
    cluster: Cluster,
    carrier: Carrier,
    gateway: Phone,
    phones: [Phone; 3],
    call: Call,
    tasks: usize,
}

impl ContactCentre {
    fn start() -> Self {
        let cluster = Cluster::start("actors.toml");
        let carrier = Carrier::start(SocketAddr::from(([127, 0, 0, 50], 5_070)), ("co1", "geheim"), 300);
        let gateway = Phone::at(SocketAddr::from(([127, 0, 0, 52], 5_070)), "carrier", "", 880);
        gateway.set_policy(Policy::Answer { after: Duration::ZERO, talk_time: Some(Duration::from_millis(300)) });
        let phones = [(1, 440), (2, 620), (3, 750)].map(|(n, hz)| {
            let extension = format!("100{n}");
            let phone = Phone::new(IpAddr::from([127, 0, 0, 64 + n]), &extension, &cluster.password(&extension), hz);
            assert_eq!(phone.register(cluster.service(n.into()), 600), Some(200));
            auto_answer(&phone);
            phone
        });
        let call = phones[0].call(cluster.service(1), "4008");
        assert!(call.answered(DEADLINE), "{:?}", call.view());
        eventually(DEADLINE, "the trunk registers", || carrier.contacts().pop());
        let mut centre = Self { cluster, carrier, gateway, phones, call, tasks: 0 };
        centre.assert_working();
        centre
    }

    fn run(&self, arguments: &[&str]) {
        let (code, _, error) = self.cluster.command(arguments);
        assert_eq!(code, 0, "{arguments:?}: {error}");
    }

    /// Waits until exactly one instance of the actor runs, with a node and restart count that satisfy `predicate`.
    /// Returns the node.
    fn wait_for_actor(&self, (kind, id): (&str, &str), predicate: impl Fn(u64, u64) -> bool) -> u64 {
        eventually(DEADLINE, &format!("{kind} {id} runs"), || {
            let mut actors = self.cluster.command_list(&["actor", "list"]);
            actors.retain(|actor| actor["kind"] == kind && actor["id"] == id);
            let [actor] = &actors[..] else { return None };
            let node = node_number(&actor["node"])?;
            predicate(node, actor["restarts"].as_u64()?).then_some(node)
        })
    }

    fn alarm(&self, code: &str) -> Option<Value> {
        self.cluster.any_api().list("/v1/alarms")?.into_iter().find(|alarm| alarm["code"] == code)
    }

    /// Asserts that every actor still performs its side effects, with no duplicates.
    fn assert_working(&mut self) {
        let probes = || [&self.phones[1], &self.gateway].map(Phone::options_count);
        let before = probes();
        self.tasks += 1;
        self.run(&["task", "add", "offer", "--number", &format!("+49301234500{}", self.tasks)]);
        let dialled = self.gateway.incoming(self.tasks - 1, DEADLINE).expect("the campaign dials");
        dialled.ended(DEADLINE).expect("the customer hangs up");
        eventually(DEADLINE, "phone and trunk are probed", || {
            probes().iter().zip(before).all(|(now, before)| *now > before).then_some(())
        });
        self.call.audio().clear_samples();
        assert_tone(&self.call, 620, "the caller");
        eventually(DEADLINE, "every wallboard has the trend", || {
            let has_trend = |dashboard: Value| dashboard["trend"]["waiting"].get(0).is_some();
            let mut dashboards = self.cluster.apis().into_iter().filter_map(|api| api.get("/v1/board?queue=main").ok());
            dashboards.all(|dashboard| has_trend(dashboard.json)).then_some(())
        });
        assert_eq!((self.gateway.calls().len(), self.phones[1].calls().len()), (self.tasks, 1));
        assert_eq!((self.carrier.contacts().len(), self.carrier.violations()), (1, Vec::new()));
    }

    fn finish(&self) {
        self.call.hang_up();
        eventually(DEADLINE, "each call has one CDR", || {
            (self.cluster.any_api().cdrs()?.len() == self.tasks + 1).then_some(())
        });
        assert!(self.cluster.panics().is_empty(), "{:#?}", self.cluster.panics());
    }
}

#[test]
fn every_actor_kind_restarts_after_a_panic() {
    let mut centre = ContactCentre::start();
    let actors = centre.cluster.command_list(&["actor", "list"]);
    let call = actors.iter().find(|actor| actor["kind"] == "call").and_then(|actor| actor["id"].as_str());
    let registrations_before = centre.carrier.registrations();
    for (kind, id) in ENTITIES.into_iter().chain([("call", call.expect("a call actor"))]) {
        let node = centre.wait_for_actor((kind, id), |_, restarts| restarts == 0);
        centre.run(&["actor", "crash", kind, id]);
        centre.wait_for_actor((kind, id), |current, restarts| (current, restarts) == (node, 1));
        let restarts =
            centre.cluster.api(node).metric("strowger_task_restarts_total", &[("task", &format!("{kind}-actor"))]);
        assert!(restarts >= Some(1.0), "{kind}: {restarts:?}");
    }
    eventually(DEADLINE, "the alarm is raised", || centre.alarm("SW0130"));
    centre.assert_working();
    assert_eq!(centre.carrier.registrations(), registrations_before + 1);
    centre.finish();

    let api = centre.cluster.api(centre.wait_for_actor(("queue", "main"), |_, _| true));
    eventually(DEADLINE, "a crash loop fails the liveness check", || {
        api.post("/v1/actors/queue/main/crash", &json!({})).ok()?;
        (api.get("/health/live").ok()?.status == 503).then_some(())
    });
}

#[test]
#[ignore = "make test-long PART=failover"]
fn actors_move_when_their_node_is_killed_or_drained() {
    let mut centre = ContactCentre::start();
    for actor in [("trunk", "telco"), ("queue", "main"), ("agent", "bob")] {
        let victim = centre.wait_for_actor(actor, |_, _| true);
        centre.cluster.kill(victim);
        centre.wait_for_actor(actor, |node, _| node != victim);
        centre.assert_working();
        centre.cluster.restart(victim);
    }
    let drained = centre.wait_for_actor(("queue", "main"), |_, _| true);
    centre.run(&["node", "drain", &format!("node_{drained}")]);
    for actor in ENTITIES {
        centre.wait_for_actor(actor, |node, _| node != drained);
    }
    centre.assert_working();
    centre.finish();
}

#[test]
fn trunk_and_queue_alarms_cover_the_calls_of_all_nodes() {
    let centre = ContactCentre::start();
    let (cluster, phone) = (&centre.cluster, &centre.phones[0]);
    centre.gateway.set_policy(Policy::Reject(403));
    for node in 1..=3 {
        assert_eq!(centre.alarm("SW0634"), None);
        let address = (0..6).map(|index| cluster.service(index)).find(|address| cluster.holder(*address) == node);
        phone
            .call(address.expect("each node holds two addresses"), "030123450")
            .ended(DEADLINE)
            .expect("the call is rejected");
    }
    assert_eq!(eventually(DEADLINE, "three rejections", || centre.alarm("SW0634"))["count"], 1);

    assert_eq!(centre.alarm("SW0624"), None, "no caller is lost yet");
    let _lost = phone.call(cluster.service(1), "4009");
    eventually(DEADLINE, "the dead end is reported", || centre.alarm("SW0624"));

    auto_answer(&centre.gateway);
    assert!(phone.call(cluster.service(1), "030123450").answered(DEADLINE));
    let overflow = Phone::new(IpAddr::from([127, 0, 0, 70]), "1009", &cluster.password("1009"), 440);
    assert_eq!(overflow.register(cluster.service(0), 300), Some(200));
    eventually(DEADLINE, "both alarms clear", || {
        centre.alarm("SW0634").or(centre.alarm("SW0624")).is_none().then_some(())
    });
}
