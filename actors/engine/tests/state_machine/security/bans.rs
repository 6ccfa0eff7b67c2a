//! Bans and throttling: scope, level and duration.

use std::net::IpAddr;

use strowger_model::command::{Command, Rejection, Reply};
use strowger_model::ids::{Extension, NodeId};
use strowger_model::limits;
use strowger_model::security::ban::{BanLevel, BanReason, NewBan, Suspect};
use strowger_state::State;

use crate::harness::{World, expect_rejection, tenant};
use crate::site::site;
use crate::trunk::channels::assert_restart_preserves_state;

const ATTACKER: &str = "198.51.100.7";
/// The source address of the harness's registered phones.
const OFFICE: &str = "127.0.0.9";

fn report_suspect(world: &mut World, source: &str, account: Option<&str>, cause: BanReason) {
    let suspect = Suspect {
        source: source.parse().expect("an address"),
        account: account.map(str::to_string),
        cause,
        count: 100,
    };
    let reply = world.propose(Command::Suspects { node: NodeId(1), suspects: vec![suspect] });
    assert_eq!(reply, Reply::Done);
}

/// The ban level of a source as a whole, ignoring per-account bans.
fn ban_level(world: &World, source: &str) -> Option<BanLevel> {
    let key = (source.parse().expect("an address"), String::new());
    world.state(|state| state.bans.get(&key).map(|row| row.level))
}

fn is_account_banned(world: &World, source: &str, account: &str) -> bool {
    let source = source.parse().expect("an address");
    world.state(|state| {
        let on_reporter = state.is_account_banned(NodeId(1), source, account);
        assert!(!on_reporter, "the reporting node relies on its own counters");
        state.is_account_banned(NodeId(2), source, account)
    })
}

#[test]
fn source_with_registered_phones_is_never_fully_banned() {
    let mut world = World::new();
    world.register("1001", "desk", 3_600);
    // A burst like this is legitimate: after a power cut, all of an office's phones register at the same time.
    report_suspect(&mut world, OFFICE, None, BanReason::Scan);
    assert_eq!(ban_level(&world, OFFICE), None);
    for source in [ATTACKER, OFFICE] {
        report_suspect(&mut world, source, None, BanReason::BruteForce);
    }
    assert_eq!(ban_level(&world, ATTACKER), Some(BanLevel::Banned));
    assert_eq!(ban_level(&world, OFFICE), Some(BanLevel::Throttled));
    // UDP source addresses can be spoofed, so a scan only throttles.
    report_suspect(&mut world, "198.51.100.8", None, BanReason::Scan);
    assert_eq!(ban_level(&world, "198.51.100.8"), Some(BanLevel::Throttled));
    // Password guessing escalates to a ban, which a later scan does not downgrade.
    report_suspect(&mut world, "198.51.100.8", None, BanReason::BruteForce);
    report_suspect(&mut world, "198.51.100.8", None, BanReason::Scan);
    assert_eq!(ban_level(&world, "198.51.100.8"), Some(BanLevel::Banned));
    assert_restart_preserves_state(&world);
}

#[test]
fn account_ban_spares_other_accounts_and_sources() {
    let mut world = World::new();
    report_suspect(&mut world, OFFICE, Some("1001"), BanReason::BruteForce);
    assert!(is_account_banned(&world, OFFICE, "1001"));
    assert!(!is_account_banned(&world, OFFICE, "1002"));
    assert!(!is_account_banned(&world, ATTACKER, "1001"));
    assert_eq!(ban_level(&world, OFFICE), None);
    world.advance(limits::BAN_ACCOUNT_MS);
    assert!(!is_account_banned(&world, OFFICE, "1001"));
    assert_eq!(world.state(State::banned_sources), 0);
}

#[test]
fn registered_phones_log_in_during_password_spraying() {
    let mut world = World::new();
    world.register("1001", "desk", 3_600);
    let is_blocked = |world: &World, source: &str, extension: &str| {
        let source = source.parse().expect("an address");
        let (tenant, lines) = (tenant(), [Extension::from(extension)]);
        world.state(|state| state.is_login_blocked(source, (&tenant, &lines)))
    };
    for source in [OFFICE, ATTACKER] {
        assert!(!is_blocked(&world, source, "1002"));
        report_suspect(&mut world, source, None, BanReason::ManyAccounts);
        assert_eq!(ban_level(&world, source), Some(BanLevel::Logins));
        assert!(is_blocked(&world, source, "1002"));
    }
    assert!(!is_blocked(&world, OFFICE, "1001"), "1001 is registered from there");
    assert!(is_blocked(&world, ATTACKER, "1001"));
    assert_restart_preserves_state(&world);
    // A persistent attacker is banned.
    report_suspect(&mut world, ATTACKER, None, BanReason::BruteForce);
    assert_eq!(ban_level(&world, ATTACKER), Some(BanLevel::Banned));
    world.advance(limits::BAN_ACCOUNT_MS);
    assert!(!is_blocked(&world, OFFICE, "1002"));
    assert_eq!(ban_level(&world, OFFICE), Some(BanLevel::Throttled));
    // Further attempts block logins again.
    report_suspect(&mut world, OFFICE, None, BanReason::ManyAccounts);
    assert!(is_blocked(&world, OFFICE, "1002"));
    world.advance(limits::BAN_MS);
    assert_eq!(ban_level(&world, OFFICE), None);
}

#[test]
fn trunk_sources_are_never_banned() {
    let mut site = site();
    let trunk = site.trunks.values_mut().next().expect("configured trunk");
    let sources = ["198.51.100.0/24", "2001:db8::5/128"];
    trunk.sources = sources.map(|network| network.parse().expect("a network")).to_vec();
    let mut world = World::with_site(site);
    for source in [ATTACKER, "2001:db8::5"] {
        report_suspect(&mut world, source, None, BanReason::BruteForce);
    }
    assert_eq!(world.state(State::banned_sources), 0);
    report_suspect(&mut world, "2001:db8:0:1::5", None, BanReason::BruteForce);
    assert_eq!(world.state(State::banned_sources), 1);
}

#[test]
fn ban_expires_or_is_lifted() {
    let mut world = World::new();
    report_suspect(&mut world, ATTACKER, None, BanReason::BruteForce);
    report_suspect(&mut world, ATTACKER, Some("1001"), BanReason::BruteForce);
    let source: IpAddr = ATTACKER.parse().expect("an address");
    assert_eq!(world.propose(Command::BanLift { source }), Reply::Done);
    assert_eq!(world.state(State::banned_sources), 0);
    let repeated = world.propose(Command::BanLift { source });
    assert!(matches!(expect_rejection(&repeated), Rejection::NotFound(_)));
    world.advance(limits::BAN_MS / 2);
    report_suspect(&mut world, ATTACKER, None, BanReason::BruteForce);
    // The deadline of the first ban does not end the second one.
    world.advance(limits::BAN_MS - 1);
    assert_eq!(ban_level(&world, ATTACKER), Some(BanLevel::Banned));
    world.advance(1);
    assert_eq!(ban_level(&world, ATTACKER), None);
}

/// Bans an address or network for two hours.
fn ban_manually(world: &mut World, network: &str) -> Reply {
    let address = network.parse::<IpAddr>().map(ipnet::IpNet::from);
    let network = address.or_else(|_| network.parse());
    world.propose(Command::BanAdd(NewBan {
        network: network.expect("a network"),
        duration_ms: 7_200_000,
        reason: "scans us".to_string(),
        node: NodeId(1),
    }))
}

#[test]
fn manual_ban_cannot_cover_cluster_trunks_or_devices() {
    let mut site = site();
    let trunk = site.trunks.values_mut().next().expect("configured trunk");
    trunk.sources = vec!["203.0.113.0/28".parse().expect("a network")];
    let mut world = World::with_site(site);
    for (network, expected) in [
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
        let reply = ban_manually(&mut world, network);
        let Rejection::Conflict(reason) = expect_rejection(&reply) else {
            panic!("{network}: {reply:?}");
        };
        assert!(reason.contains(expected), "{network}: {reason}");
    }
    assert_eq!(world.state(State::banned_sources), 0);
}

#[test]
fn manual_network_ban_applies_as_a_whole_and_expires() {
    let mut world = World::new();
    assert_eq!(ban_manually(&mut world, "198.51.100.99/24"), Reply::Done);
    let network = "198.51.100.0";
    assert_eq!(ban_level(&world, network), Some(BanLevel::Banned));
    // A single address cannot be lifted from a network ban.
    let source: IpAddr = ATTACKER.parse().expect("an address");
    let reply = world.propose(Command::BanLift { source });
    assert!(expect_rejection(&reply).to_string().contains("198.51.100.0/24"));
    // Nor can a smaller network replace it.
    let reply = ban_manually(&mut world, "198.51.100.0/28");
    assert!(expect_rejection(&reply).to_string().contains("198.51.100.0/24"));
    assert_restart_preserves_state(&world);
    world.advance(7_199_999);
    assert_eq!(ban_level(&world, network), Some(BanLevel::Banned));
    world.advance(1);
    assert_eq!(ban_level(&world, network), None);
    assert_eq!(ban_manually(&mut world, ATTACKER), Reply::Done);
    assert_eq!(world.propose(Command::BanLift { source }), Reply::Done);
    assert_eq!(world.state(State::banned_sources), 0);
}

#[test]
fn ban_count_is_bounded() {
    let mut world = World::with_site_unchecked(site());
    let per_command = u32::try_from(limits::SUSPECTS_PER_COMMAND).expect("a small number");
    for command in 0..=u32::try_from(limits::BANS).expect("a small number") / per_command {
        let sources = (0..per_command).map(|n| 0x0a00_0000 + command * per_command + n);
        let suspects = sources.map(|source| Suspect {
            source: IpAddr::V4(source.into()),
            account: None,
            cause: BanReason::Scan,
            count: 500,
        });
        let suspects = suspects.collect();
        let node = NodeId(1);
        world.propose(Command::Suspects { node, suspects });
        world.now += 1;
    }
    assert_eq!(world.state(State::banned_sources), limits::BANS);
    assert_eq!(ban_level(&world, "10.0.0.0"), None, "the oldest is evicted");
}
