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

    /// Uses `identity` with new keys from now on. The TLS session caches go too, because a resumed session would skip
    /// certificate verification.
    pub fn reload(&self, identity: Identity) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
        let (server, client) = (tls::server(&identity)?, tls::client(&identity)?);
        self.endpoint.set_server_config(Some(server));
        *self.client.lock() = client;
        self.keyring.publish(identity);
        Ok(())
    }

    /// Replaces `connection` once the CA of the peer's certificate is no longer trusted. The new connection comes
    /// first, so that Raft and leases notice nothing.
    pub(super) async fn close_when_untrusted(self: Arc<Self>, node: NodeNumber, connection: Connection) {
        // Until the first reload, the handshake has verified the certificate against the current CAs.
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
        tracing::info!(node, "closed a connection of a retired CA");
    }

    async fn redial_if_untrusted(self: &Arc<Self>, node: NodeNumber) {
        let peer = self.peer(node);
        let _turn = peer.dialling.lock().await;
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
