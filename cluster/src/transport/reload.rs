//! Changes the trusted CAs of a running transport.

use std::sync::Arc;

use quinn::Connection;
use rustls_pki_types::CertificateDer;
use strowger_port::NodeNumber;

use super::{Transport, tls, wire};
use crate::identity::{Identity, Keyring};
use crate::limits;

impl Transport {
    /// The identity that new connections use.
    pub fn keyring(&self) -> &Keyring {
        &self.keyring
    }

    /// Switches to `identity` with new keys. The TLS session caches are dropped too, because a resumed session would
    /// skip certificate verification.
    pub fn reload(&self, identity: Identity) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
        let (server, client) = (tls::server(&identity)?, tls::client(&identity)?);
        self.endpoint.set_server_config(Some(server));
        *self.client.lock() = client;
        // Published last, because it triggers redials that must use the new configuration.
        self.keyring.publish(identity);
        Ok(())
    }

    /// Replaces `connection` once the CA of the peer's certificate is no longer trusted. It is make-before-break, so
    /// Raft and leases are unaffected.
    pub(super) async fn close_when_untrusted(self: Arc<Self>, node: NodeNumber, connection: Connection) {
        // No check is needed before the first reload, since the TLS handshake verified the certificate against the
        // current CAs.
        let mut generation = 0;
        loop {
            tokio::select! {
                () = self.stop.cancelled() => return,
                _ = connection.closed() => return,
                () = self.keyring.changed_since(generation) => {}
            }
            generation = self.keyring.generation();
            if !self.is_trusted(&connection) {
                break;
            }
        }
        self.redial_if_untrusted(node).await;
        tokio::time::sleep(limits::RETIRED_CONNECTION_DRAIN).await;
        connection.close(wire::CLOSE_GONE, b"CA retired");
        tracing::info!(node, "closed a connection authenticated by a retired CA");
    }

    async fn redial_if_untrusted(self: &Arc<Self>, node: NodeNumber) {
        let peer = self.peer(node);
        let _guard = peer.dialling.lock().await;
        // The peer may already have replaced the connection from its side.
        if peer.live().is_some_and(|current| !self.is_trusted(&current))
            && let Some(address) = self.address(node)
            && let Ok(connection) = self.dial(node, &address).await
        {
            self.adopt(node, &peer, connection);
        }
    }

    fn is_trusted(&self, connection: &Connection) -> bool {
        peer_certificate(connection).is_some_and(|leaf| tls::is_trusted(&self.keyring.identity(), &leaf))
    }
}

pub(super) fn peer_certificate(connection: &Connection) -> Option<CertificateDer<'static>> {
    let chain = connection.peer_identity()?.downcast::<Vec<CertificateDer<'static>>>().ok()?;
    chain.first().cloned()
}
