//! CA rotation between real nodes.

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use strowger_cluster::identity::{self, CaStep};
use strowger_cluster::{CaError, JoinError};
use strowger_kit::cluster::{
    Node, block_on, cluster_of, free_address, prepare_joining_node, start_first_node, voters, wait, write,
};

const STAGE: CaStep = CaStep::Stage { days: 365, admin_renewals: 0 };

/// Runs a CA rotation step, retrying until all members respond.
fn run_step(node: &Node, step: CaStep) {
    wait("all members respond", || match block_on(node.cluster().rotate_ca(step, false)) {
        Ok(()) => true,
        Err(CaError::Waiting(_)) => false,
        Err(error) => panic!("{step:?}: {error}"),
    });
}

fn identity_file(node: &Node) -> PathBuf {
    node.dir.path().join("identity/node.identity")
}

#[test]
fn rotation_resumes_after_a_crash_and_retires_the_old_ca() {
    let mut nodes = cluster_of(3, |_| {});
    run_step(&nodes[1], STAGE);
    let staged = fs::read(identity_file(&nodes[2])).expect("readable");
    run_step(&nodes[1], CaStep::Activate);

    // Simulate node 3 crashing before it stored the activation step.
    nodes[2].close();
    fs::write(identity_file(&nodes[2]), &staged).expect("writable");
    let refused = block_on(nodes[1].cluster().rotate_ca(CaStep::Retire, true));
    assert_eq!(refused, Err(CaError::Waiting(vec![3])));
    nodes.iter_mut().for_each(Node::close);
    nodes.iter_mut().for_each(|node| node.open(|_| {}));
    wait("node 3 catches up", || nodes[2].cluster().keyring().identity().cas().version == 2);
    run_step(&nodes[2], CaStep::Retire);
    write(nodes[2].cluster(), "rotated");

    // Node 3 trusts both CAs and signs with the old one, so only its peers can reject the connection.
    nodes[2].close();
    fs::write(identity_file(&nodes[2]), &staged).expect("writable");
    nodes[2].open(|_| {});
    wait("node 3 has the membership", || voters(nodes[2].cluster()) == 3);
    let versions = block_on(nodes[2].cluster().ca_versions());
    assert_eq!(versions, [(1, None), (2, None), (3, Some(1))].into());
    let versions = block_on(nodes[0].cluster().ca_versions());
    assert_eq!(versions, [(1, Some(3)), (2, Some(3)), (3, None)].into());
}

#[test]
fn nodes_join_during_a_rotation() {
    let first = start_first_node(|_| {});
    let invite = || {
        let token = block_on(first.cluster().invite(None, Duration::from_secs(600)));
        token.expect("invite").to_string()
    };
    let join = |token: &str| {
        let dir = tempfile::tempdir().expect("directory");
        identity::join(dir.path(), token, free_address())
    };
    let key = first.cluster().keyring().identity().derive_key("secrets");
    let before = [invite(), invite()];
    run_step(&first, STAGE);
    let during = invite();
    let mut second = prepare_joining_node(first.cluster());
    let refused = block_on(first.cluster().rotate_ca(CaStep::Activate, false));
    assert_eq!(refused, Err(CaError::Unstarted(vec![2])));
    second.open(|_| {});
    wait("the second node is a voter", || voters(second.cluster()) == 2);
    run_step(&second, CaStep::Activate);

    join(&before[0]).expect("the previous CA is still trusted");
    wait("the forced step succeeds", || block_on(first.cluster().rotate_ca(CaStep::Retire, true)).is_ok());
    assert!(matches!(join(&before[1]), Err(JoinError::WrongCluster { .. })));
    let joined = join(&during).expect("the token pins the new CA");
    assert_eq!(joined.derive_key("secrets"), key);
    assert_eq!(joined.ca_bundle(), second.cluster().keyring().identity().ca_bundle());
}
