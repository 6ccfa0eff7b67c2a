//! Users: sessions, replay protection, rollback and hot desking.

use strowger_model::call::stage::Stage;
use strowger_model::command::{Action, Command, Observation, Rejection, Reply};
use strowger_model::pbx::registration::{ContactRequest, Register};
use strowger_model::security::access::{Role, TokenSpec};
use strowger_model::security::user::{
    Credential, DirectoryEntry, INVITATION_MS, NewUser, PIN_FAILURES_MAX, PIN_LOCKOUT_MS, PinHash, SESSION_MS,
    SESSIONS_MAX, UserChange, UserRow,
};
use strowger_model::site::{ClientSpec, Site};

use crate::harness::{World, agent_key, flow, site, tenant};
use crate::operations::removed_objects::roll_back;

const STALE: Reply = Reply::Refused(Rejection::Stale);

fn world() -> World {
    let mut world = World::with_site(site());
    let access = TokenSpec {
        tenant: tenant(),
        name: "amy".to_owned(),
        role: Role::Agent,
        agent: Some("amy".into()),
        queues: [].into(),
        hash: [1; 32],
        client: None,
        teams: [].into(),
        is_client_admin: false,
        extension: None,
    };
    let new = Box::new(NewUser { access, agent_number: None, directory: None });
    assert_eq!(world.propose(Command::UserAdd(new)), Reply::Done);
    world
}

fn user(world: &World) -> UserRow {
    world.state(|state| state.users["amy"].clone())
}

fn command(world: &World, change: UserChange) -> Command {
    Command::UserChange { name: "amy".to_owned(), revision: user(world).revision, change }
}

fn change(world: &mut World, change: UserChange) -> Reply {
    world.propose(command(world, change))
}

fn login(totp_step: Option<u64>, enrol: Option<Credential>) -> UserChange {
    UserChange::Login { hash: [2; 32], source: "192.0.2.1".to_owned(), totp_step, enrol }
}

fn sessions(world: &World) -> usize {
    world.state(|state| state.sessions_of("amy").len())
}

#[test]
fn session_count_is_limited_and_sessions_and_invitations_expire() {
    let mut world = world();
    for _ in 0..SESSIONS_MAX + 2 {
        change(&mut world, login(None, None));
    }
    assert_eq!(sessions(&world), SESSIONS_MAX);
    world.advance(SESSION_MS);
    assert_eq!(sessions(&world), 0);
    world.advance(INVITATION_MS);
    assert_eq!(change(&mut world, login(None, Some(Credential::Password(String::new())))), STALE);
}

#[test]
fn login_is_refused_after_a_reset_or_totp_replay() {
    let mut world = world();
    let verified = command(&world, login(None, None));
    change(&mut world, UserChange::Reset([3; 32]));
    assert_eq!(world.propose(verified), STALE);
    change(&mut world, UserChange::Totp(Some((vec![7], 10))));
    let accepted = [None, Some(10), Some(11), Some(11)].map(|step| change(&mut world, login(step, None)) != STALE);
    assert_eq!(accepted, [false, false, true, false]);
}

#[test]
fn rollback_restores_the_user_but_no_session() {
    let mut world = world();
    change(&mut world, login(None, None));
    let (before, mut reduced) = (user(&world), site());
    reduced.agents.clear();
    world.apply_site(reduced, 1);
    assert!(world.state(|state| state.users.is_empty() && state.tokens.is_empty()));
    roll_back(&mut world, &site(), 1);
    assert_eq!((user(&world), sessions(&world)), (before, 0));
}

/// Dials Amy's hot-desking code from 1002 and enters one PIN for each of `pins`, correct where it is `true`. Returns
/// whether the PBX prompted for a PIN.
fn hot_desk(world: &mut World, pins: &[bool]) -> bool {
    let Reply::Call { call, leg } = world.invite_at(1, "1002", "*111001") else {
        panic!("the code is refused");
    };
    let is_prompted = matches!(world.row(call).stage, Stage::HotDesk(_));
    world.run();
    for &is_correct in pins.iter().filter(|_| is_prompted) {
        world.observe(call, vec![Observation::PinEntered { leg, is_correct }]);
    }
    world.run();
    assert!(!world.is_live(call));
    is_prompted
}

#[test]
fn hot_desking_locks_after_wrong_pins_and_replaces_the_previous_agent() {
    let mut world = world();
    world.register("1002", "desk", 3_600);
    world.invite_at(1, "1002", "*11");
    world.run();
    let signed_in =
        |world: &World| ["amy", "bob"].map(|id| world.state(|state| state.agents[&agent_key(id)].signed_in));
    assert!(!hot_desk(&mut world, &[true]), "no PIN is set");
    change(&mut world, UserChange::Pin(PinHash::new("4711", [4; 32])));
    for _ in 0..PIN_FAILURES_MAX / 3 {
        assert!(hot_desk(&mut world, &[false; 3]));
    }
    assert!(!hot_desk(&mut world, &[true]), "locked");
    assert_eq!(signed_in(&world), [false, true]);
    world.advance(PIN_LOCKOUT_MS);
    assert!(hot_desk(&mut world, &[true]));
    assert_eq!(signed_in(&world), [true, false]);
    assert!(world.state(|state| state.agents[&agent_key("amy")].hot_desks_at("1002")));
    change(&mut world, UserChange::Remove);
    assert_eq!(signed_in(&world), [false, false]);
}

#[test]
fn logout_and_password_change_end_sessions_but_failed_login_does_not() {
    let mut world = world();
    for (next, remaining) in [
        (UserChange::LoginFailed("192.0.2.9".to_owned()), 1),
        (UserChange::Logout, 0),
        (UserChange::Password("hash".to_owned()), 0),
    ] {
        change(&mut world, login(None, None));
        assert_eq!(change(&mut world, next), Reply::Done);
        assert_eq!(sessions(&world), remaining);
    }
}

#[test]
fn directory_user_gets_a_leavers_agent_only_once_it_is_recreated() {
    let mut world = world();
    let entry = DirectoryEntry { user_name: "amy@example.com".to_owned(), external_id: Some("e1".to_owned()) };
    assert_eq!(change(&mut world, UserChange::Directory(entry)), Reply::Done);
    let UserRow { access, directory, .. } = user(&world);
    let namesake = Command::UserAdd(Box::new(NewUser { access, agent_number: None, directory }));
    change(&mut world, UserChange::Remove);
    assert!(matches!(world.propose(namesake.clone()), Reply::Refused(Rejection::Conflict(_))));
    let mut reduced = site();
    reduced.agents.clear();
    world.apply_site(reduced, 1);
    world.apply_site(site(), 2);
    assert_eq!(world.propose(namesake), Reply::Done);
}

#[test]
fn secret_is_stored_and_deleted() {
    use strowger_model::ports::{RowsRead, Table};

    let mut world = world();
    for sealed in [Some(b"sealed".to_vec()), None] {
        let is_set = sealed.is_some();
        world.propose(Command::SecretSet { tenant: tenant(), name: "oauth".into(), sealed });
        let secrets = world.replica.rows.scan(Table::Secret, &[], None, 9);
        assert_eq!(secrets.iter().any(|(_, value)| value.ends_with(b"sealed")), is_set);
    }
}

/// Logs Amy in, and registers her softphone beside a desk phone. Returns the softphone's REGISTER.
fn register_both(world: &mut World) -> Command {
    let Reply::Token { token, .. } = change(world, login(None, None)) else {
        panic!("the login is refused");
    };
    let contact = ContactRequest {
        contact: "sip:1001@browser".to_owned(),
        expires_s: 60,
        token: Some(token),
        ..ContactRequest::default()
    };
    let register = Command::Register(Register {
        tenant: tenant(),
        extension: "1001".into(),
        flow: flow(1, 5064),
        call_id: "browser".to_owned(),
        cseq: 1,
        contacts: vec![contact],
        remove_all: false,
    });
    world.register("1001", "desk", 600);
    let reply = world.propose(register.clone());
    assert!(matches!(reply, Reply::Registered { bindings, .. } if bindings.len() == 2));
    register
}

fn contacts(world: &World) -> Vec<String> {
    world.state(|state| {
        state.registrations.values().flat_map(|row| &row.bindings).map(|binding| binding.contact.clone()).collect()
    })
}

#[test]
fn softphone_registration_ends_with_its_session() {
    for end in [UserChange::Disable, UserChange::Remove, UserChange::Logout, UserChange::Reset([3; 32])] {
        let mut world = world();
        let in_flight = register_both(&mut world);
        change(&mut world, end);
        assert_eq!(world.propose(in_flight), Reply::Refused(Rejection::Unauthorized));
        assert_eq!(contacts(&world), ["sip:1001@desk"]);
    }
}

#[test]
fn disabling_a_user_requeues_the_caller_on_her_softphone_but_not_on_her_desk_phone() {
    for (phone, is_requeued) in [("sip:1001@browser", true), ("sip:1001@desk", false)] {
        let mut world = world();
        register_both(&mut world);
        world.sign_in("amy");
        let call = world.call("anonymous", "4008");
        let leg = world.leg_at(call, phone);
        world.answer_leg(call, leg);
        change(&mut world, UserChange::Disable);
        world.run();
        let row = world.row(call);
        assert_eq!((row.is_waiting(), row.leg(leg).expect("a leg").is_live()), (is_requeued, !is_requeued), "{phone}");
    }
}

#[test]
fn disabled_user_cannot_log_in_or_hot_desk() {
    let mut world = world();
    world.register("1002", "desk", 3_600);
    change(&mut world, UserChange::Pin(PinHash::new("4711", [4; 32])));
    for (switch, is_enabled) in [(UserChange::Disable, false), (UserChange::Enable, true)] {
        change(&mut world, switch);
        change(&mut world, login(None, None));
        assert_eq!(sessions(&world), usize::from(is_enabled));
        assert_eq!(hot_desk(&mut world, &[true]), is_enabled);
    }
}

#[test]
fn sip_password_reset_drops_phones_but_not_the_softphone() {
    let mut world = world();
    register_both(&mut world);
    for (extension, reply) in [("1001", Reply::Done), ("1090", STALE), ("7", STALE)] {
        let reset =
            Command::SipPasswordReset { tenant: tenant(), extension: extension.into(), sealed: vec![8], former: None };
        assert_eq!(world.propose(reset), reply);
    }
    assert_eq!(contacts(&world), ["sip:1001@browser"]);
}

/// A site in which extension 1001 has no agent and belongs to `client`.
fn site_for_client(client: &str) -> Site {
    let mut site = site();
    site.agents.remove(&"amy".into());
    site.clients = ["acme", "zeta"].map(|name| (name.into(), ClientSpec::default())).into();
    site.extensions.get_mut(&"1001".into()).expect("an extension").client = Some(client.into());
    site
}

fn add_portal_user(world: &mut World, name: &str, extension: &str) -> Reply {
    let mut access = crate::security::access::spec(Role::User, name);
    access.extension = Some(extension.into());
    world.propose(Command::UserAdd(Box::new(NewUser { access, agent_number: None, directory: None })))
}

#[test]
fn portal_user_needs_a_vacant_extension_and_loses_softphone_when_disabled() {
    let mut world = World::with_site(site_for_client("acme"));
    assert_eq!(add_portal_user(&mut world, "amy", "1001"), Reply::Done);
    for unavailable in ["1001", "1002", "7"] {
        assert_eq!(add_portal_user(&mut world, "ben", unavailable), STALE);
    }
    register_both(&mut world);
    change(&mut world, UserChange::Disable);
    assert_eq!(sessions(&world), 0);
    assert_eq!(contacts(&world), ["sip:1001@desk"]);
}

#[test]
fn portal_user_is_removed_with_extension_and_restored_by_rollback() {
    let mut removed = site_for_client("acme");
    removed.extensions.remove(&"1001".into());
    for next in [removed, site_for_client("zeta"), site()] {
        let mut world = World::with_site(site_for_client("acme"));
        add_portal_user(&mut world, "amy", "1001");
        register_both(&mut world);
        assert_eq!(world.apply_site(next, 1), Reply::Site { version: 2 });
        assert!(world.state(|state| state.users.is_empty() && state.tokens.is_empty()));
        assert!(!contacts(&world).concat().contains("browser"));
        roll_back(&mut world, &site_for_client("acme"), 1);
        assert_eq!(user(&world).access.extension, Some("1001".into()));
    }
}

#[test]
fn only_the_first_portal_user_inherits_the_extensions_settings() {
    let mut world = World::with_site(site_for_client("acme"));
    world.act(Action::DoNotDisturb { extension: "1001".into(), on: true });
    for is_successor in [false, true] {
        add_portal_user(&mut world, "amy", "1001");
        assert_eq!(world.state(|state| state.forwarding.is_empty()), is_successor);
        change(&mut world, UserChange::Remove);
    }
}

#[test]
fn role_change_rejects_in_flight_logins_and_keeps_credentials() {
    let mut world = world();
    let password = Some(Credential::Password("hash".to_owned()));
    change(&mut world, login(None, password.clone()));
    change(&mut world, UserChange::Pin(PinHash::new("1234", [0; 32])));
    let verified = command(&world, login(None, None));
    let access = TokenSpec { role: Role::Supervisor, agent: None, ..user(&world).access };
    let new = Box::new(NewUser { access, agent_number: None, directory: None });
    assert_eq!(change(&mut world, UserChange::Access(new)), Reply::Done);
    assert_eq!((world.propose(verified), sessions(&world)), (STALE, 0));
    let amy = user(&world);
    assert!(amy.grant_id() > amy.id);
    assert_eq!((amy.credential, amy.pin, amy.agent_number), (password, None, None));
}
