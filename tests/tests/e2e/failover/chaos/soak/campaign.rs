//! A progressive campaign with a steady supply of leads. The mock carrier records every call, so that missed and
//! repeated calls can be detected.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use serde_json::json;
use strowger_tests::netns_cluster::nth_phone_ip;
use strowger_tests::phone::{CallView, Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};

use super::MINUTE;
use super::stored_data::Stored;
use super::workload::{Audit, Nodes, Workload};

const RING_TIME: Duration = Duration::from_millis(500);
const TALK_TIME: Duration = Duration::from_millis(1_500);
/// A larger backlog of undialled leads means that the dialer has stalled.
const BACKLOG_MAX: usize = 15;

pub struct Campaign {
    carrier: Phone,
    agents: Phone,
    leads: Vec<String>,
    /// The calls that the carrier received, keyed by called number and start time.
    calls: BTreeMap<String, BTreeMap<Instant, CallView>>,
}

impl Campaign {
    pub fn new() -> Self {
        let [carrier, agents] =
            [(11, RING_TIME, Some(TALK_TIME)), (12, Duration::ZERO, None)].map(|(host, after, talk_time)| {
                let phone = Phone::at((nth_phone_ip(host), 5_070).into(), "all", "", 880);
                phone.set_policy(Policy::Answer { after, talk_time });
                phone
            });
        Self { carrier, agents, leads: Vec::new(), calls: BTreeMap::new() }
    }

    /// Copies the carrier's calls, so that the phones can release their sockets.
    fn collect_calls(&mut self) {
        for call in self.carrier.calls() {
            let (callee, view) = (call.peer_message().user("To"), call.view());
            self.calls.entry(callee).or_default().insert(view.started, view);
        }
        self.carrier.prune_ended(MINUTE);
        self.agents.prune_ended(MINUTE);
    }
}

impl Workload for Campaign {
    fn name(&self) -> &'static str {
        "campaign"
    }

    fn site_sections(&self) -> String {
        let (carrier, device) = (self.carrier.address(), self.agents.address());
        let days = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"];
        let week = days.map(|day| format!("{day} = '00:00-24:00'\n")).concat();
        let agents = [2_001, 2_002, 2_003].map(|id| {
            format!(
                "[[extension]]\nrange = '{id}'\ncontact = 'sip:{id}@{device}'\nqualify_s = 0\n\
                 [[agent]]\nid = 'd{id}'\nextension = '{id}'\nqueues = ['outbound']\nsigned_in = true\n"
            )
        });
        format!(
            "{}[[queue]]\nname = 'outbound'\n\
             [[trunk]]\nname = 'carrier'\ndestinations = ['sip:{carrier}']\nsources = ['{}/32']\nqualify_s = 0\n\
             dial_as = 'e164'\n\
             [[route]]\nprefix = '0'\ntrunk = 'carrier'\n\
             [[hours]]\nname = 'always'\ntimezone = 'UTC'\n{week}\
             [[campaign]]\nname = 'offer'\nqueue = 'outbound'\nhours = 'always'\npace = 'progressive'\n\
             caller_id = '5008'\nwrap_s = 0\npause_s = 60\ncalls_per_customer = 20\n",
            agents.concat(),
            carrier.ip()
        )
    }

    fn contact(&mut self, n: usize, nodes: &Nodes) {
        let number = format!("+4930623{n:05}");
        nodes.post(n, "/v1/tasks", &json!({"campaign": "offer", "number": number}));
        self.leads.push(number);
        eventually(2 * DEADLINE, "the dialer keeps up", || {
            self.collect_calls();
            (self.leads.len() <= self.calls.len() + BACKLOG_MAX).then_some(())
        });
    }

    fn drain(&mut self, nodes: &Nodes) {
        eventually(4 * DEADLINE, "all leads are done", || {
            (nodes.survivor().get("/v1/campaigns/offer").ok()?.json["left"] == 0).then_some(())
        });
    }

    /// Checks that every lead was reached, and was redialled only if a node kill interrupted the previous call.
    fn verify(&mut self, stored: &Stored, audit: &mut Audit) -> String {
        self.collect_calls();
        let (tasks, mut redials) = (stored.index("leads", "number"), 0);
        for lead in &self.leads {
            let (tasks, mut calls) = (tasks(lead), self.calls.remove(lead).unwrap_or_default());
            let last = calls.pop_last().map(|(_, call)| call);
            let is_reached = matches!(tasks[..], [task] if task["reached"] == true)
                && last.as_ref().is_some_and(|call| call.answered.is_some());
            audit.check(is_reached, || format!("{lead} was not reached: {tasks:?}, {last:?}"));
            for (start, call) in calls {
                redials += 1;
                audit.check(audit.was_interrupted([start, start + RING_TIME + TALK_TIME]), || {
                    format!("{lead} was redialled after {call:?}")
                });
            }
        }
        audit.check(self.calls.is_empty(), || format!("calls without a lead: {:?}", self.calls.keys()));
        format!("{} leads, {redials} redials", self.leads.len())
    }
}
