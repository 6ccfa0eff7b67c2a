//! Lookup steps in flows: routing on the result, which fields are retained, and failover during a lookup.

use std::collections::BTreeMap;

use strowger_model::call::ObservedLegState;
use strowger_model::command::{Command, Reply, SiteApply};
use strowger_model::ids::{CallId, FlowName, LookUpName};
use strowger_model::ivr::flow::MenuAnswer;
use strowger_model::ivr::flow::lookup::LookupRequest;
use strowger_model::keys::{lookup_secret, secret_key};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::site::{
    CollectSpec, DigitRule, FlowSpec, FlowStep, IvrTarget, LookupSource, LookupSpec, LookupStep, Site,
    find_routing_loop,
};

use crate::harness::{World, tenant};
use crate::ivr::menu::{answers, extension, flow, number, place, queue, sound, types, world};
use crate::site::site;

fn orders(host: &str) -> LookupSpec {
    LookupSpec {
        from: LookupSource::Url(format!("https://{host}.example/{{key}}")),
        fields: vec!["state".to_owned(), "total".to_owned()],
        has_secret: true,
        ..LookupSpec::default()
    }
}

fn look_up(key: &str) -> FlowStep {
    FlowStep::LookUp(LookupStep {
        look_up: LookUpName::from("orders"),
        key: key.to_owned(),
        timeout_ms: 800,
        otherwise: IvrTarget::To(queue("sales")),
        unknown: Some(IvrTarget::To(extension("1002"))),
    })
}

fn if_sent() -> FlowStep {
    FlowStep::When { name: "state".to_owned(), is: "sent".to_owned(), go: IvrTarget::To(queue("support")) }
}

/// The flow `order` at 5001 collects an order number and looks it up; `known` at 5002 looks up the caller ID.
fn house() -> Site {
    let mut site = site();
    site.look_ups.insert("orders".into(), orders("crm"));
    let ask = FlowStep::Ask(CollectSpec {
        accept: Vec::new(),
        prompt: sound(21),
        digits: DigitRule::Any { least: 2, most: 4, into: "order".to_owned() },
        wait_ms: 5_000,
        tries: 2,
        otherwise: IvrTarget::HangUp,
    });
    let leave = FlowStep::Go(IvrTarget::To(extension("1001")));
    let steps = vec![ask, look_up("{order}"), if_sent(), leave.clone()];
    site.flows.insert("order".into(), FlowSpec::new(steps));
    let steps = vec![look_up("{caller}"), if_sent(), leave];
    site.flows.insert("known".into(), FlowSpec::new(steps));
    site.numbers.insert("5001".into(), number(flow("order")));
    site.numbers.insert("5002".into(), number(flow("known")));
    site
}

fn found(state: &str) -> MenuAnswer {
    let fields = [("state", state), ("password", "precious")];
    let fields = fields.map(|(name, value)| (name.to_owned(), value.to_owned()));
    MenuAnswer::Found(BTreeMap::from(fields))
}

/// The call's pending lookup request, and the prompt number that its answer must carry.
fn asked(world: &World, call: CallId) -> (LookupRequest, u32) {
    let row = world.row(call);
    let guided = row.ivr().expect("the caller is in a flow");
    let question = guided.asks.clone().expect("a lookup is pending");
    (question, guided.run.prompt)
}

#[test]
fn what_is_found_decides_where_the_call_goes() {
    for (answer, wanted) in [
        (found("sent"), "queue support"),
        (found("lost"), "extension 1001"),
        (MenuAnswer::Unknown, "extension 1002"),
        (MenuAnswer::Silence, "queue sales"),
    ] {
        let mut world = world(house());
        let call = world.call("+4930555", "5002");
        let (question, prompt) = asked(&world, call);
        assert_eq!(question.key, "+4930555");
        let caller = world.row(call).caller().map(|leg| leg.seen);
        assert_eq!(caller, Some(ObservedLegState::Fresh), "nothing was played yet");
        answers(&mut world, call, prompt, answer.clone());
        assert_eq!(place(&world, call), wanted, "{answer:?}");
        let events = world.events();
        let told = events.iter().filter(|one| one.kind == "call.looked_up");
        assert_eq!(told.count(), 1);
    }
}

#[test]
fn nobody_is_asked_about_callers_who_prove_no_number() {
    let mut world = world(house());
    let call = world.call("anonymous", "5002");
    assert_eq!(place(&world, call), "extension 1002");
}

#[test]
fn another_node_asks_again_after_a_death() {
    let mut world = world(house());
    let call = world.call("+4930555", "5001");
    types(&mut world, call, "4711");
    let before = world.row(call);
    let (question, prompt) = asked(&world, call);
    assert_eq!(question.key, "4711");
    world.node_down(before.owner.0, 1);
    world.reconcile();
    assert_ne!(world.row(call).owner, before.owner);
    assert_eq!(asked(&world, call), (question, prompt));
    answers(&mut world, call, prompt, found("sent"));
    assert_eq!(place(&world, call), "queue support");
}

#[test]
fn only_wanted_values_stay_with_the_call() {
    let mut site = house();
    let order = site.flows.get_mut(&FlowName::from("order"));
    let order = order.expect("configured flow");
    order.steps.insert(2, look_up("{state}"));
    let mut world = world(site);
    let call = world.call("+4930555", "5001");
    types(&mut world, call, "4711");
    let (_, prompt) = asked(&world, call);
    answers(&mut world, call, prompt, found("lost"));
    let values = world.row(call).ivr().map(|own| own.run.values.clone());
    let values = values.expect("the second lookup is pending");
    assert!(!values.contains_key("password"), "{values:?}");
    assert_eq!(asked(&world, call).0.key, "lost");
    // A result that lacks a field clears the value from the previous lookup.
    let (_, prompt) = asked(&world, call);
    answers(&mut world, call, prompt, MenuAnswer::Found(BTreeMap::new()));
    assert_eq!(place(&world, call), "extension 1001");
}

#[test]
fn values_of_an_earlier_key_are_not_taken_for_another() {
    for nothing in [MenuAnswer::Unknown, MenuAnswer::Silence] {
        let mut site = house();
        let leave = FlowStep::Go(IvrTarget::To(extension("1001")));
        let steps = vec![if_sent(), leave];
        site.flows.insert("compare".into(), FlowSpec::new(steps));
        let mut second = look_up("{state}");
        if let FlowStep::LookUp(step) = &mut second {
            step.otherwise = IvrTarget::To(flow("compare"));
            step.unknown = None;
        }
        let known = site.flows.get_mut(&FlowName::from("known"));
        known.expect("configured flow").steps.insert(1, second);
        let mut world = world(site);
        let call = world.call("+4930555", "5002");
        let (_, prompt) = asked(&world, call);
        answers(&mut world, call, prompt, found("sent"));
        let (question, prompt) = asked(&world, call);
        assert_eq!(question.key, "sent");
        answers(&mut world, call, prompt, nothing);
        assert_eq!(place(&world, call), "extension 1001");
    }
}

#[test]
fn a_secret_leaves_with_its_look_up_and_goes_to_no_other_host() {
    let mut world = World::new();
    let secret = lookup_secret(&"orders".into());
    let key = secret_key(&tenant(), &secret);
    let is_kept = |world: &World| world.copy.rows.get(Table::Secret, &key).is_some();
    let apply = |site: Site, base: u64, secrets| SiteApply {
        site: site.into(),
        text: String::new(),
        base,
        secrets,
        times: Vec::new(),
    };
    let first = apply(house(), 1, vec![(secret, vec![7])]);
    world.propose(Command::SiteApply(first));
    assert_eq!(world.apply_site(house(), 2), Reply::Site { version: 3 });
    assert!(is_kept(&world));
    let mut other = house();
    other.look_ups.insert("orders".into(), orders("elsewhere"));
    let returned = apply(other, 3, Vec::new());
    world.propose(Command::SiteReturned(returned));
    assert!(!is_kept(&world));
}

#[test]
fn a_look_up_that_leads_back_to_itself_is_found() {
    let mut site = house();
    assert_eq!(find_routing_loop(&site), None);
    let known = site.flows.get_mut(&FlowName::from("known"));
    let first = known.and_then(|flow| flow.steps.first_mut());
    if let Some(FlowStep::LookUp(step)) = first {
        step.unknown = Some(IvrTarget::To(flow("known")));
    }
    assert!(find_routing_loop(&site).is_some());
}
