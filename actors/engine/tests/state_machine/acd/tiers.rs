//! Customer tiers: per-tier treatment, and starvation protection for other callers.

use proptest::prelude::*;
use strowger_model::ids::{AgentId, BlobId, CallId};
use strowger_model::site::{Site, TierSpec};
use strowger_model::statistics::counters::{StatsCounters, Subject};

use crate::crm::customers::{LEE, profile, put};
use crate::harness::{World, site, tenant};
use crate::proptest_config::cases;

/// After this wait, a caller can no longer be overtaken.
const AGE_MAX_MS: u64 = 60_000;

/// The default site with `spec` configured for `tier`.
fn site_with_tier(tier: &str, spec: TierSpec) -> Site {
    let mut site = site();
    site.segmentation.tiers.insert(tier.to_owned(), spec);
    site
}

/// Places a call from Lee, a customer in `tier` whose account owner is Bob.
fn call_from_lee(world: &mut World, tier: &str) -> CallId {
    let mut lee = profile("lee", &[LEE]);
    lee.tier = Some(tier.to_owned());
    lee.owner = Some(AgentId::from("bob"));
    put(world, lee);
    world.call(LEE, "4008")
}

#[test]
fn tier_greeting_overrides_the_default() {
    let greeting = Some(BlobId([9; 32]));
    let spec = TierSpec { greeting, ..TierSpec::default() };
    let mut world = World::with_site(site_with_tier("vip", spec));
    let call = call_from_lee(&mut world, "vip");
    assert_eq!(world.row(call).greeting, greeting);
    world.caller_hangs_up(call);
    let call = call_from_lee(&mut world, "gold");
    let default = world.row(call).greeting;
    assert!(default.is_some() && default != greeting, "{default:?}");
}

#[test]
fn tier_customers_wait_for_their_account_owner() {
    for (tier, waits) in [("vip", true), ("gold", false)] {
        let spec = TierSpec { own_agent_ms: Some(20_000), ..TierSpec::default() };
        let mut world = World::with_site(site_with_tier("vip", spec));
        for (agent, extension) in [("bob", "1002"), ("amy", "1001")] {
            world.register(extension, "desk", 3_600);
            world.sign_in(agent);
            world.advance(10);
        }
        let other = world.call("anonymous", "4008");
        assert_eq!(world.offered_to(other).as_deref(), Some("bob"));
        world.agent_answers(other);
        let call = call_from_lee(&mut world, tier);
        if waits {
            world.advance(19_999);
            assert_eq!(world.offered_to(call), None, "amy is free");
            world.advance(1);
        }
        assert_eq!(world.offered_to(call).as_deref(), Some("amy"), "{tier}");
    }
}

#[test]
fn tier_with_a_goal_tracks_its_own_service_level() {
    let spec = TierSpec { goal_ms: Some(5_000), ..TierSpec::default() };
    let mut world = World::with_site(site_with_tier("vip", spec));
    let stats = |world: &World, tier: &str| -> Option<StatsCounters> {
        let key = (tenant(), Subject::Tier(tier.to_owned()));
        world.state(|state| state.stats.get(&key).map(|row| row.counters.clone()))
    };
    for (wait, in_target) in [(5_000, 1), (5_001, 1)] {
        let call = call_from_lee(&mut world, "vip");
        world.advance(wait);
        world.caller_hangs_up(call);
        let counters = stats(&world, "vip").expect("tier stats");
        assert_eq!(counters.abandoned_in_target, in_target, "after {wait} ms");
        // Wait out the redial window, or the next call would resume this position.
        world.advance(120_000);
    }
    let counters = stats(&world, "vip").expect("tier stats");
    assert_eq!((counters.entered, counters.abandoned), (2, 2));
    let call = call_from_lee(&mut world, "gold");
    world.caller_hangs_up(call);
    assert!(stats(&world, "gold").is_none(), "the tier has no goal");
}

/// The phone numbers of three customers: one without a tier, one in the gold tier and one in the higher-weighted VIP
/// tier.
const NUMBERS: [&str; 3] = ["+4930111111", "+4930222222", "+4930333333"];

proptest! {
    #![proptest_config(cases(24))]

    #[test]
    fn tiers_never_overtake_a_long_waiting_caller(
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
            let mut profile = profile(number, &[number]);
            profile.tier = tier.map(str::to_owned);
            put(&mut world, profile);
        }
        let mut waiting: Vec<(CallId, u64)> = Vec::new();
        for (pause, customer) in arrivals {
            world.advance(pause);
            waiting.push((world.call(NUMBERS[customer], "4008"), world.now));
        }
        // A single agent signs in and drains the queue.
        world.sign_in("amy");
        world.run();
        while !waiting.is_empty() {
            let served = waiting.iter().position(|(call, _)| world.offered_to(*call).is_some());
            let (call, arrived_at) = waiting.remove(served.expect("the agent is free"));
            let aged = waiting.iter().filter(|(_, arrived_at)| world.now - arrived_at >= AGE_MAX_MS);
            let overtaken: Vec<_> = aged.filter(|(_, other)| *other < arrived_at).collect();
            prop_assert!(overtaken.is_empty(), "{:?} waited longer", overtaken);
            world.agent_answers(call);
            world.caller_hangs_up(call);
            world.advance(10_000);
        }
    }
}
