//! Lookup steps in flows: routing on the result, which fields are retained, and failover during a lookup.

use std::collections::BTreeMap;

use strowger_model::call::ObservedLegState;
use strowger_model::command::{Command, Reply, SiteApply};
use strowger_model::ids::{CallId, FlowName, LookupName};
use strowger_model::ivr::flow::IvrInput;
use strowger_model::ivr::flow::lookup::LookupRequest;
use strowger_model::keys::{lookup_secret, secret_key};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::site::{
    CollectSpec, DigitRule, FlowSpec, FlowStep, IvrTarget, LookupSource, LookupSpec, LookupStep, Site,
    find_routing_loop,
};

use crate::harness::{World, tenant};
use crate::ivr::menu::{answer_prompt, audio_prompt, destination, enter_digits, extension, flow, number, queue, world};
use crate::site::site;

fn orders_lookup(host: &str) -> LookupSpec {
    LookupSpec {
        from: LookupSource::Url(format!("https://{host}.example/{{key}}")),
        fields: vec!["state".to_owned(), "total".to_owned()],
        has_secret: true,
        ..LookupSpec::default()
    }
}

fn lookup_step(key: &str) -> FlowStep {
    FlowStep::Lookup(LookupStep {
        lookup: LookupName::from("orders"),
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
fn lookup_site() -> Site {
    let mut site = site();
    site.lookups.insert("orders".into(), orders_lookup("crm"));
    let collect = FlowStep::Collect(CollectSpec {
        accept: Vec::new(),
        prompt: audio_prompt(21),
        digits: DigitRule::Any { min: 2, max: 4, into: "order".to_owned() },
        wait_ms: 5_000,
        tries: 2,
        otherwise: IvrTarget::HangUp,
    });
    let exit = FlowStep::Go(IvrTarget::To(extension("1001")));
    let steps = vec![collect, lookup_step("{order}"), if_sent(), exit.clone()];
    site.flows.insert("order".into(), FlowSpec::new(steps));
    let steps = vec![lookup_step("{caller}"), if_sent(), exit];
    site.flows.insert("known".into(), FlowSpec::new(steps));
    site.numbers.insert("5001".into(), number(flow("order")));
    site.numbers.insert("5002".into(), number(flow("known")));
    site
}

fn found(state: &str) -> IvrInput {
    let fields = [("state", state), ("password", "precious")];
    let fields = fields.map(|(name, value)| (name.to_owned(), value.to_owned()));
    IvrInput::Found(BTreeMap::from(fields))
}

/// The call's pending lookup request, and the prompt number that its answer must carry.
fn pending_lookup(world: &World, call: CallId) -> (LookupRequest, u32) {
    let row = world.row(call);
    let ivr = row.ivr().expect("the caller is in a flow");
    let request = ivr.lookup.clone().expect("a lookup is pending");
    (request, ivr.run.prompt)
}

#[test]
fn lookup_result_routes_the_call() {
    for (answer, expected) in [
        (found("sent"), "queue support"),
        (found("lost"), "extension 1001"),
        (IvrInput::NotFound, "extension 1002"),
        (IvrInput::NoInput, "queue sales"),
    ] {
        let mut world = world(lookup_site());
        let call = world.call("+4930555", "5002");
        let (request, prompt) = pending_lookup(&world, call);
        assert_eq!(request.key, "+4930555");
        let caller = world.row(call).caller().map(|leg| leg.observed);
        assert_eq!(caller, Some(ObservedLegState::Fresh), "nothing was played yet");
        answer_prompt(&mut world, call, prompt, answer.clone());
        assert_eq!(destination(&world, call), expected, "{answer:?}");
        let events = world.events();
        let lookup_events = events.iter().filter(|event| event.kind == "call.looked_up");
        assert_eq!(lookup_events.count(), 1);
    }
}

#[test]
fn anonymous_caller_skips_the_lookup() {
    let mut world = world(lookup_site());
    let call = world.call("anonymous", "5002");
    assert_eq!(destination(&world, call), "extension 1002");
}

#[test]
fn lookup_is_retried_after_failover() {
    let mut world = world(lookup_site());
    let call = world.call("+4930555", "5001");
    enter_digits(&mut world, call, "4711");
    let before = world.row(call);
    let (request, prompt) = pending_lookup(&world, call);
    assert_eq!(request.key, "4711");
    world.node_down(before.owner.0, 1);
    world.reconcile();
    assert_ne!(world.row(call).owner, before.owner);
    assert_eq!(pending_lookup(&world, call), (request, prompt));
    answer_prompt(&mut world, call, prompt, found("sent"));
    assert_eq!(destination(&world, call), "queue support");
}

#[test]
fn only_configured_fields_are_stored_on_the_call() {
    let mut site = lookup_site();
    let order = site.flows.get_mut(&FlowName::from("order"));
    let order = order.expect("configured flow");
    order.steps.insert(2, lookup_step("{state}"));
    let mut world = world(site);
    let call = world.call("+4930555", "5001");
    enter_digits(&mut world, call, "4711");
    let (_, prompt) = pending_lookup(&world, call);
    answer_prompt(&mut world, call, prompt, found("lost"));
    let values = world.row(call).ivr().map(|ivr| ivr.run.values.clone());
    let values = values.expect("the second lookup is pending");
    assert!(!values.contains_key("password"), "{values:?}");
    assert_eq!(pending_lookup(&world, call).0.key, "lost");
    // A result that lacks a field clears the value from the previous lookup.
    let (_, prompt) = pending_lookup(&world, call);
    answer_prompt(&mut world, call, prompt, IvrInput::Found(BTreeMap::new()));
    assert_eq!(destination(&world, call), "extension 1001");
}

#[test]
fn failed_lookup_clears_previous_values() {
    for failure in [IvrInput::NotFound, IvrInput::NoInput] {
        let mut site = lookup_site();
        let exit = FlowStep::Go(IvrTarget::To(extension("1001")));
        let steps = vec![if_sent(), exit];
        site.flows.insert("compare".into(), FlowSpec::new(steps));
        let mut second = lookup_step("{state}");
        if let FlowStep::Lookup(step) = &mut second {
            step.otherwise = IvrTarget::To(flow("compare"));
            step.unknown = None;
        }
        let known = site.flows.get_mut(&FlowName::from("known"));
        known.expect("configured flow").steps.insert(1, second);
        let mut world = world(site);
        let call = world.call("+4930555", "5002");
        let (_, prompt) = pending_lookup(&world, call);
        answer_prompt(&mut world, call, prompt, found("sent"));
        let (request, prompt) = pending_lookup(&world, call);
        assert_eq!(request.key, "sent");
        answer_prompt(&mut world, call, prompt, failure);
        assert_eq!(destination(&world, call), "extension 1001");
    }
}

#[test]
fn lookup_secret_is_dropped_when_the_host_changes() {
    let mut world = World::new();
    let secret = lookup_secret(&"orders".into());
    let key = secret_key(&tenant(), &secret);
    let is_stored = |world: &World| world.replica.rows.get(Table::Secret, &key).is_some();
    let apply = |site: Site, base: u64, secrets| SiteApply {
        site: site.into(),
        text: String::new(),
        base,
        secrets,
        times: Vec::new(),
    };
    let first = apply(lookup_site(), 1, vec![(secret, vec![7])]);
    world.propose(Command::SiteApply(first));
    assert_eq!(world.apply_site(lookup_site(), 2), Reply::Site { version: 3 });
    assert!(is_stored(&world));
    let mut other = lookup_site();
    other.lookups.insert("orders".into(), orders_lookup("elsewhere"));
    let revert = apply(other, 3, Vec::new());
    world.propose(Command::SiteRevert(revert));
    assert!(!is_stored(&world));
}

#[test]
fn routing_loop_through_a_lookup_is_detected() {
    let mut site = lookup_site();
    assert_eq!(find_routing_loop(&site), None);
    let known = site.flows.get_mut(&FlowName::from("known"));
    let first = known.and_then(|flow| flow.steps.first_mut());
    if let Some(FlowStep::Lookup(step)) = first {
        step.unknown = Some(IvrTarget::To(flow("known")));
    }
    assert!(find_routing_loop(&site).is_some());
}
