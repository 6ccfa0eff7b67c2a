//! The trunk leg of an originated call keeps ringing across a failover.

use strowger_model::call::reconcile::{CallObserved, Effect, reconcile_plan};
use strowger_model::call::{Cause, Disposition};
use strowger_model::command::{Action, Command};
use strowger_model::ids::{CallId, LegId};
use strowger_model::site::{Account, EncryptionPolicy, FailoverMode, Site, TrunkSpec, WeightedEntry};

use crate::call::call_control::{answer_last_leg, click_to_dial, customer_first, place_call};
use crate::harness::{World, site};

fn ring_customer(world: &mut World) -> (CallId, LegId) {
    world.register("1001", "desk", 3_600);
    let call = place_call(world, click_to_dial());
    answer_last_leg(world, call);
    (call, world.far_leg(call))
}

fn kill_owner(world: &mut World, call: CallId) {
    world.node_down(world.row(call).owner.0, 1);
}

fn site_with(change: impl Fn(&mut TrunkSpec)) -> Site {
    let mut site = site();
    site.trunks.values_mut().for_each(change);
    site
}

fn is_invite_continued_after_failover(mut world: World) -> bool {
    let (call, leg) = ring_customer(&mut world);
    kill_owner(&mut world, call);
    assert!(world.row(call).is_ringing());
    !world.state(|state| state.orphaned_legs.contains_key(&leg))
}

#[test]
fn invite_keeps_its_epoch_across_two_failovers() {
    let mut world = World::new();
    let (call, leg) = ring_customer(&mut world);
    let epoch = world.row(call).epoch;
    for _ in 0..2 {
        kill_owner(&mut world, call);
        world.reconcile();
        let last = world.leg(call, |_| true);
        assert_eq!((last.id, last.continued_epoch()), (leg, Some(epoch)));
    }
    world.answer_leg(call, leg);
    assert_eq!(world.call_state(call), "bridged");
}

#[test]
fn hangup_during_failover_cancels_the_original_invite() {
    let mut world = World::new();
    let (call, leg) = ring_customer(&mut world);
    let epoch = world.row(call).epoch;
    kill_owner(&mut world, call);
    world.act(Action::Hangup { call });
    let plan = reconcile_plan(Some(&world.row(call)), &CallObserved::default());
    assert!(plan.contains(&Effect::Resume(leg)), "{plan:?}");
    kill_owner(&mut world, call);
    assert_eq!(world.state(|state| state.orphaned_legs.get(&leg).map(|row| row.epoch)), Some(epoch));
}

#[test]
fn continued_customer_first_call_tries_the_next_destination() {
    let mut world = World::with_site(site_with(|trunk| {
        trunk.destinations = (1..=3).map(|n| WeightedEntry::unweighted(format!("sip:127.0.0.8{n}"))).collect();
    }));
    world.register("1001", "desk", 3_600);
    let call = place_call(&mut world, customer_first("1001"));
    world.end_leg(call, world.far_leg(call), Cause::from_status(503));
    kill_owner(&mut world, call);
    world.end_leg(call, world.far_leg(call), Cause::from_status(503));
    let plan = reconcile_plan(Some(&world.row(call)), &CallObserved::default());
    assert_eq!(plan, [Effect::Invite(world.far_leg(call))]);
    answer_last_leg(&mut world, call);
    answer_last_leg(&mut world, call);
    assert_eq!(world.call_state(call), "bridged");
}

#[test]
fn invite_is_continued_only_if_new_owner_can_reproduce_it() {
    for (uri, expected) in [
        ("sip:192.0.2.1;transport=UDP", true),
        ("sip:[2001:db8::1]", true),
        ("sip:192.0.2.1;transport=tcp", false),
        ("sips:192.0.2.1", false),
        ("sip:carrier.example", false),
    ] {
        let direct = site_with(|trunk| trunk.destinations = vec![WeightedEntry::unweighted(uri.to_owned())]);
        let proxied = site_with(|trunk| trunk.outbound_proxy = Some(uri.to_owned()));
        for site in [direct, proxied] {
            assert_eq!(is_invite_continued_after_failover(World::with_site(site)), expected, "{uri}");
        }
    }
    for site in [
        site_with(|trunk| trunk.account = Some(Account::default())),
        site_with(|trunk| trunk.secure = EncryptionPolicy::Preferred),
        Site { failover: FailoverMode::Reinvite, ..site() },
    ] {
        assert!(!is_invite_continued_after_failover(World::with_site(site.clone())));
        let mut world = World::with_site(site);
        world.register("1001", "desk", 3_600);
        let call = place_call(&mut world, customer_first("1001"));
        kill_owner(&mut world, call);
        assert_eq!(world.cdr(call).disposition, Disposition::NodeLost);
    }
}

#[test]
fn leg_is_redialled_at_feature_level_2_or_if_phone_originated() {
    let mut world = World::empty();
    for node in 1..=3 {
        world.node_up(node, 1);
    }
    world.propose(Command::RaiseLevel { level: 2 });
    world.apply_site(site(), 0);
    assert!(!is_invite_continued_after_failover(world));

    let mut world = World::new();
    let call = world.call("1001", "030123456");
    let leg = world.far_leg(call);
    kill_owner(&mut world, call);
    assert_ne!(world.far_leg(call), leg);
}
