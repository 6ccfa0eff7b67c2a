//! Operations for nodes, actors and cluster time.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::*;

operations! {
    /// Shows cluster time, and the time by which data expires.
    clock_show(): GET "/v1/clock" -> ClusterClock,
        "clock show" [Yes, Yes, No], Standard;
    /// Confirms today's date. Data that has expired by that date is then deleted.
    clock_confirm(): POST "/v1/clock/confirm" body(DateConfirmation) -> ClusterClock,
        "clock confirm" [No, No, No], Standard, errors [400, 503], ui [Destructive];
    /// Returns the cluster status.
    cluster_show(): GET "/v1/cluster" -> Cluster,
        "cluster show" [Yes, Yes, No], Standard;
    /// Lists the cluster's actors: trunks, queues, connectors, signed-in agents, then live calls.
    actor_list(): GET "/v1/actors" -> [Actor],
        "actor list" [All, All, No], Standard,
        ui [Key("kind id"), Item("/v1/actors/{kind}/{id}"), Fields("kind id node state restarts")];
    /// Fault injection: makes an actor panic, to rehearse its restart and the alarm. Returns its `node`.
    actor_crash(kind, id): POST "/v1/actors/{kind}/{id}/crash" -> _,
        "actor crash" [No, No, No], Standard, errors [404, 409], ui [Destructive];
    /// Lists zones, each with what its loss would cost. Reads the replica locations of all recordings and attachments.
    zone_list(): GET "/v1/zones" -> [Zone],
        "zone list" [All, All, No], Standard, ui [Hidden];
    /// Lists nodes, querying each for its status.
    node_list(): GET "/v1/nodes" -> [Node],
        "node list" [House, House, No], Standard, ui [Fields("id address state role calls version")];
    /// Returns a node.
    node_show(id): GET "/v1/nodes/{id}" -> Node,
        "node show" [House, House, No], Standard, errors [404];
    /// Lists node addresses for API client failover, nodes that are up first. All nodes serve the REST API on the same
    /// port.
    node_addresses(): GET "/v1/nodes/addresses" -> [String],
        "node addresses" [Yes, Yes, Yes], Standard + Portal, ui [Hidden];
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
