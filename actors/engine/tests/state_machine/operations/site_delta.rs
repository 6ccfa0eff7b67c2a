//! Site changes that are committed as deltas, and changes that are applied without rebuilding the ACD agent pools.

use std::sync::Arc;

use strowger_model::command::codec::encode_command;
use strowger_model::command::{Command, Rejection, Reply, SiteApply, SiteDelta};
use strowger_model::site::Site;
use strowger_model::site::row::SiteRow;

use crate::harness::{World, tenant};

fn active_site(world: &World) -> Arc<SiteRow> {
    world.state(|state| Arc::clone(&state.sites[&tenant()]))
}

fn edited(world: &World, text: &str, edit: impl FnOnce(&mut Site)) -> SiteApply {
    let base = active_site(world);
    let mut site = Site::clone(&base.site);
    edit(&mut site);
    SiteApply { site: site.into(), text: text.to_owned(), base: base.version, secrets: Vec::new(), times: Vec::new() }
}

fn delta(world: &World, apply: SiteApply) -> Command {
    Command::SiteDelta(Box::new(SiteDelta::new(&active_site(world), apply)))
}

#[test]
fn delta_writes_the_same_rows_as_a_full_apply() {
    let [mut via_full, mut via_delta] = [World::new(), World::new()];
    let apply = edited(&via_full, "next", |site| {
        let dan = site.agents.remove(&"dan".into()).expect("an agent");
        site.agents.insert("don".into(), dan);
        site.queues.remove(&"sales".into());
        for agent in site.agents.values_mut() {
            agent.queues = ["support".into()].into();
        }
        site.numbers.remove("4009");
        site.extensions.remove(&"1007".into());
        site.records_days = 90;
    });
    assert_eq!(via_delta.propose(delta(&via_delta, apply.clone())), Reply::Site { version: 2 });
    via_full.propose(Command::SiteApply(apply));
    assert_eq!(active_site(&via_delta), active_site(&via_full));
    assert_eq!(via_delta.state(|state| state.meta.hash), via_full.state(|state| state.meta.hash));
}

#[test]
fn delta_reconstructs_any_source_text() {
    let mut world = World::new();
    // These texts cover a common prefix and suffix that overlap, and multi-byte characters that share their first or
    // last byte.
    for text in ["aa", "aaa", "a", "a", "", "xäy", "xöy", "xĶy", "客服"] {
        world.propose(delta(&world, edited(&world, text, |_| {})));
        assert_eq!(active_site(&world).text, text);
    }
}

#[test]
fn delta_against_a_replaced_version_is_stale() {
    let mut world = World::new();
    let [first, second] = ["one", "two"].map(|text| delta(&world, edited(&world, text, |_| {})));
    assert_eq!(world.propose(first), Reply::Site { version: 2 });
    assert_eq!(world.propose(second), Reply::Refused(Rejection::Stale));
}

#[test]
fn delta_size_is_independent_of_site_size() {
    let [small, large] = [10, 200].map(|agents| {
        let (mut world, text) = (World::new(), "[[agent]]\n".repeat(agents));
        world.propose(Command::SiteApply(edited(&world, &text, |site| {
            let eve = site.agents[&"eve".into()].clone();
            site.agents.extend((0..agents).map(|n| (format!("a{n}").into(), eve.clone())));
        })));
        let apply = edited(&world, &format!("#\n{text}"), |site| site.records_days = 90);
        encode_command(&delta(&world, apply)).len()
    });
    assert_eq!(small, large);
}

#[test]
fn reused_pools_rank_waiting_callers_by_new_weights() {
    for heavy in ["support", "sales"] {
        let mut world = World::new();
        let calls = [("support", world.call("1005", "4008")), ("sales", world.call("1006", "4009"))];
        world.run();
        world.advance(10_000);
        let apply = edited(&world, "text", |site| {
            site.queues.get_mut(&heavy.into()).expect("a queue").weight = 1_000;
        });
        world.propose(delta(&world, apply));
        world.register("1001", "desk", 3_600);
        world.sign_in("amy");
        for (queue, call) in calls {
            assert_eq!(world.offered_to(call).is_some(), queue == heavy, "{queue}");
        }
    }
}
