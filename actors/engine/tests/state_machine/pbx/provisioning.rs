//! Phone provisioning: each phone receives its password only once.

use std::net::IpAddr;

use strowger_model::command::{Command, Rejection, Reply, SiteApply};
use strowger_model::ids::{Extension, Mac};
use strowger_model::keys::{phone_secret, secret_key};
use strowger_model::limits::{PHONE_REFETCH_MS, PHONES, PHONES_PER_COMMAND};
use strowger_model::pbx::provisioning::PhoneSpec;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::site::Target;

use crate::harness::{World, refusal, site, tenant};
use crate::rows::Copy;

const DESK: Mac = Mac([0x00, 0x15, 0x65, 0, 0, 1]);

pub fn mac(n: usize) -> Mac {
    let [.., a, b, c] = n.to_be_bytes();
    Mac([0x00, 0x15, 0x65, a, b, c])
}

pub fn spec(mac: Mac, extension: &str) -> PhoneSpec {
    PhoneSpec {
        mac,
        tenant: tenant(),
        extensions: vec![Extension::from(extension)],
        model: "yealink-t4x".to_string(),
        label: "Reception".to_string(),
        lamps: Vec::new(),
        auto_answer: false,
    }
}

pub fn add(phones: Vec<PhoneSpec>) -> Command {
    Command::PhonesAdd { phones, replace: false }
}

fn added(added: u64, changed: u64) -> Reply {
    Reply::Phones { added, changed }
}

/// A world with the desk phone added.
fn world() -> World {
    let mut world = World::new();
    assert_eq!(world.propose(add(vec![spec(DESK, "1001")])), added(1, 0));
    world
}

/// Fetches the settings from host `from`, with `candidate` as the node's proposed password. Returns the password
/// issued, if any.
pub fn fetch(world: &mut World, from: u8, offered: u8) -> Option<Vec<u8>> {
    let reply = world.propose(fetching(from, offered));
    match reply {
        Reply::PhoneSettings { secret } => secret,
        other => panic!("no settings: {other:?}"),
    }
}

fn fetching(from: u8, offered: u8) -> Command {
    Command::PhoneFetch { phone: DESK, from: IpAddr::from([192, 0, 2, from]), secret: vec![offered] }
}

/// The phone's stored password.
pub fn stored(world: &World) -> Option<Vec<u8>> {
    let key = secret_key(&tenant(), &phone_secret(DESK));
    world.copy.rows.get(Table::Secret, &key)
}

#[test]
fn a_password_is_given_out_once() {
    let mut world = world();
    assert_eq!(stored(&world), None);
    assert_eq!(fetch(&mut world, 7, 1), Some(vec![1]));
    assert_eq!(stored(&world), Some(vec![1]));
    assert_eq!(fetch(&mut world, 8, 2), None, "fetched by another device");
    world.advance(PHONE_REFETCH_MS);
    assert_eq!(fetch(&mut world, 7, 3), None, "the refetch window has closed");
    assert_eq!(stored(&world), Some(vec![1]));
}

#[test]
fn an_answer_that_was_lost_is_given_again() {
    let mut world = world();
    fetch(&mut world, 7, 1);
    world.advance(PHONE_REFETCH_MS - 1);
    assert_eq!(fetch(&mut world, 7, 2), Some(vec![1]));
    // The same phone fetches from two nodes concurrently.
    world.propose(Command::PhoneRenew { phone: DESK });
    let replies = world.propose_all(&[fetching(7, 3), fetching(7, 4)]);
    let both = Reply::PhoneSettings { secret: Some(vec![3]) };
    assert_eq!(replies, [both.clone(), both]);
}

#[test]
fn a_renewed_phone_gets_another_password() {
    let mut world = world();
    fetch(&mut world, 7, 1);
    world.advance(PHONE_REFETCH_MS);
    world.propose(Command::PhoneRenew { phone: DESK });
    assert_eq!(stored(&world), Some(vec![1]), "the old password still works");
    assert_eq!(fetch(&mut world, 9, 2), Some(vec![2]));
    assert_eq!(stored(&world), Some(vec![2]));
    let fetched = world.state(|state| state.phones[&DESK].fetched);
    let from = fetched.map(|fetch| fetch.from);
    assert_eq!(from, Some(IpAddr::from([192, 0, 2, 9])));
}

#[test]
fn the_login_of_a_phone_ends_with_the_phone() {
    let mut world = world();
    fetch(&mut world, 7, 1);
    world.propose(Command::PhoneRemove { phone: DESK });
    assert_eq!(stored(&world), None);
    for command in [fetching(7, 2), Command::PhoneRemove { phone: DESK }, Command::PhoneRenew { phone: DESK }] {
        let reply = world.propose(command);
        let wanted = Rejection::NotFound("phone 001565000001".to_string());
        assert_eq!(refusal(&reply), &wanted);
    }
}

#[test]
fn a_table_of_phones_is_added_whole_or_not_at_all() {
    let mut world = world();
    let with = |spec: PhoneSpec| add(vec![self::spec(mac(2), "1002"), spec]);
    let mut twice = spec(mac(3), "1001");
    twice.extensions.push(Extension::from("1001"));
    let mut lamp = spec(mac(3), "1001");
    lamp.lamps.push(Target::Queue("nowhere".into()));
    let mut label = spec(mac(3), "1001");
    label.label = "a\nb".to_string();
    let mut bare = spec(mac(3), "1001");
    bare.extensions.clear();
    for (wrong, why) in [
        (spec(DESK, "1001"), "phone 001565000001 is there already"),
        (spec(mac(2), "1001"), "phone 001565000002 is there twice"),
        (spec(mac(3), "9999"), "no such extension 9999"),
        (lamp, "no such queue nowhere"),
        (twice, "has extension 1001 twice"),
        (label, "has control characters"),
        (bare, "needs 1 to 12 extensions"),
    ] {
        let reply = world.propose(with(wrong));
        let told = refusal(&reply).to_string();
        assert!(told.contains(why), "{told}: {why}");
    }
    assert_eq!(world.state(|state| state.phones.len()), 1);
}

#[test]
fn a_table_given_again_changes_only_what_differs() {
    let mut world = world();
    fetch(&mut world, 7, 1);
    let again = |phones| Command::PhonesAdd { phones, replace: true };
    let same = spec(DESK, "1001");
    assert_eq!(world.propose(again(vec![same])), added(0, 0));
    let mut named = spec(DESK, "1001");
    named.label = "Hall".to_string();
    let table = vec![named.clone(), spec(mac(2), "1001")];
    assert_eq!(world.propose(again(table)), added(1, 1));
    world.advance(PHONE_REFETCH_MS);
    assert_eq!(fetch(&mut world, 7, 2), None, "the password is unchanged");
    assert_eq!(stored(&world), Some(vec![1]));
    named.extensions.push(Extension::from("1002"));
    assert_eq!(world.propose(again(vec![named.clone()])), added(0, 1));
    assert_eq!(fetch(&mut world, 7, 3), Some(vec![3]), "a new line reissues the password");
    world.advance(PHONE_REFETCH_MS);
    named.extensions.remove(0);
    assert_eq!(world.propose(again(vec![named])), added(0, 1));
    assert_eq!(fetch(&mut world, 7, 4), None, "removing a line does not");
}

#[test]
fn phones_go_with_their_last_extension() {
    let mut world = world();
    let mut two = spec(mac(2), "1001");
    two.extensions.push(Extension::from("1002"));
    world.propose(add(vec![two]));
    fetch(&mut world, 7, 1);
    let mut without = site();
    without.extensions.remove(&Extension::from("1001"));
    without.agents.clear();
    // A revert keeps the phones, since the newer site may be applied again.
    let returned = Command::SiteReturned(SiteApply {
        site: without.clone().into(),
        text: String::new(),
        base: 1,
        secrets: Vec::new(),
        times: Vec::new(),
    });
    assert_eq!(world.propose(returned), Reply::Site { version: 2 });
    assert_eq!(world.state(|state| state.phones.len()), 2);
    world.apply_site(without, 2);
    let left = world.state(|state| {
        let rows = state.phones.values();
        let specs = rows.map(|row| (row.spec.mac, row.spec.extensions.clone()));
        specs.collect::<Vec<_>>()
    });
    let other = vec![Extension::from("1002")];
    assert_eq!(left, [(mac(2), other)], "the phone must not ring for a reused 1001");
    assert_eq!(stored(&world), None);
}

#[test]
fn a_phone_whose_password_was_lost_gets_another() {
    let mut world = world();
    fetch(&mut world, 7, 1);
    world.advance(PHONE_REFETCH_MS);
    world.propose(Command::Refounded);
    assert_eq!(fetch(&mut world, 7, 2), None, "the backup had its password");
    let key = secret_key(&tenant(), &phone_secret(DESK));
    world.copy.rows.lose(Table::Secret, &key);
    world.propose(Command::Refounded);
    assert_eq!(fetch(&mut world, 7, 3), Some(vec![3]));
}

#[test]
fn there_is_a_most_of_phones() {
    let mut world = World::with_site_unchecked(site());
    let table = |from: usize, count: usize| {
        let macs = (from..from + count).map(mac);
        add(macs.map(|mac| spec(mac, "1001")).collect())
    };
    let reply = world.propose(table(0, PHONES_PER_COMMAND + 1));
    assert!(refusal(&reply).to_string().contains("at once"), "{reply:?}");
    for from in (0..PHONES).step_by(PHONES_PER_COMMAND) {
        let reply = world.propose(table(from, PHONES_PER_COMMAND));
        assert!(matches!(reply, Reply::Phones { .. }), "{reply:?}");
    }
    let reply = world.propose(table(PHONES, 1));
    assert!(refusal(&reply).to_string().contains("at most"), "{reply:?}");
}

#[test]
fn phones_are_there_after_a_restart() {
    let mut world = world();
    fetch(&mut world, 7, 1);
    let restarted = Copy::restored(&world.copy.rows);
    assert_eq!(restarted.words(), world.copy.words());
    let fetched = restarted.state.read().phones[&DESK].fetched;
    assert!(fetched.is_some());
}
