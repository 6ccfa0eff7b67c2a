//! Reusing the name of a removed agent, extension or queue: voicemail, forwarding settings, callbacks and tokens stay
//! with the previous owner and are not inherited.

use strowger_model::acd::callback::CallbackState;
use strowger_model::command::{Action, Reply};
use strowger_model::security::access::Role;
use strowger_model::security::ownership::NameKind;
use strowger_model::site::{ClientSpec, Site};
use strowger_model::time::TimeMs;

use crate::acd::callback;
use crate::cluster::clock;
use crate::harness::{World, tenant};
use crate::operations::removed_objects::roll_back;
use crate::security::access;
use crate::voicemail::mailbox::{counts, leave_message, voicemail_site};

fn apply(world: &mut World, site: Site) {
    let base = world.state(|state| state.sites[&tenant()].version);
    assert_eq!(world.apply_site(site, base), Reply::Site { version: base + 1 });
}

fn site_without_amy() -> Site {
    let mut site = voicemail_site();
    site.agents.remove(&"amy".into());
    site.extensions.remove(&"1001".into());
    site.mailboxes.all.remove(&"1001".into());
    site
}

/// Gives Amy a token and a voicemail that are both labelled with `caller`, and sets DND.
fn populate(world: &mut World, caller: &str) {
    leave_message(world, caller, "1001", 5_000);
    access::create_token(world, access::spec(Role::Agent, caller), None);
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
fn rollback_restores_each_owners_data_for_a_reused_name() {
    let mut world = World::with_site(voicemail_site());
    populate(&mut world, "+4930111");
    apply(&mut world, site_without_amy());
    apply(&mut world, voicemail_site());
    populate(&mut world, "+4930222");
    for (version, label) in [(1, "+4930111"), (3, "+4930222"), (4, "+4930111")] {
        world.register("1001", "desk", 600);
        roll_back(&mut world, &voicemail_site(), version);
        assert_eq!(labels(&world), [label; 2], "version {version}");
        assert!(world.state(|state| state.registrations.is_empty() && state.forwarding.len() == 1));
    }
}

#[test]
fn name_reused_after_rollback_inherits_no_data() {
    let mut world = World::with_site(site_without_amy());
    apply(&mut world, voicemail_site());
    populate(&mut world, "+4930111");
    roll_back(&mut world, &site_without_amy(), 1);
    apply(&mut world, voicemail_site());
    assert!(labels(&world).is_empty() && world.state(|state| state.forwarding.is_empty()));
    roll_back(&mut world, &voicemail_site(), 2);
    assert_eq!(labels(&world), ["+4930111"; 2]);
}

#[test]
fn next_agent_at_an_extension_inherits_phone_but_no_voicemail() {
    let mut world = World::with_site(voicemail_site());
    populate(&mut world, "+4930111");
    world.register("1001", "desk", 600);
    let mut site = voicemail_site();
    let amy = site.agents.remove(&"amy".into()).expect("an agent");
    apply(&mut world, site.clone());
    assert_eq!(counts(&world, "1001"), (1, 0));
    site.agents.insert("zoe".into(), amy);
    apply(&mut world, site);
    assert_eq!(counts(&world, "1001"), (0, 0));
    assert!(world.state(|state| state.forwarding.is_empty() && state.registrations.len() == 1));
    roll_back(&mut world, &voicemail_site(), 1);
    assert_eq!(labels(&world), ["+4930111"; 2]);
}

fn support_for(client: &str) -> Site {
    let mut site = voicemail_site();
    site.clients = ["acme", "zeta"].map(|name| (name.into(), ClientSpec::default())).into();
    site.clients.entry(client.into()).or_default().queues.insert("support".into());
    site
}

#[test]
fn reassigned_queue_inherits_no_voicemail_or_callbacks() {
    let mut world = World::with_site(voicemail_site());
    leave_message(&mut world, "+4930222", "5000", 5_000);
    callback::request_callback(&mut world, "+4930333");
    let in_use = |world: &World| {
        let callbacks = world.state(|state| {
            state.callbacks.values().filter(|row| !matches!(row.state, CallbackState::Suspended { .. })).count()
        });
        (counts(world, "support").0, callbacks)
    };
    for (site, expected) in [(support_for("zeta"), (1, 2)), (voicemail_site(), (1, 2)), (support_for("acme"), (0, 0))] {
        apply(&mut world, site);
        assert_eq!(in_use(&world), expected);
    }
    roll_back(&mut world, &support_for("zeta"), 2);
    assert_eq!(in_use(&world), (1, 2));
}

#[test]
fn ownership_history_survives_clock_reversal_and_period_merging() {
    let mut world = World::with_site(voicemail_site());
    let (old, date) = (leave_message(&mut world, "+4930111", "1001", 5_000), TimeMs(world.now));
    clock::step_back_a_year(&mut world);
    for _ in 0..20 {
        apply(&mut world, site_without_amy());
        apply(&mut world, voicemail_site());
    }
    let new = world.call("1003", "1001");
    world.state(|state| {
        let ownership_history = state.ownership_history(&tenant());
        let is_current = [old, new].map(|call| ownership_history.is_same_entity(NameKind::Agent, "amy", call.0));
        assert_eq!(is_current, [false, true]);
        let periods = ownership_history.periods(NameKind::Agent, "amy");
        assert!(periods.len() < 20 && periods[0].date_range(&state.meta.clock.reversals).contains(&date));
        assert!(ownership_history.periods(NameKind::Agent, "bob").is_empty());
    });
}
