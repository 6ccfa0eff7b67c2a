//! Customer tiers: per-tier treatment, and starvation protection for other callers.

use proptest::prelude::*;
use strowger_model::ids::{AgentId, BlobId, CallId};
use strowger_model::site::{Site, TierSpec};
use strowger_model::statistics::tally::{StatsCounters, Subject};

use crate::crm::customers::{LEE, profile, put};
use crate::effort::cases;
use crate::harness::{World, site, tenant};

/// After this wait, a caller can no longer be overtaken.
const AGE_MAX_MS: u64 = 60_000;

/// The default site with `spec` configured for `tier`.
fn with(tier: &str, spec: TierSpec) -> Site {
    let mut site = site();
    site.standing.tiers.insert(tier.to_owned(), spec);
    site
}

/// Places a call from Lee, a customer in `tier` whose account owner is Bob.
fn lee_calls(world: &mut World, tier: &str) -> CallId {
    let mut lee = profile("lee", &[LEE]);
    lee.tier = Some(tier.to_owned());
    lee.owner = Some(AgentId::from("bob"));
    put(world, lee);
    world.call(LEE, "4008")
}

#[test]
fn customers_of_a_tier_hear_its_greeting() {
    let greeting = Some(BlobId([9; 32]));
    let spec = TierSpec { greeting, ..TierSpec::default() };
    let mut world = World::with_site(with("vip", spec));
    let call = lee_calls(&mut world, "vip");
    assert_eq!(world.row(call).greeting, greeting);
    world.leaves(call);
    let call = lee_calls(&mut world, "gold");
    let usual = world.row(call).greeting;
    assert!(usual.is_some() && usual != greeting, "{usual:?}");
}

#[test]
fn customers_of_a_tier_wait_for_their_own_agent() {
    for (tier, waits) in [("vip", true), ("gold", false)] {
        let spec = TierSpec { own_agent_ms: Some(20_000), ..TierSpec::default() };
        let mut world = World::with_site(with("vip", spec));
        for (agent, extension) in [("bob", "1002"), ("amy", "1001")] {
            world.register(extension, "desk", 3_600);
            world.sign_in(agent);
            world.advance(10);
        }
        let other = world.call("anonymous", "4008");
        assert_eq!(world.offered_to(other).as_deref(), Some("bob"));
        world.agent_answers(other);
        let call = lee_calls(&mut world, tier);
        if waits {
            world.advance(19_999);
            assert_eq!(world.offered_to(call), None, "amy is free");
            world.advance(1);
        }
        assert_eq!(world.offered_to(call).as_deref(), Some("amy"), "{tier}");
    }
}

#[test]
fn a_tier_with_a_goal_has_a_service_level_of_its_own() {
    let spec = TierSpec { goal_ms: Some(5_000), ..TierSpec::default() };
    let mut world = World::with_site(with("vip", spec));
    let figures = |world: &World, tier: &str| -> Option<StatsCounters> {
        let key = (tenant(), Subject::Tier(tier.to_owned()));
        world.state(|state| state.figures.get(&key).map(|row| row.tally.clone()))
    };
    for (wait, in_goal) in [(5_000, 1), (5_001, 1)] {
        let call = lee_calls(&mut world, "vip");
        world.advance(wait);
        world.leaves(call);
        let counted = figures(&world, "vip").expect("tier stats");
        assert_eq!(counted.abandoned_in_target, in_goal, "after {wait} ms");
        // Wait out the redial window, or the next call would resume this position.
        world.advance(120_000);
    }
    let counted = figures(&world, "vip").expect("tier stats");
    assert_eq!((counted.entered, counted.abandoned), (2, 2));
    let call = lee_calls(&mut world, "gold");
    world.leaves(call);
    assert!(figures(&world, "gold").is_none(), "the tier has no goal");
}

/// Customers with no tier, a high-weight tier and a higher-weight tier.
const NUMBERS: [&str; 3] = ["+4930111111", "+4930222222", "+4930333333"];

proptest! {
    #![proptest_config(cases(24))]

    #[test]
    fn no_tier_goes_before_a_caller_who_has_waited_long(
        arrivals in prop::collection::vec((0u64..40_000, 0usize..3), 2..8)
    ) {
        let mut site = site();
        site.tiers = [("gold".to_owned(), 500_000), ("vip".to_owned(), 1_000_000)].into();
        for queue in site.queues.values_mut() {
            queue.age_max_ms = AGE_MAX_MS;
        }
        let mut world = World::with_site(site);
        world.register("1001", "desk", 3_600);
        for (number, tier) in NUMBERS.into_iter().zip([None, Some("gold"), Some("vip")]) {
            let mut one = profile(number, &[number]);
            one.tier = tier.map(str::to_owned);
            put(&mut world, one);
        }
        let mut waiting: Vec<(CallId, u64)> = Vec::new();
        for (pause, who) in arrivals {
            world.advance(pause);
            waiting.push((world.call(NUMBERS[who], "4008"), world.now));
        }
        // A single agent signs in and drains the queue.
        world.sign_in("amy");
        world.run();
        while !waiting.is_empty() {
            let served = waiting.iter().position(|(call, _)| world.offered_to(*call).is_some());
            let (call, came) = waiting.remove(served.expect("the agent is free"));
            let long = waiting.iter().filter(|(_, came)| world.now - came >= AGE_MAX_MS);
            let overtaken: Vec<_> = long.filter(|(_, other)| *other < came).collect();
            prop_assert!(overtaken.is_empty(), "{:?} waited longer", overtaken);
            world.agent_answers(call);
            world.leaves(call);
            world.advance(10_000);
        }
    }
}
