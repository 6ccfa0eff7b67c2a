//! Nodes, quorum and cluster time.

pub mod actors;
pub mod ca;
pub mod clock;
pub mod host_checks;
pub mod nodes;
pub mod zones;

routes! {
    clock_show => clock::show,
    clock_confirm => clock::confirm,
    ca_show => ca::show,
    ca_export => ca::export,
    ca_rotate => ca::rotate,
    ca_activate => ca::activate,
    ca_retire => ca::retire,
    ca_rollback => ca::rollback,
    ca_cancel => ca::cancel,
    certificate_renew => ca::renew_certificates,
    cluster_show => nodes::cluster,
    actor_list => actors::list,
    actor_crash => actors::crash,
    zone_list => zones::list,
    node_list => nodes::nodes,
    node_show => nodes::node,
    node_addresses => super::pages::addresses,
    node_invite => nodes::invite,
}
