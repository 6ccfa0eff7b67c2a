//! Bans and throttling: scope, level and duration.

use std::net::IpAddr;

use strowger_model::command::{Command, Rejection, Reply};
use strowger_model::ids::{Extension, NodeId};
use strowger_model::limits;
use strowger_model::security::ban::{BanLevel, BanReason, NewBan, Suspect};
use strowger_state::State;

use crate::harness::{World, refusal, tenant};
use crate::site::site;
use crate::trunk::channels::restarts_equal;

const STRANGER: &str = "198.51.100.7";
/// The source address of the harness's registered phones.
const OFFICE: &str = "127.0.0.9";

fn notices(world: &mut World, source: &str, account: Option<&str>, why: BanReason) {
    let suspect =
        Suspect { source: source.parse().expect("an address"), account: account.map(str::to_string), why, count: 100 };
    let reply = world.propose(Command::Suspects { node: NodeId(1), suspects: vec![suspect] });
    assert_eq!(reply, Reply::Done);
}

/// The ban level of a source as a whole, ignoring per-account bans.
fn hold(world: &World, source: &str) -> Option<BanLevel> {
    let key = (source.parse().expect("an address"), String::new());
    world.state(|state| state.bans.get(&key).map(|row| row.hold))
}

fn is_held_back(world: &World, source: &str, account: &str) -> bool {
    let source = source.parse().expect("an address");
    world.state(|state| {
        let here = state.is_account_banned(NodeId(1), source, account);
        assert!(!here, "the reporting node relies on its own counters");
        state.is_account_banned(NodeId(2), source, account)
    })
}

#[test]
fn office_with_phones_is_never_banned_as_a_whole() {
    let mut world = World::new();
    world.register("1001", "desk", 3_600);
    // After a power cut, all phones there register at the same time.
    notices(&mut world, OFFICE, None, BanReason::Scan);
    assert_eq!(hold(&world, OFFICE), None);
    for source in [STRANGER, OFFICE] {
        notices(&mut world, source, None, BanReason::Guesses);
    }
    assert_eq!(hold(&world, STRANGER), Some(BanLevel::Banned));
    assert_eq!(hold(&world, OFFICE), Some(BanLevel::Slowed));
    // UDP source addresses can be spoofed, so a scan only throttles.
    notices(&mut world, "198.51.100.8", None, BanReason::Scan);
    assert_eq!(hold(&world, "198.51.100.8"), Some(BanLevel::Slowed));
    // Password guessing escalates to a ban, which a later scan does not downgrade.
    notices(&mut world, "198.51.100.8", None, BanReason::Guesses);
    notices(&mut world, "198.51.100.8", None, BanReason::Scan);
    assert_eq!(hold(&world, "198.51.100.8"), Some(BanLevel::Banned));
    restarts_equal(&world);
}

#[test]
fn guesses_at_one_account_leave_the_others_alone() {
    let mut world = World::new();
    notices(&mut world, OFFICE, Some("1001"), BanReason::Guesses);
    assert!(is_held_back(&world, OFFICE, "1001"));
    assert!(!is_held_back(&world, OFFICE, "1002"));
    assert!(!is_held_back(&world, STRANGER, "1001"));
    assert_eq!(hold(&world, OFFICE), None);
    world.advance(limits::BAN_ACCOUNT_MS);
    assert!(!is_held_back(&world, OFFICE, "1001"));
    assert_eq!(world.state(State::banned_sources), 0);
}

#[test]
fn phones_of_an_office_log_in_while_somebody_tries_all_accounts() {
    let mut world = World::new();
    world.register("1001", "desk", 3_600);
    let is_held_back = |world: &World, source: &str, extension: &str| {
        let source = source.parse().expect("an address");
        let (tenant, lines) = (tenant(), [Extension::from(extension)]);
        world.state(|state| state.is_login_blocked(source, (&tenant, &lines)))
    };
    for source in [OFFICE, STRANGER] {
        assert!(!is_held_back(&world, source, "1002"));
        notices(&mut world, source, None, BanReason::ManyAccounts);
        assert_eq!(hold(&world, source), Some(BanLevel::Logins));
        assert!(is_held_back(&world, source, "1002"));
    }
    assert!(!is_held_back(&world, OFFICE, "1001"), "1001 is registered from there");
    assert!(is_held_back(&world, STRANGER, "1001"));
    restarts_equal(&world);
    // A persistent attacker is banned.
    notices(&mut world, STRANGER, None, BanReason::Guesses);
    assert_eq!(hold(&world, STRANGER), Some(BanLevel::Banned));
    world.advance(limits::BAN_ACCOUNT_MS);
    assert!(!is_held_back(&world, OFFICE, "1002"));
    assert_eq!(hold(&world, OFFICE), Some(BanLevel::Slowed));
    // Further attempts block logins again.
    notices(&mut world, OFFICE, None, BanReason::ManyAccounts);
    assert!(is_held_back(&world, OFFICE, "1002"));
    world.advance(limits::BAN_MS);
    assert_eq!(hold(&world, OFFICE), None);
}

#[test]
fn carriers_are_not_held_back() {
    let mut site = site();
    let trunk = site.trunks.values_mut().next().expect("configured trunk");
    let sources = ["198.51.100.0/24", "2001:db8::5/128"];
    trunk.sources = sources.map(|one| one.parse().expect("a network")).to_vec();
    let mut world = World::with_site(site);
    for source in [STRANGER, "2001:db8::5"] {
        notices(&mut world, source, None, BanReason::Guesses);
    }
    assert_eq!(world.state(State::banned_sources), 0);
    notices(&mut world, "2001:db8:0:1::5", None, BanReason::Guesses);
    assert_eq!(world.state(State::banned_sources), 1);
}

#[test]
fn ban_ends_by_itself_or_is_lifted() {
    let mut world = World::new();
    notices(&mut world, STRANGER, None, BanReason::Guesses);
    notices(&mut world, STRANGER, Some("1001"), BanReason::Guesses);
    let source: IpAddr = STRANGER.parse().expect("an address");
    assert_eq!(world.propose(Command::BanLift { source }), Reply::Done);
    assert_eq!(world.state(State::banned_sources), 0);
    let again = world.propose(Command::BanLift { source });
    assert!(matches!(refusal(&again), Rejection::NotFound(_)));
    world.advance(limits::BAN_MS / 2);
    notices(&mut world, STRANGER, None, BanReason::Guesses);
    // The deadline of the first ban does not end the second one.
    world.advance(limits::BAN_MS - 1);
    assert_eq!(hold(&world, STRANGER), Some(BanLevel::Banned));
    world.advance(1);
    assert_eq!(hold(&world, STRANGER), None);
}

/// Bans an address or network for two hours.
fn by_hand(world: &mut World, network: &str) -> Reply {
    let address = network.parse::<IpAddr>().map(ipnet::IpNet::from);
    let network = address.or_else(|_| network.parse());
    world.propose(Command::BanAdd(NewBan {
        network: network.expect("a network"),
        lasts_ms: 7_200_000,
        reason: "scans us".to_string(),
        node: NodeId(1),
    }))
}

#[test]
fn ban_by_hand_spares_exchange_carriers_and_devices() {
    let mut site = site();
    let trunk = site.trunks.values_mut().next().expect("configured trunk");
    trunk.sources = vec!["203.0.113.0/28".parse().expect("a network")];
    let mut world = World::with_site(site);
    for (network, named) in [
        ("127.0.2.2", "127.0.2.2"),
        ("127.0.1.0/24", "127.0.1.1"),
        ("203.0.113.5", "trunk out"),
        ("::ffff:203.0.113.5", "trunk out"),
        ("203.0.0.0/16", "trunk out"),
        ("127.0.0.80", "trunk out"),
        ("127.0.0.90", "extension 1090"),
        ("127.0.0.91", "agent eve"),
        ("128.0.0.0/2", "8 bits"),
    ] {
        let reply = by_hand(&mut world, network);
        let Rejection::Conflict(why) = refusal(&reply) else {
            panic!("{network}: {reply:?}");
        };
        assert!(why.contains(named), "{network}: {why}");
    }
    assert_eq!(world.state(State::banned_sources), 0);
}

#[test]
fn network_is_banned_by_hand_for_a_while() {
    let mut world = World::new();
    assert_eq!(by_hand(&mut world, "198.51.100.99/24"), Reply::Done);
    let network = "198.51.100.0";
    assert_eq!(hold(&world, network), Some(BanLevel::Banned));
    // A single address cannot be lifted from a network ban.
    let source: IpAddr = STRANGER.parse().expect("an address");
    let reply = world.propose(Command::BanLift { source });
    assert!(refusal(&reply).to_string().contains("198.51.100.0/24"));
    // Nor can a smaller network replace it.
    let reply = by_hand(&mut world, "198.51.100.0/28");
    assert!(refusal(&reply).to_string().contains("198.51.100.0/24"));
    restarts_equal(&world);
    world.advance(7_199_999);
    assert_eq!(hold(&world, network), Some(BanLevel::Banned));
    world.advance(1);
    assert_eq!(hold(&world, network), None);
    assert_eq!(by_hand(&mut world, STRANGER), Reply::Done);
    assert_eq!(world.propose(Command::BanLift { source }), Reply::Done);
    assert_eq!(world.state(State::banned_sources), 0);
}

#[test]
fn sources_held_back_have_a_bound() {
    let mut world = World::with_site_unchecked(site());
    let per_command = u32::try_from(limits::SUSPECTS_TOLD).expect("a small number");
    for command in 0..=u32::try_from(limits::BANS).expect("a small number") / per_command {
        let sources = (0..per_command).map(|n| 0x0a00_0000 + command * per_command + n);
        let suspects = sources.map(|source| Suspect {
            source: IpAddr::V4(source.into()),
            account: None,
            why: BanReason::Scan,
            count: 500,
        });
        let suspects = suspects.collect();
        let node = NodeId(1);
        world.propose(Command::Suspects { node, suspects });
        world.now += 1;
    }
    assert_eq!(world.state(State::banned_sources), limits::BANS);
    assert_eq!(hold(&world, "10.0.0.0"), None, "the oldest is evicted");
}
