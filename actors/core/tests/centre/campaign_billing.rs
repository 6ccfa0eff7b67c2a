//! Statements that price dials, agentless minutes, surveys and agent hours.

use strowger_core::call::Cause;
use strowger_core::call::cdr::CdrRow;
use strowger_core::site::{ClientSpec, PriceSpec, PricedUnit};
use strowger_core::statistics::statement::{BillingTerms, StatementBuilder};
use strowger_core::time::TimeMs;

use crate::agentless::{enter, ivr, round};
use crate::tasks::{add, begun, customer, picks_up, world_with};

/// The total at a price of 1,000 per unit.
fn billed(cdrs: &[CdrRow], per: PricedUnit) -> u64 {
    let client = ClientSpec {
        prices: vec![PriceSpec { per, amount: 1_000 }],
        ..ClientSpec::default()
    };
    let terms = BillingTerms::new(TimeMs(0), client, Default::default());
    let mut sums = StatementBuilder::default();
    for cdr in cdrs {
        sums.add(cdr, &terms);
    }
    sums.finish(&terms).total(false)
}

#[test]
fn agentless_calls_are_billed_without_their_personal_data() {
    let mut world = ivr(|spec| {
        spec.content.quotas.insert("score=5".to_owned(), 1);
    });
    // Complete, over quota, partial, and lost while ringing.
    for (n, answers) in ["15", "25", "1", ""].into_iter().enumerate() {
        add(&mut world, &format!("+86106234000{n}"));
        let call = round(&mut world)[0];
        let leg = customer(&world, call);
        if answers.is_empty() {
            world.node_down(world.row(call).owner.0, 1);
            world.run();
        } else {
            world.answers(call, leg);
        }
        for digit in answers.chars() {
            enter(&mut world, call, &digit.to_string());
        }
        if world.is_live(call) {
            world.ends(call, leg, Cause::NORMAL);
        }
    }
    let mut cdrs = world.cdrs();
    for cdr in &mut cdrs {
        cdr.task = None;
        cdr.data.clear();
    }
    let units = [
        PricedUnit::Dial,
        PricedUnit::AgentlessMinute,
        PricedUnit::Survey,
        PricedUnit::AgentHour,
        PricedUnit::Call,
    ];
    assert_eq!(
        units.map(|per| billed(&cdrs, per)),
        [4_000, 3_000, 1_000, 0, 0]
    );
}

#[test]
fn agent_hours_cover_dialling_talk_and_wrap_up() {
    let mut world = world_with(|site, spec| {
        site.workplace.outcomes.clear();
        spec.wrap_ms = 10_000;
    });
    add(&mut world, "+861062345678");
    let call = begun(&mut world, "amy");
    picks_up(&mut world, call, "1001");
    world.advance(10_000);
    let leg = customer(&world, call);
    world.answers(call, leg);
    world.advance(53_000);
    world.ends(call, leg, Cause::NORMAL);
    world.advance(60_000);
    let units = [
        PricedUnit::AgentHour,
        PricedUnit::Dial,
        PricedUnit::AgentlessMinute,
    ];
    assert_eq!(
        units.map(|per| billed(&world.cdrs(), per)),
        [20, 1_000, 0],
        "73 s are 0.020 hours"
    );
}
