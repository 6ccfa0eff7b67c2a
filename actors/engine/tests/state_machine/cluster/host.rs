//! Host reports from nodes: barred addresses, networks and disk status.

use std::net::IpAddr;

use strowger_model::cluster::host::{AddressBarReason, DiskStatus, HostReport};
use strowger_model::command::{Command, Rejection, Reply};
use strowger_model::ids::NodeId;
use strowger_model::site::{FailoverMode, Site};
use strowger_model::voicemail::mailbox::MailboxAudio;
use strowger_model::voicemail::prompts::VoicemailPrompt;
use strowger_state::State;

use crate::harness::{World, address, refusal, site};
use crate::voicemail::mailbox;

fn ip(text: &str) -> IpAddr {
    text.parse().expect("an address")
}

/// Bars `address` on `node` for `reason`, or unbars it if `None`.
fn says(world: &mut World, node: u64, address: IpAddr, why: Option<AddressBarReason>) -> Reply {
    let node = NodeId(node);
    let incarnation = world.state(|state| state.nodes[&node].incarnation);
    world.propose(match why {
        Some(why) => Command::AddressBarred { node, incarnation, address, why },
        None => Command::AddressFree { node, incarnation, address },
    })
}

fn told(world: &mut World, node: u64, network: &str, disk: DiskStatus) {
    let host = HostReport { networks: vec![network.parse().expect("a network")], disk, ..HostReport::default() };
    let told = Command::HostTold { node: NodeId(node), incarnation: 1, host };
    assert_eq!(world.propose(told), Reply::Done);
}

fn holder(world: &World, address: IpAddr) -> Option<NodeId> {
    world.state(|state| state.holder(address))
}

#[test]
fn an_address_moves_on_from_a_node_that_cannot_have_it() {
    let mut world = World::new();
    let at = address(1);
    let first = holder(&world, at).expect("held");
    says(&mut world, first.0, at, Some(AddressBarReason::NoRights));
    let second = holder(&world, at).expect("a new holder");
    assert_ne!(second, first);
    for node in 1..=3 {
        says(&mut world, node, at, Some(AddressBarReason::NoNetwork));
    }
    assert_eq!(holder(&world, at), None, "barred on every node");
    assert_eq!(world.state(State::check_invariants), Vec::<String>::new());
    assert_eq!(says(&mut world, 2, at, None), Reply::Done);
    assert_eq!(holder(&world, at), Some(NodeId(2)));
}

#[test]
fn a_pulled_cable_ends_no_call_if_no_other_node_can_help() {
    let mut world = World::new();
    let at = address(1);
    let call = world.invite_at(1, "anonymous", "4008");
    let Reply::Call { call, .. } = call else {
        panic!("not admitted");
    };
    let first = holder(&world, at).expect("held");
    for node in (1..=3).filter(|node| *node != first.0) {
        says(&mut world, node, at, Some(AddressBarReason::LinkDown));
    }
    let trouble = |world: &World| world.state(|state| state.addresses[&at].trouble.clone());
    says(&mut world, first.0, at, Some(AddressBarReason::LinkDown));
    assert_eq!(holder(&world, at), Some(first));
    assert_eq!(trouble(&world), Some(AddressBarReason::LinkDown), "the error is reported");
    assert!(world.is_live(call));
    says(&mut world, first.0, at, None);
    assert_eq!(trouble(&world), None);
    assert_eq!(world.state(State::check_invariants), Vec::<String>::new());
}

#[test]
fn an_address_of_another_machine_stays_barred_after_a_restart() {
    let mut world = World::new();
    let at = address(1);
    for node in 1..=3 {
        says(&mut world, node, at, Some(AddressBarReason::Answers([2; 6])));
    }
    world.node_down(1, 1);
    world.node_up(1, 2);
    assert_eq!(holder(&world, at), None);
}

/// A site with these service addresses.
fn site_at(takeover: FailoverMode, addresses: &[&str]) -> Site {
    let mut changed = site();
    changed.takeover = takeover;
    changed.service_addresses = addresses.iter().map(|address| ip(address)).collect();
    changed
}

#[test]
fn a_site_may_not_name_harmful_or_impossible_addresses() {
    let mut world = World::new();
    // A fourth node on a real network; the others are on loopback.
    let up = Command::NodeUp {
        node: NodeId(4),
        incarnation: 1,
        address: ip("192.0.2.4"),
        version: String::new(),
        level: 3,
        witness: false,
    };
    assert_eq!(world.propose(up), Reply::Done);
    let refused = |world: &mut World, takeover, address: &str| {
        let reply = world.apply_site(site_at(takeover, &["127.0.1.1", address]), 1);
        match reply {
            Reply::Refused(Rejection::Conflict(why)) => Some(why),
            _ => None,
        }
    };
    let own = refused(&mut world, FailoverMode::Address, "192.0.2.4").expect("refused");
    assert!(own.contains("own address of node_4"), "{own}");
    for node in 1..=4 {
        told(&mut world, node, "192.0.2.4/24", DiskStatus::Fine);
    }
    for address in ["198.51.100.7", "2001:db8::7"] {
        let far = refused(&mut world, FailoverMode::Address, address).expect("refused");
        assert!(far.contains("no network of the nodes (192.0.2.0/24)"), "{far}");
    }
    for (address, what) in [
        ("192.0.2.0", "the address of the network 192.0.2.0/24"),
        ("192.0.2.255", "the broadcast address of the network 192.0.2.0/24"),
    ] {
        for takeover in [FailoverMode::Address, FailoverMode::Reinvite] {
            let why = refused(&mut world, takeover, address).expect("refused");
            assert!(why.contains(what), "{why}");
        }
    }
    // In re-INVITE mode, the nodes' own addresses are valid service addresses.
    assert_eq!(refused(&mut world, FailoverMode::Reinvite, "192.0.2.4"), None);
    let fine = site_at(FailoverMode::Address, &["192.0.2.50"]);
    assert_eq!(world.apply_site(fine, 2), Reply::Site { version: 3 });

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
        assert!(matches!(refusal(&reply), Rejection::Conflict(_)));
    }
}

#[test]
fn a_node_with_a_full_disk_gives_its_addresses_away() {
    let mut world = World::new();
    let held = |world: &World, node: u64| {
        let held = |state: &State| {
            let rows = state.addresses.values();
            rows.filter(|row| row.holder == Some(NodeId(node))).count()
        };
        world.state(held)
    };
    told(&mut world, 1, "192.0.2.1/24", DiskStatus::Low);
    assert_eq!(held(&world, 1), 2, "low disk space is only reported");
    told(&mut world, 1, "192.0.2.1/24", DiskStatus::Full);
    assert_eq!((held(&world, 1), held(&world, 2)), (0, 3));
    assert!(world.state(State::has_disk_quorum), "two of three nodes have space");
    told(&mut world, 2, "192.0.2.1/24", DiskStatus::Full);
    assert!(!world.state(State::has_disk_quorum));
    assert_eq!(held(&world, 3), 6);
    told(&mut world, 3, "192.0.2.1/24", DiskStatus::Full);
    let all: usize = (1..=3).map(|node| held(&world, node)).sum();
    assert_eq!(all, 6, "with all disks full, all nodes keep serving");
    for node in 1..=3 {
        told(&mut world, node, "192.0.2.1/24", DiskStatus::Fine);
    }
    assert!(world.state(State::has_disk_quorum));
    assert_eq!([1, 2, 3].map(|node| held(&world, node)), [2; 3]);
}

#[test]
fn caller_is_told_before_the_beep_if_all_disks_are_full() {
    let mut world = World::with_site(mailbox::house());
    for (node, words) in [(1, VoicemailPrompt::Greeting), (2, VoicemailPrompt::Greeting), (3, VoicemailPrompt::Full)] {
        let host = HostReport { disk: DiskStatus::Full, ..HostReport::default() };
        world.propose(Command::HostTold { node: NodeId(node), incarnation: 1, host });
        let call = world.call("+4930555", "1001");
        assert!(matches!(mailbox::heard(&world, call), MailboxAudio::Words(_, heard) if heard == [words]));
        world.leaves(call);
    }
}

#[test]
fn pinned_address_returns_and_stays_through_a_drain() {
    let mut world = World::new();
    let holder_with = |world: &mut World, pinned| {
        let host = HostReport { pinned, ..HostReport::default() };
        world.propose(Command::HostTold { node: NodeId(1), incarnation: 1, host });
        world.state(|state| state.holder(crate::harness::address(2)))
    };
    world.act(strowger_model::command::Action::Drain { node: NodeId(1), on: true });
    assert_eq!(holder_with(&mut world, vec![crate::harness::address(2)]), Some(NodeId(1)));
    assert_ne!(holder_with(&mut world, Vec::new()), Some(NodeId(1)));
}

#[test]
fn journalled_cdr_is_stored_once() {
    let mut cut_off = World::new();
    let call = cut_off.call("1001", "112");
    cut_off.leaves(call);
    let command = Command::LocalCallEnded(Box::new(cut_off.cdr(call)));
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
        told(&mut world, node, "192.0.2.4/24", DiskStatus::Fine);
    }
    let error = |address: &str| world.state(|state| state.site_address_error(&routed_site(address)));
    assert_eq!(error("198.51.100.7"), None);
    assert_eq!(error("2001:db8::7"), None);
    assert!(error("192.0.2.9").is_some_and(|why| why.contains("subnet 192.0.2.0/24")));
}

#[test]
fn routed_serial_rises_even_when_the_epoch_restarts() {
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
fn routed_outage_hands_over_until_the_last_node_keeps_the_address() {
    for why in [AddressBarReason::NoBgpSession, AddressBarReason::HookFailed] {
        let (mut world, at) = (World::new(), address(1));
        for is_last in [false, false, true] {
            let before = holder(&world, at).expect("held");
            says(&mut world, before.0, at, Some(why.clone()));
            assert_eq!(holder(&world, at) == Some(before), is_last);
        }
        assert_eq!(world.state(|state| state.addresses[&at].trouble.clone()), Some(why));
    }
}
