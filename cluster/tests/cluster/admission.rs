//! Admission control: which nodes may join, and the error for each rejection.

use std::time::Duration;

use strowger_cluster::{Cluster, FenceReason, JoinError, MemberError, OpenError, Role, identity};
use strowger_kit::cluster as common;
use strowger_kit::cluster::{
    block_on, cluster_of, config, free_address, prepare_joining_node, start_first_node, voters, wait, write,
};

#[test]
fn token_is_single_use_and_rejections_have_specific_errors() {
    let node = start_first_node(|_| {});
    let member = node.cluster();
    let dir = || tempfile::tempdir().expect("directory");
    let join = |token: &str| {
        let dir = dir();
        identity::join(dir.path(), token, free_address()).map(|identity| identity.node)
    };
    let minute = Duration::from_secs(60);

    assert!(matches!(join("nonsense"), Err(JoinError::Malformed(_))));

    let token = block_on(member.invite(Some(7), minute)).expect("invite").to_string();
    assert_eq!(join(&token).expect("join"), 7);
    assert!(matches!(join(&token), Err(JoinError::Used)));
    let duplicate = block_on(member.invite(Some(7), minute));
    assert!(matches!(duplicate, Err(MemberError::Refused(_))), "node numbers are not reused");
    let next = block_on(member.invite(None, minute)).expect("invite").to_string();
    assert_eq!(join(&next).expect("join"), 2, "the next free number");

    let pinned = block_on(member.invite(Some(9), minute)).expect("invite");
    let join_as = |node| {
        let dir = dir();
        let joined = identity::join_as(dir.path(), &pinned.to_string(), node, free_address());
        joined.map(|joined| joined.identity.node)
    };
    assert!(matches!(join_as(Some(8)), Err(JoinError::OtherNode(9))));
    assert_eq!(join_as(Some(9)).expect("the token is still valid"), 9);

    let short = block_on(member.invite(None, Duration::from_millis(1))).expect("invite").to_string();
    std::thread::sleep(Duration::from_millis(5));
    assert!(matches!(join(&short), Err(JoinError::Expired)));

    // A token from a cluster that was since deleted and recreated at the same address.
    let mut other = start_first_node(|_| {});
    let stale = block_on(other.cluster().invite(None, minute)).expect("invite").to_string();
    other.close();
    let fresh = dir();
    identity::init(fresh.path(), "lab", 1, other.address).expect("init");
    let recreated = Cluster::open(config(fresh.path(), other.address), common::Counter::default());
    let recreated = recreated.expect("open");
    assert!(matches!(join(&stale), Err(JoinError::WrongCluster { .. })));
    recreated.close();
    assert!(matches!(join(&stale), Err(JoinError::Unreachable(_))));
}

#[test]
fn join_is_pending_until_the_node_starts() {
    let node = start_first_node(|_| {});
    let mut second = prepare_joining_node(node.cluster());
    assert_eq!(node.cluster().pending_joins(), [2]);
    second.open(|_| {});
    wait("the node has started", || node.cluster().pending_joins().is_empty());
}

#[test]
fn token_missing_from_the_store_is_unknown() {
    let mut node = start_first_node(|_| {});
    let token = block_on(node.cluster().invite(None, Duration::from_secs(60))).expect("invite");
    node.close();
    // The same CA, but rows from before the token was created.
    std::fs::remove_dir_all(node.dir.path().join("store")).expect("wipe");
    std::fs::remove_file(node.dir.path().join("identity/incarnations")).expect("wipe");
    node.open(|_| {});
    wait("the node is the leader", || node.cluster().leader() == Some(1));
    let dir = tempfile::tempdir().expect("directory");
    let joined = identity::join(dir.path(), &token.to_string(), free_address());
    assert!(matches!(joined, Err(JoinError::UnknownToken)), "{joined:?}");
}

#[test]
fn used_token_is_rejected_after_a_restart() {
    let mut node = start_first_node(|_| {});
    let token = block_on(node.cluster().invite(None, Duration::from_secs(60))).expect("invite");
    let dir = tempfile::tempdir().expect("directory");
    identity::join(dir.path(), &token.to_string(), free_address()).expect("join");
    node.close();
    node.open(|_| {});
    wait("the node is the leader", || node.cluster().leader() == Some(1));
    let dir = tempfile::tempdir().expect("directory");
    let joined = identity::join(dir.path(), &token.to_string(), free_address());
    assert!(matches!(joined, Err(JoinError::Used)), "{joined:?}");
}

#[test]
fn open_fails_on_locked_data_missing_identity_or_busy_port() {
    let node = start_first_node(|_| {});
    let second = Cluster::open(config(node.dir.path(), free_address()), common::Counter::default());
    assert!(matches!(second.err(), Some(OpenError::Locked(_))));
    let empty = tempfile::tempdir().expect("directory");
    let no_identity = Cluster::open(config(empty.path(), free_address()), common::Counter::default());
    assert!(matches!(no_identity.err(), Some(OpenError::Identity(_))));
    let other_dir = tempfile::tempdir().expect("directory");
    identity::init(other_dir.path(), "lab", 1, node.address).expect("init");
    let port_in_use = Cluster::open(config(other_dir.path(), node.address), common::Counter::default());
    assert!(matches!(port_in_use.err(), Some(OpenError::Bind { .. })));
    write(node.cluster(), "undisturbed");
}

#[test]
fn certificate_from_another_cluster_is_rejected() {
    let ours = start_first_node(|_| {});
    // Member 2 of another cluster, which believes that member 1 of its cluster is at our address.
    let mut theirs = start_first_node(|_| {});
    let mut foreign = prepare_joining_node(theirs.cluster());
    theirs.close();
    let mut moved = ours;
    moved.close();
    moved.address = theirs.address;
    moved.open(|_| {});
    foreign.open(|_| {});
    write(moved.cluster(), "ours");
    let refused = block_on(foreign.cluster().call(
        1,
        strowger_cluster::RequestPriority::Control,
        Vec::new(),
        Duration::from_secs(2),
    ));
    assert!(
        matches!(&refused, Err(strowger_cluster::CallError::Unreachable { reason, .. })
            if reason.contains("certificate")),
        "{refused:?}"
    );
    assert_eq!(moved.cluster().members().len(), 1, "the foreign node did not become a member");
}

#[test]
fn removed_node_cannot_return_and_its_number_is_not_reused() {
    let mut nodes = cluster_of(3, |_| {});
    nodes[2].close();
    block_on(nodes[0].cluster().remove(3)).expect("remove");
    wait("two voters remain", || voters(nodes[1].cluster()) == 2);
    write(nodes[1].cluster(), "still-here");
    nodes[2].open(|_| {});
    wait("the removed node is fenced", || nodes[2].cluster().fence_reason() == Some(FenceReason::Removed));
    assert_eq!(nodes[0].cluster().members().len(), 2);
    let unknown = block_on(nodes[1].cluster().remove(9));
    assert!(unknown.is_err());
    let mut late = prepare_joining_node(nodes[1].cluster());
    assert_eq!(late.dir.path().join("identity").exists().then_some(()), Some(()), "any member admits");
    late.open(|_| {});
    wait("the new node is a voter", || {
        let members = late.cluster().members();
        members.iter().any(|member| member.node == 4 && member.role == Role::Voter)
    });
}
