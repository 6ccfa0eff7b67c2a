//! Transfers of a queue call: blind, semi-attended and attended; to a colleague, a queue, an external number and a
//! parking slot. Each case runs twice, once for each side hanging up.
//!
//! Every case checks the audio, the CDR segments and the agents' talk time.

use std::time::{Duration, Instant};

use serde_json::Value;
use strowger_tests::cluster::MUSIC_HZ;
use strowger_tests::phone::{Call, Phase, Phone, View};
use strowger_tests::poll::DEADLINE;

use super::Flow;
use super::house::{CALLER_HZ, FIRST_HZ, House, LAST_HZ, ends, hear_each_other, outsider, story, talk};
use super::site::{AGENT, CASES, COLLEAGUE, GROUP, NEIGHBOUR, OTHER_QUEUE, PLACE, QUEUE};
use crate::failover::reinvite::{answers, hears};

/// Number prefixes of customers and of external transfer targets.
const CUSTOMER: &str = "5551";
const OUTSIDE: &str = "5550";
/// Allowed difference between an agent's talk time and the phone's, since the former is measured from commit to commit.
/// Customers who hang up stay connected to the target for at least three seconds.
const NEAR_MS: u64 = 2_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum How {
    Blind,
    /// Completed while the target is still ringing.
    Rings,
    Asked,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum To {
    Colleague,
    Queue,
    Outside,
    /// A parking slot. No phone rings there, so [`TransferKind::SemiAttended`] uses a ring group instead; for
    /// [`TransferKind::Attended`], a call is parked there beforehand.
    Place,
}

#[derive(Clone, Copy, Debug)]
struct Case {
    number: usize,
    how: How,
    to: To,
    /// If set, the customer ends the call, and the agent's phone waits to be released. Otherwise the target ends it,
    /// and the agent hangs up as soon as the REFER is accepted.
    customer_ends: bool,
}

struct Phones {
    agent: Phone,
    colleague: Phone,
    /// The other member of the ring group.
    neighbour: Option<Phone>,
}

/// One flow per case.
pub(super) fn flows() -> Vec<Flow> {
    let mut cases = Vec::new();
    for how in [How::Blind, How::Rings, How::Asked] {
        for to in [To::Colleague, To::Queue, To::Outside, To::Place] {
            for customer_ends in [true, false] {
                cases.push(Case { number: cases.len(), how, to, customer_ends });
            }
        }
    }
    assert_eq!(cases.len(), CASES, "the site has numbers for each case");
    let flow = |case: Case| Flow::new(&case.name(), move |house| case.play(house));
    cases.into_iter().map(flow).collect()
}

impl Case {
    fn name(self) -> String {
        let to = match (self.to, self.how) {
            (To::Colleague, _) => "a colleague",
            (To::Queue, _) => "a queue",
            (To::Outside, _) => "an external number",
            (To::Place, How::Blind) => "a parking slot",
            (To::Place, How::Rings) => "a ring group",
            (To::Place, How::Asked) => "a parked party",
        };
        let how = match self.how {
            How::Blind => "blind",
            How::Rings => "semi-attended",
            How::Asked => "attended",
        };
        let ends = if self.customer_ends { "the customer" } else { "the target" };
        format!("{how} transfer to {to}, {ends} hangs up")
    }

    /// This case's number or name with the given prefix.
    fn own(self, begin: &str) -> String {
        format!("{begin}{:02}", self.number)
    }

    /// The number that the agent dials.
    fn dialled(self) -> String {
        match (self.to, self.how) {
            (To::Colleague, _) => self.own(COLLEAGUE),
            (To::Queue, _) => self.own(OTHER_QUEUE),
            (To::Outside, _) => format!("9{}", self.own(OUTSIDE)),
            (To::Place, How::Rings) => self.own(GROUP),
            (To::Place, How::Blind | How::Asked) => self.own(PLACE),
        }
    }

    /// The customer's final peer, as named in CDRs.
    fn third(self) -> String {
        match self.to {
            To::Colleague | To::Place => self.own(COLLEAGUE),
            To::Queue => self.own("b"),
            To::Outside => self.own(OUTSIDE),
        }
    }

    /// Whether the customer moves into the consultation call: that call belongs to a queue, whose agent stays in it.
    fn goes_over(self) -> bool {
        (self.how, self.to) == (How::Asked, To::Queue)
    }

    fn play(self, house: &House) {
        let is_group = (self.how, self.to) == (How::Rings, To::Place);
        let phones = Phones {
            agent: house.phone(&self.own(AGENT), FIRST_HZ),
            colleague: house.phone(&self.own(COLLEAGUE), LAST_HZ),
            neighbour: is_group.then(|| house.phone(&self.own(NEIGHBOUR), LAST_HZ)),
        };
        let is_asked_there = (self.how, self.to) == (How::Asked, To::Place);
        let parked = is_asked_there.then(|| self.park(house, &phones));
        let before = phones.agent.calls().len();
        answers(&phones.agent);
        let customer = outsider(&self.own(CUSTOMER));
        let call = customer.call(house.at(self.number), &self.own(QUEUE));
        assert!(call.answered(DEADLINE), "{:?}", call.view());
        let own = phones.agent.incoming(before, DEADLINE);
        let own = own.expect("the customer is offered to the agent");
        let invite = own.peer_message();
        let asks = invite.header("Call-Info").unwrap_or_default();
        assert!(asks.contains("answer-after=0"), "auto_answer: {asks:?}");
        hear_each_other([(&call, CALLER_HZ), (&own, FIRST_HZ)]);

        let (agreed_at, third) = self.pass_on(house, &phones, [&call, &own], parked);
        hear_each_other([(&call, CALLER_HZ), (&third, LAST_HZ)]);
        if self.customer_ends {
            own.wait(DEADLINE, |view| view.reports.values().next_back() == Some(&200))
                .expect("the agent's phone is notified of success");
        }
        let left = own.ended(DEADLINE).expect("the agent is released");
        if self.customer_ends {
            ends(&call, &third);
        } else {
            ends(&third, &call);
        }
        let answered_at = left.answered.expect("the agent answered");
        self.check(house, agreed_at - answered_at);
    }

    /// The colleague calls the agent, who parks the call. Returns the colleague's end.
    fn park(self, house: &House, phones: &Phones) -> Call {
        let [waits, own] = talk(&phones.colleague, &phones.agent, house.at(self.number + 1));
        assert_eq!(own.refer(&self.own(PLACE)), Some(202));
        own.hang_up();
        hears(&waits, MUSIC_HZ, "the party parked beforehand");
        waits
    }

    /// Waits for a call to ring at the transfer target, skipping the first `skip` calls.
    fn rings(self, house: &House, phones: &Phones, after: usize) -> Call {
        if let Some(neighbour) = &phones.neighbour {
            let rings = neighbour.incoming(after, DEADLINE);
            rings.expect("the whole group rings");
        }
        match self.to {
            To::Outside => house.rings_outside(&self.own(OUTSIDE), after),
            To::Colleague | To::Queue | To::Place => {
                let rings = phones.colleague.incoming(after, DEADLINE);
                rings.unwrap_or_else(|| {
                    let calls = phones.agent.calls();
                    let views: Vec<View> = calls.iter().map(Call::view).collect();
                    panic!("{} did not get call {after}; the agent's calls: {views:?}", self.dialled())
                })
            }
        }
    }

    /// Performs the transfer. Returns the time at which the REFER was accepted, and the target's end of the call.
    fn pass_on(self, house: &House, phones: &Phones, [call, own]: [&Call; 2], parked: Option<Call>) -> (Instant, Call) {
        let agreed = |status: Option<u16>| {
            assert_eq!(status, Some(202), "{:?}", own.view());
            let at = Instant::now();
            if !self.customer_ends {
                own.hang_up();
            }
            at
        };
        let to = self.dialled();
        let answered = |after: usize| {
            let third = self.rings(house, phones, after);
            third.answer();
            third
        };
        if self.how == How::Blind {
            let at = agreed(own.refer(&to));
            if self.to != To::Place {
                return (at, answered(0));
            }
            hears(call, MUSIC_HZ, "the parked customer");
            let third = phones.colleague.call(house.at(self.number + 2), &to);
            assert!(third.answered(DEADLINE), "{:?}", third.view());
            return (at, third);
        }
        assert_eq!(own.hold(), Some(200));
        hears(call, MUSIC_HZ, "the customer on hold");
        // Half of the semi-attended cases put both calls on the same node.
        let is_beside = self.how == How::Rings && self.customer_ends;
        let place = self.number + if is_beside { 0 } else { 2 };
        let consult = phones.agent.call(house.at(place), &to);
        let (at, third) = if self.how == How::Rings {
            let first = self.rings(house, phones, 0);
            consult.wait(DEADLINE, |view| view.phase != Phase::Calling).expect("the consultation call progresses");
            let at = agreed(own.refer_to(&consult));
            if self.to != To::Queue && house.is_one_node(self.number, place) {
                consult.ended(DEADLINE).expect("the consultation call ends");
                assert_eq!(first.view().phase, Phase::Ringing, "the target keeps ringing");
                first.answer();
                (at, first)
            } else {
                first.ended(DEADLINE).expect("the consultation stops ringing");
                (at, answered(1))
            }
        } else {
            let third = parked.unwrap_or_else(|| answered(0));
            assert!(consult.answered(DEADLINE), "{:?}", consult.view());
            hear_each_other([(&consult, FIRST_HZ), (&third, LAST_HZ)]);
            (agreed(own.refer_to(&consult)), third)
        };
        consult.ended(DEADLINE).expect("the consultation call ends");
        for rang in phones.neighbour.iter().flat_map(Phone::calls) {
            rang.ended(DEADLINE).expect("the group stops ringing");
        }
        (at, third)
    }

    /// The expected CDR segments up to the transfer.
    fn before(self) -> Vec<String> {
        let (customer, agent) = (self.own(CUSTOMER), self.own("a"));
        let mut parts = vec![
            format!("queue {customer} {}", self.own("q")),
            format!("ring {agent} {customer}"),
            format!("talk {customer} {agent}"),
        ];
        if self.how != How::Blind {
            parts.push(format!("hold {agent} {customer}"));
        }
        parts
    }

    /// The expected CDR segments after the transfer.
    fn after(self) -> Vec<String> {
        let (customer, third) = (self.own(CUSTOMER), self.third());
        let ring = |party: &str| format!("ring {party} {customer}");
        let mut parts = match (self.how, self.to) {
            (How::Asked, _) => Vec::new(),
            (How::Blind, To::Place) => vec![format!("park {customer} -")],
            (How::Rings, To::Place) => vec![ring(&third), ring(&self.own(NEIGHBOUR))],
            (_, To::Queue) => vec![format!("queue {customer} {}", self.own("t")), ring(&third)],
            (_, To::Colleague | To::Outside) => vec![ring(&third)],
        };
        parts.push(format!("talk {customer} {}", self.receiver()));
        parts
    }

    /// The third party after the transfer: a signed-in colleague takes the call as an agent.
    fn receiver(self) -> String {
        match self.to {
            To::Outside => self.third(),
            To::Colleague | To::Place | To::Queue => self.own("b"),
        }
    }

    /// The CDR of the consultation call.
    fn consult(self, house: &House) -> Option<Value> {
        let extension = self.own(AGENT);
        match (self.how, self.to) {
            (How::Blind, _) => None,
            // The agent retrieved a call that the colleague had placed.
            (How::Asked, To::Place) => Some(house.record(&self.own(COLLEAGUE), &extension)),
            _ => Some(house.record(&extension, &self.dialled())),
        }
    }

    /// Checks the CDRs, and that each agent is credited only with their own talk time. `talk_time` is the first
    /// agent's, as measured at the phone.
    fn check(self, house: &House, talked: Duration) {
        let (agent, extension) = (self.own("a"), self.own(AGENT));
        let record = house.record(&self.own(CUSTOMER), &self.own(QUEUE));
        let transfer = &record["transfers"][0];
        assert_eq!(record["disposition"], "answered", "{record:#}");
        assert_eq!(transfer["by"], extension, "{record:#}");
        assert_eq!(transfer["status"], 200, "{record:#}");
        let consult = self.consult(house);
        if let Some(consult) = &consult {
            assert_eq!(transfer["consult"], consult["call"], "{consult:#}");
        }
        let passed_on = &record["segments"][self.before().len() - 1];
        assert_eq!(passed_on["ended_by"], agent, "{record:#}");
        let whole = record["talk_ms"].as_u64().expect("the CDR has talk time");
        let ms = |value: &Value| value.as_u64().unwrap_or_default();
        let (own, others, last) = match &consult {
            Some(consult) if self.goes_over() => {
                assert_eq!(record["joined"], consult["call"], "{record:#}");
                assert_eq!(story(&record), self.before(), "{record:#}");
                let queue = self.own("t");
                let third = self.third();
                let parts = [
                    format!("queue {extension} {queue}"),
                    format!("ring {third} {extension}"),
                    format!("talk {extension} {third}"),
                    format!("talk {} {third}", self.own(CUSTOMER)),
                ];
                assert_eq!(story(consult), parts, "{consult:#}");
                (whole, ms(&consult["talk_ms"]), consult)
            }
            _ => {
                let joined = consult.as_ref().map(|consult| &consult["joined"]);
                assert!(joined.is_none_or(|joined| *joined == record["call"]));
                let parts = [self.before(), self.after()].concat();
                assert_eq!(story(&record), parts, "{record:#}");
                let own = ms(&transfer["talk_ms"]);
                (own, whole - own, &record)
            }
        };
        let parts = last["segments"].as_array().expect("the CDR has segments");
        let ended_by = if self.customer_ends { self.own(CUSTOMER) } else { self.receiver() };
        let last = parts.last().expect("the customer talked");
        assert_eq!(last["ended_by"], ended_by, "{last:#}");

        assert_eq!(house.talk_ms(&agent), own, "{record:#}");
        let talked = u64::try_from(talked.as_millis()).expect("fits in u64");
        assert!(own.abs_diff(talked) < NEAR_MS, "{own} ms, not {talked} ms");
        if self.to != To::Outside {
            assert_eq!(house.talk_ms(&self.receiver()), others, "{record:#}");
        }
    }
}
