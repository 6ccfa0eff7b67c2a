//! Caller ID pools: rotation, the daily cap, answer counts and returned calls.

use strowger_model::call::Cause;
use strowger_model::command::{Reply, TaskChange};
use strowger_model::limits::DAY_MS;
use strowger_model::number::E164;
use strowger_model::outbound::caller_id::CallerIdPool;
use strowger_model::site::{DiallingMode, Target};

use crate::harness::{World, expect_rejection, tenant};
use crate::outbound::lead_lists::{import, lead, number};
use crate::outbound::tasks::{
    answer_agent_leg, change, complete_call, customer_leg, set_outcome, start_task, world_with,
};
use crate::site::agent_key;

/// Both numbers route to `sales`, but the campaign's queue is `support`.
fn pool() -> [E164; 2] {
    [9_001, 9_002].map(number)
}

fn world() -> World {
    let mut world = world_with(|site, spec| {
        spec.dialling_mode = DiallingMode::Progressive;
        spec.caller_ids = CallerIdPool { numbers: pool().into(), calls_per_day: Some(2), ..CallerIdPool::default() };
        for own in pool() {
            let mut spec = site.numbers["4008"].clone();
            spec.target = Target::Queue("sales".into());
            site.numbers.insert(own.to_string(), spec);
        }
    });
    import(&mut world, "monday", (1..=5).map(|n| lead("", &[n])));
    world
}

fn dial_busy(world: &mut World) -> Option<E164> {
    let call = start_task(world, "amy");
    answer_agent_leg(world, call, "1001");
    world.end_leg(call, customer_leg(world, call), Cause::BUSY);
    world.cdr(call).task?.caller_id
}

#[test]
fn pool_rotates_until_its_daily_cap() {
    let mut world = world();
    let call = complete_call(&mut world);
    set_outcome(&mut world, call, "order");
    world.advance(60_000);
    assert_eq!([(); 3].map(|()| dial_busy(&mut world)), [1, 0, 1].map(|index| Some(pool()[index])));
    let next = TaskChange::Next { agent: "amy".into(), campaign: Some("check".into()), is_auto_dialled: false };
    let reply: Reply = change(&mut world, next);
    assert!(expect_rejection(&reply).to_string().contains("caller ID"), "{reply:?}");
    assert_eq!(world.state(|state| state.dialable_campaigns(&agent_key("amy"))), []);
    let usage = world.state(|state| state.campaigns[&(tenant(), "check".into())].caller_ids.clone());
    assert_eq!(pool().map(|own| (usage[&own].dialled, usage[&own].answered)), [(2, 1), (2, 0)]);
    world.advance(DAY_MS);
    world.register("1001", "desk", 3_600);
    assert_eq!(dial_busy(&mut world), Some(pool()[0]));
}

#[test]
fn only_a_called_lead_returns_to_the_campaigns_queue() {
    let mut world = world();
    let shown = dial_busy(&mut world).expect("a pooled number");
    for (caller, queue) in [(1, "support"), (2, "sales")] {
        let call = world.call(&number(caller).to_string(), &shown.to_string());
        world.caller_hangs_up(call);
        assert_eq!(world.cdr(call).queue, Some(queue.into()));
    }
}
