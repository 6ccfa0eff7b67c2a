//! Trunks that register with their carrier: which service address is registered, and how the registration state affects
//! routing. Also covers the site's public NAT address.

use std::net::IpAddr;

use strowger_model::command::{Command, RegistrarReport, Rejection, Reply, SiteApply};
use strowger_model::ids::{TenantKey, TrunkName};
use strowger_model::keys::{account_secret, secret_key};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::site::{Account, NatSpec, Site, TrunkAuth};
use strowger_model::trunk::TrunkState;
use strowger_state::State;

use crate::harness::{World, expect_rejection, tenant};
use crate::rows::Replica;
use crate::trunk::channels::{A1, B1, last_target, two_trunks};

fn trunk_key() -> TenantKey<TrunkName> {
    (tenant(), TrunkName::from("a"))
}

/// Trunk `a` registers, trunk `b` does not.
fn site_with_registration(auth: TrunkAuth) -> Site {
    let mut site = two_trunks(5);
    let trunk = site.trunks.get_mut(&trunk_key().1).expect("configured trunk");
    trunk.auth = auth;
    trunk.account = Some(Account {
        user: "co1".to_owned(),
        registrar: Some("sip:127.0.0.81:5060".to_owned()),
        ..Account::default()
    });
    site
}

/// A status report from the node that maintains the registration.
fn registrar_report(world: &World, is_up: bool, is_failing: bool) -> RegistrarReport {
    let address = world.state(|state| state.registration_address(&trunk_key()));
    let address = address.expect("a registration address");
    RegistrarReport {
        tenant: tenant(),
        trunk: trunk_key().1,
        address,
        epoch: world.state(|state| state.addresses[&address].epoch),
        is_up,
        is_failing,
        response: if is_up { "200 OK" } else { "403 Forbidden" }.to_owned(),
        realm: None,
        route: Vec::new(),
        server: is_up.then(|| ([127, 0, 0, 81], 5_060).into()),
    }
}

fn report_registration(world: &mut World, is_up: bool, is_failing: bool) -> Reply {
    let status = registrar_report(world, is_up, is_failing);
    world.propose(Command::RegistrarStatus(status))
}

fn trunk_state(world: &World) -> TrunkState {
    world.state(|state| state.trunk_state(&trunk_key()))
}

fn event_count(world: &World, kind: &str) -> usize {
    let events = world.events();
    events.iter().filter(|event| event.kind == kind).count()
}

/// Places a call, hangs up, and returns the first destination that it tried.
fn first_target(world: &mut World) -> String {
    let call = world.call("1001", "95550");
    let target = last_target(world, call);
    world.caller_hangs_up(call);
    target
}

#[test]
fn unregistered_trunk_is_tried_last() {
    for (auth, unregistered_target) in [(TrunkAuth::Register, B1), (TrunkAuth::Both, A1)] {
        let mut world = World::with_site(site_with_registration(auth));
        assert_eq!(trunk_state(&world), TrunkState::Registering);
        assert_eq!(report_registration(&mut world, false, true), Reply::Done);
        assert_eq!(trunk_state(&world), TrunkState::Down);
        assert_eq!(first_target(&mut world), unregistered_target);
        report_registration(&mut world, true, false);
        assert_eq!(trunk_state(&world), TrunkState::Up);
        let server = |state: &State| state.trunks[&trunk_key()].registration.as_ref()?.server;
        let server = world.state(server).map(|server| server.to_string());
        assert_eq!(server.as_deref(), Some("127.0.0.81:5060"));
        assert_eq!(first_target(&mut world), A1);
        let restored = Replica::restored(&world.replica.rows);
        assert_eq!(restored.dump(), world.replica.dump());
        // A failed refresh emits no event while the registration is still valid.
        report_registration(&mut world, true, true);
        assert_eq!(event_count(&world, "trunk.registered"), 1);
        assert_eq!(event_count(&world, "trunk.unregistered"), 1);
    }
}

#[test]
fn failing_since_is_the_time_of_the_first_failure() {
    let mut world = World::with_site(site_with_registration(TrunkAuth::Register));
    let since = |world: &World| world.state(|state| state.trunks[&trunk_key()].registration.as_ref()?.failing_since);
    report_registration(&mut world, false, true);
    let first = since(&world);
    assert!(first.is_some());
    world.advance(30_000);
    report_registration(&mut world, false, true);
    assert_eq!(since(&world), first);
    report_registration(&mut world, true, false);
    assert_eq!(since(&world), None);
}

#[test]
fn registered_address_survives_failover() {
    let mut world = World::with_site(site_with_registration(TrunkAuth::Register));
    let address = |world: &World| world.state(|state| state.registration_address(&trunk_key()));
    let before = address(&world).expect("a registration address");
    let old = registrar_report(&world, true, false);
    let holder = world.state(|state| state.holder(before)).expect("held");
    world.node_down(holder.0, 1);
    assert_eq!(address(&world), Some(before));
    assert_ne!(world.state(|state| state.holder(before)), Some(holder));
    let late = world.propose(Command::RegistrarStatus(old));
    assert_eq!(expect_rejection(&late), &Rejection::Stale);
    assert_eq!(report_registration(&mut world, true, false), Reply::Done);
}

#[test]
fn account_changes_reset_registration_and_removal_deletes_password() {
    let mut world = World::with_site(two_trunks(5));
    let secret = account_secret(&trunk_key().1);
    let key = secret_key(&tenant(), &secret);
    let apply = SiteApply {
        site: site_with_registration(TrunkAuth::Register).into(),
        text: String::new(),
        base: 1,
        secrets: vec![(secret, vec![7])],
        times: Vec::new(),
    };
    world.propose(Command::SiteApply(apply));
    report_registration(&mut world, true, false);
    assert_eq!(world.replica.rows.get(Table::Secret, &key), Some(vec![7]));
    // A new channel limit keeps the registration; a new user name resets it.
    let mut site = site_with_registration(TrunkAuth::Register);
    let trunk = |site: &mut Site| site.trunks.remove(&trunk_key().1).expect("configured trunk");
    let mut spec = trunk(&mut site);
    spec.channels = 9;
    site.trunks.insert(trunk_key().1, spec);
    world.apply_site(site.clone(), 2);
    assert_eq!(trunk_state(&world), TrunkState::Up);
    let mut spec = trunk(&mut site);
    spec.account.get_or_insert_default().user = "co2".to_owned();
    site.trunks.insert(trunk_key().1, spec);
    world.apply_site(site, 3);
    assert_eq!(trunk_state(&world), TrunkState::Registering);
    assert_eq!(event_count(&world, "trunk.unregistered"), 1);
    assert!(world.replica.rows.get(Table::Secret, &key).is_some());
    world.apply_site(two_trunks(5), 4);
    assert_eq!(world.replica.rows.get(Table::Secret, &key), None);
}

#[test]
fn public_address_resolves_to_its_tenant() {
    let mut world = World::new();
    let mut nat_site = two_trunks(5);
    nat_site.public = Some(NatSpec { address: IpAddr::from([203, 0, 113, 5]), ..NatSpec::default() });
    let second = nat_site.public_ports().nth(1);
    assert_eq!(second, Some((nat_site.service_addresses[1], 5_061)));
    world.apply_site(nat_site, 1);
    let is_known = |domain| world.state(|state| state.tenant_of(domain).is_some());
    let known = ["203.0.113.5", "203.0.113.6"].map(is_known);
    assert_eq!(known, [true, false]);
}
