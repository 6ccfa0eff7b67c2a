//! Transfers of a queue call: blind, semi-attended and attended; to a colleague, a queue, an external number and a
//! parking slot. Each case runs twice, once for each side hanging up.
//!
//! Every case checks the audio, the CDR segments and the agents' talk time.

use std::time::{Duration, Instant};

use serde_json::Value;
use strowger_tests::cluster::MUSIC_HZ;
use strowger_tests::phone::{Call, CallView, Phase, Phone};
use strowger_tests::poll::DEADLINE;

use super::Flow;
use super::fixture::{
    CALLER_HZ, FIRST_HZ, LAST_HZ, Pbx, assert_two_way_audio, connect, external_phone, hang_up, segments,
};
use super::site::{AGENT, CASES, GROUP, GROUP_MEMBER, OTHER_QUEUE, PARK_SLOT, QUEUE, TARGET_AGENT};
use crate::failover::reinvite::{assert_tone, auto_answer};

/// Number prefixes of customers and of external transfer targets.
const CUSTOMER: &str = "5551";
const EXTERNAL: &str = "5550";
/// Allowed difference between an agent's recorded talk time and the one measured at the phone. They differ because the
/// PBX measures from commit to commit. A customer who hangs up first talks to the target for at least three seconds, so
/// crediting that time to the agent would exceed this tolerance.
const TOLERANCE_MS: u64 = 2_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum TransferKind {
    Blind,
    /// Completed while the target is still ringing.
    SemiAttended,
    Attended,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Target {
    Colleague,
    Queue,
    External,
    /// A parking slot. No phone rings there, so [`TransferKind::SemiAttended`] uses a ring group instead; for
    /// [`TransferKind::Attended`], a call is parked there beforehand.
    Park,
}

#[derive(Clone, Copy, Debug)]
struct Case {
    number: usize,
    kind: TransferKind,
    target: Target,
    /// If set, the customer ends the call, and the agent's phone waits to be released. Otherwise the target ends it,
    /// and the agent hangs up as soon as the REFER is accepted.
    customer_hangs_up: bool,
}

struct Phones {
    agent: Phone,
    colleague: Phone,
    /// The other member of the ring group.
    group_member: Option<Phone>,
}

/// One flow per case.
pub(super) fn flows() -> Vec<Flow> {
    let mut cases = Vec::new();
    for kind in [TransferKind::Blind, TransferKind::SemiAttended, TransferKind::Attended] {
        for target in [Target::Colleague, Target::Queue, Target::External, Target::Park] {
            for customer_hangs_up in [true, false] {
                cases.push(Case { number: cases.len(), kind, target, customer_hangs_up });
            }
        }
    }
    assert_eq!(cases.len(), CASES, "the site has numbers for each case");
    let flow = |case: Case| Flow::new(&case.name(), move |pbx| case.run(pbx));
    cases.into_iter().map(flow).collect()
}

impl Case {
    fn name(self) -> String {
        let target = match (self.target, self.kind) {
            (Target::Colleague, _) => "a colleague",
            (Target::Queue, _) => "a queue",
            (Target::External, _) => "an external number",
            (Target::Park, TransferKind::Blind) => "a parking slot",
            (Target::Park, TransferKind::SemiAttended) => "a ring group",
            (Target::Park, TransferKind::Attended) => "a parked party",
        };
        let kind = match self.kind {
            TransferKind::Blind => "blind",
            TransferKind::SemiAttended => "semi-attended",
            TransferKind::Attended => "attended",
        };
        let ended_by = if self.customer_hangs_up { "the customer" } else { "the target" };
        format!("{kind} transfer to {target}, {ended_by} hangs up")
    }

    /// This case's number or name with the given prefix.
    fn numbered(self, prefix: &str) -> String {
        format!("{prefix}{:02}", self.number)
    }

    /// The number that the agent dials.
    fn dialled(self) -> String {
        match (self.target, self.kind) {
            (Target::Colleague, _) => self.numbered(TARGET_AGENT),
            (Target::Queue, _) => self.numbered(OTHER_QUEUE),
            (Target::External, _) => format!("9{}", self.numbered(EXTERNAL)),
            (Target::Park, TransferKind::SemiAttended) => self.numbered(GROUP),
            (Target::Park, TransferKind::Blind | TransferKind::Attended) => self.numbered(PARK_SLOT),
        }
    }

    /// The customer's final peer, as named in CDRs.
    fn target_party(self) -> String {
        match self.target {
            Target::Colleague | Target::Park => self.numbered(TARGET_AGENT),
            Target::Queue => self.numbered("b"),
            Target::External => self.numbered(EXTERNAL),
        }
    }

    /// Whether the customer moves into the consultation call. This happens in an attended transfer to a queue, because
    /// that queue's agent must stay in the call that they answered.
    fn joins_consultation(self) -> bool {
        (self.kind, self.target) == (TransferKind::Attended, Target::Queue)
    }

    fn run(self, pbx: &Pbx) {
        let is_group = (self.kind, self.target) == (TransferKind::SemiAttended, Target::Park);
        let phones = Phones {
            agent: pbx.phone(&self.numbered(AGENT), FIRST_HZ),
            colleague: pbx.phone(&self.numbered(TARGET_AGENT), LAST_HZ),
            group_member: is_group.then(|| pbx.phone(&self.numbered(GROUP_MEMBER), LAST_HZ)),
        };
        let needs_parked_call = (self.kind, self.target) == (TransferKind::Attended, Target::Park);
        let parked = needs_parked_call.then(|| self.park(pbx, &phones));
        let before = phones.agent.calls().len();
        auto_answer(&phones.agent);
        let customer = external_phone(&self.numbered(CUSTOMER));
        let call = customer.call(pbx.service(self.number), &self.numbered(QUEUE));
        assert!(call.answered(DEADLINE), "{:?}", call.view());
        let agent_leg = phones.agent.incoming(before, DEADLINE);
        let agent_leg = agent_leg.expect("the customer is offered to the agent");
        let invite = agent_leg.peer_message();
        let call_info = invite.header("Call-Info").unwrap_or_default();
        assert!(call_info.contains("answer-after=0"), "auto_answer: {call_info:?}");
        assert_two_way_audio([(&call, CALLER_HZ), (&agent_leg, FIRST_HZ)]);

        let (accepted_at, third) = self.transfer(pbx, &phones, [&call, &agent_leg], parked);
        assert_two_way_audio([(&call, CALLER_HZ), (&third, LAST_HZ)]);
        if self.customer_hangs_up {
            agent_leg
                .wait(DEADLINE, |view| view.refer_statuses.values().next_back() == Some(&200))
                .expect("the agent's phone is notified of success");
        }
        let agent_view = agent_leg.ended(DEADLINE).expect("the agent is released");
        if self.customer_hangs_up {
            hang_up(&call, &third);
        } else {
            hang_up(&third, &call);
        }
        let answered_at = agent_view.answered.expect("the agent answered");
        self.check(pbx, accepted_at - answered_at);
    }

    /// The colleague calls the agent, who parks the call. Returns the colleague's end.
    fn park(self, pbx: &Pbx, phones: &Phones) -> Call {
        let [parked, agent_leg] = connect(&phones.colleague, &phones.agent, pbx.service(self.number + 1));
        assert_eq!(agent_leg.refer(&self.numbered(PARK_SLOT)), Some(202));
        agent_leg.hang_up();
        assert_tone(&parked, MUSIC_HZ, "the party parked beforehand");
        parked
    }

    /// Waits for a call to ring at the transfer target, skipping the first `skip` calls.
    fn ringing_call(self, pbx: &Pbx, phones: &Phones, skip: usize) -> Call {
        if let Some(group_member) = &phones.group_member {
            let ringing = group_member.incoming(skip, DEADLINE);
            ringing.expect("the whole group rings");
        }
        match self.target {
            Target::External => pbx.outbound_call(&self.numbered(EXTERNAL), skip),
            Target::Colleague | Target::Queue | Target::Park => {
                let ringing = phones.colleague.incoming(skip, DEADLINE);
                ringing.unwrap_or_else(|| {
                    let calls = phones.agent.calls();
                    let views: Vec<CallView> = calls.iter().map(Call::view).collect();
                    panic!("{} did not get call {skip}; the agent's calls: {views:?}", self.dialled())
                })
            }
        }
    }

    /// Performs the transfer. Returns the time at which the REFER was accepted, and the target's end of the call.
    fn transfer(
        self,
        pbx: &Pbx,
        phones: &Phones,
        [call, agent_leg]: [&Call; 2],
        parked: Option<Call>,
    ) -> (Instant, Call) {
        let assert_accepted = |status: Option<u16>| {
            assert_eq!(status, Some(202), "{:?}", agent_leg.view());
            let at = Instant::now();
            if !self.customer_hangs_up {
                agent_leg.hang_up();
            }
            at
        };
        let to = self.dialled();
        let answer = |skip: usize| {
            let third = self.ringing_call(pbx, phones, skip);
            third.answer();
            third
        };
        if self.kind == TransferKind::Blind {
            let at = assert_accepted(agent_leg.refer(&to));
            if self.target != Target::Park {
                return (at, answer(0));
            }
            assert_tone(call, MUSIC_HZ, "the parked customer");
            let third = phones.colleague.call(pbx.service(self.number + 2), &to);
            assert!(third.answered(DEADLINE), "{:?}", third.view());
            return (at, third);
        }
        assert_eq!(agent_leg.hold(), Some(200));
        assert_tone(call, MUSIC_HZ, "the customer on hold");
        // Half of the semi-attended cases put both calls on the same node.
        let is_colocated = self.kind == TransferKind::SemiAttended && self.customer_hangs_up;
        let service = self.number + if is_colocated { 0 } else { 2 };
        let consult = phones.agent.call(pbx.service(service), &to);
        let (at, third) = if self.kind == TransferKind::SemiAttended {
            let first = self.ringing_call(pbx, phones, 0);
            consult.wait(DEADLINE, |view| view.phase != Phase::Calling).expect("the consultation call progresses");
            let at = assert_accepted(agent_leg.refer_replacing(&consult));
            if self.target != Target::Queue && pbx.is_same_node(self.number, service) {
                consult.ended(DEADLINE).expect("the consultation call ends");
                assert_eq!(first.view().phase, Phase::Ringing, "the target keeps ringing");
                first.answer();
                (at, first)
            } else {
                first.ended(DEADLINE).expect("the consultation stops ringing");
                (at, answer(1))
            }
        } else {
            let third = parked.unwrap_or_else(|| answer(0));
            assert!(consult.answered(DEADLINE), "{:?}", consult.view());
            assert_two_way_audio([(&consult, FIRST_HZ), (&third, LAST_HZ)]);
            (assert_accepted(agent_leg.refer_replacing(&consult)), third)
        };
        consult.ended(DEADLINE).expect("the consultation call ends");
        for neighbour_call in phones.group_member.iter().flat_map(Phone::calls) {
            neighbour_call.ended(DEADLINE).expect("the group stops ringing");
        }
        (at, third)
    }

    /// The expected CDR segments up to the transfer.
    fn segments_before(self) -> Vec<String> {
        let (customer, agent) = (self.numbered(CUSTOMER), self.numbered("a"));
        let mut expected = vec![
            format!("queue {customer} {}", self.numbered("q")),
            format!("ring {agent} {customer}"),
            format!("talk {customer} {agent}"),
        ];
        if self.kind != TransferKind::Blind {
            expected.push(format!("hold {agent} {customer}"));
        }
        expected
    }

    /// The expected CDR segments after the transfer.
    fn segments_after(self) -> Vec<String> {
        let (customer, third) = (self.numbered(CUSTOMER), self.target_party());
        let ring = |party: &str| format!("ring {party} {customer}");
        let mut expected = match (self.kind, self.target) {
            (TransferKind::Attended, _) => Vec::new(),
            (TransferKind::Blind, Target::Park) => vec![format!("park {customer} -")],
            (TransferKind::SemiAttended, Target::Park) => vec![ring(&third), ring(&self.numbered(GROUP_MEMBER))],
            (_, Target::Queue) => vec![format!("queue {customer} {}", self.numbered("t")), ring(&third)],
            (_, Target::Colleague | Target::External) => vec![ring(&third)],
        };
        expected.push(format!("talk {customer} {}", self.final_party()));
        expected
    }

    /// The third party after the transfer: a signed-in colleague takes the call as an agent.
    fn final_party(self) -> String {
        match self.target {
            Target::External => self.target_party(),
            Target::Colleague | Target::Park | Target::Queue => self.numbered("b"),
        }
    }

    /// The CDR of the consultation call.
    fn consultation_cdr(self, pbx: &Pbx) -> Option<Value> {
        let extension = self.numbered(AGENT);
        match (self.kind, self.target) {
            (TransferKind::Blind, _) => None,
            // The agent retrieved a call that the colleague had placed.
            (TransferKind::Attended, Target::Park) => Some(pbx.cdr(&self.numbered(TARGET_AGENT), &extension)),
            _ => Some(pbx.cdr(&extension, &self.dialled())),
        }
    }

    /// Checks the CDRs, and that each agent is credited only with their own talk time. `talk_time` is the first
    /// agent's, as measured at the phone.
    fn check(self, pbx: &Pbx, talk_time: Duration) {
        let (agent, extension) = (self.numbered("a"), self.numbered(AGENT));
        let record = pbx.cdr(&self.numbered(CUSTOMER), &self.numbered(QUEUE));
        let transfer = &record["transfers"][0];
        assert_eq!(record["disposition"], "answered", "{record:#}");
        assert_eq!(transfer["by"], extension, "{record:#}");
        assert_eq!(transfer["status"], 200, "{record:#}");
        let consult = self.consultation_cdr(pbx);
        if let Some(consult) = &consult {
            assert_eq!(transfer["consult"], consult["call"], "{consult:#}");
        }
        let last_before = &record["segments"][self.segments_before().len() - 1];
        assert_eq!(last_before["ended_by"], agent, "{record:#}");
        let total_ms = record["talk_ms"].as_u64().expect("the CDR has talk time");
        let ms = |value: &Value| value.as_u64().unwrap_or_default();
        let (agent_ms, target_ms, last) = match &consult {
            Some(consult) if self.joins_consultation() => {
                assert_eq!(record["joined"], consult["call"], "{record:#}");
                assert_eq!(segments(&record), self.segments_before(), "{record:#}");
                let queue = self.numbered("t");
                let third = self.target_party();
                let expected = [
                    format!("queue {extension} {queue}"),
                    format!("ring {third} {extension}"),
                    format!("talk {extension} {third}"),
                    format!("talk {} {third}", self.numbered(CUSTOMER)),
                ];
                assert_eq!(segments(consult), expected, "{consult:#}");
                (total_ms, ms(&consult["talk_ms"]), consult)
            }
            _ => {
                let joined = consult.as_ref().map(|consult| &consult["joined"]);
                assert!(joined.is_none_or(|joined| *joined == record["call"]));
                let expected = [self.segments_before(), self.segments_after()].concat();
                assert_eq!(segments(&record), expected, "{record:#}");
                let agent_ms = ms(&transfer["talk_ms"]);
                (agent_ms, total_ms - agent_ms, &record)
            }
        };
        let all_segments = last["segments"].as_array().expect("the CDR has segments");
        let ended_by = if self.customer_hangs_up { self.numbered(CUSTOMER) } else { self.final_party() };
        let last = all_segments.last().expect("the customer talked");
        assert_eq!(last["ended_by"], ended_by, "{last:#}");

        assert_eq!(pbx.talk_ms(&agent), agent_ms, "{record:#}");
        let talk_time = u64::try_from(talk_time.as_millis()).expect("fits in u64");
        assert!(agent_ms.abs_diff(talk_time) < TOLERANCE_MS, "{agent_ms} ms, not {talk_time} ms");
        if self.target != Target::External {
            assert_eq!(pbx.talk_ms(&self.final_party()), target_ms, "{record:#}");
        }
    }
}
