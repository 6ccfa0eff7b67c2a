//! Call data set by flows, and its effect on routing.

use strowger_model::acd::skill::SkillRule;
use strowger_model::ids::{AgentId, CallId};
use strowger_model::site::{Attribute, CollectSpec, DigitRule, FlowSpec, FlowStep, IvrTarget};

use crate::crm::customers::{LEE, profile, put};
use crate::harness::World;
use crate::ivr::menu::{audio_prompt, enter_digits, menu_site, queue, world};

/// The flow at 5001 prompts for a customer id. Customer 42 is in the gold tier, and only Bob has the German skill.
fn world_with_flow(attributes: Vec<Attribute>) -> World {
    let mut site = menu_site();
    let collect = FlowStep::Collect(CollectSpec {
        accept: Vec::new(),
        prompt: audio_prompt(1),
        digits: DigitRule::Any { min: 2, max: 2, into: "account".into() },
        wait_ms: 5_000,
        tries: 1,
        otherwise: IvrTarget::HangUp,
    });
    let mut steps = vec![collect, FlowStep::Set { name: "_balance".into(), to: "9".into() }];
    steps.extend(attributes.into_iter().map(FlowStep::Assign));
    steps.push(FlowStep::Go(IvrTarget::To(queue("support"))));
    site.flows.insert("order".into(), FlowSpec::new(steps));
    let bob = site.agents.get_mut(&AgentId::from("bob")).expect("a configured agent");
    bob.skills.insert("german".into(), 3);
    let mut world = world(site);
    let mut customer = profile("42", &[]);
    customer.tier = Some("gold".into());
    put(&mut world, customer);
    world
}

fn call(world: &mut World, from: &str, account: &str) -> CallId {
    let call = world.call(from, "5001");
    world.run();
    enter_digits(world, call, account);
    call
}

#[test]
fn flow_sets_customer_and_priority_and_its_input_reaches_the_cdr() {
    let mut world = world_with_flow(vec![Attribute::Customer("{account}".into()), Attribute::Priority(7)]);
    for (from, account, customer, priority) in [(LEE, "42", Some("42".into()), 57), ("1005", "43", None, 7)] {
        let call = call(&mut world, from, account);
        assert_eq!(world.row(call).queue_entry.map(|entry| entry.priority), Some(priority));
        world.caller_hangs_up(call);
        let cdr = world.cdr(call);
        assert_eq!(cdr.customer, customer);
        assert_eq!(cdr.data, [("account".to_owned(), account.to_owned())].into());
    }
}

#[test]
fn call_skill_applies_only_if_a_signed_in_agent_has_it() {
    let german = || vec![Attribute::Skill(SkillRule::AtLeast("german".into(), 2))];
    let mut world = world_with_flow(german());
    world.sign_in("amy");
    world.advance(1_000);
    world.sign_in("bob");
    let (first, second) = (call(&mut world, "1005", "11"), call(&mut world, "1006", "12"));
    assert_eq!(world.offered_to(first).as_deref(), Some("bob"));
    let reason = world.state(|state| state.live_wait_reason(&state.calls[&second]).map(|reason| reason.as_str()));
    assert_eq!(reason, Some("skills"));
    let plain = world.call("1007", "4008");
    assert_eq!(world.offered_to(plain).as_deref(), Some("amy"));

    let mut world = world_with_flow(german());
    world.sign_in("amy");
    let call = call(&mut world, "1005", "11");
    assert_eq!(world.offered_to(call).as_deref(), Some("amy"));
}
