//! Reused names: each owner keeps its own voicemail, forwarding, callbacks and tokens.

use strowger_model::acd::callback::CallbackState;
use strowger_model::command::{Action, Reply};
use strowger_model::security::access::Role;
use strowger_model::security::tenure::NameKind;
use strowger_model::site::{ClientSpec, Site};
use strowger_model::time::TimeMs;

use crate::acd::callback;
use crate::cluster::clock;
use crate::harness::{World, tenant};
use crate::operations::removed::roll_back;
use crate::security::access;
use crate::voicemail::mailbox::{counts, house, leaves_message};

fn apply(world: &mut World, site: Site) {
    let base = world.state(|state| state.sites[&tenant()].version);
    assert_eq!(world.apply_site(site, base), Reply::Site { version: base + 1 });
}

fn without_amy() -> Site {
    let mut site = house();
    site.agents.remove(&"amy".into());
    site.extensions.remove(&"1001".into());
    site.mailboxes.all.remove(&"1001".into());
    site
}

/// Gives Amy a token and a voicemail that are both labelled with `caller`, and sets DND.
fn settle_in(world: &mut World, caller: &str) {
    leaves_message(world, caller, "1001", 5_000);
    access::made(world, access::spec(Role::Agent, caller), None);
    world.act(Action::DoNotDisturb { extension: "1001".into(), on: true });
}

/// The labels of the tokens and voicemail in use.
fn labels(world: &World) -> Vec<String> {
    let mailbox = (tenant(), "1001".into());
    world.state(|state| {
        let tokens = state.tokens.values().map(|row| row.spec.name.clone());
        tokens.chain(state.voicemails_in(&mailbox).map(|row| row.from.number.clone())).collect()
    })
}

#[test]
fn rollbacks_switch_between_the_holders_of_a_name() {
    let mut world = World::with_site(house());
    settle_in(&mut world, "+4930111");
    apply(&mut world, without_amy());
    apply(&mut world, house());
    settle_in(&mut world, "+4930222");
    for (version, label) in [(1, "+4930111"), (3, "+4930222"), (4, "+4930111")] {
        world.register("1001", "desk", 600);
        roll_back(&mut world, &house(), version);
        assert_eq!(labels(&world), [label; 2], "version {version}");
        assert!(world.state(|state| state.registrations.is_empty() && state.forwarding.len() == 1));
    }
}

#[test]
fn a_name_that_a_rollback_frees_passes_nothing_on() {
    let mut world = World::with_site(without_amy());
    apply(&mut world, house());
    settle_in(&mut world, "+4930111");
    roll_back(&mut world, &without_amy(), 1);
    apply(&mut world, house());
    assert!(labels(&world).is_empty() && world.state(|state| state.forwarding.is_empty()));
    roll_back(&mut world, &house(), 2);
    assert_eq!(labels(&world), ["+4930111"; 2]);
}

#[test]
fn the_next_agent_at_an_extension_gets_its_phone_but_no_voicemail() {
    let mut world = World::with_site(house());
    settle_in(&mut world, "+4930111");
    world.register("1001", "desk", 600);
    let mut site = house();
    let amy = site.agents.remove(&"amy".into()).expect("an agent");
    apply(&mut world, site.clone());
    assert_eq!(counts(&world, "1001"), (1, 0));
    site.agents.insert("zoe".into(), amy);
    apply(&mut world, site);
    assert_eq!(counts(&world, "1001"), (0, 0));
    assert!(world.state(|state| state.forwarding.is_empty() && state.registrations.len() == 1));
    roll_back(&mut world, &house(), 1);
    assert_eq!(labels(&world), ["+4930111"; 2]);
}

fn support_for(client: &str) -> Site {
    let mut site = house();
    site.clients = ["acme", "zeta"].map(|name| (name.into(), ClientSpec::default())).into();
    site.clients.entry(client.into()).or_default().queues.insert("support".into());
    site
}

#[test]
fn a_queue_leaves_voicemail_and_callbacks_with_its_previous_client() {
    let mut world = World::with_site(house());
    leaves_message(&mut world, "+4930222", "5000", 5_000);
    callback::taken(&mut world, "+4930333");
    let in_use = |world: &World| {
        let callbacks = world.state(|state| {
            state.callbacks.values().filter(|row| !matches!(row.state, CallbackState::Suspended { .. })).count()
        });
        (counts(world, "support").0, callbacks)
    };
    for (site, wanted) in [(support_for("zeta"), (1, 2)), (house(), (1, 2)), (support_for("acme"), (0, 0))] {
        apply(&mut world, site);
        assert_eq!(in_use(&world), wanted);
    }
    roll_back(&mut world, &support_for("zeta"), 2);
    assert_eq!(in_use(&world), (1, 2));
}

#[test]
fn a_predecessors_rows_stay_its_own_when_the_date_steps_back_or_terms_merge() {
    let mut world = World::with_site(house());
    let (old, date) = (leaves_message(&mut world, "+4930111", "1001", 5_000), TimeMs(world.now));
    clock::step_back_a_year(&mut world);
    for _ in 0..20 {
        apply(&mut world, without_amy());
        apply(&mut world, house());
    }
    let new = world.call("1003", "1001");
    world.state(|state| {
        let tenures = state.tenures(&tenant());
        let is_own = [old, new].map(|call| tenures.has_holder_of(NameKind::Agent, "amy", call.0));
        assert_eq!(is_own, [false, true]);
        let terms = tenures.terms(NameKind::Agent, "amy");
        assert!(terms.len() < 20 && terms[0].date_range(&state.meta.clock.reversals).contains(&date));
        assert!(tenures.terms(NameKind::Agent, "bob").is_empty());
    });
}
