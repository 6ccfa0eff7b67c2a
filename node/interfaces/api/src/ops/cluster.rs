//! Operations for nodes, actors and cluster time.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::*;

operations! {
    /// Shows cluster time, and the time used for data retention.
    clock_show(): GET "/v1/clock" -> ClusterClock,
        "clock show" [Yes, Yes, No], Standard + Status;
    /// Confirms today's date. Data that has expired by that date is then deleted.
    clock_confirm(): POST "/v1/clock/confirm" body(DateConfirmation) -> ClusterClock,
        "clock confirm" [No, No, No], Standard, errors [400, 503], ui [Destructive];
    /// Shows the trusted CAs, and each node's progress in a CA rotation.
    ca_show(): GET "/v1/ca" -> CaStatus,
        "ca show" [All, All, No], Standard + Status, ui [Hidden];
    /// Returns the CA certificates that a client should trust.
    ca_export(): GET "/v1/ca/bundle" -> CaBundle,
        "ca export" [Yes, Yes, Yes], Standard + Status + Portal, ui [Hidden];
    /// Starts a CA rotation: stages a new CA, which nodes trust but do not sign with yet.
    ca_rotate(): POST "/v1/ca/rotate" body(CaRotation) -> CaStatus,
        "ca rotate" [No, No, No], Standard + Essential, errors [400, 409, 503], ui [Hidden];
    /// Signs all certificates with the staged CA. Clients that do not trust it can no longer connect.
    ca_activate(): POST "/v1/ca/activate" body(CaStepOptions) -> CaStatus,
        "ca activate" [No, No, No], Standard + Essential, errors [409, 503], ui [Hidden];
    /// Completes a CA rotation: nodes permanently reject the previous CA.
    ca_retire(): POST "/v1/ca/retire" body(CaStepOptions) -> CaStatus,
        "ca retire" [No, No, No], Standard + Essential, errors [409, 503], ui [Hidden];
    /// Signs with the previous CA again. The new one stays staged.
    ca_rollback(): POST "/v1/ca/rollback" body(CaStepOptions) -> CaStatus,
        "ca rollback" [No, No, No], Standard + Essential, errors [409, 503], ui [Hidden];
    /// Discards the staged CA.
    ca_cancel(): POST "/v1/ca/cancel" body(CaStepOptions) -> CaStatus,
        "ca cancel" [No, No, No], Standard + Essential, errors [409, 503], ui [Hidden];
    /// Reissues the peer, HTTPS and SIP certificates of all reachable nodes with new keys. Connections continue.
    certificate_renew(): POST "/v1/certificate/renew" -> [CaNode],
        "certificate renew" [No, No, No], Standard + Essential, errors [409, 503], ui [Hidden];
    /// Returns the cluster status.
    cluster_show(): GET "/v1/cluster" -> Cluster,
        "cluster show" [Yes, Yes, No], Standard + Status;
    /// Lists the cluster's actors: trunks, queues, connectors, signed-in agents, then live calls.
    actor_list(): GET "/v1/actors" -> [Actor],
        "actor list" [All, All, No], Standard + Status,
        ui [Key("kind id"), Item("/v1/actors/{kind}/{id}"), Fields("kind id node state restarts")];
    /// Fault injection: makes an actor panic, to rehearse its restart and the alarm. Returns its `node`.
    actor_crash(kind, id): POST "/v1/actors/{kind}/{id}/crash" -> _,
        "actor crash" [No, No, No], Standard, errors [404, 409], ui [Destructive];
    /// Lists zones, each with the impact of losing it. Reads the replica locations of all recordings and attachments.
    zone_list(): GET "/v1/zones" -> [Zone],
        "zone list" [All, All, No], Standard + Status, ui [Hidden];
    /// Lists nodes, querying each for its status.
    node_list(): GET "/v1/nodes" -> [Node],
        "node list" [Internal, Internal, No], Standard + Status, ui [Fields("id address state role calls version")];
    /// Returns a node.
    node_show(id): GET "/v1/nodes/{id}" -> Node,
        "node show" [Internal, Internal, No], Standard + Status, errors [404];
    /// Lists node addresses for API client failover, nodes that are up first. All nodes serve the REST API on the same
    /// port.
    node_addresses(): GET "/v1/nodes/addresses" -> [String],
        "node addresses" [Yes, Yes, Yes], Standard + Status + Portal, ui [Hidden];
    /// Creates a one-time join token.
    node_invite(): POST "/v1/nodes/invite" body(Invite) -> Invitation,
        "node invite" [No, No, No], Standard + Essential, errors [409, 503], ui [Secret("token")];
}

/// Join token parameters.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Invite {
    /// Lifetime in seconds.
    pub ttl_s: u64,
    /// Id of the new node. Defaults to the next unused id.
    pub node: Option<u64>,
}
