//! When a site change removes an object, its data is deactivated but retained for a while, so that a rollback can
//! restore it.

use std::collections::BTreeMap;

use strowger_model::command::{Action, Command, Reply, SiteApply};
use strowger_model::limits;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::security::access::Role;
use strowger_model::site::Site;
use strowger_model::time::TimeMs;

use crate::acd::callback;
use crate::harness::{World, tenant};
use crate::outbound::tasks;
use crate::pbx::provisioning;
use crate::security::access;
use crate::voicemail::mailbox;

/// A world with voicemail, a callback, a campaign list, a phone, a token and settings, in site version 2.
fn populated_world() -> (World, Site) {
    let mut world = tasks::world_with(|site, _| {
        let voicemail_site = mailbox::voicemail_site();
        (site.mailboxes, site.numbers) = (voicemail_site.mailboxes, voicemail_site.numbers);
    });
    for agent in ["amy", "bob"] {
        world.act(Action::SignOut { agent: agent.into() });
    }
    world.act(Action::DoNotDisturb { extension: "1001".into(), on: true });
    let until = TimeMs(world.now + limits::DAY_MS);
    world.act(Action::OverrideHours { hours: "office".into(), open: Some(false), until });
    mailbox::leave_message(&mut world, "+4930111", "1001", 5_000);
    mailbox::leave_message(&mut world, "+4930222", "5000", 5_000);
    callback::request_callback(&mut world, "+4930333");
    tasks::add(&mut world, "+861062345678");
    access::create_token(&mut world, access::spec(Role::Agent, "amy"), None);
    let phone = provisioning::spec(provisioning::mac(1), "1001");
    world.propose(provisioning::add(vec![phone]));
    provisioning::fetch(&mut world, 1, 9);
    let site = world.state(|state| Site::clone(state.site(&tenant()).expect("configured site")));
    (world, site)
}

fn remove_everything(world: &mut World, site: &Site) {
    let empty = Site { tenant: tenant(), service_addresses: site.service_addresses.clone(), ..Site::default() };
    assert_eq!(world.apply_site(empty, 2), Reply::Site { version: 3 });
}

pub fn roll_back(world: &mut World, site: &Site, version: u64) {
    let base = world.state(|state| state.sites[&tenant()].version);
    // The API includes the earlier version's passwords in the rollback command.
    let secrets = vec![("1001".into(), vec![7])];
    let site = SiteApply { site: site.clone().into(), text: String::new(), base, secrets, times: Vec::new() };
    assert_eq!(world.propose(Command::SiteRollback { site, version }), Reply::Site { version: base + 1 });
}

fn all_rows(world: &World) -> BTreeMap<(Table, Vec<u8>), Vec<u8>> {
    let rows = Table::ALL.into_iter().flat_map(|table| {
        let rows = world.replica.rows.scan(table, &[], None, usize::MAX);
        rows.into_iter().map(move |(key, value)| ((table, key), value))
    });
    rows.collect()
}

#[test]
fn rollback_restores_every_kind_of_row() {
    let (mut world, site) = populated_world();
    let before = all_rows(&world);
    let overridden = |world: &World| world.state(|state| state.hours.values().any(|row| row.manual_override.is_some()));
    assert!(overridden(&world) && provisioning::stored_password(&world).is_some());
    remove_everything(&mut world, &site);
    assert!(world.state(|state| state.tokens.is_empty() && state.phones.is_empty()));
    roll_back(&mut world, &site, 2);
    world.advance(limits::UNREACHABLE_MS);
    let after = all_rows(&world);
    for (key, value) in &before {
        // Phones register again, and agents sign in again.
        let is_transient =
            matches!(key.0, Table::Meta | Table::Timer | Table::Registration | Table::Agent | Table::Hours);
        assert!(is_transient || after.get(key) == Some(value), "{key:?}");
    }
    assert!(overridden(&world));
    assert_eq!(mailbox::counts(&world, "1001"), (1, 0));
}

#[test]
fn reused_name_inherits_no_data() {
    let (mut world, site) = populated_world();
    remove_everything(&mut world, &site);
    world.apply_site(site.clone(), 3);
    roll_back(&mut world, &site, 4);
    assert_eq!(mailbox::counts(&world, "1001"), (0, 0));
    world.state(|state| {
        assert!(state.tokens.is_empty() && state.phones.is_empty() && state.forwarding.is_empty());
        assert!(state.messages.values().all(|row| state.voicemail(row.id).is_none()));
    });
}

#[test]
fn retained_data_expires() {
    let (mut world, site) = populated_world();
    remove_everything(&mut world, &site);
    let mut retained_after = |ms| {
        world.now += ms;
        world.propose(Command::Tick);
        world.state(|state| (state.messages.len(), state.callbacks.len(), state.removed.len()))
    };
    assert_eq!(retained_after(limits::REMOVED_RETENTION_MS - limits::DAY_MS), (2, 2, 4));
    assert_eq!(retained_after(2 * limits::DAY_MS), (0, 0, 0));
}
