//! Host status reported by nodes: addresses that a node cannot hold (barred addresses), attached networks and disk
//! space.

use std::net::IpAddr;

use strowger_model::cluster::host::{AddressBarReason, DiskStatus, HostReport};
use strowger_model::command::{Command, Rejection, Reply};
use strowger_model::ids::NodeId;
use strowger_model::site::{FailoverMode, Site};
use strowger_model::voicemail::mailbox::MailboxAudio;
use strowger_model::voicemail::prompts::VoicemailPrompt;
use strowger_state::State;

use crate::harness::{World, address, expect_rejection, site};
use crate::voicemail::mailbox;

fn ip(text: &str) -> IpAddr {
    text.parse().expect("an address")
}

/// Bars `address` on `node` for `reason`, or unbars it if `None`.
fn set_barred(world: &mut World, node: u64, address: IpAddr, reason: Option<AddressBarReason>) -> Reply {
    let node = NodeId(node);
    let incarnation = world.state(|state| state.nodes[&node].incarnation);
    world.propose(match reason {
        Some(reason) => Command::AddressBarred { node, incarnation, address, reason },
        None => Command::AddressUnbarred { node, incarnation, address },
    })
}

fn report_host(world: &mut World, node: u64, network: &str, disk: DiskStatus) {
    let host = HostReport { networks: vec![network.parse().expect("a network")], disk, ..HostReport::default() };
    let command = Command::HostStatus { node: NodeId(node), incarnation: 1, host };
    assert_eq!(world.propose(command), Reply::Done);
}

fn holder(world: &World, address: IpAddr) -> Option<NodeId> {
    world.state(|state| state.holder(address))
}

#[test]
fn barred_address_moves_to_another_node() {
    let mut world = World::new();
    let at = address(1);
    let first = holder(&world, at).expect("held");
    set_barred(&mut world, first.0, at, Some(AddressBarReason::PermissionDenied));
    let second = holder(&world, at).expect("a new holder");
    assert_ne!(second, first);
    for node in 1..=3 {
        set_barred(&mut world, node, at, Some(AddressBarReason::NoNetwork));
    }
    assert_eq!(holder(&world, at), None, "barred on every node");
    assert_eq!(world.state(State::check_invariants), Vec::<String>::new());
    assert_eq!(set_barred(&mut world, 2, at, None), Reply::Done);
    assert_eq!(holder(&world, at), Some(NodeId(2)));
}

#[test]
fn link_failure_on_the_last_candidate_drops_no_calls() {
    let mut world = World::new();
    let at = address(1);
    let call = world.invite_at(1, "anonymous", "4008");
    let Reply::Call { call, .. } = call else {
        panic!("not admitted");
    };
    let first = holder(&world, at).expect("held");
    for node in (1..=3).filter(|node| *node != first.0) {
        set_barred(&mut world, node, at, Some(AddressBarReason::LinkDown));
    }
    let holder_error = |world: &World| world.state(|state| state.addresses[&at].holder_error.clone());
    set_barred(&mut world, first.0, at, Some(AddressBarReason::LinkDown));
    assert_eq!(holder(&world, at), Some(first));
    assert_eq!(holder_error(&world), Some(AddressBarReason::LinkDown), "the error is reported");
    assert!(world.is_live(call));
    set_barred(&mut world, first.0, at, None);
    assert_eq!(holder_error(&world), None);
    assert_eq!(world.state(State::check_invariants), Vec::<String>::new());
}

#[test]
fn conflicting_address_stays_barred_after_restart() {
    let mut world = World::new();
    let at = address(1);
    for node in 1..=3 {
        set_barred(&mut world, node, at, Some(AddressBarReason::Conflict([2; 6])));
    }
    world.node_down(1, 1);
    world.node_up(1, 2);
    assert_eq!(holder(&world, at), None);
}

/// A site with these service addresses.
fn site_at(failover: FailoverMode, addresses: &[&str]) -> Site {
    let mut config = site();
    config.failover = failover;
    config.service_addresses = addresses.iter().map(|address| ip(address)).collect();
    config
}

#[test]
fn invalid_service_addresses_are_refused() {
    let mut world = World::new();
    // A fourth node on a real network; the others are on loopback.
    let up = Command::NodeUp {
        node: NodeId(4),
        incarnation: 1,
        address: ip("192.0.2.4"),
        version: String::new(),
        level: strowger_model::ports::FEATURE_LEVEL,
        witness: false,
    };
    assert_eq!(world.propose(up), Reply::Done);
    let rejection = |world: &mut World, failover, address: &str| {
        let reply = world.apply_site(site_at(failover, &["127.0.1.1", address]), 1);
        match reply {
            Reply::Refused(Rejection::Conflict(reason)) => Some(reason),
            _ => None,
        }
    };
    let node_address_error = rejection(&mut world, FailoverMode::Address, "192.0.2.4").expect("refused");
    assert!(node_address_error.contains("own address of node_4"), "{node_address_error}");
    for node in 1..=4 {
        report_host(&mut world, node, "192.0.2.4/24", DiskStatus::Normal);
    }
    for address in ["198.51.100.7", "2001:db8::7"] {
        let off_subnet_error = rejection(&mut world, FailoverMode::Address, address).expect("refused");
        assert!(off_subnet_error.contains("no network of the nodes (192.0.2.0/24)"), "{off_subnet_error}");
    }
    for (address, expected) in [
        ("192.0.2.0", "the address of the network 192.0.2.0/24"),
        ("192.0.2.255", "the broadcast address of the network 192.0.2.0/24"),
    ] {
        for failover in [FailoverMode::Address, FailoverMode::Reinvite] {
            let reason = rejection(&mut world, failover, address).expect("refused");
            assert!(reason.contains(expected), "{reason}");
        }
    }
    // In re-INVITE mode, the nodes' own addresses are valid service addresses.
    assert_eq!(rejection(&mut world, FailoverMode::Reinvite, "192.0.2.4"), None);
    let valid = site_at(FailoverMode::Address, &["192.0.2.50"]);
    assert_eq!(world.apply_site(valid, 2), Reply::Site { version: 3 });

    // A node, new or re-addressed, cannot come up on a service address either.
    for node in [4, 5] {
        let up = Command::NodeUp {
            node: NodeId(node),
            incarnation: 2,
            address: ip("192.0.2.50"),
            version: String::new(),
            level: 3,
            witness: false,
        };
        let reply = world.propose(up);
        assert!(matches!(expect_rejection(&reply), Rejection::Conflict(_)));
    }
}

#[test]
fn node_with_a_full_disk_releases_its_addresses() {
    let mut world = World::new();
    let held = |world: &World, node: u64| {
        let held = |state: &State| {
            let rows = state.addresses.values();
            rows.filter(|row| row.holder == Some(NodeId(node))).count()
        };
        world.state(held)
    };
    report_host(&mut world, 1, "192.0.2.1/24", DiskStatus::Low);
    assert_eq!(held(&world, 1), 2, "low disk space is only reported");
    report_host(&mut world, 1, "192.0.2.1/24", DiskStatus::Full);
    assert_eq!((held(&world, 1), held(&world, 2)), (0, 3));
    assert!(world.state(State::has_disk_quorum), "two of three nodes have space");
    report_host(&mut world, 2, "192.0.2.1/24", DiskStatus::Full);
    assert!(!world.state(State::has_disk_quorum));
    assert_eq!(held(&world, 3), 6);
    report_host(&mut world, 3, "192.0.2.1/24", DiskStatus::Full);
    let total: usize = (1..=3).map(|node| held(&world, node)).sum();
    assert_eq!(total, 6, "with all disks full, all nodes keep serving");
    for node in 1..=3 {
        report_host(&mut world, node, "192.0.2.1/24", DiskStatus::Normal);
    }
    assert!(world.state(State::has_disk_quorum));
    assert_eq!([1, 2, 3].map(|node| held(&world, node)), [2; 3]);
}

#[test]
fn voicemail_announces_full_if_all_disks_are_full() {
    let mut world = World::with_site(mailbox::voicemail_site());
    for (node, prompt) in [(1, VoicemailPrompt::Greeting), (2, VoicemailPrompt::Greeting), (3, VoicemailPrompt::Full)] {
        let host = HostReport { disk: DiskStatus::Full, ..HostReport::default() };
        world.propose(Command::HostStatus { node: NodeId(node), incarnation: 1, host });
        let call = world.call("+4930555", "1001");
        assert!(matches!(mailbox::mailbox_audio(&world, call), MailboxAudio::Prompts(_, played) if played == [prompt]));
        world.caller_hangs_up(call);
    }
}

#[test]
fn pinned_address_is_assigned_to_its_node_even_when_drained() {
    let mut world = World::new();
    let holder_with = |world: &mut World, pinned| {
        let host = HostReport { pinned, ..HostReport::default() };
        world.propose(Command::HostStatus { node: NodeId(1), incarnation: 1, host });
        world.state(|state| state.holder(crate::harness::address(2)))
    };
    world.act(strowger_model::command::Action::Drain { node: NodeId(1), on: true });
    assert_eq!(holder_with(&mut world, vec![crate::harness::address(2)]), Some(NodeId(1)));
    assert_ne!(holder_with(&mut world, Vec::new()), Some(NodeId(1)));
}

#[test]
fn journalled_cdr_is_stored_once() {
    let mut partitioned = World::new();
    let call = partitioned.call("1001", "112");
    partitioned.caller_hangs_up(call);
    let command = Command::LocalCallEnded(Box::new(partitioned.cdr(call)));
    let mut world = World::new();
    world.propose_all(&[command.clone(), command.clone()]);
    world.propose(command);
    assert_eq!(world.cdrs().len(), 1);
    assert_eq!(world.state(|state| state.recent_emergency_callers(state.meta.now).count()), 1);
}

fn routed_site(address: &str) -> Site {
    let mut site = site_at(FailoverMode::Address, &["127.0.1.1", address]);
    site.routed_networks = vec![ip(address).into()];
    site
}

#[test]
fn routed_address_must_be_outside_the_nodes_subnets() {
    let mut world = World::new();
    for node in 1..=3 {
        report_host(&mut world, node, "192.0.2.4/24", DiskStatus::Normal);
    }
    let error = |address: &str| world.state(|state| state.site_address_error(&routed_site(address)));
    assert_eq!(error("198.51.100.7"), None);
    assert_eq!(error("2001:db8::7"), None);
    assert!(error("192.0.2.9").is_some_and(|reason| reason.contains("subnet 192.0.2.0/24")));
}

#[test]
fn routed_address_serial_increases_even_when_the_epoch_resets() {
    let mut world = World::new();
    let at = ip("198.51.100.7");
    let row = |world: &World| world.state(|state| state.addresses[&at].clone());
    world.apply_site(routed_site("198.51.100.7"), 1);
    let first = row(&world);
    world.node_down(first.holder.expect("held").0, 1);
    let second = row(&world);
    assert!(second.routed && second.serial > first.serial);
    world.apply_site(routed_site("198.51.100.8"), 2);
    world.advance(5_000);
    world.apply_site(routed_site("198.51.100.7"), 3);
    let third = row(&world);
    assert!(third.epoch < second.epoch && third.serial > second.serial);
}

#[test]
fn routed_address_fails_over_but_stays_on_the_last_candidate() {
    for reason in [AddressBarReason::NoBgpSession, AddressBarReason::HookFailed] {
        let (mut world, at) = (World::new(), address(1));
        for is_last in [false, false, true] {
            let before = holder(&world, at).expect("held");
            set_barred(&mut world, before.0, at, Some(reason.clone()));
            assert_eq!(holder(&world, at) == Some(before), is_last);
        }
        assert_eq!(world.state(|state| state.addresses[&at].holder_error.clone()), Some(reason));
    }
}
