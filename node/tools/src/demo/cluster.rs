//! Sets up the demo cluster: bootstraps the first node, joins the others, and waits until all are ready.
//!
//! Each step is idempotent, so that an interrupted start can resume. Nodes join with one-time tokens as in production;
//! no file is copied between data directories.

use std::fmt::Display;
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use strowger_api::{Invitation, Node, ops};
use strowger_cluster::identity::{self, Identity};
use strowger_cluster::{IdentityError, JoinError};
use strowger_platform::bootstrap;
use strowger_platform::operator_error::{OperatorError, code};
use strowger_supervisor::task;
use tokio::time::Instant;

use super::api_client::{DemoClient, DemoClientError};
use super::directory::{DemoDir, api_address, cluster_address, write_atomic};
use super::nodes::Nodes;
use crate::limits;

/// How often starting nodes are polled for readiness.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Join token lifetime in seconds. The token is used immediately.
const JOIN_TOKEN_TTL_S: u64 = 600;
const CLUSTER_NAME: &str = "demo";

/// The running nodes.
#[derive(Debug)]
pub(super) struct DemoCluster {
    api: DemoClient,
    /// The service addresses.
    sip: Vec<SocketAddr>,
}

impl DemoCluster {
    /// Starts the nodes, bootstrapping the cluster and joining nodes as needed.
    ///
    /// # Errors
    /// `SW0502` if a node fails to start or join, `SW0107` if an address is in use.
    pub(super) async fn bootstrap(dir: &DemoDir, nodes: &mut Nodes, sip: &[SocketAddr]) -> Result<Self, OperatorError> {
        for number in dir.node_numbers() {
            dir.write_node_file(number)?;
        }
        load_or_init_first_identity(dir)?;
        let cluster = Self { api: client(dir), sip: sip.to_vec() };
        let (members, new_nodes): (Vec<u8>, Vec<u8>) =
            dir.node_numbers().partition(|number| is_member(&dir.data_dir(*number)));
        for number in members {
            nodes.start(dir, number)?;
        }
        for number in new_nodes {
            let join_token = cluster.request_join_token(number, dir, nodes).await?;
            join(dir, number, join_token).await?;
            nodes.start(dir, number)?;
        }
        cluster.wait_for_voters(dir, nodes).await?;
        let token = bootstrap::read_token(&dir.data_dir(1))?;
        write_atomic(&dir.token_file(), format!("{token}\n").as_bytes(), 0o600)?;
        Ok(cluster)
    }

    pub(super) fn api(&self) -> &DemoClient {
        &self.api
    }

    /// Waits until every node is ready and every service address is served.
    ///
    /// # Errors
    /// `SW0502` on timeout, or if a node exits.
    pub(super) async fn wait_ready(&self, dir: &DemoDir, nodes: &mut Nodes) -> Result<(), OperatorError> {
        let deadline = Instant::now() + limits::DEMO_START_TIMEOUT;
        while let Some(reason) = self.not_ready_reason().await {
            wait_before_retry(deadline, &reason, dir, nodes).await?;
        }
        Ok(())
    }

    /// Describes the first thing that is not ready; `None` if everything is.
    pub(super) async fn not_ready_reason(&self) -> Option<String> {
        for (number, api) in (1u8..).zip(self.api.each_node()) {
            if !api.responds_ok(ops::health_ready::OPERATION.path).await {
                return Some(format!("node {number} is not ready"));
            }
        }
        let rows = match self.node_rows().await {
            Ok(rows) => rows,
            Err(error) => return Some(error.to_string()),
        };
        if rows.iter().any(|row| matches!(row.state.as_str(), "down" | "suspect")) {
            return Some(describe_pending_nodes(&rows));
        }
        let held: Vec<&String> =
            rows.iter().filter(|row| row.state == "up").flat_map(|row| &row.service_addresses).collect();
        self.sip
            .iter()
            .map(|address| address.ip().to_string())
            .find(|address| !held.contains(&address))
            .map(|address| format!("no node holds {address}"))
    }

    async fn node_rows(&self) -> Result<Vec<Node>, DemoClientError> {
        self.api.get(ops::node_list::OPERATION.path).await
    }

    /// Waits until every node is up and a voter.
    async fn wait_for_voters(&self, dir: &DemoDir, nodes: &mut Nodes) -> Result<(), OperatorError> {
        let deadline = Instant::now() + limits::DEMO_START_TIMEOUT;
        loop {
            let waiting_for = match self.node_rows().await {
                Ok(rows) if rows.iter().filter(|row| is_live_voter(row)).count() >= dir.node_numbers().len() => {
                    return Ok(());
                }
                Ok(rows) => describe_pending_nodes(&rows),
                Err(error) => error.to_string(),
            };
            wait_before_retry(deadline, &waiting_for, dir, nodes).await?;
        }
    }

    /// Requests a join token for a node, retrying until the cluster can issue one.
    async fn request_join_token(&self, number: u8, dir: &DemoDir, nodes: &mut Nodes) -> Result<String, OperatorError> {
        let deadline = Instant::now() + limits::DEMO_START_TIMEOUT;
        let body = serde_json::json!({ "ttl_s": JOIN_TOKEN_TTL_S, "node": number });
        loop {
            let response = self.api.post::<Invitation>(ops::node_invite::OPERATION.path, &body).await;
            let waiting_for = match response {
                Ok(invitation) => return Ok(invitation.token),
                // The API returns 503 until a leader is elected.
                Err(error @ (DemoClientError::Unreachable(..) | DemoClientError::Refused(503 | 504, _))) => {
                    error.to_string()
                }
                Err(error) => {
                    let next = "check the log of node 1";
                    return Err(OperatorError::from_error(code::DEMO_NODE, &error, next));
                }
            };
            wait_before_retry(deadline, &waiting_for, dir, nodes).await?;
        }
    }
}

pub(super) fn client(dir: &DemoDir) -> DemoClient {
    let node = |number| (api_address(number), bootstrap::token_file(&dir.data_dir(number)));
    DemoClient::new(dir.node_numbers().map(node).collect())
}

/// Sleeps for one poll interval. Fails if a node has exited or the deadline has passed.
async fn wait_before_retry(
    deadline: Instant,
    waiting_for: &str,
    dir: &DemoDir,
    nodes: &mut Nodes,
) -> Result<(), OperatorError> {
    nodes.check_alive(dir)?;
    if Instant::now() > deadline {
        let limit = limits::DEMO_START_TIMEOUT.as_secs();
        let what = format!("the nodes were not ready within {limit} s: {waiting_for}");
        let log = dir.root().join("n1/log/strowgerd.log");
        let next = format!("see {} and the other nodes' logs", log.display());
        return Err(OperatorError::new(code::DEMO_NODE, what, next));
    }
    tokio::time::sleep(POLL_INTERVAL).await;
    Ok(())
}

fn is_live_voter(row: &Node) -> bool {
    row.state == "up" && matches!(row.role.as_str(), "leader" | "voter")
}

fn describe_pending_nodes(rows: &[Node]) -> String {
    let rows = rows.iter().filter(|row| !is_live_voter(row));
    let descriptions: Vec<String> = rows.map(|row| format!("{} is {} ({})", row.id, row.state, row.role)).collect();
    if descriptions.is_empty() {
        return "a node has not been seen yet".to_owned();
    }
    descriptions.join(", ")
}

fn is_member(data: &Path) -> bool {
    Identity::load(data).is_ok()
}

/// Loads the first node's identity, or initialises a new cluster if it has none.
fn load_or_init_first_identity(dir: &DemoDir) -> Result<Identity, OperatorError> {
    let data = dir.data_dir(1);
    let loaded = match Identity::load(&data) {
        Err(IdentityError::Missing(_)) => identity::init(&data, CLUSTER_NAME, 1, cluster_address(1)),
        loaded => loaded,
    };
    loaded.map_err(|error| identity_error(1, &error))
}

async fn join(dir: &DemoDir, number: u8, token: String) -> Result<(), OperatorError> {
    let data = dir.data_dir(number);
    let joined = task::spawn_blocking(move || identity::join(&data, &token, cluster_address(number)));
    let join_error = |error: &dyn Display| identity_error(number, error);
    let joined: Result<Identity, JoinError> = joined.await.map_err(|error| join_error(&error))?;
    let identity = joined.map_err(|error| join_error(&error))?;
    if identity.node != u64::from(number) {
        let what = format!("the node was assigned ID {}", identity.node);
        return Err(join_error(&what));
    }
    Ok(())
}

fn identity_error(number: u8, error: &dyn Display) -> OperatorError {
    OperatorError::from_error(code::DEMO_NODE, error, "start over with --fresh").at(format!("node {number}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(id: &str, state: &str, role: &str) -> Node {
        Node {
            drained: None,
            shared_settings: None,
            witness: false,
            zone: None,
            usage: Default::default(),
            sip_certificate_expires_at: None,
            detail: None,
            scrubbed_at: None,
            id: id.into(),
            address: String::new(),
            state: state.to_owned(),
            role: role.to_owned(),
            term: None,
            applied: None,
            lag: None,
            calls: 0,
            version: None,
            certificate_expires_at: None,
            state_hash: None,
            service_addresses: Vec::new(),
        }
    }

    #[test]
    fn timeout_message_names_pending_nodes() {
        let rows = [row("node_1", "up", "leader"), row("node_2", "up", "learner"), row("node_3", "down", "voter")];
        assert_eq!(describe_pending_nodes(&rows), "node_2 is up (learner), node_3 is down (voter)");
        assert_eq!(describe_pending_nodes(&rows[..1]), "a node has not been seen yet");
    }

    #[test]
    fn first_node_initialises_cluster_once() {
        let dir = tempfile::tempdir().expect("temp dir");
        let dir = DemoDir::open(dir.path(), 3, false).expect("demo directory");
        let created = load_or_init_first_identity(&dir).expect("initialised");
        let reloaded = load_or_init_first_identity(&dir).expect("loaded");
        assert_eq!((created.node, created.cluster), (1, reloaded.cluster));
        assert!(is_member(&dir.data_dir(1)) && !is_member(&dir.data_dir(2)));
    }
}
