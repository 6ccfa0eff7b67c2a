//! The build handshake, in which two members exchange build information on the first stream of a connection. If the
//! builds are incompatible, the connection is not used, so no vote, log entry or snapshot passes between them.

use std::collections::BTreeMap;

use quinn::{Connection, RecvStream, SendStream};
use serde::{Deserialize, Serialize};
use strowger_port::{NodeNumber, encoding};
use tokio::time::timeout;

use super::{Transport, is_rejection, tls, was_removed, wire};
use crate::{Build, limits};

const INCOMPATIBLE: &str = "incompatible build";

/// One side of the handshake.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct BuildAnnouncement {
    pub build: Build,
    /// The sender is part of a working majority. If the builds are incompatible, the receiver is therefore the one that
    /// must exit.
    pub has_lease: bool,
}

impl Transport {
    /// The peers whose last connection was rejected because of an incompatible build.
    pub fn incompatible(&self) -> BTreeMap<NodeNumber, BuildAnnouncement> {
        let peers = self.peers.lock();
        peers.iter().filter_map(|(node, peer)| Some((*node, peer.state.lock().incompatible.clone()?))).collect()
    }

    /// Runs the handshake on the dialling side. The error is a message and a flag that is true for a rejection.
    pub(super) async fn start_handshake(
        &self,
        node: NodeNumber,
        connection: &Connection,
    ) -> Result<(), (String, bool)> {
        // A release that negotiates the legacy protocol has no build handshake.
        if !tls::has_alpn(connection, tls::ALPN) {
            return Ok(());
        }
        let exchange = async { self.compare_builds(node, connection.open_bi().await.ok()?).await };
        match timeout(limits::DIAL_TIMEOUT, exchange).await {
            Ok(Some(true)) => Ok(()),
            Ok(Some(false)) => {
                connection.close(wire::CLOSE_REFUSED, INCOMPATIBLE.as_bytes());
                Err((INCOMPATIBLE.to_owned(), true))
            }
            Ok(None) | Err(_) => {
                if let Some(server) = self.server().filter(|_| was_removed(connection)) {
                    server.on_removed();
                }
                Err(match connection.close_reason() {
                    Some(error) => (error.to_string(), is_rejection(&error)),
                    None => ("no build announcement".to_owned(), false),
                })
            }
        }
    }

    /// The accepting side. True if the connection may be used.
    pub(super) async fn accept_handshake(&self, node: NodeNumber, connection: &Connection) -> bool {
        if !tls::has_alpn(connection, tls::ALPN) {
            return true;
        }
        let exchange = async { self.compare_builds(node, connection.accept_bi().await.ok()?).await };
        let is_compatible = timeout(limits::AUTH_TIMEOUT, exchange).await == Ok(Some(true));
        if !is_compatible {
            // Closing first would discard our announcement, which the peer needs for its error.
            let _ = timeout(limits::AUTH_TIMEOUT, connection.closed()).await;
        }
        is_compatible
    }

    /// Exchanges announcements, and returns whether the builds are compatible. `None` if the stream fails.
    async fn compare_builds(
        &self,
        node: NodeNumber,
        (mut send, mut receive): (SendStream, RecvStream),
    ) -> Option<bool> {
        let ours = self.server()?.announcement();
        send.write_all(&encoding::encode(&ours)).await.ok()?;
        send.finish().ok()?;
        let bytes = receive.read_to_end(limits::JOIN_BYTES_MAX).await.ok()?;
        let theirs: BuildAnnouncement = encoding::decode(&bytes).ok()?;
        if ours.build.is_compatible(&theirs.build) {
            return Some(true);
        }
        if self.rejection_log.should_log(&node.to_string(), &theirs.build.version) {
            tracing::error!(
                node, theirs = %theirs.build, ours = %ours.build,
                "SW0428: rejected a peer with an incompatible build"
            );
        }
        self.peer(node).state.lock().incompatible = Some(theirs);
        Some(false)
    }
}
