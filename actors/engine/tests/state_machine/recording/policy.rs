//! Every source of a recording rule, crossed with every kind of call setup and transfer.

use strowger_model::call::LegRole;
use strowger_model::command::{Action, CrmChange, Reply};
use strowger_model::ids::{CallId, LegId};
use strowger_model::pbx::forwarding::{ForwardChange, ForwardRequest, ForwardWhen};
use strowger_model::pbx::parking::ParkSpec;
use strowger_model::site::{CampaignSpec, ClientSpec, RecordRule, Site};

use crate::acd::callback;
use crate::call::join;
use crate::crm::{cases, customers};
use crate::harness::World;
use crate::ivr::menu;
use crate::outbound::tasks;
use crate::pbx::transfer::refer;

const CUSTOMER: &str = "+861062345678";

#[derive(Clone, Copy, Debug, PartialEq)]
enum Source {
    Agent,
    Queue,
    Number,
    Client,
    Campaign,
}

#[derive(Clone, Copy, Debug)]
enum Start {
    Queue,
    Ivr,
    Forward,
    Callback,
    Campaign,
    Case,
    Manual,
}

#[derive(Clone, Copy, Debug)]
enum Move {
    Stay,
    Blind(&'static str),
    Attended(&'static str),
    Consult(&'static str),
    Conference,
    Park,
}

/// Each kind of call setup, with the rule sources that apply to it.
const STARTS: [(Start, &[Source]); 7] = {
    use Source::{Agent, Campaign, Client, Number, Queue};
    [
        (Start::Queue, &[Agent, Queue, Number, Client]),
        (Start::Ivr, &[Agent, Queue, Number, Client]),
        (Start::Forward, &[Agent, Queue, Number, Client]),
        (Start::Callback, &[Agent, Queue, Number, Client]),
        (Start::Campaign, &[Agent, Queue, Campaign, Client]),
        (Start::Case, &[Agent, Client]),
        (Start::Manual, &[Agent, Client]),
    ]
};

/// Dan is at extension 1004, and serves the queue at 4009. Neither has a rule.
const MOVES: [Move; 9] = [
    Move::Stay,
    Move::Blind("1004"),
    Move::Blind("4009"),
    Move::Attended("1004"),
    Move::Attended("4009"),
    Move::Consult("1004"),
    Move::Consult("4009"),
    Move::Conference,
    Move::Park,
];

fn set_rule(site: &mut Site, campaign: &mut CampaignSpec, source: Source, rule: RecordRule) {
    let rule = Some(rule);
    match source {
        Source::Agent => site.agents.get_mut(&"amy".into()).expect("configured agent").record = rule,
        Source::Queue => site.queues.get_mut(&"support".into()).expect("configured queue").record = rule,
        Source::Client => site.clients.get_mut(&"acme".into()).expect("configured client").record = rule,
        Source::Campaign => campaign.record = rule,
        Source::Number => {
            for number in ["4008", "4010", "5000"] {
                site.numbers.get_mut(number).expect("configured number").record = rule;
            }
        }
    }
}

fn world(change: impl FnOnce(&mut Site, &mut CampaignSpec)) -> World {
    let mut world = tasks::world_with(|site, campaign| {
        let ivr = menu::house();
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
            Some(leg) => world.answers(call, leg.id),
            None => return,
        }
    }
}

/// Connects Amy with the customer.
fn start(world: &mut World, how: Start) -> CallId {
    match how {
        Start::Queue => _ = world.call(CUSTOMER, "4008"),
        Start::Ivr => {
            let call = world.call(CUSTOMER, "5000");
            menu::types(world, call, "1");
        }
        Start::Forward => {
            let change = ForwardChange { when: ForwardWhen::Always, to: Some("4008".into()) };
            let wish = ForwardRequest { changes: vec![change], ..ForwardRequest::default() };
            world.act(Action::Forward { extension: "1008".into(), wish });
            world.call(CUSTOMER, "4010");
        }
        Start::Callback => {
            world.act(Action::SignOut { agent: "amy".into() });
            callback::taken(world, CUSTOMER);
            world.sign_in("amy");
        }
        Start::Campaign => {
            tasks::add(world, CUSTOMER);
            tasks::begun(world, "amy");
        }
        Start::Case => {
            customers::put(world, customers::profile("lee", &[CUSTOMER]));
            let case = cases::open(world, cases::for_lee("repair"));
            customers::crm(world, CrmChange::CallFor("amy".into(), case));
        }
        Start::Manual => _ = world.call("1001", "062345678"),
    }
    let call = world.state(|state| *state.calls.keys().last().expect("a call was started"));
    answer_all(world, call);
    call
}

/// Transfers the customer from Amy to Dan. Returns the customer's resulting call.
fn hand_over(world: &mut World, call: CallId, how: Move) -> CallId {
    let row = world.row(call);
    let own = if row.from.extension.is_some() { LegRole::Caller } else { LegRole::Agent("amy".into()) };
    let leg = |is_amy: bool| -> LegId {
        row.connected_legs().find(|leg| (leg.role == own) == is_amy).expect("a connected leg").id
    };
    let (amy, customer, by) = (leg(true), leg(false), Some("1001".into()));
    match how {
        Move::Stay => return call,
        Move::Blind(to) => refer(world, call, amy, to),
        Move::Attended(to) => {
            let consult = world.call("1001", to);
            answer_all(world, consult);
            let other = (consult, world.caller_leg(consult));
            join::connect(world, (call, amy), other);
        }
        Move::Consult(to) => {
            world.act(Action::Consult { call, to: to.into(), by });
            answer_all(world, call);
            world.act(Action::Complete { call });
        }
        Move::Conference => _ = world.act(Action::Join { call, to: Some("1004".into()), by }),
        Move::Park => {
            world.act(Action::Park { call, place: None, by });
            world.run();
            world.call("1004", "701");
        }
    }
    let call = world.state(|state| state.call_of_leg(customer).expect("the customer is in a call").id);
    answer_all(world, call);
    let dan = [LegRole::Agent("dan".into()), LegRole::Extension("1004".into())];
    assert!(world.row(call).peers(customer).any(|leg| dan.contains(&leg.role)), "{how:?}");
    call
}

fn is_recorded(world: &World, call: CallId) -> bool {
    world.seen[&call].tape.is_some()
}

fn for_each_case(check: impl Fn(Source, Start, Move)) {
    for (start, sources) in STARTS {
        for (source, how) in sources.iter().flat_map(|source| MOVES.map(|how| (*source, how))) {
            println!("{source:?} {start:?} {how:?}");
            check(source, start, how);
        }
    }
}

#[test]
fn always_follows_the_customer() {
    for_each_case(|source, begin, how| {
        let mut world = world(|site, campaign| set_rule(site, campaign, source, RecordRule::Always));
        let call = start(&mut world, begin);
        assert!(is_recorded(&world, call));
        let call = hand_over(&mut world, call, how);
        assert!(is_recorded(&world, call));
    });
}

#[test]
fn never_follows_the_customer() {
    for_each_case(|source, begin, how| {
        let mut world = world(|site, campaign| {
            for agent in site.agents.values_mut() {
                agent.record = Some(RecordRule::Always);
            }
            set_rule(site, campaign, source, RecordRule::Never);
        });
        let call = start(&mut world, begin);
        assert!(!is_recorded(&world, call));
        let call = hand_over(&mut world, call, how);
        // An agent's rule protects that agent alone.
        let has_left = !matches!(how, Move::Stay | Move::Conference);
        assert_eq!(is_recorded(&world, call), source == Source::Agent && has_left);
    });
}

#[test]
fn on_demand_starts_by_command_and_follows_the_customer() {
    for_each_case(|source, begin, how| {
        let mut world = world(|site, campaign| set_rule(site, campaign, source, RecordRule::OnDemand));
        let call = start(&mut world, begin);
        assert!(!is_recorded(&world, call));
        assert_eq!(world.act(Action::Record { call, on: true }), Reply::Done);
        world.run();
        let call = hand_over(&mut world, call, how);
        assert!(is_recorded(&world, call));
    });
}

#[test]
fn pause_survives_every_transfer() {
    for how in MOVES {
        let mut world = world(|site, campaign| set_rule(site, campaign, Source::Queue, RecordRule::Always));
        let call = start(&mut world, Start::Queue);
        world.act(Action::Record { call, on: false });
        world.run();
        let call = hand_over(&mut world, call, how);
        assert!(!is_recorded(&world, call), "{how:?}");
        assert_eq!(world.act(Action::Record { call, on: true }), Reply::Done, "{how:?}");
    }
}
