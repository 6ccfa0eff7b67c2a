//! Client statements for outbound campaigns: billing per dial, agentless minute, survey and agent hour.

use strowger_model::call::cdr::CdrRow;
use strowger_model::call::{Cause, LegRole};
use strowger_model::command::Observation;
use strowger_model::outbound::dial_result::MACHINE_OUTCOME;
use strowger_model::site::{ClientSpec, PriceSpec, PricedUnit, Target};
use strowger_model::statistics::statement::{BillingTerms, StatementBuilder};
use strowger_model::time::TimeMs;

use crate::clients::statements::{statement, terms};
use crate::harness::tenant;
use crate::outbound::agentless::{dial_round, enter_digit, ivr_campaign};
use crate::outbound::tasks::{add, answer_agent_leg, complete_call, customer_leg, set_outcome, start_task, world_with};
use crate::pbx::transfer::{hang_up, refer};
use crate::recording::policy::answer_all;
use crate::statistics::attribution;

/// The total billed for `cdrs` at a price of 1,000 per unit of `per`.
fn billed_total(cdrs: &[CdrRow], per: PricedUnit) -> u64 {
    let client = ClientSpec { prices: vec![PriceSpec { per, amount: 1_000 }], ..ClientSpec::default() };
    let terms = BillingTerms::new(TimeMs(0), client, Default::default());
    let mut builder = StatementBuilder::default();
    for cdr in cdrs {
        builder.add(cdr, &terms);
    }
    builder.finish(&terms).total(false)
}

#[test]
fn agentless_calls_are_billed_without_their_personal_data() {
    let mut world = ivr_campaign(|spec| {
        spec.content.quotas.insert("score=5".to_owned(), 1);
    });
    // The four calls are a completed survey, a survey over its quota, a partial survey, and a call lost to a node
    // failure while ringing.
    for (n, answers) in ["15", "25", "1", ""].into_iter().enumerate() {
        add(&mut world, &format!("+86106234000{n}"));
        let call = dial_round(&mut world)[0];
        let leg = customer_leg(&world, call);
        if answers.is_empty() {
            world.node_down(world.row(call).owner.0, 1);
            world.run();
        } else {
            world.answer_leg(call, leg);
        }
        for digit in answers.chars() {
            enter_digit(&mut world, call, &digit.to_string());
        }
        if world.is_live(call) {
            world.end_leg(call, leg, Cause::NORMAL);
        }
    }
    let mut cdrs = world.cdrs();
    for cdr in &mut cdrs {
        cdr.task = None;
        cdr.data.clear();
    }
    let units =
        [PricedUnit::Dial, PricedUnit::AgentlessMinute, PricedUnit::Survey, PricedUnit::AgentHour, PricedUnit::Call];
    assert_eq!(units.map(|per| billed_total(&cdrs, per)), [4_000, 3_000, 1_000, 0, 0]);
}

#[test]
fn agent_hours_cover_dialling_talk_and_wrap_up() {
    let mut world = world_with(|site, spec| {
        site.desktop.outcomes.clear();
        spec.wrap_ms = 10_000;
    });
    add(&mut world, "+861062345678");
    let call = start_task(&mut world, "amy");
    answer_agent_leg(&mut world, call, "1001");
    world.advance(10_000);
    let leg = customer_leg(&world, call);
    world.answer_leg(call, leg);
    world.advance(53_000);
    world.end_leg(call, leg, Cause::NORMAL);
    world.advance(60_000);
    let units = [PricedUnit::AgentHour, PricedUnit::Dial, PricedUnit::AgentlessMinute];
    assert_eq!(units.map(|per| billed_total(&world.cdrs(), per)), [20, 1_000, 0], "73 s are 0.020 hours");
}

#[test]
fn rerouted_dial_is_billed_only_if_invite_was_sent() {
    for (is_sent, total) in [(true, 2_000), (false, 1_000)] {
        let mut world = world_with(|site, _| {
            let backup = site.trunks.values().next().expect("a trunk").clone();
            site.trunks.insert("backup".into(), backup);
            for route in &mut site.routes {
                let mut second = route.trunks[0].clone();
                second.value = "backup".into();
                route.trunks.push(second);
            }
        });
        add(&mut world, "+861062345678");
        let call = start_task(&mut world, "amy");
        answer_agent_leg(&mut world, call, "1001");
        let first = customer_leg(&world, call);
        if is_sent {
            world.end_leg(call, first, Cause::from_status(503));
        } else {
            world.observe(call, vec![Observation::leg_ended(first, Cause::from_status(503))]);
        }
        let legs = world.row(call).legs;
        let second = legs.iter().find(|leg| leg.is_live() && matches!(leg.role, LegRole::Trunk(..)));
        let second = second.expect("the other trunk is tried").id;
        world.answer_leg(call, second);
        hang_up(&mut world, call, second);
        assert_eq!(billed_total(&world.cdrs(), PricedUnit::Dial), total);
    }
}

#[test]
fn agent_hours_exclude_another_clients_queue() {
    let mut world = attribution::world_with(|site, campaign| {
        site.desktop.outcomes.clear();
        campaign.wrap_ms = 0;
        let mut number = site.numbers["4008"].clone();
        number.target = Target::Queue("sales".into());
        site.numbers.insert("4077".into(), number);
        for client in site.clients.values_mut() {
            client.prices = vec![PriceSpec { per: PricedUnit::AgentHour, amount: 1_000 }];
        }
    });
    let (call, callee, amy) = attribution::connect(&mut world, true);
    refer(&mut world, call, amy, "4077");
    answer_all(&mut world, call);
    assert!(world.row(call).agent.is_some(), "Zeta's queue answers");
    world.advance(600_000);
    hang_up(&mut world, call, callee);
    world.advance(60_000);
    let terms = world.state(|state| {
        let site = state.site(&tenant()).expect("applied");
        terms(0, site).excluding([site.clients[&"zeta".into()].clone()])
    });
    assert_eq!(statement(&world, &[terms]).total(false), 16, "Amy's minute is 0.016 hours");
}

#[test]
fn answering_machine_outcome_bills_a_dial_but_no_contact() {
    let mut world = world_with(|_, _| {});
    add(&mut world, "+861062345678");
    let call = complete_call(&mut world);
    for (outcome, totals) in [(MACHINE_OUTCOME, [1_000, 0]), ("order", [1_000, 1_000])] {
        set_outcome(&mut world, call, outcome);
        assert_eq!([PricedUnit::Dial, PricedUnit::Call].map(|per| billed_total(&world.cdrs(), per)), totals);
    }
}
