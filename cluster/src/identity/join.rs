//! The client side of a join: one request over a connection that is pinned to the cluster CA.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::Path;
use std::time::Duration;

use quinn::{ConnectionError, Endpoint};
use serde::{Deserialize, Serialize};
use strowger_port::NodeNumber;

use super::certificate::name_of;
use super::{CaSet, Identity, JoinToken, NodeKey, fingerprint, subject_of};
use crate::error::{IdentityError, JoinError};
use crate::limits;
use crate::raft::wall_clock_ms;
use crate::store::{decode, encode};
use crate::transport::{resolve, tls, wire};

#[derive(Serialize, Deserialize)]
pub struct BootstrapRequest {
    /// The join token's secret.
    pub secret: [u8; 32],
    /// The CSR for the node's new key, DER.
    pub request: Vec<u8>,
    /// The address that the node advertises.
    pub address: String,
    /// The requested node number; `None` leaves the choice to the token.
    pub node: Option<NodeNumber>,
}

#[derive(Serialize, Deserialize)]
pub enum BootstrapReply {
    Admitted(Box<JoinGrant>),
    #[serde(rename = "Wrong")]
    UnknownToken,
    Used,
    Expired,
    NodeTaken(NodeNumber),
    /// The token is for the node with this number.
    OtherNode(NodeNumber),
    NoQuorum,
    Refused(String),
}

/// The credentials and member list for an admitted node.
#[derive(Serialize, Deserialize)]
#[serde(rename = "Welcome")]
pub struct JoinGrant {
    pub node: NodeNumber,
    /// The cluster's name.
    pub name: String,
    pub certificate: Vec<u8>,
    /// Certificate of the founding CA.
    pub authority: Vec<u8>,
    /// Its key, from which the cluster's other keys derive.
    pub authority_key: Vec<u8>,
    pub members: Vec<(NodeNumber, String)>,
    /// The responding member's time, in ms since 1970; 0 from a version that does not send it.
    #[serde(default, skip_serializing_if = "strowger_port::encoding::is_default")]
    pub now_ms: u64,
    /// The current CAs, if the founding one has been rotated.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rotated: Option<CaSet>,
}

#[derive(Debug)]
pub struct JoinedNode {
    pub identity: Identity,
    /// How far this machine's clock is ahead of the cluster's, in ms; negative if it is behind.
    pub clock_offset_ms: i64,
}

/// Joins the cluster of `token` with the node number that the token assigns; see [`join_as`].
pub fn join(data_dir: &Path, token: &str, address: SocketAddr) -> Result<Identity, JoinError> {
    join_as(data_dir, token, None, address).map(|joined| joined.identity)
}

/// Joins the cluster of `token` as node `node`, advertising `address`, and writes the identity under `data_dir`.
/// Blocks; needs no runtime.
///
/// # Errors
/// [`JoinError`]. The token can be used again afterwards.
pub fn join_as(
    data_dir: &Path,
    token: &str,
    node: Option<NodeNumber>,
    address: SocketAddr,
) -> Result<JoinedNode, JoinError> {
    let token: JoinToken = token.parse()?;
    if super::identity_path(data_dir).exists() {
        return Err(IdentityError::Exists(data_dir.to_owned()).into());
    }
    // The caller may be inside a runtime, where `block_on` would panic.
    let result = std::thread::scope(|scope| scope.spawn(|| request_join(&token, node, address)).join());
    let (key, grant) = result.map_err(|_| JoinError::Refused("the join thread failed".to_owned()))??;
    let clock_offset_ms = match grant.now_ms {
        0 => 0,
        cluster_ms => wall_clock_ms().cast_signed() - cluster_ms.cast_signed(),
    };
    let identity = Identity {
        cluster: token.cluster,
        name: grant.name,
        node: grant.node,
        founder: false,
        seeds: grant.members,
        certificate: grant.certificate,
        key: key.into_der(),
        authority: grant.authority,
        authority_key: grant.authority_key,
        rotated: grant.rotated,
    };
    identity.store(data_dir)?;
    Ok(JoinedNode { identity, clock_offset_ms })
}

/// Tries each member in turn until one responds. All requests use the same key, so that a lost response does not
/// consume the token.
fn request_join(
    token: &JoinToken,
    node: Option<NodeNumber>,
    address: SocketAddr,
) -> Result<(NodeKey, JoinGrant), JoinError> {
    let key = NodeKey::generate()?;
    let request =
        BootstrapRequest { secret: token.secret, request: key.csr(token.cluster)?, address: address.to_string(), node };
    let body = encode(&request);
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(|error| JoinError::Refused(error.to_string()))?;
    runtime.block_on(async {
        let mut last_error = JoinError::Unreachable("the token lists no members".to_owned());
        for (node, member) in &token.members {
            match send_join_request(token, *node, member, &body).await {
                Ok(reply) => match check_reply(reply, token) {
                    // This member may be partitioned while another has a quorum. Any other refusal is final.
                    Err(JoinError::NoQuorum) => last_error = JoinError::NoQuorum,
                    Err(error) => return Err(error),
                    Ok(grant) => return Ok((key, grant)),
                },
                Err(error) => last_error = error,
            }
        }
        Err(last_error)
    })
}

fn check_reply(reply: BootstrapReply, token: &JoinToken) -> Result<JoinGrant, JoinError> {
    match reply {
        BootstrapReply::Admitted(grant) => {
            let subject = subject_of(&grant.certificate);
            let has_pinned_ca = match &grant.rotated {
                Some(set) => set.trusted().any(|ca| fingerprint(&ca.certificate) == token.authority_hash),
                None => fingerprint(&grant.authority) == token.authority_hash,
            };
            if !has_pinned_ca || subject != Some((grant.node, token.cluster)) {
                return Err(JoinError::Refused("inconsistent response".to_owned()));
            }
            Ok(*grant)
        }
        // The cluster deletes a token a day after it expires.
        BootstrapReply::UnknownToken if wall_clock_ms() >= token.expires_ms => Err(JoinError::Expired),
        BootstrapReply::UnknownToken => Err(JoinError::UnknownToken),
        BootstrapReply::Used => Err(JoinError::Used),
        BootstrapReply::Expired => Err(JoinError::Expired),
        BootstrapReply::NodeTaken(node) => Err(JoinError::NodeTaken(node)),
        BootstrapReply::OtherNode(node) => Err(JoinError::OtherNode(node)),
        BootstrapReply::NoQuorum => Err(JoinError::NoQuorum),
        BootstrapReply::Refused(reason) => Err(JoinError::Refused(reason)),
    }
}

async fn send_join_request(
    token: &JoinToken,
    node: NodeNumber,
    address: &str,
    body: &[u8],
) -> Result<BootstrapReply, JoinError> {
    let unreachable = |reason: String| JoinError::Unreachable(format!("{address}: {reason}"));
    let remote = resolve(address).await.map_err(unreachable)?;
    let local: IpAddr = match remote {
        SocketAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        SocketAddr::V6(_) => std::net::Ipv6Addr::UNSPECIFIED.into(),
    };
    let endpoint = Endpoint::client(SocketAddr::new(local, 0)).map_err(|error| unreachable(error.to_string()))?;
    let config = tls::join_client(token.authority_hash).map_err(|error| JoinError::Refused(error.to_string()))?;
    let name = name_of(node, token.cluster);
    let exchange = async {
        let connecting =
            endpoint.connect_with(config, remote, &name).map_err(|error| unreachable(error.to_string()))?;
        let connection = connecting.await.map_err(|error| handshake_error(address, &error))?;
        let (mut send, mut receive) = connection.open_bi().await.map_err(|error| unreachable(error.to_string()))?;
        send.write_all(body).await.map_err(|error| unreachable(error.to_string()))?;
        send.finish().map_err(|error| unreachable(error.to_string()))?;
        let response = receive.read_to_end(limits::JOIN_BYTES_MAX).await;
        let response = response.map_err(|error| unreachable(error.to_string()))?;
        connection.close(wire::CLOSE_GONE, b"done");
        decode("answer", &response).map_err(|error| unreachable(error.to_string()))
    };
    let mut reply = tokio::time::timeout(Duration::from_secs(12), exchange).await;
    let received = std::time::Instant::now();
    endpoint.wait_idle().await;
    // Closing takes several round trips, which must not count as clock skew.
    if let Ok(Ok(BootstrapReply::Admitted(grant))) = &mut reply
        && grant.now_ms != 0
    {
        let waited_ms = u64::try_from(received.elapsed().as_millis()).unwrap_or(0);
        grant.now_ms = grant.now_ms.saturating_add(waited_ms);
    }
    reply.unwrap_or_else(|_| Err(unreachable("timed out".to_owned())))
}

/// Maps a handshake failure to a join error. A certificate failure means that the host belongs to another cluster.
fn handshake_error(address: &str, error: &ConnectionError) -> JoinError {
    // These QUIC error codes carry a TLS alert (RFC 9001 §4.8).
    const CRYPTO: std::ops::Range<u64> = 0x100..0x200;
    let address = address.to_owned();
    match error {
        ConnectionError::TransportError(inner) if CRYPTO.contains(&u64::from(inner.code)) => {
            JoinError::WrongCluster { address, reason: inner.reason.clone() }
        }
        error => JoinError::Unreachable(format!("{address}: {error}")),
    }
}

impl Identity {
    /// Issues a join token and returns it with the hash of its secret. The cluster accepts the token once that hash is
    /// committed.
    pub(crate) fn issue_token(&self, members: Vec<(NodeNumber, String)>, expires_ms: u64) -> (JoinToken, [u8; 32]) {
        // Pin the staged CA if there is one, so that the token stays valid after the rotation.
        let cas = self.cas();
        let newest = cas.next.unwrap_or(cas.active);
        let token = JoinToken {
            cluster: self.cluster,
            authority_hash: fingerprint(&newest.certificate),
            members,
            secret: rand::random(),
            expires_ms,
        };
        let hash = fingerprint(&token.secret);
        (token, hash)
    }

    /// The grant for a node that was admitted with the number `node`.
    pub(crate) fn grant_join(
        &self,
        node: NodeNumber,
        csr: &[u8],
        members: Vec<(NodeNumber, String)>,
    ) -> Result<JoinGrant, IdentityError> {
        Ok(JoinGrant {
            node,
            name: self.name.clone(),
            certificate: self.sign(node, csr)?,
            authority: self.authority.clone(),
            authority_key: self.authority_key.clone(),
            members,
            now_ms: wall_clock_ms(),
            rotated: self.rotated.clone(),
        })
    }
}
