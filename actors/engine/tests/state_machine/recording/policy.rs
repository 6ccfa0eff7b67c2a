//! Recording policy, tested for every combination of rule source (agent, queue, number, client, campaign), call setup
//! and transfer type.

use strowger_model::call::LegRole;
use strowger_model::command::{Action, CrmChange, Reply};
use strowger_model::ids::{CallId, LegId};
use strowger_model::pbx::forwarding::{ForwardChange, ForwardRequest, ForwardWhen};
use strowger_model::pbx::parking::ParkSpec;
use strowger_model::site::{CampaignSpec, ClientSpec, RecordRule, Site};

use crate::acd::callback;
use crate::call::attended_transfer;
use crate::crm::{cases, customers};
use crate::harness::World;
use crate::ivr::menu;
use crate::outbound::tasks;
use crate::pbx::transfer::refer;

const CUSTOMER: &str = "+861062345678";

#[derive(Clone, Copy, Debug, PartialEq)]
enum RuleSource {
    Agent,
    Queue,
    Number,
    Client,
    Campaign,
}

#[derive(Clone, Copy, Debug)]
enum CallSetup {
    Queue,
    Ivr,
    Forward,
    Callback,
    Campaign,
    Case,
    Manual,
}

#[derive(Clone, Copy, Debug)]
enum Handover {
    Stay,
    Blind(&'static str),
    Attended(&'static str),
    Consult(&'static str),
    Conference,
    Park,
}

/// Each kind of call setup, with the rule sources that apply to it.
const SETUPS: [(CallSetup, &[RuleSource]); 7] = {
    use RuleSource::{Agent, Campaign, Client, Number, Queue};
    [
        (CallSetup::Queue, &[Agent, Queue, Number, Client]),
        (CallSetup::Ivr, &[Agent, Queue, Number, Client]),
        (CallSetup::Forward, &[Agent, Queue, Number, Client]),
        (CallSetup::Callback, &[Agent, Queue, Number, Client]),
        (CallSetup::Campaign, &[Agent, Queue, Campaign, Client]),
        (CallSetup::Case, &[Agent, Client]),
        (CallSetup::Manual, &[Agent, Client]),
    ]
};

/// The ways to hand the customer over to Dan, who is at extension 1004 and serves the queue at 4009. Neither he nor
/// that queue has a recording rule.
const HANDOVERS: [Handover; 9] = [
    Handover::Stay,
    Handover::Blind("1004"),
    Handover::Blind("4009"),
    Handover::Attended("1004"),
    Handover::Attended("4009"),
    Handover::Consult("1004"),
    Handover::Consult("4009"),
    Handover::Conference,
    Handover::Park,
];

fn set_rule(site: &mut Site, campaign: &mut CampaignSpec, source: RuleSource, rule: RecordRule) {
    let rule = Some(rule);
    match source {
        RuleSource::Agent => site.agents.get_mut(&"amy".into()).expect("configured agent").record = rule,
        RuleSource::Queue => site.queues.get_mut(&"support".into()).expect("configured queue").record = rule,
        RuleSource::Client => site.clients.get_mut(&"acme".into()).expect("configured client").record = rule,
        RuleSource::Campaign => campaign.record = rule,
        RuleSource::Number => {
            for number in ["4008", "4010", "5000"] {
                site.numbers.get_mut(number).expect("configured number").record = rule;
            }
        }
    }
}

fn world(change: impl FnOnce(&mut Site, &mut CampaignSpec)) -> World {
    let mut world = tasks::world_with(|site, campaign| {
        let ivr = menu::menu_site();
        (site.menus, site.flows, site.numbers) = (ivr.menus, ivr.flows, ivr.numbers);
        let acme = ClientSpec { queues: ["support".into()].into(), ..ClientSpec::default() };
        site.clients.insert("acme".into(), acme);
        site.extensions.get_mut(&"1001".into()).expect("configured extension").client = Some("acme".into());
        site.parking.insert("701".into(), ParkSpec { return_ms: 60_000, ..ParkSpec::default() });
        campaign.client = Some("acme".into());
        change(site, campaign);
    });
    world.act(Action::SignOut { agent: "bob".into() });
    world.register("1004", "desk", 3_600);
    world.sign_in("dan");
    world
}

/// Answers each ringing leg of a call in turn.
pub fn answer_all(world: &mut World, call: CallId) {
    loop {
        world.run();
        let mut legs = world.row(call).legs.into_iter();
        match legs.find(|leg| leg.is_live() && leg.target.is_some() && leg.answered_at.is_none()) {
            Some(leg) => world.answer_leg(call, leg.id),
            None => return,
        }
    }
}

/// Connects Amy with the customer.
fn start(world: &mut World, setup: CallSetup) -> CallId {
    match setup {
        CallSetup::Queue => _ = world.call(CUSTOMER, "4008"),
        CallSetup::Ivr => {
            let call = world.call(CUSTOMER, "5000");
            menu::enter_digits(world, call, "1");
        }
        CallSetup::Forward => {
            let change = ForwardChange { when: ForwardWhen::Always, to: Some("4008".into()) };
            let request = ForwardRequest { changes: vec![change], ..ForwardRequest::default() };
            world.act(Action::Forward { extension: "1008".into(), request });
            world.call(CUSTOMER, "4010");
        }
        CallSetup::Callback => {
            world.act(Action::SignOut { agent: "amy".into() });
            callback::request_callback(world, CUSTOMER);
            world.sign_in("amy");
        }
        CallSetup::Campaign => {
            tasks::add(world, CUSTOMER);
            tasks::start_task(world, "amy");
        }
        CallSetup::Case => {
            customers::put(world, customers::profile("lee", &[CUSTOMER]));
            let case = cases::open(world, cases::case_for_lee("repair"));
            customers::crm(world, CrmChange::CallForCase("amy".into(), case));
        }
        CallSetup::Manual => _ = world.call("1001", "062345678"),
    }
    let call = world.state(|state| *state.calls.keys().last().expect("a call was started"));
    answer_all(world, call);
    call
}

/// Transfers the customer from Amy to Dan. Returns the customer's resulting call.
fn hand_over(world: &mut World, call: CallId, handover: Handover) -> CallId {
    let row = world.row(call);
    let amy_role = if row.from.extension.is_some() { LegRole::Caller } else { LegRole::Agent("amy".into()) };
    let leg = |is_amy: bool| -> LegId {
        row.connected_legs().find(|leg| (leg.role == amy_role) == is_amy).expect("a connected leg").id
    };
    let (amy, customer, by) = (leg(true), leg(false), Some("1001".into()));
    match handover {
        Handover::Stay => return call,
        Handover::Blind(to) => refer(world, call, amy, to),
        Handover::Attended(to) => {
            let consult = world.call("1001", to);
            answer_all(world, consult);
            let other = (consult, world.caller_leg(consult));
            attended_transfer::attended_transfer(world, (call, amy), other);
        }
        Handover::Consult(to) => {
            world.act(Action::Consult { call, to: to.into(), by });
            answer_all(world, call);
            world.act(Action::CompleteTransfer { call });
        }
        Handover::Conference => _ = world.act(Action::Conference { call, to: Some("1004".into()), by }),
        Handover::Park => {
            world.act(Action::Park { call, slot: None, by });
            world.run();
            world.call("1004", "701");
        }
    }
    let call = world.state(|state| state.call_of_leg(customer).expect("the customer is in a call").id);
    answer_all(world, call);
    let dan = [LegRole::Agent("dan".into()), LegRole::Extension("1004".into())];
    assert!(world.row(call).peers(customer).any(|leg| dan.contains(&leg.role)), "{handover:?}");
    call
}

fn is_recorded(world: &World, call: CallId) -> bool {
    world.observed[&call].recorded_legs.is_some()
}

fn for_each_case(check: impl Fn(RuleSource, CallSetup, Handover)) {
    for (start, sources) in SETUPS {
        for (source, handover) in sources.iter().flat_map(|source| HANDOVERS.map(|handover| (*source, handover))) {
            println!("{source:?} {start:?} {handover:?}");
            check(source, start, handover);
        }
    }
}

#[test]
fn always_rule_follows_the_customer() {
    for_each_case(|source, setup, handover| {
        let mut world = world(|site, campaign| set_rule(site, campaign, source, RecordRule::Always));
        let call = start(&mut world, setup);
        assert!(is_recorded(&world, call));
        let call = hand_over(&mut world, call, handover);
        assert!(is_recorded(&world, call));
    });
}

#[test]
fn never_rule_follows_the_customer() {
    for_each_case(|source, setup, handover| {
        let mut world = world(|site, campaign| {
            for agent in site.agents.values_mut() {
                agent.record = Some(RecordRule::Always);
            }
            set_rule(site, campaign, source, RecordRule::Never);
        });
        let call = start(&mut world, setup);
        assert!(!is_recorded(&world, call));
        let call = hand_over(&mut world, call, handover);
        // An agent's `Never` rule applies only while that agent is in the call.
        let has_left = !matches!(handover, Handover::Stay | Handover::Conference);
        assert_eq!(is_recorded(&world, call), source == RuleSource::Agent && has_left);
    });
}

#[test]
fn on_demand_starts_by_command_and_follows_the_customer() {
    for_each_case(|source, setup, handover| {
        let mut world = world(|site, campaign| set_rule(site, campaign, source, RecordRule::OnDemand));
        let call = start(&mut world, setup);
        assert!(!is_recorded(&world, call));
        assert_eq!(world.act(Action::Record { call, on: true }), Reply::Done);
        world.run();
        let call = hand_over(&mut world, call, handover);
        assert!(is_recorded(&world, call));
    });
}

#[test]
fn pause_survives_every_transfer() {
    for handover in HANDOVERS {
        let mut world = world(|site, campaign| set_rule(site, campaign, RuleSource::Queue, RecordRule::Always));
        let call = start(&mut world, CallSetup::Queue);
        world.act(Action::Record { call, on: false });
        world.run();
        let call = hand_over(&mut world, call, handover);
        assert!(!is_recorded(&world, call), "{handover:?}");
        assert_eq!(world.act(Action::Record { call, on: true }), Reply::Done, "{handover:?}");
    }
}
